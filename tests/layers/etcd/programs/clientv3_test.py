#!/usr/bin/python3
"""The tests of etcd's Go client and its recipes, unchanged, as Debian ships them.

Arguments name single tests, also those that are left out otherwise."""
# Takes about 90 s.

import os
import pathlib
import re
import shutil
import subprocess
import sys

import cluster
import etcd_stores

GOPATH = pathlib.Path("/usr/share/gocode")
ETCD = "src/go.etcd.io/etcd"
HERE = pathlib.Path(__file__).resolve().parent
BUILD = pathlib.Path(cluster.ROOT, "build/etcd-test/go")
SUITES = {
    "clientv3/integration": "kv txn watch lease mirror namespace logger",
    "integration": "v3_lock v3_election v3_stm v3_barrier v3_double_barrier v3_queue",
}
# The tests import three names from etcd's server, which would take minutes to compile.
SERVER_PACKAGES = {
    "embed": "const DefaultMaxTxnOps = uint(1024)",
    "etcdserver/api/v3rpc": 'import "time"\n'
                            'func GetProgressReportInterval() time.Duration { panic("embedded") }\n'
                            'func SetProgressReportInterval(time.Duration) { panic("embedded") }',
}
# They also use three helpers of a file whose own tests all stop servers.
ERROR_HELPERS_HEAD = """package integration
import ("context"; "google.golang.org/grpc/codes"; "google.golang.org/grpc/status")
"""


def lay_out_sources():
    """Our packages hide Debian's of the same name, by coming first on the GOPATH."""
    shutil.rmtree(BUILD / "src", ignore_errors=True)
    shutil.copytree(HERE / "clientv3", BUILD / ETCD / "integration")
    for package, text in SERVER_PACKAGES.items():
        folder = BUILD / ETCD / package
        folder.mkdir(parents=True)
        (folder / "names.go").write_text(f"package {folder.name}\n{text}\n")
    (BUILD / "src/client").mkdir()
    shutil.copy(GOPATH / ETCD / "clientv3/integration/util.go", BUILD / "src/client")
    folders = [BUILD / "src/client", BUILD / ETCD / "integration"]
    for folder, (suite, names) in zip(folders, SUITES.items()):
        for name in names.split():
            shutil.copy(GOPATH / ETCD / suite / f"{name}_test.go", folder)
    shutdown = (GOPATH / ETCD / "clientv3/integration/server_shutdown_test.go").read_text()
    helpers = re.findall(r"^func is(?:Canceled|ClientTimeout|Unavailable)\(.*?^}\n", shutdown,
                         re.MULTILINE | re.DOTALL)
    (folders[0] / "errors_test.go").write_text(ERROR_HELPERS_HEAD + "".join(helpers))
    return folders


def build():
    """The program of each test, by the test's name."""
    environment = {**os.environ, "GO111MODULE": "off", "CGO_ENABLED": "0",
                   "GOPATH": f"{BUILD}:{GOPATH}"}
    programs = {}
    for folder in lay_out_sources():
        program = BUILD / f"{folder.name}.test"
        subprocess.run(["go", "test", "-c", "-vet=off", "-o", program], cwd=folder,
                       env=environment, check=True)
        names = subprocess.check_output([program, "-test.list", "^Test"], text=True).split()
        programs.update(dict.fromkeys(names, program))
    return programs


def passes(store, program, name):
    done = subprocess.run([program, "-test.v", "-test.timeout=60s", f"-test.run=^{name}$"],
                          env={"TEST_ENDPOINTS": ",".join(store.endpoints)}, text=True,
                          errors="replace", stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    lines = [line[:400] for line in done.stdout.splitlines() if not line.startswith("{")]
    passed = [line for line in lines if line.startswith("--- PASS") and done.returncode == 0]
    print("\n".join(passed or lines[:12]), flush=True)
    return bool(passed)


def main():
    etcd_stores.need_program("go", "golang-go")
    if not (GOPATH / ETCD).exists():
        cluster.skip("golang-etcd-server-dev is not installed")
    programs = build()
    lines = (HERE / "clientv3/left_out.txt").read_text().splitlines()
    left_out = {name for line in lines if not line.startswith("#") for name in line.split()}
    assert left_out <= programs.keys(), f"no such tests: {left_out - programs.keys()}"
    names = sys.argv[1:] or [name for name in programs if name not in left_out]
    # It counts the events since revision 1, so no other test may have used the store before.
    names.sort(key=lambda name: name != "TestMutexWaitsOnCurrentHolder")
    with etcd_stores.start(["b", "baz", "foo-3", "foo1", "test"]) as store:
        failed = [name for name in names if not passes(store, programs[name], name)]
        print(f"{len(names) - len(failed)} of {len(names)} passed, of {len(programs)} in all")
        assert not failed, " ".join(failed)


if __name__ == "__main__":
    main()
