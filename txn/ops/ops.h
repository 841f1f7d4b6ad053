/* Operations: a row of traits for each kind, and the one function that applies them. Other code
 * asks for a trait, so a new kind needs no case there. Threads: any. */
#ifndef FLOTILLA_TXN_OPS_OPS_H
#define FLOTILLA_TXN_OPS_OPS_H

#include "base/assert.h"
#include "base/codec.h"
#include "base/containers/arena.h"
#include "txn/number.h"

/* Stored. A command's bytes use 5 to 8, 11 to 15, 17 and 18 for variants (command.c). */
enum txn_op_kind {
    TXN_OP_PUT = 1,
    TXN_OP_DELETE,     /* of an absent key: fine, changes nothing */
    TXN_OP_INSERT,     /* refused when the key exists */
    TXN_OP_ADD,        /* adds `delta`; refused when the result would leave [minimum, maximum] */
    TXN_OP_MAX = 9,    /* keeps the greater of the two numbers; an absent key takes `number` */
    TXN_OP_MIN,        /* likewise the smaller */
    TXN_OP_CLEAR = 16, /* deletes the keys from `key` up to `value`. Since cluster version 11. */
};
#define TXN_OP_KINDS_END 17U /* above every kind */

struct txn_op {
    enum txn_op_kind kind;
    bool escrow; /* ADD: it has no result, and so may share its key with others that have none */
    /* PUT: it looks at the version before the command, and writes a row that has its create
     * timestamp, its count plus one, and `lease` (storage/row_meta.h). Since cluster version 5;
     * an INSERT since version 10. */
    bool tracked;
    /* ADD: an absent key is refused as NOT_A_NUMBER. Since cluster version 6. */
    bool needs_key;
    /* ADD, since cluster version 7: */
    bool must_exist; /* an absent key is refused as MISSING */
    bool wide;       /* its amounts, and the key's number, may have 128 bits */
    bool journal;    /* it leaves an entry in the key's journal (txn/journal/entry.h) */
    /* ADD of a hold: its give-back is dropped if the key is gone. Only leases/ reads and stores
     * this; a command's bytes do not have it. */
    bool give_back_if_exists;
    /* Its key is the scope of an idempotency key, and so the command's anchor. The request record
     * is a row of its own there, whatever the operation is. Since cluster version 8. */
    bool is_scope;
    /* A layer has made it, so it needs ACCESS_LEDGER in place of `write`. No client can
     * set this. Since cluster version 8. */
    bool is_bookkeeping;
    /* It passes the safeguards (txn/safeguards.h). Since cluster version 9. */
    bool has_consent;
    /* DELETE: the sender's guards make sure that the key has a value. A command of one range then
     * writes the deletion without a read. Since cluster version 10. */
    bool has_value;
    /* DELETE: it is a leader's, and deletes the key only if that is due (txn/ttl/overdue.h). Since
     * cluster version 11. */
    bool if_due;
    /* A key that has a value keeps its deadline, its lease or its permanence, so `ttl_ms` and
     * `deadline_ms` are for a new key alone. Since cluster version 11. */
    bool keeps_ttl;
    struct slice key;
    struct slice value; /* PUT, INSERT; of an ADD, the note of its entry; of a CLEAR, its end */
    union {
        int64_t number; /* MAX, MIN */
        int64_t lease;  /* if it is tracked; 0: none */
        uint64_t as_of; /* CLEAR: it spares the keys whose version is above this; 0: none */
    };
    /* At most one is not 0. The key expires so long after the commit, or at that time. Before
     * cluster version 11, only a PUT or an INSERT has `ttl_ms`, which its router turns into a lease
     * (router/expiring/expiring.h). */
    uint64_t ttl_ms, deadline_ms;
    txn_amount delta, minimum, maximum; /* ADD; the bounds are inclusive (txn_add_least) */
};

/* The bounds of an add that has none. */
static inline txn_amount txn_add_least(const struct txn_op *add) {
    return add->wide ? TXN_AMOUNT_MIN : INT64_MIN;
}

