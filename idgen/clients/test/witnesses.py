"""The rules of rules.py for the tokens in the header `Stint-Witness`."""
from __future__ import annotations

import pathlib
import pickle
import re
import sys
import tempfile
import threading
import time
import types
import unittest.mock
import urllib.parse
from collections.abc import Callable
from typing import Any

from servers import KEY, Server, problem

CLIENTS = pathlib.Path(__file__).resolve().parents[1]


def witness(*lines: str) -> list[tuple[str, str]]:
    return [("Stint-Witness", line) for line in lines]


class Witnessed(Server):
    """Issues one ID at a time in any namespace. The answer to request number N has the token `NAME-N`."""

    def __init__(self, name: str = "t") -> None:
        super().__init__()
        self.name, self.lock = name, threading.Lock()
        self.sent: list[list[str]] = []  # the tokens of each request, sorted
        self.agents: set[str] = set()
        self.lines: dict[str, list[str]] = {}  # by namespace: the header's lines, in place of the usual token
        # Gets the namespace and the request's tokens, and may wait or return an answer.
        self.fault: Callable[[str, list[str]], tuple[Any, ...] | None] = lambda *_: None

    def respond(self, namespace: str, count: int, form: str) -> tuple[Any, ...]:
        lines = self.current.headers.get_all("Stint-Witness", [])
        assert len(lines) <= 1, lines
        tokens = sorted(lines[0].split(",")) if lines else []
        with self.lock:
            self.sent.append(tokens)
            self.agents.update(self.current.headers.get_all("User-Agent", [""]))
            number = len(self.sent)
        if answer := self.fault(namespace, tokens):
            return answer
        ids = {"ranges": [{"start": number, "end": number + 1}]} if form == "ranges" else {"ids": [str(number)]}
        return 200, {"namespace": namespace, **ids}, *witness(*self.lines.get(namespace, [f"{self.name}-{number}"]))


def strict_proxy(status: int) -> Callable[[str, list[str]], tuple[Any, ...] | None]:
    return lambda _, tokens: (status, "<html>Bad header") if tokens else None


