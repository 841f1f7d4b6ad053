"""The soak's many leases, which are kept alive through etcd's API as a fleet of servers does it."""

import collections
import functools
import importlib
import os
import subprocess
import sys
import time
from typing import Any

import cluster
from client import CALL_S, Client
from loads import Task

PREFIX = b"member/"


def key_of(lease: int) -> bytes:
    return b"%s%016x" % (PREFIX, lease)


class Renewer:
    def __init__(self, directory: str, channel: Any) -> None:
        subprocess.run(["protoc", f"-I{cluster.ROOT}/rpc/proto/etcd", f"--python_out={directory}",
                        "kv.proto"], check=True)
        sys.path.insert(0, directory)
        self.messages = importlib.import_module("kv_pb2")
        self.keep_alive = channel.stream_stream(
            "/etcdserverpb.Lease/LeaseKeepAlive",
            self.messages.LeaseKeepAliveRequest.SerializeToString,
            self.messages.LeaseKeepAliveResponse.FromString)

    def renew(self, leases: list[int]) -> set[int]:
        """Returns those that were alive."""
        requests = (self.messages.LeaseKeepAliveRequest(ID=lease) for lease in leases)
        return {answer.ID for answer in self.keep_alive(requests, timeout=CALL_S) if answer.TTL > 0}


class RenewedLeases:
    """Each has one key, which must stay while the lease is renewed, and go afterwards."""

    COUNT = 5000
    THREADS = 4
    TTL_S, RENEWAL_S = 10, 3
    RENEWED_PER_STEP, GRANTED_PER_STEP = 50, 10
    LATE_S_MAX = 40

    def __init__(self, client: Client, renewer: Renewer, pace: float) -> None:
        self.client, self.renewer = client, renewer
        self.share = max(int(self.COUNT * pace / self.THREADS), 1)
        self.safe_until_s: dict[int, float] = {}  # counted from before the call was sent
        self.present_count = 0  # of keys, at the last audit

    def tasks(self) -> list[Task]:
        per_s = self.COUNT / self.THREADS / self.RENEWED_PER_STEP / self.RENEWAL_S
        return [Task("audits", 0.1, self.audit)] + [
            Task("lease renewals of 50", per_s, functools.partial(self.step, collections.deque()))
            for _ in range(self.THREADS)]

    def step(self, own: collections.deque[int]) -> None:
        for _ in range(min(self.GRANTED_PER_STEP, self.share - len(own))):
            own.append(self.grant())
        due = [own.popleft() for _ in range(min(self.RENEWED_PER_STEP, len(own)))]
        own.extend(due)
        sent_s = time.monotonic()
        alive = self.client.insist("a renewal", lambda: self.renewer.renew(due))
        for lease in due:
            if lease not in alive:
                self.note_end(lease)
                raise RuntimeError(f"lease {lease} has ended")
            self.safe_until_s[lease] = sent_s + self.TTL_S

    def grant(self) -> int:
        kv, store, sent_s = self.client.kv, self.client.store, time.monotonic()
        grant = kv.LeaseRequest(ttl_ms=1000 * self.TTL_S)
        lease: int = self.client.insist(
            "a grant", lambda: store.GrantLease(grant, timeout=CALL_S)).lease.id
        put = kv.LeaseRequest(id=lease, write=kv.WriteRequest(
            request_id=os.urandom(16), operations=[kv.Operation(key=key_of(lease), put=b"up")]))
        self.client.insist("a put with a lease", lambda: store.WriteWithLease(put, timeout=CALL_S))
        self.safe_until_s[lease] = sent_s + self.TTL_S
        return lease

    def note_end(self, lease: int) -> None:
        if (early_s := self.safe_until_s[lease] - time.monotonic()) > 0:
            self.client.tally.find("lost", f"lease {lease} ended {early_s:.3f} s early")

    def audit(self) -> None:
        granted = list(self.safe_until_s)
        present = self.client.rows(PREFIX)
        for lease in granted:
            if key_of(lease) not in present:
                self.note_end(lease)
        self.present_count = len(present)

    def verify(self) -> None:
        """Returns when all have expired."""
        self.client.tally.done["renewed leases"] = len(self.safe_until_s)
        deadline_s = time.monotonic() + self.TTL_S + self.LATE_S_MAX
        self.audit()
        while left := self.present_count:
            if time.monotonic() > deadline_s:
                self.client.tally.find("doubled", f"{left} keys have outlived their leases")
                return
            time.sleep(0.5)
            self.audit()
