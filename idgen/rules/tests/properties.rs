//! Property tests: rules that hold for every key, every text and every sequence of commands.

#[path = "properties/allocator.rs"]
mod allocator;
#[path = "properties/audit.rs"]
mod audit;
#[path = "properties/codes.rs"]
mod codes;
#[path = "properties/kinds.rs"]
mod kinds;
#[path = "properties/lanes.rs"]
mod lanes;
#[path = "properties/pace.rs"]
mod pace;
#[path = "properties/restores.rs"]
mod restores;
#[path = "properties/retirement.rs"]
mod retirement;
#[path = "properties/scramble.rs"]
mod scramble;
#[path = "properties/workers.rs"]
mod workers;
