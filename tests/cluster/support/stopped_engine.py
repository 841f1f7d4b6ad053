"""Changes the engine of a stopped node, as damage would."""

import contextlib
import ctypes
import ctypes.util
import os

FORCE_BOTTOMMOST = 2  # of RocksDB's BottommostLevelCompaction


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
    names = call("list_column_families", options, path, ctypes.byref(count), ctypes.byref(error))
    families = (pointer * count.value)()
    db = call("open_column_families", options, path, count.value, names,
              (pointer * count.value)(*[options] * count.value), families, ctypes.byref(error))
    data = ctypes.cast(names, ctypes.POINTER(ctypes.c_char_p))[:count.value].index(b"data")
    yield call, ctypes.byref(error), db, pointer(families[data])
    for family in families:
        call("column_family_handle_destroy", pointer(family))
    call("close", db)


def plant_row(directory, key):
    """Puts a version into the engine (storage/mvcc.h), behind the back of Raft."""
    row, size = key + b"\0\1" + b"\xff" * 7 + b"\xfe", ctypes.c_size_t
    with data_family(directory) as (call, error, db, family):
        call("put_cf", db, call("writeoptions_create"), family, row, size(len(row)), b"\1x",
             size(2), error)


def settle_tables(directory):
    """Leaves tables of data that RocksDB has no reason to read again by itself. It rewrites a fresh
    table of the last level when a snapshot is released, and damage that it meets stops the node."""
    with data_family(directory) as (call, _, db, family):
        options, no_bound = call("compactoptions_create"), (None, ctypes.c_size_t(0))
        call("compactoptions_set_bottommost_level_compaction", options, FORCE_BOTTOMMOST)
        call("compact_range_cf_opt", db, family, options, *no_bound, *no_bound)
