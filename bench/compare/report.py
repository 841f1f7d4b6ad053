"""From the figures of the rounds to medians, ratios and the tables."""

from dataclasses import dataclass, replace
from statistics import median

import background
from floors import BOUNDS_HEADER, at_least, markdown_table as table, shown as number
from manual import ROUNDS_MIN
from measure import STOLEN_SHARE_MAX
from rows import PREVIOUS_ROWS, PREVIOUS_SHARE_MIN, ROWS, SLOW, TABLES
from systems import TLS_SUFFIX

SYSTEM_NAMES = {"flotilla": "Flotilla", "postgresql": "PostgreSQL", "etcd": "etcd", "baseline": "Baseline",
                "previous": "Other binary"}
UNITS = {"per_s": "/s", "p50_ms": "ms", "p99_ms": "ms", "gap_ms": "ms", "server_cpu_us": "µs",
         "leader_mib": "MiB", "ready_s": "s", "cpu_ms": "ms"}
# Beside other load a row must keep this share of its quiet ratio (where less is better: not more than its inverse).
BESIDE_SHARE_MIN = 0.5
TLS_SHARE_MIN = 0.8  # the same with TLS, of its plaintext ratio


# ---- statistics -------------------------------------------------------------------------------------


@dataclass
class Spread:
    """A figure over the rounds."""

    median: float
    low: float
    high: float
    rounds: int


def spread(values):
    """None when no round has the figure."""
    known = [value for value in values if value is not None]
    if not known:
        return None
    return Spread(median(known), min(known), max(known), len(known))


def best(values, more_is_better=True):
    """Of the known ones; None when there is none."""
    known = [value for value in values if value is not None]
    if not known:
        return None
    return max(known) if more_is_better else min(known)


def figure(one_round, system, names, what, more_is_better=True):
    """The best of a system's measurements in one round, by one figure."""
    measured = one_round.get(system, {})
    return best([measured[name].get(what) for name in names if name in measured], more_is_better)


def figures(row, rounds, system):
    """A system's figure in each round."""
    return [figure(r, system + row.disk, row.loads.get(system, ()), row.what, row.bounds.more_is_better) for r in rounds]


def ratios(row, rounds, peer=None):
    """Flotilla's figure over a peer's, within each round; by default over the row's first peer."""
    others = (figures(replace(row, what=row.over), rounds, "flotilla") if row.over
              else figures(row, rounds, peer or next(iter(row.peers))))
    both = zip(figures(row, rounds, "flotilla"), others)
    return spread([ours / theirs for ours, theirs in both if ours is not None and theirs])


def result(row, rounds, settings):
    """A row over all rounds. Its target is the floor, or else the goal."""
    ratio, target = ratios(row, rounds), row.floor or row.goal
    return {"workload": row.text.format(**settings), "unit": UNITS[row.what],
            **{system: spread(figures(row, rounds, system)) for system in SYSTEM_NAMES},
            "ratio": ratio, "target": target, "goal": row.goal, "at_least": row.bounds.more_is_better,
            "met": row.bounds.reaches(ratio.median, target) if ratio and target else None}


def missed_floors(rounds):
    return [row.name for row in ROWS.values() if (ratio := ratios(row, rounds)) and row.bounds.missed(ratio.median)]


# ---- text -------------------------------------------------------------------------------------------


def middle(values):
    return number(values and values.median)


def with_range(values):
    if values is None:
        return "–"
    if values.rounds == 1:
        return number(values.median)
    return f"{number(values.median)} ({number(values.low)} to {number(values.high)})"


def cells(row, peers, rounds, settings):
    """[(title, text)] of a row. The bounds follow the ratio that they apply to."""
    def of(system):
        return SYSTEM_NAMES[system], middle(spread(figures(row, rounds, system)))

    ratio = ratios(row, rounds)
    found = [("Workload", row.text.format(**settings)), of("flotilla"), of(peers[0]),
             ("Ratio", with_range(ratio)), *zip(BOUNDS_HEADER, row.bounds.cells(ratio and ratio.median)),
             ("Ratio beside load", middle(ratios(row, variant(rounds, background.SUFFIX))))]
    for peer in peers[1:]:
        found += [of(peer), ("Ratio", middle(ratios(row, rounds, peer)))]
    return found


