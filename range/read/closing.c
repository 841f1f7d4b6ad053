/* Closes a timestamp for the watches of many ranges at once (close_message.h), without a log entry,
 * a lease or a clock, and without waking a range. tests/models/closing.pml checks these rules.
 *
 * The worker takes a timestamp T that the oracle has given to it. Or the request brings one that
 * was issued before it came, and the worker waits only for the answers that the oracle owed it
 * then. A watch that is asleep and not behind a lock has been told every version that is applied.
 * None at or below T can follow if:
 *
 *  C1  The leader has applied its whole log, with an entry of its own term. The commands that this
 *      worker has stamped are in that log, and later ones get timestamps above T (propose.c).
 *  C2  The range holds the keys and is not frozen. A split or a freeze refuses the watch, and the
 *      next holder of the keys stamps its commands later.
 *  C3  After T was issued, a majority of the voters had been in no higher term. So a later leader
 *      is elected later, and asks the oracle later.
 *
 * For C3 the worker sends one probe to each other node, which lists the replicas there. Every
 * worker of that node compares the terms of its own, and vouches for them by one bit each. Neither
 * side steps a Raft core. A worker with more than two peers begins with as few of them as give each
 * range a majority, and probes the others only if it still waits a tick later.
 *
 * A request that names ranges to witness leaves C3 to the router (router/watching/witnesses.h). The
 * worker then only claims the timestamp that was brought, and tells the terms of its own replicas.
 *
 * A range that fails C1 is being written to, so the timestamp of its last command serves instead. A
 * range without a majority in time may have another leader: its watch goes on as a read, which
 * wakes the range and finds that out. */
#include "range/read/internal.h"

#include <stdlib.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "range/formats/probe.h"
#include "range/metrics.h"
#include "range/node/node.h"
#include "range/peers/peers.h"
#include "range/requests/requests.h"

#define VOUCHED UINT32_MAX
/* So few are all probed at once, and the faster one counts. */
#define FEW_PEERS 2u

/* The probe to one node. */
struct probe {
    uint64_t node_id;
    struct buf items;
    uint32_t *questions; /* the index of each item's question; VOUCHED once it has counted */
    uint32_t count, cap;
    bool sent;
};

struct question {
    struct range_close_question name;
    uint32_t missing; /* so many voters have yet to vouch */
    uint32_t probed;  /* voters that the first probes go to */
};

/* One CLOSE request. */
struct closing {
    struct list_node link;         /* closings->timed, then closings->probing */
    struct idmap_node by_number;   /* closings->by_number */
    struct range_session *session; /* retained */
    uint64_t call_id, deadline_us;
    uint64_t answer; /* of the oracle, which it waits for; 0: none */
    uint64_t issued; /* the timestamp that it has brought; 0: none */
    uint64_t ts;     /* 0 until its ranges are looked at */
    uint64_t all_us; /* when the probes that were held back leave */
    uint32_t count, unproven;
    struct question *questions;
    struct range_close_result *results;
    struct probe *probes;
    uint32_t probe_count, probe_cap;
    uint64_t claimed;         /* the timestamp that the router proves; 0: probes do */
    uint32_t witnessed_count; /* of the next two */
    uint64_t *witnessed;
    struct range_close_standing *standings;
};

static struct range_closings *closings_of(const struct range_worker *worker) {
    return &worker->watches->closings;
}

static struct closing *closing_of(struct list_node *link) {
    return CONTAINER_OF(link, struct closing, link);
}

static void finish(struct range_worker *worker, struct closing *closing) {
    struct range_closings *closings = closings_of(worker);
    const struct range_close_reply results = {closing->count, closing->results,
                                              closing->witnessed_count, closing->standings};
    struct range_client *client = range_client_get(worker, closing->session);
    range_client_reply(worker, client,
                       &(struct range_reply){.call_id = closing->call_id,
                                             .code = RANGE_REPLY_OK,
                                             .kind = RANGE_CLOSE,
                                             .close = &results});
    range_client_put(worker, client);
    closing->session->release(closing->session);
    list_remove(&closing->link);
    idmap_remove(&closings->by_number, closing->by_number.id);
    closings->question_count -= closing->count + closing->witnessed_count;
    for (uint32_t i = 0; i < closing->probe_count; i++) {
        buf_done(&closing->probes[i].items);
        memory_free(closing->probes[i].questions);
    }
    memory_free(closing->probes);
    memory_free(closing->questions);
    memory_free(closing->results);
    memory_free(closing->witnessed);
    memory_free(closing->standings);
    memory_free(closing);
}

