//! Packages from PyPI, for the tests that try Stint with other projects' programs.

use tokio::process::Command;

/// The versions of the packages' dependencies.
const CONSTRAINTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../.ci/constraints.txt");

/// Creates a virtual environment in `target/`, unless it is there, and returns its directory. Each of `installs` has the
/// arguments of one `pip install`. Each test needs its own `name`, because tests run at the same time.
pub(crate) async fn python_environment(name: &str, installs: &[&[&str]]) -> String {
    let directory = format!("{}/{name}", env!("CARGO_TARGET_TMPDIR"));
    let (record, wanted) = (format!("{directory}/installed"), format!("{installs:?}"));
    if std::fs::read_to_string(&record).is_ok_and(|installed| installed == wanted) {
        return directory;
    }
    succeed(Command::new("/usr/bin/python3").args(["-m", "venv", "--clear", &directory])).await;
    for arguments in installs {
        // The tests import few of the files, so compiling all of them would be wasted time.
        let install =
            ["install", "--quiet", "--disable-pip-version-check", "--no-compile", "--constraint", CONSTRAINTS];
        succeed(Command::new(format!("{directory}/bin/pip")).args(install).args(*arguments)).await;
    }
    std::fs::write(record, wanted).expect("the directory was just created");
    directory
}

async fn succeed(command: &mut Command) {
    let output = command.kill_on_drop(true).output().await.expect("Python is installed: `make test-interop`");
    assert!(output.status.success(), "{command:?} failed: {}", String::from_utf8_lossy(&output.stderr));
}
