#!/usr/bin/python3
"""The console's views of data: what they show, to whom, and what they leave in the audit log."""

# Takes about 30 s.
# Only in CI: it starts three clusters, and waits for a node that is stopped.

import concurrent.futures
import json
import pathlib
import unittest
import urllib.parse
from typing import Any

import cluster
from cluster import Cluster, Process, wait_until
from console_test import DATA_VIEWS, DOCUMENTED, OPTIONAL, hold, seen
from http_port import LISTEN, connect, get
from ledger_scene import HUGE, MARKUP, SALES, flotilla, ledger_scene

ESCAPED = r"<img src=x onerror=alert(1)>/\xc3\xbc&%#\x5c"
ADA = {"ledger": "shop", "id": "ada"}
QUERIES = {"keys": {"prefix": "stock/"}, "key": {"key": "stock/tea"}, "ledgers": {},
           "accounts": {"ledger": "shop"}, "account": ADA, "balances": ADA, "entries": ADA,
           "pending": ADA, "changes": ADA, "transfer": {"ledger": "shop", "id": "order-17"},
           "transfers": {"ledger": "shop"}, "trial-balance": {"ledger": "shop"}}


def ask(member: Process, certs: str | None, view: str, **parameters: Any) -> tuple[int, Any]:
    """The first answer that is final."""
    path = f"/api/v1/{view}?{urllib.parse.urlencode(parameters)}"
    answer = wait_until(f"{path} is answered",
                        lambda: (one := get(member, path, certs)).status != 503 and one, 120, 0.2)
    is_json = answer.headers["Content-Type"] == "application/json"
    return answer.status, json.loads(answer.text) if is_json else {"error": answer.text}


