"""The rules of rules.py for many calls that wait at once, and for Java's futures."""
from __future__ import annotations

import os
import sys
import time
import unittest
from typing import Any

from exhaustion import NAMESPACES
from servers import KEY, Compact, Periodic, Server, problem

CALLS = 3_000


class Slow(Periodic):
    """Issues 1, 2, 3, … Its first answer comes late, so that the calls of a burst pile up."""

    def __init__(self) -> None:
        super().__init__()
        self.next = 1

    def respond(self, namespace: str, count: int, form: str) -> tuple[Any, ...]:
        if form == "ranges":
            time.sleep(0.5)
        return super().respond(namespace, count, form)


class Bursts:
    most_sleeps = 2  # of an average call

    def burst(self, count: int) -> tuple[list[int], int]:
        """Returns the IDs in order, and how many calls have failed."""
        results = self.ask(f"burst {count}").split()
        return sorted(int(result) for result in results if result != "failed"), results.count("failed")

    def test_a_burst_gets_compact_numbers_without_a_gap_and_at_most_100_in_a_request(self) -> None:
        server = Slow()
        self.open(server)
        self.assertEqual(self.burst(CALLS), (list(range(1, CALLS + 1)), 0))
        self.assertEqual((sum(server.counts), max(server.counts)), (CALLS, 100))

    def test_an_answer_with_compact_numbers_wakes_only_the_calls_that_it_serves(self) -> None:
        server = Slow()
        self.open(server)
        # If each answer woke all calls, they would wait 15 times each.
        self.assertLess(int(self.ask(f"sleeps {CALLS}")), self.most_sleeps * CALLS)
        self.assertEqual(server.next, CALLS + 1)

    def test_an_answer_with_ranges_wakes_only_as_many_calls_as_it_has_ids(self) -> None:
        self.server.answer = lambda count: time.sleep(0.5 if self.server.next == 1 else 0.01) or self.server.issue(count)
        self.open(reserve=0)
        self.assertLess(int(self.ask(f"sleeps {CALLS}")), self.most_sleeps * CALLS)
        self.assertLessEqual(self.server.next, CALLS + 301)

    def test_a_burst_that_is_larger_than_the_reserve_gets_each_id_once(self) -> None:
        self.open(reserve=0)
        self.assertEqual(self.burst(1_000), (list(range(1, 1_001)), 0))

    def test_a_refusal_during_a_burst_ends_all_other_calls(self) -> None:
        server = Slow()
        server.last = 250
        self.open(server, patience=3_600)
        self.assertEqual(self.burst(1_000), (list(range(1, 251)), 750))

    def test_calls_that_their_caller_has_ended_get_no_compact_number_and_no_reserved_id(self) -> None:
        for answer in (None, (200, {"ranges": [{"start": 1, "end": 101}]})):
            freeze = self.freeze()
            self.open(Compact(lambda name, freeze=freeze, answer=answer: freeze(name) or answer))
            self.assertEqual(self.ask("abandon orders 50"), "ok")
            freeze.set()
            self.assertEqual(self.ask("each orders"), "1")
            self.ask("close")


class PythonBursts:
    def test_a_woken_call_that_is_cancelled_leaves_its_id_to_the_next_one(self) -> None:
        freeze = self.freeze()
        self.server.answer = lambda _: self.server.issue(1) if self.server.next == 1 else freeze("")
        script = f"""if True:
            import asyncio, time, stint_ids
            async def main():
                ids = stint_ids.Ids("{self.server.url}", "{KEY}", "orders", timeout=None, patience=3600)
                first, second = (asyncio.create_task(ids.next_async()) for _ in range(2))
                await asyncio.sleep(0)
                while not ids.status().left and not first.done():
                    time.sleep(0.01)
                first.cancel()
                assert await asyncio.wait_for(second, 20) == 1 and first.cancelled()
            asyncio.run(main())"""
        issue = self.server.answer
        self.server.answer = lambda count: time.sleep(0.5) or issue(count)  # Both calls wait by then.
        self.run_python(sys.executable, "-c", script)


