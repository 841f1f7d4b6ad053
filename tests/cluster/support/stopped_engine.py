"""Changes the engine of a stopped node, as damage would."""

import ctypes
import ctypes.util
import os


def announce_open(directory):
    """As the engine does before RocksDB replaces its logs (storage/rocksdb/rocksdb_synced.c)."""
    checksum = ctypes.CDLL(ctypes.util.find_library("xxhash")).XXH3_64bits
    checksum.restype = ctypes.c_uint64
    with open(os.path.join(directory, "SYNCED"), "r+b") as file:
        old = file.read()
        new = old[:12] + b"\1" + old[13:-8]
        file.seek(0)
        file.write(new + checksum(new, ctypes.c_size_t(len(new))).to_bytes(8, "little"))


def plant_row(directory, key):
    """Puts a version into a stopped node's engine (storage/mvcc.h), behind the back of Raft."""
    announce_open(directory)
    library = ctypes.CDLL(ctypes.util.find_library("rocksdb"))
    pointer, size = ctypes.c_void_p, ctypes.c_size_t
    error, count, path = ctypes.c_char_p(), size(), directory.encode()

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
    row = key + b"\0\1" + b"\xff" * 7 + b"\xfe"
    call("put_cf", db, call("writeoptions_create"), pointer(families[data]), row, size(len(row)),
         b"\1x", size(2), ctypes.byref(error))
    for family in families:
        call("column_family_handle_destroy", pointer(family))
    call("close", db)
