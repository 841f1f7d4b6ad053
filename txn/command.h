/* A command: what one client write asks of one range, evaluated when it is applied, with the same
 * result on every replica.
 *
 * All guards and operations see the state left by the commands before; either every operation takes
 * effect, at commit_ts, or none does. Operations of one command see each other in order. */
#ifndef FLOTILLA_TXN_COMMAND_H
#define FLOTILLA_TXN_COMMAND_H

#include "base/status.h"
#include "txn/limits.h"
#include "txn/ops/ops.h"

enum txn_guard_kind {
    TXN_GUARD_EXISTS = 1,
    TXN_GUARD_ABSENT,
    TXN_GUARD_EQUALS,  /* value equals `value` */
    TXN_GUARD_VERSION, /* the present value's commit_ts == `version`; 0: absent or deleted */
    /* No version (nor deletion) newer than `version` in [key, end). Where nothing is left that
     * could tell, because `version` is below the range's safe point: TXN_REFUSED_TOO_OLD. */
    TXN_GUARD_UNCHANGED,
    /* Always holds. As the first guard it makes `key` the anchor, and the command one attempt of
     * its request (attempt.h); `version` is the attempt's snapshot. */
    TXN_GUARD_ANCHOR,
    /* The key's `target` stands in `relation` to `value` or `number`. An absent key has zeros, and
     * fails every comparison of values. Its refusal has a commit_ts. Since cluster version 5. */
    TXN_GUARD_COMPARE,
};

enum txn_compare_target {
    TXN_COMPARE_VALUE = 1, /* byte by byte */
    TXN_COMPARE_COUNT,     /* these three: struct mvcc_meta */
    TXN_COMPARE_CREATE,
    TXN_COMPARE_LEASE,
    TXN_COMPARE_MOD, /* the present value's commit_ts */
};

enum txn_relation { TXN_EQUAL = 1, TXN_NOT_EQUAL, TXN_LESS, TXN_GREATER };

struct txn_guard {
    enum txn_guard_kind kind;
    uint8_t target, relation; /* COMPARE: enum txn_compare_target, enum txn_relation */
    /* EQUALS: the sender has guessed the value. The refusal is not recorded, so the request may be
     * put differently under the same id. Since cluster version 6. */
    bool presumed;
    struct slice key;
    struct slice end;   /* UNCHANGED: exclusive; empty: just `key` */
    struct slice value; /* EQUALS; COMPARE of the value */
    union {
        uint64_t version; /* VERSION, UNCHANGED, ANCHOR: a commit timestamp */
        int64_t number;   /* any other COMPARE: a count, a commit timestamp or a lease */
    };
};

/* What a command is to a transaction over several ranges (transaction.h). */
enum txn_phase {
    TXN_PREWRITE = 1, /* guards and operations of one range are evaluated, and their keys locked */
    TXN_CHECK,        /* the locks of a part are there, or never will be */
    TXN_FINISH,       /* at the anchor: committed or rolled back, for good */
    TXN_RELEASE,      /* elsewhere: locks become versions, or go */
    TXN_FORGET,       /* at the anchor: nobody can ask for the outcome any more */
    /* Since cluster version 4: */
    TXN_HEARTBEAT, /* at the anchor: the coordinator is alive */
    TXN_PUSH,      /* at the anchor: CHECK, unless the coordinator is alive */
    /* Since cluster version 5: */
    TXN_HEARTBEATS, /* HEARTBEAT, also of the `others` whose anchors lie in the range */
};

/* Of one attempt of a transaction; chosen at random. */
struct txn_id {
    uint8_t bytes[16];
};

/* What a group's prewrite does when a key that it overwrites is locked. */
enum txn_patience {
    TXN_NEVER_WAITS,     /* it leaves those members out, as it always does for other keys */
    TXN_WAITS,           /* it is LOCKED as a whole */
    TXN_WAITS_ONLY_HERE, /* likewise, and no other part waits: its locks are TXN_AGE_PAST_WAITING */
};

/* The age of a lock whose holder will never wait again, so that everybody may wait for it. */
#define TXN_AGE_PAST_WAITING UINT64_MAX

