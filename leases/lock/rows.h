/* The reserved rows of a lock's line, and the three writes that change them. Folder-private.
 *
 *   row         name                          value
 *   entry       'q' ‖ 'e' ‖ line ‖ ticket     empty
 *   seat        'q' ‖ 's' ‖ line ‖ waiter     the ticket
 *   front       'e' ‖ 'q' ‖ line              the ticket that was served last
 *   attachment  of the lock's key (rows.h)    the waiter that has put the key
 *
 *   line    the first 16 bytes of SHA-256(key)
 *   waiter  lease u64 ‖ a checksum u64 of the waiter's name, so no two leases share a row
 *   ticket  timestamp u64, big-endian ‖ waiter
 *
 * Entries and seats are attached to the lease. The front is swept like the end of a hold. */
#ifndef FLOTILLA_LEASES_LOCK_ROWS_H
#define FLOTILLA_LEASES_LOCK_ROWS_H

#include "leases/lock/queue.h"

#define LOCK_LINE_BYTES 16U
#define LOCK_WAITER_BYTES 16U
#define LOCK_TICKET_BYTES (8U + LOCK_WAITER_BYTES)

/* Tickets are served in the order of their bytes. Zeros: none. */
struct lock_ticket {
    uint8_t bytes[LOCK_TICKET_BYTES];
};

struct lock_waiter {
    int64_t lease;
    struct slice key, value; /* borrowed */
    uint8_t line[LOCK_LINE_BYTES], id[LOCK_WAITER_BYTES];
};

/* What one snapshot shows to a waiter. */
struct lock_view {
    uint64_t ts;
    bool has_lease;
    uint64_t key_version, attachment_version; /* 0: absent */
    bool has_key;                             /* this waiter has put it */
    struct lock_ticket seat, front;
};

bool lock_ticket_is_set(const struct lock_ticket *ticket);
struct lock_waiter lock_waiter_make(const struct lease_lock_request *request);
/* For a waiter that enters now. */
struct lock_ticket lock_ticket_make(const struct lock_waiter *waiter, const struct lock_view *view);
struct slice lock_entry_key(struct arena *arena, const struct lock_waiter *waiter,
                            const struct lock_ticket *ticket);
/* These two are false if a row has an unknown format. */
bool lock_entry_parse(struct slice key, struct lock_ticket *ret_ticket);
bool lock_view_parse(const struct lock_waiter *waiter, const struct router_reply *reply,
                     struct lock_view *ret_view);

/* What these return lies in the arena. */
struct router_request lock_read_view(struct arena *arena, const struct lock_waiter *waiter);
/* The last entry before the waiter's, or the last of all if it has none. */
struct router_request lock_read_predecessor(struct arena *arena, const struct lock_waiter *waiter,
                                            const struct lock_view *view);
struct txn_command lock_write_enter(struct arena *arena, const struct lock_waiter *waiter,
                                    const struct lock_view *view);
struct txn_command lock_write_take(struct arena *arena, const struct lock_waiter *waiter,
                                   const struct lock_view *view);
struct txn_command lock_write_leave(struct arena *arena, const struct lock_waiter *waiter,
                                    const struct lock_ticket *ticket);

#endif
