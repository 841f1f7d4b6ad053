#!/usr/bin/python3
"""`flotilla export` and `import`: what survives, what a failure says, and going on after one."""

import json
import os
import re
import signal
import unittest

import cluster
from dev_cluster import (FAILED, OK, UNAVAILABLE, UNKNOWN, USAGE, DevCluster, has_read_all,
                         interrupt_pipeline, lines)


def rows(exported):
    def field(row, name):
        return row[name].encode() if name in row else bytes.fromhex(row[name + "_hex"])
    return [(field(row, "key"), field(row, "value")) for row in map(json.loads, exported.splitlines())]


def bytes_read(process):
    with open(f"/proc/{process.pid}/io") as counters:
        return int(re.search(r"rchar: (\d+)", counters.read()).group(1))


class ExportAndImport(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.dev = cls.enterClassContext(DevCluster())

    def good(self, *arguments, stdin=None):
        code, out, err = self.dev.run(*arguments, stdin=stdin)
        self.assertEqual(code, OK, err)
        return out

    def count(self, prefix):
        return int(self.good("scan", "--prefix", prefix, "--count-only"))

    def launch(self, *arguments):
        return self.dev.launch(self, *arguments)

    def freeze_node(self):
        """Returns what thaws it."""
        node = self.dev.child("node")
        os.kill(node, signal.SIGSTOP)
        self.addCleanup(os.kill, node, signal.SIGCONT)
        return lambda: os.kill(node, signal.SIGCONT)

    def test_any_bytes_survive_the_way_to_another_cluster(self):
        wanted = [(b"any/" + bytes([i]), bytes([i]) * (i % 3)) for i in range(256)]
        wanted += [("any/text \"\\\n\u2028🚢".encode(), b"\\u0000"), (b"any/" + b"\1" * 4092, b"\1" * (1 << 20))]
        wanted += [(b"any/large/%d" % i, b"x" * (1 << 20)) for i in range(11)]  # more than a write may have
        self.good("import", stdin="".join(
            json.dumps({"key_hex": key.hex(), "value_hex": value.hex()}) + "\n" for key, value in wanted).encode())
        code, exported, err = self.dev.run("export", "--prefix", "any/")
        self.assertTrue((code, rows(exported)) == (OK, sorted(wanted)), err)
        self.assertRegex(err, r"exported 269 rows, .*\nas of version \d+\n$")
        with DevCluster() as other:
            path = os.path.join(other.directory, "rows.jsonl")
            with open(path, "wb") as file:
                file.write(exported)
            self.assertRegex(other.run("import", path)[2], r"imported 269 rows")
            self.assertTrue(other.run("export")[1] == exported)

    def test_a_file_name_in_the_place_of_start_is_explained(self):
        code, exported, err = self.dev.run("export", "~rows.jsonl")
        self.assertEqual((code, exported), (OK, b""))
        self.assertIn("flotilla export --to FILE", err)
        self.assertNotIn("--to FILE", self.dev.run("export", "--prefix", "nothing/")[2])

    def test_an_export_is_one_cut(self):
        """Its first page fills the pipe, so the write comes between the pages."""
        self.good("import", stdin=lines("cut/", 1500, "old" * 50))
        export = self.launch("export", "--prefix", "cut/")
        first = export.stdout.read(1)
        self.good("write", "--put", "cut/00000 new", "--put", "cut/01499 new", "--delete", "cut/01400")
        self.assertTrue(first + export.communicate(timeout=60)[0] == lines("cut/", 1500, "old" * 50))

    def test_an_export_that_fails_says_how_to_get_the_rest(self):
        self.good("import", stdin=lines("rest/", 1500, "old" * 50))
        export = self.launch("export", "--prefix", "rest/", "--timeout-ms", "2000")
        first = export.stdout.read(1)
        thaw = self.freeze_node()
        out, err = export.communicate(timeout=60)
        thaw()
        self.assertEqual(export.returncode, UNAVAILABLE, err)
        self.good("put", "rest/01499", "new")
        code, rest, err = cluster.run(err.decode().split("with: flotilla ")[1].split())
        self.assertEqual(code, OK, err)
        self.assertTrue(rows(first + out + rest.encode()) == rows(lines("rest/", 1500, "old" * 50)))

    def test_files_as_people_save_them(self):
        self.good("import", stdin=b'\xef\xbb\xbf{"key":"saved/a","value":"0"}\r\n\r\n \t\n'
                                  b'{"key":"saved/a","value":"1"}\r\n{ "value": "2", "key": "saved/b" }')
        self.assertEqual(self.good("scan", "--prefix", "saved/"), b"saved/a\t1\nsaved/b\t2\n")
        self.good("import", stdin=self.good("scan", "--prefix", "saved/", "--json"))
        self.good("import", stdin=b"")
        for text, word in (lines("wide/", 2).decode().encode("utf-16"), "iconv"), (b"\x1f\x8b\x08\n", "zcat"), \
                          (b"{" * (7 << 20), "longer than"):
            code, _, err = self.dev.run("import", stdin=text)
            self.assertEqual(code, FAILED, err)
            self.assertRegex(err, f"line 1: .*{word}.*\n.*nothing is imported")
        self.assertEqual(self.dev.run("import", "/nonexistent")[0], USAGE)

    def test_a_wrong_line_is_named_and_those_before_it_are_imported(self):
        text = lines("wrong/a", 1200) + b'\n{"key":"wrong/b","value":5.0}\n' + lines("wrong/c", 3)
        code, _, err = self.dev.run("import", stdin=text)
        self.assertEqual(code, FAILED)
        self.assertRegex(err, r'line 1202: "value" is not a string.*\n.*--from-line 1202\n$')
        self.assertEqual(self.count("wrong/"), 1200)
        self.good("delete", "wrong/a01199")
        self.good("import", "--from-line", "1202", stdin=text.replace(b":5.0", b':"5"'))
        self.assertEqual(self.count("wrong/"), 1199 + 4)
        self.assertEqual(self.dev.run("import", "--from-line", "2000", stdin=text)[0], USAGE)

    def test_a_batch_of_unknown_outcome_is_done_once(self):
        importer = self.launch("import", "--timeout-ms", "2000")
        importer.stdin.write(lines("once/a", 1000))
        cluster.wait_until("the first batch is there", lambda: self.count("once/") == 1000)
        thaw = self.freeze_node()
        err = importer.communicate(lines("once/b", 5), timeout=60)[1].decode()
        thaw()
        self.assertEqual(importer.returncode, UNKNOWN, err)
        advice = re.search(r"resume with (--from-line 1001 --request-id \w+)\n$", err)[1].split()
        text = lines("once/a", 1000) + lines("once/b", 5)
        self.good("import", *advice, stdin=text)
        self.assertEqual(self.count("once/"), 1005)
        self.good("put", "once/b00000", "newer")
        self.good("import", *advice, stdin=text)
        self.assertEqual(self.good("get", "once/b00000"), b"newer\n")

    def test_ctrl_c_while_it_waits_for_input(self):
        importer = self.launch("import")
        importer.stdin.write(lines("waits/", 1003))
        cluster.wait_until("the first batch is there", lambda: self.count("waits/") == 1000)
        importer.send_signal(signal.SIGINT)
        self.assertEqual(importer.wait(30), UNAVAILABLE)
        self.assertRegex(importer.stderr.read(), rb"interrupted\n.*--from-line 1001\n$")

    def test_ctrl_c_while_it_skips_lines(self):
        """Of an input that never ends, and never makes it wait."""
        importer = self.launch("import", "/dev/urandom", "--from-line", str(2**62))
        cluster.wait_until("it skips", lambda: bytes_read(importer) > 10**7)
        importer.send_signal(signal.SIGINT)
        self.assertEqual(importer.wait(30), UNAVAILABLE)
        self.assertRegex(importer.stderr.read(), rb"interrupted\n.*--from-line %d\n$" % 2**62)

    def test_input_that_ctrl_c_has_cut_off_is_not_complete(self):
        importer = self.launch("import")
        importer.stdin.write(b"\n")
        cluster.wait_until("it waits for more", lambda: has_read_all(importer))
        code, err = interrupt_pipeline(importer)
        self.assertEqual(code, UNAVAILABLE, err)

    def test_an_import_that_goes_on_keeps_its_request_id_until_the_batch_is_settled(self):
        importer = self.launch("import", "--request-id", "earlier")
        importer.stdin.write(lines("unsettled/", 3))
        cluster.wait_until("it waits for more", lambda: has_read_all(importer))
        importer.send_signal(signal.SIGINT)
        self.assertEqual(importer.wait(30), UNKNOWN)
        self.assertRegex(importer.stderr.read(), rb"--from-line 1 --request-id earlier\n$")
        self.assertRegex(self.dev.run("import", "--request-id", "earlier", stdin=b"wrong")[2],
                         r"--from-line 1 --request-id earlier\n$")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
