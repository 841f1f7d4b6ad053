#include "backup/agent/keeper.h"

#include "backup/agent/hold.h"
#include "backup/archive/runs.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"

/* A daily run must be able to finish before the hold of the last one ends. */
#define KEPT_HISTORY_MS (36ULL * 3600 * 1000)

#define HOLD_LOST "the backup's history hold has expired or was dropped"
#define HISTORY_BROKEN "an unsafe recovery has broken the cluster's history"

static struct agent_state *state_of(const struct agent_keeper *keeper) {
    return keeper->batches->state;
}

static const struct backup_catalog *catalog_of(const struct agent_keeper *keeper) {
    return backup_archive_catalog(state_of(keeper)->config.archive);
}

/* ---- where to start ---- */

static void choose_held_ts(struct agent_keeper *keeper, const struct history_hold *hold,
                           uint64_t lowest_ts) {
    struct agent_state *state = state_of(keeper);
    if (keeper->facts.now_ts <= catalog_of(keeper)->newest_ts)
        agent_fail(state, STATUS_MISMATCH,
                   SLICE_LITERAL("the backup has versions that the cluster has not reached; check "
                                 "placement's clock, or back up to a new location"));
    keeper->held_ts = hold ? keeper->facts.now_ts : 0; /* a new hold starts at the present */
    if (agent_is_single_full(state) && hold && hold->state == HISTORY_HOLD_RELEASED) return;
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

/* Before it gives up any history, the agent makes sure that its catalog is still the newest. */
static enum agent_step survey(struct agent_keeper *keeper, const struct control_reply *list) {
    const struct history_hold *hold = backup_hold_find(catalog_of(keeper), list);
    choose_held_ts(keeper, hold, backup_hold_continuable_ts(catalog_of(keeper), list));
    if (backup_hold_is_broken(hold)) {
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

/* A lower timestamp alone may come from a late ACQUIRE. */
static enum agent_step check_hold(const struct agent_keeper *keeper,
                                  const struct history_hold *hold) {
    if (backup_hold_is_broken(hold))
        return end_at_break(keeper, hold->generation == keeper->generation);
    if (hold && hold->generation > keeper->generation) return AGENT_PROBE;
    if (!hold || hold->state != HISTORY_HOLD_ACTIVE)
        agent_lose_history(state_of(keeper), HOLD_LOST);
    else if (hold->generation < keeper->generation ||
             (hold->ts < keeper->held_ts && !backup_hold_knows(hold, catalog_of(keeper))))
        agent_lose_history(state_of(keeper), "the cluster was set back to an older state");
    return AGENT_PLACEMENT;
}

static enum agent_step take_hold(struct agent_keeper *keeper, const struct control_reply *reply) {
    ASSERT(reply->hold_count == 1);
    keeper->generation = reply->holds[0].generation;
    keeper->held_ts = reply->holds[0].ts;
    if (!keeper->start_ts) keeper->start_ts = reply->facts.now_ts;
    return keeper->step == AGENT_REGAIN ? AGENT_MOVE : AGENT_IDLE;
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
        if (reply->backup.len > 0) buf_assign(&keeper->placement, reply->backup);
        keeper->digest = reply->digest;
        return AGENT_ANNOUNCE;
    case AGENT_ANNOUNCE:
        return AGENT_APPEND;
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
    if (taken && (step == AGENT_ANNOUNCE || step == AGENT_MOVE)) return AGENT_PROBE;
    if (lost && (step == AGENT_ANNOUNCE || step == AGENT_MOVE)) return AGENT_CHECK; /* says why */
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
                                 .lifetime_ms = config->keeps_history ? KEPT_HISTORY_MS : 0,
                                 .generation = keeper->generation};
}

static void call_placement(struct agent_keeper *keeper) {
    static const enum control_op ops[] = {
        [AGENT_FACTS] = CONTROL_FACTS,      [AGENT_SURVEY] = CONTROL_LIST,
        [AGENT_ACQUIRE] = CONTROL_ACQUIRE,  [AGENT_CHECK] = CONTROL_LIST,
        [AGENT_PLACEMENT] = CONTROL_BACKUP, [AGENT_ANNOUNCE] = CONTROL_MOVE,
        [AGENT_MOVE] = CONTROL_MOVE,        [AGENT_REGAIN] = CONTROL_ACQUIRE,
        [AGENT_STAMP] = CONTROL_FACTS,      [AGENT_RELEASE] = CONTROL_RELEASE,
        [AGENT_DATE_BREAK] = CONTROL_FACTS, [AGENT_MARK_BREAK] = CONTROL_RELEASE};
    struct backup_control *control = state_of(keeper)->config.control;
    struct control_request request = {
        .op = ops[keeper->step], .hold = hold_of(keeper), .digest = keeper->digest};
    struct buf note = {0};
    if (keeper->step == AGENT_ANNOUNCE) encode_u64_be(&note, keeper->facts.now_ts);
    request.hold.note = slice_from_buf(&note);
    if (keeper->step == AGENT_MARK_BREAK)
        request = backup_hold_break(&request.hold, keeper->facts.now_ts);
    control->call(control, &request, on_reply, keeper);
    buf_done(&note);
}

/* ---- the archive ---- */

static bool has_reached_goal(const struct agent_keeper *keeper) {
    if (!agent_is_single_full(state_of(keeper))) return keeper->moment_ts >= keeper->start_ts;
    struct backup_chains chains = backup_catalog_chains(catalog_of(keeper), UINT64_MAX);
    bool renewed = backup_chains_oldest_base(&chains) >= keeper->start_ts;
    backup_chains_done(&chains);
    return renewed;
}

static void on_manifest(void *ctx, enum status status, const char *error) {
    struct agent_keeper *keeper = ctx;
    keeper->calling = false;
    if (status != STATUS_OK) {
        agent_fail(state_of(keeper), status, slice_from_text(error));
        return;
    }
    keeper->moment_ts = backup_catalog_newest_moment(catalog_of(keeper));
    if (keeper->step == AGENT_CLAIM) {
        buf_printf(&keeper->name, "%s", backup_hold_name(catalog_of(keeper)).text);
        keeper->step = AGENT_SURVEY;
    } else if (keeper->step == AGENT_PROBE) {
        keeper->step = keeper->generation ? AGENT_REGAIN : AGENT_ACQUIRE;
    } else {
        agent_batches_note_listed(keeper->batches, keeper->batch_count);
        keeper->batch_count = 0;
        buf_done(&keeper->placement);
        if (has_reached_goal(keeper)) state_of(keeper)->report.moment_ts = keeper->moment_ts;
        keeper->step = AGENT_MOVE;
    }
}

static void append(struct agent_keeper *keeper) {
    struct backup_addition addition = {.cluster_version = keeper->facts.cluster_version};
    struct backup_piece *pieces = NULL;
    if (feature_is_on(FEATURE_HISTORIES, addition.cluster_version))
        addition.history_ts = state_of(keeper)->report.history_ts;
    if (keeper->step == AGENT_APPEND) {
        pieces = agent_batches_pieces(keeper->batches, keeper->batch_count, &addition.piece_count);
        addition.pieces = pieces;
        addition.placement = slice_from_buf(&keeper->placement);
    }
    backup_archive_append(state_of(keeper)->config.archive, &addition, on_manifest, keeper);
    memory_free(pieces);
}

/* ---- the owner's calls ---- */

/* The batches are chosen first, so that placement's backup has every user of their records. */
static enum agent_step next_task(struct agent_keeper *keeper) {
    if (keeper->wants_stamp && !keeper->stamp_ts) return AGENT_STAMP;
    keeper->batch_count = agent_batches_stored(keeper->batches);
    if (keeper->batch_count > 0) return AGENT_CHECK;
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
        backup_archive_claim(state->config.archive, keeper->facts.cluster_id, on_manifest, keeper);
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
