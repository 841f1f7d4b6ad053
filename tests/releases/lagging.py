"""Stored clusters in which a replica has missed entries of an old cluster version.

A replica evaluates an entry by the rules of the entry's version, however late it gets it. Each
write here has another result under today's rules, so a build that forgets an old rule makes the
lagging replica differ from the two that the release has written. The functions are named after the
flags of those rules (txn/evaluate.h, txn/command.h)."""

import contextlib
import json
import os
import pathlib
import tarfile
import tempfile
from collections.abc import Callable, Iterator
from typing import Any

import catalog
import cluster
import stored
from metrics import metric
from servers import Servers, lines_of

FOLDER = catalog.HERE / "lagging"
LAGGING = 2  # the index of the node, or of the member
STEPS_MAX, STEP_BYTES = 20000, 1024  # the work of one command (txn/limits.h)
COUNTER, BOUND = b"numbers/bob", b"numbers/bob\0"
# How each cluster is started. The fourth node has nothing but the range of the keys from "y" on.
SHAPES: dict[str, dict[str, Any]] = {
    "version-1": {"split_keys": "m"},
    "version-3": {"split_keys": "m"},
    "version-7": {"split_keys": "m,y", "nodes": 4},
    "placement": {"split_keys": "m", "nodes": 1, "members": 3, "kept": True},
}
CHANGES = lines_of("""
    user add ada; role add clerk; role grant clerk read,write a/; role grant clerk read z/
    user grant ada clerk; role revoke clerk read z/; user limit ada --requests-per-s 100
    node label 1 zone=a; rules set --start r/ --end r0 --replicas 1 --force
    settings set replace-after 30m; audit add z/; range split --key f""")
VIEWS = lines_of("user list; role list; rules get; audit list; holds list")


@contextlib.contextmanager
def unpacked(name: str) -> Iterator[tuple[Servers, dict[str, Any]]]:
    """(servers that have not started, contents.json)"""
    with tempfile.TemporaryDirectory(prefix="flotilla-lagging-") as directory:
        with tarfile.open(FOLDER / f"{name}.tar.xz") as archive:
            archive.extractall(directory)
        servers = Servers(directory=directory, **SHAPES[name])
        try:
            yield servers, json.loads(pathlib.Path(directory, "contents.json").read_text())
        except BaseException:
            servers.print_tails()
            raise
        finally:
            servers.close()


def positions(node: Any) -> dict[int, int]:
    """The applied index of each of its ranges."""
    code, out, _ = cluster.run(["admin", "status", "--json", "--node", f"127.0.0.1:{node.port}"])
    replicas = json.loads(out)["nodes"][0].get("replicas", []) if code == 0 else []
    return {replica["range"]: replica["applied_index"] for replica in replicas}


def wait_caught_up(node: Any, others: list[Any]) -> None:
    for other in others:
        goal = cluster.wait_until(f"{other.name} answers", lambda: positions(other), 60)

        def has_applied() -> bool:
            assert node.running(), node.tail()
            reached = positions(node)
            return all(reached.get(span, 0) >= index for span, index in goal.items())
        cluster.wait_until(f"{node.name} catches up", has_applied, 60, 0.1)


def shown_by_placement(servers: Servers) -> dict[str, Any]:
    shown = {line: servers.admin(*line.split()) for line in VIEWS}
    shown["holds list"] = [hold["name"] for hold in shown["holds list"]["holds"]]
    shown["settings"] = {setting["key"]: setting["value"] for setting
                         in servers.admin("settings", "get")["settings"] if setting["value"]}
    shown["labels"] = [node["labels"] for node in servers.admin("nodes")["nodes"]]
    return shown


# ---- recording ----

