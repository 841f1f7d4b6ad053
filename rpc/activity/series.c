/* A series is in one of three stages, each with its own lifetime and bound:
 *
 *   LOCKING, SCANNING ──an operator, or the idle timeout──▶ ENDED
 *
 * Open ones are in the tree. An ended one stays for as long as a transaction can last, or until its
 * client shows that it has heard. */
#include "rpc/activity/series.h"

#include <pthread.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/containers/hashmap.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "router/claims/interval_set.h"
#include "router/interactive/interactive.h"
#include "rpc/activity/commits.h"
#include "rpc/activity/internal.h"
#include "rpc/grpc/loop_activities.h"

#define STAGE_MAX 16384U /* one more displaces the one that was heard of longest ago */
#define LAPSES_PER_CALL_MAX 64U

enum stage { LOCKING, SCANNING, ENDED, STAGES };

static const uint64_t lifetimes_us[STAGES] = {
    [LOCKING] = RANGE_CLAIM_TTL_US, [SCANNING] = 30000000, [ENDED] = ROUTER_TXN_TIMEOUT_US_MAX};

struct series {
    struct rpc_activity activity;
    struct idmap_node by_id;
    struct idmap_node by_request; /* if `has_request`; the latest attempt of a request has it */
    struct list_node in_stage;
    enum stage stage;
    enum reason reason; /* ENDED */
    bool has_request;
    bool may_have_committed; /* before it began here; it then stays COMMITTING */
    uint64_t heard_us, active_us;
    uint32_t calls; /* unanswered */
    struct caller client;
    struct rpc_activity_view view; /* without idle_since_us; its keys are in `key_bytes` */
    struct buf key_bytes;
    struct buf intervals; /* the first that it has locked: start and end, each with its length */
    uint32_t interval_count;
};

struct rpc_series_table {
    pthread_mutex_t mutex; /* of all below */
    struct tree open;
    struct idmap by_id, by_request;
    struct list_node stages[STAGES]; /* each in the order of `heard_us` */
    uint32_t counts[STAGES];
    struct rpc_commits commits;
    _Atomic uint32_t request_count; /* of by_request; read without the mutex */
};

static struct rpc_activity_key decode_interval(struct decoder *in) {
    struct rpc_activity_key interval = {.start = decode_bytes(in), .is_interval = true};
    interval.end = decode_bytes(in);
    return interval;
}

static void look(const struct rpc_activity *activity, struct rpc_activity_view *view) {
    const struct series *series = CONTAINER_OF(activity, struct series, activity);
    view->state = series->view.state;
    view->idle_since_us = series->active_us;
    struct decoder in = decoder_make(slice_from_buf(&series->intervals));
    while (decoder_left(&in) > 0)
        rpc_activity_view_add(view, decode_interval(&in));
    for (uint32_t i = 0; i < min_u64(series->view.key_count, RPC_ACTIVITY_KEYS_MAX); i++)
        rpc_activity_view_add(view, series->view.keys[i]);
    view->key_count = series->interval_count + series->view.key_count;
}

static const struct rpc_activity_type types[] = {
    [LOCKING] = {RPC_ACTIVITY_TRANSACTION, .roams = true, .look = look},
    [SCANNING] = {RPC_ACTIVITY_SCAN, .roams = true, .look = look}};

/* ---- the table; all under the mutex ---- */

static struct series *find(const struct rpc_series_table *table, uint64_t id) {
    struct idmap_node *node = idmap_get(&table->by_id, id);
    return node ? CONTAINER_OF(node, struct series, by_id) : NULL;
}

static struct series *find_by_request(const struct rpc_series_table *table, uint64_t request_id) {
    struct idmap_node *node = idmap_get(&table->by_request, request_id);
    return node ? CONTAINER_OF(node, struct series, by_request) : NULL;
}

static void drop_request(struct rpc_series_table *table, struct series *series) {
    if (series->has_request) idmap_remove(&table->by_request, series->by_request.id);
    series->has_request = false;
    atomic_store(&table->request_count, (uint32_t)table->by_request.count);
}

static void forget(struct rpc_series_table *table, struct series *series) {
    rpc_activity_leave(&series->activity);
    idmap_remove(&table->by_id, series->by_id.id);
    drop_request(table, series);
    list_remove(&series->in_stage);
    table->counts[series->stage]--;
    buf_done(&series->key_bytes);
    buf_done(&series->intervals);
    memory_free(series);
}

static struct series *oldest_of(const struct rpc_series_table *table, enum stage stage) {
    return CONTAINER_OF(table->stages[stage].next, struct series, in_stage);
}

