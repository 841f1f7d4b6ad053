#!/usr/bin/python3
"""Checks bills of materials against the binaries that they come with.

    check_bom.py PATH...    each an archive, a package with a binary, or the root of the image

It shares no code with .dev/bom.py and reads no build directory. The binary tells which libraries it
has. Debian's revisions and our patches leave no mark in it, so those are compared with what this
machine and this tree would build from. Prints each difference, and then ends with exit code 1."""

import collections
import functools
import hashlib
import json
import pathlib
import re
import subprocess
import sys
import sysconfig
import tempfile
import urllib.parse
from collections.abc import Iterator
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
MULTIARCH = sysconfig.get_config_var("MULTIARCH")
BILLS = "usr/share/flotilla"
# Bytes that stripping and link-time optimization leave of a library, and its package.
MARKS = {
    "grpc": (b"src/core/lib/surface/", "libgrpc-dev"),
    "abseil": (b"Attempting to fetch value instead of handling error", "libabsl-dev"),
    "xxhash": (bytes.fromhex("b8fe6c3923a44bbe"), "libxxhash-dev"),  # XXH3's secret
}
# A static library needs these. Each is therefore either loaded, or inside the binary too.
NEEDS = {
    "grpc": {"libupb": ["grpc/upb", "grpc/utf8_range"], "libcares": ["c-ares"], "libre2": ["re2"],
             "libaddress_sorting": ["grpc/address_sorting"], "libssl": ["openssl"],
             "libz": ["zlib"]},
    "rocksdb": {"liblz4": ["lz4"]},
}

Json = dict[str, Any]
Facts = dict[str, object]
Entry = tuple[str, Facts]


@functools.cache
def output_of(*command: str | pathlib.Path) -> str:
    return subprocess.check_output(command, text=True, env={"PATH": "/usr/bin:/bin"})


def sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def needed(file: pathlib.Path) -> set[str]:
    return set(re.findall(r"\(NEEDED\).*\[(.*)\]", output_of("readelf", "--dynamic", file)))


def opened(file: pathlib.Path) -> set[str]:
    dump = subprocess.check_output(["readelf", "--string-dump=.rodata", file])
    return {name.decode() for name in re.findall(rb"\]  (lib\S+\.so\.[\d.]+)\n", dump)}


def build_id(file: pathlib.Path) -> list[str]:
    return re.findall(r"Build ID: (\w+)", output_of("readelf", "--notes", file))


@functools.cache
def packages_in(root: pathlib.Path = pathlib.Path("/")) -> dict[str, Facts]:
    packages: dict[str, Facts] = {}
    for paragraph in (root / "var/lib/dpkg/status").read_text().strip().split("\n\n"):
        fields = dict(re.findall(r"^(\w+): (.*)", paragraph, re.MULTILINE))
        source, _, version = fields.get("Source", fields["Package"]).partition(" ")
        packages[fields["Package"]] = {"name": source,
                                       "version": version.strip("()") or fields.get("Version")}
    return packages


@functools.cache
def packages_by_soname() -> dict[str, str]:
    lines = output_of("dpkg-query", "--search", f"*/lib/{MULTIARCH}/*.so.*")
    pairs = re.findall(rf"^([^: ]+)\S* \S*/{MULTIARCH}/([^/\n]+)$", lines, re.MULTILINE)
    return {soname: package for package, soname in pairs}


def patches(command: str) -> Facts:
    """Asks the scripts that apply the patches."""
    script = f'. "$0/dev"; {command}'
    files = map(pathlib.Path, output_of("bash", "-ec", script, ROOT).splitlines())
    sums = sorted(f"{sha256(file.read_bytes())}  {file.relative_to(ROOT)}"
                  for file in files if file.is_file())
    return {"patch hashes": sums, "patch texts": sums}


def static_entries(binary: pathlib.Path, said: str) -> Iterator[Entry]:
    data = binary.read_bytes()
    loaded = {name.partition(".")[0] for name in needed(binary)}
    builds = {name: (version, how) for name, version, how
              in re.findall(r"^(RocksDB|gRPC core) (\S+), (.*)", said, re.MULTILINE)}
    whole = {name: dict(packages_in()[package]) for name, (mark, package) in MARKS.items()
             if mark in data}
    if "grpc" in whole:
        core, how = builds["gRPC core"]
        if core != output_of("pkg-config", "--modversion", "grpc").strip():
            whole["grpc"]["version"] = f"that of core {core}, which is not installed"
        if "for production" in how:
            whole["grpc"] |= patches("grpc_patch")
        yield "grpc/xxhash", {}
    if said:
        version, how = builds["RocksDB"]
        if "librocksdb" not in loaded:
            whole["rocksdb"] = patches(r'printf "%s\n" "${production_rocksdb_patches[@]}"')
            whole["rocksdb"]["version"] = version
            yield "rocksdb/xxhash", {}  # util/xxhash.h
            yield "rocksdb/xxhash", {}  # util/xxph3.h
        elif "patched" in how:
            yield "rocksdb", {"version": version, **patches("rocksdb_patch")}
    for name, facts in whole.items():
        yield name, facts
        for library, parts in NEEDS.get(name, {}).items():
            if library not in loaded:
                for part in parts:
                    yield part, {}


