"""The file that both systems import, and what their tables must hold afterwards."""
import base64
import dataclasses
import os
import random
import zlib


@dataclasses.dataclass(frozen=True)
class Contents:
    """Of a table, as the work "sum" of clients/transact/ reports them."""

    rows: int = 0
    checksum: int = 0  # the sum of each row's CRC-32, over its key and value


def write_shuffled(path: str, table: str, rows: int, value_bytes: int) -> Contents:
    """Writes CSV with a header."""
    checksum = 0
    with open(path, "wb") as file:
        file.write(b"key,value\n")
        for number in random.sample(range(rows), rows):
            key = f"{table}/{number:08}".encode()
            value = base64.b64encode(os.urandom(value_bytes))[:value_bytes]
            file.write(b"%s,%s\n" % (key, value))
            checksum += zlib.crc32(key + value)
    os.chmod(path, 0o644)  # for PostgreSQL's user
    return Contents(rows, checksum)
