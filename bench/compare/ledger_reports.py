"""The cluster whose reports ledger_floors.py times, on imported histories of different lengths."""
import csv
import datetime
import os
import statistics
import time
from collections.abc import Callable
from typing import Any

import costs
import fleet
import measure
from ledger_clusters import FIRST_DATE, PATIENCE, TIMEOUT_S, LiveLedger
from payment_clusters import FILL_S_MAX, USER, Figures

LONG_DAYS, SHORT_DAYS = 1000, 10
PAIRS_MAX = 100  # of accounts; each has one transfer a day
REPORTS = 20  # in a turn
COUNTER_BITS = 18  # of a version, below its milliseconds


def name_of(days: int) -> str:
    return f"history-{days}"


def midnight(day: int) -> int:
    """The version at which that day of a history begins."""
    return int((FIRST_DATE + datetime.timedelta(days=day)).timestamp()) * 1000 << COUNTER_BITS


class ReportingLedger(LiveLedger):
    """Reports are of the middle of a history, so that entries lie on both sides of them."""

    grants = (("read", "bench/"), ("read", "@ledger:history"))

    @property
    def pairs(self) -> int:
        return min(self.accounts // 2, PAIRS_MAX)

    def fill(self, history_bytes: float) -> None:
        for days in SHORT_DAYS, LONG_DAYS:
            self._import(days)
        costs.wait_rested(self.cluster)

    def check(self) -> None:
        """Each report has been held against what was imported."""

    def _import(self, days: int) -> None:
        path = os.path.join(self.directory, f"{name_of(days)}.csv")
        with open(path, "w", newline="", encoding="ascii") as file:
            writer = csv.writer(file)
            writer.writerow(["id", "date", "from", "to", "amount"])
            for day in range(days):
                noon = (FIRST_DATE + datetime.timedelta(days=day, hours=12)).isoformat()
                writer.writerows([f"{day}-{pair}", noon, f"payer-{pair}", f"payee-{pair}", "0.01"]
                                 for pair in range(self.pairs))
        fleet.flotilla("ledger", "import", name_of(days), path, "--currency", "EUR", "--seal",
                       *(f"--outside=payer-{pair}" for pair in range(self.pairs)),
                       *self.as_root(), *PATIENCE, timeout_s=FILL_S_MAX)

    def _time(self, method: str, request: Any, is_right: Callable[[list[Any]], bool]) -> Figures:
        times_ms = []
        with self._stub(USER) as stub:
            for _ in range(REPORTS):
                began, pages = time.perf_counter(), list[Any]()
                while not pages or request.cursor:
                    pages.append(getattr(stub, method)(request, timeout=TIMEOUT_S))
                    request.cursor = pages[-1].cursor
                times_ms.append(1000 * (time.perf_counter() - began))
                if not is_right(pages) or not all(page.exact for page in pages):
                    raise measure.Failed(f"{method} of {request.ledger} is wrong, or not exact")
        return {"read_ms": statistics.median(times_ms)}

    def trial_balance(self, days: int) -> Figures:
        def is_right(pages: list[Any]) -> bool:
            totals = [total for page in pages for total in page.totals]
            return (sum(int(total.debits) for total in totals)
                    == sum(int(total.credits) for total in totals) == days // 2 * self.pairs)

        messages, _ = self.generated
        request = messages.TrialBalanceRequest(ledger=name_of(days), at=midnight(days // 2))
        return self._time("TrialBalance", request, is_right)

    def one_day(self, days: int) -> Figures:
        day = days // 2

        def is_right(pages: list[Any]) -> bool:
            return (sorted(transfer.id for page in pages for transfer in page.transfers)
                    == sorted(f"{day}-{pair}" for pair in range(self.pairs)))

        messages, _ = self.generated
        request = messages.ListTransfersRequest(ledger=name_of(days), after=midnight(day),
                                                until=midnight(day + 1))
        return self._time("ListTransfers", request, is_right)
