/* IDLE       no timers are known. After writes to the last range, a local read looks for one.
 * LOADING    it scans all timers at one moment,
 * FOLLOWING  and then watches them, and ends those that are due.
 * STOPPING   after a failure, a new term, a restore or a long time without timers: it forgets
 *            everything, and is IDLE once its read is answered. */
#include "range/leases/reaper.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/containers/hashmap.h"
#include "base/containers/heap.h"
#include "base/containers/list.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "range/leases/call.h"
#include "range/leases/give_backs.h"
#include "range/router/watch.h"
#include "range/store.h"

#define TURN_US UINT64_C(50000)
#define LOOK_US UINT64_C(1000000)    /* between two looks at the store */
#define PULSE_US UINT64_C(500000)    /* between two proofs that renewals can be served */
#define OUTAGE_US UINT64_C(2000000)  /* a pulse may take so long, and counts for so long */
#define FINISH_US UINT64_C(1000000)  /* left to the call that has closed a lease */
#define SPREAD_US UINT64_C(1000000)  /* over which failed expiries are tried again */
#define LINGER_US UINT64_C(60000000) /* of the watch, behind the last timer */
#define TIDY_TTLS 10U /* after so many, a renewed lease sheds the attachments of lost keys */
/* So many expiries are kept under way. Those that wait for an unavailable range must not hold up
 * the others, so each turn begins as many more, up to the maximum. */
#define EXPIRIES 16U
#define EXPIRIES_MAX 512U
#define TURN_TIMERS_MAX 8192U

METRICS_DEFINE(lease, LEASE_METRICS)

enum phase { IDLE, LOADING, FOLLOWING, STOPPING };

struct entry {
    struct idmap_node by_id;
    struct heap_node by_time; /* not in the heap if `refused` */
    struct list_node link;
    struct lease_name name;
    uint64_t version, ttl_ms;
    uint64_t tidied_us; /* or first seen */
    bool refused;
};

/* Of the last range; zeros: this node does not lead it. */
struct lead {
    uint64_t range_id, term, commit_ts, restore_phase;
};

struct lease_reaper {
    struct lease_env env;
    enum phase phase;
    struct lead lead;
    struct arena arena, scratch;
    struct router_interval timers;
    uint64_t empty_ts;  /* there was no timer then */
    uint64_t loaded_ts; /* the moment of the scan */
    struct router_watch *watch;
    struct lease_give_backs *give_backs;
    struct idmap leases, holds;
    struct list_node entries;
    struct heap due;
    uint64_t look_us, watch_us; /* when each is due */
    uint64_t needed_us;         /* when it last had a timer */
    uint64_t pulse_us;          /* when the last pulse was sent */
    uint64_t served_until_us;   /* it may reap until then */
    uint64_t outage_us;         /* when the last outage was seen to end; 0: there was none */
    uint64_t failing_us;        /* when the first of the pulses that failed was sent; 0: none did */
    uint64_t failed_pulses;     /* ever */
    uint64_t restored_us;       /* when it last saw a restore begin or end; 0: never */
    uint32_t expiries;          /* under way */
    int64_t untidy_id;          /* of the next lease to be tidied; 0: none */
    bool tidying;               /* one is */
    bool reading;               /* a look, a page or a pulse is under way */
    bool reaping;               /* reap is on the stack */
    bool freed;
};

static void reap(struct lease_reaper *reaper, uint32_t room);
static void load(struct lease_reaper *reaper, struct slice start);

static uint64_t now_us(const struct lease_reaper *reaper) {
    return reaper->env.now_us(reaper->env.ctx);
}

/* ---- the timers in memory ---- */

static struct idmap *map_of(struct lease_reaper *reaper, struct lease_name name) {
    return name.kind == LEASE_KIND_HOLD ? &reaper->holds : &reaper->leases;
}

static void forget(struct lease_reaper *reaper, struct lease_name name) {
    struct idmap_node *node = idmap_remove(map_of(reaper, name), (uint64_t)name.id);
    if (!node) return;
    struct entry *entry = CONTAINER_OF(node, struct entry, by_id);
    metric_add(&metric_lease_timers, -1);
    if (entry->refused)
        metric_add(&metric_lease_refused_holds, -1);
    else
        heap_remove(&reaper->due, &entry->by_time);
    list_remove(&entry->link);
    memory_free(entry);
}

/* One lease is tidied at a time. Any other that is due waits for its next renewal. */
static uint64_t plan_tidying(struct lease_reaper *reaper, struct lease_name name) {
    struct idmap_node *node = idmap_get(map_of(reaper, name), (uint64_t)name.id);
    uint64_t now = now_us(reaper);
    if (!node || name.kind != LEASE_KIND_LEASE) return now;
    const struct entry *entry = CONTAINER_OF(node, struct entry, by_id);
    if (reaper->untidy_id != 0 || now - entry->tidied_us < TIDY_TTLS * entry->ttl_ms * 1000)
        return entry->tidied_us;
    reaper->untidy_id = name.id;
    return now;
}

