#!/usr/bin/python3
"""The pure parts of ./dev bench compare: accounts, statistics, tables, charts, finished pieces."""

import contextlib
import io
import os
import pathlib
import random
import subprocess
import sys
import tempfile
import unittest
import unittest.mock
import xml.etree.ElementTree

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.dont_write_bytecode = True
sys.path[:0] = [os.path.join(ROOT, "bench", "compare"), os.path.join(ROOT, "bench", "harness")]

import background  # noqa: E402
import charts  # noqa: E402
import cluster  # noqa: E402
import compare  # noqa: E402
import headline  # noqa: E402
import manual  # noqa: E402
import measure  # noqa: E402
import payment_floors  # noqa: E402
import postgresql  # noqa: E402
import report  # noqa: E402
import rows  # noqa: E402
import sql  # noqa: E402
import systems  # noqa: E402
import workloads  # noqa: E402

SETTINGS = {"memory_keys": 1000, "restart_entries": 500, "seconds": 5, "connections": 3, "ranges": 16, "keys": 10,
            "large_keys": 100}


def load_figures(per_s, **others):
    return {"per_s": per_s, "p50_ms": 1.0, "p99_ms": 2.0, **others}


class Accounts(unittest.TestCase):
    def test_a_name_with_blanks_and_brackets_does_not_shift_the_fields(self):
        tail = "S 1 2 3 4 5 6 7 8 9 10 250 150 0 0 20 0 9 0 777 1000000 25"
        cpu_s, resident_bytes = measure.parse_stat(f"42 (a ) b (c) {tail} 18446744073709551615")
        self.assertAlmostEqual(cpu_s, 400 / measure.TICKS_PER_S)
        self.assertEqual(resident_bytes, 25 * measure.PAGE_BYTES)

    def test_own_process_is_readable(self):
        self.assertGreater(measure.account(os.getpid())["resident_bytes"], 1 << 20)

    def test_written_bytes_are_those_of_the_disk(self):
        self.assertEqual(measure.parse_written("wchar: 9\nwrite_bytes: 4096\ncancelled_write_bytes: 7\n"), 4096)
        self.assertEqual(measure.parse_written("rchar: 1\n"), 0)

    def test_spent_is_the_difference_per_operation(self):
        before = {"node": {"cpu_s": 1.0, "written_bytes": 100, "resident_bytes": 1}}
        after = {"node": {"cpu_s": 3.0, "written_bytes": 1100, "resident_bytes": 7}}
        node = measure.spent(before, after, 500)["node"]
        self.assertAlmostEqual(node["cpu_s_per_1000"], 4.0)
        self.assertAlmostEqual(node["written_bytes_per_operation"], 2.0)
        self.assertEqual(node["resident_bytes"], 7)
        self.assertIsNone(measure.spent(before, after, 0)["node"]["cpu_s_per_1000"])

    def test_servers_are_all_but_the_generator(self):
        processes = {"a": {"x": 1.0}, "b": {"x": 2.0}, "generator": {"x": 50.0}}
        self.assertEqual(measure.server_sum(processes, "x"), 3.0)
        self.assertIsNone(measure.server_sum({"a": {"x": None}}, "x"))


