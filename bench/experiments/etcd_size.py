#!/usr/bin/python3
"""Loads more data than etcd can hold through the gateway, lists all of it in pages, and watches
it. Exit code 1 when a node passes its memory budget. Called by ./dev bench etcd-size."""

import argparse
import collections
import hashlib
import importlib
import os
import pathlib
import re
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
os.environ.setdefault("FLOTILLA_BIN", str(ROOT / "build/release/cmd/flotilla"))
sys.path.insert(0, str(ROOT / "bench/harness"))

import cluster  # noqa: E402
from quiet import say  # noqa: E402
from targets import Row, report  # noqa: E402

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


def peak_mib(node: Any) -> float:
    status = pathlib.Path(f"/proc/{node.child.pid}/status").read_text()
    return int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) / 1024


def measure(options: argparse.Namespace) -> Iterator[Row]:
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
        yield Row("load", f"time to put {options.mib:,} MiB", f"{loaded - began:.0f} s",
                  {"s": loaded - began})
        watcher.join(3600)
        watched = time.monotonic()
        yield Row("watch", "events of a watch over the whole load",
                  f"{len(client.seen):,}, the last {watched - loaded:.0f} s late",
                  {"late_s": watched - loaded}, f"{count:,}", len(client.seen) == count)
        client.check_list(count)
        listed = time.monotonic()
        yield Row("list", "time to list and compare all of it", f"{listed - watched:.0f} s",
                  {"s": listed - watched})
        peak = max(map(peak_mib, servers.nodes))
        yield Row("memory", "a node's peak memory", f"{peak:.0f} MiB", {"mib": peak},
                  f"at most {options.memory_mib} MiB", peak <= options.memory_mib)


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev bench etcd-size", description=__doc__)
    parser.add_argument("--mib", type=int, default=10240, help="of values; default 10240")
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=1, help="default 1")
    parser.add_argument("--memory-mib", type=int, default=1024, help="of a node; default 1024")
    options = parser.parse_args()
    if min(options.mib, options.memory_mib) < 1:
        parser.error("every number must be at least 1")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    return 0 if report(measure(options)) else 1


if __name__ == "__main__":
    sys.exit(main())
