#!/usr/bin/python3
"""./dev test reports no success for what it has not seen succeed."""

import json
import pathlib
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
PYTHON = """#!/usr/bin/python3
import unittest
class Suite(unittest.TestCase):
    {}
unittest.main(exit=False)
"""
PASSES = "def test_passes(self): pass"
SKIPS = "def test_skips(self): self.skipTest('no disk')"
FAILS = "def test_fails(self): self.fail('wrong sum')"
CRITERION = """#include <criterion/criterion.h>
Test(chosen, passes) {}
Test(chosen, skips) { cr_skip_test("no disk"); }
Test(other, fails) { cr_assert_fail(); }
"""
FAULTS = {
    "heap-use-after-free": ("address,undefined", "int *p = malloc(4); free(p); return *p;"),
    "signed integer overflow": ("address,undefined", "shared = 1 << 30; return shared * 4;"),
    "data race": ("thread", "pthread_t t; pthread_create(&t, 0, set, 0);"
                  "while (!__atomic_load_n(&done, __ATOMIC_RELAXED)) {} shared = 2;"),
}
SERVER = """#include <pthread.h>
#include <stdlib.h>
long done;
int shared;
void *set(void *none) { shared = 1; __atomic_store_n(&done, 1, __ATOMIC_RELAXED); return none; }
int main(void) { %s }
"""


class Runner(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write(self, name, text):
        path = self.folder / name
        path.write_text(text)
        path.chmod(0o755)
        return path

    def shell(self, script):
        subprocess.run(["bash", "-c", f"""source '{ROOT}/dev'; source .dev/commands/test.sh
            stages={self.folder}; cd $stages; {script}"""], check=True, capture_output=True)

    def run_scripts(self, *arguments):
        """Returns the exit code and the name of each."""
        self.shell(f'run() {{ "$root/.dev/side_by_side.py" --jobs 1 --logs logs "$@" >one.tsv; }}; '
                   f"stage one run {' '.join(arguments)}")
        return [row.split("\t")[::2] for row in (self.folder / "one.tsv").read_text().splitlines()]

    def run_cases(self, *methods):
        self.write("a_test.py", PYTHON.format("\n    ".join(methods)))
        return int(self.run_scripts("a_test.py")[0][0])

    def expect(self, passed, failed, skipped, words, allowed=None):
        strict = [] if allowed is None else ["--allowed-skips", self.write("allowed", allowed)]
        done = subprocess.run([ROOT / ".dev/summary.py", ".", *strict], cwd=self.folder,
                              capture_output=True, text=True, check=False)
        self.assertIn(words, done.stderr)
        self.assertEqual(json.loads(done.stdout.splitlines()[0]),
                         {"passed": passed, "failed": failed, "skipped": skipped, "wall_s": 0})
        self.assertEqual(done.returncode, 0 if passed and not failed else 1)

    def test_a_file_in_which_no_case_ran_has_not_passed(self):
        for body in SKIPS, "pass", "def setUpClass(): raise unittest.SkipTest('x')\n    " + PASSES:
            self.assertEqual(self.run_cases(body), 77)
            self.expect(0, 0, 1, "no test ran")

    def test_a_skip_is_named_and_fails_ci_unless_it_is_listed(self):
        name = "a_test.py Suite::test_skips"
        self.assertEqual(self.run_cases(PASSES, SKIPS), 0)
        self.expect(1, 0, 1, f"SKIPPED one: {name}: no disk")
        self.expect(1, 1, 0, f"FAILED one: {name}", allowed="a_test.py\n")
        self.expect(1, 0, 1, f"SKIPPED one: {name}", allowed=f"# Why.\n{name}\n")

    def test_a_failed_case_counts_although_its_file_exits_with_0(self):
        self.assertEqual(self.run_cases(PASSES, FAILS), 1)
        self.expect(1, 1, 0, "wrong sum")

    def test_a_script_can_skip_a_part_or_all(self):
        self.write("part", "#!/bin/sh\necho skipped: no root")
        self.write("all", "#!/bin/sh\nexit 77")
        self.run_scripts("part", "all")
        self.expect(1, 0, 2, "part: no root")

    def test_criterions_skips_count_but_not_what_a_filter_leaves_out(self):
        self.write("unit.c", CRITERION)
        self.write("meson.build", "project('p')\ntest('u', find_program('u'), suite: 'realtime')")
        self.shell("gcc unit.c -lcriterion -o u; meson setup build/b; filter=chosen;"
                   "stage one run_realtime_tests b")
        self.expect(1, 0, 1, "SKIPPED one: u chosen::skips: no disk")

    def test_no_unit_test_is_disabled(self):
        """Criterion lists it like one that a filter has left out."""
        for path in (ROOT / "tests").rglob("*.c"):
            self.assertNotRegex(path.read_text(), r"Test(Suite)?\([^)]*\.disabled", path)

    def test_a_stage_that_fails_or_never_ends_is_a_failure(self):
        self.run_cases(PASSES)
        self.shell("stage broken die no compiler; : >cut.stage")
        self.expect(1, 2, 0, "no compiler")

    def test_a_sanitizers_report_fails_a_test_that_ignores_the_process(self):
        self.write("careless", "#!/bin/sh\n./server 2>/dev/null\nexit 0")
        for words, (sanitizers, body) in FAULTS.items():
            self.write("server.c", SERVER % body)
            self.shell(f"clang -fuse-ld=lld -fsanitize={sanitizers} server.c -o server")
            self.run_scripts("careless")
            self.expect(0, 1, 0, words)

    def test_variants_get_their_programs_and_begin_by_their_last_times(self):
        self.write("a", "#!/bin/sh\necho $FLOTILLA_BIN")
        times = self.write("times", '{"a@asan": {"wall_s": 500}}')
        self.assertEqual(self.run_scripts("--times", "times", "a", "a@asan"),
                         [["0", "a@asan"], ["0", "a"]])
        self.assertIn("/build/asan/", (self.folder / "logs/a@asan.log").read_text())
        self.assertEqual(json.loads(times.read_text()).keys(), {"a", "a@asan"})


if __name__ == "__main__":
    unittest.main()
