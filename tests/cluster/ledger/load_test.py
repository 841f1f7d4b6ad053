#!/usr/bin/python3
"""`flotilla ledger import` loads a new ledger in bulk, and goes by calls where it cannot."""

# Takes about 25 s.

import json
import pathlib
import subprocess
import unittest
from collections import Counter
from typing import Any

import cluster

TRANSFERS = 2000
ACCOUNTS = 20


class Load(unittest.TestCase):
    """Each test has a ledger of its own."""

    servers: cluster.Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.servers = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=True))

    def setUp(self) -> None:
        self.name = self.id().rpartition(".")[2][:50]

    def start(self, *words: str) -> subprocess.Popen[str]:
        child = self.enterContext(subprocess.Popen(
            [cluster.BIN, *words, "--json", "--router", self.servers.router_address,
             "--timeout-ms", "60000"],
            env=cluster.environment(), text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(child.kill)
        return child

    def finish(self, child: subprocess.Popen[str], code: int = 0, says: str = "") -> list[Any]:
        printed, said = child.communicate(timeout=300)
        self.assertEqual(child.returncode, code, said)
        self.assertIn(says, said)
        return [json.loads(line) for line in printed.splitlines()]

    def ledger(self, command: str, *words: str, code: int = 0, says: str = "") -> list[Any]:
        return self.finish(self.start("ledger", command, self.name, *words), code, says)

    def history(self, prefix: str, last_row: str = "") -> list[str]:
        file = pathlib.Path(self.servers.path(f"{prefix}.csv"))
        rows = [f"{prefix}{n},2020-01-{n % 28 + 1:02},{prefix},{prefix}/{n % ACCOUNTS},{n}.50\n"
                for n in range(TRANSFERS)]
        file.write_text("".join(["id,date,from,to,amount\n", *rows, last_row]))
        return [str(file), "--currency", "EUR", "--outside", prefix]

    def rows(self, *flags: str) -> dict[str, str]:
        prefix = f"@ledger:{self.name}/"
        found = self.finish(self.start("scan", "--prefix", prefix, *(flags or ("--limit", "0"))))
        return {(row.get("key") or bytes.fromhex(row["key_hex"]).decode()).removeprefix(prefix):
                row.get("value", row.get("value_hex")) for row in found}

    def was_loaded(self) -> bool:
        """Calls leave the decisions of their change ids."""
        return not any(key.startswith("i:") for key in self.rows())

    def user(self, permission: str) -> list[str]:
        name = permission.replace(",", "-")
        certs = self.servers.issue(name, f"user:{name}")
        self.servers.admin("role", "add", name)
        self.servers.admin("role", "grant", name, permission, f"@ledger:{self.name}/")
        self.servers.admin("user", "add", name)
        self.servers.admin("user", "grant", name, name)
        self.servers.wait_granted(name, f"@ledger:{self.name}/")
        return ["--certs-dir", certs]

    def fed(self) -> Counter[str]:
        """The types of the changes since the last run."""
        code, out, error = cluster.run(["feed", "run", "fed", "--ledger", self.name, "--once",
                                        "--to", "-", "--placement", self.servers.placement_address])
        self.assertEqual(code, 0, error)
        changes = {(line.get("key") or line["key_hex"], line["version"]): line.get("type", "")
                   for line in map(json.loads, out.splitlines()) if "version" in line}
        return Counter(kind for kind in changes.values() if kind != "pause")

    def test_a_feed_gets_each_transfer_even_after_a_discard(self) -> None:
        loaded = {"transfer": TRANSFERS, "entry": 2 * TRANSFERS, "account": ACCOUNTS + 1,
                  "change": ACCOUNTS + 1}
        self.fed()
        self.ledger("import", *self.history("a"))
        self.assertTrue(self.was_loaded())
        self.assertEqual(self.fed(), loaded)
        self.ledger("discard", "--yes")
        self.assertEqual(self.fed()["removed_entry"], 2 * TRANSFERS)
        self.ledger("import", *self.history("a"))
        self.assertEqual(self.fed(), loaded)

    def test_it_leaves_what_calls_leave(self) -> None:
        def books() -> dict[str, str]:
            return {key: value for key, value in self.rows().items()
                    if not key.startswith("i:") and "/changes/" not in key}
        flags = self.history("a")
        self.ledger("import", *flags, "--dry-run")
        self.assertEqual(self.rows(), {})
        [told] = self.ledger("import", *flags)
        self.assertEqual((told["imported"], told["opened"]), (TRANSFERS, ACCOUNTS + 1))
        self.assertTrue(self.was_loaded())
        loaded = books()
        [told] = self.ledger("import", *self.history("a", "z,2021-01-01,a,a/1,1.00"), "--seal")
        self.assertEqual((told["imported"], told["replayed"]), (1, TRANSFERS))
        self.ledger("transfer", "live", "a/1=-1.00", "a/2=1.00")
        self.ledger("check")
        self.name += "-calls"
        self.ledger("open", "a/0", "EUR", "--importing")
        self.ledger("import", *self.history("a"))
        self.assertFalse(self.was_loaded())
        self.assertTrue(books() == loaded)

    def test_a_refused_row_is_named(self) -> None:
        self.ledger("import", *self.history("a", "z,2999-01-01,a,b,1.00"), code=1,
                    says=f"line {TRANSFERS + 2}:")
        self.assertEqual(self.rows(), {})

    def test_it_needs_only_ledger_admin(self) -> None:
        flags = self.history("a")
        self.ledger("import", *flags, "--dry-run", *self.user("read"), code=5)
        [told] = self.ledger("import", *flags, *(admin := self.user("ledger-admin")))
        self.assertEqual(told["imported"], TRANSFERS)
        self.ledger("discard", "--yes", *admin, code=5, says="write")
        self.assertEqual(self.ledger("check")[-1]["transfers"], TRANSFERS)
        [told] = self.ledger("discard", "--yes", *self.user("read,write"))
        self.assertEqual(told["transfers"], TRANSFERS)

    def test_imports_run_at_once(self) -> None:
        first, second = self.history("a"), self.history("b")
        for child in [self.start("ledger", "import", self.name, *flags)
                      for flags in (first, first, second)]:
            self.finish(child)
        self.assertEqual(self.ledger("check")[-1]["transfers"], 2 * TRANSFERS)

    def test_only_the_same_file_continues_a_killed_load(self) -> None:
        flags = self.history("a")

        def is_killed_halfway() -> bool:
            self.ledger("drop", "--yes", "--accept-damage")
            child = self.start("ledger", "import", self.name, *flags)
            while child.poll() is None and not self.rows("--limit", "1"):
                pass
            child.kill()
            return "" in (rows := self.rows()) and len(rows) < 3 * TRANSFERS
        cluster.wait_until("a load is killed halfway", is_killed_halfway, 300)
        self.ledger("import", *self.history("b"), code=1, says="half loaded")
        self.assertEqual(self.ledger("import", *flags, "--seal")[0]["sealed"], ACCOUNTS + 1)
        self.assertEqual(self.ledger("check")[-1]["transfers"], TRANSFERS)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
