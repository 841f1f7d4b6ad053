"""A crowd of calls to etcd's Lock or Campaign, in which each holder lets go and enters again."""

import collections
import functools
import importlib
import queue
import subprocess
import sys
import tempfile
from typing import Any

import cluster

PATIENCE_S = 300


@functools.cache
def messages() -> Any:
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run(["protoc", f"-I{cluster.ROOT}/rpc/proto/etcd", f"--python_out={directory}",
                        "kv.proto"], check=True)
        sys.path.insert(0, directory)
        return importlib.import_module("kv_pb2")


def begin(channel: Any, path: str, **fields: Any) -> Any:
    """The future of a call."""
    pb, method = messages(), path.rpartition("/")[2]
    response = getattr(pb, method + "Response", pb.HeaderResponse)
    return channel.unary_unary(path, None, response.FromString).future(
        getattr(pb, method + "Request")(**fields).SerializeToString(), timeout=PATIENCE_S)


class Crowd:
    """One holder and `waiters` waiting calls, dealt out to the channels in turn."""

    def __init__(self, channels: list[Any], name: bytes, waiters: int, elects: bool = False):
        self.name, self.elects = name, elects
        self.answered: queue.Queue[tuple[int, Any]] = queue.Queue()
        self.calls: dict[int, Any] = {}
        self.channels: dict[int, Any] = {}
        self.order: collections.deque[int] = collections.deque()  # the leases, the holder's first
        for number in range(waiters + 1):
            channel = channels[number % len(channels)]
            lease = begin(channel, "/etcdserverpb.Lease/LeaseGrant", TTL=3600).result().ID
            self.channels[lease] = channel
            self.enter(lease)

    def enter(self, lease: int) -> None:
        """Returns once the call has its key, so that the order is known."""
        path = "/v3electionpb.Election/Campaign" if self.elects else "/v3lockpb.Lock/Lock"
        channel, key = self.channels[lease], b"%s/%x" % (self.name, lease)
        self.calls[lease] = begin(channel, path, name=self.name, lease=lease)
        self.calls[lease].add_done_callback(lambda call: self.answered.put((lease, call)))
        self.order.append(lease)
        cluster.wait_until("the call has its key", lambda: begin(
            channel, "/etcdserverpb.KV/Range", key=key).result().kvs, poll_s=0.005)

    def hand_over(self, times: int) -> None:
        for _ in range(times):
            lease, call = self.answered.get(timeout=PATIENCE_S)
            answer, channel = call.result(), self.channels[lease]
            if lease != self.order.popleft() or not self.answered.empty():
                raise AssertionError("a call was answered out of turn")
            if self.elects:
                begin(channel, "/v3electionpb.Election/Resign", leader=answer.leader).result()
            else:
                begin(channel, "/v3lockpb.Lock/Unlock", key=answer.key).result()
            self.enter(lease)

    def close(self) -> None:
        for call in self.calls.values():
            call.cancel()
        cluster.wait_until("only the holder has a key", lambda: begin(
            self.channels[self.order[0]], "/etcdserverpb.KV/Range", key=self.name + b"/",
            range_end=self.name + b"0", count_only=True).result().count <= 1, PATIENCE_S)
