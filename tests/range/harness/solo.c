#include "tests/range/harness/solo.h"

#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/log.h"
#include "raft/message_codec.h"
#include "range/gc/internal.h"
#include "tests/range/harness/cluster_accounts.h"

#define CALLS_MAX 16384u
#define TURNS_MAX 2000u /* at one moment: more are a worker that never rests */

struct call {
    struct range_reply reply;
    struct range_descriptor descriptor;
};

struct solo solo;
static struct call *calls[CALLS_MAX]; /* by call id - 1 */
static uint32_t call_count;

/* ---- what the store is given ---- */

static uint64_t read_us(void *ctx) {
    return solo.now_us;
}

static uint64_t read_ms(void *ctx) {
    return solo.now_us / 1000;
}

static void take_replies(struct range_session *session, struct slice frame) {
    struct decoder replies;
    struct slice bytes;
    solo.reply_frames++;
    ASSERT(range_frame_open(arena_copy(&solo.arena, frame), &replies) == STATUS_OK);
    while (range_frame_next(&replies, &bytes)) {
        struct decoder peek = decoder_make(bytes);
        uint64_t id = decode_varint(&peek);
        ASSERT(id >= 1 && id <= call_count);
        struct call *call = calls[id - 1];
        ASSERT_CMP(call->reply.code, ==, SOLO_WAITS);
        ASSERT(range_reply_decode(bytes, &solo.arena, &call->descriptor, &call->reply) ==
               STATUS_OK);
    }
}

static void retain(struct range_session *session) {
    solo.session_refs++;
}

static void release(struct range_session *session) {
    ASSERT_CMP(solo.session_refs, >, 0);
    solo.session_refs--;
}

static void agree(uint64_t node, uint64_t range_id, const struct raft_message *asked) {
    struct solo_peer *peer = &solo.peers[node];
    bool votes = asked->kind == RAFT_MSG_VOTE || asked->kind == RAFT_MSG_PRE_VOTE;
    bool follows = asked->kind == RAFT_MSG_APPEND || asked->kind == RAFT_MSG_HEARTBEAT;
    bool ignores = solo.silent[node] || (peer->ignores & 1u << asked->kind);
    if (!(votes || follows) || asked->quiesce || ignores) return;
    struct raft_message answer = {.kind = asked->kind + 1, /* each is followed by its response */
                                  .from = asked->to,
                                  .to = asked->from,
                                  .term = asked->term,
                                  .context = asked->context,
                                  .sent_us = asked->sent_us};
    if (follows) answer.promised_us = solo.config.election_ticks * SOLO_TICK_US;
    if (asked->kind == RAFT_MSG_APPEND) answer.log.index = asked->log.index + asked->entry_count;
    if (peer->answers.len == 0) range_raft_frame_begin(&peer->answers);
    range_raft_frame_add(&peer->answers, range_id, solo.conf_version, &answer);
}

struct buf solo_borrow(struct slice bytes) {
    return (struct buf){.data = (uint8_t *)(uintptr_t)bytes.data, .len = bytes.len};
}

static void record(struct solo_sent sent) {
    if (!solo.records) return;
    ASSERT_CMP(solo.sent_count, <, SOLO_SENT_MAX);
    solo.sent[solo.sent_count++] = sent;
}

static void take_notice(uint64_t node, const struct range_raft_envelope *envelope) {
    struct solo_sent sent = {.node = node, .range_id = envelope->range_id};
    struct range_descriptor *range = &sent.notice.descriptor;
    ASSERT(range_raft_frame_decode_removed(envelope->message, &sent.notice) == STATUS_OK);
    range->start = solo_borrow(solo_keep(&range->start));
    range->end = solo_borrow(solo_keep(&range->end));
    record(sent);
}

