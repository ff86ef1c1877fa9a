//! Whatever is called, and in whatever order.

use super::invariants::{check, rows};
use super::samples::sample;
use super::world::populated;
use crate::operation::OPERATIONS;
use crate::{Call, Directory, ErrorCode};
use esker_access::{Account, AccountId, EntityKind};
use proptest::prelude::*;
use std::collections::BTreeSet;

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn no_calls_leave_anything_dangling(calls in prop::collection::vec((0..OPERATIONS.len(), any::<[u8; 6]>()), 1..150)) {
        let mut world = populated();
        let mut seen = BTreeSet::new();
        for (operation, picks) in calls {
            let first = world.directory.first_account().id;
            for user in world.directory.entities(first, EntityKind::User) {
                seen.insert(format!("user/{}", user.arn.name.to_lowercase()));
                seen.extend(world.directory.keys_of(&user.id).iter().map(|key| format!("key/{}", key.id())));
            }
            let operation = &OPERATIONS[operation];
            let mut picks = picks.into_iter().map(usize::from).cycle();
            let mut text = sample(operation, |count| picks.next().unwrap_or(0) % count);
            if operation.takes("AccessKeyId") {
                let last = world.rows.keys().rev().find_map(|name| name.strip_prefix("key/"));
                text += &last.map_or_else(String::new, |key| format!(" AccessKeyId={key}"));
            }
            if let Err(error) = world.call(&world.root(), &text) {
                prop_assert_ne!(error.code, ErrorCode::ServiceFailure, "{}: {}", text, error);
            }
            check(&world.directory);
        }
        // What followed the changes says the same as the rows, and so does what is built from all of them at once.
        prop_assert_eq!(rows(&world.directory), world.rows.clone());
        let account = Account::new(AccountId::parse(super::world::ACCOUNT).expect("12 digits"), "root");
        let mut anew = Directory::new(account);
        let all = world.rows.iter().map(|(name, value)| (name.clone(), Some(value.clone())));
        anew.apply(world.directory.version(), all).expect("valid rows");
        prop_assert_eq!(rows(&anew), rows(&world.directory));
        check(&anew);
        let asked = seen.iter().cloned().chain(["user/unseen".to_owned(), "key/unseen".to_owned()]).collect();
        prop_assert_eq!(anew.ever_existing(asked), seen);
    }

    #[test]
    fn parsing_never_panics(body in any::<Vec<u8>>(), text in "Action=(GetUser|TagUser)(&[A-Za-z.0-9%=+&]{0,40}){0,4}") {
        let _ = (Call::parse(&body), Call::parse(text.as_bytes()));
    }
}
