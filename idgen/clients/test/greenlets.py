"""The Python client under gevent, where refills and waiting calls survive a fork. rules.py runs this file."""
from __future__ import annotations

from gevent import monkey

monkey.patch_all()

import contextlib
import os
import pathlib
import subprocess
import sys
import unittest

import gevent
from servers import KEY
from stint_ids import Client

# A server in this process would be forked too. This one prints each request, and answers when it has read a line.
SERVER = """
import servers
counter = servers.Server()
def answer(namespace):
    print(namespace, flush=True)
    input()
    return 200, {"ranges": counter.issue(100)[1]["ranges"]}
server = servers.Compact(answer)
print(server.url, flush=True)
servers.time.sleep(120)
"""


class Greenlets(unittest.TestCase):
    def setUp(self):
        here, pipe = pathlib.Path(__file__).parent, subprocess.PIPE
        command = [sys.executable, "-c", SERVER]
        self.server = self.enterContext(subprocess.Popen(command, cwd=here, stdin=pipe, stdout=pipe, text=True))
        self.addCleanup(self.server.kill)
        self.client = Client(self.server.stdout.readline().strip(), KEY, timeout=5, patience=20)
        self.addCleanup(self.client.close)

    def allow_answers(self, count):
        print("\n" * count, end="", file=self.server.stdin, flush=True)

    def draw(self, count, namespace="orders"):
        return [self.client.next(namespace) for _ in range(count)]

    def in_child(self, work):
        """Returns the number that `work` returns in a forked child. Meanwhile, no greenlet of the parent runs."""
        reader, writer = os.pipe()
        if (child := os.fork()) == 0:
            try:
                os.write(writer, str(work()).encode())
            finally:
                os._exit(0)
        open(writer).close()  # gevent postpones `os.close`.
        with open(reader) as pipe:
            result = int(pipe.read())
        os.waitpid(child, 0)
        return result

    def linger(self):
        self.allow_answers(1)
        gevent.sleep(0.3)  # Nothing must happen, and a longer sleep changes nothing.
        return 0

    def test_a_child_does_not_send_the_refill_of_its_parent(self):
        self.allow_answers(9)
        drawn = self.draw(50)
        self.in_child(self.linger)
        self.assertEqual(drawn + self.draw(60), list(range(1, 111)))
        self.assertGreater(self.draw(1, "users"), [200])

    def test_a_child_does_not_read_the_answer_for_its_parent(self):
        self.allow_answers(1)
        drawn = self.draw(50)
        self.assertEqual([self.server.stdout.readline() for _ in range(2)], ["orders\n"] * 2)
        self.in_child(self.linger)
        self.allow_answers(9)
        self.assertEqual(drawn + self.draw(60), list(range(1, 111)))

    def test_a_call_that_waits_during_a_fork_gets_another_id_in_each_process(self):
        first = gevent.spawn(lambda: self.draw(1) and self.in_child(second.get))
        second = gevent.spawn(self.client.next, "orders")
        self.server.stdout.readline()
        self.allow_answers(9)
        self.assertEqual((first.get(), second.get()), (101, 2))

    def test_a_timeout_stays_a_timeout_while_another_call_starts_a_refill(self):
        def interrupt_and_refill():
            self.draw(1)
            second.kill(gevent.Timeout, block=False)
            return self.draw(200)

        def wait():
            with contextlib.suppress(gevent.Timeout):
                self.draw(1)

        first, second = gevent.spawn(interrupt_and_refill), gevent.spawn(wait)
        self.server.stdout.readline()
        self.allow_answers(9)
        self.assertEqual((len(set(first.get())), second.get()), (200, None))


if __name__ == "__main__":
    unittest.main()
