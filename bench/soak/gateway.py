"""The soak's loads on etcd's API: updates as Kubernetes makes them, and leases."""

import base64
import collections
import contextlib
import http.client
import json
import random
import time
from typing import Any, NamedTuple

from client import Client, prefix_end
from loads import Task

SPLIT_KEYS = "/leased/b,/registry/,/registry/08"


def encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


class Gateway:
    """The JSON port of the router. Nothing is sent twice: the gateway must ride out elections."""

    def __init__(self, client: Client, address: str) -> None:
        self.client, self.address = client, address

    def send(self, path: str, request: Any) -> contextlib.closing[http.client.HTTPConnection]:
        connection = http.client.HTTPConnection(self.address, timeout=self.client.patience_s)
        connection.request("POST", f"/v3/{path}", json.dumps(request))
        return contextlib.closing(connection)

    def call(self, path: str, **request: Any) -> Any:
        with self.send(path, request) as connection:
            response = connection.getresponse()
            if response.status != 200:
                raise RuntimeError(f"{path}: {response.status} {response.read()!r}")
            return json.load(response)

    def event_revisions(self, prefix: bytes, first: int, last: int) -> list[int]:
        request = {"key": encode(prefix), "range_end": encode(prefix_end(prefix)),
                   "start_revision": first}
        found: list[int] = []
        with self.send("watch", {"create_request": request}) as connection:
            for line in connection.getresponse():
                events = json.loads(line)["result"].get("events", [])
                found += [int(event["kv"]["mod_revision"]) for event in events]
                if found and found[-1] >= last:
                    break
        return found


class Updates:
    """Compare and put in two ranges. Now and then a new watch must replay the latest updates."""

    PREFIX = b"/registry/"
    KEYS = 16
    WATCH_EVERY_S = 2

    def __init__(self, gateway: Gateway) -> None:
        self.gateway, self.tally = gateway, gateway.client.tally
        self.revisions: dict[str, int] = {}
        self.versions: collections.Counter[str] = collections.Counter()
        self.unwatched: list[int] = []
        self.watched_s = time.monotonic()

    def tasks(self) -> list[Task]:
        return [Task("etcd updates", 15, self.update)]

    def update(self) -> None:
        key = encode(b"%s%02d" % (self.PREFIX, random.randrange(self.KEYS)))
        answer = self.gateway.call(
            "kv/txn",
            compare=[{"key": key, "target": "MOD", "mod_revision": self.revisions.get(key, 0)}],
            success=[{"request_put": {"key": key, "value": encode(random.randbytes(256))}}],
            failure=[{"request_range": {"key": key}}])
        if not answer.get("succeeded"):
            raise RuntimeError(f"the only writer of a key met a conflict: {answer}")
        self.revisions[key] = int(answer["header"]["revision"])
        self.versions[key] += 1
        self.unwatched.append(self.revisions[key])
        if time.monotonic() > self.watched_s + self.WATCH_EVERY_S:
            self.watch()

    def watch(self) -> None:
        seen = self.gateway.event_revisions(self.PREFIX, self.unwatched[0], self.unwatched[-1])
        if seen != self.unwatched:
            self.tally.find("wrong", f"an etcd watch sent {seen} instead of {self.unwatched}")
        self.unwatched, self.watched_s = [], time.monotonic()

    def verify(self) -> None:
        for key, version in self.versions.items():
            row = self.gateway.call("kv/range", key=key).get("kvs", [{"version": 0}])[0]
            self.tally.compare(f"the version of {base64.b64decode(key)!r}", int(row["version"]),
                               version)


class Lease(NamedTuple):
    id: str
    keys: list[bytes]
    safe_until_s: float  # counted from before the grant or the renewal was sent


class Leases:
    """Each has keys in two ranges. They must vanish together, never early, and not much later."""

    TTL_S = 10
    LATE_S_MAX = 40

    def __init__(self, gateway: Gateway) -> None:
        self.gateway, self.client = gateway, gateway.client
        self.leases: list[Lease] = []

    def tasks(self) -> list[Task]:
        return [Task("leases", 2, self.step)]

    def step(self) -> None:
        self.grant()
        if random.random() < 0.5:
            self.renew(random.randrange(len(self.leases)))
        if random.random() < 0.2:
            self.grant()
            self.gateway.call("lease/revoke", ID=self.leases.pop().id)
        self.audit()

    def grant(self) -> None:
        safe_until_s = time.monotonic() + self.TTL_S
        lease = self.gateway.call("lease/grant", TTL=self.TTL_S)["ID"]
        keys = [f"/leased/{side}/{lease}".encode() for side in "ab"]
        self.gateway.call("kv/txn", success=[
            {"request_put": {"key": encode(key), "lease": lease}} for key in keys])
        self.leases.append(Lease(lease, keys, safe_until_s))

    def renew(self, index: int) -> None:
        lease, sent_s = self.leases[index], time.monotonic()
        if int(self.gateway.call("lease/keepalive", ID=lease.id)["result"].get("TTL", 0)) > 0:
            self.leases[index] = lease._replace(safe_until_s=sent_s + self.TTL_S)

    def audit(self) -> None:
        present, find = set(self.client.rows(b"/leased/")), self.client.tally.find
        now_s, alive = time.monotonic(), []
        for lease in self.leases:
            count = len(present.intersection(lease.keys))
            present.difference_update(lease.keys)
            if count == len(lease.keys):
                alive.append(lease)
                if now_s > lease.safe_until_s + self.LATE_S_MAX:
                    raise RuntimeError(f"lease {lease.id} does not expire")
            elif now_s < lease.safe_until_s:
                find("lost", f"lease {lease.id} ended {lease.safe_until_s - now_s:.3f} s early")
            elif count:
                find("wrong", f"lease {lease.id} has lost only some of its keys")
        if present:
            find("doubled", f"{present} have outlived their leases")
        self.leases = alive

    def verify(self) -> None:
        """Returns when all have expired."""
        while self.leases:
            time.sleep(0.2)
            self.audit()
