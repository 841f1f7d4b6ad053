#!/usr/bin/python3
"""What ./dev does around the builds: it waits for the package manager, and selects tests by a filter."""

import json
import os
import re
import signal
import pathlib
import subprocess
import sys
import tempfile
import unittest

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BUILD = sys.argv.pop(1) if len(sys.argv) > 1 else None

LOCKED = ("E: Could not get lock /var/lib/dpkg/lock-frontend. It is held by process 4711 (apt-get)\n"
          "E: Unable to acquire the dpkg frontend lock, is another process using it?")


def meson_tests():
    return json.loads(pathlib.Path(BUILD, "meson-info/intro-tests.json").read_text())


class PackageManager(unittest.TestCase):
    """`need` against an apt-get that fails as often as it is told."""

    def need(self, failures, text, wait_s):
        with tempfile.TemporaryDirectory() as directory:
            def program(name, script):
                path = os.path.join(directory, name)
                with open(path, "w", encoding="utf-8") as file:
                    file.write("#!/bin/bash\n" + script)
                os.chmod(path, 0o755)

            calls = os.path.join(directory, "calls")
            program("dpkg-query", "exit 1\n")
            program("sudo", 'exec "$@"\n')
            program("apt-get", f"""echo "$1" >>{calls}
                if (($(grep -c . {calls}) <= {failures})); then echo '{text}' >&2; exit 100; fi\n""")
            done = subprocess.run(
                ["bash", "-c", f"source {ROOT}/dev; package_manager_wait_s={wait_s} package_manager_poll_s=1; "
                               "need no-such-package"],
                env={**os.environ, "PATH": f"{directory}:{os.environ['PATH']}"}, capture_output=True, text=True,
                check=False)
            with open(calls, encoding="utf-8") as file:
                return done.returncode, done.stderr, file.read().split()

    def test_waits_while_another_has_the_lock(self):
        code, err, calls = self.need(2, LOCKED, 120)
        self.assertEqual(code, 0, err)
        self.assertEqual(calls, ["update", "update", "update", "install"])
        self.assertIn("Waiting for the package manager", err)
        self.assertIn("held by process 4711", err)

    def test_gives_up_in_time_and_says_why(self):
        code, err, _ = self.need(99, LOCKED, 1)
        self.assertEqual(code, 1)
        self.assertIn("another process has its lock", err)

    def test_waits_for_nothing_else(self):
        code, err, calls = self.need(99, "E: Temporary failure resolving deb.debian.org", 120)
        self.assertEqual(code, 1)
        self.assertEqual(calls, ["update"])
        self.assertIn("is the network there?", err)


class Commands(unittest.TestCase):
    def dev(self, *arguments):
        return subprocess.run([f"{ROOT}/dev", *arguments], capture_output=True, text=True, check=False)

    def test_each_is_listed_and_has_help(self):
        listed = self.dev("help").stdout
        for name in (file.removesuffix(".sh") for file in os.listdir(f"{ROOT}/.dev/commands")):
            self.assertRegex(listed, f"\n    {name} +[a-zA-Z]")
            done = self.dev(name, "--help")
            self.assertEqual((done.returncode, done.stdout.split()[:2]), (0, ["./dev", name]), done.stderr)

    def test_each_experiment_is_listed_and_has_the_help_of_its_script(self):
        released = """backup clients compare etcd-size faults kubernetes-size leases placement quiet scale-out size
            snapshot soak stalled-clients threads transactions waits watch zones""".split()
        listed = self.dev("bench", "--help").stdout
        for name in released:
            self.assertRegex(listed, f"\n    {name} +[A-Z]")
            done = self.dev("bench", name, "--help")
            self.assertEqual((done.returncode, done.stdout.split()[:4]), (0, ["usage:", "./dev", "bench", name]),
                             done.stderr)

    def test_an_unknown_one_names_the_way_out(self):
        done = self.dev("tset")
        self.assertEqual(done.returncode, 1)
        self.assertIn("./dev help", done.stderr)


