#!/usr/bin/python3
"""The operations max and min from the command line, over two ranges."""

# Takes about 10 s.

import concurrent.futures
import json
import subprocess
import unittest

import cluster


class MaxAndMin(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, split_keys="m", secure=False))

    def shell(self, *words, code=0, statements=""):
        done = subprocess.run(
            [cluster.BIN, *words, "--router", self.c.router_address, "--timeout-ms", "60000"],
            input=statements, capture_output=True, text=True, timeout=120, check=False,
            env=cluster.environment())
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return (done.stderr if code else done.stdout).strip()

    def numbers(self, *words):
        return [int(each) for each in json.loads(self.shell(*words, "--json"))["numbers"]]

    def test_results_come_in_the_order_of_the_operations(self):
        self.assertRegex(self.shell("write", "--max", "z/high -5", "--add", "a/count 1",
                                    "--min", "a/low 7"), "^z/high\t-5\na/count\t1\na/low\t7\ndone")
        self.assertEqual(self.numbers("write", "--max", "z/high -6", "--min", f"a/low {-2**63}",
                                      "--max", f"z/high {2**63 - 1}"), [-5, -2**63, 2**63 - 1])

    def test_a_value_that_is_no_number_refuses_the_whole_write(self):
        self.shell("put", "z/text", "07")
        self.assertIn("z/text: the value is not a number",
                      self.shell("write", "--max", "a/never 1", "--min", "z/text 1", code=1))
        self.shell("get", "a/never", code=1)
        for text in "k", "k 1 escrow", f"k {2**63}":
            self.assertIn("write --max 'KEY N'", self.shell("write", "--max", text, code=2))

    def test_a_repeat_gets_the_first_result(self):
        for flag in "--request-id", "--idempotency-key":
            words = "write", "--max", f"a/{flag} 3", "--min", f"z/{flag} 4", flag, "once"
            self.assertEqual(self.numbers(*words), [3, 4])
            self.shell("put", f"a/{flag}", "9")
            self.assertEqual(self.numbers(*words), [3, 4])

    def test_a_transaction_reads_its_own_operations_in_order(self):
        self.shell("put", "a/own", "5")
        out = self.shell("txn", statements="max a/own 3\nadd a/own 2\nget a/own\nsavepoint\n"
                         "min a/own 1\nadd a/own 1\nget a/own\nundo\nget a/own\nmax a/own 8\n"
                         "min z/own 4\nget a/own z/own\ncommit\n")
        self.assertRegex(out, "^a/own\t7\na/own\t2\na/own\t7\na/own\t8\nz/own\t4\n")
        self.assertEqual([self.shell("get", key) for key in ("a/own", "z/own")], ["8", "4"])

    def test_a_hold_takes_them_but_not_as_steps(self):
        reserve = ("hold", "reserve", "10m", "--add", "a/seats -2", "--max", "a/asked 2")
        self.shell(*reserve, "--on-confirm", "max z/bid 70", code=2)
        hold = self.shell(*reserve)
        self.shell("hold", "confirm", hold, "--keep", "a/seats -1", "--max", "z/bid 70")
        self.assertEqual([self.shell("get", key) for key in ("a/seats", "a/asked", "z/bid")],
                         ["-1", "2", "70"])

    def test_no_escrow_add_to_the_same_key_is_lost(self):
        def write(number):
            return self.numbers("write", "--add", "a/hot 1 escrow", "--max", f"z/top {number}",
                                *(["--max", "a/hot 0"] if number % 2 else []))
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            results = list(pool.map(write, range(40)))
        self.assertEqual(len({each[1] for each in results[1::2]}), 20)
        self.assertEqual([self.shell("get", key) for key in ("a/hot", "z/top")], ["40", "39"])


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
