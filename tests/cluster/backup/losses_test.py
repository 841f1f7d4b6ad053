#!/usr/bin/python3
"""A backup notices what its target has lost, and each refusal has a way out."""

# Takes about 40 s.
# Only in CI: it starts three clusters, and runs many commands.

import ctypes
import json
import pathlib
import shutil
import subprocess
import unittest
from typing import Any

import cluster
from backups import PATIENCE_S, Backup
from standbys import Standby


class Losses(unittest.TestCase):
    c: Any

    @classmethod
    def setUpClass(cls) -> None:
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=False))

    def setUp(self) -> None:
        self.target = pathlib.Path(self.c.path(self.id().rpartition(".")[2]))
        self.backup = Backup(str(self.target))

    def client(self, *words: object) -> str:
        code, out, err = cluster.run([*words, "--router", self.c.router_address])
        self.assertEqual(code, 0, err)
        return str(out).strip()

    def put(self, key: str = "row/1") -> int:
        return int(json.loads(self.client("put", key, 100, "--json"))["version"])

    def job(self, *words: object, code: int = 0) -> str:
        """Returns its complaints."""
        place = "--to" if "run" in words else "--from"
        result = cluster.run([*words, place, self.target, "--placement", self.c.placement_address],
                             PATIENCE_S)
        self.assertEqual(result[0], code, result)
        return str(result[2])

    def verify_with(self, placement: str, *options: str, code: int = 0) -> str:
        """Only the environment names the cluster. Returns the complaints."""
        done = subprocess.run([cluster.BIN, "backup", "verify", "--from", self.target, *options],
                              env={**cluster.environment(), "FLOTILLA_PLACEMENT": placement},
                              capture_output=True, text=True, timeout=PATIENCE_S, check=False)
        self.assertEqual(done.returncode, code, done)
        return done.stderr

    def back_up(self, *options: str, code: int = 0) -> str:
        return self.job("backup", "run", "--keep-history", *options, code=code)

    def launch(self, process: Any) -> Any:
        self.addCleanup(lambda: process.child and process.kill())
        return process.launch()

    def continuous(self) -> Any:
        agent = self.launch(self.backup.agent(self.c, "--continuous", "--interval", "200ms"))
        self.backup.wait_restorable(agent, self.put())
        return agent

    def manifests(self) -> list[pathlib.Path]:
        return sorted(self.target.glob("manifest/0*"))

    def test_an_empty_target_begins_no_backup_in_silence(self) -> None:
        self.back_up()
        away = self.target.rename(self.c.path("unmounted"))
        self.assertIn("Mount its volume", self.back_up("--continuous", code=1))
        away.rename(self.target)  # which fails unless that is still empty
        self.assertNotIn("empty", self.back_up())
        shutil.rmtree(self.target)
        self.back_up("--accept-loss")
        self.back_up()

    def test_a_moved_backup_goes_on_and_frees_its_old_place(self) -> None:
        self.back_up()
        old, self.target = self.target, self.target.rename(self.c.path("moved"))
        self.assertNotIn("a new backup", self.back_up())
        self.target = old
        self.assertIn("a new backup", self.back_up())

    def test_the_cluster_knows_of_missing_newest_files(self) -> None:
        self.put()
        self.back_up()
        kept = len(self.manifests())
        self.back_up()
        self.job("backup", "verify")
        for manifest in self.manifests()[kept:]:
            manifest.unlink()
        restore = "restore", "--prefix", "row/", "--overwrite"
        for words in ("backup", "verify"), ("backup", "run"), restore:
            self.assertIn("lacks its newest files", self.job(*words, code=1))
        self.assertIn("lacks its newest files", self.verify_with(self.c.placement_address, code=1))
        self.verify_with(self.c.placement_address, "--files-only")
        lost = f"127.0.0.1:{cluster.free_port()}"
        self.assertIn("--files-only", self.verify_with(lost, "--timeout-ms", "200", code=3))
        self.verify_with(lost, "--files-only")
        self.job(*restore, "--at", self.backup.newest())
        self.back_up("--accept-loss")
        self.job("backup", "verify")
        self.c.admin("holds", "drop", self.backup.command("backup", "list")["hold"], "--yes")
        self.assertIn("no record", self.job("backup", "verify", code=1))
        self.verify_with(self.c.placement_address)
        self.assertTrue(self.backup.command("backup", "verify")["ok"])

    def test_a_single_run_ends_the_continuous_one_only_with_consent(self) -> None:
        agent = self.continuous()
        version = self.put()
        self.back_up()
        self.assertGreaterEqual(self.backup.newest(), version)
        self.backup.wait_restorable(agent, self.put())
        self.assertIn("--take-over", self.back_up("--full", code=1))
        self.back_up("--full", "--take-over")
        self.assertEqual(agent.wait(PATIENCE_S), 1)

    def test_a_backup_and_its_standby_outlive_a_damaged_manifest(self) -> None:
        agent = self.continuous()
        second = self.enterContext(cluster.Cluster(nodes=1, ranges=1, secure=False))
        standby = Standby(second, self.backup)
        follower = self.launch(standby.follower())
        for index in -3, -1:
            for _ in range(3):
                standby.wait_moment(follower, self.put())
            self.assertEqual(agent.stop(PATIENCE_S), 0)
            standby.wait_moment(follower, self.backup.newest())
            self.manifests()[index].write_text("damaged")
            self.put(f"meanwhile/{index}")
            agent = self.continuous()
            self.job("restore", "--prefix", f"meanwhile/{index}", "--into", f"copy/{index}")
        standby.wait_moment(follower, self.put())
        rows = cluster.run(["scan", "--prefix", "meanwhile/", "--router", second.router_address])
        self.assertEqual(rows[1].count("meanwhile/"), 2, rows)

    def test_a_follower_waits_at_a_newer_format(self) -> None:
        self.back_up()
        second = self.enterContext(cluster.Cluster(nodes=1, ranges=1, secure=False))
        standby = Standby(second, self.backup)
        follower = self.launch(standby.follower())
        standby.wait_moment(follower)
        checksum, head = ctypes.CDLL("libxxhash.so.0").XXH3_64bits, b"FLOTMANI\xff"
        checksum.argtypes, checksum.restype = (ctypes.c_char_p, ctypes.c_size_t), ctypes.c_uint64
        draft = self.target / "draft"
        draft.write_bytes(head + checksum(head, len(head)).to_bytes(8, "little"))
        newer = draft.rename(self.target / f"manifest/{len(self.manifests()) + 1:012}")
        cluster.wait_until("the status names the cure",
                           lambda: "a newer flotilla" in str(standby.state()), PATIENCE_S, 0.5)
        self.assertTrue(follower.running(), follower.tail())
        self.assertIn(f"{newer.name} has a newer format", follower.log())
        code, _, err = cluster.run(["standby", "promote", "--force",
                                    "--placement", second.placement_address], PATIENCE_S)
        self.assertEqual((code, follower.wait(PATIENCE_S)), (0, 0), err + follower.tail())

    def test_a_later_hold_keeps_its_key_from_being_restored(self) -> None:
        self.put("stock/a")
        earlier = self.client("hold", "reserve", "10m", "--add", "stock/a -1")
        self.back_up()
        later = self.client("hold", "reserve", "10m", "--add", "stock/a -10")
        restore = "restore", "--prefix", "stock/", "--overwrite"
        self.assertIn(later, self.job(*restore, code=1))
        self.client("hold", "release", later)
        self.job(*restore)
        self.client("hold", "release", earlier)
        self.assertEqual(self.client("get", "stock/a"), "100")
        self.client("hold", "reserve", "10m", "--add", "stock/a -10")
        self.assertIn("count twice", self.job(*restore, "--ignore-holds"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
