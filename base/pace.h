/* How fast a server works, measured by itself, and what follows for those who wait: how long a
 * queue takes, and when to come back who was refused.
 *
 * Work is counted in units that the owner chooses (bytes, with a constant for each command). It
 * enters, waits, and leaves. How much left in a while says what the server can do only if it never
 * lacked work in that while, that is, if all that left was waiting when the while began; otherwise
 * it says only that the server can do at least so much (as BBR takes samples of a sender that has
 * nothing to send). A server that has been idle is therefore never taken for a slow one, and one
 * whose rate is not known yet is not held to any.
 *
 * One while can be wrong a hundredfold: a hiccup, or the first request of a batch, which ends it
 * alone. So a wait is predicted from a rate only after a busy while of many requests, or several
 * busy whiles of one queue. That lapses, because a light load cannot show that a slow time is over.
 *
 * The rate of a server that works in bursts swings widely, and each trough would refuse requests
 * that it can serve in time. So a wait is predicted from the best rate of the last seconds.
 *
 * Nothing here reads a clock; the owner hands in the time. A zeroed pace is a valid, empty one. */
#ifndef FLOTILLA_BASE_PACE_H
#define FLOTILLA_BASE_PACE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/prng.h"

/* A while that a rate is measured over, at least. */
#define PACE_SAMPLE_US 50000u
/* Nothing has left for so long although something waits: the server stands, and a rate that was
 * measured before says nothing. It is expected to stand half as long again. */
#define PACE_STALL_US 200000u
/* One busy while of so many requests confirms a rate, as do several of fewer. It then holds for
 * queues that begin so soon after the last one. */
#define PACE_REQUESTS_TO_TRUST 16u
#define PACE_WHILES_TO_TRUST 3u
#define PACE_TRUST_US 10000000u
/* In so much busy time, the best rate loses about two thirds of its lead over the present one. */
#define PACE_BEST_US 2000000U
/* Who is refused is told to wait between these: longer, while many are refused for each served. */
#define PACE_RETRY_US_MIN 5000u
#define PACE_RETRY_US_MAX 2000000u
#define PACE_RETRY_FACTOR_MAX 8u

struct pace {
    uint64_t queued;     /* work that has entered and not left */
    uint64_t rate_per_s; /* work done in a second; 0: not known yet */
    uint64_t best_per_s; /* what is left of an earlier, higher rate */
    uint64_t busy_us;    /* when the last while ended in which it never lacked work */
    uint32_t doubts;     /* how many more of those it takes until the rate predicts a wait */
    /* The while under way: since when, what waited then, what has left since, done. */
    uint64_t since_us, queued_then, done, done_requests;
    /* Since retry_since_us: how many were refused and served. */
    uint64_t retry_since_us;
    uint32_t refused, served;
    uint32_t retry_us; /* what the next one is told; 0: the minimum */
};

void pace_enter(struct pace *pace, uint64_t work, uint64_t now_us);
/* One request was served: its work leaves, done. */
void pace_serve(struct pace *pace, uint64_t work, uint64_t now_us);
/* After pace_serve, for a server that serves in bursts, one in `round_us` at least, as a slow disk
 * does. The first request of a burst ends a while alone, and makes the server look far too slow. */
void pace_allow_for_bursts(struct pace *pace, uint64_t round_us);
/* It leaves undone. */
void pace_withdraw(struct pace *pace, uint64_t work);
/* Nothing waits any more, whatever it was. The rate stays. */
void pace_clear(struct pace *pace);
/* Some of the work has waited for something other than the server: measuring begins anew. */
void pace_forget_rate(struct pace *pace, uint64_t now_us);
/* How long what enters now will wait for what is there already, if all goes well. */
uint64_t pace_wait_us(const struct pace *pace, uint64_t now_us);
/* How much work is done in `us`; UINT64_MAX: not known. */
uint64_t pace_work_in(const struct pace *pace, uint64_t us);
/* The one rule of shedding: a request is refused on arrival if it would wait for more than half of
 * the time that it has left. The rest is for its work, and for what the estimate does not know. */
static inline uint64_t pace_patience_us(uint64_t now_us, uint64_t deadline_us) {
    return deadline_us > now_us ? (deadline_us - now_us) / 2 : 0;
}
/* To be called for each request that is refused for want of time or room: when to come back. It
 * varies by a half, so that those who were refused together do not come back together. */
uint32_t pace_refuse(struct pace *pace, uint64_t now_us, struct prng *prng);

#endif
