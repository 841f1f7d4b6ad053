/* Raft messages, into the Raft cores. */
#include "range/worker/worker.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/log.h"
#include "raft/message_codec.h"
#include "raft/peer.h"
#include "range/formats/probe.h"
#include "range/formats/raft_frame.h"
#include "range/formats/verdict.h"
#include "range/metrics.h"
#include "range/worker/reserve.h"

/* Not for this replica, or not from the replica that the sender's node holds: left over from an
 * earlier life of either side. */
static bool is_stale(const struct range_replica *replica, uint64_t from_node,
                     const struct raft_message *message) {
    if (message->to != replica->replica_id) return true;
    uint64_t known_node = range_replica_node_of(replica, message->from);
    return known_node != 0 && known_node != from_node;
}

/* Who was removed has nothing more to say, and may not know it yet; whichever replica it meant. */
static bool is_removed(const struct range_replica *replica, uint64_t from_node,
                       const struct raft_message *message) {
    if (!range_remove_is_gone(&replica->descriptor, message->from)) return false;
    range_remove_tell(replica, from_node, message->from);
    return true;
}

enum fate { STEPPED, DROPPED, REFUSED };

/* What no correct node sends: said once for the frame, the rest of which is not looked at, and its
 * stream is closed. */
static enum fate refuse(struct range_worker *worker, uint64_t from_node, uint64_t range_id,
                        const struct raft_message *message, struct slice why) {
    const struct range_transport *transport = &worker->store->transport;
    metric_add(&metric_range_raft_messages_refused_total, 1);
    log_error("range_message_refused",
              "node=%" PRIu64 " range=%" PRIu64 " from_node=%" PRIu64 " kind=%s from=%" PRIu64
              " term=%" PRIu64 " index=%" PRIu64 " reason=\"%.*s\"",
              worker->store->config.node_id, range_id, from_node,
              message ? raft_message_name(message->kind) : "unreadable",
              message ? message->from : 0, message ? message->term : 0,
              message ? message->log.index : 0, (int)why.len, (const char *)why.data);
    if (transport->refuse) transport->refuse(transport->ctx, from_node);
    return REFUSED;
}

/* Whoever of the two has lost entries must not promise anything more. */
static _Noreturn void stop_without_log(const struct range_replica *replica, uint64_t from_node) {
    fatal("%s: this replica's log contradicts what its leader on node %" PRIu64
          " knows to be durable here or committed (the line before this one has the numbers). One "
          "of the two nodes has lost what it had promised to keep: its directory is an older copy, "
          "or its disk lies about what it has synced. Find out which one, and do not start that "
          "one again: start a node with an empty --data-dir and move its replicas there (flotilla "
          "admin range move-replica)",
          replica->log_prefix, from_node);
}

static const struct raft_peer_rules peer_rules = {.reads = true, .check_entry = range_entry_check};

static enum fate step_message(struct range_replica *replica, uint64_t from_node,
                              const struct raft_message *message) {
    if (is_removed(replica, from_node, message)) return DROPPED;
    /* Another replica is expected here: then this one must be gone, and who knows it is heard. */
    if (message->to > replica->replica_id) range_remove_ask(replica, from_node, message->from);
    if (is_stale(replica, from_node, message)) return DROPPED;
    if (!range_room_takes(replica, message)) return DROPPED;
    range_replica_note_peer(replica, message->from, from_node);
    range_stray_complaint(replica, from_node, message);
    range_replica_touch(replica);
    range_stages_acknowledged(replica, message);
    range_pipeline_note_response(replica->worker, from_node, message);
    /* A leader that unsafe recovery has forced may have keys that a newer range serves. */
    if (message->kind == RAFT_MSG_READ_INDEX && range_unsafe_recovery_pending(replica))
        return DROPPED;
    if (!range_read_follower_hear(replica, message)) return STEPPED;
    range_replica_note_choice(replica, message);
    enum status status = raft_step(replica->raft, message);
    if (status == STATUS_CORRUPTION) stop_without_log(replica, from_node);
    range_replica_follow_role(replica);
    if (status == STATUS_INVALID)
        return refuse(replica->worker, from_node, range_replica_id(replica), message,
                      SLICE_LITERAL("it contradicts what this replica knows"));
    return status == STATUS_OK ? STEPPED : DROPPED;
}

static enum fate step_checked(struct range_replica *replica, uint64_t from_node,
                              const struct raft_message *message) {
    struct buf why = {0};
    enum fate fate = raft_peer_check(message, &peer_rules, &why) == STATUS_OK
                         ? step_message(replica, from_node, message)
                         : refuse(replica->worker, from_node, range_replica_id(replica), message,
                                  slice_from_buf(&why));
    buf_done(&why);
    return fate;
}

/* An answer is repeated, so one that finds no replica at this worker is dropped. */
static enum fate step_answer(struct range_worker *worker, uint64_t from_node,
                             const struct range_raft_envelope *envelope) {
    struct range_replica *replica = range_worker_find(worker, envelope->range_id);
    struct slice bytes = slice_make(envelope->message.data + 1, envelope->message.len - 1);
    struct range_answer answer;
    if (!replica) return DROPPED;
    if (range_answer_decode(bytes, &answer) != STATUS_OK)
        return refuse(worker, from_node, envelope->range_id, NULL,
                      SLICE_LITERAL("its bytes are not a valid message"));
    range_compare_hear(replica, from_node, &answer);
    return STEPPED;
}