class Prose(unittest.TestCase):
    def test_wide_prose_is_found_and_wrapped_and_nothing_else(self):
        kept = "| " + "cell " * 30 + "|\n\n```\n" + "code " * 30 + "\n```\n\n"
        with tempfile.NamedTemporaryFile("w+", suffix=".md") as file:
            file.write(kept + "- " + "a" * 96 + " b - c\n")
            file.flush()
            codes = [subprocess.run([f"{ROOT}/.dev/prose.py", *options, file.name], check=False,
                                    stdout=subprocess.DEVNULL).returncode for options in ([], ["--wrap"], [])]
            self.assertEqual(codes, [1, 0, 0])
            file.seek(0)
            self.assertEqual(file.read(), kept + "- " + "a" * 96 + "\n  b - c\n")


class Links(unittest.TestCase):
    def test_only_those_that_lead_nowhere_are_found(self):
        with tempfile.TemporaryDirectory() as directory:
            page, other = pathlib.Path(directory, "page.md"), pathlib.Path(directory, "other.md")
            other.write_text("# The `put` call, at 0.6 ms\n## Twice\n## Twice\n```\n# comment\n```\n")
            page.write_text("# Top\n[a](#top) [b](other.md#the-put-call-at-06-ms) [c](other.md#twice-1)\n"
                            "[d](https://example.org/x) `[e](code)` [two\nlines](gone.md)\n"
                            "![f](gone.svg) [g](other.md#comment) [h](#twice)\n\n[i]: lost.md\n")
            done = subprocess.run([f"{ROOT}/.dev/links.py", page], check=False,
                                  capture_output=True, text=True)
        self.assertEqual(done.returncode, 1)
        self.assertEqual([line.split(": ")[2] for line in done.stdout.splitlines()],
                         ["gone.md", "gone.svg", "other.md#comment", "#twice", "lost.md"])

    def test_code_cites_only_what_is_in_the_tree(self):
        with tempfile.NamedTemporaryFile("w", suffix=".c") as file:
            file.write('/* docs/reading.md, "Watches"; base/codec.h; README.md; build/docs/made.md.\n'
                       ' * docs/gone.md, docs/gone/, base/gone.c, GONE.md, docs/reading.md, "Gone". */\n')
            file.flush()
            done = subprocess.run([f"{ROOT}/.dev/links.py", file.name], check=False,
                                  capture_output=True, text=True)
        self.assertEqual(done.returncode, 1)
        self.assertEqual([line.split(": ")[2] for line in done.stdout.splitlines()],
                         ["docs/gone.md", "docs/gone/", "base/gone.c", "GONE.md", "docs/reading.md"])


class Flags(unittest.TestCase):
    def test_only_those_that_do_not_exist_are_found(self):
        with tempfile.NamedTemporaryFile("w", suffix=".md") as file:
            file.write("`flotilla admin`, `--no-stale`, `--stael`, `etcd --other`, `flotilla gte`\n"
                       "```sh\nflotilla get k --stale \\\n  --prefix '--x' | grep --color\n```\n")
            file.flush()
            done = subprocess.run([f"{ROOT}/.dev/manual.py", file.name], check=False,
                                  capture_output=True, text=True)
        self.assertEqual(done.returncode, 1)
        self.assertEqual([line.split(": ")[2].split(";")[0] for line in done.stdout.splitlines()],
                         ["no command has the flag --stael", "flotilla has no command 'gte'",
                          "flotilla get has no flag --prefix"])


