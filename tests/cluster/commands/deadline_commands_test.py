#!/usr/bin/python3
"""Deadlines on the command line: reads tell them, writes keep them, and copies carry them."""

# Takes about 20 s.

import concurrent.futures
import json
import pathlib
import sys
import tempfile
import time
import unittest

import cluster
from dev_cluster import FAILED, OK, USAGE, DevCluster

sys.path.append(f"{cluster.ROOT}/tests/releases")
try:
    import grpc

    import catalog
    import stored
except ModuleNotFoundError as missing:
    cluster.skip(str(missing))

HOUR_MS = 3600 * 1000
LATE_MS = 4102444800000  # the year 2100
PAST_MS = 1600000000000


def now_ms():
    return int(time.time() * 1000)


def row(key, deadline_ms=None, value="v"):
    stated = {"expires_at_ms": deadline_ms} if deadline_ms else {}
    return json.dumps({"key": key, "value": value, **stated}) + "\n"


class OldRouter(grpc.GenericRpcHandler):
    """Stands before a router, and refuses `with_leases` as release 0.7.0 does."""

    def __init__(self, channel, kv):
        self.channel, self.kv = channel, kv

    def service(self, details):
        def check(scan, context):
            if scan.with_leases:
                context.abort(grpc.StatusCode.INVALID_ARGUMENT,
                              "ScanRequest has field 13, which this version does not know")

        def scan(request, context):
            check(self.kv.ScanRequest.FromString(request), context)
            return self.channel.unary_unary(details.method)(request)

        def pipe(requests, context):
            def checked():
                for request in requests:
                    for call in self.kv.PipeRequest.FromString(request).calls:
                        check(call.scan, context)
                    yield request
            replies = self.channel.stream_stream(details.method)(checked())
            context.send_initial_metadata(replies.initial_metadata())
            yield from replies

        if details.method.endswith("/Pipe"):
            return grpc.stream_stream_rpc_method_handler(pipe)
        if details.method.endswith("/Scan"):
            return grpc.unary_unary_rpc_method_handler(scan)
        return None


