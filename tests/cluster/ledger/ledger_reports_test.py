#!/usr/bin/python3
"""Reports of one moment on real processes: beside payments, and beyond the retention."""

# Takes about 10 s.

import asyncio
import sys
import unittest

import cluster

sys.path.insert(0, f"{cluster.ROOT}/clients/python")
import flotilla  # noqa: E402

PATIENCE_S = 120
USERS = [f"user:{number:03}" for number in range(600)]  # two pages of a trial balance


class Reports(unittest.IsolatedAsyncioTestCase):
    @classmethod
    def setUpClass(cls) -> None:
        splits = ",".join(f"@ledger:shop/{key}" for key in ("a:user:3", "d:user:2", "t:8"))
        cls.servers = cls.enterClassContext(cluster.Cluster(
            nodes=1, split_keys=splits, secure=False,
            node_options=["--retention-s", 2, "--testing-short-retention"]))
        cls.servers.admin("settings", "set", "retention", "1h")

    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.db = await self.enterAsyncContext(
            flotilla.AsyncClient(f"127.0.0.1:{self.servers.router.port}", timeout=PATIENCE_S))
        self.shop = self.db.ledger("shop")

    async def pay_all(self, month: str) -> int:
        """Returns a moment after the payments."""
        await self.shop.batch(flotilla.NewTransfer(f"{month}/{user}", {user: 5, "bank": -5},
                                                   data=month) for user in USERS)
        return (await self.shop.account("bank")).at

    async def forget(self, moment: int) -> None:
        """Waits until the bank's range has no versions of that moment."""
        self.servers.admin("settings", "set", "retention", "", "--yes")
        with self.assertRaisesRegex(flotilla.Invalid, "within the retention"):
            async with asyncio.timeout(PATIENCE_S):
                while [each async for each in self.shop.pending("bank", at=moment)]:
                    await self.db.put("@", "an idle range would keep its history")
                    await asyncio.sleep(0.2)
        self.servers.admin("settings", "set", "retention", "1h")

    async def check_month(self, start: int, end: int) -> None:
        paid = 10 * len(USERS)
        trial = await self.shop.trial_balance(["user:"], at=end)
        self.assertEqual((trial.at, trial.exact), (end, True))
        self.assertEqual([(each.prefix, each.accounts, each.debits, each.credits, each.held)
                          for each in trial.totals],
                         [("", 1, paid, 0, 2), ("user:", len(USERS), 0, paid, 0)])
        period = self.shop.transfers(after=start, until=end)
        self.assertEqual(sorted([each.id async for each in period]),
                         [f"may/{user}" for user in USERS])
        self.assertTrue(period.exact)
        named = self.shop.accounts(ids=[USERS[-1], "nobody", "bank"], at=end)
        self.assertEqual([each.posted async for each in named], [-paid, 10])

    async def test_a_month_stays_as_it_was(self) -> None:
        shop = self.shop
        await asyncio.gather(shop.open("bank", "EUR", floor=None),
                             *(shop.open(user, "EUR") for user in USERS))
        for hold in ("p1", "p2"):
            await shop.authorize(hold, {"bank": -1, USERS[0]: 1})
        start, end = await self.pay_all("april"), await self.pay_all("may")
        accounts, holds = shop.accounts(limit=100), shop.pending("bank", limit=1)
        listed, held = [each async for each in accounts], [each.id async for each in holds]
        await asyncio.gather(self.pay_all("june"), self.check_month(start, end))

        await self.forget((await shop.account("bank")).at)
        await self.check_month(start, end)
        listed += [each async for each in shop.accounts(cursor=accounts.cursor)]
        self.assertEqual([each.id for each in listed], ["bank", *USERS])
        self.assertEqual({(each.at, each.exact) for each in listed}, {(listed[0].at, True)})
        self.assertEqual(sum(each.posted for each in listed), 0)
        held += [each.id async for each in shop.pending("bank", cursor=holds.cursor)]
        self.assertCountEqual(held, ["p1", "p2"])
        entries = shop.statement(USERS[0], with_transfers=True)
        self.assertEqual([each.record and each.record.data async for each in entries],
                         [b"april", b"may", b"june"])

    async def test_sums_pass_128_bits(self) -> None:
        vast, most = self.db.ledger("vast"), 2**126 - 1
        for number in range(5):
            await vast.open(f"from{number}", "EUR", floor=None)
            await vast.open(f"to{number}", "EUR")
            await vast.transfer(f"t{number}", {f"from{number}": -most, f"to{number}": most})
        total, = (await vast.trial_balance()).totals
        self.assertEqual((total.accounts, total.debits, total.credits), (10, 5 * most, 5 * most))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