static inline txn_amount txn_add_most(const struct txn_op *add) {
    return add->wide ? TXN_AMOUNT_MAX : INT64_MAX;
}

static inline bool txn_add_takes(const struct txn_op *add, txn_amount amount) {
    return add->wide || !txn_amount_is_wide(amount);
}

/* What an operation has beside its key. A DELTA comes with its bounds. */
enum txn_operand {
    TXN_OPERAND_NONE,
    TXN_OPERAND_VALUE,
    TXN_OPERAND_DELTA,
    TXN_OPERAND_NUMBER,
    TXN_OPERAND_END
};

struct txn_op_traits {
    const char *name; /* NULL: there is no such kind */
    enum txn_operand operand;
    bool reads;    /* its outcome tells about the key's value */
    bool inserts;  /* it succeeds once per key, which becomes its command's anchor */
    bool tracks;   /* it may be `tracked`, and otherwise does not look at the key */
    bool computes; /* it makes a new number of the key's number, and returns that */
    bool adds;     /* it may be an `escrow`, and a hold can undo it */
};

static inline const struct txn_op_traits *txn_op_traits(enum txn_op_kind kind) {
    static const struct txn_op_traits rows[TXN_OP_KINDS_END] = {
        [TXN_OP_PUT] = {"put", TXN_OPERAND_VALUE, .tracks = true},
        [TXN_OP_DELETE] = {"delete", TXN_OPERAND_NONE, .reads = false},
        [TXN_OP_INSERT] = {"insert", TXN_OPERAND_VALUE, .reads = true, .inserts = true},
        [TXN_OP_ADD] = {"add", TXN_OPERAND_DELTA, .reads = true, .computes = true, .adds = true},
        [TXN_OP_MAX] = {"max", TXN_OPERAND_NUMBER, .reads = true, .computes = true},
        [TXN_OP_MIN] = {"min", TXN_OPERAND_NUMBER, .reads = true, .computes = true},
        [TXN_OP_CLEAR] = {"clear", TXN_OPERAND_END, .reads = false},
    };
    return &rows[(unsigned)kind < TXN_OP_KINDS_END ? kind : 0];
}

/* Of the span that it writes; empty: it writes one key. */
static inline struct slice txn_op_end(const struct txn_op *op) {
    return op->kind == TXN_OP_CLEAR ? op->value : SLICE_EMPTY;
}

static inline bool txn_op_writes(const struct txn_op *op, struct slice key) {
    if (op->kind != TXN_OP_CLEAR) return slice_equal(op->key, key);
    return slice_compare(op->key, key) <= 0 && slice_compare(key, op->value) < 0;
}

static inline bool txn_ops_have_clear(const struct txn_op *ops, uint32_t count) {
    for (uint32_t i = 0; i < count; i++)
        if (ops[i].kind == TXN_OP_CLEAR) return true;
    return false;
}

static inline bool txn_op_has_result(const struct txn_op *op) {
    return txn_op_traits(op->kind)->computes && !op->escrow;
}

static inline bool txn_op_has_add_options(const struct txn_op *op) {
    return op->must_exist || op->wide || op->journal;
}

/* Whether it says anything about the key's expiry. Any other write makes its key permanent. */
static inline bool txn_op_has_ttl(const struct txn_op *op) {
    return op->ttl_ms > 0 || op->deadline_ms > 0 || op->keeps_ttl;
}

/* Whether it is such an operation that cluster version 10 lacks. */
static inline bool txn_op_needs_deadlines(const struct txn_op *op) {
    return op->deadline_ms > 0 || op->keeps_ttl ||
           (op->ttl_ms > 0 && txn_op_traits(op->kind)->operand != TXN_OPERAND_VALUE);
}

static inline bool txn_ops_have_ttl(const struct txn_op *ops, uint32_t count) {
    for (uint32_t i = 0; i < count; i++)
        if (txn_op_has_ttl(&ops[i])) return true;
    return false;
}

static inline bool txn_op_is_blind_put(const struct txn_op *op) {
    return txn_op_traits(op->kind)->tracks && !op->tracked && !op->keeps_ttl;
}

