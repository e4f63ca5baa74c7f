//! The `stint` program. Its code is in the library, because here every async function that it calls would be compiled
//! a second time.

use std::process::ExitCode;

use mimalloc::MiMalloc;
use stint::program::Manual;

/// mimalloc, because granting a block takes about a hundred small allocations on three members. With the system's
/// allocator, a cluster grants about 7 % fewer blocks.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// The embedded pages of the manual. The files are symlinks into `docs/`, so that a Cargo package contains them.
/// Embedding them in the library would recompile it after each edit of the docs.
const MANUAL: Manual = Manual {
    runbook: include_str!("../manual/runbook"),
    allocator: include_str!("../manual/allocator"),
    backup: include_str!("../manual/backup"),
    database: include_str!("../manual/database"),
};

fn main() -> ExitCode {
    // A build without git can be told its commit, and an image has its `REVISION` in the environment.
    #[expect(clippy::disallowed_methods, reason = "no setting, and needed before any is read")]
    let of_image = std::env::var("REVISION_OF_STINT").ok();
    let commits = [option_env!("REVISION_OF_STINT"), stint_commit::commit!(), of_image.as_deref()];
    commits.into_iter().flatten().for_each(stint_model::release::set_commit);
    stint::program::main(MANUAL)
}
