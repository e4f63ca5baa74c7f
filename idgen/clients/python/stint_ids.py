"""Unique IDs from a namespace of Stint. The client reserves ranges of IDs and counts through them.

    orders = Ids(["http://node-1:8080", "http://node-2:8080"], key, "orders")
    orders.next()       # 4711
    orders.text("ord")  # "ord_00000000004k8"

Copy this file into your project. It needs Python 3.8 or later, and no packages.
"""
import collections
import contextlib
import http.client
import json
import math
import os
import random
import socket
import threading
import time
import urllib.parse

_DIGITS = "0123456789abcdefghjkmnpqrstvwxyz"  # Crockford's Base32: no i, l, o and u
# One address may lead to several nodes, of which only some refuse. So a refusal is final after this many answers.
_REFUSALS = 16
# The most IDs in one request. This limits the gap that a process leaves, and is the most for Snowflake IDs.
_MAX_COUNT = 100_000
_FOREIGN = "the answer isn't Stint's: check the address and the proxy"
_INVALID_KEY = "the API key contains a line break or another character that isn't printable ASCII"


class Refused(Exception):
    """Stint refused to issue IDs, and will refuse again until somebody fixes the cause.

    `status` is the HTTP status. `type` names the cause, such as "quota-reached" or "unauthorized".
    """

    def __init__(self, status, type, detail):
        super().__init__(f"{status} {type}: {detail}")
        self.status, self.type, self.detail = status, type, detail

    def __reduce__(self):  # `multiprocessing` pickles exceptions.
        return self.__class__, (self.status, self.type, self.detail), self.__dict__


class Unavailable(Exception):
    """No reserved IDs are left, and no server issued new ones in time. Try again later."""


class Ids:
    """Issues the IDs of one namespace. Share one object between all threads."""

    def __init__(self, servers, key, namespace, *, reserve=60, timeout=3, patience=10):
        """All times are in seconds.

        `reserve`: how long the reserved IDs should last at the current rate.
        `timeout`: how long one request to a server may take.
        `patience`: how long `next` waits if no IDs are left.
        """
        self._servers = [urllib.parse.urlsplit(url) for url in ([servers] if isinstance(servers, str) else servers)]
        if not self._servers or any(url.scheme not in ("http", "https") for url in self._servers):
            raise ValueError(f"servers must be URLs such as http://node-1:8080, not {servers!r}")
        self._key = str.strip(key, " \t\r\n")  # Keys from files end with a line break.
        self._namespace, self._timeout, self._patience = namespace, timeout, patience
        # Snowflake IDs contain the time of their reservation, so old ones are dropped.
        self._max_age = max(2 * reserve, 1) if namespace == "snowflake" else math.inf
        self._reserve = reserve
        self._is_closed = False
        self._by_process = {}

    def next(self) -> int:
        """Returns an ID that nobody else gets. Raises `Refused` or `Unavailable`."""
        return self._reserved().next()

    def text(self, prefix: str) -> str:
        """Returns a new ID as text. These texts sort like the IDs, also in columns that ignore case."""
        number = self.next()
        return prefix + "_" + "".join(_DIGITS[number >> shift & 31] for shift in range(60, -1, -5))

    def close(self):
        """Drops the reserved IDs and ends all waiting calls."""
        self._is_closed = True
        self._reserved().clear()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def _reserved(self):
        # After a fork, parent and child must not issue the same IDs, so each process has its own. `_forks` covers
        # process IDs that are used again. The process ID covers servers that fork without telling Python, as uWSGI does.
        # There is no lock here: if another thread held it during the fork, the child would wait forever.
        process = os.getpid(), _forks
        return self._by_process.get(process) or self._by_process.setdefault(process, _Reserved(self))


