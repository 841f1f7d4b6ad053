"""A stored cluster: how a release fills one, and how it is opened and asked again.

The archive holds the data directories, the ledgers of `flotilla bench`, and contents.json: every
row, and every request with the answer that the release itself gave to its repetition. A
second archive holds the backups, the feed's files and the export of the same cluster, and a third
the data directories of its standby."""

import contextlib
import io
import json
import os
import pathlib
import shutil
import subprocess
import tarfile
import tempfile

import grpc

import cards
import catalog
import cluster
import controls
import copies
import half_copies
import ledgers
import timers
import traces
from servers import Servers, has
from spreading import split_reserved
from standbys import Standby

PASSWORD = "a password of the stored cluster"
# The year 2080. A statement would take a version from 2084 on for a Unix time in nanoseconds.
FOUNDED_MS = 3471292800000
YEAR_MS = 365 * 24 * 3600 * 1000
TIMESTAMP_COUNTER_BITS = 18
AUDITED_PREFIX = "z/"
STANDBY = "standby"  # its folder in the cluster's
ANSWER_FIELDS = ("refusal", "replayed", "version", "numbers")
TRANSACTION = "get a/balance\nadd a/balance -7\nadd z/balance 7\ncommit\n"


class Client:
    """Sends requests as the bytes that were recorded."""

    def __init__(self, servers, user="root"):
        self.kv, _ = cluster.generated_client(servers.directory)
        certs = servers.issue(user, f"user:{user}") if servers.secure else None
        self.channel = cluster.grpc_channel(servers.router_address, certs=certs)

    def call(self, method, request):
        answer = getattr(self.kv, f"{method}Response")
        call = self.channel.unary_unary(f"/flotilla.v1.KeyValue/{method}", None, answer.FromString)

        def answered():
            """A server that has just started may still lack its map or its users."""
            try:
                return [call(request, timeout=20, wait_for_ready=True)]
            except grpc.RpcError as error:
                if error.code() != grpc.StatusCode.UNAVAILABLE:
                    raise
                return []
        return cluster.wait_until(f"{method} is answered", answered, 60, 0.2)[0]

    def answer(self, method, request):
        answer = self.call(method, request)
        names = [name for name in ANSWER_FIELDS if hasattr(answer, name)]
        names += ["result"] if getattr(answer, "result", None) else []
        return {name: str(getattr(answer, name)) for name in names}

    def rows(self, end=b""):
        found, start = [], b""
        while True:
            page = self.call("Scan", self.kv.ScanRequest(start=start, end=end).SerializeToString())
            found += [[row.key.hex(), row.value.hex(), row.version] for row in page.rows]
            if not page.more:
                return found
            start = page.rows[-1].key + b"\0"

    def adding(self, request_id, *keys, delta=5, maximum=1000):
        add = self.kv.Add(delta=delta, maximum=self.kv.Bound(value=maximum))
        operations = [self.kv.Operation(key=key, add=add) for key in keys]
        return self.kv.WriteRequest(request_id=request_id, operations=operations)


def _transact(servers, *options):
    subprocess.run([cluster.BIN, "txn", *options, "--router", servers.router_address],
                   input=TRANSACTION, text=True, timeout=60, check=True,
                   env=cluster.environment(), stdout=subprocess.DEVNULL)


def repeat_transactions(servers, contents):
    for request_id in contents["transactions"]:
        _transact(servers, "--request-id", request_id)
    for options in contents.get("keyed_transactions", ()):
        _transact(servers, *options)


def wait_for_user(servers):
    get = ["get", "a/balance", "--router", servers.router_address,
           "--certs-dir", servers.issue("ada", "user:ada")]
    cluster.wait_until("the router knows the user", lambda: cluster.run(get)[0] == 0)


def answers(servers, requests):
    clients = {user: Client(servers, user) for user in {request["user"] for request in requests}}
    return [clients[request["user"]].answer(request["method"], bytes.fromhex(request["bytes"]))
            for request in requests]


