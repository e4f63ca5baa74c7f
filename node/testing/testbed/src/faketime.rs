//! The environment variables with which libfaketime gives a process another wall clock.

use std::path::Path;
use std::sync::LazyLock;

use crate::installed::find_faketime;

/// The variable that names the file of [`from_file`].
pub const CLOCK_FILE: &str = "FAKETIME_TIMESTAMP_FILE";

static LIBRARY: LazyLock<String> = LazyLock::new(|| {
    let library = find_faketime().expect("libfaketime is installed: `make tools`");
    library.display().to_string()
});

/// A clock that is wrong by an offset, such as `+60`, or that starts at a time, such as `@2026-10-27 12:00:00`.
pub fn fixed(time: &str) -> Vec<(&'static str, &str)> {
    preloaded(&[("FAKETIME", time)])
}

/// A clock that follows a file, which has a text as for [`fixed`].
pub fn from_file(clock: &Path) -> Vec<(&'static str, &str)> {
    let clock = clock.to_str().expect("the path is text");
    preloaded(&[(CLOCK_FILE, clock), ("FAKETIME_NO_CACHE", "1")])
}

fn preloaded<'a>(clock: &[(&'static str, &'a str)]) -> Vec<(&'static str, &'a str)> {
    let always = [
        ("LD_PRELOAD", LIBRARY.as_str()),
        // Setting a real clock changes neither the monotonic clock nor the times of files. If libfaketime shifted the
        // time at which a file was created, Stint would take its data directory for a copy.
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
        ("NO_FAKE_STAT", "1"),
        ("TZ", "UTC"),
    ];
    [&always, clock].concat()
}
