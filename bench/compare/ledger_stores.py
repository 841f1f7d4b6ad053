"""The stores of ledger_tables.py. Each keeps its books from turn to turn, and counts the transfers
that it has acknowledged."""
import dataclasses
import glob
import json
import os
import random
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import cluster
import fleet
import measure
import postgresql
import sql
import workloads
from experiment import say
from ledger_clusters import LEGS_MAX, NAME, PATIENCE, TIMEOUT_S, LiveLedger
from payment_clusters import FILL_S_MAX, Figures

MEMORY_GIB = 2  # of each server
PREFIX = f"@ledger:{NAME}/"
BULK = 1000  # accounts in a raw write, and transfers in a batch of the history
PROGRESS_ACCOUNTS = 500_000
RETRIED_CODES = ("UNAVAILABLE", "RESOURCE_EXHAUSTED", "DEADLINE_EXCEEDED", "UNKNOWN", "ABORTED")


@dataclasses.dataclass(frozen=True)
class Calls:
    in_flight: int
    batch: int = 1  # transfers in each

    def per_transfer(self, figures: Figures) -> Figures:
        """Latencies stay those of a call."""
        return {"p50_ms": figures["p50_ms"], "p99_ms": figures["p99_ms"],
                "per_s": figures["per_s"] * self.batch,
                **{name: figures[name] / self.batch
                   for name in ("server_cpu_us", "generator_cpu_us")}}


