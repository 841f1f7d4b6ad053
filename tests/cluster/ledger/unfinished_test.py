#!/usr/bin/python3
"""An import that has stopped is not sealed or built upon, and its late batch lands nowhere."""

# Takes about 10 s.

import concurrent.futures
import datetime
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest
from typing import Any

import grpc

import cluster

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "clients/python"))
from flotilla.v1 import ledger_pb2 as pb  # noqa: E402

IMPORT = "/flotilla.v1.Ledger/ImportTransfers"
GIRO = ("--currency", "EUR", "--account", "giro", "--counter-account", "world")
CARD = ("--currency", "EUR", "--account", "card", "--counter-account", "shops")
ROWS = 300  # more than the first batch takes


class Relay(grpc.GenericRpcHandler):  # type: ignore[misc]
    """Passes on the ledger's calls. It refuses the batches after `batches_left`, and keeps them."""

    def __init__(self, channel: Any) -> None:
        self.channel = channel
        self.batches_left = 0
        self.kept: list[bytes] = []
        self.before_trace: list[Any] = []  # each is called once

    def service(self, details: Any) -> Any:
        def serve(encoded: bytes, context: Any) -> Any:
            if details.method == IMPORT:
                request = pb.ImportTransfersRequest.FromString(encoded)
                if request.begins and self.before_trace:
                    self.before_trace.pop()()
                if request.transfers and not request.dry_run:
                    self.batches_left -= 1
                    if self.batches_left < 0:
                        self.kept.append(encoded)
                        context.abort(grpc.StatusCode.PERMISSION_DENIED, "held back")
            try:
                return self.channel.unary_unary(details.method)(encoded, timeout=60)
            except grpc.RpcError as error:
                context.abort(error.code(), error.details())

        is_ours = details.method.startswith("/flotilla.v1.Ledger/")
        return grpc.unary_unary_rpc_method_handler(serve) if is_ours else None