static void wait_for_timestamp(struct range_worker *worker, struct closing *closing,
                               const struct range_close_request *close) {
    bool known = close->least > 0 && close->least <= worker->oracle.newest_ts;
    if (!known && close->issued) {
        closing->issued = close->least;
        closing->answer = worker->oracle.asked;
    } else if (!known) {
        closing->answer = worker->oracle.asked + 1;
        worker->oracle.time_wanted = true;
    }
    if (closing->answer <= worker->oracle.answered)
        list_push_front(&closings_of(worker)->timed, &closing->link);
    else
        list_push_back(&closings_of(worker)->timed, &closing->link);
}

static void keep_witnessed(struct closing *closing, const struct range_close_request *close) {
    closing->claimed = close->least;
    closing->witnessed_count = close->witnessed_count;
    closing->witnessed = memory_alloc(close->witnessed_count * sizeof(*closing->witnessed));
    memcpy(closing->witnessed, close->witnessed,
           close->witnessed_count * sizeof(*close->witnessed));
    closing->standings = memory_zalloc(close->witnessed_count * sizeof(*closing->standings));
}

void range_closing_begin(struct range_worker *worker, struct range_client *client,
                         const struct range_request *request, uint64_t deadline_us) {
    struct range_closings *closings = closings_of(worker);
    const struct range_close_request *close = request->close;
    if (closings->question_count + close->count + close->witnessed_count >
        RANGE_CLOSING_QUESTIONS_MAX) {
        range_refuse(worker, client, request->call_id, RANGE_REPLY_BUSY);
        return;
    }
    struct closing *closing = MEMORY_NEW(struct closing);
    closing->session = client->session;
    closing->session->retain(closing->session);
    closing->call_id = request->call_id;
    uint64_t patience_us = RANGE_CLOSING_US_MAX + range_propose_oracle_allowance_us(worker);
    closing->deadline_us = min_u64(deadline_us, worker->now_us + patience_us);
    closing->count = close->count;
    closing->questions = memory_zalloc(close->count * sizeof(*closing->questions));
    closing->results = memory_zalloc(close->count * sizeof(*closing->results));
    for (uint32_t i = 0; i < close->count; i++) {
        closing->questions[i].name = close->questions[i];
        closing->results[i].worker = worker->index;
    }
    if (close->witnessed_count > 0) keep_witnessed(closing, close);
    closings->question_count += close->count + close->witnessed_count;
    idmap_put(&closings->by_number, &closing->by_number, ++closings->number);
    metric_add(&metric_range_closings_total, 1);
    wait_for_timestamp(worker, closing, close);
}

/* ---- the leader looks at its ranges ---- */

static struct probe *probe_to(struct closing *closing, uint64_t node_id) {
    for (uint32_t i = 0; i < closing->probe_count; i++)
        if (closing->probes[i].node_id == node_id) return &closing->probes[i];
    MEMORY_RESERVE(closing->probes, closing->probe_cap, closing->probe_count + 1);
    closing->probes[closing->probe_count] = (struct probe){.node_id = node_id};
    return &closing->probes[closing->probe_count++];
}

/* Returns how many of the other voters have to vouch. */
static uint32_t probe_voters(struct closing *closing, uint32_t index,
                             const struct range_replica *replica) {
    const struct range_descriptor *descriptor = &replica->descriptor;
    uint32_t voters = 0, own = 0;
    for (uint32_t i = 0; i < descriptor->replica_count; i++) {
        const struct range_replica_ref *ref = &descriptor->replicas[i];
        if (ref->role != RANGE_VOTER) continue;
        voters++;
        if (ref->replica_id == replica->replica_id) {
            own = 1;
            continue;
        }
        struct probe *probe = probe_to(closing, ref->node_id);
        range_probed_encode(
            &probe->items,
            &(struct range_probed){descriptor->range_id, ref->replica_id, replica->lead_term});
        MEMORY_RESERVE(probe->questions, probe->cap, probe->count + 1);
        probe->questions[probe->count++] = index;
    }
    return voters / 2 + 1 - own;
}

/* C1 and C2. A joint configuration is left by an entry, so such a range is not at rest either. */
static bool is_at_rest(const struct range_replica *replica) {
    return replica->life == RANGE_ACTIVE && range_replica_may_propose(replica) &&
           replica->applied.applied.index == raft_last_id(replica->raft).index &&
           !replica->descriptor.joint && replica->range_state.freeze.left_id == 0;
}

static struct range_pending *find_watch(const struct range_worker *worker,
                                        const struct closing *closing, uint32_t index) {
    const struct range_close_question *name = &closing->questions[index].name;
    const struct range_replica *replica = range_worker_find(worker, name->range_id);
    return replica ? range_watch_find_asleep(replica, closing->session, name->call_id) : NULL;
}