class WithTls(unittest.TestCase):
    """A follower is asked, and the only node serves no clients. The last test stops that node."""

    c: Cluster
    follower: Process

    @classmethod
    def setUpClass(cls) -> None:
        cls.c = c = Cluster(nodes=1, ranges=1, members=3, secure=True, placement_options=LISTEN)
        c.nodes[0].arguments += ["--serve-clients=false", "--audit-log", c.path("audit")]
        cls.enterClassContext(c)
        for name in "monitor", "clerk", "app":
            c.issue(name, f"user:{name}")
        for command in ("audit add stock/", "role add shop", "role grant shop read @ledger:shop/",
                        "user add app", "user grant app shop",
                        "user add clerk", "user grant clerk monitor", "user grant clerk shop"):
            c.admin(*command.split())
        with flotilla.Client(c.router_address, certs_dir=c.certs("root"), timeout=120) as db:
            ledger_scene(db)
            db.put("code/7", "ada", ttl=3600)
        leader = c.leading_member()
        cls.follower = next(member for member in c.members if member is not leader)

    def ask(self, view: str, user: str = "root", **parameters: Any) -> tuple[int, Any]:
        return ask(self.follower, self.c.certs(user), view, **parameters)

    def api(self, view: str, **parameters: Any) -> Any:
        status, answer = self.ask(view, **parameters)
        self.assertEqual(status, 200, answer)
        hold(view, answer)
        return answer

    def pages(self, view: str, field: str, **parameters: Any) -> list[Any]:
        answer = self.api(view, **parameters)
        self.assertLessEqual(len(answer[field]), parameters.get("limit", 1))
        parameters["cursor"] = answer["cursor"]
        return [*answer[field], *(answer["cursor"] and self.pages(view, field, **parameters) or [])]

    def audited(self, **fields: str) -> list[Any]:
        lines = pathlib.Path(self.c.path("audit")).read_text().split("\n")[:-1]
        return [record for record in map(json.loads, lines) if fields.items() <= record.items()]

    def test_1_keys_are_paged_with_one_row_for_a_journal(self) -> None:
        expected = [("stock/" + ESCAPED, False), ("stock/cups", False), ("stock/photo", False),
                    ("stock/tea", False), ("stock/tea", True),
                    ("stock/wide", False), ("stock/wide", True)]
        for limit in 1, 2, 5, 100:
            rows = self.pages("keys", "rows", prefix="stock/", limit=limit)
            self.assertEqual([(row["key"], row["journal"]) for row in rows], expected)
        self.assertEqual((rows[2]["value"], rows[2]["value_bytes"]), (r"\xff" * 256, 100000))
        self.assertEqual(len(self.pages("keys", "rows", prefix=r"stock/tea\x00", limit=50)), 60)
        self.assertEqual(self.pages("ledgers", "ledgers", limit=1), ["shop", "tokens"])

    def test_1_a_missing_counter_is_told_from_an_empty_one(self) -> None:
        entries = self.pages("key", "entries", key="stock/tea", limit=25)
        self.assertEqual([entry["sum"] for entry in entries], [str(60 - i) for i in range(60)])
        for key, expected in ("stock/cups", (True, "0", [])), ("stock/cup", (False, None, [])):
            answer = self.api("key", key=key)
            self.assertEqual((answer["exists"], answer["value"], answer["entries"]), expected)
        self.assertEqual(self.api("key", key="stock/wide")["entries"][0]["delta"], str(HUGE))
        self.assertFalse(self.api("key", key="k" * 4096)["exists"])

    def test_1_a_key_with_a_ttl_has_its_deadline(self) -> None:
        answer = self.api("key", key="code/7")
        written_ms = int(answer["version"]) >> 18
        self.assertAlmostEqual(answer["expires_at_ms"], written_ms + 3600000, delta=60000)
        self.assertIsNone(self.api("key", key="stock/cups")["expires_at_ms"])

    def test_1_an_account_has_its_balances_pending_transfers_and_entries(self) -> None:
        account = self.api("account", **ADA)
        self.assertEqual([account[name] for name in ("posted", "held", "floor", "ceiling", "data")],
                         ["15500", "4000", "0", None, "Ada Lovelace"])
        changes = self.pages("changes", "changes", ledger="shop", id="kiosk", limit=1)
        self.assertEqual([(each["what"], each["user"], each["ceiling"]) for each in changes],
                         [(["opened"], "root", "1000000"), (["data"], "root", "1000000")])
        pending = self.api("pending", **ADA)["transfers"]
        self.assertEqual([(one["id"], one["amount"]) for one in pending], [("hotel-2", "-4000")])
        pending = self.pages("pending", "transfers", ledger="shop", id="seller", limit=1)
        self.assertEqual({one["id"] for one in pending}, {"hotel-2", "tip-1"})
        self.assertEqual(self.api("account", ledger="shop", id="fees")["ceiling"], "1000000")
        entries = self.pages("entries", "entries", **ADA, limit=4)
        self.assertEqual([one["transfer"] for one in entries],
                         ["hotel-2", "refund-17", "fare-5", "ride-5", "order-17", "deposit-1"])
        accounts = self.pages("accounts", "accounts", ledger="shop", limit=2)
        self.assertEqual([one["id"] for one in accounts],
                         ["ada", "bank", "fees", "kiosk", "seller"])
        self.assertEqual(self.api("account", ledger="tokens", id=ESCAPED)["posted"], str(HUGE))
        for view in "account", "balances", "changes", "entries", "pending", "transfer":
            self.assertIs(self.ask(view, ledger="shop", id="nobody")[1]["found"], False)

    def test_1_reports_are_of_their_moment(self) -> None:
        order = self.api("entries", **ADA)["entries"][-2]
        self.assertEqual(order["summary"], {"data": r"{\x22items\x22: 3}", "forced": False,
                                            "others": ["seller", "fees"], "other_count": 2})
        self.assertEqual(self.api("accounts", **ADA, at=order["at"])["accounts"][0]["posted"],
                         "15000")
        trial = self.api("trial-balance", ledger="shop", prefixes=r"a\x0as", at=order["at"])
        self.assertEqual([(total["prefix"], int(total["credits"])) for total in trial["totals"]],
                         [("", 300 + SALES), ("a", 15000), ("s", 9700)])
        later = self.pages("transfers", "transfers", ledger="shop", after=order["at"], limit=1)
        self.assertCountEqual([one["id"] for one in later], ["fare-5", "refund-17"])
        every = self.pages("transfers", "transfers", ledger="shop", limit=100)
        self.assertEqual([one["legs"][1]["decimals"] for one in every], [2] * (SALES + 4))

    def test_2_a_trial_balance_has_pages(self) -> None:
        """It adds a ledger, so it follows the test that lists them."""
        rows = pathlib.Path(self.c.path("many.csv"))
        rows.write_text("date,from,to,amount\n"
                        + "".join(f"2024-01-01,bank,u{i},1.00\n" for i in range(1100)))
        code, _, error = cluster.run(
            ["ledger", "import", "many", rows, "--currency", "EUR", "--outside", "bank", "--seal",
             "--router", self.c.router_address, "--certs-dir", self.c.certs("root"),
             "--timeout-ms", 120000], 180)
        self.assertEqual(code, 0, error)
        totals = self.pages("trial-balance", "totals", ledger="many")
        self.assertEqual(sum(total["accounts"] for total in totals), 1101)

    def test_1_a_long_history_is_sampled(self) -> None:
        short = self.api("balances", **ADA, seconds=86400)
        self.assertEqual((short["sampled"], [int(point["posted"]) for point in short["points"]]),
                         (False, [0, 25000, 15000, 15000, 13500, 15500, 15500, 15500]))
        long = self.api("balances", ledger="shop", id="kiosk")
        amounts = [int(point["posted"]) for point in long["points"]]
        self.assertEqual((long["sampled"], long["exact"], amounts[0], amounts[-1]),
                         (True, True, 1, SALES))
        self.assertEqual(amounts, sorted(amounts))
        self.assertLessEqual(len(amounts), 42)

    def test_1_a_transfer_has_its_legs_and_what_became_of_it(self) -> None:
        def transfer(name: str) -> Any:
            return self.api("transfer", ledger="shop", id=name)
        order = transfer("order-17")
        self.assertEqual({leg["account"]: (leg["amount"], leg["reversed"], leg["decimals"])
                          for leg in order["legs"]},
                         {"ada": ("-10000", "2000", 2), "seller": ("9700", "2000", 2),
                          "fees": ("300", "0", 2)})
        self.assertEqual((order["reversals"], transfer("refund-17")["of"]),
                         (["refund-17"], "order-17"))
        self.assertEqual((transfer("ride-5")["posting"], transfer("hotel-2")["state"]),
                         ("fare-5", "pending"))
        self.assertEqual(transfer("order-18")["decline"],
                         {"cause": "insufficient_funds", "account": "ada"})

    def test_1_bad_parameters_are_refused(self) -> None:
        for view, parameters in (
                ("account", {"id": "ada"}), ("account", {**ADA, "id": r"ada\x00x"}), ("key", {}),
                ("keys", {"limit": 101}), ("keys", {"prefix": "b", "cursor": "a"}),
                ("keys", {"prefix": "\\"}), ("entries", {**ADA, "cursor": "x"}),
                ("transfer", {"ledger": "a/b", "id": MARKUP})):
            self.assertEqual(self.ask(view, **parameters)[0], 400, (view, parameters))

    def test_2_every_documented_field_was_seen(self) -> None:
        self.assertEqual(set(QUERIES), DATA_VIEWS)
        for view in DATA_VIEWS:  # ledger_json_test.py sees the optional ones
            self.assertEqual(set(DOCUMENTED[view]) - seen[view] - OPTIONAL[view], set(), view)

    def test_2_each_viewer_has_only_its_own_permissions(self) -> None:
        wait_until("the clerk may read", lambda: self.ask("account", "clerk", **ADA)[0] == 200)
        for view, parameters in QUERIES.items():
            status, answer = self.ask(view, "monitor", **parameters)
            self.assertEqual(status, 403, view)
            self.assertRegex(answer["error"], "monitor.*read")
            self.assertEqual(self.ask(view, "clerk", **parameters)[0],
                             200 if "ledger" in parameters else 403, view)
        self.assertEqual(self.ask("account", "clerk", ledger="tokens", id="nobody")[0], 403)
        answer = get(self.follower, "/api/v1/account?ledger=shop&id=ada", self.c.certs("app"))
        self.assertEqual(answer.status, 403, "the console itself needs monitor")
        code, _, error = cluster.run(["get", "stock/tea", "--timeout-ms", 1000,
                                      "--router", f"127.0.0.1:{self.c.nodes[0].port}"])
        self.assertNotEqual(code, 0, f"the node serves a client: {error}")

    def test_2_a_tuples_grant_lists_its_keys(self) -> None:
        for key in '("t", 1)', r'("t\x00u", 1)':
            self.assertEqual(cluster.run(["put", "--tuple", key, "1",
                                          "--router", self.c.router_address])[0], 0)
        self.c.admin("role", "grant", "shop", "read", "--tuple", '("t")')
        self.addCleanup(self.c.admin, "role", "revoke", "shop", "read", "--tuple", '("t")')
        query = {"prefix": r"\x02t\x00", "tuple": "true"}
        wait_until("the clerk may read", lambda: self.ask("keys", "clerk", **query)[0] == 200)
        self.assertEqual([row["key"] for row in self.api("keys", **query)["rows"]],
                         [r"\x02t\x00\x15\x01"])
        self.assertEqual(self.ask("keys", "clerk", prefix=query["prefix"])[0], 403)

    def test_2_the_audit_log_names_the_viewer_and_the_browser(self) -> None:
        for user, fields in ("root", {"action": "export"}), ("monitor", {"kind": "refusal"}):
            def is_recorded() -> bool:
                connection = connect(self.follower, self.c.certs(user))
                self.addCleanup(connection.close)
                connection.request("GET", "/api/v1/keys?prefix=stock/")
                addresses.add(f"ipv4:127.0.0.1:{connection.sock.getsockname()[1]}")
                connection.getresponse().read()
                return any(record["address"] in addresses
                           for record in self.audited(principal=f"user:{user}", **fields))
            addresses: set[str] = set()
            wait_until(f"the request of {user} is recorded", is_recorded, 60, 0.3)

    def test_3_few_queries_wait_for_a_node_and_no_failure_looks_empty(self) -> None:
        def keys(_: int) -> Any:
            return get(self.follower, "/api/v1/keys", self.c.certs("root"))

        def some_are_turned_away() -> bool:
            self.assertEqual(self.ask("keys", limit=1)[0], 200)
            self.c.nodes[0].pause()
            answers = pool.map(keys, range(30))
            turned_away = any("share of placement's time" in one.text for one in answers)
            self.assertEqual(self.ask("nodes")[0], 200)
            self.c.nodes[0].resume()
            return turned_away
        with concurrent.futures.ThreadPoolExecutor(30) as pool:
            wait_until("some queries are turned away", some_are_turned_away, 240)
        self.assertEqual(self.c.nodes[0].stop(), 0)
        self.assertEqual(keys(0).status, 503)


