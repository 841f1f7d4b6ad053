#!/usr/bin/python3
"""`flotilla backup run` against a cluster with TLS, as a user who may only back up."""

import json
import os
import pathlib
import signal
import unittest

import cluster
from backups import Backup, stored_rows
from cluster import run, wait_until
from dev_cluster import lines


class Agent(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        c = cls.servers = cls.enterClassContext(
            cluster.Cluster(nodes=1, ranges=3, split_keys="k00700,k01400", secure=True))
        password = pathlib.Path(c.path("password"))
        password.write_text("a long enough password\n")
        password.chmod(0o600)
        for name, permissions in ("reader", "read"), ("keeper", "backup"):
            c.admin("user", "add", name)
            c.admin("role", "add", name)
            c.admin("role", "grant", name, permissions, "")
            c.admin("user", "grant", name, name)
            c.issue(name, f"user:{name}")
        c.admin("user", "password", "keeper", "--new-password-file", password)
        cls.login = ["--certs-dir", c.certs("reader"), "--user", "keeper",
                     "--password-file", password]
        pathlib.Path(c.path("rows")).write_bytes(lines("k", 2000, "v" * 100))
        code, _, err = run(["import", c.path("rows"), "--router", c.router_address])
        assert code == 0, err

    def setUp(self):
        self.backup = Backup(self.servers.path(self.id()))

    def launch(self, *options, user="keeper"):
        who = [] if "--user" in options else ["--certs-dir", self.servers.certs(user)]
        agent = self.backup.agent(self.servers, "--interval", "100ms", *who, *options)
        agent.log_path += os.urandom(4).hex()
        self.addCleanup(lambda: agent.child and agent.kill())
        return agent.launch()

    def result(self, agent):
        self.assertEqual(agent.wait(60), 0, agent.log())
        result = json.loads([line for line in agent.log().splitlines() if line[0] == "{"][-1])
        self.assertEqual(int(result["version"]), self.backup.newest())
        return result

    def put(self):
        code, out, err = run(["put", "k00001", "new", "--json",
                              "--router", self.servers.router_address])
        self.assertEqual(code, 0, err)
        return int(json.loads(out)["version"])

    def test_a_killed_run_goes_on_and_the_next_adds_only_changes(self):
        agent = self.launch("--rate-limit", "2KiB")
        manifests = pathlib.Path(self.backup.url, "manifest")
        wait_until("progress is stored", lambda: len(list(manifests.glob("0*"))) > 2)
        agent.kill()
        self.assertEqual(self.backup.newest(), 0)
        rest = self.result(self.launch("--json", "--keep-history"))
        stored = self.backup.command("backup", "verify")["rows"]
        whole = self.result(self.launch("--json", "--keep-history", "--full"))
        self.assertLess(rest["rows"], whole["rows"])
        self.assertEqual(stored, whole["rows"])
        self.put()
        change = self.result(self.launch("--json", *self.login))
        self.assertEqual((change["kind"], change["rows"]), ("incremental", 2))  # with its record

    def test_processes_share_a_copy_and_finish_it_after_a_kill(self):
        slow = self.launch("--share", "--rate-limit", "2KiB")
        manifests = pathlib.Path(self.backup.url, "manifest")
        wait_until("progress is stored", lambda: len(list(manifests.glob("0*"))) > 2)
        version = self.put()
        other = self.launch("--share", "--json")
        wait_until("the other has copied its ranges", lambda: any(
            piece.stat().st_size > 1000 for piece in pathlib.Path(self.backup.url).glob("piece/*")))
        slow.kill()
        self.assertLess(int(self.result(other)["version"]), version)
        self.assertEqual(self.launch("--share", "--continuous").wait(60), 2)
        rows = stored_rows(self.servers, self.backup.newest())
        with cluster.Cluster(nodes=1, secure=True) as fresh:
            self.backup.restore(fresh)
            self.assertEqual(stored_rows(fresh), rows)

    def test_root_does_not_lock_the_owner_out(self):
        manifests = pathlib.Path(self.backup.url, "manifest")
        manifests.mkdir(parents=True)
        try:
            os.chown(manifests, os.geteuid() + 1, -1)
        except OSError:
            self.skipTest("only root can give a folder away")
        agent = self.launch()
        self.assertEqual(agent.wait(60), 1)
        self.assertIn("as the owner", agent.log())
        self.assertEqual(list(manifests.iterdir()), [])

    def test_a_second_agent_takes_over_and_stores_the_last_write_when_stopped(self):
        first = self.launch("--continuous")
        self.backup.wait_restorable(first)
        second = self.launch("--continuous", "--json")
        self.assertEqual(first.wait(60), 1)
        self.assertIn("another", first.log())
        self.backup.wait_restorable(second, self.put())
        version = self.put()
        second.child.send_signal(signal.SIGINT)
        self.assertGreaterEqual(int(self.result(second)["version"]), version)
        self.assertEqual(len(self.backup.command("backup", "list")["windows"]), 1)

    def test_a_user_without_the_permission_is_refused(self):
        agent = self.launch(user="reader")
        self.assertEqual(agent.wait(60), 5, agent.log())
        self.assertRegex(agent.log(), "permission.*backup")
        self.assertEqual(list(pathlib.Path(self.backup.url).glob("manifest/*")), [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
