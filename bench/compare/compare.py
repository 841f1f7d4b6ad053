#!/usr/bin/python3
"""How do Flotilla, PostgreSQL and etcd compare under the same loads?

They take turns, each with three copies on this disk and fsync on. Prints tables of medians and
ratios, and writes the details to build/benchmarks/. `--rows headline` measures the table of
docs/performance.md in about eight minutes, `--rows payments` the floors of payments in about
fifteen, and --quick all tables in about ten. ./dev adds two options.
With --regressions it builds this tree and the last release as for the tests, and gives them as
--previous. --transactions runs ./dev bench transactions."""

import argparse
import contextlib
import dataclasses
import functools
import json
import os
import platform
import re
import shlex
import shutil
import subprocess
import sys
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
os.environ.setdefault("FLOTILLA_BIN", os.path.join(ROOT, "build", "production", "cmd", "flotilla"))
sys.path[:0] = [os.path.join(ROOT, "bench", "harness"), os.path.join(ROOT, "bench", "compare")]

import background  # noqa: E402
import charts  # noqa: E402
import cluster  # noqa: E402
import etcd_api  # noqa: E402
import experiment  # noqa: E402
import headline  # noqa: E402
import manual  # noqa: E402
import measure  # noqa: E402
import payment_floors  # noqa: E402
import postgresql  # noqa: E402
import report  # noqa: E402
import rows  # noqa: E402
import slow_syncs  # noqa: E402
import systems  # noqa: E402
import workloads  # noqa: E402
from experiment import say  # noqa: E402

QUICK = workloads.Settings(rounds=1, seconds=2, warm_up_s=1, keys=20_000, restart_entries=50_000,
                           memory_keys=100_000, large_keys=100_000)
HEADLINE = workloads.Settings(seconds=4, warm_up_s=1, large_keys=100_000)
SYSTEMS = (systems.Etcd, systems.Flotilla, postgresql.Postgresql, systems.Baseline,
           systems.FlotillaWithSlowSyncs, postgresql.PostgresqlWithSlowSyncs)
PUBLISHED_SECONDS_MIN = HEADLINE.seconds


def parse_arguments(words=None):
    parser = argparse.ArgumentParser(prog="./dev bench compare", description=__doc__)
    parser.add_argument("--quick", action="store_true",
                        help="one round, two seconds per measurement, and less data")
    parser.add_argument("--rounds", type=int, help="default 3")
    parser.add_argument("--seconds", type=int, help="of each measurement, after the warm-up; default 10, "
                        f"and {HEADLINE.seconds} for --rows headline and released")
    parser.add_argument("--rows", help="comma-separated tables or rows; default all but gateway, transfers and "
                        "payments. " + "; ".join(f"{name}: {', '.join(row.name for row in table)}"
                                                 for name, table in named_tables().items())
                        + f"; {payment_floors.TABLE}, which go with no others: {', '.join(payment_floors.FLOORS)}")
    parser.add_argument("--history-gb", type=float, help="of --rows payments; default 4, and 0.1 with --quick")
    parser.add_argument("--systems", help="comma-separated, of flotilla, postgresql and etcd; default all "
                        "(PostgreSQL if it is installed)")
    parser.add_argument("--previous", type=os.path.abspath, metavar="BINARY",
                        help="the flotilla of the last release, built as the measured one is; it gets the rows "
                        f"of {rows.PREVIOUS_TABLES} too, and the exit code is 1 when one has lost more than a tenth")
    parser.add_argument("--other-build", type=os.path.abspath, metavar="BINARY",
                        help="as --previous, for this version with other libraries")
    parser.add_argument("--publish", action="store_true",
                        help="write the tables that were measured whole into docs/performance.md")
    parser.add_argument("--large-keys", type=int,
                        help="of YCSB and the snapshot scan; default 1000000, and 100000 with --quick "
                        "or --rows headline")
    parser.add_argument("--workloads", help="every load of these comma-separated groups, also those that no "
                        "row needs: "
                        + ", ".join(workloads.groups(workloads.Settings())) + "; for Flotilla alone, "
                        "ranges, deep, full, values, offered; or single loads, such as put-1")
    parser.add_argument("--neighbours", action="store_true",
                        help="measure everything twice: alone, and beside one nice-15 compute loop per processor; "
                        "exit code 1 when a row falls below half of its quiet ratio")
    parser.add_argument("--tls", action="store_true",
                        help="measure Flotilla and etcd with mutual TLS too; exit code 1 when a row falls below "
                        f"{report.TLS_SHARE_MIN} of its plaintext ratio, alone or with --neighbours")
    parser.add_argument("--with", dest="others", choices=["postgresql"], action="append", default=[],
                        help="add it to --systems")
    parser.add_argument("--ranges", type=int, help="that Flotilla begins with; default 1, its own")
    parser.add_argument("--connections", type=int, help="gRPC connections that the clients share; default 3")
    parser.add_argument("--out", help="directory for tables and charts; default build/benchmarks, "
                        "with --quick build/compare/quick")
    parser.add_argument("--work", default=os.path.join(ROOT, "build", "compare"),
                        help="directory for data (removed at the end) and finished pieces; default build/compare")
    parser.add_argument("--resume", action="store_true",
                        help="keep the pieces that are finished, make the missing ones")
    parser.add_argument("--minutes", type=float, default=0,
                        help="begin no further measurement after so long; --resume makes the rest")
    parser.add_argument("--attempts", type=int, default=3,
                        help="of a measurement during which a virtual machine's host takes processors away; default 3")
    parser.add_argument("--keep-going", action="store_true", help="after a measurement that failed")
    arguments = parser.parse_args(words)
    if arguments.other_build and (arguments.previous or payment_batches(arguments)):
        parser.error("--other-build goes neither with --previous nor with the rows of payments")
    arguments.previous = arguments.previous or arguments.other_build
    check_payment_options(parser, arguments)
    if arguments.publish:
        settings = settings_of(arguments)
        if settings.seconds < PUBLISHED_SECONDS_MIN:
            parser.error(f"--publish needs rounds of at least --seconds {PUBLISHED_SECONDS_MIN}")
        manual.check_options(parser, settings.rounds)
        names = {system.name for system in chosen_systems(arguments)}
        if arguments.rows == "headline" and not names >= set(workloads.ALL):
            parser.error("--publish needs flotilla, postgresql and etcd for --rows headline")
    return arguments


