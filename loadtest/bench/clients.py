"""Times one ID in each client, and a random UUID in the same process. Also times a compact number over HTTPS."""

import contextlib
import itertools
import subprocess
import time
import urllib.parse
from collections.abc import Iterator
from pathlib import Path

from load import Contender, Round, alternate
from servers import ADMIN_KEY, TICKS, Failed, Server, answers, free_port, run

BUILD = Path(__file__).resolve().parents[2] / "idgen/clients/test/build"
# Go and Rust have no UUIDs in their libraries. The usual packages read these bytes, and set six bits.
UUIDS = {
    "Python": "`uuid.uuid4`",
    "Java": "`UUID.randomUUID`",
    "Go": "16 bytes of `crypto/rand`",
    "JavaScript": "`crypto.randomUUID`",
    "Rust": "16 bytes of `getrandom`",
}
COUNTERS = {"Python": "`itertools.count`", "Java": "`AtomicLong`", "Go": "`atomic.Int64`", "Rust": "`AtomicU64`"}
# In seconds. A command must take this long, so that passing it to the program hardly counts.
SHORTEST_BATCH = 0.02


class Proxy(Server):
    """nginx in front of a node, with a port for HTTP and one for HTTPS. Clients must trust `authority`."""

    def __init__(self, work: Path, node_port: int) -> None:
        work.mkdir()
        self.port, self.tls_port = free_port(), free_port()
        self.authority = work / "authority.pem"
        signed = ["-CA", self.authority, "-CAkey", work / "authority.key"]
        signed += ["-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE"]
        signing: list[object] = ["-addext", "keyUsage=keyCertSign"]
        for name, options in [("authority", signing), ("proxy", signed)]:
            key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", work / f"{name}.key"]
            run(["openssl", "req", "-x509", *key, "-out", work / f"{name}.pem", "-subj", f"/CN={name}", *options])
        paths = "".join(f"{kind}_temp_path tmp;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (work / "nginx.conf").write_text(
            f"""daemon off; master_process off; pid pid; events {{}}
            http {{
              access_log off; {paths}
              server {{
                listen 127.0.0.1:{self.port}; listen 127.0.0.1:{self.tls_port} ssl;
                ssl_protocols TLSv1.3; ssl_certificate proxy.pem; ssl_certificate_key proxy.key;
                location / {{ proxy_pass http://127.0.0.1:{node_port}; }}
              }}
            }}"""
        )
        super().__init__(work, "nginx", ["nginx", "-p", work, "-c", "nginx.conf", "-e", "stderr"])

    def is_ready(self) -> bool:
        return bool(answers(self.tls_port))


class Program:
    """A client's test program. `idgen/clients/test/program.py` explains its commands."""

    name = "client"

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self.process = process

    def do(self, command: str) -> None:
        assert self.process.stdin and self.process.stdout
        print(command, file=self.process.stdin, flush=True)
        if (answer := self.process.stdout.readline().strip()) != "ok":
            raise Failed(f"{self.process.args!r} answered `{answer}` to `{command.split()[0]}`")

    def contender(self, what: str, threads: int | None = None) -> Contender:
        batch = 1

        def work(seconds: float) -> tuple[int, float]:
            nonlocal batch
            count, began = 0, time.monotonic()
            while (asked := time.monotonic()) < began + seconds:
                self.do(f"threads {what} {threads} {batch}" if threads else f"repeat {what} {batch}")
                count += batch * (threads or 1)
                if time.monotonic() < asked + SHORTEST_BATCH:
                    batch *= 2
            return count, time.monotonic() - began

        return Contender(work, [self])

    def settle(self) -> None:
        """Nothing is left to do after an answer."""

    def cpu_seconds(self) -> float:
        """Of all threads, so it includes the requests in the background."""
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return float(sum(map(int, fields[11:13])) / TICKS)


def build(directory: Path) -> None:
    directory.mkdir()
    run([BUILD, directory, "--release"])


@contextlib.contextmanager
def client(programs: Path, language: str, url: str, namespace: str, authority: Path | None = None) -> Iterator[Program]:
    """Runs a client with the default times."""
    pipe = subprocess.PIPE
    with subprocess.Popen([programs / language.lower()], stdin=pipe, stdout=pipe, text=True) as process:
        program = Program(process)
        if authority:
            program.do(f"trust {urllib.parse.quote(str(authority))}")
        program.do(f"open {url} {ADMIN_KEY} {namespace} 60 3 10")
        yield program


def measure(
    programs: Path, port: int, namespace: str, rounds: int, seconds: float
) -> Iterator[tuple[str, list[Round], str, list[Round]]]:
    """Yields the arguments of `Report.compare` for each language. One thread calls a client with default options."""
    for language, uuid in UUIDS.items():
        with client(programs, language, f"http://127.0.0.1:{port}", namespace) as program:
            ours, theirs = alternate(rounds, seconds, program.contender("id"), program.contender("uuid"))
        yield f"one ID in {language}", ours, uuid, theirs


def measure_threads(
    programs: Path, port: int, namespace: str, rounds: int, seconds: float
) -> Iterator[tuple[str, list[Round], str, list[Round]]]:
    """Like `measure`, for threads that share a client, beside a bare counter that they share."""
    for language, counter in COUNTERS.items():
        with client(programs, language, f"http://127.0.0.1:{port}", namespace) as program:
            ways = {"id": language, "each": "Java's `Client`"} if language == "Java" else {"id": language}
            for (what, name), threads in itertools.product(ways.items(), (1, 2, 16)):
                contenders = program.contender(what, threads), program.contender("atomic", threads)
                ours, theirs = alternate(rounds, seconds, *contenders)
                yield f"one ID in {name}, {threads} {'thread' if threads == 1 else 'threads'}", ours, counter, theirs


def measure_https(
    programs: Path, proxy: Proxy, namespace: str, rounds: int, seconds: float
) -> Iterator[tuple[str, list[Round], str, list[Round]]]:
    """Like `measure`, for a compact namespace, in which each number needs a request."""
    for language in UUIDS:
        with (
            client(programs, language, f"https://127.0.0.1:{proxy.tls_port}", namespace, proxy.authority) as secure,
            client(programs, language, f"http://127.0.0.1:{proxy.port}", namespace) as plain,
        ):
            ours, theirs = alternate(rounds, seconds, secure.contender("id"), plain.contender("id"))
        yield f"one compact number over HTTPS in {language}", ours, "over HTTP", theirs
