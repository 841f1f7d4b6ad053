#include "layers/backup/agent/keeper.h"

#include "base/assert.h"
#include "base/control/backup_note.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "layers/backup/agent/hold.h"
#include "layers/backup/archive/runs.h"
#include "storage/mvcc.h"

/* A daily run must be able to finish before the hold of the last one ends. */
#define KEPT_HISTORY_MS (36ULL * 3600 * 1000)
#define CUTS_PER_LISTENING 4U
#define CENSUS_US 2000000U /* between two, at least */

#define HOLD_LOST "the backup's history hold has expired or was dropped"
#define HISTORY_BROKEN "an unsafe recovery has broken the cluster's history"

static struct agent_state *state_of(const struct agent_keeper *keeper) {
    return keeper->batches->state;
}

static const struct backup_catalog *catalog_of(const struct agent_keeper *keeper) {
    return backup_archive_catalog(state_of(keeper)->config.archive);
}

static uint64_t usual_lifetime_ms(const struct agent_keeper *keeper) {
    return state_of(keeper)->config.keeps_history ? KEPT_HISTORY_MS : HISTORY_HOLD_LIFETIME_MS;
}

static uint64_t idle_ms(const struct agent_keeper *keeper, const struct history_hold *hold) {
    return (max_u64(keeper->facts.now_ts, hold->moved_ts) - hold->moved_ts) >> MVCC_TS_COUNTER_BITS;
}

/* ---- where to start ---- */

static void choose_held_ts(struct agent_keeper *keeper, const struct history_hold *hold,
                           uint64_t lowest_ts) {
    struct agent_state *state = state_of(keeper);
    keeper->held_ts = hold ? keeper->facts.now_ts : 0; /* a new hold starts at the present */
    /* Without a permitted point, only the present is granted. That hold then sets the point. */
    if (keeper->shared_ts && keeper->facts.permitted_ts) keeper->held_ts = keeper->shared_ts;
    if (agent_is_single_full(state) && hold && hold->state == HISTORY_HOLD_RELEASED) return;
    /* A standby may have read the manifest before it was damaged, and must not meet a gap. */
    keeper->spans_damage = state->config.continuous && catalog_of(keeper)->sound_ts && hold &&
                           hold->state == HISTORY_HOLD_ACTIVE && lowest_ts == hold->ts;
    if (keeper->spans_damage) keeper->held_ts = lowest_ts;
    struct backup_chains chains = backup_catalog_chains(catalog_of(keeper), UINT64_MAX);
    for (size_t i = 0; i < chains.count; i++) {
        const struct backup_chain *chain = &chains.items[i];
        if (!chain->base_ts) continue;
        if (chain->reach_ts >= lowest_ts)
            keeper->held_ts = min_u64(keeper->held_ts, chain->reach_ts);
        else
            state->report.gap_ts = keeper->moment_ts;
    }
    backup_chains_done(&chains);
}

/* Whether the cluster has the history of the shared copy, and is still the one that it began in. */
static bool can_share(const struct agent_keeper *keeper, const struct history_hold *hold,
                      uint64_t lowest_ts) {
    uint64_t ts = keeper->shared_ts;
    if (!ts || ts > keeper->facts.now_ts || ts < keeper->facts.permitted_ts) return false;
    if (hold && hold->owner == ts && hold->state != HISTORY_HOLD_ACTIVE) return false;
    return lowest_ts == UINT64_MAX ? catalog_of(keeper)->newest_ts < ts : lowest_ts <= ts;
}

static void adopt_hold(struct agent_keeper *keeper, const struct history_hold *hold) {
    keeper->generation = hold->generation;
    keeper->held_ts = hold->ts;
    keeper->lifetime_ms = hold->lifetime_ms;
    if (keeper->acquired_ts) return;
    if (!keeper->start_ts)
        keeper->start_ts = keeper->shared_ts ? keeper->shared_ts : keeper->facts.now_ts;
    if (!keeper->full_ts) keeper->full_ts = keeper->start_ts;
}