static void take_raft(void *ctx, uint64_t node, struct slice frame) {
    struct decoder messages;
    struct range_raft_envelope envelope;
    ASSERT(node > 1 && range_raft_frame_open(frame, &messages) == STATUS_OK);
    ASSERT(node <= SOLO_NODES || !solo.records);
    if (node > SOLO_NODES) return;
    struct solo_peer *peer = &solo.peers[node];
    peer->frames++;
    while (range_raft_frame_next(&messages, &envelope)) {
        if (envelope.probe) peer->probe = arena_copy(&solo.arena, envelope.message);
        peer->beats += envelope.range_id == 0 && !envelope.probe;
        peer->echoes += envelope.echo;
        if (envelope.range_id == 0) continue;
        if (envelope.removed) {
            take_notice(node, &envelope);
            continue;
        }
        struct decoder in = decoder_make(envelope.message);
        struct raft_message message;
        ASSERT(raft_decode_message(&in, &solo.arena, &message) == STATUS_OK);
        peer->got[message.kind]++;
        if (message.kind == RAFT_MSG_APPEND) solo.now_us += solo.append_us;
        peer->last = message;
        record((struct solo_sent){.node = node, .range_id = envelope.range_id, .message = message});
        agree(node, envelope.range_id, &message);
        raft_message_done(&message);
    }
}

static void take_snapshot(void *ctx, uint64_t node, struct slice frame) {
    if (!solo.records) return;
    ASSERT(node > 1 && node <= SOLO_NODES && solo.frame_count < SOLO_SENT_MAX);
    struct range_snapshot_frame *kept = &solo.frames[solo.frame_count++];
    ASSERT(range_snapshot_decode(arena_copy(&solo.arena, frame), kept) == STATUS_OK);
}

static void refuse(void *ctx, uint64_t node) {
    solo.refusals++;
}

static void want_timestamps(void *ctx, uint32_t worker, uint32_t count) {
    ASSERT(count > 0 && solo.timestamps_wanted[worker] == 0);
    solo.timestamps_wanted[worker] = count;
}

/* ---- life ---- */

void solo_init(void) {
    log_set_level(LOG_NONE);
    memset(&solo, 0, offsetof(struct solo, sent));
    call_count = 0;
    solo.config = (struct range_store_config){
        .node_id = 1,
        .workers = 1,
        .overlap_step_us = UINT32_MAX, /* its oracle takes one ask at a time */
        .tick_us = SOLO_TICK_US,
        .heartbeat_ticks = 5,
        .election_ticks = 15,
        .lease_drift_ppm = 10000,
        .lease_reads = true,
        .newest_rows_bytes = 1U << 20,
        .log_entries_kept = 10000,
        .log_bytes_kept = 64u << 20,
        .snapshot_bytes_per_s = 100u << 20,
        .seed = 1};
    solo.engine = memory_engine_new();
    solo.session = (struct range_session){take_replies, retain, release};
    solo.now_us = 100 * SOLO_SECOND_US;
    solo.first_range_id = 1000;
    solo.conf_version = 5;
    for (uint64_t node = 4; node <= SOLO_NODES; node++)
        solo.silent[node] = true;
    arena_init(&solo.arena, 0);
}

void solo_done(void) {
    bool all_admitted = solo.store && cluster_mailboxes_empty(solo.store);
    range_store_free(solo.store);
    storage_close(solo.engine);
    cr_expect_eq(solo.session_refs, 0);
    for (uint32_t i = 0; i < call_count; i++) {
        if (all_admitted && (int)calls[i]->reply.code == SOLO_WAITS)
            cr_expect_fail("call %u was never answered", i + 1);
        range_descriptor_done(&calls[i]->descriptor);
    }
    for (uint64_t node = 2; node <= SOLO_NODES; node++)
        buf_done(&solo.peers[node].answers);
    arena_done(&solo.arena);
}

void solo_close(void) {
    range_store_free(solo.store);
    solo.store = NULL;
    memset(solo.timestamps_wanted, 0, sizeof(solo.timestamps_wanted));
}

