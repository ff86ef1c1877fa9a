//! The operators' calls about LDAP (enterprise 11).

use super::operate::Admit;
use crate::calls;
use crate::core::Core;
use crate::ldap::{self, settings};
use bytes::Bytes;
use esker_access::Action;
use esker_client::api::cluster::kinds::{LDAP_FAILING, LDAP_LAPSED};
use esker_client::api::ldap::{LdapStatus, LdapTest, LinkedGroup, LinkedUser};
use esker_client::api::{Call, Second};
use esker_iam::{Directory, LdapRefusal, LinkError};
use esker_ldap::{LdapError, LdapServer, Search};
use esker_objects::authorize::Sender;
use esker_s3::encoding::encode;
use esker_s3::request::query::Query;
use esker_s3::{ErrorCode, S3Error};
use std::collections::BTreeSet;

/// Commits that unlink the largest group, with room for those whom refreshes put back meanwhile.
const UNLINK_COMMITS_MAX: usize = 200;

/// Refuses a caller who may not make the change, by these identities.
type Guard<'a> = &'a (dyn Fn(&Directory) -> Result<(), S3Error> + Sync);

pub(super) async fn answer(
    core: &Core,
    sender: &Sender<'_>,
    admit: Admit<'_>,
    call: Call,
    query: &Query,
) -> Result<String, S3Error> {
    let (directory, group) = (core.identities.newest().await?, query.get("group").unwrap_or_default());
    // Otherwise a link would be a way around whatever guards the group's members.
    let may = |action, sender: &Sender<'_>, directory: &Directory| {
        let form = format!("Action={action}&GroupName={}&UserName=-", encode(group));
        calls::authorize(core, sender, directory, &form)
    };
    match call {
        Call::TestLdap => {
            sender.may_operate(if query.has("dn") { Action::LinkGroup } else { Action::GetLdap })?;
            let server = &*settings(core)?.server;
            if query.has("name") && query.has("dn") {
                return Err(invalid("Give either name or dn."));
            }
            let mut test = LdapTest { url: server.url(), ..LdapTest::default() };
            let asked = ldap::in_time(explain(core, server, &directory, query, &mut test)).await;
            test.problem = asked.err().map(|error| error.to_string());
            call.reply(&test)
        }
        Call::LinkLdapGroup => {
            let guard = |directory: &Directory| may("AddUserToGroup", &admit()?, directory);
            call.reply(&link(core, &guard, &directory, group, query).await?)
        }
        Call::UnlinkLdapGroup => {
            for commits in 0..UNLINK_COMMITS_MAX {
                let guard = |directory: &Directory| match commits {
                    0 => may("RemoveUserFromGroup", &admit()?, directory),
                    // The caller may be among those whom the first commit took out of the group.
                    _ => may("RemoveUserFromGroup", sender, directory),
                };
                if !change(core, &guard, |directory| directory.unlink_group(group)).await? {
                    return call.reply(&());
                }
            }
            Err(S3Error::message(ErrorCode::OperationAborted, "The group keeps being refilled. Try again."))
        }
        _ => call.reply(&status(core, &directory)),
    }
}

async fn link(
    core: &Core,
    guard: Guard<'_>,
    directory: &Directory,
    group: &str,
    query: &Query,
) -> Result<LinkedGroup, S3Error> {
    guard(directory)?;
    let dn = query.get("dn").unwrap_or_default();
    let is_new = !directory.link_group(group, dn).map_err(invalid)?.is_empty();
    match query.get("unchecked") {
        None | Some("false") if is_new => {
            let checked = ldap::in_time(settings(core)?.server.check(&BTreeSet::from([dn.to_owned()]))).await;
            checked.map_err(|error| invalid(format!("The group was not linked: {error}.")))?;
        }
        None | Some("false" | "true") => {}
        Some(other) => {
            return Err(S3Error::invalid_argument("unchecked", other, "It must be true or false."));
        }
    }
    change(core, guard, |directory| directory.link_group(group, dn)).await?;
    Ok(LinkedGroup { group: group.to_owned(), dn: dn.to_owned() })
}

/// Commits what `decide` returns, and says whether that was anything. `guard` sees the identities that the commit
/// changes, since the caller may have lost a permission meanwhile, or another group may have the name.
async fn change(
    core: &Core,
    guard: Guard<'_>,
    decide: impl Fn(&Directory) -> Result<Vec<(String, Option<Bytes>)>, LinkError>,
) -> Result<bool, S3Error> {
    let updated = core.identities.update(|directory| {
        match guard(directory).and_then(|()| decide(directory).map_err(invalid)) {
            Ok(changes) => (Ok(!changes.is_empty()), changes),
            Err(error) => (Err(error), Vec::new()),
        }
    });
    updated.await?
}

fn invalid(why: impl std::fmt::Display) -> S3Error {
    S3Error::message(ErrorCode::InvalidArgument, why.to_string())
}

/// Takes the steps of a sign-in but for the password and the commit, and notes how far they got.
async fn explain(
    core: &Core,
    server: &dyn LdapServer,
    directory: &Directory,
    query: &Query,
    test: &mut LdapTest,
) -> Result<(), LdapError> {
    if let Some(dn) = query.get("dn") {
        return server.check(&BTreeSet::from([dn.to_owned()])).await;
    }
    let dns = directory.linked_dns();
    server.check(&dns).await?;
    let Some(name) = query.get("name") else { return server.check_people().await };
    if !ldap::is_name(name) {
        return Err(LdapError::new("a name to sign in with has only letters, digits and +=,.@_-"));
    }
    let entry = match server.find(name).await? {
        Search::One(entry) => entry,
        Search::Refused(why) => return Err(LdapError::new(why)),
    };
    test.dn = Some(entry.dn);
    let person = ldap::look_up(server, entry.id, &dns).await?;
    let known = directory.user_of_entry(&person.entry).map(|(user, _)| &user.arn.name);
    test.user = Some(known.unwrap_or(&person.name).clone());
    let own =
        directory.linked_groups().filter(|(_, dn)| person.groups.as_ref().is_ok_and(|it| it.contains(*dn)));
    test.groups = own.map(|(group, _)| group.arn.name.clone()).collect();
    let (outcome, _) = directory.sign_in(directory, &person, (core.now(), core.now()), &core.entropy());
    match outcome {
        // A first sign-in would ask again, and get the same answer.
        Ok(_) | Err(LdapRefusal::Overtaken) => Ok(()),
        Err(refusal) => Err(LdapError::new(refusal)),
    }
}

fn status(core: &Core, directory: &Directory) -> LdapStatus {
    let (state, now) = (directory.ldap_refresh(), core.present().access_time);
    let groups = directory
        .linked_groups()
        .map(|(group, dn)| LinkedGroup { group: group.arn.name.clone(), dn: dn.to_owned() });
    let users = directory.linked_users().map(|(user, link)| {
        let suspended = directory.why_stopped(link, now);
        LinkedUser { user: user.arn.name.clone(), dn: link.dn.clone(), suspended }
    });
    LdapStatus {
        url: core.settings.ldap.as_ref().map(|ldap| ldap.server.url()),
        refreshed: state.completed().map(Second),
        valid_until: state.valid_until().map(Second),
        problems: [LDAP_LAPSED, LDAP_FAILING]
            .into_iter()
            .flat_map(|kind| core.findings.texts(kind))
            .collect(),
        groups: groups.collect(),
        users: users.collect(),
    }
}
