"""The Python client with an exception before each instruction of a call, as from a signal handler.

rules.py runs this file.
"""
import contextlib
import itertools
import sys
import threading
import unittest

from servers import KEY, Server
from stint_ids import Ids


class TimeLimit(Exception):
    pass


def interrupted(call, instruction):
    """Makes the call, and returns whether it got as far as this instruction."""
    counter = itertools.count()

    def trace(frame, event, _):
        frame.f_trace_opcodes = frame.f_code.co_name != "__init__"  # Nobody else has the new object yet.
        if event == "opcode" and next(counter) == instruction:
            raise TimeLimit
        return trace if frame.f_globals["__name__"] in ("stint_ids", "threading") else None

    with contextlib.suppress(TimeLimit):
        sys.settrace(trace)
        call()
    sys.settrace(None)
    return next(counter) > instruction


class Interruptions(unittest.TestCase):
    reserve = 0

    def setUp(self):
        tens = itertools.count(10, 10)  # Each is a range of its own, like a scrambled ID.

        def answer(count):
            return 200, {"ranges": [{"start": it, "end": it + 1} for it in itertools.islice(tens, count)]}

        self.server = Server(answer=answer)

    def check(self, earlier_calls, instruction):
        ids = Ids(self.server.url, KEY, "orders", reserve=self.reserve)
        drawn = [ids.next() for _ in range(earlier_calls)]
        was_interrupted = interrupted(lambda: drawn.append(ids.next()), instruction)
        later = []
        other = threading.Thread(target=lambda: later.extend(ids.next() for _ in range(earlier_calls + 4)), daemon=True)
        other.start()
        other.join(30)
        self.assertEqual(len(later), earlier_calls + 4, f"stuck after instruction {instruction}")
        self.assertEqual(drawn + later, sorted({it for it in drawn + later if it % 10 == 0}))
        ids.close()
        return was_interrupted

    def check_each_instruction(self, earlier_calls):
        self.assertGreater(next(it for it in itertools.count() if not self.check(earlier_calls, it)), 100)

    def test_a_call_that_waits(self):
        self.check_each_instruction(earlier_calls=0)

    def test_a_call_that_starts_a_refill(self):
        self.check_each_instruction(earlier_calls=49)

    def test_a_call_that_sets_ids_aside_for_calls_without_the_lock(self):
        def answer(count):
            start, self.server.next = self.server.next, self.server.next + 10 * count
            return 200, {"ranges": [{"start": start, "end": self.server.next, "step": 10}]}

        self.server = Server(first=10, answer=answer)
        self.reserve = 60  # The second request is then for 1,000 IDs.
        self.check_each_instruction(earlier_calls=100)

    def test_ids_that_are_set_aside_count_as_left_and_end_with_the_client(self):
        ids = Ids(Server().url, KEY, "orders")
        self.assertEqual([ids.next() for _ in range(201)], list(range(1, 202)))
        self.assertTrue(ids._reserved().ready)
        self.assertEqual(ids.status().left, 899)
        ids.close()
        self.assertRaises(RuntimeError, ids.next)


if __name__ == "__main__":
    unittest.main()
