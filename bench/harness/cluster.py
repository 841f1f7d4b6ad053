"""A cluster of real processes for tests: placement, nodes, router, in a temporary directory.

Every process is a child that the kernel kills when the test dies. Waits are for conditions, with a
deadline; nothing sleeps and hopes. Ports lie below the range that the kernel gives to outgoing
connections, so that a killed process finds its own free again.

Tests share the processors, and their cost is mostly wake-ups and starts of programs. So their nodes
have a coarse clock, their steady loads come in bursts, and a wait that starts programs looks less
and less often. Benchmarks borrow this module too, and get none of that.
"""

import atexit
import contextlib
import ctypes
import functools
import itertools
import json
import os
import pathlib
import random
import re
import resource
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

SECURE = os.environ.get("FLOTILLA_TEST_SECURE") == "1"  # TLS for every cluster that does not choose
LOOPS = int(os.environ.get("FLOTILLA_TEST_LOOPS", 0))  # likewise; 0: as the machine has it
SKIP = 77  # exit code of a test that cannot run here
ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
TESTING = sys.argv[0].endswith("_test.py")
BIN = os.environ.get("FLOTILLA_BIN", "" if TESTING else os.path.join(ROOT, "build/release/cmd/flotilla"))
# Beside a sanitized BIN, an ordinary one, which starts faster, for what a test only repeats.
PLAIN_BIN = os.environ.get("TEST_PLAIN_BIN")
STEADY_LEADER = ("--election-timeout-ms", "1000")  # it outlasts a stall of half a second
COARSE_CLOCK = ("--tick-ms", 50, "--heartbeat-ms", 100, *STEADY_LEADER)
# For tests that lose no leader: not even their own heavy load then deposes one. Nor do stalls
# make a node unfit, since a beat is late only after four ticks.
PATIENT_CLOCK = ("--tick-ms", 200, "--heartbeat-ms", 200, "--election-timeout-ms", 2000)
DEFAULT_CLOCK = ()
BURSTS_PER_S = 5
PATIENCE_MS = 30000  # the deadline of a call that must succeed
FAR_DEADLINE_MS = 300000  # run() and wait() give up first, so what ends has not waited for it
REPORT_S = 2  # until placement has heard of a new term
PAUSE_S_MAX = 0.7  # between two looks of a wait, unless it asks for more

_libc = ctypes.CDLL("libc.so.6", use_errno=True)
_PR_SET_PDEATHSIG = 1
# The first and the last: .dev/side_by_side.py gives each test that runs a range of its own.
_PORTS = [int(port) for port in os.environ.get("TEST_PORTS", "12000-29999").split("-")]
_used_ports = set()
_client_certs = []  # the directory of root, of each secure cluster that is open
# As _die_with_parent, for tests that use gRPC. A preexec_fn makes Python fork instead of vfork, and
# gRPC's fork handler now and then hangs or aborts.
_DIE_WITH_PARENT = ["setpriv", "--pdeathsig", "KILL"]


def skip(why):
    print("skipped:", why)
    sys.exit(SKIP)


def need_binary():
    if not (BIN and os.access(BIN, os.X_OK)):
        print("FLOTILLA_BIN names no executable")
        sys.exit(1)


def free_port():
    for _ in range(1000):
        port = random.randint(*_PORTS)
        if port in _used_ports:
            continue
        with contextlib.closing(socket.socket()) as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
        _used_ports.add(port)
        return port
    raise RuntimeError("no free port on 127.0.0.1")


def _children_processor_s():
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def wait_until(what, condition, timeout_s=30.0, poll_s=0.02):
    """Returns the condition's first true value."""
    deadline = time.monotonic() + timeout_s
    for looks in itertools.count(1):
        before_s = _children_processor_s()
        value = condition()
        if value:
            return value
        if time.monotonic() > deadline:
            raise AssertionError(f"not within {timeout_s} s: {what}")
        cost_s = _children_processor_s() - before_s if TESTING else 0
        time.sleep(max(poll_s, min(3 * looks * cost_s, PAUSE_S_MAX)))


