#!/usr/bin/python3
"""What a command echoes never acts on a terminal, and data in a pipe stays as it is."""

import json
import sys
import unittest

import cluster
from cluster import Cluster
from terminal import Terminal

ODD = "Zürich\x1b[2J\x9b\u202e"
SHOWN = r"Zürich\x1b[2J\xc2\x9b\xe2\x80\xae"


class Echo(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(nodes=1, ranges=1))
        cls.router = ["--router", cls.cluster.router_address]
        assert cluster.run(["put", ODD, ODD, *cls.router])[0] == 0

    def shown(self, *arguments):
        environment = {**cluster.environment(), "TERM": "dumb"}
        with Terminal([cluster.BIN, *arguments, *self.router], environment) as terminal:
            text = terminal.finish()[1]
        self.assertNotRegex(text, "[\x1b\x9b\u202e\ufffd]")
        return text

    # Results, refusals, usage errors and texts of the server.
    def test_a_terminal_gets_escapes(self):
        for arguments in (["get", ODD], ["get", ODD + "\udcff"], ["scan"], [ODD],
                          ["put", "k", "v", "--request-id", ODD], ["get", "k", "--" + ODD],
                          ["write", "--insert", ODD + " v", "--request-id", ODD + "2"],
                          ["get", ODD + "k" * 5000], ["lock", "free", ODD]):
            with self.subTest(ascii(arguments)[:80]):
                self.assertIn(SHOWN, self.shown(*arguments))

    # An id cannot pose as a further line of the answer.
    def test_an_id_stays_on_its_line(self):
        self.assertIn(r"a\x0ab", self.shown("put", "k", "v", "--request-id", "a\nb"))
        self.assertIn(r"a\x0ab", self.shown("put", "k", "other", "--request-id", "a\nb"))

    # Programs run under terminals too.
    def test_json_keeps_its_values(self):
        for arguments, line in (["get", ODD, "--json"], 0), (["export", "--prefix", ODD], 1):
            self.assertEqual(json.loads(self.shown(*arguments).splitlines()[line])["value"], ODD)

    # Scripts rely on these bytes.
    def test_a_pipe_gets_data_unchanged(self):
        self.assertEqual(cluster.run(["get", ODD, *self.router])[1], ODD + "\n")
        self.assertEqual(cluster.run(["scan", "--prefix", ODD, "--keys-only", *self.router])[1],
                         "Zürich\\x1b[2J\\xc2\\x9b\u202e\n")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[1:]])
