from flotilla.v1 import kv_pb2 as _kv_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

ACCOUNT_STATE_CLOSED: AccountState
ACCOUNT_STATE_FROZEN: AccountState
ACCOUNT_STATE_IMPORTING: AccountState
ACCOUNT_STATE_OPEN: AccountState
ACCOUNT_STATE_UNSPECIFIED: AccountState
DESCRIPTOR: _descriptor.FileDescriptor
LEDGER_RESULT_DAMAGED: LedgerResult
LEDGER_RESULT_DECLINED: LedgerResult
LEDGER_RESULT_DENIED: LedgerResult
LEDGER_RESULT_DONE: LedgerResult
LEDGER_RESULT_INVALID: LedgerResult
LEDGER_RESULT_MISMATCH: LedgerResult
LEDGER_RESULT_NOT_FOUND: LedgerResult
LEDGER_RESULT_UNKNOWN: LedgerResult
LEDGER_RESULT_UNSPECIFIED: LedgerResult
LEG_CHOICE_ALL: LegChoice
LEG_CHOICE_FIXED: LegChoice
LEG_CHOICE_REST: LegChoice
LEG_CHOICE_UP_TO: LegChoice
TRANSFER_KIND_EXPIRY: TransferKind
TRANSFER_KIND_OPENING: TransferKind
TRANSFER_KIND_PENDING: TransferKind
TRANSFER_KIND_POSTING: TransferKind
TRANSFER_KIND_REVERSAL: TransferKind
TRANSFER_KIND_TRANSFER: TransferKind
TRANSFER_KIND_VOID: TransferKind
TRANSFER_STATE_DECLINED: TransferState
TRANSFER_STATE_EXPIRED: TransferState
TRANSFER_STATE_PENDING: TransferState
TRANSFER_STATE_POSTED: TransferState
TRANSFER_STATE_UNSPECIFIED: TransferState
TRANSFER_STATE_VOIDED: TransferState

class Account(_message.Message):
    __slots__ = ["balances", "ceiling", "currency", "data", "decimals", "floor", "id", "state"]
    BALANCES_FIELD_NUMBER: _ClassVar[int]
    CEILING_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    DECIMALS_FIELD_NUMBER: _ClassVar[int]
    FLOOR_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    balances: Balances
    ceiling: str
    currency: str
    data: bytes
    decimals: int
    floor: str
    id: str
    state: AccountState
    def __init__(self, id: _Optional[str] = ..., currency: _Optional[str] = ..., decimals: _Optional[int] = ..., state: _Optional[_Union[AccountState, str]] = ..., floor: _Optional[str] = ..., ceiling: _Optional[str] = ..., data: _Optional[bytes] = ..., balances: _Optional[_Union[Balances, _Mapping]] = ...) -> None: ...

class AccountEntry(_message.Message):
    __slots__ = ["amount", "available", "held", "held_amount", "imported", "kind", "posted", "record", "transfer", "version"]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    AVAILABLE_FIELD_NUMBER: _ClassVar[int]
    HELD_AMOUNT_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    IMPORTED_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    POSTED_FIELD_NUMBER: _ClassVar[int]
    RECORD_FIELD_NUMBER: _ClassVar[int]
    TRANSFER_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    amount: str
    available: str
    held: str
    held_amount: str
    imported: bool
    kind: TransferKind
    posted: str
    record: TransferRecord
    transfer: str
    version: int
    def __init__(self, version: _Optional[int] = ..., transfer: _Optional[str] = ..., kind: _Optional[_Union[TransferKind, str]] = ..., amount: _Optional[str] = ..., held_amount: _Optional[str] = ..., posted: _Optional[str] = ..., held: _Optional[str] = ..., available: _Optional[str] = ..., imported: bool = ..., record: _Optional[_Union[TransferRecord, _Mapping]] = ...) -> None: ...

