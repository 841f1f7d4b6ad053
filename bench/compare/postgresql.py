"""PostgreSQL as the third system: a primary and two standbys, of which one must have a write before it is answered.

pgbench loads it with the scripts of sql.py, as prepared statements. A failed primary is not
replaced by itself, so fail-over and restart are not measured.
"""

import glob
import os
import pwd
import random
import re
import shutil
import signal
import string
import subprocess
import time

import measure
import postgresql_programs
import slow_syncs
import sql
from cluster import ROOT, Process, free_port, wait_until
from rows import SLOW

PROGRAMS = postgresql_programs.directory()
USER = "postgres"  # the server refuses to run as root
FAST_SHUTDOWN = signal.SIGINT
IMMEDIATE_SHUTDOWN = signal.SIGQUIT
BACKEND_WARM_UP_S = 0.005  # for each client: a new backend reads the catalog and makes its plans

CONFIGURATION = """
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
max_connections = 1200
synchronous_commit = on
synchronous_standby_names = 'ANY 1 (s2, s3)'
shared_buffers = 512MB
# Maintenance happens between measurements.
autovacuum = off
max_wal_size = 8GB
checkpoint_timeout = 1h
# A tiny table of hot rows must be read by its index, whatever the statistics say.
enable_seqscan = off
enable_bitmapscan = off
jit = off
"""


def as_user(command):
    """Root becomes the server's user; everybody else stays who they are."""
    if os.geteuid() != 0:
        return command
    return ["/usr/bin/setpriv", f"--reuid={USER}", f"--regid={USER}", "--init-groups", "--pdeathsig=KILL", *command]


