#!/usr/bin/python3
"""The pure parts of ./dev bench scale-out: the sweep, ratios, verdicts and the manual's marks."""

import contextlib
import io
import pathlib
import sys
import tempfile
import unittest
import unittest.mock

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path += [str(ROOT / "bench/harness"), str(ROOT / "bench/experiments")]

import fleet  # noqa: E402
import floors  # noqa: E402
import isolation  # noqa: E402
import manual  # noqa: E402
import readme_table  # noqa: E402
import scale_out  # noqa: E402
import scale_out_isolation  # noqa: E402
import scale_out_nodes as nodes  # noqa: E402
import scale_out_overload as overload  # noqa: E402


class Overload(unittest.TestCase):
    def test_the_first_step_near_the_peak_is_multiplied(self):
        rates = {128: 500, 256: 950, 512: 1000, 1024: 900, 2048: 20, 7680: 10}
        found = overload.sweep(lambda calls, _: rates[calls], overload.STEPS, 2, 2)
        self.assertEqual((found.saturating, found.peak, found.overloaded), (256, 1000, 10))

    def test_a_cluster_that_serves_nothing_has_no_ratio(self):
        with self.assertRaises(fleet.Failed):
            overload.sweep(lambda *_: 0, overload.STEPS, 2, 2)

    def test_no_client_has_more_calls_than_a_library_allows(self):
        for calls in (32, 960, 15_360, 61_440):
            self.assertLessEqual(calls / overload.clients_for(calls), overload.CLIENT_CALLS_MAX)

    def test_a_collapse_in_the_second_half_counts(self):
        progress = "measuring\n" + "".join(f"{second:4} s {rate:8} puts/s   p50 1.00 ms\n"
                                           for second, rate in enumerate((900, 800, 4, 0), 1))
        self.assertEqual(fleet.Result(1704, fleet.rates_of(progress)).late_rate(), 2)


class Nodes(unittest.TestCase):
    def test_ratios_are_made_within_rounds(self):
        rounds = [{nodes.LARGEST: nodes.Point(ours, 0.2, 1), nodes.CONTROL: nodes.Point(its, 0, 1)}
                  for ours, its in ((50, 100), (200, 100), (150, 300))]
        figures = nodes.figures_of({"get": rounds})
        self.assertEqual([figure.value for figure in figures], [0.5, 0.2])
        self.assertEqual(floors.missed(figures), ["scaling_get", "messages_get"])

    def test_the_ranges_of_a_ring_are_led_evenly(self):
        leaders = fleet.even_leaders([sorted((i + step) % 6 for step in range(3))
                                      for i in range(24)])
        self.assertEqual([leaders.count(node) for node in range(6)], [4] * 6)


class Isolation(unittest.TestCase):
    def test_a_node_is_dedicated_only_if_it_leads_exactly_the_prefix(self):
        def dedicated(cuts, leaders):
            keys = ["", *cuts.split(), ""]
            return isolation.dedicated_node({
                "nodes": [{"id": 1, "name": "one"}, {"id": 2, "name": "two"}],
                "ranges": [{"start": start, "end": end, "leader_node": leader}
                           for start, end, leader in zip(keys, keys[1:], leaders)]}, "a/")
        self.assertEqual(dedicated("a/ a0", [1, 2, 1]), "two")
        self.assertEqual(dedicated("a/ a/m a0", [1, 2, 2, 1]), "two")
        for cuts, leaders in (("a/ a0", [1, 2, 2]), ("a/ a0", [1, 0, 1]), ("a/ b", [1, 2, 1]),
                              ("a a0", [1, 2, 1]), ("a/ a/m a0", [1, 2, 1, 1]), ("", [2])):
            self.assertIsNone(dedicated(cuts, leaders), (cuts, leaders))

    def test_the_table_has_the_medians_of_each_arm(self):
        def rounds(*rates):
            return [dict.fromkeys(scale_out_isolation.LOADS,
                                  scale_out_isolation.Point(rate, 1234, 2, 3, 0)) for rate in rates]
        turns = {False: rounds(100, 900, 200), True: rounds(300, 100, 800)}
        rows = scale_out_isolation.table_of(turns).splitlines()
        self.assertRegex(rows[2], r"Not isolated.*\| 200/s \| 1,200 ms")
        self.assertRegex(rows[3], r"Isolated.*\| 300/s")
        self.assertEqual(scale_out_isolation.figures_of(turns)[0].value, 3)


