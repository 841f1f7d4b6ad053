/* Sending snapshots: cut, stream, give up.
 *
 *   cut       the Raft core asks for a snapshot for a follower: an engine snapshot is taken at the
 *             applied index; cheap, nothing is read yet
 *   start     the core's MSG_SNAPSHOT comes out of its ready work: the header leaves
 *   pump      every turn: chunks are sent under the byte rate limit, at most RANGE_SNAPSHOT_WINDOW
 *             of them without acknowledgement; frames in the window are kept, so that a broken
 *             stream resumes where the receiver stands. The next ones are read meanwhile, beside
 *             the turns (background.c). While it waits for those, or for its turn under the rate
 *             limit, an empty chunk keeps both ends from giving up
 *   end       INSTALLED, REFUSED, or silence for RANGE_SNAPSHOT_ABANDON_US; the core is told, and
 *             asks again when the follower still needs one. It ends, too, when it is of no use any
 *             more: the leadership is over, the follower is no replica or has caught up by the log.
 *             And where it is only turned away it gives way to one for another node
 *   tail      after INSTALLED, until the follower has caught up or has not moved for
 *             RANGE_SNAPSHOT_ABANDON_US: the log is kept for it from where it stands
 *
 * What has ended while a chunk of it is being read stays in the list, without a replica, until that
 * is done. */
#include "range/snapshot/internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "raft/message_codec.h"
#include "range/formats/snapshot.h"
#include "range/lanes/lanes.h"
#include "range/metrics.h"
#include "range/requests/requests.h"

/* Without a configured rate: what a node always sends, and what each worker may add to that. */
#define BUSY_BYTES_PER_S (UINT64_C(32) << 20)
#define SPARE_BYTES_PER_S (UINT64_C(512) << 20)
#define JUDGE_US UINT64_C(100000)
#define KEEP_ALIVE_US (RANGE_SNAPSHOT_ABANDON_US / 4)

struct snapshot_send {
    struct list_node link; /* worker->snapshots->sends */
    struct range_worker *worker;
    struct range_replica *replica; /* NULL: it has ended */
    uint64_t to_replica, to_node, snapshot_id;
    struct range_job job;
    struct range_snapshot_reader reader;    /* the job's while that is busy, like the next two */
    struct buf read[RANGE_SNAPSHOT_WINDOW]; /* the chunks that come next */
    uint32_t read_count;
    uint32_t read_at;               /* of them: sent already */
    struct range_apply_state state; /* at the cut, like the three below */
    struct range_descriptor descriptor;
    struct raft_conf_state conf;
    struct range_state range_state;
    bool started;
    uint64_t next;                            /* sequence of the next frame */
    uint64_t acknowledged;                    /* the receiver has all below */
    struct buf window[RANGE_SNAPSHOT_WINDOW]; /* frame of a sequence, at sequence % window */
    uint64_t cut_us;
    uint64_t heard_us;      /* from the receiver; at first: when it was cut */
    uint64_t sent_us;       /* last frame */
    uint64_t kept_alive_us; /* last empty chunk */
    bool outrun;            /* the log behind it was cut, which was said */
};

struct snapshot_tail {
    struct list_node link; /* worker->snapshots->tails */
    struct range_replica *replica;
    uint64_t to_replica;
    uint64_t match;    /* what it is known to have */
    uint64_t moved_us; /* when that last grew */
    bool outrun;
};

static struct snapshot_send *send_of(struct list_node *link) {
    return CONTAINER_OF(link, struct snapshot_send, link);
}

static struct snapshot_send *find_send(const struct range_replica *replica, uint64_t to_replica) {
    LIST_FOR_EACH (node, &replica->worker->snapshots->sends) {
        struct snapshot_send *send = send_of(node);
        if (send->replica == replica && send->to_replica == to_replica) return send;
    }
    return NULL;
}

static struct snapshot_tail *tail_of(struct list_node *link) {
    return CONTAINER_OF(link, struct snapshot_tail, link);
}

static void tail_free(struct snapshot_tail *tail) {
    list_remove(&tail->link);
    metric_add(&metric_range_snapshot_followers, -1);
    memory_free(tail);
}

