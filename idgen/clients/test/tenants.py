"""The rules of rules.py for one client with many namespaces."""
from __future__ import annotations

import functools
import threading
import time
from typing import Any

from servers import Compact, Fault, Server, problem

SLOTS = 16  # the most requests of a client at once
UNRESERVED = 12  # of these, for namespaces that have received no ranges


def tenants(count: int, prefix: str = "t") -> str:
    return ",".join(f"{prefix}.{number}" for number in range(count))


def come_back_later(status: int) -> tuple[Any, ...]:
    return (*problem(status, "reason")(1), ("Retry-After", "60"))


class Freeze(threading.Event):
    """A fault that holds each request until it is set."""

    def __call__(self, _: str) -> None:
        self.wait(60)


def with_normal_namespaces(fault: Fault) -> Fault:
    """The namespaces `orders…` get one ID at a time as a range, so each call needs a request. Others get the fault."""
    counter = Server()
    return lambda name: (200, {**counter.issue(1)[1], "namespace": name}) if name.startswith("orders") else fault(name)


class Pair:
    """Two servers. A client chooses at random, so the one that it asks first becomes `first`, and gets the fault."""

    def __init__(self, fault: Fault) -> None:
        self.fault = fault
        self.order: list[int] = []  # which server got each request
        self.servers = [Compact(functools.partial(self.receive, number)) for number in range(2)]

    def receive(self, number: int, tenant: str) -> tuple[Any, ...] | None:
        self.order.append(number)
        return self.fault(tenant) if number == self.order[0] else None

    @property
    def first(self) -> Compact:
        return self.servers[self.order[0]]

    @property
    def second(self) -> Compact:
        return self.servers[1 - self.order[0]]