class Witnesses:
    """Most rules use a client that reserves nothing, so that each call is exactly one request."""

    def open_on_demand(self, *servers: Server, **options: Any) -> None:
        self.ask("demand")
        self.open(*servers, **options)

    def each(self, namespaces: str) -> None:
        self.assertRegex(self.ask(f"each {namespaces}"), r"^\d+( \d+)*$")

    def test_it_names_its_language_and_version(self) -> None:
        server = Witnessed()
        self.open_on_demand(server)
        self.each("a")
        version = re.findall(r'^version = "(.*)"', (CLIENTS / "../../Cargo.toml").read_text(), re.MULTILINE)[0]
        self.assertEqual(server.agents, {f"stint-ids-{type(self).__name__.lower()}/{version}"})

    def test_a_refill_sends_the_token_of_the_one_before(self) -> None:
        server = Witnessed()
        self.open(server)
        self.assertEqual(self.ask("runs 3"), "1-3")
        self.assertEqual(server.sent[:3], [[], ["t-1"], ["t-2"]])

    def test_all_namespaces_and_all_clients_with_the_same_servers_share_their_tokens(self) -> None:
        server = Witnessed()
        self.open_on_demand(server)
        self.each("a,b,a")
        self.ask("runs 1")
        self.assertEqual(server.sent, [[], ["t-1"], ["t-2"], ["t-3"]])

    def test_tokens_outlive_their_client_whatever_the_order_and_spelling_of_the_servers(self) -> None:
        server, down = Witnessed(), "http://127.0.0.1:1"
        for urls in [(server.url, down), (down, server.url + "/"), (server.url.upper(), down, down)]:
            self.open_on_demand(*(types.SimpleNamespace(url=url) for url in urls))
            self.each("a")
            self.ask("close")
        self.open_on_demand(server)
        self.each("a")
        self.assertEqual(server.sent, [[], ["t-1"], ["t-2"], []])

    def test_the_tokens_of_old_servers_are_dropped_but_not_while_a_client_uses_them(self) -> None:
        used, unused = Witnessed(), Witnessed()
        with self.another_program():
            for server in (unused, used):
                self.open_on_demand(server)
                self.each("a")
                self.ask("hold" if server is used else "close")
            for number in range(100):
                self.open(types.SimpleNamespace(url=f"http://127.0.0.1:1/{number}"))
                self.ask("close")
                if number % 20 == 19:
                    self.ask("collect")
            for server in (unused, used):
                self.open_on_demand(server)
                self.each("a")
        self.assertEqual((unused.sent, used.sent), ([[], []], [[], ["t-1"]]))

    def test_tokens_work_with_a_private_authority(self) -> None:
        node = Witnessed()
        node.lines["a"] = ["one", "two"]
        self.ask("demand")
        self.open_through_tls(node)
        self.each("a,b")
        self.assertEqual(node.sent, [[], ["one", "two"]])
        self.assertRegex(node.agents.pop(), "^stint-ids-")

    def test_a_slow_answer_removes_no_newer_token(self) -> None:
        server, freeze = Witnessed(), self.freeze()
        server.fault = lambda namespace, _: freeze(namespace) if namespace == "slow" else None
        self.open_on_demand(server)
        self.each("a")
        self.ask("start slow")
        self.wait_for(lambda: len(server.sent) == 2)
        self.each("a")
        freeze.set()
        self.assertEqual(self.ask("join"), "2")
        self.each("a,a")
        self.assertEqual(server.sent, [[], ["t-1"], ["t-1"], ["t-2", "t-3"], ["t-4"]])

    def test_each_server_gets_the_tokens_of_the_other(self) -> None:
        east, west = Witnessed("east"), Witnessed("west")
        works, fails = east.fault, lambda *_: problem(503, "unavailable")(1)
        west.fault = fails
        self.open_on_demand(east, west)
        self.each("a")
        east.fault, west.fault = fails, works
        west.lines["b"] = ["west, east-1"]  # A node returns the token of another group.
        self.each("b")
        self.assertEqual(west.sent[-1], ["east-1"])
        east.fault, west.fault = works, fails
        self.each("c")
        self.assertEqual(east.sent[-1], ["east-1", "west"])

    def test_an_answer_without_a_token_keeps_the_tokens(self) -> None:
        server = Witnessed()
        server.lines["old"] = []
        self.open_on_demand(server)
        self.each("old,a,old,a")
        self.assertEqual(server.sent, [[], [], ["t-2"], ["t-2"]])

    def test_an_answer_without_valid_ids_changes_no_token(self) -> None:
        answers = [problem(status, "reason")(1) for status in (503, 429, 404)]
        answers += [(200, {"ids": ["x"]}), (200, {"namespace": "other", "ids": ["1"]})]
        server = Witnessed()
        self.open_on_demand(server)
        self.each("a")
        server.fault = lambda *_: (*answers.pop(), *witness("wrong")) if answers else None
        self.each("a")
        self.assertEqual(server.sent[1:], [["t-1"]] * 6)

    def test_all_lines_are_read_and_malformed_values_are_ignored(self) -> None:
        malformed = ["", "x" * 121, "x" * 5_000, "a b", "a=", "a.b", "a;b", '"a"', "caf\xe9", "\xb2", "a\xa0", ",,"]
        server = Witnessed()
        server.lines["bad"] = malformed
        server.lines["mixed"] = ["A-z_09 ,\tb,,no!", *malformed, "\xff,c", "x" * 120, "b"]
        self.open_on_demand(server)
        self.each("a,bad,mixed,a")
        self.assertEqual(server.sent, [[], ["t-1"], ["t-1"], ["A-z_09", "b", "c", "x" * 120]])

    def test_only_the_newest_32_tokens_are_kept(self) -> None:
        tokens = [f"{number:0120}" for number in range(41)]
        server = Witnessed()
        server.lines = {"many": [",".join(tokens[:40])], "again": [tokens[8]], "more": [tokens[40]]}
        self.open_on_demand(server)
        self.each("many")
        server.fault = strict_proxy(431)  # The requests that succeed have sent nothing, so they remove nothing.
        self.each("again,more,a")
        self.assertEqual(server.sent[1::2], [tokens[8:40], tokens[8:40], [tokens[8], *tokens[10:]]])

    def test_after_a_400_or_431_only_the_next_attempt_omits_the_tokens(self) -> None:
        for status in (400, 431):
            server = Witnessed()
            answers = [None, (status, ""), (503, ""), (status, "")]
            server.fault = lambda *_, answers=answers: answers.pop(0) if answers else None
            self.open_on_demand(server)
            self.each("a,a,a")
            self.assertEqual(server.sent, [[], ["t-1"], [], ["t-1"], [], ["t-1", "t-5"]])
            self.ask("close")

    def test_a_proxy_that_refuses_the_header_fails_no_call_while_another_server_is_down(self) -> None:
        for status in (400, 431):
            server = Witnessed()
            server.fault = strict_proxy(status)
            self.open(server, Server(answer=problem(503, "unavailable")))
            self.assertRegex(self.ask("runs 20"), r"^[\d -]+$")
            self.assertEqual(server.sent[:3], [[], ["t-1"], []])
            self.ask("close")

    def test_a_proxy_that_refuses_the_header_neither_hides_nor_prolongs_a_refusal(self) -> None:
        for status in (403, 400):
            server, proxy, refusal = Witnessed(), strict_proxy(400), problem(status, "reason")(1)
            self.open_on_demand(server)
            self.each("a")
            server.fault = lambda *request, proxy=proxy, refusal=refusal: proxy(*request) or refusal
            self.assertEqual(self.ask("each a"), f"refused {status} reason")
            self.assertEqual(server.sent[1:], [["t-1"], []] * 16)
            server.fault = proxy
            time.sleep(1.1)  # A refusal is repeated for a second. After that, a single one would confirm it.
            self.each("a")
            self.ask("close")