static void look_at(struct range_worker *worker, struct closing *closing, uint32_t index) {
    struct question *question = &closing->questions[index];
    struct range_close_result *result = &closing->results[index];
    struct range_pending *watch = find_watch(worker, closing, index);
    if (!watch || range_watch_ends_by_demotion(watch)) {
        result->worker = range_owners_get(worker->store->owners, question->name.range_id);
        result->elsewhere = result->worker != worker->index;
        return;
    }
    const struct range_replica *replica = watch->replica;
    uint64_t last = replica->applied.last_commit_ts;
    if (range_watch_is_behind_lock(watch)) {
        result->closed = min_u64(watch->seen, last);
        return;
    }
    result->closed = last;
    range_watch_set_closed_by_rounds(watch, watch->seen <= max_u64(last, closing->ts));
    if (closing->ts <= last || !is_at_rest(replica)) return;
    if (closing->claimed > 0) {
        result->claims = closing->claimed > last;
        return;
    }
    question->missing = probe_voters(closing, index, replica);
    if (question->missing > 0)
        closing->unproven++;
    else
        result->closed = closing->ts;
}

static void send_probe(struct range_worker *worker, const struct closing *closing,
                       struct probe *probe) {
    probe->sent = true;
    range_outbox_add_probe(
        worker, probe->node_id,
        &(struct range_probe){.id = {worker->index, closing->by_number.id, closing->ts},
                              .count = probe->count,
                              .items = slice_from_buf(&probe->items)});
}

static void send_all_probes(struct range_worker *worker, struct closing *closing) {
    for (uint32_t i = 0; i < closing->probe_count; i++)
        if (!closing->probes[i].sent) send_probe(worker, closing, &closing->probes[i]);
}

static bool is_needed(const struct closing *closing, const struct probe *probe) {
    for (uint32_t i = 0; i < probe->count; i++) {
        const struct question *question = &closing->questions[probe->questions[i]];
        if (question->probed < question->missing) return true;
    }
    return false;
}

static int compare_probes(const void *a, const void *b) {
    const struct probe *left = a, *right = b;
    if (left->count != right->count) return left->count > right->count ? -1 : 1;
    return (left->node_id > right->node_id) - (left->node_id < right->node_id);
}

/* To nodes that are heard, those with the most replicas first. False: they are not enough. */
static bool send_needed_probes(struct range_worker *worker, struct closing *closing) {
    qsort(closing->probes, closing->probe_count, sizeof(*closing->probes), compare_probes);
    for (uint32_t i = 0; i < closing->probe_count; i++) {
        struct probe *probe = &closing->probes[i];
        if (!range_liveness_heard(worker, probe->node_id) || !is_needed(closing, probe)) continue;
        send_probe(worker, closing, probe);
        for (uint32_t j = 0; j < probe->count; j++)
            closing->questions[probe->questions[j]].probed++;
    }
    for (uint32_t i = 0; i < closing->count; i++)
        if (closing->questions[i].probed < closing->questions[i].missing) return false;
    return true;
}

/* As in answer_probe, the term is durable before the replica votes in it. */
static struct range_close_standing standing_of(const struct range_replica *replica) {
    const struct range_close_standing none = {0};
    if (!replica || replica->life != RANGE_ACTIVE || replica->descriptor.joint) return none;
    const struct range_descriptor *descriptor = &replica->descriptor;
    const struct range_replica_ref *own = range_descriptor_replica(descriptor, replica->replica_id);
    if (!own || own->role != RANGE_VOTER || raft_term(replica->raft) == 0) return none;
    struct range_close_standing standing = {.term = raft_term(replica->raft),
                                            .conf_version = descriptor->epoch.conf_version};
    for (uint32_t i = 0; i < descriptor->replica_count; i++)
        if (descriptor->replicas[i].role == RANGE_VOTER) standing.voters++;
    return standing;
}

static void look_at_all(struct range_worker *worker, struct closing *closing) {
    closing->ts = max_u64(worker->oracle.newest_ts, closing->issued);
    for (uint32_t i = 0; i < closing->count; i++)
        look_at(worker, closing, i);
    for (uint32_t i = 0; i < closing->witnessed_count; i++)
        closing->standings[i] = standing_of(range_worker_find(worker, closing->witnessed[i]));
    if (closing->unproven == 0) {
        finish(worker, closing);
        return;
    }
    list_remove(&closing->link);
    list_push_back(&closings_of(worker)->probing, &closing->link);
    closing->all_us = worker->now_us + worker->store->config.tick_us;
    if (range_liveness_peer_count(worker) <= FEW_PEERS || !send_needed_probes(worker, closing))
        send_all_probes(worker, closing);
}

