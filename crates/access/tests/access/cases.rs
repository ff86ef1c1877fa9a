//! Every row of the tables of decisions. `cases.tsv` says what its columns mean; `more.tsv` has the same ones.

use crate::people::{OWN, account, session, user};
use esker_access::*;
use serde_json::Value;
use std::sync::Arc;

const TABLES: [&str; 2] = [include_str!("../cases.tsv"), include_str!("../more.tsv")];

/// A row. `-` and cells that are not there mean nothing.
struct Row<'a> {
    id: &'a str,
    who: &'a str,
    action: &'a str,
    on: &'a str,
    context: Value,
    identity: Value,
    bucket: Value,
    more: Value,
    expect: &'a str,
    why: &'a str,
}

fn rows() -> impl Iterator<Item = Row<'static>> {
    let lines = TABLES
        .into_iter()
        .flat_map(str::lines)
        .filter(|line| !line.starts_with('#') && !line.starts_with("id\t"));
    lines.map(|line| {
        let cells: Vec<&str> = line.split('\t').collect();
        let &[id, _, who, action, on, context, identity, bucket, more, expect, why] = cells.as_slice() else {
            panic!("not 11 cells: {line}");
        };
        let json = |cell: &str| match cell {
            "-" => Value::Null,
            _ => serde_json::from_str(cell).unwrap_or_else(|error| panic!("{id}: {error} in {cell}")),
        };
        let [context, identity, bucket, more] = [context, identity, bucket, more].map(json);
        Row { id, who, action, on, context, identity, bucket, more, expect, why }
    })
}