/* Before it gives up any history, the agent makes sure that its catalog is still the newest. */
static enum agent_step survey(struct agent_keeper *keeper, const struct control_reply *list) {
    const struct history_hold *hold = backup_hold_find(catalog_of(keeper), list);
    uint64_t lowest_ts = backup_hold_continuable_ts(catalog_of(keeper), list);
    if (keeper->facts.now_ts <= catalog_of(keeper)->newest_ts)
        agent_fail(state_of(keeper), STATUS_MISMATCH,
                   SLICE_LITERAL("the backup has versions that the cluster has not reached; check "
                                 "placement's clock, or back up to a new location"));
    if (state_of(keeper)->config.shares && !can_share(keeper, hold, lowest_ts)) return AGENT_FACTS;
    keeper->lifetime_ms = usual_lifetime_ms(keeper);
    if (hold && hold->state == HISTORY_HOLD_ACTIVE &&
        idle_ms(keeper, hold) > keeper->lifetime_ms / 2)
        keeper->lifetime_ms = max_u64(keeper->lifetime_ms, hold->lifetime_ms); /* see check_hold */
    if (hold && hold->owner == keeper->owner && keeper->shared_ts) {
        adopt_hold(keeper, hold);
        return AGENT_IDLE;
    }
    choose_held_ts(keeper, hold, lowest_ts);
    if (hold && backup_hold_is_broken(hold)) {
        state_of(keeper)->report.history_ts = hold->ts;
        return AGENT_PROBE;
    }
    bool raises = hold && hold->state == HISTORY_HOLD_ACTIVE && keeper->held_ts > hold->ts;
    return raises ? AGENT_PROBE : AGENT_ACQUIRE;
}

/* ---- placement ---- */

/* `is_holder`: no other agent has taken over, so a new run may follow. */
static enum agent_step end_at_break(const struct agent_keeper *keeper, bool is_holder) {
    struct agent_state *state = state_of(keeper);
    state->report.broken = is_holder && !state->report.over;
    agent_lose_history(state, HISTORY_BROKEN);
    return AGENT_IDLE;
}

/* The hold of a single run cannot move during the copy, so its lifetime grows while pieces come. */
static enum agent_step prolong_if_due(struct agent_keeper *keeper,
                                      const struct history_hold *hold) {
    uint64_t wanted_ms =
        min_u64(idle_ms(keeper, hold) + usual_lifetime_ms(keeper), HISTORY_HOLD_LIFETIME_MS_MAX);
    if (state_of(keeper)->config.continuous ||
        wanted_ms < hold->lifetime_ms + usual_lifetime_ms(keeper) / 2)
        return keeper->shared_ts && keeper->digest ? AGENT_ANNOUNCE : AGENT_PLACEMENT; /* rule 6 */
    keeper->lifetime_ms = wanted_ms;
    return AGENT_PROBE;
}

/* A hold that has moved gives back the time that was added while it stood. */
static enum agent_step shorten_if_due(struct agent_keeper *keeper,
                                      const struct history_hold *hold) {
    uint64_t wanted_ms = idle_ms(keeper, hold) + usual_lifetime_ms(keeper);
    if (keeper->wants_release || hold->lifetime_ms < wanted_ms + usual_lifetime_ms(keeper) / 4)
        return AGENT_IDLE;
    keeper->lifetime_ms = wanted_ms;
    return AGENT_PROBE;
}

/* A lower timestamp alone may come from a late ACQUIRE. */
static enum agent_step check_hold(struct agent_keeper *keeper, const struct history_hold *hold) {
    if (backup_hold_is_broken(hold))
        return end_at_break(keeper, hold->generation == keeper->generation);
    keeper->released =
        hold && hold->owner == keeper->shared_ts && hold->state == HISTORY_HOLD_RELEASED;
    if (keeper->released) return AGENT_LOOK;
    if (hold && hold->generation > keeper->generation) return AGENT_PROBE;
    if (!hold || hold->state != HISTORY_HOLD_ACTIVE)
        agent_lose_history(state_of(keeper), HOLD_LOST);
    else if (hold->generation < keeper->generation ||
             (hold->ts < keeper->held_ts && !backup_hold_knows(hold, catalog_of(keeper))))
        agent_lose_history(state_of(keeper), "the cluster was set back to an older state");
    else
        return prolong_if_due(keeper, hold);
    return AGENT_PLACEMENT;
}

