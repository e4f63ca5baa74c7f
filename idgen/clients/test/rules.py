"""What all clients must do, tested against a server that misbehaves: `DIR/python3 rules.py DIR`, after `build DIR`."""
import contextlib
import os
import pathlib
import subprocess
import sys
import threading
import time
import unittest
import urllib.parse

sys.dont_write_bytecode = True
from bursts import Bursts, JavaFutures, JavaScriptCalls, PythonBursts
from connections import Connections, JavaScriptConnections, OwnPool, PythonConnections
from exhaustion import DyingRefills, JavaExhaustion
from keys import GoKeys, Keys, ProxyForHttps, PythonKeys
from kinds import Kinds
from names import Names
from options import DynamicOptions, EmptyAddresses, GoOptions, JavaOptions, Options, PythonOptions
from reserves import JavaReserves, Reserves
from servers import KEY, Server, balancer, problem
from tenants import Tenants
from threads import BackgroundRefills, PythonThreads, Threads
from witnesses import PythonWitnesses, Witnesses

# How many seconds a step may take before its test fails. On a busy machine, reading 8 MiB takes several.
DEADLINE = 30


class Rules(Bursts, Keys, Kinds, Options, Tenants, Connections, Names, Reserves, Threads, Witnesses):
    """The rules for one language, which the name of the class says."""

    @classmethod
    def setUpClass(cls):
        cls.program = cls.start()
        # `tearDown` needs a client, also after a test that has used only another program.
        print(f"open http://127.0.0.1:1 {KEY} orders 60 1 1", file=cls.program.stdin, flush=True)
        assert cls.program.stdout.readline() == "ok\n"

    @classmethod
    def start(cls, launcher=(), **variables):
        program, pipe = pathlib.Path(sys.argv[1], cls.__name__.lower()), subprocess.PIPE
        environment = {**os.environ, **variables}
        return subprocess.Popen([*launcher, program], stdin=pipe, stdout=pipe, encoding="utf-8", env=environment)

    @classmethod
    def tearDownClass(cls):
        cls.program.communicate(timeout=DEADLINE)

    def setUp(self):
        self.server = Server()

    def tearDown(self):
        self.ask("close")
        self.ask("join")

    @contextlib.contextmanager
    def another_program(self, **variables):
        """Sends the commands to a new program with these environment variables."""
        before = self.program
        with self.start(**variables) as self.program:
            try:
                yield
            finally:
                self.program = before

    def in_locale(self, locale):
        return self.another_program(LC_ALL=f"{locale}.UTF-8")

    def ask(self, command):
        self.program.stdin.write(command + "\n")
        self.program.stdin.flush()
        return self.program.stdout.readline().strip()

    def open(self, *servers, key=KEY, namespace="orders", reserve=60, timeout=DEADLINE, patience=DEADLINE):
        urls = ",".join(server.url for server in servers or [self.server])
        key = urllib.parse.quote(key)
        self.assertEqual(self.ask(f"open {urls} {key} {namespace} {reserve} {timeout} {patience}"), "ok")

    def draw(self, count):
        answer = self.ask(f"next {count}")
        self.assertRegex(answer, r"^\d+( \d+)*$")
        return [int(number) for number in answer.split()]

    def unavailable_because(self, reason):
        """Draws until the error says `reason`, because a busy server may not have answered at first."""
        self.wait_for(lambda: self.assertEqual(self.ask("next 4"), "unavailable") or reason in self.ask("why"))

    def wait_for(self, condition):
        deadline = time.monotonic() + DEADLINE
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.005)

    def test_each_id_of_all_ranges_is_issued_once_and_exactly(self):
        large = 2**53 + 1  # A double can't represent it.
        ranges = [{"start": large, "end": large + 50}, {"start": 5, "end": 405, "step": 8}]
        self.server.answer = lambda _: (200, {"namespace": "orders", "ranges": ranges})
        self.open()
        self.assertEqual(sorted(self.draw(100)), [*range(5, 405, 8), *range(large, large + 50)])

    def test_requests_grow_with_the_rate(self):
        self.open()
        self.assertEqual(len(set(self.draw(4_000))), 4_000)
        self.assertEqual(self.server.counts[:3], [100, 1_000, 10_000])
        self.ask("close")
        self.server.counts.clear()
        self.open(reserve=0)
        self.draw(1_000)
        self.assertEqual(set(self.server.counts), {100})

    def test_more_ids_are_requested_while_half_of_them_are_left(self):
        self.open()
        self.draw(48)
        self.assertEqual(len(self.server.times), 1)
        answer_now = threading.Event()
        self.server.answer = lambda count: answer_now.wait() and self.server.issue(count)
        self.draw(4)
        self.wait_for(lambda: len(self.server.times) == 2)
        self.draw(48)
        answer_now.set()
        self.draw(4)

    def test_a_refusal_is_reported_without_waiting_for_patience(self):
        proxy = lambda _: (404, "<html>no such page")
        refusals = [(problem(status, "reason"), f"refused {status} reason") for status in (401, 403, 404, 409, 422)]
        too_few = ["ids-exhausted", "namespace-paused", "period-full", "quota-reached"]
        refusals += [(problem(409, kind), f"refused 409 {kind}") for kind in [*too_few, "pattern-full"]]
        for answer, expected in [*refusals, (proxy, "refused 404")]:
            server = Server()
            server.answer = answer
            self.open(server)
            self.assertEqual(self.ask("next 4"), expected)
            # It asks for fewer IDs only if that can help.
            counts = [100, 50, 25, 12, 6, 3] + [1] * 16 if expected.split()[-1] in too_few else [100] * 16
            self.assertEqual(server.counts[: len(counts)], counts)
            self.assertLess(len(server.counts), 2 * len(counts))
            self.ask("close")

    def test_a_refusal_is_final_only_when_every_server_has_given_it(self):
        for status in (401, 403, 404, 409, 422):
            asked = []

            def answer(count, number):  # Whichever server is asked last has IDs.
                if number not in asked:
                    asked.append(number)
                return self.server.issue(count) if asked.index(number) == 2 else problem(status, "reason")(count)

            self.open(*(Server(answer=lambda count, number=number: answer(count, number)) for number in range(3)))
            self.draw(4)
            self.ask("close")

    def test_a_refusal_of_all_servers_is_confirmed_with_few_requests_and_ends_with_its_cause(self):
        first, second = (Server(answer=problem(401, "unauthorized")) for _ in range(2))
        self.open(first, second)
        self.assertEqual(self.ask("next 4"), "refused 401 unauthorized")
        self.wait_for(lambda: self.ask("next 4") == "refused 401 unauthorized" and len(first.times) > 8)
        self.assertLess(len(first.times), 16)
        second.answer = second.issue
        self.wait_for(lambda: self.ask("next 4")[0].isdigit())

    def test_a_refusal_is_not_final_while_another_server_fails(self):
        refuses = Server(answer=problem(401, "unauthorized"))
        self.server.answer = problem(503, "overloaded")
        started = time.monotonic()
        self.open(refuses, self.server, patience=0.05)
        self.unavailable_because("401 unauthorized")
        self.unavailable_because("503 overloaded")
        self.assertLess(len(refuses.times), 20 + 5 * (time.monotonic() - started))
        self.server.answer = self.server.issue
        self.wait_for(lambda: self.ask("next 4")[0].isdigit())

    def test_a_rate_limit_for_wrong_keys_does_not_hide_the_refusal(self):
        refuse, limit = problem(401, "unauthorized"), problem(429, "rate-limited")
        self.server.answer = lambda count: (refuse if len(self.server.times) % 10 else limit)(count)
        self.open(patience=5)
        self.assertEqual(self.ask("next 4"), "refused 401 unauthorized")

    def test_behind_one_address_it_leaves_nodes_that_fail_or_refuse(self):
        pages = [lambda _: (200, "<html>Welcome"), lambda _: (200, {"status": "ok"}), lambda _: (503, "")]
        problems = [problem(503, "unavailable"), problem(401, "unauthorized"), problem(409, "quota-reached")]
        for answer in problems + pages:
            bad = Server(answer=answer)
            self.open(balancer(bad, bad, self.server), patience=5)
            self.draw(4)
            self.assertGreaterEqual(len(bad.times), 2)
            self.ask("close")

    def test_behind_one_address_it_leaves_a_node_that_has_worked_before(self):
        for answer in (problem(503, "unavailable"), problem(401, "unauthorized")):
            first = Server()
            self.open(balancer(first, Server(first=1_000)), patience=5)
            self.draw(4)
            first.answer = answer
            self.assertGreaterEqual(max(self.draw(100)), 1_000)
            self.ask("close")

    def test_a_redirect_is_not_followed(self):
        for status in (302, 307):
            redirect = status, "", ("Location", f"{self.server.url}/api/v1/ids")
            self.open(Server(answer=lambda _, redirect=redirect: redirect))
            self.assertEqual(self.ask("next 4"), f"refused {status}")
            self.ask("close")
        self.assertEqual(self.server.times, [])

    def test_a_200_that_is_not_from_stint_gives_no_ids_but_a_pause_and_a_clear_error(self):
        parts = [{}, {"end": 5}, {"start": 5, "end": 5}, {"start": 9, "end": 5}, {"start": -5, "end": 5}]
        parts += [{"start": 1, "end": 5, "step": 0}, {"start": 1, "end": 6, "step": 2}, {"start": 1.5, "end": 5.5}]
        bodies = ["", "<html>Welcome", "null", "[]", {}, {"ranges": []}, {"start": 1, "end": 500}]
        for body in bodies + [{"ranges": [part]} for part in parts]:
            server, started = Server(answer=lambda _, body=body: (200, body)), time.monotonic()
            self.open(server, patience=0.03)
            self.unavailable_because("isn't Stint's")
            self.assertLess(len(server.times), 10 + 5 * (time.monotonic() - started), body)
            self.ask("close")

    def test_too_many_or_too_large_ids_are_failures(self):
        for ranges in [
            [{"start": 1, "end": 102}],
            [{"start": 1, "end": 100}, {"start": 200, "end": 202}],
            [{"start": 2**63, "end": 2**63 + 1}],
            [{"start": 1, "end": 2**64 - 1}],
            [{"start": 2**63 - 1, "end": 2**63 + 1}],
            [{"start": 0, "end": 2**63}] * 2,
        ]:
            self.open(Server(answer=lambda _, ranges=ranges: (200, {"ranges": ranges})), patience=0.05)
            self.unavailable_because("isn't Stint's")
            self.ask("close")

    def test_snowflake_ids_are_dropped_after_twice_the_reserve_and_other_ids_are_kept(self):
        self.open(reserve=0.5)
        self.assertEqual(self.ask("runs 1"), "1-1")
        with self.another_program():
            self.open(Server(namespace="snowflake"), namespace="snowflake")
            self.assertEqual(self.ask("runs 1"), "1-1")
            with self.another_program():
                self.open(Server(namespace="snowflake"), namespace="snowflake", reserve=0.5)
                self.draw(4)
                time.sleep(1.1)  # The age itself is tested, and a longer sleep changes nothing.
                self.assertGreater(min(self.draw(4)), 100)
            self.assertEqual(self.ask("runs 1"), "2-2")
        self.assertEqual(self.ask("runs 1"), "2-2")

    def test_a_request_has_at_most_100000_ids(self):
        self.open(reserve=10**6)
        self.ask("runs 70000")
        self.wait_for(lambda: len(self.server.counts) >= 5)
        self.assertEqual(self.server.counts[3:5], [100_000, 100_000])

    def test_the_largest_answer_of_stint_is_accepted(self):
        def answer(count):  # Each ID has its own range.
            self.server.next += count
            starts = range(2**62 + 1_024 * (self.server.next - count), 2**62 + 1_024 * self.server.next, 1_024)
            return 200, {"ranges": [{"start": start, "end": start + 1_024, "step": 1_024} for start in starts]}

        self.server.answer = answer
        self.open(reserve=10**6)
        self.assertEqual(len(self.ask("runs 12000").split()), 12_000)
        self.assertEqual(self.server.counts, [100, 1_000, 10_000, 100_000])

    def test_an_answer_above_8_mib_counts_as_a_failed_server(self):
        def padded(size):
            return lambda _: (200, '{"ranges": [{"start": 1, "end": 101}]}'.rjust(size))

        def endless(status):
            return lambda _: (status, iter(lambda: " " * 2**16, None))

        for answer in (padded(2**23 + 1), endless(200), endless(401)):
            self.open(Server(answer=answer), patience=0.05)
            self.unavailable_because("larger than")
            self.ask("close")
        self.open(Server(answer=padded(2**23)))
        self.assertEqual(self.ask("runs 1"), "1-1", self.ask("why"))

    def test_a_key_from_a_file_works(self):
        for key in (KEY + "\n", KEY + "\r\n", f" {KEY} \n\n"):
            self.open(key=key, patience=5)
            self.draw(4)
            self.ask("close")

    def test_an_invalid_key_gets_a_clear_error_without_the_key(self):
        for key in (f"{KEY}\nsecond line", f"{KEY}\0", f"{KEY}\u2026", f"\ufeff{KEY}"):
            self.open(key=key, patience=1)
            self.assertEqual(self.ask("next 4"), "refused 401 unauthorized")
            self.assertIn("printable ASCII", self.ask("why"))
            self.assertNotIn(KEY, self.ask("why"))
        self.assertEqual(self.server.times, [])

    def test_the_key_is_in_no_error_even_if_a_server_repeats_it(self):
        for status in (200, 401, 503):
            for answer in (lambda _: (status, f"Authorization: {KEY}"), problem(status, "reason", f"not {KEY}")):
                self.open(Server(answer=answer), patience=0.05)
                self.wait_for(lambda: self.ask("next 4") and f"{status} " in self.ask("why"))
                self.assertNotIn(KEY, self.ask("why"))
                self.ask("close")

    def test_it_works_in_any_locale(self):
        for locale in ("fa_IR", "tr_TR"):  # other digits; another upper case of i
            with self.in_locale(locale):
                self.open(Server(first=4711))
                self.assertEqual(self.ask("text id"), "id_00000000004k7")
                self.open(Server(answer=problem(422, "invalid-field")))
                self.assertEqual(self.ask("next 4"), "refused 422 invalid-field")

    def test_the_last_ids_of_a_quota_are_issued(self):
        refuse = problem(409, "quota-reached")
        self.server.answer = lambda count: refuse(count) if self.server.next + count > 133 else self.server.issue(count)
        self.open()
        drawn = [number for _ in range(33) for number in self.draw(4)]
        self.assertEqual(sorted(drawn), list(range(1, 133)))
        self.assertEqual(self.ask("next 4"), "refused 409 quota-reached")

    def test_retry_after_is_respected(self):
        def answer(count):
            self.server.answer = self.server.issue
            return (*problem(503, "unavailable")(count), ("Retry-After", "1"))

        self.server.answer = answer
        self.open()
        self.draw(4)
        first, second = self.server.times
        self.assertGreaterEqual(second - first, 0.999)

    def test_it_changes_to_a_server_that_works_and_stays_there(self):
        class Unreachable:
            url = "http://127.0.0.1:1"

        def drip():
            while True:
                yield " "
                time.sleep(0.1)

        hangs, drips = Server(), Server()
        hangs.answer = lambda _: threading.Event().wait()
        drips.answer = lambda _: (200, drip())
        # It works only after the others were asked.
        self.server.answer = (
            lambda count: self.server.issue(count) if hangs.times and drips.times else problem(500, "internal")(count)
        )
        self.open(Unreachable, hangs, drips, self.server, reserve=0, timeout=0.5)
        self.draw(4)
        asked = len(hangs.times) + len(drips.times)
        self.draw(1_000)  # more than ten requests; on a busy machine, one of them may time out
        self.assertLess(len(hangs.times) + len(drips.times), asked + 5)

    def test_without_a_server_that_works_calls_fail_in_time_and_succeed_later(self):
        self.server.answer = problem(503, "unavailable")
        self.open(patience=0.3)
        started = time.monotonic()
        self.assertEqual(self.ask("next 4"), "unavailable")
        self.assertLess(time.monotonic() - started, 5)
        self.server.answer = self.server.issue
        self.wait_for(lambda: self.ask("next 4") != "unavailable")

    def test_ids_as_text_have_13_digits_that_sort_like_the_numbers(self):
        for number, text in [(4711, "ord_00000000004k7"), (2**63 - 101, "ord_7zzzzzzzzzzwv")]:
            self.open(Server(first=number))
            self.assertEqual(self.ask("text ord"), text)
            self.ask("close")

    def test_the_client_for_all_namespaces_issues_texts_too(self):
        self.open()
        self.assertEqual(self.ask("text ord orders"), "ord_0000000000001")
        self.ask("close")
        self.assertEqual(self.ask("text ord orders"), "closed")

    def test_spaces_around_a_server_are_ignored(self):
        self.assertEqual(self.ask(f"open %20{self.server.url}/%20 {KEY} orders 60 {DEADLINE} 5"), "ok")
        self.assertEqual(self.ask("runs 1"), "1-1")

    def test_a_closed_client_issues_no_ids_and_sends_no_requests(self):
        self.open()
        self.draw(4)
        self.assertEqual((self.ask("close"), self.ask("next 4"), self.ask("text ord")), ("ok", "closed", "closed"))
        self.assertEqual(len(self.server.times), 1)


