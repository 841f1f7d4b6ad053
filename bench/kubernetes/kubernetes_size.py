#!/usr/bin/python3
"""Does Kubernetes work on the gateway with much data?

kube-apiserver lists and watches 1 GiB of Secrets and 100,000 ConfigMaps on three nodes, which
restart in turn. No object or event may be wrong, and no cache may be filled again."""

import argparse
import base64
import concurrent.futures
import dataclasses
import hashlib
import re
import time
import urllib.parse
from collections.abc import Iterator

import cluster
import control_plane
import etcd_stores
import experiment
from control_plane import ControlPlane
from floors import Figure, at_most, report
from kubernetes_demo import say
from watched_load import NAMESPACES, WatchedLoad

MIB = 1 << 20
TXN_PUTS = 128  # etcd's default limit
WRITERS = 4
PATIENCE_S = 600
SETTLE_S = 10  # a cache that has lost its watch pauses before it lists again


def field(number: int, data: bytes) -> bytes:
    """A field of bytes, in protobuf."""
    head, size = bytearray([number << 3 | 2]), len(data)
    while size > 127:
        head.append(size & 127 | 128)
        size >>= 7
    return bytes(head) + bytes([size]) + data


@dataclasses.dataclass
class Objects:
    """Of one kind. They are written directly to the store, which only saves time."""

    kind: str
    count: int
    size_bytes: int
    data_field: int  # the number of the kind's map of bytes,
    data_name: str  # and its name in JSON

    @property
    def resource(self) -> str:
        return f"{self.kind.lower()}s"

    def data(self, name: str) -> bytes:
        return hashlib.shake_128(name.encode()).digest(self.size_bytes)

    def put(self, number: int) -> bytes:
        """As an operation of a TxnRequest."""
        name = f"loaded-{number:07}"
        meta = field(1, name.encode()) + field(3, b"default") + field(5, name.encode())
        body = field(1, meta) + field(self.data_field, field(1, b"a") + field(2, self.data(name)))
        kind = field(1, b"v1") + field(2, self.kind.encode())
        key = f"/registry/{self.resource}/default/{name}".encode()
        value = b"k8s\0" + field(1, kind) + field(2, body)
        return field(2, field(2, field(1, key) + field(2, value)))

    def check_list(self, plane: ControlPlane) -> None:
        path = f"/api/v1/namespaces/default/{self.resource}?limit=500&continue="
        listed, token = 0, ""
        while token is not None:
            page = plane.call("GET", path + urllib.parse.quote(token))
            for item in page["items"]:
                name = item["metadata"]["name"]
                assert name == f"loaded-{listed:07}", f"{name} is listed at place {listed}"
                assert base64.b64decode(item[self.data_name]["a"]) == self.data(name), name
                listed += 1
            token = page["metadata"].get("continue")
        assert listed == self.count, f"{listed} of {self.count} {self.resource} are listed"


def load(store: etcd_stores.Store, objects: Objects) -> None:
    step = min(TXN_PUTS, MIB // objects.size_bytes)
    with (cluster.grpc_channel(store.endpoints[0]) as channel,
          concurrent.futures.ThreadPoolExecutor(WRITERS) as pool):
        txn = channel.unary_unary("/etcdserverpb.KV/Txn")

        def write(first: int) -> None:
            numbers = range(first, min(first + step, objects.count))
            txn(b"".join(map(objects.put, numbers)), timeout=PATIENCE_S)
        list(pool.map(write, range(0, objects.count, step)))


def cache_fills(plane: ControlPlane) -> dict[str, int]:
    """How often the API server has filled the cache of each resource from a list."""
    lines = re.findall(r"(?m)^apiserver_watch_cache_initializations_total\{(.*)\} (\d+)$",
                       plane.call("GET", "/metrics").decode())
    return {".".join(filter(None, reversed(re.findall(r'"(.*?)"', labels)))): int(count)
            for labels, count in lines}


def restart_in_turn(plane: ControlPlane, loads: list[WatchedLoad]) -> None:
    for index, server in enumerate(plane.store.servers):
        say(f"Restarting {server.name}")
        server.stop(PATIENCE_S)
        for watched in loads:
            watched.wait_progress()
        plane.store.restart(index)
        for watched in loads:
            watched.wait_progress()
    time.sleep(SETTLE_S)
    for watched in loads:
        watched.finish()


def timed(name: str, what: str, began: float) -> Figure:
    seconds = time.monotonic() - began
    return Figure(name, f"time to {what}, s", seconds, details={"s": seconds})


def measure(plane: ControlPlane, kinds: list[Objects]) -> Iterator[Figure]:
    began = time.monotonic()
    for objects in kinds:
        load(plane.store, objects)
    yield timed("load", "write " + " and ".join(f"{o.count:,} {o.kind}s" for o in kinds), began)
    began = time.monotonic()
    plane.start_api_server(options=[], timeout_s=PATIENCE_S)
    cluster.wait_until("the caches are filled", lambda: cache_fills(plane).keys() >= {
        objects.resource for objects in kinds}, PATIENCE_S, 1)
    yield timed("start", "start kube-apiserver and fill its caches", began)
    for name in NAMESPACES:
        plane.call("POST", "/api/v1/namespaces", {"metadata": {"name": name}})
    # The API server has two caches of ServiceAccounts, so some counts begin above 1.
    fills = cache_fills(plane) | {objects.resource: 1 for objects in kinds}
    began = time.monotonic()
    loads = [WatchedLoad(plane, objects.resource) for objects in kinds]
    restart_in_turn(plane, loads)
    yield timed("restart", "restart the nodes in turn, and settle", began)
    events = sum(len(watched.seen) for watched in loads)
    repeated = sum(len(watched.repeated) for watched in loads)
    yield Figure("watch", "writes meanwhile, each with one event in order", events,
                 remark=f"{repeated} were sent again",
                 details={"events": events, "repeated": repeated})
    began = time.monotonic()
    for objects in kinds:
        objects.check_list(plane)
    yield timed("list", "list and compare all objects", began)
    again = [name for name, count in cache_fills(plane).items() if count > fills.get(name, 1)]
    yield Figure("relists", "caches that were filled again", len(again), at_most(0),
                 ", ".join(again), {"caches": len(again)})


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev bench kubernetes-size", description=__doc__)
    parser.add_argument("--scale", type=float, default=1, help="of both counts; default 1")
    parser.add_argument("--memory-mib", type=int, default=2048, help="of a node; default 2048")
    options = parser.parse_args()
    if not 0.001 <= options.scale <= 100:
        parser.error("--scale takes a number from 0.001 to 100")
    if not control_plane.program("kube-apiserver"):
        cluster.skip("put kube-apiserver on the PATH, or install micromamba, with which ./dev "
                     "fetches it")
    kinds = [Objects("Secret", round(10_486 * options.scale), 100 << 10, 2, "data"),
             Objects("ConfigMap", round(100_000 * options.scale), 256, 3, "binaryData")]
    node_options = ["--memory", f"{options.memory_mib}MiB", "--retention-s", 1200]
    with (etcd_stores.start([], schedulers=True, node_options=node_options) as store,
          ControlPlane(store) as plane):
        code = report(measure(plane, kinds))
    return code


if __name__ == "__main__":
    experiment.run(main)