/* Rule 7. */
static bool needs_copies(const struct agent_keeper *keeper) {
    const struct backup_agent_config *config = &state_of(keeper)->config;
    return config->continuous || config->keeps_history;
}

static enum agent_step ask_again(struct agent_keeper *keeper) {
    keeper->call_at_us = state_of(keeper)->now_us + state_of(keeper)->config.retry_us;
    return keeper->step;
}

static enum agent_step survey_again(struct agent_keeper *keeper, uint64_t now_ts) {
    keeper->owner = now_ts;
    keeper->generation = keeper->acquired_ts = 0;
    return AGENT_SURVEY;
}

static enum agent_step take_hold(struct agent_keeper *keeper, const struct control_reply *reply) {
    ASSERT(reply->hold_count == 1);
    if (keeper->step == AGENT_ACQUIRE && keeper->shared_ts &&
        reply->holds[0].ts > keeper->shared_ts)
        return AGENT_FACTS;
    if (keeper->step == AGENT_CONFIRM && reply->awaits_copies) return ask_again(keeper);
    const bool confirms =
        keeper->step == AGENT_ACQUIRE && !keeper->shared_ts && needs_copies(keeper);
    keeper->acquired_ts = confirms ? reply->facts.now_ts : 0;
    adopt_hold(keeper, &reply->holds[0]);
    if (confirms) return AGENT_CONFIRM;
    if (keeper->step == AGENT_MOVE) return shorten_if_due(keeper, &reply->holds[0]);
    return keeper->step == AGENT_REGAIN ? AGENT_MOVE : AGENT_IDLE;
}

static bool is_census_due(const struct agent_keeper *keeper) {
    const struct agent_state *state = state_of(keeper);
    return state->config.continuous && state->config.place &&
           keeper->facts.cluster_version < CLUSTER_VERSION_NEWEST &&
           state->now_us >= keeper->census_at_us;
}

static enum agent_step after_success(struct agent_keeper *keeper,
                                     const struct control_reply *reply) {
    keeper->facts = reply->facts;
    switch (keeper->step) {
    case AGENT_FACTS:
        if (reply->facts.restoring)
            agent_fail(state_of(keeper), STATUS_BUSY,
                       SLICE_LITERAL("the cluster is being restored; finish that first"));
        keeper->owner = reply->facts.now_ts; /* no other process is given this number */
        return AGENT_CLAIM;
    case AGENT_SURVEY:
        return survey(keeper, reply);
    case AGENT_CHECK:
        return check_hold(keeper, backup_hold_find(catalog_of(keeper), reply));
    case AGENT_PLACEMENT:
        control_backup_follow(&keeper->placement, reply->backup);
        if (control_backup_is_addition(reply->backup))
            keeper->addition_bytes_max -= min_u64(reply->backup.len, keeper->addition_bytes_max);
        else if (reply->backup.len > 0)
            keeper->addition_bytes_max = CONTROL_ADDITIONS_BYTES_MAX;
        keeper->digest = reply->digest;
        return is_census_due(keeper) ? AGENT_CENSUS : AGENT_ANNOUNCE;
    case AGENT_ANNOUNCE:
        return reply->awaits_copies && needs_copies(keeper) ? ask_again(keeper) : AGENT_APPEND;
    case AGENT_STAMP:
        keeper->stamp_ts = reply->facts.now_ts;
        return AGENT_IDLE;
    case AGENT_RELEASE:
        keeper->wants_release = false;
        return AGENT_IDLE;
    case AGENT_DATE_BREAK:
        return AGENT_MARK_BREAK;
    case AGENT_MARK_BREAK:
        return end_at_break(keeper, true);
    default:
        return take_hold(keeper, reply);
    }
}

