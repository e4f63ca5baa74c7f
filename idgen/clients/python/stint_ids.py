"""Unique IDs from a namespace of Stint. The client reserves ranges of IDs and counts through them.

    orders = Ids(["http://node-1:8080", "http://node-2:8080"], key, "orders")
    orders.next()              # 4711
    orders.text("ord")         # "ord_00000000004k8"
    await orders.next_async()  # 4713

Install the package `stint-ids`, or copy this file into your project. It needs Python 3.11 or later, and no packages.
"""
from __future__ import annotations

import _thread
import asyncio
import collections
import contextlib
import http.client
import ipaddress
import itertools
import json
import math
import numbers
import operator
import os
import random
import re
import socket
import ssl
import threading
import time
import types
import urllib.parse
import weakref
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, NamedTuple, NoReturn, Self, TypedDict, Unpack

_VERSION = "0.1.26"
_DIGITS = "0123456789abcdefghjkmnpqrstvwxyz"  # Crockford's Base32: no i, l, o and u
# One address may lead to several nodes, of which only some refuse. So a refusal is final after this many answers.
_REFUSALS = 16
# A smaller request may succeed after these refusals. A paused namespace still issues what a node has reserved.
_TOO_FEW_LEFT = ("ids-exhausted", "namespace-paused", "period-full", "quota-reached")
# The most IDs in one request. This limits the gap that a process leaves, and is the most for Snowflake IDs.
_MAX_COUNT = 100_000
# A busy client holds more: up to a tenth of what it has issued in about ten minutes. All three times are in seconds.
_LONG_AVERAGE, _EARNED, _SHORT_AVERAGE = 600, 60, 10
# A call that takes the lock sets aside one in so many of the reserved IDs, at most so many, for calls without the lock.
# They count as used from then on, so a larger share would distort the rate and the moment of the next refill.
_READY = 256
_MAX_ANSWER_BYTES = 8 << 20  # enough for that many IDs, even if each has its own range
# The most requests of a client at once. With hundreds, a busy machine reads answers too late, and loses their numbers.
_SLOTS = 16
# Of these, for namespaces that have received ranges. A node may have their IDs while all other requests hang.
_RESERVED_SLOTS = 4
_PAUSE_AFTER_CRASH = 0.1  # seconds; without it, a lasting lack of memory would start threads in a loop
_LONGEST_PAUSE = 1  # seconds between two requests to a server that fails, unless it asks for more
_MAX_IDLE = 4  # seconds for which a connection is reused; some proxies close theirs after 5
_MAX_IDLE_CONNECTIONS = 64  # of all clients in a process together
_MAX_LOOKUP_AGE = 60  # seconds for which the addresses of a slow name wait for the next request
_LONGEST_WAIT = 24 * 86_400  # seconds; sockets take at most 2**31 milliseconds
_LONGEST_RESERVE = 365 * 86_400  # seconds; an endless one couldn't be multiplied by a rate of 0
_MAX_TOKENS = 32  # With 120 characters each, they fit into a header of 4 KiB.
_MAX_UNUSED_WITNESSES = 64  # sets of tokens that a process keeps although no client uses them
_TOKEN = re.compile("[A-Za-z0-9_-]{1,120}")
_SERVER = re.compile(r"https?://(?!/|.*://)[^\s,@?#]+", re.IGNORECASE)  # one address, without a password or a query
# A subinterpreter may forbid daemon threads, and then waits for all threads before it ends.
# Python 3.11 lacks this function.
_DAEMONS: bool = getattr(_thread, "daemon_threads_allowed", lambda: True)()
_MISDIRECTED = "the answer is for another namespace: check the proxy"
_FOREIGN = "the answer isn't Stint's: check the address and the proxy"
_MISSING_KEY = "the API key is missing or empty"
_INVALID_KEY = "the API key contains a line break or another character that isn't printable ASCII"

_SocketUser = Callable[[socket.socket], None]


class Refused(Exception):
    """Stint refused to issue IDs, and will refuse again until somebody fixes the cause.

    `status` is the HTTP status. `type` names the cause, such as "quota-reached" or "unauthorized".
    """

    def __init__(self, status: int, type: str, detail: str) -> None:
        super().__init__(f"{status} {type}: {detail}")
        self.status, self.type, self.detail = status, type, detail

    def __reduce__(self) -> tuple[Any, ...]:  # `multiprocessing` pickles exceptions.
        return self.__class__, (self.status, self.type, self.detail), self.__dict__


class Unavailable(Exception):
    """No reserved IDs are left, and no server issued new ones in time. Try again later."""


class Status(NamedTuple):
    """How a namespace's reserve is doing."""

    left: int  # the reserved IDs
    failure: str | None  # each server's last error since IDs last arrived, without the key


class _Options(TypedDict, total=False):
    reserve: float
    timeout: float | None
    patience: float
    ca_file: str | os.PathLike[str] | None
    on_demand: bool


class _Answer(NamedTuple):
    status: int
    retry_after: int
    fields: dict[str, Any]  # empty unless the body is a JSON object
    sent: tuple[str, ...]  # the tokens of its request
    tokens: list[str]  # the valid ones that it carries


class _NotCopied(dict[Any, Any]):
    """A dict that `pickle` and `deepcopy` replace by an empty one. Two copies of a reserved ID would both issue it."""

    def __reduce__(self) -> tuple[Any, ...]:
        return self.__class__, ()