/* An empty value is a deletion. A row that is newer than the scan gets its whole time to live. */
static void note(struct lease_reaper *reaper, const struct range_row *row) {
    struct lease_name name;
    struct slice suffix;
    struct lease_timer timer;
    if (!lease_row_parse(row->key, &name, &suffix)) return;
    uint64_t tidied_us = plan_tidying(reaper, name);
    forget(reaper, name);
    if (row->value.len == 0) return;
    arena_reset(&reaper->scratch);
    if (!lease_timer_decode(row->value, &reaper->scratch, &timer)) {
        log_warn("lease_unreadable", "id=%" PRId64, name.id);
        return;
    }
    struct entry *entry = MEMORY_NEW(struct entry);
    *entry = (struct entry){.name = name,
                            .version = row->version,
                            .ttl_ms = timer.ttl_ms,
                            .tidied_us = tidied_us,
                            .refused = timer.refusal != TXN_DONE};
    idmap_put(map_of(reaper, name), &entry->by_id, (uint64_t)name.id);
    list_init(&entry->link);
    list_push_back(&reaper->entries, &entry->link);
    metric_add(&metric_lease_timers, 1);
    uint64_t left_ms = lease_timer_left_ms(&timer, row->version, reaper->loaded_ts);
    uint64_t wait_us = min_u64(timer.ttl_ms, left_ms + LEASE_GRACE_MS) * 1000;
    /* A restore renews every timer, since their owners must first find the new cluster. */
    uint64_t renewed_us = reaper->restored_us > 0 ? reaper->restored_us + timer.ttl_ms * 1000 : 0;
    if (entry->refused)
        metric_add(&metric_lease_refused_holds, 1);
    else if (timer.closed)
        heap_push(&reaper->due, &entry->by_time, now_us(reaper) + FINISH_US);
    else
        heap_push(&reaper->due, &entry->by_time, max_u64(now_us(reaper) + wait_us, renewed_us));
}

static void stop(struct lease_reaper *reaper) {
    if (reaper->watch) router_watch_free(reaper->watch);
    reaper->watch = NULL;
    lease_give_backs_withdraw(reaper->give_backs);
    while (!list_empty(&reaper->entries))
        forget(reaper, CONTAINER_OF(reaper->entries.next, struct entry, link)->name);
    reaper->phase = reaper->reading ? STOPPING : IDLE;
}

/* True: the owner has let go, and the reaper must not be touched again. */
static bool release(struct lease_reaper *reaper) {
    if (!reaper->freed) return false;
    if (reaper->reading || reaper->tidying || reaper->expiries > 0) return true;
    idmap_done(&reaper->leases);
    idmap_done(&reaper->holds);
    heap_done(&reaper->due);
    arena_done(&reaper->arena);
    arena_done(&reaper->scratch);
    memory_free(reaper);
    return true;
}

/* ---- finding and following them ---- */

static void begin_read(struct lease_reaper *reaper, struct router_request request,
                       router_done_fn *done) {
    ASSERT(!reaper->reading);
    reaper->reading = true;
    router_submit(reaper->env.router, &request, now_us(reaper), done, reaper);
}

/* False: the reply is no longer wanted. */
static bool end_read(struct lease_reaper *reaper) {
    reaper->reading = false;
    return !release(reaper) && reaper->phase != STOPPING;
}

static bool changed(void *ctx, const struct range_event *events, uint32_t count) {
    for (uint32_t i = 0; i < count; i++)
        note(ctx, &(struct range_row){.key = events[i].key,
                                      .value = events[i].value,
                                      .version = events[i].version});
    return true;
}

/* Guards make it safe to act on old knowledge, so progress does not matter. */
static void progressed(void *ctx, uint64_t version) {}

static void watch_over(void *ctx, uint64_t compacted, struct slice why) {
    ((struct lease_reaper *)ctx)->phase = STOPPING;
}

static void wake_at(void *ctx, uint64_t at_us) {
    ((struct lease_reaper *)ctx)->watch_us = at_us;
}

static void loaded(void *ctx, const struct router_reply *reply) {
    static const struct router_watch_events events = {
        .changed = changed, .progress = progressed, .over = watch_over, .wake_at = wake_at};
    struct lease_reaper *reaper = ctx;
    if (!end_read(reaper)) return;
    if (reply->code != ROUTER_OK) {
        reaper->phase = STOPPING;
        return;
    }
    reaper->loaded_ts = reply->as_of;
    for (uint32_t i = 0; i < reply->row_count; i++)
        note(reaper, &reply->rows[i]);
    if (reply->more) {
        load(reaper, reply->resume);
        return;
    }
    reaper->phase = FOLLOWING;
    reaper->watch_us = reaper->needed_us = now_us(reaper);
    reaper->watch = router_watch_new(reaper->env.router, &reaper->timers, 1, reaper->loaded_ts,
                                     false, &events, reaper);
}