/// The policies of a cell: statements, a whole document, or the names of canned policies.
fn policies(cell: &Value, kind: PolicyKind<'_>) -> Result<Vec<Attached>, MalformedPolicy> {
    let names = cell.as_array().into_iter().flatten().filter_map(Value::as_str);
    let canned = names.map(|name| canned::named(name.trim_start_matches('@')).expect(name));
    let canned: Vec<_> =
        canned.map(|policy| Attached { name: policy.name.into(), policy: policy.policy.clone() }).collect();
    let text = match cell {
        _ if !canned.is_empty() => return Ok(canned),
        Value::Null => return Ok(Vec::new()),
        Value::Object(_) => cell.to_string(),
        _ => format!(r#"{{"Version":"2012-10-17","Statement":{cell}}}"#),
    };
    let policy = Policy::parse(&text, kind)?;
    assert_eq!(Policy::parse(&policy.to_string(), kind).as_ref(), Ok(&policy), "{policy}");
    Ok(vec![Attached { name: "inline".into(), policy: Arc::new(policy) }])
}

fn principal(row: &Row<'_>) -> Principal {
    let (account_id, name) = row.who.split_once(':').unwrap_or((OWN, row.who));
    let role = row.context["aws:PrincipalArn"].as_str().and_then(|arn| arn.split_once(":role/"));
    match name.split('/').collect::<Vec<_>>()[..] {
        ["anon"] => Principal::Anonymous,
        ["root"] => Principal::Root(account(account_id)),
        ["role", name, own] => session(account_id, role.map_or(name, |(_, role)| role), own),
        _ => user(account_id, name),
    }
}

fn context(row: &Row<'_>) -> Context {
    let mut context = Context::default();
    for (name, value) in row.context.as_object().into_iter().flatten() {
        let values = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        for value in values {
            let key = Key::parse(name).expect(name);
            context = context.with(key, value.as_str().expect("values are texts"));
        }
    }
    context
}

fn acl(owner: &CanonicalId, cell: &Value) -> Acl {
    let grants = cell.as_array().into_iter().flatten().map(|grant| {
        let [grantee, permission] = [0, 1].map(|at| grant[at].as_str().expect("two texts"));
        let grantee = match grantee {
            "AllUsers" => Grantee::AllUsers,
            "AuthenticatedUsers" => Grantee::AuthenticatedUsers,
            id => Grantee::Account(account(id).canonical.clone()),
        };
        Grant { grantee, permission: Permission::parse(permission).expect(permission) }
    });
    let own = CannedAcl::Private.for_bucket(owner).grants().to_vec();
    Acl::new(own.into_iter().chain(grants).collect()).expect("a few grants")
}

fn public_access(cell: &Value) -> PublicAccessBlock {
    let is_on = |name: &str| cell.as_array().is_some_and(|list| list.iter().any(|on| on == name));
    PublicAccessBlock {
        block_public_acls: is_on("BlockPublicAcls"),
        ignore_public_acls: is_on("IgnorePublicAcls"),
        block_public_policy: is_on("BlockPublicPolicy"),
        restrict_public_buckets: is_on("RestrictPublicBuckets"),
    }
}

/// The answer to a row, and why.
fn answer(row: &Row<'_>) -> Result<(&'static str, String), MalformedPolicy> {
    let identity = policies(&row.identity, PolicyKind::Managed)?;
    let bucket_policy = policies(&row.bucket, PolicyKind::Bucket("b"))?;
    let limits =
        ["boundary", "session", "service_key"].map(|name| policies(&row.more[name], PolicyKind::Session));
    let [boundary, session, service_key] = limits;
    let (boundary, session, service_key) = (boundary?, session?, service_key?);
    if row.who == "-" {
        return Ok(("accepted", String::new()));
    }

    let owner = &account(OWN).canonical;
    let object_owner =
        row.more["object_owner"].as_str().map_or(owner.clone(), |id| account(id).canonical.clone());
    let object_acl = acl(&object_owner, &row.more["object_acl"]);
    let has_object = row.more.get("object_owner").or(row.more.get("object_acl")).is_some();
    let access = BucketAccess {
        policy: bucket_policy.first().map(|attached| &*attached.policy),
        public_access: public_access(&row.more["bpa"]),
        ownership: row.more["ownership"]
            .as_str()
            .map_or(ObjectOwnership::default(), |name| ObjectOwnership::parse(name).expect(name)),
        acl: Some(&acl(owner, &row.more["bucket_acl"])),
        object: has_object.then_some(ObjectAccess { owner: &object_owner, acl: &object_acl }),
    };
    let policies = Policies {
        identity: &identity,
        boundary: boundary.first(),
        session: &session,
        service_key: service_key.first(),
        surface: Surface::S3,
        bucket: Some(&access),
    };

    let action = if row.action.contains(':') { row.action.to_owned() } else { format!("s3:{}", row.action) };
    let entity = EntityArn::parse(row.on);
    let request = Request {
        principal: &principal(row),
        action: Action::parse(&action).expect("an action"),
        resource: match (row.on, &entity, row.on.split_once('/')) {
            ("*", ..) => Resource::Whole,
            (_, Some(arn), _) => Resource::Entity(arn),
            (_, _, Some((bucket, key))) => Resource::Object { bucket, key },
            (bucket, ..) => Resource::Bucket(bucket),
        },
        owner,
        context: &&context(row),
        removes_version: row.context["esker:RemovesVersion"].as_str().map(|value| value == "true"),
    };
    let decision = decide(&request, &policies);
    let verdict = match decision.verdict {
        Verdict::Allow => "allow",
        Verdict::ImplicitDeny | Verdict::OwnAccountOnly => "deny-implicit",
        Verdict::ExplicitDeny => "deny-explicit",
    };
    Ok((verdict, decision.reason.to_string()))
}

// access 9–13, 25–31, 33, 44, 45, 61, 62
#[test]
fn every_row_is_answered_as_it_says() {
    let mut count = 0;
    let mut wrong = Vec::new();
    for row in rows() {
        count += 1;
        let (got, reason) = answer(&row).unwrap_or_else(|error| ("malformed", error.to_string()));
        if got != row.expect {
            wrong.push(format!("{}: expected {} ({}), got {got} ({reason})", row.id, row.expect, row.why));
        }
    }
    assert!(count > 200, "{count} rows are not all");
    assert!(wrong.is_empty(), "{} of {count} rows are wrong:\n{}", wrong.len(), wrong.join("\n"));
}