class _Witness:
    """The tokens by which Stint notices a rollback. All clients of a process with the same servers share one set.

    It outlives them, because a rollback may be proven only by a client that is gone, or by that of another namespace.
    There is no lock, because a fork could copy it while it is held. Instead, each step is one operation of a dict.
    """

    def __init__(self) -> None:
        self.tokens: dict[str, int] = {}  # each with a number that is higher for a newer token
        self.users: weakref.WeakSet[Ids] = weakref.WeakSet()
        self.last_use = next(_ticks)

    @staticmethod
    def join(user: Ids) -> _Witness:
        """Returns the set for a client's servers, and drops the oldest sets that no client uses."""
        servers = frozenset(url.geturl().rstrip("/").lower() for url in user._servers)
        witness = _witnesses.setdefault(servers, _Witness())
        witness.users.add(user)
        witness.last_use = next(_ticks)
        unused = sorted((each.last_use, name) for name, each in _witnesses.copy().items() if not each.users)
        for _, name in unused[:-_MAX_UNUSED_WITNESSES]:
            _witnesses.pop(name, None)
        return witness

    def current(self) -> tuple[str, ...]:
        return tuple(self.oldest_first()[-_MAX_TOKENS:])

    def oldest_first(self) -> list[str]:
        tokens = self.tokens.copy()
        return sorted(tokens, key=tokens.__getitem__)

    def renew(self, answer: _Answer) -> None:
        """An answer replaces only the tokens that its server has seen. The new ones are added before those go."""
        if not answer.tokens:
            return
        self.last_use = next(_ticks)
        for token in dict.fromkeys(answer.tokens):
            self.tokens[token] = next(_ticks)
        for token in set(answer.sent).difference(answer.tokens):
            self.tokens.pop(token, None)
        self.drop_oldest()

    def add_as_oldest(self, tokens: Sequence[str]) -> None:
        for token in reversed(tokens):
            self.tokens.setdefault(token, -next(_ticks))
        self.drop_oldest()

    def drop_oldest(self) -> None:
        for token in self.oldest_first()[:-_MAX_TOKENS]:
            self.tokens.pop(token, None)


_witnesses: dict[frozenset[str], _Witness] = {}  # by their servers
_ticks = itertools.count(1)


class Ids:
    """Issues the IDs of one namespace. Share one object between all threads and event loops.

    A copy made by `pickle` or `deepcopy` has the same settings and API key, and reserves its own IDs. Its witness
    tokens join those of the process that loads it.
    """

    def __init__(
        self,
        servers: str | Iterable[str],
        key: str | None,
        namespace: str,
        *,
        reserve: float = 60,
        timeout: float | None = 3,
        patience: float = 10,
        ca_file: str | os.PathLike[str] | None = None,
        on_demand: bool = False,
    ) -> None:
        """All times are in seconds.

        `reserve`: how long the reserved IDs should last at the current rate.
        `timeout`: how long one request to a server may take, or None for no limit.
        `patience`: how long `next` waits if no IDs are left. It may be `math.inf`.
        `ca_file`: a PEM file with the certificate authorities to trust, instead of the system's.
        `on_demand`: whether each call waits for a request, as it always does in an ordered namespace.

        Raises `TypeError` or `ValueError` if an address or an option is invalid. Without a key, only the calls fail,
        because builds import modules without their secrets.
        """
        # Sentry and Django's debug page show the variables of each frame that an exception has passed.
        self._key = "" if key is None else key
        del key
        urls = _server_urls(servers)
        del servers  # An invalid address may contain a password.
        if None in urls:
            form = "a URL such as http://node-1:8080, without a user, a password or a query"
            raise ValueError(f"server number {urls.index(None) + 1} must be {form}")
        self._servers = [url for url in urls if url]
        if not self._servers:
            raise ValueError("there must be at least one server")
        if not isinstance(self._key, str):
            raise TypeError(f"the API key must be a str, not {type(self._key).__name__}")
        self._key = self._key.strip(" \t\r\n")  # Keys from files end with a line break.
        if not isinstance(namespace, str):
            raise TypeError(f"the namespace must be a str, not {type(namespace).__name__}")
        if not namespace:
            raise ValueError("the namespace is missing")
        self._reserve = min(_seconds("reserve", reserve), _LONGEST_RESERVE)
        self._timeout = None if timeout is None else _seconds("timeout", timeout)
        self._patience = _seconds("patience", patience)
        if timeout == 0:
            raise ValueError("timeout is 0, so no request could succeed")
        if not isinstance(on_demand, bool):
            raise TypeError(f"on_demand must be True or False, not {on_demand!r}")
        self._authorities = None if ca_file is None else _read_authorities(ca_file)
        self._on_demand = on_demand
        self._is_closed = False
        # By process. The namespaces of a `Client` share this.
        self._clusters: dict[tuple[int, int], _Cluster] = _NotCopied()
        self._witness = _Witness.join(self)
        self._use(namespace)

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "_witness": types.SimpleNamespace(tokens=self._witness.current())}

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state)
        self._witness = _Witness.join(self)
        if "_witness" in state:  # An older release's pickle has no tokens.
            self._witness.add_as_oldest(state["_witness"].tokens)

    def _use(self, namespace: str) -> None:
        self._namespace = namespace
        # Snowflake IDs contain the time of their reservation, so old ones are dropped.
        self._max_age = max(2 * self._reserve, 1) if namespace == "snowflake" else math.inf
        self._by_process: dict[tuple[int, int], _Reserved] = _NotCopied()

    def next(self) -> int:
        """Returns an ID that nobody else gets. Raises `Refused` or `Unavailable`."""
        reserved = self._by_process.get((os.getpid(), _forks))  # Calling `_reserved` would take a quarter of the time.
        if reserved and reserved.ready:
            try:
                return reserved.ready.popleft()
            except IndexError:  # Another thread has taken the last one.
                pass
        if (number := self._reserved().next()) is not None:
            return number
        with _Call(self) as call:
            while True:
                woken = threading.Lock()  # A `Condition` breaks if `gevent.Timeout` interrupts it.
                woken.acquire()
                if (number := call.poll(woken)) is not None:
                    return number
                woken.acquire(timeout=call.time_left())

    def text(self, prefix: str) -> str:
        """Returns a new ID as text. These texts sort like the IDs, also in columns that ignore case."""
        return _text(prefix, self.next())

    async def next_async(self) -> int:
        """Like `next`, but other tasks of asyncio run while it waits. A cancelled call takes no reserved ID."""
        if (number := self._reserved().next()) is not None:
            return number
        with _Call(self) as call:
            loop = asyncio.get_running_loop()
            while True:
                woken = loop.create_future()
                if (number := call.poll(woken)) is not None:
                    return number
                timer = loop.call_later(call.time_left(), _resolve, [woken])
                try:
                    await woken
                finally:
                    timer.cancel()

    async def text_async(self, prefix: str) -> str:
        """Like `text`, but other tasks of asyncio run while it waits."""
        return _text(prefix, await self.next_async())

    def status(self) -> Status:
        """Says how many IDs are left, and why a refill fails. It neither waits nor sends a request."""
        return self._reserved().status()

    def close(self) -> None:
        """Drops the reserved IDs, ends all waiting calls and requests, and closes the connections."""
        self._is_closed = True
        self._reserved().clear()
        _disconnect(self._reserved().cluster.servers)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _reserved(self) -> _Reserved:
        # After a fork, parent and child must not issue the same IDs, so each process has its own. `_forks` covers
        # process IDs that are used again. The process ID covers servers that fork without telling Python, like uWSGI.
        # There is no lock here: if another thread held it during the fork, the child would wait forever.
        process = os.getpid(), _forks
        return self._by_process.get(process) or self._by_process.setdefault(process, _Reserved(self, process))


