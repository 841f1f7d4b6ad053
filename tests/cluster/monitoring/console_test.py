#!/usr/bin/python3
"""The console's API against its reference page, and `flotilla top`, on real processes."""

# Takes about 30 s.
# Only in CI: it needs several seconds of processor time.

import collections
import contextlib
import json
import os
import pty
import re
import select
import signal
import socket
import struct
import subprocess
import termios
import time
import unittest
import urllib.parse

import cluster
from cluster import Cluster, run, wait_until
from http_port import LISTEN, get
from lease_scene import lease_scene
from ledger_form import FORMS, tables_of
from lock_wait import conflict, lock_wait

try:
    import grpc
except ImportError:
    cluster.skip("python3-grpcio is not installed")

HOT_KEY = "issuer/MUNI-77/"
TYPES = {
    "u64": lambda v: type(v) is int and 0 <= v <= 2**53 or type(v) is str and v.isdigit() and int(v) > 2**53,
    "number": lambda v: type(v) in (int, float),
    "bool": lambda v: type(v) is bool,
    "text": lambda v: type(v) is str,
    "key": lambda v: type(v) is str and re.fullmatch(r"([ !#-\[\]-~]|\\x[0-9a-f]{2})*", v),
    "object": lambda v: type(v) is dict,
    "null": lambda v: v is None,
    "amount": lambda v: type(v) is str and re.fullmatch(r"-?\d+", v),
    "bound": lambda v: v is None or TYPES["amount"](v),
    "version": lambda v: type(v) is str and v.isdigit(),
}
TYPES["id"] = TYPES["bytes"] = TYPES["key"]
LEDGER_VIEWS = {"accounts": ("accounts[].", "Account"), "account": ("", "Account"),
                "entries": ("entries[].", "Entry"), "changes": ("changes[].", "Change"),
                "pending": ("transfers[].", "Transfer"), "transfer": ("", "Transfer"),
                "transfers": ("transfers[].", "Transfer"), "trial-balance": ("totals[].", "Total")}


def documented():
    """{view: {field: type}}, and {view: the fields of a ledger's form that it may leave out}"""
    views = tables_of("console/api.md")
    optional = collections.defaultdict(set)
    for view, (prefix, form) in LEDGER_VIEWS.items():
        for name, kind in FORMS[form].items():
            field = prefix + name
            if field in views[view] or views[view].get(field.rpartition(".")[0]) == "null":
                continue
            views[view][field] = kind.rstrip("?")
            if kind.endswith("?"):
                optional[view].add(field)
        optional[view].add(prefix + "remaining[]")  # the form lists only its members
    common = views.pop("Every answer")
    return {view: {**common, **fields} for view, fields in views.items()}, optional


DOCUMENTED, OPTIONAL = documented()
# console_data_test.py sees all of these.
DATA_VIEWS = {"keys", "key", "ledgers", "accounts", "account", "balances", "entries", "pending", "transfer",
              "changes", "transfers", "trial-balance"}
SEEN_ELSEWHERE = {"survey.failure",  # by console_leases_test.py
                  # by client_calls_test.py, which makes a call slow and compares each of them
                  *(field for field in DOCUMENTED["slow-writes"] if field.startswith("slow_writes[].call"))}
seen = collections.defaultdict(set)  # fields that have had a value, by view


def hold(view, value, path=""):
    """Everything is documented, is of its type, and has all that is documented of it."""
    fields = DOCUMENTED[view]
    if isinstance(value, list):
        for item in value:
            hold(view, item, f"{path}[]")
        return
    if isinstance(value, dict):
        prefix = f"{path}." if path else ""
        wanted = {re.match(r"\w+", field[len(prefix):]).group() for field in fields if field.startswith(prefix)}
        wanted -= {name for name in wanted - set(value) if {prefix + name, f"{prefix}{name}[]"} & OPTIONAL[view]}
        assert set(value) == wanted, f"{view}: {path} differs by {set(value) ^ wanted}"
        for name, member in value.items():
            hold(view, member, prefix + name)
        if path not in fields:
            return
    kind = fields[path]
    if value is None and kind.endswith("?"):
        return
    assert TYPES[kind.rstrip("?")](value), f"{view}: {path} is {value!r}"
    if value is not None or kind == "null":
        seen[view].add(path)