class _Reserved:
    """The reserved IDs of one process."""

    def __init__(self, ids):
        self.ids = ids
        self.changed = threading.Condition()
        self.ranges = collections.deque()  # [next ID, end, step, when it expires]
        self.left = 0
        self.size = 10  # of the last request
        self.used, self.used_since = 0, time.monotonic()
        self.is_refilling = False
        self.refusal, self.refused_until = None, 0
        if not (ids._key.isascii() and ids._key.isprintable()):
            self.refusal, self.refused_until = (401, "unauthorized", _INVALID_KEY), math.inf
        self.failures = {}  # the last one of each server, since the last refill
        self.due = {server: -random.random() for server in ids._servers}  # when to ask each again; in random order

    def next(self):
        with self.changed:
            self.drop_expired()
            if not self.ranges:
                self.wait()
            is_aging = self.is_aging()
            current = self.ranges[0]
            number = current[0]
            current[0] += current[2]
            if current[0] >= current[1]:
                self.ranges.popleft()
            self.left -= 1
            self.used += 1
            if self.left <= self.size // 2 or is_aging:
                self.refill()
            return number

    def drop_expired(self):
        while self.ids._max_age != math.inf and self.ranges and self.ranges[0][3] <= time.monotonic():
            start, end, step, _ = self.ranges.popleft()
            self.left -= (end - start) // step

    def is_aging(self):
        """Returns whether even the newest IDs have reached half of their age."""
        return self.ids._max_age != math.inf and self.ranges[-1][3] - time.monotonic() < self.ids._max_age / 2

    def wait(self):
        deadline = time.monotonic() + self.ids._patience
        while not self.ranges:
            if self.ids._is_closed:
                raise RuntimeError("the client is closed")
            if time.monotonic() < self.refused_until:
                raise Refused(*self.refusal)
            self.refill()
            if not self.changed.wait(deadline - time.monotonic()):
                failures = "; ".join(self.failures.values()) or "no server has answered yet"
                raise Unavailable(f"no IDs within {self.ids._patience} s: {failures}")
            self.drop_expired()

    def clear(self):
        with self.changed:
            self.ranges.clear()
            self.left = 0
            self.changed.notify_all()

    def refill(self):
        """Requests more IDs in the background, unless a request is in progress or was just refused."""
        now = time.monotonic()
        if self.is_refilling or now < self.refused_until:
            return
        # At most ten times as many as before, so that a short burst doesn't reserve IDs for hours.
        enough = self.used / max(now - self.used_since, 0.001) * self.ids._reserve
        count = int(min(max(enough, 100), _MAX_COUNT, self.size * 10))
        # If no thread can be started, the reserved IDs are still issued, and the next call tries again.
        with contextlib.suppress(RuntimeError):
            threading.Thread(target=self.request, args=(count,), name="stint-ids", daemon=True).start()
            self.is_refilling, self.used, self.used_since = True, 0, now

    def request(self, count):
        """Asks the servers until one issues IDs or all refuse."""
        ranges, refusal, pause = [], None, 0.02
        refusals = dict.fromkeys(self.due, 0)  # in a row
        needed = 1 if self.refusal else math.ceil(_REFUSALS / len(refusals))  # Confirming a refusal takes fewer.
        while True:
            server = min(self.due, key=self.due.get)
            with self.changed:
                if self.changed.wait_for(lambda: self.ids._is_closed, max(self.due[server] - time.monotonic(), 0)):
                    break
            status, retry_after, is_refusal = 0, 0, False
            try:
                status, retry_after, answer = self.post(server, count)
                ranges = _ranges(answer, time.monotonic() + self.ids._max_age) if status == 200 else []
                if ranges:
                    self.due[server] = -1  # The client stays with a server that works.
                    break
                if status == 409 and count > 1:
                    count //= 2  # Fewer IDs may be left.
                    continue
                problem = self.problem(status, answer)
                is_refusal = 300 <= status < 500 and status not in (408, 425, 429)
                failure = "answered {} {}: {}".format(*problem)
            except Exception as error:  # Whatever it is, another server may work.
                failure = self.without_key(f"failed: {error!r}")
            with self.changed:
                self.failures[server] = f"{server.geturl()} {failure}"
            if status != 429:  # Stint may answer 429 to a key that it has often refused.
                refusals[server] = refusals[server] + 1 if is_refusal else 0
            self.due[server] = time.monotonic()
            if min(refusals.values()) >= needed:
                refusal = problem
                break
            if not is_refusal or refusals[server] > needed:
                self.due[server] += max(retry_after, pause * random.uniform(0.5, 1))
                pause = min(pause * 2, 1)
        with self.changed:
            if not self.ids._is_closed:
                self.ranges.extend(ranges)
                self.left += sum((end - start) // step for start, end, step, _ in ranges)
            self.refusal, self.refused_until = refusal, time.monotonic() + 1 if refusal else 0
            self.size, self.is_refilling = count, False
            self.failures.clear()
            self.changed.notify_all()

    def problem(self, status, answer):
        """Returns the arguments of `Refused`. Other servers' pages aren't quoted, because they may show the key."""
        kind, detail = answer.get("type"), answer.get("detail")
        if status < 300 or not isinstance(kind, str):
            return status, "", _FOREIGN
        return status, kind.rpartition("/")[2], self.without_key(detail) if isinstance(detail, str) else ""

    def without_key(self, text):
        return text.replace(self.ids._key, "***") if self.ids._key else text

    def post(self, server, count):
        """Returns the status, `Retry-After` and the JSON object of the answer, which is empty if there is none."""
        # Each request has its own connection, so that a load balancer can choose another node.
        connect = http.client.HTTPSConnection if server.scheme == "https" else http.client.HTTPConnection
        connection = connect(server.netloc, timeout=self.ids._timeout)
        connection.connect()
        # The timeout of a connection applies to each read, so a slow answer could take forever.
        deadline = threading.Timer(self.ids._timeout, _shut_down, [connection.sock])
        deadline.daemon = True
        deadline.start()
        try:
            body = json.dumps({"namespace": self.ids._namespace, "count": count, "as": "ranges"})
            headers = {"Authorization": "Bearer " + self.ids._key, "Content-Type": "application/json"}
            connection.request("POST", server.path.rstrip("/") + "/api/v1/ids", body, headers)
            answer = connection.getresponse()
            text = answer.read()
        finally:
            deadline.cancel()
            connection.close()
        retry_after = answer.getheader("Retry-After", "")
        # Maintenance pages often say an hour, but end earlier.
        retry_after = min(int(retry_after), 60) if retry_after.isdecimal() else 0
        try:
            return answer.status, retry_after, {**json.loads(text)}
        except (ValueError, TypeError):  # The answer of a proxy.
            return answer.status, retry_after, {}


def _ranges(answer, expires):
    """Returns the ranges of an answer, or none unless all are valid."""
    try:
        ranges = [(part["start"], part["end"], part.get("step", 1)) for part in answer["ranges"]]
    except (KeyError, TypeError):
        return []
    for start, end, step in ranges:
        if {type(start), type(end), type(step)} != {int} or not 0 <= start < end or step < 1 or (end - start) % step:
            return []
    return [[*part, expires] for part in ranges]


def _shut_down(connection):
    with contextlib.suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)


_forks = 0


def _count_fork():
    global _forks
    _forks += 1


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_count_fork)
