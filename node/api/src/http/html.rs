//! What every answer in HTML is made of: the frame, the visitor's session and forms, and the messages for visitors of
//! links. The pages use it, and so do redirects and errors when a browser asks.

pub(super) mod format;
pub(super) mod layout;
pub(super) mod message;
pub(super) mod note;
pub(super) mod session;
pub(super) mod zone;
