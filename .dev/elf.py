"""What a 64-bit, little-endian ELF file needs from the dynamic loader, and one way to need less."""

import dataclasses
import re
import struct
from collections.abc import Iterator

SHT_DYNAMIC, SHT_DYNSYM, SHT_VERNEED, SHT_VERSYM = 6, 11, 0x6FFFFFFE, 0x6FFFFFFF
DT_NEEDED, DT_SONAME, DT_RPATH, DT_RUNPATH = 1, 14, 15, 29
SYMBOL_BYTES = 24
ANY_VERSION = 1  # in the table of the symbols' versions

Release = tuple[int, ...]


@dataclasses.dataclass(frozen=True)
class Section:
    offset: int
    size: int
    strings: int  # the offset of the table that its names are in


@dataclasses.dataclass(frozen=True)
class Need:
    """A version that the loader must find in a library, or it does not start the program."""
    library: str
    version: str
    index: int  # by which symbols refer to it
    offset: int  # of its Elf64_Vernaux

    def glibc_release(self) -> Release | None:
        """None for another library's version. GLIBC_PRIVATE and its like count as too new."""
        if not self.version.startswith("GLIBC_"):
            return None
        return tuple(map(int, re.findall(r"\d+", self.version))) or (99,)


class Elf:
    def __init__(self, data: bytes) -> None:
        if not data.startswith(b"\x7fELF\x02\x01"):
            raise ValueError("not a 64-bit, little-endian ELF file")
        self.data = bytearray(data)
        table, size, count = struct.unpack_from("<Q10xHH", data, 0x28)
        headers = [struct.unpack_from("<4xI16xQQI", data, table + i * size) for i in range(count)]
        self.sections = {kind: Section(offset, length, headers[link][1])
                         for kind, offset, length, link in headers}

    def name(self, section: Section, offset: int) -> str:
        start = section.strings + offset
        return self.data[start:self.data.index(0, start)].decode()

    def dynamic(self, *tags: int) -> list[str]:
        section = self.sections[SHT_DYNAMIC]
        entries = struct.iter_unpack("<QQ", self.data[section.offset:][:section.size])
        return [self.name(section, value) for tag, value in entries if tag in tags]

    def opened(self) -> list[str]:
        """The libraries that the file names for dlopen."""
        named = re.findall(rb"lib(?<=\0lib)[\w+.-]+\.so\.[\d.]+(?=\0)", self.data)
        return sorted({name.decode() for name in named} - set(self.dynamic(DT_NEEDED, DT_SONAME)))

    def needs(self) -> Iterator[Need]:
        section = self.sections.get(SHT_VERNEED)
        if not section:
            return
        at, step = section.offset, 1
        while step:
            count, library, first, step = struct.unpack_from("<2xHIII", self.data, at)
            entry = at + first
            for _ in range(count):
                index, version, following = struct.unpack_from("<6xHII", self.data, entry)
                yield Need(self.name(section, library), self.name(section, version), index, entry)
                entry += following
            at += step

    def symbols(self, need: Need) -> dict[str, int]:
        """The names that have this version, each with the offset at which the file says so."""
        symbols, versions = self.sections[SHT_DYNSYM], self.sections[SHT_VERSYM]
        found = {}
        for i in range(symbols.size // SYMBOL_BYTES):
            at = versions.offset + 2 * i
            if struct.unpack_from("<H", self.data, at)[0] == need.index:
                (name,) = struct.unpack_from("<I", self.data, symbols.offset + i * SYMBOL_BYTES)
                found[self.name(symbols, name)] = at
        return found

    def drop(self, need: Need) -> None:
        """Lets any library supply the symbols of a version of glibc.

        patchelf can clear a symbol's version, but leaves the entry that the loader checks. Here
        that entry becomes a second one for the oldest version, so nothing in the file moves."""
        for at in self.symbols(need).values():
            struct.pack_into("<H", self.data, at, ANY_VERSION)
        oldest = min((other for other in self.needs() if other.library == need.library),
                     key=lambda other: other.glibc_release() or ())
        for field in 0, 8:  # the hash of the name, and the name
            self.data[need.offset + field:need.offset + field + 4] = \
                self.data[oldest.offset + field:oldest.offset + field + 4]