static enum fate step_envelope(struct range_worker *worker, uint64_t from_node,
                               const struct range_raft_envelope *envelope) {
    if (envelope->answer) return step_answer(worker, from_node, envelope);
    struct range_replica *replica = range_worker_find(worker, envelope->range_id);
    if (!replica) {
        range_stray_message(worker, from_node, envelope);
        return DROPPED;
    }
    if (replica->life == RANGE_INSTALLING) return DROPPED; /* it will be said again */
    if (envelope->removed) {
        range_remove_notified(replica, envelope->message);
        return STEPPED;
    }
    struct raft_message message;
    struct decoder in = decoder_make(envelope->message);
    struct slice malformed = SLICE_LITERAL("its bytes are not a valid message");
    if (raft_decode_message(&in, &worker->arena, &message) != STATUS_OK)
        return refuse(worker, from_node, envelope->range_id, NULL, malformed);
    enum fate fate = decoder_finished(&in)
                         ? step_checked(replica, from_node, &message)
                         : refuse(worker, from_node, envelope->range_id, &message, malformed);
    raft_message_done(&message);
    return fate;
}

void range_step_early(struct range_worker *worker, uint64_t range_id) {
    uint64_t from_node = 0;
    const struct range_raft_envelope *envelope = range_early_find(worker, range_id, &from_node);
    if (!envelope) return;
    arena_reset(&worker->arena);
    (void)step_envelope(worker, from_node, envelope); /* refused: its stream is being closed */
    range_early_drop(worker, range_id);
}

/* Messages whose replicas are fetched together, before the first of them is stepped. */
#define STEP_BATCH 8u
/* Ready work is taken after so many batches, while their replicas are in the processor's cache. */
#define READY_BATCHES 4u

static uint32_t next_batch(const struct range_worker *worker, struct decoder *messages,
                           struct range_raft_envelope envelopes[STEP_BATCH]) {
    const struct range_replica *replicas[STEP_BATCH];
    uint32_t count = 0, known = 0;
    while (count < STEP_BATCH && range_raft_frame_next(messages, &envelopes[count]))
        idmap_prefetch(&worker->ranges, envelopes[count++].range_id);
    for (uint32_t i = 0; i < count; i++)
        idmap_prefetch_node(&worker->ranges, envelopes[i].range_id);
    for (uint32_t i = 0; i < count; i++) {
        const struct range_replica *replica = range_worker_find(worker, envelopes[i].range_id);
        if (!replica) continue;
        range_prefetch_replica(replica);
        replicas[known++] = replica;
    }
    for (uint32_t i = 0; i < known; i++)
        range_prefetch_core(replicas[i]);
    for (uint32_t i = 0; i < known; i++)
        range_prefetch_lists(replicas[i]);
    for (uint32_t i = 0; i < known; i++)
        raft_prefetch_items(replicas[i]->raft);
    return count;
}

static void step_for_all_ranges(struct range_worker *worker, uint64_t from_node,
                                const struct range_raft_envelope *envelope) {
    if (!envelope->probe) return; /* a beat was taken on arrival */
    struct range_probe probe;
    enum status status = range_probe_decode(envelope->message, &probe);
    ASSERT(status == STATUS_OK); /* checked on arrival */
    if (probe.no_room)
        range_reserve_hear(worker, from_node, probe.tight);
    else
        range_closing_hear(worker, from_node, &probe);
}

void range_step_frame(struct range_worker *worker, uint64_t from_node, struct slice frame) {
    struct decoder messages;
    if (range_raft_frame_open(frame, &messages) != STATUS_OK) return; /* checked on arrival */
    struct range_raft_envelope envelopes[STEP_BATCH];
    int64_t stepped = 0, dropped = 0;
    enum fate fate = STEPPED;
    uint32_t count, batches = 0;
    while (fate != REFUSED && (count = next_batch(worker, &messages, envelopes)) > 0) {
        for (uint32_t i = 0; i < count && fate != REFUSED; i++) {
            if (envelopes[i].range_id == 0) {
                step_for_all_ranges(worker, from_node, &envelopes[i]);
                continue;
            }
            fate = step_envelope(worker, from_node, &envelopes[i]);
            if (fate == STEPPED) stepped++;
            if (fate == DROPPED) dropped++;
        }
        if (++batches % READY_BATCHES == 0) range_ready_take(worker);
    }
    metric_add(&metric_range_raft_messages_received_total, stepped);
    if (dropped > 0) metric_add(&metric_range_raft_messages_dropped_total, dropped);
}

/* Of a quiet range nothing is on its way. */
void range_step_unreachable(struct range_worker *worker, uint64_t node_id) {
    LIST_FOR_EACH (node, &worker->awake) {
        struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_awake);
        if (!replica->leads) continue;
        const struct range_replica_ref *peer =
            range_descriptor_on_node(&replica->descriptor, node_id);
        if (!peer || peer->replica_id == replica->replica_id) continue;
        range_replica_touch(replica);
        raft_report_unreachable(replica->raft, peer->replica_id);
    }
    range_snapshot_resend_to(worker, node_id);
}