def shared_entries(binary: pathlib.Path, bundle: pathlib.Path | None) -> Iterator[Entry]:
    files = {file.name: file for file in bundle.iterdir()} if bundle else {}
    loaded = dict.fromkeys(set(files).union(*map(needed, files.values())), "indirect")
    loaded |= dict.fromkeys(opened(binary), "dlopen") | dict.fromkeys(needed(binary), "linked")
    for name, how in loaded.items():
        package = packages_by_soname().get(name, "")
        facts: Facts = {"loaded": how, "package": package, **packages_in().get(package, {})}
        original = pathlib.Path("/usr/lib", MULTIARCH, name)
        if name not in files:
            facts |= {"carried": "no", "built_with": facts.get("version"), "version": None}
        elif not package or build_id(files[name]) != build_id(original):
            facts |= {"carried": "file", "version": "that of a build which is not installed"}
        else:
            data = files[name].read_bytes()
            facts |= {"carried": "file", "hashes": [sha256(data)],
                      "changed": data != original.read_bytes()}
        yield name, facts


def image_entries(binary: pathlib.Path, root: pathlib.Path) -> Iterator[Entry]:
    for package, facts in packages_in(root).items():
        if package != "flotilla":
            yield f"package {package}", {"carried": "package", **facts}
    for name in needed(binary) | opened(binary):
        if not any((root / lib / MULTIARCH / name).exists() for lib in ("lib", "usr/lib")):
            yield name, {"carried": "no"}


def observed(binary: pathlib.Path, bundle: pathlib.Path | None = None,
             image: pathlib.Path | None = None, version: str = "") -> list[Entry]:
    """What the bill must say. A library cannot tell its own version, so the caller does."""
    said = output_of(binary, "version") if binary.name == "flotilla" else ""
    subject: Facts = {"version": said.split()[1] if said else version,
                      "hashes": [sha256(binary.read_bytes())]}
    usual: Facts = {"carried": "static", "patch hashes": [], "patch texts": []}
    others = image_entries(binary, image) if image else shared_entries(binary, bundle)
    return [(binary.name.partition(".")[0], subject),
            *((name, usual | facts) for name, facts in [*static_entries(binary, said), *others])]


def claimed(component: Json, parent: str = "") -> Iterator[Entry]:
    pairs = [(one["name"].removeprefix("flotilla:"), one["value"])
             for one in component.get("properties", [])]
    pedigree = component.get("pedigree", {})
    diffs = [patch["diff"] for patch in pedigree.get("patches", [])]
    facts: Json = component | dict(pairs) | {
        "hashes": [one["content"] for one in component.get("hashes", [])],
        "changed": "notes" in pedigree,
        "patch hashes": sorted(value for name, value in pairs if name == "patch"),
        "patch texts": sorted(f"{sha256(diff['text']['content'].encode())}  {diff['url']}"
                              for diff in diffs)}
    name = f"package {facts['package']}" if "package" in facts else parent + facts["name"]
    yield facts.get("soname", name), facts
    for part in component.get("components", []):
        yield from claimed(part, f"{name}/")


def has_fitting_purl(facts: Facts) -> bool:
    if "version" not in facts:
        return "purl" not in facts
    purl = urllib.parse.unquote(str(facts.get("purl")))
    parts = re.match(r"pkg:\w+/[\w-]+/(.+)@v?([^?]+)", purl)
    return parts is not None and parts.groups() == (facts["name"], facts["version"])


def differences(bill: Json, truth: list[Entry]) -> Iterator[str]:
    libraries = [entry for component in bill["components"]
                 if component["type"] != "operating-system" for entry in claimed(component)]
    claims = [*claimed(bill["metadata"]["component"]), *libraries]
    listed, present = (collections.Counter(name for name, _ in side) for side in (claims, truth))
    yield from (f"{name}: missing" for name in present - listed)
    yield from (f"{name}: surplus" for name in listed - present)
    for name, facts in claims:
        for field, value in dict(truth).get(name, {}).items():
            if facts.get(field) != value:
                yield f"{name}: wrong {field}: {facts.get(field)} instead of {value}"
    yield from (f"{name}: wrong purl" for name, facts in libraries if not has_fitting_purl(facts))
    yield from (f"{name}: no licence" for name, facts in claims if not facts.get("licenses"))
    for place in re.findall(r'"/[^"]*|\w+://[^"]*', json.dumps(bill)):
        yield f"the bill names a path or a host: {place}"


def unpack(path: pathlib.Path, scratch: pathlib.Path) -> tuple[pathlib.Path, list[Entry]]:
    """Returns the bill, and what it must say."""
    if path.is_dir():
        return path / BILLS / "image.cdx.json", observed(path / "usr/bin/flotilla", image=path)
    if path.suffix != ".deb":
        output_of("tar", "-xzf", path, "--strip-components=1", "-C", scratch)
        return scratch / "flotilla.cdx.json", observed(scratch / "bin/flotilla", scratch / "lib")
    output_of("dpkg-deb", "--extract", path, scratch)
    name, version, architecture = (output_of("dpkg-deb", "--field", path, field).strip()
                                   for field in ("Package", "Version", "Architecture"))
    if name == "flotilla":
        return scratch / BILLS / "flotilla.cdx.json", observed(scratch / "usr/bin/flotilla")
    (library,) = scratch.glob("usr/lib/*/libflotilla.so.*.*")
    return scratch / BILLS / f"{name}-{architecture}.cdx.json", observed(library, version=version)


def is_true(path: pathlib.Path) -> bool:
    # Not in /tmp, where programs may be forbidden to run.
    with tempfile.TemporaryDirectory(dir=path.parent) as scratch:
        bill, truth = unpack(path, pathlib.Path(scratch))
        if bill.exists():
            found = sorted(differences(json.loads(bill.read_text()), truth))
        else:
            found = [f"{bill.name} is missing"]
    for line in found or [f"the {len(truth)} entries of its bill of materials hold"]:
        print(f"{path.name}: {line}")
    return not found


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    verdicts = [is_true(pathlib.Path(word).resolve()) for word in sys.argv[1:]]
    sys.exit(0 if all(verdicts) else 1)