class AccountResponse(_message.Message):
    __slots__ = ["account", "decline", "replayed", "result", "text"]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    DECLINE_FIELD_NUMBER: _ClassVar[int]
    REPLAYED_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    account: Account
    decline: Decline
    replayed: bool
    result: LedgerResult
    text: str
    def __init__(self, result: _Optional[_Union[LedgerResult, str]] = ..., text: _Optional[str] = ..., replayed: bool = ..., decline: _Optional[_Union[Decline, _Mapping]] = ..., account: _Optional[_Union[Account, _Mapping]] = ...) -> None: ...

class AccountStatementRequest(_message.Message):
    __slots__ = ["account", "after", "cursor", "ledger", "limit", "newest_first", "until", "with_pending", "with_transfers"]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    LEDGER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    NEWEST_FIRST_FIELD_NUMBER: _ClassVar[int]
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    WITH_PENDING_FIELD_NUMBER: _ClassVar[int]
    WITH_TRANSFERS_FIELD_NUMBER: _ClassVar[int]
    account: str
    after: int
    cursor: str
    ledger: str
    limit: int
    newest_first: bool
    until: int
    with_pending: bool
    with_transfers: bool
    def __init__(self, ledger: _Optional[str] = ..., account: _Optional[str] = ..., after: _Optional[int] = ..., until: _Optional[int] = ..., newest_first: bool = ..., limit: _Optional[int] = ..., cursor: _Optional[str] = ..., with_pending: bool = ..., with_transfers: bool = ...) -> None: ...

class AccountStatementResponse(_message.Message):
    __slots__ = ["closing", "currency", "cursor", "decimals", "entries", "exact", "result", "text"]
    CLOSING_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    DECIMALS_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    EXACT_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    closing: Balances
    currency: str
    cursor: str
    decimals: int
    entries: _containers.RepeatedCompositeFieldContainer[AccountEntry]
    exact: bool
    result: LedgerResult
    text: str
    def __init__(self, result: _Optional[_Union[LedgerResult, str]] = ..., text: _Optional[str] = ..., entries: _Optional[_Iterable[_Union[AccountEntry, _Mapping]]] = ..., cursor: _Optional[str] = ..., closing: _Optional[_Union[Balances, _Mapping]] = ..., currency: _Optional[str] = ..., decimals: _Optional[int] = ..., exact: bool = ...) -> None: ...

class ArchiveEntriesRequest(_message.Message):
    __slots__ = ["account", "copied_at", "ledger", "until"]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    COPIED_AT_FIELD_NUMBER: _ClassVar[int]
    LEDGER_FIELD_NUMBER: _ClassVar[int]
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    account: str
    copied_at: int
    ledger: str
    until: int
    def __init__(self, ledger: _Optional[str] = ..., account: _Optional[str] = ..., until: _Optional[int] = ..., copied_at: _Optional[int] = ...) -> None: ...

class Balances(_message.Message):
    __slots__ = ["at", "available", "exact", "held", "posted"]
    AT_FIELD_NUMBER: _ClassVar[int]
    AVAILABLE_FIELD_NUMBER: _ClassVar[int]
    EXACT_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    POSTED_FIELD_NUMBER: _ClassVar[int]
    at: int
    available: str
    exact: bool
    held: str
    posted: str
    def __init__(self, posted: _Optional[str] = ..., held: _Optional[str] = ..., available: _Optional[str] = ..., at: _Optional[int] = ..., exact: bool = ...) -> None: ...

