"""The client of Flotilla. `Client` blocks, and `AsyncClient` has the same calls for asyncio."""

import pkgutil

from ._blocking import Client, Lease, Lock, Scan, Transaction, Watch
from ._client import AsyncClient
from ._errors import (Compacted, Conflict, Denied, Error, HistoryBroken, HoldState, Invalid,
                      NotDone, Refused, Unavailable, Unknown)
from ._leases import AsyncLease, AsyncLock
from ._reads import AsyncScan
from ._transaction import AsyncTransaction
from ._values import Committed, Data, Event, Hold, HoldStatus, Outcome, Row, Written
from ._watch import AsyncWatch
from ._writes import (Step, add, delete, if_absent, if_equals, if_exists, if_unchanged, if_version,
                      insert, put)
# These two stay out of __all__, so that `import *` does not hide Python's own.
from ._writes import max as max, min as min  # noqa: F401

# Programs that generate their own stubs into a folder `flotilla/v1` still find them.
__path__ = pkgutil.extend_path(__path__, __name__)

__all__ = [
    "AsyncClient", "AsyncLease", "AsyncLock", "AsyncScan", "AsyncTransaction", "AsyncWatch",
    "Client", "Committed", "Compacted", "Conflict", "Data", "Denied", "Error", "Event",
    "HistoryBroken", "Hold", "HoldState", "HoldStatus", "Invalid", "Lease", "Lock", "NotDone",
    "Outcome", "Refused", "Row", "Scan", "Step", "Transaction", "Unavailable", "Unknown", "Watch",
    "Written", "add", "delete", "if_absent", "if_equals", "if_exists", "if_unchanged", "if_version",
    "insert", "put",
]