static enum agent_step after_refusal(struct agent_keeper *keeper,
                                     const struct control_reply *reply) {
    bool lost = reply->status == STATUS_COMPACTED || reply->status == STATUS_NOT_FOUND;
    bool taken = reply->status == STATUS_MISMATCH;
    enum agent_step step = keeper->step;
    if (lost && step == AGENT_ACQUIRE) return AGENT_SURVEY;
    if ((lost || taken) && step == AGENT_MOVE && keeper->shared_ts &&
        state_of(keeper)->report.moment_ts)
        return AGENT_IDLE; /* another agent has ended the hold, or begun the next backup */
    if (step == AGENT_CONFIRM && control_has_forgotten(reply, keeper->acquired_ts))
        return survey_again(keeper, reply->facts.now_ts);
    const bool moves = step == AGENT_CONFIRM || step == AGENT_ANNOUNCE || step == AGENT_MOVE;
    if (taken && moves) return AGENT_PROBE;
    if (lost && moves) return AGENT_CHECK; /* says why */
    if ((lost || taken) && step == AGENT_MARK_BREAK) return end_at_break(keeper, false);
    if ((lost || taken) && step == AGENT_RELEASE)
        keeper->wants_release = false;
    else if (lost)
        agent_lose_history(state_of(keeper), HOLD_LOST);
    else
        agent_fail(state_of(keeper), reply->status, reply->text);
    return AGENT_IDLE;
}

static void on_reply(void *ctx, const struct control_reply *reply) {
    struct agent_keeper *keeper = ctx;
    const struct agent_state *state = state_of(keeper);
    keeper->calling = false;
    buf_clear(&keeper->trouble);
    if (reply->status == STATUS_OK) {
        keeper->step = after_success(keeper, reply);
        return;
    }
    keeper->call_at_us = state->now_us + state->config.retry_us;
    if (control_may_pass(reply->status))
        buf_assign(&keeper->trouble, reply->text);
    else
        keeper->step = after_refusal(keeper, reply);
}

static struct history_hold hold_of(const struct agent_keeper *keeper) {
    const struct backup_agent_config *config = &state_of(keeper)->config;
    uint64_t ts = keeper->held_ts;
    if (keeper->step == AGENT_MOVE || keeper->step == AGENT_REGAIN)
        ts = max_u64(ts, min_u64(keeper->batches->reach_ts, keeper->needed_ts));
    return (struct history_hold){.name = slice_from_buf(&keeper->name),
                                 .kind = config->continuous ? HISTORY_HOLD_CONTINUOUS_BACKUP
                                                            : HISTORY_HOLD_BACKUP,
                                 .owner = keeper->owner,
                                 .ts = ts,
                                 .progress_ts = keeper->moment_ts,
                                 .lifetime_ms = keeper->lifetime_ms,
                                 .generation = keeper->generation};
}

static void encode_note(const struct agent_keeper *keeper, struct buf *out) {
    const struct agent_state *state = state_of(keeper);
    const bool goes_on = state->config.continuous && !keeper->stamp_ts;
    const struct backup_note note = {.ts = keeper->facts.now_ts,
                                     .place = state->config.place,
                                     .pause_ms = goes_on ? agent_longest_pause_us(state) / 1000 : 0,
                                     .followed_version = keeper->census.version,
                                     .standby_id = keeper->census.cluster_id};
    backup_note_encode(out, &note);
}

static void call_placement(struct agent_keeper *keeper) {
    static const enum control_op ops[] = {
        [AGENT_FACTS] = CONTROL_FACTS,      [AGENT_SURVEY] = CONTROL_LIST,
        [AGENT_ACQUIRE] = CONTROL_ACQUIRE,  [AGENT_CHECK] = CONTROL_LIST,
        [AGENT_PLACEMENT] = CONTROL_BACKUP, [AGENT_ANNOUNCE] = CONTROL_MOVE,
        [AGENT_MOVE] = CONTROL_MOVE,        [AGENT_REGAIN] = CONTROL_ACQUIRE,
        [AGENT_STAMP] = CONTROL_FACTS,      [AGENT_RELEASE] = CONTROL_RELEASE,
        [AGENT_DATE_BREAK] = CONTROL_FACTS, [AGENT_MARK_BREAK] = CONTROL_RELEASE,
        [AGENT_CONFIRM] = CONTROL_MOVE};
    struct backup_control *control = state_of(keeper)->config.control;
    struct control_request request = {
        .op = ops[keeper->step], .hold = hold_of(keeper), .digest = keeper->digest};
    struct buf note = {0};
    if (keeper->step == AGENT_PLACEMENT) request.addition_bytes_max = keeper->addition_bytes_max;
    if (keeper->step == AGENT_ANNOUNCE) encode_note(keeper, &note);
    request.hold.note = slice_from_buf(&note);
    if (keeper->step == AGENT_MARK_BREAK)
        request = backup_hold_break(&request.hold, keeper->facts.now_ts);
    control->call(control, &request, on_reply, keeper);
    buf_done(&note);
}

/* ---- the archive ---- */

static bool has_reached_goal(const struct agent_keeper *keeper) {
    return keeper->moment_ts >= keeper->start_ts &&
           (!agent_is_single_full(state_of(keeper)) ||
            backup_catalog_oldest_base(catalog_of(keeper)) >= keeper->full_ts);
}

static enum agent_step after_claim(struct agent_keeper *keeper) {
    const struct backup_catalog *catalog = catalog_of(keeper);
    buf_assign(&keeper->name, slice_from_text(backup_hold_name(catalog).text));
    keeper->full_ts = catalog->full_ts;
    keeper->shared_ts = catalog->shared_ts;
    state_of(keeper)->report.continues = keeper->full_ts && keeper->full_ts != keeper->facts.now_ts;
    if (keeper->shared_ts) keeper->owner = keeper->shared_ts;
    return AGENT_SURVEY;
}

/* After APPEND and LOOK. */
static enum agent_step take_stock(struct agent_keeper *keeper) {
    struct agent_state *state = state_of(keeper);
    keeper->batch_count = 0;
    if (!has_reached_goal(keeper)) {
        if (catalog_of(keeper)->shared_ts != keeper->shared_ts)
            agent_fail(state, STATUS_LOCKED,
                       SLICE_LITERAL("another agent has taken over this backup"));
        if (keeper->released || state->forgotten) agent_lose_history(state, HOLD_LOST);
        return keeper->step == AGENT_LOOK ? AGENT_IDLE : AGENT_MOVE;
    }
    state->report.moment_ts = keeper->moment_ts;
    if (keeper->shared_ts) {
        keeper->batches->reach_ts = keeper->start_ts;
        keeper->wants_release = !state->config.keeps_history;
    }
    return AGENT_MOVE;
}

static void on_manifest(void *ctx, enum status status, const char *error) {
    struct agent_keeper *keeper = ctx;
    struct agent_state *state = state_of(keeper);
    keeper->calling = false;
    if (status != STATUS_OK) {
        state->report.is_replaced = status == STATUS_LOCKED &&
                                    catalog_of(keeper)->handover.closed_by &&
                                    catalog_of(keeper)->cluster_id == keeper->facts.cluster_id;
        agent_fail(state, status, slice_from_text(error));
        return;
    }
    if (!catalog_of(keeper)->sound_ts)
        keeper->moment_ts = backup_catalog_newest_moment(catalog_of(keeper));
    keeper->look_at_us = state->now_us + state->config.retry_us;
    if (keeper->step == AGENT_APPEND) {
        agent_batches_note_listed(keeper->batches, keeper->batch_count);
        buf_done(&keeper->placement);
        keeper->list_at_us = state->now_us + state->config.cut_us;
    }
    if (keeper->step == AGENT_CLAIM)
        keeper->step = after_claim(keeper);
    else if (keeper->step == AGENT_PROBE && keeper->acquired_ts)
        keeper->step = survey_again(keeper, keeper->facts.now_ts);
    else if (keeper->step == AGENT_PROBE)
        keeper->step = keeper->generation ? AGENT_REGAIN : AGENT_ACQUIRE;
    else
        keeper->step = take_stock(keeper);
}

/* A failure only makes a switch wait for the next manifest, which meets any fault that lasts. */
static void on_listened(void *ctx, enum status status, const char *error) {
    struct agent_keeper *keeper = ctx;
    const struct agent_state *state = state_of(keeper);
    keeper->calling = false;
    keeper->listen_at_us = state->now_us + (CUTS_PER_LISTENING * state->config.cut_us);
    keeper->step = AGENT_IDLE;
}

/* A failure must not end the backup. Without any census, the upgrade's status says so. */
static void on_counted(void *ctx, enum status status, const char *error) {
    struct agent_keeper *keeper = ctx;
    keeper->calling = false;
    keeper->census_at_us = state_of(keeper)->now_us + CENSUS_US;
    keeper->step = AGENT_ANNOUNCE;
}

