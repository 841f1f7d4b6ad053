/* How many bytes may be on their way to a peer: what the link carries in a round trip, and about
 * RANGE_WINDOW_DELAY_US more. A heartbeat waits behind no more than that, in all buffers together.
 *
 * The sender marks its position four times per window, and the peer answers each mark with a
 * receipt. Positions are the sender's own, so a later receipt makes up for anything that was lost.
 */
#ifndef FLOTILLA_RANGE_LANES_WINDOW_H
#define FLOTILLA_RANGE_LANES_WINDOW_H

#include "range/formats/lane_frame.h"

struct range_window {
    uint64_t bytes, bytes_min, bytes_max;
    uint64_t sent, marked, received; /* positions; received <= marked <= sent */
    uint64_t marked_us;              /* when the last mark left */
    uint64_t used_us;                /* when half of the window was last in use */
    uint64_t base_trip_us;           /* a round trip without a queue; UINT64_MAX: not known */
    uint64_t period_us;              /* when the present period began */
    uint64_t period_trip_us;         /* its shortest round trip; UINT64_MAX: none yet */
};

void range_window_init(struct range_window *window, uint32_t unit_bytes);
/* Nothing is on its way any more, and the next stream may take another path. */
void range_window_reset(struct range_window *window);
uint64_t range_window_room(struct range_window *window, uint64_t now_us);
/* Counts bytes that leave. True: they carry a mark. */
bool range_window_send(struct range_window *window, size_t bytes, uint64_t now_us);
/* For a sender that waits for room. True: it sends a mark by itself. */
bool range_window_remark(struct range_window *window, uint64_t now_us);
/* Ignores a receipt that is late, or for a mark that this window never made. */
void range_window_receipt(struct range_window *window, struct range_mark mark, uint64_t now_us);

#endif
