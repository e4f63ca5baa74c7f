"""Response times at a steady rate.

Each time counts from the moment at which the request was due. So a server that stalls can't hide that by holding up
the next requests.
"""

import json
import select
import socket
from collections import deque
from contextlib import ExitStack
from time import perf_counter
from typing import NamedTuple

from load import CONNECTIONS
from servers import Failed

RATE = 2_000
PERCENTILES = [50, 99, 99.9]
TIMEOUT = 10


class Target(NamedTuple):
    """A server, the requests that it gets in turn, how each answer begins, and what a connection sends first."""

    port: int
    requests: list[bytes]
    answer: bytes
    greeting: bytes = b""


def redirects(port: int, codes: list[str]) -> Target:
    headers = "Host: 127.0.0.1\r\nUser-Agent: Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"
    return Target(port, [f"GET /{code} HTTP/1.1\r\n{headers}\r\n\r\n".encode() for code in codes], b"HTTP/1.1 302")


def ids(port: int, name: str, key: str) -> Target:
    request = f"POST /api/v1/namespaces/{name}/next HTTP/1.1\r\nHost: 127.0.0.1\r\nX-Api-Key: {key}\r\n\r\n"
    return Target(port, [request.encode()], b"HTTP/1.1 200")


def new_links(port: int, key: str) -> Target:
    head = f"POST /api/v1/links HTTP/1.1\r\nHost: 127.0.0.1\r\nX-Api-Key: {key}\r\nContent-Type: application/json"
    bodies = [json.dumps({"url": f"https://example.com/steady/{number}", "reuse": False}) for number in range(RATE)]
    requests = [f"{head}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode() for body in bodies]
    return Target(port, requests, b"HTTP/1.1 201")


def increments(port: int, name: str, key: str = "") -> Target:
    return Target(port, [f"INCR {name}\r\n".encode()], b":", f"AUTH {key}\r\n".encode() if key else b"")


def connect(target: Target) -> socket.socket:
    connection = socket.create_connection(("127.0.0.1", target.port), TIMEOUT)
    if target.greeting:
        connection.sendall(target.greeting)
        connection.recv(4096)
    return connection


def one_round(target: Target, seconds: int, rate: int = RATE) -> list[float]:
    """Returns the percentiles in milliseconds. Each answer is small enough to arrive in one piece."""
    with ExitStack() as stack:
        idle = deque(stack.enter_context(connect(target)) for _ in range(CONNECTIONS))
        busy: dict[socket.socket, float] = {}
        times: list[float] = []
        began, sent, count = perf_counter(), 0, rate * seconds
        while len(times) < count:
            due = began + sent / rate
            wait = due - perf_counter() if idle and sent < count else TIMEOUT
            if wait <= 0:
                idle[0].sendall(target.requests[sent % len(target.requests)])
                busy[idle.popleft()], sent = due, sent + 1
            answered = select.select(list(busy), [], [], max(wait, 0))[0]
            if wait == TIMEOUT and not answered:
                raise Failed(f"no answer within {TIMEOUT} s")
            for connection in answered:
                times.append((perf_counter() - busy.pop(connection)) * 1000)
                if not (answer := connection.recv(65536)).startswith(target.answer):
                    raise Failed(f"unexpected answer: {answer[:200]!r}")
                idle.append(connection)
    times.sort()
    return [times[int(count * percentile / 100)] for percentile in PERCENTILES]


def measure(targets: dict[str, Target], rounds: int, seconds: int) -> dict[str, list[tuple[float, ...]]]:
    """Returns the rounds of each percentile, for each target. The targets take turns, after a round to warm up."""
    results = [{name: one_round(target, seconds) for name, target in targets.items()} for _ in range(rounds + 1)]
    return {name: list(zip(*(result[name] for result in results[1:]), strict=True)) for name in targets}
