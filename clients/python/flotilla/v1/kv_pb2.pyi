from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor
HOLD_STATE_CONFIRMED: HoldState
HOLD_STATE_GIVE_BACK_REFUSED: HoldState
HOLD_STATE_LAPSED: HoldState
HOLD_STATE_OPEN: HoldState
HOLD_STATE_RELEASED: HoldState
HOLD_STATE_UNKNOWN: HoldState
HOLD_STATE_UNTOLD: HoldState
PRIORITY_HIGH: Priority
PRIORITY_LOW: Priority
PRIORITY_NORMAL: Priority
READ_MODE_DATED: ReadMode
READ_MODE_FOLLOWER: ReadMode
READ_MODE_LINEARIZABLE: ReadMode
READ_MODE_PART: ReadMode
READ_MODE_READ_INDEX: ReadMode
READ_MODE_SNAPSHOT: ReadMode
READ_MODE_STALE: ReadMode
REASON_COMPACTED: Reason
REASON_ENDED: Reason
REASON_FUTURE: Reason
REASON_IDLE: Reason
REASON_NONE: Reason
REASON_NOT_WRITTEN: Reason
REASON_NO_PLACEMENT: Reason
REASON_OTHER: Reason
REASON_STANDBY: Reason
REASON_WRONG_LOGIN: Reason
REASON_WRONG_PORT: Reason
REFUSAL_BOUND: Refusal
REFUSAL_EXISTS: Refusal
REFUSAL_GUARD: Refusal
REFUSAL_HOLD_ENDED: Refusal
REFUSAL_JOURNAL_BOUND: Refusal
REFUSAL_JOURNAL_KEYS: Refusal
REFUSAL_MISMATCH: Refusal
REFUSAL_MISSING: Refusal
REFUSAL_NONE: Refusal
REFUSAL_NOT_A_NUMBER: Refusal
REFUSAL_OVERFLOW: Refusal
REFUSAL_REQUEST_ID_REUSED: Refusal
REFUSAL_TOO_OLD: Refusal
REFUSAL_WORK: Refusal

class Add(_message.Message):
    __slots__ = ["delta", "escrow", "give_back_if_exists", "journal", "maximum", "minimum", "must_exist", "note", "wide_delta"]
    DELTA_FIELD_NUMBER: _ClassVar[int]
    ESCROW_FIELD_NUMBER: _ClassVar[int]
    GIVE_BACK_IF_EXISTS_FIELD_NUMBER: _ClassVar[int]
    JOURNAL_FIELD_NUMBER: _ClassVar[int]
    MAXIMUM_FIELD_NUMBER: _ClassVar[int]
    MINIMUM_FIELD_NUMBER: _ClassVar[int]
    MUST_EXIST_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    WIDE_DELTA_FIELD_NUMBER: _ClassVar[int]
    delta: int
    escrow: bool
    give_back_if_exists: bool
    journal: bool
    maximum: Bound
    minimum: Bound
    must_exist: bool
    note: bytes
    wide_delta: str
    def __init__(self, delta: _Optional[int] = ..., minimum: _Optional[_Union[Bound, _Mapping]] = ..., maximum: _Optional[_Union[Bound, _Mapping]] = ..., escrow: bool = ..., wide_delta: _Optional[str] = ..., journal: bool = ..., note: _Optional[bytes] = ..., must_exist: bool = ..., give_back_if_exists: bool = ...) -> None: ...

class Amount(_message.Message):
    __slots__ = ["delta", "key", "wide_delta"]
    DELTA_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    WIDE_DELTA_FIELD_NUMBER: _ClassVar[int]
    delta: int
    key: bytes
    wide_delta: str
    def __init__(self, key: _Optional[bytes] = ..., delta: _Optional[int] = ..., wide_delta: _Optional[str] = ...) -> None: ...

class BalanceRequest(_message.Message):
    __slots__ = ["at", "key"]
    AT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    at: int
    key: bytes
    def __init__(self, key: _Optional[bytes] = ..., at: _Optional[int] = ...) -> None: ...

class BalanceResponse(_message.Message):
    __slots__ = ["at", "exact", "gap", "missing", "sum"]
    AT_FIELD_NUMBER: _ClassVar[int]
    EXACT_FIELD_NUMBER: _ClassVar[int]
    GAP_FIELD_NUMBER: _ClassVar[int]
    MISSING_FIELD_NUMBER: _ClassVar[int]
    SUM_FIELD_NUMBER: _ClassVar[int]
    at: int
    exact: bool
    gap: bool
    missing: bool
    sum: str
    def __init__(self, sum: _Optional[str] = ..., gap: bool = ..., exact: bool = ..., at: _Optional[int] = ..., missing: bool = ...) -> None: ...

class BatchGetRequest(_message.Message):
    __slots__ = ["at", "claim", "keys", "max_age_ms", "mode", "per_range"]
    AT_FIELD_NUMBER: _ClassVar[int]
    CLAIM_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    MAX_AGE_MS_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    PER_RANGE_FIELD_NUMBER: _ClassVar[int]
    at: int
    claim: Claim
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    max_age_ms: int
    mode: ReadMode
    per_range: bool
    def __init__(self, keys: _Optional[_Iterable[bytes]] = ..., mode: _Optional[_Union[ReadMode, str]] = ..., at: _Optional[int] = ..., max_age_ms: _Optional[int] = ..., per_range: bool = ..., claim: _Optional[_Union[Claim, _Mapping]] = ...) -> None: ...

class BatchGetResponse(_message.Message):
    __slots__ = ["as_of", "results", "since", "until"]
    AS_OF_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    as_of: int
    results: _containers.RepeatedCompositeFieldContainer[GetResponse]
    since: int
    until: int
    def __init__(self, results: _Optional[_Iterable[_Union[GetResponse, _Mapping]]] = ..., as_of: _Optional[int] = ..., since: _Optional[int] = ..., until: _Optional[int] = ...) -> None: ...

