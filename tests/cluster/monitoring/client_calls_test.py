#!/usr/bin/python3
"""Each call of a client is timed once, and a slow write reaches the console with its client."""

import collections
import contextlib
import importlib
import json
import queue
import re
import subprocess
import time
import unittest
from collections.abc import Iterator
from typing import Any

import cluster
from cluster import Cluster, run, wait_until
from http_port import LISTEN, get, scrape

try:
    import grpc
except ImportError:
    cluster.skip("python3-grpcio is not installed")

PATIENCE_S = 120
SLOW_S = 1.3  # over a bound of the histogram, and over --slow-ms
SERIES = r'flotilla_client_call_seconds_bucket{kind="(\w+)",outcome="(\w+)",le="%s"}'
ETCD = f"127.0.0.1:{cluster.free_port()}"

c: Any = None
kv: Any = None
ledger: Any = None
etcd: Any = None
first_series: set[str] = set()


def setUpModule() -> None:
    global c, kv, ledger, etcd
    c = unittest.enterModuleContext(Cluster(
        nodes=1, split_keys="m", secure=True, placement_options=LISTEN, router_options=LISTEN,
        node_options=[*LISTEN, "--etcd-listen", ETCD]))
    kv = cluster.generated_client(c.directory)[0]
    ledger = cluster.generated_client(c.directory, "ledger")[0]
    subprocess.run(["protoc", f"-I{cluster.ROOT}/rpc/proto/etcd",
                    f"--python_out={c.path('generated')}", "kv.proto"], check=True)
    importlib.invalidate_caches()
    etcd = importlib.import_module("kv_pb2")
    first_series.update(counting_series())
    for address in (c.router_address, node_address()):
        assert run(["put", "ready", "", "--router", address, "--timeout-ms", 30000])[0] == 0


def node_address() -> str:
    return f"127.0.0.1:{c.nodes[0].port}"


def counting_series() -> set[str]:
    """Without the latencies by range and by follower, which come with their subjects."""
    return {f"{process.name} {series}" for process in c.processes()
            for series in scrape(process, c.certs("root"))
            if re.match(r"\w+_(total|count|sum|bucket)\b(?!{range=|{node=)", series)}


def counts(bound: str = r"\+Inf") -> collections.Counter[str]:
    """The calls of all servers up to a bucket's bound, as {"KIND OUTCOME": count}."""
    found: collections.Counter[str] = collections.Counter()
    for process in c.processes():
        for series, count in scrape(process, c.certs("root")).items():
            if match := re.fullmatch(SERIES % bound, series):
                found[" ".join(match.groups())] += int(count)
    return found


def begin(channel: Any, method: str, request: Any, metadata: Any = ()) -> Any:
    return channel.unary_unary(method).future(
        request.SerializeToString(), timeout=PATIENCE_S, metadata=metadata, wait_for_ready=True)


def call(channel: Any, method: str, request: Any) -> bytes:
    return bytes(begin(channel, method, request).result())


def stream(channel: Any, method: str, *requests: Any) -> None:
    """Sends the requests, and reads the answers to the end."""
    list(channel.stream_stream(method)((one.SerializeToString() for one in requests),
                                       timeout=PATIENCE_S, wait_for_ready=True))


def payment(**fields: Any) -> Any:
    """A write across both ranges."""
    return kv.WriteRequest(operations=[kv.Operation(key=b"fee", add=kv.Add(delta=1)),
                                       kv.Operation(key=b"zoe", add=kv.Add(delta=-1))], **fields)


def declined_payment() -> Any:
    return payment(guards=[kv.Guard(key=b"nobody", exists=True)])


def beginning() -> Any:
    patience_us = PATIENCE_S * 10**6
    return kv.TransactRequest(begin=kv.Begin(timeout_us=patience_us, step_timeout_us=patience_us))


def lock_on_fee() -> Any:
    return kv.TransactRequest(get=kv.GetRequest(key=b"fee"), for_update=True)


