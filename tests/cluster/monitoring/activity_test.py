#!/usr/bin/python3
"""An operator sees what clients have open and who is in the way, and can end it. `nightly` keeps
locks, `shop` waits for them, and `watcher` may monitor but read only under pub/."""

# Takes about 20 s.

import contextlib
import json
import pathlib
import queue
import subprocess
import sys
import threading
import unittest
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import cluster
import grpc
from cluster import wait_until

sys.path.insert(0, f"{cluster.ROOT}/clients/python")
import flotilla  # noqa: E402
from flotilla.v1 import kv_pb2 as kv  # noqa: E402

PATIENCE_S = 120
PATIENTLY = ("--timeout-ms", "60000")
SERVICE = "/flotilla.v1.KeyValue/"
GRANTS = {"watcher": [("monitor", ""), ("read", "pub/")], "nightly": [("read,write", "")],
          "shop": [("read,write", "")]}


class Transaction:
    """Of a stock gRPC client, which retries nothing."""

    def __init__(self, channel: grpc.Channel) -> None:
        self.steps: queue.SimpleQueue[kv.TransactRequest | None] = queue.SimpleQueue()
        method = channel.stream_stream(SERVICE + "Transact", kv.TransactRequest.SerializeToString,
                                       kv.TransactResponse.FromString)
        self.answers = method(iter(self.steps.get, None), timeout=2 * PATIENCE_S,
                              metadata=[("flotilla-client-name", "close")])
        self.step(begin=kv.Begin(step_timeout_us=PATIENCE_S * 10**6))

    def step(self, **step: Any) -> kv.Outcome:
        self.steps.put(kv.TransactRequest(**step))
        return self.outcome()

    def outcome(self) -> kv.Outcome:
        outcome: kv.Outcome = next(self.answers).outcome
        return outcome

    def lock(self, key: str) -> kv.Outcome:
        return self.step(get=kv.GetRequest(key=key.encode()), for_update=True)

    def put(self, key: str) -> None:
        self.step(write=kv.WriteRequest(operations=[kv.Operation(key=key.encode(), put=b"1")]))