class Begin(_message.Message):
    __slots__ = ["at", "contended_keys", "fingerprint", "idempotency_key", "priority", "read_only", "request_id", "same_steps", "scope", "snapshot_isolation", "step_timeout_us", "timeout_us"]
    AT_FIELD_NUMBER: _ClassVar[int]
    CONTENDED_KEYS_FIELD_NUMBER: _ClassVar[int]
    FINGERPRINT_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    READ_ONLY_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    SAME_STEPS_FIELD_NUMBER: _ClassVar[int]
    SCOPE_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_ISOLATION_FIELD_NUMBER: _ClassVar[int]
    STEP_TIMEOUT_US_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_US_FIELD_NUMBER: _ClassVar[int]
    at: int
    contended_keys: _containers.RepeatedScalarFieldContainer[bytes]
    fingerprint: bytes
    idempotency_key: bytes
    priority: Priority
    read_only: bool
    request_id: bytes
    same_steps: bool
    scope: bytes
    snapshot_isolation: bool
    step_timeout_us: int
    timeout_us: int
    def __init__(self, request_id: _Optional[bytes] = ..., timeout_us: _Optional[int] = ..., step_timeout_us: _Optional[int] = ..., snapshot_isolation: bool = ..., read_only: bool = ..., at: _Optional[int] = ..., priority: _Optional[_Union[Priority, str]] = ..., idempotency_key: _Optional[bytes] = ..., fingerprint: _Optional[bytes] = ..., same_steps: bool = ..., scope: _Optional[bytes] = ..., contended_keys: _Optional[_Iterable[bytes]] = ...) -> None: ...

class Bound(_message.Message):
    __slots__ = ["value", "wide_value"]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    WIDE_VALUE_FIELD_NUMBER: _ClassVar[int]
    value: int
    wide_value: str
    def __init__(self, value: _Optional[int] = ..., wide_value: _Optional[str] = ...) -> None: ...

