//! The steps for buckets, and for the account's public access block.

use super::{EXPIRES, LIFTS, LOCKS, Mode, PUBLIC, Phase, Planner, RESUMES, STOPS, merged};
use crate::declaration::documents::{block, owner_grant};
use crate::declaration::policy;
use crate::declaration::schema::{BLOCK, BLOCKS, SCHEDULE};
use crate::declaration::tree::{child, items, names, names_in_either, path, stated, text};
use esker_access::{EntityArn, EntityKind};
use esker_client::{with_public, without_public};
use serde_json::{Value, json};

const BLOCKS_POLICY: &str = "block_public_policy";
const BLOCKS_ACLS: &str = "block_public_acls";

impl Planner<'_> {
    pub(super) fn buckets(&mut self) {
        let mut in_the_way = Vec::new();
        for name in names_in_either(&self.wanted["buckets"], &self.store.tree["buckets"]) {
            let at = path(&["buckets", name]);
            if self.wanted["buckets"][name].is_null() {
                if self.mode == Mode::Prune {
                    self.warn(&at, "is not in the file, and stays with its settings");
                }
                continue;
            }
            if self.store.at(&at).is_null() {
                self.set(Phase::Create, &at, &json!({}));
            }
            self.replication(&child(&at, &["replication"]));
            // What protects data comes before what expires it.
            self.protection(&at);
            self.schedules(&child(&at, &["snapshots"]));
            for setting in
                ["quota", "tags", "cors", "website", "notifications"].map(|name| child(&at, &[name]))
            {
                self.set(Phase::Configure, &setting, self.goal(&setting));
            }
            self.lifecycle(&at);
            self.thin(&child(&at, &["thin"]));
            in_the_way.extend(self.access(&at));
        }
        let at = path(&["account", BLOCK]);
        if let Some(wanted) = stated(self.wanted, &at) {
            self.block(&at, wanted, &in_the_way);
        }
    }

    fn thin(&mut self, at: &[String]) {
        if stated(self.wanted, at).is_some() && self.store.hides_thin.contains(&at[1]) {
            self.refuse(at, "this needs esker:ThinBucket; ask an operator, or leave it out");
        } else if let Some(step) = self.set(Phase::Configure, at, self.goal(at)) {
            step.mark_if(
                step.after["allow_encrypted"] == true && step.before["allow_encrypted"] != true,
                LIFTS,
            );
        }
    }

    fn replication(&mut self, at: &[String]) {
        let has_backlog =
            self.store.replications().any(|it| it.bucket == at[1] && (it.unread > 0 || it.scanning));
        if self.goal(at) != self.kept(at) && (has_backlog || self.store.targets.is_none()) {
            self.warn(
                at,
                "is not pruned, since objects may still have to be copied; write replication = false",
            );
        } else if let Some(step) = self.set(Phase::Replicate, at, self.goal(at)) {
            step.mark_if(!step.before.is_null(), STOPS);
        }
    }

    fn protection(&mut self, bucket: &[String]) {
        let [versioning, lock, history, encryption] =
            ["versioning", "object_lock", "history_days", "encryption"].map(|name| child(bucket, &[name]));
        let (old, new) = (self.store.at(&versioning), self.kept(&versioning));
        // Versioning can't be turned off again, so `false` is content with a suspension.
        if old != new && !(*old == "suspended" && *new == false) {
            let phase = if *new == true { Phase::Configure } else { Phase::Replicate };
            self.push(phase, &versioning, old, new).mark_if(*old == true, "stops keeping versions");
        }
        if old != new && *old == true && !self.store.at(&lock).is_null() {
            self.refuse(&versioning, "a bucket with Object Lock must keep versions; write true");
        }
        if !self.store.at(&lock).is_null() && self.kept(&lock).is_null() {
            self.refuse(
                &lock,
                "Object Lock can't be turned off; write true to end only the default retention",
            );
        }
        if let Some(step) = self.set(Phase::Configure, &lock, self.kept(&lock)) {
            let strength = |lock: &Value| {
                let [days, years] = ["days", "years"].map(|unit| lock[unit].as_u64().unwrap_or(0));
                (days + 365 * years, lock["mode"] == "compliance")
            };
            let (old, new) = (strength(&step.before), strength(&step.after));
            step.mark_if(step.before.is_null() || new.0 > old.0 || new.1 && !old.1, LOCKS);
            step.mark_if(new.0 < old.0 || old.1 && !new.1, LIFTS);
        }
        if let Some(step) = self.set(Phase::Configure, &history, self.kept(&history)) {
            step.mark_if(step.after.as_u64() < step.before.as_u64(), EXPIRES);
        }
        // A server with a key ring reports its own default as the bucket's.
        let (old, mut new) = (self.store.at(&encryption), self.kept(&encryption).clone());
        if old["algorithm"] == "AES256" && new["algorithm"].is_null() {
            new["algorithm"] = "AES256".into();
        }
        if let Some(step) = self.set(Phase::Configure, &encryption, &new) {
            let drops_key =
                old["algorithm"] == "aws:kms" && ["algorithm", "key"].iter().any(|it| old[it] != new[it]);
            step.mark_if(drops_key || new["customer_keys"] == true && old["customer_keys"] != true, LIFTS);
        }
    }

    fn schedules(&mut self, all: &[String]) {
        for name in names_in_either(self.store.at(all), self.kept(all)) {
            let at = child(all, &[name]);
            let (old, is_paused) = (self.store.at(&at), self.store.paused.contains(&at));
            let Some(new) = stated(self.wanted, &at).map(|new| merged(SCHEDULE, old, new, Mode::Keep)) else {
                if let Some(step) = self.set(Phase::Remove, &at, self.goal(&at)) {
                    step.marks.push(STOPS);
                }
                continue;
            };
            // Once its author is removed, setting a schedule again makes it the caller's.
            let is_pruned = |arn: &str| {
                EntityArn::parse(arn).is_some_and(|it| {
                    it.kind == EntityKind::User
                        && self.mode == Mode::Prune
                        && self.goal(&path(&["users", &it.name])).is_null()
                })
            };
            let needs_author = !is_paused && self.store.authors.get(&at).is_some_and(|arn| is_pruned(arn));
            if is_paused && (*old == new || self.is_start()) {
                self.plan.falls_short = true;
                self.warn(&at, "is paused and stays as it is; esker snapshot schedule resumes it");
                continue;
            }
            let adopts_snapshots = old.is_null() && self.store.with_snapshots.contains(&at);
            let keeps_less = ["every", "count"].iter().any(|field| new[field].as_u64() < old[field].as_u64());
            if *old != new || needs_author {
                let phase = if needs_author { Phase::Remove } else { Phase::Configure };
                let step = self.push(phase, &at, old, &new);
                let lock = new["lock"].as_u64().cmp(&old["lock"].as_u64());
                step.mark_if(keeps_less || adopts_snapshots || is_paused, EXPIRES);
                step.mark_if(lock.is_gt(), LOCKS).mark_if(lock.is_lt(), LIFTS).mark_if(is_paused, RESUMES);
            }
        }
    }

    fn lifecycle(&mut self, bucket: &[String]) {
        let [rules, paused] = ["lifecycle", "lifecycle_paused"].map(|name| child(bucket, &[name]));
        match (*self.store.at(&paused) == true, *self.kept(&paused) == true) {
            (false, true) => _ = self.set(Phase::Configure, &paused, &true.into()),
            (true, false) if self.is_start() => {
                self.warn(&rules, "stays paused; esker lifecycle resume resumes it");
            }
            (true, false) => {
                self.push(Phase::Remove, &paused, &true.into(), &Value::Null).marks = vec![RESUMES, EXPIRES];
            }
            _ => {}
        }
        let actions =
            ["expire_days", "expire_date", "noncurrent_days", "noncurrent_keep", "abort_upload_days"];
        let expires =
            |rule: &Value| rule["enabled"] != false && names(rule).any(|name| actions.contains(&name));
        // If a new destination is refused, no object must expire uncopied.
        let replicates = !self.wanted["buckets"][&bucket[1]]["replication"].is_null();
        let phase = if replicates { Phase::Replicate } else { Phase::Configure };
        if let Some(step) = self.set(phase, &rules, self.goal(&rules)) {
            let is_new = |rule: &Value| !items(&step.before).contains(rule);
            let expires_more = items(&step.after).iter().any(|rule| is_new(rule) && expires(rule));
            step.mark_if(expires_more, EXPIRES);
        }
    }

    /// Returns the fields of a public access block that would refuse the steps.
    fn access(&mut self, bucket: &[String]) -> Vec<&'static str> {
        let public = &self.wanted["buckets"][&bucket[1]]["public"];
        let is_published = public.is_string() || *public == true;
        let document = self.bucket_policy(bucket, public);
        let is_public = policy::is_public(&bucket[1], &document);
        let mut in_the_way = self.acl(bucket);
        if let Some(step) = self.set(Phase::BucketPolicies, &child(bucket, &["policy"]), &document) {
            step.mark_if(is_public, PUBLIC);
            in_the_way.extend(is_public.then_some(BLOCKS_POLICY));
        }
        let at = child(bucket, &[BLOCK]);
        let old = self.store.at(&at);
        let implied = (!public.is_null())
            .then(|| block(|field| !is_published || field.ends_with("_acls") && old[field] != false));
        match stated(self.wanted, &at).or(implied.as_ref()) {
            Some(wanted) => {
                if is_public && *public == false || is_published && wanted["restrict_public_buckets"] != false
                {
                    let message =
                        "this contradicts the bucket's policy or public_access_block; change one of them";
                    self.refuse(&child(bucket, &["public"]), message);
                }
                self.block(&at, wanted, &in_the_way);
            }
            None if in_the_way.iter().any(|field| old[field] != false) => {
                self.refuse(
                    bucket,
                    "its policy or ACL is public; to allow that, add public_access_block = false",
                );
            }
            None => {}
        }
        let [stored, stated] = [&self.store.tree, self.wanted].map(|tree| &tree["account"][BLOCK]);
        let last = if stated.is_null() { stored } else { stated };
        let is_in_vain = is_published && !last.is_null() && last["restrict_public_buckets"] != false;
        if is_in_vain
            || stated.is_null() && !stored.is_null() && in_the_way.iter().any(|field| stored[field] != false)
        {
            self.refuse(bucket, "the account blocks public access; set public_access_block under [account]");
        }
        in_the_way
    }

    /// The final policy. `public` adds or removes one statement, and leaves the others alone.
    fn bucket_policy(&mut self, bucket: &[String], public: &Value) -> Value {
        let at = child(bucket, &["policy"]);
        let mut base = self.goal(&at);
        let names_caller = || self.store.at(&at).to_string().contains(&format!("\"{}\"", self.store.caller));
        if base != self.kept(&at) && !self.store.caller.ends_with(":root") && names_caller() {
            self.warn(&at, "is not pruned, since it names you");
            base = self.kept(&at);
        }
        let edited = match public {
            Value::Null => return base.clone(),
            Value::Bool(false) => without_public(base),
            _ if base.is_null() => {
                Some(with_public(&json!({ "Version": "2012-10-17" }), &bucket[1], text(public)))
            }
            _ => Some(with_public(base, &bucket[1], text(public))),
        };
        edited.and_then(|json| policy::normalized(&json)).unwrap_or_default()
    }

    fn acl(&mut self, bucket: &[String]) -> Vec<&'static str> {
        let [at, ownership] = ["acl", "ownership"].map(|name| child(bucket, &[name]));
        let (old, new, owner) = (self.store.at(&at), self.goal(&at), self.kept(&ownership));
        if !new.is_null() && (owner.is_null() || *owner == "enforced") {
            self.refuse(
                &at,
                "an ACL needs ownership = \"writer\" or \"preferred\"; set that, or acl = \"private\"",
            );
        }
        let shared: Vec<_> = items(old).iter().filter(|grant| items(new).contains(grant)).cloned().collect();
        let shared = match shared.iter().all(|grant| *grant == owner_grant()) {
            true if old != new => Value::Null,
            true => old.clone(),
            false => shared.into(),
        };
        self.set(Phase::Revoke, &at, &shared);
        let phase = if *owner == "enforced" { Phase::Revoke } else { Phase::Grant };
        if let Some(step) = self.set(phase, &ownership, owner) {
            step.mark_if(step.before == "enforced", LIFTS);
        }
        let is_public =
            items(new).iter().any(|grant| ["everyone", "authenticated"].contains(&text(&grant["grantee"])));
        if let Some(step) = self.change(Phase::Grant, &at, &shared, new) {
            step.mark_if(is_public, PUBLIC);
        }
        Vec::from_iter((is_public && old != new).then_some(BLOCKS_ACLS))
    }

    /// Tightens a block first and loosens it last. The fields that only refuse changes are off in between if they are in the way.
    fn block(&mut self, at: &[String], new: &Value, in_the_way: &[&str]) {
        let old = self.store.at(at);
        let between =
            block(|field| (old[field] != false || new[field] != false) && !in_the_way.contains(&field));
        if let Some(step) = self.set(Phase::Configure, at, &between) {
            step.mark_if(in_the_way.iter().any(|field| old[field] != false), PUBLIC);
        }
        if let Some(step) = self.change(Phase::Open, at, &between, new) {
            step.mark_if(BLOCKS.iter().any(|it| new[it.name] == false && old[it.name] != false), PUBLIC);
        }
    }
}
