#!/usr/bin/python3
"""Users, roles and logins on a cluster with TLS."""

# Takes about 90 s.
# Only in CI: it takes over a minute.

import itertools
import json
import os
import pathlib
import pty
import re
import shutil
import subprocess
import termios
import time
import unittest

import cluster
from cluster import Cluster, run, wait_until
from proxy import Proxy

PASSWORD = "correct horse"
TOKEN_LIFETIME_S = 5

# Requests of Placement/Admin. One that the proto has and these lack fails the test.
LOOKING = {"NODES", "OPERATORS", "RANGES", "RULES", "SCHEDULERS", "SETTINGS", "UPGRADE"}
AUDITED_AS = {"ACCESS_CHANGE": "unknown", "AUDIT_RULES": "audit list",
              "BACKUP": "placement backup", "NODE_SET": "node set",
              "NONE": "unknown", "OPERATOR_ADD": "operators add",
              "OPERATOR_CANCEL": "operators cancel", "ROLES": "role list", "RULE_SET": "rules set",
              "SCHEDULER_SET": "schedulers set", "SETTING_SET": "settings set", "USERS": "user list",
              "UPGRADE_FINALIZE": "upgrade finalize", "ISOLATE": "isolate",
              "UNISOLATE": "unisolate", "KEEP_SPLIT": "keep split", "NODE_WEIGHT": "node weight",
              "RULE_WITHIN": "rules set"}

c = None


def address(process):
    return f"127.0.0.1:{process.port}"


def password_file(password):
    path = pathlib.Path(c.path(f"password-{password.encode().hex()}"))
    path.touch(0o600)
    path.write_text(password + "\n")
    return path


def add_user(name, permissions, prefix=""):
    """With a role of the same name; returns the options of a client with its certificate."""
    c.admin("user", "add", name)
    c.admin("user", "password", name, "--new-password-file", password_file(PASSWORD))
    c.admin("role", "add", name)
    c.admin("role", "grant", name, permissions, prefix)
    c.admin("user", "grant", name, name)
    return ["--certs-dir", c.issue(name, f"user:{name}")]


def by_password(name, password=PASSWORD):
    return ["--certs-dir", c.certs("anonymous"), "--user", name,
            "--password-file", password_file(password)]


def metrics(process, who):
    return run(["admin", "metrics", "--address", address(process), *who])


def wait_monitors(who, allowed=True):
    """Until every server that runs has the policy that allows it, or that does not."""
    _, certs = who
    expected = "OK" if allowed else "PERMISSION_DENIED"
    for process in filter(cluster.Process.running, c.processes()):
        wait_until(f"{process.name} has the new policy",
                   lambda p=process: call(p, "Metrics/Read", certs=certs)[0] == expected, poll_s=0.1)


def audit_text():
    return "".join(path.read_text() for path in pathlib.Path(c.directory).glob("*.audit"))


def wait_audit(detail, **fields):
    def found():
        lines = [line for line in audit_text().splitlines() if line.endswith("}")]
        return any(fields.items() <= record.items() and detail in record.get("detail", "")
                   for record in map(json.loads, lines))
    wait_until(f"the audit log has {detail} with {fields}", found, 10, poll_s=0.1)


def call(process, method, request=b"", token=None, certs=None):
    """As a stock client, by default without a certificate: (the code's name, the response or the refusal)."""
    with cluster.grpc_channel(address(process), certs=certs or c.certs("anonymous")) as channel:
        metadata = [("authorization", f"Bearer {token}")] if token else []
        try:
            return "OK", channel.unary_unary(f"/flotilla.v1.{method}")(request, 20, metadata)
        except grpc.RpcError as error:
            return error.code().name, error.details()


def try_login(process, name, password):
    request = auth.LoginRequest(user=name, password=password.encode())
    return call(process, "Auth/Login", request.SerializeToString())


def login(process, name, password=PASSWORD):
    def checked():
        answer = try_login(process, name, password)
        return answer[0] in ("OK", "UNAUTHENTICATED") and answer
    return wait_until("the password is checked", checked, poll_s=0.3)


def token_of(name):
    return auth.LoginResponse.FromString(login(c.router, name)[1]).token