def disturbances(rounds):
    """A warning, if one is due."""
    found = [f"{name} ({system}, round {index})" for index, one_round in enumerate(rounds, 1)
             for system, loads in one_round.items() for name, measured in loads.items()
             if measured.get("stolen_share", 0) > STOLEN_SHARE_MAX]
    return found and [f"The host took over {STOLEN_SHARE_MAX:.0%} of the processors during: {', '.join(found)}."]


def row_tables(rounds, settings):
    """The tables of rows.py, without the rows and columns that have no figure."""
    found = []
    for rows in TABLES.values():
        lines = [cells(row, list(rows[0].peers), rounds, settings) for row in rows
                 if spread(figures(row, rounds, "flotilla"))]
        columns = [column for column in zip(*lines) if any(text != "–" for _, text in column)]
        if columns:
            found.append(table([column[0][0] for column in columns],
                               [[text for _, text in line] for line in zip(*columns)]))
    return found and [*found, *disturbances(rounds),
                      "† The peers run with their best number of clients. "
                      "For times and sizes, a lower ratio is better."]


def is_publishable(values):
    """A run that was cut short may have too few rounds of a figure."""
    return values is not None and values.rounds >= ROUNDS_MIN


def manual_tables(rounds, settings):
    """{name: Markdown} of the tables that have every row, with medians and the first peer's ratio."""
    found = {}
    for name, rows in TABLES.items():
        if not all(is_publishable(ratios(row, rounds)) for row in rows):
            continue
        shown = [system for system in ("flotilla", *rows[0].peers)
                 if is_publishable(spread(figures(rows[0], rounds, system)))]
        lines = [[row.text.format(**settings),
                  *(middle(spread(figures(row, rounds, system))) for system in shown),
                  with_range(ratios(row, rounds))] for row in rows]
        found[name] = table(["Workload", *(SYSTEM_NAMES[system] for system in shown),
                             f"Ratio to {SYSTEM_NAMES[next(iter(rows[0].peers))]}"], lines)
    return found


# ---- against the last release -------------------------------------------------------------------------


def share_kept(row, after, before=1):
    """Of a row's speed; 1 and more is good, whatever the row counts."""
    return after / before if row.bounds.more_is_better else before / after


def against_previous(rounds):
    """[(row, its ratio to the last release, whether it has kept its speed)]"""
    found = [(row, ratios(row, rounds, "previous")) for row in PREVIOUS_ROWS]
    return [(row, ratio, not at_least(PREVIOUS_SHARE_MIN).missed(share_kept(row, ratio.median)))
            for row, ratio in found if ratio]


def fallen_behind_previous(rounds, settings):
    return [row.text.format(**settings) for row, _, kept in against_previous(rounds) if not kept]


def previous_parts(rounds, settings):
    """Nothing unless it was measured."""
    lines = [[row.text.format(**settings),
              *(middle(spread(figures(row, rounds, system))) for system in ("flotilla", "previous")),
              with_range(ratio), "kept" if kept else "**fallen**"] for row, ratio, kept in against_previous(rounds)]
    return lines and [table(["Workload", "Flotilla", SYSTEM_NAMES["previous"], "Ratio", ""], lines)]


# ---- beside other load --------------------------------------------------------------------------------


@dataclass
class Pair:
    """A row, alone and beside the load; or in plaintext and with TLS."""

    workload: str
    quiet: Spread
    beside: Spread
    share: float  # of the quiet ratio that is left; 1 and more is good, whatever the row counts
    kept: bool


def variant(rounds, suffix):
    """The figures that were made beside the load or with TLS, under the systems' own names."""
    return [{name.removesuffix(suffix): figures for name, figures in one_round.items() if name.endswith(suffix)}
            for one_round in rounds]


