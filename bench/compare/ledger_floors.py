"""`./dev bench ledger`: what accounts and transfers may cost. README.md has the method."""
import dataclasses
from collections.abc import Collection

import payment_floors
import workloads
from floors import at_least, at_most
from ledger_clusters import ImportingLedger, LiveLedger
from ledger_reports import LONG_DAYS, SHORT_DAYS, ReportingLedger
from payment_clusters import Ledger, Setup, Work
from payment_floors import Batch, Floor, Side

CLUSTERS = {"flotilla": Ledger, "ledger": LiveLedger, "import": ImportingLedger,
            "previous": LiveLedger, "reports": ReportingLedger}
SETUP = Setup(64, slow=True)
HOT_CLIENTS = (2, 4, 8)  # more would only wait for PostgreSQL's hot row

TRANSFER, PURCHASE, PENDING = (Side("ledger", form, "", one_server=True)
                               for form in ("transfer", "ledger-purchase", "pending"))
CHOSEN = dataclasses.replace(TRANSFER, form="chosen")
CALLS, BATCHES_OF_PYTHON = Side("ledger", "calls", ""), Side("ledger", "batches", "", 4)
LONG_LIST, SHORT_LIST = Side("ledger", "long-list", "", 1), Side("ledger", "short-list", "", 1)
IMPORT = Side("import", "import", "", 1)
LONG_TRIAL, SHORT_TRIAL, LONG_DAY, SHORT_DAY = (
    Side("reports", form, "", 1) for form in ("long-trial", "short-trial", "long-day", "short-day"))

BATCHES: list[Batch] = [
    (SETUP, [
        Floor("cpu", "CPU time of a transfer, against a hand-written payment with an order row",
              "server_cpu_us", at_most(1.3, 1), TRANSFER, Side(form="order")),
        Floor("transfers", "Transfers, against PostgreSQL", "per_s", at_least(2, 4), TRANSFER,
              Side("postgresql", "transfer", "", 0)),
        Floor("pending", "CPU time of a pending transfer and its posting, in transfers",
              "server_cpu_us", at_most(3, 2), PENDING, TRANSFER),
        Floor("previous", "CPU time of a transfer, against the previous build",
              "server_cpu_us", at_most(1.05), TRANSFER,
              dataclasses.replace(TRANSFER, system="previous")),
        Floor("chosen", "CPU time of a transfer with chosen amounts, against a plain one",
              "server_cpu_us", at_most(2.5), CHOSEN, TRANSFER)]),
    (SETUP, [
        Floor("purchases", "Purchases with a hot fee account, against PostgreSQL", "per_s",
              at_least(8, 25), PURCHASE,
              Side("postgresql", "ledger-purchase", "", 0, HOT_CLIENTS))]),
    (SETUP, [
        Floor("batches", "Transfers of one Python process in batches, against single calls",
              "per_s", at_least(4, 10), BATCHES_OF_PYTHON, CALLS)]),
    (SETUP, [
        Floor("import", "Imported transfers, against live ones with 4,096 in flight", "per_s",
              at_least(1, 4), IMPORT, Side("ledger", "transfer", "", 4096))]),
    (SETUP, [
        Floor("list", "Time to list accounts with 1,000 entries each, against 1 each", "read_ms",
              at_most(3, 1.5), LONG_LIST, SHORT_LIST)]),
    (SETUP, [
        Floor("trial-balance", "Time of a past trial balance with 1,000 entries an account, "
              "against 10", "read_ms", at_most(3), LONG_TRIAL, SHORT_TRIAL),
        Floor("day", "Time to list one day's transfers among 1,000 days, against 10", "read_ms",
              at_most(3), LONG_DAY, SHORT_DAY)]),
]
FLOORS = {floor.name: floor for _, batch in BATCHES for floor in batch}


def batches_of(names: Collection[str], ranges: int) -> list[Batch]:
    return [(dataclasses.replace(setup, ranges=ranges), batch)
            for setup, batch in payment_floors.batches_of(names, BATCHES)]


class Run(payment_floors.Run):
    def _kind(self, system: str) -> type[Ledger]:
        return CLUSTERS[system]

    def _load(self, setup: Setup, side: Side) -> Work:
        if side == IMPORT:
            return workloads.Procedure(str(side), ImportingLedger.import_transfers)
        if side in (CALLS, BATCHES_OF_PYTHON):
            return workloads.Procedure(str(side), lambda ledger, settings: ledger.pay_from_python(
                side.form, side.in_flight, settings.seconds))
        if side in (LONG_LIST, SHORT_LIST):
            return workloads.Procedure(str(side), lambda ledger, _: ledger.list_accounts(
                1000 if side == LONG_LIST else 1))
        days = LONG_DAYS if side in (LONG_TRIAL, LONG_DAY) else SHORT_DAYS
        if side in (LONG_TRIAL, SHORT_TRIAL):
            return workloads.Procedure(str(side), lambda ledger, _: ledger.trial_balance(days))
        if side in (LONG_DAY, SHORT_DAY):
            return workloads.Procedure(str(side), lambda ledger, _: ledger.one_day(days))
        return super()._load(setup, side)