static void tail_begin(struct range_replica *replica, uint64_t to_replica, uint64_t match) {
    struct snapshot_tail *tail = MEMORY_NEW(struct snapshot_tail);
    *tail = (struct snapshot_tail){.replica = replica,
                                   .to_replica = to_replica,
                                   .match = match,
                                   .moved_us = replica->worker->now_us};
    list_push_back(&replica->worker->snapshots->tails, &tail->link);
    metric_add(&metric_range_snapshot_followers, 1);
}

static void send_free(struct snapshot_send *send) {
    range_background_forget(&send->job);
    list_remove(&send->link);
    send->worker->snapshots->send_count--;
    range_snapshot_reader_done(&send->reader);
    range_descriptor_done(&send->descriptor);
    for (uint32_t i = 0; i < RANGE_SNAPSHOT_WINDOW; i++)
        buf_done(&send->window[i]);
    for (uint32_t i = 0; i < RANGE_SNAPSHOT_WINDOW; i++)
        buf_done(&send->read[i]);
    memory_free(send);
}

static void send_end(struct snapshot_send *send) {
    metric_add(&metric_range_snapshot_followers, -1);
    send->replica = NULL;
    if (!send->job.busy) send_free(send);
}

void range_snapshot_free_sends(struct range_worker *worker) {
    LIST_FOR_EACH_SAFE (node, &worker->snapshots->sends)
        send_free(send_of(node));
}

/* Ends a stream and tells the core, which probes the follower again. */
static void finish(struct snapshot_send *send, bool failed) {
    struct range_replica *replica = send->replica;
    uint64_t to_replica = send->to_replica;
    log_info("range_snapshot_sent", "%s to_node=%" PRIu64 " index=%" PRIu64 " failed=%d",
             replica->log_prefix, send->to_node, send->state.applied.index, failed);
    metric_add(failed ? &metric_range_snapshots_failed_total : &metric_range_snapshots_sent_total,
               1);
    if (!failed) tail_begin(replica, to_replica, send->state.applied.index);
    send_end(send);
    range_replica_touch(replica);
    raft_report_snapshot(replica->raft, to_replica, failed);
}

void range_snapshot_abort_sends(struct range_replica *replica) {
    LIST_FOR_EACH_SAFE (node, &replica->worker->snapshots->sends) {
        struct snapshot_send *send = send_of(node);
        if (send->replica == replica) send_end(send);
    }
    LIST_FOR_EACH_SAFE (node, &replica->worker->snapshots->tails)
        if (tail_of(node)->replica == replica) tail_free(tail_of(node));
}

void range_snapshot_abort_gone(struct range_replica *replica) {
    LIST_FOR_EACH_SAFE (node, &replica->worker->snapshots->sends) {
        struct snapshot_send *send = send_of(node);
        if (send->replica == replica &&
            !range_descriptor_replica(&replica->descriptor, send->to_replica))
            send_end(send); /* a tail finds out by itself */
    }
}

/* The engine's snapshots do not keep what it is allowed to forget. */
bool range_snapshot_reads(const struct range_worker *worker,
                          const struct range_descriptor *descriptor) {
    LIST_FOR_EACH (node, &worker->snapshots->sends)
        if (range_descriptors_overlap(&send_of(node)->descriptor, descriptor)) return true;
    return false;
}

uint64_t range_snapshot_lowest_index(const struct range_replica *replica) {
    uint64_t lowest = UINT64_MAX;
    LIST_FOR_EACH (node, &replica->worker->snapshots->sends) {
        const struct snapshot_send *send = send_of(node);
        if (send->replica == replica && send->state.applied.index < lowest)
            lowest = send->state.applied.index;
    }
    LIST_FOR_EACH (node, &replica->worker->snapshots->tails) {
        const struct snapshot_tail *tail = tail_of(node);
        if (tail->replica == replica && tail->match < lowest) lowest = tail->match;
    }
    return lowest;
}

