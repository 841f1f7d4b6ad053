"""hosts.py PROGRAM: the Python client under forks, greenlets, several loops and interrupts.
Each program needs a process of its own, and prints nothing.
python_client_test.py provides the cluster."""

import asyncio
import concurrent.futures
import gc
import itertools
import os
import sys
import time
import warnings

import flotilla

ADDRESS = os.environ["FLOTILLA_ROUTER"].replace("127.0.0.1", "localhost")
warnings.filterwarnings("ignore", ".*use of fork", DeprecationWarning)


def in_child(work):
    """The child leaves through all `with` blocks of its parent, and through the interpreter."""
    if not (pid := os.fork()):
        work()
        gc.collect()
        sys.exit()
    assert (status := os.waitpid(pid, 0)[1]) == 0, status


def forks():
    def child():
        db.write(flotilla.add("forks/count", 1))
        assert events.poll(30).key == b"forks/count"
        asyncio.run(flotilla.AsyncClient().get("k"))

    with (flotilla.Client(ADDRESS) as db, db.lock("forks/lock") as lock,
          db.watch("forks/count") as events):
        server = next(iter(db._twin._session._locals.values())).servers[0]
        link = server._link
        for count in 1, 2:
            in_child(child)
            assert events.poll(30).number == count
            db.write(lock.guard)
        assert lock.held and server._link is link and link.is_usable()


def forks_in_a_loop():
    async def main():
        await db.put("loop", "1")
        if not (pid := os.fork()):
            os._exit(asyncio.run(db.get("loop")).number - 1)
        assert os.waitpid(pid, 0)[1] == 0
        assert await db.get("loop")

    db = flotilla.AsyncClient()
    asyncio.run(main())


def loops():
    def count(_):
        return asyncio.run(db.write(flotilla.add("loops", 1))).numbers[0]

    db = flotilla.AsyncClient()
    events = asyncio.run(db.watch("loops").__aenter__())
    files = len(os.listdir("/proc/self/fd"))
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        assert sorted(pool.map(count, range(12))) == list(range(1, 13))
    assert [asyncio.run(events.poll(30)).number for _ in range(12)] == list(range(1, 13))
    assert len(os.listdir("/proc/self/fd")) == files and not db._session._locals
    asyncio.run(db.close())


def dropped_clients():
    def files():
        gc.collect()
        return len(os.listdir("/proc/self/fd"))

    with flotilla.Client() as db:
        db.ping()
        before, deadline = files(), time.monotonic() + 20
        for _ in range(3):
            flotilla.Client().get("k")
        while files() > before:
            assert time.monotonic() < deadline
            db.ping()


def greenlets():
    """In the order of gunicorn's worker: the program is loaded, then forked, then patched."""
    def worker():
        import gevent.monkey
        gevent.monkey.patch_all()
        import gevent

        def turn():
            with db.lock("green/lock"):
                db.transact(lambda txn: txn.add("green/count", 1))

        with db.watch("green/count") as events:
            waiting = gevent.spawn(lambda: [next(events).number for _ in range(8)])
            gevent.joinall([gevent.spawn(turn) for _ in range(8)], raise_error=True)
            assert waiting.get(timeout=30) == list(range(1, 9))
            with gevent.Timeout(0.05, False):
                next(events)
        assert asyncio.run(flotilla.AsyncClient().get("green/count")).number == 8

    db = flotilla.Client(ADDRESS)
    db.delete("green/count")
    in_child(worker)


def interrupt_at(count, work):
    """Interrupts the work at its count-th call or return. Returns the interrupt, or False if
    the work ended before."""
    def trace(frame, event, _):
        frame.f_trace_lines = False
        if event in ("call", "return") and next(seen) == count:
            raise KeyboardInterrupt
        return trace

    seen = itertools.count()
    try:
        sys.settrace(trace)
        work(f"interrupts/{work.__name__}/{count}")
    except KeyboardInterrupt as interrupt:
        return interrupt
    finally:
        sys.settrace(None)
    return next(seen) > count  # a finalizer has swallowed it


def interrupts():
    def lock(key):
        with db.lock(key, ttl=3):
            pass

    def lease(key):
        with db.lease(3) as held:
            db.put(key, "", lease=held.id)

    def watch(key):
        with db.watch(key) as events:
            events.poll(0)

    def transact(key):
        db.transact(lambda txn: txn.get(key, for_update=True))

    def is_clean():
        local = next(iter(db._twin._session._locals.values()))
        return (not list(db.scan("interrupts/")) and not local.tasks
                and not local.transactions[0]._entered
                and len(local.servers[0]._link.connection._open) == 1)  # the pipe

    warnings.filterwarnings("ignore", category=RuntimeWarning)  # of work that never began
    sys.unraisablehook = lambda _: None
    db, kept = flotilla.Client(), []
    db.ping()
    for work in lock, lease, watch, transact:
        found = list(itertools.takewhile(bool, (interrupt_at(n, work) for n in itertools.count())))
        assert len(found) > 20, (work, len(found))
        kept += found if work is lock else []  # a traceback keeps the lock's object alive
    del found
    deadline = time.monotonic() + 20
    while not is_clean():
        assert time.monotonic() < deadline, list(db.scan("interrupts/"))
        gc.collect()
        time.sleep(0.2)


if __name__ == "__main__":
    globals()[sys.argv[1]]()
