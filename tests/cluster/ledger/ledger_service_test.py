#!/usr/bin/python3
"""The ledger's service under races, load, splits and wrong guesses. Each test ends with a check."""

# Takes about 15 s.

import asyncio
import collections
import itertools
import sys
import unittest
from collections.abc import Awaitable, Callable, Iterable
from typing import Any

import cluster
from ledger_rows import hash_of, prefix_of, prove
from metrics import Growth

sys.path.insert(0, f"{cluster.ROOT}/clients/python")
import flotilla  # noqa: E402
from flotilla import NewTransfer  # noqa: E402

PATIENCE_S = 120
PAYERS = 32


async def outcome_of(call: Awaitable[Any]) -> str:
    """"done", "replayed", "mismatch", or the cause of the decline."""
    try:
        return "replayed" if (await call).replayed else "done"
    except flotilla.Declined as decline:
        return str(decline.cause)
    except flotilla.Mismatch:
        return "mismatch"


async def race(calls: Iterable[Awaitable[Any]]) -> list[str]:
    return await asyncio.gather(*map(outcome_of, calls))


async def until(condition: Callable[[], Awaitable[bool]]) -> None:
    async with asyncio.timeout(PATIENCE_S):
        while not await condition():
            await asyncio.sleep(0.2)


class Scene(unittest.IsolatedAsyncioTestCase):
    """A ledger of the test's own. `shops` reach it through the router and through each node."""
    nodes = 1

    @classmethod
    def setUpClass(cls) -> None:
        splits = sorted(f"@ledger:{test}/{key}" for key in ("a:f", "a:n", "t:", "t:8")
                        for test in unittest.TestLoader().getTestCaseNames(cls))
        cls.servers = cls.enterClassContext(
            cluster.Cluster(nodes=cls.nodes, split_keys=",".join(splits), secure=False))

    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.name = self._testMethodName
        self.clients = [await self.enterAsyncContext(
            flotilla.AsyncClient(f"127.0.0.1:{server.port}", timeout=PATIENCE_S))
            for server in (self.servers.router, *self.servers.nodes)]
        self.db = self.clients[0]
        self.shops = [client.ledger(self.name) for client in self.clients]
        self.shop = self.shops[0]
        await asyncio.gather(self.shop.open("world", "EUR", floor=None),
                             *(self.shop.open(name, "EUR") for name in ("ada", "fees", "seller")))
        await self.shop.transfer("fund", {"world": -10**6, "ada": 10**6})

    async def asyncTearDown(self) -> None:
        prove(self.servers, self.name)

    def split(self, keys: Iterable[bytes]) -> None:
        for key in keys:
            self.servers.admin("range", "split", "--hex", "--key",
                               (prefix_of(self.name) + key).hex())

    def spread(self, count: int) -> list[tuple[int, flotilla.AsyncLedger]]:
        return list(zip(range(count), itertools.cycle(self.shops)))

    async def amounts(self, account: str) -> tuple[int, int]:
        found = await self.shop.account(account)
        self.assertTrue(found.exact)
        return found.posted, found.held

    async def all_done(self, transfers: Iterable[NewTransfer]) -> list[flotilla.TransferOutcome]:
        outcomes = await self.shop.batch(transfers)
        self.assertEqual([outcome for outcome in outcomes if not outcome.done], [])
        return outcomes


