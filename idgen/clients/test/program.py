"""The test program of the Python client. The other languages have the same program.

It reads commands from stdin and answers each with a line:

    open SERVERS KEY NAMESPACE RESERVE TIMEOUT PATIENCE    ok (SERVERS are separated by commas, times are seconds)
    create Ids|Client JSON                                 ok if it accepts these options (Python, JavaScript)
    check                                                  ok if `NewOnDemand` accepts the options of `open` (only Go)
    wrap                                                   ok; wraps the default transport, as tracing does (only Go)
    next COUNT                                             new IDs, drawn by 4 threads
    runs COUNT                                             new IDs, drawn one by one, written as FIRST-LAST
    each NAMESPACES                                        a new ID of each, from one client for all namespaces
    start NAMESPACES                                       ok; like `each`, but all at once and in the background
    abandon NAMESPACE COUNT                                ok, after so many calls of the client for all namespaces have
                                                           begun to wait, and were then ended by their caller
    join                                                   the result of each started call: an ID, or `failed`
    burst COUNT                                            the results of so many calls at once, async where possible
    sleeps COUNT                                           how often so many calls at once have begun to wait
    async NAMESPACES [nested]                              ok; like `start` with `nextAsync`, but a failure shows its
                                                           class. With `nested`, a callback calls `next` (only Java)
    chain COUNT                                            the sums of neighbours among so many futures, each from a
                                                           callback that waits for the later one (only Java)
    overtake COUNT                                         the results of so many futures, which are ended after their
                                                           IDs have arrived (only Java)
    pinned COUNT                                           the IDs of so many pinned virtual threads (only Java)
    cancel                                                 whether it cancelled the oldest of these calls (only Java)
    repeat id|uuid COUNT                                   ok, after making that many IDs or random UUIDs (to time them)
    threads id|each|atomic THREADS COUNT                   ok, after each thread has taken COUNT IDs from the client,
                                                           from that for all namespaces, or from a bare counter
    race THREADS COUNT                                     each thread's IDs, up to COUNT or an error, with `|` between
                                                           the threads (only Java)
    status [NAMESPACE]                                     the IDs that are left, and the last failure if there is one
    text PREFIX [NAMESPACE]                                a new ID as text; with NAMESPACE, from the client for all
    hold                                                   ok; keeps the clients, also after the next `open`
    collect                                                ok, after a garbage collection
    own NAMESPACE                                          a new ID, from that namespace's own `Ids` (only Python)
    close                                                  ok
    tasks                                                  the number of threads, or in Go, of goroutines
    why                                                    the last error and the client, as a log would show them
    pickle                                                 `same` if the last error survives serializing (Python, Java)
    pins                                                   whether a waiting call holds its thread (not Python, Go)
    aborted bare|wrapped                                   the result of a call with an aborted signal (only JavaScript)
    yields                                                 whether failing calls yield first (only JavaScript)
    exhaust NAMESPACES                                     ok; the next refill of each runs out of memory (Python, Java)
    break                                                  how many threads of HTTP clients it has ended (only Java)
    locale NAME                                            ok (only Java)
    copies COUNT                                           new IDs from each of some copies of both clients (only Python)
    dump FILE                                              ok; pickles both clients (only Python)
    load FILE                                              ok; replaces both clients by a pickled pair (only Python)
    fork COUNT                                             new IDs, drawn by this process and a child (Python), or the
                                                           child's answer to `next` (Rust)
    trust FILE                                             ok; the next client trusts this authority
    demand                                                 ok; the next client has the option `on_demand`
    drop                                                   ok; drops the client without closing it (only Rust)

SERVERS, KEY and JSON are percent-encoded. A KEY or NAMESPACE of `-` is missing, like an unset variable. If there is no
ID, the answer is `refused STATUS TYPE`, `unavailable`, `closed` or `forked`. For a wrong option, it is
`invalid MESSAGE`.
"""
import asyncio
import concurrent.futures
import copy
import functools
import gc
import itertools
import json
import os
import pickle
import sys
import threading
import traceback
import unittest.mock
import urllib.parse
import uuid

import stint_ids


def draw(count):
    return [ids.next() for _ in range(count)]


async def draw_async(count):
    return [await ids.next_async() for _ in range(count)]


