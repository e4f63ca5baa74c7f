//! Starts nginx, in front of a test's node or as a file server.

use std::path::Path;

use tempfile::TempDir;
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use super::eventually;
use super::process::quiet;

/// A running nginx. It is stopped when this is dropped.
pub struct Nginx {
    _child: Child,
    _dir: TempDir,
}

impl Nginx {
    /// Starts nginx at `address`. It forwards requests below `prefix` to `node`, without the prefix.
    pub async fn strip(address: &str, prefix: &str, node: &str) -> Self {
        Self::start(address, &format!("location {prefix}/ {{ proxy_pass http://{node}/; }}")).await
    }

    /// Starts nginx at `address`. It serves the files in `root`.
    pub async fn serve(address: &str, root: &Path) -> Self {
        Self::start(address, &format!("root {};", root.display())).await
    }

    /// Starts nginx with one server, which has these directives.
    pub async fn start(address: &str, directives: &str) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let config = format!(
            "daemon off; master_process off; pid nginx.pid; error_log stderr;\nevents {{}}\n\
             http {{ access_log off;\n\
             client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path f; uwsgi_temp_path u; scgi_temp_path s;\n\
             server {{ listen {address}; {directives} }} }}\n"
        );
        std::fs::write(dir.path().join("nginx.conf"), config).expect("the directory is writable");
        let mut command = Command::new("/usr/sbin/nginx");
        let child = quiet(command.arg("-p").arg(dir.path()).args(["-c", "nginx.conf"]));
        eventually("nginx listens", || async { TcpStream::connect(address).await.is_ok() }).await;
        Self { _child: child, _dir: dir }
    }
}
