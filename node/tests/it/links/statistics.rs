//! Counting clicks, and reporting on them.

mod api;
mod busy_tags;
mod clicks;
mod consistency;
mod pages;
mod sharing;
mod top_links;
