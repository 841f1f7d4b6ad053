#!/usr/bin/python3
"""What libflotilla.so exports, needs and contains, and what only the program may have.

    tests/clients/c/symbols.py build/release/clients/c/libflotilla.so build/release/cmd/flotilla
"""

import os
import pathlib
import re
import subprocess
import sys
import unittest

HEADER = pathlib.Path(__file__).resolve().parents[3] / "clients/c/flotilla.h"
# A server defines these in the place of the C library and of OpenSSL (rpc/replaced_functions/).
OVERRIDES = {"accept4", "connect", "recvmsg", "SSL_read", "d2i_X509"}
# Of RocksDB, jemalloc, a static gRPC, and our own servers.
FOREIGN = re.compile(r"rocksdb|^je_|^mallctl|^malloc$|^grpc_|^raft_|^rpc_server_|^range_store_|"
                     r"^range_worker_|^placement_driver_")


def output(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True,
                          env={**os.environ, "LC_ALL": "C"}).stdout


def defined(path, *options):
    """The names of the symbols that it defines, without their versions."""
    rows = (line.split() for line in output("nm", "--defined-only", *options, path).splitlines())
    return {name.split("@")[0] for _, kind, name in rows if kind != "A"}


class Symbols(unittest.TestCase):
    library = program = None

    def test_the_library_exports_the_functions_of_its_header_and_nothing_else(self):
        code = re.sub(r"/\*.*?\*/", "", HEADER.read_text(), flags=re.DOTALL)
        declared = set(re.findall(r"\b(flotilla_\w+)(?<!_fn)\(", code))
        self.assertIn("flotilla_connect", declared)
        self.assertEqual(defined(self.library, "--dynamic"), declared)

    def test_the_soname(self):
        self.assertRegex(output("readelf", "--dynamic", self.library), r"soname: \[libflotilla\.so\.1\]")

    def test_the_library_loads_a_shared_grpc_and_neither_rocksdb_nor_jemalloc(self):
        loaded = output("ldd", self.library)
        self.assertIn("libgrpc.so", loaded)
        self.assertNotRegex(loaded, "librocksdb|libjemalloc")

    def test_the_library_contains_no_server(self):
        contained = defined(self.library)
        self.assertTrue(any(name.startswith("kv_client_") for name in contained), "it is stripped")
        self.assertEqual({name for name in contained if FOREIGN.search(name)}, set())
        self.assertEqual(contained & {*OVERRIDES, "SSL_do_handshake"}, set())

    def test_the_program_keeps_its_overrides(self):
        """Exported: only so do the shared OpenSSL and a shared gRPC call them."""
        self.assertEqual(OVERRIDES - defined(self.program, "--dynamic"), set())


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    Symbols.library, Symbols.program = sys.argv[1:]
    unittest.main(argv=sys.argv[:1])
