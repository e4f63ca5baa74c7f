//! What `compose/up` says before a container starts. A script stands in for Docker; `compose/smoke` uses the real one.

use tempfile::TempDir;

use crate::support::shell;

/// Has no image and no volume, and fails to build.
const DOCKER: &str = r#"#!/bin/sh
case " $* " in *' inspect '*) exit 1 ;; *' build '*) echo "Compiling with $*" && echo 'no space left' >&2 && exit 1 ;; esac
"#;

async fn clone_with_umask(umask: &str) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let copy = "umask $MASK && mkdir bin && printf %s \"$DOCKER\" >bin/docker && chmod +x bin/docker
        tar -C \"$ROOT\" -c --exclude=secrets --exclude=backups --exclude=tls --exclude=.env compose dashboards loadtest/data |
          tar -x --no-same-permissions --no-same-owner
        git init -q . && git add . && git -c user.name=test -c user.email=test@example.com commit -qm test";
    shell(
        copy,
        dir.path(),
        &[("MASK", umask), ("DOCKER", DOCKER), ("ROOT", concat!(env!("CARGO_MANIFEST_DIR"), "/.."))],
    )
    .await;
    dir
}

/// The errors of `compose/up`, which must fail, after these commands.
async fn refusal(dir: &TempDir, before: &str) -> String {
    let output = shell(&format!("PATH=$PWD/bin:$PATH\n{before}\n! compose/up"), dir.path(), &[]).await;
    String::from_utf8(output.stderr).unwrap()
}

#[tokio::test]
async fn unreadable_files_are_refused_with_a_cure_and_then_the_build_prints_its_output() {
    let dir = clone_with_umask("027").await;
    let said = refusal(&dir, "").await;
    assert!(said.contains("umask") && said.lines().count() == 1, "{said}");
    let cure = said.split_once("run: ").unwrap().1;

    let said =
        refusal(&dir, &format!("install -m 600 /dev/null compose/nginx/key\n{cure}chmod 600 dashboards/README.md"))
            .await;
    assert_eq!(shell("stat -c %a compose/nginx/key compose/files", dir.path(), &[]).await.stdout, b"600\n755\n");
    let commit = String::from_utf8(shell("git rev-parse HEAD", dir.path(), &[]).await.stdout).unwrap();
    assert!(
        said.contains(&format!("build --build-arg REVISION={} shortener\nno space left\n", commit.trim())),
        "{said}"
    );

    assert!(refusal(&dir, "chmod 640 compose/postgres/start").await.contains("can't read compose/postgres/start"));
}

#[tokio::test]
async fn a_missing_timeout_is_named() {
    let without = "for tool in dirname sed tail; do ln -s \"$(command -v $tool)\" bin; done; PATH=$PWD/bin";
    assert!(refusal(&clone_with_umask("022").await, without).await.starts_with("compose: timeout is not installed"));
}
