"""The rules of rules.py for ordered, periodic and scrambled namespaces, and for those that a pattern begins."""
import threading
import time

from servers import Periodic, Scrambled, Server, problem

TODAY, TOMORROW = 2026_12_29_0000, 2026_12_30_0000


class Kinds:
    def test_on_demand_nothing_is_reserved_so_two_clients_get_ids_in_order(self):
        server = Periodic()
        self.ask("demand")
        self.open(server)
        for number in range(TODAY + 1, TODAY + 7, 2):
            self.assertEqual(self.ask("runs 1"), f"{number}-{number}")
            self.assertEqual(self.ask("each orders"), str(number + 1))
        self.assertEqual((server.counts, server.reservations), ([1] * 6, 0))

    def test_periodic_numbers_are_requested_when_they_are_needed_and_none_is_wasted(self):
        server = Periodic()
        self.open(server)
        self.assertEqual(self.ask("runs 3"), f"{TODAY + 1}-{TODAY + 3}")
        self.assertEqual(server.counts, [1, 1, 1])
        self.assertEqual(sorted(self.draw(80)), list(range(TODAY + 4, TODAY + 84)))
        self.assertEqual((sum(server.counts), server.reservations), (83, 1))
        server.next, server.last = TOMORROW + 1, TOMORROW + 9_999
        self.assertEqual(self.ask("runs 1"), f"{TOMORROW + 1}-{TOMORROW + 1}")

    def test_periodic_numbers_are_exact(self):
        server = Periodic()
        server.next, server.last = 2**60 + 1, 2**61
        self.open(server)
        self.assertEqual(self.ask("runs 2"), f"{2**60 + 1}-{2**60 + 2}")

    def test_a_periodic_number_that_comes_too_late_for_its_call_goes_to_no_other(self):
        server, answer_now = Periodic(), threading.Event()
        late = 200, {"ids": [str(TODAY)]}
        server.answer = lambda count: answer_now.wait() and (server.issue(count) if server.counts[1:] else late)
        self.open(server, patience=0.3)
        self.wait_for(lambda: self.assertEqual(self.ask("runs 1"), "unavailable") or server.counts)
        answer_now.set()
        self.assertGreater(int(self.first_success("runs 1").split("-")[0]), TODAY)

    def test_on_demand_each_call_that_gives_up_says_why(self):
        server = Periodic()
        server.answer = problem(503, "unavailable")
        self.ask("demand")
        self.open(server, patience=0.03)
        self.unavailable_because("503 unavailable")
        for _ in range(20):
            self.assertEqual(self.ask("next 4"), "unavailable")
            self.assertIn("503 unavailable", self.ask("why"))

    def test_no_periodic_number_is_requested_for_calls_that_have_given_up(self):
        server = Periodic()
        server.answer = lambda count: (*problem(503, "unavailable")(count), ("Retry-After", "1"))
        self.open(server, patience=0.1)
        self.unavailable_because("503 unavailable")
        server.answer, gave_up = server.issue, time.monotonic()
        time.sleep(1.2)  # Nothing must happen when the pause ends, and a longer sleep changes nothing.
        self.assertEqual([at for at in server.times if at > gave_up + 0.5], [])

    def test_a_period_issues_its_last_numbers_and_its_refusal_ends_with_it(self):
        server = Periodic()
        server.last = TODAY + 6
        self.open(server)
        self.assertEqual(sorted(self.draw(4)), list(range(TODAY + 1, TODAY + 5)))
        self.assertEqual(self.ask("next 4"), "refused 409 period-full")
        self.assertEqual(server.next, TODAY + 7)
        server.next, server.last = TOMORROW + 1, TOMORROW + 9_999
        self.assertEqual(self.first_success("runs 1"), f"{TOMORROW + 1}-{TOMORROW + 1}")

    def test_a_past_period_and_a_full_pattern_are_named_and_not_final(self):
        for server, kind in [(Periodic(), "period-is-past"), (Server(), "pattern-full")]:
            server.answer, first = problem(409, kind), server.next
            self.open(server)
            self.assertEqual(self.ask("runs 1"), f"refused 409 {kind}")
            server.answer = server.issue
            self.assertEqual(self.first_success("runs 1"), f"{first}-{first}")
            self.ask("close")

    def test_an_answer_without_one_decimal_string_for_each_call_gives_no_periodic_number(self):
        lists = [[], ["1", "2"], [1], ["-1"], ["+1"], ["1.5"], [""], [None], [str(2**63)], "1"]
        for body in ["<html>", {"ranges": [{"start": 1, "end": 2}]}, *({"ids": ids} for ids in lists)]:
            server = Periodic()
            server.answer = lambda _, body=body: (200, body)
            self.open(server, patience=0.05)
            self.wait_for(
                lambda: self.assertEqual(self.ask("runs 1"), "unavailable") or "isn't Stint's" in self.ask("why")
            )
            self.ask("close")

    def test_a_request_takes_about_a_thousandth_of_a_small_scrambled_namespace(self):
        server = Scrambled(digits=6)
        self.open(server, reserve=10**6)
        self.assertEqual(sorted(self.draw(8_000)), sorted(map(server.id, range(8_000))))
        self.assertIn(max(server.counts), range(900, 1_000))
        self.assertLess(server.next, 9_500)

    def test_a_large_scrambled_namespace_is_reserved_like_any_other(self):
        server = Scrambled(digits=18)
        self.open(server, reserve=10**6)
        self.assertEqual(sorted(self.draw(1_200)), sorted(map(server.id, range(1_200))))
        self.assertEqual(server.counts, [100, 1_000, 10_000])

    def first_success(self, command):
        answers = []
        self.wait_for(lambda: answers.append(self.ask(command)) or answers[-1][0].isdigit())
        return answers[-1]
