/* When a key expires (docs/internals/expiry.md). Threads: any. */
#ifndef FLOTILLA_TXN_TTL_LIFETIME_H
#define FLOTILLA_TXN_TTL_LIFETIME_H

#include "storage/mvcc.h"
#include "txn/ops/ops.h"

/* A leader takes a timestamp for the time of day if it is off by no more than this. */
#define TXN_CLOCK_SLACK_MS 100U
/* So long after its deadline, a key is *due*: its leader deletes it. */
#define TXN_DUE_MS 250U
/* So long after it, the key is *overdue*: reads and writes wait for that deletion. These two are
 * part of what commands mean. */
#define TXN_OVERDUE_MS 600U

_Static_assert(TXN_DUE_MS > 2 * TXN_CLOCK_SLACK_MS,
               "the slack of a put and of its expiry together");
_Static_assert(TXN_OVERDUE_MS + 2 * TXN_CLOCK_SLACK_MS < 1000,
               "no guard finds a key a second late");

/* What a leader knew of the time of day when it stamped an entry. Each command's timestamp was
 * behind that time by at least and at most so much. Zeros: timestamps tell the time. */
struct txn_clock {
    int64_t least_ms, most_ms;
};

static inline uint64_t txn_time_ms(uint64_t ts, int64_t offset_ms) {
    const int64_t ms = (int64_t)(ts >> MVCC_TS_COUNTER_BITS) + offset_ms;
    return ms > 0 ? (uint64_t)ms : 0;
}

/* Of a value that is not committed yet. Zeros: it is permanent. */
struct txn_lifetime {
    uint64_t deadline_ms; /* if it were committed now */
    uint64_t ttl_ms;      /* not 0: the deadline is counted anew from the commit */
};

/* What an operation with this timestamp gives to a new key. */
static inline struct txn_lifetime txn_lifetime_of(const struct txn_op *op, struct txn_clock clock,
                                                  uint64_t ts) {
    if (op->ttl_ms == 0) return (struct txn_lifetime){.deadline_ms = op->deadline_ms};
    return (struct txn_lifetime){txn_time_ms(ts, clock.most_ms) + op->ttl_ms, op->ttl_ms};
}

/* The moment at which a lock becomes a version. */
struct txn_release_time {
    uint64_t commit_ts;     /* of the version */
    uint64_t release_ts;    /* of the command that writes it */
    struct txn_clock clock; /* of that command */
};

/* The commit timestamp is the same in all ranges, and so is a deadline that is counted from it.
 * While timestamps do not tell the time, it is counted from the release, which is no earlier. */
static inline uint64_t txn_deadline_at_release(struct txn_lifetime lifetime,
                                               struct txn_release_time time) {
    if (lifetime.ttl_ms == 0) return lifetime.deadline_ms;
    const uint64_t from_ts = time.clock.most_ms == 0 ? time.commit_ts : time.release_ts;
    const uint64_t deadline_ms = txn_time_ms(from_ts, time.clock.most_ms) + lifetime.ttl_ms;
    return deadline_ms > lifetime.deadline_ms ? deadline_ms : lifetime.deadline_ms;
}

static inline void txn_lifetime_encode(struct buf *out, struct txn_lifetime lifetime) {
    encode_varint(out, lifetime.deadline_ms);
    encode_varint(out, lifetime.ttl_ms);
}

/* Of one that is not permanent. A failure is the decoder's. */
static inline struct txn_lifetime txn_lifetime_decode(struct decoder *in) {
    struct txn_lifetime lifetime = {.deadline_ms = decode_varint(in)};
    lifetime.ttl_ms = decode_varint(in);
    if (lifetime.deadline_ms == 0) in->failed = true;
    return lifetime;
}

#endif
