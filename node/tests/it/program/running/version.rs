//! The program names its commit.

use std::path::Path;

use crate::support::{Browser, Program, run, shell};

#[tokio::test]
async fn the_version_the_metrics_and_the_page_name_the_commit_of_the_build_or_else_of_the_image() {
    let image = [("REVISION_OF_STINT", "0123abcd4567ef890123abcd4567ef890123abcd")];
    let version = String::from_utf8(run(&["--version"], &image).await.stdout).unwrap();
    let commit = version.strip_prefix(concat!("stint ", env!("CARGO_PKG_VERSION"), " (commit ")).expect(&version);
    let commit = commit.strip_suffix(")\n").expect(&version);
    // Any commit of the repository will do, because people commit while tests run.
    let is_right =
        "if [ -e ../.git ] && git rev-parse HEAD; then git cat-file commit $COMMIT; else [ $COMMIT = 0123abcd ]; fi";
    let environment = [("COMMIT", commit), ("HOME", option_env!("HOME").unwrap_or("/"))];
    shell(is_right, Path::new(env!("CARGO_MANIFEST_DIR")), &environment).await;

    let dir = tempfile::tempdir().unwrap();
    let program = Program::start_with_flags(dir.path(), &[], &image).await;
    assert!(program.banner.contains(version.trim().trim_start_matches("stint")), "{}", program.banner);
    let metric = format!("stint_build_info{{version=\"{}\",commit=\"{commit}\"}}", env!("CARGO_PKG_VERSION"));
    assert_eq!(program.admin_client().sample(&metric).await, Some(1));
    let page = Browser::signed_in(&program.client(), &program.key).await.open("/ui/cluster").await;
    assert!(page.text().contains(&format!("(commit {commit})")));
}