/* What a turn has no steps for is left to the next one, which a tick brings at the latest. */
void range_closing_serve(struct range_worker *worker) {
    uint32_t questions = 0;
    LIST_FOR_EACH_SAFE (link, &closings_of(worker)->timed) {
        struct closing *closing = closing_of(link);
        if (closing->answer > worker->oracle.answered) return; /* they came in order */
        if (questions >= RANGE_CLOSING_TURN_QUESTIONS) return;
        questions += closing->count + closing->witnessed_count;
        look_at_all(worker, closing);
    }
}

/* ---- probes and their answers ---- */

/* A replica's term is durable before it votes in it, so this holds over restarts. */
static void answer_probe(struct range_worker *worker, uint64_t from_node,
                         const struct range_probe *probe) {
    uint8_t bits[(RANGE_CLOSE_QUESTIONS_MAX + 7) / 8] = {0};
    struct decoder items = decoder_make(probe->items);
    bool any = false;
    for (uint32_t i = 0; i < probe->count; i++) {
        struct range_probed probed = range_probed_decode(&items);
        const struct range_replica *replica = range_worker_find(worker, probed.range_id);
        if (!replica || replica->replica_id != probed.replica_id) continue;
        if (raft_term(replica->raft) > probed.term) continue;
        bits[i / 8] |= (uint8_t)(1U << i % 8);
        any = true;
    }
    if (!any) return;
    range_outbox_add_probe(
        worker, from_node,
        &(struct range_probe){.is_answer = true,
                              .id = probe->id,
                              .count = probe->count,
                              .items = slice_make(bits, (probe->count + 7) / 8)});
}

static void count_vouches(struct closing *closing, struct probe *probe, struct slice bits) {
    for (uint32_t i = 0; i < probe->count; i++) {
        uint32_t index = probe->questions[i];
        if (index == VOUCHED || !(bits.data[i / 8] & (1U << i % 8))) continue;
        probe->questions[i] = VOUCHED;
        struct question *question = &closing->questions[index];
        if (question->missing == 0 || --question->missing > 0) continue;
        closing->results[index].closed = closing->ts;
        closing->unproven--;
    }
}

void range_closing_hear(struct range_worker *worker, uint64_t from_node,
                        const struct range_probe *message) {
    if (!message->is_answer) {
        answer_probe(worker, from_node, message);
        return;
    }
    struct idmap_node *node = idmap_get(&closings_of(worker)->by_number, message->id.number);
    struct closing *closing = node ? CONTAINER_OF(node, struct closing, by_number) : NULL;
    if (!closing || message->id.worker != worker->index || message->id.ts != closing->ts) return;
    for (uint32_t i = 0; i < closing->probe_count; i++) {
        struct probe *probe = &closing->probes[i];
        if (probe->node_id != from_node || probe->count != message->count) continue;
        count_vouches(closing, probe, message->items);
        if (closing->unproven == 0) finish(worker, closing);
        return;
    }
}

/* ---- time ---- */

static void give_up(struct range_worker *worker, struct closing *closing) {
    for (uint32_t i = 0; i < closing->count; i++) {
        if (closing->questions[i].missing == 0) continue;
        metric_add(&metric_range_closings_unproven_total, 1);
        struct range_pending *watch = find_watch(worker, closing, i);
        if (!watch) continue;
        range_watch_set_closed_by_rounds(watch, false);
        range_watch_expire(watch);
    }
    finish(worker, closing);
}

void range_closing_tick(struct range_worker *worker) {
    struct range_closings *closings = closings_of(worker);
    LIST_FOR_EACH_SAFE (link, &closings->timed)
        if (closing_of(link)->deadline_us <= worker->now_us) finish(worker, closing_of(link));
    LIST_FOR_EACH_SAFE (link, &closings->probing) {
        struct closing *closing = closing_of(link);
        if (closing->deadline_us <= worker->now_us)
            give_up(worker, closing);
        else if (closing->all_us <= worker->now_us)
            send_all_probes(worker, closing);
    }
}

/* ---- with the life of the worker ---- */

void range_closing_init(struct range_worker *worker) {
    struct prng prng;
    prng_init(&prng, worker->store->config.seed);
    closings_of(worker)->number = prng_next(&prng) >> 1;
    list_init(&closings_of(worker)->timed);
    list_init(&closings_of(worker)->probing);
}

void range_closing_stop(struct range_worker *worker) {
    struct range_closings *closings = closings_of(worker);
    LIST_FOR_EACH_SAFE (link, &closings->timed)
        finish(worker, closing_of(link));
    LIST_FOR_EACH_SAFE (link, &closings->probing)
        finish(worker, closing_of(link));
    idmap_done(&closings->by_number);
}
