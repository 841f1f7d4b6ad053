#!/usr/bin/python3
"""Many holds on one counter outside the last range share groups, and lapse in batches."""

# Takes about 6 s.

import unittest
from typing import Any

import cluster
from cluster import Cluster, generated_client, grpc_channel, need_binary, wait_until
from metrics import Growth

HOLDS, SEATS = 300, 1000


class Sale(unittest.TestCase):
    def test_every_seat_is_sold_or_comes_back(self) -> None:
        c = self.enterContext(Cluster(split_keys="t", clock=cluster.PATIENT_CLOCK))
        kv, services = generated_client(c.directory)
        store = services.KeyValueStub(self.enterContext(grpc_channel(c.router_address)))

        def add(key: bytes, delta: int, name: str) -> Any:
            return kv.WriteRequest(request_id=name.encode(),
                                   operations=[kv.Operation(key=key, add=kv.Add(delta=delta))])

        store.Write(add(b"free", SEATS, "stock"), timeout=60)
        members = Growth("router_group_members_total", c.router)
        transactions = Growth("router_transactions_total", *c.nodes)

        reserving = [store.ReserveHold.future(
            kv.LeaseRequest(ttl_ms=3000, write=add(b"free", -1, f"hold {i}")), timeout=60)
            for i in range(HOLDS)]
        holds = [call.result().lease.id for call in reserving]
        confirming = [store.ConfirmHold.future(
            kv.LeaseRequest(id=hold, write=add(b"sold", 1, f"pay {hold}")), timeout=60)
            for hold in holds[::3]]
        sold = sum(call.result().result == kv.LeaseResponse.DONE for call in confirming)

        def number(key: bytes) -> int:
            return int(store.Get(kv.GetRequest(key=key), timeout=60).value or 0)

        wait_until("the holds lapse",
                   lambda: not store.ListHolds(kv.LeaseRequest(), timeout=60).list, 60, 0.2)
        self.assertEqual((number(b"free"), number(b"sold")), (SEATS - sold, sold))
        self.assertGreater(members.so_far(), HOLDS / 2)
        self.assertLess(transactions.so_far(), (HOLDS - sold) / 4)


if __name__ == "__main__":
    need_binary()
    unittest.main()