@contextlib.contextmanager
def locked_fee(channel: Any) -> Iterator[None]:
    steps: queue.Queue[bytes | None] = queue.Queue()
    answers = channel.stream_stream("/flotilla.v1.KeyValue/Transact")(iter(steps.get, None))
    try:
        for step in (beginning(), lock_on_fee()):
            steps.put(step.SerializeToString())
            next(answers)
        yield
    finally:
        steps.put(None)
    list(answers)


def console(view: str) -> Any:
    return json.loads(get(c.placement, f"/api/v1/{view}", c.certs("root")).text)


class EachCallCountsOnce(unittest.TestCase):
    def setUp(self) -> None:
        self.router = self.enterContext(cluster.grpc_channel(c.router_address))

    def tearDown(self) -> None:
        """A rate misses what a series has in its first sample."""
        self.assertEqual(counting_series() - first_series, set())

    @contextlib.contextmanager
    def expect(self, **gains: int) -> Iterator[None]:
        """A server counts a call before it answers."""
        before = counts()
        yield
        self.assertEqual({labels.replace(" ", "_"): gain
                          for labels, gain in (counts() - before).items()}, gains)

    def kv(self, method: str, request: Any) -> bytes:
        return call(self.router, f"/flotilla.v1.KeyValue/{method}", request)

    def test_unary_calls(self) -> None:
        with self.expect(write_ok=2, write_refused=1, read_ok=1, scan_ok=1, bulk_ok=1):
            self.kv("Write", payment())
            self.kv("Write", payment(idempotency_key=b"once"))
            self.kv("Write", declined_payment())
            self.kv("BatchGet", kv.BatchGetRequest(keys=[b"fee", b"zoe"]))
            self.kv("Scan", kv.ScanRequest())
            self.kv("DeleteSpan", kv.DeleteSpanRequest(start=b"l", end=b"n"))

    def test_a_call_that_is_not_admitted(self) -> None:
        with self.expect(write_refused=1), self.assertRaises(grpc.RpcError):
            with cluster.grpc_channel(c.router_address, certs=c.certs("node1")) as no_user:
                call(no_user, "/flotilla.v1.KeyValue/Write", payment())

    def test_the_calls_of_a_pipe(self) -> None:
        hold = kv.LeaseRequest(ttl_ms=600000, write=payment())
        requests: list[dict[str, Any]] = [
            {"write": payment()}, {"write": declined_payment()}, {"reserve_hold": hold},
            {"get": kv.GetRequest(key=b"fee")}, {"write": kv.WriteRequest(operations=[{}])}]
        calls = [kv.PipeCall(id=number, timeout_us=PATIENCE_S * 10**6, **request)
                 for number, request in enumerate(requests, 1)]
        with self.expect(write_ok=1, write_refused=2, hold_ok=1, read_ok=1):
            stream(self.router, "/flotilla.v1.KeyValue/Pipe", kv.PipeRequest(calls=calls))

    def test_the_steps_of_a_transaction(self) -> None:
        step = kv.TransactRequest
        with self.expect(step_ok=2, locking_read_ok=1, read_ok=1, commit_ok=1):
            stream(self.router, "/flotilla.v1.KeyValue/Transact", beginning(), lock_on_fee(),
                   step(get=kv.GetRequest(key=b"zoe")), step(write=payment()),
                   step(commit=kv.Commit()))

    def test_leases_and_holds_but_no_wait_for_a_lock(self) -> None:
        lease = kv.LeaseRequest(id=7, ttl_ms=600000)
        with self.expect(lease_ok=2, lease_refused=1, hold_ok=2, read_ok=1):
            self.kv("GrantLease", lease)
            self.kv("Lock", kv.LockRequest(key=b"job", lease=7))
            self.kv("RevokeLease", kv.LeaseRequest(id=7))
            self.kv("RenewLease", kv.LeaseRequest(id=7))
            self.kv("GetLease", kv.LeaseRequest(id=7))
            self.kv("ReserveHold", kv.LeaseRequest(id=8, ttl_ms=600000, write=payment()))
            self.kv("ConfirmHold", kv.LeaseRequest(id=8))

    def test_a_ledger(self) -> None:
        def transfer(name: str, payee: str) -> Any:
            legs = [ledger.Leg(account="bank", amount="-1"), ledger.Leg(account=payee, amount="1")]
            return ledger.TransferRequest(
                ledger="books", transfer=ledger.NewTransfer(id=name, legs=legs))
        with self.expect(ledger_ok=3, ledger_refused=1):
            for account in ("bank", "ada"):
                call(self.router, "/flotilla.v1.Ledger/OpenAccount", ledger.OpenAccountRequest(
                    ledger="books", id=account, currency="EUR", decimals=2, floor="-100"))
            call(self.router, "/flotilla.v1.Ledger/Transfer", transfer("first", "ada"))
            call(self.router, "/flotilla.v1.Ledger/Transfer", transfer("second", "nobody"))

    def test_etcd(self) -> None:
        channel = self.enterContext(cluster.grpc_channel(ETCD))
        renewal = etcd.LeaseKeepAliveRequest
        with self.expect(write_ok=2, read_ok=1, scan_ok=1, lease_ok=3, lease_refused=1):
            call(channel, "/etcdserverpb.KV/Put", etcd.PutRequest(key=b"e"))
            call(channel, "/etcdserverpb.KV/Range", etcd.RangeRequest(key=b"e"))
            call(channel, "/etcdserverpb.KV/Range", etcd.RangeRequest(key=b"e", range_end=b"f"))
            call(channel, "/etcdserverpb.Lease/LeaseGrant", etcd.LeaseGrantRequest(ID=9, TTL=600))
            stream(channel, "/etcdserverpb.Lease/LeaseKeepAlive",
                   renewal(ID=9), renewal(ID=404), renewal(ID=9))
            lock = call(channel, "/v3lockpb.Lock/Lock", etcd.LockRequest(name=b"l", lease=9))
            call(channel, "/v3lockpb.Lock/Unlock",
                 etcd.UnlockRequest(key=etcd.LockResponse.FromString(lock).key))


