"""The rules of rules.py for what HTTPS costs, and for connections that are used again."""
from __future__ import annotations

import contextlib
import itertools
import os
import pathlib
import socket
import subprocess
import sys
import tempfile
import urllib.parse

from nginx import balancing_nginx
from servers import KEY, Compact, Periodic, Server, TlsServer, balancer, problem
from tenants import tenants
from witnesses import Witnessed

HERE = pathlib.Path(__file__).resolve().parent


def hang_up(server: Server) -> None:
    for connection in server.connections:
        with contextlib.suppress(OSError):  # It is closed already.
            connection.shutdown(socket.SHUT_RDWR)


class Connections:
    def tls_server(self, name: str = "127.0.0.1", is_intermediate: bool = False) -> TlsServer:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        return TlsServer(pathlib.Path(directory.name, "tls"), name, is_intermediate)

    def open_trusting(self, trusted: TlsServer, server: Server, **options: float) -> None:
        self.assertEqual(self.ask(f"trust {urllib.parse.quote(str(trusted.authority))}"), "ok")
        self.open(server, **options)

    def open_through_tls(self, node: Server) -> TlsServer:
        proxy = self.tls_server()
        proxy.nodes = itertools.repeat(node)
        self.open_trusting(proxy, proxy)
        return proxy

    def test_an_intermediate_authority_can_be_trusted(self) -> None:
        server = self.tls_server(is_intermediate=True)
        self.open_trusting(server, server)
        self.assertEqual(self.ask("runs 1"), "1-1")

    def test_compact_numbers_share_a_tls_connection_and_none_is_lost_when_the_server_closes_it(self) -> None:
        node = Compact()
        self.open_through_tls(node)
        self.assertEqual(self.ask("runs 20"), "1-20")
        self.assertEqual(self.ask(f"each {tenants(10)}").split(), ["1"] * 10)
        self.assertLess(len(node.connections), 10)
        hang_up(node)
        self.assertEqual(self.ask("runs 2"), "21-22")

    def test_an_answer_for_another_namespace_gives_no_ids_and_ends_its_connection(self) -> None:
        for kind, ids in [(Server, {"ranges": [{"start": 7, "end": 9}]}), (Periodic, {"ids": ["7"]})]:
            wrong, right = kind(), kind()
            wrong.answer = lambda _, ids=ids: (200, {"namespace": "orders2", **ids})
            first = right.next
            self.open(balancer(wrong, wrong, right))
            self.assertEqual(self.ask("runs 1"), f"{first}-{first}")
            self.assertLessEqual(len(wrong.times), len(wrong.connections))
            self.open(wrong, patience=0.05)
            self.unavailable_because("for another namespace")
            wrong.answer = lambda _, ids=ids: (200, ids)
            self.assertEqual(self.first_success("runs 1"), "7-7")
            self.ask("close")

    def test_behind_nginx_with_http_2_it_leaves_a_node_that_hangs_or_fails_and_keeps_its_tokens(self) -> None:
        freeze = self.freeze()
        for fault in (lambda *_: freeze(""), lambda *_: problem(503, "unavailable")(1)):
            first, later, authority = Witnessed("first"), Witnessed("later"), self.tls_server().authority
            with (
                balancing_nginx(authority.parent, first, later) as nginx,
                self.another_program(NODE_EXTRA_CA_CERTS=str(authority)),
            ):
                if not isinstance(self, JavaScriptConnections):  # which must also work without `caFile`
                    self.ask(f"trust {urllib.parse.quote(str(authority))}")
                self.open_on_demand(nginx, timeout=3)
                self.each("a")
                first.fault = fault
                self.each("a")
                self.assertRegex(",".join(later.sent[-1]), r"^(first|later)-\d$")


class OwnPool:
    """For languages in which the client can close idle connections. Java's HttpClient can't."""

    def test_behind_one_address_one_failure_ends_all_idle_connections_to_its_node(self) -> None:
        freeze = self.freeze()
        node = Compact(freeze)
        proxy = self.open_through_tls(node)
        self.ask(f"start {tenants(4)}")
        self.wait_for(lambda: len(node.asked) == 4)
        freeze.set()
        self.ask("join")
        node.fault, proxy.nodes = lambda _: problem(401, "unauthorized")(1), itertools.repeat(Compact())
        self.assertEqual(self.ask("each next"), "1")
        self.assertLessEqual(node.asked.count("next"), 1)


class JavaScriptConnections:
    def test_a_script_ends_without_close_while_all_servers_hang(self) -> None:
        freeze = self.freeze()
        servers = [Compact(lambda _: (200, {"ranges": [{"start": 1, "end": 101}]})) for _ in range(3)]
        with self.another_program():
            self.open(*servers, timeout=0.3, patience=0.5)
            self.first_success("runs 1")
            for server in servers:
                server.fault = freeze
            self.ask("runs 60")
            self.ask(f"start {tenants(600)}")
            try:
                self.program.communicate(timeout=10)
            finally:
                self.program.kill()

    def test_without_a_ca_file_compact_numbers_share_connections_until_their_node_fails(self) -> None:
        node, proxy = Compact(), self.tls_server()
        proxy.nodes = itertools.repeat(node)
        with self.another_program(NODE_EXTRA_CA_CERTS=str(proxy.authority)):
            self.open(proxy)
            self.assertEqual(self.ask("runs 20"), "1-20")
            self.assertLess(len(node.connections), 10)
            node.fault, proxy.nodes = lambda _: problem(401, "unauthorized")(1), itertools.repeat(Compact())
            self.assertEqual(self.ask("each next"), "1")


class PythonConnections:
    def run_python(self, *command: str) -> None:
        variables = {**os.environ, "PYTHONPATH": f"{HERE.parent / 'python'}:{HERE}", "PYTHONDONTWRITEBYTECODE": "1"}
        done = subprocess.run(command, env=variables, capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_it_survives_the_forks_and_timeouts_of_gevent(self) -> None:
        self.run_python(sys.executable, str(HERE / "greenlets.py"))

    def test_an_exception_from_a_signal_handler_repeats_no_id_and_keeps_no_lock(self) -> None:
        self.run_python(sys.executable, str(HERE / "interruptions.py"))

    def test_the_timeout_covers_the_lookup_and_all_addresses_of_a_name(self) -> None:
        self.run_python(sys.executable, str(HERE / "lookups.py"))

    def test_lookups_work_under_gevent(self) -> None:
        self.run_python(sys.executable, "-m", "gevent.monkey", str(HERE / "lookups.py"))

    def test_there_can_be_more_clients_than_open_files(self) -> None:
        script = f"""if True:
            import resource, stint_ids
            resource.setrlimit(resource.RLIMIT_NOFILE, (100, 100))
            clients = [stint_ids.Ids("{Compact().url}", "{KEY}", f"t.{{number}}") for number in range(120)]
            assert [ids.next() for ids in clients] == [1] * 120"""
        self.run_python(sys.executable, "-c", script)

    def test_the_authorities_of_the_system_are_loaded_once(self) -> None:
        node, proxy = Compact(), self.tls_server()
        proxy.nodes = itertools.repeat(node)
        with self.another_program(SSL_CERT_FILE=str(proxy.authority)):
            self.open(proxy)
            self.assertEqual(self.ask("each a"), "1")
            proxy.authority.unlink()
            hang_up(node)
            self.assertEqual(self.ask("each a,b"), "2 1")

    def test_a_forked_child_opens_its_own_connection(self) -> None:
        first, later = Compact(), Compact()
        later.issued["orders"] = 100
        self.open(balancer(first, later, later))
        self.assertEqual(self.ask("runs 1"), "1-1")
        _, child = map(int, self.ask("fork 1").split())
        self.assertGreater(child, 100)
        self.assertLessEqual(len(first.asked), 3)  # the parent's: for a range, and for two numbers
