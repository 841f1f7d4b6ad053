#!/usr/bin/python3
"""The console in a real browser, on a cluster under light load.

With --screenshots DIRECTORY the load runs for longer, and a picture of each view is written there:
those of docs/console/README.md."""

# Takes about 140 s.
# Only in CI: it keeps a processor busy for long.
# Loads the machine: a browser takes a processor.

import argparse
import json
import pathlib
import re
import sys
import unittest
import urllib.parse

from browser import ENTER, ESCAPE, TAB, UP, Browser, need_browser
from cluster import Cluster, Process, wait_until
from http_port import LISTEN, get, port_of
from lease_scene import lease_scene
from lock_wait import conflict, lock_wait

HOT_KEY = "issuer/MUNI-77/"
MARKUP = "<img src=x onerror=alert(1)>"
# So that there are slow writes, sizes, and moves that take their time.
NODE_OPTIONS = ["--slow-ms", 1, "--write-buffer-bytes", 1 << 20, "--snapshot-bytes-per-s", 1024]
DESKTOP, PHONE = (1280, 800), (390, 844)
# Each view, with an element that it must draw, and what that must say.
VIEWS = {
    "overview": (".verdicts", r"(?s)is healthy.*INSECURE"),
    "nodes": ("tbody", r"(?s)(db\d.*id \d.*Up.* MB.*free.*){3}"),
    "node": (".halves", r"Operations per second"),
    "routers": ("tbody", r"(?s)127.0.0.1:\d+.*Up.* MB"),
    "contention": (".card", r"waiting request"),
    "leases": (".counts", r"(?s)Holds.*Locks.*Leases"),
    "ranges": ("tbody", r"issuer/\S+\s+db\d\s+db\d"),
    "heat-map": (".heat-keys .hottest", HOT_KEY),
    "operators": ("tbody", r"(?s)Lead on node db\d.*Finished"),
    "slow-writes": ("tbody", r"(?s)redacted:\d+B.* ms"),
    "events": ("tbody", r'(?s)ended on range 1 \["", "issuer/.*move the lead .*to node db\d.*was split off range'),
}


def show(view, query=""):
    browser.open(f"http://127.0.0.1:{port_of(c.placement)}/#/{view}{query}")
    selector, pattern = VIEWS[view]
    browser.wait_text(f"[data-view={view}] {selector}", pattern)


def search(text):
    browser.open("about:blank")
    browser.open(f"http://127.0.0.1:{port_of(c.placement)}/#/ranges?search={urllib.parse.quote(text)}")
    browser.wait_text("[data-view=ranges] h2", r"\d+ range")


def found():
    return [int(one) for one in browser.texts("td:first-child strong")]


def follow(selector, text):
    wait_until(f"{selector} has '{text}'", lambda: browser.run("""
        const link = [...document.querySelectorAll(arguments[0])].find((e) => e.innerText.trim() === arguments[1]);
        link?.click();
        return Boolean(link)""", selector, text), 60, poll_s=0.2)


def split(*key):
    """Returns the id of the range that begins at the key, once placement knows it."""
    made = int(c.admin("range", "split", *key)["range"])
    wait_until("placement knows of the split",
               lambda: [one["id"] for one in c.admin("ranges", *key)["ranges"]] == [made], 60)
    return made


def loaded_columns():
    return [one for one in json.loads(get(c.placement, "/api/v1/load").text)["columns"] if one["writes_per_s"] > 0]


def photograph(name):
    if screenshots:
        (screenshots / f"{name}.png").write_bytes(browser.screenshot())


def focused():
    return browser.run("const e = document.activeElement; return e.ariaLabel ?? e.innerText")


def tab_to(label):
    for _ in range(60):
        browser.press(TAB)
        if focused().startswith(label):
            return
    raise AssertionError(f"the keyboard does not reach '{label}'")


def click(label):
    browser.run("document.querySelector(`[aria-label='${arguments[0]}']`).click()", label)


