/* Reads at timestamps, against the history of all keys: an auditor asks routers for the state at
 * moments, now or some time ago, and keeps every version that any replica ever applied. */
#include <inttypes.h>

#include "router/span_questions.h"
#include "storage/mvcc.h"
#include "tests/memory_engine/memory_engine.h"
#include "tests/sim/clients/clients.h"
#include "tests/sim/rules/rules.h"

#define MOMENTS 32u
#define KEYS_MAX 4u

struct sim_auditor {
    struct sim_timer timer;
    struct sim *sim;
    struct storage_engine *history;
    struct storage_batch *batch;
    /* Of a range: what is in `history`, up to this entry; nothing older than this will come. */
    uint64_t seen_index[SIM_RANGES_MAX + 2], seen_span[SIM_RANGES_MAX + 2],
        seen_ts[SIM_RANGES_MAX + 2];
    uint64_t moments[MOMENTS]; /* that were read, a ring */
    uint32_t moment_count;
    /* ---- the read under way ---- */
    bool asked;
    uint64_t asked_ts; /* the newest timestamp then */
    uint64_t at;
    bool reverse;
    struct buf start, end;
    char keys[KEYS_MAX][48];
    uint32_t key_count;                                  /* 0: a scan */
    enum { AUDIT_ROWS, AUDIT_COUNT, AUDIT_SAMPLE } kind; /* of a scan */
    /* It goes on with the next reads of its kind, so ranges and leaders change meanwhile. */
    struct router_span_sample sample;
    bool is_sampling;
};

/* ---- history ---- */

void sim_auditor_applied(struct sim *sim, struct sim_node *node,
                         const struct range_replica *replica) {
    struct sim_auditor *auditor = sim->auditor;
    uint32_t slot = sim_range_slot(sim, replica->descriptor.range_id);
    uint64_t index = replica->applied.applied.index, closed_ts = range_closed_ts(replica);
    uint64_t *seen_ts = &auditor->seen_ts[slot];
    /* A round may end in the middle of the next entry, and reads see that part. */
    bool further = replica->applying->entry_commands > 0;
    if (index + further <= auditor->seen_index[slot] || replica->life == RANGE_INSTALLING) return;
    /* A merge brings keys whose transactions may commit below what was closed here. */
    if (auditor->seen_span[slot] != replica->descriptor.epoch.span_version) *seen_ts = 0;
    auditor->seen_span[slot] = replica->descriptor.epoch.span_version;
    struct buf begin = {0}, end = {0};
    mvcc_span_bounds(STORAGE_DATA, slice_from_buf(&replica->descriptor.start),
                     slice_from_buf(&replica->descriptor.end), &begin, &end);
    struct storage_iterator *iterator =
        mvcc_iterator_new(&(struct mvcc_reader){.engine = node->host.engine},
                          slice_from_buf(&begin), slice_from_buf(&end), MVCC_TS_MAX);
    for (storage_iterator_seek_first(iterator); storage_iterator_valid(iterator);
         storage_iterator_next(iterator)) {
        struct slice key = storage_iterator_key(iterator);
        if (mvcc_version_of(key) > *seen_ts)
            storage_batch_put(auditor->batch, STORAGE_DATA, key, storage_iterator_value(iterator));
    }
    storage_iterator_free(iterator);
    enum status status = storage_write(auditor->history, auditor->batch, STORAGE_SYNCED);
    ASSERT(status == STATUS_OK);
    storage_batch_clear(auditor->batch);
    auditor->seen_index[slot] = index;
    if (closed_ts > *seen_ts) *seen_ts = closed_ts;
    buf_done(&begin);
    buf_done(&end);
}

/* ---- answers ---- */

struct comparison {
    const struct sim_auditor *auditor;
    const struct router_reply *reply;
    uint32_t at;
};

static void fail(const struct sim_auditor *auditor, const struct router_reply *reply,
                 struct slice key, uint64_t version) {
    sim_broken(auditor->sim, "a read at a moment shows what was there then",
               "at %" PRIu64 ", %u rows%s: %.*s had version %" PRIu64, reply->as_of,
               reply->row_count, reply->more ? " and more" : "", (int)key.len,
               (const char *)key.data, version);
}

static bool is_behind_page(const struct comparison *comparison, struct slice key) {
    if (!comparison->reply->more) return false;
    int order = slice_compare(key, comparison->reply->resume);
    return comparison->auditor->reverse ? order < 0 : order >= 0;
}

static bool on_row(void *ctx, struct slice key, uint64_t version, struct slice value) {
    struct comparison *comparison = ctx;
    const struct router_reply *reply = comparison->reply;
    if (is_behind_page(comparison, key)) return false;
    const struct range_row *row =
        comparison->at < reply->row_count ? &reply->rows[comparison->at++] : NULL;
    if (!row || row->version != version || !slice_equal(row->key, key) ||
        !slice_equal(row->value, value))
        fail(comparison->auditor, reply, key, version);
    return true;
}

