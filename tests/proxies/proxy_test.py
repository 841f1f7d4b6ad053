#!/usr/bin/python3
"""The clients behind real proxies; see ./dev proxy-test --help. Scenarios run side by side."""

import concurrent.futures
import contextlib
import itertools
import pathlib
import shutil
import sys
import time
import traceback

import books
import cluster
import flotilla
from drivers import DRIVERS, Driver, each
from go_payer import GoPayer
from http2_proxy import Http2Proxy
from payers import Payers
from real_proxies import KINDS, Proxy, block, with_probes
from wallet import Wallet
from writers import wait_working, writing

RECOVERY_S = 25
LEASE_S = 12  # of a writer
IDLE_S = 25  # longer than any client bears silence
VALUE = "v" * (1 << 20)
SPARE = {"db2:7000 port 7080": "db2:7000 port 7080 backup"}
INSTALLED = [kind for kind in KINDS if shutil.which(kind)]


def say(text):
    sys.stdout.write(f"{text}\n")
    sys.stdout.flush()


@contextlib.contextmanager
def started(nodes=1, secure=False):
    """Yields a cluster, and its router and first node, which both serve clients."""
    c = cluster.Cluster(nodes=nodes, split_keys="", secure=secure, loops=1)
    servers = with_probes(c.router), with_probes(c.nodes[0])
    with c:
        yield c, servers


def expect_counted_once(db, writer):
    """Of a writer that has ended. Its last write may still be under way."""
    count = db.get(f"{writer.name}-count")
    written = {row.key.decode().partition("/")[2] for row in db.scan(f"{writer.name}/")
               if row.version <= count.version}
    assert count.number == len(written - {"elsewhere"}), writer.name
    for _, word, number, _ in writer.lines:
        assert word in ("Unknown", "event") or (number in written) == (word == "done"), (
            writer.name, word, number)


def no_route():
    """Traefik answers 404 after a restart. Watches, leases and calls outlast that."""
    with (started() as (c, servers), Proxy("traefik", c.directory, servers) as proxy,
          flotilla.Client(c.router_address) as db):
        with writing(proxy.address) as writers:
            proxy.write(proxy.settings.replace("PathPrefix(`/`)", "Path(`/elsewhere`)"))
            proxy.restart()
            time.sleep(2)
            proxy.write(proxy.settings)
            wait_working(writers, time.monotonic() + LEASE_S)
            for writer in writers:
                assert not writer.errors(), (writer.name, writer.errors())
                assert writer.name == "C" or db.get(f"{writer.name}-lease"), writer.name
        for writer in writers:
            expect_counted_once(db, writer)


def frozen():
    """The server of all clients freezes, while HAProxy goes on answering their pings."""
    with (started() as (c, servers), Proxy("haproxy", c.directory, servers, SPARE) as proxy,
          flotilla.Client(f"127.0.0.1:{c.nodes[0].port}") as db):
        with writing(proxy.address) as writers:
            c.router.pause()
            since = time.monotonic()
            for writer in writers:
                db.put(f"{writer.name}/elsewhere", "x")
            wait_working(writers, since, ignored_s=1)
        for writer in writers:
            seconds = writer.recoveries_s(since, ignored_s=1)
            say(f"frozen: {writer.name} works again after {seconds}")
            assert max(seconds.values()) <= RECOVERY_S, writer.name
            expect_counted_once(db, writer)


def in_line():
    """The same, while transactions wait for a lock."""
    def hold(txn):
        txn.get("count", for_update=True)
        for waiter in waiters:
            waiter.send("increment count")
        cluster.wait_until("all wait", lambda: len(c.admin("contention")["waits"]) == len(waiters))
        c.router.pause()
        return time.monotonic()

    def recovers(waiter):
        answer, seconds = waiter.read(), time.monotonic() - since
        say(f"in_line: {waiter.language} says {answer!r} after {seconds:.1f} s")
        assert answer.startswith("ok") and seconds <= RECOVERY_S, waiter.language

    with contextlib.ExitStack() as stack:
        c, servers = stack.enter_context(started())
        proxy = stack.enter_context(Proxy("haproxy", c.directory, servers, SPARE))
        db = stack.enter_context(flotilla.Client(f"127.0.0.1:{c.nodes[0].port}"))
        waiters = [stack.enter_context(Driver(language, proxy.address, 60000))
                   for language in DRIVERS]
        db.put("count", "0")
        since = db.transact(hold, timeout=60).value
        each(recovers, waiters)
        assert db.get("count").number == len(waiters)