class WithoutTls(unittest.TestCase):
    def test_plaintext_shows_data_only_if_the_operator_asks(self) -> None:
        with Cluster(nodes=1, ranges=1, secure=False, placement_options=LISTEN) as c:
            for view, parameters in QUERIES.items():
                status, answer = ask(c.placement, None, view, **parameters)
                self.assertEqual(status, 403)
                self.assertIn("--insecure-console-data", answer["error"])
            c.placement.kill()
            c.placement.arguments.append("--insecure-console-data")
            c.placement.start()
            self.assertEqual(ask(c.placement, None, "keys")[1]["rows"], [])

    def test_a_foreign_host_name_gets_no_data(self) -> None:
        """The server does not take this spelling for loopback, so it acts as on a wildcard."""
        with Cluster(nodes=1, ranges=1, secure=False, placement_options=[
                "--http-listen", "127.1:0", "--insecure", "--insecure-listen-anywhere",
                "--insecure-console-data", "--console-hosts", "db.example, proxy:8080"]) as c:
            def is_refused(path: str, host: str) -> bool:
                answer = get(c.placement, path, Host=host)
                return answer.status == 403 and "--console-hosts" in answer.text
            for view in DATA_VIEWS:
                self.assertTrue(is_refused(f"/api/v1/{view}", "other.example"), view)
            for host in "db.example.net", "xdb.example", "127.0.0.1.example", "proxy,a", ".":
                self.assertTrue(is_refused("/api/v1/keys", host), host)
            for host in "localhost:1", "192.0.2.1", "[::1]:80", "DB.example.:80", "proxy":
                self.assertFalse(is_refused("/api/v1/keys", host), host)
            for path in "/", "/metrics", "/readyz", "/api/v1/nodes":
                self.assertFalse(is_refused(path, "other.example"), path)
            for hosts in "a,*.example", "http://db.example":
                code, _, error = cluster.run(["placement", "--data-dir", c.path("unused"),
                                              "--listen", "127.0.0.1:0", "--console-hosts", hosts])
                self.assertEqual((code, "is not a host name" in error), (2, True), error)

    def test_a_node_takes_no_user_on_trust_from_a_caller_in_plaintext(self) -> None:
        allow = ["--insecure", "--tls-mode", "allow"]
        with Cluster(nodes=1, ranges=1, secure=True, node_options=allow, router_options=allow,
                     placement_options=[*LISTEN, *allow]) as c:
            status, answer = ask(c.placement, c.issue("monitor", "user:monitor"), "keys")
            self.assertEqual(status, 403)
            self.assertIn("only if placement calls it with TLS", answer["error"])
            self.assertEqual(ask(c.placement, c.certs("root"), "keys")[0], 200)


if __name__ == "__main__":
    unittest.main()
