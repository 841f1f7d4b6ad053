#!/usr/bin/python3
"""What was written against a release works with this build: its flags, protos, library, metrics,
routes and JSON fields are held against the records in tests/releases/."""

# Only in CI: it needs several seconds of processor time.

import pathlib
import sys
import tempfile
import unittest

import cluster

sys.path.append(f"{cluster.ROOT}/tests/releases")
try:
    import answers
    import catalog
    import flags
    import library
    import names
    import protos
except ModuleNotFoundError as missing:
    cluster.skip(str(missing))

TREE = pathlib.Path(cluster.ROOT)
HEADER = TREE / library.HEADER
LIBRARY = pathlib.Path(cluster.BIN).resolve().parents[1] / "clients/c/libflotilla.so.1"


def breaks(part, judge):
    return list(judge(catalog.load(part)))


class Interfaces(unittest.TestCase):
    def expect_none(self, found):
        self.assertFalse(found, "\n" + "\n".join(found))

    def test_every_release_has_left_its_facts(self):
        self.assertCountEqual(
            [path.parent.name for path in catalog.HERE.glob("*/cluster.tar.xz")], catalog.RELEASES)
        for part in ("flags", "protos", "names", "answers"):
            self.assertGreater(len(catalog.load(part)), 100, part)

    def test_commands_and_flags(self):
        old, new = catalog.load("flags"), flags.observe()
        self.expect_none([*flags.breaks(old, new), *flags.lost_keys(old, new),
                          *flags.standing_consents(new), *flags.taken_keys(old, new)])

    def test_protos(self):
        new = protos.observe(TREE)
        self.expect_none(breaks("protos", lambda old: protos.breaks(old, new)))

    def test_library(self):
        self.expect_none(breaks("library", lambda old: library.breaks(old, HEADER.parent, LIBRARY)))

    def test_names_in_the_sources(self):
        self.expect_none(breaks("names", lambda old: names.breaks(old, TREE)))

    def test_answers_of_a_running_cluster(self):
        """An election can empty a list for a moment, so only what two clusters lack is gone."""
        new = answers.observe()
        if breaks("answers", lambda old: answers.breaks(old, new)):
            new = {**answers.observe(), **new}
        self.expect_none(breaks("answers", lambda old: answers.breaks(old, new)))


class Checks(unittest.TestCase):
    """Each check sees the breaks that it is there for."""

    def test_of_flags(self):
        facts = {"takes": "a value", "least": 1, "most": 9, "default": "3"}
        old = {"node": {}, "node --x": facts}
        self.assertFalse(list(flags.breaks(old, {**old, "node --x": {**facts, "most": 10}})))
        for change in ({"takes": "nothing"}, {"least": 2}, {"most": 8}, {"default": "4"},
                       {"required": True}):
            self.assertTrue(list(flags.breaks(old, {**old, "node --x": {**facts, **change}})))
        self.assertTrue(list(flags.breaks(old, {"node": {}})))
        self.assertTrue(list(flags.breaks(old, {**old, "node --y": {"required": True}})))

    def test_of_shared_keys(self):
        value, switch = {"takes": "a value"}, {"takes": "nothing"}
        old = {"get": {}, "get --at": value, "put": {}}
        for key, facts, is_taken in (
                ("put --at", value, True), ("put --at", {**value, "only": "as a list"}, True),
                ("put --at", {**value, "only": "as a flag"}, False), ("put --ttl", value, False),
                ("put --boldly", switch, True), ("put --accept-loss-of", value, True),
                ("new --at", value, False), ("new --force", switch, False)):
            found = list(flags.taken_keys(old, {**old, key: facts}))
            self.assertEqual(bool(found), is_taken, (key, facts))
        both = {**old, "get --ttl": value, "put --ttl": value}
        self.assertEqual(len(list(flags.taken_keys(old, both))), 2)
        self.assertTrue(flags.lost_keys(old, {"get --at": {**value, "only": "as a flag"}}))

    def test_of_protos(self):
        old = catalog.load("protos")
        text = (TREE / "rpc/proto/flotilla/v1/kv.proto").read_text()
        old = {key: fact for key, fact in old.items() if key.startswith((
            "flotilla.v1.Put", "flotilla.v1.Refusal", "/flotilla.v1.KeyValue/"))}
        for before, after, broken in (
                ("", "", False), ("bytes request_id = 3;", "bytes request_id = 33;", True),
                ("bytes request_id = 3;", "string request_id = 3;", True),
                ("REFUSAL_BOUND = 5", "REFUSAL_BOUND = 55", True), ("rpc Put(", "rpc Set(", True),
                ("returns (PutResponse)", "returns (stream PutResponse)", True)):
            with self.subTest(after), tempfile.TemporaryDirectory() as tree:
                path = pathlib.Path(tree, "rpc/proto/flotilla/v1/kv.proto")
                path.parent.mkdir(parents=True)
                path.write_text(text.replace(before, after))
                found = list(protos.breaks(old, protos.observe(pathlib.Path(tree))))
                self.assertEqual(bool(found), broken, found)

    def test_of_the_library(self):
        old = catalog.load("library")
        self.assertTrue(library.breaks({"function flotilla_close": old["function flotilla_close"]},
                                       HEADER.parent, "-lc"), "a symbol that is not exported")
        for before, after in (("FLOTILLA_OK = 0,", "FLOTILLA_OK = 0, FLOTILLA_NEW,"),
                              ("minimum, maximum;", "maximum, minimum;"),
                              ("minimum, maximum;", "minimum, maximum, more;"),
                              ("uint32_t attempts;", "int32_t attempts;"),
                              ("void flotilla_close(", "int flotilla_close("),
                              ("void flotilla_interrupt(", "void flotilla_stop(")):
            with self.subTest(after), tempfile.TemporaryDirectory() as directory:
                changed = HEADER.read_text().replace(before, after)
                pathlib.Path(directory, HEADER.name).write_text(changed)
                self.assertTrue(library.breaks(old, directory, LIBRARY))

    def test_of_answers(self):
        old = {"a": ["null", "number"]}
        self.assertFalse(list(answers.breaks(old, {"a": ["null"], "b": ["string"]})))
        self.assertTrue(list(answers.breaks(old, {"a": ["string"]})))
        self.assertTrue(list(answers.breaks(old, {})))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
