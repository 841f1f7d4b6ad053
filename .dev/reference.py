#!/usr/bin/python3
"""Writes flags.md, metrics.md and settings.md into a directory, from the binary in FLOTILLA_BIN.
Called by ./dev reference, and by the test that the pages in docs/reference/ are up to date."""

import collections
import http.client
import pathlib
import re
import sys
import textwrap
from collections.abc import Iterable
from typing import Any, NamedTuple

import cluster
import http_port

NOTICE = "`./dev reference` generates this page from the binary. Do not edit it by hand."
HUGE = 2**40  # an upper bound from here on says nothing, like that of a 32-bit number
PASSAGE_WORDS_MIN = 40  # a shorter passage is repeated, since a link would not pay
# A chapter lasts until the next one, in the order of `flotilla help --all`. Key: its first command.
CHAPTERS = {"dev-cluster": "Local clusters", "get": "Keys and transactions",
            "lease grant": "Leases, holds and locks", "export": "Export, import and the shell",
            "setup": "Servers", "admin status": "Administration", "new-identity": "Other tools",
            "bench put": "Benchmarks", "backup run": "Backups, standbys and feeds",
            "ledger open": "Ledgers"}
# The shared options of a family of commands: a title, a command that has them, and their names or
# the titles of earlier families. A command belongs to a family if it has all its options alike.
FAMILIES = (
    ("Security", "get", "certs-dir user password-file core-dumps insecure"),
    ("Logging", "node", "log-level log-user-keys batch-scheduling"),
    ("Client", "get", "router timeout-ms log-level Security"),
    ("Key", "get", "tuple escaped"),
    ("Data", "get", "hex json Key Client"),
    ("Retry", "put", "request-id idempotency-key result fingerprint same-steps"),
    ("Operation", "write", "put insert delete add max min"),
    ("Ledger", "ledger open", "json Client"),
    ("Transfer", "ledger transfer", "data minor-units guard hex Operation Key Ledger"),
    ("Server", "node", "http-listen audit-log audit-keys audit-file-bytes audit-files-kept "
     "tls-mode insecure-listen-anywhere connection-age-s Security Logging"),
    ("Router", "router", "placement memory user-share-percent etcd-listen etcd-http-listen "
     "etcd-short-pages etcd-max-txn-ops etcd-delete-in-portions etcd-grpc-only etcd-advertise "
     "trace-file trace-file-bytes Server"),
    ("Placement", "admin nodes", "placement json Security Logging"),
    ("Admin", "admin nodes", "timeout-ms Placement"),
    ("Range", "admin range show", "range key hex Key"),
    ("S3", "backup run", "s3-endpoint s3-region s3-credentials-file s3-ca-file insecure-endpoint"),
    ("Backup", "backup list", "from key-file S3"),
    ("Job", "backup run", "placement timeout-ms log-level Security"),
    ("Load", "bench put", "router target endpoints spread leaders etcd-remember clients "
     "connections in-flight unary duration-s warm-up-s count rate burst timeout-ms settle-s seed "
     "verify progress stages placement json Security Logging"),
    ("Key-value", "bench put", "keys value-bytes random-values distribution zipf pair-distance "
     "read-modify-write read-before-write preload-batch request-ids follower-reads stale-reads "
     "snapshot-reads Load"),
    ("Issuer", "bench hot-issuer", "amount-min amount-max idempotency-keys fingerprints journal "
     "bare wide payee ledger Load"))
# The page's introduction explains these, so a command's section leaves them out.
USUAL_EXIT_CODES = ("0 (?:done|answered|complete)", "2 usage error",
                    r"1 (?:refused|not possible \(the message says why\))",
                    "3 timed out(?: and nothing was changed)?",
                    r"4 outcome unknown \((?:the message says how to find out|run it again)\)",
                    "5 permission denied")
SERVERS = {"placement": "placement", "node": "nodes", "router": "routers"}
# A metric with one of these labels appears at its first use.
LATE_METRICS = ("flotilla_range_write_seconds", "flotilla_range_follower_append_seconds",
                "flotilla_cluster_node_up", "flotilla_cluster_node_unfit")
TOPICS = {"client": "Clients' calls", "cluster": "The whole cluster",
          "placement": "Placement", "range": "Ranges",
          "router": "Routing and transactions", "storage": "Storage", "rpc": "Network and security",
          "http": "HTTP", "": "The process"}


