"""The soak's many leases, which are kept alive through etcd's API as a fleet of servers does it."""

import collections
import functools
import importlib
import os
import socket
import struct
import subprocess
import sys
import time

import cluster
import h2.connection
import h2.events
from client import CALL_S, Client
from loads import Task

PREFIX = b"member/"


def key_of(lease: int) -> bytes:
    return b"%s%016x" % (PREFIX, lease)


class Renewer:
    """It speaks gRPC through h2, since grpcio would spend half a processor on these messages."""

    HEADERS = {":method": "POST", ":scheme": "http", ":authority": "soak",
               ":path": "/etcdserverpb.Lease/LeaseKeepAlive",
               "content-type": "application/grpc", "te": "trailers"}
    LENGTH = struct.Struct(">xI")  # before each message

    def __init__(self, directory: str, port: int) -> None:
        subprocess.run(["protoc", f"-I{cluster.ROOT}/rpc/proto/etcd", f"--python_out={directory}",
                        "kv.proto"], check=True)
        sys.path.insert(0, directory)
        self.messages, self.port = importlib.import_module("kv_pb2"), port

    def exchange(self, requests: bytes, timeout_s: float) -> bytes:
        """One stream on a connection of its own. Both directions fit into the first window."""
        http, answers = h2.connection.H2Connection(), b""
        http.initiate_connection()
        http.send_headers(1, list(self.HEADERS.items()))
        http.send_data(1, requests, end_stream=True)
        with socket.create_connection(("127.0.0.1", self.port), timeout_s) as connection:
            connection.sendall(http.data_to_send())
            while received := connection.recv(65536):
                for event in http.receive_data(received):
                    if isinstance(event, h2.events.DataReceived):
                        answers += event.data
                    elif isinstance(event, h2.events.StreamEnded):
                        return answers
        raise ConnectionError("the gateway has closed a stream of renewals")

    def renew(self, leases: list[int], timeout_s: float) -> set[int]:
        """Returns those that were alive. It asks once: the gateway must ride out elections."""
        requests = [self.messages.LeaseKeepAliveRequest(ID=lease).SerializeToString()
                    for lease in leases]
        rest = self.exchange(b"".join(self.LENGTH.pack(len(each)) + each for each in requests),
                             timeout_s)
        alive = set()
        while rest:
            end = self.LENGTH.size + self.LENGTH.unpack_from(rest)[0]
            answer = self.messages.LeaseKeepAliveResponse.FromString(rest[self.LENGTH.size:end])
            if answer.TTL > 0:
                alive.add(answer.ID)
            rest = rest[end:]
        return alive


class RenewedLeases:
    """Each has one key, which must stay while the lease is renewed, and go afterwards."""

    COUNT = 5000
    THREADS = 4
    TTL_S, RENEWAL_S = 10, 3
    RENEWED_PER_STEP, GRANTED_PER_STEP = 250, 20
    GRANTING_S_MAX = 0.3  # of a step, or slow grants would delay the renewals beyond TTL_S
    LATE_S_MAX = 40

    def __init__(self, client: Client, renewer: Renewer) -> None:
        self.client, self.renewer = client, renewer
        self.share = self.COUNT // self.THREADS
        self.safe_until_s: dict[int, float] = {}  # counted from before the call was sent
        self.present_count = 0  # of keys, at the last audit

    def tasks(self) -> list[Task]:
        per_s = self.share / self.RENEWED_PER_STEP / self.RENEWAL_S
        return [Task("audits", 0.1, self.audit)] + [
            Task("batches of renewals", per_s, functools.partial(self.step, collections.deque()),
                 paced=False)
            for _ in range(self.THREADS)]

    def step(self, own: collections.deque[int]) -> None:
        deadline_s = time.monotonic() + self.GRANTING_S_MAX
        for _ in range(min(self.GRANTED_PER_STEP, self.share - len(own))):
            own.append(self.grant())
            if time.monotonic() > deadline_s:
                break
        due = [own.popleft() for _ in range(min(self.RENEWED_PER_STEP, len(own)))]
        own.extend(due)
        sent_s = time.monotonic()
        alive = self.renewer.renew(due, self.client.patience_s)
        for lease in due:
            if lease not in alive:
                self.note_end(lease)
                left_s = self.safe_until_s[lease] - sent_s
                raise RuntimeError(f"lease {lease} has ended; it had {left_s:.1f} s left when its "
                                   "renewal was sent")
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
