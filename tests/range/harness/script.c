#include "tests/range/harness/script.h"

#include <stdio.h>

#include "base/assert.h"
#include "raft/internal.h"
#include "raft/message_codec.h"
#include "range/admin/internal.h"
#include "storage/mvcc.h"
#include "tests/memory_engine/memory_engine.h"
#include "tests/range/harness/cluster.h"

#define VOTES (1u << RAFT_MSG_VOTE | 1u << RAFT_MSG_PRE_VOTE)
/* A worker that waits for a stalled one never rests. */
#define ROUNDS_MAX 64u

/* ---- peers ---- */

static void peers_ignore(unsigned kinds) {
    for (uint64_t node = 2; node <= SOLO_NODES; node++)
        solo.peers[node].ignores = kinds;
}

static void hand_in(uint64_t node, uint64_t range_id, struct raft_message message) {
    if (message.from == 0) message.from = REPLICA(node);
    if (message.to == 0) message.to = REPLICA(1);
    solo_message_of(node, range_id, message);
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
    ASSERT(range_store_raft_frame(solo.store, 2, slice_from_buf(&frame)) == STATUS_OK);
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

const struct solo_sent *script_sent(uint64_t node, enum raft_message_kind kind) {
    for (uint32_t i = solo.sent_count; i-- > 0;)
        if (solo.sent[i].node == node && solo.sent[i].message.kind == kind) return &solo.sent[i];
    return NULL;
}

uint64_t script_commit_sent(const struct range_replica *leader) {
    return raft_progress_of(leader->raft, REPLICA(2))->commit_sent;
}

void script_forget(void) {
    solo.sent_count = solo.frame_count = 0;
}

/* ---- the node ---- */

void script_stop(void) {
    solo_close();
    for (uint64_t node = 2; node <= SOLO_NODES; node++)
        buf_done(&solo.peers[node].answers);
    script_forget();
}

void script_restart(void) {
    script_stop();
    ASSERT(solo_open() == STATUS_OK);
    script_run();
}

void script_init(void) {
    solo_init();
    solo.config = (struct range_store_config){.node_id = 1,
                                              .workers = 2,
                                              .tick_us = TICK_US,
                                              .heartbeat_ticks = 5,
                                              .election_ticks = ELECTION_US / TICK_US,
                                              .log_entries_kept = 10000,
                                              .log_bytes_kept = 1u << 26,
                                              .effects_bytes = 1u << 16,
                                              .snapshot_bytes_per_s = UINT64_C(1) << 40,
                                              .seed = 1};
    solo.first_range_id = SCRIPT_FIRST_ID;
    solo.conf_version = CONF;
    solo.next_ts = 1000;
    solo.oracle_ignores_time = solo.records = true;
    memset(solo.silent, 0, sizeof(solo.silent));
    peers_ignore(VOTES);
    script_restart();
}

void script_done(void) {
    script_stop();
    ASSERT_CMP(solo_unanswered(), ==, 0);
    solo_done();
}

void script_reset(void) {
    script_done();
    script_init();
}

void script_turn(struct range_worker *worker) {
    ASSERT(pthread_mutex_trylock(&worker->turn_lock) == 0); /* no neighbour has kept it */
    solo_turn_of(worker);
    ASSERT(pthread_mutex_unlock(&worker->turn_lock) == 0);
    cluster_check_durable(worker);
}

void script_run(void) {
    bool busy = true;
    for (uint32_t round = 0; busy && round < ROUNDS_MAX; round++) {
        solo_deliver();
        busy = !solo.background_held && range_store_work(solo.store);
        for (uint32_t i = 0; i < solo.store->worker_count; i++) {
            struct range_worker *worker = solo.store->workers[i];
            if (worker->syncing || !(round == 0 || range_worker_pending(worker))) continue;
            script_turn(worker);
            busy = true;
        }
    }
}

void script_jump(uint64_t us) {
    solo.now_us += us;
    script_run();
}

void script_pass(uint64_t us) {
    for (uint64_t passed = 0; passed < us; passed += TICK_US)
        script_jump(TICK_US);
}

void script_stall(uint32_t worker, bool stalled) {
    solo.store->workers[worker]->syncing = stalled;
}

/* ---- ranges ---- */

struct range_descriptor script_range(uint64_t range_id, const char *start, const char *end,
                                     const char *roles) {
    static const char letters[] = "-vliod"; /* by enum range_replica_role */
    struct range_descriptor descriptor = {.range_id = range_id,
                                          .start = solo_borrow(slice_from_text(start)),
                                          .end = solo_borrow(slice_from_text(end)),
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
    return range_worker_find_any(range_store_owner(solo.store, range_id), range_id);
}

struct range_replica *script_create(struct range_descriptor descriptor) {
    range_store_create(solo.store, &descriptor, false);
    script_run();
    return script_find(descriptor.range_id);
}

void script_follow(struct range_replica *replica, uint64_t node) {
    script_hear(
        node, range_replica_id(replica),
        (struct raft_message){.kind = RAFT_MSG_HEARTBEAT, .term = raft_term(replica->raft) + 1});
}

struct range_replica *script_elect(struct range_replica *replica) {
    peers_ignore(0);
    range_replica_touch(replica);
    ASSERT(raft_start_election(replica->raft, RAFT_CAMPAIGN_TRANSFER) == STATUS_OK);
    script_run();
    peers_ignore(VOTES);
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
    request.range_id = range_replica_id(replica);
    request.epoch = replica->descriptor.epoch;
    const struct range_reply *reply = solo_send(request);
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
    struct txn_guard guard = {
        .kind = TXN_GUARD_UNCHANGED, .key = part.key, .end = slice_from_text(end), .version = 5};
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
    solo.oracle_held = true;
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
            solo.engine, NULL, family, slice_from_buf(&lower), slice_from_buf(&upper));
        storage_iterator_seek_first(rows);
        found |= storage_iterator_valid(rows);
        storage_iterator_free(rows);
    }
    buf_done(&lower);
    buf_done(&upper);
    return found;
}
