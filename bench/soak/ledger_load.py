"""The soak's load on the built-in ledger. No transfer is deleted, so every id is checked."""

import collections
import dataclasses
import itertools
import random
import threading
import time
from typing import Any

import cluster
from client import CALL_S, Client
from loads import Task
from payments import FULL_RATE_MINUTES

LEDGER, BANK = "soak", "bank"
CUSTOMERS = [f"customer-{number}" for number in range(8)]
SPLIT_KEYS = f"@ledger:{LEDGER}/a:customer-4/,@ledger:{LEDGER}/t:"
DEPOSIT, AMOUNT_MAX = 300, 100  # so that customers often reach their floor of 0
CLERKS, PER_S = 2, 4
PENDING_KEPT = 3  # these stay open, also through the switch to the standby
TIMEOUT_MS = 2000
LATE_S_MAX = 120  # of an expiry; the cluster's clock may stand still after a switch
CHECK_S_MAX = 300
PAGE_ENTRIES = 10  # small, so that a short run turns pages too
Legs = dict[str, int]


@dataclasses.dataclass
class Transfer:
    request: Any  # a NewTransfer
    legs: Legs
    answer: Any  # the first one that arrived
    state: int  # the TransferState that it must have in the end


class LedgerLoad:
    """Each step makes one call, so that its latency compares with those of the other loads."""

    def __init__(self, client: Client, servers: Any, minutes: float) -> None:
        self.client, self.tally = client, client.tally
        self.proto, self.services = cluster.generated_client(servers.directory, "ledger")
        self.connect(servers)
        self.per_s = PER_S * min(1, FULL_RATE_MINUTES / minutes)
        self.lock = threading.Lock()
        self.numbers = itertools.count(1)
        self.told: list[Transfer] = []
        self.pending: collections.deque[Transfer] = collections.deque()
        self.reversible: collections.deque[Transfer] = collections.deque()
        self.steps = itertools.cycle([self.pay, self.authorize, self.repeat, self.pay, self.post,
                                      self.abandon, self.pay, self.authorize, self.reverse,
                                      self.repeat, self.void, self.overdraw])
        self.open(BANK, floor="none")
        for customer in CUSTOMERS:
            self.open(customer, floor="0")
            self.make("deposits", {BANK: -DEPOSIT, customer: DEPOSIT}, may_decline=False)

    def connect(self, servers: Any) -> None:
        self.servers = servers
        self.stub = self.services.LedgerStub(cluster.grpc_channel(servers.router_address))

    def tasks(self) -> list[Task]:
        return [Task("ledger calls", self.per_s, self.step)] * CLERKS

    def step(self) -> None:
        with self.lock:
            step = next(self.steps)
        step()

    def call(self, method: Any, request_type: Any, **fields: Any) -> Any:
        request = request_type(ledger=LEDGER, **fields)
        return self.client.insist("a ledger's call", lambda: method(request, timeout=CALL_S))

    def open(self, account: str, floor: str) -> None:
        answer = self.call(self.stub.OpenAccount, self.proto.OpenAccountRequest, id=account,
                           currency="EUR", floor=floor)
        if answer.result != self.proto.LEDGER_RESULT_DONE:
            raise RuntimeError(f"{account} was not opened: {answer.text}")

    def count(self, what: str) -> None:
        with self.lock:
            self.tally.done[f"ledger {what}"] += 1

    def make(self, what: str, legs: Legs, may_decline: bool = True,
             **fields: Any) -> Transfer | None:
        """Makes a transfer under a new id, and remembers it. Returns None if it is declined."""
        proto = self.proto
        with self.lock:
            name = f"transfer-{next(self.numbers)}"
        request = proto.NewTransfer(id=name, **fields, legs=[
            proto.Leg(account=account, amount=str(amount)) for account, amount in legs.items()])
        answer = self.call(self.stub.Transfer, proto.TransferRequest, transfer=request)
        done = answer.result == proto.LEDGER_RESULT_DONE
        if not done and not (may_decline
                             and answer.decline.cause == proto.Decline.INSUFFICIENT_FUNDS):
            self.tally.find("wrong", f"{name} was refused: {answer.text}")
        state = proto.TRANSFER_STATE_POSTED if done else proto.TRANSFER_STATE_DECLINED
        transfer = Transfer(request, legs, answer, state)
        self.told.append(transfer)
        self.count(what if done else "declines")
        return transfer if done else None

    def take_oldest(self, queue: collections.deque[Transfer], kept: int = 0) -> Transfer | None:
        with self.lock:
            return queue.popleft() if len(queue) > kept else None

    def pay(self) -> None:
        if transfer := self.make("transfers", random_legs()):
            self.reversible.append(transfer)

    def overdraw(self) -> None:
        amount = DEPOSIT * len(CUSTOMERS) + 1
        if transfer := self.make("transfers", {random.choice(CUSTOMERS): -amount, BANK: amount}):
            self.tally.find("overbooked", f"{transfer.request.id} paid more than all deposits")

    def authorize(self) -> None:
        if transfer := self.make("authorizations", random_legs(),
                                 kind=self.proto.TRANSFER_KIND_PENDING):
            transfer.state = self.proto.TRANSFER_STATE_PENDING
            self.pending.append(transfer)

    def abandon(self) -> None:
        if transfer := self.make("expiries", random_legs(), kind=self.proto.TRANSFER_KIND_PENDING,
                                 timeout_ms=TIMEOUT_MS):
            transfer.state = self.proto.TRANSFER_STATE_EXPIRED

    def post(self) -> None:
        pending = self.take_oldest(self.pending, PENDING_KEPT)
        if pending and self.make("postings", part_of(pending.legs), may_decline=False,
                                 kind=self.proto.TRANSFER_KIND_POSTING, of=pending.request.id):
            pending.state = self.proto.TRANSFER_STATE_POSTED

    def void(self) -> None:
        if pending := self.take_oldest(self.pending, PENDING_KEPT):
            name = pending.request.id
            answer = self.call(self.stub.VoidTransfer, self.proto.TransferName, id=name)
            if answer.result != self.proto.LEDGER_RESULT_DONE:
                self.tally.find("wrong", f"{name} was not voided: {answer.text}")
                return
            pending.state = self.proto.TRANSFER_STATE_VOIDED
            self.count("voids")

    def reverse(self) -> None:
        if original := self.take_oldest(self.reversible):
            legs = {account: -amount for account, amount in part_of(original.legs).items()}
            self.make("reversals", legs, kind=self.proto.TRANSFER_KIND_REVERSAL,
                      of=original.request.id)

    def repeat(self) -> None:
        self.send_again(random.choice(self.told))

    def send_again(self, transfer: Transfer) -> None:
        """An id gets its first outcome, however old it is."""
        first = transfer.answer
        answer = self.call(self.stub.Transfer, self.proto.TransferRequest,
                           transfer=transfer.request)
        if not answer.replayed or (answer.result, answer.version) != (first.result, first.version):
            self.tally.find("doubled", f"{transfer.request.id} got {first}, and then {answer}")
        self.count("repeats")

    def verify(self) -> None:
        """Waits for the last expiries, so that the ledger's rows stand still afterwards."""
        deadline_s = time.monotonic() + LATE_S_MAX
        for transfer in self.told:
            self.check_outcome(transfer, deadline_s)
        for account in BANK, *CUSTOMERS:
            self.check_account(account)
        code, out, error = cluster.run(["ledger", "check", LEDGER, "--router",
                                        self.servers.router_address], CHECK_S_MAX)
        if code:
            self.tally.find("wrong", f"`ledger check` exited with {code}: {out}{error}")
        self.count("checks")

    def check_outcome(self, transfer: Transfer, deadline_s: float) -> None:
        proto, name = self.proto, transfer.request.id
        while True:
            found = self.call(self.stub.GetTransfer, proto.TransferName, id=name).transfer
            expiring = transfer.request.timeout_ms and found.state == proto.TRANSFER_STATE_PENDING
            if not expiring or time.monotonic() > deadline_s:
                break
            time.sleep(0.2)
        if (found.state, found.version) != (transfer.state, transfer.answer.version):
            state = proto.TransferState.Name
            self.tally.find("lost", f"{name} is {state(found.state)} at {found.version} instead "
                            f"of {state(transfer.state)} at {transfer.answer.version}")

    def check_account(self, account: str) -> None:
        proto = self.proto
        own = [each for each in self.told if account in each.legs]
        moved = [each for each in own if each.state == proto.TRANSFER_STATE_POSTED
                 and each.request.kind != proto.TRANSFER_KIND_PENDING]
        posted = sum(each.legs[account] for each in moved)
        held = sum(max(0, -each.legs[account]) for each in own
                   if each.state == proto.TRANSFER_STATE_PENDING)
        found = self.call(self.stub.GetAccount, proto.GetAccountRequest, id=account).account
        self.tally.compare(f"the balance of {account}", int(found.balances.posted or 0), posted)
        self.tally.compare(f"the held amount of {account}", int(found.balances.held or 0), held)
        self.check_statement(account, moved)

    def check_statement(self, account: str, moved: list[Transfer]) -> None:
        entries = self.statement(account)
        for entry in entries:
            if account != BANK and int(entry.available) < 0:
                self.tally.find("overbooked",
                                f"{entry.transfer} left {account} with {entry.available}")
        found = collections.Counter((entry.transfer, int(entry.amount), entry.version)
                                    for entry in entries if int(entry.amount))
        expected = collections.Counter((each.request.id, each.legs[account], each.answer.version)
                                       for each in moved)
        for key in found | expected:
            self.tally.compare(f"the number of entries {key} of {account}", found[key],
                               expected[key])

    def statement(self, account: str) -> list[Any]:
        entries, cursor = [], ""
        while True:
            page = self.call(self.stub.AccountStatement, self.proto.AccountStatementRequest,
                             account=account, with_pending=True, limit=PAGE_ENTRIES, cursor=cursor)
            if not page.exact:
                self.tally.find("wrong", f"the statement of {account} is not exact")
            entries += list(page.entries)
            if not (cursor := page.cursor):
                return entries


def random_legs() -> Legs:
    amount = random.randint(1, AMOUNT_MAX)
    return dict(zip(random.sample(CUSTOMERS, 2), (-amount, amount)))


def part_of(legs: Legs) -> Legs:
    part = random.randint(1, max(legs.values()))
    return {account: part if amount > 0 else -part for account, amount in legs.items()}