class Races(Scene):
    nodes = 3

    async def test_one_id_has_one_outcome(self) -> None:
        for turn in range(6):
            amounts = [(1, 2, 10**7)[(turn + i) % 3] for i in range(12)]
            outcomes = await race(
                shop.transfer(f"t{turn}", {"ada": -amounts[i], "seller": amounts[i]})
                for i, shop in self.spread(12))
            stored = (await self.shop.look_up(f"t{turn}")).legs["seller"]
            same = ["insufficient_funds"] * 4 if stored > 2 else ["done", *["replayed"] * 3]
            self.assertEqual([told == "mismatch" for told in outcomes],
                             [amount != stored for amount in amounts])
            self.assertCountEqual(outcomes, same + ["mismatch"] * 8)

    async def test_a_pending_transfer_ends_once(self) -> None:
        legs = {"ada": -10, "seller": 10}
        await self.all_done(NewTransfer(f"p{i}", legs, "pending", expires_in=0.001 + i % 4 * 0.4)
                            for i in range(40))

        async def end(turn: int) -> bool:
            await asyncio.sleep(turn * 0.03)  # across a pass of the expirer
            name = f"p{turn}"
            calls = [shop.post(f"{name}-{i}", name) if (i + turn) % 2 else shop.void(name)
                     for i, shop in self.spread(6)]
            outcomes = await race(calls)
            posts, voids = outcomes[1 - turn % 2::2], outcomes[turn % 2::2]
            expected = {
                "posted": (["done", "already_posted", "already_posted"], ["already_posted"] * 3),
                "voided": (["already_voided"] * 3, ["done", "replayed", "replayed"]),
                "expired": (["expired"] * 3, ["replayed"] * 3)}
            state = (await self.shop.look_up(name)).state
            self.assertEqual((sorted(posts), sorted(voids)), tuple(map(sorted, expected[state])))
            return state == "posted"

        posted = sum(await asyncio.gather(*map(end, range(40))))
        self.assertEqual(await self.amounts("ada"), (10**6 - 10 * posted, 0))

    async def test_reversals_use_up_their_transfer_and_no_more(self) -> None:
        await self.shop.transfer("spare", {"world": -1000, "seller": 1000})
        for name in "parts", "whole":
            await self.shop.transfer(name, {"ada": -100, "seller": 100})
        parts = await race(shop.reverse(f"part{i}", "parts", {"ada": 7, "seller": -7})
                           for i, shop in self.spread(40))
        self.assertEqual(collections.Counter(parts), {"done": 14, "exceeds_original": 26})
        mixed = await race(
            shop.reverse(f"any{i}", "whole", {"ada": 7, "seller": -7} if i < 10 else None)
            for i, shop in self.spread(20))
        self.assertEqual(set(mixed), {"done", "exceeds_original"})
        whole = await self.shop.look_up("whole")
        self.assertEqual((whole.reversed["ada"], len(whole.reversals)), (100, mixed.count("done")))
        self.assertEqual(await self.amounts("seller"), (1002, 0))

    async def test_the_last_money_is_spent_once(self) -> None:
        await self.shop.transfer("little", {"world": -50, "seller": 50})
        outcomes = await race((shop.authorize if i % 3 else shop.transfer)(
            f"t{i}", {"seller": -5, "fees": 5}) for i, shop in self.spread(60))
        self.assertEqual(collections.Counter(outcomes), {"done": 10, "insufficient_funds": 50})

    async def test_a_close_and_a_deposit_exclude_each_other(self) -> None:
        async def close_or_pay(name: str) -> None:
            await self.shop.open(name, "EUR")
            closed, *paid = await race([self.shop.close_account(name), *(
                shop.transfer(f"{name}-{i}", {"ada": -1, name: 1}) for i, shop in self.spread(4))])
            self.assertIn((closed, set(paid)), [("done", {"closed"}), ("not_empty", {"done"})])
        for turn in range(6):
            await asyncio.gather(close_or_pay(f"g{turn}"), close_or_pay(f"z{turn}"))