class Statistics(unittest.TestCase):
    def test_spread_ignores_rounds_without_the_figure(self):
        values = report.spread([3, None, 1, 2])
        self.assertEqual((values.median, values.low, values.high, values.rounds), (2, 1, 3, 3))
        self.assertIsNone(report.spread([None]))

    def test_ratios_are_made_within_rounds(self):
        # The medians would give 2; within each round it is 1, 4 and 1.
        rounds = [{"etcd": {"put-256": load_figures(e)}, "flotilla": {"put-256": load_figures(f)}}
                  for e, f in ((100, 100), (50, 200), (300, 300))]
        row = self.result("put-256", rounds)
        self.assertEqual((row["ratio"].median, row["ratio"].low, row["ratio"].high), (1, 1, 4))
        self.assertIs(row["met"], False)

    def test_floor_and_goal_are_held_against_the_best_of_postgresql(self):
        for per_s, verdict, missed in ((179, "floor missed", ["wide-reserve-slow"]), (180, "floor met", []),
                                       (300, "goal met", [])):
            rounds = [{"postgresql+slow": {"wide-reserve-32": load_figures(100), "wide-reserve-64": load_figures(50)},
                       "flotilla+slow": {"wide-reserve-64": load_figures(per_s)},
                       "postgresql": {"wide-reserve-64": load_figures(1000)},
                       "flotilla": {"wide-reserve-64": load_figures(1)}}]
            self.assertIn(verdict, report.row_tables(rounds, SETTINGS)[1])
            self.assertEqual(report.missed_floors(rounds), missed)

    def test_the_tail_of_transfers_is_judged_without_another_release(self):
        rounds = [{"flotilla": {"deep-bank": {"p50_ms": 10, "p99_ms": 31}}}]
        self.assertIn("floor missed", report.row_tables(rounds, SETTINGS)[0])
        self.assertEqual(compare.chosen_loads(compare.parse_arguments(["--rows", "transfers"]), []),
                         {("flotilla", load)
                          for load in ("wide-bank-64", "deep-bank", "one-range-bank")})

    def test_no_row_may_lose_more_than_a_tenth_against_the_last_release(self):
        for per_s, p50_ms, fallen in ((90, 1.11, 0), (89, 1.11, 1), (89, 1.12, 2)):
            rounds = [{"previous": {"put-64": load_figures(100), "put-1": load_figures(1)},
                       "flotilla": {"put-64": load_figures(per_s), "put-1": {"p50_ms": p50_ms}}}]
            self.assertEqual(len(report.fallen_behind_previous(rounds, SETTINGS)), fallen)

    def test_only_whole_tables_are_published_and_only_from_three_rounds(self):
        rounds = [{system: {"wide-bank-64": load_figures(2)} for system in ("flotilla", "postgresql")}]
        self.assertEqual(report.manual_tables(3 * rounds, SETTINGS), {})
        for figures in rounds[0].values():
            figures["wide-reserve-64"] = load_figures(3)
        self.assertEqual(list(report.manual_tables(3 * rounds, SETTINGS)), ["wide"])
        self.assertEqual(report.manual_tables(2 * rounds, SETTINGS), {})

    def test_less_is_better_where_the_target_says_so(self):
        rounds = [{"etcd": {"failover": {"gap_ms": 1000}}, "flotilla": {"failover": {"gap_ms": 250}}}]
        self.assertIs(self.result("failover", rounds)["met"], True)
        rounds[0]["flotilla"]["failover"]["gap_ms"] = 251
        self.assertIs(self.result("failover", rounds)["met"], False)

    def test_what_was_not_measured_is_neither_met_nor_missed(self):
        rounds = [{"etcd": {"put-256": load_figures(1)}}]
        self.assertIsNone(self.result("put-256", rounds)["met"])
        self.assertEqual(report.summary(rounds, SETTINGS)["targets_measured"], 0)

    def test_every_row_names_loads_that_exist(self):
        groups = workloads.groups(workloads.Settings()).values()
        made = {(system + disk, load.name) for group in groups for load in group.loads for system in load.systems
                for disk in ("", rows.SLOW)}
        self.assertEqual(compare.chosen_loads(compare.parse_arguments([]), groups) - made, set())

    @staticmethod
    def result(name, rounds):
        return report.result(rows.ROWS[name], rounds, SETTINGS)


class Tables(unittest.TestCase):
    def test_table_is_markdown(self):
        self.assertEqual(report.table(["a", "b"], [["x|y", "1"]]), "| a | b |\n|---|---:|\n| x\\|y | 1 |")

    def test_numbers_have_three_digits_that_matter(self):
        shown = [report.number(value) for value in (None, 0.1234, 12.34, 123.4, 12345.6)]
        self.assertEqual(shown, ["–", "0.12", "12.3", "123", "12,346"])

    def test_ranges_are_shown_over_several_rounds_only(self):
        self.assertEqual(report.with_range(report.spread([2.0])), "2.00")
        self.assertEqual(report.with_range(report.spread([1.0, 2.0, 4.0])), "2.00 (1.00 to 4.00)")

    def test_page_has_every_measurement_and_process(self):
        processes = {role: {"cpu_s_per_1000": 0.1, "resident_bytes": 1 << 20} for role in ("n1", "generator")}
        rounds = [{"etcd": {"put-256": load_figures(5, processes=processes), "memory": {"leader_mib": 300}},
                   "flotilla": {"put-256": load_figures(9, processes=processes)}}]
        page = report.text(rounds, {"kernel": "x"}, SETTINGS, [("a.svg", "A chart")])
        for part in ("1.80", "| n1 |", "resident, leader, MiB", "![A chart](a.svg)", "goal missed"):
            self.assertIn(part, page)