class FlotillaStore(LiveLedger):
    node_options = ("--memory", f"{MEMORY_GIB}GiB")
    transfers = 0
    turns = 0

    def set_up(self, history: int) -> None:
        self.open_accounts(0)
        if history:
            self.prepare(slow=False)
            self._pay(Calls(4, BULK), "--count", -(-history // BULK), "--duration-s", 0,
                      "--no-verify")
        self.prepare(slow=True)

    def fill(self, history_bytes: float) -> None:
        super().fill(history_bytes)
        self.transfers += 1  # the run that opens the accounts makes one

    def touch_accounts(self) -> None:
        """Its history has used them."""

    def options(self) -> list[str]:
        """A program calls the first server. That is another in each turn, leader or not."""
        flag, listed, *others = super().options()
        addresses, first = listed.split(","), self.turns % len(self.members)
        return [flag, ",".join(addresses[first:] + addresses[:first]), *others]

    def _pay(self, calls: Calls, *options: object) -> Figures:
        figures = measure.run_load(self, "payments", [
            *workloads.payment_options("transfer", self.accounts), "--no-open",
            "--batch", calls.batch, "--clients", calls.in_flight, "--in-flight", 1,
            "--connections", 1, "--seed", random.getrandbits(32), *options], FILL_S_MAX)
        if not figures["done"]:
            raise measure.Failed("no transfer was done")
        self.transfers += figures["done"] * calls.batch
        return calls.per_transfer(figures)

    def turn(self, calls: Calls, seconds: int) -> Figures:
        self.turns += 1
        self.prepare(slow=True)
        return {**self._pay(calls, "--duration-s", seconds, "--no-verify"),
                "ranges": len(self.cluster.wait_led()["ranges"])}

    def rest(self) -> None:
        measure.wait_quiet(self, FILL_S_MAX)

    def _ask(self, *words: object) -> str:
        """Returns the last line of a command."""
        self.cluster.make_current()
        out, _ = fleet.flotilla(*words, *self.as_root(), *PATIENCE, timeout_s=FILL_S_MAX)
        return out.splitlines()[-1]

    def _expect_booked(self, transfers: int) -> None:
        if transfers != self.transfers:
            raise measure.Failed(f"{self.transfers:,} transfers were acknowledged, but "
                                 f"{transfers:,} are booked")

    def check(self) -> None:
        summary = json.loads(self._ask("ledger", "check", NAME, "--json"))
        deposits = -(-self.accounts // (LEGS_MAX - 1))
        self._expect_booked(summary["transfers"] - deposits)


class BulkLoadedStore(FlotillaStore):
    """Raw writes give each account its terms, balance and first entry, which is all that a transfer
    reads. `flotilla ledger check` would miss the directory and the records of the deposits."""

    def _opening(self, thousands: bytes) -> bytes:
        """The write for the BULK accounts whose numbers begin so."""
        messages, _ = cluster.generated_client(self.directory)
        write = messages.WriteRequest(request_id=b"opening " + thousands)
        for number in range(BULK):
            key = b"%sa:user-%s%03d/" % (PREFIX.encode(), thousands, number)
            write.operations.add(key=key, put=b"EUR 2 open 0 none")
            write.operations.add(key=key + b"available", add=messages.Add(
                delta=sql.OPENING_BALANCE, journal=True, note=b"transfer 0 deposit"))
        return bytes(write.SerializeToString())

    def _touching(self, thousands: bytes) -> bytes:
        """The batch that gives each of those accounts one leg."""
        messages, _ = self.generated
        begin = thousands.decode()
        return bytes(messages.TransferBatchRequest(ledger=NAME, transfers=[
            messages.NewTransfer(id=f"touch-{begin}-{first}", legs=[
                messages.Leg(account=f"user-{begin}{number:03}", amount=str((-1) ** number))
                for number in range(first, first + LEGS_MAX)])
            for first in range(0, BULK, LEGS_MAX)]).SerializeToString())

    def _send_each_thousand(self, verb: str, method: str, request_of: Callable[[bytes], bytes],
                            is_done: Callable[[bytes], bool]) -> None:
        _, services = cluster.generated_client(self.directory)
        blank = b"####" if self.accounts > 1_000_000 else b"###"  # see payments_digits
        template = request_of(blank)
        with cluster.grpc_channel(f"127.0.0.1:{self.members[0].port}") as channel:
            call = channel.unary_unary(method)

            def is_answered(request: bytes) -> bool:
                try:
                    answer = call(request, timeout=TIMEOUT_S)
                except services.grpc.RpcError as error:
                    if error.code().name in RETRIED_CODES:
                        return False
                    raise measure.Failed(f"accounts could not be {verb}: {error}") from error
                if not is_done(answer):
                    raise measure.Failed(f"accounts were not {verb}: {answer!r}")
                return True

            def send(number: int) -> None:
                request = template.replace(blank, b"%0*d" % (len(blank), number))
                cluster.wait_until(f"accounts are {verb}", lambda: is_answered(request), TIMEOUT_S)

            with ThreadPoolExecutor(4) as pool:
                for done, _ in enumerate(pool.map(send, range(self.accounts // BULK)), 1):
                    if done * BULK % PROGRESS_ACCOUNTS == 0:
                        say(f"{done * BULK:,} accounts are {verb}")

    def fill(self, history_bytes: float) -> None:
        messages, _ = cluster.generated_client(self.directory)
        self._send_each_thousand(
            "written", "/flotilla.v1.KeyValue/Write", self._opening,
            lambda answer: not messages.WriteResponse.FromString(answer).refusal)

    def touch_accounts(self) -> None:
        """By real transfers, so that every replica reads each account."""
        messages, _ = self.generated

        def is_done(answer: bytes) -> bool:
            results = messages.TransferBatchResponse.FromString(answer).results
            return {each.result for each in results} == {messages.LEDGER_RESULT_DONE}

        self.prepare(slow=False)
        self._send_each_thousand("touched", "/flotilla.v1.Ledger/TransferBatch", self._touching,
                                 is_done)
        self.transfers += self.accounts // LEGS_MAX

    def check(self) -> None:
        """The generator's verification holds every balance against its entries."""
        self._pay(Calls(1, BULK), "--count", 1, "--duration-s", 0)
        self._expect_booked(int(self._ask("scan", "--prefix", f"{PREFIX}t:", "--count-only")))


class PostgresqlStore(postgresql.PostgresqlWithSlowSyncs):
    configuration = postgresql.CONFIGURATION + f"shared_buffers = {MEMORY_GIB}GB\n"
    transfers = 0

    def __init__(self, directory: str, accounts: int) -> None:
        super().__init__(directory)
        self.accounts = accounts
        self.work = sql.payments(workloads.payment_options("transfer", accounts))

    def _batch(self, transfers: int) -> str:
        return f"select transfer_batch({transfers}, {self.accounts - 1});\n"

    def set_up(self, history: int) -> None:
        self.start()
        self._sql(self.work.prepare)
        while self.transfers < history:
            transfers = min(history - self.transfers, 50 * BULK)
            self._sql(self._batch(transfers))
            self.transfers += transfers
        self._sql("vacuum analyze ledger_account, journal, request")

    def touch_accounts(self) -> None:
        """Through the index, since a sequential scan would leave few pages in the buffers."""
        self._sql("set enable_seqscan = off; set enable_bitmapscan = off; "
                  "select sum(balance) from ledger_account where number >= 0")

    def _has_begun(self, load: workloads.Load, prefix: str) -> bool:
        """Batches would take seconds to fill the log's buffer."""
        if load.name == "batches":
            return bool(glob.glob(prefix + ".*"))
        return bool(super()._has_begun(load, prefix))

    def turn(self, calls: Calls, seconds: int) -> Figures:
        """Its backends are new, so they get a second to make their plans."""
        name, script = "calls", self.work.script
        if calls.batch > 1:
            name, script = "batches", self._batch(calls.batch)
        prefix = os.path.join(self.directory, "transactions")
        marks = self._pgbench(workloads.Load(name, "payments", [], calls.in_flight), script,
                              workloads.Settings(seconds=seconds, warm_up_s=1), prefix)
        logged = postgresql.take_log(prefix)
        self.transfers += len(logged) * calls.batch
        return {**calls.per_transfer(postgresql.figures_of(logged, *marks)),
                "clients": calls.in_flight}

    def rest(self) -> None:
        self.wait_replayed()

    def check(self) -> None:
        query = self.work.check.format(done=self.transfers)
        if self._sql(f"set enable_seqscan = on; set work_mem = '256MB'; {query}").strip() != "t":
            raise measure.Failed(f"PostgreSQL's books are wrong: {query}")