def pairs(rounds, settings, suffix=background.SUFFIX, share_min=BESIDE_SHARE_MIN):
    """Rows that have both ratios."""
    found = []
    for row in ROWS.values():
        peer = "etcd" if suffix == TLS_SUFFIX else None  # the only peer that is measured with TLS
        quiet, beside = ratios(row, rounds, peer), ratios(row, variant(rounds, suffix), peer)
        if not quiet or not beside:
            continue
        share = share_kept(row, beside.median, quiet.median)
        found.append(Pair(row.text.format(**settings), quiet, beside, share, not at_least(share_min).missed(share)))
    return found


def fallen_rows(rounds, settings):
    return [pair.workload for pair in pairs(rounds, settings) if not pair.kept]


def pair_table(found, *titles):
    rows = [[pair.workload, with_range(pair.quiet), with_range(pair.beside), number(pair.share),
             "kept" if pair.kept else "**fallen**"] for pair in found]
    return table(["workload", *titles, "share kept", ""], rows)


def beside_table(rounds, settings):
    return pair_table(pairs(rounds, settings), "ratio alone", "ratio beside the load")


# ---- with TLS -----------------------------------------------------------------------------------------


def tls_pairs(rounds, settings):
    return pairs(rounds, settings, TLS_SUFFIX, TLS_SHARE_MIN)


def fallen_with_tls(rounds, settings):
    """Like is compared with like: TLS beside the load with plaintext beside the load."""
    return [pair.workload + where
            for where, chosen in (("", rounds), (" (beside the load)", variant(rounds, background.SUFFIX)))
            for pair in tls_pairs(chosen, settings) if not pair.kept]


def tls_tables(rounds, settings):
    """None unless it was measured."""
    def cpu_us(system):
        return with_range(spread([figure(r, system, ["put-256"], "server_cpu_us") for r in rounds]))

    found = tls_pairs(rounds, settings)
    return found and [
        pair_table(found, "ratio in plaintext", "ratio with TLS"),
        table(["server CPU µs per put, 256 clients", "plaintext", "TLS"],
              [[system, cpu_us(system), cpu_us(system + TLS_SUFFIX)] for system in ("etcd", "flotilla")])]


def tls_parts(rounds, settings):
    """Nothing unless it was measured."""
    quiet, beside = tls_tables(rounds, settings), tls_tables(variant(rounds, background.SUFFIX), settings)
    return quiet and [
        "## With TLS",
        "Mutual TLS on every connection of both systems, in turns with the plaintext runs. A row must keep "
        f"{TLS_SHARE_MIN:g} of its plaintext ratio.",
        *quiet,
        *(beside and ["### Both beside other load", *beside]),
        "### Every load, with TLS", detail_table(variant(rounds, TLS_SUFFIX))]


# ---- the page -----------------------------------------------------------------------------------------


def measurement_names(rounds):
    """In the order in which they were first made."""
    names = {}
    for one_round in rounds:
        for system in SYSTEM_NAMES:
            names.update(dict.fromkeys(one_round.get(system, {})))
    return list(names)


COLUMNS = (("per_s", "per second"), ("p50_ms", "p50 ms"), ("p99_ms", "p99 ms"),
           ("server_cpu_us", "server CPU µs each"), ("generator_cpu_us", "client CPU µs each"),
           ("written_bytes", "bytes written each"), ("neighbour_cores", "cores of other load"))


def detail_table(rounds):
    """Medians of everything that was measured."""
    rows = []
    for name in measurement_names(rounds):
        for system in SYSTEM_NAMES:
            values = [r.get(system, {}).get(name) for r in rounds]
            values = [figures for figures in values if figures]
            if not values:
                continue
            cells = [spread([figures.get(what) for figures in values]) for what, _ in COLUMNS]
            if any(cells):
                rows.append([name, system] + [number(cell.median) if cell else "–" for cell in cells])
    return table(["workload", "system"] + [title for _, title in COLUMNS], rows)


SINGLE = (("gap_ms", "longest gap, ms"), ("ready_s", "ready again, s"), ("leader_mib", "resident, leader, MiB"),
          ("follower_mib", "resident, larger follower, MiB"), ("all_mib", "resident, all processes, MiB"),
          ("disk_mib", "on disk, all members, MiB"))


