"""The rules of rules.py for the reserve of a busy client, and for its status."""
import itertools
import threading

from servers import KEY, Server, problem

BUSY = 3_000_000  # A tenth of these IDs is more than a usual reserve.
USUAL = 150_000  # one request, and half of the one before


class Reserves:
    def left(self):
        return int(self.ask("status").split()[0])

    def use(self, count):
        self.assertEqual(self.ask(f"threads id 1 {count}"), "ok")

    def test_the_status_has_the_ids_left_and_the_failure_until_a_refill_succeeds(self):
        self.open()
        self.assertEqual([self.ask("status"), self.ask("status other"), self.server.counts], ["0", "0", []])
        self.assertEqual([self.ask("runs 10"), self.ask("each orders")], ["1-10", "101"])
        self.assertEqual([self.ask("status"), self.ask("status orders")], ["90", "99"])
        self.server.answer = lambda _: (503, {"type": "/unavailable", "detail": f"no IDs for {KEY}"})
        self.ask("runs 45")
        self.wait_for(lambda: "503 unavailable" in self.ask("status"))
        self.assertRegex(self.ask("status"), r"^45 .*no IDs for \*\*\*$")
        self.server.answer = self.server.issue
        self.wait_for(lambda: self.ask("status").isdecimal() or self.left() > 20 and not self.ask("runs 1"))
        self.assertGreater(self.left(), 100)
        self.ask("close")
        self.assertEqual([self.ask("status"), self.ask("runs 1")], ["0", "closed"])

    def test_the_status_has_a_refusal_while_ids_are_left(self):
        self.open()
        self.ask("runs 1")
        self.server.answer = problem(401, "unauthorized")
        self.ask("runs 49")
        # The JavaScript client repeats a request only while it is called.
        self.wait_for(lambda: "401" in self.ask("status") or self.left() > 10 and not self.ask("runs 1"))
        self.assertRegex(self.ask("status"), r"^[1-9]\d .*401 unauthorized")

    def test_a_busy_client_earns_up_to_a_tenth_and_gives_that_up_when_few_ids_are_left(self):
        self.open()
        self.use(BUSY)
        self.wait_for(lambda: self.use(1) or self.left() > USUAL + 20_000)
        self.assertLessEqual(self.server.next, 1.101 * BUSY)

        self.server.answer = lambda count: (problem(409, "quota-reached") if count > 1 else self.server.issue)(count)
        self.wait_for(lambda: self.use(1_000) or self.server.counts[-1] == 1)
        self.server.answer = self.server.issue
        self.use(400_000)
        self.wait_for(lambda: self.use(1) or self.left() > 50_000)
        self.assertLessEqual(self.left(), USUAL)

    def test_nothing_is_earned_beyond_the_reserve_or_for_snowflake_ids(self):
        for namespace, reserve in [("orders", 0.1), ("snowflake", 60)]:
            server = Server(namespace=namespace)
            self.open(server, namespace=namespace, reserve=reserve)
            self.use(BUSY)
            for _ in range(10):
                self.wait_for(lambda: self.use(1) or self.left() > 50)
            self.assertLessEqual(server.next, BUSY + USUAL + 1_000)
            self.ask("close")


class JavaReserves:
    def test_requests_grow_with_the_reserve_and_a_large_one_that_fails_is_followed_by_usual_ones(self):
        self.open()
        self.use(10 * BUSY)
        self.assertGreater(max(self.server.counts), 500_000)
        self.assertLessEqual(self.server.next, 11 * BUSY)
        self.server.counts.clear()
        self.server.answer = lambda n: (problem(503, "unavailable") if n > 100_000 else self.server.issue)(n)
        self.use(2 * BUSY)
        self.assertLessEqual(sum(count > 100_000 for count in self.server.counts), 2)

    def test_requests_stay_usual_if_the_blocks_are_small(self):
        def in_blocks(count):
            starts = range(self.server.issue(count)[1]["ranges"][0]["start"], self.server.next, 1_000)
            return 200, {"ranges": [{"start": at, "end": min(at + 1_000, self.server.next)} for at in starts]}

        self.server.answer = in_blocks
        self.open()
        self.use(2 * BUSY)
        self.assertEqual(max(self.server.counts), 100_000)

    def test_sixteen_threads_get_each_id_of_a_small_namespace_once_and_in_order(self):
        for quota, step in [(777, 1), (500_000, 8)]:
            server, first = Server(first=0), 2**63 - 1 - (quota - 1) * step

            def answer(count, server=server, quota=quota, step=step, first=first):
                if server.next + count > quota:
                    return problem(409, "quota-reached")(count)
                server.next += count
                end = first + server.next * step
                return 200, {"ranges": [{"start": end - count * step, "end": end, "step": step}]}

            server.answer = answer
            self.open(server)
            threads = [[int(id) for id in part.split()] for part in self.ask(f"race 16 {quota}").split("|")]
            self.assertTrue(all(ids == sorted(ids) for ids in threads))
            self.assertTrue(sorted(itertools.chain(*threads)) == list(range(first, 2**63, step)))
            self.ask("close")

    def test_ids_that_wait_in_the_counter_are_gone_after_closing(self):
        answer_now = threading.Event()
        self.open()
        self.ask("runs 5")
        self.server.answer = lambda count: answer_now.wait() and self.server.issue(count)
        self.ask("runs 50")
        self.assertEqual([self.ask(command) for command in ("status", "close", "runs 1")], ["45", "ok", "closed"])
        answer_now.set()
