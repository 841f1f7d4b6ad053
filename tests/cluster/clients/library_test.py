#!/usr/bin/python3
"""libflotilla as a stranger gets it: installed, found by pkg-config, and used against a cluster, by
way of a router and with a router of its own, in plaintext and with TLS."""


import concurrent.futures
import ctypes
import os
import pathlib
import shlex
import signal
import subprocess
import tempfile
import threading
import unittest

import grpc

import cluster
from cluster import Cluster, run, wait_until
from proxy import Proxy

BUILD = pathlib.Path(cluster.BIN).resolve().parents[1]
SANITIZED = BUILD.name == "asan"
CC = ["clang", "-fsanitize=address,undefined"] if SANITIZED else ["cc"]
WAYS = ("router", "placement")
installed = {}  # of setUpModule: "libdir", "reserve", "flags"


def call(*command, **variables):
    return subprocess.run([str(word) for word in command], capture_output=True, text=True, timeout=120,
                          stdin=subprocess.DEVNULL, env={**cluster.environment(), **variables}, check=False)


def must(*command, **variables):
    done = call(*command, **variables)
    assert done.returncode == 0, f"{command} exited with {done.returncode}:\n{done.stdout}{done.stderr}"
    return done.stdout


def setUpModule():
    root = pathlib.Path(unittest.enterModuleContext(tempfile.TemporaryDirectory(prefix="flotilla-library-")))
    must("meson", "install", "-C", BUILD, "--no-rebuild", "--destdir", root, "--tags", "runtime,devel")
    found = next(root.rglob("flotilla.pc")).parent
    flags = must("pkg-config", "--cflags", "--libs", "flotilla", PKG_CONFIG_LIBDIR=found,
                 PKG_CONFIG_SYSROOT_DIR=root)
    installed.update(libdir=found.parent, reserve=root / "reserve", flags=shlex.split(flags))
    must(*CC, f"{cluster.ROOT}/examples/reserve.c", *shlex.split(flags), "-o", installed["reserve"])


def small_cluster(secure=False):
    return Cluster(nodes=1, split_keys="m", secure=secure)


def address(c, way):
    return c.router_address if way == "router" else c.placement_address


def reserve(c, way, issuer, request_id, amount, **variables):
    done = call(installed["reserve"], f"--{way}", address(c, way), issuer, request_id, amount,
                LD_LIBRARY_PATH=installed["libdir"], **variables)
    return done.returncode, done.stdout, done.stderr


def has_unread_bytes(port):
    """A connection that was accepted at this port has."""
    rows = (line.split() for table in pathlib.Path("/proc/net").glob("tcp*")
            for line in table.read_text().splitlines()[1:])
    return any(row[1].endswith(f":{port:04X}") and int(row[4].split(":")[1], 16) > 0 for row in rows)


class Bytes(ctypes.Structure):
    _fields_ = [("data", ctypes.c_char_p), ("len", ctypes.c_size_t)]


class Config(ctypes.Structure):
    _fields_ = [("size", ctypes.c_size_t), ("addresses", ctypes.c_char_p), ("others", ctypes.c_void_p * 5),
                ("spread", ctypes.c_uint64)]


class Ledger(ctypes.Structure):
    _fields_ = [("db", ctypes.c_void_p), ("name", ctypes.c_char_p), ("timeout_ms", ctypes.c_uint32)]


class Manual(unittest.TestCase):
    def test_its_programs_reserve_and_pay(self):
        programs = [pathlib.Path(cluster.ROOT, page).read_text().split("```c\n")[1].split("```")[0]
                    for page in ("docs/library.md", "clients/c/README.md")]
        with small_cluster() as c:
            for program, expected in zip(programs, ("reserved\n", "5000\n"), strict=True):
                source = pathlib.Path(c.path("program.c"))
                source.write_text(program.replace("127.0.0.1:7000", c.router_address))
                must(*CC, source, *installed["flags"], "-o", c.path("program"))
                self.assertEqual(must(c.path("program"), LD_LIBRARY_PATH=installed["libdir"]), expected)


