#!/usr/bin/python3
"""Feeds deliver every change to each kind of sink, whatever is killed on the way."""

# Takes about 18 s.
# Only in CI: it needs kcat.

import ctypes
import itertools
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import unittest

import cluster
import kafka_mock
import kafka_strict


def parsed(text):
    return [json.loads(line) for line in text.splitlines()]


def in_files(directory):
    return parsed("".join(path.read_text() for path in sorted(directory.glob("changes/*"))))


class Feeds(unittest.TestCase):
    numbers = itertools.count()

    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=2, secure=True))

    def setUp(self):
        self.name = f"feed{next(self.numbers)}"
        self.prefix = self.name + "/"
        self.path = pathlib.Path(self.c.path(self.name))
        self.written = {}  # each key's values in order; None is a deletion
        self.c.admin("range", "split", "--key", self.prefix + "m")

    def write(self, **values):
        options = []
        for name, value in values.items():
            key = self.prefix + name
            options += ["--delete", key] if value is None else ["--put", f"{key} {value}"]
            self.written.setdefault(key, []).append(value)
        code, _, error = cluster.run(["write", "--router", self.c.router_address, *options])
        self.assertEqual(code, 0, error)

    def command(self, *words, code=0):
        """Returns the output, or the complaint."""
        actual, output, error = cluster.run(
            ["feed", *words, "--placement", self.c.placement_address])
        self.assertEqual(actual, code, error)
        return error if code else output

    def run_words(self, sink, *options):
        return ["run", self.name, "--prefix", self.prefix, "--to", str(sink), *options]

    def once(self, sink, *options, code=0):
        return self.command(*self.run_words(sink, "--once", *options), code=code)

    def launch(self, sink, *options, output=None, greeting="after version"):
        process = self.enterContext(subprocess.Popen(
            [cluster.BIN, "feed", *self.run_words(sink, *options), "--interval", "50ms",
             "--placement", self.c.placement_address],
            stdout=output, stderr=subprocess.PIPE, text=True, env=cluster.environment()))
        self.addCleanup(process.kill)
        self.assertIn(greeting, process.stderr.readline())
        return process

    def expect_end(self, process, code, words=""):
        self.assertEqual(process.wait(30), code)
        self.assertIn(words, process.stderr.read())

    def listed(self):
        feeds = json.loads(self.command("list", "--json"))["feeds"]
        return {feed["name"]: feed for feed in feeds}.get(self.name)

    def consume(self, lines, ordered=False):
        """Drops repeats and checks the marks. Returns each key's values."""
        values, seen, resolved, newest = {}, set(), 0, 0
        for line in lines:
            resolved = max(resolved, int(line.get("resolved", 0)))
            if "version" not in line or (line["key"], line["version"]) in seen:
                continue
            seen.add((line["key"], line["version"]))
            self.assertGreater(int(line["version"]), max(resolved, newest - 1 if ordered else 0))
            newest = int(line["version"])
            values.setdefault(line["key"], []).append(None if line["deleted"] else line["value"])
        return values

    def test_standard_output_scans_and_then_continues(self):
        self.write(a="grüß", z="1")
        first = parsed(self.once("-", "--scan", "--previous"))
        self.write(a=None, z="2")
        second = parsed(self.once("-", "--scan", "--previous"))
        self.assertEqual(self.consume(first + second), self.written)
        self.assertCountEqual([line["previous_value"] for line in second if "key" in line],
                              ["grüß", "1"])
        self.assertEqual(self.listed()["resolved"], second[-1]["resolved"])
        self.assertIn(self.prefix, self.command("list"))
        self.command("drop", self.name, "--yes", "--forget")
        again = parsed(self.once("-", "--after", first[-1]["resolved"]))
        self.assertEqual(self.consume(again), self.consume(second))

    def test_what_a_pipe_never_passed_on_is_repeated_behind_a_torn_line(self):
        self.once("-")
        self.write(a="1")
        feed = self.launch("-", "--once", output=subprocess.PIPE)
        self.read_up_to_change(feed)
        feed.stdout.close()
        self.expect_end(feed, 1, "Broken pipe")
        self.path.write_text('{"key":"to')
        with self.path.open("a") as output:
            self.expect_end(self.launch("-", "--once", output=output), 0)
        self.assertEqual(self.consume(parsed(self.path.read_text().split("\n", 1)[1])),
                         self.written)

    def test_a_socket_has_delivered_only_what_its_reader_took(self):
        self.write(a="1")
        ours, theirs = socket.socketpair()
        with ours, theirs:
            feed = self.launch("-", "--once", "--scan", output=theirs)
            cluster.wait_until("a mark", lambda: b"resolved" in ours.recv(4096, socket.MSG_PEEK))
        self.expect_end(feed, 1, "Broken pipe")
        ours, theirs = socket.socketpair()
        with theirs:
            feed = self.launch("-", "--once", "--scan", output=theirs)
        with ours, ours.makefile() as reader:
            self.assertEqual(self.consume(parsed(reader.read())), self.written)
        self.expect_end(feed, 0)

    def test_a_network_socket_is_refused(self):
        server = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        output = self.enterContext(socket.create_connection(server.getsockname()))
        self.expect_end(self.launch("-", output=output, greeting="Unix stream socket"), 2)

    def test_a_deleted_output_file_stops_the_feed(self):
        with self.path.open("a") as output:
            feed = self.launch("-", output=output)
        self.path.unlink()
        self.expect_end(feed, 1, "was deleted")

    @staticmethod
    def read_up_to_change(feed):
        text = b""
        while not text.endswith(b'{"key'):
            byte = os.read(feed.stdout.fileno(), 1)
            assert byte, text
            text += byte

    def test_files_survive_kills_a_takeover_and_a_lost_volume(self):
        feed = self.launch(self.path, "--ordered")
        self.write(a="1", z="1")
        feed.kill()
        self.write(z="2")
        self.write(a=None)
        feed = self.launch(self.path, "--ordered")
        self.c.nodes[0].kill()
        self.c.nodes[0].start()
        self.write(a="3", z="3")
        successor = self.launch(self.path, "--ordered")
        self.expect_end(feed, 1, "taken over")
        away = self.path.rename(self.path.with_suffix(".away"))
        self.path.mkdir()  # the empty mount point
        self.write(a="4", z=None)
        self.assertIn("trying again", successor.stderr.readline())
        away.rename(self.path)
        cluster.wait_until("all is delivered",
                           lambda: self.consume(in_files(self.path), True) == self.written)
        successor.send_signal(signal.SIGINT)
        self.expect_end(successor, 0)
        self.assertEqual(self.listed()["resolved"], in_files(self.path)[-1]["resolved"])

    def test_mistakes_lose_nothing(self):
        self.assertNotIn("hunter2", self.once("s3://key:hunter2@bucket", code=2))
        self.assertIn("future", self.once("-", "--after", "2090-01-01 00:00Z", code=2))
        self.assertIn("--scan", self.once("-", "--after", "2020-01-01 00:00Z", code=1))
        self.assertIsNone(self.listed())
        self.once(self.path)
        for flag in "--ordered", "--previous", "--scan":
            self.assertRegex(self.once(self.path, flag, code=2), f"created with .* without {flag};")
        self.assertIn("--new-sink", self.once("-", code=2))
        self.once("-", "--new-sink")
        self.assertIn("would be missing", self.once(self.path, "--new-sink", code=1))
        feed = self.launch("-", output=subprocess.DEVNULL)
        self.assertIn("--yes", self.command("drop", self.name, code=1))
        self.command("drop", self.name, "--yes")
        self.expect_end(feed, 1, "was dropped")
        self.assertIn(f"feed drop {self.name} --forget", self.once("-", code=1))
        self.assertEqual(self.listed()["state"], "dropped")
        self.command("drop", self.name, "--yes", "--forget")
        self.assertIn("no such feed", self.command("drop", self.name, code=1))

    def test_the_advice_to_replace_a_feed_works_for_a_directory(self):
        self.once(self.path, "--scan")
        self.command("drop", self.name, "--yes")
        self.write(a="1")
        self.assertIn("must start empty", self.once(self.path, "--scan", code=1))
        self.command("drop", self.name, "--yes", "--forget")
        shutil.rmtree(self.path / "changes")
        self.once(self.path, "--scan")
        self.assertEqual(self.consume(in_files(self.path)), self.written)

    def test_a_volume_that_is_not_mounted_gets_no_changes(self):
        self.once(self.path)
        self.write(a="1")
        self.path.rename(self.path.with_suffix(".away"))
        self.assertIn("earlier files are missing", self.once(self.path, code=1))
        self.assertEqual(list(self.path.iterdir()), [])
        self.once(self.path, "--new-sink")
        self.assertEqual(self.consume(in_files(self.path)), self.written)

    def test_a_signal_does_not_wait_for_a_lost_volume(self):
        feed = self.launch(self.path)
        cluster.wait_until("it has a position", lambda: len(list(self.path.glob("changes/*"))) > 1)
        away = self.path.rename(self.path.with_suffix(".away"))
        self.path.mkdir()
        self.write(a="1")
        self.assertIn("trying again", feed.stderr.readline())
        feed.send_signal(signal.SIGINT)
        self.assertIn("interrupted", feed.stderr.readline())  # and not that it waits
        self.expect_end(feed, 1)
        away.rename(self.path)
        self.once(self.path)
        self.assertEqual(self.consume(in_files(self.path)), self.written)

    def test_an_expired_feed_continues_while_its_history_lasts(self):
        self.once("-")
        # This run only shortens the feed's life: on a slow machine it may expire while it runs.
        feed = self.launch("-", "--expire-after", "1s", output=subprocess.DEVNULL)
        feed.kill()
        feed.wait()
        self.write(a="1")
        cluster.wait_until("it expires", lambda: self.listed()["state"] == "expired", 60, 0.5)
        self.assertEqual(self.consume(parsed(self.once("-"))), self.written)

    def test_the_permission_backup_is_needed_and_enough(self):
        self.write(a="1")
        ada = ["--scan", "--certs-dir", self.c.issue("ada", "user:ada")]
        self.c.admin("user", "add", "ada")
        self.once("-", *ada, code=5)
        self.c.admin("role", "add", "feeds")
        self.c.admin("role", "grant", "feeds", "backup", "")
        self.c.admin("user", "grant", "ada", "feeds")
        scan = ["scan", "--router", self.c.router_address, *ada[1:]]
        cluster.wait_until("the grant has spread", lambda: cluster.run(scan)[0] == 0)
        first = self.once("-", *ada)
        self.write(z="2")
        self.assertEqual(self.consume(parsed(first + self.once("-", *ada))), self.written)

    def kafka(self):
        if not shutil.which("kcat"):
            self.skipTest("kcat is not installed")
        mock = kafka_mock.KafkaMock()
        self.addCleanup(mock.close)
        return mock, mock.create("changes")

    def test_kafka_gets_each_key_in_order_in_spite_of_errors(self):
        mock, url = self.kafka()
        self.write(**dict.fromkeys("abcdwxyz", "1"))
        mock.fail_next_writes(kafka_mock.NOT_ENOUGH_REPLICAS, kafka_mock.DISCONNECT,
                              kafka_mock.TIMED_OUT, kafka_mock.NOT_LEADER)
        self.once(url, "--scan")
        feed = self.launch(url, "--scan")
        mock.fail_next_writes(kafka_mock.NOT_ENOUGH_REPLICAS)
        self.write(a="2", z=None)
        feed.kill()
        self.write(a="3", z="3")
        self.once(url, "--scan")
        values, resolved = [], self.listed()["resolved"]
        for messages in mock.read("changes"):
            self.assertTrue(all(key == line.get("key", "") for key, line in messages), messages)
            self.assertEqual(messages[-1][1], {"resolved": resolved})
            values += self.consume(line for _, line in messages).items()
        self.assertCountEqual(values, self.written.items())

    def test_kafka_refusing_a_message_stops_the_feed_before_its_mark(self):
        mock, url = self.kafka()
        self.write(a="x" * 5000, b="1")
        mock.fail_next_writes(kafka_mock.TOO_LARGE)
        self.assertIn(f'"{self.prefix}a"', self.once(url, "--scan", "--ordered", code=1))
        self.assertEqual(mock.read("changes"), [[], [], []])
        self.path.touch(0o600)
        for line in "acks=1", "security.protocol=hunter2", "hunter2":
            self.path.write_text(f"# comment\r\n{line}\r\n")
            error = self.once(url, "--kafka-config-file", self.path, code=2)
            self.assertTrue("line 2" in error and "hunter2" not in error, error)
        self.path.write_text("\ufeffcompression.type = gzip\r\n")
        self.once(url, "--scan", "--ordered", "--kafka-config-file", self.path)
        self.assertEqual(self.consume(line for _, line in mock.read("changes")[0]), self.written)

    def strict_kafka(self, *properties):
        """Returns the broker, and the arguments of a run."""
        broker = self.enterContext(kafka_strict.Broker())
        self.path.touch(0o600)
        self.path.write_text("\n".join(properties))
        return broker, (broker.url, "--scan", "--kafka-config-file", self.path)

    def test_kafka_refusing_a_producers_first_batch_keeps_the_order(self):
        broker, arguments = self.strict_kafka("batch.num.messages=1")
        broker.stumbles_at = 1
        self.write(**dict.fromkeys("abcd", "1"))
        self.once(*arguments)
        self.assertEqual(list(self.consume(broker.lines)), list(self.written))

    def test_kafka_forgetting_the_producer_loses_nothing(self):
        broker, arguments = self.strict_kafka("batch.num.messages=1")
        broker.stumbles_at = 2
        self.write(**dict.fromkeys("abcd", "1"))
        self.once(*arguments)
        self.assertEqual(self.consume(broker.lines), self.written)

    def test_kafkas_limit_stops_only_a_message_that_exceeds_it(self):
        broker, arguments = self.strict_kafka()
        broker.limit = 3000
        self.write(**dict.fromkeys("abcdefgh", "x" * 1000))
        self.once(*arguments)
        self.write(b="2")
        self.write(a="x" * 4000)
        self.write(a="3")
        self.assertIn(f'"{self.prefix}a"', self.once(*arguments, code=1))
        broker.limit = 5000
        self.once(*arguments)
        self.assertEqual(self.consume(broker.lines), self.written)

    def test_another_kafka_cluster_is_another_sink(self):
        broker, arguments = self.strict_kafka()
        broker.cluster_id = "first"
        self.once(*arguments)
        self.assertEqual(self.listed()["sink"], "kafka:changes")  # as 019a49df expects it
        self.assertNotIn("changes@", self.once("-", "--scan", code=2))
        feed = self.launch(*arguments)
        broker.cluster_id = "second"
        self.write(a="1")
        self.expect_end(feed, 1, "no longer belong")
        self.assertIn("--new-sink", self.once(*arguments, code=2))
        broker.lines.clear()
        self.once(*arguments, "--new-sink")
        self.assertEqual(self.consume(broker.lines), self.written)

    def test_a_missing_topic_is_not_created(self):
        broker, arguments = self.strict_kafka()
        broker.has_topic = False
        self.assertIn("create it", self.once(*arguments, "--timeout-ms", "2000", code=1))
        self.assertFalse(broker.has_topic)

    def test_a_topic_that_was_created_again_stops_every_run(self):
        broker, arguments = self.strict_kafka()
        for is_running in False, True:
            self.write(a="1")
            self.once(*arguments, "--new-sink")
            self.once(*arguments)
            feed = self.launch(*arguments) if is_running else None
            with broker.lock:
                broker.lines.clear()
            if feed:
                self.expect_end(feed, 1, "has lost messages")
            self.assertIn("--new-sink", self.once(*arguments, code=1))
            broker.lines += [{}] * 100000  # as from another producer
            self.assertIn("has lost messages", self.once(*arguments, code=1))
            self.assertNotIn("resolved", broker.lines[-1])
            broker.lines.clear()

    def test_added_partitions_stop_every_run(self):
        broker, arguments = self.strict_kafka()
        self.write(a="1")
        self.once(*arguments)
        feed = self.launch(*arguments)
        broker.partitions = 2
        self.expect_end(feed, 1, "from 1 to 2")
        self.write(a="2")
        count = len(broker.lines)
        self.assertIn("--new-sink", self.once(*arguments, code=2))
        self.assertEqual(len(broker.lines), count)
        self.once(*arguments, "--new-sink")
        self.once(*arguments)
        self.assertIn("2", [line.get("value") for line in broker.lines])

    def test_added_partitions_do_not_stop_an_ordered_feed(self):
        broker, arguments = self.strict_kafka()
        self.once(*arguments, "--ordered")
        broker.partitions = 2
        feed = self.launch(*arguments, "--ordered")
        broker.partitions = 3
        cluster.wait_until("the new partition has a mark",
                           lambda: any(key[0] == 2 for key in list(broker.next_sequences)))
        self.assertIsNone(feed.poll())

    def test_files_are_private_unless_they_are_shared(self):
        self.addCleanup(os.umask, os.umask(0o022))
        for options, mode in ([], 0o600), (["--share-files"], 0o644):
            folder = self.path / oct(mode)
            self.once(folder, "--new-sink", *options)
            self.assertEqual({path.stat().st_mode & 0o777 for path in folder.glob("changes/*")},
                             {mode})

    def test_a_refused_scram_login_names_the_library_that_kafka_4_needs(self):
        _, arguments = self.strict_kafka("security.protocol=sasl_plaintext", "sasl.username=ada",
                                         "sasl.mechanism=SCRAM-SHA-512", "sasl.password=hunter2")
        error = self.once(*arguments, "--timeout-ms", "2000", code=1)
        too_old = ctypes.CDLL("librdkafka.so.1").rd_kafka_version() < 0x02060100
        self.assertEqual("2.6.1" in error, too_old, error)
        self.assertNotIn("hunter2", error)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
