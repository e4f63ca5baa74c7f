"""Servers for rules.py, which issue IDs like Stint or misbehave as a test says."""
from __future__ import annotations

import collections
import contextlib
import http.server
import itertools
import json
import pathlib
import socket
import ssl
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

KEY = "stint_5ecre7"
# Gets the count. Returns the status, the body as a dict or in parts of text, and any headers.
Answer = Callable[[int], tuple[Any, ...]]
Fault = Callable[[str], "tuple[Any, ...] | None"]


class Server(http.server.ThreadingHTTPServer):
    """Issues the IDs from `first` on, unless a test replaces `answer`."""

    daemon_threads = True
    request_queue_size = 256  # Beyond it, a new connection waits for a second.

    def __init__(self, first: int = 1, answer: Answer | None = None, namespace: str = "orders") -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.next, self.namespace = first, namespace
        self.form = "ranges"  # in which it issues IDs
        self.answer: Answer = answer or self.issue
        self.times: list[float] = []  # of all requests
        self.counts: list[int] = []
        self.current = threading.local()  # has the `headers` of the request that this thread answers
        self.connections: list[socket.socket] = []  # all that it has accepted
        self.nodes: Iterator[Server] = itertools.repeat(self)  # who answers each connection
        threading.Thread(target=self.serve_forever, args=(60,), daemon=True).start()

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.server_port}"

    def issue(self, count: int) -> tuple[Any, ...]:
        self.next += count
        return 200, {"namespace": self.namespace, "ranges": [{"start": self.next - count, "end": self.next}]}

    def respond(self, namespace: str, count: int, form: str) -> tuple[Any, ...]:
        assert (namespace, form) == (self.namespace, self.form), (namespace, form)
        self.times.append(time.monotonic())
        self.counts.append(count)
        return self.answer(count)


class Periodic(Server):
    """Issues a day's numbers up to `last`, and only as strings. `times` and `counts` leave out requests for ranges."""

    def __init__(self) -> None:
        super().__init__(first=2026_12_29_0001)
        self.form, self.last, self.reservations = "string", 2026_12_29_9999, 0

    def issue(self, count: int) -> tuple[Any, ...]:
        if self.next + count > self.last + 1:
            return problem(409, "period-full")(count)
        self.next += count
        return 200, {"namespace": self.namespace, "ids": [str(id) for id in range(self.next - count, self.next)]}

    def respond(self, namespace: str, count: int, form: str) -> tuple[Any, ...]:
        if form != "ranges":
            return super().respond(namespace, count, form)
        self.reservations += 1
        return problem(409, "ids-not-reservable")(count)


class Compact(Server):
    """Issues 1, 2, 3, … in each namespace. First, `fault` gets the namespace, and may wait or return an answer."""

    def __init__(self, fault: Fault = lambda _: None) -> None:
        super().__init__()
        self.fault = fault
        self.asked: list[str] = []  # the namespaces of all requests
        self.issued: collections.Counter[str] = collections.Counter()

    def respond(self, namespace: str, count: int, form: str) -> tuple[Any, ...]:
        self.asked.append(namespace)
        if answer := self.fault(namespace):
            return answer
        if form == "ranges":
            return problem(409, "ids-not-reservable")(count)
        first = self.issued[namespace] + 1
        self.issued[namespace] += count
        return 200, {"namespace": namespace, "ids": [str(first + place) for place in range(count)]}


class Scrambled(Server):
    """Issues each number with these digits once, in no order."""

    def __init__(self, digits: int) -> None:
        super().__init__(first=0)
        self.lowest = 10 ** (digits - 1)

    def id(self, counter: int) -> int:
        return int(self.lowest + counter * 7**25 % (9 * self.lowest))

    def issue(self, count: int) -> tuple[Any, ...]:
        self.next += count
        ids = map(self.id, range(self.next - count, self.next))
        return 200, {"namespace": self.namespace, "ranges": [{"start": id, "end": id + 1} for id in ids]}


class TlsServer(Server):
    """Has a certificate for the IP address `name`, from a new authority. That one's certificate is in `authority`."""

    def __init__(self, directory: pathlib.Path, name: str = "127.0.0.1", is_intermediate: bool = False) -> None:
        def create(file: str, *options: str) -> None:
            new_key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", f"{file}.key"]
            command = ["openssl", "req", "-x509", *new_key, "-out", f"{file}.pem", "-subj", f"/CN={file}", *options]
            subprocess.run(command, cwd=directory, check=True, capture_output=True)

        directory.mkdir()
        signs = ["-addext", "keyUsage=keyCertSign"]  # Python 3.13 demands it.
        if is_intermediate:
            create("root", *signs)
            signs += ["-CA", "root.pem", "-CAkey", "root.key"]
        create("authority", *signs)
        extensions = ["-addext", f"subjectAltName=IP:{name}", "-addext", "basicConstraints=CA:FALSE"]
        create("server", "-CA", "authority.pem", "-CAkey", "authority.key", *extensions)
        self.authority = directory / "authority.pem"
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.load_cert_chain(directory / "server.pem", directory / "server.key")
        super().__init__()

    @property
    def url(self) -> str:
        return f"https://127.0.0.1:{self.server_port}"

    def finish_request(self, request: Any, client_address: Any) -> None:
        with contextlib.suppress(OSError), self.context.wrap_socket(request, server_side=True) as connection:
            super().finish_request(connection, client_address)


def balancer(*nodes: Server) -> Server:
    """One address, which gives each connection to the next of these nodes."""
    address = Server()
    address.nodes = itertools.cycle(nodes)
    return address


def problem(status: int, kind: str, detail: str = "the reason") -> Answer:
    return lambda _: (status, {"type": f"/docs/problems/{kind}", "status": status, "detail": detail})


class Handler(http.server.BaseHTTPRequestHandler):
    """Keeps the connection open, unless the client asks to close it or the body comes from a generator."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Server

    def handle(self) -> None:
        self.node = next(self.server.nodes)
        self.node.connections.append(self.connection)
        with contextlib.suppress(ConnectionError):  # The client has hung up.
            super().handle()

    def do_POST(self) -> None:
        text = self.rfile.read(int(self.headers["Content-Length"]))
        if not text:  # The client was closed after it had sent the headers.
            return
        request = json.loads(text)
        assert request.keys() == {"namespace", "count", "as"}, request
        assert (self.path, self.headers["Authorization"]) == ("/api/v1/ids", f"Bearer {KEY}"), self.path
        self.node.current.headers = self.headers
        status, body, *headers = self.node.respond(request["namespace"], request["count"], request["as"])
        if isinstance(body, dict):
            body = json.dumps(body)
        if isinstance(body, str):
            body = [body]
        if isinstance(body, list):
            headers.append(("Content-Length", str(len("".join(body).encode()))))
        else:
            self.close_connection = True
        if self.close_connection:
            headers.append(("Connection", "close"))
        self.send_response(status)
        for name, value in headers:
            self.send_header(name, value)
        self.end_headers()
        for part in body:
            self.wfile.write(part.encode())

    def log_message(self, format: str, *args: Any) -> None:
        pass
