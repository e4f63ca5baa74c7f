//! Runs everything in its own process, network and mount namespaces. The kernel removes these with all their contents
//! when the process inside ends, or when this process ends, by any signal or panic.
//!
//! Without the permissions for that, the run uses loopback addresses. The nodes still end with the process that started
//! them.

use std::process::{ExitCode, Stdio};
use std::time::Duration;

use anyhow::Context as _;
use stint_tasks::lifecycle::Signals;
use tokio::process::Command;

use crate::{INTERRUPTED, Options, say};

/// A command prefix that makes the kernel kill a program when this process exits.
pub(crate) const ENDS_WITH_ITS_PARENT: [&str; 4] = ["setpriv", "--pdeathsig", "KILL", "--"];

const UNSHARED: [&str; 7] = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];
/// Lets some users without root permissions create the namespaces.
const AS_ROOT_INSIDE: [&str; 2] = ["--user", "--map-root-user"];

/// A script that tests, in temporary namespaces, whether mounts, bridges and packet filters are available.
const TRIAL: &str = "mount -t tmpfs tmpfs /run && ip netns add trial && ip link add bridge type bridge && \
                     ip link add port type veth peer name eth0 netns trial && \
                     nsenter --net=/run/netns/trial nft add table inet cut";

/// Runs this program again inside the namespaces, and removes its files afterwards.
pub(crate) fn run(options: &Options) -> anyhow::Result<ExitCode> {
    // Only one thread, because the kernel treats the thread that started a process as its parent.
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().context("the runtime can't be started")?;
    runtime.block_on(async {
        let mut signals = Signals::take(true).context("the signal handlers can't be installed")?;
        let dir = tempfile::Builder::new()
            .prefix("stint-chaos-")
            .tempdir()
            .context("the temporary directory can't be created")?;
        let mut words = ENDS_WITH_ITS_PARENT.to_vec();
        let separate = match unshare_command().await {
            Ok(way) => {
                words.extend(way);
                true
            }
            Err(why) => {
                say(&format!("no network namespaces ({why}): using loopback, without network cuts and the full disk"));
                false
            }
        };
        let mut inside = Command::new(words[0]);
        inside.args(&words[1..]).arg(std::env::current_exe()?).args(std::env::args_os().skip(1));
        inside.arg("--inside").arg(dir.path()).args(separate.then_some("--separate"));
        let mut inside = inside.stdin(Stdio::null()).kill_on_drop(true).spawn().context("the run can't be started")?;
        // The inner process has its own timeout. This longer timeout ends it if it hangs.
        let limit = options.patience() + Duration::from_secs(30);
        let code = tokio::select! {
            ended = tokio::time::timeout(limit, inside.wait()) => match ended {
                Ok(status) => u8::try_from(status?.code().unwrap_or(1)).unwrap_or(1),
                Err(_) => 1,
            },
            () = signals.next() => INTERRUPTED,
        };
        let _ = inside.kill().await;
        clear(dir).await;
        Ok(ExitCode::from(code))
    })
}

/// The command prefix that runs a program in new Linux namespaces, or the reason why they aren't available.
async fn unshare_command() -> Result<Vec<&'static str>, String> {
    let root = UNSHARED.to_vec();
    let user = [&UNSHARED[..], &AS_ROOT_INSIDE].concat();
    match trial(&root).await {
        Ok(()) => Ok(root),
        Err(why) => trial(&user).await.map(|()| user).map_err(|_| why),
    }
}

async fn trial(way: &[&str]) -> Result<(), String> {
    let mut trial = Command::new(way[0]);
    let trial = trial.args(&way[1..]).args(["sh", "-c", TRIAL]).stdin(Stdio::null()).kill_on_drop(true).output();
    let output = tokio::time::timeout(Duration::from_secs(10), trial).await.map_err(|_| "no answer".to_owned())?;
    let output = output.map_err(|error| format!("unshare: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    Err(String::from_utf8_lossy(&output.stderr).trim().lines().last().unwrap_or_default().to_owned())
}

/// Removes the directory. This may need several attempts, because the last processes may still be ending.
async fn clear(dir: tempfile::TempDir) {
    let path = dir.keep();
    let cleared = crate::pace::until("the temporary directory is deleted", Duration::from_secs(5), async || {
        !path.exists() || std::fs::remove_dir_all(&path).is_ok()
    });
    if let Err(error) = cleared.await {
        say(&format!("{} could not be deleted: {error}", path.display()));
    }
}
