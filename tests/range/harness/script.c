#include "tests/range/harness/script.h"

#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/log.h"
#include "raft/internal.h"
#include "raft/message_codec.h"
#include "range/admin/membership.h"
#include "storage/memory/memory_engine.h"
#include "storage/mvcc.h"
#include "tests/range/harness/cluster.h"
#include "tests/range/harness/cluster_accounts.h"

#define FATAL_EXIT 42
#define CALLS_MAX 1024u
/* A worker that waits for a stalled one never rests. */
#define ROUNDS_MAX 64u

struct script script;

static struct {
    struct arena arena; /* of all that the test may look at */
    struct range_reply *replies[CALLS_MAX];
    uint32_t calls, answered; /* of script.sent, by the peers */
    uint32_t timestamps_wanted[RANGE_WORKERS_MAX];
    uint64_t electing; /* the range whose peers grant their votes */
} own;

/* ---- what the store sends ---- */

static struct buf borrowed(struct slice bytes) {
    return (struct buf){.data = (uint8_t *)(uintptr_t)bytes.data, .len = bytes.len};
}

static void move_to_arena(struct range_descriptor *descriptor) {
    struct range_descriptor owned = *descriptor;
    descriptor->start = borrowed(arena_copy(&own.arena, slice_from_buf(&owned.start)));
    descriptor->end = borrowed(arena_copy(&own.arena, slice_from_buf(&owned.end)));
    range_descriptor_done(&owned);
}

static void send_raft(void *ctx, uint64_t node, struct slice frame) {
    struct decoder messages;
    struct range_raft_envelope envelope;
    ASSERT(node > 1 && node <= SCRIPT_NODES);
    ASSERT(range_raft_frame_open(frame, &messages) == STATUS_OK);
    while (range_raft_frame_next(&messages, &envelope)) {
        if (envelope.range_id == 0) continue;
        ASSERT_CMP(script.sent_count, <, SCRIPT_SENT_MAX);
        struct script_sent *sent = &script.sent[script.sent_count++];
        *sent = (struct script_sent){.node = node, .range_id = envelope.range_id};
        if (envelope.removed) {
            ASSERT(range_raft_frame_decode_removed(envelope.message, &sent->notice) == STATUS_OK);
            move_to_arena(&sent->notice.descriptor);
            continue;
        }
        struct decoder in = decoder_make(envelope.message);
        struct raft_message message;
        ASSERT(raft_decode_message(&in, &own.arena, &message) == STATUS_OK);
        sent->message = message;
        raft_message_done(&message);
    }
}

static void send_snapshot(void *ctx, uint64_t node, struct slice frame) {
    ASSERT(node > 1 && node <= SCRIPT_NODES && script.frame_count < SCRIPT_SENT_MAX);
    struct range_snapshot_frame *kept = &script.frames[script.frame_count++];
    ASSERT(range_snapshot_decode(arena_copy(&own.arena, frame), kept) == STATUS_OK);
}

static void send_replies(struct range_session *session, struct slice frame) {
    struct decoder calls;
    struct slice call;
    ASSERT(range_frame_open(arena_copy(&own.arena, frame), &calls) == STATUS_OK);
    while (range_frame_next(&calls, &call)) {
        struct range_descriptor *descriptor = arena_alloc(&own.arena, sizeof(*descriptor));
        struct range_reply reply;
        *descriptor = (struct range_descriptor){0};
        ASSERT(range_reply_decode(call, &own.arena, descriptor, &reply) == STATUS_OK);
        move_to_arena(descriptor);
        ASSERT(own.replies[reply.call_id]->code == UNANSWERED);
        *own.replies[reply.call_id] = reply;
    }
}

static void ask_oracle(void *ctx, uint32_t worker, uint32_t count) {
    own.timestamps_wanted[worker] = count;
}

static uint64_t read_clock(void *ctx) {
    return script.now_us;
}

static void keep_session(struct range_session *session) { /* it is static */
}

/* ---- peers ---- */

static void hand_in(uint64_t node, uint64_t range_id, struct raft_message message) {
    struct buf frame = {0};
    if (message.from == 0) message.from = REPLICA(node);
    if (message.to == 0) message.to = REPLICA(1);
    range_raft_frame_begin(&frame);
    range_raft_frame_add(&frame, range_id, CONF, &message);
    ASSERT(range_store_raft_frame(script.store, node, slice_from_buf(&frame)) == STATUS_OK);
    buf_done(&frame);
}