class Users(unittest.TestCase):
    def as_router(self, member, method):
        channel = self.enterContext(cluster.grpc_channel(address(member), certs=c.certs("router")))
        return channel.unary_unary(f"/flotilla.v1.Placement/{method}")

    def test_only_the_leader_tells_the_policy(self):
        def told():
            request = placement.GetPolicyRequest(in_parts=True, knows_ledgers=True)
            answers = [placement.GetPolicyResponse.FromString(ask(request.SerializeToString(), 20))
                       for ask in calls]
            policies = [answer.policy for answer in answers if answer.policy]
            return len(policies) == 1 and policies[0]
        wait_monitors(add_user("una", "monitor"))
        calls = [self.as_router(member, "GetPolicy") for member in c.members]
        policy = wait_until("exactly one member tells it", told, 10)
        user_row = b"\x01\x03una\x00"  # base/access/access_rows.h; the length of its value follows
        self.assertEqual(policy.partition(user_row)[2][0], 32, "a public key, without its salt")

    def test_logins_share_a_hash_only_with_the_same_user_and_password(self):
        wait_monitors(add_user("twin", "monitor"))
        forward = self.as_router(c.members[0], "ForwardLogin")
        logins = [("twin", PASSWORD), ("twin", PASSWORD.upper()), ("twin", PASSWORD),
                  ("twin", PASSWORD[:-1]), ("no-twin", PASSWORD), ("twin", ""), ("twin", PASSWORD)]
        calls = [forward.future(placement.ForwardLoginRequest(
            user=user, password=password.encode(), address=f"twin{host}:1").SerializeToString(), 60)
            for host, (user, password) in enumerate(logins)]
        self.assertEqual([each.code().name for each in calls],
                         ["OK" if each == logins[0] else "UNAUTHENTICATED" for each in logins])

    def test_logins_from_many_hosts_are_bounded(self):
        member = c.members[2]
        forward = self.as_router(member, "ForwardLogin")
        hosts, pending = itertools.count(), []  # a call that is dropped is cancelled

        def overflows():
            calls = [forward.future(placement.ForwardLoginRequest(
                user="x", address=f"host{next(hosts)}:1").SerializeToString(), 20) for _ in range(700)]
            pending.extend(calls)
            return calls[-1].code().name == "RESOURCE_EXHAUSTED"
        wait_until("a login is refused", overflows, 10)
        self.assertEqual(member.stop(), 0)  # while it hashes
        member.start()

    def test_admin_commands_need_their_permissions(self):
        commands = {"monitor": ["admin", "nodes"],
                    "admin": ["admin", "settings", "set", "replace-after", "30m"],
                    "backup": ["placement", "--backup", c.path("backup")]}
        users = {name: add_user(f"has-{name}", name) for name in commands}
        users["a prefix"] = add_user("tenant", "admin,backup", "hidden/")
        asked = [*commands.items(), ("admin", ["admin", "user", "list"]),
                 ("admin", ["admin", "user", "grant", "tenant", "tenant"])]
        wait_monitors(users["admin"])
        for (has, who), (needs, command) in itertools.product(users.items(), asked):
            code, _, err = run([*command, "--placement", c.placement_address, *who])
            if has == needs or (has, needs) == ("admin", "monitor"):
                self.assertEqual(code, 0, err)
            else:
                self.assertEqual(code, 1, (has, command))
                self.assertIn(f"permission {needs}", err)
                self.assertNotIn("is it running", err)
        self.assertEqual(os.stat(c.path("backup")).st_mode & 0o777, 0o600)
        wait_audit("value=30m", principal="user:has-admin", action="settings set", succeeded=True)
        wait_audit("role=tenant permissions=admin,backup", action="role grant", key_bytes=7)
        wait_audit("permission admin", kind="refusal", principal="user:tenant", action="user grant")
        self.assertNotIn("hidden/", audit_text())
        self.check_every_admin_request()

    def check_every_admin_request(self):
        """Without arguments: what would change something is admitted, and then fails."""
        allowed = {"has-monitor": LOOKING, "has-backup": {"BACKUP"}, "tenant": set(),
                   "has-admin": {*LOOKING, *AUDITED_AS} - {"BACKUP"}}
        leader, succeeded = address(c.leading_member()), {}
        for user, expected in allowed.items():
            with cluster.grpc_channel(leader, certs=c.certs(user)) as channel:
                ask = channel.unary_unary("/flotilla.v1.Placement/Admin")
                for what in placement.AdminRequest.What.keys():
                    answer = ask.future(placement.AdminRequest(what=what).SerializeToString(), 20)
                    self.assertEqual(answer.code().name,
                                     "OK" if what in expected else "PERMISSION_DENIED", (user, what))
                    if what in expected - LOOKING:
                        outcome = placement.AdminResponse.FromString(answer.result()).outcome
                        succeeded[user, AUDITED_AS[what]] = not outcome.code
        self.assertIn(False, succeeded.values())
        for (user, action), done in succeeded.items():
            wait_audit("outcome=", kind="admin", principal=f"user:{user}", action=action,
                       succeeded=done)

    def test_other_admin_commands_are_audited(self):
        other = next(m for m in c.admin("members", "list")["members"] if not m["leads"])
        c.admin("members", "transfer-leader", "--member", other["id"])
        c.admin("check")
        wait_audit(f"member={other['id']}", action="members transfer-leader", succeeded=True)
        wait_audit("range=1", action="check", principal="user:root")

    def test_no_command_shows_its_keys_in_the_audit_log(self):
        rule = ["rules", "set", "--start", "hidden/a", "--end", "hidden/b", "--replicas"]
        c.admin(*rule, 1, "--force")
        c.admin(*rule, 0)
        wait_audit("replicas=1", action="rules set", key_bytes=8)
        run(["admin", "operators", "add", "split", "--range", 99, "--key", "hidden/split",
             "--placement", c.placement_address])  # of no range: a failure is audited too
        wait_audit("range=99", action="operators add")
        self.assertNotIn("hidden/", audit_text())

    def test_changes_reach_every_server_also_from_a_new_leader(self):
        who = add_user("eve", "monitor")
        wait_monitors(who)
        leader = c.leading_member()
        leader.kill()
        c.admin("role", "revoke", "eve", "monitor", "")
        began = time.monotonic()
        wait_monitors(who, allowed=False)
        print(f"the revocation was seen everywhere after {time.monotonic() - began:.2f} s")
        leader.start()
        wait_monitors(who, allowed=False)

    def test_without_placement_the_last_policy_holds(self):
        who = add_user("max", "monitor")
        wait_monitors(who)
        self.assertEqual([member.stop() for member in c.members], [0, 0, 0])
        self.assertEqual(metrics(c.router, who)[0], 0)
        self.assertEqual(c.router.stop(), 0)
        c.router.start()
        self.assertIn("has not yet received the users", metrics(c.router, who)[2])
        for _ in range(10):  # more than may fail
            self.assertEqual(try_login(c.router, "max", PASSWORD)[0], "UNAVAILABLE")
        for member in c.members:
            member.start()
        self.assertEqual(login(c.router, "max")[0], "OK")

    def test_a_password_works_at_every_server_and_is_written_nowhere(self):
        wait_monitors(add_user("ada", "monitor"))
        token = token_of("ada")
        self.assertEqual(call(c.nodes[0], "Metrics/Read", token=token)[0], "OK")
        for process in c.processes():
            self.assertEqual(metrics(process, by_password("ada"))[0], 0)
        code, _, err = metrics(c.router, by_password("ada", "a guess"))
        self.assertEqual((code, "password is wrong" in err), (5, True), err)
        wait_audit("user=ada", kind="login", succeeded=True)
        wait_audit("user=ada", kind="login", succeeded=False)
        for forwarder in "router", "node:node1":  # placement throttles by the host that they name
            wait_audit("user=ada client=ipv4:127.0.0.1:", kind="login", principal=forwarder)
        written = audit_text() + "".join(process.log() for process in c.processes())
        self.assertFalse([secret for secret in (PASSWORD, "a guess", token) if secret in written])

    def test_login_and_admin_get_through_a_slow_handshake(self):
        wait_monitors(add_user("sloan", "monitor"))
        router, member = (Proxy(0, p.port, delay_s=1.2) for p in (c.router, c.leading_member()))
        code, _, err = metrics(router, [*by_password("sloan"), "--timeout-ms", 15000])
        self.assertEqual(code, 0, err)
        code, _, err = run(["admin", "user", "list", "--placement", address(member), "--timeout-ms", 15000])
        self.assertEqual(code, 0, err)

    def test_a_password_is_typed_without_echo(self):
        wait_monitors(add_user("tom", "monitor"))
        ours, theirs = pty.openpty()
        with subprocess.Popen(
                ["setsid", "--ctty", cluster.BIN, "admin", "metrics", "--address", c.router_address,
                 *by_password("tom")[:-2]],
                stdin=theirs, stdout=subprocess.DEVNULL, env=cluster.environment()) as child:
            wait_until("echo is off", lambda: not termios.tcgetattr(ours)[3] & termios.ECHO)
            os.write(ours, PASSWORD.encode() + b"\n")
            self.assertEqual(child.wait(30), 0)
        self.assertEqual(os.read(ours, 1000).strip(), b"Password:")
        os.close(ours)
        os.close(theirs)

    def test_a_token_is_void_with_its_password(self):
        who = add_user("bob", "monitor")
        wait_monitors(who)
        token = token_of("bob")
        c.admin("user", "password", "bob", "--none")
        c.admin("user", "revoke", "bob", "bob")
        wait_monitors(who, allowed=False)
        for process in c.processes():
            self.assertEqual(call(process, "Metrics/Read", token=token)[0], "UNAUTHENTICATED")

    def test_a_password_file_may_come_from_windows(self):
        saved = "\ufeff" + PASSWORD + "\r"
        who = add_user("wendy", "monitor")
        c.admin("user", "password", "wendy", "--new-password-file", password_file(saved))
        wait_monitors(who)
        for password in PASSWORD, saved:
            wait_until("she is let in", lambda p=password: metrics(c.router, by_password("wendy", p))[0] == 0)

    def test_a_client_outlives_its_token(self):
        wait_monitors(add_user("lin", "read,write,monitor"))
        command = [cluster.BIN, "txn", "--router", c.router_address, *by_password("lin")]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                              env=cluster.environment()) as shell:
            print("get k\nput k v", file=shell.stdin, flush=True)
            shell.stdout.readline()
            token = token_of("lin")
            wait_until("a later token has ended", lambda: call(
                c.router, "Metrics/Read", token=token)[0] == "UNAUTHENTICATED", poll_s=0.3)
            wait_audit("no longer valid", action="/flotilla.v1.KeyValue/Pipe", principal="user:lin")
            shell.communicate("commit\n", 30)
        self.assertEqual(shell.returncode, 0)
        self.assertEqual(run(["get", "k", "--router", c.router_address])[1].strip(), "v")

    def test_a_busy_pipe_is_replaced_before_its_token_ends(self):
        def pipes_never_cut():
            counts = dict(re.findall(r"^(\w+) (\d+)$", metrics(c.router, [])[1], re.M))
            return int(counts["rpc_server_streams_total"]) - int(counts["rpc_access_denied_total"])
        wait_monitors(add_user("pia", "read,write,monitor"))
        load = c.steady_load(200, "--burst", 1, *by_password("pia"))  # between bursts it would be idle
        before = pipes_never_cut()
        wait_until("a pipe is replaced", lambda: pipes_never_cut() > before, poll_s=0.5)
        c.end_load(load)

    def test_wrong_guesses_tell_nothing_and_are_throttled(self):
        add_user("sam", "read")
        forgery = "root outcome=OK"
        names = "sam", "root", "nobody", "", forgery
        answers = {login(c.router, name, "a guess") for name in names}
        self.assertEqual(answers, {("UNAUTHENTICATED", "the name or the password is wrong")})
        began = time.monotonic()
        request = auth.LoginRequest(user="sam", password=b"a guess").SerializeToString()
        with cluster.grpc_channel(c.router_address, certs=c.certs("anonymous")) as channel:
            guess = channel.unary_unary("/flotilla.v1.Auth/Login")
            codes = [one.code().name for one in [guess.future(request, 4) for _ in range(40)]]
        self.assertIn("RESOURCE_EXHAUSTED", codes)
        self.assertLessEqual(codes.count("UNAUTHENTICATED"), 5 + time.monotonic() - began,
                             "a guess that was throttled earns no other")
        self.assertEqual(login(c.router, "sam")[0], "OK")
        wait_audit("user=sam", principal="anonymous", succeeded=True)
        self.assertNotIn(forgery, audit_text())


if __name__ == "__main__":
    c = Cluster(nodes=1, ranges=1, members=3, secure=True,
                placement_options=["--token-lifetime-s", TOKEN_LIFETIME_S])
    auth, _ = cluster.generated_client(c.directory, "auth")
    placement, _ = cluster.generated_client(c.directory, "placement")
    import grpc
    os.mkdir(c.certs("anonymous"), 0o700)
    shutil.copy(os.path.join(c.certs("root"), "ca.crt"), c.certs("anonymous"))
    for server in c.processes():
        server.arguments += ["--audit-log", c.path(f"{server.name}.audit")]
    with c:
        c.leading_member()
        passed = unittest.main(exit=False).result.wasSuccessful()
        assert passed and [server.stop() for server in reversed(c.processes())] == [0] * 5
