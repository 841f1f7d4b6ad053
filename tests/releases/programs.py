#!/usr/bin/python3
"""Records what the programs in NAME/programs/ print with that release's own clients.

    tests/releases/programs.py NAME TREE

TREE is the release's checkout, with build/release and clients/node built. Existing records stay as
they are."""

import contextlib
import pathlib
import re
import shutil
import subprocess
import sys

import catalog

sys.path.append(str(catalog.HERE.parents[1] / "bench/harness"))
import cluster  # noqa: E402

RUNNERS = {".py": sys.executable, ".mjs": "node"}
VARYING = re.compile(r"\b[0-9a-f]{16}\b|-?\d{10,}")  # versions, ids, and names of holds
# Calls that could give a wrong result and are now refused, each with the changelog's upgrade step.
# The program must then print what it did before.
POSITIONAL = "{{name: getattr({0}, name) for name in {0}.__match_args__}}"
UPGRADE_STEPS = {
    # A bare anchor never says "not committed", and a repeat that differs needs a fingerprint.
    "keys.py": {'"py-never", "n"': '"py-never", steps=[add("n", 1)]',
                '"py-write"': '"py-write", fingerprint="n"'},
    "keys.mjs": {'{ key: "n" }': '{ steps: [add("n", 1)] }',
                 '"js-write"': '"js-write", fingerprint: "n"'},
    # The account ends below its floor.
    "ledgers.py": {'seal("a")': 'seal("a", forced=True)',
                   "dataclasses.asdict(result)": POSITIONAL.format("result")},
    "ledgers.mjs": {'seal("a")': 'seal("a", { forced: true })'},
    # Python's results have gained keyword-only fields.
    "basics.py": {"dataclasses.asdict(each)": POSITIONAL.format("each"),
                  "dataclasses.astuple(each)": f"tuple({POSITIONAL.format('each')}.values())",
                  "vars(committed)": POSITIONAL.format("committed"),
                  "type(each)(*values)": "dataclasses.replace(each)",
                  "Written.__slots__": "Written.__match_args__"},
    "cards.py": {"dataclasses.asdict(result)": POSITIONAL.format("result")},
    "journals.py": {"False, hold.id)": 'False, hold.id, state="open")'},
}
# Those fields, as they are printed where the release has left them out.
GAINED = re.compile(r", '?result'?(=|: )b'', '?steps_differed'?(=|: )False"
                    r"|, '?state'?(=|: )(None|'open')(?=[)}])"
                    r"|, expires_at=None(?=\)|, deleted=)|, expired=False"
                    r"|, user=None, redacted=.*?, remaining=(None|\{.*?\})|, record=None")


def of_release(release):
    return sorted(path for path in (catalog.HERE / release / "programs").iterdir()
                  if path.suffix in RUNNERS)


def record_of(program):
    return program.with_name(f"{program.name}.txt")


def upgraded(program, home):
    """A copy of it there."""
    copy, text = home / program.name, program.read_text()
    for old, new in UPGRADE_STEPS.get(program.name, {}).items():
        text = text.replace(old, new)
    copy.write_text(text)
    return copy


def run(*command, **options):
    return subprocess.check_output(command, text=True, timeout=180, **options)


def install_python(tree, home):
    source = shutil.copytree(tree / "clients/python", home / "source")  # setuptools writes there
    run(sys.executable, "-m", "pip", "install", "--no-index", "--no-deps", "--no-build-isolation",
        "--no-compile", "--root-user-action=ignore", "--target", home, source)


def install_node(tree, home):
    """The package's dependencies are those of the checkout, so no registry is asked."""
    package = home / "node_modules/flotilla-client"
    package.mkdir(parents=True)
    run("npm", "pack", "--offline", "--no-update-notifier", "--loglevel=error", "--ignore-scripts",
        "--pack-destination", home, cwd=tree / "clients/node")
    run("tar", "-xf", *home.glob("*.tgz"), "--strip-components=1", "-C", package)
    (package / "node_modules").symlink_to(tree / "clients/node/node_modules")


@contextlib.contextmanager
def packages_of(tree):
    """Builds and installs them. Yields a function that runs a program, and returns its output."""
    def output_of(program):
        environment = {**cluster.environment(), "FLOTILLA_ROUTER": c.router_address,
                       "PYTHONPATH": ""}
        code, _, error = cluster.run(["delete-span", "a", "z", "--router", c.router_address])
        assert code == 0, error
        return VARYING.sub("N", run(RUNNERS[program.suffix], upgraded(program, home),
                                    env=environment))

    with cluster.Cluster(nodes=1, ranges=1, secure=False) as c:
        home = pathlib.Path(c.path("programs"))
        install_python(tree, home)
        install_node(tree, home)
        yield output_of


def main():
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    tree = pathlib.Path(sys.argv[2]).resolve()
    cluster.BIN = str(tree / "build/release/cmd/flotilla")
    with packages_of(tree) as output_of:
        for program in of_release(sys.argv[1]):
            if not record_of(program).exists():
                record_of(program).write_text(output_of(program))


if __name__ == "__main__":
    main()