struct txn_part {
    enum txn_phase phase;
    struct txn_id id;
    uint64_t age;        /* of the request, over all its attempts, with its priority (priority.h) */
    struct slice anchor; /* of the whole request (txn_command_anchor) */
    struct slice key;    /* of the part: its record lies there; at the anchor's range the anchor */
    struct slice from;   /* RELEASE: the first key of the range that is asked */
    /* ---- PREWRITE at the anchor ---- */
    uint64_t fingerprint;  /* of the whole request; FINISH, too */
    uint32_t other_count;  /* parts */
    struct slice others;   /* their keys: (varint length ‖ bytes)* */
    uint32_t number_count; /* results of the whole */
    struct slice numbers;  /* which part has each of them, as varints: 0 the anchor's, 1 the first
                              of the others */
    /* HEARTBEATS has `other_count` further transactions in `others`, each its id ‖ its anchor. */
    /* ---- FINISH, RELEASE ---- */
    bool budgeted;        /* format version 4: it removes only so many locks (TXN_RELEASE_SHARE) */
    uint64_t commit_ts;   /* of the transaction; 0: it is rolled back */
    bool inserts;         /* FINISH: the whole request does (txn_command_inserts) */
    struct slice outcome; /* FINISH: what its retries shall hear, encoded; empty: it may be tried
                             again */
    /* FINISH, RELEASE: the owner announces a commit that the anchor may not have recorded yet.
     * FORGET: it ends the record of a part that was released so. Since cluster version 5. */
    bool early;
    /* RELEASE of a commit, FORGET: the owner has sent the part's prewrite once, and has its answer.
     * No copy can come late, so the part ends without a mark. Since cluster version 6. */
    bool unmarked;
    /* ---- of a group (group/group.h) ---- */
    uint16_t members; /* PREWRITE: of the whole group; 0: it is none */
    enum txn_patience patience;
    struct slice shares;
    struct slice decision; /* FINISH and RELEASE of a commit; a RELEASE may have an excerpt */
    /* ---- PUSH ---- */
    uint64_t alive_ts; /* the coordinator's last sign of life that the sender knows */
    bool expired;      /* its time to live has passed by the sender's clock */
};

struct txn_command {
    struct slice
        request_id; /* empty: not idempotent. Chosen by the client, unique per intended write. */
    uint64_t commit_ts; /* set by the range leader when it proposes; 0 before */
    bool unbounded;     /* decoded from format version 1, which knew no TXN_COMMAND_STEPS_MAX */
    /* Set by the leader from cluster version 5 on. Its record says if it is no attempt's
     * (attempt.h), and a part of a transaction leaves fewer rows (participant/transaction.h). */
    bool marks_plain;
    /* Since cluster version 5. The fingerprint covers neither. */
    bool reserved;    /* it may name reserved keys */
    bool short_lived; /* its request record is kept for minutes only */
    /* Its bytes, and the rows of its locks, leave out the prefix of reserved keys. The fingerprint
     * is the same either way. */
    bool short_keys;
    /* Set by the leader from cluster version 7 on: a stored number that is too wide for an
     * operation is an OVERFLOW. Before, it is NOT_A_NUMBER. */
    bool knows_wide;
    /* Not 0: it stands for the fingerprint of the bytes, so that a retry matches although its steps
     * are put differently. Never of a part, which has its own. Since cluster version 6. */
    uint64_t fingerprint;
    uint32_t guard_count, op_count;
    /* When decoded, these and reserved keys lie in the arena. Other slices borrow the input. */
    struct txn_guard *guards;
    struct txn_op *ops;          /* at least one, unless guards alone are asked for */
    const struct txn_part *part; /* NULL: one range has all its keys */
};

struct txn_outcome {
    enum txn_result result;
    bool replayed;      /* answered from the request record: an earlier attempt had decided */
    bool other_attempt; /* replayed, and index and numbers may be of another command (attempt.h) */
    bool is_overdue; /* LOCKED by keys that have to expire first (ttl/overdue.h); never encoded */
    /* DONE: version of everything written. Refused by a COMPARE guard: a read at this timestamp
     * shows what the guard saw. */
    uint64_t commit_ts;
    uint32_t index;        /* which guard or operation refused */
    txn_amount number;     /* BOUND: present value */
    uint32_t number_count; /* DONE: results of the operations that have one, in order */
    txn_amount *numbers;
    /* Of LOCKED, and of answers to CHECK and RELEASE (transaction.h). Refused by a guard on an
     * interval, from cluster version 10: its first key that was written, unless that is reserved.
     * No request record keeps that key. */
    struct slice detail;
};

/* Limits (txn/limits.h), kinds, intervals, bounds: everything that can be checked without state, so
 * that a bad command is refused before it is proposed. On INVALID or TOO_LARGE `error` gets a
 * sentence that names the part, its key, what is wrong and the limit. (Several operations may name
 * the same key: they see each other, and only the last result becomes a version.) */
enum status txn_command_check(const struct txn_command *command, struct buf *error) MUST_CHECK;

/* Versioned bytes (layout in command.c). commit_ts sits at a fixed offset so that the leader can
 * stamp an encoded command without decoding it; stamping also makes a command of an older format
 * version one of the present version, so that nothing else enters a log. Decoding reads what it was
 * given and no limits beyond TXN_COMMAND_PARTS_MAX (txn_command_check does): CORRUPTION, or
 * UNSUPPORTED for a version that this program does not know, which a replica must not skip. */
