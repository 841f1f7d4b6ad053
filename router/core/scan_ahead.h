/* A snapshot scan whose ranges have few rows asks the next ranges before it gets there. Each
 * question is a scan of its own, of one piece at the same timestamp. Private to router/core/.
 *
 * 1. Asking ahead only saves time. The scan takes an answer when it reaches that piece, as if its
 *    own part had brought it. Where the answer is a failure or of no use, it asks again itself.
 * 2. The scan waits only for the piece at its front.
 * 3. The questions, their answers and the scan's rows together fit into its `byte_limit`.
 * 4. It asks ahead from the second short piece in a row, in one more range for each further one,
 *    and never beyond where pieces like the last one would fill its page. */
#ifndef FLOTILLA_ROUTER_CORE_SCAN_AHEAD_H
#define FLOTILLA_ROUTER_CORE_SCAN_AHEAD_H

#include "base/resources/account.h"
#include "router/core/routes.h"

#define ROUTER_SCAN_AHEAD_MAX 64U /* pieces of one scan */

/* For a part that is fitted. True: it is not to be sent. It waits for a question that is under way,
 * or has taken its answer, or its call is over. */
bool router_ahead_serves(struct router_part *part);

/* ---- for the files that scan_ahead.c calls, which therefore cannot call it ---- */

/* Gives up all questions of the call. */
static inline void router_ahead_end(struct router_call *call) {
    if (call->ahead.count > 0) call->ahead.give_up(call);
}

static inline bool router_ahead_has_room(const struct router_call *call, size_t more_bytes) {
    const bool is_reserved = !call->room.account || call->byte_limit <= ACCOUNT_SMALL_BYTES ||
                             call->room.reserved_bytes >= call->byte_limit;
    return is_reserved && call->row_bytes + call->ahead.bytes + more_bytes <= call->byte_limit;
}

/* The scan has kept the rows of this reply, which count `bytes`, and goes on. */
static inline void router_ahead_note(struct router_call *call, const struct range_reply *reply,
                                     size_t bytes) {
    call->ahead.short_pieces = reply->more ? 0 : call->ahead.short_pieces + 1;
    call->ahead.last_rows = reply->row_count;
    call->ahead.last_bytes = bytes;
    if (!router_ahead_has_room(call, 0)) router_ahead_end(call);
}

#endif
