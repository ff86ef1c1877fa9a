//! Nodes that speak TLS, and how they get on with those of the first release, which don't.

use crate::grpc::{RemoteControl, with_control};
use crate::testing::{ScriptedControl, TestNode, identity, sample};
use crate::transport::{ClusterSecret, Connect, Identity, Network, NodeTls, Routes, TcpConnect, TlsConnect};
use crate::{Control as _, ControlError, Hello};
use esker_types::NodeId;
use std::sync::Arc;
use tokio::runtime::Handle;

const SERVER: NodeId = NodeId(2);

fn hello() -> Hello {
    sample::hello(SERVER, "a:1")
}

fn tls() -> NodeTls {
    NodeTls::derive(&identity(0, 0).secret)
}

async fn server(tls: Option<NodeTls>) -> TestNode {
    let control = ScriptedControl::good(hello(), "{}");
    let routes = with_control(Routes::default(), Arc::new(control));
    TestNode::start_with(identity(SERVER.0, 7), routes, tls).await
}

fn caller(identity: Identity, connect: impl Connect, server: &TestNode) -> RemoteControl {
    let network = Network::new(identity, Arc::new(connect), Handle::current());
    RemoteControl::new(&network, SERVER, &server.address.to_string()).unwrap()
}

#[tokio::test]
async fn until_the_upgrade_is_finished_each_release_understands_the_other() {
    let tls = tls();
    let (today, released) = (server(Some(tls.clone())).await, server(None).await);
    for server in [&today, &released] {
        assert_eq!(caller(identity(1, 7), TlsConnect(tls.clone()), server).hello().await, Ok(hello()));
        assert_eq!(caller(identity(1, 7), TcpConnect, server).hello().await, Ok(hello()));
    }
}

#[tokio::test]
async fn once_the_upgrade_is_finished_nobody_speaks_without_tls() {
    let (tls, callers) = (tls(), tls());
    let (today, released) = (server(Some(tls.clone())).await, server(None).await);
    let early = caller(identity(1, 7), TcpConnect, &today);
    let encrypted = caller(identity(1, 7), TlsConnect(callers.clone()), &today);
    let plain = caller(identity(1, 7), TlsConnect(callers.clone()), &released);
    assert_eq!((early.hello().await, encrypted.hello().await), (Ok(hello()), Ok(hello())));
    assert_eq!(plain.hello().await, Ok(hello()));

    tls.plain_calls().end();
    callers.plain_calls().end();
    for caller in [early, caller(identity(1, 7), TcpConnect, &today)] {
        let refused = loop {
            match caller.hello().await {
                // The connection from before ends at any moment.
                Err(ControlError::Unavailable(_)) => {}
                answer => break answer,
            }
        };
        let told = |why: &String| why.contains("start the release that the other nodes run");
        assert!(matches!(&refused, Err(ControlError::Denied(why)) if told(why)), "{refused:?}");
    }
    assert_eq!(encrypted.hello().await, Ok(hello()));
    for caller in [plain, caller(identity(1, 7), TlsConnect(callers), &released)] {
        let unheard = caller.hello().await;
        assert!(matches!(unheard, Err(ControlError::Unavailable(_))), "{unheard:?}");
    }
}

#[tokio::test]
async fn another_secret_is_told_to_who_has_it() {
    let server = server(Some(tls())).await;
    let secret = ClusterSecret::new("the secret of others").unwrap();
    let connect = TlsConnect(NodeTls::derive(&secret));
    let refused = caller(Identity { secret, ..identity(1, 7) }, connect, &server).hello().await;
    assert!(matches!(&refused, Err(ControlError::Denied(why)) if why.contains("secret")), "{refused:?}");
}
