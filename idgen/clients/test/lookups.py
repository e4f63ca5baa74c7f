"""The Python client with names that are slow or have dead addresses. rules.py runs this file, also under gevent."""
from __future__ import annotations

import os
import socket
import threading
import time
import unittest
import unittest.mock
from collections.abc import Callable
from typing import Any

from servers import KEY, Server
from stint_ids import Ids, Unavailable

NAME = "http://ids.invalid"


class Lookups(unittest.TestCase):
    def setUp(self) -> None:
        self.server = Server()
        self.lookups = 0
        self.ports: Callable[[], list[int]] = lambda: [self.server.server_port]  # the name's addresses on loopback
        self.enterContext(unittest.mock.patch("socket.getaddrinfo", self.getaddrinfo))
        self.answer_now = threading.Event()
        self.addCleanup(self.answer_now.set)

    def getaddrinfo(self, host: str, port: int, *_: Any) -> list[tuple[Any, ...]]:
        self.lookups += host == "ids.invalid"
        ports = self.ports() if host == "ids.invalid" else [port]
        return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", ("127.0.0.1", each)) for each in ports]

    def hang(self) -> list[int]:
        self.answer_now.wait()
        return [self.server.server_port]

    def dead_port(self) -> int:
        """Its queue is full, so a further connection gets no answer."""
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0), backlog=0))
        self.enterContext(socket.socket()).connect(listener.getsockname())
        return int(listener.getsockname()[1])

    def client(self, *urls: str, timeout: float, patience: float = 10) -> Ids:
        return self.enterContext(Ids(urls, KEY, "orders", timeout=timeout, patience=patience))

    def wait_for(self, condition: Callable[[], bool]) -> None:
        deadline = time.monotonic() + 10
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.005)

    def test_a_name_that_hangs_does_not_keep_a_call_from_another_server(self) -> None:
        self.ports = self.hang
        while not self.lookups:  # The client chooses at random.
            self.client(NAME, self.server.url, timeout=0.2).next()

    def test_dead_addresses_share_one_timeout(self) -> None:
        dead = self.dead_port()
        self.ports = lambda: [dead] * 100
        while not self.lookups:
            self.client(NAME, self.server.url, timeout=0.2).next()

    def test_a_live_address_after_dead_ones_is_reached_in_the_first_request(self) -> None:
        dead = self.dead_port()
        self.ports = lambda: [dead, dead, self.server.server_port]
        self.assertEqual((self.client(NAME, timeout=2, patience=3.9).next(), self.lookups), (1, 1))

    def test_later_requests_wait_for_the_running_lookup(self) -> None:
        self.ports = self.hang
        ids = self.client(NAME, timeout=0.2, patience=0)
        self.assertRaises(Unavailable, ids.next)
        self.wait_for(lambda: "the lookup of ids.invalid timed out" in (ids.status().failure or ""))
        self.assertEqual(self.lookups, 1)
        self.answer_now.set()
        self.wait_for(lambda: ids.status().left > 0)

    def test_a_name_that_always_takes_longer_than_the_timeout_works(self) -> None:
        self.ports = lambda: time.sleep(0.5) or [self.server.server_port]
        self.client(NAME, timeout=0.3).next()

    def test_a_failed_lookup_is_reported_and_repeated(self) -> None:
        self.ports = unittest.mock.Mock(side_effect=socket.gaierror("no such name"))
        ids = self.client(NAME, timeout=10, patience=0)
        self.assertRaises(Unavailable, ids.next)
        self.wait_for(lambda: "no such name" in (ids.status().failure or ""))
        self.ports = lambda: [self.server.server_port]
        self.wait_for(lambda: ids.status().left > 0)

    def test_a_child_does_not_wait_for_the_lookup_of_its_parent(self) -> None:
        self.ports = self.hang
        ids = self.client(NAME, timeout=10, patience=0.5)
        self.assertRaises(Unavailable, ids.next)
        self.ports = lambda: [Server().server_port]
        if (child := os.fork()) == 0:
            try:
                ids._patience = 10
                os._exit(ids.next())
            finally:
                os._exit(0)
        self.assertEqual(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), 1)


if __name__ == "__main__":
    unittest.main()
