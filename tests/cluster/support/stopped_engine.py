"""Lists and damages the files of a node's engine. RocksDB replaces them whenever it runs, so they
are listed only while the node stands still."""

import contextlib
import ctypes
import ctypes.util
import os
import pathlib

FORCE_BOTTOMMOST = 2  # of RocksDB's BottommostLevelCompaction
LZ4 = 4  # the shipped RocksDB cannot read the default, Snappy


def announce_open(directory):
    """As the engine does before RocksDB replaces its logs (storage/rocksdb/rocksdb_synced.c)."""
    checksum = ctypes.CDLL(ctypes.util.find_library("xxhash")).XXH3_64bits
    checksum.restype = ctypes.c_uint64
    with open(os.path.join(directory, "SYNCED"), "r+b") as file:
        old = file.read()
        new = old[:12] + b"\1" + old[13:-8]
        file.seek(0)
        file.write(new + checksum(new, ctypes.c_size_t(len(new))).to_bytes(8, "little"))


@contextlib.contextmanager
def data_family(directory):
    """Yields a caller of RocksDB's C API, its error argument, the database and the family."""
    announce_open(directory)
    library = ctypes.CDLL(ctypes.util.find_library("rocksdb"))
    pointer = ctypes.c_void_p
    error, count, path = ctypes.c_char_p(), ctypes.c_size_t(), directory.encode()

    def call(name, *arguments):
        function = getattr(library, "rocksdb_" + name)
        function.restype = pointer
        result = pointer(function(*arguments))
        assert not error.value, error.value
        return result
    options = call("options_create")
    call("options_set_compression", options, LZ4)
    names = call("list_column_families", options, path, ctypes.byref(count), ctypes.byref(error))
    families = (pointer * count.value)()
    db = call("open_column_families", options, path, count.value, names,
              (pointer * count.value)(*[options] * count.value), families, ctypes.byref(error))
    data = ctypes.cast(names, ctypes.POINTER(ctypes.c_char_p))[:count.value].index(b"data")
    yield call, ctypes.byref(error), db, pointer(families[data])
    for family in families:
        call("column_family_handle_destroy", pointer(family))
    call("close", db)


def flip_bit(path, offset):
    with path.open("r+b") as file:
        file.seek(offset)
        byte = file.read(1)[0]
        file.seek(offset)
        file.write(bytes([byte ^ 1]))


class Engine:
    """Comes from stopped() or frozen(), and refuses to work while its node runs."""

    def __init__(self, node):
        self.node, self.is_frozen = node, False

    def directory(self):
        assert self.is_frozen or not self.node.running(), f"{self.node.name} runs"
        arguments = self.node.arguments
        return pathlib.Path(arguments[arguments.index("--data-dir") + 1], "engine")

    def tables(self):
        """The oldest first."""
        return sorted(self.directory().glob("*.sst"))

    def logs(self):
        """The write-ahead logs, the oldest first."""
        return sorted(self.directory().glob("*.log"))

    def plant_row(self, key):
        """Puts a version into the engine (storage/mvcc.h), behind the back of Raft."""
        row, size = key + b"\0\1" + b"\xff" * 7 + b"\xfe", ctypes.c_size_t
        with data_family(str(self.directory())) as (call, error, db, family):
            call("put_cf", db, call("writeoptions_create"), family, row, size(len(row)), b"\1x",
                 size(2), error)

    def settled_tables(self):
        """Compacts the data into tables that outlast the node's next start, and returns them.
        RocksDB would rewrite a fresh table of the last level when a snapshot is released."""
        with data_family(str(self.directory())) as (call, _, db, family):
            options, no_bound = call("compactoptions_create"), (None, ctypes.c_size_t(0))
            call("compactoptions_set_bottommost_level_compaction", options, FORCE_BOTTOMMOST)
            call("compact_range_cf_opt", db, family, options, *no_bound, *no_bound)
        family_property = b"namedata"
        return [table for table in self.tables() if family_property in table.read_bytes()]


def stopped(node, crash=False):
    """Ends the node if it runs. A clean stop writes its tables, and a crash leaves its logs."""
    if node.child and crash:
        node.kill()
    elif node.child:
        assert node.stop() == 0, node.tail()
    return Engine(node)


@contextlib.contextmanager
def frozen(node):
    """For a look at the files of a node that goes on afterwards, unless the block kills it."""
    engine = Engine(node)
    node.pause()
    os.waitid(os.P_PID, node.child.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
    engine.is_frozen = True
    try:
        yield engine
    finally:
        engine.is_frozen = False
        if node.running():
            node.resume()