static void check_scan(struct sim_auditor *auditor, const struct router_reply *reply) {
    struct mvcc_reader reader = {.engine = auditor->history};
    struct comparison comparison = {.auditor = auditor, .reply = reply};
    enum status status =
        mvcc_scan(&reader, slice_from_buf(&auditor->start), slice_from_buf(&auditor->end),
                  reply->as_of, auditor->reverse, on_row, &comparison, NULL);
    ASSERT(status == STATUS_OK);
    if (comparison.at < reply->row_count) fail(auditor, reply, reply->rows[comparison.at].key, 0);
}

static bool count_row(void *ctx, struct slice key, uint64_t version, struct slice value) {
    ++*(uint64_t *)ctx;
    return true;
}

static void check_count(const struct sim_auditor *auditor, const struct router_reply *reply) {
    const struct mvcc_reader reader = {.engine = auditor->history};
    uint64_t count = 0;
    enum status status = mvcc_scan(&reader, slice_from_buf(&auditor->start),
                                   reply->more ? reply->resume : slice_from_buf(&auditor->end),
                                   reply->as_of, false, count_row, &count, NULL);
    ASSERT(status == STATUS_OK);
    if (count != reply->count)
        sim_broken(auditor->sim, "a read at a moment shows what was there then",
                   "at %" PRIu64 ", %" PRIu64 " keys were counted as %" PRIu64, reply->as_of, count,
                   reply->count);
}

/* A sample waits for no lock, so it may lack the key's last write. */
static bool was_live(const struct sim_auditor *auditor, struct slice key, uint64_t at) {
    const struct mvcc_reader reader = {.engine = auditor->history};
    struct buf value = {0};
    struct mvcc_version version;
    enum status status = mvcc_get(&reader, key, at, &value, &version);
    if (status == STATUS_OK && version.kind != MVCC_PUT)
        status = mvcc_get(&reader, key, version.commit_ts - 1, &value, &version);
    buf_done(&value);
    return status == STATUS_OK && version.kind == MVCC_PUT;
}

static void check_sample(struct sim_auditor *auditor, const struct router_reply *reply) {
    struct router_span_sample *sample = &auditor->sample;
    for (uint32_t i = 0; i < reply->row_count; i++)
        if (!was_live(auditor, reply->rows[i].key, reply->as_of))
            fail(auditor, reply, reply->rows[i].key, 0);
    router_span_sample_take(sample, reply);
    if (!sample->finished) return;
    struct slice before = slice_from_buf(&sample->start);
    for (uint32_t i = 0; i < sample->cut_count; before = sample->cuts[i++])
        if (i + 1 >= sample->parts || slice_compare(sample->cuts[i], before) <= 0)
            sim_broken(auditor->sim, "split keys ascend within their span", "cut %u of %u parts", i,
                       sample->parts);
    router_span_sample_done(sample);
    auditor->is_sampling = false;
}

static void check_get(struct sim_auditor *auditor, const struct router_reply *reply) {
    struct mvcc_reader reader = {.engine = auditor->history};
    struct buf value = {0};
    for (uint32_t i = 0; i < reply->row_count; i++) {
        struct mvcc_version version = {0};
        struct slice key = slice_from_text(auditor->keys[i]);
        enum status status = mvcc_get(&reader, key, reply->as_of, &value, &version);
        bool there = status == STATUS_OK && version.kind == MVCC_PUT;
        if (reply->rows[i].version != (there ? version.commit_ts : 0) ||
            (there && !slice_equal(reply->rows[i].value, version.value)))
            fail(auditor, reply, key, there ? version.commit_ts : 0);
    }
    buf_done(&value);
}

static void check_refusal(const struct sim_auditor *auditor, const struct router_reply *reply) {
    const struct sim *sim = auditor->sim;
    uint64_t oldest_ts =
        sim->rules->last_timestamp - (sim->config.retention_ms << MVCC_TS_COUNTER_BITS);
    /* "Now" was when it was asked, or later; a scan may take longer than history is kept. */
    uint64_t at = auditor->at == RANGE_AT_NOW ? auditor->asked_ts : auditor->at;
    if (at >= oldest_ts)
        sim_broken(auditor->sim, "history is kept for its retention", "at %" PRIu64 ": %.*s",
                   auditor->at, (int)reply->text.len, (const char *)reply->text.data);
}

static void answered(void *ctx, const struct router_reply *reply) {
    struct sim_auditor *auditor = ctx;
    struct sim *sim = auditor->sim;
    auditor->asked = false;
    sim->errands--;
    sim_trace(sim, UINT64_C(6) << 40 | (uint64_t)reply->code, SLICE_EMPTY);
    if (reply->code == ROUTER_INVALID) {
        check_refusal(auditor, reply);
        sim->life.moments_refused++;
    }
    if (reply->code != ROUTER_OK) return;
    sim->life.moments_read++;
    auditor->moments[auditor->moment_count++ % MOMENTS] = reply->as_of;
    if (auditor->at != RANGE_AT_NOW && reply->as_of != auditor->at)
        sim_broken(sim, "a read at a moment shows what was there then", "at another");
    if (auditor->key_count > 0)
        check_get(auditor, reply);
    else if (auditor->kind == AUDIT_COUNT)
        check_count(auditor, reply);
    else if (auditor->kind == AUDIT_SAMPLE)
        check_sample(auditor, reply);
    else
        check_scan(auditor, reply);
}

