#!/usr/bin/python3
"""Rolls a cluster between the last release and this build under verified load, finalizes it, and
tries the cold upgrade from an older one. `./dev upgrade-test` is the front end.

The steps of a scenario build on each other, so a scenario ends at its first failure."""

import argparse
import contextlib
import functools
import json
import os
import random
import signal
import subprocess
import sys
import time
import traceback

import cluster
from certificates import hand_lead_to
from cluster import Cluster, Process, run, wait_until
from cold import cold
from continued import Continued
from engines import engines
from metrics import metric
from pair_order import pair
from own_tests import own_tests
from safeguards import safeguards

HERE = os.path.dirname(os.path.abspath(__file__))
RELEASED_VERSION = 10
PATIENCE_S = 120
NEW = cluster.BIN


@functools.cache
def newest_version():
    """The cluster version of this build."""
    with Cluster(nodes=1, ranges=1, secure=False) as c:
        return c.admin("upgrade", "status")["newest_version"]


def ended_with(process, *words):
    """Starts a process that must stop by itself, and say so."""
    before = len(process.log())
    code = process.launch().wait(PATIENCE_S)
    said = process.log()[before:]
    assert code == 1 and all(word in said for word in words), f"exit code {code}: {said}"


def said_by(*arguments):
    code, out, err = run(arguments)
    return code, out.replace("\n    ", " ") + err  # admin wraps long lines


def all_have_reported(status):
    return not status["ranges_without_leader"] and all(
        node["alive"] and node["behind_entries"] is not None for node in status["nodes"])


def replicas_of_all(c):
    """As the nodes themselves tell them. Empty unless all answer."""
    addresses = ",".join(f"127.0.0.1:{node.port}" for node in c.nodes)
    code, out, _ = run(["admin", "status", "--json", "--node", addresses])
    lists = [node.get("replicas") for node in json.loads(out)["nodes"]] if code == 0 else []
    return sum(lists, []) if all(lists) else []


def wait_caught_up(c):
    """Until every node has applied what is committed now. The lag that placement shows cannot tell:
    nodes report at different moments, so it includes up to a heartbeat's worth of writes."""
    c.wait_status("every node has reported", all_have_reported, PATIENCE_S)
    committed = {}
    for replica in wait_until("every node answers", lambda: replicas_of_all(c), PATIENCE_S):
        committed[replica["range"]] = max(committed.get(replica["range"], 0),
                                          replica["commit_index"])

    def have_applied():
        done = [replica for replica in replicas_of_all(c) if replica["range"] in committed and
                replica["applied_index"] >= committed[replica["range"]]]
        return len(done) == len(c.nodes) * len(committed)
    wait_until("every node has caught up", have_applied, PATIENCE_S, 0.1)


def link_to_release(c, name, options):
    program = c.path(name)
    subprocess.run(["gcc", "-O1", "-o", program, os.path.join(HERE, f"{name}.c"),
                    f"-I{options.include}", f"-L{options.library}", "-lflotilla",
                    f"-Wl,-rpath,{options.library}"], check=True)
    return program


