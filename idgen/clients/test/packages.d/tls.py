"""nginx in front of the node, with a good certificate and two bad ones."""
from __future__ import annotations

import contextlib
import os
import socket
import subprocess
import time

from project import Project

# The name of each server, the authority that signs its certificate, and for which host.
SERVERS = [
    ("good", "ours", "IP:127.0.0.1"),
    ("unknown", "theirs", "IP:127.0.0.1"),
    ("misnamed", "ours", "DNS:other.example"),
]
CERTIFICATE = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2"
# From 3.13 on, Python trusts no authority without this.
SIGNS = "-addext keyUsage=keyCertSign"


class Proxy:
    def __init__(self) -> None:
        self.files = Project()
        self.create_certificates()
        with contextlib.ExitStack() as stack:
            sockets = {name: stack.enter_context(socket.create_server(("127.0.0.1", 0))) for name, _, _ in SERVERS}
            self.ports = {name: listener.getsockname()[1] for name, listener in sockets.items()}
        servers = "".join(
            f"""server {{
                listen 127.0.0.1:{port} ssl; ssl_certificate {name}.pem; ssl_certificate_key {name}.key;
                access_log {name}.log; location / {{ proxy_pass {os.environ["STINT_SERVERS"]}; }}
            }}"""
            for name, port in self.ports.items()
        )
        paths = "".join(f"{kind}_temp_path tmp;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        process = "daemon off; master_process off; pid pid; events {}"
        self.files.write("nginx.conf", f"{process} http {{ {paths} {servers} }}")
        self.nginx = subprocess.Popen(["nginx", "-p", self.files.path, "-c", "nginx.conf", "-e", "stderr"])
        deadline = time.monotonic() + 30
        while not (self.files.path / "pid").exists():  # It is written once nginx listens.
            assert self.nginx.poll() is None and time.monotonic() < deadline, "nginx didn't start"
            time.sleep(0.01)

    def create_certificates(self) -> None:
        for name in ("ours", "theirs", "unused"):
            self.files.run(f"{CERTIFICATE} -subj /CN={name} -keyout {name}.key -out {name}.pem {SIGNS}")
        for name, authority, host in SERVERS:
            self.files.run(
                f"{CERTIFICATE} -subj /CN={name} -keyout {name}.key -out {name}.pem -CA {authority}.pem "
                f"-CAkey {authority}.key -addext subjectAltName={host} -addext basicConstraints=CA:FALSE"
            )
        self.files.run("{ echo '# Főtanúsítvány'; cat unused.pem; echo '# ours'; cat ours.pem; } >bundle.pem")
        self.files.run(": >empty.pem; sed 3d ours.pem >damaged.pem")

    def url(self, server: str) -> str:
        return f"https://127.0.0.1:{self.ports[server]}"

    def file(self, name: str) -> str:
        return str(self.files.path / name)

    def requests(self, server: str) -> str:
        return (self.files.path / f"{server}.log").read_text()

    def stop(self) -> None:
        self.nginx.terminate()
        self.nginx.wait()
