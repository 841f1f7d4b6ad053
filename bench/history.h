/* Histories of transactions that read lists and append to them, and whether one is strictly
 * serializable. Every element is appended once, so a list that was read tells the order of its
 * writers (Kingsbury and Alvaro, "Elle", 2020). The anomalies are Adya's (1999).
 *
 * Needs base/ alone: the simulator links it, too. One owner thread. A zeroed history is empty. */
#ifndef FLOTILLA_BENCH_HISTORY_H
#define FLOTILLA_BENCH_HISTORY_H

#include "base/containers/arena.h"

struct bench_list_op {
    uint64_t list;
    uint64_t appended; /* unique in the history; 0: it is a read, which showed: */
    uint32_t count;
    const uint64_t *elements;
};

enum bench_txn_end { BENCH_TXN_COMMITTED, BENCH_TXN_ABORTED, BENCH_TXN_UNKNOWN };

struct bench_txn {
    enum bench_txn_end end;
    uint32_t client;
    uint64_t begun_us, ended_us; /* on one clock for all */
    uint32_t op_count;
    const struct bench_list_op *ops;
};

struct bench_history {
    struct arena arena;
    struct bench_txn *txns;
    uint32_t count, cap;
};

/* Snapshot isolation allows the last two. */
enum bench_anomaly {
    BENCH_ANOMALY_NONE = 0,
    BENCH_ANOMALY_GARBAGE,   /* an element that nobody appended there, or one twice */
    BENCH_ANOMALY_INTERNAL,  /* a read does not end with its transaction's appends so far */
    BENCH_ANOMALY_ORDER,     /* of two reads of a list, neither begins with the other */
    BENCH_ANOMALY_G1A,       /* aborted read */
    BENCH_ANOMALY_G1B,       /* intermediate read */
    BENCH_ANOMALY_G0,        /* a cycle of write dependencies */
    BENCH_ANOMALY_G1C,       /* of write and read dependencies */
    BENCH_ANOMALY_G_SINGLE,  /* with one anti-dependency: read skew, lost update */
    BENCH_ANOMALY_G2,        /* with several: write skew, long fork */
    BENCH_ANOMALY_REAL_TIME, /* serializable, but not in an order that agrees with the clock */
};

void bench_history_add(struct bench_history *history, const struct bench_txn *txn); /* copies */
void bench_history_done(struct bench_history *history);
/* Appends a transaction as a line of the history file (bench/README.md). */
void bench_history_line(const struct bench_history *history, uint32_t index, struct buf *out);
/* The first anomaly found; of cycles, the first kind above. `report` gets its name and the
 * transactions that show it. Time: about linear for a sound history, else quadratic at worst. */
enum bench_anomaly bench_history_check(const struct bench_history *history, struct buf *report);

#endif