class Client:
    """Issues the IDs of any number of namespaces, such as one for each tenant. It takes the options of `Ids`."""

    def __init__(self, servers: str | Iterable[str], key: str | None, **options: Unpack[_Options]) -> None:
        # As in `Ids`, no variable may hold a secret when an exception is raised.
        self._secrets = servers, key
        del servers, key
        self._template = Ids(*self._secrets, "template", **options)  # It has the settings, and issues nothing.
        del self._secrets
        self._by_name: dict[str, Ids] = _NotCopied()

    def next(self, namespace: str) -> int:
        """Returns an ID of this namespace that nobody else gets. Raises `Refused` or `Unavailable`."""
        return self._ids(namespace).next()

    async def next_async(self, namespace: str) -> int:
        """Like `next`, but other tasks of asyncio run while it waits."""
        return await self._ids(namespace).next_async()

    def text(self, namespace: str, prefix: str) -> str:
        """Like `Ids.text` for this namespace."""
        return self._ids(namespace).text(prefix)

    async def text_async(self, namespace: str, prefix: str) -> str:
        """Like `text`, but other tasks of asyncio run while it waits."""
        return await self._ids(namespace).text_async(prefix)

    def status(self, namespace: str) -> Status:
        """Like `Ids.status` for this namespace."""
        return self._by_name.get(namespace, self._template).status()

    def close(self) -> None:
        """Drops the reserved IDs, ends all waiting calls and requests, and closes the connections."""
        self._template.close()
        for ids in self._by_name.copy().values():
            ids.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _ids(self, namespace: str) -> Ids:
        if namespace not in self._by_name:  # No lock, because a fork could copy it while it is held.
            ids = object.__new__(Ids)
            vars(ids).update(vars(self._template))
            ids._use(namespace)
            self._by_name.setdefault(namespace, ids)
        return self._template if self._template._is_closed else self._by_name[namespace]


class MigrationDefault:
    """Stands for `default=orders.next` in Django's migrations, which can't refer to a method of an object."""

    @staticmethod
    def deconstruct() -> tuple[str, list[object], dict[str, object]]:
        return f"{__name__}.MigrationDefault", [], {}

    def __call__(self) -> NoReturn:
        raise TypeError(
            "a migration can't get an ID from `default=orders.next`: in the model and in the migration, "
            "make the default a function of a module, such as `def next_order_id(): return orders.next()`"
        )


# Without this, Django writes `Ids.next`, which can't be called, and writes it again with each `makemigrations`.
vars(Ids.next)["deconstruct"] = MigrationDefault.deconstruct


class _Call:
    """A call that waits. If IDs can't be reserved, a request that began after it brings its `number`."""

    def __init__(self, ids: Ids) -> None:
        self.reserved = ids._reserved()
        self.number: int | None = None
        self.woken: threading.Lock | asyncio.Future[None] | None = None  # what it is waiting for
        self.deadline = time.monotonic() + ids._patience
        # A number that is requested later would probably arrive after the call has given up, and be lost.
        self.send_by = time.monotonic() + 0.9 * ids._patience

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.reserved.calls.pop(self, None)
        if self.number is None and self.reserved.ranges:  # It was woken for an ID, which another call can have.
            self.reserved.wake_all()

    def poll(self, woken: threading.Lock | asyncio.Future[None]) -> int | None:
        """Returns the ID, or raises the error. Otherwise, `woken` is released or resolved when to poll again."""
        while True:
            if self.reserved.cluster.is_inherited():
                self.reserved, self.number = self.reserved.ids._reserved(), None
            number = self.reserved.poll(self, woken)
            if not self.reserved.cluster.is_inherited():
                return number

    def time_left(self) -> float:
        return min(max(self.deadline - time.monotonic(), 0), _LONGEST_WAIT)


class _Lookup:
    """Finds the addresses of a name. It has a thread of its own, because `getaddrinfo` has no timeout."""

    def __init__(self, host: str, port: int) -> None:
        self.addresses: Sequence[tuple[Any, ...]] = []
        self.error: Exception | None = None
        self.expires = math.inf
        self.done = threading.Event()
        threading.Thread(target=self.run, args=(host, port), name="stint-ids-lookup", daemon=_DAEMONS).start()

    def run(self, host: str, port: int) -> None:
        try:
            self.addresses = socket.getaddrinfo(host, port, 0, socket.SOCK_STREAM)
        except Exception as error:  # noqa: BLE001 (The request reports it.)
            self.error = error
        finally:
            self.expires = time.monotonic() + _MAX_LOOKUP_AGE
            self.done.set()


class _Server:
    """What all namespaces of a client know about a server."""

    def __init__(self, url: urllib.parse.SplitResult) -> None:
        self.url = url
        self.requests = {False: 0, True: 0}  # in progress, by whether their namespace has received ranges
        # When the newest request began that got IDs, that got any answer, and that got none.
        self.issued = self.answered = self.unanswered = -math.inf
        self.lookup: _Lookup | None = None  # that is running, or that came too late for its request

    def is_silent(self) -> bool:
        """If a later request was answered, then only one namespace was slow."""
        return self.unanswered > self.answered

    def is_busy(self) -> bool:
        """A server that has half of the slots may have just frozen, so the other half goes elsewhere."""
        return sum(self.requests.values()) >= _SLOTS / 2

    def take_connection(self) -> http.client.HTTPConnection | None:
        for connection, (server, expires) in reversed(_idle.copy().items()):
            if server is self and _idle.pop(connection, False):
                if time.monotonic() < expires and _is_open(connection.sock):
                    return connection
                connection.close()
        return None

    def keep_connection(self, connection: http.client.HTTPConnection) -> None:
        """Also closes the oldest idle connections of the process, if they have expired or are too many."""
        now = time.monotonic()
        _idle[connection] = self, now + _MAX_IDLE
        for oldest, (_, expires) in _idle.copy().items():
            if now < expires and len(_idle) <= _MAX_IDLE_CONNECTIONS:
                break
            if _idle.pop(oldest, None):
                oldest.close()