static bool has_lapsed(const struct series *series, uint64_t now_us) {
    return now_us > series->heard_us + lifetimes_us[series->stage];
}

static void hear(struct rpc_series_table *table, struct series *series, uint64_t now_us) {
    series->heard_us = now_us;
    list_remove(&series->in_stage);
    list_push_back(&table->stages[series->stage], &series->in_stage);
}

/* One with an unanswered call stays. That may be its commit, whose renewals go elsewhere. */
static void drop_lapsed(struct rpc_series_table *table, uint64_t now_us, uint32_t count_max) {
    for (enum stage stage = LOCKING; stage < STAGES; stage++) {
        for (uint32_t i = 0; i < count_max && table->counts[stage] > 0; i++) {
            struct series *oldest = oldest_of(table, stage);
            if (!has_lapsed(oldest, now_us)) break;
            if (stage != ENDED && oldest->calls > 0)
                hear(table, oldest, now_us);
            else
                forget(table, oldest);
        }
    }
}

static void join(struct rpc_series_table *table, struct series *series, enum stage stage,
                 uint64_t now_us) {
    if (table->counts[stage] == STAGE_MAX) forget(table, oldest_of(table, stage));
    table->counts[stage]++;
    series->stage = stage;
    hear(table, series, now_us);
}

static struct series *add(struct rpc_series_table *table, uint64_t id, enum stage stage,
                          uint64_t now_us) {
    struct series *series = MEMORY_NEW(struct series);
    series->activity =
        (struct rpc_activity){.id = id, .begun_us = now_us, .client = &series->client};
    series->active_us = now_us;
    list_init(&series->in_stage);
    idmap_put(&table->by_id, &series->by_id, id);
    join(table, series, stage, now_us);
    if (stage == ENDED) return series;
    series->activity.type = &types[stage];
    rpc_activity_insert(&table->open, &series->activity);
    return series;
}

/* So that a commit finds its series even if it names only its request id. */
static void keep_request(struct rpc_series_table *table, struct series *series,
                         uint64_t request_id) {
    if (series->has_request || request_id == 0 || find_by_request(table, request_id)) return;
    series->has_request = true;
    idmap_put(&table->by_request, &series->by_request, request_id);
    atomic_store(&table->request_count, (uint32_t)table->by_request.count);
}

static void end(struct rpc_series_table *table, struct series *series, enum reason reason,
                uint64_t now_us) {
    ASSERT(series->stage != ENDED && series->view.state != RPC_ACTIVITY_COMMITTING);
    rpc_activity_log_end(&series->activity, reason);
    rpc_activity_leave(&series->activity);
    table->counts[series->stage]--;
    join(table, series, ENDED, now_us);
    series->reason = reason;
}

/* ---- calls ---- */

static struct slice keep(struct buf *bytes, struct slice key) {
    if (key.len == 0) return SLICE_EMPTY;
    key.len = min_u64(key.len, RPC_ACTIVITY_KEY_BYTES_MAX);
    const struct slice kept = slice_make(bytes->data + bytes->len, key.len);
    buf_append(bytes, key);
    return kept;
}

static void keep_keys(struct series *series, const struct rpc_activity_view *view) {
    const uint32_t count = (uint32_t)min_u64(view->key_count, RPC_ACTIVITY_KEYS_MAX);
    size_t bytes = 0;
    for (uint32_t i = 0; i < count; i++)
        bytes += min_u64(view->keys[i].start.len, RPC_ACTIVITY_KEY_BYTES_MAX) +
                 min_u64(view->keys[i].end.len, RPC_ACTIVITY_KEY_BYTES_MAX);
    buf_clear(&series->key_bytes);
    buf_reserve(&series->key_bytes, bytes); /* so that it does not move */
    series->view.key_count = view->key_count;
    for (uint32_t i = 0; i < count; i++) {
        series->view.keys[i].start = keep(&series->key_bytes, view->keys[i].start);
        series->view.keys[i].end = keep(&series->key_bytes, view->keys[i].end);
        series->view.keys[i].is_interval = view->keys[i].is_interval;
    }
}

/* Each claim names one interval, so they are gathered. */
static void keep_interval(struct series *series, struct rpc_activity_key interval) {
    interval.start.len = min_u64(interval.start.len, RPC_ACTIVITY_KEY_BYTES_MAX);
    interval.end.len = min_u64(interval.end.len, RPC_ACTIVITY_KEY_BYTES_MAX);
    struct decoder in = decoder_make(slice_from_buf(&series->intervals));
    while (decoder_left(&in) > 0) {
        const struct rpc_activity_key kept = decode_interval(&in);
        if (slice_equal(kept.start, interval.start) && slice_equal(kept.end, interval.end)) return;
    }
    if (series->interval_count == ROUTER_LOCKED_INTERVALS_MAX) return;
    encode_bytes(&series->intervals, interval.start);
    encode_bytes(&series->intervals, interval.end);
    series->interval_count++;
}

