#!/usr/bin/python3
"""Leases, holds and locks from the command line, on a cluster with TLS."""

# Only in CI: it needs several seconds of processor time.

import json
import pathlib
import signal
import subprocess
import time
import unittest

import cluster
from cluster import Cluster, run, wait_until


class Leases(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(Cluster(split_keys="m", secure=True))
        cls.c.issue("ada", "user:ada")
        cls.c.admin("user", "add", "ada")
        cls.c.admin("role", "add", "ada")
        cls.c.admin("user", "grant", "ada", "ada")
        cls.c.admin("role", "grant", "ada", "read,write", "ada/")
        cls.c.wait_granted("ada", "ada/")

    def where(self, user="root"):
        return ["--router", self.c.router_address, "--timeout-ms", "60000",
                "--certs-dir", str(self.c.certs(user))]

    def shell(self, *words, code=0, user="root", command=()):
        got, out, err = run([*words, *self.where(user), *command])
        self.assertEqual(got, code, out + err)
        return (err if code else out).strip()

    def exists(self, key):
        return self.shell("scan", "--prefix", key, "--keys-only") != ""

    def holder(self, key, ttl):
        """Its command prints the token, and runs until its input ends."""
        return self.background(cluster.BIN, "lock", key, "--ttl", ttl, *self.where(), "--", "sh",
                               "-c", "echo $LOCK_TOKEN; exec cat")

    def test_revoking_deletes_the_keys_in_all_ranges(self):
        lease = self.shell("lease", "grant", "10m")
        for key in "b/1", "x/1":
            self.shell("put", key, "v", "--lease", lease)
        self.assertIn("of 600.0s left", self.shell("lease", "keep-alive", lease, "--once"))
        self.assertEqual(self.shell("lease", "show", lease).splitlines()[1:], ["b/1", "x/1"])
        self.shell("lease", "revoke", lease)
        self.assertIn("has ended", self.shell("put", "b/1", "v", "--lease", lease, code=1))
        self.assertFalse(self.exists("b/1") or self.exists("x/1"))

    def test_expiry_survives_a_split_and_an_election(self):
        self.shell("put", "chairs", "5")
        began = time.monotonic()
        self.shell("put", "brief", "v", "--ttl", "3s")
        hold = self.shell("hold", "reserve", "3s", "--add", "chairs -2 min 0")
        self.c.admin("range", "split", "--key", "t")
        leader = self.c.nodes[self.c.leader_of("z")[1]]
        leader.kill()
        self.addCleanup(leader.start)
        wait_until("the key expires", lambda: not self.exists("brief"), 60, 0.2)
        self.assertGreaterEqual(time.monotonic() - began, 3)
        wait_until("the hold lapses", lambda: self.shell("get", "chairs") == "5", 60, 0.2)
        self.assertIn("has ended", self.shell("hold", "confirm", hold, code=1))

    def test_repeated_requests_take_effect_once(self):
        self.shell("put", "seats", "3")
        reserve = "hold", "reserve", "10m", "--add", "seats -2 min 0"
        hold = self.shell(*reserve, "--request-id", "r")
        self.assertEqual(self.shell(*reserve, "--request-id", "r"), hold)
        self.assertIn("refused", self.shell(*reserve, code=1))
        for words in (("hold", "confirm", hold, "--insert", "ticket paid", "--request-id", "c"),
                      ("put", "once", "v", "--ttl", "10m", "--request-id", "p")):
            for replayed in False, True:
                self.assertEqual(json.loads(self.shell(*words, "--json"))["replayed"], replayed)
        self.shell("hold", "release", hold, code=1)
        self.assertEqual(self.shell("get", "seats"), "1")

    def test_a_refused_give_back_stays_and_can_be_retried(self):
        hold = self.shell("hold", "reserve", "10m", "--add", "debt +2")
        self.shell("put", "debt", "text")
        self.shell("hold", "release", hold, code=1)
        self.assertRegex(self.shell("hold", "list"), hold + ".*debt -2\trefused")
        self.shell("put", "debt", "9")
        self.shell("hold", "release", hold)
        self.assertEqual(self.shell("get", "debt"), "7")

    def test_a_repeated_reservation_fails_once_its_amount_has_returned(self):
        self.shell("put", "stalls", "10")
        reserve = "hold", "reserve", "--add", "stalls -2 min 0", "--idempotency-key"
        hold = self.shell(*reserve, "released", "10m")
        self.assertEqual(self.shell(*reserve, "released", "10m"), hold)
        self.shell("hold", "release", hold)
        self.assertRegex(self.shell(*reserve, "released", "10m", code=1),
                         f"nothing is reserved.*{hold}.*released.*new --idempotency-key")
        self.shell(*reserve, "lapsed", "1s")
        wait_until("the hold lapses", lambda: self.shell("get", "stalls") == "10")
        code, out, _ = run([*reserve, "lapsed", "1s", "--json", *self.where()])
        self.assertEqual((code, '"state":"lapsed"' in out), (1, True), out)

    def test_a_user_has_own_keys_holds_and_request_ids(self):
        wait_until("the grant holds", lambda: run(["put", "ada/n", 0, *self.where("ada")])[0] == 0)
        reserve = "hold", "reserve", "10m", "--request-id", "same", "--add"
        roots = self.shell(*reserve, "ada/n +1")
        self.shell("hold", "confirm", self.shell(*reserve, "ada/n +1", user="ada"), user="ada")
        self.shell("hold", "release", roots, user="ada", code=5)
        self.assertEqual(self.shell("get", "ada/n"), "2")
        self.shell(*reserve, "other +1", user="ada", code=4)
        self.shell("lease", "revoke", self.shell("lease", "grant", "10m"), user="ada", code=5)
        self.shell("put", "ada/k", "v", "--ttl", "10m", user="ada")
        self.shell("put", "other", "v", "--ttl", "10m", user="ada", code=5)

    def test_a_lock_excludes_and_fences(self):
        first = self.holder("lock", "10m")
        token = int(first.stdout.readline())
        second = self.holder("lock", "10m")
        self.assertIn("is held", self.shell("lock", "lock", "--no-wait", "true", code=1))
        fenced = "write", "--guard", f"version lock {token}", "--put", "work done"
        self.shell(*fenced)
        first.send_signal(signal.SIGINT)
        self.assertEqual(first.wait(60), 143)
        self.assertGreater(int(second.stdout.readline()), token)
        self.shell(*fenced, code=1)
        second.stdin.close()
        self.assertEqual(second.wait(60), 0)
        self.shell("lock", "lock", "--no-wait", command=["--", "sh", "-c", "exit 7"], code=7)

    def test_a_holder_that_loses_its_lease_stops_its_command(self):
        holder = self.holder("lost", "6s")
        self.assertGreater(int(holder.stdout.readline()), 0)
        leases = map(json.loads, self.shell("lease", "list", "--json").splitlines())
        self.shell("lease", "revoke", *[row["id"] for row in leases if int(row["ttl_ms"]) == 6000])
        self.assertEqual((holder.wait(60), holder.stdout.read()), (75, ""))

    def test_a_holder_whose_key_is_deleted_stops_even_a_stubborn_command(self):
        holder = self.background(cluster.BIN, "lock", "taken", "--ttl", "10m", *self.where(), "--",
                                 "sh", "-c", "trap '' TERM; echo held; exec cat")
        leader = self.background(cluster.BIN, "elect", "deposed", "a", "--ttl", "10m",
                                 *self.where())
        for process, key in (holder, "taken"), (leader, "deposed"):
            self.assertNotEqual(process.stdout.readline(), "")
            self.shell("delete", key)
            self.assertEqual(process.wait(60), 75)

    def test_a_command_is_run_whatever_its_name(self):
        script = pathlib.Path(self.c.directory) / "date=2026.sh"
        script.write_text("#!/bin/sh\nexit 9\n")
        script.chmod(0o755)
        self.shell("lock", "named", command=["--", str(script)], code=9)
        self.assertIn("no such command",
                      self.shell("lock", "named", command=["--", "no-such-thing"], code=127))

    def background(self, *words, **variables):
        process = self.enterContext(subprocess.Popen(
            words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
            env=cluster.environment() | variables))
        self.addCleanup(process.kill)
        return process

    def test_the_next_candidate_leads_when_the_leader_resigns(self):
        observer = self.background(cluster.BIN, "elect", "boss", "--observe", *self.where())
        self.assertEqual(observer.stdout.readline(), "0\n")
        first = self.background(cluster.BIN, "elect", "boss", "a", "--ttl", "10m", *self.where())
        reign = first.stdout.readline()
        self.assertEqual(observer.stdout.readline(), reign)
        second = self.background(cluster.BIN, "elect", "boss", "b", "--ttl", "10m", *self.where())
        first.send_signal(signal.SIGINT)
        self.assertEqual(first.wait(60), 0)
        token, value = second.stdout.readline().split()
        self.assertEqual((int(token) > int(reign.split()[0]), value), (True, "b"))
        self.assertEqual(next(line for line in observer.stdout if line != "0\n"), f"{token}\tb\n")

    def test_the_example_sells_only_seats_that_are_still_held(self):
        def hold(order, seconds):
            process = self.background(
                pathlib.Path(cluster.BIN).parents[1] / "examples/seats", self.c.router_address,
                order, "2", seconds, FLOTILLA_CERTS_DIR=str(self.c.certs("root")))
            self.assertIn("held", process.stdout.readline())
            return process

        self.shell("put", "show/free", "4")
        prompt, slow = hold("prompt", "600"), hold("slow", "1")
        self.assertEqual(prompt.communicate("\n")[0], "bought\n")
        wait_until("the hold lapses", lambda: self.shell("get", "show/free") == "2", 60, 0.2)
        self.assertEqual(slow.communicate("\n")[0], "too late\n")
        self.assertFalse(self.exists("show/ticket/slow"))

    def test_bad_input_is_explained(self):
        for words, text in ((["lease", "grant", "30"], "such as 30s"),
                            (["put", "k", "v", "--lease", ""], "never expire"),
                            (["lease", "show", "xyz"], "not an id"),
                            (["put", "k", "v", "--ttl", "5s", "--lease", "1"], "either"),
                            (["put", "--hex", "ff" * 4100, "00", "--lease", "1"], "4096"),
                            (["hold", "reserve", "1m", "--put", "k v"], "adds")):
            self.assertIn(text, self.shell(*words, code=2))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
