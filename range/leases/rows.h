/* The reserved rows of leases and holds. A kind is 'l' or 'h'; an id has 8 bytes, big-endian.
 *
 *   row         name                    value
 *   timer       't' ‖ kind ‖ id         below; its version is the time of the last renewal
 *   marker      'o' ‖ kind ‖ id         the owner; present while the timer is not closed
 *   attachment  'a' ‖ 'l' ‖ id ‖ key    empty
 *
 *   timer  format u8 (1) ‖ closed u8 ‖ refusal u8 ‖ ttl_ms varint ‖ owner (varint length, bytes) ‖
 *          count varint ‖ (key (likewise) ‖ delta ‖ minimum ‖ maximum, as signed varints)* */
#ifndef FLOTILLA_RANGE_LEASES_ROWS_H
#define FLOTILLA_RANGE_LEASES_ROWS_H

#include "range/leases/leases.h"

enum lease_row { LEASE_ROW_ATTACHMENT = 'a', LEASE_ROW_MARKER = 'o', LEASE_ROW_TIMER = 't' };
enum lease_kind { LEASE_KIND_HOLD = 'h', LEASE_KIND_LEASE = 'l' };

struct lease_name {
    enum lease_kind kind;
    int64_t id;
};

struct lease_timer {
    bool closed; /* a lease whose keys are being deleted, or a hold with a refusal */
    enum txn_result refusal;
    uint64_t ttl_ms;
    struct slice owner;
    uint32_t add_count; /* a hold's give-back */
    struct txn_op *adds;
};

struct slice lease_row_key(struct arena *arena, enum lease_row row, struct lease_name name,
                           struct slice suffix);
/* The least key behind all such rows of that name. */
struct slice lease_row_end(struct arena *arena, enum lease_row row, struct lease_name name);
bool lease_row_parse(struct slice key, struct lease_name *ret_name, struct slice *ret_suffix);

struct slice lease_timer_encode(struct arena *arena, const struct lease_timer *timer);
/* The result borrows from `bytes`. */
bool lease_timer_decode(struct slice bytes, struct arena *arena, struct lease_timer *ret_timer);
/* By the oracle's clock, for a timer row of that version. */
uint64_t lease_timer_left_ms(const struct lease_timer *timer, uint64_t version, uint64_t now_ts);

#endif