def draw_in_threads(count):
    """Two threads use the blocking call and two the async one, so that each rule is tested with both."""
    ways = [draw, lambda share: asyncio.run(draw_async(share))] * 2
    parts = [threads.submit(way, count // 4) for way in ways]
    concurrent.futures.wait(parts)  # After an error, no call may go on into the next command.
    return [number for part in parts for number in part.result()]


async def burst(count):
    results = await asyncio.gather(*(ids.next_async() for _ in range(count)), return_exceptions=True)
    return ["failed" if isinstance(result, Exception) else result for result in results]


async def abandon(namespace, count):
    calls = [asyncio.wait_for(client.next_async(namespace), 0.05) for _ in range(count)]
    results = await asyncio.gather(*calls, return_exceptions=True)
    return ["ok"] if all(isinstance(result, TimeoutError) for result in results) else results


def sleeps(count):
    original, waits = stint_ids._Call.time_left, itertools.count()

    def time_left(call):
        next(waits)
        return original(call)

    with unittest.mock.patch.object(stint_ids._Call, "time_left", time_left):
        asyncio.run(burst(count))
    return next(waits)


def repeat_in_threads(make, number, count):
    def repeat():
        for _ in range(count):
            make()

    for part in [background.submit(repeat) for _ in range(number)]:
        part.result()


def runs(count):
    last = ids.next()
    text = str(last)
    for _ in range(count - 1):
        previous, last = last, ids.next()
        if last != previous + 1:
            text += f"-{previous} {last}"
    return [f"{text}-{last}"]


def fork(count):
    reader, writer = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            os.write(writer, " ".join(map(str, draw(count))).encode())
        finally:
            os._exit(0)
    os.close(writer)
    drawn = draw(count)
    with os.fdopen(reader) as pipe:
        drawn += map(int, pipe.read().split())
    os.waitpid(child, 0)
    return drawn


def pickled(error):
    try:
        loaded = pickle.loads(pickle.dumps(error))
    except TypeError as failure:
        return repr(failure)
    return "same" if (repr(loaded), vars(loaded)) == (repr(error), vars(error)) else repr(loaded)


def draw_from_copies(count):
    drawn = []
    for make_copy in (copy.deepcopy, lambda original: pickle.loads(pickle.dumps(original))):
        own_ids, own_client = make_copy((ids, client))
        drawn += [number for _ in range(count) for number in (own_ids.next(), own_client.next(namespace))]
    return drawn


def fail_next_refill(namespace):
    reserved = client._ids(namespace)._reserved()

    def release_slot():
        del reserved.release_slot
        raise MemoryError

    def post(*arguments):
        del reserved.post
        reserved.release_slot = release_slot
        return reserved.post(*arguments)

    reserved.post = post
    threading.excepthook = lambda _: None


last_error, authority, on_demand, started = None, None, False, []
held, by_namespace = [], {}
counter = itertools.count()
background = concurrent.futures.ThreadPoolExecutor(1_000)
threads = concurrent.futures.ThreadPoolExecutor(4)
for line in sys.stdin:
    command, *arguments = line.split()
    answer = ["ok"]
    try:
        if command == "open":
            servers, key, namespace, *times = arguments
            servers = [urllib.parse.unquote(server) for server in servers.split(",")]
            key, namespace = (None if text == "-" else urllib.parse.unquote(text) for text in (key, namespace))
            reserve, timeout, patience = (None if time == "None" else float(time) for time in times)
            options = {"reserve": reserve, "timeout": timeout, "patience": patience, "ca_file": authority}
            options["on_demand"] = on_demand
            ids = stint_ids.Ids(servers, key, namespace, **options)
            client = stint_ids.Client(servers, key, **options)
            authority, on_demand = None, False
        elif command == "create":
            names = ["orders"] if arguments[0] == "Ids" else []
            options = json.loads(urllib.parse.unquote(arguments[1]))
            getattr(stint_ids, arguments[0])("http://127.0.0.1:1", "key", *names, **options)
        elif command == "demand":
            on_demand = True
        elif command == "trust":
            authority = urllib.parse.unquote(arguments[0])
        elif command == "start":
            started += [background.submit(client.next, name) for name in arguments[0].split(",")]
        elif command == "exhaust":
            for name in arguments[0].split(","):
                fail_next_refill(name)
        elif command == "abandon":
            answer = asyncio.run(abandon(arguments[0], int(arguments[1])))
        elif command == "join":
            answer = ["failed" if call.exception() else call.result() for call in started]
            started.clear()
        elif command == "each":
            answer = [client.next(namespace) for namespace in arguments[0].split(",")]
        elif command == "next":
            answer = draw_in_threads(int(arguments[0]))
        elif command == "burst":
            answer = asyncio.run(burst(int(arguments[0])))
        elif command == "sleeps":
            answer = [sleeps(int(arguments[0]))]
        elif command == "runs":
            answer = runs(int(arguments[0]))
        elif command == "repeat":
            make = ids.next if arguments[0] == "id" else uuid.uuid4
            for _ in range(int(arguments[1])):
                make()
        elif command == "threads":
            ways = {"id": ids.next, "each": functools.partial(client.next, namespace), "atomic": counter.__next__}
            repeat_in_threads(ways[arguments[0]], int(arguments[1]), int(arguments[2]))
        elif command == "status":
            left, failure = client.status(arguments[0]) if arguments else ids.status()
            answer = [left, *(failure or "").split()]
        elif command == "text":
            answer = [client.text(arguments[1], arguments[0]) if arguments[1:] else ids.text(arguments[0])]
        elif command == "fork":
            answer = fork(int(arguments[0]))
        elif command == "copies":
            answer = draw_from_copies(int(arguments[0]))
        elif command == "hold":
            held.append((ids, client))
        elif command == "collect":
            gc.collect()
        elif command == "own":
            if arguments[0] not in by_namespace:
                by_namespace[arguments[0]] = stint_ids.Ids(servers, key, arguments[0], **options)
            answer = [by_namespace[arguments[0]].next()]
        elif command == "dump":
            with open(urllib.parse.unquote(arguments[0]), "wb") as file:
                pickle.dump((ids, client), file)
        elif command == "load":
            with open(urllib.parse.unquote(arguments[0]), "rb") as file:
                ids, client = pickle.load(file)
        elif command == "tasks":
            answer = [threading.active_count()]
        elif command == "why":
            trace = traceback.format_exception(type(last_error), last_error, None)
            answer = f"{''.join(trace)} {last_error!r} {vars(last_error)} {ids!r} {client!r}".split()
        elif command == "pickle":
            answer = [pickled(last_error)]
        elif command == "close":
            with ids, client:
                pass
    except stint_ids.Refused as error:
        answer, last_error = ["refused", error.status, error.type], error
    except stint_ids.Unavailable as error:
        answer, last_error = ["unavailable"], error
    except RuntimeError:
        answer = ["closed"]
    except (TypeError, ValueError) as error:
        answer, last_error = ["invalid", error], error
    print(*answer, flush=True)