class Option(NamedTuple):
    name: str
    usage: str
    description: str


class Command(NamedTuple):
    path: str
    usage: str
    synopsis: str
    options: list[Option]


Families = dict[str, list[Option]]


class Metric(NamedTuple):
    name: str
    kind: str
    help: str


def escape(text: str) -> str:
    """Keeps Markdown from reading markup into the text outside of its code spans."""
    pieces = text.split("`")
    pieces[::2] = [re.sub(r"[\\<*]", r"\\\g<0>", piece) for piece in pieces[::2]]
    return "`".join(pieces)


def paragraph(text: str, bullet: str = "") -> str:
    # A lone dash or a number must not begin a line, where it would begin a list.
    text = re.sub(r" (?=(?:-|#|\d+[.)]) )", "\0", text)
    # A link stays on one line, where manual.py and links.py look for it.
    text = re.sub(r"\[[^\[\]]+\]\(#", lambda match: match[0].replace(" ", "\0"), text)
    return textwrap.fill(text, 100, initial_indent=bullet, subsequent_indent=" " * len(bullet),
                         break_long_words=False, break_on_hyphens=False).replace("\0", " ")


def table(head: tuple[str, ...], rows: Iterable[tuple[str, ...]]) -> str:
    lines = [head, ("---",) * len(head), *rows]
    return "\n".join("| " + " | ".join(cell.replace("|", "\\|") for cell in line) + " |"
                     for line in lines)


def output(*arguments: str) -> str:
    code, out, err = cluster.run(arguments)
    if code != 0:
        sys.exit(f"flotilla {' '.join(arguments)} exited with {code}: {err}")
    return str(out)


# ---- flags ----

def telling_bounds(bounds: str) -> str:
    """Leaves out the bounds that no user meets, such as those of the number's type."""
    match = re.fullmatch(r"(\d+) to (\d+)(.*)", bounds)
    if not match:
        return ""
    least, most, unit = int(match[1]), int(match[2]), match[3]
    if most < HUGE and most != 2**32 - 1:
        return bounds
    return f"at least {least}{unit}" if least else ""


def read_option(entry: str) -> Option:
    match = re.fullmatch(r"(--\[no-\](\S+)|--(\S+) \S+) (.*) \((?:([^();]*); )?"
                         r"(?:default ([^()]*)|(required|any number of times))\)", entry)
    if not match:
        sys.exit(f"cannot read this option's help: {entry}")
    usage, switch, name, text, bounds, default, remark = match.groups()
    if switch:
        usage = usage if default == "true" else f"--{switch}"
        remark = "on by default" if default == "true" else ""
    elif remark:
        remark = "required" if remark == "required" else "repeatable"
    elif default != "empty":
        remark = f"default `{default}`"
    notes = "; ".join(filter(None, (telling_bounds(bounds or ""), remark)))
    return Option(switch or name, usage, escape(text) + (f" ({notes})" if notes else ""))


def read_command(path: str) -> Command:
    text = output(*path.split(), "--help")
    if "\nOptions:\n" not in text:
        return Command(path, "", "", [])
    usage, synopsis, listing = text.split("\n\n")[:3]
    entries = [" ".join(entry.split()) for entry in re.split(r"(?m)^  (?=--)", listing)[1:]]
    options = [read_option(entry) for entry in entries
               if not entry.startswith(("--config ", "--help "))]
    usage = " ".join(usage.split()[1:]).removesuffix(" [--config FILE] [OPTIONS]")
    return Command(path, usage, " ".join(synopsis.split()), options)


def read_families(commands: list[Command]) -> Families:
    options_of = {command.path: command.options for command in commands}
    families: Families = {}
    for title, path, names in FAMILIES:
        known = {option.name: [option] for option in options_of[path]} | families
        families[title] = [option for name in names.split() for option in known[name]]
    return families


def link(text: str, heading: str) -> str:
    return f"[{text}](#{heading.lower().replace(',', '').replace(' ', '-')})"


