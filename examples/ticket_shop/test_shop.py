"""The shop's tests, against a real cluster: python3 -m unittest"""

import concurrent.futures
import contextlib
import io
import re
import time
import unittest
import urllib.parse
from collections.abc import Iterator
from typing import Any
from unittest import mock

import flotilla
from flotilla.testing import TemporaryCluster

from box_office import FREE, BoxOffice
from web import Shop


class ShopTest(unittest.TestCase):
    db: flotilla.Client

    @classmethod
    def setUpClass(cls) -> None:
        cls.db = cls.enterClassContext(TemporaryCluster()).client()

    def setUp(self) -> None:
        self.db.delete(FREE)
        self.office = BoxOffice(self.db)
        self.office.open(10)

    def visit(self, method: str, path: str, **form: object) -> str:
        """The page on which a browser ends up."""
        body, start_response = urllib.parse.urlencode(form).encode(), mock.Mock()
        (page,) = Shop(self.office)(
            {"REQUEST_METHOD": method, "PATH_INFO": path, "CONTENT_LENGTH": str(len(body)),
             "wsgi.input": io.BytesIO(body)}, start_response)
        location = dict(start_response.call_args.args[1]).get("Location")
        return self.visit("GET", location) if location else page.decode()

    def new_order(self) -> str:
        return str(re.findall('action="(.*?)"', self.visit("GET", "/"))[0])

    def reserve(self, seats: int) -> str:
        order = self.new_order()
        self.expect(self.visit("POST", order, buyer="Ada", seats=seats), "Reserved", 10 - seats)
        return order

    def expect(self, page: str, title: str, free: int) -> None:
        self.assertIn(f"<h1>{title}</h1>", page)
        self.assertEqual(self.office.free_seats(), free)

    @contextlib.contextmanager
    def losing_the_answer(self, name: str) -> Iterator[None]:
        call = getattr(self.db, name)

        def lose(*arguments: Any, **options: Any) -> None:
            call(*arguments, **options)
            raise flotilla.Unknown("the answer was lost")

        with mock.patch.object(self.db, name, lose), self.assertLogs():
            yield

    def test_buying_and_refunding_count_once(self) -> None:
        order = self.reserve(3)
        for action, title, free in ("pay", "Your ticket", 7), ("cancel", "Refunded", 10):
            for _ in range(2):
                self.expect(self.visit("POST", f"{order}/{action}"), title, free)
        self.expect(self.visit("POST", f"{order}/pay"), "Refunded", 10)

    def test_a_cancelled_reservation_cannot_be_paid(self) -> None:
        order = self.reserve(3)
        for action in "cancel", "cancel", "pay":
            self.expect(self.visit("POST", f"{order}/{action}"), "Not bought", 10)

    def test_unpaid_seats_go_back_on_sale(self) -> None:
        self.office.hold_s = 1
        order, deadline = self.new_order(), time.monotonic() + 30
        self.visit("POST", order, buyer="Ada", seats=3)
        while self.office.free_seats() != 10 and time.monotonic() < deadline:
            time.sleep(0.1)
        self.expect(self.visit("POST", f"{order}/pay"), "Not bought", 10)

    def test_a_crowd_gets_no_more_seats_than_there_are(self) -> None:
        with concurrent.futures.ThreadPoolExecutor(8) as crowd:
            seen = list(crowd.map(
                lambda _: self.visit("POST", self.new_order(), buyer="Ada", seats=3), range(8)))
        self.assertEqual(sum("<h1>Reserved" in page for page in seen), 3)
        self.assertEqual(sum("<h1>Sold out" in page for page in seen), 5)
        self.assertEqual(self.office.free_seats(), 1)

    def test_a_repeat_settles_each_lost_answer(self) -> None:
        order = self.new_order()
        for call, path, title, free in (("hold", order, "Reserved", 8),
                                        ("confirm", f"{order}/pay", "Your ticket", 8),
                                        ("write", f"{order}/cancel", "Refunded", 10)):
            with self.losing_the_answer(call):
                page = self.visit("POST", path, buyer="Ada", seats=2)
            self.expect(page, "We do not know yet", free)
            self.assertIn(f'action="{path}"', page)
            form = dict(re.findall('name="([a-z]+)" value="(.*?)"', page))
            self.expect(self.visit("POST", path, **form), title, free)

    def test_a_changed_form_keeps_the_first_order(self) -> None:
        order = self.new_order()
        with self.losing_the_answer("hold"):
            self.visit("POST", order, buyer="Ada", seats=2)
        self.expect(self.visit("POST", order, buyer="Bob", seats=5), "Already sent", 8)
        page = self.visit("POST", order, buyer="Ada", seats=2)
        self.expect(page, "Reserved", 8)
        self.assertIn("Name: Ada<br>Seats: 2", page)

    def test_a_restart_adds_no_seats(self) -> None:
        self.reserve(2)
        self.office.open(10)
        self.assertEqual(self.office.free_seats(), 8)

    def test_names_stay_text(self) -> None:
        order, name = self.new_order(), '"><b>{Zoë}'
        with self.losing_the_answer("hold"):
            asking = self.visit("POST", order, buyer=name, seats=1)
        for page in asking, self.visit("POST", order, buyer=name, seats=1):
            self.assertIn("&quot;&gt;&lt;b&gt;{Zoë}", page)

    def test_bad_requests_change_nothing(self) -> None:
        order = self.new_order()
        for buyer, seats in ("Ada", -1), ("Ada", 7), ("Ada", "²"), (" ", 1), ("A" * 5000, 1):
            self.expect(self.visit("POST", order, seats=seats, buyer=buyer),
                        "Please check the form", 10)
        for path in f"{order}/pay", "/orders/17", "/":
            self.expect(self.visit("POST", path, buyer="Ada", seats=1), "Not found", 10)
