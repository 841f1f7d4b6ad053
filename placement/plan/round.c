#include "placement/plan/round.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/memory.h"
#include "placement/plan/exposure.h"

/* Of a hot key's load: what its transfer has to gain. */
#define HOT_KEY_MARGIN 0.25

bool plan_paused(const struct plan_round *round, enum plan_scheduler scheduler) {
    return (round->view->settings.paused >> scheduler & 1) != 0;
}

bool plan_node_answers(const struct plan_round *round, uint32_t node) {
    return node != PLAN_NOWHERE && round->view->nodes[node].alive &&
           !round->view->nodes[node].unfit;
}

uint32_t plan_live_voters(const struct plan_round *round, uint32_t range) {
    const struct plan_range *row = &round->view->ranges[range];
    uint32_t live = 0;
    for (uint32_t i = 0; i < row->replica_count; i++)
        if (row->replicas[i].role == PLAN_VOTER && plan_node_answers(round, row->replicas[i].node))
            live++;
    return live;
}

static bool is_idle(const struct plan_round *round, uint32_t range) {
    const struct plan_range *row = &round->view->ranges[range];
    if (round->busy[range] || row->leader == PLAN_NOWHERE) return false;
    for (uint32_t i = 0; i < row->replica_count; i++)
        if (row->replicas[i].role == PLAN_CHANGING) return false;
    return true;
}

bool plan_range_free(const struct plan_round *round, uint32_t range) {
    const struct plan_range *row = &round->view->ranges[range];
    if (!is_idle(round, range) || row->damaged) return false;
    return !plan_memory_resting(&round->planner->memory, row->range_id, round->view->now_ms);
}

/* The replica that could not be moved has gone another way. Unsafe recovery drops the very replicas
 * that repair is replacing, and the leader then refuses a move that has nothing left to move. Or a
 * rule needs the voter that could not be removed. */
static bool is_overtaken(const struct plan_view *view, uint32_t range,
                         const struct plan_resting *resting) {
    const struct plan_range *row = &view->ranges[range];
    if (resting->from_node_id == 0) return false;
    const struct plan_replica *replica =
        plan_replica_at(row, plan_node_index(view, resting->from_node_id));
    return !replica ||
           (resting->was_removal && replica->role == PLAN_VOTER && !plan_has_surplus(view, row));
}

bool plan_range_free_if_urgent(struct plan_round *round, uint32_t range, uint64_t node_id) {
    uint64_t range_id = round->view->ranges[range].range_id;
    if (!is_idle(round, range)) return false;
    const struct plan_resting *resting =
        plan_memory_resting(&round->planner->memory, range_id, round->view->now_ms);
    if (!resting || !resting->urgent) return true;
    if (is_overtaken(round->view, range, resting)) {
        plan_memory_succeeded(&round->planner->memory, range_id);
        return true;
    }
    plan_problem(round->planner, node_id, range_id, "will be retried after %" PRIu64 " s: %s",
                 (uint64_t)resting->rest_ms / 1000, resting->why);
    return false;
}

bool plan_range_movable(const struct plan_round *round, uint32_t range) {
    const struct plan_range *row = &round->view->ranges[range];
    return plan_live_voters(round, range) == row->replica_count && plan_range_free(round, range);
}

bool plan_range_healthy(const struct plan_round *round, uint32_t range) {
    return round->view->ranges[range].border.len == 0 && plan_range_movable(round, range);
}

double plan_hot_key_load(const struct plan_round *round, uint32_t range) {
    if (!round->heats[range].hot_key || round->held[range] || plan_paused(round, PLAN_HOT))
        return 0;
    return round->heats[range].writes_per_s + round->heats[range].reads_per_s;
}

double plan_pinned_load(const struct plan_round *round, uint32_t node) {
    return round->tallies[node].hot_key_load + round->tallies[node].held_load;
}

