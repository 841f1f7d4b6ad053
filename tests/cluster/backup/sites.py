"""The fixture of the tests of standbys."""

import json
import unittest

import cluster
import standbys
from backups import PATIENCE_S, Backup
from cluster import Cluster, run, wait_until
from http_port import LISTEN

ACCOUNTS = [b"a", b"j", b"r", b"z"]  # in two ranges of the primary, and three of the standby


class Operator(unittest.TestCase):
    """The commands, for a test that starts only the clusters that it needs."""
    secure = False

    def start_primary(self):
        self.primary = self.enterContext(Cluster(nodes=1, split_keys="m", secure=self.secure))
        self.backup = Backup(self.primary.path("copy"))
        self.must(self.primary, "write", *(f"--put={account.decode()} 100" for account in ACCOUNTS))
        self.agent = self.start(self.backup.agent(
            self.primary, "--continuous", "--interval", "100ms", *self.access(self.primary)))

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

    def check_refuses(self, servers, words):
        """No put may succeed. One whose last attempt is open at its deadline cannot say why."""
        def says_why():
            code, _, err = self.call(servers, "put", "stray", "1", "--timeout-ms", "1500")
            self.assertNotEqual(code, 0)
            return words in err
        wait_until(f"a put is refused with '{words}'", says_why, PATIENCE_S)

    def transfer(self, servers, request_id):
        return json.loads(self.must(servers, "write", "--json", "--request-id", request_id,
                                    "--add", "a -1", "--add", "z +1"))

    def mark(self):
        return int(json.loads(self.must(self.primary, "put", "mark", "", "--json"))["version"])

    def refused(self, command, servers, *options):
        code, out, err = run(["standby", command, "--placement", servers.placement_address,
                              *options], PATIENCE_S)
        self.assertEqual(code, 1, out + err)
        return err

    def stub(self, servers):
        self.kv, services = cluster.generated_client(servers.directory)
        channel = self.enterContext(cluster.grpc_channel(servers.router_address))
        return services.KeyValueStub(channel)


class Sites(Operator):
    """A primary with a continuous backup, and a standby that has caught up."""
    nodes = 1

    def setUp(self):
        self.start_primary()
        self.second = self.enterContext(
            Cluster(nodes=self.nodes, split_keys="e,t", secure=self.secure,
                    placement_options=LISTEN))
        self.standby = standbys.Standby(self.second, self.backup)
        self.backup.wait_restorable(self.agent)
        self.follower = self.start(self.standby.follower(*self.access(self.second)))
        version = self.mark()
        # A look at the log starts no program.
        wait_until("it follows", lambda: "following" in self.follower.log()
                   or not self.follower.running(), PATIENCE_S)
        self.standby.wait_moment(self.follower, version)

    def catch_up(self):
        version = self.mark()
        self.standby.wait_moment(self.follower, version)
        return version

    def force(self):
        code, _, err = run(["standby", "promote", "--force", "--placement",
                            self.second.placement_address], PATIENCE_S)
        self.assertEqual(code, 0, err)