/* Writes that do so to one key conflict. Escrows share theirs, and a key is inserted once. */
static inline bool txn_op_overwrites(const struct txn_op *op) {
    return !txn_op_traits(op->kind)->inserts && !op->escrow;
}

/* The options of an add as one byte, for commands and for the timers of holds. */
static inline void txn_add_options_encode(struct buf *out, const struct txn_op *add) {
    encode_u8(out, (uint8_t)(add->escrow | add->needs_key << 1 | add->must_exist << 2 |
                             add->wide << 3 | add->journal << 4));
}

static inline void txn_add_options_decode(struct decoder *in, struct txn_op *add) {
    uint8_t bits = decode_u8(in);
    add->escrow = bits & 1;
    add->needs_key = bits >> 1 & 1;
    add->must_exist = bits >> 2 & 1;
    add->wide = bits >> 3 & 1;
    add->journal = bits >> 4 & 1;
    if (bits >> 5) in->failed = true;
}

/* Likewise. */
static inline void txn_operand_encode(struct buf *out, const struct txn_op *op) {
    enum txn_operand operand = txn_op_traits(op->kind)->operand;
    if (operand == TXN_OPERAND_VALUE || operand == TXN_OPERAND_END) encode_bytes(out, op->value);
    if (operand == TXN_OPERAND_END) encode_varint(out, op->as_of);
    if (operand == TXN_OPERAND_NUMBER) encode_zigzag(out, op->number);
    if (operand != TXN_OPERAND_DELTA) return;
    txn_amount_encode(out, op->delta);
    txn_amount_encode(out, op->minimum);
    txn_amount_encode(out, op->maximum);
    if (op->journal) encode_bytes(out, op->value);
}

/* That of op->kind and its options. `in` fails if the kind is unknown. */
static inline void txn_operand_decode(struct decoder *in, struct txn_op *op) {
    const struct txn_op_traits *traits = txn_op_traits(op->kind);
    if (!traits->name) in->failed = true;
    if (traits->operand == TXN_OPERAND_VALUE || traits->operand == TXN_OPERAND_END)
        op->value = decode_bytes(in);
    if (traits->operand == TXN_OPERAND_END) op->as_of = decode_varint(in);
    if (traits->operand == TXN_OPERAND_NUMBER) op->number = decode_zigzag(in);
    if (traits->operand != TXN_OPERAND_DELTA) return;
    op->delta = op->wide ? txn_amount_decode(in) : decode_zigzag(in);
    op->minimum = op->wide ? txn_amount_decode(in) : decode_zigzag(in);
    op->maximum = op->wide ? txn_amount_decode(in) : decode_zigzag(in);
    if (op->journal) op->value = decode_bytes(in);
}

/* Why a command was refused; a deterministic rejection, the same on every replica. */
enum txn_result {
    TXN_DONE = 0,
    TXN_REFUSED_GUARD = 1,             /* index: the guard */
    TXN_REFUSED_EXISTS = 2,            /* index: the insert */
    TXN_REFUSED_NOT_A_NUMBER = 3,      /* index: the operation; the stored value is not a number */
    TXN_REFUSED_OVERFLOW = 4,          /* index: the operation; a number is too wide for it */
    TXN_REFUSED_BOUND = 5,             /* index: the add; number: what the key holds now */
    TXN_REFUSED_REQUEST_ID_REUSED = 6, /* same id, different command, which stands */
    TXN_REFUSED_WRONG_RANGE = 7, /* a key is outside the range by now; retry after looking it up */
    TXN_REFUSED_WORK = 8, /* more than TXN_COMMAND_STEPS_MAX; index: the guard, or behind them the
                             operation, at which it was too much */
    TXN_REFUSED_TOO_OLD = 9, /* index: an UNCHANGED guard whose version is from before the history
                                that is kept */
    /* Never told to clients, nor kept in records: */
    TXN_LOCKED = 10,    /* detail: by whom (txn_lock_encode); nothing was evaluated */
    TXN_ENDED = 11,     /* the attempt is rolled back, or will be: it locks nothing here any more */
    TXN_COMMITTED = 12, /* commit_ts: when */
    TXN_ALIVE = 13,     /* to PUSH. commit_ts: the last sign of life; number: ms left to live */
    /* Refusals again, since cluster version 7. `index` is the add: */
    TXN_REFUSED_MISSING = 14,
    TXN_REFUSED_JOURNAL_KEYS = 15,  /* other keys lie at the head of its journal */
    TXN_REFUSED_JOURNAL_BOUND = 16, /* a range begins there */
    /* Only routers say these: */
    TXN_REFUSED_MISMATCH = 17,   /* the idempotency key belongs to another request */
    TXN_REFUSED_HOLD_ENDED = 18, /* index: the hold that the write was to confirm or release */
    /* index: a clear that lacks consent; detail: a protected key in its span. No record keeps it,
     * and clients hear of it as an invalid request. */
    TXN_REFUSED_PROTECTED = 19,
};
/* Of those that records and clients know. */
#define TXN_RESULT_LAST TXN_REFUSED_HOLD_ENDED