static void take_step(struct series *series, const struct rpc_series_call *call, uint64_t now_us) {
    const bool asks_for_more = call->step == RPC_SERIES_ACQUIRE && series->view.key_count > 0;
    if (call->step != RPC_SERIES_PAGE && call->view.keys[0].is_interval)
        keep_interval(series, call->view.keys[0]);
    else if (call->view.key_count > 0 && !asks_for_more)
        keep_keys(series, &call->view);
    if (call->step != RPC_SERIES_RENEW) series->active_us = now_us;
    if (call->step == RPC_SERIES_RENEW || call->step == RPC_SERIES_RENEW_BUSY) return;
    series->calls++;
    if (call->step == RPC_SERIES_COMMIT)
        series->view.state = RPC_ACTIVITY_COMMITTING;
    else if (series->view.state != RPC_ACTIVITY_COMMITTING)
        series->view.state =
            call->step == RPC_SERIES_PAGE ? RPC_ACTIVITY_ACTIVE : RPC_ACTIVITY_WAITING;
}

/* A transaction's client shows by its release that it has heard. */
static enum reason refuse(struct rpc_series_table *table, struct series *series,
                          const struct rpc_series_call *call, uint64_t now_us) {
    if (call->step == RPC_SERIES_PAGE || call->step == RPC_SERIES_COMMIT) return series->reason;
    hear(table, series, now_us);
    keep_request(table, series, call->request_id);
    return series->reason;
}

/* The attempt that a commit without an id is taken for: the latest of its request. An ended one
 * counts while its client is alive and has not released it. 0: there is none. */
static uint64_t id_of_commit(const struct rpc_series_table *table, uint64_t request_id,
                             uint64_t now_us) {
    const struct series *series = find_by_request(table, request_id);
    if (!series || (series->stage == ENDED && now_us >= series->heard_us + RANGE_CLAIM_TTL_US))
        return 0;
    return series->activity.id;
}

static struct series *begin(struct rpc_series_table *table, const struct rpc_series_call *call,
                            uint64_t now_us) {
    struct series *series =
        add(table, call->id, call->step == RPC_SERIES_PAGE ? SCANNING : LOCKING, now_us);
    struct series *earlier = find_by_request(table, call->request_id);
    /* Only an acquisition begins an attempt. A renewal may be a late one of an older attempt. */
    if (earlier && call->step == RPC_SERIES_ACQUIRE) drop_request(table, earlier);
    keep_request(table, series, call->request_id);
    series->client = *call->client;
    series->may_have_committed = rpc_commits_has(&table->commits, call->id);
    if (series->may_have_committed) series->view.state = RPC_ACTIVITY_COMMITTING;
    return series;
}

static bool is_overdue(const struct series *series, uint64_t timeout_us, uint64_t now_us) {
    return timeout_us > 0 && series->view.state == RPC_ACTIVITY_IDLE &&
           now_us >= series->active_us + timeout_us;
}

static enum reason admit(struct rpc_series_table *table, struct rpc_series_call *call,
                         uint64_t idle_timeout_us, uint64_t now_us) {
    if (call->id == 0) call->id = id_of_commit(table, call->request_id, now_us);
    if (call->id == 0) return REASON_NONE;
    struct series *series = find(table, call->id);
    if (call->step == RPC_SERIES_RELEASE) {
        /* A transaction that only gives up its turns goes on, and has yet to hear of its end. */
        if (series && series->stage == ENDED)
            drop_request(table, series);
        else if (series)
            forget(table, series);
        return REASON_NONE;
    }
    if (!series) series = begin(table, call, now_us);
    if (series->stage == LOCKING && call->step == RPC_SERIES_RENEW &&
        is_overdue(series, idle_timeout_us, now_us))
        end(table, series, REASON_IDLE, now_us);
    if (series->stage == ENDED) return refuse(table, series, call, now_us);
    hear(table, series, now_us);
    take_step(series, call, now_us);
    return REASON_NONE;
}

static struct rpc_series_table *table_of(const struct rpc_loop *loop) {
    const struct rpc_activity_table *activities = rpc_loop_activities(loop);
    return activities ? activities->service->series : NULL;
}

