#!/usr/bin/python3
"""Permissions and audit rules, for each call of each service for clients, etcd's too.

A rule audits a/. Root prepares a key there for each call. The stranger, who may write only
elsewhere, makes the call first, and then the boss, who may write a/ and end the leases of others.
A method that the program knows and CALLS lacks fails the test."""

import collections
import dataclasses
import json
import mmap
import pathlib
import queue
import re
import subprocess
import sys
import unittest
from collections.abc import Callable
from typing import Any

import grpc

import cluster
import http_port
from cluster import Cluster, wait_until

c: Any = None
kv: Any = None
etcd: Any = None
channels: dict[tuple[str, bool], Any] = {}
ETCD_ADDRESS = f"127.0.0.1:{cluster.free_port()}"
OWN = "/flotilla.v1.KeyValue/"
METHODS = re.compile(rb"/(?:flotilla\.v1\.(?:KeyValue|Auth)|etcdserverpb\.\w+|v3\w+pb\.\w+"
                     rb"|grpc\.(?:health|reflection)\.[\w.]+)/[A-Z]\w+(?=\0)")
DENIED = 7  # gRPC's PERMISSION_DENIED

Fields = dict[str, Any]


class Denied(Exception):
    pass


def send(user: str, path: str, requests: list[Any], answers: int = 1) -> list[bytes]:
    """Any call, as a stream that is given up after so many answers."""
    waiting: queue.SimpleQueue[bytes | None] = queue.SimpleQueue()
    for request in requests:
        waiting.put(request.SerializeToString())
    if not path.endswith("Watch/Watch"):
        waiting.put(None)
    channel = channels[user, path.startswith(("/etcd", "/v3"))]
    stream = channel.stream_stream(path)(iter(waiting.get, None), timeout=30)
    try:
        return [answer for _, answer in zip(range(answers), stream)]
    except grpc.RpcError as error:
        if error.code() == grpc.StatusCode.PERMISSION_DENIED:
            raise Denied from error
        raise
    finally:
        waiting.put(None)
        stream.cancel()


def own(user: str, method: str, **fields: Any) -> Any:
    described = kv.DESCRIPTOR.services_by_name["KeyValue"].methods_by_name[method]
    request = getattr(kv, described.input_type.name)(**fields)
    answer, = send(user, OWN + method, [request])
    return getattr(kv, described.output_type.name).FromString(answer)


# ---- what root prepares ----

def write(key: bytes, **action: Any) -> Fields:
    return {"operations": [{"key": key, **action}]}


def lease(key: bytes = b"") -> int:
    granted = int(own("root", "GrantLease", ttl_ms=600_000).lease.id)
    if key:
        own("root", "WriteWithLease", id=granted, write=write(key, put=b"leased"))
    return granted


def reservation(key: bytes) -> Fields:
    return {"ttl_ms": 600_000, "write": write(key, add={"delta": 1}),
            "on_confirm": [{"key": key + b"/paid", "put": b""},
                           {"key": key + b"/receipt", "insert": b""}],
            "on_release": [{"key": key + b"/order", "remove": {}}]}


def hold(key: bytes) -> int:
    return int(own("root", "ReserveHold", **reservation(key)).lease.id)


def leader(key: bytes) -> Fields:
    request = etcd.CampaignRequest(name=key, lease=lease())
    answer, = send("root", "/v3electionpb.Election/Campaign", [request])
    return {"leader": etcd.CampaignResponse.FromString(answer).leader}


def led(key: bytes) -> Fields:
    return {"name": leader(key)["leader"].name}


def span(key: bytes) -> Fields:
    return {"start": key, "end": key + b"~"}


# ---- the ways to make a call ----

@dataclasses.dataclass
class Call:
    path: str
    prepare: Callable[[bytes], Fields]
    make: Callable[[str, Fields], Any]
    audited: tuple[str, ...]  # the actions of its records under the rule
    is_guarded: bool = True  # it is denied to the stranger
    part: str = ""  # of a stream that has several kinds of request


def of_flotilla(method: str, prepare: Callable[[bytes], Fields], *audited: str) -> Call:
    return Call(OWN + method, prepare, lambda user, fields: own(user, method, **fields), audited)


def piped(part: str, prepare: Callable[[bytes], Fields], *audited: str) -> Call:
    def make(user: str, fields: Fields) -> None:
        reply, = own(user, "Pipe", calls=[{part: fields}]).replies
        if reply.code == DENIED:
            raise Denied
        assert reply.code == 0, reply
    return Call(OWN + "Pipe", prepare, make, audited, part=part)


