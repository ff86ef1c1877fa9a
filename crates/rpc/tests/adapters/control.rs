//! What a node answers when it is controlled, directly and over the network.

use esker_rpc::grpc::{RemoteControl, with_control};
use esker_rpc::testing::{Asked, ScriptedControl, TestNode, identity, network};
use esker_rpc::transport::Routes;
use esker_rpc::{
    AdminRequest, Control, ControlError, DataLoss, DisksRequest, Formation, Hello, JoinStage, Levels,
    RootKeysRequest, SettingsChange,
};
use esker_types::{ClusterId, FormatLevel, NodeId, NodeInfo, NodeRole, NodeRoles};
use std::num::NonZeroU8;
use std::sync::Arc;

const SERVER: NodeId = NodeId(2);

fn cluster() -> ClusterId {
    ClusterId::from_bytes([9; 16])
}

fn hello(stage: JoinStage, cluster: Option<ClusterId>) -> Hello {
    let peers = vec!["a:1".to_owned(), "b:2".to_owned()];
    let levels = Levels { newest: FormatLevel::NEWEST, marked: FormatLevel::One };
    let metadata_nodes = vec![(NodeId(2), "b:2".to_owned())];
    Hello { node: NodeId(u64::MAX), cluster, stage, address: "a:1".to_owned(), peers, levels, metadata_nodes }
}

/// The node behind `control` is `node`.
async fn answers_arrive_as_they_were_given(control: &dyn Control, node: &ScriptedControl, said: &Hello) {
    assert_eq!(control.hello().await.as_ref(), Ok(said));
    assert_eq!(control.status().await, Ok("{\"a\": 1}".to_owned()));
    let roles = NodeRoles::new([NodeRole::Storage, NodeRole::Gateway]).unwrap();
    let (zone, host) = ("zone".to_owned(), "host".to_owned());
    let info = NodeInfo { address: "c:3".to_owned(), roles, zone, host, weight: u32::MAX };
    let members = vec![(NodeId(1), "a:1".to_owned()), (NodeId(3), "b:2".to_owned())];
    let formation = Formation { cluster: cluster(), members };

    assert_eq!(control.form(formation.clone()).await, Ok(()));
    assert_eq!(control.join(NodeId(7), info.clone(), FormatLevel::NEWEST).await, Ok(()));
    assert_eq!(control.invite("seed:1".to_owned()).await, Ok(()));
    let mut asked = vec![
        Asked::Admin(AdminRequest::Status),
        Asked::Form(formation),
        Asked::Join(NodeId(7), info, FormatLevel::NEWEST),
        Asked::Invite("seed:1".to_owned()),
    ];
    let both = SettingsChange { replicas: NonZeroU8::new(5), voters: NonZeroU8::new(255) };
    let (empty, json) = ("{}", "{\"a\": 1}");
    for (request, reply) in [
        (AdminRequest::Drain(NodeId(7)), empty),
        (AdminRequest::Undrain(NodeId(7)), empty),
        (AdminRequest::Remove(NodeId(8)), empty),
        (AdminRequest::Replace(NodeId(7), None, DataLoss::Refused), empty),
        (AdminRequest::Replace(NodeId(7), Some(NodeId(0)), DataLoss::Accepted), empty),
        (AdminRequest::ChangeSettings(both), empty),
        (AdminRequest::ChangeSettings(SettingsChange::default()), empty),
        (AdminRequest::FinishUpgrade, empty),
        (AdminRequest::ReplaceIdentityKey, empty),
        (AdminRequest::UpgradeStatus, json),
        (AdminRequest::MetricHistory(NodeId(7)), json),
        (AdminRequest::RootKeys(RootKeysRequest::Retire("0a".to_owned())), json),
        (AdminRequest::Disks(DisksRequest::List), json),
        (AdminRequest::Disks(DisksRequest::Replace("/mnt/d1".to_owned())), json),
    ] {
        assert_eq!(control.operate(request.clone()).await.as_deref(), Ok(reply), "{request:?}");
        asked.push(Asked::Admin(request));
    }
    assert_eq!(node.asked(), asked);
}

async fn errors_arrive_as_they_were_given(control: &dyn Control, error: &ControlError) {
    assert_eq!(control.hello().await.as_ref(), Err(error));
    assert_eq!(control.status().await.as_ref(), Err(error));
    assert_eq!(control.invite(String::new()).await.as_ref(), Err(error));
    assert_eq!(control.operate(AdminRequest::Drain(NodeId(1))).await.as_ref(), Err(error));
}

async fn remote(control: Arc<ScriptedControl>) -> (TestNode, RemoteControl) {
    let node = TestNode::start(identity(SERVER.0, 0), with_control(Routes::default(), control)).await;
    let client = RemoteControl::new(&network(identity(1, 0)), SERVER, &node.address.to_string()).unwrap();
    (node, client)
}

#[tokio::test]
async fn a_node_is_controlled_over_the_network_as_it_is_directly() {
    for said in [
        hello(JoinStage::Empty, None),
        hello(JoinStage::Adopted, Some(cluster())),
        hello(JoinStage::Member, Some(cluster())),
    ] {
        let node = ScriptedControl::good(said.clone(), "{\"a\": 1}");
        answers_arrive_as_they_were_given(&node, &node, &said).await;
        let node = Arc::new(ScriptedControl::good(said.clone(), "{\"a\": 1}"));
        let (_server, client) = remote(Arc::clone(&node)).await;
        answers_arrive_as_they_were_given(&client, &node, &said).await;
    }
    for error in [
        ControlError::Refused("it is not empty".to_owned()),
        ControlError::NoSuchNode(NodeId(77)),
        ControlError::Unavailable("no leader".to_owned()),
        ControlError::Denied("no".to_owned()),
        ControlError::Gone(NodeId(7)),
    ] {
        let node = Arc::new(ScriptedControl::failing(&error));
        errors_arrive_as_they_were_given(&*node, &error).await;
        let (_server, client) = remote(node).await;
        errors_arrive_as_they_were_given(&client, &error).await;
    }
}