def single_table(rounds):
    """Measurements that are no load: a row for each of their figures."""
    rows = []
    for name in measurement_names(rounds):
        for what, title in SINGLE:
            both = [spread([r.get(system, {}).get(name, {}).get(what) for r in rounds])
                    for system in ("etcd", "flotilla")]
            if any(both):
                rows.append([name, title] + [with_range(values) for values in both])
    return table(["measurement", "figure", "etcd", "Flotilla"], rows)


def process_table(rounds, name):
    """Processor time per operation of each process, and its memory, in one measurement."""
    rows = []
    for system in SYSTEM_NAMES:
        found = [r.get(system, {}).get(name, {}).get("processes") for r in rounds]
        found = [processes for processes in found if processes]
        for role in found[0] if found else []:
            cpu = spread([processes[role]["cpu_s_per_1000"] for processes in found])
            memory = spread([processes[role]["resident_bytes"] for processes in found])
            rows.append([system, role, number(cpu.median) if cpu else "–",
                         number(memory.median / 2**20)])
    return table(["system", "process", "CPU s per 1000 operations", "resident MiB"], rows)


def beside_parts(rounds, settings):
    """Nothing unless it was measured."""
    if not pairs(rounds, settings):
        return []
    return ["## Beside other load",
            f"The same beside one nice-{background.NICE} compute loop per processor, for all systems, in turns with the "
            f"quiet runs. A row keeps at least {BESIDE_SHARE_MIN:g} of its quiet ratio.",
            beside_table(rounds, settings),
            "### Every load, beside it", detail_table(variant(rounds, background.SUFFIX))]


def text(rounds, machine, settings, charts=()):
    """The whole page."""
    shown = {"rounds": len(rounds), "seconds per measurement": settings["seconds"],
             "gRPC connections": settings["connections"], "Flotilla's ranges": settings["ranges"],
             "keys": settings["keys"]}
    parts = [
        "# Flotilla, PostgreSQL and etcd, side by side",
        "Written by `./dev bench compare`; do not edit. Medians over the rounds (lowest to highest), ratios made within each "
        "round; a ratio is Flotilla's figure over the peer's.",
        table(["", ""], [[key, str(value)] for key, value in {**machine, **shown}.items()]),
        "## Targets",
        *row_tables(rounds, settings),
        *previous_parts(rounds, settings),
        *[f"![{title}]({name})" for name, title in charts],
        *beside_parts(rounds, settings),
        *tls_parts(rounds, settings),
        "## Every load", detail_table(rounds),
        "## Every load, with slower syncs", detail_table(variant(rounds, SLOW)),
        "## Fail-over, restart, memory", single_table(rounds),
    ]
    if any("put-256" in r.get(system, {}) for r in rounds for system in SYSTEM_NAMES):
        parts += ["## Each process, puts of 256 clients", process_table(rounds, "put-256")]
    return "\n\n".join(parts) + "\n"


def summary(rounds, settings):
    """The last line: one row per target."""
    rows = {}
    for row in (result(row, rounds, settings) for row in ROWS.values()):
        if row["ratio"]:
            rows[row["workload"]] = {"ratio": round(row["ratio"].median, 3), "target": row["target"],
                                     "met": row["met"]}
    beside = pairs(rounds, settings)
    if beside:
        rows_beside = {pair.workload: {"ratio": round(pair.beside.median, 3), "share": round(pair.share, 3)} for pair in beside}
        rows = {name: {**row, "beside": rows_beside.get(name)} for name, row in rows.items()}
    return {"targets_met": sum(row["met"] is True for row in rows.values()),
            "targets_measured": sum(row["met"] is not None for row in rows.values()),
            "targets": sum(bool(row.floor or row.goal) for row in ROWS.values()),
            "missed_floors": missed_floors(rounds), "fallen_beside": fallen_rows(rounds, settings),
            "fallen_with_tls": fallen_with_tls(rounds, settings),
            "fallen_behind_previous": fallen_behind_previous(rounds, settings), "rows": rows}
