#include "layers/ledger/rpc/abandoned_ledgers.h"

#include "base/memory.h"
#include "flotilla/v1/node.pb-c.h"
#include "layers/ledger/rows/marker.h"
#include "layers/ledger/rpc/paused_ledgers.h"
#include "rpc/security/viewer.h"
#include "storage/mvcc.h"

#define PASS_PAUSE_US UINT64_C(5000000)
#define PAGE_PAUSE_US UINT64_C(100000)
#define MARKERS_MAX 256U /* further ones are not counted */

METRICS_DEFINE(ledger, LEDGER_METRICS)

/* What one pass over the ledgers has found. */
struct pass {
    struct sighting {
        uint64_t version; /* of a marker that promises renewals */
        uint64_t since_us;
    } markers[MARKERS_MAX];
    uint32_t count, abandoned;
};

struct ledger_watch {
    struct rpc_loop *loop;
    struct range_store *store;
    struct storage_engine *engine;
    struct rpc_timer timer;
    struct buf cursor; /* empty: the next page begins a pass */
    struct pass last, current;
};

static uint64_t first_seen_us(const struct ledger_watch *watch, uint64_t version) {
    for (uint32_t i = 0; i < watch->last.count; i++)
        if (watch->last.markers[i].version == version) return watch->last.markers[i].since_us;
    return rpc_loop_now_us(watch->loop);
}

static void take_marker(struct ledger_watch *watch, const Flotilla__V1__PausedLedger *paused) {
    const struct ledger_marker marker = ledger_marker_decode(slice_from_text(paused->marker));
    const uint64_t version = paused->version;
    struct pass *pass = &watch->current;
    if (pass->count == MARKERS_MAX || !ledger_marker_is_abandoned(&marker, version, UINT64_MAX))
        return;
    const uint64_t since_us = first_seen_us(watch, version);
    const uint64_t age_ms = (rpc_loop_now_us(watch->loop) - since_us) / 1000;
    pass->markers[pass->count++] = (struct sighting){version, since_us};
    pass->abandoned +=
        ledger_marker_is_abandoned(&marker, version, version + (age_ms << MVCC_TS_COUNTER_BITS));
}

/* A page that cannot be read ends the pass. The engine's failure is reported elsewhere. */
static void read_page(struct ledger_watch *watch) {
    struct arena arena = {0};
    const struct rpc_viewer root = {.user = ACCESS_ROOT};
    const struct rpc_node_search search = {watch->store, watch->engine, &root,
                                           slice_from_buf(&watch->cursor)};
    /* No command changes the markers of a standby, or of a cluster that is being restored. */
    const Flotilla__V1__PausedLedgers *page =
        range_store_takes_writes(watch->store) ? ledger_find_paused(&search, &arena) : NULL;
    for (size_t i = 0; page && i < page->n_ledgers; i++)
        take_marker(watch, page->ledgers[i]);
    buf_assign(&watch->cursor, page ? slice_make(page->next.data, page->next.len) : SLICE_EMPTY);
    arena_done(&arena);
}

static void on_timer(struct rpc_timer *timer) {
    struct ledger_watch *watch = CONTAINER_OF(timer, struct ledger_watch, timer);
    read_page(watch);
    const bool has_ended = watch->cursor.len == 0;
    if (has_ended) {
        metric_set(&metric_ledgers_abandoned, watch->current.abandoned);
        watch->last = watch->current;
        watch->current = (struct pass){0};
    }
    rpc_timer_start(watch->loop, timer,
                    rpc_loop_now_us(watch->loop) + (has_ended ? PASS_PAUSE_US : PAGE_PAUSE_US));
}

struct ledger_watch *ledger_watch_new(struct rpc_loop *loop, struct range_store *store,
                                      struct storage_engine *engine) {
    struct ledger_watch *watch = MEMORY_NEW(struct ledger_watch);
    watch->loop = loop;
    watch->store = store;
    watch->engine = engine;
    watch->timer.fire = on_timer;
    rpc_timer_start(loop, &watch->timer, rpc_loop_now_us(loop) + PASS_PAUSE_US);
    return watch;
}

void ledger_watch_free(struct ledger_watch *watch) {
    if (!watch) return;
    rpc_timer_stop(watch->loop, &watch->timer);
    buf_done(&watch->cursor);
    memory_free(watch);
}