static void take_census(struct agent_keeper *keeper) {
    const struct agent_state *state = state_of(keeper);
    const uint64_t silence_ms = BACKUP_STANDBY_SILENCE_MS + agent_longest_pause_us(state) / 1000;
    const uint64_t silence_ts = min_u64(keeper->moment_ts, silence_ms << MVCC_TS_COUNTER_BITS);
    backup_archive_take_census(state->config.archive, keeper->moment_ts - silence_ts,
                               &keeper->census, on_counted, keeper);
}

static void claim(struct agent_keeper *keeper) {
    const struct agent_state *state = state_of(keeper);
    struct backup_claim asked = {.cluster_id = keeper->facts.cluster_id,
                                 .shares = state->config.shares,
                                 .refused_ts = keeper->shared_ts};
    if (agent_is_single_full(state)) asked.full_ts = keeper->facts.now_ts;
    backup_archive_claim_for(state->config.archive, &asked, on_manifest, keeper);
}

static void append(struct agent_keeper *keeper) {
    struct backup_addition addition = {.cluster_version = keeper->facts.cluster_version,
                                       .history_ts = state_of(keeper)->report.history_ts};
    struct backup_piece *pieces = NULL;
    if (keeper->step == AGENT_APPEND) {
        pieces = agent_batches_pieces(keeper->batches, keeper->batch_count, &addition.piece_count);
        addition.pieces = pieces;
        addition.placement = slice_from_buf(&keeper->placement);
        if (state_of(keeper)->config.continuous) addition.stored_ts = keeper->facts.now_ts;
    }
    backup_archive_append(state_of(keeper)->config.archive, &addition, on_manifest, keeper);
    memory_free(pieces);
}

/* ---- the owner's calls ---- */

/* The batches are chosen first, so that placement's backup has every user of their records. */
static enum agent_step next_task(struct agent_keeper *keeper) {
    if (keeper->wants_stamp && !keeper->stamp_ts) return AGENT_STAMP;
    if (keeper->gathers && agent_batches_can_wait(keeper->batches) &&
        !agent_is_due(state_of(keeper), keeper->list_at_us))
        return AGENT_IDLE;
    keeper->batch_count = agent_batches_stored(keeper->batches);
    if (keeper->batch_count > 0) return AGENT_CHECK;
    if (keeper->wants_news && agent_is_due(state_of(keeper), keeper->look_at_us)) return AGENT_LOOK;
    if (keeper->listens && agent_is_due(state_of(keeper), keeper->listen_at_us))
        return AGENT_LISTEN;
    return keeper->wants_release && !keeper->batches->first ? AGENT_RELEASE : AGENT_IDLE;
}

void agent_keeper_tick(struct agent_keeper *keeper) {
    struct agent_state *state = state_of(keeper);
    if (keeper->trouble.len > 0) state->report.trouble = buf_text(&keeper->trouble);
    if (state->met_break && !keeper->calling && keeper->step != AGENT_MARK_BREAK)
        keeper->step = AGENT_DATE_BREAK;
    if (keeper->step == AGENT_IDLE) keeper->step = next_task(keeper);
    if (keeper->step == AGENT_IDLE || keeper->calling) return;
    if (!agent_is_due(state, keeper->call_at_us)) return;
    keeper->calling = true;
    if (keeper->step == AGENT_CLAIM)
        claim(keeper);
    else if (keeper->step == AGENT_LOOK)
        backup_archive_open(state->config.archive, on_manifest, keeper);
    else if (keeper->step == AGENT_CENSUS)
        take_census(keeper);
    else if (keeper->step == AGENT_LISTEN)
        backup_archive_hear_roll_call(state->config.archive, &keeper->roll_call, on_listened,
                                      keeper);
    else if (keeper->step == AGENT_APPEND || keeper->step == AGENT_PROBE)
        append(keeper);
    else
        call_placement(keeper);
}

void agent_keeper_done(struct agent_keeper *keeper) {
    struct backup_control *control = state_of(keeper)->config.control;
    control->cancel(control, keeper);
    buf_done(&keeper->trouble);
    buf_done(&keeper->name);
    buf_done(&keeper->placement);
}