class Load:
    """Reservations by the released command, lists by the new one, and transfers by the released
    library: once through the router, and once with the coordinator that the library carries. It
    uses leases and holds in both ways too."""

    def __init__(self, c, options):
        self.cluster = c
        self.reservations = Process("reservations", c.directory, [
            "bench", "hot-issuer", "--router", c.router_address, "--issuers", c.issuers,
            *cluster.paced(50), "--duration-s", 3600, "--limit", 10**15, "--clients", 2,
            "--settle-s", PATIENCE_S], program=options.release).launch()
        self.lists = c.bench("append", "--duration-s", 3600, "--clients", 2, "--think-ms", 50)
        program = link_to_release(c, "transfers", options)
        ways = (("router", c.router_address), ("placement", c.placement_address))
        self.transfers = [
            Process(f"transfers-{way}", c.directory, [way, addresses, f"counter/{way}"],
                    program=program).launch() for way, addresses in ways]
        program = link_to_release(c, "buyers", options)
        self.buyers = [Process(f"buyers-{way}", c.directory, [way, addresses],
                               program=program).launch() for way, addresses in ways]
        self.made = 0  # by clients that have ended

    def processes(self):
        return [self.reservations, self.lists, *self.transfers, *self.buyers]

    def end_own_routers(self):
        """Ends the clients whose library has a router inside."""
        transfers, buyers = self.transfers.pop(), self.buyers.pop()
        for client in transfers, buyers:
            assert client.stop(PATIENCE_S, signal.SIGINT) == 0, client.tail()
        self.made += len(transfers.log().splitlines())

    def counts(self):
        for process in self.processes():
            assert process.running(), f"a client has ended:\n{process.tail()}"
        return [len(client.log().splitlines()) for client in self.transfers + self.buyers]

    def wait_progress(self):
        """Until each client of the library has made a transfer of each kind."""
        before = self.counts()
        wait_until("the transfers go on", lambda: all(
            now >= then + 2 for now, then in zip(self.counts(), before)), PATIENCE_S, 0.1)

    def verify(self):
        self.wait_progress()
        cluster.wait_served(self.reservations)
        for process in self.processes():
            process.child.send_signal(signal.SIGINT)
        figures = self.cluster.finish_bench(self.reservations, 2 * PATIENCE_S)
        cluster.expect_clean(figures)
        assert figures["acked"] and not figures["refused"] and not figures["unknown"], figures
        # This load does not retry, so it loses the transactions that are open in a restart.
        history = self.cluster.finish_bench(self.lists, 2 * PATIENCE_S)
        assert history["strictly_serializable"] and history["committed"], history
        for client in self.transfers + self.buyers:
            assert client.wait(PATIENCE_S) == 0, client.tail()
        made = self.made + sum(len(client.log().splitlines()) for client in self.transfers)
        code, out, err = run(["get", "zone/credited", "--router", self.cluster.router_address])
        assert code == 0 and int(out) == made, f"{made} transfers were made: {out}{err}"
        print(f"     {figures['acked']} reservations, {made} transfers, "
              f"{history['committed']} transactions on lists")

    def close(self):
        for process in self.processes():
            if process.child is not None:
                process.kill()


