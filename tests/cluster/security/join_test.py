#!/usr/bin/python3
"""A new node gets its certificate with a join token, from three members of placement."""

# Only in CI: it needs several seconds of processor time.

import json
import os
import pathlib
import shutil
import sys
import tempfile
import time
import unittest

import cluster
from cluster import Cluster, Process, run, wait_until

SECRET_DIGITS = 32


def flipped(token, at):
    return token[:at] + ("1" if token[at] == "0" else "0") + token[at + 1:]


class Join(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        directory = tempfile.mkdtemp(prefix="flotilla-join-test-")
        c = Cluster(nodes=1, ranges=1, members=3, secure=True, directory=directory,
                    placement_options=["--ca-dir", f"{directory}/ca"])
        c.cert("revoke", "01")  # so that there is a list to pass on
        for member in c.members:
            member.arguments += ["--audit-log", c.path(f"{member.name}.audit")]
            shutil.copy(c.path("ca/ca.crl"), c.certs(member.name))
        cls.c = cls.enterClassContext(c)
        c.leading_member()

    def newcomer(self, name, token, *options, placement=None):
        c, port = self.c, cluster.free_port()
        node = Process(name, c.directory, [
            "node", "--data-dir", c.path(name), "--certs-dir", c.certs(name), "--join-token", token,
            "--listen", f"127.0.0.1:{port}", "--placement", placement or c.placement_address, *options], port)
        self.addCleanup(lambda: node.child and node.kill())
        return node

    def expect_refused(self, node, text, code=1):
        node.launch()
        wait_until("it ends or serves", lambda: not node.running() or os.path.exists(node.ready_path))
        self.assertFalse(os.path.exists(f"{self.c.certs(node.name)}/tls.crt"))
        self.assertEqual(node.wait(), code, node.tail())
        self.assertIn(text, node.tail(1))

    def wait_audited(self, *texts):
        def lines():
            return "".join(f.read_text() for f in pathlib.Path(self.c.directory).glob("*.audit")).splitlines()
        wait_until(f"{texts} is audited", lambda: any(all(t in line for t in texts) for line in lines()))

    def test_a_token_outlives_its_leader_and_admits_one_node(self):
        c = self.c
        invited = c.admin("join-token")
        leader = c.leading_member()
        leader.kill()
        node = self.newcomer("invited", invited["token"]).start()
        leader.start()
        shown = json.loads(run(["cert", "show", c.certs("invited"), "--json"])[1])
        self.assertEqual((shown["principal"], shown["serial"]), (invited["principal"], invited["serial"]))
        self.assertTrue(os.path.exists(f"{c.certs('invited')}/ca.crl"))
        self.wait_audited("IssueCertificate", invited["serial"])
        self.expect_refused(self.newcomer("second", invited["token"]), "unknown, used or expired")
        self.wait_audited("IssueCertificate", "refusal")

        c.admin("node", "rename", invited["principal"].removeprefix("node:"), "db4")
        c.issue("invited", invited["principal"])  # renewed
        self.assertEqual(node.stop(), 0)
        node.start()  # the same command line: the token is not needed again
        code, _, err = run(["put", "k", "v", "--router", f"127.0.0.1:{node.port}", "--timeout-ms", 30000])
        self.assertEqual(code, 0, err)
        self.expect_on_no_disk(invited["token"][:SECRET_DIGITS])

    def expect_on_no_disk(self, secret):
        for path in pathlib.Path(self.c.directory).rglob("*"):
            try:
                data = path.read_bytes()
            except (IsADirectoryError, FileNotFoundError):
                continue
            self.assertFalse(secret.encode() in data or bytes.fromhex(secret) in data, path)

    def test_mistakes_do_not_spend_it(self):
        token = self.c.admin("join-token")["token"]
        self.expect_refused(self.newcomer("late", flipped(token, len(token) - 1)), "does not present")
        self.expect_refused(self.newcomer("late", flipped(token, 0)), "unknown, used or expired")
        self.expect_refused(self.newcomer("late", token[:-2]), "hexadecimal", code=2)
        self.expect_refused(self.newcomer("late", token, "--name", "node1"), "leave out --name", code=2)
        self.newcomer("late", token).start()

    def test_it_expires(self):
        token = self.c.admin("join-token", "--lifetime-s", 1)["token"]
        end = time.time() + 1
        wait_until("its second is over", lambda: time.time() > end)
        self.expect_refused(self.newcomer("expired", token), "unknown, used or expired")

    def test_placement_itself_bounds_the_lifetime(self):
        cluster.generated_client(self.c.directory, "auth")  # which placement.proto imports
        placement, stubs = cluster.generated_client(self.c.directory, "placement")
        day_s = 86400
        with cluster.grpc_channel(f"127.0.0.1:{self.c.leading_member().port}") as channel:
            for lifetime_s in 0, day_s, day_s + 1, 2**32 - 1:
                answer = stubs.PlacementStub(channel).CreateJoinToken(
                    placement.CreateJoinTokenRequest(lifetime_s=lifetime_s), timeout=30)
                self.assertEqual(bool(answer.token), lifetime_s == day_s, answer.outcome)

    def test_only_administrators_invite(self):
        c = self.c
        c.admin("user", "add", "ada")
        for certs in c.issue("ada", "user:ada"), c.certs("node1"):
            code, out, err = run(["admin", "join-token", "--placement", c.placement_address, "--certs-dir", certs])
            self.assertEqual((code, out), (1, ""), err)
            self.assertIn("permission", err)

    def test_a_signal_ends_the_wait_for_placement(self):
        node = self.newcomer("lonely", "0" * 96, placement=f"127.0.0.1:{cluster.free_port()}").launch()
        wait_until("it says that it waits", lambda: "placement_waiting" in node.log())
        self.assertEqual(node.stop(), 0, node.tail())


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
