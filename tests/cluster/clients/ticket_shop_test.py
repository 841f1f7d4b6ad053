#!/usr/bin/python3
"""examples/ticket_shop: its own tests, and a sale under gunicorn while nodes and workers die."""

# Takes about 20 s.
# Only in CI: it needs gunicorn.

import collections
import concurrent.futures
import json
import os
import pathlib
import random
import re
import signal
import subprocess
import sys
import threading
import unittest
import urllib.error
import urllib.parse
import urllib.request
from http.client import HTTPException

import cluster

SHOP, CLIENT = f"{cluster.ROOT}/examples/ticket_shop", f"{cluster.ROOT}/clients/python"
SEATS, BUYERS, WORKERS = 150, 6, 3
UNSETTLED = ("We do not know yet", "One moment", "no answer")
# What a buyer does after reserving, with the page that must follow.
PLANS = ([], [("pay", "Your ticket")], [("pay", "Your ticket")], [("cancel", "Not bought")],
         [("pay", "Your ticket"), ("cancel", "Refunded")])

Purchase = collections.namedtuple("Purchase", "id seats told")


class Public:
    """Buyers, who repeat a request until they get an answer, and note what they were told."""

    def __init__(self, port):
        self.url = f"http://127.0.0.1:{port}"
        self.browser = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        self.purchases, self.titles = [], []
        self.rush, self.closed = threading.Event(), threading.Event()

    def ask(self, path, form=None):
        body = None if form is None else urllib.parse.urlencode(form).encode()
        try:
            try:
                response = self.browser.open(self.url + path, body, timeout=30)
            except urllib.error.HTTPError as error:
                response = error
            with response:
                page = response.read().decode()
        except (OSError, HTTPException):
            page = "<h1>no answer</h1>"
        title = re.search("<h1>(.*?)</h1>", page)[1]
        self.titles.append(title)
        return title, page

    def insist(self, path, form=None):
        def answer():
            assert not self.closed.is_set(), "the test has ended"
            title, page = self.ask(path, form)
            return title not in UNSETTLED and (title, page)
        return cluster.wait_until(f"an answer for {path}", answer, 60, poll_s=0.2)

    def new_order(self):
        return re.search('action="(.*?)"', self.insist("/")[1])[1]

    def buy(self, order, seats, plan):
        told, _ = self.insist(order, {"buyer": "Ada", "seats": seats})
        assert told in ("Reserved", "Sold out"), told
        for action, expected in plan if told == "Reserved" else ():
            told, _ = self.insist(f"{order}/{action}", {})
            assert told == expected, (order, action, told)
        self.purchases.append(Purchase(order.removeprefix("/orders/"), seats, told))
        return told

    def buy_until_sold_out(self, seed):
        dice = random.Random(seed)
        while True:
            seats = dice.randint(1, 4)
            told = self.buy(self.new_order(), seats, dice.choice(PLANS))
            if told == "Sold out" and seats == 1 and self.rush.is_set():
                return
            self.rush.wait(0.2)

    def wait_served(self, buyers):
        goal = len(self.purchases) + BUYERS

        def served():
            for buyer in buyers:
                assert not buyer.done(), buyer.result()
            return len(self.purchases) >= goal
        cluster.wait_until("buyers are served", served, 60)


class TicketShop(unittest.TestCase):
    def test_its_own_tests(self):
        subprocess.run([sys.executable, "-B", "-m", "unittest"], cwd=SHOP, check=True, timeout=240,
                       env={**os.environ, "PYTHONPATH": CLIENT})

    def start_shop(self, c):
        """Returns the ids of its workers, and its port."""
        port = cluster.free_port()
        nodes = ",".join(f"127.0.0.1:{node.port}" for node in c.nodes)
        shop = cluster.Process("gunicorn", c.directory, [
            f"FLOTILLA_ROUTER={nodes}", f"PYTHONPATH={CLIENT}", sys.executable, "-B", "-m",
            "gunicorn", "--preload", "--workers", WORKERS, "--threads", 4, "--chdir", SHOP,
            "--bind", f"127.0.0.1:{port}", f"web:create(seats={SEATS}, timeout_s=2)"],
            program="env").launch()
        self.addCleanup(shop.stop, number=signal.SIGQUIT)
        self.addCleanup(lambda: print(shop.tail(40)))
        children = pathlib.Path(f"/proc/{shop.child.pid}/task/{shop.child.pid}/children")

        def workers():
            self.assertTrue(shop.running())
            found = children.read_text().split()
            return len(found) == WORKERS and [int(pid) for pid in found]
        return cluster.wait_until("gunicorn has its workers", workers), port

    def test_every_seat_is_accounted_for(self):
        c = self.enterContext(cluster.Cluster(split_keys="shop/order/,shop/ticket/", secure=False))
        workers, port = self.start_shop(c)
        public = Public(port)
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(BUYERS))
        self.addCleanup(public.closed.set)
        buyers = [pool.submit(public.buy_until_sold_out, seed) for seed in range(BUYERS)]
        public.wait_served(buyers)

        for node, worker in zip(c.nodes, workers):
            node.kill()
            os.kill(worker, signal.SIGKILL)
            public.wait_served(buyers)
            node.start()

        order = public.new_order()
        for node in c.nodes[:2]:
            node.kill()
        self.assertEqual(public.ask(order, {"buyer": "Ada", "seats": 2})[0], "We do not know yet")
        for node in c.nodes[:2]:
            node.start()
        public.buy(order, 2, PLANS[1])

        public.rush.set()
        for buyer in buyers:
            buyer.result(120)
        print(collections.Counter(public.titles))
        self.check_the_books(c, public.purchases)

    def check_the_books(self, c, purchases):
        """No hold has lapsed yet, so one that was taken twice would show as missing seats."""
        from flotilla import Client
        with Client(c.router_address, certs_dir="", timeout=60) as db:
            def rows(prefix):
                return {row.key.decode().removeprefix(prefix): row.text for row in db.scan(prefix)}

            orders = {name: json.loads(text) for name, text in rows("shop/order/").items()}
            self.assertEqual({name: order["seats"] for name, order in orders.items()},
                             {p.id: p.seats for p in purchases if p.told != "Sold out"})
            tickets = {"Your ticket": "paid", "Refunded": "refunded"}
            self.assertEqual(rows("shop/ticket/"),
                             {p.id: tickets[p.told] for p in purchases if p.told in tickets})
            self.assertEqual({name for name, order in orders.items()
                              if db.hold_status(order["hold"]).state == "open"},
                             {p.id for p in purchases if p.told == "Reserved"})
            free = db.get("shop/free").number
        taken = sum(p.seats for p in purchases if p.told in ("Reserved", "Your ticket"))
        self.assertEqual(free + taken, SEATS)
        self.assertGreaterEqual(free, 0)


if __name__ == "__main__":
    cluster.need_binary()
    sys.path.insert(0, CLIENT)
    unittest.main()
