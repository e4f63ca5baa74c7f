"""The rules of rules.py for names that are slow or have dead addresses. The program gets its own /etc/hosts."""
from __future__ import annotations

import contextlib
import os
import pathlib
import socket
import subprocess
import tempfile
import types
from collections.abc import Iterator

from servers import problem

ISOLATED = ["unshare", "--map-root-user", "--mount"]
DEAD = [f"127.0.0.{number}" for number in range(2, 14)]


class Names:
    @contextlib.contextmanager
    def program_with_hosts(self, addresses: list[str] | None, **variables: str) -> Iterator[None]:
        """Without addresses, the file is a pipe that nobody writes to, so each lookup hangs."""
        if subprocess.run(["sh", "-c", " ".join([*ISOLATED, "true"])], capture_output=True, check=False).returncode:
            self.skipTest("it needs a mount namespace")
        hosts = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "hosts")
        if addresses is None:
            os.mkfifo(hosts)
        else:
            hosts.write_text("".join(f"{address} ids.test\n" for address in addresses))
        mount = ["sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(hosts)]
        with self.another_program(launcher=[*ISOLATED, *mount], **variables):
            try:
                yield
            finally:
                self.program.kill()  # A lookup that hangs can keep it from ending.

    def assert_other_server_is_reached(self) -> None:
        """The server that works refuses its first request, so the name is tried whichever the client asks first."""
        self.server.answer = lambda count: (
            self.server.issue(count) if len(self.server.times) > 1 else problem(503, "unavailable")(count)
        )
        named = types.SimpleNamespace(url=f"http://ids.test:{self.server.server_port}")
        self.open(named, self.server, timeout=0.7, patience=7)
        self.assertEqual(self.ask("runs 1"), "1-1")

    def test_the_timeout_covers_the_lookup_of_a_name(self) -> None:
        with self.program_with_hosts(None):
            self.assert_other_server_is_reached()

    def test_the_dead_addresses_of_a_name_share_one_timeout(self) -> None:
        with self.program_with_hosts(DEAD):
            for address in DEAD:  # Once a listener's queue is full, a further connection gets no answer.
                listener = self.enterContext(socket.create_server((address, self.server.server_port), backlog=0))
                self.enterContext(socket.socket()).connect(listener.getsockname())
            self.assert_other_server_is_reached()
