//! The steps for queues and targets.

use super::{EXPIRES, Mode, Phase, Planner, merged};
use crate::declaration::schema::{QUEUE, RETENTION, TARGET};
use crate::declaration::tree::{child, entries, names, path};
use crate::declaration::wire::effective;
use esker_client::api::targets::{Delivery, STORE};
use serde_json::Value;

impl Planner<'_> {
    pub(super) fn targets(&mut self) {
        for (name, stated) in entries(&self.wanted["queues"]) {
            let at = path(&["queues", name]);
            let old = self.store.at(&at);
            let new = merged(QUEUE, old, stated, self.mode);
            let is_shorter = effective(&RETENTION, &new).as_u64() < effective(&RETENTION, old).as_u64();
            if let Some(step) = self.set(Phase::Create, &at, &new) {
                step.mark_if(is_shorter && !old.is_null(), EXPIRES);
            }
        }
        for (name, stated) in entries(&self.wanted["targets"]) {
            self.target(&path(&["targets", name]), stated);
        }
        for (section, other) in [("queues", "targets"), ("targets", "queues")] {
            for name in names(&self.store.tree[section]) {
                if !self.wanted[other][name].is_null() {
                    self.refuse(
                        &path(&[other, name]),
                        format!("one of the store's {section} has this name; choose another"),
                    );
                } else if self.mode == Mode::Prune && self.wanted[section][name].is_null() {
                    self.prune_target(&path(&[section, name]));
                }
            }
        }
    }

    fn target(&mut self, at: &[String], stated: &Value) {
        let old = self.store.at(at);
        let new = merged(TARGET, old, stated, self.mode);
        let has_query = new["url"].as_str().is_some_and(|url| url.contains(['?', '#']));
        let is_url_hidden = new["url"].is_object() || old["url"] == true && has_query;
        let differs = old.is_null()
            || !is_url_hidden && old["url"] != new["url"]
            || old["secret"].is_null() != new["secret"].is_null()
            || ["format", "ca"].iter().any(|field| old[field] != new[field]);
        let has_other_secret = self.store.other_secrets.contains(at);
        // As with keys, the file's secret may be one that was replaced because it had leaked.
        if self.is_start() && has_other_secret && !old.is_null() && (old["secret"] == true || is_url_hidden) {
            self.plan.falls_short = true;
            return self.warn(at, "differs from the file, but a start replaces no secret; run esker apply");
        }
        if !differs && !has_other_secret {
            return;
        }
        for field in
            ["url", "secret"].into_iter().filter(|field| new[field].is_object() || new[field] == true)
        {
            if let Err(why) = self.file.secret(at, field) {
                self.refuse(&child(at, &[field]), why);
            }
        }
        self.push(Phase::Create, at, old, &new);
    }

    fn prune_target(&mut self, at: &[String]) {
        // A declared bucket can't refer to it, so its rules are about to go.
        let is_foreign = |it: &Delivery| !it.ending && self.wanted["buckets"][&it.bucket].is_null();
        let reason = match self.store.targets.as_ref().and_then(|all| all.get(&at[1])) {
            None => "you may not see what is sent to it",
            Some(target) if target.messages > Some(0) => "it holds messages",
            Some(target) if target.deliveries.iter().any(|it| it.unread > 0) => "it has undelivered events",
            Some(target) if target.deliveries.iter().any(is_foreign) => "a bucket outside the file uses it",
            Some(target) if target.kind == STORE && self.store.may_have_mirrors => "a mirror may use it",
            Some(_) => {
                self.set(Phase::Remove, at, &Value::Null);
                return;
            }
        };
        self.warn(at, &format!("is not pruned, since {reason}"));
    }
}