def step(part: str, prepare: Callable[[bytes], Fields], *audited: str) -> Call:
    def make(user: str, fields: Fields) -> None:
        steps: list[Fields] = [{"begin": {}}, {part: fields}, {"commit": {}}]
        answers = [kv.TransactResponse.FromString(answer) for answer in send(
            user, OWN + "Transact", [kv.TransactRequest(**each) for each in steps], len(steps))]
        if any(a.read.code == DENIED or a.outcome.state == kv.Outcome.DENIED for a in answers):
            raise Denied
        assert answers[-1].outcome.state == kv.Outcome.COMMITTED, answers
    return Call(OWN + "Transact", prepare, make, audited, part=part)


def piped_transaction(prepare: Callable[[bytes], Fields], *audited: str) -> Call:
    def make(user: str, fields: Fields) -> None:
        steps: list[Fields] = [{"begin": {}}, {"write": fields}, {"commit": {}}]
        reply, = own(user, "Pipe", calls=[{"transact": {"steps": steps}}]).replies
        if reply.transact.outcome.state == kv.Outcome.DENIED:
            raise Denied
        assert reply.transact.outcome.state == kv.Outcome.COMMITTED, reply
    return Call(OWN + "Pipe", prepare, make, audited, part="transact")


def of_etcd(path: str, request: str, prepare: Callable[[bytes], Fields], *audited: str) -> Call:
    def make(user: str, fields: Fields) -> None:
        answer, = send(user, path, [getattr(etcd, request + "Request")(**fields)])
        if request == "Watch" and etcd.WatchResponse.FromString(answer).canceled:
            raise Denied
    return Call(path, prepare, make, audited)


def for_all_users(call: Call) -> Call:
    """It reads and writes no key."""
    return dataclasses.replace(call, is_guarded=False)


def nothing(_: bytes) -> Fields:
    return {}


def by_key(key: bytes) -> Fields:
    return {"key": key}


def by_keys(key: bytes) -> Fields:
    return {"keys": [key]}


def overwrite(key: bytes) -> Fields:
    return {"operations": [{"key": key, "put": b"1"}, {"key": key, "max": 2},
                           {"key": key, "add": {"delta": 1, "journal": True}}]}


def clearing(key: bytes) -> Fields:
    return write(key, clear={"end": span(key)["end"]})


def confirming(key: bytes) -> Fields:
    return {"hold_ends": [{"id": hold(key)}]}


def releasing(key: bytes) -> Fields:
    return {"hold_ends": [{"id": hold(key), "release": True}]}


def revision(key: bytes) -> Fields:
    answer, = send("root", KV + "Put", [etcd.PutRequest(key=key, value=b"1")])
    return {"revision": etcd.PutResponse.FromString(answer).header.revision}


