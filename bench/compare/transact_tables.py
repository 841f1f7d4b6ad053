"""The tables and loads that transact_stores.py gives to each store."""
import dataclasses

RANGES = 6  # of each table
PATIENCE_S = 300  # with a load or a command, beyond its own time


@dataclasses.dataclass(frozen=True)
class Table:
    name: str
    rows: int  # or shops
    value_bytes: int = 0  # 0: it has shops
    versions: int = 1  # of each row, once it is filled
    has_small_cache: bool = False
    is_bulk: bool = False  # only the work "import" fills it, and "delete" or "clear" empties it
    # MongoDB stores its rows in the order of their keys. That speeds up gets, scans and deletions,
    # but a read of several keys then scans all between them, and shuffled rows take longer to load.
    is_clustered: bool = False

    def of_round(self, number: int) -> "Table":
        """Bulk work gets a new table in each round, so that it meets no deleted rows."""
        return dataclasses.replace(self, name=f"{self.name}{number}") if self.is_bulk else self

    def cuts(self) -> list[str]:
        return [f"{self.name}/{self.rows * number // RANGES:08}" for number in range(RANGES)]


@dataclasses.dataclass(frozen=True)
class Load:
    table: Table
    work: str  # of clients/transact/, or "import", "delete" or "clear"
    callers: int
    in_python: bool = False
    warm_up_s: float = 0
    seconds: float = 0