class HotAccount(Scene):
    pause_s = 0.0  # of each payer, between two payments

    async def under_load(self, pay: Callable[[flotilla.AsyncLedger, str], Awaitable[Any]],
                         *changes: Callable[[], Awaitable[Any]]) -> list[tuple[str, int]]:
        """Makes each change while payments flow. Each payer goes on until it is declined. Returns
        those causes, with the version of each payer's last payment."""
        paid = asyncio.Semaphore(0)

        async def payer(number: int, shop: flotilla.AsyncLedger) -> tuple[str, int]:
            version = 0
            try:
                for turn in itertools.count():
                    version = (await pay(shop, f"t{number}-{turn}")).version
                    paid.release()
                    await asyncio.sleep(self.pause_s)
            except flotilla.Declined as decline:
                cause = decline.cause
            return cause, version

        async with asyncio.timeout(PATIENCE_S), asyncio.TaskGroup() as group:
            payers = [group.create_task(payer(*each)) for each in self.spread(PAYERS)]
            for change in changes:
                for _ in range(2 * PAYERS):
                    await paid.acquire()
                await change()
        return [task.result() for task in payers]

    async def terms_version(self, account: str) -> int:
        return (await self.db.get(prefix_of(self.name) + f"a:{account}/".encode())).version

    async def run_command(self, command: Callable[..., Any], *arguments: Any) -> None:
        """Payments come in bursts meanwhile, so that they do not slow the command down."""
        self.pause_s = 0.1
        await asyncio.to_thread(command, *arguments)
        self.pause_s = 0

    async def check(self) -> None:
        await self.run_command(prove, self.servers, self.name)

    async def test_no_payment_follows_a_freeze(self) -> None:
        members = Growth("router_group_members_total", self.servers.router)
        ends = await self.under_load(
            lambda shop, id: shop.transfer(id, {"ada": -3, "seller": 2, "fees": 1},
                                           also=[flotilla.put(f"order/{id}", "paid")]),
            lambda: self.run_command(members.wait, PAYERS), self.check,
            lambda: self.shop.freeze("ada"))
        self.assertEqual({cause for cause, _ in ends}, {"frozen"})
        self.assertLess(max(version for _, version in ends), await self.terms_version("ada"))
        orders = [row async for row in self.db.scan("order/")]
        self.assertEqual(await self.amounts("fees"), (len(orders), 0))

    async def test_a_new_ceiling_counts_every_payment(self) -> None:
        async def lower() -> None:
            await self.shop.update("fees", ceiling=(await self.amounts("fees"))[0] + 10 * PAYERS)

        ends = await self.under_load(
            lambda shop, id: shop.transfer(id, {"ada": -1, "fees": 1}),
            lambda: self.shop.update("fees", ceiling=10**9), self.check,
            lambda: self.shop.update("fees", ceiling=None), lower)
        self.assertEqual({cause for cause, _ in ends}, {"over_ceiling"})
        fees = await self.shop.account("fees")
        if max(version for _, version in ends) > await self.terms_version("fees"):
            self.assertEqual(fees.posted, fees.ceiling)
        self.assertGreaterEqual(fees.posted, fees.ceiling)

    async def test_an_empty_account_closes_though_all_payments_name_it(self) -> None:
        ends = await self.under_load(lambda shop, id: shop.authorize(id, {"ada": -1, "fees": 1}),
                                     lambda: self.shop.close_account("fees"))
        self.assertEqual({cause for cause, _ in ends}, {"closed"})
        self.assertLess(max(version for _, version in ends), await self.terms_version("fees"))
        self.assertEqual(await race([self.shop.post("late", "t0-0")]), ["closed"])
        self.assertEqual(await race([self.shop.void("t0-0")]), ["done"])