def payment_batches(arguments):
    names = (arguments.rows or "").split(",")
    if payment_floors.TABLE in names and not arguments.previous:
        names.remove(payment_floors.TABLE)
        names += [name for name, floor in payment_floors.FLOORS.items()
                  if all(side.system != "previous" for side in floor.sides)]
    return payment_floors.batches_of(names)


def check_payment_options(parser, arguments):
    if not payment_batches(arguments):
        return
    if others := set(arguments.rows.split(",")) - {payment_floors.TABLE, *payment_floors.FLOORS}:
        parser.error(f"the rows of payments go with no others; leave out {', '.join(sorted(others))}")
    for name in ("publish", "resume", "minutes", "neighbours", "workloads", "ranges"):
        if getattr(arguments, name):
            parser.error(f"the rows of payments take no --{name}")
    compared = [floor.name for _, batch in payment_batches(arguments) for floor in batch
                if any(side.system == "previous" for side in floor.sides)]
    if compared and not arguments.previous:
        parser.error(f"for {', '.join(compared)}, give --previous with the flotilla of another release; "
                     "or give --regressions, which builds the last one")


def named_tables():
    return {"headline": list(rows.HEADLINE.values()), "released": rows.RELEASED, **rows.TABLES}


def settings_of(arguments):
    usual = HEADLINE if set((arguments.rows or "").split(",")) <= {"headline", "released"} else workloads.Settings()
    settings = dataclasses.replace(QUICK if arguments.quick else usual)
    for name in ("rounds", "seconds", "ranges", "connections", "large_keys"):
        if getattr(arguments, name) is not None:
            setattr(settings, name, getattr(arguments, name))
    return settings


def pick(kind, names, known):
    """Joins the lists that `known` has for comma-separated names."""
    unknown = [name for name in names.split(",") if name not in known]
    if unknown:
        sys.exit(f"compare: there is no {kind} {', '.join(unknown)}; there are: {', '.join(known)}")
    return [item for name in names.split(",") for item in known[name]]