static void answer(const struct script_sent *sent) {
    const struct raft_message *asked = &sent->message;
    struct raft_message response = {.from = asked->to, .to = asked->from, .term = asked->term};
    bool votes = own.electing == sent->range_id;
    if (script.silent[sent->node]) return;
    if (asked->kind == RAFT_MSG_APPEND) {
        response.kind = RAFT_MSG_APPEND_RESPONSE;
        response.log.index = asked->log.index + asked->entry_count;
    } else if (asked->kind == RAFT_MSG_HEARTBEAT && !asked->quiesce) {
        response.kind = RAFT_MSG_HEARTBEAT_RESPONSE;
        response.context = asked->context;
    } else if (asked->kind == RAFT_MSG_PRE_VOTE && votes) {
        response.kind = RAFT_MSG_PRE_VOTE_RESPONSE;
    } else if (asked->kind == RAFT_MSG_VOTE && votes) {
        response.kind = RAFT_MSG_VOTE_RESPONSE;
    } else {
        return;
    }
    hand_in(sent->node, sent->range_id, response);
}

void script_hear(uint64_t node, uint64_t range_id, struct raft_message message) {
    hand_in(node, range_id, message);
    script_run();
}

void script_notify(uint64_t range_id, struct range_removed_notice notice) {
    struct buf frame = {0};
    if (notice.replica_id == 0) notice.replica_id = REPLICA(1);
    range_raft_frame_begin(&frame);
    range_raft_frame_add_removed(&frame, range_id, &notice);
    ASSERT(range_store_raft_frame(script.store, 2, slice_from_buf(&frame)) == STATUS_OK);
    buf_done(&frame);
    script_run();
}

static uint8_t append(struct range_replica *replica, struct raft_entry entry, bool commits) {
    struct raft_log_id last = raft_last_id(replica->raft);
    entry.id = (struct raft_log_id){.term = raft_term(replica->raft), .index = last.index + 1};
    if (replica->leads) {
        range_replica_touch(replica);
        ASSERT(raft_propose(replica->raft, entry.payload, &entry.id) == STATUS_OK);
    } else {
        hand_in(2, range_replica_id(replica),
                (struct raft_message){.kind = RAFT_MSG_APPEND,
                                      .term = entry.id.term,
                                      .log = last,
                                      .commit = commits ? entry.id.index : 0,
                                      .entry_count = 1,
                                      .entries = &entry});
    }
    payload_unref(entry.payload);
    script_run();
    ASSERT_CMP(entry.id.index, <, 128);
    return (uint8_t)entry.id.index;
}

static struct raft_entry entry_of(enum range_entry_kind kind, struct slice body) {
    struct buf bytes = buf_from_slice(BYTES(RANGE_ENTRY_VERSION, (uint8_t)kind));
    buf_append(&bytes, body);
    struct raft_entry entry = {.payload = payload_copy(slice_from_buf(&bytes))};
    buf_done(&bytes);
    return entry;
}

uint8_t script_append(struct range_replica *replica, enum range_entry_kind kind,
                      struct slice body) {
    return append(replica, entry_of(kind, body), false);
}

uint8_t script_commit(struct range_replica *replica, enum range_entry_kind kind,
                      struct slice body) {
    return append(replica, entry_of(kind, body), true);
}

void script_change(struct range_replica *replica, struct range_replica_change change,
                   uint64_t conf_version) {
    struct raft_conf_change planned;
    struct range_membership membership;
    struct buf bytes = {0};
    ASSERT(range_membership_plan(&replica->descriptor, &change, 1, &bytes, &planned, &membership) ==
           STATUS_OK);
    membership.conf_version = conf_version;
    range_membership_encode(&bytes, &membership);
    planned.context = slice_from_buf(&bytes);
    if (replica->leads) {
        range_replica_touch(replica);
        ASSERT(raft_propose_conf_change(replica->raft, &planned, NULL) == STATUS_OK);
        script_run();
    } else {
        struct payload *payload = raft_encode_conf_change(&planned);
        append(replica, (struct raft_entry){.kind = RAFT_ENTRY_CONF_CHANGE, .payload = payload},
               true);
    }
    buf_done(&bytes);
}

