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
    # 3 cut a cluster with five replicas to three. A rule now takes the number in force.
    r"|admin rules set --replicas"
    # 0 lets the command choose: one range, and a limit that suits the length of the demo.
    r"|placement --initial-ranges|demo --limit"
    # Without an order, a watch after the version of a printed line missed changes.
    r"|watch --ordered"
    # The safeguards are always on.
    r"|placement --safeguards")
# From this release on, no new option may take over a key of shared configuration.
FIRST_WITH_SHARED_KEYS = "301efeee"
CONSENTS = re.compile(r"yes|(force|accept|allow|may|abandon|overwrite|replace|unsafe|trust).*")
# A new switch of a released command counts as a consent, unless it is listed here.
PLAIN_SWITCHES = re.compile(
    # They say how a file is to be read, or what is printed.
    r"ledger import --(fee-included|full-numbers|keep-lines|negate|negate-balances|refund-rows)"
    r"|ledger entries --with-transfers"
    # They choose a mode, and lift no protection.
    r"|ledger post --keep-open|standby promote --drill|placement --(bootstrap|safeguards)")
# Consents that a release took from the environment too, where they would hold for every command.
NOW_ONLY_FLAGS = re.compile(
    rf".* --(?!replace-after)({CONSENTS.pattern})|delete-span --to-last-key|ledger import --seal"
    r"|feed drop --forget|feed run --new-sink")
# New options that must heed a shared configuration.
SHARED = re.compile(
    # Without the cluster, a backup that lacks its newest files would pass for intact.
    r"backup verify --(placement|certs-dir|core-dumps|insecure|log-level|password-file|timeout-ms"
    r"|user)"
    # Without the key, the archive would be plaintext.
    r"|ledger archive --key-file")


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


def _owners(*builds):
    """The commands that take each name from the environment or a file."""
    owners = collections.defaultdict(set)
    for build in builds:
        for key, facts in build.items():
            command, _, name = key.partition(" --")
            if "only" not in facts:
                owners[name].add(command)
    return owners


def taken_keys(old, new, is_last):
    """The options that `old`'s commands have gained, and that must be only flags. A configuration
    of its time has its names. One for the last release may also gain those of the next."""
    owners = _owners(old, new) if is_last else _owners(old)
    for key, facts in new.items():
        command, _, name = key.partition(" --")
        if key in old or command not in old or facts.get("only") == "as a flag":
            continue
        is_switch = facts["takes"] == "nothing" and not PLAIN_SWITCHES.fullmatch(key)
        if SHARED.fullmatch(key):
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
