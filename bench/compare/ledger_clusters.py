"""The clusters of ledger_floors.py, and those of its loads that are not `flotilla bench`."""
import contextlib
import csv
import datetime
import functools
import json
import os
import random
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any

import cluster
import fleet
import measure
import workloads
from payment_clusters import FILL_S_MAX, USER, Figures, Ledger

NAME = "bench"  # the ledger of `flotilla bench payments`
LISTED_MAX = 500  # accounts
LEGS_MAX = 100
BATCH = 250  # transfers with so many legs
LISTINGS = 20  # in a turn
TIMEOUT_S = 120
PATIENCE = ("--timeout-ms", 30000)
FIRST_DATE = datetime.datetime(2015, 1, 1, tzinfo=datetime.timezone.utc)


class CheckedLedger(Ledger):
    """Its ranges divide the accounts of the ledger NAME."""

    space = "ledger"

    def check(self) -> None:
        self.cluster.make_current()
        fleet.flotilla("ledger", "check", NAME, *self.options(), *PATIENCE, timeout_s=FILL_S_MAX)

    def as_root(self) -> list[str]:
        return self.options()[:2]


class LiveLedger(CheckedLedger):
    """Its user may make transfers, but no money."""

    grants: tuple[tuple[str, str], ...] = (
        ("read,write", "bench/"), ("ledger", f"@ledger:{NAME}/"), ("read", "@ledger:listed"))

    def fill(self, history_bytes: float) -> None:
        fleet.flotilla("bench", "payments", *self.as_root(), "--form", "transfer", "--count", 1,
                       "--accounts", self.accounts, *PATIENCE, "--no-verify", timeout_s=FILL_S_MAX)
        self.listed: set[str] = set()

    def pay_from_python(self, form: str, in_flight: int, seconds: int) -> Figures:
        done = subprocess.run(
            [sys.executable, "-B", f"{cluster.ROOT}/bench/clients/transfers.py", form,
             self.options()[1], *map(str, (self.accounts, in_flight, seconds))],
            env={**cluster.environment(), "FLOTILLA_CERTS_DIR": self.cluster.certs(USER),
                 "PYTHONPATH": f"{cluster.ROOT}/clients/python"},
            capture_output=True, text=True, timeout=seconds + TIMEOUT_S, check=False)
        if done.returncode != 0:
            raise measure.Failed(f"the Python load ended with {done.returncode}:\n{done.stderr}")
        return dict(json.loads(done.stdout))

    @functools.cached_property
    def generated(self) -> Any:
        cluster.generated_client(self.directory)  # which ledger.proto imports
        return cluster.generated_client(self.directory, "ledger")

    @contextlib.contextmanager
    def _stub(self, user: str) -> Iterator[Any]:
        _, services = self.generated
        with cluster.grpc_channel(f"127.0.0.1:{self.members[0].port}",
                                  certs=self.cluster.certs(user)) as channel:
            try:
                yield services.LedgerStub(channel)
            except services.grpc.RpcError as error:
                raise measure.Failed(f"a call of the ledger has failed: {error}") from error

    def _open_listed(self, name: str, ids: list[str], entries: int) -> None:
        messages, _ = self.generated
        with self._stub("root") as stub:
            answers = [stub.OpenAccount.future(messages.OpenAccountRequest(
                ledger=name, id=account, currency="EUR", floor="none"), timeout=TIMEOUT_S)
                for account in ids]
            results = [answer.result().result for answer in answers]
            for first in range(0, len(ids), LEGS_MAX):
                legs = [messages.Leg(account=account, amount=str((-1) ** number))
                        for number, account in enumerate(ids[first:first + LEGS_MAX])]
                for begun in range(0, entries, BATCH):
                    batch = messages.TransferBatchRequest(ledger=name, transfers=[
                        messages.NewTransfer(id=f"{first}-{number}", legs=legs)
                        for number in range(begun, min(begun + BATCH, entries))])
                    results += [each.result
                                for each in stub.TransferBatch(batch, timeout=TIMEOUT_S).results]
        if set(results) != {messages.LEDGER_RESULT_DONE}:
            raise measure.Failed(f"the ledger {name} could not be filled: results {set(results)}")

    def list_accounts(self, entries: int) -> Figures:
        """By a plain stub, since a library's conversions would hide the servers' time."""
        name = f"listed-{entries}"
        ids = [f"{number:06}" for number in range(min(self.accounts // 2 * 2, LISTED_MAX))]
        if name not in self.listed:
            self._open_listed(name, ids, entries)
            self.listed.add(name)
        messages, _ = self.generated
        times_ms = []
        with self._stub(USER) as stub:
            for _ in range(LISTINGS):
                began, pages = time.perf_counter(), list[Any]()
                while not pages or pages[-1].cursor:
                    pages.append(stub.ListAccounts(messages.ListAccountsRequest(
                        ledger=name, cursor=pages[-1].cursor if pages else ""), timeout=TIMEOUT_S))
                times_ms.append(1000 * (time.perf_counter() - began))
                found = [(account.id, account.balances.posted)
                         for page in pages for account in page.accounts]
                if found != [(each, str(entries * (-1) ** int(each))) for each in ids]:
                    raise measure.Failed(f"the list of the ledger {name} is wrong")
        return {"read_ms": statistics.median(times_ms)}


class ImportingLedger(CheckedLedger):
    """Its accounts are never sealed, so each turn continues their history."""

    grants = (("read,write", "bench/"), ("ledger-admin", f"@ledger:{NAME}/"))
    imported = 0

    def fill(self, history_bytes: float) -> None:
        """An import opens the accounts that it names."""
        self._import([(number, (number + 1) % self.accounts)
                      for number in range(0, self.accounts, 2)])

    def _import(self, parties: list[tuple[int, int]]) -> float:
        """Returns the command's seconds."""
        path = os.path.join(self.directory, f"history-{self.imported}.csv")
        with open(path, "w", newline="", encoding="ascii") as file:
            writer = csv.writer(file)
            writer.writerow(["id", "date", "from", "to", "amount"])
            for payer, payee in parties:
                date = FIRST_DATE + datetime.timedelta(seconds=self.imported)
                writer.writerow([os.urandom(12).hex(), date.isoformat(), f"user-{payer:06}",
                                 f"user-{payee:06}", "0.50"])
                self.imported += 1
        began = time.monotonic()
        fleet.flotilla("ledger", "import", NAME, path, "--currency", "EUR", *self.options(),
                       *PATIENCE, timeout_s=FILL_S_MAX)
        return time.monotonic() - began

    def import_transfers(self, settings: workloads.Settings) -> Figures:
        """As many as there are accounts."""
        draws = (random.sample(range(self.accounts), 2) for _ in range(self.accounts))
        seconds = self._import([(payer, payee) for payer, payee in draws])
        return {"done": self.accounts, "per_s": self.accounts / seconds}
