/* Ranges that come into being by splits, and end by merges: their places in the rules' arrays, who
 * asks for them, and what holds of their spans:
 *
 *   a version of a range's span is the same wherever it is seen
 *   no node holds a key twice
 *   in the end every key has one range, and nothing is left of those that were absorbed */
#include <inttypes.h>

#include "range/split_merge/internal.h"
#include "tests/sim/clients/clients.h"
#include "tests/sim/clients/programs.h"
#include "tests/sim/clients/transactions.h"
#include "tests/sim/journals/journals.h"
#include "tests/sim/ledger/books.h"
#include "tests/sim/ledger/run.h"
#include "tests/sim/rules/rules.h"
#include "tests/sim/trace.h"

/* ---- places ---- */

uint32_t sim_range_slot(struct sim *sim, uint64_t range_id) {
    if (range_id <= sim->config.ranges) return (uint32_t)range_id;
    for (uint32_t slot = sim->config.ranges + 1; slot <= sim->range_count; slot++)
        if (sim->range_ids[slot] == range_id) return slot;
    ASSERT_CMP(sim->range_count, <, SIM_RANGES_MAX);
    sim->range_ids[++sim->range_count] = range_id;
    sim_note(sim, "range %u is there", (unsigned)range_id);
    return sim->range_count;
}

uint64_t sim_range_id(const struct sim *sim, uint32_t slot) {
    return slot <= sim->config.ranges ? slot : sim->range_ids[slot];
}

uint32_t sim_living_slot(const struct sim *sim, uint32_t slot) {
    while (slot <= sim->range_count && sim->absorbed[slot])
        slot++;
    return slot;
}

uint64_t sim_some_range(struct sim *sim) {
    uint32_t slot = sim_living_slot(sim, (uint32_t)prng_between(&sim->prng, 1, sim->range_count));
    return sim_range_id(sim, slot <= sim->range_count ? slot : sim_living_slot(sim, 1));
}

bool sim_absorbed_are_gone(struct sim *sim) {
    for (uint32_t slot = 1; slot <= sim->range_count; slot++)
        for (uint32_t i = 0; sim->absorbed[slot] && i < sim->config.nodes; i++)
            if (sim_replica_on(&sim->nodes[i], sim_range_id(sim, slot))) return false;
    return true;
}

/* ---- spans ---- */

static bool overlap(const struct range_descriptor *a, const struct range_descriptor *b) {
    bool a_before =
        a->end.len > 0 && slice_compare(slice_from_buf(&a->end), slice_from_buf(&b->start)) <= 0;
    bool b_before =
        b->end.len > 0 && slice_compare(slice_from_buf(&b->end), slice_from_buf(&a->start)) <= 0;
    return !a_before && !b_before;
}

static uint64_t span_hash(const struct range_descriptor *descriptor) {
    return checksum64_seeded(slice_from_buf(&descriptor->end),
                             checksum64(slice_from_buf(&descriptor->start)));
}

/* Whoever holds a key next has a higher span version, and must not promise more of its history. */
static void check_inheritance(struct sim *sim, const struct range_replica *replica) {
    const struct key_rules now = {replica->descriptor.epoch.span_version,
                                  replica->range_state.safe_point, replica->applied.last_commit_ts};
    struct buf key = {0};
    for (uint32_t group = 1; group < sim->config.groups; group++) {
        struct key_rules *known = &sim->rules->keys[group];
        buf_clear(&key);
        sim_clients_cut(sim, group, &key);
        if (!range_descriptor_contains(&replica->descriptor, slice_from_buf(&key))) continue;
        bool behind = now.safe_point < known->safe_point || now.commit_ts < known->commit_ts;
        if (behind && now.span_version > known->span_version)
            sim_broken(sim, "safe points and timestamps follow their keys", "%s: %.*s",
                       replica->log_prefix, (int)key.len, (const char *)key.data);
        if (!behind && now.span_version >= known->span_version) *known = now;
    }
    buf_done(&key);
}

