//! A gateway that can't log in to its key service.

use crate::alerts::OF_THE_KEY_SERVICE;
use crate::watched::Watched;
use e2e::cluster::Options;

// enterprise 3
#[tokio::test(flavor = "multi_thread")]
async fn a_locked_key_raises_alerts_that_name_its_gateway() {
    let mut watched = Watched::start(Options::nodes(3), OF_THE_KEY_SERVICE).await;
    let node = watched.cluster.node_mut(2);
    // Without the token, the address is never called.
    let (service, token) = (format!("https://{}", node.s3()), node.data_dir().join("no-token"));
    node.set_env("ESKER_KEY_RING", &format!("new = vault transit/esker {} vault:v1:AA==", "0".repeat(32)));
    node.set_env("ESKER_KEY_SERVICE", &service);
    node.set_env("ESKER_KEY_SERVICE_LOGIN", "token");
    node.set_env("ESKER_KEY_SERVICE_SECRET_FILE", &token.to_string_lossy());
    node.restart();
    for alert in OF_THE_KEY_SERVICE {
        watched.await_alert_of(alert, 2);
    }
}
