/* What the bank's clients (bank.c) were told, and its judge (bank_history.c). */
#ifndef FLOTILLA_TESTS_SIM_BANK_H
#define FLOTILLA_TESTS_SIM_BANK_H

#include "tests/sim/world.h"

#define BANK_ACCOUNTS_MAX (SIM_RANGES_MAX / 2 + 1)

/* What a write does to one account: `delta` to its balance, and one to its count. */
struct bank_leg {
    uint32_t account;
    int64_t delta, limit; /* the balance ends within [-limit, limit] */
    bool escrow;
    int64_t balance, count; /* the results, without escrow */
};

/* That keys are unchanged, or that the account is not frozen. */
enum bank_guard {
    BANK_GUARD_NONE,
    BANK_GUARD_BALANCE,
    BANK_GUARD_ROWS,
    BANK_GUARD_ALL,
    BANK_GUARD_NOT_FROZEN
};

enum bank_freeze { BANK_LEAVES_FLAG, BANK_FREEZES, BANK_THAWS };

/* A write that was done, or one key that was read. */
struct bank_event {
    uint64_t number;    /* of the request */
    uint64_t ts;        /* of the commit, or as of which it was read */
    uint32_t leg_count; /* 0: a read */
    struct bank_leg legs[2];
    bool reserves;           /* it inserts a row of the first leg's account */
    enum bank_freeze freeze; /* of the first leg's account */
    uint32_t padding;        /* operations before the legs', which delete keys that never exist */
    enum bank_guard guard;
    uint32_t account; /* that is guarded, or read */
    uint64_t version; /* unchanged since, or the one that was read */
    bool of_batch;    /* a read in the default mode; `ts` is the newest version that it shows */
    bool of_count;    /* a read: of the count, not the balance */
    int64_t value;
};

/* Replays all events one after the other, in the order of their timestamps; sorts them. */
void sim_bank_judge(struct sim *sim, struct bank_event *events, size_t count);

#endif