class Postgresql:
    name = role = "postgresql"
    disk = ""
    tls = False
    configuration = CONFIGURATION

    def __init__(self, directory, cuts=""):
        del cuts  # it is one server
        os.makedirs(directory)
        self.directory = directory
        if os.geteuid() == 0:
            account = pwd.getpwnam(USER)
            os.chown(directory, account.pw_uid, account.pw_gid)
        self.ports = [free_port() for _ in range(3)]
        self.members = [self._member(i) for i in range(3)]

    def _data(self, index):
        return os.path.join(self.directory, f"s{index + 1}")

    def _member(self, index):
        command = as_user([os.path.join(PROGRAMS, "postgres"), "-D", self._data(index), "-p", str(self.ports[index])])
        return Process(f"postgresql-s{index + 1}", self.directory, command[1:], program=command[0])

    def _call(self, command, text=None):
        done = subprocess.run(as_user(command), input=text, capture_output=True, text=True, check=False,
                              cwd=self.directory, timeout=120)
        if done.returncode != 0:
            raise measure.Failed(f"{' '.join(command)} ended with {done.returncode}:\n{done.stderr[-1000:]}")
        return done.stdout

    def _sql(self, text):
        return self._call([os.path.join(PROGRAMS, "psql"), "-h", "127.0.0.1", "-p", str(self.ports[0]), "-U", USER,
                           "-v", "ON_ERROR_STOP=1", "-qAt", "-d", "postgres"], text)

    def _append(self, index, name, text):
        self._call(["tee", "-a", os.path.join(self._data(index), name)], text)

    def start(self):
        self._call([os.path.join(PROGRAMS, "initdb"), "-D", self._data(0), "-U", USER,
                    "--auth", "trust", "--no-locale", "--no-sync"])
        self._append(0, "postgresql.conf", self.configuration)
        for index in (1, 2):
            self._call(["cp", "-a", self._data(0), self._data(index)])
            self._append(index, "standby.signal", "")
            self._append(index, "postgresql.conf",
                         f"primary_conninfo = 'host=127.0.0.1 port={self.ports[0]} user={USER} "
                         f"application_name=s{index + 1}'\n")
        self.relaunch()
        self.wait_serving()
        self._sql(sql.SCHEMA)
        return self

    def _answers(self, index):
        return subprocess.run([os.path.join(PROGRAMS, "pg_isready"), "-h", "127.0.0.1", "-U", USER,
                               "-p", str(self.ports[index])],
                              capture_output=True, check=False).returncode == 0

    def wait_serving(self, timeout_s=60.0):
        wait_until("both standbys have caught up", lambda: self._sql(
            "select count(*) from pg_stat_replication where sync_state = 'quorum' "
            "and flush_lsn >= pg_current_wal_flush_lsn()").strip() == "2", timeout_s)

    def wait_replayed(self):
        wait_until("both standbys have replayed the log", lambda: self._sql(
            "select count(*) from pg_stat_replication "
            "where replay_lsn >= pg_current_wal_flush_lsn()").strip() == "2", 120, 0.2)

    def processes(self):
        return {member.name: member for member in self.members}

    def stop_all(self):
        for member in reversed(self.members):
            member.stop(60.0, FAST_SHUTDOWN)

    def relaunch(self):
        """A standby that finds no primary would wait for five seconds."""
        self.members[0].launch()
        wait_until("the primary answers", lambda: self._answers(0), 60)
        for member in self.members[1:]:
            member.launch()

    def share_session(self, wanted):
        """Each of its processes makes its own session. Beside nice loops that costs it up to four
        fifths of its rate, which the other systems are spared; alone it gains a little by it. So
        it is restarted in our session for the loops only."""
        library = os.path.join(self.directory, "one_session.so")
        wrapper = ["env", f"LD_PRELOAD={library}"] if wanted else []
        if wrapper == self.members[0].wrapper:
            return
        self.stop_all()
        if not os.path.exists(library):
            source = os.path.join(ROOT, "bench", "harness", "one_session.c")
            subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source], check=True)
        for member in self.members:
            member.wrapper = wrapper
        self.relaunch()
        if wanted and os.getsid(children_of(self.members[0].child.pid)[0]) != os.getsid(0):
            raise measure.Failed(f"{library} did not keep PostgreSQL in this session")

    def fill(self, keys, value_bytes):
        """Rows as short as these are never compressed, so one value serves for all."""
        self._sql(f"insert into kv select i, '{random_value(value_bytes)}' "
                  f"from generate_series(0, {keys - 1}) i")
        self._sql("vacuum analyze kv")

    def tails(self):
        return "\n".join(member.tail() for member in self.members)

    def close(self):
        for member in reversed(self.members):
            if member.child is not None:
                member.stop(30.0, IMMEDIATE_SHUTDOWN)
        shutil.rmtree(self.directory, ignore_errors=True)

    # ---- one load ----

    def run_load(self, load, settings):
        """Figures of one measurement, in the names that all systems share. Verifies the data."""
        work = sql.work_of(load.workload, load.options)
        self._sql(work.prepare)
        self.wait_serving()
        prefix = os.path.join(self.directory, "transactions")
        before, after = self._pgbench(load, work.script, settings, prefix)
        logged = take_log(prefix)
        if self._sql(work.check.format(done=len(logged))).strip() != "t":
            raise measure.Failed(f"PostgreSQL's data is wrong after {load.name}: {work.check}")
        return figures_of(logged, before, after)

    def _pgbench(self, load, script, settings, prefix):
        """Returns the marks at the start and at the end of the measured time."""
        path = os.path.join(self.directory, "load.sql")
        self._call(["tee", path], script)
        value = random_value(int(sql.option(load.options, "--value-bytes")) or 1)
        command = as_user([
            os.path.join(PROGRAMS, "pgbench"), "-n", "-h", "127.0.0.1", "-p", self.ports[0],
            "-U", USER, "-f", path, "-c", load.clients, "-j", min(2, load.clients),
            "-M", "prepared", "-T", 120 + settings.warm_up_s + settings.seconds,
            "-D", f"value={value}", "-l", f"--log-prefix={prefix}", "postgres"])
        pgbench = Process("pgbench", self.directory, command[1:], program=command[0]).launch()
        marks = []
        try:
            wait_until("pgbench has connected", lambda: not pgbench.running() or self._has_begun(load, prefix), 100)
            for seconds in (settings.warm_up_s + BACKEND_WARM_UP_S * load.clients, settings.seconds):
                if pgbench.running():
                    time.sleep(seconds)
                    marks.append((time.time(), whole_cpu_s(pgbench.child.pid), *self._accounts()))
        finally:
            code = pgbench.stop(60.0, signal.SIGALRM)  # as when its time is up
        if code != 0:
            raise measure.Failed(f"pgbench ended with {code}:\n{pgbench.tail()}")
        return marks

    def _has_begun(self, load, prefix):
        return any(map(os.path.getsize, glob.glob(prefix + ".*")))

    def _accounts(self):
        """(processor seconds, bytes written) of all servers: of those that run, and of sessions that have ended."""
        families = [wait_until("no backend ends while it is accounted", lambda m=member: family_account(m.child.pid))
                    for member in self.members]
        return sum(cpu_s for cpu_s, _ in families), sum(written for _, written in families)


