"""The rules of rules.py for a client's threads, and for what stays behind after an outage or `close`."""
import contextlib
import socket
import sys
import time
import types
import unittest

from servers import KEY, Compact, Server, problem
from tenants import tenants


class Threads:
    def threads(self):
        return int(self.ask("tasks"))

    def test_tenants_that_were_called_during_an_outage_keep_no_thread_and_stop_asking(self):
        for answer in [(503, ""), (503, "", ("Retry-After", "60"))]:
            servers = [Compact(lambda _, answer=answer: answer) for _ in range(2)]
            with self.another_program():
                self.open(*servers, patience=0.02)
                before = self.threads()
                for number in range(40):
                    self.assertEqual(self.ask(f"each t.{number}"), "unavailable")
                self.wait_for(lambda servers=servers: self.are_left_alone(servers))
                self.assertLess(self.threads(), before + 30)

    def test_tenants_do_not_each_wait_for_timeouts_of_their_own_at_servers_that_hang(self):
        for other in (self.freeze(), lambda _: (503, "", ("Retry-After", "1"))):
            servers = [Compact(self.freeze()), Compact(other)]
            self.open(*servers, timeout=0.5, patience=0.1)
            self.ask(f"start {tenants(300)}")
            self.ask("join")
            self.wait_for(lambda servers=servers: self.are_left_alone(servers))
            self.assertLess(len(set(servers[0].asked)), 150)
            servers[0].fault = lambda _: None
            self.first_success("each t.0")
            self.ask("close")

    def are_left_alone(self, servers):
        before = sum(len(server.asked) for server in servers)
        time.sleep(1.5)  # longer than any pause that the client chooses
        return sum(len(server.asked) for server in servers) == before

    def test_a_tenant_that_has_stopped_asking_gets_ids_after_the_outage(self):
        server = Compact(lambda _: (503, "", ("Retry-After", "1")))
        self.open(server, patience=0.1)
        self.assertEqual(self.ask("each a"), "unavailable")
        self.wait_for(lambda: self.are_left_alone([server]))
        self.assertIn("503", self.ask("status a"))
        server.fault = lambda _: None
        self.first_success("each a")

    def test_close_ends_a_request_that_waits_for_its_answer_or_its_handshake(self):
        for scheme in ("http", "https"):
            with socket.create_server(("127.0.0.1", 0)) as silent:
                url = f"{scheme}://127.0.0.1:{silent.getsockname()[1]}"
                self.open(types.SimpleNamespace(url=url), timeout=3_600, patience=3_600)
                self.ask("start orders")
                silent.settimeout(30)
                with silent.accept()[0] as connection, contextlib.suppress(ConnectionResetError):
                    connection.settimeout(8)
                    connection.recv(1)
                    self.assertEqual((self.ask("close"), self.ask("join")), ("ok", "failed"))
                    while connection.recv(10_000):
                        pass

    def test_closed_clients_keep_no_thread_and_no_connection(self):
        with self.another_program():
            self.open()
            self.ask("runs 1")
            before = self.threads()
            for _ in range(50):
                self.ask("close")
                self.open()
                self.assertRegex(self.ask("runs 1"), r"^\d")
            self.ask("close")
            self.wait_for(lambda: self.threads() < before + 10)
            self.wait_for(lambda: all(connection.fileno() == -1 for connection in self.server.connections))


class BackgroundRefills:
    """For languages in which a refill goes on without calls."""

    def test_a_namespace_that_has_had_ranges_refills_after_an_outage_without_a_call(self):
        self.open()
        self.ask("runs 1")
        self.server.answer = lambda _: (503, "", ("Retry-After", "1"))
        self.ask("runs 60")
        self.wait_for(lambda: len(self.server.times) > 2)
        self.server.answer = self.server.issue
        self.wait_for(lambda: self.left() > 100)

    def test_without_patience_the_first_refill_outlasts_an_outage(self):
        server = Server(answer=lambda count: (*problem(503, "unavailable")(count), ("Retry-After", "1")))
        self.open(server, patience=0)
        self.assertEqual(self.ask("runs 1"), "unavailable")
        self.wait_for(lambda: len(server.times) > 1)
        server.answer = server.issue
        self.wait_for(lambda: self.left() == 100)


class PythonThreads:
    def test_a_thread_that_can_not_start_is_reported_and_tried_again(self):
        script = f"""if True:
            import unittest.mock, stint_ids
            for function in ("_thread.start_new_thread", "threading.Thread.start"):
                ids = stint_ids.Ids("{self.server.url}", "{KEY}", "orders", patience=0.05)
                with unittest.mock.patch(function, side_effect=RuntimeError("no thread")):
                    for _ in range(200):
                        try:
                            ids.next()
                        except stint_ids.Unavailable as error:
                            if "no thread" in str(error):
                                break
                    assert "no thread" in ids.status().failure
                ids._patience = 30
                ids.next()
                assert ids.status().failure is None"""
        self.run_python(sys.executable, "-c", script)

    @unittest.skipIf(sys.version_info < (3, 14), "it needs concurrent.interpreters")
    def test_it_works_in_a_subinterpreter_which_can_end_during_an_outage(self):
        def answer(count):
            return self.server.issue(count) if self.server.next == 1 else (503, "", ("Retry-After", "3600"))

        self.server.answer = answer
        inner = f"""if True:
            import stint_ids
            ids = stint_ids.Ids("http://localhost:{self.server.server_port}", "{KEY}", "orders")
            assert [ids.next() for _ in range(60)] == list(range(1, 61))
            while not ids.status().failure:
                pass"""
        script = f"""if True:
            from concurrent import interpreters
            interpreter = interpreters.create()
            interpreter.exec({inner!r})
            interpreter.close()"""
        self.run_python(sys.executable, "-c", script)