void txn_command_encode(struct buf *out, const struct txn_command *command);
/* What txn_command_encode will write. */
uint64_t txn_command_encoded_bytes(const struct txn_command *command);
/* The same with long keys, as they are in memory: the size that TXN_COMMAND_BYTES_MAX limits. */
uint64_t txn_command_long_bytes(const struct txn_command *command);
enum status txn_command_decode(struct slice bytes, struct arena *arena,
                               struct txn_command *ret_command) MUST_CHECK;
/* Whether txn_command_decode would take it, without its memory; and its timestamp. */
enum status txn_command_walk(struct slice bytes, uint64_t *ret_commit_ts) MUST_CHECK;
/* Of a command that can be decoded. False: it is no part. Else only phase, id and age are set. */
bool txn_command_peek_part(struct slice bytes, struct txn_part *ret_part);
void txn_command_stamp(uint8_t *encoded, size_t len, uint64_t commit_ts);
/* Sets `marks_plain` and `knows_wide`, and makes a part `budgeted` (rules.h). */
void txn_command_set_newest_rules(uint8_t *encoded);
uint64_t txn_command_commit_ts(struct slice encoded); /* of one that can be decoded */
/* How many timestamps such a command takes. It is stamped with the last. */
uint32_t txn_command_timestamps(struct slice encoded);
/* Identity of what was asked, apart from commit_ts: detects a request id reused for something else.
 */
uint64_t txn_command_fingerprint(struct slice encoded);
/* The same of a command that is not encoded yet. */
uint64_t txn_command_fingerprint_of(const struct txn_command *command);
/* Smallest and largest key named. An interval counts with both its ends, although the upper one is
 * not part of it: whether a command fits a range is what txn_command_within answers. */
void txn_command_span(const struct txn_command *command, struct slice *ret_first,
                      struct slice *ret_last);
/* Every key and every interval lies in [start, end); empty end: no end. */
bool txn_command_within(const struct txn_command *command, struct slice start, struct slice end);
/* The key that the request record lies next to, and by which the command is routed: that of an
 * ANCHOR guard, else that of txn_command_anchor_op, or of the first guard where there are no
 * operations. */
struct slice txn_command_anchor(const struct txn_command *command);
/* The operation that `is_scope`, else the first insert (there the record costs no row of its own:
 * request_record.h), else the first operation. */
uint32_t txn_command_anchor_op(const struct txn_command *command);
/* Whether its anchor is a key that it inserts, and no scope. */
bool txn_command_inserts(const struct txn_command *command);
bool txn_command_has_escrow(const struct txn_command *command);
/* It has a tracked put or a COMPARE guard. */
bool txn_command_uses_meta(const struct txn_command *command);

static inline bool txn_guess_was_wrong(const struct txn_command *command,
                                       const struct txn_outcome *outcome) {
    return outcome->result == TXN_REFUSED_GUARD && outcome->index < command->guard_count &&
           command->guards[outcome->index].presumed;
}

/* Whether the request may be put differently under the same id. */
static inline bool txn_refusal_is_unrecorded(const struct txn_command *command,
                                             const struct txn_outcome *outcome) {
    return outcome->result == TXN_REFUSED_PROTECTED || txn_guess_was_wrong(command, outcome);
}

/* The least timestamp at which a stamped command, or a member of it, may commit. */
static inline uint64_t txn_command_first_ts(const struct txn_command *command) {
    uint32_t members = command->part ? command->part->members : 0;
    return command->commit_ts - (members > 0 ? members - 1 : 0);
}

static inline bool txn_part_is_of_group(const struct txn_part *part) {
    return part->members > 0 || part->decision.len > 0;
}

/* Whether it is a leader's command that deletes keys which are due (ttl/overdue.h). */
static inline bool txn_command_expires_keys(const struct txn_command *command) {
    return command->op_count > 0 && command->ops->if_due;
}

static inline bool txn_command_is_attempt(const struct txn_command *command) {
    return command->guard_count > 0 && command->guards[0].kind == TXN_GUARD_ANCHOR &&
           !(command->part && command->part->members > 0); /* that has its members' guards */
}

/* Of guards and operations together. An attempt may guard each key that it writes: it has the limit
 * for either kind, and its ANCHOR guard on top. */
static inline uint32_t txn_command_parts_max(const struct txn_command *command) {
    bool each = txn_command_is_attempt(command) && command->op_count <= TXN_COMMAND_PARTS_MAX;
    return TXN_COMMAND_PARTS_MAX + (each ? 1 + command->op_count : 0);
}

void txn_outcome_encode(struct buf *out, const struct txn_outcome *outcome);
enum status txn_outcome_decode(struct decoder *in, struct arena *arena,
                               struct txn_outcome *ret_outcome) MUST_CHECK;
/* Whether txn_outcome_decode would take all of it, without its memory. */
bool txn_outcome_is_sound(struct slice bytes);
const char *txn_result_text(enum txn_result result);

#endif
