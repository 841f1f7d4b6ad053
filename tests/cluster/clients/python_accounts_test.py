#!/usr/bin/python3
"""Accounts and transfers in the Python client, also when answers are lost and servers fail."""

# Takes about 5 s.

import asyncio
import concurrent.futures
import copy
import datetime
import pathlib
import pickle
import socket
import sys
import tempfile
import unittest
from collections.abc import Callable
from typing import Any

import grpc

import cluster
from dropper import Dropper

sys.path.insert(0, f"{cluster.ROOT}/clients/python")
import flotilla  # noqa: E402
from flotilla import NewTransfer, if_absent, if_exists, insert, put  # noqa: E402
from flotilla.v1 import ledger_pb2 as pb  # noqa: E402

PATIENCE_S = 120
CENT = {"ada": -1, "seller": 1}
ORDER = {"ada": -1000, "seller": 970, "fees": 30}


class Case(unittest.TestCase):
    def error(self, kind: type, call: Callable[..., object], *arguments: Any, **named: Any) -> Any:
        with self.assertRaises(kind) as caught:
            call(*arguments, **named)
        return caught.exception


class Served(Case):
    @classmethod
    def setUpClass(cls) -> None:
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=False))
        cls.db = cls.enterClassContext(flotilla.Client(cls.c.router_address, timeout=PATIENCE_S))

    def setUp(self) -> None:
        self.shop = self.db.ledger(self._testMethodName[:64])
        self.shop.open("bank", "EUR", floor=None)
        for name in ORDER:
            self.shop.open(name, "EUR")
        self.deposit = self.shop.transfer("deposit", {"bank": -5000, "ada": 5000})

    def amounts(self, name: str, at: flotilla.Moment | None = None) -> tuple[int, int, int]:
        account = self.shop.account(name, at)
        return account.posted, account.held, account.available

    def decline(self, call: Callable[..., object], *arguments: Any) -> tuple[str, str | None]:
        declined = self.error(flotilla.Declined, call, *arguments)
        return declined.cause, declined.account

    def test_an_empty_argument_never_means_another_call(self) -> None:
        self.assertEqual(list(self.shop.accounts(ids=[])), [])
        self.error(flotilla.Invalid, self.shop.adjust, "more", "", CENT)

    def test_copies_of_a_new_transfer_keep_its_flags(self) -> None:
        toll = NewTransfer("toll", {"fees": -1, "bank": 1}, forced=True)
        copies = [pickle.loads(pickle.dumps(toll)), toll._replace(id="second"),
                  NewTransfer(**toll._asdict() | {"id": "third"}),
                  toll._replace(id="plain", forced=False)]
        self.assertEqual([each.done for each in self.shop.batch(copies)], [True, True, True, False])

    def test_a_purchase_commits_with_its_order_and_is_refunded_once(self) -> None:
        paid = self.shop.transfer("order", ORDER, data="a lamp", also=[put("order/17", "paid")])
        self.assertEqual((paid.legs, paid.data, paid.state, paid.replayed),
                         (ORDER, b"a lamp", "posted", False))
        self.assertEqual(self.db.get("order/17").version, paid.version)
        self.shop.reverse("part", "order", {"ada": 100, "seller": -100})
        rest = self.shop.reverse("rest", of="order")
        self.assertEqual((rest.of, rest.legs), ("order", {"ada": 900, "seller": -870, "fees": -30}))
        self.assertEqual(self.decline(self.shop.reverse, "more", "order")[0], "exceeds_original")
        found = self.shop.look_up("order")
        self.assertEqual((found.reversed, set(found.reversals), found.currencies["ada"]),
                         ({"ada": 1000, "seller": 970, "fees": 30}, {"part", "rest"}, "EUR"))
        self.assertEqual([self.amounts("ada", at)[0] for at in (paid.version, None)], [4000, 5000])
        self.assertEqual(self.amounts("ada", paid.time - datetime.timedelta(days=1)), (0, 0, 0))

    def test_an_id_keeps_its_first_outcome(self) -> None:
        again = self.shop.transfer("deposit", {"ada": 5000, "bank": -5000})
        self.assertEqual((again.replayed, again.version), (True, self.deposit.version))
        mismatch = self.error(flotilla.Mismatch, self.shop.transfer, "deposit", CENT)
        self.assertEqual(mismatch.first, self.deposit)
        large = {"ada": -10**30, "seller": 10**30}
        self.assertFalse(self.error(flotilla.Declined, self.shop.transfer, "large", large).replayed)
        self.shop.transfer("lottery", {"bank": -10**30, "ada": 10**30})
        declined = pickle.loads(pickle.dumps(
            self.error(flotilla.Refused, self.shop.transfer, "large", large)))
        self.assertEqual((declined.cause, declined.account, declined.replayed),
                         ("insufficient_funds", "ada", True))
        found = self.shop.look_up("large")
        self.assertEqual((found.state, found.cause), ("declined", "insufficient_funds"))
        self.assertIsNone(self.shop.look_up("unused"))

    def test_a_decline_names_the_callers_own_step(self) -> None:
        self.db.put("taken", "")
        for cause, reason, last in (("guard", "guard", if_absent("taken")),
                                    ("operation", "exists", insert("taken", ""))):
            declined = self.error(flotilla.Declined, self.shop.transfer, cause, CENT,
                                  also=[if_absent("free"), put("free", ""), last])
            self.assertEqual((declined.cause, declined.reason, declined.key),
                             (cause, reason, b"taken"))
        self.shop.transfer("guarded", CENT, also=[if_exists("taken")])
        self.assertEqual((self.db.get("free"), self.amounts("seller")[0]), (None, 1))

    def test_an_update_changes_only_what_is_given(self) -> None:
        self.shop.open("bob", "PTS", decimals=0, floor=-5, ceiling=9, data="gold")
        self.assertEqual(self.shop.update("bob", ceiling=None), flotilla.AccountChange(
            "bob", "PTS", 0, "open", -5, None, b"gold", False))
        changed = self.shop.update("bob", floor=0, data="")
        self.assertEqual((changed.floor, changed.ceiling, changed.data), (0, None, b""))
        self.assertEqual(self.shop.open("eve", "EUR", decimals=0).decimals, 0)
        self.assertTrue(self.shop.open("ada", "EUR").replayed)
        self.error(flotilla.Mismatch, self.shop.open, "ada", "USD")
        self.error(flotilla.NotFound, self.shop.freeze, "nobody")
        self.assertIsNone(self.shop.account("nobody"))

    def test_accounts_freeze_and_close(self) -> None:
        self.shop.freeze("ada")
        self.assertEqual(self.decline(self.shop.transfer, "first", CENT), ("frozen", "ada"))
        self.assertEqual(self.decline(self.shop.close_account, "ada"), ("not_empty", "ada"))
        self.shop.unfreeze("ada")
        self.assertEqual(self.shop.close_account("fees").state, "closed")
        self.assertEqual(self.decline(self.shop.transfer, "second", ORDER), ("closed", "fees"))
        self.shop.transfer("third", CENT)

    def test_a_pending_transfer_is_posted_voided_or_expires(self) -> None:
        card = self.shop.authorize("card", {"ada": -900, "seller": 900, "fees": 0}, expires_in=3600)
        self.assertAlmostEqual((card.deadline - card.time).total_seconds(), 3600, delta=PATIENCE_S)
        self.assertIsNone(self.shop.authorize("spare", CENT).deadline)
        self.assertEqual(self.amounts("ada"), (5000, 901, 4099))
        self.assertEqual({each.id for each in self.shop.pending("ada")}, {"card", "spare"})
        posted = self.shop.post("capture", "card", {"ada": -500, "seller": 480, "fees": 20})
        found = self.shop.look_up("card")
        self.assertEqual((found.posting, found.ended_at), ("capture", posted.version))
        self.assertEqual(self.decline(self.shop.void, "card")[0], "already_posted")
        self.assertEqual([self.shop.void("spare").replayed for _ in range(2)], [False, True])
        self.shop.authorize("brief", CENT, expires_in=0.0001)  # rounded to 0, it would never expire
        cluster.wait_until("it expires", lambda: self.shop.look_up("brief").state == "expired",
                           PATIENCE_S)
        self.assertEqual([(each.transfer, each.posted) for each in self.shop.statement("ada")],
                         [("deposit", 5000), ("capture", 4500)])
        self.assertEqual([each.kind for each in self.shop.statement("ada", with_pending=True)], [
            "transfer", "pending", "pending", "posting", "void", "pending", "expiry"])

    def test_a_long_batch_is_split_and_its_statement_is_paged(self) -> None:
        """The generator calls the client, which the client's own thread could not do."""
        ids = [f"cent-{number}" for number in range(2100)]
        outcomes = self.shop.batch(NewTransfer(each, CENT) for each in ids
                                   if each != ids[0] or self.shop.account("ada"))
        self.assertEqual([(each.id, each.done) for each in outcomes], [(i, True) for i in ids])
        statement = self.shop.statement("seller")
        self.assertRaises(flotilla.Invalid, lambda: statement.exact)
        self.assertEqual({(each.transfer, each.version) for each in statement},
                         {(each.id, each.version) for each in outcomes})
        self.assertEqual((statement.closing.posted, statement.currency, statement.decimals,
                          statement.exact, statement.cursor), (2100, "EUR", 2, True, None))
        newest = self.shop.statement("seller", newest_first=True, limit=1001)
        first = next(newest)
        self.assertRaises(flotilla.Invalid, lambda: newest.cursor)
        entries = [first, *newest]
        entries += self.shop.statement("seller", newest_first=True, limit=2, cursor=newest.cursor)
        self.assertEqual([each.posted for each in entries], list(range(2100, 1097, -1)))

    def test_a_batch_of_large_transfers_stays_within_a_requests_limits(self) -> None:
        guards = [if_absent(f"{number}") for number in range(3000)]
        outcomes = self.shop.batch(NewTransfer("", CENT, also=guards) for _ in range(30))
        self.assertEqual([each.result for each in outcomes], ["invalid"] * 30)

    def test_each_transfer_of_a_batch_has_its_outcome(self) -> None:
        outcomes = self.shop.batch([
            NewTransfer("card", CENT, "pending", expires_in=3600), NewTransfer("deposit", CENT),
            NewTransfer("stray", {"ada": -1, "bob": 1}), NewTransfer("odd", {"ada": -1, "fees": 2}),
            NewTransfer("back", {"ada": -7, "bank": 7}, kind="reversal", of="deposit")])
        self.assertEqual([(each.result, each.cause, each.account) for each in outcomes], [
            ("done", None, None), ("mismatch", None, None), ("declined", "no_account", "bob"),
            ("invalid", None, None), ("done", None, None)])
        self.assertEqual((self.amounts("ada"), self.shop.batch([])), ((4993, 1, 4992), []))

    def test_an_importing_payee_hides_no_other_outcome(self) -> None:
        self.shop.open("new", "EUR", importing=True)
        outcomes = self.shop.batch(NewTransfer(payee, {"ada": -1, payee: 1})
                                   for payee in ("new", "seller"))
        self.assertEqual([each.result for each in outcomes], ["unknown", "done"])

    def test_a_client_that_does_not_ask_for_unknown_results_repeats_the_batch(self) -> None:
        self.shop.open("new", "EUR", importing=True)
        request = pb.TransferBatchRequest(ledger=self.shop.name, transfers=[
            pb.NewTransfer(id=payee, legs=[pb.Leg(account="ada", amount="-1"),
                                           pb.Leg(account=payee, amount="1")])
            for payee in ("new", "seller")])
        with grpc.insecure_channel(self.c.router_address) as channel:
            failure = self.error(grpc.RpcError,
                                 channel.unary_unary("/flotilla.v1.Ledger/TransferBatch"),
                                 request.SerializeToString(), timeout=PATIENCE_S)
        self.assertEqual(failure.code(), grpc.StatusCode.UNAVAILABLE)
        self.assertRegex(failure.details(), "1 of 2 outcomes.*new is importing")
        self.assertIsNotNone(self.shop.look_up("seller"))

    def test_lists_follow_their_cursors(self) -> None:
        ids = {f"card-{number}" for number in range(101)}
        self.shop.batch(NewTransfer(each, CENT, "pending") for each in ids)
        self.assertCountEqual([each.id for each in self.shop.pending("ada")], ids)
        first = self.shop.accounts(limit=3)
        self.assertEqual([each.id for each in first], ["ada", "bank", "fees"])
        self.assertEqual([each.id for each in self.shop.accounts(cursor=first.cursor)], ["seller"])
        self.assertEqual([(each.id, each.held) for each in self.shop.accounts("a")], [("ada", 101)])
        for listing in self.shop.pending("nobody"), self.shop.statement("nobody"):
            self.error(flotilla.NotFound, list, listing)

    def test_history_moves_in_wholly_or_not_at_all(self) -> None:
        for name in "old", "older":
            self.shop.open(name, "EUR", importing=True)
        day = datetime.datetime(2019, 3, 1, tzinfo=datetime.UTC)
        good = NewTransfer("rent", {"older": -5, "old": 5}, time=day)
        bad = NewTransfer("live", {"ada": -5, "old": 5}, time=day)
        tried = self.shop.import_transfers([good, bad], dry_run=True)
        self.assertEqual([each.cause for each in tried], [None, "not_importing"])
        self.assertEqual(self.decline(self.shop.import_transfers, [good, bad]),
                         ("not_importing", "ada"))
        self.assertIsNone(self.shop.look_up("rent"))
        self.shop.import_transfers([good])
        for change in self.shop.freeze, self.shop.unfreeze, self.shop.close_account:
            self.assertEqual(self.decline(change, "old"), ("importing", "old"))
        self.assertEqual(self.shop.seal("old").state, "open")
        self.assertEqual(self.decline(self.shop.seal, "older"), ("insufficient_funds", "older"))
        self.assertEqual(self.shop.seal("older", forced=True).state, "open")
        self.shop.freeze("old")
        self.assertEqual(self.shop.seal("old").state, "frozen")
        self.assertEqual([(each.time, each.imported) for each in self.shop.statement("old")],
                         [(day, True)])

    def test_bad_input_moves_nothing(self) -> None:
        for legs in {"ada": -1.0, "fees": 1.0}, {"ada": "-1"}, {"ada": True}, [("ada", 1)], {1: 1}:
            self.error(TypeError, self.shop.transfer, "bad", legs)
        self.error(TypeError, self.shop.transfer, None, CENT)
        self.error(TypeError, self.shop.batch, [NewTransfer("bad", CENT), ("worse", CENT)])
        self.error(flotilla.Invalid, self.shop.batch, [NewTransfer("bad", CENT, "void")])
        self.error(flotilla.Invalid, self.shop.reverse, "bad", "deposit", {})
        self.error(flotilla.Invalid, self.shop.transfer, "bad", {"ada": -1, "fees": 2})
        for seconds in 0, 1e300:
            self.error(flotilla.Invalid, self.shop.authorize, "bad", CENT, expires_in=seconds)
        self.assertEqual((self.amounts("ada"), self.shop.look_up("bad")), ((5000, 0, 5000), None))

    def test_the_server_does_not_cut_a_name_at_a_zero_byte(self) -> None:
        self.error(flotilla.Invalid, self.shop.transfer, "order\0-2", CENT)
        self.error(flotilla.Invalid, self.shop.transfer, "order", {"ada\0m": -1, "seller": 1})
        self.assertIsNone(self.shop.look_up("order"))

    def test_copies_keep_the_gained_fields(self) -> None:
        self.shop.transfer("order", CENT, forced=True)
        mismatch = self.error(flotilla.Mismatch, self.shop.transfer, "order", ORDER)
        *_, entry = self.shop.statement("seller", with_transfers=True)
        for clone in (lambda it: it), copy.copy, lambda it: pickle.loads(pickle.dumps(it)):
            self.assertIs(clone(mismatch).first.forced, True)
            self.assertEqual((clone(entry).record.legs, clone(entry).record.user), (CENT, None))
        for kind in (getattr(flotilla, name) for name in flotilla.__all__):
            if hasattr(kind, "__dataclass_fields__") and "ledger" in kind.__module__:
                self.assertEqual(kind.__dictoffset__, 0, kind)

    def test_damage_is_a_final_error(self) -> None:
        self.db.put(f"@ledger:{self.shop.name}/a:ada/", "scribbled", may_damage_ledgers=True)
        self.error(flotilla.Damaged, self.shop.account, "ada")
        self.error(flotilla.Damaged, self.shop.transfer, "order", CENT)

    def test_asyncio_has_the_same_calls(self) -> None:
        async def pay() -> tuple[list[int], int]:
            async with flotilla.AsyncClient(self.c.router_address, timeout=PATIENCE_S) as db:
                shop = db.ledger(self.shop.name)
                await asyncio.gather(*(shop.transfer(f"cent-{i % 3}", CENT) for i in range(9)))
                return ([entry.posted async for entry in shop.statement("seller")],
                        (await shop.account("ada")).posted)

        self.assertEqual(asyncio.run(pay()), ([1, 2, 3], 4997))

        def calls(kind: type) -> set[str]:
            return {name for name in vars(kind) if not name.startswith("_")}

        self.assertEqual(calls(flotilla.Ledger), calls(flotilla.AsyncLedger))

    def behind_a_dropper(self) -> tuple[Dropper, flotilla.Ledger]:
        dropper = Dropper(int(self.c.router_address.rpartition(":")[2]))
        self.addCleanup(dropper.close)
        db = self.enterContext(flotilla.Client(dropper.address, timeout=PATIENCE_S))
        shop = db.ledger(self.shop.name)
        shop.account("ada")  # it connects
        return dropper, shop

    def test_a_lost_answer_is_asked_for_again(self) -> None:
        dropper, shop = self.behind_a_dropper()
        dropper.drop("answer", 1)
        self.assertEqual((shop.transfer("one", CENT).replayed, dropper.heal()), (True, True))
        dropper.drop("answer", 1)
        (outcome,) = shop.batch([NewTransfer("two", CENT)])
        self.assertEqual((outcome.done, outcome.replayed, dropper.heal()), (True, True, True))
        self.assertEqual(self.amounts("seller")[0], 2)

    def test_without_any_answer_the_outcome_is_unknown(self) -> None:
        dropper, shop = self.behind_a_dropper()
        dropper.hold_answers()
        unknown = self.error(flotilla.Unknown, shop.transfer, "one", CENT, timeout=1)
        self.assertIn("repeat the call with the same id", str(unknown))
        dropper.pass_answers()
        shop.transfer("one", CENT)
        self.assertEqual(self.amounts("seller")[0], 1)

    def test_dead_and_old_servers_are_passed_over(self) -> None:
        addresses = [dead_address(self), mock_address(self), self.c.router_address]
        with flotilla.Client(addresses, timeout=PATIENCE_S) as db:
            self.assertEqual(db.ledger(self.shop.name).transfer("one", CENT).state, "posted")


