/* The list-append workload, of `flotilla bench append` and of the simulator: interactive
 * transactions that get, scan and append to a few lists, recorded for history.h. One that reads a
 * list and appends to another invites write skew. Lists are replaced by new ones all the time, so
 * that scans meet keys that are being created: phantoms.
 *
 * Deterministic. The owner gives each client its turns, on the thread of the ports. */
#ifndef FLOTILLA_BENCH_APPEND_H
#define FLOTILLA_BENCH_APPEND_H

#include "base/prng.h"
#include "bench/history.h"
#include "router/interactive/interactive.h"

#define BENCH_APPEND_SLOTS \
    8u /* lists in use at a time; their keys begin with PREFIX/0 to PREFIX/7 */

struct bench_append_client;

struct bench_append {
    /* ---- set by the owner; the rest is zero at first ---- */
    const char *prefix;
    uint64_t run; /* keeps keys and request ids apart from those of other runs */
    struct prng prng;
    bool snapshot_isolation;
    uint64_t call_timeout_us;
    enum {
        BENCH_APPEND_RUNS,
        BENCH_APPEND_RESTS,    /* no transaction begins */
        BENCH_APPEND_VERIFIES, /* every list is read once more; when all clients were idle */
    } phase;
    /* The client's next turn is due; `failed`: after a pause. Not from within this call. */
    void (*wake)(void *client_ctx, bool failed);
    /* ---- what happened ---- */
    struct bench_history history;
    uint64_t committed, conflicts, failed; /* transactions */
    uint64_t settled;                      /* of those: unknown until their status was asked for */
    struct buf complaint;                  /* the first answer that none of them should get */
    /* ---- its own ---- */
    uint64_t last_number; /* of elements and request ids */
    uint64_t generation;  /* of the lists in use */
    uint64_t verified;    /* generations that clients have taken to read once more */
};

void bench_append_done(struct bench_append *append);
struct bench_append_client *bench_append_client_new(struct bench_append *append, uint32_t number,
                                                    void *client_ctx);
/* When its ports answer no more. A transaction that is not over is recorded as unknown. */
void bench_append_client_free(struct bench_append_client *client);
/* One step; `wake` follows unless the client is idle. `now_us` is the history's clock. */
void bench_append_turn(struct bench_append_client *client, const struct router_port *port,
                       uint64_t now_us);
bool bench_append_idle(const struct bench_append_client *client);

#endif