class JavaScriptCalls:
    def test_a_call_whose_signal_has_aborted_throws_its_reason_and_takes_no_id(self) -> None:
        self.open()
        self.assertEqual(self.ask("runs 1"), "1-1")
        self.assertEqual(self.ask("aborted wrapped"), "invalid gone")
        self.assertIn("next({ signal })", self.ask("aborted bare"))
        self.assertEqual(self.ask("runs 1"), "2-2")

    def test_a_call_that_fails_lets_the_event_loop_run(self) -> None:
        refuses, too_large = Server(answer=problem(401, "unauthorized")), Server(first=2**60)
        for server, options in [(refuses, {}), (too_large, {}), (Server(), {"patience": 0}), (Server(), {"key": "\0"})]:
            self.open(server, **options)
            self.assertEqual([self.ask("yields"), self.ask("yields")], ["true", "true"])
            self.assertEqual([self.ask("close"), self.ask("yields")], ["ok", "true"])


class JavaFutures:
    most_sleeps = 8  # A thread also sleeps for the lock, and wakes each second.

    def hold(self, server: Server) -> Any:
        """Holds the server's answers until the returned event is set."""
        freeze = self.freeze()
        server.answer = lambda count: freeze("") or server.issue(count)
        return freeze

    @unittest.skipUnless(sys.platform == "linux", "it counts the threads in /proc")
    def test_futures_wait_without_a_thread_each(self) -> None:
        freeze = self.hold(self.server)
        self.open()
        before = len(os.listdir(f"/proc/{self.program.pid}/task"))
        self.assertEqual(self.ask("async " + ",".join(["orders"] * 1_000)), "ok")
        self.assertLess(len(os.listdir(f"/proc/{self.program.pid}/task")), before + 20)
        freeze.set()
        self.assertEqual(self.ask("join").split(), [str(number) for number in range(1, 1_001)])

    def test_a_cancelled_future_takes_no_id_and_a_served_one_keeps_its_id(self) -> None:
        freeze = self.hold(self.server)
        self.open()
        self.ask("async orders,orders,orders")
        self.assertEqual(self.ask("cancel"), "true")
        freeze.set()
        self.assertEqual(self.ask("each orders"), "3")
        self.assertEqual((self.ask("cancel"), self.ask("join")), ("false", "CancellationException 1 2"))

    def test_threads_and_futures_share_the_queue(self) -> None:
        server = Slow()
        self.open(server)
        for command in ("async", "start", "async"):
            self.ask(f"{command} " + ",".join(["orders"] * 200))
        self.assertEqual(sorted(map(int, self.ask("join").split())), list(range(1, 601)))
        self.assertEqual(server.next, 601)

    def test_a_callback_may_call_next(self) -> None:
        server = Slow()
        self.open(server, patience=10)
        self.ask("async orders,orders,orders nested")
        self.assertEqual(sorted(self.ask("join").split()), list("123456"))

    def test_a_callback_may_wait_for_a_future_of_the_same_answer(self) -> None:
        self.open(Slow())
        self.assertEqual(self.ask("chain 20").split(), [str(number + number + 1) for number in range(1, 20)])

    def test_a_future_that_is_ended_after_its_id_has_arrived_gets_that_id(self) -> None:
        self.open(Slow())
        self.assertEqual(self.ask("overtake 99").split(), [str(number) for number in range(1, 100)])

    def test_virtual_threads_that_hold_all_carriers_get_their_ids(self) -> None:
        self.open(Slow())
        self.assertEqual(set(self.ask("pinned 64").split()), {str(number) for number in range(1, 65)})

    def test_a_future_fails_like_next(self) -> None:
        self.open(Server(answer=problem(401, "unauthorized")))
        for _ in range(2):  # while it waits, and at once
            self.assertEqual((self.ask("async orders"), self.ask("join")), ("ok", "RefusedException"))
        self.hold(self.server)
        self.open(patience=0.05)
        self.assertEqual((self.ask("async orders"), self.ask("join")), ("ok", "UnavailableException"))
        self.ask("close")
        self.open(patience=3_600)
        for command in ("async orders", "close", "async orders"):
            self.ask(command)
        self.assertEqual(self.ask("join").split(), ["IllegalStateException"] * 2)

    def test_futures_survive_refills_that_die(self) -> None:
        names = ",".join(NAMESPACES)
        for server in (Compact(), Compact(lambda _: (200, {"ranges": [{"start": 1, "end": 101}]}))):
            self.open(server, patience=10)
            self.ask(f"exhaust {names}")
            self.ask(f"async {names}")
            self.assertEqual(self.ask("join").split(), ["1"] * len(NAMESPACES))
            self.ask("close")