static void load(struct lease_reaper *reaper, struct slice start) {
    const struct router_request request = {.op = ROUTER_SCAN,
                                           .read_mode = RANGE_READ_AT,
                                           .at = reaper->loaded_ts,
                                           .start = start,
                                           .end = reaper->timers.end};
    begin_read(reaper, request, loaded);
}

static void looked(void *ctx, const struct router_reply *reply) {
    struct lease_reaper *reaper = ctx;
    if (!end_read(reaper) || reply->code != ROUTER_OK) return; /* the next look tries again */
    if (reply->row_count == 0 && !reply->more) {
        reaper->empty_ts = reply->as_of;
        return;
    }
    reaper->phase = LOADING;
    reaper->loaded_ts = RANGE_AT_NOW;
    load(reaper, reaper->timers.start);
}

static void find_lead(void *ctx, const struct range_status *status) {
    if (status->leads && status->descriptor->end.len == 0)
        *(struct lead *)ctx = (struct lead){.range_id = status->descriptor->range_id,
                                            .term = status->term,
                                            .commit_ts = status->last_commit_ts};
}

static void look(struct lease_reaper *reaper, struct range_store *store) {
    struct lead lead = {0};
    if (range_store_version(store) >= RANGE_VERSION_FINALIZED && !range_store_restoring(store))
        range_store_status(store, find_lead, &lead);
    lead.restore_phase = range_store_restore_phase(store);
    /* After a split it goes on, or a range that keeps splitting would keep extending the grace. */
    bool elected = lead.range_id == reaper->lead.range_id && lead.term != reaper->lead.term;
    bool restored = reaper->look_us > 0 && lead.restore_phase != reaper->lead.restore_phase;
    if (restored) reaper->restored_us = now_us(reaper);
    if (lead.range_id == 0 || elected || restored) {
        stop(reaper);
        reaper->empty_ts = 0;
    }
    reaper->lead = lead;
    /* A stale read wakes no quiet range. */
    const struct router_request request = {.op = ROUTER_SCAN,
                                           .read_mode = RANGE_READ_STALE,
                                           .start = reaper->timers.start,
                                           .end = reaper->timers.end,
                                           .row_limit = 1};
    if (reaper->phase == IDLE && !reaper->reading && lead.commit_ts > reaper->empty_ts)
        begin_read(reaper, request, looked);
}

/* ---- ending them ---- */

static void expired(void *ctx, const struct lease_reply *reply) {
    struct lease_reaper *reaper = ctx;
    ASSERT_CMP(reaper->expiries, >, 0);
    reaper->expiries--;
    if (release(reaper) || reply->code != ROUTER_OK) return; /* its entry comes due again */
    if (reply->result == LEASE_DONE) metric_add(&metric_lease_expired_total, 1);
    if (reaper->expiries < EXPIRIES) reap(reaper, EXPIRIES - reaper->expiries);
}

static void given_back(void *ctx, const struct lease_give_back_report *report) {
    if (report->fate == LEASE_GIVE_BACK_DONE) metric_add(&metric_lease_expired_total, 1);
    if (report->fate == LEASE_GIVE_BACK_REFUSED)
        log_warn("give_back_refused", "hold=%" PRId64 " reason=\"%s\"", report->hold.id,
                 txn_result_text(report->refusal));
}

static void reap(struct lease_reaper *reaper, uint32_t room) {
    uint64_t now = now_us(reaper);
    if (reaper->reaping || reaper->phase != FOLLOWING || now >= reaper->served_until_us) return;
    ASSERT(reaper->lead.range_id > 0 && reaper->watch); /* it leads, and hears of renewals */
    reaper->reaping = true;
    for (uint32_t i = 0; i < TURN_TIMERS_MAX && room > 0 && reaper->expiries < EXPIRIES_MAX; i++) {
        const struct heap_node *first = heap_min(&reaper->due);
        if (!first || first->key > now) break;
        struct entry *entry = CONTAINER_OF(heap_pop(&reaper->due), struct entry, by_time);
        ASSERT(!entry->refused); /* such a hold waits for its operator */
        uint64_t grace_us = reaper->outage_us + min_u64(entry->ttl_ms, LEASE_GRACE_MS) * 1000;
        bool spared = reaper->outage_us > 0 && grace_us > now;
        /* Only the watch removes an entry, so whatever fails is tried again. Expiries that a busy
         * range has refused together must not come back together. */
        uint64_t retry_us =
            now + LEASE_TIMEOUT_US + reaper->env.random(reaper->env.ctx) % SPREAD_US;
        heap_push(&reaper->due, &entry->by_time, spared ? grace_us : retry_us);
        if (spared) continue;
        if (entry->name.kind == LEASE_KIND_HOLD) {
            const struct lease_lapsed_hold hold = {entry->name.id, entry->version};
            (void)lease_give_backs_add(reaper->give_backs, hold); /* else it is there already */
            continue;
        }
        room--;
        reaper->expiries++;
        const struct lease_due due = {entry->version, &reaper->failed_pulses,
                                      reaper->failed_pulses};
        lease_expire(&reaper->env, entry->name, due, expired, reaper);
    }
    reaper->reaping = false;
}