class Charts(unittest.TestCase):
    def test_points_are_medians_with_their_range(self):
        rounds = [{"etcd": {"put-1": load_figures(v)}} for v in (1, 5, 3)]
        self.assertEqual(charts.points(rounds, "etcd", {1: "put-1", 16: "put-16"}, "per_s"), [(1, 3, 1, 5)])

    def test_a_chart_needs_two_points_of_each_of_its_systems(self):
        rounds = [{"flotilla": {name: load_figures(1) for name in ("ranges-1", "ranges-4", "deep-1", "put-1", "put-16")}}]
        with tempfile.TemporaryDirectory() as out:
            charts.draw(rounds, out)
            self.assertEqual(os.listdir(out), ["scale-ranges.svg"])

    def test_script_draws_each_system(self):
        text = charts.script(charts.CHARTS[0], {"etcd": [(1, 2, 1, 3)], "flotilla": [(16, 5, 4, 6)]}, "x.svg")
        for part in ("$etcd << END\n1 2 1 3\nEND", "title 'flotilla'", "set output 'x.svg'", "'16' 16"):
            self.assertIn(part, text)


class Headline(unittest.TestCase):
    @staticmethod
    def rounds(*rates):
        names = {name for row in rows.HEADLINE.values() for loads in row.loads.values() for name in loads}
        return [{system: {name: load_figures(rate) for name in names} for system in workloads.ALL}
                for rate in rates]

    def test_it_needs_three_rounds_of_every_system(self):
        rounds = self.rounds(1, 2, 3)
        self.assertEqual(len(headline.panels_of(rounds)), len(rows.HEADLINE))
        del rounds[2]["etcd"]["put-1"]
        self.assertEqual(headline.panels_of(rounds), [])

    def test_table_and_chart_show_the_medians_and_have_their_place(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        text = headline.section(headline.panels_of(self.rounds(100, 90_000, 24_646)),
                                {"PostgreSQL": "15.8", "etcd": "3.4.23"}, SETTINGS, folder)
        for part in ("| PostgreSQL 15 | etcd 3.4 |", "| 25,000/s | 25,000/s | – |", "| 1.00 ms |"):
            self.assertIn(part, text)
        self.assertIn("25,000/s", xml.etree.ElementTree.parse(folder / headline.PICTURE).getroot().itertext())
        self.assertIn("<!-- compare headline -->", manual.PAGE.read_text())


class PaymentFloors(unittest.TestCase):
    def test_a_floor_bounds_the_median_of_the_ratios_within_rounds(self):
        floor = payment_floors.FLOORS["payment-guard"]
        for ours, missed in (((125, 250, 999), False), ((126, 252, 1), True)):
            figure = payment_floors.judged(floor, {floor.ours: [{"server_cpu_us": us} for us in ours],
                                                   floor.theirs: [{"server_cpu_us": us} for us in (100, 200, 300)]})
            self.assertEqual(floor.bounds.missed(figure.value), missed)
        self.assertIsNone(payment_floors.judged(floor, {floor.ours: [{"server_cpu_us": 1}]}).value)

    def test_rows_that_are_chosen_together_share_their_loads(self):
        batch = [payment_floors.FLOORS[name] for name in ("payment-guard", "payment-timestamps")]
        self.assertEqual(len(payment_floors.sides_of(batch)), 2)
        self.assertEqual(payment_floors.batches_of(["payments"]), payment_floors.BATCHES)

    def test_rows_that_compare_releases_need_one_and_have_no_floor(self):
        def chosen(*words):
            arguments = compare.argparse.Namespace(rows="payments", previous="".join(words))
            return {floor.name for _, batch in compare.payment_batches(arguments) for floor in batch}

        compared = chosen("flotilla") - chosen()
        self.assertEqual(compared, {"payment-cpu-64", "payment-cpu-4096", "payment-history"})
        self.assertEqual({payment_floors.FLOORS[name].bounds.floor for name in compared}, {None})

    def test_options_that_they_cannot_follow_are_refused(self):
        for words, reason in (("payment-hold,put-1", "leave out put-1"),
                              ("payment-hold --resume", "take no --resume")):
            with self.assertRaises(SystemExit), contextlib.redirect_stderr(io.StringIO()) as said:
                compare.parse_arguments(["--rows", *words.split()])
            self.assertIn(reason, said.getvalue())


class FinishedPieces(unittest.TestCase):
    def setUp(self):
        self.directory = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "pieces")
        self.settings = workloads.Settings()

    def test_pieces_of_all_groups_make_rounds(self):
        pieces = compare.Pieces(self.directory, self.settings, False)
        pieces.put("put", 1, "etcd", {"put-1": {"per_s": 1}})
        pieces.put("hot", 1, "etcd", {"hot-1": {"per_s": 2}})
        pieces.put("put", 10, "flotilla", {"put-1": {"per_s": 3}})
        self.assertEqual(pieces.rounds(), [{"etcd": {"put-1": {"per_s": 1}, "hot-1": {"per_s": 2}}},
                                           {"flotilla": {"put-1": {"per_s": 3}}}])

    def test_resume_keeps_what_is_finished(self):
        compare.Pieces(self.directory, self.settings, False).put("put", 1, "etcd", {})
        self.assertTrue(compare.Pieces(self.directory, self.settings, True).has("put", 1, "etcd"))
        self.assertFalse(compare.Pieces(self.directory, self.settings, False).has("put", 1, "etcd"))

    def test_resume_refuses_other_settings_but_takes_more_rounds(self):
        compare.Pieces(self.directory, self.settings, False).put("put", 1, "etcd", {})
        self.settings.rounds += 1
        compare.Pieces(self.directory, self.settings, True)
        self.settings.keys += 1
        with self.assertRaises(SystemExit), contextlib.redirect_stderr(io.StringIO()):
            compare.Pieces(self.directory, self.settings, True)


