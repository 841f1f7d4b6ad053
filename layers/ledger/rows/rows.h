/* The values of a ledger's rows; keys.h has their keys.
 *
 *   terms   text: currency ‖ decimals ‖ state ‖ floor ‖ ceiling, with a blank between them, such as
 *           "EUR 2 open 0 none". A bound is an amount or "none". The ceiling "counting" is none,
 *           but `counts_posted`. The state "importing" adds two numbers: the date and the version
 *           of the newest entry. Terms that have a stamp end with "copy" and a number.
 *   note    of an entry, in both journals. Text: kind ‖ change of the held amount ‖ transfer's id,
 *           such as "transfer 0 order-17"
 *   record  format u8 (1) ‖ kind u8 ‖ imported u8 ‖ version varint ‖ moment varint ‖ digest (16) ‖
 *           id ‖ of ‖ data ‖ cause u8 ‖ if declined: account ‖ index varint ‖ refusal u8 ‖
 *           leg count varint ‖ each: account ‖ currency ‖ amount ‖ of a posting: released
 *   end     format u8 (1) ‖ kind u8 ‖ version varint ‖ posting's id
 *
 * From cluster version 9:
 *
 *   record    with a user, or redacted: format u8 (2) ‖ as above ‖ user ‖ redacted u8
 *   record    of an adjustment, or with a flag: format u8 (3) ‖ as format 2 ‖ flags u8 (1 forced,
 *             2 keep_open, 4 may_exceed, 8 is_late). An adjustment's legs have `released` too.
 *   end       with progress: format u8 (2) ‖ as above ‖ progress, as a text
 *   progress  deadline varint ‖ leg count varint ‖ each: the amount that remains ‖
 *             count varint ‖ each: a posting's id ‖ count varint ‖ each: an adjustment's id
 *   change    format u8 (1) ‖ version varint ‖ what u8 ‖ change id ‖ user ‖ terms
 *   decision  format u8 (1) ‖ snapshot varint ‖ digest (16) ‖ subject ‖ change id ‖ result u8 ‖
 *             cause u8 ‖ account ‖ index varint ‖ text
 *
 * In the binary rows, texts have a varint length, and amounts are as in txn/number.h. A `version`
 * is 0 where it is the row's own; a row that is imported, copied or redacted must state it.
 *
 * What is decoded borrows from the bytes, and from the arena. Threads: any. */
#ifndef FLOTILLA_LEDGER_ROWS_ROWS_H
#define FLOTILLA_LEDGER_ROWS_ROWS_H

#include "layers/ledger/limits.h"
#include "layers/ledger/rows/enums.h"
#include "layers/ledger/rows/keys.h"
#include "txn/ops/ops.h"

/* ---- terms ---- */

struct ledger_bound {
    bool is_set;
    txn_amount amount; /* 0 if it is not */
};

struct ledger_terms {
    char currency[LEDGER_CURRENCY_BYTES_MAX + 1];
    uint8_t decimals;
    enum ledger_state state;
    struct ledger_bound floor, ceiling;
    /* Movements keep the counter `posted`. It is right only while there is a ceiling: before that,
     * it lacks what the account had when the counting began. */
    bool counts_posted;
    uint64_t imported_ms, imported_version; /* IMPORTING: of the newest entry; 0: it has none */
    uint64_t copy; /* the stamp of a pause or a copy (copier/README.md); 0: it has none */
};

struct slice ledger_terms_encode(struct arena *arena, const struct ledger_terms *terms);
/* Takes only what ledger_terms_encode writes, so a guard on the text is a guard on the terms. */
bool ledger_terms_decode(struct slice value, struct ledger_terms *ret_terms);
bool ledger_bounds_equal(struct ledger_bound a, struct ledger_bound b);
bool ledger_terms_equal(const struct ledger_terms *a, const struct ledger_terms *b);
bool ledger_same_currency(const struct ledger_terms *a, const struct ledger_terms *b);
bool ledger_currency_is_valid(struct slice currency);
/* The decimals of an account that is opened without them. */
uint8_t ledger_usual_decimals(struct slice currency);
/* An amount, or "none". False: it is neither, or beyond LEDGER_AMOUNT_MAX. */
bool ledger_bound_parse(struct slice text, struct ledger_bound *ret_bound);
void ledger_bound_append(struct buf *out, struct ledger_bound bound);

static inline bool ledger_amount_fits(txn_amount amount) {
    return amount >= -LEDGER_AMOUNT_MAX && amount <= LEDGER_AMOUNT_MAX;
}

/* ---- transfers ---- */

struct ledger_leg {
    struct slice account;
    txn_amount amount;
    struct slice currency; /* empty in a request, and if the transfer is declined */
    /* Of a posting: how much it has taken out of the held amount. Of an adjustment: by how much it
     * has lowered the leg, be that a debit or a credit. */
    txn_amount released;
    enum ledger_choice choice; /* in a request */
};

struct ledger_decline {
    enum ledger_cause cause;
    struct slice account; /* empty: the cause lies with none */
    uint32_t index;       /* GUARD, OPERATION: which of the caller's, and why */
    enum txn_result refusal;
};

#define LEDGER_DIGEST_BYTES 16U