def paced(rate):
    """Options of a load that costs little: a burst is hardly dearer than one request."""
    return ["--rate", rate, "--burst", max(rate // BURSTS_PER_S, 1) if TESTING else 1]


def _die_with_parent():
    os.setpgid(0, 0)
    _libc.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)


def environment():
    """Ours without FLOTILLA_*: an operator's settings must not reach into tests. While a secure
    cluster is open, clients are its user root, unless they are given --certs-dir."""
    clean = {k: v for k, v in os.environ.items() if not k.startswith("FLOTILLA_")}
    if _client_certs:
        return {**clean, "FLOTILLA_CERTS_DIR": _client_certs[-1]}
    return {**clean, "FLOTILLA_INSECURE": "true"}


def _export_client_certs():
    """Under ./dev test --secure, a test written for plaintext meets a secure cluster. Its Python
    clients run in this process, so they find root's certificates in this process's environment."""
    if not SECURE:
        return
    if _client_certs:
        os.environ["FLOTILLA_CERTS_DIR"] = _client_certs[-1]
    else:
        os.environ.pop("FLOTILLA_CERTS_DIR", None)


def grpc_channel(address, options=(), certs=None):
    """A stock client's channel: with the certificate directory `certs`, or as environment() says."""
    import grpc
    certs = certs or environment().get("FLOTILLA_CERTS_DIR")
    if not certs:
        return grpc.insecure_channel(address, options)
    files = [pathlib.Path(certs, name) for name in ("ca.crt", "tls.key", "tls.crt")]
    credentials = grpc.ssl_channel_credentials(*(f.read_bytes() if f.exists() else None for f in files))
    return grpc.secure_channel(address, credentials, options)


class Process:
    """One process, of flotilla unless another program is named; its log is kept over restarts."""

    def __init__(self, name, directory, arguments, port=None, wrapper=(), program=None):
        self.name = name
        self.program = program or BIN
        self.arguments = [str(a) for a in arguments]
        self.wrapper = list(wrapper)
        self.port = port
        self.log_path = os.path.join(directory, name + ".log")
        self.ready_path = os.path.join(directory, name + ".ready")
        self.child = None

    def launch(self, extra=()):
        assert self.child is None, f"{self.name} runs already"
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self.ready_path)
        command = self.wrapper + [self.program] + self.arguments + [str(a) for a in extra]
        if self.port is not None:
            command += ["--ready-file", self.ready_path]
        with open(self.log_path, "ab") as log:
            self.child = subprocess.Popen(
                _DIE_WITH_PARENT + command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                env=environment(), process_group=0)
        return self

    def start(self, timeout_s=30.0):
        self.launch()
        self.wait_ready(timeout_s)
        return self

    def wait_ready(self, timeout_s=30.0):
        def ready():
            if self.child.poll() is not None:
                raise AssertionError(
                    f"{self.name} ended with {self.child.returncode} before it was ready:\n{self.tail()}")
            return os.path.exists(self.ready_path)
        wait_until(f"{self.name} is ready", ready, timeout_s)

    def running(self):
        return self.child is not None and self.child.poll() is None

    def kill(self):
        """As a crash: SIGKILL."""
        self.child.kill()
        self.child.wait()
        self.child = None

    def stop(self, timeout_s=20.0, number=signal.SIGTERM):
        """Asks it to end; returns its exit code."""
        self.child.send_signal(number)
        return self.wait(timeout_s)

    def wait(self, timeout_s=20.0):
        try:
            code = self.child.wait(timeout_s)
        except subprocess.TimeoutExpired:
            waits = self.kernel_waits()
            self.kill()
            raise AssertionError(f"{self.name} did not end within {timeout_s} s; its threads wait "
                                 f"in {waits}:\n{self.tail()}") from None
        self.child = None
        return code

    def kernel_waits(self):
        """They tell a disk that stalls from a program that sleeps."""
        waits = set()
        for path in pathlib.Path(f"/proc/{self.child.pid}/task").glob("*/wchan"):
            with contextlib.suppress(OSError):
                waits.add(path.read_text())
        return sorted(waits)

    def pause(self):
        self.child.send_signal(signal.SIGSTOP)

    def resume(self):
        self.child.send_signal(signal.SIGCONT)

    def written_bytes(self):
        """To files, since it was started."""
        return int(re.search(r"wchar: (\d+)", pathlib.Path(f"/proc/{self.child.pid}/io").read_text())[1])

    def processor_s(self):
        """Linux derives the id of a process's clock from its pid; /proc only counts ticks."""
        return time.clock_gettime(~self.child.pid << 3 | 2)

    def peak_mib(self):
        """Its greatest resident memory so far; 0 once it has ended."""
        status = pathlib.Path(f"/proc/{self.child.pid}/status").read_text()
        return sum(map(int, re.findall(r"VmHWM:\s*(\d+)", status))) / 1024

    def log(self):
        try:
            with open(self.log_path, errors="replace") as log:
                return log.read()
        except FileNotFoundError:
            return ""

    def tail(self, lines=15):
        return "\n".join(f"{self.name} | {line}" for line in self.log().splitlines()[-lines:])