class Turns(unittest.TestCase):
    def turns(self, command, finished=()):
        arguments = compare.parse_arguments(["--quick", *command.split()])
        settings = compare.settings_of(arguments)
        groups = [*workloads.groups(settings).values(), *workloads.scale_groups(settings)]
        pieces = compare.Pieces(self.enterContext(tempfile.TemporaryDirectory()), settings, False)
        for piece in finished:
            pieces.put(*piece, {})
        run = compare.Run(settings, pieces, "", compare.chosen_systems(arguments),
                          compare.chosen_loads(arguments, groups), arguments.neighbours)
        return [" ".join([str(number), compare.label(kind), *(load.name + "+" * beside for load, beside in steps)])
                for group in groups for number, kind, steps in run.turns(group)]

    def test_systems_alternate_and_finished_loads_are_skipped(self):
        self.assertEqual(
            self.turns("--rows put-1 --systems flotilla --with postgresql --rounds 2 --neighbours",
                       [("put-1", 1, "flotilla")]),
            ["1 flotilla put-1+", "1 postgresql put-1 put-1+",
             "2 flotilla put-1 put-1+", "2 postgresql put-1 put-1+"])

    def test_slower_syncs_and_the_last_release_take_turns_with_the_others(self):
        self.assertEqual(self.turns("--rows put-1,put-1-slow --systems flotilla,postgresql --previous old"),
                         [f"1 {name} put-1" for name in ("flotilla", "postgresql", "flotilla+slow",
                                                         "postgresql+slow", "previous")])

    def test_the_last_release_gets_its_published_rows(self):
        turns = self.turns("--rows released --systems flotilla --previous old")
        self.assertEqual({load for turn in turns if " previous " in turn for load in turn.split()[2:]},
                         {"keyed-hot-64", "payment-64", "purchase-64", "put-1", "put-64", "ycsb-c"})

    def test_a_name_chooses_all_groups_that_share_it(self):
        self.assertEqual(self.turns("--workloads deep"), [f"1 flotilla deep-{n}" for n in workloads.RANGE_COUNTS])

    def test_short_or_few_rounds_and_half_a_headline_are_not_published(self):
        self.enterContext(unittest.mock.patch.object(cluster, "BIN", "/build/production/cmd/flotilla"))
        for words, reason in (("--rounds 3", "at least --seconds"), ("--seconds 10", "--rounds 3 or more"),
                              ("--rounds 3 --seconds 10 --rows headline --systems flotilla", "and etcd for")):
            with self.assertRaises(SystemExit), contextlib.redirect_stderr(io.StringIO()) as said:
                self.turns(f"--publish {words}")
            self.assertIn(reason, said.getvalue())

    def test_a_cluster_that_lost_its_leader_is_not_used_again(self):
        self.assertEqual(self.turns("--workloads failover --systems etcd --neighbours"),
                         ["1 etcd failover", "1 etcd failover+"])

    def test_a_disturbed_measurement_is_repeated_and_else_reported(self):
        for shares, kept, warnings in (([0.01, 0], 0.01, 0), ([0.2, 0.01, 0], 0.01, 0),
                                       ([0.3, 0.1, 0.2, 0], 0.1, 1)):
            figures = measure.least_disturbed(({"stolen_share": s} for s in shares).__next__, 3)
            self.assertEqual(figures["stolen_share"], kept)
            self.assertEqual(len(report.disturbances([{"etcd": {"put-1": figures}}])), warnings)

    def test_an_unknown_name_is_refused(self):
        for option in ("--rows", "--systems", "--workloads"):
            with self.assertRaisesRegex(SystemExit, "there is no .* x; there are"):
                self.turns(f"{option} x")