class _Slots:
    """A semaphore that is fair, unlike that of `threading`."""

    def __init__(self, count: int) -> None:
        self.lock = threading.Lock()
        self.free = count
        self.queue: collections.deque[threading.Event] = collections.deque()

    def acquire(self) -> None:
        with self.lock:
            if self.free:
                self.free -= 1
                return
            granted = threading.Event()
            self.queue.append(granted)
        granted.wait()

    def release(self) -> None:
        with self.lock:
            if self.queue:
                self.queue.popleft().set()
            else:
                self.free += 1


class _Cluster:
    """What all namespaces of a client share in one process: the servers, and the slots for requests."""

    def __init__(self, ids: Ids, process: tuple[int, int]) -> None:
        self.process = process
        self.servers = [_Server(url) for url in set(ids._servers)]
        random.shuffle(self.servers)
        self.timeout = _LONGEST_WAIT if ids._timeout is None else min(ids._timeout, _LONGEST_WAIT)
        self.authorities = ids._authorities
        self.lock = threading.Lock()
        self.slots = _Slots(_SLOTS)
        self.unreserved_slots = _Slots(_SLOTS - _RESERVED_SLOTS)  # A namespace without ranges first needs one of these.
        self.context: ssl.SSLContext | None = None
        weakref.finalize(self, _disconnect, self.servers)

    def is_inherited(self) -> bool:
        """Whether this belongs to the parent process. Under gevent, refills and waiting calls survive a fork."""
        return self.process != (os.getpid(), _forks)

    def choose(self, due: dict[_Server, float], has_ranges: bool) -> _Server | None:
        """Returns the best server that is due for a namespace. `record` must follow."""
        with self.lock:
            now = time.monotonic()
            any_answers = not all(server.is_silent() for server in due)
            for server in self.servers:
                # One request of each kind finds out whether a silent server is back. More could fill all slots.
                if any_answers and server.is_silent() and server.requests[has_ranges]:
                    due[server] = max(due[server], now + 0.1)
            best = min(due, key=lambda it: (due[it], it.is_silent(), it.is_busy(), -it.issued))
            if due[best] > now:
                return None
            best.requests[has_ranges] += 1
            return best

    def is_outage(self, untried: set[_Server], is_pause_long: bool) -> bool:
        """Whether a refill has asked for long enough, or needn't begin.

        It can leave silent servers to the requests in progress. Otherwise, each of thousands of tenants would queue
        for timeouts of its own.
        """
        with self.lock:
            has_requests = any(any(server.requests.values()) for server in self.servers)
            are_left_to_others = has_requests and all(server.is_silent() for server in untried)
        if len(untried) == len(self.servers):
            return are_left_to_others
        return is_pause_long and (not untried or are_left_to_others)

    def record(self, server: _Server, has_ranges: bool, began: float, is_answered: bool, has_ids: bool) -> None:
        with self.lock:
            server.requests[has_ranges] -= 1
            if is_answered:
                server.answered = max(server.answered, began)
            else:
                server.unanswered = max(server.unanswered, began)
            if has_ids:
                server.issued = max(server.issued, began)

    def connect(self, server: _Server, use: _SocketUser) -> tuple[http.client.HTTPConnection, float]:
        """Returns an open connection, and the deadline of the request, which has begun before the lookup.

        `use` gets each socket before anything waits for it.
        """
        context = None
        if server.url.scheme == "https":
            with self.lock:  # Loading the system's authorities takes about 0.1 s, so it happens once.
                context = self.context = self.context or _trusting(self.authorities)
        deadline = time.monotonic() + self.timeout
        if connection := server.take_connection():
            use(connection.sock)
            connection.sock.settimeout(self.timeout)
            return connection, deadline
        if context:
            connection = http.client.HTTPSConnection(server.url.netloc, context=context)
        else:
            connection = http.client.HTTPConnection(server.url.netloc)
        opened = _connect_to_any(self.look_up(server, connection.host, connection.port, deadline), deadline, use)
        try:
            opened.settimeout(_time_until(deadline))
            if context:
                opened = context.wrap_socket(opened, server_hostname=connection.host, do_handshake_on_connect=False)
                use(opened)
                opened.do_handshake()
        except BaseException:
            opened.close()
            raise
        connection.sock = opened
        _sockets.add(connection.sock)
        return connection, deadline

    def look_up(self, server: _Server, host: str, port: int, deadline: float) -> Sequence[tuple[Any, ...]]:
        """Requests share a running lookup, so a name works even if it takes longer than the timeout."""
        if _is_ip_address(host):
            return socket.getaddrinfo(host, port, 0, socket.SOCK_STREAM)
        with self.lock:
            if server.lookup is None or server.lookup.expires < time.monotonic():
                server.lookup = _Lookup(host, port)
            lookup = server.lookup
        if not lookup.done.wait(_time_until(deadline)):
            raise TimeoutError(f"the lookup of {host} timed out")
        # If the lookup has left this request little time, the next one gets the same addresses.
        is_late = deadline - time.monotonic() < self.timeout / 2
        with self.lock:
            if server.lookup is lookup and (lookup.error or not is_late):
                server.lookup = None
        if lookup.error:
            raise lookup.error
        return lookup.addresses

    def interrupt(self, connection: socket.socket) -> None:
        if not self.is_inherited():
            # `SSLSocket.shutdown` would first turn encryption off, while the other thread may be sending the key.
            with contextlib.suppress(OSError):
                socket.socket.shutdown(connection, socket.SHUT_RDWR)


