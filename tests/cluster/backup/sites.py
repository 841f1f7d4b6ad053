"""The fixture of the tests of standbys."""

import json
import unittest

import cluster
import standbys
from backups import PATIENCE_S, Backup
from cluster import Cluster, run
from http_port import LISTEN

ACCOUNTS = [b"a", b"j", b"r", b"z"]  # in two ranges of the primary, and three of the standby


class Sites(unittest.TestCase):
    """A primary with a continuous backup, and a standby that has caught up."""
    nodes = 1
    secure = False

    def setUp(self):
        self.primary = self.enterContext(Cluster(nodes=1, split_keys="m", secure=self.secure))
        self.second = self.enterContext(
            Cluster(nodes=self.nodes, split_keys="e,t", secure=self.secure,
                    placement_options=LISTEN))
        self.backup = Backup(self.primary.path("copy"))
        self.standby = standbys.Standby(self.second, self.backup)
        for account in ACCOUNTS:
            self.must(self.primary, "put", account.decode(), "100")
        self.agent = self.start(self.backup.agent(
            self.primary, "--continuous", "--interval", "100ms", *self.access(self.primary)))
        self.backup.wait_restorable(self.agent)
        self.follower = self.start(self.standby.follower(*self.access(self.second)))
        self.catch_up()

    def access(self, servers):
        return ["--certs-dir", servers.certs("root")] if self.secure else []

    def start(self, process):
        process.launch()
        self.addCleanup(lambda: process.running() and process.kill())
        return process

    def call(self, servers, *arguments):
        return run([*arguments, "--router", servers.router_address, *self.access(servers)])

    def must(self, servers, *arguments):
        code, out, err = self.call(servers, *arguments, "--timeout-ms", "30000")
        self.assertEqual(code, 0, out + err)
        return out

    def transfer(self, servers, request_id):
        return json.loads(self.must(servers, "write", "--json", "--request-id", request_id,
                                    "--add", "a -1", "--add", "z +1"))

    def catch_up(self):
        version = int(json.loads(self.must(self.primary, "put", "mark", "", "--json"))["version"])
        self.standby.wait_moment(self.follower, version)
        return version

    def refused(self, command, servers, *options):
        code, out, err = run(["standby", command, "--placement", servers.placement_address,
                              *options], PATIENCE_S)
        self.assertEqual(code, 1, out + err)
        return err

    def force(self):
        code, _, err = run(["standby", "promote", "--force", "--placement",
                            self.second.placement_address], PATIENCE_S)
        self.assertEqual(code, 0, err)

    def stub(self, servers):
        self.kv, services = cluster.generated_client(servers.directory)
        channel = self.enterContext(cluster.grpc_channel(servers.router_address))
        return services.KeyValueStub(channel)