class PostgresqlWithSlowSyncs(Postgresql):
    disk = SLOW

    def start(self):
        wrapper = slow_syncs.wrapper(self.directory)
        for member in self.members:
            member.wrapper = wrapper
        return super().start()


def family_account(main):
    """(processor seconds, bytes written) of a process and its children; None if a child came or went meanwhile.
    The account of a child that ends moves to its parent, so it might be counted twice, or not at all."""
    children = children_of(main)
    try:
        cpu_s = sum(whole_cpu_s(pid) for pid in [main, *children])
        written = sum(measure.account(pid)["written_bytes"] for pid in [main, *children])
    except (FileNotFoundError, ProcessLookupError):  # before the open, or between that and the read
        return None
    return (cpu_s, written) if children_of(main) == children else None


def children_of(pid):
    with open(f"/proc/{pid}/task/{pid}/children", encoding="ascii") as file:
        return [int(word) for word in file.read().split()]


def whole_cpu_s(pid):
    """Of a process, and of its children that have ended."""
    with open(f"/proc/{pid}/stat", encoding="utf-8", errors="replace") as file:
        fields = file.read().rpartition(")")[2].split()
    return sum(int(field) for field in fields[11:15]) / measure.TICKS_PER_S


def take_log(prefix):
    """[(end in s, latency in ms)] from pgbench's logs, which are removed."""
    logged = []
    for path in glob.glob(prefix + ".*"):
        with open(path, encoding="ascii") as file:
            logged += [(int(end_s) + int(end_us) / 1e6, int(latency_us) / 1000)
                       for _, _, latency_us, _, end_s, end_us in map(str.split, file)]
        os.unlink(path)
    return logged


def figures_of(logged, before, after):
    """Between two marks: (time, pgbench's processor time, the servers', their written bytes)."""
    latencies = sorted(ms for end_s, ms in logged if before[0] <= end_s < after[0])
    done = len(latencies)
    if not done:
        raise measure.Failed("no transaction was done")
    seconds, generator_s, cpu_s, written = (end - start for start, end in zip(before, after))
    return {"per_s": done / seconds, "p50_ms": latencies[done // 2],
            "p99_ms": latencies[done * 99 // 100], "longest_gap_ms": None, "done": done,
            "conflicts": 0, "retries": 0, "server_cpu_us": cpu_s / done * 1e6,
            "generator_cpu_us": generator_s / done * 1e6, "written_bytes": written / done}


def random_value(size):
    return "".join(random.choices(string.ascii_letters, k=size))


def version():
    done = subprocess.run([os.path.join(PROGRAMS, "postgres"), "--version"], capture_output=True, text=True, check=False)
    found = re.search(r"\d[\d.]*", done.stdout)
    return found.group() if found else "?"


def available():
    return os.access(os.path.join(PROGRAMS, "postgres"), os.X_OK)
