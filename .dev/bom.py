#!/usr/bin/python3
"""Writes a bill of materials in CycloneDX 1.6. docs/reference/deployment.md explains it.

    bom.py binary BUILD TARGET VERSION FILE BILL    FILE is ninja's TARGET, as it is shipped
    bom.py image ROOT                               adds ROOT's packages to the program's bill

The link command names the static libraries, the file names the shared ones, and dpkg knows their
versions. So run this right after the build, on the same machine. A bill has no date, serial number
or path of that machine: the same files give the same bytes."""

import dataclasses
import hashlib
import json
import pathlib
import platform
import re
import shlex
import subprocess
import sys
import sysconfig
import urllib.parse
from collections.abc import Collection
from typing import Any, NoReturn

from elf import DT_NEEDED, Elf
from licences import licences_of

ROOT = pathlib.Path(__file__).resolve().parents[1]
LIBRARIES = pathlib.Path("/usr/lib", sysconfig.get_config_var("MULTIARCH"))
COMPILER_RUNTIME = "/usr/lib/gcc"
INLINED = "libxxhash.so"  # base/codec.c compiles all of it from its header
# The copies that a source has of other libraries, by the archive that they end up in. Nothing that
# is built records them. gRPC's bazel/grpc_deps.bzl names upb's commit. A copy without a repository
# has no version of its own.
VENDORED: dict[tuple[str, str], dict[str, list[str]]] = {
    ("grpc", "1.51.1"): {
        "libgrpc.a": ["cyan4973/xxhash@v0.8.1"],
        "libupb.a": ["protocolbuffers/upb@e4635f223e7d36dfbea3b722a4ca4807a7e882e2", "utf8_range"],
        "libaddress_sorting.a": ["address_sorting"],
    },
    ("rocksdb", "9.10.0"): {"librocksdb.a": ["cyan4973/xxhash@v0.8.1", "cyan4973/xxhash@v0.7.2"]},
}

Json = dict[str, Any]


@dataclasses.dataclass(frozen=True)
class Package:
    name: str
    source: str
    version: str  # of the source


def fail(message: str) -> NoReturn:
    sys.exit(f"bom: {message}")


def installed(*arguments: str) -> list[Package]:
    fields = "${Package} ${source:Package} ${source:Version}\n"
    text = subprocess.check_output(["dpkg-query", "--show", "-f", fields, *arguments], text=True)
    return [Package(*line.split()) for line in sorted(text.splitlines())]


def owners(names: Collection[str]) -> dict[str, Package]:
    """The packages of files in LIBRARIES. dpkg knows some under /lib, and others under /usr/lib."""
    paths = {spelling: name for name in names
             for spelling in (str(LIBRARIES / name), str(LIBRARIES / name).removeprefix("/usr"))}
    text = subprocess.run(["dpkg-query", "--search", *paths], capture_output=True, text=True,
                          check=False).stdout
    found = {paths[path]: owner for owner, path in re.findall(r"^(\S+): (.*)", text, re.MULTILINE)}
    if unknown := sorted(set(names) - set(found)):
        fail(f"no Debian package has {', '.join(unknown)}; build with Debian's libraries")
    packages = {package.name: package for package in installed(*set(found.values()))}
    return {name: packages[owner.partition(":")[0]] for name, owner in found.items()}


def sha256(file: pathlib.Path) -> str:
    return hashlib.sha256(file.read_bytes()).hexdigest()


def hashes(file: pathlib.Path) -> list[Json]:
    return [{"alg": "SHA-256", "content": sha256(file)}]


def properties(**values: str) -> list[Json]:
    return [{"name": f"flotilla:{name}", "value": value} for name, value in values.items()]


def library(reference: str, name: str, **values: str) -> Json:
    return {"type": "library", "bom-ref": reference, "name": name,
            "licenses": licences_of(name, values.get("package", "")),
            "properties": properties(**values)}


def distribution() -> tuple[str, str]:
    release = platform.freedesktop_os_release()
    return release["ID"], release.get("VERSION_ID", "sid")


