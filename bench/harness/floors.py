"""Figures against their floors and goals."""
import dataclasses
import json
from collections.abc import Iterable, Sequence


@dataclasses.dataclass(frozen=True)
class Figure:
    name: str  # in the JSON
    what: str
    value: float
    floor: float
    goal: float  # lies on the better side of the floor

    def reaches(self, bound: float) -> bool:
        return self.value >= bound if self.goal > self.floor else self.value <= bound

    def verdict(self) -> str:
        if not self.reaches(self.floor):
            return "**floor missed**"
        return "goal met" if self.reaches(self.goal) else "floor met"


@dataclasses.dataclass
class Findings:
    """Of a group of measurements."""

    figures: list[Figure]
    details: str = ""  # Markdown


def markdown_table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """The first column is set to the left, the others to the right."""
    lines = [f"| {' | '.join(cells)} |" for cells in (header, *rows)]
    lines.insert(1, "|---|" + "---:|" * (len(header) - 1))
    return "\n".join(lines)


def shown(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.1f}" if value >= 10 else f"{value:.2f}"


def floors_table(figures: Iterable[Figure]) -> str:
    def cells(figure: Figure) -> list[str]:
        sign = "≥" if figure.goal > figure.floor else "≤"
        return [figure.what, shown(figure.value), f"{sign} {figure.floor:g}",
                f"{sign} {figure.goal:g}", figure.verdict()]
    return markdown_table(["Figure", "Measured", "Floor", "Goal", "Verdict"], map(cells, figures))


def missed(figures: Iterable[Figure]) -> list[str]:
    return [figure.name for figure in figures if not figure.reaches(figure.floor)]


def json_line(figures: Sequence[Figure], unmeasured: Sequence[str]) -> str:
    values = {figure.name: round(figure.value, 3) for figure in figures}
    return json.dumps({**values, "missed": missed(figures), "unmeasured": unmeasured,
                       "met": not missed(figures) and not unmeasured})