class Tenants:
    """Where a rule has a short timeout, its limits allow for a busy machine, on which healthy servers time out too."""

    def freeze(self) -> Freeze:
        freeze = Freeze()
        self.addCleanup(freeze.set)
        return freeze

    def test_a_server_that_hangs_or_fails_is_found_once_for_all_tenants(self) -> None:
        for fault in (self.freeze(), lambda _: come_back_later(503)):
            pair = Pair(fault)
            self.open(*pair.servers, timeout=0.5)
            self.assertRegex(self.ask(f"each {tenants(30)}"), r"^[\d ]+$")
            self.assertLess(len(pair.first.asked), 6)
            self.ask("close")

    def test_a_queued_request_chooses_its_server_and_begins_its_timeout_when_it_is_sent(self) -> None:
        pair = Pair(self.freeze())
        self.open(*pair.servers, timeout=1)
        self.ask(f"start {tenants(100)}")
        numbers = self.ask("join").split()
        self.assertNotIn("failed", numbers)
        self.assertLessEqual(len(pair.first.asked), 2 * SLOTS)
        self.assertGreaterEqual(numbers.count("1"), 100 - 2 * SLOTS)

    def test_in_a_burst_a_server_that_hangs_holds_up_only_half_of_the_slots(self) -> None:
        freeze = self.freeze()
        pair = Pair(freeze)
        self.open(*pair.servers, timeout=60, patience=60)
        self.ask(f"start {tenants(40)}")
        self.wait_for(lambda: pair.order and sum(pair.second.issued.values()) >= 40 - SLOTS // 2)
        freeze.set()
        self.assertEqual(self.ask("join").split(), ["1"] * 40)

    def test_at_most_16_requests_are_sent_at_once_and_the_others_lose_no_number(self) -> None:
        freeze = self.freeze()
        server = Compact(lambda _: (200, {"ranges": [{"start": 1, "end": 101}]}))
        self.open(server)
        normal = tenants(10, "orders")
        self.ask(f"each {normal}")
        server.fault, at_once = freeze, []
        server.asked.clear()
        for command, expected in [(f"start {tenants(40)}", UNRESERVED), (f"each {','.join([normal] * 60)}", SLOTS)]:
            self.ask(command)
            self.wait_for(lambda expected=expected: len(server.asked) >= expected)
            time.sleep(0.1)  # Nothing more must come, and a longer sleep changes nothing.
            at_once.append(len(server.asked))
        freeze.set()
        self.assertEqual((self.ask("join").split(), at_once), (["1"] * 40, [UNRESERVED, SLOTS]))

    def test_known_or_new_tenants_that_hang_do_not_stop_a_namespace_that_has_received_ranges(self) -> None:
        for known in (f"orders,{tenants(SLOTS)}", "orders"):
            server, freeze = Compact(with_normal_namespaces(lambda _: None)), self.freeze()
            self.open(server, timeout=60, patience=10)
            self.ask(f"each {known}")
            server.fault = with_normal_namespaces(freeze)
            server.asked.clear()
            self.ask(f"start {tenants(100)}")
            self.wait_for(lambda server=server: len(set(server.asked) - {"orders"}) >= UNRESERVED)
            self.assertRegex(self.ask("each orders" + ",orders" * 20), r"^[\d ]+$")
            self.ask("close")
            self.ask("join")

    def test_tenants_that_time_out_do_not_keep_a_namespace_with_ranges_from_the_only_server_with_its_ids(self) -> None:
        freeze, probes = self.freeze(), []
        survivor = Compact(with_normal_namespaces(lambda tenant: probes.append(time.monotonic()) or freeze(tenant)))
        self.open(survivor, Compact(lambda _: come_back_later(503)), timeout=1, patience=10)
        self.ask("each orders")
        self.ask(f"start {tenants(50)}")
        self.wait_for(lambda: probes and probes[-1] - probes[0] > 1.5)
        self.assertRegex(self.ask("each orders" + ",orders" * 5), r"^[\d ]+$")

    def test_no_number_is_requested_for_a_call_that_has_given_up_in_the_queue(self) -> None:
        server, freeze = Compact(), self.freeze()
        self.open(server, patience=0.3)
        self.first_success("each queued")
        server.fault = freeze
        self.ask(f"start {tenants(SLOTS)}")
        self.wait_for(lambda: len(set(server.asked)) > UNRESERVED)
        before = server.issued["queued"]
        self.assertEqual(self.ask("each queued"), "unavailable")
        self.ask("join")
        freeze.set()
        self.first_success("each later")
        self.assertEqual(server.issued["queued"], before)

    def test_no_number_is_requested_for_a_call_that_is_about_to_give_up(self) -> None:
        server = Compact(lambda _: time.sleep(0.46))  # The first answer says that numbers can't be reserved.
        self.open(server, patience=0.5)
        self.assertEqual(self.ask("each late"), "unavailable")
        self.assertLessEqual(len(server.asked), 1)

    def test_tenants_that_are_refused_slow_or_told_to_wait_do_not_hold_up_others(self) -> None:
        freeze, paused = self.freeze(), problem(409, "namespace-paused")(1)
        answers = {"limited": come_back_later(429), "waiting": come_back_later(503), "paused": paused}
        server = Compact(lambda tenant: freeze(tenant) if tenant == "slow" else answers.get(tenant.split(".")[0]))
        self.open(server, timeout=60)
        self.ask(f"start slow,{tenants(SLOTS, 'limited')},{tenants(SLOTS, 'waiting')}")
        self.wait_for(lambda: len(server.asked) == 1 + 2 * SLOTS)
        self.assertEqual(self.ask("each paused"), "refused 409 namespace-paused")
        self.assertEqual(self.ask("each a,b,a"), "1 1 2")

    def test_a_tenant_that_is_told_to_wait_does_not_drive_others_from_their_server(self) -> None:
        pair = Pair(lambda tenant: come_back_later(503) if tenant == "waiting" else None)
        self.open(*pair.servers)
        self.ask("each a")
        pair.second.fault = self.freeze()
        self.ask("start waiting")
        self.wait_for(lambda: pair.second.asked)
        pair.second.fault = lambda _: None
        self.assertEqual(self.ask(f"each {tenants(10)}").split(), ["1"] * 10)
        self.assertEqual(pair.second.asked, ["waiting"])

    def test_tenants_that_are_told_to_wait_ask_a_silent_server_one_at_a_time_until_it_is_back(self) -> None:
        freeze = self.freeze()
        pair = Pair(freeze)
        self.open(*pair.servers, timeout=0.5)
        self.ask("each a")
        pair.second.fault = lambda _: come_back_later(429)
        self.ask(f"start {tenants(SLOTS)}")
        self.wait_for(lambda: len(set(pair.second.asked)) > SLOTS)
        time.sleep(0.1)
        probes = len(pair.first.asked)
        freeze.set()
        self.assertNotIn("failed", self.ask("join"))
        self.assertLess(probes, SLOTS)
