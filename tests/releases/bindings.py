"""The public API of the Python, TypeScript and Go clients. A program in its language reads each.

A fact whose name ends in " needs" lists what a caller must give, and may shrink. All others stay.
"""

import json
import subprocess
import sys

import catalog

READERS = {"python": [sys.executable, "-B", catalog.HERE / "python_api.py"],
           "node": ["node", catalog.HERE / "node_api.mjs"],
           "go": [catalog.HERE.parents[1] / ".dev/go.sh", "run", catalog.HERE / "go_api.go"]}


def observe(client, directory):
    return json.loads(subprocess.check_output([*READERS[client], directory]))


def breaks(old, new):
    needs = [key for key in old if key.endswith(" needs") and key in new]
    for key in needs:
        yield from (f"{key} {name} too" for name in new[key] if name not in old[key])
    yield from catalog.differences({key: old[key] for key in old if key not in needs}, new)