class Deadlines(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.dev = cls.enterClassContext(DevCluster())
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))

    def call(self, *arguments, stdin="", code=OK):
        """(standard output, standard error)"""
        got, out, err = self.dev.run(*arguments, stdin=stdin.encode())
        self.assertEqual(got, code, err)
        return out.decode(), err

    def deadlines(self, prefix):
        """By the rest of the key; None: it is permanent."""
        rows = map(json.loads, self.call("scan", "--prefix", prefix, "--json")[0].splitlines())
        return {each["key"][len(prefix):]: each.get("expires_at_ms") for each in rows}

    def hours(self, prefix):
        return {key: deadline_ms and round((deadline_ms - now_ms()) / HOUR_MS)
                for key, deadline_ms in self.deadlines(prefix).items()}

    def put_leased(self, key):
        self.call("put", key, "v", "--lease", self.call("lease", "grant", "1h")[0].strip())

    def file(self, text, suffix=".jsonl"):
        path = self.folder / (self.id() + suffix)
        path.write_text(text)
        return path

    def test_only_json_tells_a_deadline(self):
        self.call("import", stdin=row("read/a", LATE_MS) + row("read/b"))
        self.assertEqual(self.deadlines("read/"), {"a": LATE_MS, "b": None})
        got = json.loads(self.call("get", "read/a", "--json")[0])
        self.assertEqual(got["expires_at_ms"], LATE_MS)
        self.assertEqual(self.call("get", "read/a")[0], "v\n")
        self.assertEqual(self.call("scan", "--prefix", "read/")[0], "read/a\tv\nread/b\tv\n")

    def test_a_watch_tells_an_expiry_from_a_deletion(self):
        version = self.call("current-version")[0].strip()
        watch = ["watch", "watched", "--limit", "4", "--after", version]
        self.call("put", "watched", "v", "--ttl", "1h")
        self.call("delete", "watched")
        self.call("put", "watched", "v", "--ttl", "1s")
        events = [json.loads(line) for line in self.call(*watch, "--json")[0].splitlines()]
        self.assertEqual([event.get("expired") for event in events], [None, None, None, True])
        self.assertEqual(events[3]["expires_at_ms"], events[2]["expires_at_ms"])
        for flags, last in ([], "delete"), (["--show-expiry"], "expire"):
            verbs = [line.split("\t")[1] for line in self.call(*watch, *flags)[0].splitlines()]
            self.assertEqual(verbs, ["put", "delete", "put", last])

    def test_writes_keep_a_ttl(self):
        self.call("import", stdin="".join(row(f"keep/{key}", LATE_MS, "1") for key in "abcdefgh"))
        self.call("put", "keep/a", "2", "--keep-ttl")
        self.call("put", "keep/b", "2", "--keep-ttl", "--ttl", "1h", "--json")
        self.call("write", "--keep-ttl", "--put", "keep/c 2", "--add", "keep/d 1",
                  "--delete", "none", "--add", "books 1 journal")
        self.call("txn", "--keep-ttl",
                  stdin="put keep/e 2\nmax keep/f 2\ndelete none\nkeep-ttl off\n"
                        "add keep/g 1 keep-ttl\nput keep/h 2\ncommit\n")
        self.assertEqual(self.deadlines("keep/"), {**dict.fromkeys("abcdefg", LATE_MS), "h": None})
        self.call("put", "keep/a", "3", "--keep-ttl", "--lease", "1", code=USAGE)
        self.call("write", "--keep-ttl", "--delete", "keep/a", code=USAGE)

    def test_a_counter_beside_a_put_expires_only_by_its_own_ttl(self):
        self.call("write", "--ttl", "1h", "--insert", "count/a v", "--add", "count/b 1",
                  "--add", "count/c 1 ttl 2h max 5", "--min", "count/d 1 ttl 3h")
        self.call("write", "--ttl", "1h", "--add", "count/e 1", "--max", "count/f 1 ttl 2h")
        self.call("txn", stdin="ttl 1h\nput count/g v\nadd count/h 1\n"
                               "add count/i 1 ttl 2h\ncommit\n")
        self.assertEqual(self.hours("count/"),
                         dict(zip("abcdefghi", [1, None, 2, 3, 1, 2, 1, None, 2])))
        for wrong in "n 1 ttl", "n 1 ttl 5", "n 1 ttl 1h journal":
            self.call("write", "--add", wrong, code=USAGE)
        self.call("hold", "reserve", "1h", "--add", "n 1 ttl 1h", code=USAGE)

    def test_a_rate_limiter_is_one_call(self):
        limit = ["write", "--add", "limit/ada 1 max 2", "--ttl", "1h", "--keep-ttl"]
        self.call(*limit)
        window = self.deadlines("limit/")
        self.call(*limit)
        self.call(*limit, code=FAILED)
        self.assertEqual((self.deadlines("limit/"), self.hours("limit/")), (window, {"ada": 1}))

    def test_a_copy_keeps_deadlines_and_held_counters_but_no_leased_keys(self):
        self.call("put", "from/a", "v", "--ttl", "1h")
        self.put_leased("from/leased")
        self.call("hold", "reserve", "1h", "--add", "from/held 1")
        wanted = self.deadlines("from/")
        exported, said = self.call("export", "--prefix", "from/", "--make-permanent")
        self.assertNotIn("left out", said)
        self.call("import", "--prefix", "all/", stdin=exported)
        self.assertEqual(self.deadlines("all/from/"), wanted)

        del wanted["leased"]
        exported, said = self.call("export", "--prefix", "from/")
        self.assertRegex(said, "(?s)left out.*lease.*: 1; --make-permanent.*exported 2 rows")
        self.call("import", "--prefix", "to/", stdin=exported)
        self.assertEqual(self.deadlines("to/from/"), wanted)
        self.call("import", "--prefix", "kept/", "--make-permanent", stdin=exported)
        self.assertEqual(self.deadlines("kept/from/"), {"a": None, "held": None})
        damaged = exported.replace(str(wanted["a"]), str(LATE_MS))
        self.assertIn("checksum", self.call("import", stdin=damaged, code=FAILED)[1])

    def test_an_overdue_key_neither_returns_nor_replaces_a_value(self):
        self.call("put", "past/a", "new")
        rows = row("past/a", PAST_MS) + row("past/b", now_ms() - 1500) + row("past/c", LATE_MS)
        for flags in [], ["--overwrite"], ["--make-permanent"]:
            said = self.call("import", *flags, stdin=rows)[1]
            self.assertRegex(said, "(?s)2 of 3 rows are left out.*expired.*imported 1 row")
            self.assertEqual(self.call("scan", "--prefix", "past/")[0], "past/a\tnew\npast/c\tv\n")

    def test_an_unsorted_table_has_deadlines(self):
        wanted = {str(number * 7 % 3000): [None, PAST_MS, LATE_MS + number][number % 3]
                  for number in range(3000)}
        table = "".join(f"table/{key},v,{at_ms or ''}\n" for key, at_ms in wanted.items())
        said = self.call("import", self.file("key,value,expires_at_ms\n" + table, ".csv"))[1]
        self.assertIn("1000 of 3000 rows are left out", said)
        self.assertEqual(self.deadlines("table/"),
                         {key: at_ms for key, at_ms in wanted.items() if at_ms != PAST_MS})

    def test_an_import_resumes_after_one_of_its_keys_has_expired(self):
        rows = row("again/a") + row("again/b", now_ms() + 2000) + row("again/c", PAST_MS)
        command = ["import", self.file(rows), "--overwrite", "--request-id", "in_loads_again"]
        self.call(*command)
        cluster.wait_until("it expires", lambda: "b" not in self.deadlines("again/"), poll_s=0.3)
        cluster.wait_until("it is left out", lambda: "2 of 3" in self.call(*command)[1], poll_s=0.3)
        self.call("put", "again/a", "newer")
        self.call(*command)
        self.assertEqual(self.call("scan", "--prefix", "again/")[0], "again/a\tnewer\n")

    def test_an_export_warns_if_the_server_cannot_tell_leases(self):
        self.put_leased("old/leased")
        kv, _ = cluster.generated_client(str(self.folder))
        channel = self.enterContext(grpc.insecure_channel(self.dev.router))
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(4), [OldRouter(channel, kv)])
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        self.addCleanup(server.stop, None)
        address = f"127.0.0.1:{port}"
        code, out, err = cluster.run(["export", "--prefix", "old/", "--router", address])
        self.assertEqual(code, OK, err)
        self.assertIn("old/leased", out)
        self.assertIn("exported as permanent keys", err)


class UnfinalizedCluster(unittest.TestCase):
    def test_expiring_keys_are_left_out_unless_they_are_to_be_permanent(self):
        with stored.unpacked(catalog.LAST) as (servers, _):
            def call(*arguments):
                code, out, err = cluster.run([*arguments, "--router", servers.router_address])
                self.assertEqual(code, OK, err)
                return out + err
            servers.start()
            path = pathlib.Path(servers.path("rows.jsonl"))
            path.write_text(row("new/a", LATE_MS) + row("new/b"))
            self.assertRegex(call("import", path), "1 of 2 rows are left out.*finalize")
            self.assertEqual(call("scan", "--prefix", "new/"), "new/b\tv\n")
            call("import", path, "--make-permanent")
            call("put", "new/c", "v", "--ttl", "1h")
            self.assertRegex(call("export", "--prefix", "new/"), "(?s)new/a.*left out.*: 1;")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