def streams():
    """A connection has one stream, which a watch or a pipe takes for good."""
    one = {"defaults": "global\n  tune.h2.max-concurrent-streams 1\ndefaults"}
    with (started() as (c, servers), Proxy("haproxy", c.directory, servers, one) as proxy,
          writing(proxy.address) as writers):
        since = time.monotonic()
        wait_working(writers, since + LEASE_S / 2)
        for writer in writers:
            times = [line.at for line in writer.lines if line.word == "done"]
            gap_s = max(later - earlier for earlier, later in itertools.pairwise(times))
            say(f"streams: {writer.name} waits {gap_s:.1f} s at most")
            assert gap_s < 3 and not writer.errors(), (writer.name, writer.errors())


def large_value():
    """The page's settings let the largest value pass. Without them, the error names the page."""
    def passes(language):
        with Driver(language, proxy.address) as driver:
            for _ in range(2):
                driver.expect(f"put {proxy.kind}/{language} {VALUE}")
            driver.expect(f"get {proxy.kind}/{language}")
        assert db.get(f"{proxy.kind}/{language}").value == VALUE.encode()

    def is_explained(language):
        with Driver(language, proxy.address, 2000) as driver:
            driver.expect("put small x")
            cluster.wait_until(f"{language} points to the page", lambda: (
                "docs/proxies.md" in driver.expect(f"put cut {VALUE}", "unknown")), 10)

    with started() as (c, servers), flotilla.Client(c.router_address) as db:
        for kind in INSTALLED:
            with Proxy(kind, c.directory, servers) as proxy:
                each(passes, DRIVERS)
        with Proxy("nginx", c.directory, servers, {"client_max_body_size 0;": ""}) as proxy:
            each(is_explained, DRIVERS)


def patience():
    """An idle watch and a wait for a lock keep their streams, also through a short stall."""
    def hold(txn):
        txn.get("count", for_update=True)
        for waiter in waiters:
            waiter.send("increment count")
        blocked.send("reserve count 999 -")  # its pipe has nothing to tell
        cluster.wait_until("all watch", lambda: proxy.calls["Watch"] == len(watchers))
        time.sleep(IDLE_S)
        c.router.pause()
        time.sleep(1.5)
        c.router.resume()
        time.sleep(1)
        assert all(waiter.lines.empty() for waiter in waiters), "a stall has ended this lock"
        return proxy.calls.copy()  # before C gets the lock, which it renews by another pipe

    with contextlib.ExitStack() as stack:
        c, _ = stack.enter_context(started())
        proxy = stack.enter_context(Http2Proxy(c.router_address))
        db = stack.enter_context(flotilla.Client(f"127.0.0.1:{c.nodes[0].port}"))
        watchers, waiters = ([stack.enter_context(Driver(language, proxy.address, 120000))
                              for language in DRIVERS] for _ in range(2))
        after = db.put("count", "0").version
        blocked = stack.enter_context(Driver("c", proxy.address, 120000))
        for driver in *watchers, *waiters, blocked:
            driver.expect("get count")
        pipes = proxy.calls["Pipe"]
        for watcher in watchers:
            watcher.send(f"watch idle {after}")
        try:
            calls = db.transact(hold, timeout=120).value
        finally:
            db.put("idle", "end")
        assert calls["Watch"] == len(watchers) and calls["Pipe"] == pipes, calls
        assert calls["Transact"] == 0, calls  # transactions use the pipes
        for waiter in *waiters, blocked:
            assert waiter.read().startswith("ok")


