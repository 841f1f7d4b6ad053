#!/usr/bin/python3
"""The data of every release opens whole, and its request ids book nothing a second time."""

# Takes about 105 s.
# Only in CI: it needs several seconds of processor time.

import json
import pathlib
import sys
import unittest

import cluster
import zones

sys.path.append(f"{cluster.ROOT}/tests/releases")
try:
    import catalog
    import controls
    import journals
    import stored
    import timers
except ModuleNotFoundError as missing:
    cluster.skip(str(missing))


class StoredClusters(unittest.TestCase):
    def expect_ranges(self, servers, contents):
        """Until a range's leader has reported, placement shows it as part of an older range."""
        cluster.wait_until("placement shows the stored ranges", lambda: contents["starts"] == [
            r["start"] for r in servers.wait_led()["ranges"]])

    def expect_unchanged(self, servers, contents):
        client = stored.Client(servers)
        self.assertEqual(client.rows(), contents["rows"])
        self.assertEqual(stored.answers(servers, contents["requests"]), contents["answers"])
        stored.repeat_transactions(servers, contents)
        self.assertEqual(client.rows(), contents["rows"], "a repeated request has written")

    def expect_ledgers(self, servers, contents):
        for name, acked in contents["ledgers"].items():
            verdict = json.loads(servers.must("bench", "verify", "--ledger", servers.path(name)))
            self.assertEqual(verdict["acked"], acked * (2 if "counterparties" in name else 1))
            cluster.expect_clean(verdict)

    def expect_user(self, servers):
        """With the stored password, and no more than the stored role allows."""
        password = pathlib.Path(servers.path("password"))
        password.write_text(stored.PASSWORD + "\n")
        password.chmod(0o600)
        login = ["--router", servers.router_address, "--user", "ada", "--password-file", password]
        self.assertEqual(cluster.run(["get", "a/balance", *login])[0], 0)
        self.assertEqual(cluster.run(["get", "issuer/", *login])[0], 5)

    def expect_new_write_once(self, servers):
        client = stored.Client(servers)
        before = int(servers.must("get", "a/total"))
        request = client.adding(b"after the upgrade", b"a/total", b"z/total").SerializeToString()
        for _ in range(2):
            self.assertEqual(list(client.call("Write", request).numbers)[0], before + 5)
        self.assertEqual(int(servers.must("get", "a/total")), before + 5)

    def expect_audited(self, servers, prefix):
        def is_recorded():
            servers.must("put", f"{prefix}audited", "1")
            text = pathlib.Path(servers.path("audit")).read_text()
            return any({"kind": "data", "action": "put", "key": f"{prefix}audited"}.items()
                       <= json.loads(line).items() for line in text.split("\n")[:-1])
        cluster.wait_until("a put under the stored rule is audited", is_recorded)

    def expect_loss_is_seen(self, servers, contents):
        ledger = servers.path(next(iter(contents["ledgers"])))
        run = pathlib.Path(ledger).read_text().split()[2]
        keys = (bytes.fromhex(key).decode("latin-1") for key, _, _ in contents["rows"])
        servers.must("delete", next(key for key in keys if f"/R-{run}-" in key))
        code, out, _ = cluster.run(["bench", "verify", "--ledger", ledger,
                                    "--router", servers.router_address])
        self.assertEqual((code, json.loads(out)["lost"]), (1, 1))

    def test_each_release(self):
        self.assertTrue(catalog.RELEASES)
        for release in catalog.RELEASES:
            with self.subTest(release), stored.unpacked(release) as (servers, contents):
                servers.drop_security_options()
                if "audited_prefix" in contents:
                    servers.router.arguments += ["--audit-log", servers.path("audit"),
                                                 "--audit-keys"]
                self.expect_ranges(servers.start(), contents)
                self.expect_unchanged(servers, contents)
                self.expect_ledgers(servers, contents)
                servers.crash()  # what this build has made of the directories opens too
                self.expect_unchanged(servers.start(), contents)
                servers.must("admin", "check")
                if contents["secure"]:
                    self.expect_user(servers)
                if "timers" in contents:
                    timers.settle(servers, contents["timers"])
                if "audited_prefix" in contents:
                    self.expect_audited(servers, contents["audited_prefix"])
                self.expect_new_write_once(servers)
                self.expect_loss_is_seen(servers, contents)

    def test_stored_permissions_safeguards_and_rules_are_honoured(self):
        for release in catalog.since("1651f303"):
            with self.subTest(release), stored.unpacked(release) as (servers, contents):
                controls.expect_access(servers.start())
                controls.expect_safeguards(servers)
                controls.expect_rules(servers, contents["rules"])
                if release in catalog.since("48799125"):
                    controls.expect_steering(servers)

    def test_stored_keys_expire_by_their_last_put_a_year_later(self):
        for release in catalog.since("1651f303"):
            with self.subTest(release), stored.unpacked(release, stored.YEAR_MS) as (servers, _):
                timers.expect_keys_a_year_older(servers.start())

    def test_stored_holds_lapse_with_their_steps_a_year_later(self):
        with stored.unpacked("72be4605", age_ms=stored.YEAR_MS) as (servers, _):
            servers.start()
            cluster.wait_until("no hold is open",
                               lambda: not servers.must("hold", "list", "--json"), 120, 0.2)
            journals.expect_lapsed(servers)


if __name__ == "__main__":
    cluster.need_binary()
    zones.enter()  # where that is possible: the nodes dial their stored addresses at first
    unittest.main()
