"""The result of an experiment: a table of measurements against their targets, then JSON."""
import dataclasses
import json
from collections.abc import Iterable


@dataclasses.dataclass
class Row:
    name: str  # in the JSON
    what: str
    measured: str
    figures: dict[str, float]  # empty: it could not be measured here
    target: str = ""
    met: bool | None = None  # None: the row only informs, or was skipped

    def verdict(self) -> str:
        if not self.figures:
            return "SKIPPED"
        return {True: "met", False: "MISSED", None: ""}[self.met]


def report(rows: Iterable[Row]) -> bool:
    """Prints each row as it comes. Returns whether all targets were met."""
    print("| | measured | target | |\n|---|---|---|---|", flush=True)
    done = []
    for row in rows:
        print(f"| {row.what} | {row.measured} | {row.target} | {row.verdict()} |", flush=True)
        done.append(row)
    met = all(row.met is not False for row in done)
    figures = {row.name: {name: round(value, 3) for name, value in row.figures.items()}
               for row in done if row.figures}
    skipped = [row.name for row in done if not row.figures]
    print(json.dumps({**figures, "skipped": skipped, "met": met}))
    return met
