"""nginx with HTTP/2, in the role of a load balancer that keeps each connection on one node."""
import contextlib
import socket
import subprocess
import time
import types

CONFIGURATION = """
daemon off; master_process off; pid pid; events {{}}
http {{
    {paths}
    access_log off;
    map $connection $node {{ 1 {first}; default {later}; }}
    server {{
        listen 127.0.0.1:{port} ssl http2 reuseport;
        ssl_certificate server.pem; ssl_certificate_key server.key;
        location / {{ proxy_pass $node; }}
    }}
}}"""


@contextlib.contextmanager
def balancing_nginx(directory, first, later):
    """Its first connection leads to `first`, and all others to `later`. `directory` has the files of a `TlsServer`."""
    with socket.socket() as reservation:
        reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        reservation.bind(("127.0.0.1", 0))
        port = reservation.getsockname()[1]
        paths = " ".join(f"{kind}_temp_path tmp;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        configuration = CONFIGURATION.format(paths=paths, first=first.url, later=later.url, port=port)
        (directory / "nginx.conf").write_text(configuration)
        with subprocess.Popen(["/usr/sbin/nginx", "-p", directory, "-c", "nginx.conf", "-e", "errors"]) as nginx:
            try:
                deadline = time.monotonic() + 30
                while not (directory / "pid").exists():  # It is written once nginx listens.
                    assert nginx.poll() is None and time.monotonic() < deadline, "nginx didn't start"
                    time.sleep(0.01)
                yield types.SimpleNamespace(url=f"https://127.0.0.1:{port}")
            finally:
                nginx.terminate()
