//! Who may sign in, what a session is, and which requests may change something. No IO happens here.

mod attempts;
mod cookies;
mod flow;
mod origin;
mod session;

pub(crate) use attempts::Attempts;
pub(crate) use cookies::{Cookies, Purpose};
pub(crate) use flow::Flow;
pub(crate) use origin::{header_text, host, is_same_machine, is_same_origin};
pub(crate) use session::{Key, Session};
