#!/usr/bin/python3
"""The recovery drill of docs/backup/README.md runs as it is written, on another port, and each
command prints what its comment says."""

# Takes about 5 s.

import os
import pathlib
import re
import tempfile

import cluster

PRELUDE = """
set -ex -o pipefail
trap 'for job in $(jobs -pr); do kill $job; done; wait' EXIT
"""


def script_of_page():
    page = pathlib.Path(cluster.ROOT, "docs/backup/README.md").read_text()
    drill = page.split("\n## Recovery drill\n")[1].split("\n## ")[0]
    script = "".join(re.findall(r"^```sh\n(.*?)^```", drill, re.MULTILINE | re.DOTALL))
    script, ports = re.subn(r"(?m)^port=\d+$", f"port={cluster.free_port()}", script)
    script, checks = re.subn(r"(?m)^(.*?) +# prints: (.*)$",
                             r"""out=$(set +x; \1 2>&1); grep -wF '\2' <<<"$out" """, script)
    assert ports == 1 and checks >= 4, script
    return PRELUDE + script


def main():
    cluster.need_binary()
    with tempfile.TemporaryDirectory(prefix="flotilla-drill-") as directory:
        os.symlink(os.path.abspath(cluster.BIN), os.path.join(directory, "flotilla"))
        as_user = ["env", "-C", directory, "-u", "FLOTILLA_INSECURE", "TZ=EST5",
                   f"PATH={directory}:{os.environ['PATH']}"]
        shell = cluster.Process("drill", directory, ["-c", script_of_page()], wrapper=as_user,
                                program="bash").launch()
        try:
            cluster.wait_until("the drill ends", lambda: not shell.running(), 120)
        finally:
            code = shell.stop(60)
            print(shell.log())
        assert code == 0, shell.tail()


if __name__ == "__main__":
    main()