def tls():
    """With the page's changes, HAProxy probes secure servers, and leaves a frozen one."""
    def increments(driver):
        driver.expect("increment count")

    with contextlib.ExitStack() as stack:
        c, servers = stack.enter_context(started(secure=True))
        certs, probe = pathlib.Path(c.certs("root")), pathlib.Path(c.path("probe.pem"))
        probe.write_text((certs / "tls.crt").read_text() + (certs / "tls.key").read_text())
        changes = {**SPARE, "mode http": "mode tcp", " proto h2": "",
                   "default-server": f"default-server {block('text').strip()}",
                   "ca.crt": f"{certs}/ca.crt", "probe.pem": str(probe)}
        proxy = stack.enter_context(Proxy("haproxy", c.directory, servers, changes))
        drivers = [stack.enter_context(Driver(language, proxy.address, RECOVERY_S * 1000))
                   for language in DRIVERS]
        each(increments, drivers)
        c.router.pause()
        each(increments, drivers)
        drivers[0].expect("get count", f"ok {2 * len(drivers)}")


def wallet():
    """Python and Go pay from one wallet through each proxy. The proxies die, and the nodes."""
    def wait_paid():
        goals = [len(crowd.payments) + 25 for crowd in crowds]
        cluster.wait_until("all payers go on", lambda: all(
            len(crowd.payments) >= goal for crowd, goal in zip(crowds, goals)), 60, 0.2)

    with contextlib.ExitStack() as stack:
        c, servers = stack.enter_context(started(nodes=3))
        proxies = [stack.enter_context(Proxy(kind, c.directory, servers)) for kind in INSTALLED]
        crowds = [Payers(Wallet(stack.enter_context(flotilla.Client(proxy.address))), 20)
                  for proxy in proxies]
        for number, crowd in enumerate(crowds):
            crowd.numbers = itertools.count(number, len(crowds))
        first = crowds[0]
        crowds += [GoPayer(proxy.address) for proxy in proxies]
        with contextlib.ExitStack() as paying:
            for crowd in crowds:
                paying.enter_context(crowd.paying())
            for node in c.nodes:
                wait_paid()
                node.kill()
                for proxy in proxies:
                    proxy.restart()
                wait_paid()
                node.start()
        first.settle()
        payments = [payment for crowd in crowds for payment in crowd.payments]
        findings = [*books.add_up(first.wallet), *books.as_announced(first.events, payments),
                    *books.as_told(books.statements(first.wallet), payments)]
        paid = [sum(bool(payment.posted) for payment in crowd.payments) for crowd in crowds]
        say(f"wallet: {len(payments)} payments; Python, then Go paid {paid} through {INSTALLED}")
        assert all(paid) and not findings, findings[:10]


SCENARIOS = {scenario.__name__: scenario for scenario in (
    no_route, frozen, in_line, streams, large_value, patience, tls, wallet)}


def has_passed(name):
    began = time.monotonic()
    try:
        SCENARIOS[name]()
    except Exception:
        say(f"{name}: FAILED\n{traceback.format_exc()}")
        return False
    say(f"{name}: passed in {time.monotonic() - began:.0f} s")
    return True


def main(names):
    if unknown := set(names) - set(SCENARIOS):
        sys.exit(f"there is no scenario {unknown.pop()}; choose among {', '.join(SCENARIOS)}")
    names = names or list(SCENARIOS)
    if "traefik" not in INSTALLED:
        say("skipped: all that needs traefik")
        names = [name for name in names if name != "no_route"]
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        results = list(pool.map(has_passed, [name for name in names if name != "tls"]))
    if "tls" in names:  # alone, since all clients use TLS while a secure cluster is open
        results.append(has_passed("tls"))
    say(f"{results.count(True)} passed, {results.count(False)} failed")
    return not all(results)


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(main(sys.argv[1:]))