static void tell_outrun(const struct range_replica *replica, uint64_t to_replica, uint64_t index,
                        bool *logged) {
    if (*logged) return;
    *logged = true;
    metric_add(&metric_range_snapshots_outrun_total, 1);
    log_warn("range_snapshot_outrun",
             "%s to_replica=%" PRIu64 " index=%" PRIu64
             " hint=\"writes outran the snapshot, so it restarts; raise --snapshot-bytes-per-s\"",
             replica->log_prefix, to_replica, index);
}

void range_snapshot_outrun(const struct range_replica *replica, uint64_t index) {
    LIST_FOR_EACH (node, &replica->worker->snapshots->sends) {
        struct snapshot_send *send = send_of(node);
        if (send->replica == replica && send->state.applied.index < index)
            tell_outrun(replica, send->to_replica, send->state.applied.index, &send->outrun);
    }
    LIST_FOR_EACH (node, &replica->worker->snapshots->tails) {
        struct snapshot_tail *tail = tail_of(node);
        if (tail->replica == replica && tail->match < index)
            tell_outrun(replica, tail->to_replica, tail->match, &tail->outrun);
    }
}

/* ---- cut and start ---- */

static struct snapshot_send *cut_new(struct range_replica *replica,
                                     const struct range_replica_ref *to) {
    struct range_worker *worker = replica->worker;
    struct snapshot_send *send = MEMORY_NEW(struct snapshot_send);
    send->worker = worker;
    send->replica = replica;
    send->to_replica = to->replica_id;
    send->to_node = to->node_id;
    do { /* 0 is no id */
        send->snapshot_id = prng_next(&worker->prng);
    } while (send->snapshot_id == 0);
    range_snapshot_reader_init(
        &send->reader, worker->store->engine, &replica->descriptor, send->snapshot_id,
        range_limit(worker->store->config.snapshot_chunk_bytes, RANGE_SNAPSHOT_CHUNK_BYTES));
    send->state = replica->applied; /* R1: what the engine holds */
    send->conf = replica->conf;
    send->range_state = replica->range_state;
    range_descriptor_copy(&send->descriptor, &replica->descriptor);
    send->cut_us = send->heard_us = worker->now_us;
    list_push_back(&worker->snapshots->sends, &send->link);
    worker->snapshots->send_count++;
    metric_add(&metric_range_snapshot_followers, 1);
    return send;
}

/* A node whose disk is nearly full turns snapshots away for as long as that lasts. Those that are
 * offered to it must not keep others from a node that has room. */
static bool make_way(struct range_worker *worker, uint64_t to_node) {
    LIST_FOR_EACH (node, &worker->snapshots->sends) {
        struct snapshot_send *send = send_of(node);
        if (send->acknowledged > 0 || send->to_node == to_node ||
            worker->now_us < send->cut_us + RANGE_SNAPSHOT_YIELD_US)
            continue;
        finish(send, true);
        return true;
    }
    return false;
}

void range_snapshot_withdraw(struct range_replica *replica, uint64_t to_replica) {
    struct snapshot_send *send = find_send(replica, to_replica);
    if (send && send->acknowledged == 0 &&
        replica->worker->now_us >= send->cut_us + RANGE_SNAPSHOT_ABANDON_US)
        finish(send, true);
}

enum status range_snapshot_cut(struct range_replica *replica, uint64_t to_replica,
                               struct raft_snapshot *ret_snapshot) {
    const struct range_replica_ref *to = range_descriptor_replica(&replica->descriptor, to_replica);
    if (!to || range_snapshot_is_withheld(replica, to_replica)) return STATUS_BUSY;
    struct snapshot_send *send = find_send(replica, to_replica);
    /* One that is under way is worth keeping as long as the log goes on where it ends. */
    if (send && send->state.applied.index + 1 < replica->host.log.first_index) {
        send_end(send);
        send = NULL;
    }
    if (!send) {
        struct range_worker *worker = replica->worker;
        if (worker->snapshots->send_count >=
                range_limit(worker->store->config.snapshots_max, RANGE_SNAPSHOT_SENDS_MAX) &&
            !make_way(worker, to->node_id))
            return STATUS_BUSY;
        send = cut_new(replica, to);
    }
    *ret_snapshot = (struct raft_snapshot){.id = send->state.applied, .conf = send->conf};
    return STATUS_OK;
}