class Serializing:
    """For languages that send errors between processes."""

    def test_errors_survive_pickling(self):
        for status, expected in [(409, "refused 409 reason"), (503, "unavailable")]:
            self.open(Server(answer=problem(status, "reason")), patience=0.05)
            self.wait_for(lambda: self.ask("next 4") == expected)
            self.assertEqual(self.ask("pickle"), "same")
            self.ask("close")


class SharingThreads:
    """For languages in which many tasks share a thread, and the client could hold it. In Go, no code can."""

    def test_a_waiting_call_leaves_its_thread_to_other_tasks(self):
        self.server.answer = problem(503, "unavailable")
        self.open()
        self.assertEqual(self.ask("pins"), "false")


class Python(
    Rules, OwnPool, PythonBursts, PythonConnections, PythonKeys, PythonOptions, PythonThreads, PythonWitnesses,
    BackgroundRefills, DyingRefills, Serializing, unittest.TestCase,
):
    def test_after_a_fork_no_id_is_issued_twice(self):
        self.open()
        drawn = self.draw(20)
        drawn += map(int, self.ask("fork 60").split())
        drawn += self.draw(20)
        self.assertEqual((len(drawn), len(set(drawn))), (160, 160))

    def test_a_copy_of_a_used_client_has_none_of_its_ids(self):
        self.open()
        commands = ["runs 1", "each orders", "copies 5", "next 8", "each orders,orders"]
        drawn = [number.partition("-")[0] for command in commands for number in self.ask(command).split()]
        self.assertEqual((len(drawn), len(set(drawn))), (32, 32))