class Options(unittest.TestCase):
    def test_an_unknown_group_is_refused_with_the_choices(self):
        with self.assertRaises(SystemExit), contextlib.redirect_stderr(io.StringIO()) as said:
            scale_out.parse_options(["--groups", "aged,x"])
        self.assertIn("there is no 'x'; choose from nodes, overload", said.getvalue())


class ReadmeTable(unittest.TestCase):
    @staticmethod
    def worst(*lines):
        """Of the manual's page with one more table."""
        page = manual.with_section(manual.PAGE.read_text(), "more", "\n".join(lines))
        (row,) = (row for row in readme_table.table(page).splitlines() if "worst" in row)
        return row

    def test_the_readme_has_the_published_figures(self):
        self.assertEqual(manual.README.read_text(), manual.current_readme(),
                         "run python3 bench/harness/manual.py")

    def test_the_worst_row_is_found_in_any_table_by_its_published_ratio(self):
        self.assertEqual(
            self.worst("| Workload | Flotilla | PostgreSQL 19 | Ratio |", "|---|---:|---:|---:|",
                       "| Slow † | 10/s | 1,000/s | 0.02 |", "| Fast | 9/s | 3/s | 3.00 |"),
            "| [Our worst row. Slow](docs/performance.md#results-more) | 10/s "
            "| PostgreSQL 19: 1,000/s | 0.02× |")

    def test_a_long_time_is_bad_and_every_peer_counts(self):
        row = self.worst("| Workload | Flotilla | PostgreSQL 19 | etcd 4 |", "|---|---|---|---|",
                         "| Quick | 0.01 ms | 90 ms | – |", "| Late | 50 ms | 40 ms | 0.50 ms |")
        self.assertIn("| 50 ms | etcd 4: 0.50 ms | 0.01× |", row)

    def test_a_chosen_row_that_is_not_published_is_named(self):
        with self.assertRaisesRegex(ValueError, "One long scan"):
            readme_table.table(manual.PAGE.read_text().replace("| One long scan", "| Other"))

    def test_publishing_a_table_renews_the_readme(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in "PAGE", "README":
            (folder / name).write_text(getattr(manual, name).read_text())
            self.enterContext(unittest.mock.patch.object(manual, name, folder / name))
        manual.publish("more", "command", "| Workload | Flotilla | etcd 4 |\n|---|---|---|\n"
                       "| Slow | 1/s | 500/s |", manual.PAGE)
        self.assertIn("| 1/s | etcd 4: 500/s | 0.002× |", manual.README.read_text())


class Manual(unittest.TestCase):
    def test_only_the_named_section_changes(self):
        page = "<!-- a -->\n1\n<!-- end -->\n<!-- b -->\n2\n<!-- end -->\n"
        self.assertEqual(manual.with_section(page, "a", "3"), page.replace("1", "\n3\n"))
        with self.assertRaises(ValueError):
            manual.with_section(page.replace("<!-- end -->\n", "", 1), "a", "3")

    def test_a_missing_section_is_added_once(self):
        added = manual.with_section("# Page\n", "c", "3")
        self.assertTrue(added.startswith("# Page\n"))
        self.assertEqual(manual.with_section(added, "c", "4"), added.replace("3", "4"))

    def test_only_three_rounds_of_the_production_build_are_published(self):
        def parse(build, words):
            with unittest.mock.patch.object(manual.cluster, "BIN", f"/build/{build}/cmd/flotilla"):
                return scale_out.parse_options(["--publish", *words.split()])
        self.assertEqual(parse("production", "").rounds, 3)
        for build, words, reason in (("production", "--rounds 2", "needs --rounds 3"),
                                     ("debug", "", "needs the production build"),
                                     ("production", "--groups beats", "simulators are not")):
            with self.assertRaises(SystemExit), contextlib.redirect_stderr(io.StringIO()) as said:
                parse(build, words)
            self.assertIn(reason, said.getvalue())


if __name__ == "__main__":
    unittest.main()