const struct script_sent *script_sent(uint64_t node, enum raft_message_kind kind) {
    for (uint32_t i = script.sent_count; i-- > 0;)
        if (script.sent[i].node == node && script.sent[i].message.kind == kind)
            return &script.sent[i];
    return NULL;
}

uint64_t script_commit_sent(const struct range_replica *leader) {
    return raft_progress_of(leader->raft, REPLICA(2))->commit_sent;
}

void script_forget(void) {
    script.sent_count = script.frame_count = own.answered = 0;
}

/* ---- the node ---- */

enum status script_start(void) {
    static const struct clock clock = {.monotonic_us = read_clock, .wall_ms = read_clock};
    struct range_transport transport = {.send_raft = send_raft, .send_snapshot = send_snapshot};
    struct range_oracle oracle = {.request = ask_oracle};
    struct buf error = {0};
    enum status status = range_store_open(&script.config, script.engine, &transport, &oracle,
                                          &clock, &error, &script.store);
    ASSERT((status == STATUS_OK) == (error.len == 0));
    buf_done(&error);
    if (status != STATUS_OK) return status;
    range_store_set_version(script.store, RANGE_VERSION_NEWEST);
    range_store_give_ids(script.store, SCRIPT_FIRST_ID, RANGE_IDS_STOCK);
    return STATUS_OK;
}

void script_stop(void) {
    if (script.store) range_store_free(script.store);
    script.store = NULL;
    memset(own.timestamps_wanted, 0, sizeof(own.timestamps_wanted));
    script_forget();
}

void script_restart(void) {
    script_stop();
    ASSERT(script_start() == STATUS_OK);
    script_run();
}

void script_init(void) {
    log_set_level(LOG_NONE);
    memset(&own, 0, sizeof(own));
    memset(&script, 0, offsetof(struct script, sent));
    arena_init(&own.arena, 0);
    script.config = (struct range_store_config){.node_id = 1,
                                                .workers = 2,
                                                .tick_us = TICK_US,
                                                .heartbeat_ticks = 5,
                                                .election_ticks = ELECTION_US / TICK_US,
                                                .log_entries_kept = 10000,
                                                .log_bytes_kept = 1u << 26,
                                                .effects_bytes = 1u << 16,
                                                .seed = 1};
    script.engine = memory_engine_new();
    script.now_us = 100 * SECOND_US;
    script.next_ts = 1000;
    script_restart();
}

void script_done(void) {
    script_stop();
    for (uint32_t call = 1; call <= own.calls; call++)
        ASSERT(own.replies[call]->code != UNANSWERED);
    storage_close(script.engine);
    arena_done(&own.arena);
}

void script_reset(void) {
    script_done();
    script_init();
}

void script_turn(struct range_worker *worker) {
    ASSERT(pthread_mutex_trylock(&worker->turn_lock) == 0); /* no neighbour has kept it */
    if (range_worker_turn(worker, script.now_us)) {
        ASSERT(storage_write(script.engine, range_worker_batch(worker), STORAGE_SYNCED) ==
               STATUS_OK);
        range_worker_synced(worker, script.now_us);
    }
    ASSERT(pthread_mutex_unlock(&worker->turn_lock) == 0);
    range_worker_check(worker);
    cluster_check_accounts(worker);
    cluster_check_durable(worker);
}

static bool run_worker(struct range_worker *worker, bool anyway) {
    uint32_t *wanted = &own.timestamps_wanted[worker->index];
    if (*wanted > 0 && !script.oracle_held) {
        range_store_timestamps(script.store, worker->index, script.next_ts, *wanted);
        script.next_ts += *wanted;
        *wanted = 0;
    }
    if (worker->syncing || !(anyway || range_worker_pending(worker))) return false;
    script_turn(worker);
    return true;
}

void script_run(void) {
    bool busy = true;
    for (uint32_t round = 0; busy && round < ROUNDS_MAX; round++) {
        busy = !script.background_held && range_store_work(script.store);
        for (uint32_t i = 0; i < script.store->worker_count; i++)
            busy |= run_worker(script.store->workers[i], round == 0);
        while (own.answered < script.sent_count)
            answer(&script.sent[own.answered++]);
    }
}

void script_jump(uint64_t us) {
    script.now_us += us;
    script_run();
}

void script_pass(uint64_t us) {
    for (uint64_t passed = 0; passed < us; passed += TICK_US)
        script_jump(TICK_US);
}