bool plan_has_room_to_lead(const struct plan_round *round, uint32_t range, uint32_t to) {
    if (round->held[range]) return false;
    double load = plan_hot_key_load(round, range);
    uint32_t from = round->view->ranges[range].leader;
    /* Each snapshot stops the receiver's writes for a moment, and is then read back and perhaps
     * rewritten. Clients need not wait for a follower, but they would for a leader. */
    if (round->tallies[to].repaired && from != PLAN_NOWHERE && !round->tallies[from].repaired)
        return false;
    return load == 0 || plan_pinned_load(round, to) + (1 + HOT_KEY_MARGIN) * load <
                            plan_pinned_load(round, from);
}

/* ---- what nodes have ---- */

/* As the store limit of PD. Repairs, rules and drains do not wait. */
static void throttle(struct plan_round *round, uint32_t node) {
    const struct plan_view *view = round->view;
    if (plan_memory_received_ms_ago(&round->planner->memory, &view->nodes[node], view->now_ms) <
        view->settings.balance_interval_ms)
        round->throttled = round->tallies[node].throttled = true;
}

static void classify(struct plan_round *round, uint32_t node) {
    const struct plan_node *row = &round->view->nodes[node];
    struct plan_tally *tally = &round->tallies[node];
    bool answers = row->alive && !row->unfit;
    bool away = !row->alive && row->silent_ms < round->view->settings.replace_after_ms;
    tally->stays = row->state != PLAN_NODE_REMOVING && !row->unfit && (row->alive || away);
    tally->takes = answers && row->state == PLAN_NODE_UP && !row->ailment;
    if (answers && row->ailment)
        plan_problem(round->planner, row->node_id, 0,
                     "%s, so it gets no leaders, and replicas only for lack of other nodes",
                     plan_ailment_words(row->ailment)->what);
    bool trusted = plan_memory_watch(&round->planner->memory, row, round->view->now_ms);
    tally->reserve_bytes = (double)plan_memory_reserve_bytes(&round->planner->memory, row);
    bool settled = row->started_ms_ago >= round->view->settings.leaders_after_ms;
    tally->reliable = tally->takes && trusted;
    tally->leads = tally->reliable && settled;
    throttle(round, node);
}

/* A replica, or with `leads` the leadership alone, comes to (1) or leaves (-1) a node. */
static void count_replica(struct plan_round *round, uint32_t range, uint32_t node, double sign) {
    if (node == PLAN_NOWHERE) return;
    const struct plan_range *row = &round->view->ranges[range];
    struct plan_tally *tally = &round->tallies[node];
    tally->has[PLAN_MEASURE_REPLICAS] += sign;
    tally->has[PLAN_MEASURE_BYTES] += sign * (double)row->bytes;
    tally->has[PLAN_MEASURE_LOAD] += sign * round->heats[range].writes_per_s;
}

static void count_leader(struct plan_round *round, uint32_t range, uint32_t node, double sign) {
    if (node == PLAN_NOWHERE) return;
    const struct plan_heat *heat = &round->heats[range];
    struct plan_tally *tally = &round->tallies[node];
    tally->has[PLAN_MEASURE_LEADERS] += sign;
    tally->hot_key_load += sign * plan_hot_key_load(round, range);
    if (round->held[range]) tally->held_load += sign * (heat->writes_per_s + heat->reads_per_s);
    tally->has[PLAN_MEASURE_LOAD] += sign * (heat->writes_per_s + heat->reads_per_s);
}

static void count_move(struct plan_round *round, uint32_t range, uint32_t to, uint32_t from,
                       int sign) {
    uint32_t leader = round->view->ranges[range].leader;
    round->moves += (uint32_t)sign;
    if (to != PLAN_NOWHERE) {
        count_replica(round, range, to, sign);
        round->tallies[to].coming += (uint32_t)sign;
        round->tallies[to].coming_bytes +=
            sign * (double)plan_new_replica_bytes(round->view, &round->view->ranges[range]);
        if (leader != PLAN_NOWHERE) round->tallies[leader].sending += (uint32_t)sign;
    }
    if (from == PLAN_NOWHERE) return;
    count_replica(round, range, from, -sign);
    round->tallies[from].leaving += (uint32_t)sign;
    if (leader == from && to != PLAN_NOWHERE) {
        count_leader(round, range, from, -sign);
        count_leader(round, range, to, sign);
    }
}