class Claim(_message.Message):
    __slots__ = ["action", "age", "holds_others", "priority", "request_id"]
    class Action(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    ACQUIRE: Claim.Action
    ACTION_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    BLOCKED: Claim.Action
    HOLDS_OTHERS_FIELD_NUMBER: _ClassVar[int]
    NONE: Claim.Action
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    RELEASE: Claim.Action
    RENEW: Claim.Action
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TAKE_TURN: Claim.Action
    TRY: Claim.Action
    UNBLOCKED: Claim.Action
    action: Claim.Action
    age: int
    holds_others: bool
    priority: int
    request_id: bytes
    def __init__(self, action: _Optional[_Union[Claim.Action, str]] = ..., request_id: _Optional[bytes] = ..., age: _Optional[int] = ..., priority: _Optional[int] = ..., holds_others: bool = ...) -> None: ...

class Clear(_message.Message):
    __slots__ = ["as_of", "end", "to_last_key"]
    AS_OF_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    TO_LAST_KEY_FIELD_NUMBER: _ClassVar[int]
    as_of: int
    end: bytes
    to_last_key: bool
    def __init__(self, end: _Optional[bytes] = ..., to_last_key: bool = ..., as_of: _Optional[int] = ...) -> None: ...

class Commit(_message.Message):
    __slots__ = ["result", "unread"]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    UNREAD_FIELD_NUMBER: _ClassVar[int]
    result: bytes
    unread: _containers.RepeatedCompositeFieldContainer[Interval]
    def __init__(self, result: _Optional[bytes] = ..., unread: _Optional[_Iterable[_Union[Interval, _Mapping]]] = ...) -> None: ...

class CountRequest(_message.Message):
    __slots__ = ["at", "end", "start"]
    AT_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    at: int
    end: bytes
    start: bytes
    def __init__(self, start: _Optional[bytes] = ..., end: _Optional[bytes] = ..., at: _Optional[int] = ...) -> None: ...

class CountResponse(_message.Message):
    __slots__ = ["as_of", "count", "more", "resume"]
    AS_OF_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    RESUME_FIELD_NUMBER: _ClassVar[int]
    as_of: int
    count: int
    more: bool
    resume: bytes
    def __init__(self, count: _Optional[int] = ..., as_of: _Optional[int] = ..., more: bool = ..., resume: _Optional[bytes] = ...) -> None: ...

class CurrentVersionRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class CurrentVersionResponse(_message.Message):
    __slots__ = ["version"]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    version: int
    def __init__(self, version: _Optional[int] = ...) -> None: ...

class DeleteRequest(_message.Message):
    __slots__ = ["key", "may_damage_ledgers", "request_id"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    MAY_DAMAGE_LEDGERS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    may_damage_ledgers: bool
    request_id: bytes
    def __init__(self, key: _Optional[bytes] = ..., request_id: _Optional[bytes] = ..., may_damage_ledgers: bool = ...) -> None: ...

class DeleteResponse(_message.Message):
    __slots__ = ["replayed", "version"]
    REPLAYED_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    replayed: bool
    version: int
    def __init__(self, version: _Optional[int] = ..., replayed: bool = ...) -> None: ...

class DeleteSpanRequest(_message.Message):
    __slots__ = ["as_of", "cleared_at", "end", "may_damage_ledgers", "start", "to_last_key"]
    AS_OF_FIELD_NUMBER: _ClassVar[int]
    CLEARED_AT_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    MAY_DAMAGE_LEDGERS_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    TO_LAST_KEY_FIELD_NUMBER: _ClassVar[int]
    as_of: int
    cleared_at: int
    end: bytes
    may_damage_ledgers: bool
    start: bytes
    to_last_key: bool
    def __init__(self, start: _Optional[bytes] = ..., end: _Optional[bytes] = ..., to_last_key: bool = ..., as_of: _Optional[int] = ..., may_damage_ledgers: bool = ..., cleared_at: _Optional[int] = ...) -> None: ...

class DeleteSpanResponse(_message.Message):
    __slots__ = ["as_of", "cleared_at", "deleted", "more", "portions", "resume"]
    AS_OF_FIELD_NUMBER: _ClassVar[int]
    CLEARED_AT_FIELD_NUMBER: _ClassVar[int]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    PORTIONS_FIELD_NUMBER: _ClassVar[int]
    RESUME_FIELD_NUMBER: _ClassVar[int]
    as_of: int
    cleared_at: int
    deleted: int
    more: bool
    portions: int
    resume: bytes
    def __init__(self, deleted: _Optional[int] = ..., portions: _Optional[int] = ..., more: bool = ..., resume: _Optional[bytes] = ..., as_of: _Optional[int] = ..., cleared_at: _Optional[int] = ...) -> None: ...

class EstimateRequest(_message.Message):
    __slots__ = ["end", "start"]
    END_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    end: bytes
    start: bytes
    def __init__(self, start: _Optional[bytes] = ..., end: _Optional[bytes] = ...) -> None: ...

class EstimateResponse(_message.Message):
    __slots__ = ["bytes", "rows"]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    ROWS_FIELD_NUMBER: _ClassVar[int]
    bytes: int
    rows: int
    def __init__(self, bytes: _Optional[int] = ..., rows: _Optional[int] = ...) -> None: ...

class Event(_message.Message):
    __slots__ = ["deleted", "expired", "expires_at_ms", "key", "previous_value", "previous_version", "value", "version"]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_VALUE_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_VERSION_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    deleted: bool
    expired: bool
    expires_at_ms: int
    key: bytes
    previous_value: bytes
    previous_version: int
    value: bytes
    version: int
    def __init__(self, key: _Optional[bytes] = ..., version: _Optional[int] = ..., deleted: bool = ..., value: _Optional[bytes] = ..., previous_version: _Optional[int] = ..., previous_value: _Optional[bytes] = ..., expired: bool = ..., expires_at_ms: _Optional[int] = ...) -> None: ...

class GetRequest(_message.Message):
    __slots__ = ["at", "key", "max_age_ms", "mode"]
    AT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    MAX_AGE_MS_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    at: int
    key: bytes
    max_age_ms: int
    mode: ReadMode
    def __init__(self, key: _Optional[bytes] = ..., mode: _Optional[_Union[ReadMode, str]] = ..., at: _Optional[int] = ..., max_age_ms: _Optional[int] = ...) -> None: ...

class GetResponse(_message.Message):
    __slots__ = ["as_of", "expires_at_ms", "found", "value", "version"]
    AS_OF_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    FOUND_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    as_of: int
    expires_at_ms: int
    found: bool
    value: bytes
    version: int
    def __init__(self, found: bool = ..., value: _Optional[bytes] = ..., version: _Optional[int] = ..., as_of: _Optional[int] = ..., expires_at_ms: _Optional[int] = ...) -> None: ...

class GiveBack(_message.Message):
    __slots__ = ["delta", "if_exists", "key", "wide_delta"]
    DELTA_FIELD_NUMBER: _ClassVar[int]
    IF_EXISTS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    WIDE_DELTA_FIELD_NUMBER: _ClassVar[int]
    delta: int
    if_exists: bool
    key: bytes
    wide_delta: str
    def __init__(self, key: _Optional[bytes] = ..., delta: _Optional[int] = ..., wide_delta: _Optional[str] = ..., if_exists: bool = ...) -> None: ...

class Guard(_message.Message):
    __slots__ = ["anchor", "equals", "exists", "key", "unchanged", "version"]
    ANCHOR_FIELD_NUMBER: _ClassVar[int]
    EQUALS_FIELD_NUMBER: _ClassVar[int]
    EXISTS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    UNCHANGED_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    anchor: int
    equals: bytes
    exists: bool
    key: bytes
    unchanged: Unchanged
    version: int
    def __init__(self, key: _Optional[bytes] = ..., exists: bool = ..., equals: _Optional[bytes] = ..., version: _Optional[int] = ..., unchanged: _Optional[_Union[Unchanged, _Mapping]] = ..., anchor: _Optional[int] = ...) -> None: ...

class Hint(_message.Message):
    __slots__ = ["address", "cluster_id", "end", "node_id", "start"]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    address: str
    cluster_id: int
    end: bytes
    node_id: int
    start: bytes
    def __init__(self, start: _Optional[bytes] = ..., end: _Optional[bytes] = ..., cluster_id: _Optional[int] = ..., node_id: _Optional[int] = ..., address: _Optional[str] = ...) -> None: ...

class HoldEnd(_message.Message):
    __slots__ = ["id", "keep_amount", "release"]
    ID_FIELD_NUMBER: _ClassVar[int]
    KEEP_AMOUNT_FIELD_NUMBER: _ClassVar[int]
    RELEASE_FIELD_NUMBER: _ClassVar[int]
    id: int
    keep_amount: str
    release: bool
    def __init__(self, id: _Optional[int] = ..., release: bool = ..., keep_amount: _Optional[str] = ...) -> None: ...

class HoldSnapshotRequest(_message.Message):
    __slots__ = ["holder", "version"]
    HOLDER_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    holder: int
    version: int
    def __init__(self, version: _Optional[int] = ..., holder: _Optional[int] = ...) -> None: ...

class HoldSnapshotResponse(_message.Message):
    __slots__ = ["holder", "version"]
    HOLDER_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    holder: int
    version: int
    def __init__(self, version: _Optional[int] = ..., holder: _Optional[int] = ...) -> None: ...

class Interval(_message.Message):
    __slots__ = ["end", "start"]
    END_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    end: bytes
    start: bytes
    def __init__(self, start: _Optional[bytes] = ..., end: _Optional[bytes] = ...) -> None: ...

class JournalEntry(_message.Message):
    __slots__ = ["delta", "gap", "note", "origin", "position", "rewritten", "sum", "version"]
    class Origin(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    ADDED: JournalEntry.Origin
    DELTA_FIELD_NUMBER: _ClassVar[int]
    GAP_FIELD_NUMBER: _ClassVar[int]
    IMPORTED: JournalEntry.Origin
    NOTE_FIELD_NUMBER: _ClassVar[int]
    OPENING: JournalEntry.Origin
    ORIGIN_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    REWRITTEN_FIELD_NUMBER: _ClassVar[int]
    SUM_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    delta: str
    gap: bool
    note: bytes
    origin: JournalEntry.Origin
    position: int
    rewritten: bool
    sum: str
    version: int
    def __init__(self, version: _Optional[int] = ..., position: _Optional[int] = ..., delta: _Optional[str] = ..., sum: _Optional[str] = ..., note: _Optional[bytes] = ..., gap: bool = ..., rewritten: bool = ..., origin: _Optional[_Union[JournalEntry.Origin, str]] = ...) -> None: ...

class Lease(_message.Message):
    __slots__ = ["give_back", "id", "left_ms", "on_confirm", "on_lapse", "on_release", "refusal", "refused_key", "ttl_ms"]
    GIVE_BACK_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    LEFT_MS_FIELD_NUMBER: _ClassVar[int]
    ON_CONFIRM_FIELD_NUMBER: _ClassVar[int]
    ON_LAPSE_FIELD_NUMBER: _ClassVar[int]
    ON_RELEASE_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    REFUSED_KEY_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    give_back: _containers.RepeatedCompositeFieldContainer[GiveBack]
    id: int
    left_ms: int
    on_confirm: _containers.RepeatedCompositeFieldContainer[Operation]
    on_lapse: _containers.RepeatedCompositeFieldContainer[Operation]
    on_release: _containers.RepeatedCompositeFieldContainer[Operation]
    refusal: str
    refused_key: bytes
    ttl_ms: int
    def __init__(self, id: _Optional[int] = ..., ttl_ms: _Optional[int] = ..., left_ms: _Optional[int] = ..., give_back: _Optional[_Iterable[_Union[GiveBack, _Mapping]]] = ..., refusal: _Optional[str] = ..., on_confirm: _Optional[_Iterable[_Union[Operation, _Mapping]]] = ..., on_release: _Optional[_Iterable[_Union[Operation, _Mapping]]] = ..., on_lapse: _Optional[_Iterable[_Union[Operation, _Mapping]]] = ..., refused_key: _Optional[bytes] = ...) -> None: ...

class LeaseRequest(_message.Message):
    __slots__ = ["give_back_ignores_bounds", "id", "keep", "keep_amount", "key", "on_confirm", "on_lapse", "on_release", "step_amounts", "ttl_ms", "with_keys", "write"]
    GIVE_BACK_IGNORES_BOUNDS_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    KEEP_AMOUNT_FIELD_NUMBER: _ClassVar[int]
    KEEP_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    ON_CONFIRM_FIELD_NUMBER: _ClassVar[int]
    ON_LAPSE_FIELD_NUMBER: _ClassVar[int]
    ON_RELEASE_FIELD_NUMBER: _ClassVar[int]
    STEP_AMOUNTS_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    WITH_KEYS_FIELD_NUMBER: _ClassVar[int]
    WRITE_FIELD_NUMBER: _ClassVar[int]
    give_back_ignores_bounds: bool
    id: int
    keep: _containers.RepeatedCompositeFieldContainer[Amount]
    keep_amount: str
    key: bytes
    on_confirm: _containers.RepeatedCompositeFieldContainer[Operation]
    on_lapse: _containers.RepeatedCompositeFieldContainer[Operation]
    on_release: _containers.RepeatedCompositeFieldContainer[Operation]
    step_amounts: _containers.RepeatedCompositeFieldContainer[Amount]
    ttl_ms: int
    with_keys: bool
    write: WriteRequest
    def __init__(self, id: _Optional[int] = ..., ttl_ms: _Optional[int] = ..., with_keys: bool = ..., write: _Optional[_Union[WriteRequest, _Mapping]] = ..., on_confirm: _Optional[_Iterable[_Union[Operation, _Mapping]]] = ..., keep: _Optional[_Iterable[_Union[Amount, _Mapping]]] = ..., step_amounts: _Optional[_Iterable[_Union[Amount, _Mapping]]] = ..., on_release: _Optional[_Iterable[_Union[Operation, _Mapping]]] = ..., on_lapse: _Optional[_Iterable[_Union[Operation, _Mapping]]] = ..., give_back_ignores_bounds: bool = ..., keep_amount: _Optional[str] = ..., key: _Optional[bytes] = ...) -> None: ...

class LeaseResponse(_message.Message):
    __slots__ = ["keys", "lease", "list", "more", "others_left_out", "refused_key", "result", "resume_id", "state", "steps_skipped", "write"]
    class Result(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    DONE: LeaseResponse.Result
    EXISTS: LeaseResponse.Result
    KEYS_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    LIST_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    NOT_FOUND: LeaseResponse.Result
    OTHERS_LEFT_OUT_FIELD_NUMBER: _ClassVar[int]
    REFUSED: LeaseResponse.Result
    REFUSED_KEY_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    RESUME_ID_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    STEPS_SKIPPED_FIELD_NUMBER: _ClassVar[int]
    WRITE_FIELD_NUMBER: _ClassVar[int]
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    lease: Lease
    list: _containers.RepeatedCompositeFieldContainer[Lease]
    more: bool
    others_left_out: bool
    refused_key: bytes
    result: LeaseResponse.Result
    resume_id: int
    state: HoldState
    steps_skipped: bool
    write: WriteResponse
    def __init__(self, result: _Optional[_Union[LeaseResponse.Result, str]] = ..., lease: _Optional[_Union[Lease, _Mapping]] = ..., write: _Optional[_Union[WriteResponse, _Mapping]] = ..., keys: _Optional[_Iterable[bytes]] = ..., list: _Optional[_Iterable[_Union[Lease, _Mapping]]] = ..., more: bool = ..., state: _Optional[_Union[HoldState, str]] = ..., refused_key: _Optional[bytes] = ..., steps_skipped: bool = ..., others_left_out: bool = ..., resume_id: _Optional[int] = ...) -> None: ...

class LockRequest(_message.Message):
    __slots__ = ["keep_place", "key", "lease", "value", "wait_ms", "waiter"]
    KEEP_PLACE_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    WAITER_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    keep_place: bool
    key: bytes
    lease: int
    value: bytes
    wait_ms: int
    waiter: bytes
    def __init__(self, lease: _Optional[int] = ..., key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., waiter: _Optional[bytes] = ..., wait_ms: _Optional[int] = ..., keep_place: bool = ...) -> None: ...

class LookUpRequest(_message.Message):
    __slots__ = ["idempotency_key", "owner", "scope"]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    SCOPE_FIELD_NUMBER: _ClassVar[int]
    idempotency_key: bytes
    owner: str
    scope: bytes
    def __init__(self, idempotency_key: _Optional[bytes] = ..., scope: _Optional[bytes] = ..., owner: _Optional[str] = ...) -> None: ...

class LookUpResponse(_message.Message):
    __slots__ = ["found", "outcome"]
    FOUND_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    found: bool
    outcome: WriteResponse
    def __init__(self, found: bool = ..., outcome: _Optional[_Union[WriteResponse, _Mapping]] = ...) -> None: ...

class Operation(_message.Message):
    __slots__ = ["add", "clear", "expires_at_ms", "insert", "keep_ttl", "key", "max", "may_damage_ledgers", "min", "put", "remove", "ttl_ms"]
    ADD_FIELD_NUMBER: _ClassVar[int]
    CLEAR_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    INSERT_FIELD_NUMBER: _ClassVar[int]
    KEEP_TTL_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    MAY_DAMAGE_LEDGERS_FIELD_NUMBER: _ClassVar[int]
    MIN_FIELD_NUMBER: _ClassVar[int]
    PUT_FIELD_NUMBER: _ClassVar[int]
    REMOVE_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    add: Add
    clear: Clear
    expires_at_ms: int
    insert: bytes
    keep_ttl: bool
    key: bytes
    max: int
    may_damage_ledgers: bool
    min: int
    put: bytes
    remove: Remove
    ttl_ms: int
    def __init__(self, key: _Optional[bytes] = ..., put: _Optional[bytes] = ..., insert: _Optional[bytes] = ..., remove: _Optional[_Union[Remove, _Mapping]] = ..., add: _Optional[_Union[Add, _Mapping]] = ..., max: _Optional[int] = ..., min: _Optional[int] = ..., clear: _Optional[_Union[Clear, _Mapping]] = ..., may_damage_ledgers: bool = ..., ttl_ms: _Optional[int] = ..., expires_at_ms: _Optional[int] = ..., keep_ttl: bool = ...) -> None: ...

class Outcome(_message.Message):
    __slots__ = ["absent_at_anchor", "contended_keys", "ended", "key", "lease_ended", "refusal", "replayed", "result", "standby", "state", "steps_differed", "text", "version"]
    class State(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    ABORTED: Outcome.State
    ABSENT_AT_ANCHOR_FIELD_NUMBER: _ClassVar[int]
    COMMITTED: Outcome.State
    CONFLICT: Outcome.State
    CONTENDED_KEYS_FIELD_NUMBER: _ClassVar[int]
    DEADLINE: Outcome.State
    DENIED: Outcome.State
    ENDED_FIELD_NUMBER: _ClassVar[int]
    INVALID: Outcome.State
    KEY_FIELD_NUMBER: _ClassVar[int]
    LEASE_ENDED_FIELD_NUMBER: _ClassVar[int]
    OPEN: Outcome.State
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    REFUSED: Outcome.State
    REPLAYED_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    STANDBY_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    STEPS_DIFFERED_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    TOO_LARGE: Outcome.State
    UNAVAILABLE: Outcome.State
    UNKNOWN: Outcome.State
    VERSION_FIELD_NUMBER: _ClassVar[int]
    absent_at_anchor: bool
    contended_keys: _containers.RepeatedScalarFieldContainer[bytes]
    ended: Reason
    key: bytes
    lease_ended: bool
    refusal: Refusal
    replayed: bool
    result: bytes
    standby: bool
    state: Outcome.State
    steps_differed: bool
    text: str
    version: int
    def __init__(self, state: _Optional[_Union[Outcome.State, str]] = ..., version: _Optional[int] = ..., refusal: _Optional[_Union[Refusal, str]] = ..., key: _Optional[bytes] = ..., text: _Optional[str] = ..., replayed: bool = ..., result: _Optional[bytes] = ..., steps_differed: bool = ..., lease_ended: bool = ..., standby: bool = ..., ended: _Optional[_Union[Reason, str]] = ..., absent_at_anchor: bool = ..., contended_keys: _Optional[_Iterable[bytes]] = ...) -> None: ...

class OutcomeRequest(_message.Message):
    __slots__ = ["anchor", "request_id"]
    ANCHOR_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    anchor: bytes
    request_id: bytes
    def __init__(self, request_id: _Optional[bytes] = ..., anchor: _Optional[bytes] = ...) -> None: ...

class PipeCall(_message.Message):
    __slots__ = ["batch_get", "confirm_hold", "delete", "get", "id", "put", "reserve_hold", "scan", "timeout_us", "transact", "unary", "write"]
    BATCH_GET_FIELD_NUMBER: _ClassVar[int]
    CONFIRM_HOLD_FIELD_NUMBER: _ClassVar[int]
    DELETE_FIELD_NUMBER: _ClassVar[int]
    GET_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    PUT_FIELD_NUMBER: _ClassVar[int]
    RESERVE_HOLD_FIELD_NUMBER: _ClassVar[int]
    SCAN_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_US_FIELD_NUMBER: _ClassVar[int]
    TRANSACT_FIELD_NUMBER: _ClassVar[int]
    UNARY_FIELD_NUMBER: _ClassVar[int]
    WRITE_FIELD_NUMBER: _ClassVar[int]
    batch_get: BatchGetRequest
    confirm_hold: LeaseRequest
    delete: DeleteRequest
    get: GetRequest
    id: int
    put: PutRequest
    reserve_hold: LeaseRequest
    scan: ScanRequest
    timeout_us: int
    transact: TransactCall
    unary: UnaryCall
    write: WriteRequest
    def __init__(self, id: _Optional[int] = ..., timeout_us: _Optional[int] = ..., get: _Optional[_Union[GetRequest, _Mapping]] = ..., batch_get: _Optional[_Union[BatchGetRequest, _Mapping]] = ..., scan: _Optional[_Union[ScanRequest, _Mapping]] = ..., put: _Optional[_Union[PutRequest, _Mapping]] = ..., delete: _Optional[_Union[DeleteRequest, _Mapping]] = ..., write: _Optional[_Union[WriteRequest, _Mapping]] = ..., reserve_hold: _Optional[_Union[LeaseRequest, _Mapping]] = ..., confirm_hold: _Optional[_Union[LeaseRequest, _Mapping]] = ..., unary: _Optional[_Union[UnaryCall, _Mapping]] = ..., transact: _Optional[_Union[TransactCall, _Mapping]] = ...) -> None: ...

class PipeReply(_message.Message):
    __slots__ = ["advice_offset", "anchor", "batch_get", "code", "delete", "get", "hint", "hold", "id", "put", "reason", "retry_after_us", "scan", "text", "transact", "unary", "write"]
    ADVICE_OFFSET_FIELD_NUMBER: _ClassVar[int]
    ANCHOR_FIELD_NUMBER: _ClassVar[int]
    BATCH_GET_FIELD_NUMBER: _ClassVar[int]
    CODE_FIELD_NUMBER: _ClassVar[int]
    DELETE_FIELD_NUMBER: _ClassVar[int]
    GET_FIELD_NUMBER: _ClassVar[int]
    HINT_FIELD_NUMBER: _ClassVar[int]
    HOLD_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    PUT_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_US_FIELD_NUMBER: _ClassVar[int]
    SCAN_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    TRANSACT_FIELD_NUMBER: _ClassVar[int]
    UNARY_FIELD_NUMBER: _ClassVar[int]
    WRITE_FIELD_NUMBER: _ClassVar[int]
    advice_offset: int
    anchor: bytes
    batch_get: BatchGetResponse
    code: int
    delete: DeleteResponse
    get: GetResponse
    hint: Hint
    hold: LeaseResponse
    id: int
    put: PutResponse
    reason: Reason
    retry_after_us: int
    scan: ScanResponse
    text: str
    transact: TransactResponse
    unary: bytes
    write: WriteResponse
    def __init__(self, id: _Optional[int] = ..., code: _Optional[int] = ..., text: _Optional[str] = ..., retry_after_us: _Optional[int] = ..., get: _Optional[_Union[GetResponse, _Mapping]] = ..., batch_get: _Optional[_Union[BatchGetResponse, _Mapping]] = ..., scan: _Optional[_Union[ScanResponse, _Mapping]] = ..., put: _Optional[_Union[PutResponse, _Mapping]] = ..., delete: _Optional[_Union[DeleteResponse, _Mapping]] = ..., write: _Optional[_Union[WriteResponse, _Mapping]] = ..., hold: _Optional[_Union[LeaseResponse, _Mapping]] = ..., unary: _Optional[bytes] = ..., transact: _Optional[_Union[TransactResponse, _Mapping]] = ..., anchor: _Optional[bytes] = ..., reason: _Optional[_Union[Reason, str]] = ..., advice_offset: _Optional[int] = ..., hint: _Optional[_Union[Hint, _Mapping]] = ...) -> None: ...

class PipeRequest(_message.Message):
    __slots__ = ["calls"]
    CALLS_FIELD_NUMBER: _ClassVar[int]
    calls: _containers.RepeatedCompositeFieldContainer[PipeCall]
    def __init__(self, calls: _Optional[_Iterable[_Union[PipeCall, _Mapping]]] = ...) -> None: ...

class PipeResponse(_message.Message):
    __slots__ = ["coming", "leaving", "replies", "serving"]
    COMING_FIELD_NUMBER: _ClassVar[int]
    LEAVING_FIELD_NUMBER: _ClassVar[int]
    REPLIES_FIELD_NUMBER: _ClassVar[int]
    SERVING_FIELD_NUMBER: _ClassVar[int]
    coming: PipeReply
    leaving: bool
    replies: _containers.RepeatedCompositeFieldContainer[PipeReply]
    serving: bool
    def __init__(self, replies: _Optional[_Iterable[_Union[PipeReply, _Mapping]]] = ..., serving: bool = ..., leaving: bool = ..., coming: _Optional[_Union[PipeReply, _Mapping]] = ...) -> None: ...

class PutRequest(_message.Message):
    __slots__ = ["key", "may_damage_ledgers", "request_id", "ttl_ms", "value"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    MAY_DAMAGE_LEDGERS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    may_damage_ledgers: bool
    request_id: bytes
    ttl_ms: int
    value: bytes
    def __init__(self, key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., request_id: _Optional[bytes] = ..., may_damage_ledgers: bool = ..., ttl_ms: _Optional[int] = ...) -> None: ...

class PutResponse(_message.Message):
    __slots__ = ["replayed", "version"]
    REPLAYED_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    replayed: bool
    version: int
    def __init__(self, version: _Optional[int] = ..., replayed: bool = ...) -> None: ...

class Remove(_message.Message):
    __slots__ = ["has_value"]
    HAS_VALUE_FIELD_NUMBER: _ClassVar[int]
    has_value: bool
    def __init__(self, has_value: bool = ...) -> None: ...

class RoleRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class RoleResponse(_message.Message):
    __slots__ = ["cluster_version", "drill", "promoted_at", "reached", "switched", "unproven"]
    CLUSTER_VERSION_FIELD_NUMBER: _ClassVar[int]
    DRILL_FIELD_NUMBER: _ClassVar[int]
    PROMOTED_AT_FIELD_NUMBER: _ClassVar[int]
    REACHED_FIELD_NUMBER: _ClassVar[int]
    SWITCHED_FIELD_NUMBER: _ClassVar[int]
    UNPROVEN_FIELD_NUMBER: _ClassVar[int]
    cluster_version: int
    drill: bool
    promoted_at: int
    reached: int
    switched: bool
    unproven: bool
    def __init__(self, promoted_at: _Optional[int] = ..., switched: bool = ..., unproven: bool = ..., cluster_version: _Optional[int] = ..., reached: _Optional[int] = ..., drill: bool = ...) -> None: ...

class Row(_message.Message):
    __slots__ = ["expires_at_ms", "key", "lease", "value", "version"]
    EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    expires_at_ms: int
    key: bytes
    lease: int
    value: bytes
    version: int
    def __init__(self, key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., version: _Optional[int] = ..., lease: _Optional[int] = ..., expires_at_ms: _Optional[int] = ...) -> None: ...

class ScanRequest(_message.Message):
    __slots__ = ["at", "byte_limit", "claim", "end", "keys_only", "max_age_ms", "mode", "page_token", "per_range", "reverse", "row_limit", "start", "with_leases"]
    AT_FIELD_NUMBER: _ClassVar[int]
    BYTE_LIMIT_FIELD_NUMBER: _ClassVar[int]
    CLAIM_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    KEYS_ONLY_FIELD_NUMBER: _ClassVar[int]
    MAX_AGE_MS_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    PER_RANGE_FIELD_NUMBER: _ClassVar[int]
    REVERSE_FIELD_NUMBER: _ClassVar[int]
    ROW_LIMIT_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    WITH_LEASES_FIELD_NUMBER: _ClassVar[int]
    at: int
    byte_limit: int
    claim: Claim
    end: bytes
    keys_only: bool
    max_age_ms: int
    mode: ReadMode
    page_token: bytes
    per_range: bool
    reverse: bool
    row_limit: int
    start: bytes
    with_leases: bool
    def __init__(self, start: _Optional[bytes] = ..., end: _Optional[bytes] = ..., reverse: bool = ..., keys_only: bool = ..., row_limit: _Optional[int] = ..., byte_limit: _Optional[int] = ..., mode: _Optional[_Union[ReadMode, str]] = ..., at: _Optional[int] = ..., max_age_ms: _Optional[int] = ..., per_range: bool = ..., page_token: _Optional[bytes] = ..., claim: _Optional[_Union[Claim, _Mapping]] = ..., with_leases: bool = ...) -> None: ...

class ScanResponse(_message.Message):
    __slots__ = ["as_of", "cluster_version", "more", "next_page_token", "ranges_left", "resume", "rows", "takes_loads"]
    AS_OF_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_VERSION_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    RANGES_LEFT_FIELD_NUMBER: _ClassVar[int]
    RESUME_FIELD_NUMBER: _ClassVar[int]
    ROWS_FIELD_NUMBER: _ClassVar[int]
    TAKES_LOADS_FIELD_NUMBER: _ClassVar[int]
    as_of: int
    cluster_version: int
    more: bool
    next_page_token: bytes
    ranges_left: int
    resume: bytes
    rows: _containers.RepeatedCompositeFieldContainer[Row]
    takes_loads: bool
    def __init__(self, rows: _Optional[_Iterable[_Union[Row, _Mapping]]] = ..., more: bool = ..., as_of: _Optional[int] = ..., resume: _Optional[bytes] = ..., next_page_token: _Optional[bytes] = ..., ranges_left: _Optional[int] = ..., cluster_version: _Optional[int] = ..., takes_loads: bool = ...) -> None: ...

class SplitKeysRequest(_message.Message):
    __slots__ = ["at_ranges", "end", "parts", "start"]
    AT_RANGES_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    PARTS_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    at_ranges: bool
    end: bytes
    parts: int
    start: bytes
    def __init__(self, start: _Optional[bytes] = ..., end: _Optional[bytes] = ..., parts: _Optional[int] = ..., at_ranges: bool = ...) -> None: ...

class SplitKeysResponse(_message.Message):
    __slots__ = ["keys"]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, keys: _Optional[_Iterable[bytes]] = ...) -> None: ...

class StatementRequest(_message.Message):
    __slots__ = ["after", "cursor", "key", "limit", "newest_first", "until"]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    NEWEST_FIRST_FIELD_NUMBER: _ClassVar[int]
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    after: int
    cursor: str
    key: bytes
    limit: int
    newest_first: bool
    until: int
    def __init__(self, key: _Optional[bytes] = ..., after: _Optional[int] = ..., until: _Optional[int] = ..., newest_first: bool = ..., limit: _Optional[int] = ..., cursor: _Optional[str] = ...) -> None: ...

class StatementResponse(_message.Message):
    __slots__ = ["closing", "cursor", "entries"]
    CLOSING_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    closing: BalanceResponse
    cursor: str
    entries: _containers.RepeatedCompositeFieldContainer[JournalEntry]
    def __init__(self, entries: _Optional[_Iterable[_Union[JournalEntry, _Mapping]]] = ..., cursor: _Optional[str] = ..., closing: _Optional[_Union[BalanceResponse, _Mapping]] = ...) -> None: ...

class TransactCall(_message.Message):
    __slots__ = ["steps", "transaction"]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    TRANSACTION_FIELD_NUMBER: _ClassVar[int]
    steps: _containers.RepeatedCompositeFieldContainer[TransactRequest]
    transaction: int
    def __init__(self, transaction: _Optional[int] = ..., steps: _Optional[_Iterable[_Union[TransactRequest, _Mapping]]] = ...) -> None: ...

class TransactRequest(_message.Message):
    __slots__ = ["batch_get", "begin", "commit", "for_update", "get", "lease", "lock", "roll_back_to", "scan", "snapshot", "write"]
    BATCH_GET_FIELD_NUMBER: _ClassVar[int]
    BEGIN_FIELD_NUMBER: _ClassVar[int]
    COMMIT_FIELD_NUMBER: _ClassVar[int]
    FOR_UPDATE_FIELD_NUMBER: _ClassVar[int]
    GET_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    LOCK_FIELD_NUMBER: _ClassVar[int]
    ROLL_BACK_TO_FIELD_NUMBER: _ClassVar[int]
    SCAN_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    WRITE_FIELD_NUMBER: _ClassVar[int]
    batch_get: BatchGetRequest
    begin: Begin
    commit: Commit
    for_update: bool
    get: GetRequest
    lease: int
    lock: bool
    roll_back_to: int
    scan: ScanRequest
    snapshot: bool
    write: WriteRequest
    def __init__(self, begin: _Optional[_Union[Begin, _Mapping]] = ..., get: _Optional[_Union[GetRequest, _Mapping]] = ..., batch_get: _Optional[_Union[BatchGetRequest, _Mapping]] = ..., scan: _Optional[_Union[ScanRequest, _Mapping]] = ..., write: _Optional[_Union[WriteRequest, _Mapping]] = ..., roll_back_to: _Optional[int] = ..., commit: _Optional[_Union[Commit, _Mapping]] = ..., for_update: bool = ..., lease: _Optional[int] = ..., snapshot: bool = ..., lock: bool = ...) -> None: ...

class TransactResponse(_message.Message):
    __slots__ = ["anchor", "guarded", "heartbeat", "outcome", "read", "request_id", "savepoint", "sends_heartbeats", "snapshot"]
    ANCHOR_FIELD_NUMBER: _ClassVar[int]
    GUARDED_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    SAVEPOINT_FIELD_NUMBER: _ClassVar[int]
    SENDS_HEARTBEATS_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    anchor: bytes
    guarded: Interval
    heartbeat: bool
    outcome: Outcome
    read: PipeReply
    request_id: bytes
    savepoint: int
    sends_heartbeats: bool
    snapshot: int
    def __init__(self, outcome: _Optional[_Union[Outcome, _Mapping]] = ..., request_id: _Optional[bytes] = ..., anchor: _Optional[bytes] = ..., savepoint: _Optional[int] = ..., read: _Optional[_Union[PipeReply, _Mapping]] = ..., sends_heartbeats: bool = ..., heartbeat: bool = ..., guarded: _Optional[_Union[Interval, _Mapping]] = ..., snapshot: _Optional[int] = ...) -> None: ...

class UnaryCall(_message.Message):
    __slots__ = ["method", "request"]
    METHOD_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    method: str
    request: bytes
    def __init__(self, method: _Optional[str] = ..., request: _Optional[bytes] = ...) -> None: ...

class Unchanged(_message.Message):
    __slots__ = ["end", "version"]
    END_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    end: bytes
    version: int
    def __init__(self, end: _Optional[bytes] = ..., version: _Optional[int] = ...) -> None: ...

class WatchRequest(_message.Message):
    __slots__ = ["after", "intervals", "ordered", "previous_values"]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    INTERVALS_FIELD_NUMBER: _ClassVar[int]
    ORDERED_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_VALUES_FIELD_NUMBER: _ClassVar[int]
    after: int
    intervals: _containers.RepeatedCompositeFieldContainer[Interval]
    ordered: bool
    previous_values: bool
    def __init__(self, intervals: _Optional[_Iterable[_Union[Interval, _Mapping]]] = ..., after: _Optional[int] = ..., previous_values: bool = ..., ordered: bool = ...) -> None: ...

class WatchResponse(_message.Message):
    __slots__ = ["compacted", "events", "history_broken", "progress"]
    COMPACTED_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    HISTORY_BROKEN_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    compacted: int
    events: _containers.RepeatedCompositeFieldContainer[Event]
    history_broken: bool
    progress: int
    def __init__(self, events: _Optional[_Iterable[_Union[Event, _Mapping]]] = ..., progress: _Optional[int] = ..., compacted: _Optional[int] = ..., history_broken: bool = ...) -> None: ...

class WriteRequest(_message.Message):
    __slots__ = ["claim_age", "fallback_lease", "fingerprint", "guards", "hold_ends", "idempotency_key", "operations", "priority", "request_id", "result", "same_steps", "scope"]
    CLAIM_AGE_FIELD_NUMBER: _ClassVar[int]
    FALLBACK_LEASE_FIELD_NUMBER: _ClassVar[int]
    FINGERPRINT_FIELD_NUMBER: _ClassVar[int]
    GUARDS_FIELD_NUMBER: _ClassVar[int]
    HOLD_ENDS_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    OPERATIONS_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    SAME_STEPS_FIELD_NUMBER: _ClassVar[int]
    SCOPE_FIELD_NUMBER: _ClassVar[int]
    claim_age: int
    fallback_lease: int
    fingerprint: bytes
    guards: _containers.RepeatedCompositeFieldContainer[Guard]
    hold_ends: _containers.RepeatedCompositeFieldContainer[HoldEnd]
    idempotency_key: bytes
    operations: _containers.RepeatedCompositeFieldContainer[Operation]
    priority: Priority
    request_id: bytes
    result: bytes
    same_steps: bool
    scope: bytes
    def __init__(self, request_id: _Optional[bytes] = ..., guards: _Optional[_Iterable[_Union[Guard, _Mapping]]] = ..., operations: _Optional[_Iterable[_Union[Operation, _Mapping]]] = ..., priority: _Optional[_Union[Priority, str]] = ..., claim_age: _Optional[int] = ..., idempotency_key: _Optional[bytes] = ..., result: _Optional[bytes] = ..., fingerprint: _Optional[bytes] = ..., same_steps: bool = ..., hold_ends: _Optional[_Iterable[_Union[HoldEnd, _Mapping]]] = ..., scope: _Optional[bytes] = ..., fallback_lease: _Optional[int] = ...) -> None: ...

class WriteResponse(_message.Message):
    __slots__ = ["anchor", "hold_key", "index", "may_be_own", "number", "numbers", "other_attempt", "refusal", "released", "replayed", "result", "steps_differed", "text", "version", "wide_number", "wide_numbers", "written_key"]
    ANCHOR_FIELD_NUMBER: _ClassVar[int]
    HOLD_KEY_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    MAY_BE_OWN_FIELD_NUMBER: _ClassVar[int]
    NUMBERS_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    OTHER_ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    RELEASED_FIELD_NUMBER: _ClassVar[int]
    REPLAYED_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    STEPS_DIFFERED_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    WIDE_NUMBERS_FIELD_NUMBER: _ClassVar[int]
    WIDE_NUMBER_FIELD_NUMBER: _ClassVar[int]
    WRITTEN_KEY_FIELD_NUMBER: _ClassVar[int]
    anchor: bytes
    hold_key: bytes
    index: int
    may_be_own: bool
    number: int
    numbers: _containers.RepeatedScalarFieldContainer[int]
    other_attempt: bool
    refusal: Refusal
    released: bool
    replayed: bool
    result: bytes
    steps_differed: bool
    text: str
    version: int
    wide_number: str
    wide_numbers: _containers.RepeatedScalarFieldContainer[str]
    written_key: bytes
    def __init__(self, refusal: _Optional[_Union[Refusal, str]] = ..., text: _Optional[str] = ..., replayed: bool = ..., version: _Optional[int] = ..., index: _Optional[int] = ..., number: _Optional[int] = ..., numbers: _Optional[_Iterable[int]] = ..., other_attempt: bool = ..., anchor: _Optional[bytes] = ..., released: bool = ..., result: _Optional[bytes] = ..., steps_differed: bool = ..., wide_number: _Optional[str] = ..., wide_numbers: _Optional[_Iterable[str]] = ..., hold_key: _Optional[bytes] = ..., written_key: _Optional[bytes] = ..., may_be_own: bool = ...) -> None: ...

class ReadMode(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class Priority(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class Refusal(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class HoldState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class Reason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []
