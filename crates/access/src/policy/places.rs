//! Where a policy sends its holder: the folders that it names.

use super::{Effect, Listing, Policy};
use crate::action::Action;
use crate::context::{Context, Keys};

impl Policy {
    /// Whether a statement allows an action on certain users, groups or policies, or on buckets whose names it leaves open, such as
    /// `team-*`.
    pub fn allows_by_name(&self, action: Action) -> bool {
        let allowing = self.statements.iter().filter(|it| it.effect == Effect::Allow && it.covers(action));
        let mut patterns = allowing.filter_map(|it| it.resources.as_ref()).flat_map(|it| &it.patterns);
        patterns.any(|(text, _)| match text.strip_prefix("arn:aws:s3:::") {
            Some(name) => action.service() == "s3" && !name.contains('/') && name.contains(['*', '?', '$']),
            None => text.starts_with("arn:aws:iam:") && action.service() == "iam",
        })
    }

    /// The buckets and folders in which its statements allow something, as far as their names are spelt out. These are
    /// places to look, and no permission: each request there is decided as always.
    pub fn places(&self, context: &Context) -> Vec<(String, String)> {
        let keys = Keys { context: Some(&context), ..Keys::NONE };
        let allowing = self.statements.iter().filter(|statement| statement.effect == Effect::Allow);
        let resources = allowing.filter_map(|statement| statement.resources.as_ref());
        let patterns = resources.filter(|it| it.listing == Listing::Listed).flat_map(|it| &it.patterns);
        let place = |beginning: String| {
            let (bucket, key) = beginning.split_once('/')?;
            Some((bucket.to_owned(), key[..key.rfind('/').map_or(0, |slash| slash + 1)].to_owned()))
        };
        patterns.filter_map(|(_, pattern)| place(pattern.s3_beginning(&keys)?)).collect()
    }
}
