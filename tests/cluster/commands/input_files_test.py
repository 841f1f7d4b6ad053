#!/usr/bin/python3
"""Files as people save them: statements, configuration, tables, and exports whole or not."""

import os
import resource
import signal
import subprocess
import tempfile
import unittest

import cluster
from dev_cluster import FAILED, OK, UNAVAILABLE, UNKNOWN, USAGE, DevCluster, lines

MARK = b"\xef\xbb\xbf"


class InputFiles(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.dev = cls.enterClassContext(DevCluster())

    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())

    def saved(self, name, content):
        path = os.path.join(self.folder, name)
        with open(path, "wb") as file:
            file.write(content)
        return path

    def content(self, name):
        with open(os.path.join(self.folder, name), "rb") as file:
            return file.read()

    def good(self, *arguments, stdin=None):
        code, out, err = self.dev.run(*arguments, stdin=stdin)
        self.assertEqual(code, OK, err)
        return out

    def scan(self, prefix):
        return self.good("scan", "--prefix", prefix)

    def plain(self, *arguments, environment=None, **more):
        """Runs a command in the test's folder, without adding an address."""
        return subprocess.run([cluster.BIN, *arguments], capture_output=True, text=True, timeout=60,
                              cwd=self.folder, check=False,
                              env={**cluster.environment(), **(environment or {})}, **more)

    def test_statements_from_windows_do_what_they_say(self):
        self.good("put", "txn/old", "x")
        self.good("txn", stdin=MARK + b"put txn/a 100\r\ndelete txn/old\r\nadd txn/b 5\r\ncommit")
        self.assertEqual(self.scan("txn/"), b"txn/a\t100\ntxn/b\t5\n")

    def test_a_scan_tells_its_flag_from_keys(self):
        self.good("txn", stdin=b"put by/a 1\nput by0 2\nput --a 3\nput --prefix 4\ncommit\n")
        for words, rows in ((b"--prefix by/", b"by/a\t1\n"), (b"--prefix=by/", b"by/a\t1\n"),
                            (b"--a --b", b"--a\t3\n"), (b'"--prefix" --q', b"--prefix\t4\n")):
            code, out, err = self.dev.run("txn", stdin=b"scan " + words + b"\nrollback\n")
            self.assertEqual((code, out), (OK, rows), err)
        self.assertIn(b"by0\t2", self.good("txn", stdin=b"scan --to-last-key by/\nrollback\n"))
        for words in b"by/", b'by/ ""', b"by/ --to-last-key":
            code, out, err = self.dev.run("txn", stdin=b"scan " + words + b"\nrollback\n")
            self.assertEqual((code, out, "--to-last-key" in err), (USAGE, b"", True), err)
        for words in b"--prefix", b"--prefix a b", b"--limit 5", b"--reverse":
            code, _, err = self.dev.run("txn", stdin=b"scan " + words + b"\nrollback\n")
            self.assertEqual(code, USAGE, err)
            self.assertIn("scan --prefix PREFIX", err)

    def test_a_wrong_statement_is_named_with_its_line(self):
        for text, said in (
                (b"add wrong/b x\n", r"line 2: add wrong/b x: not a whole number"),
                (b"pu wrong/b 1\n", r"line 2: 'pu' is not a statement"),
                (b"put wrong/b " + b"x" * (4 << 20) + b"\n", r"line 2: it is longer than")):
            code, _, err = self.dev.run("txn", stdin=b"put wrong/a 1\n" + text + b"commit\n")
            self.assertEqual(code, USAGE, err)
            self.assertRegex(err, said)
        self.assertIn("CR alone", self.dev.run("txn", stdin=b"put wrong/a 1\rcommit\r")[2])
        self.assertEqual(self.scan("wrong/"), b"")

    def test_a_start_alone_needs_consent(self):
        self.good("write", "--put", "~open/a 1", "--put", "~other 1")
        for command in "scan", "count", "estimate", "split-keys", "export", "delete-span":
            for span in ["~open/"], ["~open/", ""]:
                code, out, err = self.dev.run(command, *span)
                self.assertEqual((code, out, "--to-last-key" in err), (USAGE, b"", True), err)
            self.assertEqual(self.dev.run(command, "~other", "~open/")[0], USAGE)
        for span, count in (["~open/", "--to-last-key"], b"2\n"), (["~open/", "~open0"], b"1\n"):
            self.assertEqual(self.good("count", *span), count)
        self.assertEqual(self.good("count"), self.good("count", ""))
        self.assertEqual(self.good("scan", "~open/", "--limit", "1"), b"~open/a\t1\n")
        for flag in "--count-only", "--reverse":
            self.assertEqual(self.dev.run("scan", "~open/", "--limit", "1", flag)[0], USAGE)
        self.assertIn("--to-last-key", self.dev.run("delete-span", "--prefix", "")[2])

    def test_statements_behind_the_end_fail_the_command(self):
        for end in b"commit", b"rollback":
            code, _, err = self.dev.run("txn", stdin=b"put two/a 1\n%s\nput two/b 2\ncommit" % end)
            self.assertEqual((code, self.scan("two/")), (FAILED, b""))
            self.assertIn("rolled back; line 3 and those after it were not run", err)
        self.assertEqual(self.dev.run("txn", stdin=b"put two/a 1\ncommit\n\n# done\n")[::2],
                         (OK, ""))
        slow = self.dev.launch(self, "txn")
        slow.stdin.write(b"put two/a 2\ncommit\n")
        self.assertIn(b"committed", slow.stdout.readline())
        self.assertIn(b"is committed", slow.communicate(b"put two/b 2\n", timeout=60)[1])
        self.assertEqual((slow.returncode, self.scan("two/")), (UNKNOWN, b"two/a\t2\n"))

    def test_a_script_cannot_exit_with_a_code_that_is_dropped(self):
        self.assertEqual(self.dev.run("shell", stdin=b"exit 1\n")[0], USAGE)
        self.good("shell", stdin=b"exit\nwrong\n")

    def test_one_configuration_serves_all_clients(self):
        placement = f"127.0.0.1:{self.dev.port + 1}"
        self.saved("client.yaml", (f"router: 127.0.0.1:{cluster.free_port()}, {self.dev.router}\r\n"
                                   f"placement: {placement}\r\ntimeout-ms: 1m\r\n").encode())
        for command in (["put", "shared", "1"], ["admin", "nodes"],
                        ["admin", "settings", "set", "replace-after", "1h30m"]):
            done = self.plain(*command, "--config", "~/client.yaml",
                              environment={"HOME": self.folder})
            self.assertEqual(done.returncode, OK, done.stderr)
        settings = self.plain("admin", "settings", "get", "--config", "client.yaml").stdout
        self.assertRegex(settings, r"replace-after +90m")
        refused = self.plain("placement", "--config", "client.yaml", "--listen", "127.0.0.1:0")
        self.assertEqual(refused.returncode, USAGE)
        self.assertIn("router: unknown option (from client.yaml, line 1)", refused.stderr)

    def test_a_wrong_word_is_named_with_file_and_line(self):
        router = ["--router", self.dev.router]
        placement = ["--placement", f"127.0.0.1:{self.dev.port + 1}"]
        server = ["router", "--listen", "127.0.0.1:0", *placement]
        for option, command in (("log-level", server), ("tls-mode", server),
                                ("log-level", ["get", "k", *router]),
                                ("log-level", ["txn", *router]), ("priority", ["txn", *router]),
                                ("format", ["import", *router]),
                                ("sort", ["admin", "ranges", *placement]),
                                ("target", ["bench", "put", *router]),
                                ("distribution", ["bench", "put", *router]),
                                ("workload", ["bench", "split-keys"])):
            self.saved("words.yaml", f"# one word\n{option}: odd\n".encode())
            refused = self.plain(*command, "--config", "words.yaml", stdin=subprocess.DEVNULL)
            self.assertEqual(refused.returncode, USAGE, refused.stderr)
            self.assertIn(f"{option}: 'odd' is not known (from words.yaml, line 2)", refused.stderr)

    def test_no_directory_is_named_after_a_placeholder(self):
        for value in "null", "~", "${DATA}/node", "~nobody/node":
            self.saved("server.yaml", f"insecure: True\ndata-dir: {value}\n".encode())
            refused = self.plain("placement", "--config", "server.yaml", "--listen", "127.0.0.1:0")
            self.assertEqual(refused.returncode, USAGE)
            self.assertIn("server.yaml, line 2", refused.stderr)
        self.assertEqual(os.listdir(self.folder), ["server.yaml"])

    def test_tables_are_imported(self):
        self.good("import", stdin=MARK + b'Key;Value\r\ntable/a;"1;5"\r\n')
        self.good("import", self.saved("rows.TSV", b"table/b\t007\n"))
        named = self.saved("rows.csv", b"Account,Note,Limit\ntable/c,x,1.10\n")
        code, _, err = self.dev.run("import", named)
        self.assertEqual(code, FAILED)
        self.assertRegex(err, r"rows.csv, line 1: .*--key-column.*\n.*nothing is imported")
        self.good("import", named, "--key-column", "account", "--value-column", "limit")
        self.good("import", "--no-header", "--delimiter", "|", stdin=b"table/d|text\n")
        self.assertEqual(self.scan("table/"),
                         b"table/a\t1;5\ntable/b\t007\ntable/c\t1.10\ntable/d\ttext\n")

    def test_text_is_converted_by_its_mark_or_by_the_flag(self):
        rows = "".join(f"wide/{i:04}\té\n" for i in range(3500))
        wide = self.saved("wide.txt", ("key\tvalue\n" + rows).encode("utf-16"))
        self.good("import", wide, "--stripe-bytes", "1000")
        self.assertEqual(self.good("export", "--prefix", "wide/").decode().count('"é"'), 3500)
        western = "Limits\nkey|value\nwestern/a|1\nwestern/b|5 €\n".encode("cp1252")
        code, _, err = self.dev.run("import", stdin=western)
        self.assertEqual(code, FAILED)
        self.assertRegex(err, "line 4: .*--encoding.*\n.*--from-line 4")
        self.good("import", "--encoding", "windows-1252", "--from-line", "4", stdin=western)
        self.assertEqual(self.good("get", "western/b").decode(), "5 €\n")

    def test_utf8_is_not_garbled_by_another_encoding(self):
        table = "key,value\ndoubt,é\n".encode()
        for encoding, code, named in ("cp1252", 1, True), ("utf-8", 0, False), ("ansi", 2, False):
            got, _, err = self.dev.run("import", "--encoding", encoding, stdin=table)
            self.assertEqual((got, "is valid UTF-8" in err), (code, named), err)
        self.assertEqual(self.good("get", "doubt").decode(), "é\n")

    def test_an_encoding_that_is_configured_for_ledgers_alters_no_keys(self):
        config = self.saved("client.yaml", b"encoding: windows-1252\n")
        self.good("import", "--config", config, stdin="key,value\nkept,é\n".encode())
        self.assertEqual(self.good("get", "kept").decode(), "é\n")

    def test_only_a_whole_export_is_imported(self):
        """It has more rows than a batch, so a late check would leave some behind."""
        self.good("import", stdin=lines("whole/", 2500))
        self.good("export", "--prefix", "whole/", "--to", os.path.join(self.folder, "export"))
        self.assertEqual(os.listdir(self.folder), ["export"])
        export = self.content("export")
        parts = export.splitlines(keepends=True)
        self.assertEqual(b"".join(parts[1:-1]), lines("whole/", 2500))
        self.good("delete", "whole/00000")
        for text, said in ((b"".join(parts[:-1]), "line 2502: the export has no trailer"),
                           (export[:len(export) // 2], "cut off"),
                           (b"".join(parts[:9] + parts[10:]), "2500 rows, but has 2499"),
                           (export.replace(b"02499", b"02498"), "checksum")):
            for code, _, err in (self.dev.run("import", stdin=text),
                                 self.dev.run("import", self.saved("copy", text))):
                self.assertEqual(code, FAILED, err)
                self.assertRegex(err, said + ".*\n.*nothing is imported")
        self.good("import", "--from-line", "3", stdin=export)
        self.assertEqual(self.dev.run("get", "whole/00000")[0], FAILED)
        from_windows = self.saved("copy", MARK + export.replace(b"\n", b"\r\n"))
        wide = self.saved("wide", export.decode().encode("utf-16"))
        for arguments, stdin in ([], export), ([from_windows], b""), ([wide], b""):
            self.good("delete", "whole/00000")
            self.assertIn("imported 2500 rows", self.dev.run("import", *arguments, stdin=stdin)[2])
            self.assertEqual(self.good("get", "whole/00000"), b"v\n")

    def test_repeated_keys_count_once(self):
        code, _, err = self.dev.run("import", stdin=lines("twice/", 1500) + lines("twice/", 3))
        self.assertEqual(code, OK, err)
        self.assertIn("3 of 1503 rows had the key of an earlier row", err)
        self.assertIn("imported 1500 rows", err)

    def test_documents_are_stored_as_they_are_written(self):
        document = b'{"z": 1.10, "id":"doc/1", "a":%s, "t":"\\u00e9"}' % (b"9" * 78)
        path = self.saved("documents.jsonl", MARK + document + b"\r\n")
        self.good("import", path, "--key-column", "id")
        self.assertEqual(self.good("get", "doc/1"), document + b"\n")
        self.good("import", path, "--key-column", "id", "--value-column", "z", "--overwrite")
        self.assertEqual(self.good("get", "doc/1"), b"1.10\n")

    def test_an_option_without_effect_is_named(self):
        for option in ("--key-column=id", "--delimiter=;", "--etcd-user=root"):
            code, _, err = self.dev.run("import", option, stdin=lines("unused/", 2))
            self.assertEqual((code, err.count(option.split("=")[0] + " is ignored")), (OK, 1), err)
        table = b"id;value\nunused/t;1\n"
        self.assertNotIn("ignored", self.dev.run("import", "--key-column=id", stdin=table)[2])

    def test_a_database_of_etcd_is_recognized(self):
        page = bytes(8) + b"\4" + bytes(7) + b"\xed\xda\x0c\xed\2" + bytes(4075)
        code, _, err = self.dev.run("import", self.saved("snapshot.db", page))
        self.assertEqual(code, FAILED)
        self.assertIn("--from-etcd", err)

    def test_an_export_replaces_only_an_export_and_not_with_nothing(self):
        self.good("put", "again/a", "1")
        full, empty = (self.good("export", "--prefix", each) for each in ("again/", "agian/"))
        for earlier, prefix, is_harmless in (
                (b"", "agian/", True), (empty, "agian/", True), (empty, "again/", True),
                (full, "again/", True), (full, "agian/", False), (b"key,value\n", "again/", False),
                (b"no line end", "again/", False), (lines("mine/", 1), "again/", False)):
            export = "export", "--prefix", prefix, "--to", self.saved("file", earlier)
            if not is_harmless:
                code, _, err = self.dev.run(*export)
                self.assertEqual((code, "--overwrite" in err), (FAILED, True), err)
                self.assertEqual(os.listdir(self.folder), ["file"])
                self.assertEqual(self.content("file"), earlier)
                export += ("--overwrite",)
            self.good(*export)
            self.assertIn(b'"rows":%d' % (prefix == "again/"), self.content("file"))

    def test_an_export_that_fails_leaves_the_earlier_file(self):
        def fill_disk():
            signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
            resource.setrlimit(resource.RLIMIT_FSIZE, (1000, 1000))

        self.good("import", stdin=lines("fails/", 100))
        self.saved("export", earlier := self.good("export", "--prefix", "fails/00000"))
        nobody = f"127.0.0.1:{cluster.free_port()}"
        full = self.plain("export", "--to", "export", "--router", self.dev.router,
                          preexec_fn=fill_disk, restore_signals=False)
        self.assertEqual(full.returncode, FAILED, full.stderr)
        self.assertIn("cannot write", full.stderr)
        self.assertEqual(self.plain("export", "--to", "export", "--router", nobody).returncode,
                         UNAVAILABLE)
        self.assertEqual(os.listdir(self.folder), ["export"])
        self.assertEqual(self.content("export"), earlier)
        piped = self.plain("export", "--router", nobody)
        self.assertEqual(self.dev.run("import", stdin=piped.stdout.encode())[0], FAILED)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
