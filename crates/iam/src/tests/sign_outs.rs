//! Signing out ends sessions for good, and its rows stay small.

use crate::{ConsoleSession, Directory};
use esker_access::Account;
use esker_types::{ClusterId, Timestamp};

fn session(holder: &str, second: u64) -> ConsoleSession<'_> {
    ConsoleSession { holder, id: second.into(), began: Timestamp::from_millis(second * 1000) }
}

fn sign_out(directory: &mut Directory, session: &ConsoleSession<'_>) {
    let changes = directory.sign_out(session, session.began);
    directory.apply(directory.version() + 1, changes).unwrap();
}

#[test]
fn ended_sessions_stay_ended_in_bounded_room() {
    let mut directory = Directory::new(Account::first_of(ClusterId::from_bytes([1; 16])));
    let changes = directory.sign_out(&session("anna", 7), Timestamp(0));
    let (name, row) = (&changes[0].0, String::from_utf8_lossy(changes[0].1.as_ref().unwrap()));
    assert_eq!(
        format!("{name} {row}"),
        r#"sign-outs/55579b557896d0ce1764c47fed644f9b {"version":1,"sessions":[[7,"6bae426822df52caf9dc36c8319247d6"]]}"#
    );

    for second in (10..200).step_by(2) {
        sign_out(&mut directory, &session("anna", second));
        assert!((10..=second).step_by(2).all(|ended| directory.is_signed_out(&session("anna", ended))));
        assert!(!directory.is_signed_out(&session("anna", second + 1)));
    }
    assert!(!directory.is_signed_out(&session("anna", 151)), "a recent session is not swept along");
    assert!(!directory.is_signed_out(&session("bob", 10)));

    sign_out(&mut directory, &session("bob", 198 + ConsoleSession::AGE_SECONDS_MAX));
    assert_eq!(directory.sign_outs().count(), 2);
    sign_out(&mut directory, &session("bob", 2 * ConsoleSession::AGE_SECONDS_MAX));
    assert_eq!(directory.sign_outs().count(), 1);
}
