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
ROWS_SAVED_MIN = 14  # by a set of shared options; a smaller one stays with its commands
SERVERS = ("placement", "node", "router")
# A metric with one of these labels appears at its first use.
LATE_METRICS = ("flotilla_range_write_seconds", "flotilla_range_follower_append_seconds",
                "flotilla_cluster_node_up", "flotilla_cluster_node_unfit")
TOPICS = {"client": "Clients' calls", "cluster": "The whole cluster",
          "placement": "Placement", "range": "Ranges",
          "router": "Routing and transactions", "storage": "Storage", "rpc": "Network and security",
          "http": "HTTP", "": "The process"}


class Option(NamedTuple):
    usage: str
    default: str
    description: str


class Command(NamedTuple):
    path: str
    usage: str
    synopsis: str
    options: list[Option]


class Metric(NamedTuple):
    name: str
    kind: str
    unit: str
    help: str


def escape(text: str) -> str:
    """Keeps Markdown from reading markup into the text outside of its code spans."""
    pieces = text.split("`")
    pieces[::2] = [re.sub(r"[\\<*]", r"\\\g<0>", piece) for piece in pieces[::2]]
    return "`".join(pieces)


def paragraph(text: str) -> str:
    # A lone dash or a number must not begin a line, where it would begin a list.
    text = re.sub(r" (?=(?:-|#|\d+[.)]) )", "\0", text)
    return textwrap.fill(text, 100, break_long_words=False,
                         break_on_hyphens=False).replace("\0", " ")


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

def read_option(entry: str) -> Option:
    match = re.fullmatch(r"(--\[no-\]\S+|--\S+ \S+) (.*) \((?:([^();]*); )?"
                         r"(?:default ([^()]*)|(required|any number of times))\)", entry)
    if not match:
        sys.exit(f"cannot read this option's help: {entry}")
    usage, text, bounds, default, remark = match.groups()
    default = remark or ("" if default == "empty" else f"`{default}`")
    return Option(f"`{usage}`", default, escape(f"{text} ({bounds})" if bounds else text))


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


def shared_sets(commands: list[Command]) -> list[list[Option]]:
    """The options that many commands have alike, in sets that always occur together."""
    users = collections.defaultdict(list)
    for command in commands:
        for option in command.options:
            users[option].append(command.path)
    sets = collections.defaultdict(list)
    for option, paths in users.items():
        sets[tuple(paths)].append(option)
    return [options for paths, options in sets.items()
            if len(paths) > 2 and len(options) * (len(paths) - 1) >= ROWS_SAVED_MIN]


def option_table(options: list[Option]) -> str:
    return table(("Option", "Default", "Description"), options)


def command_section(command: Command, sets: list[list[Option]]) -> list[str]:
    section = [f"### {command.path}", f"`{command.usage} [OPTIONS]`",
               paragraph(escape(command.synopsis))]
    own = [option for option in command.options if not any(option in one for one in sets)]
    if own:
        section.append(option_table(own))
    links = [f"[`{option.usage.strip('`').split()[0].replace('[no-]', '')}`"
             f"{f' and {len(more)} more' if more else ''}](#set-{number})"
             for number, (option, *more) in enumerate(sets, 1) if option in command.options]
    if links:
        section.append(paragraph(f"Shared options: {', '.join(links)}."))
    return section


def flags_page() -> list[str]:
    paths = re.findall(r"(?m)^  flotilla (\S+(?: \S+)*?)(?:  |$)", output("help", "--all"))
    found = [command for command in map(read_command, paths) if command.options]
    commands = [one for one in found if f"{one.usage} ".startswith(f"flotilla {one.path} ")]
    sets = shared_sets(commands)
    page = ["# Commands and flags", NOTICE, paragraph(
        "Every option can be given as a flag (`--data-dir`), an environment variable "
        "(`FLOTILLA_DATA_DIR`) or a key in the YAML file of `--config FILE` (`data-dir:`), in that "
        "order of precedence, unless it is only a flag. "
        "`flotilla COMMAND --help` adds examples."), "## Commands"]
    for command in commands:
        page += command_section(command, sets)
    page += ["## Shared options", "Each command above links to the sets that it takes."]
    for number, options in enumerate(sets, 1):
        page += [f"### Set {number}", option_table(options)]
    aliases = [(f"`flotilla {one.path}`", f"`{one.usage}`") for one in found if one not in commands]
    return [*page, "## Aliases", "These names work too, but help does not list them.",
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
    """The HTTP port has all metrics; only `admin metrics` tells the units of counts."""
    own = output("admin", "metrics", "--address", f"127.0.0.1:{process.port}")
    units = dict(re.findall(r"(?m)^# HELP (\w+) .*\((.*)\)$", own))
    text, metrics = scrape(process), []
    for name, help_text, kind in re.findall(r"(?m)^# HELP (\w+) (.*)\n# TYPE \w+ (\w+)", text):
        suffix = re.search(r"_(seconds|bytes)(_total)?$", name)
        unit = suffix[1] if suffix else units.get(name.removeprefix("flotilla_"), "")
        sample = re.search(rf"(?m)^{name}(?:_count)?{{(.*)}}", text)
        labels = "{" + ",".join(re.findall(r'(\w+)="', sample[1])) + "}" if sample else ""
        metrics.append(Metric(name + labels, kind, unit, help_text))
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


def metrics_page(running: Any) -> list[str]:
    servers = read_metrics(running)
    page = ["# Metrics", NOTICE, paragraph(
        "A server with `--http-listen` exports these metrics at `/metrics`; "
        "[monitoring](../monitoring.md) says which to watch. Only the leader of placement exports "
        "`flotilla_cluster_*`. A name is followed by its labels, if it has any. "
        "`flotilla admin metrics` prints a server's own metrics without the prefix `flotilla_`, "
        "and with times in the unit that ends their name there (`_us`, `_ms` or `_s`).")]
    for topic, title in TOPICS.items():
        rows = [(f"`{metric.name}`", metric.kind, metric.unit,
                 "all" if len(kinds) == len(SERVERS) else ", ".join(sorted(kinds)),
                 escape(metric.help))
                for metric, kinds in sorted(servers.items()) if topic_of(metric) == topic]
        page += [f"## {title}", table(("Name", "Kind", "Unit", "Servers", "Description"), rows)]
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
