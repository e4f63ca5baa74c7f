"""The async calls of the Python client, against a server that answers when a test lets it."""
from __future__ import annotations

import asyncio
import concurrent.futures
import gc
import multiprocessing
import pathlib
import sys
import threading
import time
import unittest
import weakref
from typing import Any

CLIENTS = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(CLIENTS / "python"), str(CLIENTS / "test")]
from servers import KEY, Compact, Server, problem
from stint_ids import Client, Ids, Refused, Unavailable


async def draw(ids: Ids, count: int) -> list[int]:
    return [await ids.next_async() for _ in range(count)]


async def waiting(ids: Ids, count: int) -> list[asyncio.Task[int]]:
    """Returns calls that have begun to wait."""
    calls = [asyncio.create_task(ids.next_async()) for _ in range(count)]
    await asyncio.sleep(0)
    assert not any(call.done() for call in calls)
    return calls


async def soon(*calls: Any) -> list[Any]:
    """Returns the results or errors. A call that isn't woken would end only with its patience, which is longer."""
    return await asyncio.wait_for(asyncio.gather(*calls, return_exceptions=True), 20)


class Async(unittest.IsolatedAsyncioTestCase):
    def setUp(self) -> None:
        self.answer_now = threading.Event()
        self.server = Server(answer=lambda count: self.answer_now.wait() and self.server.issue(count))
        self.addCleanup(self.answer_now.set)
        self.ids = self.client()

    async def asyncSetUp(self) -> None:
        loop, errors = asyncio.get_running_loop(), []
        loop.set_debug(False)  # It is slow with many tasks.
        loop.set_exception_handler(lambda _, error: errors.append(error))
        self.addCleanup(self.assertEqual, errors, [])

    def client(self, namespace: str = "orders", **options: Any) -> Ids:
        ids = Ids(self.server.url, KEY, namespace, **{"timeout": 60, "patience": 60, **options})
        self.addCleanup(ids.close)
        return ids

    async def test_many_calls_wait_without_blocking_the_loop_and_without_threads(self) -> None:
        before = threading.active_count()
        calls = await waiting(self.ids, 2_000)
        self.assertLessEqual(threading.active_count(), before + 3)  # the request, its timer and the server's thread
        self.answer_now.set()
        self.assertEqual(sorted(await soon(*calls)), list(range(1, 2_001)))
        self.assertEqual(await self.ids.text_async("ord"), "ord_00000000001yh")

    async def test_cancelled_calls_take_no_id_and_are_not_kept(self) -> None:
        early, late, *others = await waiting(self.ids, 4)
        early.cancel()
        await asyncio.wait([early])
        self.assertEqual(len(self.ids._reserved().calls), 3)
        self.answer_now.set()
        self.assertEqual(self.ids.next(), 1)  # This blocks the loop until the client has woken the calls.
        late.cancel()
        self.assertEqual(sorted(await soon(*others)), [2, 3])
        self.assertTrue(early.cancelled() and late.cancelled())
        self.assertEqual(await self.ids.next_async(), 4)

    async def test_waiting_calls_get_a_refusal(self) -> None:
        self.server.answer = problem(401, "unauthorized")
        for error in await soon(*await waiting(self.ids, 2)):
            self.assertIsInstance(error, Refused)

    async def test_a_call_ends_with_its_patience(self) -> None:
        started = time.monotonic()
        [error] = await soon(self.client(patience=0.05).next_async())
        self.assertIsInstance(error, Unavailable)
        self.assertGreaterEqual(time.monotonic() - started, 0.05)

    async def test_closing_from_another_thread_ends_waiting_calls(self) -> None:
        calls = await waiting(self.ids, 2)
        threading.Thread(target=self.ids.close).start()
        self.assertEqual([str(error) for error in await soon(*calls)], ["the client is closed"] * 2)

    async def test_old_snowflake_ids_are_dropped(self) -> None:
        self.server.namespace = "snowflake"
        self.answer_now.set()
        ids = self.client("snowflake")
        self.assertEqual(await ids.next_async(), 1)
        ranges = ids._reserved().ranges
        ranges[0] = (ranges[0][0], time.monotonic())  # They expire now.
        self.assertEqual(await ids.next_async(), 101)

    async def test_a_loop_that_was_closed_while_a_call_waited_does_no_harm(self) -> None:
        def abandon() -> weakref.ref[asyncio.Task[int]]:
            loop = asyncio.new_event_loop()
            loop.set_exception_handler(lambda *_: None)  # It would complain about the task.
            [call] = loop.run_until_complete(waiting(self.ids, 1))
            loop.close()
            return weakref.ref(call)

        abandoned = await asyncio.get_running_loop().run_in_executor(None, abandon)
        calls = await waiting(self.ids, 20)
        self.answer_now.set()
        self.assertEqual(sorted(await soon(*calls)), list(range(1, 21)))
        gc.collect()
        self.assertIsNone(abandoned())

    def test_loops_and_threads_share_the_ids(self) -> None:
        self.answer_now.set()
        ids = self.client(reserve=0)  # Calls often have to wait.
        with concurrent.futures.ThreadPoolExecutor(4) as threads:
            parts = [threads.submit(asyncio.run, draw(ids, 500)) for _ in range(3)]
            parts.append(threads.submit(lambda: [ids.next() for _ in range(500)]))
            self.assertEqual(sorted(number for part in parts for number in part.result(20)), list(range(1, 2_001)))

    def test_a_child_gets_its_own_ids_even_if_a_thread_held_the_lock_during_the_fork(self) -> None:
        self.answer_now.set()
        self.assertEqual(asyncio.run(draw(self.ids, 1)), [1])
        fork = multiprocessing.get_context("fork")
        reader, writer = fork.Pipe()
        child = fork.Process(target=lambda: writer.send(asyncio.run(draw(self.ids, 2))), daemon=True)
        with concurrent.futures.ThreadPoolExecutor(1) as thread, self.ids._reserved().lock:
            thread.submit(child.start).result()
        self.assertTrue(reader.poll(20))
        self.assertEqual((reader.recv(), asyncio.run(draw(self.ids, 2))), ([101, 102], [2, 3]))

    async def test_a_child_has_its_own_slots_while_its_parent_uses_all(self) -> None:
        def fault(tenant: str) -> None:
            if tenant != "child":
                self.answer_now.wait()

        server = Compact(fault)
        client = Client(server.url, KEY, timeout=60, patience=60)
        self.addCleanup(client.close)
        calls = [asyncio.create_task(client.next_async(f"t.{number}")) for number in range(20)]
        while len(server.asked) < 12 and not calls[0].done():
            await asyncio.sleep(0.005)
        fork = multiprocessing.get_context("fork")
        reader, writer = fork.Pipe()
        fork.Process(target=lambda: writer.send(client.next("child")), daemon=True).start()
        self.assertTrue(reader.poll(20))
        self.answer_now.set()
        self.assertEqual([reader.recv(), *await soon(*calls)], [1] * 21)
