#!/usr/bin/python3
"""The manual names no metric, flag or setting that the program lacks, and the check finds one."""

import pathlib
import subprocess
import sys
import tempfile
import unittest

CHECK = pathlib.Path(__file__).resolve().parents[2] / ".dev/manual.py"
RIGHT = """`flotilla_storage_sync_latency_seconds`, `storage_sync_latency_us`, `flotilla_cluster_*`,
`flotilla_client_call_seconds_bucket{kind="get"}`, `flotilla_put`, `range_leader_lost`, `--stale`,
the settings `retention` and `range-size`, `flotilla admin settings set safeguards on`
"""
WRONG = {
    "flotilla_storage_sync_latency_us": "`{}`",
    "flotilla_cluster_ranges_bucket": "```promql\nrate({}[1m])\n```",
    "flotilla_gone_*": "`{}`",
    "range_gone_total": "`{}`",
    "storage_sync_latency_ms": "`{}`",
    "retension": "```sh\nflotilla admin settings set {} 1h\n```",
    "safeguard": "The [settings](settings.md) `levels`, `moves` and\n`{}`.",
    "request-windows": "Raise `{}`.",
    "--stael": "`{}`",
    "--kye": "```console\n$ flotilla admin range split {} a\n```",
}


def check(*pages: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([sys.executable, "-B", CHECK, *pages], stdout=subprocess.PIPE, text=True,
                          check=False)


class Names(unittest.TestCase):
    def test_the_manual_names_only_what_exists(self) -> None:
        done = check()
        self.assertEqual(done.returncode, 0, done.stdout)

    def test_each_wrong_name_is_found_and_no_other(self) -> None:
        with tempfile.NamedTemporaryFile("w", suffix=".md") as page:
            print(RIGHT, *(text.format(name) for name, text in WRONG.items()), sep="\n\n",
                  file=page, flush=True)
            done = check(page.name)
        self.assertEqual(done.returncode, 1)
        self.assertEqual(len(done.stdout.splitlines()), len(WRONG), done.stdout)
        for name in WRONG:
            self.assertIn(name, done.stdout)


if __name__ == "__main__":
    unittest.main()
