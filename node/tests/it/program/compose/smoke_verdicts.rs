//! How `compose/smoke` judges what its clients have seen.

use crate::support::{TestNode, shell};

/// The functions of the smoke test, with a stand-in for those that need Docker.
const SETUP: &str = r#"
work=$PWD/work any_failed='' any_violation='' watchdog='' stall_meter='' probe=''
mkdir work
. "$COMPOSE/smoke.d/report"
. "$COMPOSE/smoke.d/steps"
eval "$(sed -n '/^clean_up() {/,/^}/p' "$COMPOSE/smoke")"
for stand_in in explain_all_unhealthy keep remove_project; do eval "$stand_in() { :; }"; done
docker() {
  sed "s,/work/,$work/,g; s,^base=.*,base=$NODE,; s,^key=.*,," "$COMPOSE/smoke.d/probe" >probe
  touch work/trusted.pem
  sh probe verify
}
trap clean_up EXIT
step test
"#;

#[tokio::test]
async fn a_lost_link_ends_the_smoke_test_with_the_code_that_is_never_repeated() {
    let node = TestNode::start().await;
    node.client().create(&serde_json::json!({ "url": "https://example.com/", "alias": "kept" })).await;
    let address = format!("http://{}", node.node.address);
    let cases = [
        ("echo kept https://example.com/ >work/links; verify; exit $failed", "0"),
        ("echo lost https://example.com/ >work/links; verify", "3"),
        ("echo kept https://example.org/ >work/links; verify", "3"),
        ("echo 1 2 503 >work/follow.log; exit 1", "1"),
        ("echo 1 2 404 >work/follow.log; exit 1", "3"),
        ("echo 'GET /a: status 503: expected 302' >work/load.urls.err; add_load urls; exit 1", "1"),
        ("echo 'GET /a: status 404: expected 302' >work/load.urls.err; add_load urls; exit 1", "3"),
    ];
    for (case, code) in cases {
        let dir = tempfile::tempdir().unwrap();
        let script = format!("{SETUP}{case}");
        let compose = concat!(env!("CARGO_MANIFEST_DIR"), "/../compose");
        let environment = [("COMPOSE", compose), ("NODE", &address), ("SCRIPT", &script)];
        let output = shell(r#"sh -euc "$SCRIPT" && echo 0 || echo $?"#, dir.path(), &environment).await;
        assert_eq!(String::from_utf8_lossy(&output.stdout).trim(), code, "{case}: {output:?}");
    }
}
