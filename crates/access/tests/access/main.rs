//! What is allowed, and what is refused.

mod admission;
mod cases;
mod context;
mod documents;
mod minio;
mod minio_decisions;
mod people;
mod prefixes;
mod properties;
mod queues;
mod reasons;
mod surfaces;