class Shapes(Scene):
    async def use_every_kind(self, tag: str) -> None:
        shop, legs = self.shop, {"ada": -100, "seller": 90, "fees": 10}
        await shop.transfer(f"order{tag}", legs)
        await shop.reverse(f"refund{tag}", f"order{tag}", {"ada": 5, "seller": -4, "fees": -1})
        for name in "posted", "voided", "open":
            await shop.authorize(name + tag, legs, expires_in=86400)
        await shop.post(f"posting{tag}", f"posted{tag}", {"ada": -50, "seller": 45, "fees": 5})
        await shop.reverse(f"undone{tag}", f"posted{tag}")
        await shop.void(f"voided{tag}")
        await shop.authorize(f"expired{tag}", legs, expires_in=0.001)

        async def has_expired() -> bool:
            return (await shop.look_up(f"expired{tag}")).state == "expired"
        await until(has_expired)

    async def test_every_two_rows_may_lie_in_different_ranges(self) -> None:
        await self.shop.update("ada", ceiling=10**6)
        await self.use_every_kind("1")
        prefix = prefix_of(self.name)
        groups = tuple(prefix + start.encode() for start in (
            "a:ada/", "d:ada", "e:", *(f"t:{hash_of(id)}/" for id in ("order1", "posted1"))))
        self.split([row.key.removeprefix(prefix) async for row in self.db.scan(prefix)
                    if row.key.startswith(groups)])
        self.split(f"t:{hash_of(id)}/{row}".encode() for id, rows in (
            ("order2", ("reversed/00", "reversed/01", "reversed_by/")), ("posted2", ("end",)),
            ("voided2", ("end",)), ("expired2", ("end",)), ("open1", ("end",))) for row in rows)
        await self.use_every_kind("2")
        await self.shop.post("posting3", "open1")
        await self.shop.reverse("refund3", "order1")
        self.assertEqual(await race([
            self.shop.transfer("order1", {"ada": -100, "seller": 90, "fees": 10}),
            self.shop.transfer("over", {"world": -196, "ada": 196}),
            self.shop.transfer("under", {"ada": -10**6 + 294, "world": 10**6 - 294}),
            self.shop.reverse("again", "order1"), self.shop.post("twice", "posted1"),
            self.shop.close_account("ada")]),
            ["replayed", "over_ceiling", "insufficient_funds", "exceeds_original", "already_posted",
             "not_empty"])
        await self.shop.freeze("ada")
        self.assertEqual(await race([self.shop.post("cold", "open2")]), ["frozen"])
        order = await self.shop.look_up("order1")
        self.assertEqual((order.reversed["ada"], sorted(order.reversals)),
                         (100, ["refund1", "refund3"]))
        self.assertEqual([pending.id async for pending in self.shop.pending("ada")], ["open2"])
        self.assertEqual(await self.amounts("ada"), (10**6 - 195, 100))
        statement = self.shop.statement("ada")
        self.assertEqual([entry.amount async for entry in statement],
                         [10**6, *[-100, 5, -50, 50] * 2, -100, 95])
        self.assertTrue(statement.exact)

    async def test_a_wrong_guess_gives_no_wrong_answer(self) -> None:
        """The router has seen only usual accounts. Those that differ are opened through a node."""
        shop, node = self.shops

        async def after_usual_transfers(id: str, legs: dict[str, int]) -> str:
            await self.all_done(NewTransfer(f"{id}-{i}", {"ada": -1, "fees": 1}) for i in range(20))
            return await outcome_of(shop.transfer(id, legs))

        await asyncio.gather(node.open("bank", "JPY", floor=None), node.open("yen", "JPY"),
                             node.open("mills", "EUR", decimals=3),
                             node.open("credit", "EUR", floor=-50),
                             node.open("reserve", "EUR", floor=30))
        await node.transfer("save", {"world": -40, "reserve": 40})
        for account in "yen", "mills":
            with self.assertRaises(flotilla.Invalid):
                await after_usual_transfers(account, {"ada": -5, account: 5})
            self.assertIsNone(await shop.look_up(account))
        for id, legs, expected in (
                ("exchange", {"ada": -5, "world": 5, "bank": -800, "yen": 800}, "done"),
                ("overdraft", {"credit": -50, "fees": 50}, "done"),
                ("beyond", {"credit": -1, "fees": 1}, "insufficient_funds"),
                ("reserve", {"reserve": -11, "fees": 11}, "insufficient_funds"),
                ("nobody", {"ada": -1, "nobody": 1}, "no_account")):
            self.assertEqual(await after_usual_transfers(id, legs), expected, id)
        self.assertEqual((await shop.look_up("exchange")).currencies["yen"], "JPY")
        await node.update("credit", floor=-60)
        self.assertEqual(await after_usual_transfers("more", {"credit": -10, "fees": 10}), "done")
        for change, expected in (node.freeze, "frozen"), (node.unfreeze, "done"):
            await change("reserve")
            self.assertEqual(await after_usual_transfers(expected, {"reserve": -1, "fees": 1}),
                             expected)

    async def test_a_hundred_legs_with_the_longest_ids(self) -> None:
        names = [f"{chr(ord('a') + i % 26)}{i}".ljust(128, "/") for i in range(99)]
        await asyncio.gather(*(self.shop.open(name, "EUR", ceiling=10**30) for name in names))
        amount, data = 10**25, b"x" * 1024
        back = {"world": 99 * amount} | dict.fromkeys(names, -amount)
        await self.shop.transfer("t" * 128, {name: -value for name, value in back.items()},
                                 data=data)
        for name in "posted", "voided":
            await self.shop.authorize(name, back, expires_in=86400, data=data)
            await (self.shop.void(name) if name == "voided" else self.shop.post("p" * 128, name))
            await self.shop.reverse("r" * 128, "posted")
        self.assertEqual(await self.amounts(names[-1]), (amount, 0))
        with self.assertRaisesRegex(flotilla.Invalid, "2 to 100 legs"):
            await self.shop.transfer("more", back | {"ada": 0})

    async def test_a_full_batch_has_separate_outcomes(self) -> None:
        await self.shop.transfer("little", {"world": -600, "seller": 600})
        transfers = [NewTransfer(f"t{i}", {"seller": -1, "fees": 1}) for i in range(997)]
        transfers += [transfers[0], NewTransfer("fund", {"ada": -1, "fees": 1}),
                      NewTransfer("odd", {"ada": -1, "fees": 2})]
        first, again = await self.shop.batch(transfers), await self.shops[1].batch(transfers)
        self.assertEqual(collections.Counter(outcome.cause for outcome in first[:997]),
                         {None: 600, "insufficient_funds": 397})
        self.assertEqual([outcome.result for outcome in first[997:]],
                         [first[0].result, "mismatch", "invalid"])
        self.assertEqual([outcome[:3] for outcome in again], [outcome[:3] for outcome in first])
        self.assertTrue(all(outcome.replayed for outcome in again[:998]))


