#!/usr/bin/python3
"""Packs the program with its libraries, for any Linux whose glibc is at least GLIBC_OLDEST.

    archive.py BUILD ROCKSDB DIRECTORY

Writes the archive and its checksum into the directory, and prints the archive's path. The libraries
are those of this Debian; ROCKSDB is the cache's entry of the RocksDB in the program. The same
program, tree and libraries give the same bytes. BUILD is meson's directory, with the program.

The program finds lib/ by its DT_RPATH. That also holds for the libraries' own needs and for dlopen,
comes before LD_LIBRARY_PATH, and is not inherited by other programs, as a wrapper's variable would
be. glibc stays the system's, because host names and users are looked up by its modules."""

import gzip
import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import sysconfig
import tarfile
import tempfile
from typing import NoReturn

import bom
from elf import DT_NEEDED, DT_RPATH, DT_RUNPATH, Elf

ROOT = pathlib.Path(__file__).resolve().parents[1]
LIBRARIES = pathlib.Path("/usr/lib", sysconfig.get_config_var("MULTIARCH"))
TARGET = "cmd/flotilla"
GLIBC_OLDEST = (2, 34)
GLIBC_TEXT = ".".join(map(str, GLIBC_OLDEST))
# glibc, and libgcc_s: glibc itself loads that, and Debian's would need glibc 2.35.
OF_THE_SYSTEM = re.compile(r"ld-linux.*|lib(c|m|dl|rt|pthread|resolv|gcc_s)\.so\.\d")
# Debian's libstdc++ and Expat take these from glibc 2.36. libbsd has them too.
IN_LIBBSD = {"arc4random", "arc4random_buf"}
LIBBSD = "libbsd.so.0"
DOCUMENTS = ["README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md", "LICENSE", "docs/**/*",
             "debian/README.md", "clients/*/README.md", "examples/README.md",
             "examples/*.c", "examples/*.go", "examples/*.mts", "examples/*.py",
             "examples/ticket_shop/*.md", "examples/ticket_shop/*.py", "examples/compose/*.yaml",
             "examples/kubernetes/*.yaml", "examples/kubernetes/*.sh", "examples/java/*",
             "examples/helm/**/*",
             "rpc/proto/flotilla/v1/kv.proto", "rpc/proto/flotilla/v1/auth.proto",
             "rpc/proto/flotilla/v1/ledger.proto"]
NOTICE = """\
The software of others in this archive

It comes from the Debian packages below. PACKAGE.txt has each one's notices and licences; where it
refers to /usr/share/common-licenses, see common-licenses/. The libraries in lib/ are linked
dynamically, and you may replace them.

The source of each is at https://snapshot.debian.org/package/SOURCE/VERSION/, and on Debian,
`apt-get source SOURCE=VERSION` fetches it. These files differ from Debian's:

- RocksDB and gRPC in bin/flotilla have the patches for their versions in patches/. RocksDB,
  copyright Facebook, Inc., is the upstream archive of Debian 13's source package, without Debian's
  patches; `apt-get source --tar-only rocksdb/trixie` fetches it.
- These libraries no longer ask for a version of arc4random or arc4random_buf, so that libbsd can
  supply them where glibc does not: {changed}. Their code is unchanged.

"""


def fail(message: str) -> NoReturn:
    sys.exit(f"archive: {message}")


def output_of(*command: str | pathlib.Path) -> str:
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        fail(f"{command[0]} has failed; see above")
    return done.stdout.strip()


def put(path: pathlib.Path, data: bytes | bytearray) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data)


def fit_to_oldest_glibc(name: str, elf: Elf) -> bool:
    """Returns whether the file had to be changed."""
    too_new = [need for need in elf.needs() if (need.glibc_release() or ()) > GLIBC_OLDEST]
    for need in too_new:
        symbols = set(elf.symbols(need))
        if not symbols or not symbols <= IN_LIBBSD:
            fail(f"{name} needs {need.version} for {sorted(symbols)}, but the archive promises "
                 f"glibc {GLIBC_TEXT}; build it on Debian 12, and call no newer function")
        elf.drop(need)
    return bool(too_new)


def add_program(program: pathlib.Path, tree: pathlib.Path) -> list[str]:
    """Returns the libraries that it names: those it is linked with, and those for dlopen."""
    copy = tree / "bin/flotilla"
    copy.parent.mkdir(parents=True)
    output_of("strip", "--strip-debug", "-o", copy, program)
    output_of("patchelf", "--force-rpath", "--set-rpath", "$ORIGIN/../lib", copy)
    elf = Elf(copy.read_bytes())
    if fit_to_oldest_glibc("the program", elf):
        put(copy, elf.data)
    return [*elf.dynamic(DT_NEEDED), *elf.opened()]


def add_libraries(wanted: list[str], tree: pathlib.Path) -> tuple[list[str], list[str]]:
    """Adds these and all that they need. Returns their names, and those of the changed ones."""
    added, changed = set(), []
    while wanted:
        name = wanted.pop()
        if name in added or OF_THE_SYSTEM.fullmatch(name):
            continue
        if not (LIBRARIES / name).exists():
            fail(f"{name} is not in {LIBRARIES}; install the package that has it")
        elf = Elf((LIBRARIES / name).read_bytes())
        if elf.dynamic(DT_RPATH, DT_RUNPATH):
            fail(f"{name} has a search path of its own, which would lead out of the archive")
        if fit_to_oldest_glibc(name, elf):
            changed.append(name)
        put(tree / "lib" / name, elf.data)
        added.add(name)
        wanted += elf.dynamic(DT_NEEDED)
    if changed and LIBBSD not in added:
        fail(f"{changed[0]} needs {LIBBSD}, which libedit no longer brings; link the program to it")
    return sorted(added), sorted(changed)


