#!/usr/bin/python3
"""The clients follow planned switches between two clusters, and no other promotion."""

# Takes about 35 s.

import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import shutil
import threading
import unittest

import cluster
import drivers
import standbys
from backups import PATIENCE_S, Backup, stored_rows
from cluster import Cluster, run, wait_until
from drivers import DRIVERS, Driver

TIMEOUT_MS = 80_000
PASSWORD = "correct horse"
ADDITIONS = ("reserve {} 1000000 -", "count {} -", "increment {}")  # a write, and two transactions


class Site(Cluster):
    """All sites have one CA."""

    def __init__(self, first=None):
        self.first = first or self
        super().__init__(nodes=1, split_keys="m", secure=True)

    def cert(self, *arguments, ca="ca"):
        if self.first is self or arguments[0] != "create-ca":
            Cluster.cert(self.first, *arguments, ca=ca)

    def empty(self):
        for process in self.processes():
            process.kill()
        for name in ("placement", "node1"):
            shutil.rmtree(self.path(name))
        self.start()

    def role(self):
        kv, services = cluster.generated_client(self.directory)
        with cluster.grpc_channel(self.router_address) as channel:
            return services.KeyValueStub(channel).Role(kv.RoleRequest(), PATIENCE_S)


class Switches(unittest.TestCase):
    def setUp(self):
        self.east = self.enterContext(Site())
        self.west = self.enterContext(Site(self.east))
        self.backups = (Backup(self.east.path(f"copy{number}")) for number in itertools.count())
        self.password = pathlib.Path(self.east.path("password"))
        self.password.touch(0o600)
        self.password.write_text(PASSWORD)
        os.mkdir(self.east.certs("ada"))
        shutil.copy(self.east.path("ca/ca.crt"), self.east.certs("ada"))
        for words in ("user add ada", "role add all", "user grant ada all"):
            self.east.admin(*words.split())
        self.east.admin("role", "grant", "all", "read,write", "")
        self.east.admin("role", "grant", "all", "ledger", "@ledger:drivers/")
        self.east.admin("user", "password", "ada", "--new-password-file", self.password)

    def launch(self, process):
        self.addCleanup(lambda: process.running() and process.kill())
        return process.launch()

    def follow(self, primary, second):
        backup = next(self.backups)
        self.agent = self.launch(backup.agent(primary, "--continuous", "--interval", "100ms"))
        backup.wait_restorable(self.agent)
        standby = standbys.Standby(second, backup)
        standby.wait_moment(self.launch(standby.follower()))
        for site in primary, second:
            wait_until("ada may read", lambda site=site: run([
                "scan", "--router", site.router_address, "--certs-dir", self.east.certs("ada"),
                "--user", "ada", "--password-file", self.password])[0] == 0, PATIENCE_S, 0.2)
        return standby

    @contextlib.contextmanager
    def brief_clients(self, site, standby=None):
        with contextlib.ExitStack() as stack:
            yield [self.client(language, site, standby, stack.enter_context)
                   for language in DRIVERS]

    def clients(self, site, standby=None):
        """One in each language, logged in by password."""
        return [self.client(language, site, standby) for language in DRIVERS]

    def client(self, language, site, standby, enter=None):
        """It has logged in on return: passwords are checked one at a time, and C waits 10 s."""
        client = (enter or self.enterContext)(Driver(
            language, site.router_address, TIMEOUT_MS, (self.east.certs("ada"), "ada", PASSWORD),
            standby.router_address if standby else ""))
        client.expect("get a")
        return client

    @contextlib.contextmanager
    def adding(self, adders, sums):
        """Each adder counts before, during and after the block."""
        done = threading.Event()

        def add(counter):
            client, command = adders[counter]
            client.expect(command.format(counter))
            sums[counter] += 1

        def keep_adding(counter):
            while not done.wait(0.15):
                add(counter)
            add(counter)

        with concurrent.futures.ThreadPoolExecutor(len(adders)) as pool:
            list(pool.map(add, adders))
            ends = pool.map(keep_adding, adders)
            try:
                yield
            finally:
                done.set()
            list(ends)

    def switch(self, primary, standby, adders, sums):
        with self.adding(adders, sums):
            standbys.switch(primary, standby.backup)
            standby.promote("--planned")
        rows = stored_rows(standby.servers)
        self.assertEqual({counter: int(rows[counter.encode()][0]) for counter in sums}, sums)

    def check_refusals(self, clients):
        for client in clients:
            for command in ("put a 1", "count a -", "increment a", "lease 5000", "hold a 5000",
                            "watch a 0"):
                client.expect(command, "standby")
            client.expect("get a")

    def check_writes_reach(self, site, clients, mark):
        for client in clients:
            client.expect(f"put {mark}-{client.language} 1")
        self.assertLessEqual({f"{mark}-{language}".encode() for language in DRIVERS},
                             set(stored_rows(site)))

    def check_locks_last_until_stolen(self, leaders, thief):
        for client in leaders:
            client.expect("held?", "true")
            thief.expect(f"put led-{client.language} stolen")
            wait_until("it knows", lambda client=client: client.ask("held?") == "false", PATIENCE_S)
            client.expect("end")

    def check_watches_go_on(self, watchers, writer):
        for client in watchers:
            key = f"watched-{client.language}"
            writer.expect(f"put {key} end")
            self.assertEqual([client.read(), client.read().split()[0]], [f"{key} end", "ok"])

    def test_there_and_back_and_no_further(self):
        east, west = self.east, self.west
        standby = self.follow(east, west)
        with self.brief_clients(west) as clients:
            self.check_refusals(clients)
        adders = {f"{command.split()[0]}-{client.language}": (client, command)
                  for command in ADDITIONS for client in self.clients(east, west)}
        sums = dict.fromkeys(adders, 0)
        idlers, watchers = self.clients(east, west), self.clients(east, west)
        held = [(client, client.expect("hold held 3600000"), client.expect("lease 3600000"))
                for client in idlers]
        for client in watchers:
            version = int(client.expect(f"put watched-{client.language} 1"))
            client.expect(f"watch watched-{client.language} {version - 1}",
                          f"watched-{client.language} 1")
        leaders = [self.client(language, east, west) for language in DRIVERS if language != "c"]
        for client in leaders:
            client.send(f"lead led-{client.language}")
            client.expect("held?", "true")

        self.switch(east, standby, adders, sums)
        self.check_watches_go_on(watchers, idlers[0])
        for client, hold, lease in held:
            client.expect(f"confirm {hold}")
            client.expect(f"put leased 1 {lease}")
        idlers[0].expect("open_account late")  # in C
        self.assertIn(b"@ledger:drivers/d:late", stored_rows(west))
        with self.brief_clients(east, west) as clients:
            self.check_writes_reach(west, clients, "late")
        self.check_locks_last_until_stolen(leaders, idlers[0])

        east.empty()
        self.switch(west, self.follow(west, east), adders, sums)
        self.check_writes_reach(east, idlers + watchers, "back")

        west.empty()
        standby = self.follow(east, west)
        self.agent.kill()  # or it would close east
        self.assertFalse(standby.promote()["planned"])
        wait_until("west tells of its promotion",
                   lambda: west.role().promoted_at > east.role().promoted_at, PATIENCE_S)
        self.check_writes_reach(east, self.clients(east, west), "new")
        self.check_writes_reach(east, idlers, "old")


class Doubt(unittest.TestCase):
    def test_an_unproven_cluster_is_used_only_if_the_other_was_never_promoted(self):
        own, other = (self.enterContext(Cluster(nodes=1, ranges=1, secure=False))
                      for _ in range(2))
        other.router.kill()
        clients = [self.enterContext(Driver(language, own.router_address, 2000,
                                            standby=other.router_address)) for language in DRIVERS]

        def await_answers(words):
            drivers.each(lambda client: wait_until(
                f"{client.language} hears {words}", lambda: client.ask("get a").startswith(words),
                PATIENCE_S), clients)

        drivers.each(lambda client: client.expect("put stray 1", "not-done"), clients)
        self.assertFalse(stored_rows(own))
        other.router.start()
        await_answers("ok")
        other.router.kill()
        await_answers("not-done")
        agent = Backup(own.path("copy")).agent(own, "--continuous").launch()
        self.addCleanup(agent.kill)
        await_answers("ok")


if __name__ == "__main__":
    unittest.main()
