#!/usr/bin/python3
"""`flotilla shell`, at a terminal and as the reader of a script."""

import os
import pathlib
import signal
import stat
import tempfile
import unittest

import cluster
from dev_cluster import FAILED, OK, USAGE, DevCluster
from terminal import Terminal

PROMPT = "flotilla> "


class Prompt(Terminal):
    def __init__(self, home, *options):
        super().__init__([cluster.BIN, "shell", *options], {"HOME": str(home), "LC_ALL": "C"}, cwd=home)

    def type(self, text):
        self.wait_listening()
        super().type(text)

    def has_child(self):
        """One that has come so far as to start threads."""
        children = pathlib.Path(f"/proc/{self.child.pid}/task/{self.child.pid}/children").read_text()
        return any(len(os.listdir(f"/proc/{pid}/task")) > 1 for pid in children.split())

    def enter(self, keys):
        """Returns what the command prints."""
        self.type(keys + "\n")
        self.expect("\n")
        return self.expect(PROMPT)


class Shell(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.dev = cls.enterClassContext(DevCluster())

    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def prompt(self, *options):
        prompt = self.enterContext(Prompt(self.home, "--router", self.dev.router,
                                          "--placement", f"127.0.0.1:{self.dev.port + 1}", *options))
        self.greeting = prompt.expect(PROMPT)
        return prompt

    def test_commands_get_the_options_of_the_shell_and_a_failure_does_not_end_it(self):
        prompt = self.prompt()
        self.assertIn("done", prompt.enter("put 'a key' \"grüß \\\"dich\\\"\"  # a comment"))
        self.assertEqual(self.dev.run("get", "a key")[1].decode(), 'grüß "dich"\n')
        self.assertIn("no key", prompt.enter("get nothing"))
        self.assertIn("a ' is not closed", prompt.enter("get 'a key"))
        self.assertIn("127.0.0.1:1", prompt.enter("get nothing --router 127.0.0.1:1"))
        self.assertIn("ADDRESS", prompt.enter("flotilla admin nodes"))
        prompt.type("\x04")
        self.assertEqual(prompt.finish()[0], OK)

    def test_an_option_that_means_something_else_is_not_handed_on(self):
        prompt = self.prompt("--json", "--history-file", "")
        self.assertIn('"found":false', prompt.enter("get nothing"))
        self.assertIn('"p50', prompt.enter("bench put --count 5 --clients 1"))
        self.assertEqual(os.listdir(self.home), [], "the bench's --json is a file to write")

    def test_tab_completes_commands_options_files_and_keys(self):
        self.dev.run("write", "--put", r'"tab/it\x27s \xff" odd', "--put", "tab/über umlaut",
                     "--put", "tab/plain-1 one", "--put", "tab/plain-2 two")
        (self.home / "letter.txt").write_text("from a file")
        prompt = self.prompt()
        self.assertEqual(prompt.enter("ge\ttab/p\t2"), "two\n")
        for start in "tab/i", "'tab/i", '"tab/it\'s ', r"tab/it\'s\ ":
            self.assertEqual(prompt.enter(f"get {start}\t"), "odd\n")
        self.assertEqual(prompt.enter("get tab/ü\t"), "umlaut\n")
        self.assertEqual(prompt.enter("scan --count\t--pre\ttab/p\t"), "2\n")
        prompt.enter("put tab/file --value-f\tlett\t")
        self.assertEqual(prompt.enter("get tab/f\t"), "from a file\n")
        prompt.type("get tab/plain-\t\t")
        prompt.expect("tab/plain-1")
        prompt.expect("tab/plain-2")

    def test_tab_does_not_type_what_only_the_first_keys_share(self):
        self.dev.run("write", *(x for i in range(150) for x in ("--put", f"many/a{i:03} a")), "--put", "many/b b")
        self.assertEqual(self.prompt().enter("get man\tb"), "b\n")

    def test_tab_gives_up_on_a_cluster_that_does_not_answer(self):
        prompt = self.prompt()
        router = self.dev.child("router")
        os.kill(router, signal.SIGSTOP)
        self.addCleanup(os.kill, router, signal.SIGCONT)
        self.assertIn("Usage", prompt.enter("get k\t --help"))

    def test_ctrl_c_ends_the_command_or_drops_the_line(self):
        self.dev.run("put", "watched", "first")
        prompt = self.prompt()
        prompt.type("watch watched --after 1\n")
        prompt.expect("first")
        Terminal.type(prompt, "\x03")
        prompt.expect(PROMPT)
        prompt.type("put watched -\n")
        cluster.wait_until("put runs", prompt.has_child)
        Terminal.type(prompt, "\x03")
        prompt.expect(PROMPT)
        prompt.type("delete watched")
        prompt.expect("delete watched")
        prompt.type("\x03")
        prompt.expect(PROMPT)
        prompt.enter("")
        self.assertEqual(prompt.enter("get watched"), "first\n")

    def test_history_is_kept_for_its_owner_alone(self):
        history = self.home / ".flotilla_history"
        history.touch()
        history.chmod(0o644)
        prompt = self.prompt()
        prompt.enter("put remembered 'the value'")
        prompt.enter("get remembered")
        prompt.enter(" put secret hunter2")
        prompt.type("\x04")
        prompt.finish()
        self.assertEqual(stat.S_IMODE(history.stat().st_mode), 0o600)
        self.assertNotIn("hunter2", history.read_text())
        self.assertEqual(self.prompt().enter("\x10"), "the value\n")

    def test_another_file_is_not_overwritten_by_the_history(self):
        (self.home / "notes").write_text("my notes\n")
        self.prompt("--history-file", "notes").enter("version")
        self.assertIn("not a history file", self.greeting)
        self.assertEqual((self.home / "notes").read_text(), "my notes\n")

    def test_a_script_ends_at_its_first_failure(self):
        script = b"\xef\xbb\xbf# saved on Windows\r\nput script/a 1\r\n\r\nget script/a"
        code, out, err = self.dev.run("shell", stdin=script)
        self.assertEqual((code, out.splitlines()[1:], err), (OK, [b"1"], ""))
        for line, wanted in (b"get script/none", FAILED), (b"get 'a", USAGE), (b"put script/a -", USAGE):
            code, _, err = self.dev.run("shell", stdin=b"\n" + line + b"\ndelete script/a\n")
            self.assertEqual(code, wanted, err)
            self.assertIn("line 2", err)
        self.assertEqual(self.dev.run("shell", stdin=b"exit\ndelete script/a\n")[0], OK)
        self.assertEqual(self.dev.run("get", "script/a")[1], b"1\n")


class Password(unittest.TestCase):
    def test_it_is_asked_for_once(self):
        with cluster.Cluster(nodes=1, ranges=1, secure=True) as c:
            home = pathlib.Path(c.directory)
            (home / "password").touch(0o600)
            (home / "password").write_text("correct horse\n")
            c.admin("user", "add", "alice")
            c.admin("user", "password", "alice", "--new-password-file", home / "password")
            c.admin("role", "add", "writer")
            c.admin("role", "grant", "writer", "read,write", "alice/")
            c.admin("user", "grant", "alice", "writer")
            (home / "anonymous").mkdir()
            cluster.shutil.copy(pathlib.Path(c.certs("root"), "ca.crt"), home / "anonymous")
            options = ["--router", f"127.0.0.1:{c.router.port}", "--certs-dir", home / "anonymous", "--user", "alice"]
            cluster.wait_until("all know of alice", lambda: cluster.run(
                ["put", "alice/key", "hers", *options, "--password-file", home / "password"])[0] == OK, poll_s=0.2)
            with Prompt(home, *options) as prompt:
                prompt.expect("Password: ")
                prompt.type("correct horse\n")
                self.assertNotIn("horse", prompt.expect(PROMPT))
                self.assertEqual(prompt.enter("get alice/k\t"), "hers\n")
                self.assertIn("permission", prompt.enter("get bob/key"))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