KV, LEASE, ELECTION = "/etcdserverpb.KV/", "/etcdserverpb.Lease/", "/v3electionpb.Election/"
MAINTENANCE = "/etcdserverpb.Maintenance/"
CALLS = [
    of_flotilla("Get", by_key),
    of_flotilla("BatchGet", by_keys),
    of_flotilla("Scan", span, "export"),
    of_flotilla("Count", span),
    of_flotilla("Estimate", span),
    of_flotilla("SplitKeys", lambda key: {**span(key), "parts": 2}),
    for_all_users(of_flotilla("CurrentVersion", nothing)),
    for_all_users(of_flotilla("HoldSnapshot", nothing)),
    of_flotilla("Put", by_key, "put"),
    of_flotilla("Delete", by_key, "delete"),
    of_flotilla("DeleteSpan", span, "clear"),
    of_flotilla("Write", clearing, "clear"),
    of_flotilla("Write", overwrite, "put", "max"),
    of_flotilla("Write", confirming, "put"),
    of_flotilla("Write", releasing, "add", "delete"),
    of_flotilla("Statement", by_key),
    of_flotilla("Balance", by_key),
    of_flotilla("Watch", lambda key: {"intervals": [span(key)]}),
    of_flotilla("RenewLease", lambda key: {"id": lease(key)}),
    of_flotilla("RevokeLease", lambda key: {"id": lease(key)}, "delete"),
    of_flotilla("GetLease", lambda key: {"id": lease(key), "with_keys": True}),
    of_flotilla("WriteWithLease", lambda key: {"id": lease(), "write": write(key, put=b"1")},
                "put with lease"),
    of_flotilla("Lock", lambda key: {"lease": lease(), "key": key + b"/lock"}, "put with lease"),
    of_flotilla("ReserveHold", reservation, "add", "put", "delete"),
    of_flotilla("ConfirmHold", lambda key: {"id": hold(key)}, "put"),
    of_flotilla("ConfirmHold", lambda key: {"id": hold(key), "keep_amount": "0"}, "add", "put"),
    of_flotilla("ReleaseHold", lambda key: {"id": hold(key)}, "add", "delete"),
    of_flotilla("GetHold", lambda key: {"id": hold(key)}),
    of_flotilla("ExtendHold", lambda key: {"id": hold(key), "ttl_ms": 600_000}),
    for_all_users(of_flotilla("LookUp", lambda key: {"idempotency_key": key})),
    for_all_users(of_flotilla("Status", lambda key: {"request_id": key, "anchor": key})),
    for_all_users(of_flotilla("GrantLease", lambda _: {"ttl_ms": 600_000})),
    for_all_users(of_flotilla("ListLeases", nothing)),
    for_all_users(of_flotilla("ListHolds", nothing)),
    piped("get", by_key),
    piped("batch_get", by_keys),
    piped("scan", span, "export"),
    piped("put", by_key, "put"),
    piped("delete", by_key, "delete"),
    piped("write", overwrite, "put", "max"),
    piped("write", clearing, "clear"),
    piped("write", releasing, "add", "delete"),
    piped("reserve_hold", reservation, "add", "put", "delete"),
    piped("confirm_hold", lambda key: {"id": hold(key)}, "put"),
    piped_transaction(lambda key: write(key, put=b"1"), "put"),
    step("get", by_key),
    step("batch_get", by_keys),
    step("scan", span, "export"),
    step("write", lambda key: write(key, put=b"1"), "put"),
    step("write", clearing, "clear"),
    step("write", confirming, "put"),
    of_etcd(KV + "Range", "Range", by_key),
    of_etcd(KV + "Put", "Put", by_key, "put"),
    of_etcd(KV + "DeleteRange", "DeleteRange", by_key, "delete"),
    of_etcd(KV + "Txn", "Txn", lambda key: {"success": [{"request_put": by_key(key)}]}, "put"),
    of_etcd("/etcdserverpb.Watch/Watch", "Watch", lambda key: {"create_request": by_key(key)}),
    of_etcd(LEASE + "LeaseRevoke", "LeaseRevoke", lambda key: {"ID": lease(key)}, "delete"),
    of_etcd(LEASE + "LeaseKeepAlive", "LeaseKeepAlive", lambda key: {"ID": lease(key)}),
    of_etcd(LEASE + "LeaseTimeToLive", "LeaseTimeToLive",
            lambda key: {"ID": lease(key), "keys": True}),
    of_etcd("/v3lockpb.Lock/Lock", "Lock", lambda key: {"name": key, "lease": lease()},
            "put with lease"),
    of_etcd("/v3lockpb.Lock/Unlock", "Unlock", by_key, "delete"),
    of_etcd(ELECTION + "Campaign", "Campaign", lambda key: {"name": key, "lease": lease()},
            "put with lease"),
    of_etcd(ELECTION + "Proclaim", "Proclaim", leader, "put with lease"),
    of_etcd(ELECTION + "Resign", "Resign", leader, "delete"),
    of_etcd(ELECTION + "Leader", "Leader", led, "export"),
    of_etcd(ELECTION + "Observe", "Leader", led, "export"),
    of_etcd(KV + "Compact", "Compaction", revision),
    for_all_users(of_etcd(LEASE + "LeaseGrant", "LeaseGrant", lambda _: {"TTL": 600})),
    for_all_users(of_etcd(LEASE + "LeaseLeases", "LeaseLeases", nothing)),
    for_all_users(of_etcd("/etcdserverpb.Cluster/MemberList", "MemberList", nothing)),
    for_all_users(of_etcd(MAINTENANCE + "Status", "Status", nothing)),
    for_all_users(of_etcd(MAINTENANCE + "Alarm", "Alarm", nothing)),
    for_all_users(of_etcd(MAINTENANCE + "Defragment", "Status", nothing)),  # an empty request
]
STEPS_WITHOUT_KEYS = {"begin", "roll_back_to", "commit"}
OF_LEDGERS = {"unary"}  # ledger/piped_test.py compares these with direct calls
REFUSED_TO_ALL = {MAINTENANCE + "Snapshot"}
WITHOUT_LOGIN = {OWN + "Role", "/flotilla.v1.Auth/Login", "/etcdserverpb.Auth/Authenticate",
                 "/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/Watch"}
DESCRIBE_THE_API = {f"/grpc.reflection.{version}.ServerReflection/ServerReflectionInfo"
                    for version in ("v1", "v1alpha")}


def records(kind: str) -> list[Fields]:
    lines = pathlib.Path(c.path("audit")).read_text().split("\n")[:-1]
    return [record for record in map(json.loads, lines) if record["kind"] == kind]


def rows(key: bytes) -> Any:
    return own("root", "Scan", **span(key), row_limit=100).rows


def code_of(user: str, path: str) -> Any:
    try:
        send(user, path, [kv.RoleRequest()])
    except grpc.RpcError as error:
        return error.code()
    return grpc.StatusCode.OK