def option_list(options: list[Option], families: Families, homes: dict[Option, str]) -> str:
    """Lists the options, except those that a family or a section in `homes` explains."""
    left, titles = list(options), []
    for title, shared in reversed(families.items()):
        if set(shared) <= set(left):
            left = [option for option in left if option not in shared]
            titles.append(link(title, f"{title} options"))
    items = [paragraph(f"`{option.usage}`: {option.description}", "- ")
             for option in left if option not in homes]
    for home in dict.fromkeys(homes[option] for option in left if option in homes):
        names = ", ".join(f"`{option.usage.split()[0]}`" for option in left
                          if homes.get(option) == home)
        items.append(paragraph(f"{names}: see {link(home.removesuffix(' options'), home)}", "- "))
    if titles:
        items.append(paragraph(f"Shared: {', '.join(titles)}", "- "))
    return "\n".join(items)


def without_usual_exit_codes(synopsis: str) -> str:
    text, _, codes = synopsis.partition(" Exit codes: ")
    special = [code for code in re.split(r", (?=\d )", codes.removesuffix("."))
               if code and not re.fullmatch("|".join(USUAL_EXIT_CODES), code)]
    return f"{text} Special exit codes: {', '.join(special)}." if special else text


def description_of(command: Command, earlier: list[Command]) -> str:
    """A long ending that an earlier command has too is replaced by a link."""
    sentences = re.split(r"(?<=\.) (?=[A-Z])", command.synopsis)
    for count in range(1, len(sentences)):
        ending = " ".join(sentences[count:])
        other = next((one for one in earlier if one.synopsis.endswith(ending)), None)
        if other and len(without_usual_exit_codes(f". {ending}").split()) >= PASSAGE_WORDS_MIN:
            return (f"{escape(' '.join(sentences[:count]))} "
                    f"In other respects it is like {link(other.path, other.path)}.")
    return escape(without_usual_exit_codes(command.synopsis))


def flags_introduction() -> list[str]:
    chapters = ", ".join(link(title, title) for title in (*CHAPTERS.values(), "Shared options"))
    texts = (
        "This page lists every command with its options. An option that several commands have "
        "alike is explained once, and the others link to it. `flotilla COMMAND --help` prints all "
        "options of one command together, and adds examples.",
        f"Contents: {chapters}.",
        "Every option can be given as a flag (`--data-dir`), an environment variable "
        "(`FLOTILLA_DATA_DIR`) or a key in the YAML file of `--config FILE` (`data-dir:`), in that "
        "order of precedence, unless it is only a flag. A switch such as `--json` is off unless "
        "its entry says otherwise, and `--no-json` turns it off.",
        "A command exits with 0 on success, 1 on a failure or refusal, and 2 on a usage error. "
        "Commands on keys and ledgers also exit with 3 if they time out and have changed nothing, "
        "4 if the outcome of a write is unknown, and 5 if permission is denied. After 4, the "
        "message says how to find out; a ledger command can simply be run again. A command's "
        "section gives only the codes that have a special meaning.")
    return ["# Commands and flags", NOTICE, *map(paragraph, texts)]


def flags_page() -> list[str]:
    paths = re.findall(r"(?m)^  flotilla (\S+(?: \S+)*?)(?:  |$)", output("help", "--all"))
    found = [command for command in map(read_command, paths) if command.options]
    commands = [one for one in found if f"{one.usage} ".startswith(f"flotilla {one.path} ")]
    families = read_families(commands)
    homes: dict[Option, str] = {}  # the heading under which each option is explained
    shared = ["## Shared options", "A command takes all options of each set that it links to."]
    for count, (title, options) in enumerate(families.items()):
        earlier = dict(list(families.items())[:count])
        shared += [f"### {title} options", option_list(options, earlier, {})]
        homes = dict.fromkeys(options, f"{title} options") | homes
    page = flags_introduction()
    for count, command in enumerate(commands):
        if command.path in CHAPTERS:
            page.append(f"## {CHAPTERS[command.path]}")
        page.append(f"### {command.path}")
        if command.usage != f"flotilla {command.path}":
            page.append(f"`{command.usage}`")
        page += [paragraph(description_of(command, commands[:count])),
                 option_list(command.options, families, homes)]
        homes = dict.fromkeys(command.options, command.path) | homes
    aliases = [(f"`flotilla {one.path}`", f"`{one.usage}`") for one in found if one not in commands]
    return [*page, *shared, "## Aliases", "These are the clients' words for three commands.",
            table(("Alias", "Command"), aliases)]


# ---- metrics ----