class Unfinished(unittest.TestCase):
    """Each test has a ledger of its own."""

    servers: cluster.Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.servers = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=False))

    def setUp(self) -> None:
        self.name = self.id().rpartition(".")[2][:64]
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.channel = self.enterContext(grpc.insecure_channel(self.servers.router_address))
        self.relay = Relay(self.channel)
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(4), [self.relay])
        self.relay_address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
        server.start()
        self.addCleanup(lambda: server.stop(None).wait())

    def file(self, year: int, rows: int = ROWS, amount: str = "1.00") -> str:
        path = self.directory / f"{year}-{rows}-{amount}.csv"
        path.write_text("date,amount\n" + "".join(
            f"{datetime.date(year, 1, 1) + datetime.timedelta(day)},{amount}\n"
            for day in range(rows)))
        return str(path)

    def ledger(self, command: str, *words: str, code: int = 0) -> str:
        found, out, error = cluster.run(["ledger", command, self.name, "--timeout-ms", "60000",
                                         "--router", self.servers.router_address, *words])
        self.assertEqual(found, code, out + error)
        return str(out + error)

    def refusal(self, command: str, *words: str) -> str:
        """It waits for its timeout, which a slow machine may spend on an earlier step."""
        for timeout_ms in 500, 2000, 8000, 32000:
            found, _, error = cluster.run(["ledger", command, self.name, *words, "--timeout-ms",
                                           str(timeout_ms), "--router",
                                           self.servers.router_address])
            self.assertNotEqual(found, 0)
            if "is not complete" in error:
                return str(error)
        self.fail(error)

    def stop_import(self, path: str, batches: int = 1) -> None:
        self.relay.batches_left = batches
        found, _, error = cluster.run(["ledger", "import", self.name, path, *GIRO, "--timeout-ms",
                                       "60000", "--router", self.relay_address])
        self.assertEqual(found, 5, error)

    def start(self, until: str, command: str, *words: str, stdin: int | None = None) -> Any:
        """Returns once the command has said that."""
        process = self.enterContext(subprocess.Popen(
            [cluster.BIN, "ledger", command, self.name, *words, "--timeout-ms", "60000",
             "--router", self.servers.router_address], stdin=stdin, stderr=subprocess.PIPE,
            env=cluster.environment()))
        self.addCleanup(process.kill)
        assert process.stderr
        said = b""
        while until.encode() not in said:
            more = os.read(process.stderr.fileno(), 4096)
            self.assertTrue(more, said)
            said += more
        return process

    def send(self, encoded: bytes) -> Any:
        try:
            self.channel.unary_unary(IMPORT)(encoded, timeout=60)
        except grpc.RpcError as error:
            return error.code()
        return grpc.StatusCode.OK

    def giro(self) -> int:
        return int(json.loads(self.ledger("account", "giro", "--json"))["posted"])

    def test_only_a_repeat_lets_the_accounts_go_on(self) -> None:
        self.ledger("import", self.file(2022), *GIRO)
        self.stop_import(self.file(2023))
        self.assertIn("from 2023-01-01 to 2023-10-27",
                      self.refusal("import", self.file(2024), *GIRO, "--seal"))
        self.assertIn(f"discard {self.name} world", self.refusal("seal", "world"))
        program = pb.ImportTransfersRequest.FromString(self.relay.kept[0])
        program.draft = 0
        self.assertEqual(self.send(program.SerializeToString()), grpc.StatusCode.UNAVAILABLE)
        self.ledger("import", self.file(2024), *CARD, "--seal")  # other accounts do not wait
        self.ledger("import", self.file(2022), *GIRO)  # nor does a file that adds nothing
        self.refusal("import", self.file(2023, ROWS - 1), *GIRO)
        self.ledger("import", self.file(2023, ROWS + 1), *GIRO)
        self.ledger("import", self.file(2024), *GIRO, "--seal")
        self.assertEqual(self.giro(), (3 * ROWS + 1) * 100)

    def test_a_repeat_ends_an_import_that_had_booked_everything(self) -> None:
        self.stop_import(self.file(2023))
        self.assertEqual(self.send(self.relay.kept[0]), grpc.StatusCode.OK)
        self.refusal("seal", "giro")
        told = self.ledger("import", self.file(2023), *GIRO, "--seal")
        self.assertIn("imported 0 transfers", told)

    def test_a_repeat_that_goes_on_in_a_shared_day_needs_no_consent(self) -> None:
        morning, evening = self.directory / "morning.csv", self.directory / "evening.csv"
        morning.write_text("date,amount\n2023-01-01 09:00Z,1.00\n")
        evening.write_text("date,amount\n" + "".join(
            f"2023-01-01 {18 + row // 60}:{row % 60:02}Z,1.00\n" for row in range(ROWS)))
        self.ledger("import", str(morning), *GIRO)
        self.stop_import(str(evening))
        self.ledger("import", str(evening), *GIRO, "--seal")
        self.assertEqual(self.giro(), (ROWS + 1) * 100)

    def test_a_late_batch_does_not_land_after_a_discard_or_a_drop(self) -> None:
        for command in "discard", "drop":
            with self.subTest(command):
                self.name = f"late-{command}"
                self.stop_import(self.file(2024, amount="100.00"))
                self.ledger(command, "--yes", *(["--accept-damage"] if command == "drop" else []))
                self.ledger("import", self.file(2023), *GIRO)
                self.assertEqual(self.send(self.relay.kept[-1]), grpc.StatusCode.INVALID_ARGUMENT)
                self.ledger("seal", "giro", "world")
                self.assertEqual(self.giro(), ROWS * 100)

    def test_a_discard_keeps_the_trace_of_an_import_that_it_has_not_seen(self) -> None:
        self.ledger("import", self.file(2022), *CARD)
        keyboard, terminal = os.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        discard = self.start("Proceed?", "discard", "card", stdin=terminal)
        self.stop_import(self.file(2023))
        os.write(keyboard, b"y\n")
        self.assertEqual(discard.wait(), 0)
        self.refusal("seal", "giro")

    def test_an_import_that_waits_notices_a_discard_of_its_accounts(self) -> None:
        self.stop_import(self.file(2023))
        waiting = self.start("waiting for another", "import", self.file(2024), *GIRO)
        self.ledger("discard", "--yes")
        self.assertIn(b"has deleted account", waiting.communicate()[1])
        self.ledger("import", self.file(2023, 1), *GIRO, "--seal")  # it has left no trace

    def test_an_import_does_not_go_on_after_a_repair(self) -> None:
        self.ledger("import", self.file(2022), *GIRO)
        moment = json.loads(self.ledger("check", "--json").splitlines()[0])["version"]
        self.stop_import(self.file(2023))
        self.ledger("go-back", "--to", str(moment), "--save", str(self.directory / "saved"))
        self.assertEqual(self.send(self.relay.kept[0]), grpc.StatusCode.INVALID_ARGUMENT)
        self.refusal("seal", "giro")
        self.ledger("import", self.file(2023), *GIRO, "--seal")
        self.assertEqual(self.giro(), 2 * ROWS * 100)

    def test_a_balance_that_another_import_has_changed_is_not_sealed(self) -> None:
        self.relay.batches_left = ROWS
        self.relay.before_trace.append(lambda: self.ledger("import", self.file(2022, 1), *GIRO))
        found, _, error = cluster.run(["ledger", "import", self.name, self.file(2023, 2), *GIRO,
                                       "--closing-balance=2.00", "--seal", "--timeout-ms", "60000",
                                       "--router", self.relay_address])
        self.assertEqual(found, 1, error)
        self.assertIn("ends at 3.00", error)
        self.ledger("discard", "giro", "--yes")

    def test_an_import_that_cannot_be_deleted_is_given_up_by_name(self) -> None:
        self.ledger("import", self.file(2022), *GIRO[:-1], "old-world")
        self.ledger("seal", "old-world")
        self.stop_import(self.file(2023))
        self.ledger("discard", "--yes", code=1)
        self.refusal("seal", "giro")
        self.assertIn("ends 1 unfinished import", self.ledger("discard", "giro", "--yes"))
        self.ledger("seal", "giro", "world")
        self.ledger("check")

    def test_the_advice_tells_what_a_discard_deletes(self) -> None:
        self.ledger("import", self.file(2022, 7), *GIRO)
        self.stop_import(self.file(2023), batches=0)
        advice = self.refusal("import", self.file(2024), *GIRO)
        self.assertRegex(advice, "run it again.* deletes all unsealed imports.* also complete ones"
                                 f".*`flotilla ledger discard {self.name} giro --dry-run`")
        self.assertIn("would discard 7 transfers", self.ledger("discard", "giro", "--dry-run"))
        self.assertRegex(self.ledger("import", self.file(2021, 1), *GIRO, code=1),
                         "deletes all unsealed imports.* --dry-run`")

    def import_pairs(self, pairs: int) -> None:
        """Only giro cannot be deleted."""
        self.ledger("import", self.file(2022, 1), *GIRO)
        self.ledger("seal", "world")
        path = self.directory / "pairs.csv"
        path.write_text("date,from,to,amount\n" + "".join(
            f"2023-01-01,a{number},b{number},1.00\n" for number in range(pairs)))
        self.ledger("import", str(path), "--currency=EUR")

    def test_a_discard_tells_of_the_accounts_that_go_on_waiting(self) -> None:
        self.import_pairs(1)
        path = self.directory / "later.csv"
        path.write_text("date,from,to,amount\n2024-01-01,giro,shop,1.00\n2024-01-01,a0,b0,1.00\n")
        found, _, error = cluster.run(["ledger", "import", self.name, str(path), "--currency=EUR",
                                       "--timeout-ms", "60000", "--router", self.relay_address])
        self.assertEqual(found, 5, error)
        told = self.ledger("discard", "giro", "--yes")
        self.assertIn("still holds other accounts, such as a0", told)
        self.assertNotIn("that ends", told)
        self.ledger("seal", "giro")
        self.refusal("seal", "a0", "--force")

    def test_an_import_into_very_many_accounts_is_given_up_as_a_whole(self) -> None:
        self.import_pairs(1002)
        wide = b"\1" + bytes(16) + b"\1\1\1\0"  # a trace that names every account (rows/imports.h)
        request = pb.ImportTransfersRequest(ledger=self.name, draft=1, begins=wide)
        self.assertEqual(self.send(request.SerializeToString()), grpc.StatusCode.OK)
        self.assertIn("still holds other accounts", self.ledger("discard", "a0", "--yes"))
        self.assertRegex(self.ledger("discard", "giro", "--yes"),
                         "2003 accounts keep .* ends 1 unfinished import")
        self.ledger("seal", "giro", "b1")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
