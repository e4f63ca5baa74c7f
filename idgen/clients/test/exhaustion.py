"""A client recovers after its process has run out of memory or files. rules.py has the methods that these tests call."""
import itertools
import resource

from servers import Compact

# More than a client has slots for requests.
NAMESPACES = [f"tenant.{number}" for number in range(20)]


class DyingRefills:
    """For languages in which a lack of memory ends one thread, and not the process."""

    def test_refills_that_die_are_repeated_and_keep_no_slot(self):
        self.open(Compact(), patience=10)
        names = ",".join(NAMESPACES)
        self.assertEqual(self.ask(f"exhaust {names}"), "ok")
        self.assertEqual(self.ask(f"start {names}"), "ok")
        self.assertRegex(self.ask("join"), r"^\d+( \d+){19}$")


class JavaExhaustion(DyingRefills):
    def test_an_http_client_whose_thread_has_died_is_replaced_each_time(self):
        self.open(reserve=0, timeout=1, patience=10)
        self.draw(4)
        for _ in range(2):
            self.assertNotEqual(self.ask("break"), "0")
            self.assertEqual(len(set(self.draw(400))), 400)

    def test_lost_answers_do_not_replace_the_http_client(self):
        requests = itertools.count()

        def cut_every_third(_):
            if next(requests) % 3 == 2:
                raise ConnectionError

        with self.another_program():
            self.open(Compact(cut_every_third))
            self.assertEqual(self.ask("runs 20"), "1-20")
            self.assertEqual(self.ask("break"), "2")  # those of `Ids` and `Client`

    def test_a_call_succeeds_soon_after_a_lack_of_file_descriptors(self):
        self.open()
        # Java can't load a class without a file descriptor, and never tries again. So this has a program of its own,
        # which first runs the code for answers and for failures once.
        with self.another_program():
            self.open(patience=10)
            self.draw(4)
            self.ask("close")
            self.open(type("Unreachable", (), {"url": "http://127.0.0.1:1"}), patience=0.1)
            self.ask("start orders")
            self.assertEqual(self.ask("join"), "failed")
            self.wait_for(lambda: "failed" in self.ask("status orders"))
            self.ask("close")
            self.open(patience=10)
            usual = resource.prlimit(self.program.pid, resource.RLIMIT_NOFILE)
            resource.prlimit(self.program.pid, resource.RLIMIT_NOFILE, (3, usual[1]))
            self.ask("start orders")
            self.wait_for(lambda: "failed" in self.ask("status orders"))
            resource.prlimit(self.program.pid, resource.RLIMIT_NOFILE, usual)
            self.assertRegex(self.ask("join"), r"^\d+$")
