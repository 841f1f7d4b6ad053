#!/usr/bin/python3
"""Two incidents in a real browser, each in at most three clicks, and the pages of data.

With --screenshots DIRECTORY, it writes a picture of each page, wide and narrow.
docs/console/README.md shows a few of them."""

# Takes about 40 s.
# Only in CI: it needs Chromium.
# Loads the machine: a browser takes a processor.

import argparse
import concurrent.futures
import contextlib
import pathlib
import random
import re
import sys
import threading
import unittest
import urllib.parse
import uuid
from typing import Any

from browser import ENTER, Browser, need_browser
from cluster import Cluster, run, wait_until
from http_port import LISTEN, port_of
from ledger_scene import HUGE, MARKUP, flotilla, ledger_scene, tuples

DESKTOP, PHONE = (1280, 800), (390, 844)
DATA_OPTION = "--insecure-console-data"
ESCAPED = MARKUP.replace("\\", r"\x5c")


def show(path: str, **parameters: str) -> None:
    query = urllib.parse.urlencode(parameters)
    browser.open(f"http://127.0.0.1:{port_of(c.placement)}/#/{path}?{query}")


def see(view: str, pattern: str) -> None:
    browser.wait_text(f"[data-view={view}]", "(?s)" + pattern)


def escaped(key: bytes) -> str:
    return "".join(chr(b) if 32 <= b < 127 and b not in b'"\\' else f"\\x{b:02x}" for b in key)


def random_element(rng: random.Random, depth: int = 0) -> tuple[Any, str]:
    """An element of a tuple, and how the console writes it."""
    number = rng.choice((-1, 1)) * rng.getrandbits(rng.choice((0, 8, 53, 64, 65, 200)))
    data, name = rng.randbytes(rng.randrange(4)), uuid.UUID(int=rng.getrandbits(128))
    text = "".join(rng.choices('a,ü\0")', k=rng.randrange(4)))
    choices: list[tuple[Any, str]] = [
        (None, "null"), (True, "true"), (number, str(number)), (data, f'b"{escaped(data)}"'),
        (name, str(name)), (-2.5, "-2.5"), (tuples.Float32(3), "3.0f"),
        (text, '"' + text.replace("\0", r"\x00").replace('"', r"\x22") + '"')]
    return rng.choice(choices + [random_tuple(rng, depth + 1)] if depth < 2 else choices)


def random_tuple(rng: random.Random, depth: int = 0) -> tuple[tuple[Any, ...], str]:
    elements = [random_element(rng, depth) for _ in range(rng.randrange(4))]
    return tuple(one for one, _ in elements), f"({', '.join(text for _, text in elements)})"


