#!/usr/bin/python3
"""Fails when one of our libraries defines a symbol in RocksDB's namespace.

    foreign_symbols.py LIBRARY...

A later RocksDB could bring the same name, and the linker would silently prefer ours.
"""
import subprocess
import sys


def main() -> int:
    listing = subprocess.check_output(
        ["nm", "--extern-only", "--defined-only", "--print-file-name", *sys.argv[1:]], text=True)
    symbols = [line for line in listing.splitlines() if line]
    foreign = [line for line in symbols if line.split()[-1].startswith("rocksdb_")]
    for line in foreign:
        print(f"{line}: the prefix belongs to RocksDB; use storage_rocksdb_")
    print(f"{len(symbols)} symbols, {len(foreign)} in RocksDB's namespace")
    return 1 if foreign or not symbols else 0


if __name__ == "__main__":
    sys.exit(main())
