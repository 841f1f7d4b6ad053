/* Transactions as small programs over a dozen keys, and the checker of their histories.
 *
 * The checker runs the committed ones again, one after the other in the order of their commit
 * timestamps, on an array. Whatever a client was told must agree with that run: values, versions,
 * results of adds, and the reason of each refusal. It shares no code with txn/. */
#ifndef FLOTILLA_TESTS_SIM_SERIAL_H
#define FLOTILLA_TESTS_SIM_SERIAL_H

#include "base/prng.h"
#include "txn/command.h"

#define SERIAL_KEYS 12u
#define SERIAL_STEPS_MAX 10u
#define SERIAL_OWN_VERSION UINT64_MAX /* of what a transaction has written itself */

enum serial_mode {
    SERIAL_WRITE,     /* one request: guards, then operations */
    SERIAL_ANONYMOUS, /* likewise, without a request id */
    SERIAL_READ,      /* one linearizable read */
    SERIAL_STALE,     /* one stale read */
    /* Interactive: */
    SERIAL_SERIALIZABLE,
    SERIAL_SNAPSHOT, /* snapshot isolation */
};

enum serial_verb {
    SERIAL_GET,
    SERIAL_PEEK,  /* a snapshot read, which the commit does not check */
    SERIAL_FENCE, /* a scan that locks its interval, of the newest values */
    SERIAL_CLAIM, /* a read under a lock for update, of the newest values */
    SERIAL_LOCK,  /* a read for update that is only guarded */
    SERIAL_SAVE,
    SERIAL_UNDO, /* back to the savepoint */
    /* Guards: */
    SERIAL_EXISTS,
    SERIAL_ABSENT,
    SERIAL_EQUALS,
    SERIAL_VERSION,
    SERIAL_UNCHANGED,
    /* Operations: */
    SERIAL_PUT,
    SERIAL_DELETE,
    SERIAL_CLEAR,
    SERIAL_INSERT,
    SERIAL_ADD,
    SERIAL_ESCROW,
};

struct serial_row {
    uint64_t version; /* 0: absent */
    int64_t value;
};

struct serial_step {
    enum serial_verb verb;
    uint32_t keys; /* a bit each */
    uint32_t first, last;
    bool interval;
    int64_t value, limit; /* an add ends within [-limit, limit] */
    uint64_t version;     /* of a guard */
    /* ---- what the client was told ---- */
    uint32_t shown; /* keys of `rows` */
    struct serial_row rows[SERIAL_KEYS];
    uint64_t read_ts; /* 0: that of the transaction */
    bool floats;      /* it was read without a timestamp, in an interactive transaction */
    bool has_sum;
    int64_t sum;
};

enum serial_end { SERIAL_OPEN, SERIAL_COMMITTED, SERIAL_ABORTED };

struct serial_txn {
    uint32_t number;
    enum serial_mode mode;
    uint32_t step_count;
    struct serial_step steps[SERIAL_STEPS_MAX];
    uint64_t floor_ts;    /* the newest timestamp that a client knew when it began */
    uint64_t ceiling_ts;  /* the oracle's newest when it had ended */
    uint64_t read_ts;     /* of its first read; 0: none was told */
    uint64_t floating_ts; /* the date of its first read, if that floats */
    uint64_t fixed_ts;    /* of its snapshot, if only its commit has told that */
    enum serial_end end;
    uint64_t commit_ts;      /* 0: it wrote and validated nothing */
    enum txn_result refusal; /* ABORTED; TXN_DONE: no reason was told */
    uint32_t blamed;         /* steps, a bit each, of which one must be the reason */
    uint32_t written_key;    /* the bit of the key that a conflict has named as written; 0: none */
    int64_t present;         /* told with a bound that refused an add without escrow */
};

/* "serializable get:xy get:a-d put:x=3": the mode, then verbs with their keys. The keys are a to l,
 * or an interval with both its ends. x, y and z are three of `hot` (a bit each), drawn anew. What
 * has no value gets a small one and, if it is an add, narrow bounds. */
void serial_parse(struct serial_txn *txn, const char *text, uint32_t hot, struct prng *prng);
void serial_print(struct buf *out, const struct serial_txn *txn);
uint32_t serial_written(const struct serial_txn *txn); /* keys, a bit each */

/* The rule that the history breaks, and who does; NULL: none. Sorts the array. */
const char *serial_check(const struct serial_txn **txns, size_t count,
                         const struct serial_txn **ret_culprit);

#endif
