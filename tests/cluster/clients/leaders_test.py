#!/usr/bin/python3
"""The client libraries send to the leader, and get by without."""

# Takes about 25 s.
# Only in CI: it needs ten seconds of processor time or more.

import contextlib
import itertools
import pathlib
import socket
import subprocess
import sys
import unittest

import cluster
from cluster import FAR_DEADLINE_MS, Cluster, free_port, wait_until
from drivers import Driver, each
from dropper import Dropper
from leading import STEADY, lead
from metrics import Growth
from proxy import EVERYBODY, Proxy

ROUTING = "c", "python", "node"  # the Go client leaves its plain writes to the servers
# The node with this index leads the keys that begin with this letter.
HOME, UNADVERTISED, ADVERTISED = 0, 1, 2
LETTERS = "ahq"
CALLS = 10
ROOT = pathlib.Path(cluster.ROOT)
CROWDS = ([sys.executable, "-B", ROOT / "tests/clients/python/crowd.py"],
          ["node", ROOT / "tests/clients/node/crowd.mjs"])
numbers = itertools.count()


def fresh(index):
    return f"{LETTERS[index]}{next(numbers)}"


def address(process):
    return f"127.0.0.1:{process.port}"


def start(test, c):
    test.enterClassContext(c)
    for index, letter in enumerate(LETTERS):
        lead(c, letter, index)


