//! Clients of the cluster, and what they do.

pub mod content;
mod read;
mod removal;
pub mod s3;
mod session;
mod transfer;
mod upload;
mod work;

pub use read::{Portion, Unread};
pub use removal::Remembered;
pub use session::{BUCKET, LISTED_MAX, Session, WriteOptions, is_client, key};
pub use work::{Work, work};
