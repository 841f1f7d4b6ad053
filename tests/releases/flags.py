"""Commands and their options, as a program's help describes them."""

import concurrent.futures
import math
import re

from cluster import run

OPTION = re.compile(r"--(\[no-\])?([a-z0-9-]+)(?: ([A-Z][A-Z:,.]*))? +(.*)")
# Options whose default may differ from a release's. Every other default must stay.
FREE_DEFAULTS = re.compile(
    # They decide how fast a result comes, and not what it is.
    r".* --(batch-scheduling|tick-ms|heartbeat-ms|election-timeout-ms|workers|block-cache-bytes"
    r"|write-buffer-bytes|snapshot-bytes-per-s|compare-bytes-per-s)"
    # 3 cut a cluster with five replicas to three. A rule now takes the number in force.
    r"|admin rules set --replicas"
    # 0 lets the command choose: one range, and a limit that suits the length of the demo.
    r"|placement --initial-ranges|demo --limit")


def _parts(command, text):
    """The commands directly below `command`, in the help of a release without `help --all`."""
    if not command:
        return re.findall(r"(?m)^  ([a-z-]+)  +\S", text)
    names = re.findall(rf"(?m)^ *flotilla {command} ([a-z][a-z-]*)", text)
    return [f"{command} {name}" for name in dict.fromkeys(names)]


def _option(entry):
    negation, name, value, text = OPTION.fullmatch(entry).groups()
    facts = {"takes": "nothing" if negation or not value else "a value"}
    if bounds := re.search(r"\((\d+) to (\d+)[^(]*\)$", text):
        facts.update(least=int(bounds[1]), most=int(bounds[2]))
    if default := re.search(r"(?:\(|; )default ([^(]*)\)$", text):
        facts["default"] = default[1]
    if text.endswith("required)"):
        facts["required"] = True
    return name, facts


def _options(text):
    table = re.search(r"(?s)\nOptions:\n(.*?)\n\n", text)
    entries = re.split(r"(?m)^  (?=--)", table[1])[1:] if table else []
    return dict(_option(" ".join(entry.split())) for entry in entries)


def _help(command):
    _, out, err = run([*command.split(), "--help"])
    return out + err


def _all_commands():
    """Hidden ones too. Nothing, if the program is a release without `help --all`."""
    code, out, _ = run(["help", "--all"])
    return re.findall(r"(?m)^  flotilla (\S+(?: \S+)*?)(?:  |$)", out) if code == 0 else []


def observe():
    """{"admin status": {}, "admin status --json": {"takes": "nothing", "default": "false"}, ...}"""
    listed = _all_commands()
    found, level = {}, listed or [""]
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        while level:
            texts, level = list(zip(level, pool.map(_help, level))), []
            for command, text in texts:
                options = _options(text)
                if command and "there is no command" not in text:
                    found[command] = {}
                found.update({f"{command} --{name}": facts for name, facts in options.items()})
                if not listed and not options and command != "help":
                    level += _parts(command, text)
    return found


def _changes(key, old, new):
    if old.get("takes") != new.get("takes"):
        yield f"takes {new.get('takes')} instead of {old.get('takes')}"
    if new.get("required") and not old.get("required"):
        yield "has become required"
    if new.get("least", 0) > old.get("least", 0):
        yield f"refuses values below {new['least']}"
    if new.get("most", math.inf) < old.get("most", 2**64 - 1):
        yield f"refuses values above {new['most']}"
    if "default" in old and old["default"] != new.get("default"):
        if not FREE_DEFAULTS.fullmatch(key):
            yield f"has the default {new.get('default')} instead of {old['default']}"


def breaks(old, new):
    for key, facts in old.items():
        if key not in new:
            yield f"{key} is gone"
            continue
        for change in _changes(key, facts, new[key]):
            yield f"{key} {change}"
    for key, facts in new.items():
        if facts.get("required") and key not in old and key.partition(" --")[0] in old:
            yield f"{key} is new and required"