enum status solo_open(void) {
    static const struct clock clock = {.monotonic_us = read_us, .wall_ms = read_ms};
    const struct range_transport transport = {NULL, take_raft, take_snapshot, refuse};
    const struct range_oracle oracle = {NULL, want_timestamps};
    struct buf error = {0};
    solo_close();
    enum status status = range_store_open(&solo.config, solo.engine, &transport, &oracle, &clock,
                                          &error, &solo.store);
    ASSERT((status == STATUS_OK) == (error.len == 0));
    buf_done(&error);
    if (status != STATUS_OK) return status;
    solo.worker = range_store_worker(solo.store, 0);
    ASSERT_CMP(range_store_version(solo.store), ==, CLUSTER_VERSION_UNKNOWN);
    range_store_set_version(solo.store, CLUSTER_VERSION_NEWEST);
    if (!solo.placement_held) range_store_set_informed(solo.store);
    range_store_give_ids(solo.store, solo.first_range_id, RANGE_IDS_STOCK);
    return STATUS_OK;
}

void solo_create(uint64_t range_id, const char *start, const char *end, bool campaign) {
    struct range_descriptor descriptor = {
        .range_id = range_id,
        .start = buf_from_slice(slice_from_text(start)),
        .end = buf_from_slice(slice_from_text(end)),
        .epoch = {.conf_version = solo.conf_version, .span_version = 7},
        .replica_count = 3,
        .next_replica_id = 4};
    for (uint32_t i = 0; i < 3; i++)
        descriptor.replicas[i] =
            (struct range_replica_ref){.replica_id = i + 1, .node_id = i + 1, .role = RANGE_VOTER};
    range_store_create(solo.store, &descriptor, campaign);
    range_descriptor_done(&descriptor);
}

void solo_start(void) {
    ASSERT(solo_open() == STATUS_OK);
    solo_create(SOLO_LEFT, "", "g", true);
    solo_create(SOLO_MIDDLE, "g", "p", true);
    solo_create(SOLO_RIGHT, "p", "", true);
    solo_settle();
    ASSERT_CMP(range_store_leader_count(solo.store), ==, 3);
}

struct range_replica *solo_replica(uint64_t range_id) {
    return range_worker_find(range_store_owner(solo.store, range_id), range_id);
}

struct status_search {
    uint64_t range_id;
    struct range_status status;
};

static void match_status(void *ctx, const struct range_status *status) {
    struct status_search *search = ctx;
    if (status->descriptor->range_id == search->range_id) search->status = *status;
    search->status.descriptor = NULL;
}

struct range_status solo_status(uint64_t range_id) {
    struct status_search search = {.range_id = range_id};
    range_store_status(solo.store, match_status, &search);
    return search.status;
}

/* ---- driving ---- */

void solo_turn_of(struct range_worker *worker) {
    if (range_worker_turn(worker, solo.now_us)) {
        ASSERT(storage_write(solo.engine, range_worker_batch(worker), STORAGE_SYNCED) == STATUS_OK);
        solo.syncs++;
        range_worker_synced(worker, solo.now_us);
    }
    range_worker_check(worker);
    cluster_check_accounts(worker);
}

void solo_turn(void) {
    for (uint32_t i = 0; i < solo.config.workers; i++)
        solo_turn_of(range_store_worker(solo.store, i));
}

static void deliver_frame(uint64_t node, struct buf *frame) {
    ASSERT(range_store_raft_frame(solo.store, node, slice_from_buf(frame)) == STATUS_OK);
    buf_done(frame);
}