class Rolling:
    """Three members, three nodes and a router that begin with the release."""

    def __init__(self, options):
        self.options, self.old = options, options.release
        self.random = random.Random(options.seed)
        # A node that restarts misses more than its leaders keep, and needs their snapshots.
        self.c = Cluster(nodes=3, members=3, issuers=16, secure=False,
                         split_keys="append/4,issuer/,zone/",
                         node_options=["--log-entries-kept", 20],
                         steady_members=True)
        for process in self.c.processes():
            process.program = self.old
        self.load = None
        self.splits = 0

    def run(self):
        c = self.c
        with c:
            c.leading_member()
            self.load = Load(c, self.options)
            try:
                self.load.wait_progress()
                yield from self.roll_forward_and_back()
                yield from self.finalize()
                self.load.verify()
                yield "no client saw an error, and nothing was lost or doubled"
                self.expect_router_refused()
                yield "the finalized cluster refuses an old router, which tells its clients why"
            finally:
                self.load.close()

    def upgrade_status(self):
        return self.c.admin("upgrade", "status", "--timeout-ms", 30000)

    def wait_upgrade(self, what, condition):
        return wait_until(what, lambda: condition(self.upgrade_status()), PATIENCE_S, 0.2)

    def has_new_servers(self, status):
        return (not status["finalized"] and not status["ready"] and
                {router["kind"] for router in status["routers"]} == {"embedded"} and
                all(server["heard"] and server["newest_version"] == newest_version()
                    for server in status["members"] + status["nodes"]))

    def wait_back(self, process):
        c = self.c
        if process in c.members:
            c.leading_member()
        elif process in c.nodes:
            wait_caught_up(c)
        self.load.wait_progress()

    def restart(self, process, program, crash=False):
        if crash:
            process.kill()
        elif process.running():
            assert process.stop(PATIENCE_S) == 0, process.tail()
        process.program = program
        process.start(PATIENCE_S)
        self.wait_back(process)

    def roll(self, processes, program, crash=False):
        for process in processes:
            self.restart(process, program, crash)
        assert self.upgrade_status()["cluster_version"] == RELEASED_VERSION

    def split_and_compare(self):
        """Every replica evaluates a split and a checksum, whichever binary it runs."""
        self.splits += 1
        self.c.admin("range", "split", "--key", f"counter/{self.splits}", "--timeout-s", PATIENCE_S)
        self.c.admin("check", timeout_s=5 * PATIENCE_S)

    def refusal(self):
        code, text = said_by("admin", "upgrade", "finalize", "--timeout-ms", 30000,
                             "--placement", self.c.placement_address)
        assert code == 1 and "not finalized" in text, text
        return text

    def roll_forward_and_back(self):
        c, old = self.c, self.old
        self.roll([*c.nodes, c.router], NEW)
        status = self.upgrade_status()
        assert not status["finalized"] and not status["ready"], status
        self.wait_upgrade("the nodes are known to be new", lambda status: all(
            node["newest_version"] == newest_version() for node in status["nodes"]))
        assert "placement member" in self.refusal()
        yield "nodes and router go first, and the old placement does not raise the version"

        self.roll(c.members[:1], NEW)
        hand_lead_to(c, c.members[0])
        self.roll(c.nodes[:1], NEW)
        hand_lead_to(c, c.members[1])
        assert c.status()["range_version"] == RELEASED_VERSION
        yield "an old member leads after a new one has registered a new node"

        self.roll(c.members[1:], NEW)
        self.wait_upgrade("only the released libraries are old", self.has_new_servers)
        self.split_and_compare()
        yield "all are new, and nothing finalizes by itself"

        self.roll(c.members, old)
        self.roll([c.nodes[0]], old)
        self.split_and_compare()
        self.roll([*c.nodes[1:], c.router], old)
        yield "all go back, placement first"

        self.roll([c.router, *c.members, *c.nodes], NEW)
        yield "all go forward, router and placement first"

        self.roll([*c.nodes, c.router, *c.members], old, crash=True)
        self.split_and_compare()
        yield "all go back after being killed, nodes first"

        shuffled = self.random.sample(c.processes(), len(c.processes()))
        self.roll(shuffled, NEW)
        yield "all go forward in the order " + ", ".join(process.name for process in shuffled)

    def expect_blocked_by(self, process, kind):
        def entry(status):
            return next((p for p in status[kind] if p["address"] == address), None)
        address = f"127.0.0.1:{process.port}"
        assert process.stop(PATIENCE_S) == 0, process.tail()
        self.wait_upgrade("it is missed", lambda status: not entry(status)["heard"])
        assert f"{address} is not heard" in self.refusal()
        self.restart(process, self.old)
        hand_lead_to(self.c, self.c.members[0])
        self.wait_upgrade("it is known to be old", lambda status: entry(status)["heard"] and
                          entry(status)["newest_version"] == RELEASED_VERSION)
        wait_until("it is named", lambda: f"{address} runs an old binary" in self.refusal())
        self.restart(process, NEW)

    def expect_refused(self, process, *words):
        assert process.stop(PATIENCE_S) == 0, process.tail()
        process.program = self.old
        ended_with(process, *words)
        self.restart(process, NEW)

    def finalize(self):
        c = self.c
        self.expect_blocked_by(c.nodes[1], "nodes")
        yield "finalize names a node that is unheard or old"
        self.expect_blocked_by(c.members[2], "members")
        yield "finalize names a member that is unheard or old"

        finalize = ["admin", "upgrade", "finalize", "--placement", c.placement_address]
        self.restart(c.router, self.old)
        named = f"router at {c.router_address}"
        wait_until("the router is named", lambda: named in self.refusal(), PATIENCE_S)
        self.restart(c.router, NEW)
        self.wait_upgrade("only the released libraries are old", self.has_new_servers)
        wait_until("the libraries are named", lambda:
                   self.refusal().count("router inside a program") >= 2, PATIENCE_S)
        self.load.end_own_routers()
        yield "finalize names an old router, and those of the released library"

        wait_until("finalize succeeds", lambda: run(finalize)[0] == 0, PATIENCE_S, 0.2)
        status = c.admin("upgrade", "finalize", "--timeout-ms", 30000)
        assert status["routers_know"], status
        assert status["finalized"] and status["cluster_version"] == newest_version(), status
        self.load.wait_progress()
        self.split_and_compare()
        yield "finalize raises the version, and may be repeated"

        self.expect_refused(c.nodes[0], "this node's binary is too old")
        self.expect_refused(c.members[1], "newer binary")
        newcomers = (c.make_node(4), "binary is too old"), (c.make_member(4), "too old")
        for newcomer, words in newcomers:
            newcomer.program = self.old
            ended_with(newcomer, words)
        yield "the old binary is refused as a node and as a member, and the new one goes on"

    def expect_router_refused(self):
        c = self.c
        assert c.router.stop(PATIENCE_S) == 0, c.router.tail()
        c.router.program = self.old
        c.router.start(PATIENCE_S)
        for command in ["get", "zone/credited"], ["put", "zone/credited", "0"]:
            code, text = said_by(*command, "--router", c.router_address)
            assert code == 5 and "too old for cluster version" in text, (code, text)


