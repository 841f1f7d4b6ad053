"""MongoDB as an optional peer: one replica set of three, whose primary the load calls directly.

On one machine, shards and their router would only add work. The Go load also sends the commands
that set it up, so no other driver is needed."""
import functools
import json
import os
import re
import shutil
import socket
import subprocess
from typing import Any

import measure
import slow_syncs
from cluster import Process, free_port, wait_until
from transact_tables import PATIENCE_S, Table

MEMBERS = 3
IMPORT_CALLERS = 4
DURABLE = {"w": "majority", "j": True}
# Values do not compress. As in PostgreSQL, checkpoints happen between measurements. Batches of
# deletions are larger than by default, which makes them many times as fast.
OPTIONS = """--replSet bench --bind_ip 127.0.0.1 --nounixsocket --quiet --slowms 600000
    --wiredTigerCacheSizeGB 2 --oplogSize 2048 --syncdelay 3600
    --wiredTigerCollectionBlockCompressor none --wiredTigerJournalCompressor none
    --networkMessageCompressors disabled --setParameter diagnosticDataCollectionEnabled=false
    --setParameter batchedDeletesTargetBatchDocs=1000
    --setParameter batchedDeletesTargetBatchTimeMS=1000""".split()


def program() -> str | None:
    """That in MONGODB_BIN, else the one on the PATH."""
    return shutil.which("mongod", path=os.environ.get("MONGODB_BIN") or None)


def version() -> str:
    said = subprocess.check_output([str(program()), "--version"], text=True)
    return str(re.findall(r"\d[\d.]*", said)[0])


class MongodbServers:
    name = role = "mongodb"

    def __init__(self, directory: str, go_program: str) -> None:
        os.makedirs(directory)
        self.directory, self.go_program = directory, go_program
        self.ports = [free_port() for _ in range(MEMBERS)]  # the first is the primary's
        self.hosts = [f"127.0.0.1:{port}" for port in self.ports]
        self.members: list[Process] = []

    def _load(self, member: int, *flags: str) -> dict[str, Any]:
        done = subprocess.run(
            [self.go_program, "-system=mongodb", f"-addresses={self.hosts[member]}", *flags],
            capture_output=True, text=True, timeout=PATIENCE_S, check=False)
        if done.returncode != 0:
            raise measure.Failed(f"MongoDB failed at {' '.join(flags)}:\n{done.stderr[-2000:]}")
        return dict(json.loads(done.stdout))

    def _command(self, database: str, member: int = 0, **command: object) -> dict[str, Any]:
        reply = self._load(member, "-work=command", f"-database={database}",
                           f"-command={json.dumps(command)}")
        if "writeErrors" in reply or "writeConcernError" in reply:
            raise measure.Failed(f"MongoDB failed at {command}: {reply}")
        return reply

    def _listens(self, member: int) -> bool:
        if not self.members[member].running():
            raise measure.Failed(f"{self.members[member].name} has ended")
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.ports[member])) == 0

    def _has_its_role(self, member: int) -> bool:
        """A member drops its connections when its role changes, and may refuse to step up yet."""
        try:
            state = self._command("admin", member, hello=1)
            if member == 0 and state["secondary"]:
                self._command("admin", replSetStepUp=1)
        except measure.Failed:
            return False
        return bool(state["secondary" if member else "isWritablePrimary"])

    def start(self) -> None:
        wrapper = slow_syncs.wrapper(self.directory)
        for number, port in enumerate(self.ports):
            data = os.path.join(self.directory, f"m{number + 1}")
            os.mkdir(data)
            self.members.append(Process(
                f"mongodb-m{number + 1}", self.directory,
                [*OPTIONS, "--dbpath", data, "--port", port], wrapper=wrapper,
                program=program()).launch())
        for member in range(MEMBERS):
            wait_until("MongoDB listens", functools.partial(self._listens, member), 60, 0.2)
        self._command("admin", replSetInitiate={
            "_id": "bench",
            "settings": {"chainingAllowed": False, "electionTimeoutMillis": 600_000},
            "members": [{"_id": number, "host": host, "priority": int(number == 0)}
                        for number, host in enumerate(self.hosts)]})
        for member in range(MEMBERS):
            wait_until("MongoDB's members have their roles",
                       functools.partial(self._has_its_role, member), 120, 0.2)

    def addresses(self, turn: int) -> str:
        return self.hosts[0]

    def create(self, table: Table) -> None:
        clustered = {"clusteredIndex": {"key": {"_id": 1}, "unique": True}}
        self._command("load", 0, create=table.name, **(clustered if table.is_clustered else {}))

    def import_file(self, table: Table, path: str) -> None:
        self._load(0, "-work=import", f"-table={table.name}", f"-file={path}",
                   f"-callers={IMPORT_CALLERS}")

    def delete_all(self, table: Table) -> None:
        span = {"_id": {"$gte": f"{table.name}/"}}
        self._command("load", delete=table.name, deletes=[{"q": span, "limit": 0}],
                      writeConcern=DURABLE)

    clear = delete_all

    def _applied(self, member: int) -> tuple[int, int]:
        stamp = self._command("admin", member, hello=1)["lastWrite"]["opTime"]["ts"]
        return stamp["T"], stamp["I"]

    def rest(self, table: Table) -> None:
        """Waits until the secondaries have applied everything, and makes a checkpoint on each."""
        end = self._applied(0)
        wait_until("MongoDB's secondaries have applied the log",
                   lambda: all(self._applied(member) >= end for member in range(1, MEMBERS)),
                   120, 0.2)
        for member in range(MEMBERS):
            self._command("admin", member, fsync=1)
        measure.wait_quiet(self)

    def processes(self) -> dict[str, Process]:
        return {member.name: member for member in self.members}

    def spent(self) -> dict[str, float]:
        return {"server_cpu_us": 1e6 * sum(measure.account(member.child.pid)["cpu_s"]
                                           for member in self.members if member.child)}

    def tails(self) -> str:
        return "\n".join(member.tail() for member in self.members)

    def close(self) -> None:
        for member in self.members:
            member.kill()
        shutil.rmtree(self.directory, ignore_errors=True)