class Decline(_message.Message):
    __slots__ = ["account", "cause", "index", "refusal"]
    class Cause(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    ALREADY_POSTED: Decline.Cause
    ALREADY_VOIDED: Decline.Cause
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    CAUSE_UNSPECIFIED: Decline.Cause
    CLOSED: Decline.Cause
    EXCEEDS_ORIGINAL: Decline.Cause
    EXPIRED: Decline.Cause
    FROZEN: Decline.Cause
    GUARD: Decline.Cause
    IMPORTING: Decline.Cause
    INDEX_FIELD_NUMBER: _ClassVar[int]
    INSUFFICIENT_FUNDS: Decline.Cause
    NOT_EMPTY: Decline.Cause
    NOT_IMPORTING: Decline.Cause
    NOT_PENDING: Decline.Cause
    NOT_POSTED: Decline.Cause
    NO_ACCOUNT: Decline.Cause
    NO_TRANSFER: Decline.Cause
    OPERATION: Decline.Cause
    OUT_OF_ORDER: Decline.Cause
    OVERFLOW: Decline.Cause
    OVER_CEILING: Decline.Cause
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    WITHHELD: Decline.Cause
    account: str
    cause: Decline.Cause
    index: int
    refusal: _kv_pb2.Refusal
    def __init__(self, cause: _Optional[_Union[Decline.Cause, str]] = ..., account: _Optional[str] = ..., index: _Optional[int] = ..., refusal: _Optional[_Union[_kv_pb2.Refusal, str]] = ...) -> None: ...

class GetAccountRequest(_message.Message):
    __slots__ = ["at", "id", "ledger"]
    AT_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    LEDGER_FIELD_NUMBER: _ClassVar[int]
    at: int
    id: str
    ledger: str
    def __init__(self, ledger: _Optional[str] = ..., id: _Optional[str] = ..., at: _Optional[int] = ...) -> None: ...

class ImportTransfersRequest(_message.Message):
    __slots__ = ["begins", "change_id", "completed", "draft", "dry_run", "ledger", "transfers"]
    BEGINS_FIELD_NUMBER: _ClassVar[int]
    CHANGE_ID_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_FIELD_NUMBER: _ClassVar[int]
    DRAFT_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    LEDGER_FIELD_NUMBER: _ClassVar[int]
    TRANSFERS_FIELD_NUMBER: _ClassVar[int]
    begins: bytes
    change_id: str
    completed: _containers.RepeatedScalarFieldContainer[int]
    draft: int
    dry_run: bool
    ledger: str
    transfers: _containers.RepeatedCompositeFieldContainer[NewTransfer]
    def __init__(self, ledger: _Optional[str] = ..., transfers: _Optional[_Iterable[_Union[NewTransfer, _Mapping]]] = ..., dry_run: bool = ..., change_id: _Optional[str] = ..., draft: _Optional[int] = ..., begins: _Optional[bytes] = ..., completed: _Optional[_Iterable[int]] = ...) -> None: ...

class LedgerTotal(_message.Message):
    __slots__ = ["accounts", "credits", "currency", "debits", "decimals", "held", "prefix"]
    ACCOUNTS_FIELD_NUMBER: _ClassVar[int]
    CREDITS_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    DEBITS_FIELD_NUMBER: _ClassVar[int]
    DECIMALS_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    accounts: int
    credits: str
    currency: str
    debits: str
    decimals: int
    held: str
    prefix: str
    def __init__(self, currency: _Optional[str] = ..., decimals: _Optional[int] = ..., prefix: _Optional[str] = ..., accounts: _Optional[int] = ..., debits: _Optional[str] = ..., credits: _Optional[str] = ..., held: _Optional[str] = ...) -> None: ...

class Leg(_message.Message):
    __slots__ = ["account", "amount", "choice", "currency", "reversed"]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    CHOICE_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    REVERSED_FIELD_NUMBER: _ClassVar[int]
    account: str
    amount: str
    choice: LegChoice
    currency: str
    reversed: str
    def __init__(self, account: _Optional[str] = ..., amount: _Optional[str] = ..., currency: _Optional[str] = ..., reversed: _Optional[str] = ..., choice: _Optional[_Union[LegChoice, str]] = ...) -> None: ...

class ListAccountsRequest(_message.Message):
    __slots__ = ["at", "cursor", "ids", "ledger", "limit", "prefix"]
    AT_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    LEDGER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    at: int
    cursor: str
    ids: _containers.RepeatedScalarFieldContainer[str]
    ledger: str
    limit: int
    prefix: str
    def __init__(self, ledger: _Optional[str] = ..., prefix: _Optional[str] = ..., limit: _Optional[int] = ..., cursor: _Optional[str] = ..., at: _Optional[int] = ..., ids: _Optional[_Iterable[str]] = ...) -> None: ...

class ListAccountsResponse(_message.Message):
    __slots__ = ["accounts", "cursor"]
    ACCOUNTS_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    accounts: _containers.RepeatedCompositeFieldContainer[Account]
    cursor: str
    def __init__(self, accounts: _Optional[_Iterable[_Union[Account, _Mapping]]] = ..., cursor: _Optional[str] = ...) -> None: ...

class ListChangesRequest(_message.Message):
    __slots__ = ["account", "cursor", "ledger", "limit"]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    LEDGER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    account: str
    cursor: str
    ledger: str
    limit: int
    def __init__(self, ledger: _Optional[str] = ..., account: _Optional[str] = ..., limit: _Optional[int] = ..., cursor: _Optional[str] = ...) -> None: ...

class ListChangesResponse(_message.Message):
    __slots__ = ["changes", "cursor", "result", "text"]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    changes: _containers.RepeatedCompositeFieldContainer[RecordedChange]
    cursor: str
    result: LedgerResult
    text: str
    def __init__(self, result: _Optional[_Union[LedgerResult, str]] = ..., text: _Optional[str] = ..., changes: _Optional[_Iterable[_Union[RecordedChange, _Mapping]]] = ..., cursor: _Optional[str] = ...) -> None: ...

class ListPendingRequest(_message.Message):
    __slots__ = ["account", "at", "cursor", "ledger", "limit"]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    AT_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    LEDGER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    account: str
    at: int
    cursor: str
    ledger: str
    limit: int
    def __init__(self, ledger: _Optional[str] = ..., account: _Optional[str] = ..., limit: _Optional[int] = ..., cursor: _Optional[str] = ..., at: _Optional[int] = ...) -> None: ...

class ListPendingResponse(_message.Message):
    __slots__ = ["cursor", "result", "text", "transfers"]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    TRANSFERS_FIELD_NUMBER: _ClassVar[int]
    cursor: str
    result: LedgerResult
    text: str
    transfers: _containers.RepeatedCompositeFieldContainer[TransferRecord]
    def __init__(self, result: _Optional[_Union[LedgerResult, str]] = ..., text: _Optional[str] = ..., transfers: _Optional[_Iterable[_Union[TransferRecord, _Mapping]]] = ..., cursor: _Optional[str] = ...) -> None: ...

class ListTransfersRequest(_message.Message):
    __slots__ = ["after", "cursor", "ledger", "limit", "until", "with_pending"]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    LEDGER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    WITH_PENDING_FIELD_NUMBER: _ClassVar[int]
    after: int
    cursor: str
    ledger: str
    limit: int
    until: int
    with_pending: bool
    def __init__(self, ledger: _Optional[str] = ..., after: _Optional[int] = ..., until: _Optional[int] = ..., limit: _Optional[int] = ..., cursor: _Optional[str] = ..., with_pending: bool = ...) -> None: ...

class ListTransfersResponse(_message.Message):
    __slots__ = ["cursor", "exact", "transfers", "until"]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    EXACT_FIELD_NUMBER: _ClassVar[int]
    TRANSFERS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    cursor: str
    exact: bool
    transfers: _containers.RepeatedCompositeFieldContainer[TransferRecord]
    until: int
    def __init__(self, transfers: _Optional[_Iterable[_Union[TransferRecord, _Mapping]]] = ..., cursor: _Optional[str] = ..., until: _Optional[int] = ..., exact: bool = ...) -> None: ...

class NewTransfer(_message.Message):
    __slots__ = ["data", "forced", "guards", "id", "keep_open", "kind", "legs", "may_exceed", "of", "operations", "time_ms", "timeout_ms"]
    DATA_FIELD_NUMBER: _ClassVar[int]
    FORCED_FIELD_NUMBER: _ClassVar[int]
    GUARDS_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    KEEP_OPEN_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    LEGS_FIELD_NUMBER: _ClassVar[int]
    MAY_EXCEED_FIELD_NUMBER: _ClassVar[int]
    OF_FIELD_NUMBER: _ClassVar[int]
    OPERATIONS_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    forced: bool
    guards: _containers.RepeatedCompositeFieldContainer[_kv_pb2.Guard]
    id: str
    keep_open: bool
    kind: TransferKind
    legs: _containers.RepeatedCompositeFieldContainer[Leg]
    may_exceed: bool
    of: str
    operations: _containers.RepeatedCompositeFieldContainer[_kv_pb2.Operation]
    time_ms: int
    timeout_ms: int
    def __init__(self, id: _Optional[str] = ..., kind: _Optional[_Union[TransferKind, str]] = ..., legs: _Optional[_Iterable[_Union[Leg, _Mapping]]] = ..., of: _Optional[str] = ..., timeout_ms: _Optional[int] = ..., data: _Optional[bytes] = ..., guards: _Optional[_Iterable[_Union[_kv_pb2.Guard, _Mapping]]] = ..., operations: _Optional[_Iterable[_Union[_kv_pb2.Operation, _Mapping]]] = ..., time_ms: _Optional[int] = ..., forced: bool = ..., keep_open: bool = ..., may_exceed: bool = ...) -> None: ...

class OpenAccountRequest(_message.Message):
    __slots__ = ["ceiling", "change_id", "currency", "data", "decimals", "floor", "id", "ledger", "state"]
    CEILING_FIELD_NUMBER: _ClassVar[int]
    CHANGE_ID_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    DECIMALS_FIELD_NUMBER: _ClassVar[int]
    FLOOR_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    LEDGER_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    ceiling: str
    change_id: str
    currency: str
    data: bytes
    decimals: int
    floor: str
    id: str
    ledger: str
    state: AccountState
    def __init__(self, ledger: _Optional[str] = ..., id: _Optional[str] = ..., currency: _Optional[str] = ..., decimals: _Optional[int] = ..., floor: _Optional[str] = ..., ceiling: _Optional[str] = ..., state: _Optional[_Union[AccountState, str]] = ..., data: _Optional[bytes] = ..., change_id: _Optional[str] = ...) -> None: ...

class RecordedChange(_message.Message):
    __slots__ = ["ceiling", "changed_ceiling", "changed_data", "changed_floor", "changed_state", "currency", "decimals", "floor", "id", "opened", "redacted", "state", "user", "version"]
    CEILING_FIELD_NUMBER: _ClassVar[int]
    CHANGED_CEILING_FIELD_NUMBER: _ClassVar[int]
    CHANGED_DATA_FIELD_NUMBER: _ClassVar[int]
    CHANGED_FLOOR_FIELD_NUMBER: _ClassVar[int]
    CHANGED_STATE_FIELD_NUMBER: _ClassVar[int]
    CURRENCY_FIELD_NUMBER: _ClassVar[int]
    DECIMALS_FIELD_NUMBER: _ClassVar[int]
    FLOOR_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    OPENED_FIELD_NUMBER: _ClassVar[int]
    REDACTED_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ceiling: str
    changed_ceiling: bool
    changed_data: bool
    changed_floor: bool
    changed_state: bool
    currency: str
    decimals: int
    floor: str
    id: str
    opened: bool
    redacted: bool
    state: AccountState
    user: str
    version: int
    def __init__(self, id: _Optional[str] = ..., version: _Optional[int] = ..., user: _Optional[str] = ..., opened: bool = ..., changed_state: bool = ..., changed_floor: bool = ..., changed_ceiling: bool = ..., changed_data: bool = ..., redacted: bool = ..., currency: _Optional[str] = ..., decimals: _Optional[int] = ..., state: _Optional[_Union[AccountState, str]] = ..., floor: _Optional[str] = ..., ceiling: _Optional[str] = ...) -> None: ...

class RedactAccountRequest(_message.Message):
    __slots__ = ["account", "change_id", "cursor", "ledger"]
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    CHANGE_ID_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    LEDGER_FIELD_NUMBER: _ClassVar[int]
    account: str
    change_id: str
    cursor: str
    ledger: str
    def __init__(self, ledger: _Optional[str] = ..., account: _Optional[str] = ..., change_id: _Optional[str] = ..., cursor: _Optional[str] = ...) -> None: ...

class RedactAccountResponse(_message.Message):
    __slots__ = ["cursor", "result", "text", "transfers"]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    TRANSFERS_FIELD_NUMBER: _ClassVar[int]
    cursor: str
    result: LedgerResult
    text: str
    transfers: int
    def __init__(self, result: _Optional[_Union[LedgerResult, str]] = ..., text: _Optional[str] = ..., transfers: _Optional[int] = ..., cursor: _Optional[str] = ...) -> None: ...

class TransferBatchRequest(_message.Message):
    __slots__ = ["ledger", "transfers", "with_unknown"]
    LEDGER_FIELD_NUMBER: _ClassVar[int]
    TRANSFERS_FIELD_NUMBER: _ClassVar[int]
    WITH_UNKNOWN_FIELD_NUMBER: _ClassVar[int]
    ledger: str
    transfers: _containers.RepeatedCompositeFieldContainer[NewTransfer]
    with_unknown: bool
    def __init__(self, ledger: _Optional[str] = ..., transfers: _Optional[_Iterable[_Union[NewTransfer, _Mapping]]] = ..., with_unknown: bool = ...) -> None: ...

class TransferBatchResponse(_message.Message):
    __slots__ = ["imports", "results"]
    IMPORTS_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    imports: bytes
    results: _containers.RepeatedCompositeFieldContainer[TransferResponse]
    def __init__(self, results: _Optional[_Iterable[_Union[TransferResponse, _Mapping]]] = ..., imports: _Optional[bytes] = ...) -> None: ...

class TransferName(_message.Message):
    __slots__ = ["change_id", "id", "ledger"]
    CHANGE_ID_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    LEDGER_FIELD_NUMBER: _ClassVar[int]
    change_id: str
    id: str
    ledger: str
    def __init__(self, ledger: _Optional[str] = ..., id: _Optional[str] = ..., change_id: _Optional[str] = ...) -> None: ...

class TransferRecord(_message.Message):
    __slots__ = ["adjustments", "data", "deadline_ms", "decline", "ended_at", "forced", "id", "imported", "keep_open", "kind", "legs", "more_reversals", "of", "posting", "postings", "redacted", "remaining", "reversals", "state", "user", "version"]
    ADJUSTMENTS_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_MS_FIELD_NUMBER: _ClassVar[int]
    DECLINE_FIELD_NUMBER: _ClassVar[int]
    ENDED_AT_FIELD_NUMBER: _ClassVar[int]
    FORCED_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    IMPORTED_FIELD_NUMBER: _ClassVar[int]
    KEEP_OPEN_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    LEGS_FIELD_NUMBER: _ClassVar[int]
    MORE_REVERSALS_FIELD_NUMBER: _ClassVar[int]
    OF_FIELD_NUMBER: _ClassVar[int]
    POSTINGS_FIELD_NUMBER: _ClassVar[int]
    POSTING_FIELD_NUMBER: _ClassVar[int]
    REDACTED_FIELD_NUMBER: _ClassVar[int]
    REMAINING_FIELD_NUMBER: _ClassVar[int]
    REVERSALS_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    adjustments: _containers.RepeatedScalarFieldContainer[str]
    data: bytes
    deadline_ms: int
    decline: Decline
    ended_at: int
    forced: bool
    id: str
    imported: bool
    keep_open: bool
    kind: TransferKind
    legs: _containers.RepeatedCompositeFieldContainer[Leg]
    more_reversals: bool
    of: str
    posting: str
    postings: _containers.RepeatedScalarFieldContainer[str]
    redacted: bool
    remaining: _containers.RepeatedCompositeFieldContainer[Leg]
    reversals: _containers.RepeatedScalarFieldContainer[str]
    state: TransferState
    user: str
    version: int
    def __init__(self, id: _Optional[str] = ..., kind: _Optional[_Union[TransferKind, str]] = ..., state: _Optional[_Union[TransferState, str]] = ..., legs: _Optional[_Iterable[_Union[Leg, _Mapping]]] = ..., of: _Optional[str] = ..., data: _Optional[bytes] = ..., version: _Optional[int] = ..., deadline_ms: _Optional[int] = ..., imported: bool = ..., decline: _Optional[_Union[Decline, _Mapping]] = ..., ended_at: _Optional[int] = ..., posting: _Optional[str] = ..., reversals: _Optional[_Iterable[str]] = ..., more_reversals: bool = ..., user: _Optional[str] = ..., redacted: bool = ..., forced: bool = ..., keep_open: bool = ..., postings: _Optional[_Iterable[str]] = ..., adjustments: _Optional[_Iterable[str]] = ..., remaining: _Optional[_Iterable[_Union[Leg, _Mapping]]] = ...) -> None: ...

class TransferRequest(_message.Message):
    __slots__ = ["ledger", "transfer"]
    LEDGER_FIELD_NUMBER: _ClassVar[int]
    TRANSFER_FIELD_NUMBER: _ClassVar[int]
    ledger: str
    transfer: NewTransfer
    def __init__(self, ledger: _Optional[str] = ..., transfer: _Optional[_Union[NewTransfer, _Mapping]] = ...) -> None: ...

class TransferResponse(_message.Message):
    __slots__ = ["decline", "replayed", "result", "text", "transfer", "version"]
    DECLINE_FIELD_NUMBER: _ClassVar[int]
    REPLAYED_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    TRANSFER_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    decline: Decline
    replayed: bool
    result: LedgerResult
    text: str
    transfer: TransferRecord
    version: int
    def __init__(self, result: _Optional[_Union[LedgerResult, str]] = ..., text: _Optional[str] = ..., replayed: bool = ..., decline: _Optional[_Union[Decline, _Mapping]] = ..., transfer: _Optional[_Union[TransferRecord, _Mapping]] = ..., version: _Optional[int] = ...) -> None: ...

class TrialBalanceRequest(_message.Message):
    __slots__ = ["at", "cursor", "ledger", "prefixes"]
    AT_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    LEDGER_FIELD_NUMBER: _ClassVar[int]
    PREFIXES_FIELD_NUMBER: _ClassVar[int]
    at: int
    cursor: str
    ledger: str
    prefixes: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, ledger: _Optional[str] = ..., at: _Optional[int] = ..., prefixes: _Optional[_Iterable[str]] = ..., cursor: _Optional[str] = ...) -> None: ...

