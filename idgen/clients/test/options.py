"""The rules of rules.py for the addresses and options that a client refuses or accepts when it is created."""
from __future__ import annotations

import json
import time
import urllib.parse

from servers import KEY, Compact, Server, problem


class Options:
    def try_open(self, servers: str = "", reserve: object = 60, timeout: object = 30, patience: object = 30) -> str:
        return self.ask(f"open {servers or self.server.url} {KEY} orders {reserve} {timeout} {patience}")

    def assert_refused(self, reason: str, **options: object) -> None:
        answer = self.try_open(**options)
        self.assertRegex(answer, f"(?i)^invalid .*{reason}")
        self.assertNotIn(KEY, answer)

    def test_an_address_without_a_scheme_is_refused_and_not_quoted(self) -> None:
        port = self.server.server_port
        for address in (f"localhost:{port}", f"127.0.0.1:{port}", f"ftp://127.0.0.1:{port}", "http://", KEY):
            self.assert_refused("server number 2 must be a URL", servers=f"{self.server.url},{address}")

    def test_an_address_with_a_password_or_a_query_is_refused_and_not_quoted(self) -> None:
        host = f"127.0.0.1:{self.server.server_port}"
        for address in (f"user:{KEY}@{host}", f"user:a/{KEY}@{host}", f"user:{KEY}", f"{host}?token={KEY}", f"[{KEY}"):
            self.assert_refused("server number 1 must be a URL", servers=f"http://{address}")
            self.assertNotIn(KEY, self.ask("why"))

    def test_two_addresses_in_one_string_and_an_impossible_port_are_refused(self) -> None:
        url = self.server.url
        pairs = [f"{url}{end}{separator}{url}" for end in ("", "/") for separator in ("%2C", "%20", ";")]
        for address in (*pairs, "http://node-1%2Cnode-2", "http://127.0.0.1:80800"):
            self.assert_refused("server number 1 must be a URL", servers=address)

    def test_negative_times_are_refused(self) -> None:
        self.assert_refused("reserve", reserve=-1)
        self.assert_refused("timeout", timeout=-1)
        self.assert_refused("patience", patience=-0.5)

    def test_a_missing_namespace_is_refused(self) -> None:
        answer = self.ask(f"open {self.server.url} {KEY} - 60 30 30")
        self.assertRegex(self.ask("runs 1") if isinstance(self, GoOptions) else answer, "(?i)^invalid .*namespace")

    def test_a_missing_key_fails_each_call_without_a_request_but_not_the_creation(self) -> None:
        for key in ("-", "\n"):
            self.open(key=key)
            for command in ("runs 1", "each orders"):
                self.assertEqual(self.ask(command), "refused 401 unauthorized")
                self.assertIn("the API key is missing", self.ask("why"))
            self.assertIn("the API key is missing", self.ask("status"))
        self.assertEqual(self.server.connections, [])

    def test_a_timeout_of_0_is_refused(self) -> None:
        self.assert_refused("timeout is 0", timeout=0)

    def test_calls_without_patience_succeed_once_ids_have_arrived(self) -> None:
        self.open(patience=0)
        self.assertEqual(self.first_success("runs 1"), "1-1")

    def test_fractions_a_reserve_of_0_and_endless_times_work(self) -> None:
        for times in [(0, 25.00025, 30.00025), ("Infinity",) * 3]:
            server = Server()
            server.answer = lambda count, server=server: time.sleep(0.05) or server.issue(count)
            self.assertEqual(self.try_open(server.url, *times), "ok")
            self.assertEqual(sorted(self.draw(8)), list(range(1, 9)))
            self.assertEqual(server.counts, [100])
            self.ask("close")


class DynamicOptions:
    """For languages in which no compiler checks the names and types of options."""

    on_demand, misspelled, ca_file = "onDemand", "on_demand", "caFile"

    def test_nan_is_refused(self) -> None:
        for name in ("reserve", "timeout", "patience"):
            self.assert_refused(name, **{name: "NaN"})

    def test_unknown_options_and_wrong_types_are_refused(self) -> None:
        self.open()
        times = [("timeout", "3"), ("timeout", True), ("reserve", "60"), ("patience", None), ("patience", [1])]
        for kind in ("Ids", "Client"):
            for name, value in [*times, (self.misspelled, True), (self.on_demand, "false")]:
                self.assertRegex(self.create(kind, {name: value}), f"^invalid .*{name}")
            for options in (True, {self.ca_file: 99}):
                self.assertRegex(self.create(kind, options), "^invalid ")
            self.assertEqual(self.create(kind, {self.on_demand: True, "timeout": 2500.25}), "ok")

    def create(self, kind: str, options: object) -> str:
        return self.ask(f"create {kind} {urllib.parse.quote(json.dumps(options))}")


class PythonOptions(DynamicOptions):
    on_demand, misspelled, ca_file = "on_demand", "onDemand", "ca_file"

    def test_the_timeout_may_be_none(self) -> None:
        self.assertEqual(self.try_open(Compact().url, timeout=None), "ok")
        self.assertEqual(self.ask("runs 2"), "1-2")


class EmptyAddresses:
    """For languages in which a service can start with an empty address, which comes from an unset variable."""

    def test_an_empty_address_is_accepted_and_does_not_hide_a_refusal(self) -> None:
        self.assertEqual(self.try_open("%20", patience=0.05), "ok")
        self.assertEqual(self.ask("runs 1"), "unavailable")
        self.ask("close")
        self.server.answer = problem(401, "unauthorized")
        self.assertEqual(self.try_open(f",{self.server.url}", patience=10), "ok")
        self.assertEqual(self.ask("runs 1"), "refused 401 unauthorized")


class JavaOptions:
    def test_a_host_with_an_underscore_is_refused(self) -> None:
        self.assert_refused("host has no `_`", servers="http://stint_node:8080")


class GoOptions:
    """`New` returns no error, so the calls fail instead."""

    def assert_refused(self, reason: str, **options: object) -> None:
        self.assertEqual(self.try_open(**options, patience=2), "ok")
        for command in ("runs 1", "each orders", "check"):
            self.assertRegex(self.ask(command), f"(?i)^invalid .*{reason}")
        self.assertRegex(self.ask("status"), f"(?i){reason}")
        self.assertNotIn(KEY, self.ask("status"))
        self.assertEqual(self.server.times, [])

    def test_negative_times_are_refused(self) -> None:
        self.assert_refused("reserve", reserve=-1)
        self.assert_refused("timeout", timeout=-1)

    def test_a_timeout_of_0_is_the_default(self) -> None:
        self.open(timeout=0)
        self.draw(4)

    test_a_timeout_of_0_is_refused = None
    test_calls_without_patience_succeed_once_ids_have_arrived = None  # A call whose context has ended does nothing.