enum reason rpc_series_admit(struct rpc_loop *loop, struct rpc_series_call *call) {
    struct rpc_series_table *table = table_of(loop);
    if (!table || (call->id == 0 && atomic_load(&table->request_count) == 0)) return REASON_NONE;
    mutex_lock(&table->mutex);
    const uint64_t now_us = rpc_loop_now_us(loop);
    const enum reason reason = admit(table, call, rpc_activity_idle_timeout_us(loop), now_us);
    drop_lapsed(table, now_us, LAPSES_PER_CALL_MAX); /* not before: a late call still counts */
    mutex_unlock(&table->mutex);
    return reason;
}

static void take_answer(struct rpc_series_table *table, struct series *series,
                        enum rpc_series_answer answer, uint64_t now_us) {
    /* One copy of a commit may fail although another succeeds. */
    const bool may_commit = series->may_have_committed ||
                            (series->view.state == RPC_ACTIVITY_COMMITTING && series->calls > 1);
    if (answer == RPC_SERIES_MAY_HAVE_COMMITTED || (answer == RPC_SERIES_OVER && !may_commit)) {
        forget(table, series);
    } else if (series->calls > 0) {
        series->active_us = now_us;
        hear(table, series, now_us);
        if (--series->calls == 0 && !may_commit) series->view.state = RPC_ACTIVITY_IDLE;
    }
}

void rpc_series_answered(struct rpc_loop *loop, uint64_t id, enum rpc_series_answer answer) {
    struct rpc_series_table *table = table_of(loop);
    if (!table) return;
    mutex_lock(&table->mutex);
    if (answer == RPC_SERIES_MAY_HAVE_COMMITTED) rpc_commits_add(&table->commits, id);
    struct series *series = find(table, id);
    if (series && series->stage != ENDED) take_answer(table, series, answer, rpc_loop_now_us(loop));
    mutex_unlock(&table->mutex);
}

bool rpc_series_was_ended(struct rpc_loop *loop, uint64_t id, uint64_t within_us) {
    struct rpc_series_table *table = table_of(loop);
    if (!table) return false;
    mutex_lock(&table->mutex);
    const struct series *series = find(table, id);
    const bool was_ended =
        series && series->stage == ENDED && rpc_loop_now_us(loop) < series->heard_us + within_us;
    mutex_unlock(&table->mutex);
    return was_ended;
}

/* ---- operators ---- */

void rpc_series_visit(struct rpc_series_table *table, uint64_t now_us,
                      void (*visit)(void *ctx, const struct tree *open), void *ctx) {
    mutex_lock(&table->mutex);
    drop_lapsed(table, now_us, STAGE_MAX);
    visit(ctx, &table->open);
    mutex_unlock(&table->mutex);
}

static bool commits(const struct rpc_series_table *table, uint64_t id) {
    const struct series *series = find(table, id);
    return rpc_commits_has(&table->commits, id) ||
           (series && series->view.state == RPC_ACTIVITY_COMMITTING);
}

bool rpc_series_commits(struct rpc_series_table *table, uint64_t id) {
    mutex_lock(&table->mutex);
    const bool result = commits(table, id);
    mutex_unlock(&table->mutex);
    return result;
}

enum rpc_activity_end rpc_series_end(struct rpc_series_table *table, uint64_t id, uint64_t now_us) {
    enum rpc_activity_end result = RPC_END_NOT_FOUND;
    mutex_lock(&table->mutex);
    struct series *series = find(table, id);
    if (commits(table, id)) {
        result = RPC_END_COMMITTING;
    } else if (!series) {
        add(table, id, ENDED, now_us)->reason = REASON_ENDED;
    } else if (series->stage != ENDED) {
        end(table, series, REASON_ENDED, now_us);
        result = RPC_END_ENDED;
    }
    mutex_unlock(&table->mutex);
    return result;
}

struct rpc_series_table *rpc_series_table_new(void) {
    struct rpc_series_table *table = MEMORY_NEW(struct rpc_series_table);
    ASSERT(pthread_mutex_init(&table->mutex, NULL) == 0);
    rpc_activity_tree_init(&table->open);
    for (enum stage stage = LOCKING; stage < STAGES; stage++)
        list_init(&table->stages[stage]);
    return table;
}

void rpc_series_table_free(struct rpc_series_table *table) {
    for (enum stage stage = LOCKING; stage < STAGES; stage++)
        while (table->counts[stage] > 0)
            forget(table, oldest_of(table, stage));
    ASSERT_CMP(table->by_id.count, ==, 0);
    idmap_done(&table->by_id);
    idmap_done(&table->by_request);
    rpc_commits_done(&table->commits);
    ASSERT(pthread_mutex_destroy(&table->mutex) == 0);
    memory_free(table);
}