static void transmit(struct snapshot_send *send, uint64_t sequence) {
    struct range_worker *worker = send->worker;
    const struct range_transport *transport = &worker->store->transport;
    struct slice frame = slice_from_buf(&send->window[sequence % RANGE_SNAPSHOT_WINDOW]);
    transport->send_snapshot(transport->ctx, send->to_node, frame);
    send->sent_us = worker->now_us;
    worker->snapshots->tokens -= (int64_t)frame.len;
    metric_add(&metric_range_snapshot_bytes_sent_total, (int64_t)frame.len);
}

void range_snapshot_start(struct range_replica *replica, const struct raft_message *message) {
    struct snapshot_send *send = find_send(replica, message->to);
    bool expected = send && message->snapshot->id.index == send->state.applied.index;
    if (!expected) { /* its cut was given up since */
        raft_report_snapshot(replica->raft, message->to, true);
        return;
    }
    if (send->started) return; /* the core wants what is under way */
    struct buf encoded = {0};
    raft_encode_message(&encoded, message);
    struct range_snapshot_header header = {.from_node = replica->worker->store->config.node_id,
                                           .state = send->state,
                                           .descriptor = send->descriptor,
                                           .range_state = send->range_state,
                                           .raft_message = slice_from_buf(&encoded)};
    range_snapshot_encode_header(&send->window[0], range_replica_id(replica), send->snapshot_id,
                                 &header);
    buf_done(&encoded);
    send->started = true;
    send->next = 1;
    send->heard_us = replica->worker->now_us;
    log_info("range_snapshot_start", "%s to_node=%" PRIu64 " index=%" PRIu64, replica->log_prefix,
             send->to_node, send->state.applied.index);
    transmit(send, 0);
}

/* ---- chunks ---- */

/* As many as the window holds: each way to the other thread and back costs a wake-up. */
static void read_chunks(struct range_job *job) {
    struct snapshot_send *send = CONTAINER_OF(job, struct snapshot_send, job);
    while (send->read_count < RANGE_SNAPSHOT_WINDOW && !send->reader.all) {
        enum status status =
            range_snapshot_reader_next(&send->reader, &send->read[send->read_count++]);
        if (status != STATUS_OK)
            range_worker_fatal(send->worker, "read for a snapshot", send->reader.range_id, status);
    }
}

static void chunks_read(struct range_job *job) {
    struct snapshot_send *send = CONTAINER_OF(job, struct snapshot_send, job);
    if (!send->replica) send_free(send); /* else this turn's pump sends them */
}

static void send_next(struct snapshot_send *send) {
    struct buf *place = &send->window[send->next % RANGE_SNAPSHOT_WINDOW], spare = *place;
    *place = send->read[send->read_at];
    send->read[send->read_at++] = spare;
    transmit(send, send->next++);
}

/* The first chunk waits until the header was taken: a receiver that is busy gets no data. */
static bool window_open(const struct snapshot_send *send) {
    return send->acknowledged > 0 && send->next - send->acknowledged < RANGE_SNAPSHOT_WINDOW;
}

/* False: it is no replica. */
static bool find_progress(const struct range_replica *replica, uint64_t replica_id,
                          struct raft_view *view, const struct raft_progress_view **ret_progress) {
    raft_view(replica->raft, view);
    for (uint32_t i = 0; i < view->progress_count; i++) {
        if (view->progress[i].id != replica_id) continue;
        *ret_progress = &view->progress[i];
        return true;
    }
    return false;
}

/* By the log, from an earlier leader perhaps. */
static bool has_caught_up(const struct snapshot_send *send) {
    struct raft_view view;
    const struct raft_progress_view *progress;
    return find_progress(send->replica, send->to_replica, &view, &progress) &&
           progress->match >= send->state.applied.index;
}