class EveryCall(unittest.TestCase):
    def test_the_list_is_complete(self) -> None:
        with open(cluster.BIN, "rb") as file, \
                mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as program:
            known = {path.decode() for path in METHODS.findall(program)}
        known |= {OWN + name for name in kv.DESCRIPTOR.services_by_name["KeyValue"].methods_by_name}
        listed = {call.path for call in CALLS}
        self.assertEqual(listed | REFUSED_TO_ALL | WITHOUT_LOGIN | DESCRIBE_THE_API, known)
        for method, message in ("Pipe", kv.PipeCall), ("Transact", kv.TransactRequest):
            parts = {field.name for field in message.DESCRIPTOR.oneofs[0].fields}
            self.assertEqual({call.part for call in CALLS if call.path == OWN + method},
                             parts - STEPS_WITHOUT_KEYS - OF_LEDGERS)

    def test_a_caller_without_a_name_is_refused(self) -> None:
        for path in {call.path for call in CALLS} | REFUSED_TO_ALL:
            with self.subTest(path):
                self.assertIn(code_of("anonymous", path),  # etcd says the latter of an empty name
                              (grpc.StatusCode.UNAUTHENTICATED, grpc.StatusCode.INVALID_ARGUMENT)
                              if path.startswith(("/etcd", "/v3")) else
                              (grpc.StatusCode.UNAUTHENTICATED,))
        for path in REFUSED_TO_ALL:
            self.assertEqual(code_of("root", path), grpc.StatusCode.UNIMPLEMENTED)

    def make_as_stranger_and_as_boss(self, call: Call, key: bytes) -> None:
        own("root", "Put", key=key, value=b"0")
        fields = call.prepare(key)
        before = rows(key)
        if call.is_guarded:
            self.assertRaises(Denied, call.make, "stranger", fields)
        else:
            call.make("stranger", fields)
        self.assertEqual(rows(key), before)
        call.make("boss", fields)
        changed = rows(key) != before
        self.assertEqual(changed, bool(set(call.audited) - {"export"}), "what writes is audited")

    def test_each_call_is_checked_and_audited(self) -> None:
        keys = [b"a/%03d" % number for number in range(len(CALLS))]
        for call, key in zip(CALLS, keys):
            with self.subTest(call.path, part=call.part):
                self.make_as_stranger_and_as_boss(call, key)
        self.assertRaises(Denied, own, "stranger", "Put", key=b"a/last")
        own("root", "Put", key=b"a/last")
        wait_until("all is in the log", lambda: all(
            any(record.get("key") == "a/last" for record in records(kind))
            for kind in ("data", "refusal")))
        data = [record for record in records("data") if record["principal"] != "user:root"]
        denials = collections.Counter(record["action"] for record in records("refusal")
                                      if record["principal"] == "user:stranger")
        guarded = collections.Counter(call.path for call in CALLS if call.is_guarded)
        for call, key in zip(CALLS, keys):
            with self.subTest(call.path, part=call.part):
                self.assertEqual([(record["principal"], record["action"]) for record in data
                                  if record["key"].startswith(key.decode())],
                                 [("user:boss", action) for action in call.audited])
                self.assertGreaterEqual(denials[call.path], guarded[call.path])


def add_user(name: str, permissions: str, prefix: str) -> None:
    c.issue(name, "user:" + name)
    c.admin("user", "add", name)
    c.admin("role", "add", name)
    c.admin("user", "grant", name, name)
    c.admin("role", "grant", name, permissions, prefix)


def is_ready() -> bool:
    try:
        own("boss", "Put", key=b"a/ready")
    except (Denied, grpc.RpcError):
        return False
    return True


def main() -> int:
    global c, kv, etcd
    c = Cluster(nodes=1, ranges=1, secure=True, router_options=["--etcd-listen", ETCD_ADDRESS])
    c.router.arguments += ["--audit-log", c.path("audit"), "--audit-keys"]
    with c:
        kv, _ = cluster.generated_client(c.directory)
        subprocess.run(["protoc", f"-I{cluster.ROOT}/rpc/proto/etcd", f"--python_out={c.directory}",
                        "kv.proto"], check=True)
        sys.path.insert(0, c.directory)
        etcd = __import__("kv_pb2")
        c.admin("audit", "add", "a/")
        add_user("stranger", "read,write", "s/")
        add_user("boss", "read,write,admin", "")
        http_port.trusting(c, "anonymous")
        for user in "root", "stranger", "boss", "anonymous":
            for address in c.router_address, ETCD_ADDRESS:
                channels[user, address == ETCD_ADDRESS] = cluster.grpc_channel(
                    address, certs=c.certs(user))
        wait_until("the last grant holds", is_ready)
        return 0 if unittest.main(exit=False).result.wasSuccessful() else 1


if __name__ == "__main__":
    sys.exit(main())
