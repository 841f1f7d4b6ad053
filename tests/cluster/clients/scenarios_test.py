#!/usr/bin/python3
"""One table of scenarios for the C, Python, Node and Go clients; see tests/clients/README.md."""

# Takes about 90 s.

import concurrent.futures
import contextlib
import itertools
import pathlib
import subprocess
import sys
import threading
import unittest

import cluster
from cluster import Cluster, wait_until
from drivers import DRIVERS, Driver, each
from dropper import Dropper

# Each adds 1 to the key, exactly once.
ADDITIONS = ["reserve {key} 999999 -", "reserve {key} 999999 {fresh}", "count {key} -",
             "count {key} {fresh}", "book {key} z/{fresh} -", "book {key} z/{fresh} {fresh}",
             "increment {key}", "hold {key} 600000"]
PAUSE_S = 0.2  # between two rounds of them
numbers = itertools.count()


def fresh():
    return f"k{next(numbers)}."


def address(process):
    return f"127.0.0.1:{process.port}"


class Scenarios(unittest.TestCase):
    def drivers(self, addresses, languages=DRIVERS, **options):
        return [self.enterContext(Driver(language, addresses, **options)) for language in languages]

    def keep_books_through(self, fault, addresses, **options):
        """All clients add to one key in every way, and watch it, before, during and after."""
        key, done, made = fresh(), [], threading.Event()
        writers, watchers = (self.drivers(addresses, **options) for _ in range(2))
        after = writers[0].expect(f"put {key} 0")
        for watcher in watchers:
            watcher.send(f"watch {key} {after}")

        def add(driver):
            for addition in ADDITIONS:
                driver.expect(addition.format(key=key, fresh=fresh()))
                done.append(addition)

        def add_until_the_fault_is_made(driver):
            add(driver)
            while not made.wait(PAUSE_S):
                add(driver)

        with concurrent.futures.ThreadPoolExecutor(1) as pool, contextlib.ExitStack() as repair:
            each(add, writers)
            before = len(done)
            load = pool.submit(each, add_until_the_fault_is_made, writers)
            try:
                wait_until("calls are under way",
                           lambda: load.done() or len(done) > before + len(ADDITIONS), 60)
                fault(repair)
            finally:
                made.set()
                load.result()
            each(add, writers)
            total = len(done)
            writers[0].expect(f"get {key}", f"ok {total}")
            writers[0].expect(f"put {key} end")
            for watcher in watchers:
                self.assertEqual(list(iter(watcher.read, "ok")),
                                 [f"{key} {value}" for value in (*range(1, total + 1), "end")])


class Replicated(Scenarios):
    def test_a_killed_node(self):
        c = self.enterContext(Cluster(split_keys="m", secure=False))
        leader = c.nodes[c.leader_of("k")[1]]
        nodes = sorted(c.nodes, key=lambda node: node is not leader)
        self.keep_books_through(lambda _: leader.kill(), ",".join(map(address, nodes)))


