#!/usr/bin/python3
"""An HTTP status without grpc-status is a proxy's word: every client tries again."""

# Takes about 5 s.

import itertools
import sys
import unittest

import cluster
from drivers import DRIVERS, Driver, each
from http2_proxy import Http2Proxy

# gRPC's libraries read a final code into each of the first three.
STATUSES = 404, 401, 403, 400
UNARY_WRITES = "Write", "WriteWithLease", "ReserveHold", "ConfirmHold", "Lock"


def at_first(method, count):
    """The greeting is spared, so that the calls behind it meet the statuses too."""
    return STATUSES[count - 1] if count <= len(STATUSES) and method != "Check" else None


class HttpStatus(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=False))

    def test_every_kind_of_call_gets_through_and_counts_once(self):
        def scenario(language):
            key = f"{language}/"
            with (Http2Proxy(self.c.router_address, at_first, UNARY_WRITES) as proxy,
                  Driver(language, proxy.address, 60000) as driver):
                after = driver.expect(f"put {key}count 0")
                driver.expect(f"count {key}count -")
                driver.expect("confirm " + driver.expect(f"hold {key}count 600000"))
                driver.expect(f"look_up {key}payment", "ok none")
                driver.expect(f"get {key}count", "ok 2")
                driver.expect(f"put {key}last end " + driver.expect("lease 600000"))
                self.assertEqual(driver.ask(f"watch {key}last {after}"), f"{key}last end")
                self.assertEqual(driver.read(), "ok")
                for method in "Pipe", "LookUp", "GrantLease", "WriteWithLease", "Watch":
                    self.assertGreater(proxy.calls[method], len(STATUSES), (language, method))
        each(scenario, DRIVERS)

    def test_the_last_error_names_the_status(self):
        """On a machine that stalls, an attempt may end otherwise. The call is then made again."""
        def scenario(language):
            with (Http2Proxy(self.c.router_address, lambda *_: 403) as proxy,
                  Driver(language, proxy.address, 300) as driver):
                for line in "get key", "lease 1000":
                    cluster.wait_until(f"{language} names the status", lambda: (
                        "HTTP status 403" in driver.expect(line, "not-done")))
        each(scenario, DRIVERS)

    def test_a_command_tries_again(self):
        """It is patient only for seconds, which a stall may use up."""
        keys = itertools.count()

        def gets_through():
            with Http2Proxy(self.c.router_address, at_first) as proxy:
                return cluster.run(["put", next(keys), "x", "--router", proxy.address])[0] == 0
        cluster.wait_until("a put gets through", gets_through, 60)


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