static void pulsed(void *ctx, const struct router_reply *reply) {
    struct lease_reaper *reaper = ctx;
    if (!end_read(reaper)) return;
    uint64_t now = now_us(reaper);
    if (reaper->failing_us > 0 && now >= reaper->failing_us + OUTAGE_US) reaper->outage_us = now;
    if (reply->code == ROUTER_OK)
        reaper->failing_us = 0;
    else if (reaper->failing_us == 0)
        reaper->failing_us = reaper->pulse_us;
    if (reply->code != ROUTER_OK) lease_give_backs_withdraw(reaper->give_backs);
    reaper->failed_pulses += reply->code != ROUTER_OK;
    reaper->served_until_us = reply->code == ROUTER_OK ? reaper->pulse_us + OUTAGE_US : 0;
}

/* Reads a key that nobody locks, at a new timestamp. Like a renewal, that needs the oracle and the
 * range's leader. An outage only matters to timers that are due within the grace. */
static void pulse(struct lease_reaper *reaper, uint64_t now) {
    const struct heap_node *first = heap_min(&reaper->due);
    bool matters = reaper->failing_us > 0 || (first && first->key <= now + LEASE_GRACE_MS * 1000);
    if (!matters || reaper->reading || now < reaper->pulse_us + PULSE_US) return;
    reaper->pulse_us = now;
    const struct router_request request = {.op = ROUTER_GET,
                                           .deadline_us = now + OUTAGE_US,
                                           .read_mode = RANGE_READ_AT,
                                           .at = RANGE_AT_NOW,
                                           .key_count = 1,
                                           .keys = &reaper->timers.end};
    begin_read(reaper, request, pulsed);
}

static void tidied(void *ctx, const struct lease_reply *reply) {
    struct lease_reaper *reaper = ctx;
    reaper->tidying = false;
    reaper->untidy_id = 0;
    (void)release(reaper); /* nothing follows either way; a failure waits for the next time */
}

static void follow(struct lease_reaper *reaper, uint64_t now) {
    if (reaper->watch_us <= now) {
        reaper->watch_us = UINT64_MAX;
        router_watch_turn(reaper->watch, now);
    }
    reap(reaper, EXPIRIES);
    pulse(reaper, now);
    if (reaper->untidy_id != 0 && !reaper->tidying) {
        reaper->tidying = true;
        lease_tidy(&reaper->env, reaper->untidy_id, tidied, reaper);
    }
    if (!list_empty(&reaper->entries)) reaper->needed_us = now;
    if (now > reaper->needed_us + LINGER_US) reaper->phase = STOPPING;
}

uint64_t lease_reaper_turn(struct lease_reaper *reaper, struct range_store *store) {
    uint64_t now = now_us(reaper);
    if (reaper->phase == STOPPING) stop(reaper);
    if (now >= reaper->look_us) {
        look(reaper, store);
        reaper->look_us = now + LOOK_US;
    }
    if (reaper->phase == FOLLOWING) follow(reaper, now);
    lease_give_backs_turn(reaper->give_backs);
    bool busy = reaper->reading || lease_give_backs_count(reaper->give_backs) > 0;
    return reaper->phase == IDLE && !busy ? reaper->look_us : now + TURN_US;
}

struct lease_reaper *lease_reaper_new(const struct lease_env *env) {
    struct lease_reaper *reaper = MEMORY_NEW(struct lease_reaper);
    const struct lease_name first = {LEASE_KIND_HOLD, 0}, last = {LEASE_KIND_LEASE, -1};
    reaper->env = *env;
    reaper->timers.start = lease_row_key(&reaper->arena, LEASE_ROW_TIMER, first, SLICE_EMPTY);
    reaper->timers.end = lease_row_end(&reaper->arena, LEASE_ROW_TIMER, last);
    reaper->give_backs = lease_give_backs_new(env, given_back, reaper);
    list_init(&reaper->entries);
    return reaper;
}

void lease_reaper_free(struct lease_reaper *reaper) {
    if (!reaper) return;
    stop(reaper);
    lease_give_backs_free(reaper->give_backs);
    reaper->freed = true;
    (void)release(reaper); /* nothing follows either way */
}