/* DONE or a refusal, as opposed to what only routers hear. */
static inline bool txn_result_is_verdict(enum txn_result result) {
    return result < TXN_LOCKED || result > TXN_ALIVE;
}

/* What a key holds. */
struct txn_value {
    bool exists;
    bool is_number; /* `number` stands in place of `bytes` */
    struct slice bytes;
    txn_amount number; /* 0 if it does not exist */
};

/* Makes value->number known, for an operation that computes; or says why it is refused. */
static inline enum txn_result txn_value_parse(struct txn_value *value, const struct txn_op *op) {
    if (!value->exists && op->must_exist) return TXN_REFUSED_MISSING;
    if (!value->exists) return op->needs_key ? TXN_REFUSED_NOT_A_NUMBER : TXN_DONE;
    if (!value->is_number && !txn_amount_parse(value->bytes, &value->number))
        return TXN_REFUSED_NOT_A_NUMBER;
    return txn_add_takes(op, value->number) ? TXN_DONE : TXN_REFUSED_OVERFLOW;
}

static inline struct slice txn_value_bytes(const struct txn_value *value, struct arena *arena) {
    if (!value->is_number) return value->bytes;
    uint8_t *text = arena_alloc(arena, TXN_AMOUNT_TEXT_BYTES_MAX);
    return slice_make(text, txn_amount_format(value->number, text));
}

/* Changes the value, unless it refuses. After REFUSED_BOUND, value->number is the present one. */
static inline enum txn_result txn_op_apply(const struct txn_op *op, struct txn_value *value) {
    const struct txn_op_traits *traits = txn_op_traits(op->kind);
    txn_amount number = 0;
    if (traits->inserts && value->exists) return TXN_REFUSED_EXISTS;
    enum txn_result parsed = traits->computes ? txn_value_parse(value, op) : TXN_DONE;
    if (parsed != TXN_DONE) return parsed;
    switch (op->kind) {
    case TXN_OP_PUT:
    case TXN_OP_INSERT:
        *value = (struct txn_value){.exists = true, .bytes = op->value};
        return TXN_DONE;
    case TXN_OP_DELETE:
    case TXN_OP_CLEAR:
        *value = (struct txn_value){0};
        return TXN_DONE;
    case TXN_OP_ADD:
        if (__builtin_add_overflow(value->number, op->delta, &number) || !txn_add_takes(op, number))
            return TXN_REFUSED_OVERFLOW;
        if (number < op->minimum || number > op->maximum) return TXN_REFUSED_BOUND;
        break;
    case TXN_OP_MAX:
        number = value->exists && value->number > op->number ? value->number : op->number;
        break;
    case TXN_OP_MIN:
        number = value->exists && value->number < op->number ? value->number : op->number;
        break;
    }
    ASSERT(traits->computes); /* the decoder lets no unknown kind through */
    *value = (struct txn_value){.exists = true, .is_number = true, .number = number};
    return TXN_DONE;
}

#endif