class BesideOtherLoad(unittest.TestCase):
    def rounds(self, beside):
        return [{"etcd": {"put-256": load_figures(10)}, "flotilla": {"put-256": load_figures(30)},
                 "etcd+neighbours": {"put-256": load_figures(10)}, "flotilla+neighbours": {"put-256": load_figures(beside)}}]

    def test_a_row_below_half_of_its_quiet_ratio_has_fallen(self):
        self.assertEqual(report.fallen_rows(self.rounds(15), SETTINGS), [])
        self.assertEqual(len(report.fallen_rows(self.rounds(14.9), SETTINGS)), 1)
        self.assertIn("**fallen**", report.beside_table(self.rounds(14.9), SETTINGS))

    def test_where_less_is_better_twice_the_ratio_is_the_bound(self):
        def rounds(p50_ms):
            one = {name: {"put-1": load_figures(1)} for name in ("postgresql", "flotilla", "postgresql+neighbours")}
            return [{**one, "flotilla+neighbours": {"put-1": {**load_figures(1), "p50_ms": p50_ms}}}]
        self.assertEqual(report.fallen_rows(rounds(2.0), SETTINGS), [])
        self.assertEqual(len(report.fallen_rows(rounds(2.1), SETTINGS)), 1)

    def test_nothing_is_said_when_it_was_not_measured(self):
        rounds = [{"etcd": {"put-256": load_figures(10)}, "flotilla": {"put-256": load_figures(30)}}]
        self.assertEqual(report.pairs(rounds, SETTINGS), [])
        self.assertNotIn("Beside other load", report.text(rounds, {}, SETTINGS))

    def test_the_load_gives_way_and_ends_with_its_context(self):
        with background.load(loops=1) as children:
            pid = children[0].pid
            nice = lambda: os.getpriority(os.PRIO_PROCESS, pid)  # noqa: E731
            cluster.wait_until("the loop is nice", lambda: nice() >= background.NICE, 10)
            self.assertEqual(os.getsid(pid), os.getsid(0))
        self.assertIsNotNone(children[0].returncode)


class WithTls(unittest.TestCase):
    def test_a_row_must_keep_four_fifths_of_its_plaintext_ratio(self):
        def rounds(per_s):
            rates = {"etcd": 10, "flotilla": 50, "etcd+tls": 5, "flotilla+tls": per_s}
            return [{name: {"put-256": load_figures(rate)} for name, rate in rates.items()}]
        self.assertEqual(report.fallen_with_tls(rounds(20), SETTINGS), [])
        self.assertEqual(len(report.fallen_with_tls(rounds(19.9), SETTINGS)), 1)
        self.assertIn("**fallen**", report.text(rounds(19.9), {}, SETTINGS))

    def test_beside_the_load_it_is_held_against_plaintext_beside_the_load(self):
        def rounds(per_s):
            rates = {"etcd": 10, "flotilla": 50, "etcd+tls": 5, "flotilla+tls": 25,
                     "etcd+neighbours": 10, "flotilla+neighbours": 30,
                     "etcd+tls+neighbours": 5, "flotilla+tls+neighbours": per_s}
            return [{name: {"put-256": load_figures(rate)} for name, rate in rates.items()}]
        self.assertEqual(report.fallen_with_tls(rounds(12.1), SETTINGS), [])
        self.assertNotIn("**fallen**", report.text(rounds(12.1), {}, SETTINGS))
        [fallen] = report.fallen_with_tls(rounds(11.9), SETTINGS)
        self.assertIn("beside the load", fallen)
        self.assertIn("**fallen**", report.text(rounds(11.9), {}, SETTINGS))


