"""Judges the figures of all benchmarks against their floors and goals, and prints them."""
import dataclasses
import json
import pathlib
import statistics
from collections.abc import Iterable, Mapping, Sequence


@dataclasses.dataclass(frozen=True)
class Bounds:
    """A missed floor fails the run, and a missed goal does not. A figure may have neither."""

    floor: float | None = None
    goal: float | None = None
    more_is_better: bool = False

    def reaches(self, value: float, bound: float) -> bool:
        return value >= bound if self.more_is_better else value <= bound

    def missed(self, value: float | None) -> bool:
        return value is not None and self.floor is not None and not self.reaches(value, self.floor)

    def verdict(self, value: float | None) -> str:
        if value is None:
            return "–" if self.floor is None else "not measured"
        if self.missed(value):
            return "**floor missed**"
        if self.goal is not None and self.reaches(value, self.goal):
            return "goal met"
        if self.floor is not None:
            return "floor met"
        return "–" if self.goal is None else "goal missed"

    def cells(self, value: float | None) -> list[str]:
        """Of a table, under the titles BOUNDS_HEADER."""
        sign = "≥" if self.more_is_better else "≤"
        return [*("–" if bound is None else f"{sign} {bound:,.10g}"
                  for bound in (self.floor, self.goal)), self.verdict(value)]


BOUNDS_HEADER = ("Floor", "Goal", "Verdict")
Rounds = dict[str, list[float]]  # what each side has measured, round by round


def at_least(floor: float, goal: float | None = None) -> Bounds:
    return Bounds(floor, goal, more_is_better=True)


def at_most(floor: float, goal: float | None = None) -> Bounds:
    return Bounds(floor, goal, more_is_better=False)


@dataclasses.dataclass
class Figure:
    name: str  # in the JSON
    what: str
    value: float | None  # None: this machine cannot measure it, which is no failure
    bounds: Bounds = Bounds()
    remark: str = ""  # follows the value in the table
    details: dict[str, float] = dataclasses.field(default_factory=dict)  # the JSON's, if given

    def cells(self) -> list[str]:
        measured = shown(self.value) + (f" ({self.remark})" if self.remark else "")
        return [self.what, measured, *self.bounds.cells(self.value)]


@dataclasses.dataclass
class Findings:
    """Of a group of measurements."""

    figures: list[Figure]
    details: str = ""  # Markdown


def shown(value: float | None) -> str:
    """Three digits that matter, with thousands set apart."""
    if value is None:
        return "–"
    return f"{value:,.0f}" if value >= 100 else f"{value:.1f}" if value >= 10 else f"{value:.2f}"


def ratio(name: str, what: str, ours: Sequence[float], theirs: Sequence[float], bounds: Bounds,
          unit: str) -> Figure:
    """The median of the rounds' ratios."""
    value = statistics.median(one / other for one, other in zip(ours, theirs))
    return Figure(name, what, value, bounds,
                  f"{shown(statistics.median(ours))} against "
                  f"{shown(statistics.median(theirs))}{unit}")


def markdown_row(cells: Sequence[str]) -> str:
    return "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |"


def markdown_table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """The first column is set to the left, the others to the right."""
    rule = "|---|" + "---:|" * (len(header) - 1)
    return "\n".join([markdown_row(header), rule, *map(markdown_row, rows)])


def results_table(figures: Iterable[Figure]) -> str:
    """For the manual, which leaves out the bounds."""
    return markdown_table(["Figure", "Measured"], (figure.cells()[:2] for figure in figures))


def missed(figures: Iterable[Figure]) -> list[str]:
    return [figure.name for figure in figures if figure.bounds.missed(figure.value)]


def report(figures: Iterable[Figure], unmeasured: Sequence[str] = (),
           fields: Mapping[str, object] | None = None, json_path: str | None = None) -> int:
    """Prints each figure as it comes, then one line of JSON, which also has `fields`. Returns the
    exit code: 2 if a group is `unmeasured` because it failed, and else 1 if a floor is missed."""
    print(markdown_table(["Figure", "Measured", *BOUNDS_HEADER], []), flush=True)
    done, values = [], dict[str, object]()
    for figure in figures:
        print(markdown_row(figure.cells()), flush=True)
        done.append(figure)
        if figure.value is not None:
            rounded = round(figure.value, 3)
            details = {name: round(value, 3) for name, value in figure.details.items()}
            values[figure.name] = details or rounded
    code = 2 if unmeasured else 1 if missed(done) else 0
    line = json.dumps({**values, **(fields or {}), "missed": missed(done), "unmeasured": unmeasured,
                       "skipped": [figure.name for figure in done if figure.value is None],
                       "met": code == 0})
    print(line)
    if json_path:
        pathlib.Path(json_path).write_text(line + "\n")
    return code
