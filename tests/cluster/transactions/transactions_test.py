#!/usr/bin/python3
"""Interactive transactions as users meet them: the stream, both examples, and `flotilla txn`."""

# Takes about 45 s.

import contextlib
import os
import re
import shlex
import signal
import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

import cluster
from cluster import Cluster

c = kv = store = example = None


def put(key, value):
    store.Put(kv.PutRequest(key=key, value=value), timeout=30)


def get(key):
    return store.Get(kv.GetRequest(key=key), timeout=30).value


def launch(*command, **environment):
    return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                            stderr=subprocess.STDOUT, env={**cluster.environment(), **environment})


def shell(*options):
    return launch(cluster.BIN, "txn", "--router", c.router_address, *options)


def finish(process, text=""):
    out, _ = process.communicate(text, timeout=120)
    return process.returncode, out


class Stream(unittest.TestCase):
    def steps(self, *steps):
        """All are sent at once, and the stream is closed behind them."""
        return list(store.Transact((kv.TransactRequest(**step) for step in steps), timeout=30))

    def test_steps_may_be_sent_ahead(self):
        answers = self.steps(
            {"begin": {}}, {"write": {"operations": [{"key": b"l/1", "put": b"1"}]}},
            {"roll_back_to": 0}, {"write": {"operations": [{"key": b"m/2", "put": b"2"}]}},
            {"scan": {"start": b"l/", "end": b"m0"}}, {"batch_get": {"keys": [b"l/1", b"m/2"]}},
            {"commit": {}})
        self.assertEqual([row.key for row in answers[4].read.scan.rows], [b"m/2"])
        self.assertEqual([row.found for row in answers[5].read.batch_get.results], [False, True])
        last = answers[-1]
        self.assertEqual(last.outcome.state, kv.Outcome.COMMITTED)
        self.assertEqual({answer.anchor for answer in answers}, {last.request_id})
        self.assertEqual(example.settle(store, last.request_id, last.anchor), last.outcome)

    def test_ten_thousand_keys_are_read_and_changed(self):
        keys = [b"both/%d" % i for i in range(10000)]
        puts = [{"key": key, "put": b"1"} for key in keys]
        steps = [{"begin": {}}, {"batch_get": {"keys": keys}}, {"write": {"operations": puts}}]
        last = self.steps(*steps, {"commit": {}})[-1].outcome
        self.assertEqual(last.state, kv.Outcome.COMMITTED, last)
        last = self.steps(*steps, {"get": {"key": b"more"}})[-1].outcome
        self.assertEqual(last.state, kv.Outcome.TOO_LARGE)
        # The library sends such a commit as a write.
        guards = [{"key": b"both", "anchor": 1}] + [{"key": key, "equals": b"1"} for key in keys]
        write = kv.WriteRequest(request_id=b"both", guards=guards, operations=puts)
        self.assertEqual(store.Write(write, timeout=60).refusal, kv.REFUSAL_NONE)

    def test_answers_to_plain_writes_name_the_anchor(self):
        operations = [{"key": b"a/named", "put": b"1"}, {"key": b"z/named", "insert": b"1"}]
        for request_id, state in (b"done", kv.Outcome.COMMITTED), (b"refused", kv.Outcome.ABORTED):
            write = kv.WriteRequest(request_id=request_id, operations=operations)
            anchor = store.Write(write, timeout=30).anchor
            self.assertEqual(anchor, b"z/named")
            self.assertEqual(example.settle(store, request_id, anchor).state, state)
        late = kv.PipeRequest(calls=[{"id": 1, "timeout_us": 1, "write": write}])
        reply = list(store.Pipe(iter([late]), timeout=30))[0].replies[0]
        self.assertEqual(reply.anchor if reply.code else reply.write.anchor, b"z/named")
        command = launch(cluster.BIN, "put", "--router", c.router_address, "--json", "named", "1")
        self.assertRegex(finish(command)[1], r'"anchor":\s*"named"')

    def test_wrong_steps_and_a_closed_stream_roll_back(self):
        first = [{"begin": {}}, {"write": {"operations": [{"key": b"never", "put": b"1"}]}}]
        for wrong in ({}, {"begin": {}}, {"roll_back_to": 9}, {"get": {"key": b"a", "at": 5}},
                      {"write": {"guards": [{"key": b"a", "exists": True}]}}):
            answers = self.steps(*first, wrong, {"commit": {}})
            self.assertEqual(answers[-1].outcome.state, kv.Outcome.INVALID, wrong)
        self.assertEqual(self.steps({"commit": {}})[-1].outcome.state, kv.Outcome.INVALID)
        self.assertEqual(self.steps(*first)[-1].outcome.state, kv.Outcome.ABORTED)
        self.assertEqual(get(b"never"), b"")

    def test_an_idle_one_ends_at_its_deadline(self):
        with example.Transaction(store, timeout_us=50000) as txn:
            self.assertEqual([a.outcome.state for a in txn.answers], [kv.Outcome.DEADLINE])

    def test_status_has_the_time_that_its_caller_gives_it(self):
        node = c.nodes[0]
        node.pause()
        try:
            question = kv.OutcomeRequest(request_id=b"patient", anchor=b"patient")
            status = store.Status.future(question, timeout=120)
            with self.assertRaises(example.grpc.RpcError):  # after the router's default time
                store.Get(kv.GetRequest(key=b"patient"))
        finally:
            node.resume()
        self.assertEqual(status.result().state, kv.Outcome.ABORTED)

    def test_memory_and_number_are_bounded(self):
        large = kv.WriteRequest(operations=[{"key": b"k", "put": bytes(1 << 20)}] * 9)
        with self.assertRaisesRegex(example.Failed, "too much memory"):
            with contextlib.ExitStack() as held:
                for _ in range(31):
                    held.enter_context(example.Transaction(store)).step(write=large)
        with self.assertRaisesRegex(example.Failed, "1024 open transactions"):
            with contextlib.ExitStack() as held:
                for _ in range(1025):
                    held.enter_context(example.Transaction(store, timeout_s=250))
        example.run(store, lambda txn: txn.write(b"k", put=b"room again"))

    def test_retries_after_a_conflict_and_after_a_lost_router(self):
        put(b"a/retry", b"10")
        troubles = [lambda: put(b"a/retry", b"20"), lambda: (c.router.kill(), c.router.start())]

        def body(txn):
            example.move(txn, b"a/retry", b"z/retry", 3)
            if troubles:
                troubles.pop(0)()
        self.assertGreaterEqual(example.run(store, body)[1], 3)
        self.assertEqual((get(b"a/retry"), get(b"z/retry")), (b"17", b"3"))

    def test_reads_of_several_ranges_are_one_cut_unless_asked_otherwise(self):
        """A whole batch names its cut only when it is asked for a snapshot."""
        for per_range in (False, True):
            mode = kv.READ_MODE_LINEARIZABLE if per_range else kv.READ_MODE_SNAPSHOT
            batch = kv.BatchGetRequest(keys=[b"a", b"z"], per_range=per_range, mode=mode)
            scan = kv.ScanRequest(start=b"l", end=b"n", per_range=per_range)
            self.assertEqual(store.BatchGet(batch, timeout=30).as_of == 0, per_range)
            self.assertEqual(store.Scan(scan, timeout=30).as_of == 0, per_range)

    def test_pages_and_pieces_are_one_cut(self):
        keys = [b"cut/%d" % i for i in range(5)]
        for reverse in (False, True):
            store.Write(kv.WriteRequest(operations=[{"key": k, "put": b"old"} for k in keys]))
            request, values = kv.ScanRequest(start=b"cut/", end=b"cut0", row_limit=2), []
            request.reverse = reverse
            while not values or request.page_token:
                page = store.Scan(request, timeout=30)
                values += [row.value for row in page.rows]
                request.page_token = page.next_page_token
                put(keys[2], b"new")
            self.assertEqual(values, [b"old"] * 5)
        with self.assertRaisesRegex(example.grpc.RpcError, "page_token"):
            store.Scan(kv.ScanRequest(page_token=b"cut/2"), timeout=30)
        put(b"huge", bytes(1 << 20))
        self.assertTrue(store.BatchGet(kv.BatchGetRequest(keys=[b"huge"] * 3), timeout=30).as_of)

    def test_a_page_token_does_not_widen_a_scan(self):
        for i in range(5):
            put(b"t/%d" % i, b"")
        for reverse in (False, True):
            page = store.Scan(kv.ScanRequest(start=b"t/", end=b"t0", row_limit=1, reverse=reverse))
            with self.assertRaisesRegex(example.grpc.RpcError, "page_token"):
                store.Scan(kv.ScanRequest(start=b"t/2", end=b"t/3", reverse=reverse,
                                          page_token=page.next_page_token))

    def test_running_it_again_elsewhere_with_other_keys_changes_nothing(self):
        def body(txn):
            return txn.write(b"a/once", add=kv.Add(delta=1))
        self.assertIsNotNone(example.run(store, body, request_id=b"once")[0])
        self.assertIsNone(example.run(store, body, request_id=b"once")[0])
        node = f"127.0.0.1:{c.nodes[0].port}"
        other = launch(cluster.BIN, "txn", "--router", node, "--request-id", "once")
        self.assertIn("committed by an earlier", finish(other, "insert z/once 1\ncommit\n")[1])
        self.assertEqual((get(b"a/once"), get(b"z/once")), (b"1", b""))