void sim_rules_span(struct sim *sim, const struct sim_node *node,
                    const struct range_replica *replica, struct replica_rules *seen) {
    const struct range_descriptor *descriptor = &replica->descriptor;
    uint64_t version = descriptor->epoch.span_version;
    if (seen->span_version != version || seen->safe_point != replica->range_state.safe_point)
        check_inheritance(sim, replica);
    seen->safe_point = replica->range_state.safe_point;
    if (seen->span_version == version) return;
    seen->span_version = version;
    sim_clients_note_cut(sim, slice_from_buf(&descriptor->end));
    sim_trace_span(&node->host, descriptor);
    sim_note(sim,
             "node %u: range %" PRIu64 " has [%.*s, %.*s) since span version %" PRIu64
             ", of %" PRIu64,
             node->host.number, descriptor->range_id, (int)descriptor->start.len,
             (const char *)descriptor->start.data, (int)descriptor->end.len,
             (const char *)descriptor->end.data, version, descriptor->epoch.conf_version);
    struct span_rules *known = &sim->rules->ranges[sim_range_slot(sim, descriptor->range_id)]
                                    .spans[version % SPAN_VERSIONS];
    if (known->version == version && known->hash != span_hash(descriptor))
        sim_broken(sim, "a version of a span is the same everywhere",
                   "node %u range %" PRIu64 " span version %" PRIu64, node->host.number,
                   descriptor->range_id, version);
    *known = (struct span_rules){version, span_hash(descriptor)};
    for (uint32_t slot = 1; slot <= sim->range_count; slot++) { /* the absorbed ones, too */
        uint64_t other_id = sim_range_id(sim, slot);
        const struct range_replica *other = sim_replica_on(node, other_id);
        if (other && other_id != descriptor->range_id && overlap(descriptor, &other->descriptor))
            sim_broken(sim, "no node holds a key twice", "node %u: ranges %" PRIu64 " and %" PRIu64,
                       node->host.number, descriptor->range_id, other_id);
    }
}

static const struct range_descriptor *descriptor_from(struct sim *sim, struct slice start) {
    SIM_EACH_RANGE(sim, slot, range_id) {
        const struct sim_node *leader = sim_rules_leader(sim, range_id);
        if (!leader) continue;
        const struct range_descriptor *descriptor = &sim_replica_on(leader, range_id)->descriptor;
        if (slice_equal(slice_from_buf(&descriptor->start), start)) return descriptor;
    }
    return NULL;
}

void sim_ranges_check_spans(struct sim *sim) {
    struct slice at = SLICE_EMPTY;
    uint32_t count = 0, living = 0;
    SIM_EACH_RANGE(sim, slot, range_id)
    living += range_id > 0;
    do {
        const struct range_descriptor *descriptor = descriptor_from(sim, at);
        if (!descriptor || ++count > sim->range_count)
            sim_broken(sim, "every key has one range", "none begins at %.*s", (int)at.len,
                       (const char *)at.data);
        at = slice_from_buf(&descriptor->end);
    } while (at.len > 0);
    if (count != living)
        sim_broken(sim, "every key has one range", "%u of %u ranges hold all keys", count, living);
}

/* ---- splits ---- */

struct splitter {
    struct sim_timer timer;
    struct buf key; /* of the split that was asked for last */
    bool asked, merges;
};

static void answered(void *ctx, const struct router_reply *reply) {
    struct sim *sim = ctx;
    struct splitter *splitter = sim->splitter;
    splitter->asked = false;
    sim->errands--;
    sim_trace(sim, UINT64_C(5) << 40 | (uint64_t)reply->code, SLICE_EMPTY);
    sim_note(sim, "a router answers to the %s at %.*s: %d", splitter->merges ? "merge" : "split",
             (int)splitter->key.len, (const char *)splitter->key.data, (int)reply->code);
    if (splitter->merges) {
        sim->life.merges += reply->code == ROUTER_OK;
        return;
    }
    /* A node that has just started does not know yet that it may split at a reserved key. */
    bool may_be_refused =
        txn_key_is_reserved(slice_from_buf(&splitter->key)) ||
        txn_journal_next_counter(slice_from_buf(&splitter->key), 0, &(struct slice){0});
    if (reply->code == ROUTER_INVALID && !may_be_refused)
        sim_broken(sim, "a split between two keys is not refused", "%.*s", (int)reply->text.len,
                   (const char *)reply->text.data);
    if (reply->code != ROUTER_OK) return;
    sim->life.splits++;
    if (!slice_equal(slice_from_buf(&reply->right->start), slice_from_buf(&splitter->key)))
        sim_broken(sim, "a range begins where it was asked to", "range %" PRIu64,
                   reply->right->range_id);
}

