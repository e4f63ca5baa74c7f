//! Faults of the machine on which a process runs. A test injects a fault by creating a file, and ends the fault by
//! removing the file.

use std::path::Path;

use tokio::process::Command;

/// While this file exists, the wall clock is 10 minutes ahead.
pub const CLOCK_JUMPS: &str = "CLOCK_JUMPS";
/// While this file exists, no write reaches the disk.
pub const DISK_HANGS: &str = "DISK_HANGS";
/// While this file exists, each fsync takes 200 ms.
pub const DISK_IS_SLOW: &str = "DISK_IS_SLOW";
/// While this file exists, a DNS lookup takes 3 s.
pub const NAMES_ARE_SLOW: &str = "NAMES_ARE_SLOW";
/// While this file exists, a DNS lookup fails at once.
pub const NAMES_FAIL: &str = "NAMES_FAIL";
/// While a file such as `CALLS_FAIL-7101` exists, calls to an allocator on that port fail.
pub const CALLS_FAIL: &str = "CALLS_FAIL";
/// If this file exists when the process starts, asking for a disk's free space never returns.
pub const STATFS_HANGS: &str = "STATFS_HANGS";

/// Compiles the fault-injection library, and returns the environment variables that preload it. Files in `dir` then
/// switch the faults on.
pub async fn environment(dir: &Path) -> Vec<(String, String)> {
    let file = |name: &str| dir.join(name).display().to_string();
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/src/faults.c");
    let compiled = Command::new("cc").args(["-shared", "-fPIC", "-o", &file("faults.so"), source]).status().await;
    assert!(compiled.expect("a C compiler is installed: `make tools`").success());
    let faults = [CLOCK_JUMPS, DISK_HANGS, DISK_IS_SLOW, NAMES_ARE_SLOW, NAMES_FAIL, CALLS_FAIL, STATFS_HANGS]
        .map(|fault| (fault.to_owned(), file(fault)));
    faults.into_iter().chain([("LD_PRELOAD".to_owned(), file("faults.so"))]).collect()
}
