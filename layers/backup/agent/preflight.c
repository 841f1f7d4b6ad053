#include "layers/backup/agent/preflight.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/control/backup_note.h"
#include "base/numbers.h"
#include "layers/backup/agent/hold.h"
#include "storage/mvcc.h"

#define LATE_MS 10000U /* a continuous backup whose manifest is so late counts as dead */
#define RETRIES_PER_LOOK 5U

#define CUT_SHORT \
    "the backup lacks its newest files: the cluster has stored it up to version %" PRIu64

static const struct backup_catalog *catalog_of(const struct agent_preflight *preflight) {
    return backup_archive_catalog(preflight->state->config.archive);
}

/* ---- losses ---- */

static void check_empty(struct agent_preflight *preflight, const struct control_reply *list) {
    const struct backup_agent_config *config = &preflight->state->config;
    const struct history_hold *last = NULL;
    for (uint32_t i = 0; i < list->hold_count; i++) {
        const struct history_hold *hold = &list->holds[i];
        if (hold->kind != HISTORY_HOLD_FEED &&
            backup_note_decode(hold->note).place == config->place &&
            hold->progress_ts > (last ? last->progress_ts : 0))
            last = hold;
    }
    if (!last || config->accepts_loss) return;
    buf_printf(&preflight->refusal,
               "the target is empty, but the cluster has stored a backup there (%.*s). Mount its "
               "volume, or give --to the place that it was moved to. To begin a new backup "
               "here, run it again with --accept-loss",
               (int)last->name.len, (const char *)last->name.data);
}

/* Going on after a manifest that has closed the backup would open it again. */
static void check_damage(struct agent_preflight *preflight, uint64_t recorded_ts) {
    const uint64_t count = preflight->damage.newest_count;
    const char *damage = buf_text(&preflight->damage.text);
    const bool was_agents = count == 1 && recorded_ts > catalog_of(preflight)->newest_ts;
    buf_printf(&preflight->warnings,
               "%s, so the moments from there up to the next copy of all keys are lost; the backup "
               "goes on from such a copy\n",
               damage);
    if (count == 0 || was_agents || preflight->state->config.accepts_loss) return;
    buf_printf(&preflight->refusal,
               "%s, and may have recorded the promotion of a standby. Put back a good copy. If no "
               "standby was promoted, you can also run it again with --accept-loss",
               damage);
}

static void check_end(struct agent_preflight *preflight, uint64_t recorded_ts) {
    if (recorded_ts <= catalog_of(preflight)->newest_ts || preflight->damage.text.len > 0) return;
    buf_printf(&preflight->warnings, CUT_SHORT "\n", recorded_ts);
    if (!preflight->state->config.accepts_loss)
        buf_printf(&preflight->refusal,
                   CUT_SHORT ". Put them back, or check that --to is not an older copy. To go on "
                             "after a gap, run it again with --accept-loss",
                   recorded_ts);
}

/* ---- a continuous backup beside a single run ---- */

/* For how much longer its agent counts as running. A hold's owner is the time of its start. */
static uint64_t life_left_ms(const struct history_hold *hold, uint64_t now_ts) {
    const struct backup_note note = backup_note_decode(hold->note);
    const bool knows_pause = note.place && note.ts > hold->owner;
    if (knows_pause && note.pause_ms == 0) return 0;
    const uint64_t pause_ms = knows_pause ? note.pause_ms : BACKUP_AGENT_REST_US_MAX / 1000;
    const uint64_t heard_ts = min_u64(max_u64(note.ts, hold->owner), now_ts);
    const uint64_t silence_ms = (now_ts - heard_ts) >> MVCC_TS_COUNTER_BITS;
    return max_u64(pause_ms + LATE_MS, silence_ms) - silence_ms;
}

static void await_moment(struct agent_preflight *preflight) {
    struct agent_state *state = preflight->state;
    const uint64_t moment_ts = backup_catalog_newest_moment(catalog_of(preflight));
    state->report.awaits_continuous = true;
    preflight->call_at_us = state->now_us + (RETRIES_PER_LOOK * state->config.retry_us);
    if (moment_ts < preflight->began_ts) return;
    state->report.moment_ts = moment_ts;
    state->report.over = true;
}

