#include "tests/layers/backup/restore/site.h"

#include "base/assert.h"
#include "range/protocol/import_message.h"

struct site site;

static struct backup_restore *restore;
static struct buf replies; /* frames, each with its node and length */
static bool map_is_wanted;
static struct {
    struct control_request request;
    control_done_fn *done; /* NULL: nothing is asked */
    void *ctx;
} asked;

/* ---- the network ---- */

static void take_replies(struct range_session *session, struct slice frame) {
    if (prng_unit(&site.prng) < site.loss) return;
    encode_varint(&replies, 1);
    encode_bytes(&replies, frame);
}

static enum status answer_for_peer(uint64_t node_id, struct slice frame) {
    struct decoder calls;
    struct slice call;
    struct buf answers = {0};
    ASSERT(range_frame_open(frame, &calls) == STATUS_OK);
    range_frame_begin(&answers);
    while (range_frame_next(&calls, &call)) {
        struct range_request request;
        ASSERT(range_request_decode(call, &solo.arena, &request) == STATUS_OK);
        bool stages = request.kind == RANGE_IMPORT &&
                      range_import_stages(request.import, &(struct range_import){0});
        const struct range_reply reply = {.call_id = request.call_id,
                                          .code = stages ? RANGE_REPLY_OK : RANGE_REPLY_NOT_LEADER,
                                          .kind = RANGE_IMPORT,
                                          .leader_node = 1};
        range_reply_encode(&answers, &reply);
    }
    encode_varint(&replies, node_id);
    encode_bytes(&replies, solo_keep(&answers));
    return STATUS_OK;
}

static void ignore(struct range_session *session) {}

static enum status send_requests(void *ctx, uint64_t node_id, struct slice frame) {
    static struct range_session session = {take_replies, ignore, ignore};
    if (node_id != 1)
        return site.answers_for_peers ? answer_for_peer(node_id, frame) : STATUS_UNAVAILABLE;
    if (prng_unit(&site.prng) < site.loss || (site.stalls && site.report.begun)) return STATUS_OK;
    return range_store_requests(solo.store, &session, frame);
}

static void deliver_replies(void) {
    struct decoder in = decoder_make(solo_keep(&replies));
    replies = (struct buf){0};
    while (!decoder_finished(&in)) {
        uint64_t node_id = decode_varint(&in);
        ASSERT(router_replies(site.config.router, node_id, decode_bytes(&in), solo.now_us) ==
               STATUS_OK);
    }
}

/* ---- placement ---- */

static void want_map(void *ctx, const struct router_lack *lack) {
    map_is_wanted = true;
}

static void send_map(void) {
    map_is_wanted = false;
    LIST_FOR_EACH (node, &solo.worker->all) {
        const struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_all);
        const struct router_range range = {.descriptor = replica->descriptor, .leader_node = 1};
        router_set_ranges(site.config.router, &range, 1, solo.now_us);
    }
}

static void ask(struct backup_control *self, const struct control_request *request,
                control_done_fn *done, void *ctx) {
    ASSERT(!asked.done);
    asked.request = *request;
    asked.done = done;
    asked.ctx = ctx;
}

static void cancel(struct backup_control *self, void *ctx) {
    asked.done = NULL;
}

static void answer_control(void) {
    enum control_op op = asked.request.op;
    bool finished = op == CONTROL_RESTORE_BEGIN && !site.facts.restoring &&
                    site.facts.restore_id == asked.request.restore_id;
    if (op != CONTROL_FACTS && !finished) {
        site.facts.restoring = op == CONTROL_RESTORE_BEGIN;
        site.facts.restore_id = op == CONTROL_RESTORE_CANCEL ? 0 : asked.request.restore_id;
        range_store_set_phase(solo.store, (struct cluster_phase){site.facts.restoring ? 1 : 2});
    }
    site.facts.now_ts = solo.next_ts++;
    control_done_fn *done = asked.done;
    asked.done = NULL;
    done(asked.ctx, &(struct control_reply){.status = finished ? STATUS_EXISTS : STATUS_OK,
                                            .facts = site.facts});
}

/* ---- the restore ---- */

void site_init(void) {
    static struct backup_control control = {ask, cancel};
    const struct router_config routing = {.default_timeout_us = 50000,
                                          .backoff_min_us = 1000,
                                          .backoff_max_us = 5000,
                                          .attempt_timeout_us = 20000,
                                          .outstanding_max = 100,
                                          .outstanding_bytes_max = 64U << 20};
    const struct router_io io = {.send = send_requests, .refresh = want_map};
    solo_init();
    solo_start();
    site = (struct site){.config = {.router = router_new(&routing, &io), .control = &control},
                         .facts.cluster_version = CLUSTER_VERSION_OLDEST};
    prng_init(&site.prng, 1);
    router_node_up(site.config.router, 1, solo.now_us);
}

static void kill_restore(void) {
    backup_restore_free(restore);
    kill_archive(site.config.archive);
    restore = NULL;
}

void site_done(void) {
    kill_restore();
    router_free(site.config.router);
    solo_done();
    buf_done(&replies);
}

void site_begin(void) {
    kill_restore();
    site.config.archive = new_archive();
    site.config.entropy[0]++;
    restore = backup_restore_new(&site.config);
    site.report = backup_restore_report(restore);
}

bool site_turn(void) {
    (void)turn(); /* the target's */
    solo.now_us += 1000;
    solo_settle();
    while (range_store_work(solo.store))
        solo_settle();
    deliver_replies();
    if (map_is_wanted) send_map();
    if (asked.done) answer_control();
    router_tick(site.config.router, solo.now_us);
    if (restore) {
        backup_restore_tick(restore, solo.now_us);
        site.report = backup_restore_report(restore);
    }
    router_flush(site.config.router, solo.now_us);
    return !site.report.over;
}

enum status site_finish(void) {
    for (uint32_t turns = 0; site_turn(); turns++)
        ASSERT_CMP(turns, <, 100000);
    return site.report.status;
}