def dead_address(case: unittest.TestCase) -> str:
    """Its port is ours, and refuses connections."""
    unheard = case.enterContext(socket.socket())
    unheard.bind(("127.0.0.1", 0))
    return f"127.0.0.1:{unheard.getsockname()[1]}"


def mock_address(case: unittest.TestCase, **methods: Callable[[bytes, Any], bytes]) -> str:
    handlers = {name: grpc.unary_unary_rpc_method_handler(each) for name, each in methods.items()}
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(2),
                         [grpc.method_handlers_generic_handler("flotilla.v1.Ledger", handlers)])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    case.addCleanup(lambda: server.stop(None).wait())
    return f"127.0.0.1:{port}"


class Unserved(Case):
    def ledger_at(self, address: str) -> flotilla.Ledger:
        return self.enterContext(flotilla.Client(address, timeout=PATIENCE_S)).ledger("shop")

    def test_a_dead_server_has_done_nothing(self) -> None:
        shop = self.ledger_at(dead_address(self))
        self.error(flotilla.Unavailable, shop.transfer, "one", CENT, timeout=0.2)
        self.error(flotilla.Unavailable, shop.batch, [NewTransfer("one", CENT)], timeout=0.2)

    def test_a_batch_that_fails_halfway_is_never_said_to_have_changed_nothing(self) -> None:
        def deny_the_short_call(request: bytes, call: Any) -> bytes:
            if len(pb.TransferBatchRequest.FromString(request).transfers) < 1000:
                call.abort(grpc.StatusCode.PERMISSION_DENIED, "revoked")
            done = pb.TransferResponse(result=pb.LEDGER_RESULT_DONE)
            return pb.TransferBatchResponse(results=[done] * 1000).SerializeToString()

        shop = self.ledger_at(mock_address(self, TransferBatch=deny_the_short_call))
        transfers = [NewTransfer(str(number), CENT) for number in range(1001)]
        self.error(flotilla.Denied, shop.batch, transfers[:1])
        self.assertIn("revoked", str(self.error(flotilla.Unknown, shop.batch, transfers)))

    def test_the_reason_of_one_transfer_does_not_speak_for_its_batch(self) -> None:
        failures = [(grpc.StatusCode.INVALID_ARGUMENT, "STANDBY"),
                    (grpc.StatusCode.UNAVAILABLE, "NOT_WRITTEN"),
                    (grpc.StatusCode.PERMISSION_DENIED, "OTHER")]

        def fail(_: bytes, call: Any) -> bytes:
            code, reason = failures.pop(0)
            call.set_trailing_metadata([("flotilla-reason", reason)])
            return call.abort(code, "failed")

        shop = self.ledger_at(mock_address(self, TransferBatch=fail))
        while failures:
            self.error(flotilla.Unknown, shop.batch, [NewTransfer("one", CENT)])

    def test_a_denial_does_not_speak_for_an_earlier_attempt(self) -> None:
        """Also in the C client, which the shell uses."""
        failures: list[grpc.StatusCode] = []

        def answer(result: Any) -> bytes:
            outcome = pb.TransferResponse(result=result, text="revoked")
            return pb.TransferBatchResponse(results=[outcome]).SerializeToString()

        def deny(_: bytes, call: Any) -> bytes:
            if failures:
                call.abort(failures.pop(), "lost")
            return answer(pb.LEDGER_RESULT_DENIED)

        def deny_writes(request: bytes, call: Any) -> bytes:
            asked = pb.ImportTransfersRequest.FromString(request)
            if not asked.transfers:  # the command asks for unfinished imports
                return b""
            return answer(pb.LEDGER_RESULT_DONE) if asked.dry_run else deny(request, call)

        def find(*_: Any) -> bytes:
            account = pb.Account(
                id="ada", currency="EUR", decimals=2, state=pb.ACCOUNT_STATE_IMPORTING,
                floor="none", ceiling="none",
                balances=pb.Balances(posted="0", held="0", available="0"))
            return pb.AccountResponse(result=pb.LEDGER_RESULT_DONE,
                                      account=account).SerializeToString()

        address = mock_address(self, TransferBatch=deny, ImportTransfers=deny_writes,
                               GetAccount=find)
        shop, one = self.ledger_at(address), [NewTransfer("one", CENT)]
        file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "past.csv")
        file.write_text("date,from,to,amount\n2024-01-01,ada,seller,1.00\n")
        for lost, result, error, code in [([], "denied", flotilla.Denied, 1),
                                          ([grpc.StatusCode.UNAVAILABLE], "unknown",
                                           flotilla.Unknown, 4)]:
            failures += lost
            self.assertEqual(shop.batch(one)[0].result, result)
            failures += lost
            self.error(error, shop.import_transfers, one)
            failures += lost
            done = cluster.run(["ledger", "import", "shop", file, "--router", address,
                                "--timeout-ms", PATIENCE_S * 1000])
            self.assertEqual(done[0], code, done)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
