//! The building blocks of HTML responses: the page layout, the visitor's session and forms, and the messages for
//! visitors of links. The web pages use them, and so do redirects and errors when a browser asks.

pub mod fields;
pub mod form;
pub mod held_form;
pub mod layout;
pub mod message;
pub mod note;
pub mod session;
pub mod token;
pub mod visitor;