class PythonWitnesses:
    def test_a_fork_keeps_the_tokens(self) -> None:
        server = Witnessed()
        self.open_on_demand(server)
        self.ask("runs 1")
        self.ask("fork 1")
        self.assertEqual(server.sent, [[], ["t-1"], ["t-1"]])

    def test_the_tokens_of_a_pickle_join_those_of_its_process_as_the_oldest(self) -> None:
        server = Witnessed()
        own, pickled = [f"own-{number:02}" for number in range(31)], ["pickled-1", "pickled-2"]
        server.lines = {"own": own, "pickled": pickled}
        file = urllib.parse.quote(self.enterContext(tempfile.NamedTemporaryFile()).name)
        with self.another_program():
            self.open_on_demand(server)
            self.each("pickled")
            self.assertEqual(self.ask(f"dump {file}"), "ok")
        self.open_on_demand(server)
        self.each("own")
        self.assertEqual(self.ask(f"load {file}"), "ok")
        self.each("a")
        self.assertEqual(server.sent[-1], [*own, "pickled-2"])

    def test_a_pickle_of_a_release_without_tokens_loads(self) -> None:
        sys.path.insert(0, str(CLIENTS / "python"))
        self.addCleanup(sys.path.pop, 0)
        from stint_ids import Client, Ids

        server = Witnessed()
        ids, client = Ids(server.url, KEY, "orders", on_demand=True), Client(server.url, KEY, on_demand=True)
        older = lambda ids: {name: value for name, value in vars(ids).items() if name != "_witness"}
        with tempfile.NamedTemporaryFile() as file, unittest.mock.patch.object(Ids, "__getstate__", older):
            pickle.dump((ids, client), file)
            file.flush()
            self.assertEqual(self.ask(f"load {urllib.parse.quote(file.name)}"), "ok")
        self.ask("runs 2")
        self.each("a,b")
        self.assertEqual(server.sent, [[], ["t-1"], ["t-2"], ["t-3"]])