/* The outcome of an id. It never changes, except that a redaction removes its data. */
struct ledger_record {
    enum ledger_kind kind;
    bool imported;
    uint64_t version;   /* of its entries; 0 while that is not known */
    uint64_t moment_ms; /* a pending transfer's deadline, an imported one's date, or 0 */
    uint8_t digest[LEDGER_DIGEST_BYTES]; /* of what was asked */
    struct slice id, of, data;
    struct ledger_decline decline;
    uint32_t leg_count;
    struct ledger_leg *legs; /* a posting has all accounts of its pending transfer */
    struct slice user;       /* who has asked for it; empty: that is not known */
    bool redacted;           /* its data is removed, but still part of its digest */
    bool forced;
    bool keep_open, may_exceed; /* of a posting */
    bool is_late;               /* of a forced posting: it has followed an expiry */
};

/* It has only the legs that were asked for, perhaps none, and a `moment_ms` if it sets a deadline.
 * It has no other rows of its own. */
static inline bool ledger_is_adjustment(const struct ledger_record *record) {
    return record->kind == LEDGER_PENDING && record->of.len > 0;
}

/* A pending transfer that was done, and is no adjustment. Only such a one has an end or indexes. */
static inline bool ledger_is_authorization(const struct ledger_record *record) {
    return record->kind == LEDGER_PENDING && record->of.len == 0 &&
           record->decline.cause == LEDGER_CAUSE_NONE;
}

/* The position of the account's leg, or the record's `leg_count`. */
uint32_t ledger_find_leg(const struct ledger_record *record, struct slice account);

struct slice ledger_record_encode(struct arena *arena, const struct ledger_record *record);
bool ledger_record_decode(struct arena *arena, struct slice value, uint64_t row_version,
                          struct ledger_record *ret_record);

/* Of a pending transfer. One that is still open has this row from its first step on, so that the
 * insert of a call that knows nothing of that step fails, in any release. */
struct ledger_end {
    enum ledger_kind kind; /* POSTING, VOID or EXPIRY; with progress also PENDING: it is open */
    uint64_t version;      /* as in a record. While it is open, that of its last step. */
    struct slice posting;  /* the last one; of an EXPIRY, the late one if there is one */
    struct slice progress; /* authorization.h reads it; empty: it has none */
};

struct slice ledger_end_encode(struct arena *arena, const struct ledger_end *end);
bool ledger_end_decode(struct slice value, uint64_t row_version, struct ledger_end *ret_end);

/* ---- changes of accounts ---- */

enum ledger_changed {
    LEDGER_CHANGED_OPENED = 1,
    LEDGER_CHANGED_STATE = 2,
    LEDGER_CHANGED_FLOOR = 4,
    LEDGER_CHANGED_CEILING = 8,
    LEDGER_CHANGED_DATA = 16,
    /* The account has lost its data, and its transfers up to the row's place are losing theirs. */
    LEDGER_CHANGED_REDACTED = 32,
};
#define LEDGER_CHANGED_BITS 6U

extern const char *const ledger_changed_names[LEDGER_CHANGED_BITS]; /* by bit: "opened", ... */

/* A line of an account's history. It never changes, and never has the user's data. Routers of
 * 0.5.0 write none, so a history may lack any change, and need not end with the present terms. */
struct ledger_change_record {
    uint64_t version;          /* as in a record */
    uint8_t what;              /* enum ledger_changed; never 0 */
    struct slice id, user;     /* either may be empty */
    struct ledger_terms terms; /* after it */
};

struct slice ledger_change_encode(struct arena *arena, const struct ledger_change_record *change);
bool ledger_change_decode(struct slice value, uint64_t row_version,
                          struct ledger_change_record *ret_change);

/* ---- decisions ---- */

/* The numbers are those of ledger.proto. */
enum ledger_result {
    LEDGER_DONE = 1,
    LEDGER_DECLINED,
    LEDGER_MISMATCH,
    LEDGER_NOT_FOUND,
    LEDGER_INVALID,
    LEDGER_DENIED,
    LEDGER_DAMAGED,
    LEDGER_FAILED, /* the outcome is not known: repeat the call */
};

/* The final answer of a call with a change id. It never changes, and is copied as it is. */
struct ledger_decision {
    uint64_t as_of;                      /* the snapshot that it rests on */
    uint8_t digest[LEDGER_DIGEST_BYTES]; /* of what was asked */
    struct slice subject;                /* the account, or the transfer of a void; or empty */
    struct slice id;
    enum ledger_result result;     /* up to INVALID */
    struct ledger_decline decline; /* its cause and account */
    uint32_t index;                /* of an import: which transfer was refused */
    struct slice text;             /* a sentence, unless it is DONE */
};

/* For its key. */
struct slice ledger_decision_hash(struct arena *arena, struct slice subject, struct slice id);
struct slice ledger_decision_encode(struct arena *arena, const struct ledger_decision *decision);
bool ledger_decision_decode(struct slice value, struct ledger_decision *ret_decision);

/* ---- entries ---- */

/* What a leg does to its account. The available amount changes by `posted` less `held`. */
struct ledger_movement {
    txn_amount posted, held;
};

/* For VOID and EXPIRY, the leg is what remained of the pending transfer (authorization.h). */
struct ledger_movement ledger_movement_of(enum ledger_kind kind, const struct ledger_leg *leg);

/* If so, the journal of `available` has an entry. That of `held` has one if that amount changes. */
static inline bool ledger_movement_is_entered(struct ledger_movement movement) {
    return movement.posted != 0 || movement.held != 0;
}

struct ledger_note {
    enum ledger_kind kind;
    txn_amount held;
    struct slice transfer;
};

struct slice ledger_note_encode(struct arena *arena, const struct ledger_note *note);
bool ledger_note_decode(struct slice text, struct ledger_note *ret_note);

#endif