/* Chunks that are only slow must not be sent again. A broken stream does not wait for this. */
static bool is_overdue(const struct snapshot_send *send) {
    uint64_t bytes = 0;
    for (uint64_t i = send->acknowledged; i < send->next; i++)
        bytes += send->window[i % RANGE_SNAPSHOT_WINDOW].len;
    uint64_t transfer_us = send->sent_us > 0 ? range_lanes_allowance_us(bytes) : 0;
    return bytes > 0 &&
           send->worker->now_us >= send->sent_us + RANGE_SNAPSHOT_RESEND_US + transfer_us;
}

/* No receiver ever expects this chunk's sequence, so it only answers where it stands. */
static void keep_alive(struct snapshot_send *send) {
    struct range_worker *worker = send->worker;
    const struct range_transport *transport = &worker->store->transport;
    if (send->acknowledged == 0 ||
        worker->now_us < max_u64(send->heard_us, send->kept_alive_us) + KEEP_ALIVE_US)
        return;
    range_snapshot_encode_chunk(&worker->scratch, range_replica_id(send->replica),
                                send->snapshot_id, UINT64_MAX, &(struct range_snapshot_chunk){0},
                                SLICE_EMPTY);
    transport->send_snapshot(transport->ctx, send->to_node, slice_from_buf(&worker->scratch));
    send->kept_alive_us = worker->now_us;
}

static void pump_one(struct snapshot_send *send) {
    struct range_worker *worker = send->worker;
    if (!send->replica) return;
    if (worker->now_us >= send->heard_us + RANGE_SNAPSHOT_ABANDON_US) {
        finish(send, true);
        return;
    }
    if (!send->started) return;
    if (has_caught_up(send)) {
        finish(send, false);
        return;
    }
    if (range_snapshot_is_withheld(send->replica, send->to_replica)) {
        finish(send, true);
        return;
    }
    if (is_overdue(send) && worker->snapshots->tokens > 0) {
        for (uint64_t i = send->acknowledged; i < send->next && worker->snapshots->tokens > 0; i++)
            transmit(send, i);
    } else {
        keep_alive(send);
    }
    if (send->job.busy) return;
    while (send->read_at < send->read_count && window_open(send) && worker->snapshots->tokens > 0)
        send_next(send);
    if (send->read_at < send->read_count || send->reader.all || send->acknowledged == 0) return;
    send->read_at = send->read_count = 0;
    range_background_submit(worker, &send->job, read_chunks, chunks_read);
}

/* All of SPARE_BYTES_PER_S on an idle node, and none when its workers work or sync half of the
 * time. Snapshots that slow the disk or the processors down thus lower their own rate. */
static uint64_t spare_bytes_per_s(struct range_worker *worker) {
    struct range_worker_snapshots *snapshots = worker->snapshots;
    const struct range_store *store = worker->store;
    uint64_t elapsed_us = worker->now_us - snapshots->judged_us;
    if (elapsed_us < JUDGE_US) return snapshots->spare_bytes_per_s;
    uint64_t busy_us = 0;
    for (uint32_t i = 0; i < store->worker_count; i++)
        busy_us += store->workers[i]->worked_total_us + store->workers[i]->sync_total_us;
    ASSERT(store->worker_count > 0);
    uint64_t busy_percent = 100 * (busy_us - snapshots->busy_us) / store->worker_count / elapsed_us;
    bool spares = busy_percent < 50 && elapsed_us < 10 * JUDGE_US; /* a long mean hides a burst */
    snapshots->spare_bytes_per_s = spares ? SPARE_BYTES_PER_S * (50 - busy_percent) / 50 : 0;
    snapshots->judged_us = worker->now_us;
    snapshots->busy_us = busy_us;
    return snapshots->spare_bytes_per_s;
}

/* Workers with a snapshot under way; the caller is one of them. */
static uint32_t count_senders(const struct range_store *store) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < store->worker_count; i++)
        count += store->workers[i]->snapshots->send_count > 0;
    return count > 0 ? count : 1;
}

/* A token bucket per worker: the node's rate divided among the workers that send. What is spare is
 * not divided, because few workers send at a time. */
