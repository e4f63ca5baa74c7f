//! What the visitors of links get.

mod disabled;
mod expired_url;
mod languages;
mod limited_targets;
mod options;
mod passwords;
mod previews;
mod qr;
mod redirects;
mod social;
mod visitors;