class TrialBalanceResponse(_message.Message):
    __slots__ = ["at", "cursor", "exact", "totals"]
    AT_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    EXACT_FIELD_NUMBER: _ClassVar[int]
    TOTALS_FIELD_NUMBER: _ClassVar[int]
    at: int
    cursor: str
    exact: bool
    totals: _containers.RepeatedCompositeFieldContainer[LedgerTotal]
    def __init__(self, totals: _Optional[_Iterable[_Union[LedgerTotal, _Mapping]]] = ..., cursor: _Optional[str] = ..., at: _Optional[int] = ..., exact: bool = ...) -> None: ...

class UpdateAccountRequest(_message.Message):
    __slots__ = ["ceiling", "change_id", "data", "floor", "forced", "id", "ledger", "seal", "state"]
    CEILING_FIELD_NUMBER: _ClassVar[int]
    CHANGE_ID_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    FLOOR_FIELD_NUMBER: _ClassVar[int]
    FORCED_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    LEDGER_FIELD_NUMBER: _ClassVar[int]
    SEAL_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    ceiling: str
    change_id: str
    data: bytes
    floor: str
    forced: bool
    id: str
    ledger: str
    seal: bool
    state: AccountState
    def __init__(self, ledger: _Optional[str] = ..., id: _Optional[str] = ..., state: _Optional[_Union[AccountState, str]] = ..., floor: _Optional[str] = ..., ceiling: _Optional[str] = ..., data: _Optional[bytes] = ..., seal: bool = ..., change_id: _Optional[str] = ..., forced: bool = ...) -> None: ...

class LedgerResult(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class AccountState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class TransferKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class LegChoice(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class TransferState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []
