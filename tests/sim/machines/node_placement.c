/* What a node asks of placement, as rpc/'s placement client does: it registers at each start,
 * sends heartbeats and does what their answers say, and asks for timestamps until it has them. */
#include "placement/oracle/timestamps.h"
#include <stdio.h>

#include "range/fitness.h"
#include "tests/sim/world.h"

#define STEP_US 50000u
#define RETRY_US 150000u
#define BEAT_PATIENCE_US 500000u

static struct sim_host *member_host(struct sim_node *node) {
    return &node->host.sim->members[node->member].host;
}

uint32_t sim_next_member(struct sim *sim, uint32_t member) {
    return (member + 1) % sim->config.members;
}

/* ---- asking ---- */

/* A host counts the starts of its process. */
static uint64_t incarnation(const struct sim_node *node) {
    return placement_incarnation(node->host.incarnation, 0);
}

/* In some seeds one node runs the last release until it starts again: until then, nobody may use
 * what it would not understand. */
static bool is_old(const struct sim_node *node) {
    return node->host.sim->options.seed % 4 == 0 && node->host.number == 1 &&
           node->host.incarnation == 1 && !node->host.sim->config.programs &&
           !node->host.sim->config.unfit && !node->host.sim->config.copies;
}

static uint32_t range_version(const struct sim_node *node) {
    return is_old(node) ? CLUSTER_VERSION_OLDEST : CLUSTER_VERSION_NEWEST;
}

uint32_t sim_version_in_force(const struct sim *sim, uint32_t told) {
    const bool is_finalized = sim->now_us >= sim->config.finalized_us;
    return is_finalized && told > CLUSTER_VERSION_OLDEST ? told : CLUSTER_VERSION_OLDEST;
}

bool sim_nodes_upgrade(struct sim *sim) {
    struct sim_host *host = &sim->nodes[0].host;
    if (sim->nodes[0].fate == SIM_GONE) return false;
    /* It may have started anew a moment ago, and placement is yet to hear that. */
    if (!is_old(&sim->nodes[0]))
        return sim->options.seed % 4 == 0 && !(host->up && sim->nodes[0].store);
    if (host->up) sim_host_stop(host, SIM_END_KILL);
    sim_host_start(host);
    return true;
}

static uint64_t phase_of(const struct sim_role_copy *copy) {
    struct decoder in = decoder_make(slice_make(copy->bytes, copy->len));
    return cluster_phase_decode(&in).number;
}

static void send_registration(struct sim_node *node) {
    struct buf frame = buf_from_slice(slice_make(node->uuid.bytes, sizeof(node->uuid.bytes)));
    buf_append(&frame, slice_make(node->role.bytes, node->role.len));
    struct sim_body *body = sim_body_new();
    body->cluster_id = node->cluster_id;
    body->node_id = node->node_id;
    body->incarnation = incarnation(node);
    body->number = node->opened_sequence;
    body->predecessor = node->accepted;
    body->address = node->address;
    body->range_version = range_version(node);
    sim_send(node->host.sim, SIM_REGISTER, node->host.index, member_host(node)->index,
             slice_from_buf(&frame), body, 0);
    buf_done(&frame);
    node->member = sim_next_member(node->host.sim, node->member); /* unless it answers */
}

static void send_heartbeat(struct sim_node *node) {
    struct sim_body *body = sim_body_new_with_lists();
    /* The last one got no answer. */
    if (node->beat_us != 0) node->member = sim_next_member(node->host.sim, node->member);
    body->cluster_id = node->cluster_id;
    body->node_id = node->node_id;
    body->incarnation = incarnation(node);
    body->book_version = node->book.version;
    if (node->host.sim->config.history_holds)
        body->retention_ms = range_store_settings(node->store).retention_ms;
    body->phase.number = range_store_restore_phase(node->store);
    body->stored_phase = phase_of(&node->stored_role);
    body->range_ids_wanted = range_store_ids_wanted(node->store);
    body->wall_ms = clock_wall_ms(&node->host.clock);
    body->asked_us = sim_host_now_us(&node->host);
    body->number = storage_synced_sequence(node->host.engine);
    body->refusal_count = range_store_take_refusals(node->store, body->lists->refusals);
    node->orders_ended = range_store_orders_ended(node->store);
    sim_reports_fill(node, body);
    sim_send(node->host.sim, SIM_HEARTBEAT, node->host.index, member_host(node)->index, SLICE_EMPTY,
             body, 0);
    node->beat_us = node->host.sim->now_us;
    node->next_heartbeat_us = node->beat_us + BEAT_PATIENCE_US;
}

/* The real client learns this from the time that its heartbeats take. */
static uint64_t round_trip_us(const struct sim_node *node, uint32_t member) {
    const struct sim *sim = node->host.sim;
    uint32_t here = node->host.index;
    uint32_t there = sim->members[member].host.index;
    return sim->slow_us[here][there] + sim->slow_us[there][here];
}