def advance_timestamps(directory, unix_ms, *options, **size):
    """Request ids expire by timestamps, and these never go back. So once placement has stored a
    bound in a later year, no id expires before then, whatever the date of a test. Placement runs
    alone and in plaintext meanwhile, because it would take every certificate for expired."""
    shim = os.path.join(directory, "late_clock.so")
    subprocess.run(["cc", "-D_GNU_SOURCE", f"-DCLOCK_S={unix_ms // 1000}", "-shared", "-fPIC",
                    "-o", shim, catalog.HERE / "late_clock.c"], check=True)
    alone = Servers(directory=directory, **size)
    alone.placement.wrapper = ["env", f"LD_PRELOAD={shim}"]
    alone.placement.launch(options).wait_ready()
    cluster.wait_until("a bound is stored", lambda: int(
        (alone.status() or {}).get("timestamp_bound", 0)) >> TIMESTAMP_COUNTER_BITS >= unix_ms)
    assert alone.placement.stop() == 0


@contextlib.contextmanager
def unpacked(release, age_ms=0):
    """(servers that have not started, contents.json). They get free ports and new certificates.
    With an age, that much time has passed in the cluster."""
    directory = tempfile.mkdtemp(prefix="flotilla-release-")
    for path in (catalog.HERE / release).glob("*.tar.xz"):
        with tarfile.open(path) as archive:
            archive.extractall(directory)
    contents = json.loads(pathlib.Path(directory, "contents.json").read_text())
    if age_ms:
        newest_ms = max(version for _, _, version in contents["rows"]) >> TIMESTAMP_COUNTER_BITS
        advance_timestamps(directory, (newest_ms + age_ms) // 1000 * 1000, "--trust-clock")
    servers = Servers(directory=directory, secure=contents["secure"])
    try:
        yield servers, contents
    except BaseException:
        servers.print_tails()
        raise
    finally:
        servers.close()


def later_cluster():
    """An empty one whose clock has passed a stored cluster's, so that it can import its history.
    It is founded in plaintext, so no secure cluster may be open."""
    directory = tempfile.mkdtemp(prefix="flotilla-release-")
    advance_timestamps(directory, FOUNDED_MS + 3600 * 1000, nodes=1, ranges=1)
    return Servers(directory=directory, nodes=1, ranges=1, secure=True)


def standby_of(servers):
    """It follows the plain backup. Its servers have not started."""
    os.makedirs(servers.path(STANDBY), exist_ok=True)
    second = Servers(directory=servers.path(STANDBY), nodes=1, secure=True, kept=True)
    return Standby(second, copies.backups_of(servers)[0])


def follow(standby):
    """Runs the follower until the standby has all that the backup has."""
    follower = standby.follower().launch()
    try:
        standby.wait_moment(follower, standby.backup.newest())
    finally:
        follower.kill()


# ---- recording ----

class Recorder:
    def __init__(self, servers):
        self.servers, self.client = servers, Client(servers)
        self.contents = {"secure": servers.secure, "requests": [], "transactions": [],
                         "keyed_transactions": [], "ledgers": {}}

    def send(self, message, user="root"):
        request = {"user": user, "method": type(message).__name__.removesuffix("Request"),
                   "bytes": message.SerializeToString().hex()}
        answers(self.servers, [request])
        self.contents["requests"].append(request)

    def bench(self, workload, tag):
        name = f"{workload}-{tag}.ledger"
        out = self.servers.must("bench", workload, "--issuers", 8, "--count", 150, "--limit", 2500,
                                "--clients", 1, "--in-flight", 4, "--duration-s", 0,
                                "--ledger", self.servers.path(name))
        self.contents["ledgers"][name] = json.loads(out.splitlines()[-1])["acked"]

    def write_within_ranges(self, tag):
        """Each of these would change a row if it were done again."""
        kv, adding = self.client.kv, self.client.adding
        for side in (b"a/", b"z/"):
            key = side + tag.encode() + b"/\x00\xff"
            self.send(kv.PutRequest(key=key, value=b"first", request_id=b"put " + key))
            self.send(kv.DeleteRequest(key=key, request_id=b"delete " + key))
            self.send(kv.PutRequest(key=key, value=bytes(range(256)), request_id=b"again " + key))
            self.send(adding(b"add " + key, side + b"balance", side + b"total"))
        self.bench("hot-issuer", tag)

    def write_across_ranges(self, tag):
        self.send(self.client.adding(f"across {tag}".encode(), b"a/total", b"z/total"))
        for user in ("root", "ada"):  # each has its own ids
            self.send(self.client.adding(f"shared {tag}".encode(), b"a/balance"), user)
        self.send(self.client.adding(f"ada {tag}".encode(), b"a/balance", b"z/balance"), "ada")
        _transact(self.servers, "--request-id", f"transaction-{tag}")
        self.contents["transactions"].append(f"transaction-{tag}")
        self.bench("counterparties", tag)

    def write_under_idempotency_keys(self, tag):
        """Each user has its own keys, and a refusal is on record too."""
        for user, name, delta in ("root", "done", 5), ("ada", "done", 5), ("root", "refused", 5000):
            write = self.client.adding(b"", b"a/total", b"z/total", delta=delta)
            write.idempotency_key, write.result = f"{name} {tag}".encode(), user.encode()
            self.send(write, user)

    def write_under_scoped_keys(self, tag):
        """Their records differ by the user, and by what a repeat must have in common."""
        for user, name, delta, fields in (
                ("root", "plain", 5, {}), ("ada", "plain", 5, {}), ("root", "refused", 5000, {}),
                ("root", "fingerprint", 5, {"fingerprint": b"five"}),
                ("ada", "steps", 5, {"same_steps": True})):
            write = self.client.adding(b"", b"a/total", b"z/total", delta=delta)
            write.MergeFrom(self.client.kv.WriteRequest(
                idempotency_key=f"scoped {name} {tag}".encode(), scope=b"z/total", **fields))
            self.send(write, user)

    def repeat_with_other_steps(self, tag):
        """A record without a fingerprint knows no steps, so it answers every repeat."""
        for name, deltas in ("done", (5, 50)), ("refused", (5000, 5)):
            for keys in (b"z/total",), (b"a/total", b"z/total"):
                for scope in b"", b"z/total":
                    for delta in deltas:
                        write = self.client.adding(b"", *keys, delta=delta)
                        write.idempotency_key = f"changed {name} {len(keys)} {tag}".encode()
                        write.scope = scope
                        self.send(write)

    def write_expiring_keys(self, tag):
        """A repeat must not depend on the shared lease that a key has got."""
        kv, key, ttl_ms = self.client.kv, f"/expiring/{tag}".encode(), timers.REPEATED_TTL_MS
        put = kv.Operation(key=b"a" + key, put=b"alive", ttl_ms=ttl_ms)
        insert = kv.Operation(key=b"z" + key, insert=b"alive", ttl_ms=ttl_ms)
        self.send(kv.WriteRequest(request_id=b"lone" + key, operations=[put], fallback_lease=7))
        self.send(kv.WriteRequest(request_id=b"across" + key, operations=[put, insert]))
        self.send(kv.WriteRequest(idempotency_key=key, same_steps=True, operations=[put]))

    def transact_under_keys(self, tag):
        for scope in [], ["--scope", "z/balance"]:
            options = ["--idempotency-key", f"transaction-{tag}", *scope]
            _transact(self.servers, *options)
            self.contents["keyed_transactions"].append(options)

    def add_user(self):
        servers = self.servers
        pathlib.Path(servers.path("password")).write_text(PASSWORD + "\n")
        os.chmod(servers.path("password"), 0o600)
        servers.admin("user", "add", "ada")
        servers.admin("user", "password", "ada", "--new-password-file", servers.path("password"))
        servers.admin("role", "add", "clerk")
        for prefix in ("a/", "z/"):
            servers.admin("role", "grant", "clerk", "read,write", prefix)
        servers.admin("user", "grant", "ada", "clerk")
        if has("admin", "audit"):
            servers.admin("audit", "add", AUDITED_PREFIX)
            self.contents["audited_prefix"] = AUDITED_PREFIX
        wait_for_user(servers)

    def leave_standby(self):
        """It is killed while it follows, and misses all that the backup gets later."""
        standby = standby_of(self.servers)
        with standby.servers as second:
            follow(standby)
            self.contents["standby"] = {
                "rows": Client(second).rows(),
                "directories": [f"{STANDBY}/{name}" for name in second.data_directories()]}
        assert self.contents["standby"]["rows"] == self.client.rows()

    def fill(self, midway=lambda: None):
        """A crash in between leaves half of it in table files, and half in the write-ahead log."""
        for tag in ("early", "late"):
            self.write_within_ranges(tag)
            if self.servers.secure:
                if tag == "early":
                    self.add_user()
                self.write_across_ranges(tag)
                self.servers.admin("range", "split", "--key", {"early": "a/f", "late": "z/f"}[tag])
            if has("write", "--idempotency-key"):
                self.write_under_idempotency_keys(tag)
                split_reserved(self.servers, {"early": 1, "late": 2}[tag])
            if has("write", "--scope"):
                self.write_under_scoped_keys(tag)
                self.repeat_with_other_steps(tag)
            if has("write", "--ttl"):
                self.write_expiring_keys(tag)
                self.transact_under_keys(tag)
            if tag == "early":
                midway()
                self.servers.crash()
                self.servers.start()

    def fill_and_copy(self):
        """Each backup gets a full copy and an increment. The last changes reach neither the backups
        nor the feeds. Returns the names of the copies."""
        servers, contents = self.servers, self.contents
        feed = tempfile.mkdtemp(prefix="feed-")  # the cluster stores this path

        def copy():
            for backup in copies.backups_of(servers):
                copies.run_backup(servers, backup)
            copies.run_feeds(servers, feed)

        def midway():
            copy()
            if has("standby"):
                self.leave_standby()
        if cards.exist():
            timers.leave_expiring_keys(servers)
            cards.book(servers)
        contents["timers"] = timers.leave_open(servers)
        if ledgers.exist():
            ledgers.book(servers)
        sound = traces.book(servers) if traces.exist() else None
        self.fill(midway)
        if ledgers.exist():
            contents["shop"] = ledgers.leave_open(servers)
        if cards.exist():
            contents["cards"] = cards.leave_open(servers)
            contents["rules"] = controls.leave(servers)
        timers.expect_open(servers, contents["timers"])
        copy()
        shutil.move(feed, servers.path(copies.FEED_FILES))
        servers.must("export", "--to", servers.path(copies.EXPORT))
        contents["copied_rows"] = self.client.rows()
        contents["uncopied_changes"] = copies.make_changes(servers, "release")
        names = [*copies.BACKUPS, copies.FEED_FILES, copies.EXPORT]
        if ledgers.exist():
            half_copies.leave(servers)
            names += [ledgers.ARCHIVE, half_copies.EXPORT]
        if sound:
            contents["dropped_at"] = traces.leave(servers, sound)
        if cards.exist():
            cards.stop_a_drop(servers)
            controls.turn_on_safeguards(servers)
        return names

    def finish(self):
        contents = self.contents
        contents["rows"] = self.client.rows()
        contents["answers"] = answers(self.servers, contents["requests"])
        contents["starts"] = [r["start"] for r in self.servers.wait_led()["ranges"]]
        repeat_transactions(self.servers, contents)
        assert all(answer["replayed"] == "True" for answer in contents["answers"])
        assert self.client.rows() == contents["rows"], "the release itself books twice"
        assert all(version >> TIMESTAMP_COUNTER_BITS >= FOUNDED_MS
                   for _, _, version in contents["rows"]), "the request ids would expire"
        self.servers.crash()
        pathlib.Path(self.servers.path("contents.json")).write_text(json.dumps(contents))
        return ["contents.json", *contents["ledgers"], *self.servers.data_directories()]


def pack(directory, names, path):
    """Without owners, dates, or RocksDB's logs, which name this machine's paths."""
    with tarfile.open(path, "w:xz") as archive:
        for name in names:
            top = pathlib.Path(directory, name)
            for file in [top, *sorted(top.rglob("*"))]:
                if file.name.startswith("LOG"):
                    continue
                entry = tarfile.TarInfo(str(file.relative_to(directory)))
                data = b"" if file.is_dir() else file.read_bytes()
                assert os.path.basename(directory).encode() not in data, f"{file} names its path"
                entry.type = tarfile.DIRTYPE if file.is_dir() else tarfile.REGTYPE
                entry.mode, entry.size = 0o700 if file.is_dir() else 0o600, len(data)
                archive.addfile(entry, io.BytesIO(data))


def record(release):
    directory = tempfile.mkdtemp(prefix="flotilla-release-")
    advance_timestamps(directory, FOUNDED_MS)
    with Servers(directory=directory, secure=has("cert")) as servers:
        recorder = Recorder(servers)
        if has("backup"):
            pack(directory, recorder.fill_and_copy(), catalog.HERE / release / "copies.tar.xz")
        else:
            recorder.fill()
        if standby := recorder.contents.get("standby"):
            pack(directory, standby["directories"], catalog.HERE / release / "standby.tar.xz")
        pack(directory, recorder.finish(), catalog.HERE / release / "cluster.tar.xz")