class Postgresql(unittest.TestCase):
    def test_every_load_that_it_takes_has_a_script(self):
        for group in workloads.groups(workloads.Settings()).values():
            for load in group.loads:
                if "postgresql" in load.systems:
                    self.assertEqual(load.in_flight, 1, load.name)
                    self.assertTrue(sql.work_of(load.workload, load.options).script)

    def test_ranks_follow_zipf(self):
        functions = {"random": random.Random(1).randint, "least": min, "int": round}
        expression = compile(sql.rank(1000, 0.99), "rank", "eval")
        drawn = [eval(expression, functions) for _ in range(50_000)]
        weights = [rank ** -0.99 for rank in range(1, 1001)]
        self.assertEqual((min(drawn), max(drawn)), (0, 999))
        for top in (1, 2, 10, 100):
            self.assertAlmostEqual(sum(rank < top for rank in drawn) / len(drawn),
                                   sum(weights[:top]) / sum(weights), delta=0.006)

    def test_a_backend_that_ends_while_it_is_accounted_spoils_that_look_only(self):
        real = postgresql.whole_cpu_s
        for moment in ("before the open", "before the read", "after the read"):
            with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as backend:
                def ending(pid, moment=moment, backend=backend):
                    cpu_s = real(pid)
                    if pid == backend.pid:
                        backend.communicate()
                        if moment != "after the read":
                            raise FileNotFoundError if moment == "before the open" else ProcessLookupError
                    return cpu_s
                with unittest.mock.patch.object(postgresql, "whole_cpu_s", ending):
                    self.assertIsNone(postgresql.family_account(os.getpid()), moment)
            self.assertIsNotNone(postgresql.family_account(os.getpid()))

    def test_figures_are_of_the_measured_time_in_every_log(self):
        with tempfile.TemporaryDirectory() as directory:
            for number, lines in enumerate(("0 1 900 0 1 1\n0 2 100 0 2 2\n", "1 1 500 0 3 3\n1 2 700 0 4 1\n")):
                with open(f"{directory}/log.{number}", "w", encoding="ascii") as file:
                    file.write(lines)
            figures = postgresql.figures_of(postgresql.take_log(f"{directory}/log"), (2, 0, 0, 0), (4, 0, 1, 0))
        self.assertEqual((figures["per_s"], figures["p99_ms"], figures["server_cpu_us"]), (1, 0.5, 500_000))


class Loads(unittest.TestCase):
    def test_both_get_the_same_options_but_for_what_is_their_own(self):
        settings = workloads.Settings()
        load = next(load for load in workloads.put_group(settings).loads if load.name == "put-256")
        etcd, flotilla = (load.arguments(name, settings) for name in ("etcd", "flotilla"))
        self.assertEqual([o for o in etcd if o not in flotilla], ["--no-spread"])
        self.assertEqual([o for o in flotilla if o not in etcd], ["--request-ids"])
        self.assertIn("--random-values", etcd)

    def test_large_values_are_fewer_at_a_time(self):
        in_flight = {load.name: load.clients * load.in_flight
                     for group in workloads.scale_groups(workloads.Settings()) for load in group.loads}
        self.assertEqual([in_flight[name] for name in ("values-256", "values-65536", "full-1024")],
                         [1024, 128, 32 * 1024])

    def test_memory_is_no_disk(self):
        self.assertFalse(systems.on_disk("/dev/shm/x"))
        self.assertFalse(systems.on_disk("/proc/../dev/shm"))


if __name__ == "__main__":
    # The filter of ./dev test, as it is given to Criterion's programs.
    patterns = [part for argument in sys.argv[1:] if argument.startswith("--filter=")
                for part in ("-k", argument.partition("=")[2])]
    unittest.main(argv=sys.argv[:1] + patterns)