class SlowPayments(unittest.TestCase):
    def pay_slowly(self, addresses: list[str]) -> None:
        """One payment through each address waits for a lock on the fee."""
        channels = [self.enterContext(cluster.grpc_channel(one)) for one in addresses]
        with locked_fee(channels[0]):
            payments = [begin(channel, "/flotilla.v1.KeyValue/Write", payment(),
                              [("flotilla-client-name", "checkout")]) for channel in channels]
            time.sleep(SLOW_S)
        for one in payments:
            one.result()

    def test_a_wait_across_ranges_is_counted_and_listed(self) -> None:
        def slow() -> int:
            return counts()["write ok"] - counts(r"1\.048576")["write ok"]

        def listed() -> dict[int, Any]:
            return {write["node"]: write for write in console("slow-writes")["slow_writes"]
                    if write["call"] and write["call"]["client_name"] == "checkout"}

        # A payment may arrive late, and a report may be lost.
        def both_are_listed() -> bool:
            self.pay_slowly([c.router_address, node_address()])
            return len(listed()) == 2 and slow() >= before + 2
        before = slow()
        wait_until("both payments are listed", both_are_listed, 300)
        for node, write in listed().items():
            self.assertGreaterEqual(write["total_us"], 10**6)
            self.assertEqual(sum(write["stages_us"].values()), write["total_us"])
            self.assertRegex(write["call"].pop("address"), r"^127\.0\.0\.1:\d+$")
            self.assertEqual(write["call"], {
                "method": "Write", "kind": "write", "outcome": "ok", "user": "root",
                "client_name": "checkout", "router": None if node else c.router_address})
        wait_until("the history has them", lambda: any(
            (column["client_write_p99_us"] or 0) >= 10**6
            for column in console("load?seconds=3600")["columns"]), PATIENCE_S)

    def test_top_shows_what_clients_wait(self) -> None:
        def shows_it() -> bool:
            run(["put", "key", "value", "--router", c.router_address])
            return "clients' write p50" in run(["top", "--placement", c.placement_address])[1]
        wait_until("top shows it", shows_it, PATIENCE_S, poll_s=0.3)


if __name__ == "__main__":
    unittest.main()