def chosen_loads(arguments, groups):
    """{(system, load)}, by their names; that of a system ends with its disk."""
    chosen = set()
    if arguments.workloads:
        known = {load.name: [load] for group in groups for load in group.loads}
        known |= {group.name: [load for namesake in groups if namesake.name == group.name for load in namesake.loads]
                  for group in groups}
        chosen = {(system, load.name) for load in pick("workload", arguments.workloads, known)
                  for system in load.systems}
    if arguments.rows or not arguments.workloads:
        known = named_tables() | {name: [row] for name, row in rows.ROWS.items()}
        for row in pick("row", arguments.rows or rows.DEFAULT_TABLES, known):
            compared = rows.ROWS[row.name] in rows.PREVIOUS_ROWS or "previous" in row.peers
            chosen |= {(system + row.disk, name) for system, names in row.loads.items() for name in names
                       if system != "previous" or (arguments.previous and compared)}
    return chosen


def chosen_systems(arguments):
    default = "etcd,flotilla,postgresql" if postgresql.available() else "etcd,flotilla"
    names = arguments.others + pick("system", arguments.systems or default, {
        "flotilla": workloads.OWN, "postgresql": ["postgresql"], "etcd": ["etcd"]})
    kinds = [system for system in SYSTEMS + (systems.WITH_TLS if arguments.tls else ()) if system.name in names]
    return kinds + ([systems.previous(arguments.previous)] if arguments.previous else [])


# ---- pieces: what one system did in one round of one load ---------------------------------------------


class Pieces:
    """Finished pieces on disk, so that an interrupted run can go on."""

    def __init__(self, directory, settings, resume):
        self.directory = directory
        stamp = os.path.join(directory, "settings.json")
        wanted = dataclasses.asdict(settings)
        wanted.pop("rounds", None)  # more rounds may be added
        if resume and os.path.exists(stamp):
            with open(stamp, encoding="utf-8") as file:
                if json.load(file) != wanted:
                    sys.exit(f"compare: the pieces in {directory} were made with other settings; "
                             "leave --resume out to begin anew")
            return
        shutil.rmtree(directory, ignore_errors=True)
        os.makedirs(directory)
        write_json(stamp, wanted)

    def _path(self, group, number, system):
        return os.path.join(self.directory, f"{group}.{number}.{system}.json")

    def has(self, group, number, system):
        return os.path.exists(self._path(group, number, system))

    def put(self, group, number, system, figures):
        write_json(self._path(group, number, system), figures)

    def rounds(self):
        """[{system: {measurement: figures}}], whatever groups are there."""
        found = {}
        for name in sorted(os.listdir(self.directory)):
            parts = name.split(".")
            if len(parts) != 4:
                continue
            with open(os.path.join(self.directory, name), encoding="utf-8") as file:
                of_round = found.setdefault(int(parts[1]), {})
                of_round.setdefault(parts[2], {}).update(json.load(file))
        return [found[number] for number in sorted(found)]


def write_json(path, value):
    with open(path + ".new", "w", encoding="utf-8") as file:
        json.dump(value, file, indent=1, default=dataclasses.asdict)
        file.write("\n")
    os.replace(path + ".new", path)


# ---- the run ------------------------------------------------------------------------------------------


def label(system_class, beside=False):
    return (system_class.name + system_class.disk + (systems.TLS_SUFFIX if system_class.tls else "")
            + (background.SUFFIX if beside else ""))


def attempt(system, load, settings, beside):
    """The figures of a load, and what else the processors did meanwhile."""
    extra = {}
    if getattr(system, "gathers", False):
        workloads.gather_leads(system, load, settings)
        extra["leading_nodes"] = system.leading_nodes()
    with background.load(beside) as loops:
        began, stolen_s = time.monotonic(), measure.stolen_s()
        figures = load.run(system, settings) | extra
        seconds = time.monotonic() - began
        figures["neighbour_cores"] = sum(measure.account(loop.pid)["cpu_s"] for loop in loops) / seconds
    if system.disk and figures.get("p50_ms", slow_syncs.DELAY_MS) < slow_syncs.DELAY_MS:
        raise measure.Failed(f"{system.name} answered faster than a slow sync; were its syncs delayed?")
    stolen = (measure.stolen_s() - stolen_s) / seconds
    say(f"    {load.name}{' beside load' if beside else ''}: {workloads.describe(figures)}; {stolen:.0%} stolen")
    return figures | {"stolen_share": stolen}


