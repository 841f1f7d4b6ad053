#!/usr/bin/python3
"""The Python examples reserve.py and list_services.py, run as programs against a cluster."""

import os
import shutil
import subprocess
import sys
import unittest

import cluster
from cluster import Cluster


class Examples(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(nodes=1))
        cluster.generated_client(cls.cluster.directory)
        cls.generated = cls.cluster.path("generated")
        subprocess.run(["protoc", "-Ihealth/v1", "-Ireflection/v1", f"--python_out={cls.generated}",
                        f"--plugin=protoc-gen-grpc={shutil.which('grpc_python_plugin')}",
                        f"--grpc_out={cls.generated}", "health.proto", "reflection.proto"],
                       cwd=os.path.join(cluster.ROOT, "rpc", "proto", "grpc"), check=True)

    def example(self, name, *arguments):
        certs = [self.cluster.certs("root")] if self.cluster.secure else []
        program = os.path.join(cluster.ROOT, "examples", name)
        done = subprocess.run(
            [sys.executable, "-B", program, self.cluster.router_address, *arguments, *certs],
            env={**cluster.environment(), "PYTHONPATH": self.generated}, text=True, timeout=120,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        return done.returncode, done.stdout

    def test_reserves_once_and_within_the_limit(self):
        self.assertEqual(self.example("reserve.py", "A", "R-1", "250000"),
                         (0, "reserved; the exposure became 250000\n"))
        self.assertEqual(self.example("reserve.py", "A", "R-1", "250000"),
                         (0, "reserved before; the exposure became 250000\n"))
        self.assertEqual(self.example("reserve.py", "A", "R-2", "4750001"),
                         (1, "over the limit; the exposure is 250000\n"))

    def test_rejects_an_amount_that_is_not_a_positive_integer(self):
        for amount in ("-5", "0", "2.5", "250,000"):
            code, out = self.example("reserve.py", "B", "R-3", amount)
            self.assertEqual(code, 1)
            self.assertIn("AMOUNT is a whole number", out)

    def test_lists_methods_and_health(self):
        code, out = self.example("list_services.py")
        self.assertEqual(code, 0, out)
        self.assertIn("flotilla.v1.KeyValue: Get BatchGet ", out)
        self.assertIn("\nhealth: SERVING\n", out)


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
