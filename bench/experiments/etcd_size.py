#!/usr/bin/python3
"""Does the etcd gateway serve more data than etcd can hold?

Puts 10 GiB through it while a watch follows, then lists all of it in pages. No node may pass its
memory budget. Needs about 20 GB of disk for each node."""

import argparse
import collections
import hashlib
import importlib
import pathlib
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "bench/harness"))

import cluster  # noqa: E402
import experiment  # noqa: E402
from experiment import positive, say  # noqa: E402
from floors import Figure, at_least, at_most, report  # noqa: E402

MIB = 1 << 20
START, END = b"/registry/", b"/registry0"
VALUE_BYTES = 64 << 10
PUTS_IN_FLIGHT = 16
PAGE_KEYS = 500  # as Kubernetes has it
TIMEOUT_S = 60


def key_of(number: int) -> bytes:
    return b"%sconfigmaps/%09d" % (START, number)


def value_of(number: int) -> bytes:
    return hashlib.shake_128(b"%d" % number).digest(VALUE_BYTES)


class Client:
    def __init__(self, directory: str, channel: Any) -> None:
        subprocess.run(["protoc", f"-I{ROOT}/rpc/proto/etcd", f"--python_out={directory}",
                        "kv.proto"], check=True)
        sys.path.insert(0, directory)
        self.pb = importlib.import_module("kv_pb2")
        self.put = self.method(channel.unary_unary, "KV/Put")
        self.range = self.method(channel.unary_unary, "KV/Range")
        self.watch = self.method(channel.stream_stream, "Watch/Watch")

    def method(self, kind: Any, path: str) -> Any:
        name = path.split("/")[1]
        return kind(f"/etcdserverpb.{path}", getattr(self.pb, f"{name}Request").SerializeToString,
                    getattr(self.pb, f"{name}Response").FromString)

    def load(self, count: int) -> None:
        calls: collections.deque[Any] = collections.deque()
        for number in range(count):
            request = self.pb.PutRequest(key=key_of(number), value=value_of(number))
            calls.append(self.put.future(request, timeout=TIMEOUT_S))
            if len(calls) == PUTS_IN_FLIGHT:
                calls.popleft().result()
            if number * VALUE_BYTES % (1024 * MIB) == 0:
                say(f"{number * VALUE_BYTES >> 30} GiB are loaded")
        for call in calls:
            call.result()

    def check_list(self, count: int) -> None:
        start, revision, listed = START, 0, 0
        while listed < count:
            page = self.range(self.pb.RangeRequest(key=start, range_end=END, limit=PAGE_KEYS,
                                                   revision=revision), timeout=TIMEOUT_S)
            assert page.kvs and page.count == count - listed, f"the count is {page.count}"
            for row in page.kvs:
                assert (row.key, row.value) == (key_of(listed), value_of(listed)), row.key
                listed += 1
            start, revision = page.kvs[-1].key + b"\0", revision or page.header.revision

    def follow(self, count: int) -> threading.Thread:
        """Its thread ends when it has seen each key once, by ascending revision."""
        responses = self.watch(iter([self.pb.WatchRequest(
            create_request={"key": START, "range_end": END})]))
        assert next(responses).created

        def check() -> None:
            revision = 0
            for response in responses:
                assert not response.canceled, response
                for event in response.events:
                    assert event.kv.mod_revision > revision and event.kv.key not in self.seen
                    revision = event.kv.mod_revision
                    self.seen.add(event.kv.key)
                if len(self.seen) == count:
                    break
            responses.cancel()

        self.seen: set[bytes] = set()
        thread = threading.Thread(target=check, daemon=True)
        thread.start()
        return thread


def measure(options: argparse.Namespace) -> Iterator[Figure]:
    count = options.mib * MIB // VALUE_BYTES
    address = f"127.0.0.1:{cluster.free_port()}"
    servers = cluster.Cluster(nodes=options.nodes, ranges=1, schedulers=True, secure=False,
                              node_options=["--memory", f"{options.memory_mib}MiB",
                                            "--retention-s", 3600])
    servers.nodes[0].arguments += ["--etcd-listen", address]
    with servers, cluster.grpc_channel(
            address, [("grpc.max_receive_message_length", 256 * MIB)]) as channel:
        client = Client(servers.directory, channel)
        watcher, began = client.follow(count), time.monotonic()
        client.load(count)
        loaded = time.monotonic()
        yield Figure("load", f"time to put {options.mib:,} MiB, s", loaded - began,
                     details={"s": loaded - began})
        watcher.join(3600)
        watched = time.monotonic()
        yield Figure("watch", "events of a watch over the whole load", len(client.seen),
                     at_least(count), f"the last {watched - loaded:.0f} s late",
                     {"late_s": watched - loaded})
        client.check_list(count)
        list_s = time.monotonic() - watched
        yield Figure("list", "time to list and compare all of it, s", list_s, details={"s": list_s})
        peak = max(node.peak_mib() for node in servers.nodes)
        yield Figure("memory", "a node's peak memory, MiB", peak, at_most(options.memory_mib),
                     details={"mib": peak})


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev bench etcd-size", description=__doc__)
    parser.add_argument("--mib", type=positive, default=10240, help="of values; default 10240")
    parser.add_argument("--nodes", type=positive, choices=(1, 3), default=1, help="default 1")
    parser.add_argument("--memory-mib", type=positive, default=1024, help="of a node; default 1024")
    options = parser.parse_args()
    return report(measure(options))


if __name__ == "__main__":
    experiment.run(main)