class Programs(unittest.TestCase):
    def test_examples_spend_a_balance_once(self):
        put(b"alice", b"50")
        in_c = os.path.join(os.path.dirname(cluster.BIN), "..", "examples", "transfer")
        transfer = [c.router_address, "alice", "zoe", "10"]
        in_python = [example.__file__, *transfer, *([c.certs("root")] if c.secure else [])]
        processes = [launch(*command, PYTHONPATH=c.path("generated"))
                     for command in [in_python] * 2 + [[in_c, *transfer]] * 6]
        said = sorted(finish(process)[1].split(",")[0] for process in processes)
        self.assertEqual(said, ["moved"] * 5 + ["not covered"] * 3)
        self.assertEqual((get(b"alice"), get(b"zoe")), (b"0", b"50"))

    def test_shell_commits_and_tells_the_status(self):
        code, out = finish(shell("--request-id", "one"), 'put "b 1" x y\nadd y 4\nsavepoint\n'
                           "delete y\nget y\nundo\nlock y\nscan b c\ncommit\n")
        self.assertEqual((code, out.splitlines()[:3]), (0, ["y", "y\t4", "b 1\tx y"]))
        self.assertEqual(finish(shell("--request-id", "one", "--settle")),
                         (0, out.splitlines()[3] + "\n"))
        self.assertEqual(finish(shell("--request-id", "two", "--settle"))[0], 1)
        self.assertEqual(finish(shell("--request-id", "two"), "put y 5\ncommit\n")[0], 1)
        self.assertEqual(finish(shell(), "put y 5\n")[0], 1)
        self.assertEqual(finish(shell(), "put y 5\nshred\ncommit\n")[0], 2)
        self.assertEqual(finish(shell(), "put y 5\0 and more\ncommit\n")[0], 2)
        self.assertEqual(get(b"y"), b"4")

    def test_shell_settles_any_id_and_never_answers_for_a_misspelt_one(self):
        for name in b"R9", b"\2u\0\xff":
            digits, escaped = name.hex(), "".join(f"\\x{byte:02x}" for byte in name)
            committed = finish(shell("--request-id-hex", digits), "put x 1\ncommit\n")
            self.assertRegex(committed[1], f"^committed: .* request id {digits} ")
            for flags in ["--settle"], ["--hex", "--status", digits]:
                self.assertEqual(finish(shell("--request-id-hex", digits, *flags)), committed)
            for slip in (("--hex", "--request-id", digits, "--settle"),
                         ("--request-id", escaped, "--settle"),
                         ("--hex", "--request-id", digits, "--status", digits)):
                code, out = finish(shell(*slip))
                self.assertEqual(code, 2, out)
                advice = out.split("ask with")[1].replace("'", "").split()
                self.assertEqual(finish(shell(*advice))[0], 1)
        cluster.run(["write", "--router", c.router_address, "--request-id", "R8", "--add", "x 1",
                     "--insert", "order/8 1"])
        for anchor, code in ("x", 2), ("R8", 2), ("order/8", 0):
            self.assertEqual(finish(shell("--request-id", "R8", "--status", anchor))[0], code)
        for flags in ["R9"], [""], ["5239", "--request-id", "R9"]:
            self.assertEqual(finish(shell("--request-id-hex", *flags), "commit\n")[0], 2)
        nobody = launch(cluster.BIN, "txn", "--router", f"127.0.0.1:{cluster.free_port()}",
                        "--request-id-hex", "5239")
        self.assertEqual(finish(nobody)[0], 4)

    def test_shell_keeps_the_outcome_at_a_scope(self):
        def add(*flags):
            return finish(shell("--idempotency-key", "scoped", *flags), "add 7363 1\ncommit\n")

        self.assertIn("committed: ", add("--scope", "sc")[1])
        self.assertIn("committed by an earlier", add("--hex", "--scope", "7363")[1])
        self.assertIn("committed: ", add("--scope", "another")[1])
        self.assertEqual((get(b"7363"), get(b"sc")), (b"2", b""))
        self.assertEqual(add("--hex", "--scope", "sc")[0], 2)
        self.assertEqual(finish(shell("--scope", "sc"), "put sc 1\ncommit\n")[0], 2)

    def test_shell_begins_its_id_with_a_first_key_that_is_a_plain_word(self):
        for statement, start in (("put word/1 x", "word/1[0-9a-f]{24}"),
                                 ("lock-scan word/ word0", "word/[0-9a-f]{24}"),
                                 ('put "two words" x', "[0-9a-f]{32}")):
            self.assertRegex(finish(shell(), f"{statement}\ncommit\n")[1], f"request id {start}\n$")

    def test_shell_has_snapshot_reads(self):
        process = shell()
        print("snapshot-scan glance glancf\nsnapshot-get glance", file=process.stdin, flush=True)
        self.assertEqual(process.stdout.readline(), "glance\n")
        put(b"glance", b"changed")
        self.assertEqual(finish(process, "put glanced 1\ncommit\n")[0], 0)

    def test_default_retention_outlasts_the_longest_transaction(self):
        def default(command, option):
            text = finish(launch(cluster.BIN, command, "--help"))[1]
            return int(re.search(rf"^ +--{option}\b.*?default:?\s+(\d+)", text, re.S | re.M)[1])
        self.assertGreaterEqual(1000 * default("node", "retention-s"),
                                2 * default("txn", "deadline-ms"))

    def test_ten_thousand_keys_and_no_more(self):
        puts = "".join(f"put wide/{i} 1\n" for i in range(10000))
        self.assertEqual(finish(shell("--timeout-ms", "60000"), puts + "commit\n")[0], 0)
        self.assertIn("limited to 10000", finish(shell(), puts + "put wider 1\ncommit\n")[1])

    def test_shell_names_a_conflict(self):
        process = shell()
        print("get doctor", file=process.stdin, flush=True)
        self.assertEqual(process.stdout.readline(), "doctor\n")
        put(b"doctor", b"away")
        code, out = finish(process, "put nurse away\ncommit\n")
        self.assertEqual(code, 1)
        self.assertRegex(out, "conflict at key .?doctor")

    def test_shell_says_how_to_settle_a_commit_without_an_answer(self):
        def connected():
            process = shell("--timeout-ms", "300")
            print("get frozen", file=process.stdin, flush=True)
            return process.stdout.readline() == "frozen\n" and process
        process = cluster.wait_until("a read is answered in time", connected)
        c.router.pause()
        try:
            code, out = finish(process, "put frozen 1\nput thawed 1\ncommit\n")
        finally:
            c.router.resume()
        self.assertEqual(code, 4, out)
        code, out = finish(shell(*shlex.split(out.split("with flotilla txn ")[1])))
        self.assertIn((code, get(b"frozen"), get(b"thawed")), [(0, b"1", b"1"), (1, b"", b"")])

    def test_pages_of_the_shells_scan_are_one_cut(self):
        """The first page is more than a pipe holds: the second is read after the put."""
        rows = [{"key": b"page/%04d" % i, "put": b"old" * 100} for i in range(1001)]
        store.Write(kv.WriteRequest(operations=rows), timeout=30)
        process = launch(cluster.BIN, "scan", "--router", c.router_address, "--prefix", "page/")
        process.stdout.readline()
        put(b"page/1000", b"new")
        self.assertEqual(finish(process)[1].splitlines()[-1], "page/1000\t" + "old" * 100)


