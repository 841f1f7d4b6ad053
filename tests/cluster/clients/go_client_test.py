#!/usr/bin/python3
"""clients/go passes its own tests under the race detector, and builds as a module."""

# Takes about 60 s.
# Only in CI: it compiles with the race detector.

import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

import cluster
from go_programs import GO, ROOT, go_program

sys.path[:0] = [str(ROOT / "clients/python"), str(ROOT / "examples/wallet")]
import wallet  # noqa: E402
from flotilla.testing import TemporaryCluster  # noqa: E402

MODULE = "example.org/flotilla"
DEBIAN = pathlib.Path("/usr/share/gocode/src")
DEPENDENCIES = ("google.golang.org/grpc", "google.golang.org/genproto",
                "google.golang.org/protobuf", "github.com/golang/protobuf", "golang.org/x/net",
                "golang.org/x/sys", "golang.org/x/text")


class GoClient(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_its_tests_and_examples_pass_without_a_race(self):
        """./dev lint runs vet. The parallel tests only wait, so all may run at once."""
        subprocess.run([GO, "test", "-race", "-count=1", "-vet=off", "-parallel=16", MODULE,
                        f"{MODULE}/tuple"], check=True,
                       env={**os.environ, "FLOTILLA_BIN": cluster.BIN})

    def test_the_generated_code_is_up_to_date(self):
        subprocess.run(["protoc", f"-I{ROOT}/rpc/proto", "--go_out=plugins=grpc:.",
                        "flotilla/v1/kv.proto", "flotilla/v1/auth.proto",
                        "flotilla/v1/ledger.proto"],
                       cwd=self.directory, check=True)

        def declarations(path):
            """Without comments and the compressed descriptor, which depend on the generator."""
            code = path.read_text().partition("\nvar fileDescriptor_")[0]
            return [line.split() for line in code.splitlines() if line.strip()[:2] not in "//"]

        for name in "kv.pb.go", "auth.pb.go", "ledger.pb.go":
            self.assertTrue(declarations(self.directory / "flotilla/v1" / name)
                            == declarations(ROOT / "clients/go/flotillav1" / name),
                            f"{name} is out of date; run ./dev clients --generate")

    def test_the_manuals_program_builds_outside_the_checkout_in_module_mode(self):
        """Debian's sources stand in for downloads, without the modules that their tests use.
        They stay where they are, because Go's cache goes by a package's path. Debian generates
        parts of them anew, so they may need a newer language than their go.mod says."""
        toolchain = subprocess.check_output(["go", "env", "GOVERSION"], text=True)
        language = ".".join(toolchain.split()[0].removeprefix("go").split(".")[:2])
        lines = ["module outside", "go 1.19", f"require {MODULE} v0.0.0",
                 f'replace {MODULE} => "{ROOT}/clients/go"']
        replaced = {}
        for number, name in enumerate(name for name in DEPENDENCIES if (DEBIAN / name).exists()):
            original, bare = DEBIAN / name / "go.mod", self.directory / f"{number}.mod"
            bare.write_text(f"module {name}\ngo {language}\n")
            replaced[str(original)] = str(bare)
            lines.append(f"replace {name} => {DEBIAN / name}")
        (self.directory / "overlay.json").write_text(json.dumps({"Replace": replaced}))
        outside = self.directory / "outside"
        outside.mkdir()
        page = (ROOT / "docs/clients.md").read_text()
        (outside / "main.go").write_text(page.split("```go\n")[1].split("```")[0])
        (outside / "go.mod").write_text("\n".join(lines) + "\n")
        build = ["go", "build", "-mod=mod", "-overlay=../overlay.json", "-ldflags=-s -w"]
        subprocess.run(build, cwd=outside, check=True, env={
            **os.environ, "GO111MODULE": "on", "GOPROXY": "off", "GOFLAGS": "", "GOWORK": "off"})
        with TemporaryCluster(program=cluster.BIN, timeout=120) as servers:
            printed = subprocess.check_output([outside / "outside"], text=True,
                                              env={"FLOTILLA_ROUTER": servers.address})
        self.assertEqual(printed, "reserved; the exposure became 250000\n")

    def test_the_wallet_pays_as_its_python_twin(self):
        program = go_program("examples/wallet/go")
        servers = self.enterContext(TemporaryCluster(program=cluster.BIN, timeout=120))
        db = servers.client(timeout=120)
        books = wallet.Wallet(db)
        for name in wallet.BANK, "zoë":
            books.open(name)
        books.transfer("first", "bank", "zoë", 10**20)
        printed = subprocess.check_output(
            [program], encoding="utf-8", env={"FLOTILLA_ROUTER": servers.address},
            input=f"first bank zoë {10**20}\nfirst bank zoë 1\nsecond zoë bank 30\n"
                  f"third zoë bank {10**20}\nfourth bank nobody 1\n")
        self.assertEqual(printed.splitlines(), [
            "first paid", "first mismatch", "second paid", "third declined insufficient_funds",
            "fourth declined no_account"])
        events = []
        books.relay(events.append)
        self.assertEqual(events, [{"kind": "paid", "payment": id} for id in ("first", "second")])
        books.transfer("second", "zoë", "bank", 30)
        self.assertEqual(books.ledger.account("zoë").posted, 10**20 - 30)


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
