/* What one router remembers in order to confirm holds without a read: the timers that it has
 * written, and whether guesses have lately been right. Nothing depends on either being true, since
 * a confirmation that guesses is guarded (confirm.c).
 *
 * Threads: the router's. */
#ifndef FLOTILLA_LEASES_RECENT_HOLDS_H
#define FLOTILLA_LEASES_RECENT_HOLDS_H

#include "base/slice.h"

#define LEASE_RECENT_HOLDS_BYTES_MAX (4U << 20) /* beyond, the oldest are forgotten */
#define LEASE_RECENT_TIMER_BYTES_MAX 4096U      /* a larger timer is not remembered */
/* A wrong guess costs several reads, and a right one saves one. So after a wrong one, so many
 * confirmations in a row must find a plain timer before the next is guessed to be plain. */
#define LEASE_RECENT_PLAIN_TIMERS_MIN 8U

struct lease_recent_holds *lease_recent_holds_new(void);
void lease_recent_holds_free(struct lease_recent_holds *recent); /* NULL is fine */

/* With a NULL `recent`, the following remember nothing, and always expect a plain timer. */

/* Copies the encoded timer, in place of an earlier one with that id. */
void lease_recent_holds_put(struct lease_recent_holds *recent, int64_t id, struct slice timer,
                            uint64_t lapses_us);
void lease_recent_holds_forget(struct lease_recent_holds *recent, int64_t id);
/* Forgets the timer too. False: it is not known, or the hold may have lapsed. */
bool lease_recent_holds_take(struct lease_recent_holds *recent, int64_t id, uint64_t now_us,
                             struct buf *ret_timer);

/* A confirmation has read its timer. `is_plain`: it is that of an open, plain hold of the caller.
 */
void lease_recent_holds_note_read(struct lease_recent_holds *recent, bool is_plain);
bool lease_recent_holds_expect_plain(const struct lease_recent_holds *recent);

#endif