class Incidents(unittest.TestCase):
    """In the order of their names: the last one restarts placement."""

    def setUp(self) -> None:
        self.clicks = 0
        browser.emulate(*DESKTOP, "light")

    def tearDown(self) -> None:
        """A view is asked again after a 503, and the last test expects a 403."""
        self.assertEqual([line for line in browser.complaints()
                          if not re.search("status of [45]03", line)], [])

    def click(self, selector: str, text: str = "") -> None:
        """On the first such element that has the text, if a mouse can reach it. One script finds
        and clicks it, so that no update comes between."""
        wait_until(f"there is {selector} with '{text}'", lambda: browser.run("""
            const e = [...document.querySelectorAll(arguments[0])]
              .find((e) => e.innerText.includes(arguments[1]));
            e?.scrollIntoView({ block: "center" });
            const box = e?.getClientRects()[0];
            const hit = box && document.elementFromPoint(box.x + box.width / 2,
                                                         box.y + box.height / 2);
            if (!hit || !e.contains(hit)) return false;
            e.focus();
            e.click();
            return true;
            """, selector, text), 60, 0.1)
        self.clicks += 1

    def look(self, name: str, *, may_scroll: bool = False) -> None:
        """The page is sound, and fits a phone. On a desktop its tables need no scrolling."""
        self.assertNotRegex(browser.texts("body")[0], r"undefined|NaN|null|false|\[object")
        self.assertEqual(browser.texts("main img"), [])
        for suffix, size, scheme in ("-phone", PHONE, "dark"), ("", DESKTOP, "light"):
            browser.emulate(*size, scheme)
            width, height = browser.run("scrollTo(0, 0); const e = document.documentElement;"
                                        "return [e.scrollWidth, e.scrollHeight]")
            self.assertLessEqual(width, size[0])
            if size == DESKTOP and not may_scroll:
                self.assertEqual(browser.cut(".scroll"), [])
            if screenshots:
                browser.emulate(size[0], min(height, 1100), scheme)
                (screenshots / f"{name}{suffix}.png").write_bytes(browser.screenshot())
        browser.emulate(*DESKTOP, "light")

    def test_1_from_an_accounts_id_to_the_transfer_behind_an_entry(self) -> None:
        show("overview")
        self.click("nav a", "Data")
        see("data", "shop.*tokens")
        self.look("data")
        self.click("input[name=id]")
        browser.press("ada" + ENTER)
        see("account", r"155\.00 EUR.*40\.00 EUR.*115\.00 EUR.*Ada Lovelace.*hotel-2.*deposit-1")
        self.assertRegex(browser.run("return document.querySelector('.line').getAttribute('d')"),
                         r"^M[\d.,]+(H[\d.]+V[\d.]+){6}$")
        self.look("account")
        self.click("[aria-label=Entries] a", "order-17")
        see("transfer", r"order-17.*Legs.*ada\s+-100\.00\s+EUR\s+20\.00.*fees\s+\+3\.00.*refund-17")
        self.assertLessEqual(self.clicks, 3)
        self.look("transfer")

        address = browser.run("return location.href")
        browser.open("about:blank")
        browser.open(address)
        self.click("[aria-label=Reversals] a", "refund-17")
        see("transfer", r"Reverses\s+order-17")
        self.click("[aria-label=Legs] a", "seller")
        see("account", r"seller.*92\.00 EUR")

    def find_the_command(self, key: str) -> list[str]:
        def command() -> Any:
            return next((one for one in browser.texts("main code") if "activity end" in one), None)
        show("overview")
        see("overview", "keeps others waiting.*nightly-close")
        self.look("blocked")
        self.click(".verdict a", "See the blocking transaction")
        see("contention", f"In the way.*nightly-close.*{key}.*flotilla admin activity end")
        self.assertLessEqual(self.clicks, 3)
        self.look("contention")
        return wait_until("the command is shown", command, 60, 0.1).split()[1:]

    def test_1_from_the_overview_to_the_blocking_client_and_the_command_that_ends_it(self) -> None:
        key = "account/fees"
        locked, found, over = threading.Event(), threading.Event(), threading.Event()

        def close_the_day(txn: flotilla.Transaction) -> None:
            txn.get(key, for_update=True)
            locked.set()
            over.wait()
            txn.put(key, "0")

        def pay(checkout: flotilla.Client) -> int:
            """Payments keep coming: after a stall some may pass before the lock is renewed."""
            total = 0
            while not found.is_set():
                checkout.write(flotilla.add(key, 30))
                total += 30
            return total

        with contextlib.ExitStack() as stack:
            job, checkout = (stack.enter_context(
                flotilla.Client(c.router_address, timeout=500, client_name=name))
                for name in ("nightly-close", "checkout"))
            pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(2))
            stack.callback(over.set)
            stack.callback(found.set)
            closing = pool.submit(job.transact, close_the_day)
            self.assertTrue(locked.wait(120))
            payments = pool.submit(pay, checkout)
            command = self.find_the_command(key)
            found.set()
            code, _, error = run([*command, "--placement", c.placement_address,
                                  "--timeout-ms", 60_000], 120)
            self.assertEqual(code, 0, error)
            paid = payments.result(120)
            over.set()
            self.assertRaises(flotilla.Ended, closing.result, 120)
        self.assertEqual(db.get(key).number, paid)
        see("contention", "No request is waiting")

    def test_2_text_stays_text_and_amounts_keep_every_digit(self) -> None:
        amount = re.escape(f"{HUGE // 10**18:,}.{HUGE % 10**18:018}")
        show("data")
        see("data", "tokens")
        self.click("input[name=id]")
        browser.press(MARKUP + ENTER)
        see("account", f"{re.escape(ESCAPED)}.*{amount} ETH")
        self.look("wide-account", may_scroll=True)  # an amount of 39 digits stays on one line
        self.click("[aria-label=Entries] a")
        see("transfer", rf"{re.escape(ESCAPED)}t.*\+{amount}")
        self.look("wide-transfer")
        show("keys", prefix="stock/")
        see("keys", "onerror.*stock/cups.*The beginning of 100,000 bytes.*stock/tea")
        self.look("keys")
        self.click("a", "stock/wide")
        see("key", rf"onerror.*\+{HUGE:,}")
        self.look("wide-counter", may_scroll=True)

    def test_2_what_is_missing_is_told_from_what_is_empty(self) -> None:
        for view, parameters, text in (
                ("key", {"key": "stock/cups"}, "This counter has no entries"),
                ("key", {"key": "stock/cup"}, "No such key or counter"),
                ("account", {"ledger": "shop", "id": "bob"}, "No such account"),
                ("changes", {"ledger": "shop", "id": "bob"}, "No such account"),
                ("changes", {"ledger": "shop", "id": "kiosk"}, "Opened.*unknown.*Data.*EUR"),
                ("transfer", {"ledger": "shop", "id": "order-18"}, "Insufficient funds: ada"),
                ("transfer", {"ledger": "shop", "id": "order-19"}, "No such transfer"),
                ("ledger", {"ledger": "shops"}, "No such ledger"),
                ("data", {"id": "bob"}, "No account or transfer has this id.*shop, tokens")):
            show(view, **parameters)
            see(view, text)

    def test_2_lists_are_paged(self) -> None:
        show("key", key="stock/tea")
        see("key", r"delivery 59.*delivery 10\s")
        self.look("statement")
        self.click(".pager a", "Older")
        see("key", r"^(?!.*delivery 10).*delivery 9\s.*delivery 0\s")
        show("ledger", ledger="shop")
        see("ledger", r"ada.*155\.00")
        self.look("ledger")
        self.click("a", "kiosk")
        see("account", "evenly spaced moments.*sale-")
        self.look("busy-account")

    def test_2_tuples_are_decoded_and_can_be_typed(self) -> None:
        show("data")
        see("data", "tokens")
        self.click("input[name=prefix]")
        browser.press('("order", 17)' + ENTER)
        see("keys", r'^(?!.*Bern).*\("order", 17, "Zürich"\)\s+paid')
        rng = random.Random(1)
        cases = [(tuples.pack((0, *one)), text) for one, text in
                 (random_tuple(rng) for _ in range(500)) if one]
        call = "return import('./tuples.js').then((m) => arguments[1].map(m[arguments[0]]))"
        self.assertEqual(browser.run(call, "tupleText", [escaped(key) for key, _ in cases]),
                         ["(0, " + text[1:] for _, text in cases])
        cut = [escaped(key[:rng.randrange(len(key))] + rng.randbytes(2)) for key, _ in cases]
        self.assertIn(None, browser.run(call, "tupleText", cut))
        labels = {b"\2i\0\x15\7": '("i", 7)', b"\2i\0\2MUN": '("i", "MUN"...)',
                  b"\2eu\0\xff": r'("eu") + b"\xff"', b"\2Z\xc3": r'("Z\xc3"...)',
                  b"\0\0\x14": r"\x00\x00\x14", b"\x15\1\x99": r"\x15\x01\x99", b"&": "&", b"": ""}
        self.assertEqual(browser.run(call, "keyLabel", [escaped(key) for key in labels]),
                         list(labels.values()))
        numbers = [sign * 2**bits for sign in (1, -1) for bits in (0, 8, 63, 64, 200)] + [0]
        self.assertEqual(browser.run(call, "tupleKey", [f'("ü", {n})' for n in numbers] + ["(a)"]),
                         [escaped(tuples.pack(("ü", n))) for n in numbers] + [None])
        self.assertEqual(browser.run(call, "tupleKey", ["(0, " + text[1:] for _, text in cases]),
                         [escaped(key) for key, _ in cases])
        shown = {key: label for key, label in labels.items() if label.startswith("(")}
        self.assertEqual(browser.run(call, "tupleKey", list(shown.values())),
                         [escaped(key) for key in shown])
        show("keys", prefix=" ('order', 17) ")
        see("keys", r'\("order", 17, "Zürich"\)\s+paid')
        show("keys", prefix="(order, 17)")
        see("keys", "Not a tuple")

    def test_3_reports_and_card_payments(self) -> None:
        cards = db.ledger("cards")
        cards.open("bank", "EUR", floor=None)
        for account in "cash/ada", "hotel":
            cards.open(account, "EUR")
        funded = cards.transfer("top-up", {"bank": -20000, "cash/ada": 20000})
        cards.authorize("stay", {"cash/ada": -10000, "hotel": 10000})
        cards.adjust("night", of="stay", legs={"cash/ada": -5000, "hotel": 5000})
        cards.post("room", of="stay", legs={"cash/ada": -12000, "hotel": 12000}, keep_open=True)
        cards.transfer("toll", {"cash/ada": -9000, "bank": 9000}, forced=True, data="Bridge")
        show("ledger", ledger="cards", at=str(funded.version))
        see("ledger", r"Exact.*cash/ada\s+Open\s+EUR\s+200\.00")
        self.click(".reports a", "Trial balance")
        self.click("input[name=prefixes]")
        browser.press("cash/ hotel" + ENTER)
        see("trial-balance", r"Exact.*cash/\*\s+1\s+0\.00\s+200\.00.*Other.*Total\s+3\s+200\.00")
        self.look("trial-balance")
        self.click(".reports a", "Transfers")
        see("transfers", r"toll.*Forced.*-90\.00 EUR.*Bridge.*room\s+Partial posting.*top-up")
        self.look("transfers")
        self.click("td a", "cash/ada")
        see("account", r"stay\s+-30\.00.*toll\s+Bridge\s+bank\s+Forced")
        self.look("card-account")
        self.click("td a", "stay")
        see("transfer", r"Adjusted by\s+night\s+Posted by\s+room.*-100\.00\s+-30\.00")
        self.look("authorization")
        for at, text in ("2024-02-30", "Not a time"), ("2024-02-29", "2024-02-29 00:00:00"):
            show("trial-balance", ledger="cards", at=at)
            see("trial-balance", text)

    def test_3_a_page_of_data_is_read_again_only_on_request(self) -> None:
        def requests(view: str) -> Any:
            return browser.run("return performance.getEntriesByType('resource').filter("
                               "(e) => e.name.includes(arguments[0])).length", f"/{view}?")
        browser.open("about:blank")
        show("keys", prefix="stock/c")
        see("keys", r"stock/cups\s+0")
        db.put("stock/cups", "7")
        polls = requests("overview")
        wait_until("the health is polled", lambda: requests("overview") > polls + 1, 60, 0.2)
        see("keys", r"stock/cups\s+0")
        self.click("[aria-label='Read again']")
        see("keys", r"stock/cups\s+7")

    def test_4_a_viewer_who_may_not_read_is_told_so(self) -> None:
        browser.open("about:blank")
        c.placement.kill()
        c.placement.arguments.remove(DATA_OPTION)
        c.placement.start()
        for view in "account", "keys":
            show(view, ledger="shop", id="ada")
            browser.wait_text("#notice", f"You may not see this.*{DATA_OPTION}")
            self.assertEqual(browser.texts("main"), [""])
        show("data")
        see("data", f"You may not list the ledgers.*{DATA_OPTION}")
        self.look("denied")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--screenshots", type=pathlib.Path, metavar="DIRECTORY")
    options, rest = parser.parse_known_args()
    screenshots = options.screenshots
    need_browser()
    with Cluster(nodes=1, ranges=1, secure=False, placement_options=[*LISTEN, DATA_OPTION]) as c, \
            flotilla.Client(c.router_address, timeout=120) as db, Browser(c.directory) as browser:
        ledger_scene(db)
        assert unittest.main(argv=[sys.argv[0], *rest], exit=False).result.wasSuccessful()