void solo_deliver(void) {
    struct range_disk_part part;
    while (!solo.disk_held && range_disk_take_part(solo.store->disk, &part))
        range_disk_run_part(solo.store->disk, part);
    for (uint64_t node = 2; node <= SOLO_NODES && !solo.peers_held; node++)
        if (solo.peers[node].answers.len > 0) deliver_frame(node, &solo.peers[node].answers);
    uint64_t now_ts = solo.now_us / 1000 << MVCC_TS_COUNTER_BITS;
    if (solo.next_ts < now_ts && !solo.oracle_ignores_time) solo.next_ts = now_ts;
    for (uint32_t i = 0; i < solo.config.workers && !solo.oracle_held; i++) {
        if (solo.timestamps_wanted[i] == 0) continue;
        range_store_timestamps(solo.store, i, solo.next_ts, solo.timestamps_wanted[i]);
        solo.next_ts += solo.timestamps_wanted[i];
        solo.timestamps_wanted[i] = 0;
    }
}

static bool turn_is_due(void) {
    for (uint32_t i = 0; i < solo.config.workers; i++) {
        struct range_worker *worker = range_store_worker(solo.store, i);
        if (range_worker_pending(worker) || range_worker_next_us(worker) <= solo.now_us)
            return true;
    }
    return false;
}

void solo_settle(void) {
    solo_deliver();
    for (uint32_t turns = 0; turn_is_due(); turns++) {
        ASSERT_CMP(turns, <, TURNS_MAX);
        solo_turn();
        solo_deliver();
    }
}

void solo_run_us(uint64_t us) {
    for (uint64_t end_us = solo.now_us + us; solo.now_us < end_us;) {
        solo.now_us += SOLO_TICK_US;
        for (uint64_t node = 2; node <= 3; node++)
            if (solo.peers[node].incarnation != 0)
                solo_beat(node, (struct range_beat){solo.peers[node].incarnation});
        solo_settle();
    }
}

void solo_resume(void) {
    solo.peers_held = solo.oracle_held = false;
    solo.peers[2].ignores = solo.peers[3].ignores = 0;
    solo_settle();
}

void solo_ignore(enum raft_message_kind kind) {
    solo.peers[2].ignores |= 1u << kind;
    solo.peers[3].ignores |= 1u << kind;
}

static const char *last_words;

static void judge_last_words(const char *reason) {
    _exit(strstr(reason, last_words) ? 0 : 1);
}

void solo_expect_fatal(const char *words) {
    solo_expect_fatal_in(solo_settle, words);
}

void solo_expect_fatal_in(void (*action)(void), const char *words) {
    cr_assert(solo_dies(action, words), "it did not stop with \"%s\"", words);
}

bool solo_dies(void (*action)(void), const char *words) {
    int status;
    ASSERT(fflush(NULL) == 0);
    pid_t child = fork();
    ASSERT(child >= 0);
    if (child == 0) {
        last_words = words;
        fatal_set_handler(judge_last_words);
        action();
        _exit(2);
    }
    ASSERT(waitpid(child, &status, 0) == child);
    return status == 0;
}

/* ---- peers ---- */

void solo_message_of(uint64_t node, uint64_t range_id, struct raft_message message) {
    struct buf frame = {0};
    range_raft_frame_begin(&frame);
    range_raft_frame_add(&frame, range_id, solo.conf_version, &message);
    deliver_frame(node, &frame);
}

void solo_message(uint64_t range_id, struct raft_message message) {
    if (message.from == 0) message.from = 2;
    if (message.to == 0) message.to = 1;
    solo_message_of(message.from, range_id, message);
}

void solo_beat(uint64_t node, struct range_beat beat) {
    struct buf frame = {0};
    range_raft_frame_begin(&frame);
    range_raft_frame_add_beat(&frame, &beat);
    deliver_frame(node, &frame);
}

void solo_depose(uint64_t range_id) {
    uint64_t term = raft_term(solo_replica(range_id)->raft);
    solo_message(range_id, (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .term = term + 1});
    solo_settle();
    ASSERT(!solo_replica(range_id)->leads);
}

void solo_elect(uint64_t range_id) {
    uint64_t term = raft_term(solo_replica(range_id)->raft);
    solo_message(range_id, (struct raft_message){.kind = RAFT_MSG_TIMEOUT_NOW, .term = term});
    solo_settle();
    ASSERT(solo_replica(range_id)->leads);
}