class Contended:
    """Two hot pairs of keys always have transactions open: increments under locks for update, and
    reservations that come in bursts, which a new router merges. The released library reads both
    pairs with its own router, and so tries to recover what a dead router leaves."""

    PAIRS = (("increment/0", "increment/1"),
             ("issuer/CORP-100/bench/exposure", "issuer/MUNI-77/bench/exposure"))

    def __init__(self, options):
        self.options, self.old = options, options.release
        self.c = Cluster(nodes=3, issuers=2, secure=False,
                         split_keys="increment/,increment/1,issuer/MUNI-77/")
        for process in self.c.processes():
            process.program = self.old
        self.clients = []
        self.readers = []

    def launch(self, program, *arguments):
        client = Process(f"client-{len(self.clients)}", self.c.directory, list(arguments),
                         program=program).launch()
        self.clients.append(client)
        return client

    def values(self):
        for reader in self.readers:
            assert reader.running(), reader.tail()
        return [reader.log().splitlines() for reader in self.readers]

    def wait_read(self):
        before = self.values()
        wait_until("both pairs are read", lambda: all(
            len(now) > len(then) + 1 for now, then in zip(self.values(), before)), PATIENCE_S)

    @contextlib.contextmanager
    def increments(self, program=NEW):
        """The command ends with 0 only if both keys have grown by the number of its commits."""
        seen = len(set(self.values()[0]))
        load = self.launch(program, "bench", "increment", "--router", self.c.router_address,
                           "--clients", 4, "--duration-s", 2)
        wait_until("the increments have begun", lambda: not load.running() or
                   len(set(self.values()[0])) > seen + 2, PATIENCE_S)
        yield
        assert load.wait(PATIENCE_S) == 0, load.tail()
        self.wait_read()

    def crash(self, process, program, client=NEW):
        with self.increments(client):
            process.kill()
            if process is self.c.router:
                self.wait_read()
            process.program = program
            process.start(PATIENCE_S)
        wait_caught_up(self.c)

    def reads_from_locks(self):
        return sum(metric(node, "range_reads_from_locks_total") for node in self.c.nodes)

    def takes_new_paths(self):
        members = metric(self.c.router, "router_group_members_total")
        reads = self.reads_from_locks()
        with self.increments():
            pass
        return (self.reads_from_locks() > reads and
                metric(self.c.router, "router_group_members_total") > members)

    def roll(self):
        c = self.c
        for process in c.router, *c.nodes, c.placement:
            self.crash(process, NEW)
        self.crash(c.nodes[0], self.old)
        self.crash(c.nodes[0], NEW, client=self.old)
        yield "all go forward, and a node goes back, with transactions open"

        wait_until("keys are handed over and writes merged", self.takes_new_paths, PATIENCE_S)
        self.crash(c.router, NEW)
        self.crash(c.nodes[c.leader_of("increment/1")[1]], NEW)
        self.crash(c.router, NEW, client=self.old)
        self.crash(c.router, self.old)
        self.crash(c.router, NEW)
        yield "the released library and router get past what a dead router has left"

        assert all(len(set(values)) > 1 for values in self.values())
        for reader in self.readers:
            reader.kill()
        load = self.launch(NEW, "bench", "increment", "--router", c.router_address,
                           "--clients", 4, "--duration-s", 10)
        finalize = ["admin", "upgrade", "finalize", "--placement", c.placement_address]
        wait_until("finalize succeeds", lambda: run(finalize)[0] == 0, PATIENCE_S, 0.2)
        assert load.wait(PATIENCE_S) == 0, load.tail()
        yield "the upgrade is finalized with transactions open"

    def run(self):
        with self.c as c:
            try:
                twins = link_to_release(c, "twins", self.options)
                self.readers = [self.launch(twins, c.placement_address, *p) for p in self.PAIRS]
                reservations = self.launch(
                    self.old, "bench", "hot-pair", "--router", c.router_address, "--rate", 320,
                    "--burst", 32, "--clients", 2, "--duration-s", 3600, "--limit", 10**15,
                    "--settle-s", PATIENCE_S)
                yield from self.roll()
                reservations.child.send_signal(signal.SIGINT)
                cluster.expect_clean(c.finish_bench(reservations, 2 * PATIENCE_S))
                c.admin("check", timeout_s=5 * PATIENCE_S)
                yield "nothing was lost, doubled or seen in half"
            finally:
                for client in self.clients:
                    if client.child is not None:
                        client.kill()