static void count_transfer(struct plan_round *round, uint32_t range, uint32_t to, int sign) {
    round->transfers += (uint32_t)sign;
    count_leader(round, range, round->view->ranges[range].leader, -sign);
    count_leader(round, range, to, sign);
}

void plan_suppose_transfer(struct plan_round *round, uint32_t range, uint32_t to, bool supposed) {
    ASSERT_CMP(round->busy[range], ==, !supposed);
    round->busy[range] = supposed;
    count_leader(round, range, round->view->ranges[range].leader, supposed ? -1 : 1);
    count_leader(round, range, to, supposed ? 1 : -1);
}

/* The range that the operator merges its own with; PLAN_NOWHERE: there is none beside it. */
static uint32_t neighbour_of(const struct plan_view *view, const struct plan_entry *entry) {
    const uint64_t range_id = entry->operator_.neighbour_range_id;
    const uint32_t range = entry->range;
    if (range > 0 && view->ranges[range - 1].range_id == range_id) return range - 1;
    if (range + 1 < view->range_count && view->ranges[range + 1].range_id == range_id)
        return range + 1;
    return PLAN_NOWHERE;
}

/* Adds (1) or takes back (-1) what is still to come of an operator. */
static void count_operator(struct plan_round *round, const struct plan_entry *entry, int sign) {
    const struct plan_operator *operator_ = &entry->operator_;
    if (entry->range == PLAN_NOWHERE) return;
    const uint32_t neighbour = neighbour_of(round->view, entry);
    round->busy[entry->range] += (uint8_t)sign;
    if (neighbour != PLAN_NOWHERE) round->busy[neighbour] += (uint8_t)sign;
    for (uint32_t i = operator_->at; i < operator_->step_count; i++) {
        const struct plan_step *step = &operator_->steps[i];
        uint32_t to = step->to ? plan_node_index(round->view, step->to) : PLAN_NOWHERE;
        uint32_t from = step->from ? plan_node_index(round->view, step->from) : PLAN_NOWHERE;
        if (step->kind == PLAN_STEP_MERGE) {
            round->moves += (uint32_t)sign;
        } else if (step->kind == PLAN_STEP_LEAD) {
            count_transfer(round, entry->range, to, sign);
        } else if (step->kind == PLAN_STEP_MOVE) {
            const struct plan_range *row = &round->view->ranges[entry->range];
            count_move(round, entry->range, to, from, sign);
            if (to != PLAN_NOWHERE && operator_->scheduler == PLAN_REPAIR)
                round->tallies[to].repaired = true;
            /* What has been done of it is counted already. */
            if (to != PLAN_NOWHERE && plan_replica_at(row, to))
                count_replica(round, entry->range, to, -sign);
            if (from != PLAN_NOWHERE && !plan_replica_at(row, from))
                count_replica(round, entry->range, from, sign);
        }
    }
}

struct plan_holders plan_holders_of(const struct plan_round *round, uint32_t range) {
    const struct plan_view *view = round->view;
    struct plan_holders holders = {0};
    for (uint32_t i = range > 0 ? range - 1 : 0; i <= range + 1 && i < view->range_count; i++) {
        struct plan_entry *entry = plan_operators_of(round->planner, view->ranges[i].range_id);
        if (entry && (i == range || neighbour_of(view, entry) == range))
            holders.entries[holders.count++] = entry;
    }
    ASSERT_CMP(holders.count, ==, round->busy[range]);
    return holders;
}

void plan_suppose_ended(struct plan_round *round, const struct plan_entry *entry, bool supposed) {
    ASSERT(entry->operator_.scheduler != PLAN_REPAIR);
    count_operator(round, entry, supposed ? -1 : 1);
}

/* An unevenness that nothing helped against is looked at again when other nodes may take or lead,
 * or a range has rested: time alone changes that, without any operator. */
static void follow_eligibility(struct plan_round *round) {
    struct planner *planner = round->planner;
    uint64_t hash = 0;
    for (uint32_t i = 0; i < round->view->range_count; i++)
        hash += !plan_range_free(round, i);
    for (uint32_t i = 0; i < round->view->node_count; i++) {
        const struct plan_tally *tally = &round->tallies[i];
        hash = hash * 31 + tally->stays + tally->takes + tally->leads + tally->dedicated;
    }
    if (hash == planner->eligibility) return;
    planner->eligibility = hash;
    for (uint32_t measure = 0; measure < PLAN_MEASURES; measure++)
        planner->unrest[measure].accepted = 0;
}