class Writer:
    def __init__(self, servers: Servers) -> None:
        self.servers, self.client = servers, stored.Client(servers)
        self.kv = self.client.kv
        self.contents: dict[str, Any] = {"requests": []}

    def put(self, key: bytes, value: bytes = b"v") -> Any:
        return self.kv.Operation(key=key, put=value)

    def add(self, key: bytes, **options: Any) -> Any:
        return self.kv.Operation(key=key, add=self.kv.Add(delta=1, **options))

    def request(self, *operations: Any, guards: Any = ()) -> bytes:
        return bytes(self.kv.WriteRequest(request_id=os.urandom(8).hex().encode(), guards=guards,
                                          operations=operations).SerializeToString())

    def write(self, *operations: Any, guards: Any = (), refusal: str = "NONE") -> None:
        """The test repeats it, and compares the answers."""
        request = self.request(*operations, guards=guards)
        answer = self.client.call("Write", request)
        assert self.kv.Refusal.Name(answer.refusal) == f"REFUSAL_{refusal}", answer
        self.contents["requests"].append({"user": "root", "method": "Write",
                                          "bytes": request.hex()})

    def begin(self, request: bytes, timeout_s: float = 120) -> Any:
        call = self.client.channel.unary_unary("/flotilla.v1.KeyValue/Write")
        return call.future(request, timeout=timeout_s, wait_for_ready=True)

    def lose_a_node(self) -> None:
        servers = self.servers
        lost_id = servers.node_id(LAGGING)
        assert servers.nodes[LAGGING].stop() == 0
        servers.wait_status("others lead its ranges", lambda status: all(
            span["leader_node"] not in (0, lost_id)
            for span in status["ranges"] if lost_id in span["nodes"]))

    def note_rows(self, end: str = "") -> None:
        self.contents["answers"] = stored.answers(self.servers, self.contents["requests"])
        self.contents.update(end=end, rows=self.client.rows(end.encode()))

    # ---- a function for each flag ----

    def unbounded(self) -> None:
        """It is done, although it is more work than a command may be today."""
        self.write(self.put(b"a/large", bytes(100 * STEP_BYTES)))
        guard = self.kv.Guard(key=b"a/large", exists=True)
        self.write(self.put(b"a/laborious"), guards=[guard] * (STEPS_MAX // 100 + 1))

    def budgeted(self) -> None:
        """Each range releases in one command more locks than today's budget allows."""
        self.write(*(self.put(b"%s/many/%d" % (side, number))
                     for side in (b"a", b"z") for number in range(STEPS_MAX // 10 + 10)))

    def marks_plain(self) -> None:
        """Its request record does not say that it is no transaction's."""
        self.write(self.add(b"a/unmarked"))

    def knows_wide(self) -> None:
        self.write(self.put(b"a/wide", b"%d" % 10**30))
        self.write(self.add(b"a/wide"), refusal="NOT_A_NUMBER")

    def charges_guards(self) -> None:
        self.write(self.put(b"a/large", bytes(100 * STEP_BYTES)))
        unchanged = self.kv.Unchanged(end=b"a/larger", version=2**63)
        guard = self.kv.Guard(key=b"a/large", unchanged=unchanged)
        self.write(self.put(b"a/charged"), guards=[guard] * (STEPS_MAX // 100), refusal="WORK")

    def journals_follow_deletions(self) -> None:
        """The second entry names the deletion as its predecessor."""
        entry = self.add(b"a/journaled", journal=True)
        for operation in entry, self.kv.Operation(key=b"a/journaled", remove={}), entry:
            self.write(operation)

    def small_members(self) -> None:
        """Of two members of a batch, only one can add. The first is left out for the size of a
        value that it reads, so the second adds. Today the first would."""
        pairs = [b"%02d" % number for number in range(40)]
        self.write(*(self.put(b"a/bulky/" + pair, bytes(2 * STEP_BYTES)) for pair in pairs))
        requests = []
        for pair in pairs:
            shared = (self.add(b"a/once/" + pair, maximum={"value": 1}), self.add(b"a/hot"),
                      self.add(b"m/hot"))
            bulky = self.kv.Operation(key=b"a/bulky/" + pair, remove={})
            requests += [self.request(*shared, bulky), self.request(*shared)]
        for call in [self.begin(request) for request in requests]:
            call.result()
        assert metric(self.servers.router, "router_group_members_total") > len(pairs)

    def leave_a_lock_behind_the_bound(self) -> None:
        """All three replicas have it. Nobody can end it until the fourth node runs, which has the
        anchor of its write. The counter's range gets a lock too, or else it would look for none."""
        servers = self.servers
        self.client.call("Write", self.request(self.put(b"z/anchor")))
        servers.nodes[3].pause()
        guard = self.kv.Guard(key=BOUND, unchanged=self.kv.Unchanged(end=b"o", version=2**63))
        call = self.begin(self.request(self.put(b"z/anchor", b"lost"), self.put(b"n/locked"),
                                       guards=[guard]))
        cluster.wait_until("the locks are there", lambda: all(
            metric(node, "range_locks") >= 2 for node in servers.nodes[:3]))
        servers.router.kill()
        assert call.exception()
        servers.nodes[3].kill()
        servers.router.start()

    def unconfined(self) -> None:
        """The add meets the lock in the next range, and leaves nothing. Today its refusal for the
        bound would go on record."""
        assert all(metric(node, "range_locks") for node in self.servers.nodes[:LAGGING])
        assert self.begin(self.request(self.add(COUNTER, journal=True)), timeout_s=3).exception()


def _register_absent_node(servers: Servers, version: int) -> None:
    """No release has cluster version 3, but each keeps a cluster there while a node knows no later
    one. This node never runs."""
    cluster.generated_client(servers.directory, "auth")  # the next one imports it
    messages, services = cluster.generated_client(servers.directory, "placement")
    with cluster.grpc_channel(servers.placement_address) as channel:
        services.PlacementStub(channel).RegisterNode(messages.RegisterNodeRequest(
            uuid=bytes(range(16)), incarnation=version << 22, address="127.0.0.1:80",
            range_version=version), timeout=60, wait_for_ready=True)


def _write_version_1(servers: Servers) -> dict[str, Any]:
    writer = Writer(servers.start())
    writer.lose_a_node()
    writer.unbounded()
    writer.note_rows()
    return writer.contents


def _write_version_3(servers: Servers) -> dict[str, Any]:
    servers.placement.start()
    _register_absent_node(servers, version=3)
    cluster.wait_until("it is too silent to get replicas",
                       lambda: not servers.status()["nodes"][0]["alive"], 60, 0.5)
    assert servers.placement.stop() == 0
    writer = Writer(servers.start())
    assert servers.status()["range_version"] == 3
    writer.lose_a_node()
    writer.marks_plain()
    writer.knows_wide()
    writer.budgeted()
    writer.note_rows()
    _register_absent_node(servers, version=4)  # `admin check` needs that
    servers.wait_status("the version rises", lambda status: status["range_version"] == 4)
    return writer.contents


def _set_replicas(servers: Servers, span: dict[str, Any], nodes: set[int]) -> None:
    for verb, ids in ("add", nodes - set(span["nodes"])), ("remove", set(span["nodes"]) - nodes):
        for node in ids:
            servers.admin("range", f"{verb}-replica", "--range", span["id"], "--node", node,
                          *(["--force"] if verb == "remove" else []))


def _write_version_7(servers: Servers) -> dict[str, Any]:
    writer = Writer(servers.start())
    *three, fourth = map(servers.node_id, range(4))
    for span in servers.status()["ranges"]:
        _set_replicas(servers, span, {fourth} if span["start"] == "y" else set(three))
    servers.admin("range", "split", "--hex", "--key", BOUND.hex())
    writer.leave_a_lock_behind_the_bound()
    writer.lose_a_node()
    writer.charges_guards()
    writer.journals_follow_deletions()
    writer.small_members()
    writer.unconfined()
    writer.note_rows(end="n")  # the lock keeps readers from the rest
    return writer.contents


def _write_placement(servers: Servers) -> dict[str, Any]:
    """The node stops first, so that only placement's log has these changes."""
    writer = Writer(servers.start())
    servers.leading_member()
    assert servers.members[LAGGING].stop() == 0
    for line in CHANGES:
        servers.admin(*line.split())
    servers.must("feed", "run", "audit", "--to", "-", "--once")
    writer.write(writer.add(b"a/total"), writer.add(b"z/total"))
    writer.note_rows()
    return {**writer.contents, "shown": shown_by_placement(servers)}


# The release whose binary writes each cluster.
WRITERS: dict[str, tuple[str, Callable[[Servers], dict[str, Any]]]] = {
    "version-1": ("d9f6cc8c", _write_version_1), "version-3": ("72be4605", _write_version_3),
    "version-7": ("72be4605", _write_version_7), "placement": ("72be4605", _write_placement)}


def record(name: str) -> None:
    """The servers stop in order, so that the other replicas have stored all that they applied."""
    release, write = WRITERS[name]
    with tempfile.TemporaryDirectory(prefix="flotilla-lagging-") as directory:
        stored.advance_timestamps(directory, stored.FOUNDED_MS, **SHAPES[name])
        servers = Servers(directory=directory, **SHAPES[name])
        try:
            contents = {"release": release, **write(servers)}
            for process in reversed(servers.processes()):
                assert not process.running() or process.stop() == 0
            pathlib.Path(directory, "contents.json").write_text(json.dumps(contents))
            ports = [path.name for path in pathlib.Path(directory).glob("*.port")]
            stored.pack(directory, ["contents.json", *ports, *servers.data_directories()],
                        FOLDER / f"{name}.tar.xz")
        except BaseException:
            servers.print_tails()
            raise
        finally:
            servers.close()
