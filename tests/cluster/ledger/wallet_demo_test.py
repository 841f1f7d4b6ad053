#!/usr/bin/python3
"""`./dev demo --wallet` plays to its end, and the wallet's README runs as it is printed."""

# Takes about 20 s.
# Only in CI: it needs several seconds of processor time.

import contextlib
import io
import json
import os
import re
import subprocess
import sys
import tempfile
import unittest

import cluster

sys.path.insert(0, os.path.join(cluster.ROOT, "bench", "wallet"))

import wallet_demo  # noqa: E402
import books  # noqa: E402
import flotilla  # noqa: E402
from payers import first_key_of  # noqa: E402

EXAMPLE = os.path.join(cluster.ROOT, "examples", "wallet")


class Wallet(unittest.TestCase):
    def test_the_books_stay_right_through_kills_splits_and_a_restore(self):
        with contextlib.redirect_stdout(io.StringIO()) as out:
            code = wallet_demo.main("--wallet --seconds 2 --restores 1".split())
        figures = json.loads(out.getvalue())
        self.assertEqual(code, 0, figures)
        for name in "purchased", "refunded", "captured", "expired", "frozen", "kills", "splits":
            self.assertGreater(figures[name], 0, figures)

    def test_the_readme_runs_and_the_check_finds_a_forged_balance(self):
        def shell(script):
            return subprocess.run(["sh", "-ec", script], cwd=EXAMPLE, capture_output=True,
                                  text=True, timeout=120,
                                  env={**cluster.environment(),
                                       "FLOTILLA_ROUTER": servers.router_address,
                                       "PATH": f"{programs}:{os.environ['PATH']}",
                                       "PYTHONPATH": f"{cluster.ROOT}/clients/python"})
        programs = self.enterContext(tempfile.TemporaryDirectory())
        os.symlink(os.path.abspath(cluster.BIN), f"{programs}/flotilla")
        with open(f"{EXAMPLE}/README.md") as page:
            script = re.search(r"```sh\n(.*?)```", page.read(), re.S)[1]
        with cluster.Cluster(nodes=1, split_keys="", secure=False) as servers:
            done = shell(script)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertIn("75.50", done.stdout)
            self.assertEqual(re.findall('"kind": "(.*?)"', done.stdout),
                             ["paid", "purchased", "refunded", "authorized", "captured"])
            self.assertEqual(shell("./cli.py transfer salary-1 bank ada 1000").returncode, 1)
            with flotilla.Client(servers.router_address) as db:
                db.put(first_key_of("ada") + "available", "1", may_damage_ledgers=True)
                wallet = wallet_demo.Wallet(db)
                self.assertEqual([kind for kind, _ in books.add_up(wallet)], ["unbalanced"] * 2)
                self.assertIn("ada", books.statements(wallet))
            self.assertEqual([kind for kind, _ in books.check(servers)[1]], ["failed_checks"])


if __name__ == "__main__":
    unittest.main()