/* ---- questions ---- */

static void choose(struct sim_auditor *auditor) {
    struct sim *sim = auditor->sim;
    uint32_t groups = sim->config.groups, first = (uint32_t)prng_below(&sim->prng, groups);
    uint32_t last = (uint32_t)prng_between(&sim->prng, first + 1, groups);
    uint32_t known = auditor->moment_count < MOMENTS ? auditor->moment_count : MOMENTS;
    auditor->at = known > 0 && sim_chance(sim, 600)
                      ? auditor->moments[prng_below(&sim->prng, known)]
                      : RANGE_AT_NOW;
    auditor->reverse = sim_chance(sim, 300);
    auditor->key_count = sim_chance(sim, 300) ? KEYS_MAX : 0;
    for (uint32_t i = 0; i < auditor->key_count; i++)
        client_register_key(auditor->keys[i], sizeof(auditor->keys[i]),
                            (uint32_t)prng_below(&sim->prng, sim->clients->register_count));
    buf_clear(&auditor->start);
    buf_clear(&auditor->end);
    if (first > 0) sim_clients_cut(sim, first, &auditor->start);
    if (last < groups) sim_clients_cut(sim, last, &auditor->end);
}

/* Turns some of the forward scans into questions about their span. */
static void choose_question(struct sim_auditor *auditor, const struct router *router,
                            struct router_request *request) {
    struct sim *sim = auditor->sim;
    const uint64_t deadline_us = request->deadline_us;
    auditor->kind = AUDIT_ROWS;
    if (request->op != ROUTER_SCAN || request->reverse ||
        router_cluster_version(router) == CLUSTER_VERSION_UNKNOWN || !sim_chance(sim, 400))
        return;
    auditor->kind = sim_chance(sim, 400) ? AUDIT_COUNT : AUDIT_SAMPLE;
    if (auditor->kind == AUDIT_COUNT) {
        *request = router_count_request(request->start, request->end, auditor->at);
    } else {
        if (!auditor->is_sampling)
            router_span_sample_init(&auditor->sample, request->start, request->end,
                                    (uint32_t)prng_between(&sim->prng, 1, 8));
        auditor->is_sampling = true;
        *request = router_span_sample_next(&auditor->sample);
        auditor->at = request->at;
    }
    request->deadline_us = deadline_us;
}

static void ask(struct sim_auditor *auditor) {
    struct sim *sim = auditor->sim;
    struct sim_router *router = &sim->routers[prng_below(&sim->prng, SIM_ROUTERS)];
    if (auditor->asked || !router->host.up || router->host.paused) return;
    choose(auditor);
    struct slice keys[KEYS_MAX];
    for (uint32_t i = 0; i < auditor->key_count; i++)
        keys[i] = slice_from_text(auditor->keys[i]);
    uint64_t host_us = sim_host_now_us(&router->host);
    struct router_request request = {
        .op = auditor->key_count > 0 ? ROUTER_GET : ROUTER_SCAN,
        .read_mode = RANGE_READ_AT,
        .at = auditor->at,
        .key_count = auditor->key_count,
        .keys = keys,
        .start = slice_from_buf(&auditor->start),
        .end = slice_from_buf(&auditor->end),
        .reverse = auditor->reverse,
        .row_limit = sim_chance(sim, 300) ? (uint32_t)prng_between(&sim->prng, 1, 20) : 0,
        .deadline_us = sim_deadline_us(router, prng_between(&sim->prng, 100000, 3000000))};
    choose_question(auditor, router->router, &request);
    auditor->asked = true;
    auditor->asked_ts = sim->rules->last_timestamp;
    sim->errands++;
    router_submit_narrowed(router->router, &request, host_us, answered, auditor);
    sim_router_settle(router);
}

static void act(struct sim *sim, struct sim_timer *timer) {
    struct sim_auditor *auditor = CONTAINER_OF(timer, struct sim_auditor, timer);
    if (sim->clients->finishing) return;
    ask(auditor);
    sim_timer_start(sim, timer, sim->now_us + sim_around(sim, 20000));
}

void sim_auditor_start(struct sim *sim) {
    if (sim->config.retention_ms == 0 || sim->config.programs) return;
    struct sim_auditor *auditor = MEMORY_NEW(struct sim_auditor);
    auditor->sim = sim;
    auditor->history = memory_engine_new();
    auditor->batch = storage_batch_new(auditor->history);
    auditor->timer.fire = act;
    sim->auditor = auditor;
    sim_timer_start(sim, &auditor->timer, sim->now_us + 20000);
}

void sim_auditor_free(struct sim *sim) {
    struct sim_auditor *auditor = sim->auditor;
    if (!auditor) return;
    if (auditor->is_sampling) router_span_sample_done(&auditor->sample);
    storage_batch_free(auditor->batch);
    storage_close(auditor->history);
    buf_done(&auditor->start);
    buf_done(&auditor->end);
    memory_free(auditor);
}