class Expiry(Scene):
    async def test_hundreds_expire_in_several_ledgers_after_a_restart(self) -> None:
        """Each ledger has more than the expirer reads at once."""
        ledgers = [self.shop, self.db.ledger("a"), self.db.ledger("z")]
        for ledger in ledgers:
            await asyncio.gather(ledger.open("card", "EUR", floor=None), ledger.open("till", "EUR"))
            await ledger.authorize("later", {"card": -7, "till": 7}, expires_in=86400)
        for outcomes in await asyncio.gather(*(ledger.batch(
                NewTransfer(f"p{i}", {"card": -1, "till": 1}, "pending", expires_in=2)
                for i in range(300)) for ledger in ledgers)):
            self.assertTrue(all(outcome.done for outcome in outcomes))
        self.servers.nodes[0].kill()
        self.servers.nodes[0].start()

        async def have_expired() -> bool:
            return [(await ledger.account("card")).held for ledger in ledgers] == [7, 7, 7]
        await until(have_expired)
        for ledger in ledgers:
            self.assertEqual(prove(self.servers, ledger.name)["pending"], 1)
            for id in "p0", "p299":
                expired = await ledger.look_up(id)
                self.assertEqual(expired.state, "expired")
                self.assertGreaterEqual(expired.ended_at >> 18,
                                        round(expired.deadline.timestamp() * 1000))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