static void check_continuous(struct agent_preflight *preflight, const struct history_hold *hold,
                             uint64_t now_ts) {
    struct backup_agent_config *config = &preflight->state->config;
    if (hold->kind != HISTORY_HOLD_CONTINUOUS_BACKUP || hold->state != HISTORY_HOLD_ACTIVE) return;
    const uint64_t left_ms = life_left_ms(hold, now_ts);
    /* Unless it was stopped in order, it will be back, and its standby must not meet a gap. */
    config->keeps_history |= left_ms > 0 || backup_note_decode(hold->note).pause_ms > 0;
    if (left_ms == 0 || config->takes_over) return;
    if (!config->full && preflight->warnings.len == 0) {
        await_moment(preflight);
        return;
    }
    buf_printf(&preflight->refusal,
               "a continuous backup writes to this target, and this run would end it. Stop it "
               "first; if it has crashed, wait %" PRIu64 " s. Or run it again with --take-over",
               (left_ms + 999) / 1000);
}

/* ---- the steps ---- */

/* The claim refuses a backup that is closed, or of another cluster. */
static void check(struct agent_preflight *preflight, const struct control_reply *list) {
    const struct backup_catalog *catalog = catalog_of(preflight);
    if (catalog->last_manifest == 0) check_empty(preflight, list);
    if (catalog->cluster_id != list->facts.cluster_id || catalog->handover.closed_by) return;
    const struct history_hold *hold = backup_hold_find(catalog, list);
    if (preflight->damage.text.len > 0) check_damage(preflight, hold ? hold->progress_ts : 0);
    if (!hold || preflight->refusal.len > 0) return;
    check_end(preflight, hold->progress_ts);
    if (!preflight->state->config.continuous && preflight->refusal.len == 0)
        check_continuous(preflight, hold, list->facts.now_ts);
}

static void on_opened(void *ctx, enum status status, const char *error) {
    struct agent_preflight *preflight = ctx;
    struct backup_agent_report *report = &preflight->state->report;
    preflight->calling = report->awaits_continuous = false;
    if (status != STATUS_OK) agent_fail(preflight->state, status, slice_from_text(error));
    if (report->over) return;
    struct history_hold holds[HISTORY_HOLDS_MAX];
    struct control_reply list;
    ASSERT(control_reply_decode(slice_from_buf(&preflight->list), holds, &list) == STATUS_OK);
    check(preflight, &list);
    if (report->awaits_continuous)
        preflight->step = PREFLIGHT_LIST;
    else if (preflight->refusal.len > 0)
        agent_fail(preflight->state, STATUS_MISMATCH, slice_from_buf(&preflight->refusal));
    else
        preflight->step = PREFLIGHT_PASSED;
}

static void on_reply(void *ctx, const struct control_reply *reply) {
    struct agent_preflight *preflight = ctx;
    struct agent_state *state = preflight->state;
    preflight->calling = false;
    buf_clear(&preflight->trouble);
    if (control_may_pass(reply->status)) {
        buf_assign(&preflight->trouble, reply->text);
        preflight->call_at_us = state->now_us + state->config.retry_us;
    } else if (reply->denied) {
        agent_fail(state, reply->status,
                   SLICE_LITERAL("a backup needs the permission backup on the whole cluster: ask "
                                 "an administrator for it"));
    } else if (reply->status != STATUS_OK) {
        agent_fail(state, reply->status, reply->text);
    } else {
        if (!preflight->began_ts) preflight->began_ts = reply->facts.now_ts;
        buf_clear(&preflight->list);
        control_reply_encode(&preflight->list, reply);
        preflight->step = PREFLIGHT_OPEN;
    }
}

bool agent_preflight_poll(struct agent_preflight *preflight) {
    struct agent_state *state = preflight->state;
    if (preflight->step == PREFLIGHT_PASSED) {
        if (preflight->warnings.len > 0) state->report.warnings = buf_text(&preflight->warnings);
        return true;
    }
    if (preflight->trouble.len > 0) state->report.trouble = buf_text(&preflight->trouble);
    if (preflight->calling || !agent_is_due(state, preflight->call_at_us)) return false;
    preflight->calling = true;
    const struct control_request request = {.op = CONTROL_LIST};
    if (preflight->step == PREFLIGHT_OPEN)
        backup_archive_open_to_write(state->config.archive, &preflight->damage, on_opened,
                                     preflight);
    else
        state->config.control->call(state->config.control, &request, on_reply, preflight);
    return false;
}

void agent_preflight_done(struct agent_preflight *preflight) {
    struct backup_control *control = preflight->state->config.control;
    control->cancel(control, preflight);
    buf_done(&preflight->list);
    buf_done(&preflight->damage.text);
    buf_done(&preflight->refusal);
    buf_done(&preflight->warnings);
    buf_done(&preflight->trouble);
}