class Plain(Scenarios):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(Cluster(nodes=1, split_keys="m", secure=False))
        cls.router = cls.c.router_address

    def dropper(self):
        return self.enterContext(contextlib.closing(Dropper(self.c.router.port)))

    def test_text_and_versions_are_the_same_for_all(self):
        for writer, reader in itertools.permutations(self.drivers(self.router), 2):
            version = writer.expect("put Zürich/abcd 東京")
            self.assertGreater(int(version), 2**53)
            reader.expect("get Zürich/abcd", f"ok 東京 {version}")

    def test_a_request_id_counts_once_whichever_client_repeats_it(self):
        key, seat, write, booking = fresh(), fresh(), fresh(), fresh()
        for driver in self.drivers(self.router):
            driver.expect(f"reserve {key} 1 {write}", "ok 1")
            driver.expect(f"reserve {key} 1 -", "refused bound")
            driver.expect(f"reserve {key} 9 {write}", "refused request_id_reused")
            driver.expect(f"book {key} {seat} {booking}")
            driver.expect(f"book {key} {seat} {fresh()}", "gave-up")
            driver.expect(f"get {key}", "ok 2")

    def test_max_and_min_keep_a_number_between_two_others(self):
        for driver in self.drivers(self.router):
            key = fresh()
            for low, high, kept in ((-7, 9, -7), (0, 9, 0), (-1, 9, 0), (2**63 - 1, 2**62, 2**62),
                                    (0, -2**63, -2**63)):
                driver.expect(f"clamp {key} {low} {high}", f"ok {kept}")
                driver.expect(f"clamp_in_txn z/{key} {low} {high}")
                driver.expect(f"get z/{key}", f"ok {kept}")
            driver.expect(f"put {key} text")
            driver.expect(f"clamp {key} 1 2", "refused not_a_number")
            driver.expect(f"clamp_in_txn {key} 1 2", "refused not_a_number")

    def test_a_key_pays_once_and_never_another_amount_whichever_client_repeats_it(self):
        drivers, ways = self.drivers(self.router), ("pay", "pay_in_txn")
        for first, way in itertools.product(drivers, ways):
            payer, payee, key = fresh(), f"z/{fresh()}", fresh()
            first.expect(f"put {payer} 1000")
            first.expect(f"look_up {key}", "ok none")
            self.assertEqual(first.ask(f"{way} {payer} {payee} 50 {key}"), "ok")
            for driver in drivers:
                driver.expect(f"pay {payer} {payee} 50 {key}", "ok replayed")
                driver.expect(f"pay_in_txn {payer} {payee} 50 {key}")
                for again in ways:
                    driver.expect(f"{again} {payer} {payee} 500 {key}", "refused mismatch")
                driver.expect(f"look_up {key}", "ok done")
            first.expect(f"get {payer}", "ok 950")
            first.expect(f"get {payee}", "ok 50")

    def test_a_refused_payment_creates_no_account(self):
        for driver, way in itertools.product(self.drivers(self.router), ("pay", "pay_in_txn")):
            payer, payee, key = fresh(), f"z/{fresh()}", fresh()
            driver.expect(f"{way} {payer} {payee} 0 {key}", "refused missing")
            driver.expect(f"look_up {key}", "ok refused")
            driver.expect(f"put {payer} {10**30}")
            driver.expect(f"{way} {payer} {payee} {10**30 + 1} {fresh()}", "refused bound")
            self.assertEqual(driver.ask(f"get {payee}"), "ok")

    def test_a_statement_has_wide_sums_and_shows_a_gap(self):
        drivers, wide = self.drivers(self.router), 10**30 + 1
        for writer in drivers:
            payer, payee, notes = fresh(), f"z/{fresh()}", [fresh() for _ in range(4)]
            writer.expect(f"put {payer} {9 * wide}")
            for way, note in zip(("pay", "pay_in_txn", "pay"), notes):
                writer.expect(f"{way} {payer} {payee} {wide} {note}")
            version = writer.expect(f"get {payee}", f"ok {3 * wide}")
            for reader in drivers:
                reader.expect(f"balance {payee} {version}", f"ok {3 * wide}")
            writer.expect(f"put {payee} 7")
            writer.expect(f"pay {payer} {payee} 1 {notes[3]}")
            due = [*(f"{wide} {(i + 1) * wide} {notes[i]}" for i in range(3)),
                   f"1 8 {notes[3]} gap", "ok 8"]
            for reader in drivers:
                reader.send(f"statement {payee}")
                self.assertEqual([reader.read() for _ in due], due, reader.language)
                reader.expect(f"balance {payee} {version}", "not-done")  # it lies in the gap
                reader.expect(f"balance {payer} 0", f"ok {6 * wide - 1}")

    def test_a_payment_whose_answer_is_lost_is_made_once(self):
        def scenario(language, dropper):
            with Driver(language, dropper.address) as driver:
                for way in "pay", "pay_in_txn":
                    for step in itertools.count(1):
                        payer = fresh()
                        driver.expect(f"put {payer} 3")
                        dropper.drop("answer", step)
                        driver.expect(f"{way} {payer} z/{payer} 1 {fresh()}")
                        dropped = dropper.heal()
                        driver.expect(f"get {payer}", "ok 2")
                        if not dropped:
                            break
                    self.assertGreater(step, 1)
        each(scenario, DRIVERS, [self.dropper() for _ in DRIVERS])

    def test_a_scoped_commit_that_c_sends_again_is_not_called_replayed(self):
        dropper = self.dropper()
        with Driver("c", dropper.address) as driver:
            for kind in "answer", "request":
                payer = fresh()
                payment = f"pay_in_scope {payer} z/{payer} 1 {fresh()}"
                driver.expect(f"put {payer} 3")
                dropper.drop(kind, 1)
                self.assertEqual(driver.ask(payment), "ok")
                self.assertTrue(dropper.heal())
                driver.expect(payment, "ok replayed")
                driver.expect(f"get {payer}", "ok 2")

    def test_tuple_keys_are_the_same_for_all(self):
        for driver in self.drivers(self.router):
            for number, packed in ((0, "14"), (7, "1507"), (-1, "13fe"), (-5551212, "11ab4b93"),
                                   (2**63 - 1, "1c7fffffffffffffff"),
                                   (-2**63, "0c7fffffffffffffff")):
                driver.expect(f"tuple FÔO {number}", f"ok 0246c3944f00{packed}")

    def test_a_message_is_dropped_at_each_step(self):
        def scenario(language, dropper):
            with Driver(language, dropper.address) as driver:
                for addition, kind in itertools.product(ADDITIONS, ("answer", "request")):
                    for step in itertools.count(1):
                        key = fresh()
                        dropper.drop(kind, step)
                        hold = driver.expect(addition.format(key=key, fresh=fresh()))
                        if addition.startswith("hold"):
                            driver.expect(f"confirm {hold}")
                        dropped = dropper.heal()
                        driver.expect(f"get {key}", "ok 1")
                        if not dropped:
                            break
                    self.assertGreater(step, 1)
        each(scenario, DRIVERS, [self.dropper() for _ in DRIVERS])

    def test_a_watch_that_is_cut_after_each_event_repeats_none(self):
        """Its second range is idle, so its progress trails the events."""
        keys = [f"watched/{language}/" for language in DRIVERS]
        for key in keys:
            self.c.admin("range", "split", "--key", f"{key}idle")

        def scenario(language, dropper, key):
            with (Driver(language, dropper.address) as watcher,
                  Driver(language, self.router) as writer):
                after = writer.expect(f"put {key} 0")
                watcher.send(f"watch {key} {after}")
                for value in (*range(1, 10), "end"):
                    dropper.drop("answer", 1)
                    writer.expect(f"put {key} {value}")
                    self.assertEqual(watcher.read(), f"{key} {value}", language)
                self.assertEqual(watcher.read(), "ok")
        each(scenario, DRIVERS, [self.dropper() for _ in DRIVERS], keys)

    def test_a_client_that_stays_cut_off_says_no_more_than_it_knows(self):
        def scenario(language, dropper):
            with (Driver(language, dropper.address, 1500) as driver,
                  Driver(language, self.router) as direct):
                for addition in (line for line in ADDITIONS if line.endswith(" {fresh}")):
                    outcome, step = "ok", 0
                    while outcome != "unknown":
                        # A new connection's greeting is an answer too, so the count can overshoot.
                        step = 1 if outcome == "ok" else step + 1
                        key = fresh()
                        line = addition.format(key=key, fresh=fresh())
                        wait_until("it is connected", lambda: driver.ask("get none") == "ok")
                        dropper.drop("answer", step, for_good=True)
                        outcome = driver.ask(line).split()[0]
                        dropper.heal()
                        if outcome == "ok" and step > 1:
                            direct.expect(f"get {key}", "ok 1")
                            continue
                        self.assertIn(outcome, ("not-done", "unknown"), f"{language}: {line}")
                        if outcome == "not-done":
                            self.assertEqual(direct.ask(f"get {key}"), "ok")
                        direct.expect(line)
                        direct.expect(f"get {key}", "ok 1")
        each(scenario, DRIVERS, [self.dropper() for _ in DRIVERS])

    def test_a_write_to_a_closed_port_is_not_done(self):
        each(lambda driver: driver.expect("put a 1", "not-done"),
             self.drivers(f"127.0.0.1:{cluster.free_port()}", timeout_ms=500))

    def test_a_frozen_router(self):
        def freeze(repair):
            self.c.router.pause()
            repair.callback(self.c.router.resume)
        self.keep_books_through(freeze, f"{self.router},{address(self.c.nodes[0])}")

    def test_a_split_and_a_fail_over_in_a_scan(self):
        keys = [f"scan/{number:04}" for number in range(2500)]
        subprocess.run([cluster.BIN, "import", "--router", self.router], check=True, text=True,
                       input="".join(f'{{"key":"{key}","value":"old"}}\n' for key in keys),
                       env=cluster.environment())
        drivers = self.drivers(f"{self.router},{address(self.c.nodes[0])}")
        firsts = [driver.ask("scan scan/") for driver in drivers]
        self.c.admin("range", "split", "--key", keys[1500])
        self.assertEqual(cluster.run(["put", keys[2000], "new", "--router", self.router])[0], 0)
        self.c.router.kill()
        self.addCleanup(self.c.router.start)
        for driver, first in zip(drivers, firsts):
            driver.send("go on")
            self.assertEqual([first, *iter(driver.read, "ok")], [f"{key} old" for key in keys])

    def test_leases_expire_and_holds_lapse(self):
        def scenario(driver):
            key, seats = fresh(), fresh()
            lease = driver.expect("lease 3000")
            driver.expect(f"put {key} 1 {lease}")
            kept = driver.expect(f"hold {seats} 3000")
            driver.expect(f"confirm {kept}")
            driver.expect("release " + driver.expect(f"hold {seats} 3000"))
            lapsed = driver.expect(f"hold {seats} 3000")
            wait_until("both have ended", lambda: driver.ask(f"get {key}") == "ok"
                       and driver.ask(f"get {seats}").startswith("ok 1 "), poll_s=0.2)
            driver.expect(f"confirm {lapsed}", "refused ended")
            driver.expect(f"put {key} 1 {lease}", "refused ended")
        each(scenario, self.drivers(self.router))

    def test_locks_exclude_and_fence_each_other(self):
        for first, second in itertools.permutations(self.drivers(self.router), 2):
            lock, key = fresh(), fresh()
            token = int(first.ask(f"lock {lock} 0 {key}"))
            second.expect(f"lock {lock} 50 {key}", "not-done")
            second.send(f"lock {lock} 30000 {key}")
            first.expect("go on")
            self.assertGreater(int(second.read()), token)
            first.expect(f"put {lock} stolen")
            second.expect("go on", "refused guard")
            first.expect(f"get {key}", "ok 1")


