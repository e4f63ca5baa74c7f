//! Backups, migrations, and the data of earlier releases.

mod backup;
mod durable_files;
mod migrations;
mod move_to_fleet;
mod releases;
mod restored_in_place;
