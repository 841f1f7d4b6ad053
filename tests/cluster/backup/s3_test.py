#!/usr/bin/python3
"""Only S3's own answers count, refusals allow a restart, and credentials are found and renewed."""

# Takes about 20 s.

import json
import os
import pathlib
import subprocess
import tempfile
import unittest
import unittest.mock

import cluster
import s3_mock

CHECK = pathlib.Path(cluster.BIN).parent / "../tests/layers/backup/io/target_check"
SECRET = "hunter2"
PAGE = b"<html>Back soon</html>"
FOREIGN = [(200, PAGE, {}), (200, b"", {"ETag": '"5f-0"'}), (204, b"", {}), (302, b"", {}),
           (206, PAGE, {"ETag": '"5f-16"', "Content-Type": "text/html"}), (403, PAGE, {}),
           (404, PAGE, {}), (206, b"Back soon", {"ETag": '"5f-9"', "Content-Type": "text/plain"})]


def keys(key_id):
    return f"aws_access_key_id = {key_id}\naws_secret_access_key = {SECRET}\n"


class S3(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1))

    def setUp(self):
        self.s3 = self.enterContext(s3_mock.Server())
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        clean = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")}
        self.enterContext(unittest.mock.patch.dict(
            os.environ, clean, clear=True, HOME=str(self.home), AWS_ENDPOINT_URL=self.s3.endpoint,
            AWS_ENDPOINT_URL_STS=self.s3.endpoint))

    def tearDown(self):
        """Otherwise the cluster would refuse the next test's bucket as an emptied one."""
        for hold in self.c.admin("holds", "list")["holds"]:
            if hold["name"].startswith("backup/"):
                self.c.admin("holds", "drop", hold["name"], "--yes")

    def write(self, name, text, mode=0o600):
        new = self.home / "new"
        new.write_text(text)
        new.chmod(mode)
        (self.home / name).parent.mkdir(exist_ok=True)
        return str(new.replace(self.home / name))

    def use_environment(self):
        os.environ.update(AWS_ACCESS_KEY_ID="env", AWS_SECRET_ACCESS_KEY=SECRET,
                          AWS_SESSION_TOKEN="token")

    def use_web_identity(self):
        os.environ.update(AWS_WEB_IDENTITY_TOKEN_FILE=self.write("token", "a+b&c\r\n", 0o644),
                          AWS_ROLE_ARN="arn:aws:iam::1:role/r")

    def use_process(self, key_id):
        output = self.write("the output", json.dumps(
            {"Version": 1, "AccessKeyId": key_id, "SecretAccessKey": SECRET}))
        script = self.write("get keys", '#!/bin/sh\necho >>~/runs\ncat "$1"', 0o700)
        self.write(".aws/config", f'[default]\ncredential_process = "{script}" "{output}"', 0o644)

    def command(self, *words, code=0):
        found, output, error = cluster.run(words)
        self.assertEqual(found, code, error)
        self.assertNotIn(SECRET, output + error)
        return output + error

    def back_up(self, *options, code=0):
        return self.command("backup", "run", "--to", "s3://b/p", "--placement",
                            self.c.placement_address, *options, code=code)

    def signer(self, *options):
        self.s3.signers.clear()
        error = cluster.run(["backup", "list", "--from", "s3://b/p", *options])[2]
        self.assertTrue(self.s3.signers, error)
        return self.s3.signers[-1]

    def start_feed(self):
        feed = cluster.Process("feed", self.home, [
            "feed", "run", f"f{os.urandom(4).hex()}", "--to", "s3://b/p", "--interval", "100ms",
            "--placement", self.c.placement_address]).launch()
        self.addCleanup(lambda: feed.running() and feed.kill())
        cluster.wait_until("the feed runs", lambda: "begins" in feed.log() or not feed.running())
        self.assertTrue(feed.running(), feed.log())
        return feed

    def put(self):
        key = f"key-{os.urandom(8).hex()}"
        self.command("put", "--router", self.c.router_address, key, "v")
        return key

    def await_stored(self, key):
        cluster.wait_until("the change is stored",
                           lambda: key.encode() in b"".join(self.s3.objects.copy().values()))

    def keep_feeding_until(self, what, condition):
        def step():
            self.await_stored(self.put())
            return condition()
        cluster.wait_until(what, step)

    def test_the_contract_holds_with_object_lock_encryption_and_a_narrow_policy(self):
        self.use_environment()
        self.s3.locked, self.s3.encrypted, self.s3.only_prefix = True, True, "p/"
        subprocess.run([CHECK, "s3://b/p"], check=True, timeout=300)

    def test_a_token_with_a_plus_sign_is_signed_as_it_is_sent(self):
        self.use_environment()
        self.s3.secret, self.s3.token = SECRET, "1aB+c/D9=="
        self.back_up()
        self.command("backup", "verify", "--from", "s3://b/p")
        self.s3.secret = "another"
        self.assertIn("SignatureDoesNotMatch", self.back_up(code=1))

    def test_a_denied_object_is_not_taken_for_missing(self):
        self.use_environment()
        self.back_up()
        self.s3.unreadable = True
        self.assertIn("AccessDenied", self.command("backup", "list", "--from", "s3://b/p", code=1))

    def test_a_refused_piece_is_no_damage(self):
        self.use_environment()
        self.put()
        self.back_up()
        verify = ["backup", "verify", "--from", "s3://b/p"]
        for name in "AccessDenied", "InvalidAccessKeyId", "InvalidObjectState":
            self.s3.piece_answers = [s3_mock.error(403, name)] * 100
            said = self.command(*verify, code=1)
            self.assertIn(name, said)
            self.assertNotRegex(said, "damaged|--at|--full")
        self.s3.piece_answers = [s3_mock.error(400, "ThrottlingException")]
        self.assertIn("intact", self.command(*verify))

    def back_up_unlisted_pieces(self):
        self.use_environment()
        self.put()
        self.back_up()
        self.s3.unlisted = {key for key in self.s3.objects if "/piece/" in key}
        return ["backup", "verify", "--from", "s3://b/p"]

    def test_a_refused_piece_that_is_not_listed_yet_is_no_damage(self):
        verify = self.back_up_unlisted_pieces()
        self.s3.piece_answers = [s3_mock.error(403, "AccessDenied")] * 100
        said = self.command(*verify, code=1)
        self.assertIn("AccessDenied", said)
        self.assertNotRegex(said, "damaged|--at|--full")

    def test_a_server_that_denies_missing_objects_is_asked_twice(self):
        self.s3.only_prefix = "p/"
        verify = self.back_up_unlisted_pieces()
        self.s3.piece_answers = [s3_mock.error(403, "AccessDenied")]
        self.assertIn("intact", self.command(*verify))
        del self.s3.objects[min(self.s3.unlisted)]
        self.assertIn("is missing", self.command(*verify, code=1))

    def test_a_delete_marker_does_not_show_that_missing_objects_are_told(self):
        self.s3.only_prefix = "p/"
        verify = self.back_up_unlisted_pieces()
        code, body, _ = s3_mock.error(404, "NoSuchKey")
        self.s3.piece_answers = [(code, body, {"x-amz-delete-marker": "true"})]
        said = self.command(*verify, code=1)
        self.assertIn("is missing", said)
        self.assertNotIn("AccessDenied", said)

    def test_a_foreign_or_short_answer_is_no_damage(self):
        verify = self.back_up_unlisted_pieces()
        short = {"ETag": '"0"', "Content-Type": self.s3.content_type,
                 "Content-Range": "bytes 0-2/99"}
        for answer in *FOREIGN, (206, b"abc", short):
            with self.subTest(answer):
                self.s3.piece_answers = [answer]
                self.assertIn("intact", self.command(*verify))

    def test_an_endpoint_that_names_the_bucket_is_explained(self):
        """Such a server takes a listing for a download of the key `b`."""
        self.use_environment()
        self.s3.instead = {"GET": s3_mock.error(404, "NoSuchKey")}
        self.assertIn("--s3-endpoint", self.command("backup", "list", "--from", "s3://b/p", code=1))

    def test_objects_that_a_copy_gave_another_type_are_read(self):
        self.use_environment()
        self.back_up()
        self.s3.content_type = "text/plain"
        self.command("backup", "verify", "--from", "s3://b/p")

    def test_a_feed_waits_out_the_answers_of_a_proxy(self):
        self.use_environment()
        feed = self.start_feed()
        for answer in FOREIGN:
            self.s3.instead = dict.fromkeys(["GET", "PUT"], answer)
            key = self.put()
            enough = len(self.s3.signers) + 3
            cluster.wait_until("it tries again", lambda: len(self.s3.signers) >= enough)
            self.s3.instead = {}
            self.await_stored(key)
        self.assertIn("does not come from S3", feed.log())

    def test_a_feed_waits_out_a_temporary_redirect(self):
        self.use_environment()
        feed = self.start_feed()
        self.s3.instead = {"PUT": s3_mock.error(307, "TemporaryRedirect")}
        key = self.put()
        cluster.wait_until("it is redirected", lambda: "HTTP 307" in feed.log())
        self.s3.instead = {}
        self.await_stored(key)

    def test_the_endpoint_for_s3_wins_over_the_general_one(self):
        self.use_environment()
        own = self.enterContext(s3_mock.Server())
        os.environ["AWS_ENDPOINT_URL_S3"] = own.endpoint
        self.back_up()
        self.assertTrue(own.signers and not self.s3.signers)
        self.signer("--s3-endpoint", self.s3.endpoint)

    def test_no_refusal_is_a_usage_error(self):
        self.use_environment()
        for answer in [(404, PAGE, {}), s3_mock.error(404, "NoSuchBucket"),
                       s3_mock.error(403, "AccessDenied"), s3_mock.error(400, "ExpiredToken")]:
            self.s3.instead = {"PUT": answer}
            self.assertIn(f"HTTP {answer[0]}", self.back_up(code=1))

    def test_a_token_that_cannot_be_renewed_ends_the_job(self):
        self.use_environment()
        feed = self.start_feed()
        self.s3.expired.add("env")
        self.put()
        self.assertEqual(feed.wait(60), 1)
        self.assertIn("ExpiredToken", feed.log())

    def test_the_order_of_sources(self):
        self.write(".aws/config", f"[default]\n{keys('config')}aws_session_token = old\n", 0o644)
        self.assertEqual(self.signer(), ("config", "us-east-1", "old"))
        self.write(".aws/credentials", f"\ufeff[default]\r\n{keys('home')}[work]\n{keys('work')}")
        self.assertEqual(self.signer(), ("home", "us-east-1", None))
        os.environ.update(AWS_PROFILE="work", AWS_CONFIG_FILE=self.write(
            "other",
            "[profile work]\ns3 =\n  a = b\nregion = eu-west-1\ncredential_process = false"))
        self.assertEqual(self.signer(), ("work", "eu-west-1", None))
        self.use_web_identity()
        self.assertEqual(self.signer(), ("web1", "us-east-1", "session"))
        self.use_environment()
        self.assertEqual(self.signer(), ("env", "us-east-1", "token"))
        self.assertEqual(self.signer("--s3-credentials-file", self.write("given", keys("given"))),
                         ("given", "us-east-1", None))

    def test_a_comment_may_follow_the_region(self):
        self.write(".aws/config", f"[default]\n{keys('config')}region = eu-west-1 # x\n")
        self.assertEqual(self.signer(), ("config", "eu-west-1", None))

    def test_a_misspelled_profile_is_named(self):
        self.write(".aws/credentials", f"[work]\n{keys('work')}")
        os.environ["AWS_PROFILE"] = "wrok"
        code, _, error = cluster.run(["backup", "list", "--from", "s3://bucket"])
        self.assertEqual(code, 2)
        self.assertIn("profile wrok is missing", error)

    def test_a_profile_with_a_server_and_a_web_identity(self):
        del os.environ["AWS_ENDPOINT_URL"]
        self.write(".aws/config", f"[default]\nendpoint_url = {self.s3.endpoint}\n"
                   f"web_identity_token_file = {self.write('token', 't')}\n"
                   "role_arn = r\nrole_session_name = n")
        self.assertEqual(self.signer()[0], "web1")
        self.assertEqual(self.s3.forms, [{
            "Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": "r",
            "RoleSessionName": "n", "WebIdentityToken": "t"}])

    def test_faulty_sources_are_explained(self):
        self.s3.instead["POST"] = 400, b"<ErrorResponse>%b</ErrorResponse>" % s3_mock.error(
            400, "InvalidIdentityToken")[1], {}
        identity = f"web_identity_token_file = {self.write('token', SECRET)}"
        for setting, code, words in [
                ("sso_session = s", 2, "use credential_process"),
                (SECRET, 2, "line 2"),
                (keys("base") + "role_arn = r", 2, "to assume a role"),
                (identity, 2, "needs a role"),
                (identity + "\nrole_arn = r", 1, "InvalidIdentityToken"),
                (identity + "-absent\nrole_arn = r", 1, "No such file"),
                (f"credential_process = echo {SECRET}", 1, "expected JSON"),
                ("credential_process = exit 7", 1, "exited with 7"),
                ("credential_process = yes", 1, "printed too much")]:
            self.write(".aws/config", f"[default]\n{setting}\n")
            self.assertIn(words, self.command("backup", "list", "--from", "s3://b/p", code=code))
        self.assertEqual(self.s3.signers, [])

    def test_a_job_waits_for_its_file_to_be_renewed(self):
        self.write(".aws/credentials", f"[default]\n{keys('first')}aws_session_token = t")
        feed = self.start_feed()
        self.s3.expired.add("first")
        key = self.put()
        cluster.wait_until("it complains", lambda: "ExpiredToken" in feed.log())
        self.write(".aws/credentials", f"[default]\n{keys('second')}")
        self.await_stored(key)

    def test_a_process_runs_again_only_when_its_keys_are_rejected(self):
        self.use_process("first")
        self.start_feed()
        self.use_process("second")
        self.s3.expired.add("first")
        self.await_stored(self.put())
        self.assertEqual((self.home / "runs").read_text(), "\n\n")

    def test_a_web_identity_is_renewed_without_a_rejection_and_after_an_outage(self):
        self.use_web_identity()
        self.s3.session_s = 2
        feed = self.start_feed()
        self.assertEqual(self.s3.forms[0]["WebIdentityToken"], "a+b&c")
        self.write("token", "next")
        self.keep_feeding_until("it renews", lambda: self.s3.signers[-1][0] != "web1")
        self.s3.instead["POST"] = 503, PAGE, {}
        cluster.wait_until("it complains", lambda: self.put() and "token service" in feed.log(),
                           poll_s=0.2)
        self.s3.instead = {}
        self.await_stored(self.put())
        self.assertEqual(self.s3.forms[-1]["WebIdentityToken"], "next")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