static uint64_t hash_places_and_rules(const struct plan_view *view) {
    uint64_t hash = 0;
    for (uint32_t i = 0; i < view->node_count; i++)
        for (uint32_t level = 0; level < PLAN_LEVELS_MAX; level++)
            hash = hash * 31 + view->nodes[i].places[level];
    for (uint32_t i = 0; i < view->rule_count; i++) {
        const struct plan_rule *rule = &view->rules[i];
        const uint32_t parts[] = {rule->replicas, rule->spread_over, rule->replicas_place,
                                  rule->leader_place, rule->followers_only};
        for (size_t j = 0; j < sizeof(parts) / sizeof(parts[0]); j++)
            hash = hash * 31 + parts[j];
    }
    return hash;
}

static void follow_shape(struct plan_round *round) {
    struct plan_memory *memory = &round->planner->memory;
    uint64_t shape = hash_places_and_rules(round->view) * 31 + round->view->range_count;
    for (uint32_t i = 0; i < round->view->node_count; i++)
        if (round->tallies[i].stays) shape = shape * 31 + round->view->nodes[i].node_id;
    if (shape != memory->shape) memory->shape_ms = round->view->now_ms;
    memory->shape = shape;
}

void plan_round_begin(struct plan_round *round, struct planner *planner,
                      const struct plan_view *view) {
    plan_heats_update(&planner->heats, view);
    *round = (struct plan_round){.planner = planner, .view = view, .heats = planner->heats.rows};
    round->tallies = memory_zalloc((view->node_count + 1) * sizeof(round->tallies[0]));
    round->has_missing_labels = plan_has_missing_labels(view);
    round->busy = memory_zalloc(view->range_count + 1);
    round->held = memory_zalloc(view->range_count + 1);
    for (uint32_t i = 0; i < view->node_count; i++)
        classify(round, i);
    plan_dedicate(round);
    for (uint32_t i = 0; i < view->range_count; i++) {
        for (uint32_t j = 0; j < view->ranges[i].replica_count; j++)
            count_replica(round, i, view->ranges[i].replicas[j].node, 1);
        count_leader(round, i, view->ranges[i].leader, 1);
    }
    for (uint32_t i = 0; i < view->node_count; i++)
        round->tallies[i].present_bytes = round->tallies[i].has[PLAN_MEASURE_BYTES];
    for (uint32_t i = 0; i < planner->entry_count; i++)
        count_operator(round, planner->entries[i], 1);
    follow_shape(round);
    plan_share(round);
    follow_eligibility(round);
}

void plan_seat(struct plan_round *round) {
    const struct plan_view *view = round->view;
    if (round->seats) return;
    uint32_t *starts = memory_zalloc((view->node_count + 2) * sizeof(starts[0])), total = 0;
    for (uint32_t i = 0; i < view->range_count; i++)
        for (uint32_t j = 0; j < view->ranges[i].replica_count; j++)
            if (view->ranges[i].replicas[j].node != PLAN_NOWHERE)
                starts[view->ranges[i].replicas[j].node + 2]++, total++;
    for (uint32_t i = 0; i < view->node_count; i++)
        starts[i + 2] += starts[i + 1];
    round->seats = memory_alloc((total + 1) * sizeof(round->seats[0]));
    for (uint32_t i = 0; i < view->range_count; i++)
        for (uint32_t j = 0; j < view->ranges[i].replica_count; j++)
            if (view->ranges[i].replicas[j].node != PLAN_NOWHERE)
                round->seats[starts[view->ranges[i].replicas[j].node + 1]++] = i;
    round->seat_starts = starts;
}

const struct plan_peers *plan_count_peers(struct plan_round *round) {
    if (!round->peers.nodes) plan_peers_count(&round->peers, round->planner, round->view);
    return &round->peers;
}

void plan_round_end(struct plan_round *round) {
    plan_peers_done(&round->peers);
    memory_free(round->tallies);
    memory_free(round->busy);
    memory_free(round->held);
    memory_free(round->seat_starts);
    memory_free(round->seats);
    *round = (struct plan_round){0};
}