def scrape(process: Any) -> str:
    connection = http.client.HTTPConnection("127.0.0.1", http_port.port_of(process), 60)
    try:
        connection.request("GET", "/metrics")
        return str(connection.getresponse().read().decode())
    finally:
        connection.close()


def exported_by(process: Any) -> list[Metric]:
    text, metrics = scrape(process), []
    for name, help_text, kind in re.findall(r"(?m)^# HELP (\w+) (.*)\n# TYPE \w+ (\w+)", text):
        sample = re.search(rf"(?m)^{name}(?:_count)?{{(.*)}}", text)
        labels = "{" + ",".join(re.findall(r'(\w+)="', sample[1])) + "}" if sample else ""
        metrics.append(Metric(name + labels, kind, help_text))
    return metrics


def read_metrics(running: Any) -> dict[Metric, set[str]]:
    """Each metric, and the kinds of server that export it."""
    servers: dict[Metric, set[str]] = collections.defaultdict(set)

    def has_all() -> bool:
        cluster.run(["put", "key", "value", "--router", running.router_address])
        for process in running.processes():
            for metric in exported_by(process):
                servers[metric].add(process.arguments[0])
        return {metric.name.partition("{")[0] for metric in servers} >= set(LATE_METRICS)
    cluster.wait_until("every metric is exported", has_all, 120)
    return servers


def topic_of(metric: Metric) -> str:
    word = metric.name.split("_")[1]
    return word if word in TOPICS else ""


def metric_blocks(metrics: list[Metric], servers: dict[Metric, set[str]]) -> list[str]:
    """A table for each set of servers that export some of the metrics."""
    rows = collections.defaultdict(list)
    for metric in metrics:
        kinds = servers[metric]
        names = " and ".join(name for kind, name in SERVERS.items() if kind in kinds)
        rows["all servers" if len(kinds) == len(SERVERS) else names].append(
            (f"`{metric.name}`", metric.kind, escape(metric.help)))
    return [block for names, lines in sorted(rows.items())
            for block in (f"Exported by {names}:", table(("Name", "Kind", "Description"), lines))]


def metrics_page(running: Any) -> list[str]:
    servers = read_metrics(running)
    page = ["# Metrics", NOTICE, paragraph(
        "A server with `--http-listen` exports these metrics at `/metrics`; "
        "[monitoring](../monitoring.md) says which to watch. Only the leader of placement exports "
        "`flotilla_cluster_*`. A name is followed by its labels, if it has any. Times are in "
        "seconds, and sizes in bytes. "
        "`flotilla admin metrics` prints a server's own metrics without the prefix `flotilla_`, "
        "and with times in the unit that ends their name there (`_us`, `_ms` or `_s`).")]
    for topic, title in TOPICS.items():
        found = sorted(metric for metric in servers if topic_of(metric) == topic)
        page += [f"## {title}", *metric_blocks(found, servers)]
    return page


# ---- settings ----

def settings_page(running: Any) -> list[str]:
    rows = [(f"`{one['key']}`", re.sub(r"--\S+|^\S+$", r"`\g<0>`", one["default"]), one["allowed"],
             one["read_by"], escape(one["help"]))
            for one in running.admin("settings", "get")["settings"]]
    return ["# Settings", NOTICE, paragraph(
        "`flotilla admin settings set NAME VALUE` changes a setting for the whole cluster, and an "
        "empty value restores the default. Placement follows at once, and nodes within a "
        "heartbeat. `flotilla admin settings get` shows what is set. Where the default is a "
        "[flag](flags.md), each server follows its own, and logs a warning if the setting "
        "overrides it. Some settings need a [finalized upgrade](../upgrading.md)."),
        table(("Name", "Default", "Values", "Read by", "Description"), rows)]


def main() -> None:
    directory = pathlib.Path(sys.argv[1])
    directory.mkdir(exist_ok=True)
    with cluster.Cluster(ranges=1, secure=False, clock=cluster.COARSE_CLOCK,
                         **http_port.EVERYWHERE) as running:
        pages = {"metrics.md": metrics_page(running), "settings.md": settings_page(running)}
    for name, blocks in {"flags.md": flags_page(), **pages}.items():
        (directory / name).write_text("\n\n".join(blocks) + "\n", encoding="utf-8")


if __name__ == "__main__":
    main()
