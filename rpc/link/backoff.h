/* When a call that has failed is tried again. Pauses double from 20 to 500 ms, and jitter takes up
 * to half off each. All times are on one monotonic clock. */
#ifndef FLOTILLA_RPC_LINK_BACKOFF_H
#define FLOTILLA_RPC_LINK_BACKOFF_H

#include <stdbool.h>
#include <stdint.h>

struct rpc_backoff {
    /* ---- set by the owner ---- */
    uint64_t deadline_us;
    /* A lease may run out meanwhile, so pauses grow only to 50 ms. No retry begins in the last
     * 50 ms, where it would most likely end in doubt. */
    bool is_urgent;
    /* ---- zero at first ---- */
    uint64_t pause_us; /* the last one, without jitter */
    uint64_t until_us; /* when it ends */
};

/* Begins the next pause. It lasts at least for `retry_after_us`, which a server has asked for. */
void rpc_backoff_pause(struct rpc_backoff *backoff, uint64_t now_us, uint32_t retry_after_us);
/* Whether there is time for another attempt, once the pause is over. */
bool rpc_backoff_has_time(const struct rpc_backoff *backoff, uint64_t now_us);

#endif