class NewFiles(unittest.TestCase):
    def test_a_file_of_the_release_is_not_new_although_it_was_moved_and_edited(self):
        sys.dont_write_bytecode = True
        sys.path.insert(0, f"{ROOT}/.dev")
        import lint_new
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

        def git(*arguments):
            subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.org", *arguments],
                           cwd=root, check=True, capture_output=True)
        old = "".join(f"line {number}\n" for number in range(50))
        (root / "old.c").write_text(old)
        git("init")
        git("add", ".")
        git("commit", "-m", "release")
        git("mv", "old.c", "moved.c")
        (root / "moved.c").write_text(old + "one more\n")
        (root / "added.c").write_text("int added;\n")
        git("add", ".")
        git("commit", "-m", "later")
        (root / "untracked.py").write_text("pass\n")
        self.assertEqual(lint_new.new_files(root, "HEAD^"), ["added.c", "untracked.py"])
        covered = lint_new.new_files(root, "HEAD^")
        self.assertEqual(lint_new.changed_since(root, "HEAD", covered), ["untracked.py"])
        for name in "added.c", "moved.c":
            (root / name).write_text(old + "edited\n" if name == "moved.c" else "int edited;\n")
        self.assertEqual(lint_new.changed_since(root, "HEAD", covered), ["added.c", "untracked.py"])
        git("mv", "moved.c", "far.c")
        for text, changed in ('#include "far.h"\n' + old, []), (old + "int new;\n", ["far.c"]):
            (root / "far.c").write_text(text)
            self.assertEqual(lint_new.changed_since(root, "HEAD", ["far.c"]), changed)


class FaultyRocksdb(unittest.TestCase):
    def test_configuring_refuses_it_and_says_the_way_out(self):
        environment = {name: value for name, value in os.environ.items() if name != "PKG_CONFIG_PATH"}
        if subprocess.run(["pkg-config", "--exact-version=7.8.3", "rocksdb"], env=environment, check=False).returncode:
            self.skipTest("the system's RocksDB is not the faulty one")
        with tempfile.TemporaryDirectory() as build:
            done = subprocess.run(["meson", "setup", build, ROOT], env=environment, capture_output=True, text=True,
                                  check=False)
        self.assertNotEqual(done.returncode, 0)
        self.assertRegex(done.stdout, "loses rows in silence when a snapshot.*dev libraries --path")


class SideBySide(unittest.TestCase):
    """The scheduler of cluster tests, with scripts that note when they begin and end."""

    def schedule(self, scripts, *options):
        """Returns the exit code of each script, and what they have noted, in order."""
        self.directory = directory = self.enterContext(tempfile.TemporaryDirectory())
        for name, text in scripts.items():
            with open(f"{directory}/{name}", "w", encoding="utf-8") as file:
                file.write(f"#!/bin/bash\necho +{name} >>notes\n{text}\necho -{name} >>notes\n")
            os.chmod(f"{directory}/{name}", 0o755)
        done = subprocess.run([f"{ROOT}/.dev/side_by_side.py", "--logs", "logs", *options, *scripts],
                              cwd=directory, capture_output=True, text=True, check=True)
        rows = [line.split("\t") for line in done.stdout.splitlines()]
        return {row[2]: int(row[0]) for row in rows}, self.read("notes").split()

    def read(self, name):
        with open(f"{self.directory}/{name}", encoding="utf-8") as file:
            return file.read()

    def test_two_run_at_once_with_logs_and_ports_of_their_own(self):
        meet = "echo $TEST_PORTS; until grep -q +{} notes; do sleep 0.01; done"
        codes, _ = self.schedule({"a": meet.format("b"), "b": meet.format("a")}, "--jobs=2", "--timeout-s=30")
        self.assertEqual(codes, {"a": 0, "b": 0})
        self.assertEqual([self.read("logs/a.log"), self.read("logs/b.log")], ["12000-20999\n", "21000-29999\n"])

    def test_the_longest_begins_first(self):
        _, notes = self.schedule({"a": "# Takes about 2 s.", "b": "", "c": "# Takes about 50 s."}, "--jobs=1")
        self.assertEqual(notes, ["+c", "-c", "+b", "-b", "+a", "-a"])

    def test_nothing_runs_beside_who_must_be_alone_and_no_load_beside_a_load(self):
        alone, loads = "# Runs alone: it must.\nsleep 0.2", "# Loads the machine: it does.\nsleep 0.2"
        _, notes = self.schedule({"a": alone, "b": alone, "c": loads, "d": loads}, "--jobs=4")
        self.assertEqual(notes, ["+c", "-c", "+d", "-d", "+a", "-a", "+b", "-b"])

    def test_every_end_is_reported_as_it_was(self):
        codes, _ = self.schedule({"a": "exit 3", "b": "exit 77", "c": "kill -USR1 $$"}, "--jobs=2")
        self.assertEqual(codes, {"a": 3, "b": 77, "c": -signal.SIGUSR1})
        codes, _ = self.schedule({"a": "exec sleep 60"}, "--jobs=1", "--timeout-s=1")
        self.assertEqual(codes, {"a": 124})