def ask(view, member=None, user="root", **parameters):
    return get(member or c.placement, f"/api/v1/{view}?{urllib.parse.urlencode(parameters)}", c.certs(user))


def api(view, member=None, **parameters):
    answer = ask(view, member, **parameters)
    assert answer.status == 200, answer
    value = json.loads(answer.text)
    hold(view, value)
    return value


def wait_api(view, condition, **parameters):
    def holds():
        answer = ask(view, **parameters)  # 503 during an election
        return answer.status == 200 and condition(value := json.loads(answer.text)) and value
    value = wait_until(f"{view} shows it", holds, 60, poll_s=0.2)
    hold(view, value)
    return value


def keys_in(heat_map):
    return {row[end] for row in heat_map["rows"] for end in ("first", "last")} | {
        hot["key"] for hot in heat_map["hottest"]}


def slow_down_writes():
    c.placement.pause()  # they wait for their timestamps
    time.sleep(1.5 / cluster.BURSTS_PER_S)  # so that a burst comes meanwhile
    c.placement.resume()


def top(*options, placement=None):
    return run(["top", "--placement", placement or c.placement_address, *options])


@contextlib.contextmanager
def top_on_a_terminal():
    """Yields the process, the terminal's two sides, and a function that waits for a text."""
    ours, its = pty.openpty()
    output = bytearray()

    def wait_shown(text):
        def shown():
            if select.select([ours], [], [], 0.1)[0]:
                output.extend(os.read(ours, 65536))
            return text in output
        wait_until(f"top shows {text}", shown, poll_s=0)
    environment = {**cluster.environment(), "TERM": "xterm", "NO_COLOR": ""}
    with subprocess.Popen([cluster.BIN, "top", "--placement", c.placement_address], stdin=its, stdout=its,
                          env=environment) as child:
        try:
            yield child, ours, its, wait_shown
        finally:
            child.kill()
            os.close(ours)
            os.close(its)