void solo_propose(uint64_t range_id, struct slice entry) {
    struct payload *payload = payload_copy(entry);
    struct raft_log_id id;
    range_replica_touch(solo_replica(range_id));
    ASSERT(raft_propose(solo_replica(range_id)->raft, payload, &id) == STATUS_OK);
    payload_unref(payload);
}

uint64_t solo_propose_old(uint64_t range_id, struct slice command) {
    const uint64_t commit_ts = solo.next_ts++;
    struct buf entry = {0};
    encode_u8(&entry, RANGE_ENTRY_VERSION);
    encode_u8(&entry, RANGE_ENTRY_COMMANDS);
    range_entry_begin_commands(&entry, solo_replica(range_id)->descriptor.epoch.span_version, 1);
    size_t at = range_entry_add(&entry, command);
    txn_command_stamp(entry.data + at, command.len, commit_ts);
    solo.peers_held = true;
    solo_propose(range_id, solo_keep(&entry));
    solo_settle();
    solo_depose(range_id);
    solo.peers_held = false;
    solo_elect(range_id);
    return commit_ts;
}

void solo_safe_point(uint64_t range_id, uint64_t safe_point) {
    struct range_safe_point change = {.safe_point = safe_point};
    struct raft_log_id id;
    ASSERT(range_safe_point_propose(solo_replica(range_id), &change, &id) == STATUS_OK);
    solo_settle();
}

void solo_migrate(uint64_t range_id) {
    struct range_worker *from = solo_replica(range_id)->worker;
    ASSERT(range_migration_begin(from, range_id, 1 - from->index));
    solo_turn();
    solo_settle();
    ASSERT(solo_replica(range_id)->worker != from);
}

/* ---- requests ---- */

static void *keep(const void *object, size_t size) {
    return memcpy(arena_alloc(&solo.arena, size), object, size);
}

struct slice solo_keep(struct buf *bytes) {
    struct slice kept = arena_copy(&solo.arena, slice_from_buf(bytes));
    buf_done(bytes);
    return kept;
}

const char *solo_text(char letter, size_t len) {
    char *text = memset(arena_alloc(&solo.arena, len + 1), letter, len);
    text[len] = 0;
    return text;
}

const char *solo_key(char letter, unsigned number) {
    char key[16];
    return keep(key, (size_t)snprintf(key, sizeof(key), "%c%05u", letter, number) + 1);
}

static struct range_request request_for(enum range_request_kind kind, struct slice key) {
    uint8_t first = key.len > 0 ? key.data[0] : 0;
    return (struct range_request){.kind = kind, .range_id = 1u + (first >= 'g') + (first >= 'p')};
}

struct range_request solo_command(struct txn_command command) {
    struct range_request request =
        request_for(RANGE_WRITE, command.part ? command.part->key : txn_command_anchor(&command));
    struct buf bytes = {0};
    txn_command_encode(&bytes, &command);
    request.command = solo_keep(&bytes);
    return request;
}

static struct txn_op op_of(const char *key, const char *value) {
    return (struct txn_op){.kind = value ? TXN_OP_PUT : TXN_OP_DELETE,
                           .key = slice_from_text(key),
                           .value = slice_from_text(value ? value : "")};
}

struct range_request solo_put(const char *key, const char *value) {
    struct txn_op op = op_of(key, value);
    return solo_command((struct txn_command){.op_count = 1, .ops = &op});
}

struct range_request solo_put_many(char letter, uint32_t count, const char *value) {
    struct txn_op *ops = ARENA_NEW_ARRAY(&solo.arena, struct txn_op, count);
    for (uint32_t i = 0; i < count; i++)
        ops[i] = op_of(solo_key(letter, i), value);
    return solo_command((struct txn_command){.op_count = count, .ops = ops});
}

