//! Where a group's rows are kept: two keyspaces per generation, and one pointer row that says which generation counts.

mod cache;
mod outcomes;
mod pointer;
mod store;
mod stored;
mod terms;
mod view;
mod waiters;

pub(crate) use pointer::{
    MARK, Marks, POINTERS, Pointer, has_other_rows, keyspace_name, keyspace_prefix, read_pointer,
};
pub(crate) use store::{GroupRows, RowsFailure};
pub(crate) use stored::Spaces;
pub use stored::StoredRows;
pub(crate) use terms::TermBounds;
pub(crate) use view::RowsView;
