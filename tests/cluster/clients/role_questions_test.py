#!/usr/bin/python3
"""What the clients make of a cluster that tells its role slowly, or is a drill. Both are mocks."""

# Only in CI: it runs the clients of four languages for many rounds of questions.

import concurrent.futures
import tempfile
import time
import unittest

import grpc

import cluster
import drivers
from backups import PATIENCE_S
from drivers import DRIVERS, Driver

SLOW_S = 1.5  # longer than a client waits at first


class Site(grpc.GenericRpcHandler):
    """It tells its role, and counts the other calls for keys, which it refuses."""

    def __init__(self, role, delay_s):
        self.role, self.delay_s = role, delay_s
        self.questions = self.calls = 0
        self.server = grpc.server(concurrent.futures.ThreadPoolExecutor(8), [self])
        self.address = f"127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"
        self.server.start()

    def service(self, details):
        if details.method.endswith("/Role"):
            return grpc.unary_unary_rpc_method_handler(self.tell_role)
        self.calls += "KeyValue" in details.method
        return None

    def tell_role(self, *_):
        self.questions += 1
        time.sleep(self.delay_s)
        return self.role.SerializeToString()


class Questions(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.kv, _ = cluster.generated_client(cls.enterClassContext(tempfile.TemporaryDirectory()))

    def site(self, delay_s=0, **role):
        site = Site(self.kv.RoleResponse(**role), delay_s)
        self.addCleanup(site.server.stop, 0)
        return site

    @staticmethod
    def read_until(client, what, condition):
        cluster.wait_until(f"{client.language} {what}",
                           lambda: client.ask("get a") and condition(), PATIENCE_S, 0.2)

    def test_a_switch_to_a_slow_cluster_is_seen(self):
        def scenario(language):
            own, other = self.site(), self.site(SLOW_S, promoted_at=7, switched=True)
            with Driver(language, own.address, 500, standby=other.address) as client:
                self.read_until(client, "moves", lambda: other.calls)
        drivers.each(scenario, DRIVERS)

    def test_a_drill_is_not_used_even_if_it_is_named_first(self):
        def scenario(language):
            own, other = self.site(drill=True, unproven=True), self.site(promoted_at=5)
            with Driver(language, own.address, 500, standby=other.address) as client:
                self.read_until(client, "knows both", lambda: other.questions > 2)
                other.role, asked = self.kv.RoleResponse(), other.questions
                self.read_until(client, "asks again", lambda: other.questions > asked + 2)
                other.role = self.kv.RoleResponse(promoted_at=7, switched=True)
                self.read_until(client, "moves", lambda: other.calls)
            self.assertEqual(own.calls, 0, language)
        drivers.each(scenario, DRIVERS)


if __name__ == "__main__":
    unittest.main()