def debian_identity(package: Package) -> Json:
    """Names the source package, because Debian's advisories do."""
    system, release = distribution()
    name, version = (urllib.parse.quote(text, ":") for text in (package.source, package.version))
    return {"version": package.version,
            "purl": f"pkg:deb/{system}/{name}@{version}?arch=source&distro={system}-{release}"}


def github_identity(origin: str) -> Json:
    return {"version": origin.partition("@")[2].removeprefix("v"), "purl": f"pkg:github/{origin}"}


def linked_files(build: pathlib.Path, target: str) -> list[pathlib.Path]:
    """The libraries of others in the link command. meson gives our own by relative paths."""
    rule = re.search(rf"^build {re.escape(target)}:.*\n(?: .*\n)*? LINK_ARGS = (.*)",
                     (build / "build.ninja").read_text(), re.MULTILINE)
    if not rule:
        fail(f"{build} does not link {target}; name a target of its build.ninja")
    words = shlex.split(re.sub(r"\$(.)", r"\1", rule[1]))
    paths = {pathlib.Path(word) for word in words if word.startswith("/")}
    files = {path.parent.resolve() / path.name for path in paths}
    return sorted(file for file in files if not file.is_relative_to(COMPILER_RUNTIME))


def add_patches(component: Json, pattern: str) -> None:
    """CycloneDX has no field for the hash of a patch."""
    for patch in sorted(ROOT.glob(f"*/patches/{pattern}")):
        name = str(patch.relative_to(ROOT))
        diff = {"url": name, "text": {"contentType": "text/x-diff", "content": patch.read_text()}}
        pedigree = component.setdefault("pedigree", {"patches": []})
        pedigree["patches"].append({"type": "unofficial", "diff": diff})
        component["properties"] += properties(patch=f"{sha256(patch)}  {name}")


def add_vendored(component: Json, release: str, archives: list[pathlib.Path]) -> None:
    parent = component["name"]
    if (parent, release) not in VENDORED:
        fail(f"see which libraries {parent} {release} has copies of, and add them to VENDORED")
    for archive in archives:
        for origin in VENDORED[parent, release].get(archive.name, []):
            name = origin.rpartition("/")[2]
            copy = library(f"{parent}/{name}", name.partition("@")[0], carried="static")
            if "@" in origin:
                copy |= github_identity(origin)
            component.setdefault("components", []).append(copy)


def is_compiled_by_us(archive: pathlib.Path) -> bool:
    """Whether it is in an entry of the cache, whose name changes with its sources and patches."""
    return archive.parent != LIBRARIES and any(
        "flotilla_build=" in file.read_text() for file in archive.parent.glob("pkgconfig/*.pc"))


def our_rocksdb(archive: pathlib.Path) -> Json:
    description = (archive.parent / "pkgconfig/rocksdb.pc").read_text()
    (release,) = re.findall(r"^Version: (.*)", description, re.MULTILINE)
    component = library("rocksdb", "rocksdb", carried="static")
    component |= github_identity(f"facebook/rocksdb@v{release}")
    add_patches(component, f"rocksdb-{release}.patch")
    if archive.name == "librocksdb_mended.a":
        component["description"] = "Only the patched files. The rest is the system's library."
    else:
        add_patches(component, f"rocksdb-{release}-*.patch")
        add_vendored(component, release, [archive])
    return component


def from_debian_source(package: Package, archives: list[pathlib.Path]) -> Json:
    component = library(package.source, package.source, carried="static") | debian_identity(package)
    release = package.version.rpartition("-")[0]
    if is_compiled_by_us(archives[0]):
        add_patches(component, f"{package.source}-{release}.patch")
    if package.source == "grpc":
        component["cpe"] = f"cpe:2.3:a:grpc:grpc:{release}:*:*:*:*:*:*:*"
        add_vendored(component, release, archives)
    return component