class ThreadSanitizer(unittest.TestCase):
    def test_what_it_leaves_out_starts_no_thread(self):
        if not BUILD:
            self.skipTest("the build directory is not given")
        with open(f"{ROOT}/tests/meson.build", encoding="utf-8") as file:
            folders = re.findall(r"\w+", re.search(r"^without_threads = ([^]]*)", file.read(), re.M).group(1))
        programs = [test["cmd"][0] for test in meson_tests()
                    if os.path.basename(os.path.dirname(test["cmd"][0])) in folders
                    or test["name"] == "range"]
        self.assertGreater(len(programs), 0)
        for program in programs:
            imported = subprocess.check_output(["objdump", "--dynamic-reloc", program], text=True)
            self.assertNotRegex(imported, r" (pthread_create|thrd_create|rocksdb_|grpc_)",
                                f"{program}: give it single_threaded_dep, or let the thread sanitizer run it")


class Paths(unittest.TestCase):
    def chosen(self, path):
        if not BUILD:
            self.skipTest("the build directory is not given")
        done = subprocess.run([f"{ROOT}/.dev/tests_of.py", BUILD, path], cwd=ROOT, text=True,
                              capture_output=True, check=False)
        return done.stderr or [line.split("\t")[1:3] for line in done.stdout.splitlines()]

    def test_a_file_gets_its_namesake_or_else_its_folder(self):
        self.assertEqual(self.chosen("range/drain.c"), [["range", "@(range_drain)/*"]])
        (program, pattern), = self.chosen("range/snapshot")
        self.assertEqual(program, "range")
        self.assertIn("range_snapshots", pattern)

    def test_cases_that_a_macro_defines_count(self):
        self.assertIn("memory_engine|", self.chosen("storage/mvcc.c")[0][1])

    def test_a_top_folder_gets_its_cluster_tests_and_no_program_that_borrows_a_fixture(self):
        self.assertIn(["tests/cluster/leases/leases_test.py"], self.chosen("leases"))
        self.assertIn(["range", "-"], self.chosen("range"))
        self.assertNotIn("router", [name for name, *_ in self.chosen("range")])

    def test_a_path_without_tests_is_an_error(self):
        self.assertIn("no test belongs", self.chosen("README.md"))
        self.assertIn("there is no", self.chosen("rnage"))


class Stages(unittest.TestCase):
    def stages_run(self, keep_going):
        script = f"""source .dev/test/stages.sh; say() {{ :; }}
            stages={self.enterContext(tempfile.TemporaryDirectory())} keep_going={keep_going}
            stage first true; stage second false; stage third true
            basename -as .stage "$stages"/*.stage | xargs; stages_not_run"""
        return subprocess.check_output(["bash", "-c", script], cwd=ROOT, text=True)

    def test_none_begins_after_a_failure_unless_asked_for(self):
        self.assertRegex(self.stages_run("false"), "^first second\nNot run after the failure: third")
        self.assertEqual(self.stages_run("true"), "first second third\n")


class Filter(unittest.TestCase):
    def test_only_criterions_programs_get_a_filter(self):
        """`--filter` is an argument that any other program refuses: those are in the suite `program`."""
        if not BUILD:
            self.skipTest("the build directory is not given")
        listed = meson_tests()
        self.assertGreater(len(listed), 10)
        for test in listed:
            with open(test["cmd"][0], "rb") as file:
                is_elf = file.read(4) == b"\x7fELF"
            criterion = is_elf and b"libcriterion" in subprocess.check_output(["readelf", "-d", file.name])
            self.assertEqual(criterion, not any(s.endswith("program") for s in test["suite"]), test["name"])


if __name__ == "__main__":
    unittest.main()
