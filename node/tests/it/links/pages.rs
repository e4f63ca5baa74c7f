//! The pages about links, as a browser without scripts sees them.

mod campaigns;
mod form;
mod general;
mod list;
mod selection;
mod teams;
