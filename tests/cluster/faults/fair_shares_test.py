#!/usr/bin/python3
"""A flood waits for a light client of another node, and a user's limit holds."""
# Takes about 20 s.
# Only in CI: it needs several seconds of processor time.

import json
import signal
import subprocess
import time
import unittest

import cluster
from cluster import Cluster, run, wait_until
from metrics import Growth

LIMIT = 50


class FairShares(unittest.TestCase):
    def test_only_a_lighter_client_makes_a_flood_wait(self):
        with Cluster(nodes=1, ranges=2) as c:
            node = c.nodes[0]
            held = Growth("router_requests_held_back_total", c.router)
            flood = c.bench("put", "--clients", 1, "--in-flight", 3000, "--duration-s", 600,
                            "--leaders", "off", "--timeout-ms", 30000, "--no-verify")
            Growth("range_requests_total", node).wait(10000)
            self.assertEqual(held.so_far(), 0)
            light = cluster.Process("light", c.directory, [
                "bench", "put", "--clients", 1, "--in-flight", 1, "--duration-s", 600,
                "--no-verify", "--timeout-ms", 30000, "--router", f"127.0.0.1:{node.port}"])
            light.launch()
            held.wait()
            self.assertEqual(c.status()["busiest_clients"][0]["name"], "host 127.0.0.1")
            for load in light, flood:
                self.assertEqual(load.stop(number=signal.SIGINT), 0, load.tail())

    def test_the_connections_of_one_program_do_not_hold_each_other_back(self):
        with Cluster(nodes=1, ranges=2) as c:
            kv, services = cluster.generated_client(c.directory)
            held = Growth("router_requests_held_back_total", c.router)
            flood = c.bench("put", "--clients", 1, "--in-flight", 3000, "--duration-s", 600,
                            "--leaders", "off", "--timeout-ms", 30000, "--no-verify")
            Growth("range_requests_total", c.nodes[0]).wait(10000)

            def put_lightly_as(program):
                """Returns whether the flood has been held back so far."""
                call = kv.PipeCall(put=kv.PutRequest(key=b"light", value=b"1"),
                                   timeout_us=cluster.PATIENCE_MS * 1000)
                with cluster.grpc_channel(f"127.0.0.1:{c.router.port}") as channel:
                    for _ in range(20):
                        (answer,) = services.KeyValueStub(channel).Pipe(
                            iter([kv.PipeRequest(calls=[call])]), timeout=30,
                            metadata=[("flotilla-program", str(program))])
                        self.assertEqual(answer.replies[0].code, 0)
                return held.so_far() > 0

            self.assertFalse(put_lightly_as(flood.child.pid))
            wait_until("another program holds the flood back",
                       lambda: put_lightly_as(flood.child.pid + 1), 60)
            self.assertEqual(flood.stop(number=signal.SIGINT), 0, flood.tail())

    def test_a_user_is_held_to_its_limits(self):
        with Cluster(nodes=1, ranges=1, secure=True) as c:
            c.admin("user", "add", "ada")
            c.admin("user", "grant", "ada", "root")
            ada = ["--certs-dir", c.issue("ada", "user:ada"),
                   "--router", f"127.0.0.1:{c.nodes[0].port}"]
            c.admin("user", "limit", "ada", "--bytes-per-s", 100, "--yes")

            def is_refused():
                _, _, error = run(["put", "other", "v" * 5000, "--timeout-ms", 1000, *ada])
                return "over its limit of 100 bytes per second" in error
            wait_until("the limit of bytes refuses", is_refused, 60)
            self.assertEqual(run(["put", "k", "v" * 5000, "--router", ada[-1],
                                  "--certs-dir", c.certs("root")])[0], 0)

            c.admin("user", "limit", "ada", "--requests-per-s", LIMIT, "--yes")
            wait_until("the new limits replace it", lambda: run(["get", "k", *ada])[0] == 0, 60)
            for way in "--unary", "--no-unary":
                began = time.monotonic()
                code, _, error = run(["bench", "put", "--clients", 2, "--in-flight", 8, way,
                                      "--count", 2 * LIMIT, "--duration-s", 0, "--no-verify", *ada])
                self.assertEqual(code, 0, error)
                self.assertGreater(time.monotonic() - began, 0.9)  # one second is saved up
            busiest = c.status()["busiest_clients"][0]
            self.assertEqual(busiest["name"], "ada")
            self.assertGreater(busiest["limited_per_s"], 0)
            self.assertIn(f'"requests_per_s": {LIMIT}', json.dumps(c.admin("user", "list", "ada")))

            # Far over its limit, it keeps a lock for longer than the lock's time to live.
            c.admin("user", "limit", "ada", "--bytes-per-s", 100, "--yes")
            with subprocess.Popen([cluster.BIN, "txn", *ada], stdin=subprocess.PIPE, text=True,
                                  stdout=subprocess.PIPE, env=cluster.environment()) as holder:
                print("lock k", file=holder.stdin, flush=True)
                self.assertIn("v" * 5000, holder.stdout.readline())
                wait_until("it is over its limit", is_refused, 60)
                code, _, error = run(["put", "k", "w", "--router", ada[-1], "--timeout-ms", 4500,
                                      "--certs-dir", c.certs("root")])
                self.assertEqual(code, 3, error)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
