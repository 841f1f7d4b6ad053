"""Makes the README's table from the tables that docs/performance.md has published.

It shows a fixed choice of rows, and always the one in which Flotilla does worst against another
system, so that the README cannot look better than the page."""
import dataclasses
import re
from collections.abc import Iterator

from floors import markdown_table

LINK = "docs/performance.md"
# The mark of a section, the beginning of a row's title there, and the README's title for that row.
CHOSEN = (
    ("compare headline", "The README's program", "The reservation above, on one hot key"),
    ("store", "Half reads", "Half reads, half updates (YCSB A)"),
    ("store", "Read two keys", "Transactions that read and write keys in two ranges"),
    ("store", "One long scan", "One long scan, in rows"),
)
NODES_MARK = "scale-out nodes"
NODES_ROWS = ("Transfers",)
PEERS = ("PostgreSQL", "MongoDB", "etcd")
CHOSEN_PEERS = ("PostgreSQL", "MongoDB")  # etcd shows only in the worst row
AMOUNT = re.compile(r"([\d,.]+)(/s| ms| µs)?")


@dataclasses.dataclass(frozen=True)
class Published:
    """A row of a table between marks."""

    mark: str
    anchor: str  # of the heading above it
    cells: dict[str, str]  # by the headings of their columns

    @property
    def title(self) -> str:
        return next(iter(self.cells.values())).removesuffix(" †")

    def linked(self, title: str) -> str:
        return f"[{title}]({LINK}#{self.anchor})"


@dataclasses.dataclass(frozen=True)
class Comparison:
    row: Published
    peer: str  # with its version
    speed: float  # Flotilla's, as a multiple of the peer's


def cells_of(title: str, comparisons: list[Comparison]) -> list[str]:
    """The comparisons are of one row."""
    row = comparisons[0].row
    return [row.linked(title), row.cells["Flotilla"],
            "; ".join(f"{each.peer}: {row.cells[each.peer]}" for each in comparisons),
            "; ".join(f"{float(f'{each.speed:.2g}'):g}×" for each in comparisons)]


def rows_of(page: str) -> Iterator[Published]:
    anchor, mark = "", "end"
    header: list[str] = []
    for line in page.splitlines():
        cells = [cell.strip() for cell in re.split(r"(?<!\\)\|", line)[1:-1]]
        if not line.startswith("|"):
            header = []
            if line.startswith("#"):
                anchor = re.sub(r"[^\w -]", "", line).strip().lower().replace(" ", "-")
            elif found := re.fullmatch(r"<!-- (.*) -->", line):
                mark = found[1]
        elif not header:
            header = cells
        elif mark != "end" and not line.startswith("|--"):
            yield Published(mark, anchor, dict(zip(header, cells)))


def comparisons_of(row: Published) -> Iterator[Comparison]:
    """A published ratio names its peer, unless the table has only one. It is the median of the
    rounds' ratios, and so is better than the quotient of two rounded figures."""
    ours = AMOUNT.match(row.cells.get("Flotilla", ""))
    for peer, cell in row.cells.items():
        if ours and peer.startswith(PEERS) and (theirs := AMOUNT.match(cell)):
            ratio = AMOUNT.match(row.cells.get(f"Ratio to {peer.split()[0]}",
                                               row.cells.get("Ratio", "")))
            quotient = number(ratio) if ratio else number(ours) / number(theirs)
            is_rate = ours[2] == "/s" or "per s" in row.title
            yield Comparison(row, peer, quotient if is_rate else 1 / quotient)


def number(amount: re.Match[str]) -> float:
    return float(amount[1].replace(",", ""))


def find(rows: list[Published], mark: str, beginning: str) -> Published:
    for row in rows:
        if row.mark == mark and row.title.startswith(beginning):
            return row
    raise ValueError(f"the README shows the row '{beginning}' of <!-- {mark} --> in {LINK}; "
                     "publish that table with the row")


def gain_cells(row: Published) -> list[str]:
    fewest, *_, most = (heading for heading in row.cells if re.fullmatch(r"\d+ nodes", heading))
    rate, gain = row.cells[most].removesuffix(")").split(" (")
    return [row.linked(f"{row.title} on {most}, with a small CPU quota each"), rate,
            f"{fewest}: {row.cells[fewest]}", gain]


def table(page: str) -> str:
    rows = list(rows_of(page))
    worst = min((comparison for row in rows for comparison in comparisons_of(row)),
                key=lambda comparison: comparison.speed)
    chosen = [(title, [each for each in comparisons_of(find(rows, mark, beginning))
                       if each.peer.startswith(CHOSEN_PEERS)])
              for mark, beginning, title in CHOSEN]
    return markdown_table(["Workload", "Flotilla", "Compared with", "Speed"], [
        *(cells_of(title, comparisons) for title, comparisons in chosen if comparisons != [worst]),
        cells_of(f"Our worst row. {worst.row.title}", [worst]),
        *(gain_cells(find(rows, NODES_MARK, title)) for title in NODES_ROWS)])