class Console(unittest.TestCase):
    """In the order of their names: the last ones take the cluster apart."""

    def test_1_the_hot_issuer_is_named_and_a_split_keeps_its_past(self):
        before = wait_api("heat-map", lambda m: m["operations"] > 400)
        self.assertEqual(before["hottest"][0]["key"], HOT_KEY)
        c.admin("range", "split", "--key", HOT_KEY)
        wait_api("events", lambda e: any(x["kind"] == "split" and HOT_KEY in x["text"] for x in e["events"]))
        after = api("heat-map", first=HOT_KEY, last=HOT_KEY)
        self.assertEqual([row["first"] for row in after["rows"]], [HOT_KEY])
        row = before["hottest"][0]["row"]
        self.assertEqual([column["operations"][0] for column in after["columns"]][:len(before["columns"])],
                         [column["operations"][row] for column in before["columns"]])

    def test_2_reads_are_counted_exactly_and_any_key_survives(self):
        for _ in range(3):
            self.assertEqual(run(["get", "--hex", "00ff5c22", "--router", c.router_address])[0], 1)
        key = r"\x00\xff\x5c\x22"
        wait_api("heat-map", lambda m: [(one["key"], one["operations"], one["row"]) for one in m["hottest"]] == [(key, 3, 0)],
                 kind="reads", first=key, last=key)

    def test_2_the_key_of_a_conflict_is_named(self):
        conflict(c.router_address, "a/read/key")
        wait_api("contention", lambda answer: [
            (one["key"], one["operations"]) for one in answer["conflicts"]["hottest"]
        ] == [("a/read/key", 1)])

    def test_3_ranges_are_sorted_and_paged(self):
        every = wait_api("ranges", lambda r: r["total"] == 3)["ranges"]
        page = api("ranges", sort="id", order="descending", offset=1, limit=1)
        self.assertEqual([r["id"] for r in page["ranges"]], [sorted(r["id"] for r in every)[1]])
        self.assertEqual([r["start"] for r in api("ranges", search=HOT_KEY + "x")["ranges"]], [HOT_KEY])
        self.assertEqual([s["start"] for s in api("keyspace")["segments"]], [r["start"] for r in every])
        for wrong in ({"limit": 501}, {"offset": -1}, {"sort": "colour"}, {"search": "\\"}):
            answer = ask("ranges", **wrong)
            self.assertEqual(answer.status, 400)
            self.assertTrue(json.loads(answer.text)["error"].startswith(*wrong))

    def test_3_a_node_has_its_own_history_and_events(self):
        own = wait_api("node-history", lambda h: any(one["write_p99_us"] for one in h["columns"]), node=1)
        whole = {one["end_ms"] - one["begin_ms"] for one in api("load")["columns"]}
        self.assertLessEqual({one["end_ms"] - one["begin_ms"] for one in own["columns"]}, whole)
        self.assertGreater(max(one["writes_per_s"] for one in own["columns"]), 0)
        self.assertEqual({event["node"] for event in api("events", node=1)["events"]}, {1})
        for view, items in ("node-history", "columns"), ("nodes", "nodes"), ("events", "events"):
            self.assertEqual(api(view, node=2)[items], [])
        self.assertEqual(ask("node-history").status, 400)

    def test_3_a_router_reports_its_load(self):
        def has_written(answer):
            self.assertEqual(run(["put", "k", "v", "--router", c.router_address])[0], 0)
            return any(one["activity"] and one["activity"]["write_p99_us"] for one in answer["routers"])
        router, = wait_api("routers", has_written)["routers"]
        self.assertEqual((router["host"], router["address"]), (socket.gethostname(), c.router_address))
        self.assertEqual((router["activity"]["serves"], router["activity"]["insecure"]), (True, False))
        self.assertGreater(router["activity"]["writes_per_s"], 0)

    def test_4_slow_writes_have_stages_and_no_keys(self):
        slow_down_writes()
        writes = wait_api("slow-writes", lambda s: any(w["key"] for w in s["slow_writes"]))["slow_writes"]
        for write in writes:
            self.assertRegex(write["key"] or "redacted:", "^redacted:")
            self.assertGreaterEqual(write["total_us"], 1000)

    def test_4_the_newest_slow_write_comes_first(self):
        def entries(answer):
            return [(write["range"], write["index"], write["total_us"]) for write in answer["slow_writes"]]
        known = set(entries(api("slow-writes", limit=500)))
        slow_down_writes()
        self.assertNotIn(entries(wait_api("slow-writes", lambda s: set(entries(s)) - known, limit=500))[0], known)

    def test_5_a_node_does_not_tell_in_the_name_of_another(self):
        cluster_id = int(api("overview")["cluster_id"], 16)
        with cluster.grpc_channel(f"127.0.0.1:{c.nodes[0].port}", certs=c.certs("placement")) as channel:
            for whom in (cluster_id, 2), (cluster_id ^ 1, 1):
                with self.assertRaises(grpc.RpcError) as refusal:
                    channel.unary_unary("/flotilla.v1.Node/TakeActivity")(
                        struct.pack("<BQBB", 0x09, whom[0], 0x10, whom[1]), timeout=30)
                self.assertEqual(refusal.exception.code(), grpc.StatusCode.FAILED_PRECONDITION)

    def test_5_it_is_for_monitors(self):
        self.assertFalse(api("overview")["insecure"])
        c.admin("user", "add", "tenant")
        tenant = c.issue("tenant", "user:tenant")
        for path in ("/", *(f"/api/v1/{view}" for view in DOCUMENTED)):
            self.assertEqual(get(c.placement, path, tenant).status, 403, path)
        self.assertEqual(top("--certs-dir", tenant)[0], 5)

    def test_5_a_monitor_sees_only_keys_that_it_may_read(self):
        for view in (view for view in DOCUMENTED if view not in DATA_VIEWS):
            api(view, user="monitor", **({"node": 1} if view == "node-history" else {}))
        own = wait_api("heat-map", keys_in, user="clerk")
        blind = api("heat-map", user="monitor")
        self.assertEqual((blind["restricted"], blind["operations"], keys_in(blind)), (True, 0, set()))
        self.assertFalse(api("heat-map")["restricted"])
        self.assertEqual(keys_in(own), {HOT_KEY})
        self.assertAlmostEqual(sum(column["operations"][0] for column in own["columns"]), own["operations"],
                               delta=len(own["columns"]), msg="its neighbours do not count in its row")
        for user, keys in ("monitor", set()), ("clerk", {HOT_KEY}):
            self.assertEqual(keys_in(json.loads(top("--json", "--certs-dir", c.certs(user))[1])["heat_map"]), keys)
        with cluster.grpc_channel(c.placement_address, certs=c.certs("monitor")) as channel:
            posing = channel.unary_unary("/flotilla.v1.Placement/Console")(b"\x0a\x08heat-map\x1a\x04root", timeout=30)
        self.assertIn(b'"rows":[]', posing)

    def test_5_contention_is_that_of_admin_contention_for_each_viewer(self):
        def timeless(waits):
            return [{**wait, "waited_ms": 0} for wait in waits]
        key = HOT_KEY + "wanted"
        with lock_wait(c.router_address, key):
            for user, shown in ("root", key), ("clerk", key), ("monitor", "redacted"):
                waits = wait_api("contention", lambda answer: answer["waits"], user=user)["waits"]
                told = wait_until("it is told", lambda: c.admin("contention", "--certs-dir", c.certs(user))["waits"])
                self.assertEqual([wait["key"] for wait in waits], [shown])
                self.assertEqual(timeless(waits), timeless(told))
        wait_api("contention", lambda answer: (answer["waiting"], answer["nodes_missing"]) == (0, 0))

    def test_5_leases_locks_and_holds_are_redacted_for_each_viewer(self):
        with lease_scene(c.router_address, HOT_KEY) as made:
            for user, owner, reads in ("root", "root", True), ("clerk", "redacted", True), ("monitor", "redacted", False):
                answer = wait_api("leases", lambda a: a["survey"] and a["survey"]["locks"]["waiters"], user=user)
                refused, held = answer["survey"]["holds"]["listed"]
                lock, = answer["survey"]["locks"]["listed"]
                self.assertEqual((refused["id"], held["id"], held["refusal"]), (made["gone"], made["seats"], None))
                self.assertEqual(held["give_back"], [{"key": HOT_KEY + "seats", "amount": "+2"} if reads
                                                     else {"key": "redacted", "amount": None}])
                self.assertEqual((lock["key"], lock["waiters"]), (HOT_KEY + "door" if reads else "redacted", 1))
                self.assertEqual((held["owner"], lock["lease"]["owner"]), (owner, owner))
                self.assertIn(lock["token"], made["token"])
                self.assertNotIn("secret", json.dumps(answer))
                self.assertEqual(HOT_KEY in json.dumps(answer), reads)
        with cluster.grpc_channel(f"127.0.0.1:{c.nodes[0].port}", certs=c.certs("root")) as channel, \
                self.assertRaises(grpc.RpcError) as refusal:
            channel.unary_unary("/flotilla.v1.NodeConsole/Forward")(b"", timeout=30, wait_for_ready=True)
        self.assertEqual(refusal.exception.code().name, "PERMISSION_DENIED", "only placement may name the viewer")

    def test_6_top_shows_utf8_as_text_and_no_control_character(self):
        c.admin("range", "split", "--key", "Zürich\x1b\x9b\u202e")
        wait_api("ranges", lambda r: r["ranges"][1]["start"].startswith(r"Z\xc3\xbcrich"))
        self.assertIn(r'["Zürich\x1b\xc2\x9b\xe2\x80\xae", ', top()[1])

    def test_6_logged_keys_of_slow_writes_are_for_those_who_may_read_them(self):
        def slow_keys(user):
            return {write["key"] for write in api("slow-writes", user=user, limit=500)["slow_writes"]} - {None}

        def clerk_sees_its_own():
            slow_down_writes()
            return any(key.startswith(HOT_KEY) for key in slow_keys("clerk"))
        c.nodes[0].stop()
        c.nodes[0].arguments += ["--log-user-keys"]
        c.nodes[0].start()
        wait_until("the clerk sees a key", clerk_sees_its_own, 60, poll_s=0.5)
        self.assertEqual({key for key in slow_keys("clerk") if not key.startswith(HOT_KEY)}, {"redacted"})
        self.assertEqual(slow_keys("monitor"), {"redacted"})

    def test_6_top_prints_one_plain_frame_into_a_pipe(self):
        wait_api("nodes", lambda n: all(node["activity"] for node in n["nodes"]))
        code, out, err = top()
        self.assertEqual(code, 0, err)
        self.assertRegex(out, rf'(?s)writes/s \d.*p99.*NODE.*\dMB.*% {HOT_KEY}.*RANGE.*\["{HOT_KEY}')
        self.assertNotIn("\033", out)
        self.assertNotIn(" 0B", out, "what is not flushed yet is no data of 0 bytes")
        for name, answer in json.loads(top("--json")[1]).items():
            hold(name.replace("_", "-"), answer)

    def test_6_top_restores_the_terminal(self):
        for end in (lambda child, ours: os.write(ours, b"q"),
                    lambda child, ours: child.send_signal(signal.SIGINT)):
            with top_on_a_terminal() as (child, ours, its, wait_shown):
                wait_shown(b"\033[7mNODE")
                self.assertFalse(termios.tcgetattr(its)[3] & termios.ECHO)
                end(child, ours)
                wait_shown(b"\033[?25h\033[?1049l")
                self.assertEqual(child.wait(30), 0)
                self.assertTrue(termios.tcgetattr(its)[3] & termios.ECHO)

    def test_6_top_ends_while_a_later_member_keeps_it_waiting(self):
        """The call that is cancelled must not look at the first member's client, which is freed.
        Only a build with the address sanitizer is sure to see that."""
        with socket.create_server(("127.0.0.1", 0)) as mute:
            mute.settimeout(30)
            members = f"127.0.0.1:{cluster.free_port()},127.0.0.1:{mute.getsockname()[1]}"
            with subprocess.Popen([cluster.BIN, "top", "--placement", members],
                                  env=cluster.environment()) as child, mute.accept()[0]:
                child.send_signal(signal.SIGINT)
                self.assertEqual(child.wait(30), 1)

    def test_7_health_is_that_of_admin_status(self):
        def reasons(status):
            return [(f["node"], f["what"], f["advice"]) for f in status["findings"]]
        wait_api("load", lambda load: any(column["write_p99_us"] for column in load["columns"]))
        wait_api("overview", lambda o: o["healthy"] and o["load"]["write_p99_us"])
        wait_api("nodes", lambda n: any(node["activity"] and node["activity"]["write_p99_us"] for node in n["nodes"]))
        c.admin("operators", "add", "split", "--range", api("ranges")["ranges"][0]["id"], "--key", "B")
        wait_api("operators", lambda o: any(one["outcome"] for one in o["operators"]))
        c.admin("node", "drain", 1, "--no-wait")
        c.admin("rules", "set", "--replicas", 3)
        c.admin("schedulers", "resume", "repair")
        wait_api("nodes", lambda n: n["nodes"][0]["problems"])
        wait_api("overview", lambda o: o["problems"])
        wait_api("overview", lambda o: o["availability"] == {
            "no_majority": 0, "no_leader": 0, "under_replicated": o["range_count"], "unavailable": []})
        self.assertRegex(top()[1], r"(?s)^(?!.*UNAVAILABLE).* node1 +under-replicated \[")
        self.assertRegex(top()[1], "note: node node1 is drained.*undrain node1")
        load.kill()
        c.router.kill()
        c.nodes[0].kill()
        wait_api("nodes", lambda n: n["nodes"][0]["down"] and n["nodes"][0]["activity"] is None)
        wait_api("overview", lambda o: len(o["findings"]) >= 3 and reasons(o) == reasons(c.status()))
        self.assertIn("no majority", api("ranges", sort="problem")["ranges"][0]["problem"])
        wait_api("events", lambda e: any(event["kind"] == "node_down" for event in e["events"]))
        self.assertEqual(api("heat-map")["columns"][-1]["nodes_missing"], 1)

    def test_7_unavailable_data_comes_first(self):
        overview = api("overview")
        self.assertEqual([overview["availability"][state] for state in ("no_majority", "under_replicated")],
                         [overview["range_count"], 0])
        self.assertRegex(top()[1], r'^cluster.*\nUNAVAILABLE: \d ranges.*\n  range \d+ on node1!: no majority \["", ')

    def test_7_what_no_node_tells_is_not_zero(self):
        overview = wait_api("overview", lambda o: o["nodes_alive"] == 0 and o["load"]["nodes_missing"])
        for load in overview["load"], api("load")["columns"][-1]:
            self.assertEqual((load["writes_per_s"], load["reads_per_s"]), (None, None))
        self.assertIsNone(overview["data_bytes"])
        self.assertEqual(api("contention")["nodes_missing"], 1)
        self.assertIn("no node answers", api("leases")["problem"])
        wait_api("routers", lambda r: r["routers"][0]["activity"] is None)
        self.assertIn("writes/s -   reads/s -", top()[1])
        self.assertEqual({segment["leader_node"] for segment in api("keyspace")["segments"]}, {0})

    def test_8_a_node_that_gets_a_name_is_shown_by_it(self):
        self.assertEqual(api("overview")["node_names"], [{"id": 1, "name": "node1"}])
        c.admin("node", "rename", 1, "db1")
        wait_api("overview", lambda o: o["node_names"] == [{"id": 1, "name": "db1"}])
        self.assertRegex(top()[1], r"(?s)range \d+ on db1!.*! node db1 ")

    def test_8_every_documented_field_was_seen(self):
        for view in DOCUMENTED.keys() - DATA_VIEWS:
            self.assertEqual(set(DOCUMENTED[view]) - seen[view] - SEEN_ELSEWHERE, set(), view)

    def test_9_a_follower_forwards_and_without_a_leader_tells_what_it_knows(self):
        for number in (2, 3):
            c.members.append(c.make_member(number).start())
        leader = c.leading_member()
        follower, other = (member for member in c.members if member is not leader)
        wait_api("ranges", lambda r: r["member"] != c.members.index(follower) + 1 and len(r["ranges"]) == 1,
                 member=follower, limit=1)
        for user, restricted in ("root", False), ("monitor", True):
            self.assertEqual(api("heat-map", follower, user=user)["restricted"], restricted, "the leader knows who asks")
        other.kill()
        follower.pause()
        overview = wait_until("the lead is lost", lambda: not (o := api("overview", leader))["member_leads"] and o)
        self.assertEqual([m["alive"] for m in overview["members"]], [None] * 3, "it was judged with the lead")
        leader.kill()
        follower.resume()
        overview = wait_api("overview", lambda o: not o["member_leads"] and not o["healthy"], member=follower)
        self.assertEqual(overview["findings"][0]["what"], "no leader of placement answers")
        self.assertEqual(ask("ranges", follower).status, 503)
        self.assertEqual(api("events", follower)["events"][0]["kind"], "placement_leader")
        self.assertIn("NOT HEALTHY", top(placement=f"127.0.0.1:{leader.port},127.0.0.1:{follower.port}")[1])
        self.assertEqual(follower.stop(), 0)


if __name__ == "__main__":
    with Cluster(nodes=1, ranges=2, secure=True, placement_options=LISTEN, node_options=["--slow-ms", 1]) as c:
        for name in "monitor", "clerk":
            c.issue(name, f"user:{name}")
        for command in ("user add clerk", "user grant clerk monitor", "role add issuer",
                        f"role grant issuer read {HOT_KEY}", "user grant clerk issuer"):
            c.admin(*command.split())
        c.admin("check")  # so that the ranges have a last comparison
        assert cluster.run(["backup", "run", "--to", c.path("backup"), "--keep-history",
                            "--placement", c.placement_address])[0] == 0
        load = c.steady_load(200)
        assert unittest.main(exit=False).result.wasSuccessful()