def go_through(driver, dropper, index):
    """Until so many reads and writes in a row pass it. Some drivers have little patience."""
    def passes():
        before = dropper.passed["request"]
        for _ in range(CALLS // 2):
            if (driver.ask(f"reserve {fresh(index)} 1 -"),
                    driver.ask(f"get {fresh(index)}")) != ("ok 1", "ok"):
                return False
        return dropper.passed["request"] - before >= CALLS
    wait_until(f"{driver.language} sends to the leader", passes)


def read_through(driver, dropper, index):
    """Until so many reads in a row pass it."""
    def passes():
        before = dropper.passed["request"]
        for _ in range(CALLS):
            driver.expect(f"get {fresh(index)}")
        return dropper.passed["request"] - before >= CALLS
    wait_until(f"{driver.language} reads at the leader", passes)


class Plain(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = c = Cluster(split_keys="h,q", node_options=STEADY, secure=False)
        cls.front = cls.enterClassContext(contextlib.closing(Dropper(c.nodes[ADVERTISED].port)))
        c.nodes[ADVERTISED].arguments += ["--advertise-client", cls.front.address]
        start(cls, c)
        cls.home = address(c.nodes[HOME])

    def dropper(self, index):
        return self.enterContext(contextlib.closing(Dropper(self.c.nodes[index].port)))

    def with_given_leader(self, scenario):
        """Each client knows the unadvertised node by an address that no server knows."""
        def run(language, dropper):
            spelling = dropper.address.replace("127.0.0.1", "localhost")
            with Driver(language, f"{self.home},{spelling}", FAR_DEADLINE_MS) as driver:
                go_through(driver, dropper, UNADVERTISED)
                scenario(driver, dropper)
        each(run, ROUTING, [self.dropper(UNADVERTISED) for _ in ROUTING])

    def test_an_advertised_address_is_used(self):
        for language, given in itertools.product(ROUTING, (self.home, self.c.router_address)):
            with Driver(language, given) as driver:
                go_through(driver, self.front, ADVERTISED)

    def test_an_address_that_is_neither_given_nor_advertised_is_not(self):
        """Each client has heard of that node before it follows its later hint."""
        answers = Growth("rpc_client_messages_sent_total", self.c.nodes[UNADVERTISED])
        for language in ROUTING:
            with Driver(language, f"{self.home},{self.c.router_address}") as driver:
                for _ in range(2):
                    for _ in range(CALLS):
                        driver.expect(f"put {fresh(UNADVERTISED)} 1")
                    go_through(driver, self.front, ADVERTISED)
        self.assertEqual(answers.so_far(), 0)

    def test_a_hint_that_has_become_wrong_is_corrected(self):
        old, new = self.dropper(UNADVERTISED), self.front
        drivers = [self.enterContext(Driver(language, f"{self.home},{old.address}"))
                   for language in ROUTING]
        for driver in drivers:
            go_through(driver, old, UNADVERTISED)
        lead(self.c, LETTERS[UNADVERTISED], ADVERTISED)
        self.addCleanup(lead, self.c, LETTERS[UNADVERTISED], UNADVERTISED)
        for driver in drivers:
            go_through(driver, new, UNADVERTISED)

    def test_the_reads_of_go_follow_a_leader_and_leave_a_silent_one(self):
        old = self.dropper(UNADVERTISED)
        driver = self.enterContext(Driver("go", f"{self.home},{old.address}", FAR_DEADLINE_MS))
        read_through(driver, old, UNADVERTISED)
        old.swallows = True
        driver.expect(f"get {fresh(UNADVERTISED)}")
        lead(self.c, LETTERS[UNADVERTISED], ADVERTISED)
        self.addCleanup(lead, self.c, LETTERS[UNADVERTISED], UNADVERTISED)
        read_through(driver, self.front, UNADVERTISED)

    def test_a_write_whose_pipe_dies_is_done_once_and_the_pipe_comes_back(self):
        def loses_an_answer(driver, dropper):
            key = fresh(UNADVERTISED)
            dropper.drop("answer", 1, for_good=True)
            driver.expect(f"reserve {key} 9 -", "ok 1")
            driver.expect(f"get {key}", "ok 1")
            return dropper.heal()

        def scenario(driver, dropper):
            wait_until("an answer is lost", lambda: loses_an_answer(driver, dropper))
            go_through(driver, dropper, UNADVERTISED)
        self.with_given_leader(scenario)

    def test_a_pipe_that_falls_silent_gets_one_call_and_no_more(self):
        """Its connection stays and answers pings, and no deadline ends the wait."""
        def scenario(driver, dropper):
            key, before = fresh(UNADVERTISED), dropper.passed["request"]
            dropper.swallows = True
            for total in range(1, CALLS):
                driver.expect(f"reserve {key} 99 -", f"ok {total}")
            self.assertLessEqual(dropper.passed["request"], before + 1, driver.language)
        self.with_given_leader(scenario)

    def test_a_late_answer_of_a_silent_leader_counts(self):
        """The second attempt, at the home, never gets one."""
        def scenario(language, home, leader):
            with Driver(language, f"{home.address},{leader.address}", FAR_DEADLINE_MS) as driver:
                go_through(driver, leader, UNADVERTISED)
                key = fresh(UNADVERTISED) + "-late"
                home.hold_answers()
                leader.hold_answers()
                driver.send(f"reserve {key} 9 -")
                wait_until("the call goes home", lambda: home.requests_with(key))
                leader.pass_answers()
                self.assertEqual(driver.read(), "ok 1")
                self.assertEqual((leader.requests_with(key), home.requests_with(key)), (1, 1))
                home.pass_answers()
                driver.expect(f"get {key}", "ok 1")
        each(scenario, ROUTING, [self.dropper(HOME) for _ in ROUTING],
             [self.dropper(UNADVERTISED) for _ in ROUTING])

    def test_no_call_waits_for_a_connection(self):
        hole = self.enterContext(socket.create_server(("127.0.0.1", free_port())))
        hole.setblocking(False)
        given = f"{self.home},127.0.0.1:{free_port()},127.0.0.1:{hole.getsockname()[1]}"

        def is_dialled(driver):
            driver.expect(f"put {fresh(UNADVERTISED)} 1")
            with contextlib.suppress(BlockingIOError):
                return self.enterContext(hole.accept()[0])

        for language in ROUTING:
            with Driver(language, given, FAR_DEADLINE_MS) as driver:
                wait_until("the given address is dialled", lambda: is_dialled(driver))
                for _ in range(CALLS):
                    driver.expect(f"put {fresh(UNADVERTISED)} 1")

    def test_a_second_attempt_that_changes_nothing_does_not_settle_the_first(self):
        def loses_the_answer(language):
            home, key = Proxy(free_port(), self.c.nodes[HOME].port), fresh(ADVERTISED)
            with Driver(language, address(home), 2000) as driver:
                go_through(driver, self.front, ADVERTISED)
                home.cut(EVERYBODY)
                driver.expect(f"get {fresh(HOME)}", "not-done")
                self.front.drop("answer", 1, for_good=True)
                outcome = driver.ask(f"reserve {key} 9 -")
                return self.front.heal() and (key, outcome)

        self.addCleanup(self.front.heal)
        direct = self.enterContext(Driver("c", self.home))
        for language in ROUTING:
            key, outcome = wait_until("an answer is lost", lambda: loses_the_answer(language))
            self.assertRegex(outcome, "^unknown ", language)
            direct.expect(f"get {key}", "ok 1")

    def test_writes_across_ranges_go_to_their_anchors_and_the_nodes_batch_them(self):
        """A call of libflotilla blocks, so it has no crowds."""
        fronts = self.dropper(HOME), self.dropper(UNADVERTISED), self.front
        given = ",".join(front.address for front in fronts)
        environment = {**cluster.environment(), "PYTHONPATH": ROOT / "clients/python"}

        def spread(count):
            """How many of so many writes each node gets. A write has two keys."""
            for front in fronts:
                front.requests.clear()
            print(count, file=program.stdin, flush=True)
            self.assertEqual(program.stdout.readline(), "ok\n")
            return [b"".join(front.requests).count(b"-crowd") // 2 for front in fronts]

        for command in CROWDS:
            with subprocess.Popen([*command, given, LETTERS], stdin=subprocess.PIPE,
                                  stdout=subprocess.PIPE, text=True, env=environment) as program:
                wait_until("many go to their leaders", lambda: spread(300) == [100, 100, 100])
                proxied = Growth("router_gathered_total", *self.c.nodes)
                wait_until("a node batches the writes of others", lambda: all(
                    [spread(30) == [10, 10, 10] for _ in range(10)]) and proxied.so_far())

    def test_a_node_of_another_cluster_gets_no_call(self):
        """It has the id of the leader."""
        index = self.c.index_of(1)
        home = address(self.c.nodes[(index + 1) % 3])
        with Cluster(nodes=1, ranges=1, secure=False) as other:
            def scenario(language):
                stranger = Proxy(free_port(), other.nodes[0].port)
                with Driver(language, f"{home},{address(stranger)}") as driver:
                    wait_until("it is dialled a second time", lambda: driver.expect(
                        f"put {fresh(index)} 1") and stranger.accepted > 1)
            self.front.drop("request", 1, for_good=True)  # so the leader stays wanted
            self.addCleanup(self.front.heal)
            each(scenario, ROUTING)
            with Driver("c", other.router_address) as reader:
                self.assertEqual(reader.ask(f"scan {LETTERS[index]}"), "ok")


class WithLogin(unittest.TestCase):
    """Both other nodes advertise, but the certificate of the last lacks the host of its address."""

    @classmethod
    def setUpClass(cls):
        cls.c = c = Cluster(split_keys="h,q", node_options=STEADY, secure=True)
        cls.named, cls.misnamed = c.nodes[1:]
        cls.front = Proxy(free_port(), cls.misnamed.port)
        cls.named.arguments += ["--advertise-client", address(cls.named)]
        cls.misnamed.arguments += ["--advertise-client", address(cls.front)]
        c.issue("node3", "node:node3", "--hosts", "elsewhere.example")
        start(cls, c)
        only_ca, password = pathlib.Path(c.path("only-ca")), pathlib.Path(c.path("password"))
        only_ca.mkdir(0o700)
        (only_ca / "ca.crt").write_bytes(pathlib.Path(c.path("ca/ca.crt")).read_bytes())
        password.touch(0o600)
        password.write_text("correct horse")
        c.admin("role", "add", "clerks")
        for letter in LETTERS:
            c.admin("role", "grant", "clerks", "read,write", letter)
        c.admin("user", "add", "ada")
        c.admin("user", "grant", "ada", "clerks")
        c.admin("user", "password", "ada", "--new-password-file", password)
        for node, letter in zip(c.nodes, LETTERS):
            wait_until("the node knows the user", lambda: cluster.run(
                ["put", letter, "1", "--router", address(node), "--certs-dir", only_ca,
                 "--user", "ada", "--password-file", password])[0] == 0)
        cls.login = only_ca, "ada", "correct horse"

    def driver(self, language):
        return Driver(language, address(self.c.nodes[HOME]), login=self.login)

    def test_the_leader_is_asked_as_the_same_user(self):
        for language in ROUTING:
            with self.driver(language) as driver:
                answers = Growth("rpc_client_messages_sent_total", self.named)
                wait_until(f"{language} sends to the leader", lambda: driver.expect(
                    f"put {fresh(1)} 1") and answers.so_far() > 1)
                driver.expect("put i 1", "denied")

    def test_go_reads_at_the_leader_as_the_same_user(self):
        with self.driver("go") as driver:
            answers = Growth("rpc_client_messages_sent_total", self.named)
            wait_until("go reads at the leader", lambda: driver.expect(
                f"get {fresh(1)}") == "" and answers.so_far() > 1)
            driver.expect("get i", "denied")

    def test_a_certificate_without_the_advertised_host_is_refused(self):
        """libflotilla goes by a certificate's kind of process, and never by its hosts."""
        answers = Growth("rpc_client_messages_sent_total", self.misnamed)
        for language in "python", "node":
            with self.driver(language) as driver:
                before = self.front.accepted
                wait_until("it is dialled a second time", lambda: driver.expect(
                    f"put {fresh(2)} 1") and self.front.accepted > before + 1)
        self.assertEqual(answers.so_far(), 0)


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
