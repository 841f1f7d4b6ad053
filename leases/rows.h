/* The reserved rows of leases and holds. A kind is 'l' or 'h'; an id has 8 bytes, big-endian.
 *
 *   row         name                    value
 *   timer       't' ‖ kind ‖ id         below; its version is the time of the last renewal
 *   marker      'o' ‖ kind ‖ id         the owner; present while the timer is not closed
 *   marker      'o' ‖ 'h' ‖ id ‖ 's'    in its place, unless the timer is plain: checksum u64
 *   marker      'o' ‖ 'l' ‖ id ‖ 's'    in its place, of a shared lease: 's'
 *   attachment  'a' ‖ 'l' ‖ id ‖ key    empty, or a lock's waiter (lock/rows.h). Of a shared
 *                                       lease, the key's ttl_ms as a varint
 *   end         'e' ‖ 'h' ‖ id          format u8 (1) ‖ enum lease_hold_state u8 ‖ owner (bytes)
 *                                       Its format is 2 if the steps of that end were skipped.
 *   stretches   'g' ‖ checksum u64      format u8 (1) ‖ (timestamp u64)*, the oldest first
 *
 *   timer  format u8 (1) ‖ closed u8 ‖ refusal u8 ‖ ttl_ms varint ‖ owner (varint length, bytes) ‖
 *          count varint ‖ (key (likewise) ‖ delta ‖ minimum ‖ maximum, as signed varints)*
 *
 * The timer of a hold with steps has format 2, and goes on:
 *
 *          count varint (not 0) ‖ (enum txn_op_kind u8 ‖ key ‖ rest)*
 *   rest   of a put or insert the value (bytes); of an add delta ‖ minimum ‖ maximum
 *
 * Format 3 is for a hold with steps on release or lapse, or with an add with options. It has three
 * lists of steps, which may be empty: on confirmation, release and lapse. Each add has its options
 * (txn/ops/ops.h) before its key, and with a journal its note (bytes) at its end.
 *
 * Format 4 is for a hold with an add that has `give_back_if_exists`. It is format 3, and goes on:
 *
 *          refused key (bytes) ‖ (give_back_if_exists u8)*, one for each add
 *
 * Format 5 is for a *shared* lease, which routers make for keys with a ttl (router/expiring/).
 * It is format 1 without adds, and goes on: ends_ts varint.
 *
 * A timer has the least format that can say it, and is *plain* with format 1. */
#ifndef FLOTILLA_LEASES_ROWS_H
#define FLOTILLA_LEASES_ROWS_H

#include "leases/leases.h"

enum lease_row {
    LEASE_ROW_ATTACHMENT = 'a',
    LEASE_ROW_END = 'e',
    LEASE_ROW_STRETCHES = 'g',
    LEASE_ROW_MARKER = 'o',
    LEASE_ROW_TIMER = 't',
};
enum lease_kind { LEASE_KIND_HOLD = 'h', LEASE_KIND_LEASE = 'l' };

struct lease_name {
    enum lease_kind kind;
    int64_t id;
};

struct lease_timer {
    bool closed; /* a lease whose keys are being deleted, or a hold with a refusal */
    enum txn_result refusal;
    /* Of the add that was refused. Without it, NOT_A_NUMBER also stands for MISSING. */
    struct slice refused_key;
    uint64_t ttl_ms;
    struct slice owner;
    uint32_t add_count; /* a hold's give-back */
    struct txn_op *adds;
    uint32_t step_count; /* what its confirmation does */
    struct txn_op *steps;
    struct lease_steps on_release, on_lapse;
    bool shared;
    uint64_t ends_ts; /* shared and closed: a time to live behind its grant. Otherwise 0 */
};

enum lease_timer_format {
    LEASE_TIMER_PLAIN = 1,
    LEASE_TIMER_STEPS,
    LEASE_TIMER_OPTIONS,
    LEASE_TIMER_GIVE_BACKS,
    LEASE_TIMER_SHARED
};

struct lease_refusal {
    enum txn_result result;
    struct slice key; /* empty: it is not known */
};

