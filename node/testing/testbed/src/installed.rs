//! Finds Postgres and libfaketime, which each system keeps somewhere else. `.ci/tools` looks in the same places.

use std::ffi::OsString;
use std::path::PathBuf;

/// The directory of Postgres' programs: `STINT_TEST_POSTGRES`, the one in the `PATH`, or the newest one that a package
/// has installed outside it. This looks for `pg_resetwal`, because some systems link only the common programs into the
/// `PATH`.
pub fn postgres() -> PathBuf {
    let chosen = std::env::var_os("STINT_TEST_POSTGRES").map(PathBuf::from);
    let in_path = || path().into_iter().find(|bin| bin.join("pg_resetwal").exists());
    let packaged = || {
        let versions = ["/usr/lib/postgresql", "/usr"].into_iter().flat_map(std::fs::read_dir).flatten().flatten();
        versions.map(|version| version.path().join("bin")).filter(|bin| bin.join("pg_resetwal").exists()).max()
    };
    chosen.or_else(in_path).or_else(packaged).expect("PostgreSQL is installed: `make tools`")
}

/// Finds libfaketime in the library directories next to the `PATH` entries. Takes the thread-safe variant, because the
/// plain variant sometimes gives a wrong time while two threads read its file.
pub fn find_faketime() -> Option<PathBuf> {
    let on_debian = format!("../lib/{}-linux-gnu", std::env::consts::ARCH);
    let libraries = path().into_iter().flat_map(|bin| ["../lib", "../lib64", &on_debian].map(|lib| bin.join(lib)));
    let folders = libraries.flat_map(|lib| [lib.join("faketime"), lib]);
    folders.map(|folder| folder.join("libfaketimeMT.so.1")).find(|file| file.is_file())
}

/// A `PATH` of `first`, the directory of Postgres' programs, and this process's own `PATH`.
pub fn path_with(first: PathBuf) -> OsString {
    std::env::join_paths([first, postgres()].into_iter().chain(path())).expect("no directory has a colon")
}

fn path() -> Vec<PathBuf> {
    std::env::split_paths(&std::env::var_os("PATH").unwrap_or_default()).collect()
}
