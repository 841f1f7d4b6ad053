#!/usr/bin/python3
"""A ledger's ids count after a switch to a standby, and after a restore. Those that a restore has
lost are judged anew."""

# Takes about 10 s.

import sys
import unittest
from typing import Any

import cluster
import grpc
import standbys
from backups import PATIENCE_S
from ledger_rows import prove
from sites import Sites

sys.path.insert(0, f"{cluster.ROOT}/clients/python")
import flotilla  # noqa: E402
from flotilla.v1 import ledger_pb2 as pb  # noqa: E402

ORDER = {"ada": -60, "seller": 60}


class Ids(Sites):
    def shop_of(self, servers: Any) -> flotilla.Ledger:
        client = flotilla.Client(servers.router_address, timeout=PATIENCE_S)
        return self.enterContext(client).ledger("shop")

    def setUp(self) -> None:
        super().setUp()
        self.shop = self.shop_of(self.primary)
        self.shop.open("world", "EUR", floor=None)
        for name in "ada", "seller":
            self.shop.open(name, "EUR")
        self.shop.transfer("fund", {"world": -100, "ada": 100})
        self.order = self.shop.transfer("order", ORDER)
        with self.assertRaises(flotilla.Declined):
            self.shop.transfer("declined", ORDER)
        self.shop.reverse("refund", "order", {"ada": 50, "seller": -50})
        self.shop.authorize("open", {"ada": -5, "seller": 5})

    def assert_ids_count(self, shop: flotilla.Ledger) -> None:
        repeat = shop.transfer("order", ORDER)
        self.assertEqual((repeat.replayed, repeat.version), (True, self.order.version))
        with self.assertRaises(flotilla.Declined) as caught:
            shop.transfer("declined", ORDER)  # though ada could pay by now
        self.assertTrue(caught.exception.replayed)
        with self.assertRaises(flotilla.Mismatch):
            shop.transfer("order", {"ada": -1, "seller": 1})
        self.assertEqual(shop.reverse("rest", "order").legs["ada"], 10)
        self.assertFalse(shop.post("posting", "open").replayed)

    def assert_nothing_is_final(self, shop: flotilla.Ledger) -> None:
        """At the standby, but for an outcome that it has."""
        self.assertTrue(shop.transfer("order", ORDER).replayed)
        legs = [pb.Leg(account=account, amount=str(amount)) for account, amount in ORDER.items()]
        request = pb.TransferRequest(ledger="shop", transfer=pb.NewTransfer(id="new", legs=legs))
        channel = self.enterContext(
            grpc.insecure_channel(self.second.router_address, [("grpc.enable_http_proxy", 0)]))
        call = channel.unary_unary("/flotilla.v1.Ledger/Transfer").future(
            request.SerializeToString(), PATIENCE_S)
        self.assertEqual(call.code(), grpc.StatusCode.UNAVAILABLE)
        for words in (["ledger", "transfer", "shop", "new", "ada=-0.01", "seller=0.01"],
                      ["ledger", "transfer", "shop", "new", "ada=-0.01", "newcomer=0.01"],
                      ["put", "key", "value", "--idempotency-key", "new"]):
            code, _, error = self.call(self.second, *words)
            self.assertEqual((code, "is a standby" in error), (4, True), error)

    def test_after_a_switch(self) -> None:
        shop = self.shop_of(self.second)
        self.catch_up()
        self.assertEqual(shop.look_up("order").reversals, ("refund",))
        self.assertEqual((shop.account("ada").posted, len(list(shop.accounts()))), (90, 3))
        self.assertEqual([entry.amount for entry in shop.statement("ada")], [100, -60, 50])
        self.assertEqual([pending.id for pending in shop.pending("ada")], ["open"])
        prove(self.second, "shop")
        for call in (lambda: shop.transfer("new", ORDER), lambda: shop.void("open"),
                     lambda: shop.transfer("new", {"ada": -1, "nobody": 1}),
                     lambda: shop.open("bob", "EUR"), lambda: shop.freeze("ada")):
            self.assertRaises(flotilla.Standby, call)
        with self.assertRaisesRegex(flotilla.Error, "is a standby"):
            shop.batch([flotilla.NewTransfer("new", ORDER)])
        self.assert_nothing_is_final(shop)

        brief = self.shop.authorize("brief", {"ada": -1, "seller": 1}, expires_in=1)
        standbys.switch(self.primary, self.backup)
        self.standby.wait_moment(self.follower, brief.version)
        self.standby.promote("--planned")
        self.assertFalse(cluster.wait_until("it takes transfers", lambda: self.pay(shop)).replayed)
        self.assert_ids_count(shop)
        cluster.wait_until("it expires", lambda: shop.look_up("brief").state == "expired",
                           PATIENCE_S)
        prove(self.second, "shop")

    def pay(self, shop: flotilla.Ledger) -> flotilla.Transfer | None:
        try:
            return shop.transfer("new", {"ada": -1, "seller": 1})
        except flotilla.Standby:  # its router has yet to hear of the promotion
            return None

    def test_after_a_restore(self) -> None:
        moment = self.catch_up()
        lost = self.pay(self.shop)
        self.backup.wait_restorable(self.agent, lost.version)
        with cluster.Cluster(nodes=1, ranges=1, secure=False) as restored:
            self.backup.restore(restored, "--at", moment)
            shop = self.shop_of(restored)
            self.assertIsNone(shop.look_up("new"))
            self.assertEqual([self.pay(shop).replayed for _ in range(2)], [False, True])
            self.assert_ids_count(shop)
            self.assertEqual(shop.account("ada").posted, 94)
            prove(restored, "shop")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
