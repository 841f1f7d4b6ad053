#!/usr/bin/python3
"""Any bytes as a ca.crl, and as the DER of a list in it, for the Python and the Node client.

A parser may only fail with the error that it declares. If both accept a list, they find the same
serial numbers. An input is kept if it takes a new path through Python's parser. The arguments are
libFuzzer's: folders of inputs, of which the first gets the new ones, and its options -runs, -seed,
-max_total_time and -artifact_prefix. Other options are ignored."""

import base64
import hashlib
import itertools
import json
import pathlib
import random
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "clients/python"))
from flotilla import _revocations  # noqa: E402

INPUT_BYTES_MAX = 4096
CONSTRUCTED = 0x20
TAGS = b"\x02\x06\x0c\x14\x17\x1c\x1e\x30\x31\xa0"
# For each line with a text, it prints the serial numbers in hexadecimal, or null.
NODE = """
const { parseLists } = require(process.argv[1]);
require("readline").createInterface({ input: process.stdin }).on("line", (line) => {
  let serials = null;
  try {
    serials = [...parseLists(JSON.parse(line))].map((id) => id.split("]").at(-1));
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
  }
  console.log(JSON.stringify(serials));
});"""


def by_python(text, steps):
    """Adds each step from a line to the next, of those that the parser takes."""
    def trace(frame, event, _):
        nonlocal last
        if frame.f_code.co_filename != _revocations.__file__:
            return None
        steps.add((last, frame.f_lineno, event))
        last = frame.f_lineno
        return trace

    last = 0
    sys.settrace(trace)
    try:
        return {serial for _, serial in _revocations.parse_lists(text)}
    except ValueError:
        return None
    finally:
        sys.settrace(None)


def by_node(node, text):
    print(json.dumps(text.decode("latin-1")), file=node.stdin, flush=True)
    answer = node.stdout.readline()
    assert answer, "Node's parser has thrown another error"
    if (serials := json.loads(answer)) is None:
        return None
    return {int.from_bytes(bytes.fromhex(serial), signed=True) for serial in serials}


def check(node, data, steps):
    """The two read damaged base64 differently, so only DER is compared."""
    by_python(data, steps)
    by_node(node, data)
    text = b"-----BEGIN X509 CRL-----\n%s-----END X509 CRL-----\n" % base64.encodebytes(data)
    found = by_python(text, steps), by_node(node, text)
    assert None in found or found[0] == found[1], f"Python and Node find {found}"


def splice(draw, data):
    at, source = draw.randint(0, len(data)), draw.randint(0, len(data))
    new = draw.choice([draw.randbytes(draw.randrange(3)), data[source:source + draw.randrange(64)]])
    return data[:at] + new + data[at + draw.choice([0, 1, 2, len(new), len(data)]):]


def mutate(draw, data):
    """Mostly changes one element and mends the lengths around it, or few inputs would get far."""
    try:
        elements = _revocations.elements_of(data)
    except ValueError:
        elements = []
    if not elements or draw.random() < 0.05:
        return splice(draw, data)
    at = draw.randrange(len(elements))
    tag, contents = elements[at]
    if tag & CONSTRUCTED and draw.random() < 0.85:
        elements[at] = tag, mutate(draw, contents)
    else:
        elements[at:at + 1] = draw.choice([
            [], [elements[at], draw.choice(elements)], [(draw.choice(TAGS), contents)],
            [(tag, splice(draw, contents))]])
    return b"".join(bytes([tag, len(each)] if len(each) < 0x80 else
                          [tag, 0x82, *len(each).to_bytes(2)]) + each for tag, each in elements)


def save(prefix, data):
    pathlib.Path(prefix + hashlib.sha1(data).hexdigest()).write_bytes(data)


def fuzz(node, folders, options):
    """Returns the number of inputs."""
    corpus = [path.read_bytes() for folder in folders for path in sorted(folder.iterdir())]
    draw, steps, given = random.Random(options.get("-seed")), set(), len(corpus)
    deadline = time.monotonic() + float(options.get("-max_total_time", "inf"))
    for run in itertools.count():
        if run >= given and (run >= float(options.get("-runs", "inf"))
                             or time.monotonic() > deadline):
            return run
        data, known = corpus[run] if run < given else draw.choice(corpus), len(steps)
        for _ in range(0 if run < given else draw.randint(1, 3)):
            data = mutate(draw, data)[:INPUT_BYTES_MAX]
        try:
            check(node, data, steps)
        except Exception:
            save(options.get("-artifact_prefix", "") + "crash-", data)
            raise
        if len(steps) > known and run >= given:
            corpus.append(data)
            save(f"{folders[0]}/", data)
            print(f"#{run} cov: {len(steps)}", flush=True)


def main(arguments):
    options = dict(each.split("=", 1) for each in arguments if each.startswith("-"))
    folders = [pathlib.Path(each) for each in arguments if not each.startswith("-")]
    with subprocess.Popen(["node", "-e", NODE, ROOT / "clients/node/dist/revocations.js"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as node:
        print("stat::number_of_executed_units:", fuzz(node, folders, options))


if __name__ == "__main__":
    main(sys.argv[1:])
