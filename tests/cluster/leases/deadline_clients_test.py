#!/usr/bin/python3
"""The Python, TypeScript and Go clients set, read, watch and copy the deadlines of keys."""

# Takes about 15 s.

import os
import subprocess
import sys
import unittest
from typing import Any

import cluster
from go_programs import GO, ROOT


class Clients(unittest.TestCase):
    servers: Any

    @classmethod
    def setUpClass(cls) -> None:
        cls.servers = cls.enterClassContext(cluster.Cluster(nodes=1, split_keys="m"))

    def check(self, *command: str | os.PathLike[str]) -> None:
        environment = {**cluster.environment(), "FLOTILLA_ROUTER": self.servers.router_address,
                       "FLOTILLA_BIN": cluster.BIN, "PYTHONPATH": str(ROOT / "clients/python")}
        done = subprocess.run(command, env=environment, capture_output=True, text=True,
                              timeout=300, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_python(self) -> None:
        self.check(sys.executable, "-B", ROOT / "tests/clients/python/deadlines.py")

    def test_node(self) -> None:
        self.check("node", ROOT / "tests/clients/node/deadlines.mjs")

    def test_go(self) -> None:
        """Its tests start a cluster of their own."""
        self.check(GO, "test", "-count=1", "-vet=off", "-run=Deadlines|KeepTTL|Responses",
                   "example.org/flotilla")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