static void send_ask(struct sim_node *node, uint32_t worker, struct sim_ask *ask) {
    struct sim_body *body = sim_body_new();
    ask->first = 0;
    ask->number = ++node->last_number;
    ask->retry_us =
        node->host.sim->now_us + RETRY_US + 2 * round_trip_us(node, node->oracle_member);
    ask->member = node->oracle_member;
    body->count = ask->count;
    body->number = ask->number;
    body->worker = worker;
    sim_send(node->host.sim, SIM_TIMESTAMPS, node->host.index,
             node->host.sim->members[node->oracle_member].host.index, SLICE_EMPTY, body, 0);
}

static void request_timestamps(void *ctx, uint32_t worker, uint32_t count) {
    struct sim_node *node = ctx;
    struct sim_asks *asks = &node->asks[worker];
    ASSERT_CMP(asks->count, <, RANGE_ORACLE_ASKS_MAX); /* range/store.h */
    struct sim_ask *ask = &asks->items[asks->count++];
    ask->count = count < PLACEMENT_TIMESTAMPS_PER_MS ? count : PLACEMENT_TIMESTAMPS_PER_MS;
    send_ask(node, worker, ask);
}

static void send_asks(struct sim_node *node, uint32_t worker) {
    for (uint32_t i = 0; i < node->asks[worker].count; i++)
        send_ask(node, worker, &node->asks[worker].items[i]);
}

struct range_oracle sim_node_oracle(struct sim_node *node) {
    return (struct range_oracle){.ctx = node, .request = request_timestamps};
}

/* Asks that got no answer go to the next member, all of them to the same: the one behind whom they
 * had asked, wherever others are by now. */
static void ask_again(struct sim_node *node) {
    struct sim *sim = node->host.sim;
    for (uint32_t i = 0; i < sim->config.workers; i++) {
        const struct sim_ask *oldest = &node->asks[i].items[0];
        if (node->asks[i].count == 0 || oldest->retry_us > sim->now_us) continue;
        if (oldest->member == node->oracle_member)
            node->oracle_member = sim_next_member(sim, node->oracle_member);
        send_asks(node, i);
    }
}

/* A look at what is due. While the process is paused nothing is sent. */
static void look(struct sim *sim, struct sim_timer *timer) {
    struct sim_node *node = CONTAINER_OF(timer, struct sim_node, placement);
    sim_timer_start(sim, timer, sim->now_us + STEP_US);
    if (node->host.paused) return;
    if (!node->store) {
        if (sim->now_us >= node->next_heartbeat_us) {
            node->next_heartbeat_us = sim->now_us + 200000;
            send_registration(node);
        }
        return;
    }
    ask_again(node);
    const bool stores_phase = phase_of(&node->role) > phase_of(&node->stored_role);
    node->stored_role = node->role;
    bool news = node->beat_us == 0 &&
                (stores_phase || range_store_orders_ended(node->store) != node->orders_ended);
    if (news || sim->now_us >= node->next_heartbeat_us) send_heartbeat(node);
}

void sim_node_placement_start(struct sim_node *node) {
    struct sim *sim = node->host.sim;
    node->reports = (struct sim_reports){0};
    node->role = node->stored_role;
    node->next_heartbeat_us = node->beat_us = node->orders_ended = 0;
    node->opened_sequence = storage_synced_sequence(node->host.engine);
    node->placement.fire = look;
    sim_timer_start(sim, &node->placement, sim->now_us + prng_below(&sim->prng, 1000));
}

/* ---- answers ---- */

static void follow_history(struct sim_node *node, const struct sim_body *body) {
    range_store_set_phase(node->store, body->phase);
    if (!node->host.sim->config.history_holds) return;
    range_store_hold_history(node->store,
                             body->permitted_ts ? body->permitted_ts : RANGE_HISTORY_ALL);
}

static void follow_verdict(struct sim_node *node, const struct placement_unfit *unfit) {
    struct range_unfit_nodes verdict = {.count = unfit->count, .full_count = unfit->full_count};
    memcpy(verdict.node_ids, unfit->node_ids, sizeof(verdict.node_ids));
    verdict.drained_count = unfit->drained_count;
    memcpy(verdict.drained_ids, unfit->drained_ids, sizeof(verdict.drained_ids));
    range_store_set_verdict(node->store, &verdict);
}

