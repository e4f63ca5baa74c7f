//! Faults of the machine on which a process runs. A test starts one by creating a file, and ends it by removing that.

use std::path::Path;

use tokio::process::Command;

/// While this file exists, the wall clock is 10 minutes ahead.
pub const CLOCK_JUMPS: &str = "CLOCK_JUMPS";
/// While this file exists, no write reaches the disk.
pub const DISK_HANGS: &str = "DISK_HANGS";

/// The environment variables for a process whose faults follow the files in `dir`.
pub async fn environment(dir: &Path) -> Vec<(String, String)> {
    let file = |name: &str| dir.join(name).display().to_string();
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/src/faults.c");
    let compiled = Command::new("cc").args(["-shared", "-fPIC", "-o", &file("faults.so"), source]).status().await;
    assert!(compiled.expect("a C compiler is installed: `make tools`").success());
    let files = [("LD_PRELOAD", "faults.so"), (CLOCK_JUMPS, CLOCK_JUMPS), (DISK_HANGS, DISK_HANGS)];
    files.map(|(variable, name)| (variable.to_owned(), file(name))).into()
}