@dataclasses.dataclass
class Run:
    """Measures group after group; within each, the systems take turns in every round."""

    settings: workloads.Settings
    pieces: Pieces
    data: str  # the directory of the clusters
    systems: list
    loads: set  # of chosen_loads
    neighbours: bool = False
    keep_going: bool = False
    attempts: int = 1
    minutes: float = 0  # after which no turn begins; 0: no limit
    failures: int = 0
    began: float = dataclasses.field(default_factory=time.monotonic)
    running: dict = dataclasses.field(default_factory=dict)  # clusters, by their classes

    def turns(self, group):
        """(round, system, [(load, beside other load)]) of what is still to be measured."""
        for number in range(1, self.settings.rounds + 1):
            for kind in self.systems:
                steps = [(load, beside) for beside in sorted({False, self.neighbours and not kind.disk})
                         for load in group.loads
                         if kind.role in load.systems and (kind.name + kind.disk, load.name) in self.loads
                         and not self.pieces.has(load.name, number, label(kind, beside))]
                if group.spoils:
                    yield from ((number, kind, [step]) for step in steps)
                elif steps:
                    yield number, kind, steps

    def group(self, group):
        """Leaves no process and no data."""
        try:
            for number, kind, steps in self.turns(group):
                if self.failures and not self.keep_going:
                    return
                if self.minutes and time.monotonic() - self.began > 60 * self.minutes:
                    say(f"time is over before {group.name}; go on with --resume")
                    return
                say(f"[{time.monotonic() - self.began:5.0f} s] {group.name}, round {number} of "
                    f"{self.settings.rounds}, {label(kind)}")
                try:
                    self._turn(group, number, kind, steps)
                except (measure.Failed, AssertionError) as error:
                    self.failures += 1
                    if kind in self.running:
                        with contextlib.closing(self.running.pop(kind)) as system:
                            say(system.tails())
                    say(f"    failed: {error}")
        finally:
            while self.running:
                self.running.popitem()[1].close()

    def _cluster(self, group, kind):
        if kind not in self.running:
            system = self.running[kind] = group.new_system(kind, os.path.join(self.data, label(kind)))
            system.start()
            if group.keys:
                workloads.preload(system, self.settings, group.keys, group.random_values)
                measure.wait_quiet(system)
        return self.running[kind]

    def _turn(self, group, number, kind, steps):
        system, warm = self._cluster(group, kind), set()
        for load, beside in steps:
            if kind is postgresql.Postgresql:
                system.share_session(beside)
            os.sync()  # or the kernel would write earlier files during the measurement
            settings = dataclasses.replace(self.settings, warm_up_s=0) if beside in warm else self.settings
            warm.add(beside)
            figures = measure.least_disturbed(functools.partial(attempt, system, load, settings, beside),
                                              1 if group.spoils else self.attempts)
            self.pieces.put(load.name, number, label(kind, beside), {load.name: figures})
        # While a secure cluster is open, the harness makes every client use its certificates.
        if group.keys and not kind.tls:
            measure.wait_quiet(system)
        else:
            self.running.pop(kind).close()


def output_of(command):
    done = subprocess.run(command, capture_output=True, text=True, check=False, cwd=ROOT)
    return done.stdout.strip() if done.returncode == 0 else ""


def libraries():
    """Versions of the libraries, and who compiled them."""
    lines = output_of([os.environ["FLOTILLA_BIN"], "version"]).splitlines()[1:]
    return dict(re.match(r"(\D+) (\d.*)", line).groups() for line in lines)


def machine():
    """What the figures were made on and with."""
    model = ""
    with open("/proc/cpuinfo", encoding="utf-8") as file:
        for line in file:
            if line.startswith("model name"):
                model = line.partition(":")[2].strip()
                break
    memory_bytes = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")
    etcd = shutil.which(systems.Etcd.program) and output_of([systems.Etcd.program, "--version"]).splitlines()
    return {
        "processor": f"{os.cpu_count()} × {model}",
        "memory": f"{memory_bytes / 2**30:.0f} GiB",
        "kernel": platform.release(),
        "etcd": etcd[0].rpartition(" ")[2] if etcd else "?",
        **({"PostgreSQL": postgresql.version()} if postgresql.available() else {}),
        "Flotilla": output_of([os.environ["FLOTILLA_BIN"], "version"]).split()[1],
        **libraries(),
        "day": time.strftime("%Y-%m-%d"),
    }


