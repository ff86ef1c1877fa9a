//! The work of a call does not grow with the number of users.

use super::world::World;
use crate::directory::VISITS;

/// Calls that are made once for each of 100 new users, whose name replaces the `#`.
const CALLS: [&str; 8] = [
    "CreateUser UserName=#",
    "CreateAccessKey UserName=#",
    "AttachUserPolicy UserName=# PolicyArn=arn:aws:iam::aws:policy/read-only",
    "ListAccessKeys UserName=#",
    "ListUsers Marker=# MaxItems=10",
    "ListPolicies",
    "GetAccountSummary",
    "GetPolicy PolicyArn=arn:aws:iam::aws:policy/read-only",
];

/// Names in no particular order.
fn name(number: usize) -> String {
    format!("user-{:05}", number * 7_919 % 10_007)
}

/// How many nodes of the directory's maps each call visits, its commit included.
fn work(mut world: World, users: usize) -> [usize; 8] {
    CALLS.map(|call| {
        let before = VISITS.get();
        (users..users + 100).for_each(|number| drop(world.by_root(&call.replace('#', &name(number)))));
        VISITS.get() - before
    })
}

#[test]
fn a_call_costs_about_as_much_with_9900_users_as_with_600() {
    let mut world = World::new();
    let mut grow = |users: std::ops::Range<usize>| {
        for number in users.clone() {
            world.by_root(&format!("CreateUser UserName={}", name(number)));
        }
        work(world.clone(), users.end)
    };
    let (few, many) = (grow(0..600), grow(600..9_900));
    for ((call, few), many) in CALLS.iter().zip(few).zip(many) {
        assert!(few > 0 && 2 * many <= 3 * few, "{call}: {few} visits, and then {many}");
    }
}
