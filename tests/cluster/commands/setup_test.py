#!/usr/bin/python3
"""What `flotilla setup` writes, keeps and refuses. setup_steps_test.py starts the cluster."""

# Only in CI: it needs several seconds of processor time.

import contextlib
import pathlib
import shutil
import subprocess
import tempfile
import unittest

import cluster

HOSTS = ("db1.example", "192.0.2.2", "2001:db8::3")


def contents(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*")
            if path.is_file() and ".partial" not in str(path)}


class Setup(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.folder = self.top / "ada's cluster"

    def set_up(self, *words):
        code, out, err = cluster.run(["setup", self.folder, *words])
        self.assertEqual((code, err), (0, ""))
        return out

    def refused(self, advice, *words):
        before = sorted(self.top.rglob("*")), contents(self.top)
        code, out, err = cluster.run(["setup", self.folder, *words])
        self.assertEqual((code, out), (2, ""), err)
        self.assertIn(advice, err)
        self.assertEqual((sorted(self.top.rglob("*")), contents(self.top)), before)
        return err

    def test_a_forgotten_folder_is_noticed(self):
        self.enterContext(contextlib.chdir(self.top))
        self.folder = "db0.example"
        self.refused("the folder comes first", *HOSTS)

    def test_bad_input_writes_nothing(self):
        for few in range(3):
            self.refused("needs three hosts", *HOSTS[:few])
        for twin in "DB1.example.", "2001:DB8:0::3":
            self.refused("named twice", *HOSTS, twin)
        for name in "", "a:7001", "../a", "a,b", "a b", "me@a", "[::2]", "192.0.2.256", "7", "a..b":
            self.refused("not a DNS name", *HOSTS, name)
        for name in "localhost", "127.0.0.2", "0.0.0.0", "::":
            self.refused("cannot be reached", *HOSTS, name)
        self.refused("too long", *HOSTS, "a" * 251)
        self.refused("name of another", *HOSTS, "a" * 64 + ".b", "a" * 64 + ".c")
        for target in "", "-", "backups", "/", "/a b", "/home/a", "s4://a", "kafka://a/b", "s3://a":
            self.refused("--backup: ", *HOSTS, "--backup", target)
        self.refused("need a target", *HOSTS, "--s3-region", "eu-west-1")
        self.assertNotIn("sesame", self.refused("credentials", "--backup", "s3://a:sesame@b/c"))

    def test_something_else_is_left_alone(self):
        self.folder.touch()
        self.refused("new or empty folder", *HOSTS)
        self.folder.unlink()
        (self.folder / "photos").mkdir(parents=True)
        self.refused("holds something else", *HOSTS)

    def test_later_runs_only_add(self):
        self.set_up(*HOSTS)
        (self.folder / "host-db1.example/node-main.yaml").write_text("edited")
        before = contents(self.folder)
        self.assertNotIn("host-db1", self.set_up("db4.example"))
        self.assertIn("host-db1", self.set_up("--backup", "/mnt/a"))
        self.set_up(*reversed(HOSTS), "--backup", "/mnt/a")
        after = contents(self.folder)
        self.assertEqual({name for name in before if before[name] != after[name]},
                         {"flotilla-hosts", "operator/env"})
        self.assertNotIn("host-db4.example/placement-main.yaml", after)
        self.refused("another backup", "db5.example", "--backup", "/mnt/b")
        shutil.rmtree(self.folder / "operator/ca")
        self.refused("put it back", "db5.example")

    def test_only_a_later_backup_needs_a_step_for_its_user(self):
        for _ in range(2):
            self.assertNotIn("add-backup-user.sh", self.set_up(*HOSTS, "--backup", "/mnt/a"))
        self.assertEqual([path.read_text() for path in self.folder.glob("host-*/*.env")],
                         ["FLAGS=--backup-user\n"] * 3)
        self.folder = self.top / "later"
        self.assertNotIn("add-backup-user.sh", self.set_up(*HOSTS))
        for _ in range(2):
            self.assertIn("add-backup-user.sh", self.set_up("--backup", "/mnt/a"))
        self.assertEqual(list(self.folder.glob("host-*/*.env")), [])

    def test_the_operator_s_files_work_and_stay_private(self):
        self.set_up(*HOSTS)
        script = '. "$0"; openssl pkcs12 -in "$FLOTILLA_CERTS_DIR/browser.p12" -passin "$1" -noenc'
        printed = subprocess.check_output(
            ["sh", "-c", script, self.folder / "operator/env", "pass:flotilla"])
        files = contents(self.folder)
        for name in "tls.crt", "tls.key":
            self.assertIn(files[f"operator/root/{name}"], printed)
        keys = [key for name, key in files.items() if name.endswith(".key")]
        self.assertEqual(len(set(keys)), 8)
        self.assertEqual([p for p in self.folder.rglob("*") if p.stat().st_mode & 0o077], [])

    def test_s3_credentials_go_to_the_first_host(self):
        credentials = self.top / "credentials"
        credentials.touch(0o600)
        credentials.write_text("[default]\n")
        self.set_up(*HOSTS, "--backup", "s3://a/b", "--s3-endpoint", "https://s3.example",
                    "--s3-region", "eu-west-1", "--s3-credentials-file", credentials)
        files = contents(self.folder / "host-db1.example")
        self.assertEqual(files["certs/backup-main/s3-credentials"], b"[default]\n")
        self.assertIn(b'to: s3://a/b\ns3-endpoint: "https://s3.example"\ns3-region: eu-west-1\n'
                      b"s3-credentials-file: /etc/flotilla/certs/backup-main/s3-credentials\n",
                      files["backup-main.yaml"])

    def test_plaintext_to_s3_needs_a_flag_which_both_jobs_get(self):
        backup = "--backup", "s3://a/b", "--s3-endpoint", "http://s3.example"
        self.refused("--insecure-endpoint", *HOSTS, *backup)
        self.set_up(*HOSTS, *backup, "--insecure-endpoint")
        primary, self.folder = self.folder, self.top / "west"
        self.set_up("dr1.example", "dr2.example", "dr3.example", "--standby-of", primary)
        for file in (primary / "host-db1.example/backup-main.env",
                     self.folder / "host-dr1.example/standby-main.env"):
            self.assertEqual(file.read_text(), "FLAGS=--insecure-endpoint\n")

    def test_a_standby_shares_the_ca_and_follows_the_backup(self):
        credentials = self.top / "credentials"
        credentials.touch(0o600)
        credentials.write_text("[default]\n")
        primary, hosts = self.folder, ("dr1.example", "dr2.example", "dr3.example")
        self.set_up(*HOSTS)
        self.refused("its own standby", "--standby-of", primary)
        self.folder = self.top / "west"
        self.refused("add one with", *hosts, "--standby-of", primary)
        self.refused("is none", *hosts, "--standby-of", self.top)
        self.folder = primary
        self.set_up("--backup", "s3://a/b", "--s3-endpoint", "https://s3.example",
                    "--s3-credentials-file", credentials)
        self.folder = self.top / "west"
        self.refused("takes no backups", *hosts, "--standby-of", primary, "--backup", "/mnt/a")
        self.set_up(*hosts, "--standby-of", primary)
        files = contents(self.folder / "host-dr1.example")
        self.assertEqual(files["certs/node-main/ca.crt"], contents(primary)["operator/root/ca.crt"])
        self.assertIn(b"standby: true\n", files["placement-main.yaml"])
        self.assertEqual(files["certs/standby-main/s3-credentials"], b"[default]\n")
        self.assertIn(b'from: s3://a/b\ns3-endpoint: "https://s3.example"\n',
                      files["standby-main.yaml"])
        self.assertIn(b"standby follow", files["flotilla-standby@.service"])
        self.folder = self.top / "other"
        self.set_up(*hosts)
        self.refused("not the primary's CA", "--standby-of", primary)

    def test_a_drill_has_no_certificate_of_its_primary(self):
        primary, hosts = self.folder, ("dr1.example", "dr2.example", "dr3.example")
        self.set_up(*HOSTS, "--backup", "/mnt/a")
        self.folder = self.top / "west"
        self.refused("give either", *hosts, "--standby-of", primary, "--drill-of", primary)
        self.set_up(*hosts, "--standby-of", primary)
        self.refused("valid in production", "--drill-of", primary)
        self.folder = self.top / "staging"
        (primary / "operator/ca").rename(self.top / "safe")
        for _ in range(2):
            self.assertIn("with its own CA", self.set_up(*hosts, "--drill-of", primary))
        (self.top / "safe").rename(primary / "operator/ca")
        self.refused("not the primary's CA", "--standby-of", primary)
        self.set_up("dr4.example")
        files = contents(self.folder)
        self.assertIn(b"standby: true\n", files["host-dr1.example/placement-main.yaml"])
        self.assertIn(b"from: /mnt/a\n", files["host-dr1.example/standby-main.yaml"])
        self.assertEqual({text for name, text in files.items() if name.endswith("ca.crt")},
                         {files["operator/ca/ca.crt"]})
        self.assertNotIn(contents(primary)["operator/ca/ca.crt"], files.values())

    def test_a_backup_is_pruned_only_in_a_new_folder_or_when_told(self):
        for period in "", "7", "0s", "6m", "-1d", "soon", "7d\n":
            self.refused("--backup-keep must", *HOSTS, f"--backup-keep={period}")
        options = self.folder / "host-db1.example/backup-main.yaml"
        self.set_up(*HOSTS)
        self.assertIn("keeps the last 7d", self.set_up("--backup", "/mnt/a"))
        self.assertIn("\nkeep-for: 7d\n", options.read_text())
        (self.folder / "operator/backup-keep").unlink()  # as in a folder of 0.5.0
        options.unlink()
        for _ in range(2):
            self.assertIn("never pruned", self.set_up(*HOSTS, "--backup", "/mnt/a"))
        before = options.read_text()
        self.assertNotIn("keep-for", before)
        for period in "30d", "forever", "36h":
            self.assertIn("restart flotilla-backup@main", self.set_up("--backup-keep", period))
            self.set_up("--backup", "/mnt/a")
            self.assertEqual(options.read_text(), f"{before}\nkeep-for: {period}\n")

    def test_an_earlier_first_host_is_warned_of(self):
        self.assertNotIn("second cluster", self.set_up(*HOSTS))
        options = self.folder / "host-db1.example/placement-main.yaml"
        options.write_text(options.read_text().replace("bootstrap: true\n", "#"))
        self.assertIn("second cluster", self.set_up())

    def test_the_key_goes_to_the_backup_and_its_follower_and_is_never_replaced(self):
        key = self.top / "key"
        key.touch(0o600)
        encrypted = "--backup", "/mnt/a", "--backup-key-file", key
        key.write_text("sesame")
        self.assertNotIn("sesame", self.refused("has no key", *HOSTS, *encrypted))
        self.refused("is empty", *HOSTS, *encrypted[:3], "")
        key.write_text("ab" * 32)
        self.refused("needs --backup", *HOSTS, *encrypted[2:])
        self.assertIn("is encrypted", self.set_up(*HOSTS, *encrypted))
        self.set_up(*encrypted)
        key.write_text("cd" * 32)
        self.refused("another backup", *encrypted)
        east, self.folder = self.folder, self.top / "west"
        self.set_up("dr1.example", "dr2.example", "dr3.example", "--standby-of", east)
        for options in (east / "host-db1.example/backup-main.yaml",
                        self.folder / "host-dr1.example/standby-main.yaml"):
            path = options.read_text().split("key-file: /etc/flotilla/")[1].split()[0]
            self.assertEqual((options.parent / path).read_text(), "ab" * 32)

    def test_two_folders_change_sides(self):
        east, west = self.folder, self.top / "west"
        self.set_up(*HOSTS, "--backup", "/mnt/east")
        self.folder = west
        self.refused("a host of the primary", *HOSTS, "--standby-of", east)
        self.set_up("dr1.example", "dr2.example", "dr3.example", "--standby-of", east)
        self.refused("follows that target", "--backup", "/mnt/east")
        self.set_up("--backup", "/mnt/west")
        self.assertFalse({"host-dr1.example/standby-main.yaml", "operator/standby-host"}
                         & set(contents(west)))
        self.folder = east
        self.set_up("--standby-of", west)
        files = contents(east)
        self.assertFalse({f"host-{HOSTS[0]}/backup-main.yaml", "operator/backup-host"} & set(files))
        self.assertIn(b"from: /mnt/west\n", files[f"host-{HOSTS[0]}/standby-main.yaml"])
        for host in HOSTS[:3]:
            self.assertIn(b"\nstandby: true\n", files[f"host-{host}/placement-main.yaml"])
        self.set_up("--standby-of", west)
        self.assertEqual(contents(east), files)

    def test_a_second_run_completes_one_that_was_killed(self):
        """The first run dies at its first fsync, then at its second, and so on."""
        source, library = self.top / "die.c", self.top / "die.so"
        source.write_text('#include <stdlib.h>\nint fsync(int fd) { static int calls; '
                          'if (++calls == atoi(getenv("DIE_AT"))) _Exit(9); return 0; }')
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source], check=True)

        def run(die_at):
            variables = {**cluster.environment(), "LD_PRELOAD": library, "DIE_AT": str(die_at)}
            return subprocess.run([cluster.BIN, "setup", self.folder, *HOSTS, "--backup", "/mnt/a"],
                                  env=variables, capture_output=True, check=False).returncode

        self.assertEqual(run(0), 0)
        names = set(contents(self.folder))
        for die_at in range(1, 45):  # into the first host's second server
            shutil.rmtree(self.folder)
            self.assertEqual(run(die_at), 9)
            keys = {n: key for n, key in contents(self.folder).items() if n.endswith(".key")}
            self.assertEqual(run(0), 0, die_at)
            files = contents(self.folder)
            self.assertEqual(set(files), names)
            self.assertLessEqual(keys.items(), files.items())
            self.assertEqual(len({files[n] for n in names if n.endswith("ca.crt")}), 1)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
