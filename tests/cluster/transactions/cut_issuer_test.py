#!/usr/bin/python3
"""A hot issuer outgrows its range again and again while clients reserve through every node. They
keep their sums, their request ids and their limit."""

# Only in CI: it needs several seconds of processor time.

import hashlib
import itertools
from typing import Any

import cluster
from cluster import Cluster, wait_until

PREFIX = b"issuer/MUNI-77/"
EXPOSURE = PREFIX + b"exposure"
IN_FLIGHT = 48
NO_LIMIT = 10**9


class Clients:
    """They reserve 1 each, and remember every request with its answer."""

    def __init__(self, c: Cluster) -> None:
        self.kv, services = cluster.generated_client(c.directory)
        self.stores = [services.KeyValueStub(cluster.grpc_channel(f"127.0.0.1:{node.port}"))
                       for node in c.nodes]
        self.history: list[tuple[Any, Any]] = []

    def request(self, number: int, limit: int) -> Any:
        """Half of the keys ascend, and the others scatter over all ranges of the issuer."""
        name = b"r%08d" % number
        key = name if number % 2 else hashlib.sha256(name).hexdigest().encode()
        return self.kv.WriteRequest(request_id=name, operations=[
            {"key": EXPOSURE, "add": {"delta": 1, "maximum": {"value": limit}}},
            {"key": PREFIX + b"reservation/" + key, "insert": b"." * 1000}])

    def send(self, requests: list[Any], first_node: int = 0) -> list[Any]:
        stores = itertools.islice(itertools.cycle(self.stores), first_node, None)
        calls = [store.Write.future(r, timeout=30) for store, r in zip(stores, requests)]
        return [call.result() for call in calls]

    def reserve(self, limit: int) -> list[Any]:
        requests = [self.request(len(self.history) + i, limit) for i in range(IN_FLIGHT)]
        answers = self.send(requests)
        self.history += zip(requests, answers)
        return answers

    def done(self) -> list[Any]:
        return sorted((a for _, a in self.history if not a.refusal), key=lambda a: int(a.version))


def check_limit(clients: Clients) -> None:
    limit = len(clients.done()) + 10
    refused = [answer for answer in clients.reserve(limit) if answer.refusal]
    assert len(refused) == IN_FLIGHT - 10, refused
    told = {(a.refusal, a.index, a.number) for a in refused}
    assert told == {(clients.kv.REFUSAL_BOUND, 0, limit)}


def check_replays(clients: Clients) -> None:
    for at in range(0, len(clients.history), IN_FLIGHT):
        batch = clients.history[at:at + IN_FLIGHT]
        for (_, first), again in zip(batch, clients.send([r for r, _ in batch], first_node=1)):
            assert again.replayed, again
            for field in ("refusal", "version", "numbers", "index", "number"):
                assert getattr(again, field) == getattr(first, field), (first, again)
    reused = clients.send([clients.request(number, 7) for number in range(IN_FLIGHT)])
    assert {answer.refusal for answer in reused} == {clients.kv.REFUSAL_REQUEST_ID_REUSED}


def check_data(c: Cluster, clients: Clients) -> None:
    done = clients.done()
    assert len({answer.version for answer in done}) == len(done)
    assert [list(answer.numbers) for answer in done] == [[n + 1] for n in range(len(done))]
    code, out, error = cluster.run(["scan", "--router", c.router_address, "--prefix",
                                    PREFIX.decode(), "--limit", 0])
    assert code == 0, error
    rows = dict(line.encode().split()[:2] for line in out.splitlines())
    assert int(rows.pop(EXPOSURE)) == len(done)
    assert set(rows) == {r.operations[1].key for r, answer in clients.history if not answer.refusal}


def main() -> None:
    with Cluster(ranges=1, schedulers=True, clock=cluster.PATIENT_CLOCK,
                 node_options=["--split-bytes", 1 << 17],
                 placement_options=["--node-heartbeat-ms", 200]) as c:
        clients = Clients(c)

        def has_grown() -> bool:
            assert not any(answer.refusal for answer in clients.reserve(NO_LIMIT))
            return len(c.admin("ranges")["ranges"]) >= 5

        check_limit(clients)
        wait_until("the issuer has five ranges", has_grown, 60)
        check_limit(clients)
        check_replays(clients)
        check_data(c, clients)


if __name__ == "__main__":
    main()
