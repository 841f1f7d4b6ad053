#!/usr/bin/python3
"""No way in changes a ledger's rows without consent."""

# Takes about 20 s.

import base64
import http.client
import json
import pathlib
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import cluster
from backups import Backup
from histories import command, flotilla
from standbys import Standby

add, put = flotilla.add, flotilla.put
BALANCE = "@ledger:shop/a:ada/available"
CONSENT = "--may-damage-ledgers"


class Safeguards(unittest.TestCase):
    servers: Any
    db: flotilla.Client
    etcd: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.etcd = f"127.0.0.1:{cluster.free_port()}"
        cls.servers = cls.enterClassContext(cluster.Cluster(
            nodes=1, split_keys="@,a", secure=False,
            router_options=["--etcd-listen", cls.etcd, "--etcd-delete-in-portions"]))
        cls.db = cls.enterClassContext(flotilla.Client(cls.servers.router_address, timeout=60))
        shop = cls.db.ledger("shop")
        shop.open("bank", "EUR", floor=None)
        shop.open("ada", "EUR")
        shop.transfer("deposit", {"bank": -100, "ada": 100})

    def setUp(self) -> None:
        self.books = list(self.db.scan("@ledger:shop/"))
        self.key = f"@ledger:scratch/{self.id()}"

    def tearDown(self) -> None:
        self.assertEqual(list(self.db.scan("@ledger:shop/")), self.books)
        self.db.delete_span("@ledger:scratch/", may_damage_ledgers=True)

    def refused(self, call: Any, *arguments: Any, **options: Any) -> None:
        with self.assertRaisesRegex(flotilla.Invalid, "safeguards.*may_damage_ledgers"):
            call(*arguments, **options)

    def value(self, key: str) -> bytes | None:
        return next((row.value for row in self.db.scan(key)), None)

    def ask_etcd(self, method: str, **fields: str) -> str:
        body = {name: base64.b64encode(text.encode()).decode() for name, text in fields.items()}
        connection = http.client.HTTPConnection(self.etcd, timeout=60)
        self.addCleanup(connection.close)
        connection.request("POST", f"/v3/kv/{method}", json.dumps(body))
        return connection.getresponse().read().decode()

    def run_raw_commands(self, code: int, *flags: str) -> list[str]:
        """Returns what each has said on standard error."""
        file = pathlib.Path(self.servers.path("plain.csv"))
        file.write_text(f"key,value\n{self.key},1\n")
        self.db.put(self.key, "1", may_damage_ledgers=True)
        said = [command(self.servers, *words, *flags, code=code) for words in (
            ["delete", self.key], ["put", self.key, "1"], ["put", self.key, "1", "--ttl", "1h"],
            ["write", "--add", f"{self.key} 1", "--put", "other 1"],
            ["import", str(file), "--overwrite"],
            ["hold", "reserve", "1h", "--add", f"{self.key} 1"],
            ["delete-span", "--prefix", self.key])]
        done = subprocess.run([cluster.BIN, "txn", *flags, "--router", self.servers.router_address],
                              input=f"put {self.key} 1\ncommit\n", text=True, capture_output=True,
                              env=cluster.environment(), timeout=180, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return [*said, done.stderr]

    def test_calls_are_refused_whole(self) -> None:
        db = self.db
        self.refused(db.put, BALANCE, "1")
        self.refused(db.put, BALANCE, "1", ttl=600)
        self.refused(db.delete, BALANCE, idempotency_key="once")
        self.refused(db.delete, BALANCE, idempotency_key="once", scope=BALANCE)
        self.refused(db.write, put("whole", "1"), add(BALANCE, 1))
        self.refused(db.transact, lambda txn: (txn.put("whole", "1"), txn.delete(BALANCE)))
        self.refused(db.lock("@ledger:shop/").__enter__)
        self.refused(db.hold, add(BALANCE, 1), ttl=600)
        for end in "on_confirm", "on_release", "on_lapse":
            self.refused(db.hold, add("whole", 1), ttl=600, **{end: [add(BALANCE, 1)]})
        self.refused(db.confirm, db.hold(add("seats", 1), ttl=600).id, add(BALANCE, 1))
        self.assertIn("safeguards", self.ask_etcd("put", key=BALANCE, value="1"))
        self.assertIsNone(self.value("whole"))

    def test_spans_are_refused_whole(self) -> None:
        self.db.write(*(put(f"0/{number}", "") for number in range(1001)))
        self.refused(self.db.delete_span, everything=True)
        self.assertIn("nothing was deleted", command(self.servers, "delete-span", "0", "g", code=2))
        self.assertEqual(len(list(self.db.scan("0/"))), 1001)
        self.db.delete_span(start="0", end="@ledger:shop/")
        self.db.put("0/again", "")
        self.assertIn('"deleted":"1"', self.ask_etcd("deleterange", key="0", range_end="@ledger:s"))

    def test_etcd_deletes_no_portion_before_a_ledger(self) -> None:
        self.addCleanup(self.db.delete_span, "1/")
        for number in range(65):  # a portion has 64 MiB
            self.db.put(f"1/{number}", bytes(1 << 20))
        self.assertIn("safeguards", self.ask_etcd("deleterange", key="\0", range_end="\0"))
        self.assertTrue(self.value("1/0"))

    def test_neighbours_in_a_pipe_are_done(self) -> None:
        def write(number: int) -> None:
            if number % 4 == 0:
                self.refused(self.db.write, add("hot", 1, escrow=True), add(BALANCE, 1))
            else:
                self.db.write(add("hot", 1, escrow=True), add("Hot", 1, escrow=True))

        with ThreadPoolExecutor(32) as pool:
            list(pool.map(write, range(200)))
        self.assertEqual((self.value("hot"), self.value("Hot")), (b"150", b"150"))

    def test_commands_need_consent(self) -> None:
        for said in self.run_raw_commands(2):
            self.assertIn(CONSENT, said)
        self.assertNotIn("warning", str(self.run_raw_commands(0, CONSENT)))
        self.assertEqual(command(self.servers, "put", "@ledgers", "1"), "")

    def test_a_refusal_uses_up_no_id_and_hides_no_outcome(self) -> None:
        steps = add(self.key, 1), put("other", "1")
        for once in "request_id", "idempotency_key":
            options: dict[str, Any] = {once: "new"}
            self.refused(self.db.write, *steps, **options)
            self.db.write(*steps, may_damage_ledgers=True, **options)
        first = self.db.write(steps[0], request_id="one", may_damage_ledgers=True).version
        self.refused(self.db.write, steps[0], request_id="one")
        self.assertEqual(self.db.outcome("one", self.key).version, first)
        self.assertEqual(self.value(self.key), b"3")

    def test_holds_and_leases_that_began_with_consent_end(self) -> None:
        db = self.db
        command(self.servers, "hold", "reserve", "2s", "--add", f"{self.key} 1", CONSENT)
        db.put("@ledger:scratch/leased", "1", ttl=1, may_damage_ledgers=True)
        with db.lease(600) as lease:
            db.put("@ledger:scratch/leased-too", "1", lease=lease.id, may_damage_ledgers=True)
        cluster.wait_until("all has ended", lambda: self.value(self.key) == b"0"
                           and not self.value("@ledger:scratch/leased"), 90, 0.2)

    def test_a_standby_follows_the_rows(self) -> None:
        backup = Backup(self.servers.path("backup"))
        agent = backup.agent(self.servers, "--continuous", "--interval", 500).launch()
        self.addCleanup(agent.kill)
        other = self.enterContext(cluster.Cluster(nodes=1, ranges=1, secure=False,
                                                  placement_options=["--safeguards"]))
        backup.wait_restorable(agent)
        standby = Standby(other, backup)
        follower = standby.follower().launch()
        self.addCleanup(follower.kill)
        standby.wait_moment(follower)
        standby.wait_moment(follower, self.db.put(self.key, "", may_damage_ledgers=True).version)
        command(other, "ledger", "check", "shop")
        command(other, "get", self.key)

    def test_nothing_turns_them_off(self) -> None:
        self.servers.admin("settings", "set", "safeguards", "on")
        for words in (["admin", "settings", "set", "safeguards", "off", "--yes", "--placement",
                       self.servers.placement_address],
                      ["placement", "--no-safeguards", "--data-dir", self.servers.path("unused"),
                       "--listen", f"127.0.0.1:{cluster.free_port()}"]):
            code, _, error = cluster.run(words)
            self.assertEqual((code, "always on" in error), (2, True), error)
        self.servers.admin("settings", "set", "safeguards", "")
        self.servers.nodes[0].kill()
        self.servers.nodes[0].start()
        self.refused(self.db.delete, BALANCE)
        self.assertIs(self.servers.status()["safeguards"], True)


if __name__ == "__main__":
    unittest.main()