class Cluster:
    """placement, nodes, router. As a context: started on entry, killed and removed on exit; on an
    exception the tails of all logs are printed first. Without `schedulers` nothing is moved but by the
    test. With `secure` all speak TLS: the CA is in path("ca"), the certificates in certs(name).
    `clock` has the options of every node's clock; its own options count more. `loops`: the loop
    threads of nodes and router. A `kept` cluster leaves its directory, and starts again on it with
    the same ports. Several `steady_members` keep their leader through a stall."""

    def __init__(self, nodes=3, ranges=8, replication=None, issuers=256, split_keys=None,
                 node_options=(), router_options=(), placement_options=(), directory=None,
                 schedulers=False, members=1, secure=SECURE, clock=COARSE_CLOCK if TESTING else DEFAULT_CLOCK,
                 loops=LOOPS, kept=False, steady_members=TESTING):
        need_binary()
        self.directory = directory or tempfile.mkdtemp(prefix="flotilla-test-")
        self.kept = kept
        if not kept:
            atexit.register(shutil.rmtree, self.directory, ignore_errors=True)
        self.secure = secure
        self.clock = clock
        self.loop_options = ["--loop-threads", loops] if loops else []
        if secure:
            self.cert("create-ca")
            _client_certs.append(self.issue("root", "user:root"))
            _export_client_certs()
        self.issuers = issuers
        self.ranges = ranges
        if split_keys is None:
            split_keys = _split_keys(ranges, issuers)
        port = self.port_of("placement")
        self.placement_address = f"127.0.0.1:{port}"
        replication = replication or (3 if nodes >= 3 else 1)
        # Each member goes by its own command line while it leads.
        self.placement_options = ["--paused", "none" if schedulers else "all",
                                  *(STEADY_LEADER if steady_members and members > 1 else ()),
                                  *placement_options]
        self.placement = Process("placement", self.directory, [
            "placement", "--data-dir", self.path("placement"), "--listen", self.placement_address,
            "--replication-factor", replication, "--birth-nodes", nodes,
            "--split-keys", split_keys, *self.tls_options("placement", "placement"),
            *self.placement_options], port)
        self.members = [self.placement]
        for number in range(2, members + 1):
            self.members.append(self.make_member(number))
        self.placement_address = ",".join(f"127.0.0.1:{member.port}" for member in self.members)
        self.nodes = [self.make_node(i + 1, options=node_options) for i in range(nodes)]
        port = self.port_of("router")
        self.router_address = f"127.0.0.1:{port}"
        self.router = Process("router", self.directory, [
            "router", "--listen", self.router_address, "--placement", self.placement_address,
            *self.tls_options("router", "router"), *self.loop_options, *router_options], port)

    def path(self, name):
        return os.path.join(self.directory, name)

    def port_of(self, name):
        if not self.kept:
            return free_port()
        note = pathlib.Path(self.path(f"{name}.port"))
        if not note.exists():
            note.write_text(str(free_port()))
        port = int(note.read_text())
        _used_ports.add(port)
        return port

    def certs(self, name):
        """The certificate directory of a process or a user."""
        return self.path(f"certs-{name}")

    def cert(self, *arguments, ca="ca"):
        """`flotilla cert`, which must succeed."""
        code, _, err = run(["cert", *arguments, "--ca-dir", self.path(ca)])
        assert code == 0, f"cert {arguments} exited with {code}: {err}"

    def issue(self, name, principal, *options, ca="ca"):
        """Makes or renews certs(name) for "user:ada", "node:3", "router" ...; returns that path."""
        command = "create-client" if principal.startswith("user:") else "create-node"
        self.cert(command, principal.removeprefix("user:"), "--certs-dir", self.certs(name), *options, ca=ca)
        return self.certs(name)

    def make_current(self):
        """Of several secure clusters that are open, clients now get this one's user root."""
        _client_certs.remove(self.certs("root"))
        _client_certs.append(self.certs("root"))
        _export_client_certs()

    def tls_options(self, name, principal):
        return ["--certs-dir", self.issue(name, principal)] if self.secure else []

    def make_node(self, number, options=(), data_dir=None, wrapper=()):
        """Its certificate has its --name, if it is given one, and else nodeNUMBER."""
        port = self.port_of(f"node{number}")
        name = options[options.index("--name") + 1] if "--name" in options else f"node{number}"
        return Process(f"node{number}", self.directory, [
            "node", "--data-dir", data_dir or self.path(f"node{number}"),
            "--listen", f"127.0.0.1:{port}", "--placement", self.placement_address,
            *self.tls_options(f"node{number}", f"node:{name}"), *self.clock, *self.loop_options,
            *options], port, wrapper)

    def make_member(self, number):
        """One more member of placement, which joins those that are there."""
        port = self.port_of(f"placement{number}")
        return Process(f"placement{number}", self.directory, [
            "placement", "--data-dir", self.path(f"placement{number}"), "--listen", f"127.0.0.1:{port}",
            "--join", self.placement_address, *self.tls_options(f"placement{number}", "placement"),
            *self.placement_options], port)

    def processes(self):
        return [*self.members, *self.nodes, self.router]

    def start(self):
        for member in self.members:
            member.start()
        for node in self.nodes:
            node.launch()
        for node in self.nodes:
            node.wait_ready()
        self.router.start()
        self.wait_led()
        return self

    def __enter__(self):
        try:
            return self.start()
        except BaseException:
            self.print_tails()
            self.close()
            raise

    def __exit__(self, kind, value, trace):
        if kind is not None:
            self.print_tails()
        self.close()

    def close(self):
        for process in self.processes():
            if process.child is not None:
                process.kill()
        if self.certs("root") in _client_certs:
            _client_certs.remove(self.certs("root"))
            _export_client_certs()
        if not self.kept:
            shutil.rmtree(self.directory, ignore_errors=True)

    def print_tails(self):
        for process in self.processes():
            print(process.tail())
        sys.stdout.flush()

    # ---- what the cluster says of itself ----

    def admin(self, *arguments, timeout_s=120.0):
        """`flotilla admin`, which must succeed; returns its JSON."""
        code, out, err = run(["admin", *arguments, "--json", "--placement", self.placement_address],
                             timeout_s)
        assert code == 0, f"admin {arguments} exited with {code}: {err}"
        return json.loads(out)

    def wait_granted(self, user: str, prefix: str) -> None:
        """Until the router and all nodes have heard that the user may read there."""
        for server in *self.nodes, self.router:
            scan = ["scan", "--prefix", prefix, "--router", f"127.0.0.1:{server.port}",
                    "--certs-dir", self.certs(user)]
            wait_until(f"{server.name} knows the grant", lambda words=scan: run(words)[0] == 0)

    def leading_member(self):
        """The process that leads placement, once all that run vote."""
        def found():
            listed = self.admin("members", "list")
            voters = [m for m in listed["members"] if m["role"] == "voter" and m["alive"]]
            ready = listed["serves"] and len(voters) == sum(m.running() for m in self.members)
            return ready and next(m["address"] for m in voters if m["leads"])
        address = wait_until("a member of placement leads", found, poll_s=0.2)
        return next(m for m in self.members if address.endswith(f":{m.port}"))

    def wait_status(self, what, condition, timeout_s=60.0):
        """Returns the first status that meets the condition."""
        return wait_until(what, lambda: (s := self.status()) and s["ranges"] and condition(s) and s,
                          timeout_s, poll_s=0.3)

    def status(self):
        """None: placement does not answer. Tests take that for a failure, so they wait longer."""
        code, out, _ = run(["admin", "status", "--json", "--placement", self.placement_address,
                            "--timeout-ms", 5000 if TESTING else 1000], program=PLAIN_BIN)
        return json.loads(out) if code == 0 else None

    def wait_led(self, timeout_s=30.0, except_node=None):
        """Every range has a leader (on another node than the one given)."""
        def led():
            status = self.status()
            return bool(status and status["ranges"] and all(
                r["leader_node"] not in (0, except_node) for r in status["ranges"])) and status
        return wait_until("every range is led", led, timeout_s)

    def wait_voters(self, node_ids, timeout_s):
        """Until exactly these nodes vote in every range."""
        def done():
            assert all(node.running() for node in self.nodes if node.child), "a node has ended"
            status = self.status()
            return status and all(set(r["nodes"]) == node_ids and set(r["roles"]) == {"voter"}
                                  for r in status["ranges"])
        wait_until(f"all ranges are on the nodes {node_ids}", done, timeout_s, poll_s=2)

    def terms(self):
        return {r["id"]: r["leader_term"] for r in self.wait_led()["ranges"]}

    def elections_since(self, terms):
        """In the ranges that existed then."""
        time.sleep(REPORT_S)
        return sum(term - terms.get(span, term) for span, term in self.terms().items())

    def node_id(self, index):
        """The id that placement gave to self.nodes[index]."""
        match = re.search(r"ready .*node=(\d+)", self.nodes[index].log())
        return int(match.group(1))

    def word(self, node_id: int) -> str:
        """What commands print for the node: its name, which TLS gives it, or else its id."""
        node, = self.admin("nodes", node_id)["nodes"]
        return str(node_id if node["name"] == node["address"] else node["name"])

    def index_of(self, node_id):
        return next(i for i in range(len(self.nodes)) if self.node_id(i) == node_id)

    def leader_of(self, key):
        """(range id, index of the node that leads it), once one does."""
        def led(status):
            return [r for r in status["ranges"]
                    if r["leader_node"] and r["start"] <= key and (not r["end"] or key < r["end"])]
        found = led(self.wait_status(f"the range of {key} is led", led))[0]
        return found["id"], self.index_of(found["leader_node"])

    # ---- load ----

    def bench(self, workload, *options, name=None):
        """Launches `flotilla bench WORKLOAD` against the router."""
        process = Process(name or f"bench-{workload}", self.directory, [
            "bench", workload, "--router", self.router_address,
            *(["--issuers", self.issuers] if workload == "hot-issuer" else []), *options])
        return process.launch()

    def steady_load(self, rate, *options):
        """Reservations at a rate, which no limit refuses, until end_load. They flow on return."""
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self.path("load.log"))
        load = self.bench("hot-issuer", *paced(rate), "--duration-s", 3600, "--limit", 10**15,
                          "--clients", 2, "--in-flight", 256, *options, name="load")
        wait_served(load)
        return load

    def wait_written(self, size_bytes):
        """Until a node has written so much more: a load goes on. Looking costs next to nothing."""
        before = {node: node.written_bytes() for node in self.nodes if node.running()}
        wait_until("the nodes write", lambda: any(
            node.written_bytes() >= count + size_bytes for node, count in before.items()), 60)

    def wait_new_keys(self, count, load):
        """Until the load has made more than so many. It starts no program, and so ends at once."""
        import grpc
        kv, services = generated_client(self.directory)

        def keys():
            assert load.running(), load.tail(40)
            found, token = 0, b""
            with contextlib.suppress(grpc.RpcError):
                while True:
                    page = store.Scan(kv.ScanRequest(keys_only=True, page_token=token), timeout=5)
                    found, token = found + len(page.rows), page.next_page_token
                    if not token:
                        return found
            return 0
        with grpc_channel(self.router_address, [("grpc.use_local_subchannel_pool", 1)]) as channel:
            store = services.KeyValueStub(channel)
            before = wait_until("there are keys", keys, 60, 0.1)
            wait_until("new keys are made", lambda: keys() > before + count, 60, 0.1)

    def end_load(self, load):
        """Stops it and verifies the data; returns the figures."""
        load.child.send_signal(signal.SIGINT)
        figures = self.finish_bench(load)
        expect_clean(figures)
        return {**figures, "max_ms": float(re.search(r" max ([0-9.]+);", load.log()).group(1))}

    def finish_bench(self, bench, timeout_s=120.0):
        """Waits for its end; returns the figures. Any exit code but 0 is a failure."""
        code = bench.wait(timeout_s)
        lines = [line for line in bench.log().splitlines() if line.startswith("{")]
        assert code == 0, f"{bench.name} exited with {code}:\n{bench.tail(40)}"
        return json.loads(lines[-1])