/* Between the kinds of rows, and amid the timers of holds and of leases. */
static void choose_reserved_cut(struct sim *sim, struct buf *key) {
    static const char *const names[] = {"a", "e", "o", "t", "th\x40", "tl", "tl\x40", "u"};
    buf_append(key, txn_reserved_prefix());
    buf_append(key, slice_from_text(names[prng_below(&sim->prng, sizeof(names) / sizeof(*names))]));
}

/* At a cut between two groups of keys, as a range does it by itself. */
static void ask(struct sim *sim) {
    struct splitter *splitter = sim->splitter;
    struct sim_router *router = &sim->routers[prng_below(&sim->prng, SIM_ROUTERS)];
    if (splitter->asked || !router->host.up || router->host.paused) return;
    buf_clear(&splitter->key);
    if (sim->config.spreading && sim_chance(sim, 500))
        choose_reserved_cut(sim, &splitter->key);
    else if (sim->config.programs == SIM_PROGRAMS_JOURNALS && sim_chance(sim, 700))
        sim_journals_cut(sim, &splitter->key);
    else if (sim_keeps_ledger(sim))
        books_cut(sim, &splitter->key);
    else if (sim->config.programs)
        buf_append(&splitter->key,
                   sim_program_key((uint32_t)prng_between(&sim->prng, 1, SERIAL_KEYS - 1)));
    else if (sim->config.transactions)
        sim_transactions_cut(sim, &splitter->key);
    else
        sim_clients_cut(sim, (uint32_t)prng_between(&sim->prng, 1, sim->config.groups - 1),
                        &splitter->key);
    uint64_t host_us = sim_host_now_us(&router->host);
    /* Each merge makes room for another split, and the rules have places for so many ranges. */
    splitter->merges =
        sim->config.merges && sim->range_count < SIM_RANGES_MAX / 2 && sim_chance(sim, 500);
    struct router_request request = {
        .op = splitter->merges ? ROUTER_MERGE : ROUTER_SPLIT,
        .split_key = slice_from_buf(&splitter->key),
        .deadline_us = sim_deadline_us(router, prng_between(&sim->prng, 100000, 3000000))};
    splitter->asked = true;
    sim->errands++;
    router_submit(router->router, &request, host_us, answered, sim);
    sim_router_settle(router);
}

/* Few runs write enough for a verdict on cohesion. So a leader is given a full window that
 * contradicts its last one. */
static void sway_cohesion(struct sim *sim) {
    const uint64_t range_id = sim_some_range(sim);
    const struct sim_node *leader = sim_rules_leader(sim, range_id);
    if (!leader) return;
    struct range_replica *replica = sim_replica_on(leader, range_id);
    replica->splits->window =
        (struct range_cohesion_window){.span_version = replica->descriptor.epoch.span_version,
                                       .bytes = 1,
                                       .parted_bytes = replica->range_state.cohesive ? 0 : 1};
}

static void act(struct sim *sim, struct sim_timer *timer) {
    if (!sim->hurting || sim->range_count >= SIM_RANGES_ENOUGH) return;
    /* The other places are for ranges that split by themselves. */
    if ((sim->config.transactions || sim->config.programs) &&
        sim->range_count >= SIM_RANGES_MAX / 2)
        return;
    ask(sim);
    if (sim->options.seed % 3 == 0) sway_cohesion(sim);
    sim_timer_start(sim, timer, sim->now_us + sim_around(sim, sim->config.split_pause_us));
}

void sim_splitter_start(struct sim *sim) {
    if (sim->config.split_pause_us == 0) return;
    sim->splitter = MEMORY_NEW(struct splitter);
    sim->splitter->timer.fire = act;
    sim_timer_start(sim, &sim->splitter->timer, sim->now_us + sim->config.split_pause_us);
}

void sim_splitter_free(struct sim *sim) {
    if (!sim->splitter) return;
    buf_done(&sim->splitter->key);
    memory_free(sim->splitter);
}
