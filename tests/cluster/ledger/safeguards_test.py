#!/usr/bin/python3
"""With the setting safeguards, no way in changes a ledger's rows without consent."""

# Takes about 30 s.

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
ADVICE = "flotilla admin settings set safeguards on"


class Safeguards(unittest.TestCase):
    servers: Any
    db: flotilla.Client
    etcd: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.etcd = f"127.0.0.1:{cluster.free_port()}"
        cls.servers = cls.enterClassContext(cluster.Cluster(
            nodes=1, split_keys="@,a", placement_options=["--safeguards"], secure=False,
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

    def switch(self, value: str) -> None:
        self.servers.admin("settings", "set", "safeguards", value, "--timeout-ms", 60000)

    def switch_off(self) -> None:
        self.addCleanup(self.switch, "on")
        self.switch("off")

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
            ["write", "--add", f"{self.key} 1", "--put", "other 1"], ["import", str(file)],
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

    def test_spans_are_refused_before_their_first_portion(self) -> None:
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

    def test_commands_need_consent_or_warn(self) -> None:
        for said in self.run_raw_commands(2):
            self.assertIn(CONSENT, said)
        self.assertNotIn("warning", str(self.run_raw_commands(0, CONSENT)))
        self.assertNotIn(ADVICE, str(self.servers.status()["notes"]))
        self.switch_off()
        self.servers.wait_status("it is healthy, with advice", lambda status: status["healthy"]
                                 and ADVICE in str(status["notes"]))
        for said in self.run_raw_commands(0):
            self.assertIn(ADVICE, said)
        self.assertEqual(command(self.servers, "put", "@ledgers", "1"), "")

    def test_a_refused_repeat_finds_its_outcome_with_consent(self) -> None:
        steps = {"one": [add(self.key, 1)], "two": [add(self.key, 1), put("other", "1")]}
        self.switch_off()
        first = {name: self.db.write(*steps[name], request_id=name).version for name in steps}
        self.switch("on")
        self.refused(self.db.write, *steps["one"], request_id="one")
        self.assertEqual(self.db.outcome("one", self.key).version, first["one"])
        for name, version in first.items():
            again = self.db.write(*steps[name], request_id=name, may_damage_ledgers=True)
            self.assertEqual(again.version, version)
        for once in "request_id", "idempotency_key":
            options: dict[str, Any] = {once: "new"}
            self.refused(self.db.write, *steps["two"], **options)
            self.db.write(*steps["two"], may_damage_ledgers=True, **options)
        self.assertEqual(self.value(self.key), b"4")

    def test_consent_is_no_part_of_the_steps_of_an_idempotency_key(self) -> None:
        step = add(self.key, 1)
        forms = [{"idempotency_key": "plain"}, {"idempotency_key": "scoped", "scope": self.key}]
        self.switch_off()
        first = [self.db.write(step, same_steps=True, **form).version for form in forms]
        self.switch("on")
        again = [self.db.write(step, same_steps=True, may_damage_ledgers=True, **form).version
                 for form in forms]
        self.assertEqual(again, first)

    def test_older_holds_and_leases_end(self) -> None:
        db, steps = self.db, [add(BALANCE, 1)]
        self.switch_off()
        hold = db.hold(add(self.key, 1), ttl=600, on_confirm=steps, on_release=steps).id
        db.hold(add(self.key, 1), ttl=6, on_lapse=[put("@ledger:scratch/step", "1")])
        db.hold(add(self.key, 1), ttl=6, on_lapse=[put("lapsed", "1")])
        self.switch("on")
        step = self.value("@ledger:scratch/step")  # a very slow test sees the lapse before this
        db.put("@ledger:scratch/leased", "1", ttl=1, may_damage_ledgers=True)
        with db.lease(600) as lease:
            db.put("@ledger:scratch/leased-too", "1", lease=lease.id, may_damage_ledgers=True)
        self.refused(db.confirm, hold)
        self.assertTrue(db.release(hold).steps_skipped)
        cluster.wait_until("all has ended", lambda: self.value(self.key) == b"0"
                           and not self.value("@ledger:scratch/leased"), 90, 0.2)
        self.assertEqual((self.value("@ledger:scratch/step"), self.value("lapsed")), (step, b"1"))

    def test_a_standby_follows_the_rows_and_the_setting(self) -> None:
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
        self.switch_off()
        # The backup of an idle cluster advances rarely.
        other.wait_status("it is advised", lambda status: self.db.put("busy", "")
                          and ADVICE in str(status["notes"]))
        self.switch("on")
        other.wait_status("it is on", lambda status: self.db.put("busy", "")
                          and status["safeguards"])

    def test_restarts_keep_the_setting(self) -> None:
        self.servers.nodes[0].kill()
        self.servers.nodes[0].start()
        self.refused(self.db.delete, BALANCE)
        self.switch_off()
        self.servers.placement.stop()
        self.servers.placement.start()
        status = self.servers.wait_status("placement serves", lambda status: status["healthy"])
        self.assertIs(status["safeguards"], False)


if __name__ == "__main__":
    unittest.main()