class _Reserved:
    """The reserved IDs of one process.

    A signal handler can raise an exception almost anywhere in a caller's thread, as Celery's time limit does. That may
    lose an ID, but must neither repeat one nor leave a lock held.
    """

    def __init__(self, ids: Ids, process: tuple[int, int]) -> None:
        self.ids = ids
        self.cluster = ids._clusters.get(process) or ids._clusters.setdefault(process, _Cluster(ids, process))
        self.forks = process[1]
        self.lock = threading.RLock()
        self.closed = threading.Event()
        self.calls: dict[_Call, None] = {}  # that wait, the oldest first; they may leave without the lock
        self.is_on_demand = ids._on_demand  # also once Stint has said that these IDs can't be reserved
        self.has_ranges = False  # whether it has ever received any
        self.ranges: collections.deque[tuple[Iterator[int], float]] = collections.deque()  # with when each expires
        # The IDs that come before those in `ranges`. Anybody may pop one without the lock, since that is atomic.
        self.ready: collections.deque[int] = collections.deque()
        self.can_expire = ids._max_age != math.inf  # Otherwise, a call saves the time to check that.
        self.left = 0
        self.size = 10  # of the last request
        self.max_count = _MAX_COUNT
        self.spare = 0  # A busy client refills with so many IDs left already.
        self.may_earn = not self.can_expire  # and not if the IDs are scrambled
        self.long_rate = self.short_rate = 0.0  # IDs a second, as moving averages
        self.used, self.used_since = 0, time.monotonic()
        self.refiller: threading.Thread | None = None
        self.refusal: tuple[int, str, str] | None = None
        self.refused_until = 0.0
        self.key_problem = _key_problem(ids)
        if self.key_problem:
            self.refusal, self.refused_until = (401, "unauthorized", self.key_problem), math.inf
        # The last one of each server since IDs last arrived. `None` stands for the client itself.
        self.failures: dict[_Server | None, str] = {}
        self.due = dict.fromkeys(self.cluster.servers, 0.0)  # when this namespace may ask each again
        self.socket_in_use: socket.socket | None = None  # of the request in progress
        self.slot_uses = 0  # the attempts with the current slot; 0 without a slot

    def next(self) -> int | None:
        try:
            with self.lock:
                number = self.take()
        except BaseException:
            self.unlock()
            raise
        return number if self.forks == _forks else None  # Another greenlet may have forked meanwhile.

    def unlock(self) -> None:
        """Releases the lock if `with` couldn't. In Python 3.14.0, a signal can come right after it has got the lock."""
        with contextlib.suppress(RuntimeError):  # This thread doesn't hold it.
            self.lock.release()

    def take(self) -> int | None:
        if self.ready:
            try:
                return self.ready.popleft()
            except IndexError:  # A call without the lock has taken the last one.
                pass
        if self.can_expire:
            self.drop_expired()
        while self.ranges:
            numbers = self.ranges[0][0]
            for number in numbers:  # One instruction reads the ID and advances the range.
                self.left -= 1
                self.used += 1
                if self.left <= self.size // 2 or self.left <= self.spare or (self.can_expire and self.is_aging()):
                    self.refill()
                if self.left >= _READY and not self.can_expire:
                    self.set_aside(numbers)
                return number
            self.ranges.popleft()
        self.left = 0  # An interrupted call may not have counted its ID.
        return None

    def set_aside(self, numbers: Iterator[int]) -> None:
        if count := min(self.left // _READY, _READY, operator.length_hint(numbers)):
            self.ready.extend(itertools.islice(numbers, count))  # No signal handler runs within this call.
            self.left -= count
            self.used += count
            if self.ids._is_closed:  # A signal handler has closed the client during this call.
                self.ready.clear()

    def drop_expired(self) -> None:
        while self.ranges and self.ranges[0][1] <= time.monotonic():
            self.left -= operator.length_hint(self.ranges.popleft()[0])

    def is_aging(self) -> bool:
        """Returns whether even the newest IDs have reached half of their age."""
        return self.ranges[-1][1] - time.monotonic() < self.ids._max_age / 2

    def poll(self, call: _Call, woken: threading.Lock | asyncio.Future[None]) -> int | None:
        try:
            with self.lock:
                if call.number is None:
                    call.number = self.take()
                if call.number is None:
                    self.refill_or_raise(call.deadline)
                    self.calls[call] = None
                    call.woken = woken
                number = call.number
        except BaseException:
            self.unlock()
            raise
        return number

    def refill_or_raise(self, deadline: float) -> None:
        """For a call that has found no IDs. If this returns, the call should wait for a change."""
        if self.ids._is_closed:
            raise RuntimeError("the client is closed")
        if self.refusal and time.monotonic() < self.refused_until:
            raise Refused(*self.refusal)
        self.refill()
        if time.monotonic() >= deadline:
            failures = "; ".join(self.failures.values()) or "no answer for this call yet"
            raise Unavailable(f"no IDs within {self.ids._patience:g} s: {failures}")

    def oldest_calls(self, count: int, is_wanted: Callable[[_Call], bool]) -> list[_Call]:
        """Doesn't copy the queue, which may have thousands of calls."""
        with self.lock:
            while True:
                with contextlib.suppress(RuntimeError):  # A call has left meanwhile.
                    return list(itertools.islice(filter(is_wanted, self.calls), count))

    def status(self) -> Status:
        try:
            with self.lock:
                self.drop_expired()
                left = self.left + len(self.ready) if self.ranges else 0
                failure = "; ".join(self.failures.values())
        except BaseException:
            self.unlock()
            raise
        return Status(left, self.key_problem or failure or None)

    def clear(self) -> None:
        self.closed.set()
        if in_use := self.socket_in_use:
            self.cluster.interrupt(in_use)
        try:
            with self.lock:
                self.ready.clear()
                self.ranges.clear()
                self.wake_all()
        except BaseException:
            self.unlock()
            raise

    def wake_all(self) -> None:
        try:
            with self.lock:
                _wake(self.calls.copy())
                self.calls.clear()
        except BaseException:
            self.unlock()
            raise

    def refill(self) -> None:
        """Requests more IDs in the background, unless a request is in progress or was just refused."""
        now = time.monotonic()
        if self.refiller or now < self.refused_until:
            return
        # At most ten times as many as before, so that a short burst doesn't reserve IDs for hours.
        enough = self.used / max(now - self.used_since, 0.001) * self.ids._reserve
        earned = self.earn(now)
        if earned > _MAX_COUNT:
            enough = _MAX_COUNT
        self.spare = earned - _MAX_COUNT
        if self.may_earn and self.left > max(self.size // 2, self.spare) and not self.calls:  # The rate has fallen.
            return
        count = int(min(max(enough, 100), self.max_count, self.size * 10))
        thread = threading.Thread(target=self.run, args=(count,), name="stint-ids", daemon=_DAEMONS)
        try:
            _thread.start_new_thread(self.start, (thread,))
            self.refiller = thread
        except RuntimeError as error:
            self.note_failed_start(error)

    def note_failed_start(self, error: Exception) -> None:
        """The reserved IDs are still issued, and the next call tries again."""
        self.failures[None] = f"the thread for requests can't start: {error!r}"

    def earn(self, now: float) -> int:
        """Adds the used IDs to the rates. Returns how many IDs this process may hold, if that is more than usual."""
        elapsed = max(now - self.used_since, 0.001)
        rate, self.used, self.used_since = self.used / elapsed, 0, now
        self.long_rate += (self.long_rate - rate) * math.expm1(-elapsed / _LONG_AVERAGE)
        self.short_rate += (self.short_rate - rate) * math.expm1(-elapsed / _SHORT_AVERAGE)
        return int(min(self.long_rate * _EARNED, self.short_rate * self.ids._reserve)) if self.may_earn else 0

    def start(self, thread: threading.Thread) -> None:
        """Runs where no signal arrives, because an interrupted `Thread.start` can keep a lock that all threads need."""
        try:
            thread.start()
        except (RuntimeError, MemoryError) as error:
            with self.lock:
                if self.refiller is thread:
                    self.refiller = None
                self.note_failed_start(error)

    def run(self, count: int) -> None:
        with self.lock:
            if self.refiller is not threading.current_thread():
                return  # An exception has interrupted `refill`.
        try:
            self.request(count)
        except BaseException:
            self.abandon_refill()
            raise

    def abandon_refill(self) -> None:
        """After an error such as `MemoryError`, frees the slot and lets the next call refill. Otherwise, none would."""
        try:
            if self.refiller is threading.current_thread():
                self.release_slot()
                time.sleep(_PAUSE_AFTER_CRASH)
        finally:
            with self.lock:
                if self.refiller is threading.current_thread():
                    self.refiller = None
                    _wake(self.calls.copy())

    def request(self, count: int) -> None:
        """Asks the servers until one issues IDs or all refuse."""
        ranges: list[list[Any]] = []
        calls: list[_Call] = []
        refusal, pause = None, 0.02
        refusals = dict.fromkeys(self.due, 0)  # in a row
        needed = 1 if self.refusal else math.ceil(_REFUSALS / len(refusals))  # Confirming a refusal takes fewer.
        # Failures of earlier refills count only while their pause lasts.
        self.due = {server: due if due > time.monotonic() else 0 for server, due in self.due.items()}
        untried, is_pause_long = set(self.due), False
        while self.wait_for_slot():
            if self.cluster.is_outage(untried, is_pause_long) and self.may_rest():
                break
            began = time.monotonic()
            calls = self.oldest_calls(count, lambda call: time.monotonic() < call.send_by) if self.is_on_demand else []
            asked = len(calls) if self.is_on_demand else count
            if asked == 0 and not self.has_calls():
                break
            if asked == 0:  # All calls are about to give up, but new ones may come.
                self.due = {server: max(due, began + 0.02) for server, due in self.due.items()}
                continue
            if (server := self.cluster.choose(self.due, self.has_ranges)) is None:
                continue
            status, retry_after, is_refusal = 0, 0, False
            try:
                answer = self.post(server, asked, self.ids._witness.current())
                status, retry_after = answer.status, answer.retry_after
                if status == 200 and not self.is_misdirected(answer.fields):
                    expires = time.monotonic() + self.ids._max_age
                    ranges = _singles(answer.fields, asked) if calls else _ranges(answer.fields, asked, expires)
                if ranges:
                    break
                problem = self.problem(status, answer.fields)
                if problem[:2] == (409, "ids-not-reservable") and not self.is_on_demand:
                    self.is_on_demand = True
                    continue
                if status == 409 and problem[1] in _TOO_FEW_LEFT and asked > 1:
                    count = asked // 2  # Fewer IDs may be left.
                    with self.lock:
                        self.long_rate = self.spare = 0
                    continue
                is_refusal = 300 <= status < 500 and status not in (408, 425, 429)
                failure = "answered {} {}: {}".format(*problem)
            except Exception as error:  # noqa: BLE001 (Whatever it is, another server may work.)
                if self.ids._is_closed:
                    break
                failure = self.without_key(f"failed: {error!r}")
            finally:
                self.cluster.record(server, self.has_ranges, began, is_answered=status != 0, has_ids=bool(ranges))
            _disconnect([server])  # A load balancer can then choose another node.
            with self.lock:
                self.failures[server] = f"{server.url.geturl()} {failure}"
            if status != 429:  # Stint may answer 429 to a key that it has often refused.
                refusals[server] = refusals[server] + 1 if is_refusal else 0
            self.due[server] = time.monotonic()
            if min(refusals.values()) >= needed:
                refusal = problem
                break
            if not is_refusal or refusals[server] > needed:
                self.due[server] += max(retry_after, pause * random.uniform(0.5, 1))
                pause = min(pause * 2, _LONGEST_PAUSE)
            untried.discard(server)
            is_pause_long = max(pause, retry_after) >= _LONGEST_PAUSE
        if ranges:
            self.ids._witness.renew(answer)
        self.release_slot()
        self.finish(ranges, calls, refusal, count)

    def has_calls(self) -> bool:
        """An interrupted call may have stayed in `calls`, so its deadline decides whether it has given up."""
        return bool(self.oldest_calls(1, lambda call: time.monotonic() < call.deadline))

    def may_rest(self) -> bool:
        """Whether the refill may end during an outage. Otherwise, each tenant that was called would keep a thread.

        A namespace that has had ranges goes on, so that its reserve is full again after the outage. Without patience,
        no call ever waits, so only a refill that goes on can succeed.
        """
        is_needed = self.has_ranges or self.ids._patience == 0
        return not (is_needed and _DAEMONS) and not self.has_calls()

    def wait_for_slot(self) -> bool:
        """Waits until a server is due, but at most a second, and for a slot. Returns False if the refill must end."""
        pause = min(max(min(self.due.values()) - time.monotonic(), 0), _LONGEST_PAUSE)
        # A slot lasts for one round of the servers, so that a failover doesn't queue again.
        if pause or self.slot_uses > len(self.due):
            self.release_slot()
        if not self.slot_uses:
            if pause:
                self.closed.wait(pause)
            if not self.has_ranges:
                self.cluster.unreserved_slots.acquire()
            try:
                self.cluster.slots.acquire()
            except MemoryError:  # Waiting needs memory.
                if not self.has_ranges:
                    self.cluster.unreserved_slots.release()
                raise
        self.slot_uses += 1
        return not (self.ids._is_closed or self.cluster.is_inherited())

    def release_slot(self) -> None:
        if self.slot_uses:
            self.cluster.slots.release()
            if not self.has_ranges:
                self.cluster.unreserved_slots.release()
        self.slot_uses = 0

    def finish(
        self, ranges: list[list[Any]], calls: list[_Call], refusal: tuple[int, str, str] | None, count: int
    ) -> None:
        """Gives the IDs to the calls for which they were requested, or reserves them if there are none.

        It wakes one call for each ID. A reserved ID is only taken by the call itself, so that a cancelled one takes
        none. The calls that stay asleep get another refill at once, because the woken ones may never run.
        """
        starts = [part[0] for part in ranges]
        received = sum((end - start) // step for start, end, step, _ in ranges)
        is_usable = bool(ranges) and not self.cluster.is_inherited()
        with self.lock:
            woken = (calls or self.oldest_calls(received, lambda _: True)) if is_usable else list(self.calls.copy())
            _wake(woken)  # The calls need the lock, so they see all of the following.
            if is_usable:
                for call in woken:
                    self.calls.pop(call, None)
                for call, number in zip(calls, starts):
                    call.number = number
            if not calls and not self.ids._is_closed:
                # Only scrambled IDs don't rise. Their digits say how few there are, so take at most about a thousandth.
                if starts != sorted(starts):
                    self.max_count = min(max(max(starts) // 1_000, 100), _MAX_COUNT)
                    self.may_earn = False
                self.ranges.extend((iter(range(start, end, step)), expires) for start, end, step, expires in ranges)
                self.has_ranges |= bool(ranges)
                self.left += received
            self.refusal, self.refused_until = refusal, time.monotonic() + 1 if refusal else 0
            self.size, self.refiller = count, None
            if ranges:  # Otherwise, a call that is just giving up still needs them.
                self.failures.clear()
            if is_usable and self.calls and not self.ids._is_closed:
                self.refill()

    def is_misdirected(self, answer: dict[str, Any]) -> bool:
        return answer.get("namespace") not in (None, self.ids._namespace)

    def problem(self, status: int, answer: dict[str, Any]) -> tuple[int, str, str]:
        """Returns the arguments of `Refused`. Other servers' pages aren't quoted, because they may show the key."""
        kind, detail = answer.get("type"), answer.get("detail")
        if status < 300 or not isinstance(kind, str):
            return status, "", _MISDIRECTED if self.is_misdirected(answer) else _FOREIGN
        return status, kind.rpartition("/")[2], self.without_key(detail) if isinstance(detail, str) else ""

    def without_key(self, text: str) -> str:
        return text.replace(self.ids._key, "***")

    def use_socket(self, opened: socket.socket) -> None:
        """Lets `close` end the request that uses this socket."""
        self.socket_in_use = opened
        if self.closed.is_set():
            raise ConnectionError("the client is closed")

    def post(self, server: _Server, count: int, tokens: tuple[str, ...]) -> _Answer:
        connection, deadline = self.cluster.connect(server, self.use_socket)
        # The timeout of a connection applies to each read, so a slow answer could take forever.
        timer = threading.Timer(deadline - time.monotonic(), self.cluster.interrupt, [connection.sock])
        timer.daemon = _DAEMONS
        timer.start()
        try:
            if self.cluster.is_inherited():
                raise ConnectionError("the connection belongs to the parent process")
            form = "string" if self.is_on_demand else "ranges"
            body = json.dumps({"namespace": self.ids._namespace, "count": count, "as": form})
            headers = {"Authorization": "Bearer " + self.ids._key, "Content-Type": "application/json"}
            headers["User-Agent"] = "stint-ids-python/" + _VERSION
            if tokens:
                headers["Stint-Witness"] = ",".join(tokens)
            connection.request("POST", server.url.path.rstrip("/") + "/api/v1/ids", body, headers)
            with connection.getresponse() as answer:
                fields = _parse(_read(answer))
        except BaseException:
            connection.close()
            raise
        finally:
            timer.cancel()
            self.socket_in_use = None
        timer.join()  # It must not end the next request on this connection.
        if connection.sock and not self.is_misdirected(fields):
            server.keep_connection(connection)
        else:
            connection.close()
        if self.ids._is_closed:
            _disconnect([server])
        elif tokens and answer.status in (400, 431):  # A proxy may refuse the header.
            _disconnect([server])
            return self.post(server, count, ())
        header = answer.getheader("Retry-After", "")
        # Maintenance pages often say an hour, but end earlier.
        retry_after = min(int(header), 60) if header.isdecimal() else 0
        values = [value.strip(" \t") for value in answer.getheader("Stint-Witness", "").split(",")]
        return _Answer(answer.status, retry_after, fields, tokens, list(filter(_TOKEN.fullmatch, values)))


def _wake(calls: Iterable[_Call]) -> None:
    by_loop = collections.defaultdict(list)  # Each message to an event loop costs a system call.
    for call in calls:
        woken, call.woken = call.woken, None
        if isinstance(woken, asyncio.Future):
            by_loop[woken.get_loop()].append(woken)
        elif woken is not None:
            woken.release()
    for loop, futures in by_loop.items():
        with contextlib.suppress(RuntimeError):  # It is closed.
            loop.call_soon_threadsafe(_resolve, futures)


def _resolve(futures: list[asyncio.Future[None]]) -> None:
    for future in futures:
        if not future.done():
            future.set_result(None)


def _parse(body: bytes) -> dict[str, Any]:
    try:
        return {**json.loads(body)}
    except (ValueError, TypeError):  # The answer of a proxy.
        return {}


def _read(answer: http.client.HTTPResponse) -> bytes:
    body = answer.read(_MAX_ANSWER_BYTES + 1)
    if len(body) > _MAX_ANSWER_BYTES:
        raise http.client.HTTPException("the answer is larger than 8 MiB")
    if answer.length:  # With a limit, `read` doesn't report that the answer was cut off.
        raise http.client.IncompleteRead(body, answer.length)
    return body


def _text(prefix: str, number: int) -> str:
    return prefix + "_" + "".join(_DIGITS[number >> shift & 31] for shift in range(60, -1, -5))


def _key_problem(ids: Ids) -> str | None:
    if not ids._key:
        return _MISSING_KEY
    return None if ids._key.isascii() and ids._key.isprintable() else _INVALID_KEY


def _seconds(name: str, value: object) -> float:
    if isinstance(value, bool) or not isinstance(value, numbers.Real):
        raise TypeError(f"{name} must be a number of seconds, not {value!r}")
    seconds = float(value)
    if math.isnan(seconds) or seconds < 0:
        raise ValueError(f"{name} must be 0 or more seconds, not {value!r}")
    return seconds


def _server_urls(servers: str | Iterable[str]) -> list[urllib.parse.SplitResult | None]:
    """An invalid address becomes None."""
    is_one = isinstance(servers, str) or not isinstance(servers, Iterable)
    return [_server_url(text) for text in ([servers] if is_one else servers)]


def _server_url(text: object) -> urllib.parse.SplitResult | None:
    if isinstance(text, str) and _SERVER.fullmatch(text.strip()):
        with contextlib.suppress(ValueError):  # for a wrong port or IPv6 address
            url = urllib.parse.urlsplit(text.strip())
            if url.hostname and url.port != 0:
                return url
    return None


def _read_authorities(path: str | os.PathLike[str]) -> str:
    try:
        with open(os.fspath(path), encoding="ascii", errors="ignore") as file:  # Comments may have other characters.
            authorities = file.read()
    except OSError as error:
        raise ValueError(f"can't read the certificate authority {path}: {error.strerror}") from None
    try:
        _trusting(authorities)
    except (ssl.SSLError, ValueError):
        raise ValueError(f"the certificate authority {path} isn't a PEM file with certificates") from None
    return authorities


def _trusting(authorities: str | None) -> ssl.SSLContext:
    if authorities is None:
        return ssl._create_default_https_context()  # the default of `http.client`, which programs may replace (PEP 476)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # It checks the certificate and the host name.
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # The file may have only an intermediate authority.
    context.load_verify_locations(cadata=authorities)
    return context


def _ranges(answer: dict[str, Any], count: int, expires: float) -> list[list[Any]]:
    """Returns the ranges of an answer, or none unless all are valid and have at most `count` IDs together."""
    try:
        ranges = [(part["start"], part["end"], part.get("step", 1)) for part in answer["ranges"]]
    except (KeyError, TypeError):
        return []
    for start, end, step in ranges:
        if {type(start), type(end), type(step)} != {int} or not 0 <= start < end or step < 1 or (end - start) % step:
            return []
        count -= (end - start) // step
        if count < 0 or end - step >= 2**63:
            return []
    return [[*part, expires] for part in ranges]


def _singles(answer: dict[str, Any], count: int) -> list[list[Any]]:
    """Returns a range for each ID of an answer, or none unless it has `count` decimal strings."""
    texts = answer.get("ids")
    if not isinstance(texts, list) or len(texts) != count:
        return []
    if not all(isinstance(text, str) and re.fullmatch("[0-9]{1,19}", text) and int(text) < 2**63 for text in texts):
        return []
    return [[int(text), int(text) + 1, 1, math.inf] for text in texts]


def _is_ip_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


def _time_until(deadline: float) -> float:
    if (seconds := deadline - time.monotonic()) <= 0:
        raise TimeoutError("timed out")
    return seconds


def _connect_to_any(addresses: Sequence[tuple[Any, ...]], deadline: float, use: _SocketUser) -> socket.socket:
    """Each address gets an equal share of the time that is left, so that a live one after dead ones is reached."""
    failure = OSError("the name has no addresses")
    for place, (family, kind, protocol, _, address) in enumerate(addresses):
        share = _time_until(deadline) / (len(addresses) - place)
        try:
            with contextlib.ExitStack() as on_failure:
                opened = on_failure.enter_context(socket.socket(family, kind, protocol))
                use(opened)
                opened.settimeout(share)
                opened.connect(address)
                opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                on_failure.pop_all()
                return opened
        except OSError as error:
            failure = error
    raise failure


def _is_open(idle: socket.socket) -> bool:
    """An idle connection has nothing to read, unless the server has given it up."""
    try:
        idle.setblocking(False)
        idle.recv(1)
    except OSError as error:
        return isinstance(error, (BlockingIOError, ssl.SSLWantReadError))
    return False


def _disconnect(servers: list[_Server]) -> None:
    """Closes the idle connections. This neither reads nor writes, so after a fork it doesn't disturb the parent."""
    for connection, (server, _) in _idle.copy().items():
        if server in servers and _idle.pop(connection, False):
            connection.close()


# Each idle connection with its server and the time when it expires, the oldest first. Whoever pops one owns it. There
# is no lock, because a fork could copy it while it is held.
_idle: dict[http.client.HTTPConnection, tuple[_Server, float]] = {}
_sockets: weakref.WeakSet[socket.socket] = weakref.WeakSet()  # all that this process has opened
_forks = 0


def _leave_parent() -> None:
    """Cuts a forked child off from the parent's connections, on which a greenlet may be waiting for an answer."""
    global _forks
    _forks += 1
    # The sockets become an ended pipe. If they were closed, their numbers could be reused while gevent watches them.
    reader, writer = os.pipe()
    with open(reader, "rb"), open(writer, "wb"):  # gevent would postpone `os.close`.
        for inherited in _sockets:
            with contextlib.suppress(OSError):  # It is closed.
                os.dup2(reader, inherited.fileno(), inheritable=False)
    _sockets.clear()
    while _idle:  # Now, because a daemon may close all files, and use their numbers for others.
        _idle.popitem()[0].close()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_leave_parent)