void script_stall(uint32_t worker, bool stalled) {
    script.store->workers[worker]->syncing = stalled;
}

static void end_child(const char *reason) {
    _exit(FATAL_EXIT);
}

bool script_dies(void (*function)(void)) {
    int status;
    ASSERT(fflush(NULL) == 0);
    pid_t child = fork();
    if (child == 0) {
        fatal_set_handler(end_child);
        function();
        _exit(0);
    }
    ASSERT(child > 0 && waitpid(child, &status, 0) == child);
    return WIFEXITED(status) && WEXITSTATUS(status) == FATAL_EXIT;
}

/* ---- ranges ---- */

struct range_descriptor script_range(uint64_t range_id, const char *start, const char *end,
                                     const char *roles) {
    static const char letters[] = "-vliod"; /* by enum range_replica_role */
    struct range_descriptor descriptor = {.range_id = range_id,
                                          .start = borrowed(slice_from_text(start)),
                                          .end = borrowed(slice_from_text(end)),
                                          .epoch = {.conf_version = CONF, .span_version = SPAN},
                                          .joint = strpbrk(roles, "iod") != NULL,
                                          .next_replica_id = REPLICA(strlen(roles) + 1)};
    for (uint64_t node = 1; node <= strlen(roles); node++) {
        enum range_replica_role role =
            (enum range_replica_role)(strchr(letters, roles[node - 1]) - letters);
        if (role == 0) continue;
        descriptor.replicas[descriptor.replica_count++] =
            (struct range_replica_ref){REPLICA(node), node, role};
    }
    return descriptor;
}

struct range_replica *script_find(uint64_t range_id) {
    return range_worker_find_any(range_store_owner(script.store, range_id), range_id);
}

struct range_replica *script_create(struct range_descriptor descriptor) {
    range_store_create(script.store, &descriptor, false);
    script_run();
    return script_find(descriptor.range_id);
}

void script_follow(struct range_replica *replica, uint64_t node) {
    script_hear(
        node, range_replica_id(replica),
        (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .term = raft_term(replica->raft) + 1});
}

struct range_replica *script_elect(struct range_replica *replica) {
    own.electing = range_replica_id(replica);
    range_replica_touch(replica);
    ASSERT(raft_start_election(replica->raft, RAFT_CAMPAIGN_TRANSFER) == STATUS_OK);
    script_run();
    own.electing = 0;
    ASSERT(replica->leads);
    return replica;
}

struct range_replica *script_follower(uint64_t range_id, const char *start, const char *end) {
    struct range_replica *replica = script_create(script_range(range_id, start, end, "vvv"));
    script_follow(replica, 2);
    return replica;
}

struct range_replica *script_leader(uint64_t range_id, const char *start, const char *end) {
    return script_elect(script_create(script_range(range_id, start, end, "vvv")));
}

void script_quieten(struct range_replica *leader) {
    leader->raft->config.quiesce_ticks = 5;
    script_pass(12 * TICK_US);
    ASSERT(raft_quiet(leader->raft));
}

void script_remove(struct range_replica *replica) {
    struct range_removed_notice notice = {
        .replica_id = replica->replica_id,
        .descriptor = script_range(range_replica_id(replica), "", "", "-vv---")};
    notice.descriptor.epoch.conf_version = replica->descriptor.epoch.conf_version + 1;
    script_notify(range_replica_id(replica), notice);
    ASSERT(replica->life == RANGE_TOMBSTONE);
}

struct raft_progress *script_progress(struct range_replica *leader, uint64_t node) {
    return raft_progress_of(leader->raft, REPLICA(node));
}

uint64_t script_last_index(const struct range_replica *replica) {
    return raft_last_id(replica->raft).index;
}

/* ---- clients ---- */

const struct range_reply *script_ask(const struct range_replica *replica,
                                     struct range_request request) {
    static struct range_session session = {
        .send = send_replies, .retain = keep_session, .release = keep_session};
    struct range_reply *reply = arena_alloc(&own.arena, sizeof(*reply));
    struct buf frame = {0};
    *reply = (struct range_reply){.code = UNANSWERED};
    request.call_id = ++own.calls;
    ASSERT_CMP(request.call_id, <, CALLS_MAX);
    own.replies[request.call_id] = reply;
    request.range_id = range_replica_id(replica);
    request.epoch = replica->descriptor.epoch;
    range_frame_begin(&frame);
    range_request_encode(&frame, &request);
    ASSERT(range_store_requests(script.store, &session, slice_from_buf(&frame)) == STATUS_OK);
    buf_done(&frame);
    script_run();
    return reply;
}