static void registered(struct sim_node *node, const struct sim_message *message) {
    const struct sim_body *body = message->body;
    if (node->store || message->to_incarnation != node->host.incarnation) return;
    if (body->status == STATUS_OK) {
        ASSERT(node->node_id == 0 || node->node_id == body->node_id);
        node->cluster_id = body->cluster_id;
        node->node_id = body->node_id;
        if (node->accepted) node->accepted = incarnation(node);
        node->member = node->host.sim->hosts[message->from]->number - 1;
        node->oracle_member = node->member;
        sim_note(node->host.sim, "node %u: registered as %u", node->host.number,
                 (unsigned)body->node_id);
        sim_node_open(node);
        follow_history(node, body);
        return;
    }
    /* EXISTS: placement still takes the incarnation before for alive. */
    bool may_pass = body->status == STATUS_NOT_LEADER || body->status == STATUS_BUSY ||
                    body->status == STATUS_UNAVAILABLE || body->status == STATUS_SHUTDOWN ||
                    body->status == STATUS_EXISTS;
    if (!may_pass)
        sim_broken(node->host.sim, "placement takes its nodes back", "node %u: %s",
                   node->host.number, status_name(body->status));
}

static void obey(struct sim_node *node, const struct sim_body *body) {
    for (uint32_t i = 0; i < body->order_count; i++) {
        struct range_order order = body->lists->orders[i].order;
        order.key = slice_from_buf(&body->lists->orders[i].key);
        range_store_order(node->store, &order);
    }
}

static void heartbeat_answered(struct sim_node *node, const struct sim_message *message) {
    struct sim *sim = node->host.sim;
    const struct sim_body *body = message->body;
    if (!node->store || message->to_incarnation != node->host.incarnation) return;
    node->beat_us = 0;
    if (body->status == STATUS_EXISTS || body->status == STATUS_MISMATCH)
        sim_broken(sim, "placement knows its nodes", "node %u is fenced: %s", node->host.number,
                   status_name(body->status));
    if (body->status == STATUS_NOT_FOUND) send_registration(node); /* placement was restored */
    if (body->status != STATUS_OK) {
        node->member = sim_next_member(sim, node->member);
        node->next_heartbeat_us = sim->now_us + 100000;
        return;
    }
    node->member = sim->hosts[message->from]->number - 1;
    node->next_heartbeat_us = sim->now_us + body->next_heartbeat_ms * UINT64_C(1000);
    sim_book_learn(&node->book, body);
    node->accepted = incarnation(node);
    for (uint32_t i = 0; i < body->create_count; i++)
        range_store_create(node->store, &body->lists->creates[i].descriptor,
                           body->lists->creates[i].campaign);
    range_store_set_settings(node->store, slice_from_buf(&body->lists->settings));
    const uint64_t age_us = sim_host_now_us(&node->host) - body->asked_us;
    sim_rules_time_heard(sim, node, body->wall_ms, age_us);
    range_store_hear_time(node->store, body->wall_ms, age_us);
    range_store_set_version(node->store, sim_version_in_force(node->host.sim, body->range_version));
    follow_verdict(node, &body->unfit);
    follow_history(node, body);
    range_store_set_informed(node->store);
    if (body->lists->role_copy.len > 0 && body->phase.number >= phase_of(&node->role))
        node->role = body->lists->role_copy;
    if (body->all_current) range_store_all_current(node->store);
    range_store_give_ids(node->store, body->range_ids_first, body->range_ids_count);
    obey(node, body);
    if (sim_reports_answered(node, body)) send_heartbeat(node);
}

/* The real client has a stream. Here grants overtake each other, so they are put in order. If an
 * ask was served before an earlier one, which was lost or refused, it is sent again. */
static void hand_over_grants(struct sim_node *node, uint32_t worker) {
    struct sim_asks *asks = &node->asks[worker];
    while (asks->count > 0 && asks->items[0].first != 0) {
        struct sim_ask oldest = asks->items[0];
        if (oldest.first <= asks->last_ts) {
            send_asks(node, worker);
            return;
        }
        asks->count--;
        memmove(asks->items, asks->items + 1, asks->count * sizeof(asks->items[0]));
        asks->last_ts = oldest.first + oldest.count - 1;
        range_store_timestamps(node->store, worker, oldest.first, oldest.count);
    }
}

static void granted(struct sim_node *node, const struct sim_message *message) {
    const struct sim_body *body = message->body;
    struct sim_asks *asks = &node->asks[body->worker];
    if (!node->store || message->to_incarnation != node->host.incarnation) return;
    if (body->status != STATUS_OK) return; /* asked again by ask_again */
    range_store_set_phase(node->store, body->phase);
    for (uint32_t i = 0; i < asks->count; i++)
        if (asks->items[i].number == body->number) asks->items[i].first = body->first;
    hand_over_grants(node, body->worker);
}

void sim_node_placement_receive(struct sim_node *node, struct sim_message *message) {
    if (message->kind == SIM_REGISTERED)
        registered(node, message);
    else if (message->kind == SIM_HEARTBEAT_ANSWER)
        heartbeat_answered(node, message);
    else
        granted(node, message);
}
