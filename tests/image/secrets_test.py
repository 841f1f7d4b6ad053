"""examples/kubernetes/secrets.sh keeps the keys of all nodes. This test needs no container."""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

import cluster

SCRIPT = pathlib.Path(cluster.ROOT, "examples/kubernetes/secrets.sh")


def run(*arguments):
    path = f"{os.path.dirname(cluster.BIN)}:{os.environ['PATH']}"
    return subprocess.run([SCRIPT, *arguments], text=True, env={"PATH": path}, capture_output=True,
                          check=False)


def secrets(*arguments):
    done = run(*arguments)
    assert done.returncode == 0, done.stderr
    return done.stdout


def the_namespace_is_remembered():
    with tempfile.TemporaryDirectory() as pki:
        assert run(pki, "3", "No,name").returncode == 2
        secrets(pki, "3", "ledger", "k8s.example")
        assert set(re.findall(r'namespace: "(.*)"', secrets(pki, "4"))) == {"ledger"}
        names = subprocess.check_output(["openssl", "x509", "-noout", "-ext", "subjectAltName",
                                         "-in", f"{pki}/node-3/tls.crt"], text=True)
        for rest in "", ".ledger", ".ledger.svc", ".ledger.svc.k8s.example":
            assert f"DNS:flotilla{rest}," in names, names
        refused = run(pki, "4", "other")
        assert (refused.returncode, refused.stdout) == (2, "") and "ledger" in refused.stderr
    print("ok: the namespace is remembered")


def nodes_in_secret(*arguments):
    text = secrets(*arguments)
    return [int(number) for number in re.findall(r"node-(\d+)\.key:", text)]


def main():
    with tempfile.TemporaryDirectory() as pki:
        assert nodes_in_secret(pki) == [0, 1, 2]
        assert nodes_in_secret(pki, "6") == [0, 1, 2, 3, 4, 5]
        shutil.rmtree(f"{pki}/node-4")
        assert nodes_in_secret(pki) == [0, 1, 2, 3, 4, 5], "an added node was not renewed"
        shutil.rmtree(f"{pki}/node-5")
        assert nodes_in_secret(pki, "5") == nodes_in_secret(pki) == [0, 1, 2, 3, 4]
    print("ok: the number of nodes is remembered")
    the_namespace_is_remembered()


if __name__ == "__main__":
    main()
