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

#include "router/core/routes.h"

#define ROUTER_SCAN_AHEAD_MAX 64U /* pieces of one scan */

/* The scan has kept the rows of this reply, which count `bytes`, and goes on. */
void router_ahead_note(struct router_call *call, const struct range_reply *reply, size_t bytes);
/* For a part that is fitted. True: it is not to be sent. It waits for a question that is under way,
 * or has taken its answer, or its call is over. */
bool router_ahead_serves(struct router_part *part);
/* Gives up all questions of the call. */
void router_ahead_end(struct router_call *call);

#endif