def add_rocksdb_licence(rocksdb: pathlib.Path, tree: pathlib.Path) -> tuple[str, str, str]:
    """Returns its row of the table."""
    texts = [(rocksdb / f"LICENSE.{name}").read_bytes() for name in ("Apache", "leveldb")]
    put(tree / "licenses/rocksdb.txt", b"\n".join(texts))
    version = output_of("pkg-config", "--modversion", rocksdb / "lib/pkgconfig/rocksdb.pc")
    return "bin/flotilla", "rocksdb", f"rocksdb {version}"


def add_licences(libraries: list[str], changed: list[str], rocksdb: pathlib.Path,
                 tree: pathlib.Path) -> None:
    (static,) = re.findall(r"^static = (.*)", (ROOT / "debian/rules").read_text(), re.MULTILINE)
    parts = [("bin/flotilla", package) for package in static.split()]
    parts += sorted((f"lib/{name}", owner.name) for name, owner in bom.owners(libraries).items())
    rows = [("FILE", "PACKAGE", "SOURCE VERSION"), add_rocksdb_licence(rocksdb, tree)]
    for file, package in parts:
        source = output_of("dpkg-query", "--show", "--showformat",
                           "${source:Package} ${source:Version}\n", package).splitlines()[0]
        notices = pathlib.Path("/usr/share/doc", package, "copyright")
        if not notices.exists():
            fail(f"{notices} is missing; let dpkg install such files, and reinstall {package}")
        put(tree / f"licenses/{package}.txt", notices.read_bytes())
        rows.append((file, package, source))
    # Debian's notices for gRPC leave this part of it out.
    put(tree / "licenses/utf8_range.txt", (ROOT / "debian/copyright.utf8_range").read_bytes())
    shutil.copytree("/usr/share/common-licenses", tree / "licenses/common-licenses")
    for patch in ROOT.glob("*/patches/*.patch"):
        put(tree / "licenses/patches" / patch.name, patch.read_bytes())
    table = "".join(f"{file:28} {package:20} {source}\n" for file, package, source in rows)
    put(tree / "licenses/README.txt", (NOTICE.format(changed=", ".join(changed)) + table).encode())


def add_bill(build: pathlib.Path, version: str, changed: list[str], tree: pathlib.Path) -> None:
    program = tree / "bin/flotilla"
    components = bom.static_libraries(build, TARGET)
    components += bom.shared_libraries(program, files_in(tree / "lib"), changed)
    bom.write(tree / "flotilla.cdx.json", bom.subject_of(program, version), components)


def files_in(directory: pathlib.Path, pattern: str = "**/*") -> list[pathlib.Path]:
    return sorted(path for path in directory.glob(pattern) if path.is_file())


def checksums(files: list[pathlib.Path], base: pathlib.Path) -> bytes:
    """As `sha256sum --check` reads them."""
    return "".join(f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.relative_to(base)}\n"
                   for file in files).encode()


def commit_time() -> int:
    if (ROOT / ".git").exists():
        return int(output_of("git", "-C", ROOT, "log", "-1", "--format=%ct"))
    return int((ROOT / "meson.build").stat().st_mtime)


def is_script(path: pathlib.Path) -> bool:
    return path.suffix in (".py", ".sh") and path.read_bytes().startswith(b"#!")


def pack(tree: pathlib.Path, archive: pathlib.Path) -> None:
    """Leaves out what differs between builds: order, owners, the umask and the present time."""
    time = commit_time()

    def normalised(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        entry.uid = entry.gid = 0
        entry.uname = entry.gname = "root"
        runs = entry.name.endswith("/bin/flotilla") or is_script(tree.parent / entry.name)
        entry.mode = 0o755 if entry.isdir() or runs else 0o644
        entry.mtime = time
        return entry

    with (archive.open("wb") as file, gzip.GzipFile("", "wb", 6, file, mtime=0) as packed,
          tarfile.TarFile(fileobj=packed, mode="w") as tar):
        tar.add(tree, tree.name, filter=normalised)  # it sorts each directory


def main() -> None:
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    build, rocksdb, directory = map(pathlib.Path, sys.argv[1:])
    program = build / TARGET
    version = output_of(program.resolve(), "version").split()[1]
    name = f"flotilla-{version}-linux-{os.uname().machine}"
    archive = directory / f"{name}.tar.gz"
    directory.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=directory) as scratch:
        tree = pathlib.Path(scratch, name)
        libraries, changed = add_libraries(add_program(program, tree), tree)
        add_licences(libraries, changed, rocksdb, tree)
        add_bill(build, version, changed, tree)
        for pattern in DOCUMENTS:
            for file in files_in(ROOT, pattern):
                put(tree / file.relative_to(ROOT), file.read_bytes())
        put(tree / "SHA256SUMS", checksums(files_in(tree), tree))
        pack(tree, pathlib.Path(scratch, archive.name))
        os.replace(pathlib.Path(scratch, archive.name), archive)
    put(directory / f"{archive.name}.sha256", checksums([archive], directory))
    print(archive)


if __name__ == "__main__":
    main()
