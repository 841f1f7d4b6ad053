#!/usr/bin/python3
"""One pass over all data leaves the rows in use cached, and a repeated scan becomes cached."""

# Takes about 8 s.

import contextlib
import pathlib
import unittest

import cluster

KEYS = 30000  # of 1 KB: several times the cache
BLOCK_BYTES = 4096


class LongPass(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = cluster.Cluster(nodes=1, ranges=1, node_options=[
            "--block-cache-bytes", "8MiB", "--write-buffer-bytes", "2MiB", "--compare-period-s", 0])
        self.addCleanup(self.cluster.close)
        self.cluster.start()
        self.command("bench", "put", "--keys", KEYS, "--count", KEYS, "--value-bytes", 1000,
                     "--random-values", "--distribution", "sequential", "--duration-s", 0,
                     "--no-verify")

    def command(self, *words: object) -> None:
        code, _, error = cluster.run(
            [*words, "--router", self.cluster.router_address, "--timeout-ms", 60000], 120)
        self.assertEqual(code, 0, error)

    def read_bytes(self) -> int:
        """By the threads that read the disk for clients, so without compactions."""
        total = 0
        for task in pathlib.Path(f"/proc/{self.cluster.nodes[0].child.pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has ended
                if "disk" in (task / "comm").read_text():
                    total += int((task / "io").read_text().split()[1])
        return total

    def blocks_read(self, *words: object) -> int:
        before = self.read_bytes()
        self.command(*words)
        return (self.read_bytes() - before) // BLOCK_BYTES

    def test_rows_in_use_outlast_a_pass(self) -> None:
        in_use = ("scan", "kv/000010000", "kv/000012000", "--keys-only")
        cold = self.blocks_read(*in_use)
        self.assertGreater(cold, 400)

        def is_cached() -> bool:
            return self.blocks_read(*in_use) < cold / 10

        def outlasts(words: tuple[str, ...]) -> bool:
            """A compaction may replace the rows' table meanwhile, so this is tried again."""
            cluster.wait_until("the rows in use are cached", is_cached, 60)
            self.assertGreater(self.blocks_read(*words), 5 * cold)
            return is_cached()

        for words in (("scan", "--keys-only"), ("scan", "--keys-only", "--reverse"),
                      ("scan", "--keys-only", "--reverse", "--per-range"),
                      ("scan", "--count-only"), ("export", "--to", "-")):
            cluster.wait_until(f"the rows outlast {words}", lambda: outlasts(words), 60)
        in_use = ("scan", "kv/000020000", "kv/000023000", "--keys-only")
        cluster.wait_until("a repeated scan enters the full cache", is_cached, 60)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