class Console(unittest.TestCase):
    """In the order of their names: the last three take the cluster apart."""

    def setUp(self):
        browser.emulate(*DESKTOP, "light")

    def tearDown(self):
        self.assertEqual(browser.complaints(), [])

    def test_1_each_view_is_drawn_and_fits_a_phone(self):
        for view, (selector, _) in VIEWS.items():
            with self.subTest(view):
                browser.emulate(*DESKTOP, "light")
                show(view, "?node=1" if view == "node" else "")
                lines = browser.brightness(browser.box(selector))
                self.assertGreater(max(lines) - min(lines), 10, "nothing is to be seen of it")
                self.assertNotRegex(browser.texts("body")[0], r"undefined|NaN|null|\[object")
                self.assertEqual(browser.cut(".scroll"), [])
                photograph(view)
                browser.emulate(*PHONE, "light")
                self.assertLessEqual(browser.run("return document.documentElement.scrollWidth"), PHONE[0])
                if view == "heat-map":
                    photograph("phone")
                    browser.emulate(*DESKTOP, "dark")
                    photograph("heat-map-dark")

    def test_1_the_overview_says_what_the_cluster_survives(self):
        show("overview")
        browser.wait_text(".survival", r"(?s)any one node.*At risk.*host=127.0.0.1 stops")

    def test_1_sizes_say_whether_they_count_replicas(self):
        show("overview")
        browser.wait_text(".tile", r"Data\s.*\sall replicas")
        show("ranges")
        browser.wait_text(".keyspace-axis", "in all, counting one replica of each range")

    def test_2_the_brightest_band_is_beside_the_hot_issuer(self):
        columns = loaded_columns()[-60:]
        seconds = (columns[-1]["end_ms"] - columns[0]["begin_ms"]) // 1000
        browser.open("about:blank")
        show("heat-map", f"?to_ms={columns[-1]['end_ms']}&seconds={seconds}")
        plot, label = browser.box(".heat-plot canvas"), browser.box(".heat-keys .hottest")
        lines = browser.brightness({**plot, "x": plot["x"] + 10, "width": plot["width"] - 20})
        band = [plot["y"] + y for y, line in enumerate(lines) if line == max(lines)]
        self.assertAlmostEqual((band[0] + band[-1]) / 2, label["y"] + label["height"] / 2, delta=3)
        self.assertGreater(max(lines), 2 * sorted(lines)[len(lines) // 2])
        keys = browser.texts(".heat-keys code")
        self.assertEqual(keys, sorted(keys))
        self.assertIn(HOT_KEY, keys[2:-2])

    def test_2_a_line_is_where_the_hot_range_begins_and_its_leader_is_named(self):
        [hot] = c.admin("ranges", "--key", HOT_KEY)["ranges"]
        leader = f"db{hot['leader_node']}"
        show("heat-map")
        browser.wait_text("ol.hottest li:first-child", rf"(?s){HOT_KEY}.*range {hot['id']}, led by {leader}")
        self.assertIn(f"#{hot['id']} {leader}", browser.texts(".heat-ranges a"))
        label, lines = browser.run("""const box = (e) => e.getBoundingClientRect();
            return [box(document.querySelector('.heat-keys .hottest')).toJSON(),
                    [...document.querySelectorAll('.heat-lines div')].map((e) => box(e).y)]""")
        self.assertEqual(len(lines), len(c.admin("ranges")["ranges"]) - 1)
        self.assertEqual(len([y for y in lines if abs(y - label["y"]) < label["height"] / 2]), 1, (label, lines))

    def test_3_the_keyboard_finds_the_hot_key_and_zooms(self):
        show("overview")
        tab_to("Heat map")
        browser.press(ENTER)
        browser.wait_text(".heat-keys", "issuer/AGCY")
        tab_to("Heat map of writes")
        browser.press(UP)
        browser.wait_text(".readout", f"writes/s at .* on {HOT_KEY}, in range \\d+, led by node db")
        browser.press(ENTER)
        browser.wait_text(".heat-keys", rf"(?s)^(?!.*issuer/AGCY).*{HOT_KEY}")
        self.assertIn("Heat map of writes", focused(), "an update took the focus away")
        browser.press(ESCAPE)
        browser.wait_text(".heat-keys", "issuer/AGCY")

    def test_4_a_drag_zooms(self):
        show("heat-map")
        plot = browser.box(".heat-plot")
        x, y = plot["x"] + plot["width"] // 2, plot["y"]
        browser.drag((x, y + 2), (x, y + plot["height"] // 5))
        browser.wait_text(".heat-keys", rf"(?s)^(?!.*{HOT_KEY}).*issuer/AGCY")

    def test_5_a_key_is_searched_and_never_markup(self):
        c.admin("range", "split", "--key", MARKUP)
        show("ranges")
        tab_to("Search ranges")
        browser.press("onerror")
        browser.wait_text("h2", "2 ranges")  # one begins with the text, and one holds it as a key
        self.assertIn(MARKUP, browser.texts("td .key"))
        show("events")
        browser.wait_text("tbody", "onerror")
        self.assertEqual(browser.texts("main img"), [])

    def test_5_a_link_leads_to_its_range_or_to_what_became_of_it(self):
        [hot] = c.admin("ranges", "--key", HOT_KEY)["ranges"]
        for selector, text in ("ol.hottest a", f"range {hot['id']}"), (".heat-ranges a span", f"#{hot['id']}"):
            show("heat-map")
            follow(selector, text)
            browser.wait_text("[data-view=ranges] h2", r"\d+ range")
            self.assertEqual(found(), [hot["id"]])
        search(str(hot["id"]))
        browser.wait_text("tbody", rf"(?s)holds this key.*\n{hot['id']}\s+has this id")
        left = c.admin("ranges", "--key", "merged")["ranges"][0]["id"]
        right = split("--key", "merged")
        c.admin("range", "merge", "--key", "merged")
        show("events")
        browser.wait_text("tbody", rf"Range {right} .* was merged into range {left}")
        follow(".concerns a", f"range {right}")
        browser.wait_text(".empty", rf"Range {right} no longer exists\s+It was merged into range {left}")
        follow(".empty a", f"range {left}")
        wait_until("that range is shown", lambda: found() == [left], 60)
        search("range 999999")
        browser.wait_text(".empty", "There is no range 999999")

    def test_5_a_tuple_is_found_however_it_is_typed_or_else_refused(self):
        tenant = split("--tuple", "--key", '("tenant", 7)')
        split("--tuple", "--key", '("tenant", 8)')
        for typed in (' ("tenant", 7) ', "('tenant', 7)", """'("tenant", 7)'""", '["tenant",7]',
                      '("tenant", 7, null, b"x", 1.5)', r'("tenant", 7) + b"\xff"'):
            search(typed)
            self.assertEqual(found(), [tenant], typed)
        for typed in "(tenant, 7)", '("tenant", 7', '("tenant" 7)', "(“tenant”, 7)", '("tenant", 7) x', "()":
            search(typed)
            self.assertEqual(browser.texts(".empty strong"), ["Not a tuple"], typed)
        search(f" {HOT_KEY}x ")
        self.assertEqual(found(), [c.admin("ranges", "--key", HOT_KEY + "x")["ranges"][0]["id"]])
        self.assertEqual(browser.run("return import('./tuples.js').then((m) => arguments[0].map(m.typedKey))",
                                     ["(a", "#7", "range 7", " a ", r"\x02a\x00"]),
                         [r"\x28a", r"\x237", r"\x72ange 7", r"\x20a\x20", '("a")'])

    def test_5_a_tuple_is_decoded_in_events(self):
        split("--tuple", "--key", '("event", 7)')
        c.admin("range", "merge", "--tuple", "--key", '("event", 7)')
        show("events")
        browser.wait_text("tbody", r'(?s)\[\("event", 7\), .* was merged.*split off range \d+ at \("event", 7\)')

    def test_5_long_names_stay_apart_and_no_table_is_cut(self):
        for node in 1, 2, 3:
            c.admin("node", "rename", node, f"flotilla-production-europe-west-node-{node}.flotilla.svc.cluster")
            self.addCleanup(c.admin, "node", "rename", node, f"db{node}")
        for key in "tenants/" + "acme-corporation-" * 5 + "1", "tenants/" + "acme-corporation-" * 5 + "2":
            split("--key", key)
        moved = c.admin("ranges", "--key", key)["ranges"][0]
        c.admin("operators", "add", "lead", "--range", moved["id"], "--to", moved["leader_node"] % 3 + 1)
        leader = c.admin("ranges", "--key", HOT_KEY)["ranges"][0]["leader_node"]
        show("heat-map")
        for size in PHONE, DESKTOP:
            browser.emulate(*size, "light")
            browser.wait_text(".heat-ranges strong", f"node-{leader}")
            self.assertEqual(browser.cut(".heat-ranges a, ol.hottest small"), [])
        for view in VIEWS:
            browser.open(f"http://127.0.0.1:{port_of(c.placement)}/#/{view}{'?node=1' if view == 'node' else ''}")
            browser.wait_text(f"[data-view={view}]", r"\w")
            self.assertEqual(browser.cut(".scroll, .bars .whole"), [], view)
            browser.emulate(*PHONE, "light")
            self.assertLessEqual(browser.run("return document.documentElement.scrollWidth"), PHONE[0], view)
            browser.emulate(*DESKTOP, "light")
        search("")
        browser.wait_text("tr:first-child .replicas", r"(?s)(node-\d.*){3}")
        names = ["us-east-database-1", "us-west-database-1", "us-east-database-2", "us-west-database-2",
                 "storage-server-of-berlin", "storage-server-of-bern", "db"]
        shorts = browser.run("""return import('./names.js').then((m) => {
            m.learnNames({ node_names: arguments[0].map((name, id) => ({ id, name })) });
            return arguments[0].map((_, id) => m.nodeShort(id)); })""", names)
        self.assertEqual(shorts, ["node 0", "node 1", "node 2", "node 3", "…of-berlin", "…r-of-bern", "db"])

    def test_5_a_name_is_never_markup(self):
        node = c.admin("ranges", "--key", HOT_KEY)["ranges"][0]["leader_node"]
        c.admin("node", "rename", node, "<img/src>")
        self.addCleanup(c.admin, "node", "rename", node, f"db{node}")
        for view, selector in ("heat-map", ".heat-ranges"), ("heat-map", "ol.hottest"), ("ranges", ".replicas"):
            browser.open(f"http://127.0.0.1:{port_of(c.placement)}/#/{view}")
            browser.wait_text(selector, "<img/src>")
            self.assertEqual(browser.texts("main img"), [])

    def test_5_refused_holds_come_first_and_their_keys_are_never_markup(self):
        with lease_scene(c.router_address, "show/Zürich/"), lease_scene(c.router_address, MARKUP):
            for kind, pattern in (("locks", r"(?s)Zürich/door.*for \d.*onerror.*door.*for \d"), ("leases", r"left"),
                                  ("holds", r"(?s)^Give-back refused.*is missing.*\+2 to\s.*onerror.*min left")):
                show("leases", f"?kind={kind}")
                browser.wait_text("tbody", pattern)
                self.assertEqual(browser.texts("main img"), [])
                self.assertNotRegex(browser.texts("body")[0], r"undefined|NaN|null|false|\[object")
                photograph("locks" if kind == "locks" else "leases")
            browser.emulate(*PHONE, "dark")
            self.assertLessEqual(browser.run("return document.documentElement.scrollWidth"), PHONE[0])

    def test_5_utf8_is_text_and_control_characters_are_not(self):
        shown = r"Zürich/€\x1b\xc2\x9b\xe2\x80\xae"
        c.admin("range", "split", "--key", "Zürich/€\x1b\x9b\u202e")
        for view, query in ("events", ""), ("ranges", "?search=" + urllib.parse.quote(shown)):
            show(view, query)
            browser.wait_text("tbody", re.escape(shown))
        browser.wait_text("h2", "1 range")
        no_text = r"\xff\xc0\xaf\xed\xa0\x80\x5cxc3\xbc\xc3"
        self.assertEqual(browser.run("return import('./text.js').then((m) => m.readable(arguments[0]))", no_text), no_text)
        with lock_wait(c.router_address, "office/Zürich"):
            show("contention")
            browser.wait_text("tbody", r"(?s)office/Zürich.*Transaction.*db\d")
            photograph("contention")

    def test_6_a_paused_page_says_so_on_a_phone_too(self):
        browser.emulate(*PHONE, "light")
        show("overview")
        click("Pause updates")
        try:
            browser.wait_text("#notice", r"Paused since \d\d:\d\d:\d\d")
            self.assertRegex(browser.texts(".verdict h2")[0], r"^The cluster was healthy at \d\d:")
            self.assertNotRegex(browser.texts("body")[0], "is healthy|Healthy")
            browser.run("scrollTo(0, 600)")
            self.assertEqual(browser.box("#notice")["y"], 0, "it has scrolled out of sight")
        finally:
            click("Resume updates")
        browser.wait_text(".verdict h2", "The cluster is healthy")
        self.assertEqual(browser.texts("#notice"), [""])

    def test_6_conflicts_are_shown_beside_waits(self):
        show("contention")
        browser.wait_text("main", "No conflict was reported")
        for key in "office/Genève", "office/Genève", "office/" + MARKUP.replace(" ", "/"):
            conflict(c.router_address, key)
        with lock_wait(c.router_address, "office/Bern"):
            browser.wait_text("[aria-label='Keys with the most conflicts']",
                              r"(?s)office/Genève\s+2\s+67%\s+db\d.*office/<img\S+\s+1\s+33%")
            browser.wait_text("main", r"(?s)1 waiting request.*office/Bern.*3 conflicts")

    def test_6_a_prefix_is_called_isolated_only_while_it_has_a_node_to_itself(self):
        c.admin("isolate", "--prefix", HOT_KEY)  # while the scheduler is paused
        self.addCleanup(c.admin, "unisolate", "--prefix", HOT_KEY)
        show("heat-map")
        browser.wait_text("ol.hottest li:first-child", "No dedicated node now")
        self.assertNotIn("isolated", browser.texts("ol.hottest")[0])
        c.admin("settings", "set", "leaders-after", "1s")
        c.admin("schedulers", "resume", "rules")
        self.addCleanup(c.admin, "schedulers", "pause", "rules")
        browser.wait_text("ol.hottest li:first-child", r"led by db\d, isolated")

    def test_6_it_is_dark_when_the_system_or_the_reader_says_so(self):
        def is_dark():
            return max(browser.brightness({"x": DESKTOP[0] - 10, "y": 100, "width": 5, "height": 5})) < 60
        show("heat-map")
        self.assertFalse(is_dark())
        browser.emulate(*DESKTOP, "dark")
        self.assertTrue(is_dark())
        click("Switch between light and dark")
        self.assertFalse(is_dark())

    def test_6_operators_in_progress_have_their_reasons(self):
        c.nodes.append(c.make_node(4, NODE_OPTIONS).start())
        c.admin("schedulers", "resume", "drain")
        removal = Process("decommission", c.directory, [
            "admin", "node", "decommission", c.node_id(0), "--yes", "--placement", c.placement_address])
        self.addCleanup(removal.launch().kill)
        show("operators")
        browser.wait_text("[aria-label='Operators in progress']", r"(?s)is being removed.*Move from node db\d to 4.*Step 1")
        photograph("operators")
        show("overview")
        browser.wait_text(".verdicts", rf"Node db{c.node_id(0)} is marked for removal")

    def test_7_a_dead_node_is_named_with_the_way_out(self):
        show("overview")
        c.nodes[2].kill()
        browser.wait_text(".verdicts", rf"(?s)not healthy.*Node db{c.node_id(2)} is silent.*Start it.*under-replicated")
        browser.wait_text("#state", "Not healthy")  # once its ranges have new leaders
        browser.wait_text(".survival", r"The loss of node db\d")
        self.assertNotRegex(browser.texts("main")[0], r"[Nn]ode [1-3]\b|still receives")
        photograph("not-healthy")

    def test_7_no_majority_is_told_from_under_replicated_and_comes_first(self):
        show("ranges")
        browser.wait_text("tbody", r"(?s)^(?!.*No majority).*Under-replicated")
        self.assertEqual(set(browser.texts(".replicas .dead")), {f"db{c.node_id(2)}"})
        c.admin("node", "rename", c.node_id(2), "flotilla-production-europe-west-node")
        search("issuer/")
        browser.wait_text(".replicas .dead", "…")
        self.assertEqual(browser.cut(".scroll"), [])
        c.admin("node", "rename", c.node_id(2), f"db{c.node_id(2)}")
        search("")
        c.nodes[1].kill()
        browser.wait_text("tbody tr:first-child", "No majority")
        browser.run("location.hash = '#/overview'")
        browser.wait_text("main > :first-child", r"(?s)Unavailable data.*Zürich.*No majority")
        photograph("unavailable")

    def test_8_what_is_stale_says_so(self):
        browser.open(f"http://127.0.0.1:{port_of(c.placement)}/#/events")  # the oldest are on a later page by now
        browser.wait_text("[data-view=events] tbody", "ago")
        c.placement.kill()
        browser.wait_text("#notice", "Stale: this is as of .* does not answer")
        browser.wait_text("#state", "Health unknown")
        browser.open("about:blank")
        self.assertEqual([line for line in browser.complaints() if "net::ERR_" not in line], [])


def give_the_views_something():
    for node in 1, 2, 3:
        c.admin("node", "rename", node, f"db{node}")
    c.steady_load(300 if screenshots else 200)
    c.admin("range", "split", "--key", HOT_KEY)
    first = c.wait_led()["ranges"][0]
    c.admin("operators", "add", "lead", "--range", first["id"], "--to", first["leader_node"] % 3 + 1)
    seconds = 60 if screenshots else 4
    wait_until("the load has a history", lambda: len(loaded_columns()) >= seconds, 2 * seconds + 60, poll_s=0.5)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--screenshots", type=pathlib.Path, metavar="DIRECTORY")
    options, rest = parser.parse_known_args()
    screenshots = options.screenshots
    need_browser()
    with Cluster(secure=False, placement_options=LISTEN, node_options=NODE_OPTIONS) as c, \
            Browser(c.directory) as browser:
        give_the_views_something()
        assert unittest.main(argv=[sys.argv[0], *rest], exit=False).result.wasSuccessful()
