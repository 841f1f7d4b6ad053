#!/usr/bin/python3
"""Patroni keeps its primary when a node dies, and fails PostgreSQL over while that node is down."""
# Takes about 60 s.

import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

import psycopg2

import cluster
import etcd_stores
import postgresql_programs

POSTGRESQL = postgresql_programs.directory()
TTL_S = 20  # the least that Patroni supports
# PostgreSQL refuses to run as root. A change of user clears the signal for the parent's death.
AS_USER = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups",
           "--pdeathsig=KILL"] if os.getuid() == 0 else []


class Database:
    """One Patroni with its PostgreSQL."""

    def __init__(self, name, directory, store, credentials):
        self.data = directory / name
        self.port = cluster.free_port()
        address, api = f"127.0.0.1:{self.port}", f"127.0.0.1:{cluster.free_port()}"
        config = directory / f"{name}.yml"
        config.write_text(json.dumps({
            "scope": "ledger", "name": name, "watchdog": {"mode": "off"},
            "etcd3": {"hosts": store.json_endpoints, "use_proxies": True, **credentials},
            "restapi": {"listen": api, "connect_address": api},
            "bootstrap": {"dcs": {"ttl": TTL_S, "loop_wait": 1, "retry_timeout": 9},
                          "initdb": ["no-sync", {"auth": "trust"}]},
            "postgresql": {
                "listen": address, "connect_address": address, "data_dir": str(self.data),
                "bin_dir": POSTGRESQL, "pgpass": f"{self.data}.pgpass",
                "basebackup": ["no-sync", {"checkpoint": "fast"}],
                "parameters": {"unix_socket_directories": str(directory), "fsync": "off"},
                "authentication": {"superuser": {"username": "postgres"},
                                   "replication": {"username": "copier", "password": "test"}}}}))
        self.patroni = cluster.Process(name, directory, [config], program="patroni", wrapper=[
            *AS_USER, "env", f"--chdir={directory}", f"HOME={directory}"])

    def query(self, sql):
        """The first column of the result, or None if the server cannot answer that yet."""
        try:
            with contextlib.closing(psycopg2.connect(host="127.0.0.1", port=self.port,
                                                     user="postgres")) as connection:
                with connection, connection.cursor() as cursor:
                    cursor.execute(sql)
                    return [row[0] for row in cursor]
        except (psycopg2.OperationalError, psycopg2.errors.UndefinedTable):
            return None

    def wait_answer(self, sql, answer):
        def answers():
            assert self.patroni.running(), "Patroni has ended"
            return self.query(sql) == answer
        cluster.wait_until(f"{self.patroni.name} answers {answer} to {sql}", answers, 90, 0.5)

    def wait_rounds_as_leader(self, count):
        def rounds():
            return self.patroni.log().count("the leader with the lock")
        before = rounds()
        cluster.wait_until("Patroni renews its lock", lambda: rounds() >= before + count, 60, 0.2)

    def end_postgresql(self):
        pid_file = self.data / "postmaster.pid"
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            os.kill(abs(int(pid_file.read_text().split()[0])), signal.SIGQUIT)
            cluster.wait_until("PostgreSQL ends", lambda: not pid_file.exists())

    @contextlib.contextmanager
    def running(self):
        try:
            with etcd_stores.running(self.patroni):
                yield self
        finally:
            self.end_postgresql()


def leader(store):
    options = ["--endpoints", store.endpoints[0]]
    if store.flotilla:
        certs = store.flotilla.certs("root")
        options += ["--cacert", f"{certs}/ca.crt", "--cert", f"{certs}/tls.crt",
                    "--key", f"{certs}/tls.key"]
    return subprocess.check_output(["etcdctl", *options, "get", "/service/ledger/leader",
                                    "--print-value-only"]).strip()


def enrol(nodes, directory):
    """Patroni's settings for a user who may touch only /service/: with a password, and with a
    certificate."""
    password = directory / "password"
    password.touch(0o600)
    password.write_text("correct horse")
    nodes.admin("role", "add", "patroni")
    nodes.admin("role", "grant", "patroni", "read,write", "/service/")
    nodes.admin("user", "add", "patroni")
    nodes.admin("user", "grant", "patroni", "patroni")
    nodes.admin("user", "password", "patroni", "--new-password-file", password)
    for file in pathlib.Path(nodes.issue("patroni", "user:patroni")).iterdir():
        (directory / file.name).write_bytes(file.read_bytes())
    https = {"protocol": "https", "cacert": f"{directory}/ca.crt"}
    return ({**https, "username": "patroni", "password": "correct horse"},
            {**https, "cert": f"{directory}/tls.crt", "key": f"{directory}/tls.key"})


def fail_over(store, directory, stack):
    credentials = enrol(store.flotilla, directory) if store.flotilla else ({}, {})
    first = stack.enter_context(Database("first", directory, store, credentials[0]).running())
    first.wait_rounds_as_leader(1)
    second = stack.enter_context(Database("second", directory, store, credentials[1]).running())
    assert first.query("CREATE TABLE t (n int); INSERT INTO t VALUES (1) RETURNING n") == [1]
    second.wait_answer("SELECT n FROM t", [1])

    # Each node dies once, so Patroni loses its gateway whichever it chose. The last stays down.
    for index, server in enumerate(store.servers):
        if index > 0:
            store.restart(index - 1)
        server.kill()
        first.wait_rounds_as_leader(3)
    assert "demot" not in first.patroni.log().lower()
    assert leader(store) == b"first"
    assert second.query("SELECT pg_is_in_recovery()") == [True]

    first.patroni.kill()
    first.end_postgresql()
    second.wait_answer("SELECT pg_is_in_recovery()", [False])
    assert second.query("INSERT INTO t VALUES (2); SELECT n FROM t ORDER BY n") == [1, 2]
    assert leader(store) == b"second"


def main():
    etcd_stores.need_program("patroni", "patroni")
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # or PostgreSQL would outlive us
    with contextlib.ExitStack() as stack:
        store = stack.enter_context(
            etcd_stores.start(["/service/ledger/leader", "/service/ledger/members/"], secure=True))
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="flotilla-patroni-"))
        if AS_USER:
            shutil.chown(directory, "postgres")
        fail_over(store, pathlib.Path(directory), stack)


if __name__ == "__main__":
    main()
