#!/usr/bin/python3
"""Chosen amounts on hot accounts, for a user who has only the permission `ledger`."""

# Takes about 5 s.

import asyncio
import itertools
import sys
import unittest
from typing import Any

import cluster
from ledger_rows import prove

sys.path.insert(0, f"{cluster.ROOT}/clients/python")
import flotilla  # noqa: E402
from flotilla import ALL, REST, NewTransfer, up_to  # noqa: E402

PREFIX = "@ledger:shop/"
PATIENCE_S = 60
PAYERS = 32
SWEEPS = 3


class HotAccounts(unittest.IsolatedAsyncioTestCase):
    servers: Any

    @classmethod
    def setUpClass(cls) -> None:
        splits = ",".join(PREFIX + key for key in ("a:f", "a:n", "a:u", "t:", "t:8"))
        servers = cls.servers = cls.enterClassContext(
            cluster.Cluster(split_keys=splits, secure=True))
        servers.issue("till", "user:till")
        servers.admin("role", "add", "till")
        servers.admin("role", "grant", "till", "ledger", PREFIX)
        servers.admin("user", "add", "till")
        servers.admin("user", "grant", "till", "till")
        servers.wait_granted("till", PREFIX)
        with flotilla.Client(servers.router_address, certs_dir=servers.certs("root"),
                             timeout=PATIENCE_S) as db:
            db.ledger("shop").open("world", "EUR", floor=None)
            for name in "cash", "fees", "promo", "seller", "treasury":
                db.ledger("shop").open(name, "EUR")

    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.clients = [await self.enterAsyncContext(flotilla.AsyncClient(
            f"127.0.0.1:{server.port}", certs_dir=self.servers.certs("till"), timeout=PATIENCE_S))
            for server in (self.servers.router, *self.servers.nodes)]
        self.shops = [client.ledger("shop") for client in self.clients]
        self.shop = self.shops[0]

    async def asyncTearDown(self) -> None:
        prove(self.servers, "shop")

    async def test_each_sweep_empties_an_account_that_never_rests(self) -> None:
        numbers, swept = itertools.count(), dict[str, int]()

        async def pay(shop: Any) -> None:
            await shop.transfer(f"fee-{next(numbers)}", {"world": -1, "fees": 1})

        async def keep_paying(shop: Any) -> None:
            while len(swept) < SWEEPS:
                await pay(shop)

        async with asyncio.TaskGroup() as payers:
            for shop in itertools.islice(itertools.cycle(self.shops), PAYERS):
                payers.create_task(keep_paying(shop))
            for number in range(SWEEPS):
                await pay(self.shop)
                sweep = await self.shop.transfer(f"sweep-{number}", {"fees": ALL, "treasury": REST})
                swept[sweep.id] = sweep.legs["fees"]
        entries = {entry.transfer: (entry.amount, entry.available)
                   async for entry in self.shop.statement("fees") if entry.amount < 0}
        self.assertEqual(entries, {name: (amount, 0) for name, amount in swept.items()})

    async def test_racing_batches_take_no_cash_while_credit_is_left(self) -> None:
        await self.shop.transfer("fund", {"world": -800, "promo": 301, "cash": 499})
        legs: flotilla.NewLegs = {"promo": up_to(8), "cash": REST, "seller": 8}

        async def buy() -> list[tuple[int, int]]:
            batches = await asyncio.gather(*(
                shop.batch([NewTransfer(f"buy-{server}-{number}", legs) for number in range(25)])
                for server, shop in enumerate(self.shops)))
            return sorted((made.version, -made.legs["promo"])
                          for outcome in itertools.chain(*batches) if (made := outcome.transfer))

        first = await buy()
        self.assertEqual([promo for _, promo in first], [8] * 37 + [5] + [0] * 62)
        self.assertEqual(await buy(), first)

    async def test_the_user_cannot_lock_an_account_itself(self) -> None:
        with self.assertRaises(flotilla.Denied):
            await self.clients[0].transact(
                lambda transaction: transaction.get(PREFIX + "a:fees/available", for_update=True))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