class Locks(unittest.TestCase):
    def setUp(self):
        self.pool = self.enterContext(ThreadPoolExecutor(8))

    def wait_in_line(self, keys, waited_ms=0):
        def shown():
            waits = c.admin("contention")["waits"]
            return keys <= {wait["key"] for wait in waits if wait["waited_ms"] >= waited_ms}
        cluster.wait_until(f"somebody waits for {keys}", shown, poll_s=0.3)

    def lock_later(self, key):
        return self.pool.submit(example.run, store, lambda txn: txn.get(key, for_update=True))

    def shell_with_lock(self, key):
        process = shell()
        self.addCleanup(process.kill)
        print("lock", key, file=process.stdin, flush=True)
        self.assertEqual(process.stdout.readline(), key + "\n")
        return process

    def test_of_silent_holders_end(self):
        """Each stays connected: two are idle beyond their deadlines, and one is frozen."""
        def idle_shell():
            process = shell("--deadline-ms", "2000")
            self.addCleanup(process.kill)
            print("lock idle", file=process.stdin, flush=True)
            return process.stdout.readline() == "idle\n" and process

        def idle_stream():
            with contextlib.suppress(example.Failed):
                txn = example.Transaction(store, timeout_us=2000000)
                txn.get(b"silent", for_update=True)
                return txn

        # On a busy machine such a deadline may pass before the lock is taken.
        idle = cluster.wait_until("a shell has its lock in time", idle_shell, 60)
        frozen = self.shell_with_lock("frozen")
        frozen.send_signal(signal.SIGSTOP)
        with cluster.wait_until("a stream has its lock in time", idle_stream, 60):
            waiters = [self.lock_later(key) for key in (b"idle", b"frozen", b"silent")]
            self.assertEqual([w.result() for w in waiters], [(None, 1)] * 3)
        frozen.send_signal(signal.SIGCONT)
        self.assertEqual(finish(idle, "put idle 1\ncommit\n")[0], 3)
        finish(frozen)

    def test_are_held_while_their_holders_live(self):
        """Longer than their time to live: by a router, and by the library."""
        living, dying = self.shell_with_lock("shell"), self.shell_with_lock("dying")
        with example.Transaction(store) as txn:
            txn.get(b"stream", for_update=True)
            waiters = [self.lock_later(key) for key in (b"stream", b"shell", b"dying")]
            dying.kill()
            self.assertEqual(get(b"stream"), b"")
            self.assertIn("no lock on key stream",
                          finish(shell("--deadline-ms", "2000"), "lock stream\n")[1])
            self.wait_in_line({"stream", "shell"}, waited_ms=4000)
            txn.write(b"stream", put=b"1")
            txn.commit()
        self.assertEqual(finish(living, "put shell 2\ncommit\n")[0], 0)
        self.assertEqual([w.result() for w in waiters], [(b"1", 1), (b"2", 1), (None, 1)])
        finish(dying)

    def test_writes_wait_for_the_roll_back(self):
        holder = self.shell_with_lock("held")
        adds = [{"key": key, "add": {"delta": 1}} for key in (b"held", b"z/held")]
        writes = [self.pool.submit(store.Write, kv.WriteRequest(operations=some), timeout=60)
                  for some in (adds, adds[:1])]
        self.wait_in_line({"held"})
        self.assertEqual((get(b"held"), get(b"z/held")), (b"", b""))
        finish(holder, "rollback\n")
        self.assertEqual([write.result().refusal for write in writes], [0, 0])
        self.assertEqual(get(b"held"), b"2")

    def test_a_crowd_needs_no_second_attempt(self):
        def count(txn):
            for key in (b"a/crowd", b"z/crowd"):
                txn.write(key, put=b"%d" % (int(txn.get(key, for_update=True) or 0) + 1))
        runs = [self.pool.submit(example.run, store, count) for _ in range(40)]
        self.assertEqual({run.result()[1] for run in runs}, {1})
        self.assertEqual((get(b"a/crowd"), get(b"z/crowd")), (b"40", b"40"))

    def test_priority_and_age_decide_a_deadlock(self):
        for priority in (kv.PRIORITY_NORMAL, kv.PRIORITY_HIGH):
            older = self.enterContext(example.Transaction(store))
            younger = self.enterContext(example.Transaction(store, priority=priority))
            for txn, own, other in ((older, b"a/x", b"z/x"), (younger, b"z/x", b"a/x")):
                txn.get(own, for_update=True)
                txn.write(other, put=b"1")
            winner, loser = (younger, older) if priority == kv.PRIORITY_HIGH else (older, younger)
            commit = self.pool.submit(winner.commit)
            self.assertRaisesRegex(example.Failed, "CONFLICT.*deadlock", loser.commit)
            self.assertEqual(commit.result().state, kv.Outcome.COMMITTED)

    def test_increments_under_locks_for_update_add_up(self):
        figures = c.finish_bench(c.bench("increment", "--clients", 4, "--duration-s", 1))
        self.assertTrue(figures["verified"] and figures["committed"] >= 4, figures)


def main():
    global c, kv, store, example
    with Cluster(nodes=1, split_keys="m", router_options=["--memory", "1GiB"]) as c:
        kv, services = cluster.generated_client(c.directory)
        sys.dont_write_bytecode = True
        sys.path.insert(0, os.path.join(cluster.ROOT, "examples"))
        import transfer as example
        with cluster.grpc_channel(c.router_address) as channel:
            store = services.KeyValueStub(channel)
            assert unittest.main(exit=False).result.wasSuccessful()
        assert c.router.stop() == 0


if __name__ == "__main__":
    sys.exit(main())
