#!/usr/bin/python3
"""What the experiments share: verdicts, the last line and exit codes."""

import contextlib
import dataclasses
import io
import json
import pathlib
import sys
import tempfile
import unittest
from unittest import mock

BENCH = pathlib.Path(__file__).resolve().parents[2] / "bench"
sys.dont_write_bytecode = True
sys.path += [str(BENCH / folder) for folder in ("harness", "compare", "faults", "experiments")]

import ledger_floors  # noqa: E402
import ledger_tables  # noqa: E402
import manual  # noqa: E402
import measure  # noqa: E402
import payment_floors  # noqa: E402
import store_rows  # noqa: E402
import transact_command  # noqa: E402
import transact_rows  # noqa: E402
from floors import Bounds, Figure, at_least, at_most, report  # noqa: E402
from transact_bulk import Contents  # noqa: E402


def reported(*arguments):
    with contextlib.redirect_stdout(io.StringIO()) as out:
        code = report(*arguments)
    return code, json.loads(out.getvalue().splitlines()[-1])


class Floors(unittest.TestCase):
    def test_a_bound_itself_is_reached_from_either_side(self):
        for bounds, values in ((at_least(0.7, 0.95), (0.69, 0.7, 0.95)), (at_most(2, 0), (2.01, 2, 0))):
            self.assertEqual([bounds.verdict(value) for value in values],
                             ["**floor missed**", "floor met", "goal met"])

    def test_only_a_missed_floor_fails(self):
        harmless = [Figure("goal", "", 2, Bounds(goal=1)), Figure("free", "", 2, details={"s": 3}),
                    Figure("elsewhere", "", None, at_most(0))]
        self.assertEqual(reported(harmless), (0, {"goal": 2, "free": {"s": 3}, "missed": [], "unmeasured": [],
                                                  "skipped": ["elsewhere"], "met": True}))
        code, line = reported([*harmless, Figure("lost", "", 1, at_most(0))])
        self.assertEqual((code, line["missed"], line["met"]), (1, ["lost"], False))

    def test_what_could_not_be_measured_is_not_met(self):
        code, line = reported([], ["nodes"])
        self.assertEqual((code, line["met"]), (2, False))


class LedgerFloors(unittest.TestCase):
    def test_rows_that_are_chosen_together_share_their_transfers(self):
        [(setup, batch)] = ledger_floors.batches_of(["cpu", "pending"], ranges=3)
        self.assertEqual((setup.ranges, setup.slow), (3, True))
        self.assertEqual([side.form for side in payment_floors.sides_of(batch)], ["transfer", "order", "pending"])

    def test_a_lost_row_has_its_cells_and_misses_its_floor(self):
        ours = [{"per_s": per_s, "ranges": ranges, "server_cpu_us": 150}
                for per_s, ranges in ((500, 1), (2000, 1), (1500, 2))]
        theirs = [{"per_s": per_s} for per_s in (1000, 1000, 3000)]
        row = ledger_tables.Row("history", ledger_tables.FORMS[1], ledger_tables.CHOSEN,
                                ours, theirs)
        self.assertEqual(row.cells(),
                         ["Batches of 250 in 1 to 2 ranges (default)",
                          "1,500/s", "1,000/s", "0.50", "150 µs"])
        self.assertEqual(reported([row.figure()])[1]["missed"], ["history-batches-chosen"])

    def test_the_manual_has_a_place_for_each_table(self):
        for name in ledger_tables.NAMES:
            self.assertIn(f"<!-- ledger {name} -->", manual.PAGE.read_text())


class TransactFloors(unittest.TestCase):
    def result(self, row, what, **stores):
        return transact_rows.Result(transact_rows.ROWS[row], {
            store: [{what: value} for value in values] for store, values in stores.items()})

    def test_a_rate_is_judged_by_the_median_ratio_to_postgresql_alone(self):
        result = self.result("order", "per_s", flotilla=(500, 2000, 1500),
                             postgresql=(1000, 1000, 3000), previous=(250, 1000, 750))
        self.assertEqual(result.cells()[1:], ["1,500/s", "1,000/s", "0.50"])
        _, line = reported(result.figures())
        self.assertEqual((line["missed"], line["order-previous"]), (["order"], 2))

    def test_a_lone_caller_misses_its_floor_by_taking_longer(self):
        for time_ms, code in (1.9, 0), (2.1, 1):
            result = self.result("one-caller", "p50_ms", flotilla=[time_ms], postgresql=[2])
            self.assertEqual(reported(result.figures())[0], code)

    def test_a_store_fails_unless_its_rows_count_the_acknowledged_writes(self):
        store = transact_rows.Store("flotilla", mock.Mock(), mock.Mock())
        store.written[transact_rows.SMALL] = 10
        store.programs.run.side_effect = [{"sum": found} for found in (10, 9, 11)]
        store.check()
        for _ in range(2):
            self.assertRaises(measure.Failed, store.check)

    def test_a_lone_scan_is_judged_by_its_rate(self):
        for per_s, code in (140, 0), (120, 1):
            result = transact_rows.Result(store_rows.ROWS["scan"], {
                "flotilla": [{"per_s": per_s}], "postgresql": [{"per_s": 100}]})
            self.assertEqual(reported(result.figures())[0], code)

    def test_a_deletion_imports_first_and_fails_if_a_row_is_lost_or_stays(self):
        load = store_rows.ROWS["delete"].load
        load = dataclasses.replace(load, table=dataclasses.replace(load.table, rows=5))
        self.enterContext(mock.patch("os.sync"))
        self.enterContext(mock.patch("transact_stores.write_shuffled", return_value=Contents(5, 9)))

        def turn(*found):
            servers = mock.Mock(directory="", **{"spent.return_value": {}})
            store = transact_rows.Store("flotilla", servers, mock.Mock())
            store.programs.run.side_effect = [dataclasses.asdict(each) for each in found]
            return store.turn(load, 0)
        self.assertEqual(turn(Contents(5, 9), Contents())["done"], 5)
        self.assertRaises(measure.Failed, turn, Contents(5, 8), Contents())
        self.assertRaises(measure.Failed, turn, Contents(5, 9), Contents(1, 2))

    def test_mongodb_has_no_floor(self):
        result = self.result("order", "per_s", flotilla=[10], postgresql=[10], mongodb=[1000])
        code, line = reported(result.figures())
        self.assertEqual((code, line["order-mongodb"]), (0, 0.01))


class StoreTable(unittest.TestCase):
    COMMAND = transact_command.Command("store", "", store_rows.ROWS, 2, 1, store_rows.ALL)

    def setUp(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in "PAGE", "README":
            (folder / name).write_text(getattr(manual, name).read_text())
            self.enterContext(mock.patch.object(manual, name, folder / name))
        for name, value in {"postgresql.available": True, "postgresql.version": "18.1",
                            "transact_mongodb.program": "mongod", "transact_mongodb.version": "8.1",
                            "manual.is_production_build": True, "cluster.need_binary": None,
                            "systems.disk_directory": str(folder)}.items():
            self.enterContext(mock.patch(name, return_value=value))
        self.said = self.enterContext(contextlib.redirect_stderr(io.StringIO()))

    @staticmethod
    def measured(rows, _):
        def rounds(per_s):
            return [{"per_s": per_s, "p50_ms": 1000 / per_s, "conflicts_each": 0,
                     "slowest_share": 1}]
        return [transact_rows.Result(row, {
            "flotilla": rounds(100), "postgresql": rounds(50),
            **({"mongodb": rounds(8000 if row.name == "import" else 25)} if row.suits_mongodb
               else {})}) for row in rows]

    def test_one_command_publishes_each_row_once_and_the_readme_repeats_a_loss(self):
        with (mock.patch("transact_rows.Run.measure", side_effect=self.measured),
              mock.patch("sys.argv", ["store", "--all", "--mongodb", "--publish"]),
              contextlib.redirect_stdout(io.StringIO())):
            transact_command.main(self.COMMAND)
        page, readme = manual.PAGE.read_text(), manual.README.read_text()
        self.assertNotIn("## Results", page)
        for row in *store_rows.ROWS.values(), *transact_rows.ROWS.values():
            self.assertEqual(page.count(f"| {row.text} |"), 1, row.name)
        self.assertIn("| One long scan, in rows | 100/s | 50/s | 2.00 | 25/s | 4.00 |", page)
        self.assertIn("| The same from Python | 100/s | 50/s | 2.00 | – | – |", page)
        self.assertIn("| PostgreSQL 18.1: 50/s; MongoDB 8.1: 25/s | 2×; 4× |", readme)
        self.assertRegex(readme, r"Our worst row. Loading.*\| MongoDB 8.1: 8,000/s \| 0.01× ")

    def test_a_part_of_the_table_is_not_published(self):
        for words in "--all", "--mongodb", "--mongodb --rows scan":
            with self.assertRaises(SystemExit):
                transact_command.parse_options(self.COMMAND, [*words.split(), "--publish"])
        self.assertEqual(self.said.getvalue().count("so it needs --all and --mongodb"), 3)

    def test_mongodb_is_needed_only_when_it_is_asked_for(self):
        with mock.patch("transact_mongodb.program", return_value=None):
            self.assertEqual(transact_command.parse_options(self.COMMAND, []).rows,
                             list(store_rows.ROWS))
            self.assertRaises(SystemExit, transact_command.parse_options, self.COMMAND,
                              ["--mongodb"])
        self.assertIn("set MONGODB_BIN", self.said.getvalue())


if __name__ == "__main__":
    unittest.main()