class JavaScript(
    JavaScriptCalls, JavaScriptConnections, Rules, DynamicOptions, OwnPool, ProxyForHttps, SharingThreads,
    unittest.TestCase,
):
    pass


class Java(
    JavaFutures, Rules, EmptyAddresses, JavaOptions, JavaReserves, JavaExhaustion, Serializing, SharingThreads,
    BackgroundRefills, ProxyForHttps, unittest.TestCase,
):
    @contextlib.contextmanager
    def in_locale(self, locale):  # Java ignores LC_ALL unless the system has that locale.
        self.ask(f"locale {locale}")
        try:
            yield
        finally:
            self.ask("locale en_US")


class Go(GoKeys, GoOptions, Rules, EmptyAddresses, OwnPool, BackgroundRefills, unittest.TestCase):
    test_without_patience_the_first_refill_outlasts_an_outage = None  # A call whose context has ended does nothing.


class Rust(Rules, OwnPool, BackgroundRefills, SharingThreads, unittest.TestCase):
    test_negative_times_are_refused = None  # A `Duration` can't be negative.

    def test_a_private_authority_is_trusted_instead_of_those_of_the_system(self):
        public, private = self.tls_server(), self.tls_server()
        with self.another_program(SSL_CERT_FILE=str(public.authority)):
            self.open_trusting(private, private)
            self.assertEqual(self.ask("runs 1"), "1-1")
            self.open_trusting(private, public, patience=0.05)
            self.unavailable_because("invalid peer certificate")
            self.assertEqual(public.times, [])
            self.open(public)
            self.assertEqual(self.ask("runs 1"), "1-1")

    def test_a_server_with_another_authority_or_name_does_not_get_the_key(self):
        unknown, misnamed = self.tls_server(), self.tls_server(name="127.0.0.2")
        self.open(unknown, patience=0.05)
        self.unavailable_because("UnknownIssuer")
        self.open_trusting(misnamed, misnamed, patience=0.05)
        self.unavailable_because("not valid for name")
        self.assertEqual(unknown.times + misnamed.times, [])

    def test_a_forked_child_gets_no_ids_and_leaves_the_request_of_its_parent_alone(self):
        self.open(reserve=10**6)
        drawn, answer_now = self.draw(48), threading.Event()
        self.server.answer = lambda count: answer_now.wait() and self.server.issue(count)
        drawn += self.draw(4)
        self.wait_for(lambda: len(self.server.times) == 2)
        self.assertEqual(self.ask("fork 4"), "forked")
        answer_now.set()
        self.assertEqual(sorted(drawn + self.draw(100)), list(range(1, 153)))
        self.assertEqual(len(self.server.times), 2)

    @unittest.skipUnless(sys.platform == "linux", "it counts the threads in /proc")
    def test_its_threads_end_when_it_is_dropped_while_idle_in_a_request_or_in_a_pause(self):
        hangs = Server(answer=lambda _: threading.Event().wait())
        pauses = Server(answer=lambda _: (503, "", ("Retry-After", "60")))
        for server in (self.server, hangs, pauses):
            self.open(server, timeout=60, patience=0.05)
            self.ask("next 4")
            self.wait_for(lambda: server.times)
            self.assertEqual(self.ask("drop"), "ok")
            self.wait_for(lambda: len(os.listdir(f"/proc/{self.program.pid}/task")) == 1)

    def test_a_long_detail_is_cut_after_the_key_is_masked(self):
        self.open(Server(answer=problem(403, "forbidden", "a" * 995 + KEY * 1_000)))
        self.assertEqual(self.ask("next 4"), "refused 403 forbidden")
        self.assertIn("a***** Refused", self.ask("why"))


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[2:]])