struct range_request solo_get(const char *key, enum range_read_mode mode) {
    struct slice bytes = slice_from_text(key);
    struct range_request request = request_for(RANGE_GET, bytes);
    request.read_mode = mode;
    request.key_count = 1;
    request.keys = keep(&bytes, sizeof(bytes));
    return request;
}

struct range_request solo_get_at(const char *key, uint64_t at) {
    struct range_request request = solo_get(key, RANGE_READ_AT);
    request.at = at;
    return request;
}

struct range_request solo_scan(const char *start, const char *end) {
    struct range_request request = request_for(RANGE_SCAN, slice_from_text(start));
    request.start = slice_from_text(start);
    request.end = slice_from_text(end);
    return request;
}

struct range_request solo_watch(const char *start, const char *end, uint64_t after) {
    struct range_request request = solo_scan(start, end);
    struct range_watch_question question = {.position.after = after};
    request.kind = RANGE_WATCH;
    request.watch = keep(&question, sizeof(question));
    return request;
}

static struct txn_part part_of(enum txn_phase phase, struct slice key) {
    struct txn_part part = {.phase = phase, .anchor = SLICE_LITERAL("zz"), .key = key, .from = key};
    uint64_t id = checksum64(key); /* each key has a transaction of its own */
    memcpy(part.id.bytes, &id, sizeof(id));
    return part;
}

struct range_request solo_lock(const char *key) {
    struct txn_op op = op_of(key, "1");
    struct txn_part part = part_of(TXN_PREWRITE, op.key);
    return solo_command((struct txn_command){.op_count = 1, .ops = &op, .part = &part});
}

struct range_request solo_release(const char *key, uint64_t commit_ts) {
    struct txn_part part = part_of(TXN_RELEASE, slice_from_text(key));
    part.commit_ts = commit_ts;
    return solo_command((struct txn_command){.part = &part});
}

const struct range_reply *solo_encode(struct buf *frame, struct range_request request) {
    const struct range_replica *replica = solo_replica(request.range_id);
    struct call call = {.reply.code = (enum range_reply_code)SOLO_WAITS};
    ASSERT_CMP(call_count, <, CALLS_MAX);
    calls[call_count++] = keep(&call, sizeof(call));
    request.call_id = call_count;
    if (replica && request.epoch.conf_version == 0) request.epoch = replica->descriptor.epoch;
    if (frame->len == 0) range_frame_begin(frame);
    range_request_encode(frame, &request);
    return &calls[call_count - 1]->reply;
}

const struct range_reply *solo_send(struct range_request request) {
    struct buf frame = {0};
    const struct range_reply *reply = solo_encode(&frame, request);
    enum status status = range_store_requests(solo.store, &solo.session, slice_from_buf(&frame));
    ASSERT(status == STATUS_OK || status == STATUS_BUSY);
    if (status == STATUS_BUSY) range_store_refuse_frame(&solo.session, slice_from_buf(&frame), 1);
    buf_done(&frame);
    return reply;
}

const struct range_reply *solo_ask(struct range_request request) {
    const struct range_reply *reply = solo_send(request);
    solo_settle();
    return reply;
}

uint64_t solo_write(struct range_request request) {
    const struct range_reply *reply = solo_ask(request);
    ASSERT_CMP(reply->code, ==, RANGE_REPLY_OK);
    ASSERT_CMP(reply->outcome.result, ==, TXN_DONE);
    return reply->outcome.commit_ts;
}

uint32_t solo_unanswered(void) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < call_count; i++)
        count += (int)calls[i]->reply.code == SOLO_WAITS;
    return count;
}

const char *solo_value(const char *key) {
    const struct range_reply *reply = solo_ask(solo_get(key, RANGE_READ_STALE));
    ASSERT_CMP(reply->code, ==, RANGE_REPLY_OK);
    struct buf value = buf_from_slice(reply->rows[0].value);
    buf_append_byte(&value, 0);
    return (const char *)solo_keep(&value).data;
}
