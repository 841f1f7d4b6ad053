#!/usr/bin/python3
"""No command answers as if nothing were there when it merely may not look. `shop` pays and makes
holds, `support` may read everything, `clerk` only under its own prefix, and `boss` is an
administrator."""

# Takes about 4 s.

import json
import sys
import unittest
from typing import Any

import cluster

sys.path.insert(0, f"{cluster.ROOT}/clients/python")
import flotilla  # noqa: E402
from flotilla import add, put  # noqa: E402
from flotilla.v1 import kv_pb2 as kv  # noqa: E402

EXIT_USAGE, EXIT_DENIED = 2, 5
GRANTS = {"support": ("read", ""), "clerk": ("read,write", "clerk/"), "boss": ("read,admin", ""),
          "tess": ("backup", "acct/"), "gone": ("read,write", "acct/"),
          "shop": ("read,write", "acct/")}


class LeftOut(unittest.TestCase):
    c: Any
    shop: flotilla.Client

    @classmethod
    def setUpClass(cls) -> None:
        c = cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, split_keys="m", secure=True))
        for user, grant in GRANTS.items():
            c.issue(user, f"user:{user}")
            c.admin("role", "add", user)
            c.admin("role", "grant", user, *grant)
            c.admin("user", "add", user)
            c.admin("user", "grant", user, user)
        cluster.wait_until("the last grant has reached router and node",
                           lambda: cls.call("shop", "put", "acct/ready", "")[0] == 0, 120)
        cls.shop = cls.connect("shop")

    @classmethod
    def connect(cls, user: str) -> flotilla.Client:
        return cls.enterClassContext(
            flotilla.Client(cls.c.router_address, certs_dir=cls.c.certs(user), timeout=60))

    @classmethod
    def call(cls, user: str, *words: str) -> Any:
        server = (("--placement", cls.c.placement_address) if words[0] in ("admin", "feed")
                  else ("--router", cls.c.router_address))
        return cluster.run([*words, *server, "--certs-dir", cls.c.certs(user),
                            "--timeout-ms", "60000"], 120)

    def look_up(self, user: str, *words: str) -> Any:
        return self.call(user, "ledger", "key-outcome", *words)

    def test_none_says_that_it_covers_only_the_callers_keys(self) -> None:
        self.shop.write(add("acct/a", 1), idempotency_key="own")
        for user in "support", "root":
            code, out, note = self.look_up(user, "own")
            self.assertEqual((code, out, "--owner" in note), (1, "none\n", True))
            self.assertEqual(json.loads(self.look_up(user, "own", "--json")[1]),
                             {"outcome": "none", "others_left_out": True})
        self.assertEqual(self.look_up("shop", "own")[::2], (0, ""))
        code, out, note = self.look_up("root", "unused", "--owner", "shop")
        self.assertEqual((code, out, "--owner" in note, "--scope" in note),
                         (1, "none\n", False, True))
        self.assertEqual(self.look_up("root", "unused", "--owner", "shop", "--scope", "acct/a"),
                         (1, "none\n", ""))

    def test_an_administrator_ends_leases_and_holds_with_write_on_any_prefix(self) -> None:
        lease = self.call("shop", "lease", "grant", "1h")[1].strip()
        self.assertEqual(self.call("shop", "put", "acct/leased", "", "--lease", lease)[0], 0)
        hold = self.shop.hold(add("acct/g", -1), ttl=3600)
        code, _, error = self.call("boss", "lease", "revoke", lease)
        self.assertEqual((code, "on any prefix" in error), (EXIT_DENIED, True), error)
        self.c.admin("role", "grant", "boss", "write", "boss/")
        self.addCleanup(self.c.admin, "role", "revoke", "boss", "write", "boss/")
        for words in ("lease", "revoke", lease), ("hold", "release", hold.name):
            cluster.wait_until(f"{words} succeeds", lambda: self.call("boss", *words)[0] == 0, 120)
        self.assertIsNone(self.shop.get("acct/leased"))

    def test_only_an_administrator_looks_up_the_key_of_another_user(self) -> None:
        root = self.connect("root")
        for key, scope in ("plain", None), ("scoped", "acct/b"):
            where = ("--scope", scope) if scope else ()
            for owner, db in ("shop", self.shop), ("root", root):
                version = db.write(add("acct/b", 1), idempotency_key=key, scope=scope).version
                for user in "root", "boss", owner:
                    self.assertEqual(self.look_up(user, key, "--owner", owner, *where),
                                     (0, f"done: version {version}\n", ""))
                for user in "support", "clerk":
                    self.assertEqual(self.look_up(user, key, "--owner", owner, *where)[:2],
                                     (EXIT_DENIED, ""))
                found = root.look_up(key, scope=scope, owner=owner)
                self.assertEqual(found and found.version, version)
        self.assertRaises(flotilla.Denied, self.shop.look_up, "plain", owner="root")

    def test_a_mistyped_owner_is_refused_but_a_removed_one_is_found(self) -> None:
        self.connect("gone").write(add("acct/c", 1), idempotency_key="last", scope="acct/c")
        self.c.admin("user", "remove", "gone")
        cluster.wait_until("the router knows", lambda: EXIT_USAGE == self.look_up(
            "root", "unused", "--owner", "gone")[0], 120)
        self.assertEqual(self.look_up("root", "last", "--owner", "gone", "--scope", "acct/c")[0], 0)
        for owner in "shpo", "a b", "x" * 300:
            for where in (), ("--scope", "acct/c"):
                self.assertEqual(self.look_up("root", "last", "--owner", owner, *where)[:2],
                                 (EXIT_USAGE, ""))
        for owner in "root", "monitor":
            self.assertEqual(self.look_up("boss", "unused", "--owner", owner)[:2], (1, "none\n"))

    def test_a_list_tells_of_the_holds_of_others(self) -> None:
        hold = self.shop.hold(add("acct/d", -9), ttl=3600, on_confirm=[add("acct/e", 9)])
        for narrowed in (), ("--key", "acct/d"), ("--key", "acct/e"):
            code, out, note = self.call("support", "hold", "list", *narrowed)
            self.assertEqual((code, out, "left out" in note), (0, "", True))
            for user in "shop", "root", "boss":
                code, out, note = self.call(user, "hold", "list", *narrowed)
                self.assertEqual((code, hold.name in out, note), (0, True, ""))
        for user in "support", "root":
            code, out, note = self.call(user, "hold", "list", "--key", "acct/f")
            self.assertEqual((code, out, "no hold" in note), (0, "", True))
        self.assertEqual(self.call("clerk", "hold", "list", "--key", "acct/d")[0], EXIT_DENIED)
        for key in "", "k" * 5000:
            self.assertEqual(self.call("root", "hold", "list", "--key", key)[:2], (EXIT_USAGE, ""))
        theirs, own = self.connect("support").holds(key="acct/e"), self.shop.holds(key="acct/e")
        self.assertEqual((theirs, theirs.others_left_out), ([], True))
        self.assertEqual(([each.id for each in own], own.others_left_out), ([hold.id], False))

    def test_a_list_by_key_goes_on_behind_an_empty_page(self) -> None:
        """These holds take more than the 3 MiB of one scan. The last by its id is asked for."""
        holds = [self.shop.hold(add(f"acct/big/{number}", 1), ttl=3600,
                                on_confirm=[put("acct/big", bytes(60_000))])
                 for number in range(60)]
        number, last = max(enumerate(holds), key=lambda pair: pair[1].id)
        key = f"acct/big/{number}"
        with cluster.grpc_channel(self.c.router_address, certs=self.c.certs("shop")) as channel:
            first = kv.LeaseResponse.FromString(
                channel.unary_unary("/flotilla.v1.KeyValue/ListHolds")(
                    kv.LeaseRequest(key=key.encode()).SerializeToString(), timeout=60))
        self.assertEqual((len(first.list), first.more), (0, True))
        self.assertEqual(self.call("shop", "hold", "list", "--key", key)[1][:16], last.name)
        self.assertEqual([each.id for each in self.shop.holds(key=key)], [last.id])
        self.assertEqual([each.id for each in self.shop.holds(key="acct/big")],
                         sorted(each.id for each in holds))
        self.assertTrue(self.connect("support").holds(key=key).others_left_out)

    def test_a_missing_counter_is_told_from_an_empty_one(self) -> None:
        self.shop.write(add("acct/spent", 5, note=""), add("acct/spent", -5, note=""),
                        add("acct/deleted", 0, note=""), put("acct/unjournaled", "0"))
        self.shop.delete("acct/deleted")
        for key in "acct/never", "acct/spent", "acct/deleted", "acct/unjournaled":
            missing = key == "acct/never"
            for at in "now", "-1d":
                code, out, note = self.call("support", "ledger", "counter-balance", key,
                                            f"--at={at}")
                self.assertEqual((out, "there is no counter" in note), ("0\n", missing), key)
                self.assertTrue(code == 0 or not missing)
            for order in (), ("--newest-first",), ("--after=-0s",):
                code, _, note = self.call("support", "ledger", "counter-statement", key, *order)
                self.assertEqual((code, "there is no counter" in note), (0, missing), key)
            told = json.loads(self.call("support", "ledger", "counter-balance", key, "--json")[1])
            closing = self.shop.statement(key).closing
            self.assertEqual((told.get("missing", False), self.shop.balance(key).missing,
                              closing and closing.missing), (missing,) * 3, key)

    def test_a_tenant_hears_of_the_feeds_of_others(self) -> None:
        self.assertEqual(self.call("root", "feed", "run", "theirs", "--prefix", "acct/none/",
                                   "--to", "-", "--once")[0], 0)
        for words in ("feed", "list"), ("admin", "holds", "list"):
            code, out, note = self.call("tess", *words)
            self.assertEqual((code, "theirs" in out, "left out" in note), (0, False, True))
            code, out, note = self.call("root", *words)
            self.assertEqual((code, "theirs" in out, note), (0, True, ""))
        self.assertIn("other users", self.call("tess", "feed", "drop", "theirs", "--yes")[2])


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
