//! S3's XML documents: reading request bodies, writing replies.

mod characters;
mod delete_result;
pub mod fixed;
pub mod read;
pub mod results;
mod tree;
mod values;
pub mod write;
mod writer;

pub use characters::is_xml;
pub use tree::Element;
pub use writer::Writer;

/// The namespace of S3's documents (s3-rules 21).
pub const NAMESPACE: &str = "http://s3.amazonaws.com/doc/2006-03-01/";