struct lease_hold_end {
    enum lease_hold_state state; /* CONFIRMED, RELEASED or LAPSED */
    struct slice owner;
    bool steps_skipped;
};

struct slice lease_row_key(struct arena *arena, enum lease_row row, struct lease_name name,
                           struct slice suffix);
/* The least key behind all such rows of that name. */
struct slice lease_row_end(struct arena *arena, enum lease_row row, struct lease_name name);
bool lease_row_parse(struct slice key, struct lease_name *ret_name, struct slice *ret_suffix);

/* For qsort: orders structs that begin with an int64_t id as their rows are ordered. */
static inline int lease_compare_ids(const void *a, const void *b) {
    uint64_t left = *(const uint64_t *)a, right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

bool lease_timer_may_drop(const struct lease_timer *timer); /* an add has `give_back_if_exists` */
enum lease_timer_format lease_timer_format(const struct lease_timer *timer);
static inline bool lease_timer_is_plain(const struct lease_timer *timer) {
    return lease_timer_format(timer) == LEASE_TIMER_PLAIN;
}
struct slice lease_timer_encode(struct arena *arena, const struct lease_timer *timer);
/* The result borrows from `bytes`. */
bool lease_timer_decode(struct slice bytes, struct arena *arena, struct lease_timer *ret_timer);
/* By the oracle's clock, for a timer row of that version. */
uint64_t lease_timer_left_ms(const struct lease_timer *timer, uint64_t version, uint64_t now_ts);
uint64_t lease_timer_ends_ts(const struct lease_timer *timer, uint64_t version); /* likewise */

/* Appends the two operations that close a lease, whose open timer has that version. */
void lease_add_closing(struct txn_command *command, struct arena *arena, int64_t id,
                       struct lease_timer timer, uint64_t version);
/* How much longer a key must stay although its lease is closed, because its write has committed
 * late. `attachment` is the key's, and was read at `now_ts`. `ends_ts` is 0 unless the lease is
 * shared. */
uint64_t lease_key_left_ms(uint64_t ends_ts, const struct range_row *attachment, uint64_t now_ts);

/* The marker of a hold with this timer. Its value does not depend on the time to live. */
struct slice lease_hold_marker_key(struct arena *arena, int64_t id,
                                   const struct lease_timer *timer);
struct slice lease_hold_marker_value(struct arena *arena, const struct lease_timer *timer);

#define LEASE_HOLD_END_OPS 3U
/* Appends the operations that end a hold: they delete its timer, then its marker, and record the
 * state. The command must have room for LEASE_HOLD_END_OPS more. The caller adds the guard. */
void lease_hold_add_end(struct txn_command *command, struct arena *arena, int64_t id,
                        const struct lease_timer *timer, enum lease_hold_state state,
                        bool steps_skipped);
#define LEASE_HOLD_REFUSAL_OPS 2U
/* Likewise for a give-back that was refused: they close the timer, and delete the marker. The
 * timer keeps its format, so that the programs that have reserved the hold can still read it. Only
 * format 4 has room for the key. */
void lease_hold_add_refusal(struct txn_command *command, struct arena *arena, int64_t id,
                            const struct lease_timer *timer, struct lease_refusal refusal);
struct slice lease_hold_end_encode(struct arena *arena, const struct lease_hold_end *end);
/* The result borrows from `bytes`. */
bool lease_hold_end_decode(struct slice bytes, struct lease_hold_end *ret_end);

#define LEASE_STRETCH_MS 500U
#define LEASE_STRETCHES_MAX 20U

/* Times in which the timers of one range could be renewed (reaper/served.c). */
struct lease_stretches {
    uint32_t count;
    uint64_t ts[LEASE_STRETCHES_MAX];
};

/* For the timers in [start, end). The key has a checksum of these bounds. */
struct slice lease_stretches_key(struct arena *arena, struct slice start, struct slice end);
struct slice lease_stretches_encode(struct arena *arena, const struct lease_stretches *stretches);
bool lease_stretches_decode(struct slice bytes, struct lease_stretches *ret_stretches);

#endif
