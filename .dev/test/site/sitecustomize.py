"""Makes unittest list its cases as Criterion does, for .dev/cases.py.

Python loads this file at its start, because the test runners put its folder on PYTHONPATH. A test
therefore cannot forget to report, however it calls unittest."""

import sys


def list_cases_after_each_run() -> None:
    import time
    import unittest

    def name_of(test: unittest.TestCase) -> str:
        words = test.id().replace("__main__.", "").split()
        if words[0].startswith(("setUp", "tearDown")):  # as in "setUpClass (Suite)"
            return f"{words[1].strip('()')}::{words[0]}"
        return "::".join(words[0].rsplit(".", 1))

    class Listing(unittest.TextTestResult):
        def startTestRun(self) -> None:
            self.passes: list[str] = []

        def startTest(self, test: unittest.TestCase) -> None:
            super().startTest(test)
            self.began = time.monotonic()

        def addSuccess(self, test: unittest.TestCase) -> None:
            super().addSuccess(test)
            self.passes.append(f"[PASS] {name_of(test)}: ({time.monotonic() - self.began:.2f}s)")

        def stopTestRun(self) -> None:
            lines = [*self.passes,
                     *(f"[SKIP] {name_of(test)}: {why}" for test, why in self.skipped),
                     *(f"[SKIP] {name_of(test)}: it is expected to fail"
                       for test, _ in self.expectedFailures),
                     *(f"[FAIL] {name_of(test)}: " for test, _ in self.failures + self.errors)]
            print("", *lines or ["[SKIP] unittest::main: it found no cases"], sep="\n",
                  file=sys.stderr, flush=True)

    setattr(unittest.TextTestRunner, "resultclass", Listing)


if any(word.endswith("_test.py") for word in sys.orig_argv):  # other programs stay quick to start
    list_cases_after_each_run()