class Activity(unittest.TestCase):
    c: Any
    etcd: str

    @classmethod
    def setUpClass(cls) -> None:
        c = cluster.Cluster(nodes=1, split_keys="m", secure=True, loops=2)
        cls.etcd = f"127.0.0.1:{cluster.free_port()}"
        c.router.arguments += ["--audit-log", c.path("audit"), "--etcd-listen", cls.etcd]
        cls.c = cls.enterClassContext(c)
        for user, grants in GRANTS.items():
            c.issue(user, f"user:{user}")
            c.admin("role", "add", user)
            for grant in grants:
                c.admin("role", "grant", user, *grant)
            c.admin("user", "add", user)
            c.admin("user", "grant", user, user)
        wait_until("the last grant has reached router and node", lambda: cluster.run(
            ["put", "ready", "", "--router", c.router_address, "--certs-dir", c.certs("shop")]
        )[0] == 0, PATIENCE_S)
        wait_until("placement knows the router", cls.knows_router, PATIENCE_S)

    @classmethod
    def knows_router(cls) -> bool:
        with flotilla.Client(cls.c.router_address, certs_dir=cls.c.certs("root"),
                             timeout=PATIENCE_S) as db:
            with db.watch("probe/"):
                return bool(cls.c.admin("activity", *PATIENTLY)["activities"])

    def setUp(self) -> None:
        self.pool = self.enterContext(ThreadPoolExecutor(4))
        self.node_address = f"127.0.0.1:{self.c.nodes[0].port}"
        wait_until("nothing is open", lambda: not self.listed(), PATIENCE_S)

    def admin(self, *words: str, user: str = "root") -> Any:
        return cluster.run(["admin", *words, *PATIENTLY, "--placement", self.c.placement_address,
                            "--certs-dir", self.c.certs(user)], PATIENCE_S)

    def listed(self, *words: str) -> Any:
        return self.c.admin("activity", *PATIENTLY, *words)["activities"]

    def find(self, kind: str, state: str) -> Any:
        return next((each for each in self.listed("--kind", kind) if each["state"] == state), None)

    def wait_for(self, kind: str, state: str = "idle") -> Any:
        return wait_until(f"a {kind} is {state}", lambda: self.find(kind, state), PATIENCE_S)

    def end(self, activity: Any) -> None:
        """One that is a series of calls may be missing for a moment."""
        wait_until("it is ended", lambda: self.admin("activity", "end", activity["id"])[0] == 0,
                   PATIENCE_S)

    def channel(self, user: str, address: str | None = None) -> grpc.Channel:
        return self.enterContext(cluster.grpc_channel(
            address or self.c.router_address, [("grpc.use_local_subchannel_pool", 1)],
            self.c.certs(user)))

    def begin(self, user: str = "nightly", address: str | None = None) -> Transaction:
        txn = Transaction(self.channel(user, address))
        self.addCleanup(txn.steps.put, None)
        return txn

    def client(self, user: str) -> flotilla.Client:
        return self.enterContext(flotilla.Client(self.c.router_address, client_name="pay",
                                                 certs_dir=self.c.certs(user), timeout=PATIENCE_S))

    @contextlib.contextmanager
    def shell(self, *keys: str) -> Iterator[Any]:
        """A transaction that runs in its client, and holds the keys."""
        with subprocess.Popen(
                [cluster.BIN, "txn", "--router", self.c.router_address, "--timeout-ms", "240000",
                 "--certs-dir", self.c.certs("nightly")], stdin=subprocess.PIPE, encoding="utf-8",
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=cluster.environment()) as txn:
            assert txn.stdout
            print("lock", *keys, file=txn.stdin, flush=True)
            for key in keys:
                self.assertEqual(txn.stdout.readline(), key + "\n")
            yield txn

    def assert_ended(self, outcome: kv.Outcome, reason: int = kv.REASON_ENDED) -> None:
        self.assertEqual((outcome.state, outcome.ended), (kv.Outcome.INVALID, reason))

    def assert_call_ended(self, error: Any) -> None:
        self.assertEqual(error.code(), grpc.StatusCode.INVALID_ARGUMENT)
        self.assertEqual(dict(error.trailing_metadata())["flotilla-reason"], "ENDED")

    def test_contention_names_the_head_of_a_chain_and_its_command_ends_it(self) -> None:
        """The waiters keep coming, since a stall lets locks lapse until they are renewed."""
        head, found = self.begin(), threading.Event()
        to_node = self.channel("shop", self.node_address)
        send = self.channel("shop").unary_unary(SERVICE + "Write")
        self.addCleanup(found.set)

        def lock_both() -> None:
            while not found.is_set():
                middle = Transaction(to_node)
                if middle.lock("other").state == kv.Outcome.OPEN:
                    middle.lock("fee")
                middle.steps.put(None)
                list(middle.answers)

        def write(*keys: bytes) -> None:
            request = kv.WriteRequest(operations=[kv.Operation(key=key, put=b"1") for key in keys])
            while not found.is_set():
                send(request.SerializeToString(), timeout=2 * PATIENCE_S)
        head.lock("fee")
        waits = [self.pool.submit(lock_both), self.pool.submit(write, b"fee"),
                 self.pool.submit(write, b"a", b"other")]

        def whole_chain() -> Any:
            told = self.c.admin("contention", *PATIENTLY)
            users = [(wait["waiter_client"] or {}).get("user") for wait in told["waits"]]
            heads = [((one["client"] or {}).get("user"), one["key"], one["waiting"])
                     for one in told["blockers"]]
            return (users, heads) == (["shop"] * 3, [("nightly", "fee", 3)]) and told["blockers"]
        blocker, = wait_until("three wait behind nightly", whole_chain, PATIENCE_S)
        self.assertEqual(blocker["client"]["name"], "close")
        self.assertRegex(blocker["client"]["address"], r"^127\.0\.0\.1:\d+$")
        wait_until("the text has the command",
                   lambda: blocker["end_command"] in self.admin("contention")[1], PATIENCE_S)

        found.set()
        code, out, _ = self.admin(*blocker["end_command"].split()[2:])
        self.assertEqual(code, 0)
        self.assertRegex(out, r"user nightly.* was ended")
        self.assert_ended(head.outcome())
        for wait in waits:
            wait.result(PATIENCE_S)

    def test_ending_needs_admin_and_is_audited_and_keys_are_redacted(self) -> None:
        txn = self.begin()
        txn.lock("pub/a")
        txn.lock("secret")
        seen, = self.listed("--certs-dir", self.c.certs("watcher"))
        self.assertEqual(seen["keys"], [{"key": "pub/a"}, {"key": "redacted"}])
        both = f"{self.node_address},{self.c.router_address}"
        for user, words in (("shop", ["activity"]), ("shop", ["activity", "--server", both]),
                            ("shop", ["contention"]), ("watcher", ["activity", "end", seen["id"]])):
            code, out, error = self.admin(*words, user=user)
            self.assertEqual((code, out, error.count("\n")), (1, "", 1), error)
            self.assertRegex(error, rf"{words[0]}: user:{user} may not")
        self.end(seen)
        self.assert_ended(txn.outcome())
        audit = pathlib.Path(self.c.path("audit"))
        wait_until("it is audited", lambda: any(
            "user:root" in line and "activity end" in line and f"{seen['id']}=ended" in line
            for line in audit.read_text().splitlines()), PATIENCE_S)
        self.assertEqual(self.admin("activity", "end", seen["id"])[0], 1)

    def test_all_of_a_user_are_listed_and_ended_on_all_servers_loops_and_pages(self) -> None:
        spared = self.begin("shop")
        txns = []
        for address in [self.node_address] + [self.c.router_address] * 3:
            channel = self.channel("nightly", address)
            count = 140 if address == self.node_address else 5
            txns += [Transaction(channel) for _ in range(count)]
        for txn in txns:
            self.addCleanup(txn.steps.put, None)
        listed = self.listed("--of-user", "nightly")
        self.assertEqual(len({each["id"] for each in listed}), len(txns))
        self.assertEqual({each["server"] for each in listed}, {"node 1", "router"})
        self.assertEqual(self.admin("activity", "end", "--of-user", "nightly")[0], 1)  # no --yes
        self.assertEqual(self.admin("activity", "end", "--yes")[0], 2)
        self.listed("end", "--of-user", "nightly", "--yes")
        for txn in txns:
            self.assert_ended(txn.outcome())
        self.assertEqual(spared.step(commit=kv.Commit()).state, kv.Outcome.COMMITTED)

    def test_a_commit_under_way_is_left_alone(self) -> None:
        """The node is stopped, so the commits stay under way. The shell's keys are too long to
        be locked and read in one call, and its commit then names only its request id."""
        def committing() -> Any:
            listed = self.listed("--server", self.c.router_address)
            return [each["state"] for each in listed] == ["committing"] * 2 and listed
        txn = self.begin()
        txn.put("streamed")
        with self.shell("x" * 3000, "y" * 3000) as shell:
            self.c.nodes[0].pause()
            try:
                commit = self.pool.submit(txn.step, commit=kv.Commit())
                print("put", "x" * 3000, "1\ncommit", file=shell.stdin, flush=True)
                ids = [each["id"] for each in wait_until("both commit", committing, PATIENCE_S)]
                code, out, _ = self.admin("activity", "end", *ids, "--json",
                                          "--server", self.c.router_address)
            finally:
                self.c.nodes[0].resume()
            outcomes = [each["outcome"] for each in json.loads(out)["activities"]]
            self.assertEqual((code, outcomes), (1, ["committing"] * 2))
            out, _ = shell.communicate(timeout=PATIENCE_S)
            self.assertEqual(shell.returncode, 0, out)
        self.assertEqual(commit.result().state, kv.Outcome.COMMITTED)

    def test_a_commit_whose_answer_is_held_up_is_not_called_ended(self) -> None:
        """Its client goes on renewing, at that server or another. A refused commit is no excuse."""
        def call(address: str, **request: Any) -> None:
            pipe = self.channel("shop", address).stream_stream(SERVICE + "Pipe")
            list(pipe(iter([kv.PipeRequest(calls=[kv.PipeCall(**request)]).SerializeToString()]),
                      timeout=PATIENCE_S))

        def outcome_of_end(name: bytes, address: str, *guards: kv.Guard) -> Any:
            def claim(action: Any) -> None:
                call(self.c.router_address, batch_get=kv.BatchGetRequest(
                    keys=[name], claim=kv.Claim(request_id=name, age=1, action=action)))

            def renew_and_end() -> Any:
                claim(kv.Claim.RENEW)
                out = self.admin("activity", "end", "--of-user", "shop", "--yes", "--json")[1]
                return [each["outcome"] for each in json.loads(out)["activities"]]
            call(address, write=kv.WriteRequest(
                request_id=name, claim_age=1,
                guards=[kv.Guard(key=name, anchor=2**64 - 1), *guards],
                operations=[kv.Operation(key=name, put=b"paid")]))
            self.assertEqual(self.client("shop").get(name) is None, bool(guards))
            outcomes = wait_until("it is listed", renew_and_end, PATIENCE_S)
            claim(kv.Claim.RELEASE)
            return outcomes
        self.assertEqual(outcome_of_end(b"here", self.c.router_address), ["committing"])
        self.assertEqual(outcome_of_end(b"there", self.node_address), ["committing"])
        unmet = kv.Guard(key=b"ready", unchanged=kv.Unchanged(version=1))
        self.assertEqual(outcome_of_end(b"refused", self.c.router_address, unmet), ["ended"])

    def test_an_end_outlasts_the_release_of_a_turn(self) -> None:
        def claim(action: Any) -> None:
            request = kv.BatchGetRequest(
                keys=[b"turn"], claim=kv.Claim(request_id=b"turn", age=1, action=action))
            self.channel("shop").unary_unary(SERVICE + "BatchGet")(
                request.SerializeToString(), timeout=PATIENCE_S)

        def acquire_and_end() -> Any:
            claim(kv.Claim.ACQUIRE)
            out = self.admin("activity", "end", "--of-user", "shop", "--yes", "--json")[1]
            return json.loads(out)["activities"]
        wait_until("it is ended", acquire_and_end, PATIENCE_S)
        claim(kv.Claim.RELEASE)
        with self.assertRaises(grpc.RpcError) as refusal:
            claim(kv.Claim.ACQUIRE)
        self.assert_call_ended(refusal.exception)

    def test_a_transaction_that_runs_in_its_client_is_ended_too(self) -> None:
        with self.shell("held") as txn:
            held = self.wait_for("transaction")
            self.assertEqual((held["client"]["user"], held["keys"]), ("nightly", [{"key": "held"}]))
            servers = f"{self.c.router_address},127.0.0.1:{cluster.free_port()}"
            wait_until("it is ended where it runs", lambda: "may go on at another" in self.admin(
                "activity", "end", held["id"], "--server", servers)[1], PATIENCE_S)
            out, _ = txn.communicate("put held 1\ncommit\n", PATIENCE_S)
        self.assertIn("ended by an operator", out)
        self.assertIsNone(self.client("shop").get("held"))

    def test_watches_are_ended_also_those_of_etcd(self) -> None:
        request = kv.WatchRequest(intervals=[kv.Interval(start=b"w/", end=b"w0")])
        native = self.channel("shop").unary_stream(SERVICE + "Watch")
        etcd = self.channel("shop", self.etcd).stream_stream("/etcdserverpb.Watch/Watch")
        create = b"\x0a\x08\x0a\x02w/\x12\x02w0"
        for begin in lambda: native(request.SerializeToString()), lambda: etcd(iter([create])):
            answers = begin()
            next(answers)
            watch = self.wait_for("watch")
            self.assertEqual(watch["keys"], [{"start": "w/", "end": "w0"}])
            self.end(watch)
            with self.assertRaises(grpc.RpcError) as raised:
                list(answers)
            self.assert_call_ended(raised.exception)

    def test_names_are_matched_as_listed_and_ending_a_watch_warns_of_locks(self) -> None:
        with flotilla.Client(self.c.router_address, client_name="Zürich", timeout=PATIENCE_S,
                             certs_dir=self.c.certs("shop")) as db, db.watch("z"):
            self.assertEqual(self.wait_for("watch")["client"]["name"], "Z?rich")
            for flag in "--of-user", "--of-client":
                code, _, note = self.admin("activity", "end", flag, "shpo", "--yes")
                self.assertEqual((code, "shpo" in note), (0, True))
            for consent, expected in ((), 1), (("--yes",), 0):
                code, _, note = self.admin("activity", "end", "--of-client", "Zürich", *consent)
                self.assertEqual((code, "loses the lock" in note), (expected, True))

    def test_the_example_of_a_bound_is_within_its_limits(self) -> None:
        self.assertIn("such as 5m", self.admin("settings", "set", "idle-lock-timeout", "10m")[2])

    def test_an_ended_scan_is_refused_at_every_server(self) -> None:
        self.client("shop").write(*(flotilla.put(f"s/{i}", "") for i in range(5)))
        request = kv.ScanRequest(start=b"s/", end=b"s0", row_limit=1)

        def turn_page(address: str) -> None:
            scan = self.channel("shop", address).unary_unary(
                SERVICE + "Scan", kv.ScanRequest.SerializeToString, kv.ScanResponse.FromString)
            request.page_token = scan(request, timeout=PATIENCE_S).next_page_token
        turn_page(self.c.router_address)
        self.assertEqual(self.listed(), [])
        turn_page(self.c.router_address)
        self.end(self.wait_for("scan"))
        for address in self.node_address, self.c.router_address:
            with self.assertRaises(grpc.RpcError) as raised:
                turn_page(address)
            self.assert_call_ended(raised.exception)

    def test_a_wait_for_a_lock_is_ended_and_leaves_the_line(self) -> None:
        def take(db: flotilla.Client) -> None:
            with db.lock("job", ttl=PATIENCE_S):
                pass
        with self.client("shop").lock("job", ttl=PATIENCE_S):
            waiter = self.pool.submit(take, self.client("nightly"))
            self.end(self.wait_for("lock", "waiting"))
            self.assertIn("ended by an operator", str(waiter.exception(PATIENCE_S)))
        take(self.client("shop"))

    def test_a_held_lock_is_neither_a_watch_nor_a_wait(self) -> None:
        with self.client("shop").lock("held", ttl=PATIENCE_S) as lock:
            held = self.wait_for("held-lock")
            self.assertEqual(held["keys"], [{"key": "held"}])
            for kind in "watch", "lock":
                self.assertEqual(self.listed("end", "--of-user", "shop", "--kind", kind, "--yes"),
                                 [])
            self.assertIn("loses the lock", self.admin("activity", "end", held["id"])[2])
            wait_until("it is lost", lambda: not lock.held, PATIENCE_S)
        command = self.pool.submit(cluster.run, [
            "lock", "--router", self.c.router_address, "--certs-dir", self.c.certs("shop"), "held",
            "--", "sleep", PATIENCE_S], PATIENCE_S)
        self.end(self.wait_for("held-lock"))
        self.assertIn("an operator has ended", command.result()[2])

    def test_z_idle_locks_are_bounded_only_by_the_setting(self) -> None:
        """It runs last, because nothing shows when a server has heard that the bound is gone."""
        plain = self.begin()
        txns = [self.begin(), self.begin(address=self.node_address)]
        for number, txn in enumerate(txns):
            txn.lock(f"idle/{number}")
        with self.shell("idle/shell") as shell:
            wait_until("all have been idle for long",
                       lambda: len(self.listed("--min-idle-ms", "1500")) == 4, PATIENCE_S)
            self.c.admin("settings", "set", "idle-lock-timeout", "1s")
            for txn in txns:
                self.assert_ended(txn.outcome(), kv.REASON_IDLE)
            wait_until("the shell's is ended too", lambda: any(
                "reason=IDLE" in line and "flotilla txn" in line
                for line in self.c.router.log().splitlines()), PATIENCE_S)
            self.client("shop").put("idle/shell", "free")
            self.assertIn("idle-lock-timeout", shell.communicate("commit\n", PATIENCE_S)[0])
        self.assertEqual(plain.step(commit=kv.Commit()).state, kv.Outcome.COMMITTED)

    def test_a_server_that_does_not_answer_is_named(self) -> None:
        nobody = f"127.0.0.1:{cluster.free_port()}"
        code, out, error = self.admin("activity", "--server", f"{self.node_address},{nobody}")
        self.assertEqual((code, out), (1, "nothing was found at the servers that answered\n"))
        self.assertIn(f"{nobody} did not answer", error)


if __name__ == "__main__":
    unittest.main()