class Library(unittest.TestCase):
    def check_reservations(self, c):
        """Standard error stays empty: the library logs nothing."""
        for way, other in zip(WAYS, reversed(WAYS)):
            self.assertEqual(reserve(c, way, way, f"{way}-1", 3000000),
                             (0, "reserved; the exposure became 3000000\n", ""))
            self.assertEqual(reserve(c, other, way, f"{way}-1", 3000000),
                             (0, "reserved before; the exposure became 3000000\n", ""))
            self.assertEqual(reserve(c, way, way, f"{way}-2", 3000000),
                             (1, "over the limit; the exposure is 3000000\n", ""))
            self.assertEqual(run(["scan", "--prefix", f"issuer/{way}/", "--router", c.router_address])[1].split(),
                             [f"issuer/{way}/exposure", "3000000", f"issuer/{way}/reservation/{way}-1", "3000000"])

    def test_what_is_no_amount_is_not_reserved(self):
        for amount in ("-5", "0", "250,000", "2.5", "", "9" * 19):
            done = call(installed["reserve"], "--router", f"127.0.0.1:{cluster.free_port()}",
                        "issuer", "id", amount, LD_LIBRARY_PATH=installed["libdir"])
            self.assertEqual((done.returncode, "whole number" in done.stderr), (2, True), amount)

    def check_calls(self, c, way, cases="*"):
        """Their list goes to the log, where the runner counts them."""
        done = call(BUILD / "tests/clients/c/calls", "--jobs", 1, "--verbose", "--filter", cases,
                    **{f"LIBRARY_{way.upper()}": address(c, way)})
        print(done.stdout, done.stderr, flush=True)
        self.assertEqual(done.returncode, 0)
        self.assertIn("[PASS]", done.stderr)

    def test_pkg_config_finds_it_in_the_build_directory_too(self):
        flags = must("pkg-config", "--cflags", "--libs", "flotilla", PKG_CONFIG_LIBDIR=BUILD / "meson-uninstalled")
        must(*CC, f"{cluster.ROOT}/examples/reserve.c", *shlex.split(flags), "-o", "/dev/null")

    def test_by_way_of_a_router(self):
        with small_cluster() as c:
            self.check_reservations(c)
            # The next test has these two, which need a router in the library, and TLS.
            self.check_calls(c, "router", "!(calls/a_connection_that_falls_idle_*|calls/plaintext_to_*)")

    def test_with_tls_and_without_any_router(self):
        with small_cluster(secure=True) as c:
            self.check_reservations(c)
            c.router.kill()
            self.check_calls(c, "placement", "!(accounts/*)")  # only servers keep ledgers

    def test_a_router_of_its_own_gives_a_user_no_more_rights(self):
        def admin(*words):
            code, _, err = run(["admin", *words, "--placement", c.placement_address])
            self.assertEqual(code, 0, err)

        def as_ada(way, request_id):
            return reserve(c, way, "ada", request_id, 1, FLOTILLA_CERTS_DIR=ada)

        with small_cluster(secure=True) as c:
            ada = c.issue("ada", "user:ada")
            for words in ("role add desk", "role grant desk read,write issuer/", "user add ada",
                          "user grant ada desk"):
                admin(*words.split())
            wait_until("ada reserves at a router", lambda: as_ada("router", "1")[0] == 0)
            self.assertRegex(as_ada("placement", "2")[2], "monitor.*set addresses instead of placement")
            admin("user", "grant", "ada", "monitor")
            self.assertRegex(as_ada("placement", "2")[2], "^not reserved by this run: .*admin")
            admin("role", "grant", "desk", "admin", "")
            wait_until("ada reserves by herself", lambda: as_ada("placement", "2")[0] == 0)
            self.assertRegex(as_ada("placement", "2")[1], "became 2\n")

    @unittest.skipIf(SANITIZED, "Python cannot load a sanitized library")
    def test_spread_begins_at_any_address(self):
        library = ctypes.CDLL(str(installed["libdir"] / "libflotilla.so.1"))
        library.flotilla_connect.restype = ctypes.c_void_p
        error, row = ctypes.create_string_buffer(512), ctypes.create_string_buffer(256)
        with small_cluster() as c:
            proxies = [Proxy(0, c.router.port) for _ in range(3)]
            addresses = ",".join(f"127.0.0.1:{proxy.port}" for proxy in proxies).encode()

            def used_after_a_connection(size):
                config = Config(size=size, addresses=addresses, spread=1)
                db = ctypes.c_void_p(library.flotilla_connect(ctypes.byref(config), error))
                self.assertEqual(library.flotilla_get(db, Bytes(b"k", 1), None, row), 0)
                library.flotilla_close(db)
                return [proxy.accepted > 0 for proxy in proxies]
            for _ in range(5):  # a program of release 0.2.0 has no such member
                self.assertEqual(used_after_a_connection(Config.spread.offset), [True, False, False])
            wait_until("all are used", lambda: all(used_after_a_connection(ctypes.sizeof(Config))))

    @unittest.skipIf(SANITIZED, "Python cannot load a sanitized library")
    def test_a_connection_outlives_its_router(self):
        """In this process, with SIGPIPE as a C program has it."""
        library = ctypes.CDLL(str(installed["libdir"] / "libflotilla.so.1"))
        library.flotilla_open.restype = ctypes.c_void_p
        key, row = Bytes(b"k", 1), ctypes.create_string_buffer(256)
        self.addCleanup(signal.signal, signal.SIGPIPE, signal.signal(signal.SIGPIPE, signal.SIG_DFL))
        with small_cluster() as c:
            db = ctypes.c_void_p(library.flotilla_open(c.router_address.encode()))
            self.addCleanup(library.flotilla_close, db)
            self.assertEqual(library.flotilla_put(db, key, key, None), 0)
            c.router.kill()  # while the connection is idle
            c.router.start()
            self.assertEqual(library.flotilla_delete(db, key, None), 0)
            c.router.pause()
            with concurrent.futures.ThreadPoolExecutor() as threads:
                read = threads.submit(library.flotilla_get, db, key, None, row)
                wait_until("the read is under way", lambda: has_unread_bytes(c.router.port))
                c.router.kill()
                c.router.start()
                self.assertEqual(read.result(), 0)

    @unittest.skipIf(SANITIZED, "Python cannot load a sanitized library")
    def test_a_call_of_a_ledger_passes_a_server_that_answers_only_pings(self):
        """Each of the many addresses has a short share of the time."""
        over = threading.Event()
        never = grpc.unary_unary_rpc_method_handler(lambda request, context: over.wait())
        stuck = grpc.server(concurrent.futures.ThreadPoolExecutor(1), [
            grpc.method_handlers_generic_handler("flotilla.v1.Ledger", {"OpenAccount": never})],
            options=[("grpc.http2.max_ping_strikes", 0)])
        port = stuck.add_insecure_port("127.0.0.1:0")
        stuck.start()
        self.addCleanup(over.set)
        self.addCleanup(stuck.stop, None)
        library = ctypes.CDLL(str(installed["libdir"] / "libflotilla.so.1"))
        library.flotilla_open.restype = ctypes.c_void_p
        with small_cluster() as c:
            addresses = ",".join([f"127.0.0.1:{port}"] + [c.router_address] * 59)
            shop = Ledger(library.flotilla_open(addresses.encode()), b"shop", 60_000)
            self.addCleanup(library.flotilla_close, ctypes.c_void_p(shop.db))
            self.assertEqual(library.flotilla_ledger_open(ctypes.byref(shop), b"ada", b"EUR", None), 0)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
