#!/usr/bin/python3
"""`flotilla export` and `import`: what survives, what a failure says, and going on after one."""

# Only in CI: it needs several seconds of processor time.

import fcntl
import glob
import json
import os
import re
import signal
import subprocess
import unittest

import cluster
from dev_cluster import (FAILED, OK, UNAVAILABLE, UNKNOWN, USAGE, DevCluster, has_read_all,
                         interrupt_pipeline, lines)


def body(exported):
    """What stands between the header and the trailer."""
    header, *inside, trailer = exported.splitlines(keepends=True)
    assert b"flotilla_export" in header and b"flotilla_export_end" in trailer
    return b"".join(inside)


def rows(exported):
    def field(row, name):
        return row[name].encode() if name in row else bytes.fromhex(row[name + "_hex"])
    return [(field(row, "key"), field(row, "value"))
            for row in map(json.loads, body(exported).splitlines())]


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
            self.assertTrue(body(other.run("export")[1]) == body(exported))

    def test_a_file_name_in_the_place_of_start_is_explained(self):
        code, exported, err = self.dev.run("export", "~rows.jsonl")
        self.assertEqual((code, exported), (USAGE, b""))
        self.assertIn("flotilla export --to FILE", err)
        self.assertNotIn("--to FILE", self.dev.run("export", "--prefix", "nothing/")[2])

    def test_a_page_tells_in_how_many_ranges_the_rest_lies(self):
        with cluster.Cluster(nodes=1, split_keys="b,c,d") as c:
            kv, services = cluster.generated_client(c.directory)
            store = services.KeyValueStub(cluster.grpc_channel(c.router_address))
            for key in b"a1", b"a2", b"b1", b"b2", b"c1", b"c2", b"d1", b"d2":
                store.Put(kv.PutRequest(key=key), timeout=10)
            for span, left in (({}, 4), ({"start": b"b"}, 3), ({"end": b"c"}, 2),
                               ({"end": b"c2"}, 3), ({"start": b"b", "reverse": True}, 3)):
                page = store.Scan(kv.ScanRequest(row_limit=1, **span), timeout=10)
                self.assertEqual(page.ranges_left, left, span)

    def test_an_export_is_one_cut(self):
        """Its first page fills the pipe, so the write comes between the pages."""
        self.good("import", stdin=lines("cut/", 1500, "old" * 50))
        export = self.launch("export", "--prefix", "cut/")
        first = export.stdout.read(1)
        self.good("write", "--put", "cut/00000 new", "--put", "cut/01499 new", "--delete", "cut/01400")
        exported = first + export.communicate(timeout=60)[0]
        self.assertTrue(body(exported) == lines("cut/", 1500, "old" * 50))

    def test_a_piped_export_that_fails_is_not_imported(self):
        self.good("import", stdin=lines("rest/", 1500, "old" * 50))
        export = self.launch("export", "--prefix", "rest/", "--timeout-ms", "2000")
        first = export.stdout.read(1)
        thaw = self.freeze_node()
        out, err = export.communicate(timeout=60)
        thaw()
        self.assertEqual(export.returncode, UNAVAILABLE, err)
        code, _, err = self.dev.run("import", "--prefix", "half/", stdin=first + out)
        self.assertEqual((code, self.count("half/")), (FAILED, 0), err)
        self.assertIn("no trailer", err)

    def test_an_export_to_a_file_continues_at_its_version(self):
        self.good("import", stdin=lines("resume/", 3000, "old"))
        path = os.path.join(self.dev.directory, "resumed")
        command = ["export", "--prefix", "resume/", "--to", path, "--resume"]
        # The limit kills it in the middle of a row.
        killed = subprocess.run(["prlimit", "--fsize=50000", "--core=0", cluster.BIN, *command,
                                 "--router", self.dev.router],
                                env=cluster.environment(), check=False)
        self.assertEqual(killed.returncode, -signal.SIGXFSZ)
        partial, = glob.glob(path + "*")
        self.good("write", "--put", "resume/00000 new", "--put", "resume/02999 new")
        with open(partial) as locked:
            fcntl.flock(locked, fcntl.LOCK_EX)
            self.assertIn("belongs to another export", self.dev.run(*command)[2])
        code, _, err = cluster.run([*command, "--router", f"127.0.0.1:{cluster.free_port()}"])
        self.assertEqual(code, UNAVAILABLE)
        self.assertNotIn("resuming", err, "that may be another cluster")
        self.assertRegex(self.dev.run(*command)[2],
                         r"resuming after 1\d{3} rows\n(.*\n)*exported 3000")
        self.assertEqual(glob.glob(path + "*"), [path])
        self.good("import", path, "--overwrite")
        exported = self.good("export", "--prefix", "resume/")
        self.assertTrue(body(exported) == lines("resume/", 3000, "old"))
        self.assertEqual(self.dev.run("export", "--resume")[0], USAGE)

    def test_a_large_export_asks_for_its_version_while_it_reads_its_file(self):
        self.good("import", stdin=lines("large/", 40, "v" * 500000))
        path = os.path.join(self.dev.directory, "large")
        command = ["export", "--prefix", "large/", "--to", path, "--resume"]
        subprocess.run(["prlimit", "--fsize=19000000", "--core=0", cluster.BIN, *command,
                        "--router", self.dev.router], env=cluster.environment(), check=False)
        thaw = self.freeze_node()
        code, _, err = self.dev.run(*command, "--timeout-ms", "200")
        thaw()
        self.assertEqual((code, "resuming" in err), (UNAVAILABLE, False), err)
        self.assertRegex(self.dev.run(*command)[2], r"resuming after 37 rows\n(.*\n)*exported 40")
        self.good("import", path)

    def import_in_stripes(self, text, *options, stripe_bytes=40000):
        path = os.path.join(self.dev.directory, "stripes")
        with open(path, "wb") as file:
            file.write(text)
        return self.dev.run("import", path, "--stripes", "3", "--stripe-bytes", str(stripe_bytes),
                            *options)

    def test_a_sorted_file_is_written_at_several_places_at_once(self):
        text = lines("striped/", 76000) + lines("striped/", 3, "again")
        code, _, err = self.import_in_stripes(text, "--overwrite", stripe_bytes=560000)
        self.assertEqual(code, OK, err)
        self.assertRegex(err, "3 of 76003 rows had the key(.*\n)*imported 76000 rows")
        found = [json.loads(line)
                 for line in self.good("scan", "--prefix", "striped/", "--json").splitlines()]
        self.assertEqual([row["value"] for row in found], ["again"] * 3 + ["v"] * 75997)
        self.assertLess(int(found[40000]["version"]), int(found[16000]["version"]))

    def test_stripes_end_before_a_wrong_line(self):
        table = "key,value\n" + "".join(f'table/{i:05},"two\nlines"\n' for i in range(6500))
        code, _, err = self.import_in_stripes(table.encode() + b'table/x,"open\n')
        self.assertEqual(code, FAILED, err)
        self.assertRegex(err, "line 13002: a quote opens.*\n.*--from-line 13002\n$")
        self.assertEqual(self.count("table/"), 6500)

    def test_a_stripe_that_fails_leaves_no_gap_before_the_line_to_resume_from(self):
        self.good("import", "--request-id", "gap", "--from-line", "3001",
                  stdin=lines("gap/", 3001, "other"))
        text = lines("gap/", 9000)
        code, _, err = self.import_in_stripes(text, "--request-id", "gap", stripe_bytes=60000)
        self.assertEqual(code, FAILED, err)
        self.assertRegex(err, "lines 3001 to 4000: refused.*\n.*--from-line 1001\n$")
        self.assertEqual(self.import_in_stripes(text, "--from-line", "1001", "--overwrite")[0], OK)
        self.assertEqual(self.count("gap/"), 9000)

    def test_files_as_people_save_them(self):
        self.good("import", "--overwrite",
                  stdin=b'\xef\xbb\xbf{"key":"saved/a","value":"0"}\r\n\r\n \t\n'
                        b'{"key":"saved/a","value":"1"}\r\n{ "value": "2", "key": "saved/b" }')
        self.assertEqual(self.good("scan", "--prefix", "saved/"), b"saved/a\t1\nsaved/b\t2\n")
        self.good("import", stdin=self.good("scan", "--prefix", "saved/", "--json"))
        self.assertRegex(self.dev.run("import", stdin=b"")[2], "is empty.*--format")
        self.good("import", "--format", "jsonl", stdin=b"")
        for text, word in (lines("wide/", 2).decode().encode("utf-16-le"), "--encoding"), \
                          (b"\x1f\x8b\x08\n", "zcat"), (b"{" * (7 << 20), "longer than"):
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