const struct range_reply *script_write(const struct range_replica *leader,
                                       struct txn_command command) {
    struct buf bytes = cluster_command(&command);
    const struct range_reply *reply = script_ask(
        leader, (struct range_request){.kind = RANGE_WRITE, .command = slice_from_buf(&bytes)});
    buf_done(&bytes);
    return reply;
}

static const struct range_reply *put(const struct range_replica *leader, const char *key,
                                     struct txn_part *part) {
    struct txn_op op = {.kind = TXN_OP_PUT, .key = slice_from_text(key), .value = BYTES('1')};
    return script_write(leader, (struct txn_command){.op_count = 1, .ops = &op, .part = part});
}

int64_t script_count(const struct range_replica *leader, const char *key) {
    struct txn_op op = {.kind = TXN_OP_ADD, .key = slice_from_text(key), .delta = 1, .maximum = 99};
    return script_write(leader, (struct txn_command){.op_count = 1, .ops = &op})
        ->outcome.numbers[0];
}

const struct range_reply *script_put(const struct range_replica *leader, const char *key) {
    return put(leader, key, NULL);
}

static struct txn_part prewrite_at(const char *key) {
    struct slice bytes = slice_from_text(key);
    return (struct txn_part){.phase = TXN_PREWRITE,
                             .id.bytes = {bytes.data[0]},
                             .anchor = SLICE_LITERAL("anchor"),
                             .key = bytes,
                             .from = bytes};
}

void script_lock(const struct range_replica *leader, const char *key) {
    struct txn_part part = prewrite_at(key);
    const struct range_reply *reply = put(leader, key, &part);
    ASSERT(reply->code == RANGE_REPLY_OK && reply->outcome.result == TXN_DONE);
}

void script_lock_interval(const struct range_replica *leader, const char *start, const char *end) {
    struct txn_part part = prewrite_at(start);
    struct txn_guard guard = {TXN_GUARD_UNCHANGED, part.key, slice_from_text(end), .version = 5};
    const struct range_reply *reply = script_write(
        leader, (struct txn_command){.guard_count = 1, .guards = &guard, .part = &part});
    ASSERT(reply->code == RANGE_REPLY_OK && reply->outcome.result == TXN_DONE);
}

struct script_waiters script_wait(const struct range_replica *leader, const char *key) {
    struct script_waiters waiters;
    char other[16];
    ASSERT(snprintf(other, sizeof(other), "%s2", key) > 0);
    script_lock(leader, key);
    waiters.locked = script_put(leader, key);
    struct range_watch_question question = {.position.after = leader->applied.last_commit_ts};
    waiters.watch =
        script_ask(leader, (struct range_request){.kind = RANGE_WATCH,
                                                  .start = slice_from_text(other),
                                                  .end = slice_from_buf(&leader->descriptor.end),
                                                  .watch = &question});
    script.oracle_held = true;
    waiters.write = script_put(leader, other);
    ASSERT_CMP(waiters.write->code, ==, UNANSWERED);
    ASSERT_CMP(waiters.locked->code, ==, UNANSWERED);
    ASSERT_CMP(waiters.watch->code, ==, UNANSWERED);
    return waiters;
}

bool script_all_heard(struct script_waiters waiters, enum range_reply_code code) {
    return waiters.write->code == code && waiters.locked->code == code &&
           waiters.watch->code == code;
}

bool script_has_rows(const char *start, const char *end) {
    struct buf lower = {0}, upper = {0};
    bool found = false;
    for (enum storage_family family = STORAGE_DATA; family <= STORAGE_META; family++) {
        mvcc_span_bounds(family, slice_from_text(start), slice_from_text(end), &lower, &upper);
        struct storage_iterator *rows = storage_iterator_new(
            script.engine, NULL, family, slice_from_buf(&lower), slice_from_buf(&upper));
        storage_iterator_seek_first(rows);
        found |= storage_iterator_valid(rows);
        storage_iterator_free(rows);
    }
    buf_done(&lower);
    buf_done(&upper);
    return found;
}
