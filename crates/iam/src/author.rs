//! The user or role behind an author's id, whose removal ends the work that was set up in its name.

use crate::directory::Directory;
use crate::rows::{EntityId, RowName};

/// None for an account's root, which outlasts the account's buckets.
fn entity_of(author: &str) -> Option<EntityId> {
    EntityId::parse(author.split(':').next()?)
}

/// The name of the identity row that exists as long as an author does; none if the author can't be removed.
pub fn author_row(author: &str) -> Option<String> {
    entity_of(author).map(|id| RowName::Entity(id).to_string())
}

impl Directory {
    /// Whether an author's user or role has been removed.
    pub fn is_removed(&self, author: &str) -> bool {
        entity_of(author).is_some_and(|id| self.entity(id.as_str()).is_none())
    }
}