class WithLogin(Scenarios):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(Cluster(nodes=1, split_keys="m", secure=True))
        cls.c.admin("role", "add", "clerks")
        for prefix in "k", "z":
            cls.c.admin("role", "grant", "clerks", "read,write", prefix)
        cls.only_ca = pathlib.Path(cls.c.path("only-ca"))
        cls.only_ca.mkdir(0o700)
        (cls.only_ca / "ca.crt").write_bytes(pathlib.Path(cls.c.path("ca/ca.crt")).read_bytes())

    def drivers(self, addresses, languages=DRIVERS, **options):
        """They log in one by one: passwords are checked one at a time, and C waits only 10 s."""
        drivers = []
        for language in languages:
            drivers.append(self.enterContext(Driver(language, addresses, **options)))
            drivers[-1].expect("get k")
        return drivers

    def set_password(self, user, password):
        """It revokes the user's tokens, even if the password stays the same."""
        file = pathlib.Path(self.c.path("password"))
        file.touch(0o600)
        file.write_text(password)
        self.c.admin("user", "password", user, "--new-password-file", file)
        wait_until("the router knows the password", lambda: cluster.run(
            ["put", "k", "1", "--router", self.c.router_address, "--certs-dir", self.only_ca,
             "--user", user, "--password-file", file])[0] == 0)

    def login_of(self, user):
        self.c.admin("user", "add", user)
        self.c.admin("user", "grant", user, "clerks")
        self.set_password(user, "correct horse")
        return self.only_ca, user, "correct horse"

    def test_a_revoked_token_is_replaced(self):
        """In turn, since a busy machine cannot check eight passwords within a login's time."""
        login = self.login_of("ada")
        for language in DRIVERS:
            self.keep_books_through(lambda _: self.set_password("ada", "correct horse"),
                                    self.c.router_address, languages=[language], login=login)
            self.doCleanups()

    def test_a_user_who_is_locked_out_is_denied(self):
        drivers = self.drivers(self.c.router_address, login=self.login_of("bob"))
        for driver in drivers:
            driver.expect("put k 1")
            driver.expect("put elsewhere 1", "denied")
        self.set_password("bob", "another password")
        each(lambda driver: wait_until(f"{driver.language} is denied", lambda: driver.ask(
            "get k").startswith("denied ")), drivers)
        each(lambda driver: driver.expect("put k 2", "denied"), drivers)


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