/* ---- beginning operators ---- */

bool plan_may_move(const struct plan_round *round, uint32_t range, uint32_t to, uint32_t from) {
    const struct cluster_settings *settings = &round->view->settings;
    uint32_t leader = round->view->ranges[range].leader;
    if (round->moves >= settings->moves_max) return false;
    if (to != PLAN_NOWHERE && round->tallies[to].coming >= settings->node_moves_max) return false;
    if (to != PLAN_NOWHERE && leader != PLAN_NOWHERE &&
        round->tallies[leader].sending >= settings->node_moves_max)
        return false;
    /* A node that is away has no work with what leaves it. */
    return !plan_node_answers(round, from) ||
           round->tallies[from].leaving < settings->node_moves_max;
}

bool plan_may_transfer(const struct plan_round *round) {
    return round->transfers < round->view->settings.transfers_max;
}

static struct plan_operator one_step(const struct plan_round *round, enum plan_scheduler scheduler,
                                     uint32_t range, enum plan_step_kind kind, uint32_t to,
                                     uint32_t from) {
    const struct plan_view *view = round->view;
    struct plan_operator operator_ = {
        .range_id = view->ranges[range].range_id,
        .scheduler = scheduler,
        .step_count = 1,
        .span_version = view->ranges[range].span_version,
    };
    operator_.steps[0] = (struct plan_step){
        .kind = kind,
        .to = to == PLAN_NOWHERE ? 0 : view->nodes[to].node_id,
        .from = from == PLAN_NOWHERE ? 0 : view->nodes[from].node_id,
    };
    return operator_;
}

void plan_begin(struct plan_round *round, uint32_t range, const struct plan_operator *operator_) {
    ASSERT(!round->busy[range]);
    struct plan_entry *entry = plan_operators_add(round->planner, operator_);
    entry->range = range;
    entry->operator_.conf_version = round->view->ranges[range].conf_version;
    count_operator(round, entry, 1);
    plan_peers_follow(&round->peers, round->view, entry, true);
    if (operator_->scheduler != PLAN_BALANCE_REPLICAS && operator_->scheduler != PLAN_HOT &&
        operator_->scheduler != PLAN_PEERS)
        return;
    for (uint32_t i = 0; i < operator_->step_count; i++) {
        uint32_t to = plan_node_index(round->view, operator_->steps[i].to);
        if (operator_->steps[i].kind != PLAN_STEP_MOVE || to == PLAN_NOWHERE) continue;
        plan_memory_receives(&round->planner->memory, &round->view->nodes[to], round->view->now_ms);
        throttle(round, to);
    }
}

bool plan_move(struct plan_round *round, enum plan_scheduler scheduler, uint32_t range, uint32_t to,
               uint32_t from, const char *format, ...) {
    const struct plan_view *view = round->view;
    if (view->ranges[range].damaged) {
        plan_problem(round->planner, from == PLAN_NOWHERE ? 0 : view->nodes[from].node_id,
                     view->ranges[range].range_id,
                     "is damaged, so its replicas are moved only by hand: see `flotilla admin "
                     "check`");
        return false;
    }
    if (!plan_may_move(round, range, to, from)) return false;
    struct plan_operator operator_ = one_step(round, scheduler, range, PLAN_STEP_MOVE, to, from);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(operator_.reason, sizeof(operator_.reason), format, arguments);
    va_end(arguments);
    if (to != PLAN_NOWHERE) operator_.bytes = round->view->ranges[range].bytes;
    plan_begin(round, range, &operator_);
    return true;
}

bool plan_transfer(struct plan_round *round, enum plan_scheduler scheduler, uint32_t range,
                   uint32_t to, const char *format, ...) {
    if (!plan_may_transfer(round)) return false;
    struct plan_operator operator_ =
        one_step(round, scheduler, range, PLAN_STEP_LEAD, to, PLAN_NOWHERE);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(operator_.reason, sizeof(operator_.reason), format, arguments);
    va_end(arguments);
    plan_begin(round, range, &operator_);
    return true;
}
