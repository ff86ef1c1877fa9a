//! The web console: pages rendered on the server, in the gateway's process.
//!
//! `console` admits a request (`security`), `pages` answers it with one file for each page, `store` asks the gateway, and
//! `view` has the markup that pages share. A change is a POST to the page that shows its result.
//!
//! **Architecture Invariant:** the console reaches data only by requests to the gateway in the name of the signed-in key. It
//! decides no permission, and can do nothing that the key could not do with an S3 client. It asks the gateway for the key's
//! `Rights` only to choose what to offer.
//!
//! **Architecture Invariant:** no node stores a session. The cluster stores only which ones were signed out of.

mod archive;
mod assets;
mod console;
mod context;
mod failure;
mod history;
mod input;
mod pages;
mod reply;
mod security;
mod settings;
mod store;
mod transfer;
mod url;
mod view;

pub use console::{Components, Console};
pub use history::MetricHistory;
pub use input::{CookieInput, FormInput, SettingsInput};
pub use settings::{InvalidPublicUrl, PlainSignIn, PublicUrl, S3Address, Settings, SingleSignOn};
