"""The client of Flotilla. `Client` blocks, and `AsyncClient` has the same calls for asyncio."""

import pkgutil

from . import tuples
from ._blocking import (AccountStatement, Client, Lease, Ledger, Listing, Lock, Scan, Transaction,
                        Watch)
from ._blocking import Snapshot as Snapshot, TransferListing as TransferListing  # noqa: F401
from ._client import AsyncClient
from ._errors import (Compacted, Conflict, Damaged, Declined, Denied, Ended, Error,
                      HistoryBroken, HoldState, Invalid, Mismatch, NotDone, NotFound, Refused,
                      Standby, Unavailable, Unknown)
from ._errors import Incomplete as Incomplete, Inexact as Inexact  # noqa: F401
from ._holds import OpenHolds
from ._journals import Balance, Entry, Statement
from ._leases import AsyncLease, AsyncLock
from ._ledger import AsyncLedger
from ._ledger_choices import ALL as ALL, REST as REST, up_to as up_to  # noqa: F401
from ._ledger_choices import Chosen as Chosen, NewLegs as NewLegs  # noqa: F401
from ._ledger_enums import Cause
from ._ledger_lists import AsyncAccountStatement, AsyncListing
from ._ledger_lists import AsyncTransferListing as AsyncTransferListing  # noqa: F401
from ._ledger_values import (Account, AccountChange, AccountEntry, Balances, Legs, NewTransfer,
                             Transfer, TransferOutcome)
from ._ledger_values import LedgerTotal as LedgerTotal, TrialBalance as TrialBalance  # noqa: F401
from ._ledger_values import RecordedChange as RecordedChange  # noqa: F401
from ._questions import Estimate as Estimate  # noqa: F401
from ._reads import AsyncScan
from ._snapshot import AsyncSnapshot as AsyncSnapshot  # noqa: F401
from ._transaction import AsyncTransaction
from ._values import (Committed, Data, Event, Hold, HoldStatus, KeyOutcome, Moment, OpenHold,
                      Outcome, Row, Written)
from ._watch import AsyncWatch
from ._writes import (Step, add, confirm, delete, if_absent, if_equals, if_exists, if_unchanged,
                      if_version, insert, put, release)
from ._writes import clear as clear  # noqa: F401
# These two stay out of __all__, so that `import *` does not hide Python's own.
from ._writes import max as max, min as min  # noqa: F401

# Programs that generate their own stubs into a folder `flotilla/v1` still find them.
__path__ = pkgutil.extend_path(__path__, __name__)

# This list is closed: through `import *`, a further name could hide one of a program's own. Export
# new names as `max` and `min` are.
__all__ = [
    "Account", "AccountChange", "AccountEntry", "AccountStatement", "AsyncAccountStatement",
    "AsyncClient", "AsyncLease", "AsyncLedger", "AsyncListing", "AsyncLock", "AsyncScan",
    "AsyncTransaction", "AsyncWatch", "Balance", "Balances", "Cause", "Client", "Committed",
    "Compacted", "Conflict", "Damaged", "Data", "Declined", "Denied", "Ended", "Entry", "Error",
    "Event", "HistoryBroken", "Hold", "HoldState", "HoldStatus", "Invalid", "KeyOutcome", "Lease",
    "Ledger", "Legs", "Listing", "Lock", "Mismatch", "Moment", "NewTransfer", "NotDone", "NotFound",
    "OpenHold", "OpenHolds", "Outcome", "Refused", "Row", "Scan", "Standby", "Statement", "Step",
    "Transaction", "Transfer", "TransferOutcome", "Unavailable", "Unknown", "Watch", "Written",
    "add", "confirm", "delete", "if_absent", "if_equals", "if_exists", "if_unchanged", "if_version",
    "insert", "put", "release", "tuples",
]