def counterpart(archive: pathlib.Path) -> str:
    """A file of the installed package whose source the archive was compiled from."""
    if archive.parent == LIBRARIES:
        return archive.name
    if is_compiled_by_us(archive):
        if archive.name.startswith("libabsl_"):
            return "libabsl_base.a"
        if archive.stem in ("libgrpc", "libgpr", "libupb", "libaddress_sorting"):
            return "libgrpc.a"
    fail(f"no Debian package has {archive}; build with Debian's libraries")


def static_libraries(build: pathlib.Path, target: str) -> list[Json]:
    components, counterparts = [], {}
    for file in linked_files(build, target):
        if file.name.startswith("librocksdb") and is_compiled_by_us(file):
            components.append(our_rocksdb(file))
        elif file.suffix == ".a" or file.name == INLINED:
            counterparts[file] = counterpart(file)
    packages = owners(counterparts.values())
    for package in set(packages.values()):
        archives = [file for file, name in counterparts.items() if packages[name] == package]
        components.append(from_debian_source(package, archives))
    return sorted(components, key=lambda component: str(component["name"]))


def shared_libraries(binary: pathlib.Path, bundled: Collection[pathlib.Path] = (),
                     changed: Collection[str] = ()) -> list[Json]:
    """What the binary and its bundled libraries load. One of the system has no version and no purl,
    because a scanner would then judge a file that the user may not have."""
    elf = Elf(binary.read_bytes())
    files = {file.name: file for file in bundled}
    linked, opened = set(elf.dynamic(DT_NEEDED)), set(elf.opened())
    indirect = {name for file in bundled for name in Elf(file.read_bytes()).dynamic(DT_NEEDED)}
    components = []
    for name, package in sorted(owners(linked | opened | indirect).items()):
        loaded = "linked" if name in linked else "dlopen" if name in opened else "indirect"
        component = library(name, package.source, carried="file" if name in files else "no",
                            loaded=loaded, soname=name, package=package.name)
        if name in files:
            component |= debian_identity(package) | {"hashes": hashes(files[name])}
        else:
            component["scope"] = "optional" if name in opened else "required"
            component["properties"] += properties(built_with=package.version)
        if name in changed:
            component["pedigree"] = {"notes": "Debian's file, with no version on arc4random*."}
        components.append(component)
    return components


def subject_of(binary: pathlib.Path, version: str) -> Json:
    name = binary.name.partition(".")[0]
    return {"type": "library" if ".so" in binary.suffixes else "application", "bom-ref": name,
            "name": name, "version": version, "hashes": hashes(binary),
            "licenses": [{"license": {"id": "Apache-2.0"}}]}


def write(bill: pathlib.Path, subject: Json, components: list[Json]) -> None:
    name, release = distribution()
    system = {"type": "operating-system", "name": name, "version": release,
              "description": "The origin of the packages, whose advisories apply to them."}
    document = {"bomFormat": "CycloneDX", "specVersion": "1.6", "version": 1,
                "metadata": {"component": subject}, "components": [*components, system]}
    bill.write_text(json.dumps(document, indent=2) + "\n")
    bill.chmod(0o644)


def write_for_image(root: pathlib.Path) -> None:
    """The image's packages take the place of what the program requires of a system."""
    bill = root / "usr/share/flotilla/flotilla.cdx.json"
    if not bill.exists():
        fail("the package has no bill of materials; build one with ./dev package")
    program = json.loads(bill.read_text())
    (static,) = properties(carried="static")
    components = [one for one in program["components"] if static in one.get("properties", [])]
    for package in installed(f"--admindir={root}/var/lib/dpkg"):
        if package.name != "flotilla":
            components.append(library(f"package/{package.name}", package.source, carried="package",
                                      package=package.name) | debian_identity(package))
    write(bill.with_name("image.cdx.json"), program["metadata"]["component"], components)


def main() -> None:
    match sys.argv[1:]:
        case ["binary", build, target, version, file, bill]:
            binary = pathlib.Path(file)
            components = static_libraries(pathlib.Path(build), target) + shared_libraries(binary)
            write(pathlib.Path(bill), subject_of(binary, version), components)
        case ["image", root]:
            write_for_image(pathlib.Path(root))
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