SCENARIOS = {"rolling": lambda options: Rolling(options).run(),
             "contended": lambda options: Contended(options).run(),
             "continued": lambda options: Continued(options).run(), "pair": pair,
             "safeguards": safeguards, "cold": cold, "engines": engines, "own-tests": own_tests}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--release", help="the last release's binary")
    parser.add_argument("--library", help="the directory of its libflotilla.so")
    parser.add_argument("--include", help="the directory of its flotilla.h")
    parser.add_argument("--older-release", help="the binary of the release before it")
    parser.add_argument("--engines", nargs=2, metavar=("OLD", "NEW"),
                        help="where pkg-config finds the release's RocksDB, and this build's")
    parser.add_argument("--seed", type=int, default=1, help="of the shuffled order")
    parser.add_argument("--tests", default="", help="a pattern for the files of own-tests")
    parser.add_argument("--only", choices=SCENARIOS)
    options = parser.parse_args()
    chosen = [name for name in SCENARIOS
              if options.only in (None, name) and (name != "engines" or options.engines)]
    if not chosen:
        parser.error("the scenario `engines` needs --production")
    passed = failed = 0
    for name in chosen:
        began = time.monotonic()
        try:
            for step in SCENARIOS[name](options):
                passed += 1
                print(f"ok   {name}: {step} ({time.monotonic() - began:.0f} s)", flush=True)
        except (AssertionError, OSError, subprocess.SubprocessError):
            failed += 1
            traceback.print_exc(file=sys.stdout)
            print(f"FAIL {name}", flush=True)
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