def run(arguments, timeout_s=60.0, program=None):
    """A flotilla command to its end: (exit code, standard output, standard error)."""
    command = _DIE_WITH_PARENT + [program or BIN] + [str(a) for a in arguments]
    done = subprocess.run(command, stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=timeout_s, env=environment(),
                          process_group=0, check=False)
    return done.returncode, done.stdout, done.stderr


@functools.cache
def _split_keys(ranges, issuers):
    if ranges == 1:
        return ""
    return run(["bench", "split-keys", "--ranges", ranges, "--issuers", issuers])[1].strip()


def wait_served(load):
    """Until a second that began after this call has had acknowledgements."""
    def rates():
        assert load.running(), load.tail()
        return [int(rate) for rate in re.findall(r"(\d+) reservations/s", load.log())]
    before = len(rates())
    wait_until("the load is served", lambda: any(rates()[before + bool(before):]), 60, poll_s=0.1)


def expect_clean(figures):
    for what in ("lost", "doubled", "overbooked"):
        assert figures[what] == 0, figures


@functools.cache
def generated_client(directory, proto="kv"):
    """(messages, services) generated from the public proto by stock tools, as anybody would."""
    plugin = shutil.which("grpc_python_plugin")
    if not (shutil.which("protoc") and plugin):
        skip("protoc or grpc_python_plugin is not installed")
    try:
        import grpc  # noqa: F401
    except ImportError:
        skip("python3-grpcio is not installed")
    out = os.path.join(directory, "generated")
    os.makedirs(out, exist_ok=True)
    proto_root = os.path.join(ROOT, "rpc", "proto")
    subprocess.run(["protoc", f"-I{proto_root}", f"--python_out={out}", f"--grpc_python_out={out}",
                    f"--plugin=protoc-gen-grpc_python={plugin}", f"flotilla/v1/{proto}.proto"], check=True)
    sys.path.insert(0, out)
    import importlib
    package = importlib.import_module("flotilla.v1")  # the client library has it without stubs
    package.__path__ = [*package.__path__, os.path.join(out, "flotilla", "v1")]
    return (importlib.import_module(f"flotilla.v1.{proto}_pb2"),
            importlib.import_module(f"flotilla.v1.{proto}_pb2_grpc"))
