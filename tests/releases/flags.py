"""Commands and their options, as a program's help describes them."""

import collections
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
    # Without an order, a watch after the version of a printed line missed changes.
    r"|watch --ordered"
    # The safeguards are always on.
    r"|placement --safeguards")
CONSENTS = re.compile(r"yes|(force|accept|allow|may|abandon|overwrite|replace|unsafe|trust).*")
# A new switch of a released command counts as a consent, unless it is listed here.
PLAIN_SWITCHES: set[str] = set()
# Consents that a release took from the environment too, where they would hold for every command.
NOW_ONLY_FLAGS = re.compile(
    rf".* --(?!replace-after)({CONSENTS.pattern})|delete-span --to-last-key|ledger import --seal"
    r"|feed drop --forget|feed run --new-sink")
# New options that must heed a shared configuration.
SHARED: set[str] = set()


def _option(entry):
    negation, name, value, text = OPTION.fullmatch(entry).groups()
    facts = {"takes": "nothing" if negation or not value else "a value"}
    if bounds := re.search(r"\((\d+) to (\d+)[^(]*\)$", text):
        facts.update(least=int(bounds[1]), most=int(bounds[2]))
    if default := re.search(r"(?:\(|; )default ([^(]*)\)$", text):
        facts["default"] = default[1]
    if text.endswith("required)"):
        facts["required"] = True
    if "only as a flag" in text:
        facts["only"] = "as a flag"
    elif text.endswith("any number of times)"):
        facts["only"] = "as a list"  # which fails on a key of its name in the file
    return name, facts


def _options(text):
    table = re.search(r"(?s)\nOptions:\n(.*?)\n\n", text)
    entries = re.split(r"(?m)^  (?=--)", table[1])[1:] if table else []
    return dict(_option(" ".join(entry.split())) for entry in entries)


def _help(command):
    _, out, err = run([*command.split(), "--help"])
    return out + err


def _all_commands():
    """Hidden ones too."""
    return re.findall(r"(?m)^  flotilla (\S+(?: \S+)*?)(?:  |$)", run(["help", "--all"])[1])


def observe():
    """{"admin status": {}, "admin status --json": {"takes": "nothing", "default": "false"}, ...}"""
    commands = _all_commands()
    found = {command: {} for command in commands}
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        for command, text in zip(commands, pool.map(_help, commands)):
            found.update({f"{command} --{name}": facts for name, facts in _options(text).items()})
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


def _owners(*builds):
    """The commands that take each name from the environment or a file."""
    owners = collections.defaultdict(set)
    for build in builds:
        for key, facts in build.items():
            command, _, name = key.partition(" --")
            if "only" not in facts:
                owners[name].add(command)
    return owners


def taken_keys(old, new):
    """The options that `old`'s commands have gained, and that must be only flags. A configuration
    of its time has its names, and may also gain those of the next release."""
    owners = _owners(old, new)
    for key, facts in new.items():
        command, _, name = key.partition(" --")
        if key in old or command not in old or facts.get("only") == "as a flag":
            continue
        is_switch = facts["takes"] == "nothing" and key not in PLAIN_SWITCHES
        if key in SHARED:
            continue
        if others := owners[name] - {command}:
            yield f"{key} must be flag_only, since `{min(others)}` has that name"
        elif "only" not in facts and (is_switch or CONSENTS.fullmatch(name)):
            yield f"{key} must be flag_only if it consents or forces, or else in PLAIN_SWITCHES"


def lost_keys(old, new):
    """The options that `old` has taken from the environment or a file, and `new` does not."""
    return [f"{key} has become flag_only" for key, facts in old.items()
            if "only" not in facts and new.get(key, {}).get("only") == "as a flag"
            and not NOW_ONLY_FLAGS.fullmatch(key)]


def standing_consents(new):
    """Those that the environment or a file can give."""
    return [f"{key} must be flag_only, since it consents" for key, facts in new.items()
            if NOW_ONLY_FLAGS.fullmatch(key) and "only" not in facts]