def write_results(out, pieces, settings):
    os.makedirs(out, exist_ok=True)
    rounds, about, plain = pieces.rounds(), machine(), dataclasses.asdict(settings)
    write_json(os.path.join(out, "compare.json"), {
        "machine": about, "settings": plain,
        "targets": [report.result(row, rounds, plain) for row in rows.ROWS.values()], "rounds": rounds})
    drawn = charts.draw(rounds, out)
    with open(os.path.join(out, "compare.md"), "w", encoding="utf-8") as file:
        file.write(report.text(rounds, about, plain, drawn))
    beside = [report.beside_table(rounds, plain)] if report.pairs(rounds, plain) else []
    for part in report.row_tables(rounds, plain) + report.previous_parts(rounds, plain) + beside + report.tls_parts(rounds, plain):
        print(f"{part}\n")
    fallen = report.fallen_rows(rounds, plain)
    for row in fallen:
        say(f"beside the load less than half of its quiet ratio: {row}")
    print(json.dumps({**report.summary(rounds, plain), "out": os.path.relpath(out, ROOT)}))
    return (fallen + report.fallen_with_tls(rounds, plain) + report.missed_floors(rounds)
            + report.fallen_behind_previous(rounds, plain))


def publish(pieces, settings):
    """Returns whether any table was whole."""
    command = shlex.join(["./dev", "bench", "compare", *sys.argv[1:]])
    command = re.sub(r" --publish| --(previous|other-build|work|out) \S+", "", command)
    rounds, plain = pieces.rounds(), dataclasses.asdict(settings)
    sections = report.manual_tables(rounds, plain)
    if panels := headline.panels_of(rounds):
        sections.pop("forms", None)  # the headline has its rows
        sections["headline"] = headline.section(panels, machine(), plain, manual.PAGE.parent)
    for name, text in sections.items():
        manual.publish(f"compare {name}", command, text, manual.PAGE,
                       f"Each figure is the median of {len(rounds)} rounds of {settings.seconds} seconds.")
    say(f"published: {', '.join(sections)}" if sections else
        f"nothing is published, because no table has {manual.ROUNDS_MIN} rounds of every row")
    return bool(sections)


def measure_payments(arguments, settings, data, out):
    history_gb = (0.1 if arguments.quick else 4) if arguments.history_gb is None else arguments.history_gb
    run = payment_floors.Run(settings, history_gb * 1e9, data, {"flotilla": cluster.BIN, "previous": arguments.previous},
                             postgresql.Postgresql in chosen_systems(arguments), arguments.attempts)
    os.makedirs(out, exist_ok=True)
    try:
        return run.report(payment_batches(arguments), os.path.join(out, "payments.json"))
    finally:
        shutil.rmtree(data, ignore_errors=True)


def main():
    arguments = parse_arguments()
    settings = settings_of(arguments)
    groups = [*workloads.groups(settings).values(),
              *etcd_api.groups(settings), *workloads.scale_groups(settings)]
    chosen = None if payment_batches(arguments) else (chosen_systems(arguments), chosen_loads(arguments, groups))
    cluster.need_binary()
    out = arguments.out or (os.path.join(arguments.work, "quick") if arguments.quick
                            else os.path.join(ROOT, "build", "benchmarks"))
    data = os.path.join(os.path.abspath(arguments.work), f"data-{os.getpid()}")
    os.makedirs(data, exist_ok=True)
    if not systems.on_disk(data):
        sys.exit(f"compare: {data} lies in memory, where fsync costs nothing; give --work on a disk")
    if not chosen:
        return measure_payments(arguments, settings, data, out)
    kind = "quick-pieces" if arguments.quick else "pieces"
    pieces = Pieces(os.path.join(arguments.work, kind), settings, arguments.resume)
    run = Run(settings, pieces, data, *chosen, arguments.neighbours, arguments.keep_going, arguments.attempts,
              arguments.minutes)
    try:
        for group in groups:
            run.group(group)
    except KeyboardInterrupt:
        say("interrupted; what is finished is kept: go on with --resume")
        return 130
    finally:
        shutil.rmtree(data, ignore_errors=True)
    if arguments.workloads:
        print(f"{report.detail_table(pieces.rounds())}\n")
    fallen = write_results(os.path.abspath(out), pieces, settings)
    if arguments.publish and not run.failures and not publish(pieces, settings):
        return 1
    return 1 if run.failures or fallen else 0


if __name__ == "__main__":
    experiment.run(main)