static void refill_tokens(struct range_worker *worker) {
    uint64_t configured = worker->store->config.snapshot_bytes_per_s;
    uint64_t rate = (configured ? configured : BUSY_BYTES_PER_S) / count_senders(worker->store);
    uint64_t elapsed_us = worker->now_us - worker->snapshots->refill_us;
    /* Two ranges at once must arrive within placement's time for a move. */
    if (!configured) rate = max_u64(rate, BUSY_BYTES_PER_S / 8);
    if (range_is_congested(worker))
        rate -= rate / 2; /* clients come first */
    else if (!configured)
        rate += spare_bytes_per_s(worker);
    metric_set(&metric_range_snapshot_limit_bytes_per_s, (int64_t)rate);
    if (elapsed_us > 1000000) elapsed_us = 1000000;
    int64_t burst =
        (int64_t)(rate / 10 > RANGE_SNAPSHOT_CHUNK_BYTES ? rate / 10 : RANGE_SNAPSHOT_CHUNK_BYTES);
    worker->snapshots->tokens += (int64_t)(elapsed_us * rate / 1000000);
    if (worker->snapshots->tokens > burst) worker->snapshots->tokens = burst;
    worker->snapshots->refill_us = worker->now_us;
}

/* Gone, behind the cut again, caught up, or silent: nothing is kept for it any more. */
static bool tail_is_over(struct snapshot_tail *tail) {
    const struct range_replica *replica = tail->replica;
    uint64_t now_us = replica->worker->now_us;
    struct raft_view view;
    const struct raft_progress_view *progress;
    if (!find_progress(replica, tail->to_replica, &view, &progress)) return true;
    if (progress->match > tail->match) {
        tail->match = progress->match;
        tail->moved_us = now_us;
    }
    /* Well within the usual limit, or its next pause would cost another snapshot. */
    const uint64_t near =
        min_u64(range_compact_tail(replica), replica->worker->store->config.log_entries_kept / 4);
    return tail->outrun || tail->match + near >= view.commit ||
           now_us >= tail->moved_us + RANGE_SNAPSHOT_ABANDON_US;
}

static void follow_tails(struct range_worker *worker) {
    LIST_FOR_EACH_SAFE (node, &worker->snapshots->tails)
        if (tail_is_over(tail_of(node))) tail_free(tail_of(node));
}

void range_snapshot_pump(struct range_worker *worker) {
    follow_tails(worker);
    if (list_empty(&worker->snapshots->sends)) return;
    refill_tokens(worker);
    LIST_FOR_EACH_SAFE (node, &worker->snapshots->sends)
        pump_one(send_of(node));
}

/* ---- answers ---- */

static struct snapshot_send *find_id(const struct range_replica *replica, uint64_t snapshot_id) {
    LIST_FOR_EACH (node, &replica->worker->snapshots->sends) {
        struct snapshot_send *send = send_of(node);
        if (send->replica == replica && send->snapshot_id == snapshot_id) return send;
    }
    return NULL;
}

void range_snapshot_acknowledged(struct range_replica *replica, uint64_t snapshot_id,
                                 uint64_t next_sequence, enum range_snapshot_verdict verdict) {
    struct snapshot_send *send = find_id(replica, snapshot_id);
    if (!send || !send->started) return;
    send->heard_us = replica->worker->now_us;
    switch (verdict) {
    case RANGE_SNAPSHOT_CONTINUE:
        if (next_sequence > send->acknowledged && next_sequence <= send->next)
            send->acknowledged = next_sequence;
        return;
    case RANGE_SNAPSHOT_BUSY: /* it has no room for the header yet, or it is installing */
        return;
    case RANGE_SNAPSHOT_UNKNOWN: /* a chunk overtook the header, or the receiver started anew */
        if (send->acknowledged > 0) finish(send, true);
        return;
    case RANGE_SNAPSHOT_INSTALLED:
        finish(send, false);
        return;
    case RANGE_SNAPSHOT_REFUSED:
        finish(send, true);
        return;
    }
}

void range_snapshot_resend_to(struct range_worker *worker, uint64_t node_id) {
    LIST_FOR_EACH (node, &worker->snapshots->sends) {
        struct snapshot_send *send = send_of(node);
        if (send->to_node == node_id) send->sent_us = 0; /* what is in the window may be lost */
    }
}
