//! Who may read and change snapshots.

use super::permissions::Scene;
use super::support::people::put_policy;
use super::support::{Keys, World};

async fn act(world: &World, keys: &Keys, action: &str) -> u16 {
    world.request("POST", &format!("/bucket?{action}")).signed_by(keys).send().await.status
}

// snapshots 5
#[tokio::test]
async fn each_action_allows_only_its_own_changes() {
    let Scene { world, powerless, .. } = Scene::new().await;
    let requests = [
        "action=take&esker-snapshots=&name=s",
        "action=take&esker-snapshots=&lock=60&name=locked",
        "action=schedule&count=2&esker-snapshots=&every=60&name=often",
        "action=schedule&count=1&esker-snapshots=&every=60&name=often",
        "action=drop&esker-snapshots=&name=s",
    ];
    for (action, expected) in [
        ("s3:*", [403, 403, 403, 403, 403]),
        ("esker:TakeSnapshot", [200, 403, 200, 403, 403]),
        ("esker:DropSnapshot", [403, 403, 403, 403, 200]),
    ] {
        put_policy(&world, "powerless", "Allow", action).await;
        for (request, status) in requests.into_iter().zip(expected) {
            assert_eq!(act(&world, &powerless, request).await, status, "{action}: {request}");
        }
    }
}

// snapshots 5
#[tokio::test]
async fn a_deleted_object_is_read_only_by_whom_may_read_versions() {
    let Scene { world, powerless, .. } = Scene::new().await;
    assert_eq!(act(&world, &Keys::root(), "action=take&esker-snapshots=&name=s").await, 200);
    world.request("DELETE", "/bucket/key").send().await.expect(204);
    for (action, status) in [("s3:GetObject", 403), ("s3:ListBucket*", 403), ("s3:*", 200)] {
        put_policy(&world, "powerless", "Allow", action).await;
        world.get("/bucket--at-s/key").signed_by(&powerless).send().await.expect(status);
    }
}
