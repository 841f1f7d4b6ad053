"""The rows of `./dev bench store`, and their floors. transact_rows.py measures them."""
import transact_rows
from floors import at_least
from transact_rows import CALLERS, Row
from transact_tables import Load, Table

# Each kind of write has its own table, so that no row's figure depends on the rows before it.
READ, UPDATED = (Table(name, 48_000, 1000, is_clustered=True) for name in ("reads", "updates"))
BATCHED = Table("batches", 48_000, 1000)
AGED = Table("aged", 48_000, 1000, versions=5, has_small_cache=True)
BULK = Table("bulk", 240_000, 100, is_bulk=True)
DELETED, CLEARED = (Table(name, 240_000, 100, is_bulk=True, is_clustered=True)
                    for name in ("deleted", "cleared"))

ROWS = {row.name: row for row in (
    Row("ycsb-a", "Half reads, half updates (YCSB A)", Load(UPDATED, "ycsb-a", CALLERS)),
    Row("ycsb-b", "95% reads, 5% updates (YCSB B)", Load(UPDATED, "ycsb-b", CALLERS)),
    Row("ycsb-c", "Only reads (YCSB C)", Load(READ, "ycsb-c", CALLERS), at_least(2, 3)),
    Row("get", "The same from one caller", Load(READ, "ycsb-c", 1), at_least(0.5, 1)),
    Row("ycsb-d", "95% reads of recent rows, 5% inserts (YCSB D)", Load(READ, "ycsb-d", CALLERS)),
    Row("ycsb-e", "95% scans of up to 100 rows by `GetSpan`, 5% inserts (YCSB E)",
        Load(READ, "ycsb-e", CALLERS), at_least(1.8, 3)),
    Row("ycsb-e-aged", "The same with five versions and a small cache",
        Load(AGED, "ycsb-e-even", CALLERS), at_least(0.55, 2)),
    transact_rows.ROWS["ycsb-f"],
    Row("scan", "One long scan, in rows", Load(READ, "scan", 1), at_least(1.3, 2)),
    Row("gets", "Batches of 100 gets, in rows", Load(BATCHED, "gets", 4), at_least(1.2, 2)),
    Row("import", "Loading shuffled rows: `import` against `COPY`", Load(BULK, "import", 1),
        at_least(0.9, 2)),
    Row("delete", "Deleting and counting a span: `delete-span` against `DELETE`",
        Load(DELETED, "delete", 1), at_least(1.5, 2)),
    Row("clear", "Clearing a span: `clear` against `DELETE`", Load(CLEARED, "clear", 1),
        at_least(10, 100)))}
# The rows of the published table.
ALL = {**ROWS, **transact_rows.ROWS}
