/* Follows a backup, and runs the steps of steps.c.
 *
 * 1. Placement hears of an increment before any range does (BEGIN), and raises the moment only when
 *    all have applied it (PUBLISH). Both are refused once another process has taken over.
 * 2. An increment's timestamp is that of BEGIN's answer, so it voids those of earlier processes.
 * 3. Rows above the moment are removed before the cluster opens. FENCE keeps further ones out.
 * 4. A follower takes over only from a silent one, or two could keep taking a long increment from
 *    each other. One that stands still falls silent. Safety rests on neither. */
#include "base/control/features.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "layers/backup/standby/steps.h"
#include "storage/mvcc.h"

#define POLL_US 100000U
#define BEAT_US 1000000U
/* A follower takes over only after this, or two could keep taking an increment from each other. */
#define MISSED_BEATS_MAX 3U
#define POLL_BEATS_MAX 2U    /* between two looks at a backup that rests */
#define STALLED_BEATS_MIN 3U /* it reports that it stands still */
#define STILL_BEATS_MAX 5U   /* it lets a spare take over */
#define ALLOWANCE_US_MAX 600000000U
#define PIECES_MAX 16U
#define BATCH_BYTES (256U << 10)
#define LOST_TAKEOVERS_MAX 3U
#define POLLS_PER_LISTING 50U
#define BOOKMARK_STEP_TS (UINT64_C(60000) << MVCC_TS_COUNTER_BITS)
/* A standby forgets in steps of an eighth of its retention, and keeps six at least. So one step is
 * less than this share of what it keeps, beyond a minute. */
#define KEPT_STEP_DIVISOR 5U
#define KEPT_SPAN_TS_MIN (UINT64_C(60000) << MVCC_TS_COUNTER_BITS)

static bool is_owner(const struct backup_standby *standby, const struct backup_call *call) {
    return call->role.role == CLUSTER_STANDBY && call->role.owner == standby->own.owner;
}

/* ---- what it reports of itself ---- */

static struct slice stall_of(const struct backup_standby *standby) {
    const struct backup_retrying *target = standby->config.target;
    const char *trouble = target ? backup_retrying_trouble(target) : NULL;
    if (trouble) return slice_from_text(trouble);
    if (standby->last_trouble.len > 0) return slice_from_buf(&standby->last_trouble);
    if (standby->step == APPLY)
        return SLICE_LITERAL("the follower waits for the backup's location, or for the nodes");
    return SLICE_LITERAL("the follower waits for the backup's location");
}

/* It borrows until the next turn. */
static struct follower_report own_report(const struct backup_standby *standby) {
    const uint64_t now_us = standby->state.now_us;
    struct follower_report report = backup_pace_report(&standby->pace, now_us);
    if (now_us - standby->advanced_us > (uint64_t)standby->config.beat_us * STALLED_BEATS_MIN)
        report.stall = stall_of(standby);
    else if (standby->is_outdated)
        report.stall = slice_from_buf(&standby->state.error);
    return report;
}

static void note_look(struct backup_standby *standby) {
    backup_pace_note_look(&standby->pace, catalog_of(standby)->stored_ts, standby->call.first_us,
                          standby->state.now_us);
}

/* ---- the start ---- */

static enum step step_ask(struct backup_standby *standby) {
    const struct backup_call *call = &standby->call;
    if (!has_asked(standby, (struct control_request){.op = CONTROL_ROLE})) return ASK;
    if (call->role.beats != standby->own.beats) standby->missed_beats = 0;
    standby->own = call->role;
    if (!standby->bookmark_ts) standby->bookmark_ts = call->role.moment_ts;
    standby->own.owner = call->facts.now_ts;
    if (promotes(standby) && (!standby->state.config.archive || is_being_promoted(call)))
        standby->own.owner |= ROLE_OWNER_PROMOTES;
    role_record_set_trouble(&standby->own, SLICE_EMPTY);
    if (call->role.role == CLUSTER_DEMOTED)
        return refuse(standby, STATUS_EXISTS,
                      "this cluster is a primary that has switched over, and may be the only "
                      "whole copy. `flotilla standby switch` here says when it may be emptied");
    if (promotes(standby) && !backup_promotion_check(standby)) return ASK;
    if (standby->config.needs_switch && !call->role.is_planned &&
        (is_promoted(call) || call->facts.restoring))
        return refuse(standby, STATUS_NOT_FOUND,
                      "the cluster is promoted, or is closed, without a finished switch; "
                      "see `flotilla admin status`");
    standby->report.was_promoted = promotes(standby) && is_promoted(call);
    if (standby->report.was_promoted || (standby->is_outdated && is_promoted(call))) return OVER;
    if (backup_first_copy_must_shut(standby)) return SHUT;
    return standby->state.config.archive ? OPEN : CLOSE;
}

/* A follower waits for its target without limit, and a forced promotion needs none. */
static enum step await_target(struct backup_standby *standby) {
    const struct control_request request = {.op = CONTROL_ROLE, .follower = own_report(standby)};
    if (promotes(standby) || standby->call.role.role != CLUSTER_STANDBY ||
        !backup_call_ask(&standby->beat, &request))
        return OPEN;
    backup_call_repeat(&standby->beat, standby->config.beat_us);
    return is_promoted(&standby->beat) ? OVER : OPEN;
}

static enum step step_open(struct backup_standby *standby) {
    struct backup_call *call = &standby->call;
    if (!backup_call_open(call)) return await_target(standby);
    backup_call_reset(&standby->beat); /* its answer may name an earlier owner */
    note_look(standby);
    const bool is_standby = call->role.role == CLUSTER_STANDBY;
    const bool is_followed = call->role.backup_id == catalog_of(standby)->backup_id;
    if (is_standby && catalog_of(standby)->last_manifest == 0)
        return refuse(standby, STATUS_NOT_FOUND, "there is no backup here; check --from");
    if (is_standby && !is_followed)
        return refuse(standby, STATUS_MISMATCH,
                      "this standby follows another backup; check --from");
    const bool needs_rows =
        is_standby ? !call->facts.restoring : !promotes(standby) && !is_promoted(call);
    if (needs_rows && backup_outdated_refuses(standby)) return OPEN;
    standby->is_outdated = false;
    if (promotes(standby)) return backup_promotion_begin(standby);
    if ((is_followed && is_promoted(call)) || is_being_promoted(call) || is_drilled(call))
        return OVER;
    if (!is_standby) return backup_first_copy_begin(standby);
    return standby->missed_beats < MISSED_BEATS_MAX ? SPARE : CONFIGURE;
}

/* It counts answers, not time, so that a slow placement makes it more patient. */
static enum step step_spare(struct backup_standby *standby) {
    const struct backup_call *call = &standby->call;
    if (!has_asked(standby, (struct control_request){.op = CONTROL_ROLE})) return SPARE;
    if (is_promoted(call) || is_being_promoted(call)) return OVER;
    if (call->role.beats != standby->own.beats) {
        standby->own.beats = call->role.beats;
        standby->missed_beats = 0;
        standby->report.activity = BACKUP_SPARE;
    }
    if (standby->missed_beats++ < MISSED_BEATS_MAX) return repeat(standby, standby->config.beat_us);
    return ASK;
}

static uint32_t own_version(const struct backup_standby *standby) {
    return min_u64(standby->call.facts.cluster_version, CLUSTER_VERSION_NEWEST);
}

/* The primary waits for a new version before it finalizes. Only a new moment gives a new name. */
static bool is_bookmark_due(const struct backup_standby *standby) {
    const bool is_upgraded = own_version(standby) != standby->bookmark_version;
    return standby->own.moment_ts > standby->bookmark_ts + (is_upgraded ? 0 : BOOKMARK_STEP_TS);
}

/* RESERVE removes no bookmark, since another process may have begun to follow meanwhile. */
static enum step step_bookmark(struct backup_standby *standby) {
    struct backup_call *call = &standby->call;
    const bool reserves = standby->step == RESERVE;
    const uint64_t ts =
        reserves ? backup_catalog_newest_moment(catalog_of(standby)) : standby->own.moment_ts;
    if (backup_call_begins(call))
        backup_archive_set_bookmark(standby->state.config.archive, call->facts.cluster_id, ts,
                                    own_version(standby), !reserves, backup_call_answer, call);
    if (!backup_call_succeeded(call)) return standby->step;
    standby->bookmark_ts = ts;
    standby->bookmark_version = own_version(standby);
    return reserves ? COPY : CONFIGURE;
}

/* ---- increments ---- */

/* The count of heartbeats goes back only when placement was restored, with older users. */
static bool has_told(struct backup_standby *standby, struct control_request request) {
    request.op = CONTROL_FOLLOW;
    request.follower = own_report(standby);
    if (!has_asked(standby, request)) return false;
    const struct role_record *told = &standby->call.role;
    if (told->role != CLUSTER_STANDBY) return true;
    if (told->beats <= standby->own.beats) standby->must_configure_anew = true;
    standby->own = *told;
    return true;
}

static enum step after_last_increment(struct backup_standby *standby) {
    const struct backup_handover *handover = &catalog_of(standby)->handover;
    standby->is_careful = false;
    if (handover->closed_by && handover->closed_by != standby->call.facts.cluster_id)
        return refuse(standby, STATUS_LOCKED, BACKUP_OTHER_STANDBY_TEXT);
    return promotes(standby) ? backup_promotion_after_last_increment(standby) : WAIT;
}

/* A follower that has applied all that it has just listed spares the target another listing. */
static enum step after_configuring(struct backup_standby *standby) {
    const bool is_current =
        standby->has_new_plan && !promotes(standby) &&
        !backup_archive_damage(standby->state.config.archive) &&
        standby->own.moment_ts >= backup_catalog_newest_moment(catalog_of(standby));
    standby->has_new_plan = false;
    return is_current ? after_last_increment(standby) : PLAN;
}

/* The first time, this takes over, or opens the copy as a standby. */
static enum step step_configure(struct backup_standby *standby) {
    struct backup_pages *pages = &standby->pages;
    const struct slice configuration = slice_from_buf(&catalog_of(standby)->placement);
    if (pages->page.len == 0) {
        if (standby->must_configure_anew) forget_configuration(standby);
        if ((checksum64(configuration) | 1U) == standby->configured)
            return after_configuring(standby);
        if (!control_backup_is_addition(configuration)) backup_pages_open(pages, configuration);
    }
    if (!has_told(standby, (struct control_request){.restore_id = standby->restore_id,
                                                    .more_parts = pages->next_part > 0,
                                                    .backup = slice_from_buf(&pages->page)}))
        return CONFIGURE;
    if (pages->next_part > 0) {
        backup_pages_turn(pages);
        return repeat(standby, 0);
    }
    buf_clear(&pages->page);
    standby->configured = checksum64(configuration) | 1U;
    standby->restore_id = 0;
    return after_configuring(standby);
}

static enum step step_plan(struct backup_standby *standby) {
    struct backup_call *call = &standby->call;
    struct backup_plan *plan = &standby->state.plan;
    if (backup_call_begins(call)) {
        backup_plan_done(plan);
        standby->next = (struct backup_position){standby->own.moment_ts, standby->own.manifest};
        backup_archive_plan_changes(standby->state.config.archive, &standby->next,
                                    standby->is_careful ? 1 : standby->config.pieces_max, plan,
                                    backup_call_answer, call);
    }
    if (!backup_call_succeeded(call)) return PLAN;
    note_look(standby);
    if (backup_outdated_refuses(standby)) return PLAN;
    if (catches_up(standby) && standby->own.moment_ts >= standby->goal_ts)
        return backup_promotion_after_catching_up(standby);
    if (standby->next.ts <= standby->own.moment_ts) return after_last_increment(standby);
    standby->has_new_plan = true;
    backup_pace_note_increment(&standby->pace, standby->own.moment_ts, standby->next.ts,
                               plan->piece_count > 0);
    return plan->piece_count > 0 ? BEGIN : PUBLISH;
}

/* If the primary's clock is ahead, only a second answer is above the rows. */
static enum step step_begin(struct backup_standby *standby) {
    standby->own.begun_ts = standby->next.ts;
    if (!has_told(standby, (struct control_request){0})) return BEGIN;
    standby->state.begun_ts = standby->call.facts.now_ts;
    return standby->state.begun_ts > standby->next.ts ? APPLY : repeat(standby, 0);
}

static enum step step_publish(struct backup_standby *standby) {
    standby->own.moment_ts = standby->next.ts;
    standby->own.manifest = standby->next.manifest;
    if (!has_told(standby, (struct control_request){0})) return PUBLISH;
    return promotes(standby) ? CONFIGURE : ANSWER;
}

/* The history that the standby will still have when a switch that begins now has ended. */
static uint64_t kept_ts(const struct backup_standby *standby) {
    const uint64_t permitted_ts = standby->call.facts.permitted_ts;
    const uint64_t sure_ts = permitted_ts + KEPT_SPAN_TS_MIN;
    return permitted_ts +
           ((max_u64(standby->own.moment_ts, sure_ts) - sure_ts) / KEPT_STEP_DIVISOR);
}

static enum step step_answer(struct backup_standby *standby) {
    struct backup_call *call = &standby->call;
    if (backup_call_begins(call)) {
        standby->roll_call =
            (struct backup_roll_call){.ts = standby->own.moment_ts, .kept_ts = kept_ts(standby)};
        backup_archive_answer_roll_call(standby->state.config.archive, &standby->roll_call,
                                        backup_call_answer, call);
    }
    if (!backup_call_succeeded(call)) return ANSWER;
    if (standby->roll_call.is_answered) standby->pace.rest_us = 0; /* a switch may follow */
    return is_bookmark_due(standby) ? BOOKMARK : CONFIGURE;
}

static enum step step_wait(struct backup_standby *standby) {
    const struct backup_standby_config *config = &standby->config;
    struct backup_call *call = &standby->call;
    if (backup_call_begins(call))
        backup_archive_peek(standby->state.config.archive, backup_call_answer, call);
    if (call->stage != BACKUP_CALL_ANSWERED) return WAIT;
    standby->state.has_advanced = true;
    if (++standby->polls % POLLS_PER_LISTING == 0) return PUBLISH;
    if (call->status != STATUS_NOT_FOUND) return PLAN;
    note_look(standby);
    return repeat(standby, backup_pace_poll_us(&standby->pace, config->poll_us,
                                               (uint64_t)config->beat_us * POLL_BEATS_MAX));
}

static enum step step_stop(struct backup_standby *standby) {
    role_record_set_trouble(&standby->own, slice_from_text(standby->state.report.error));
    if (!backup_call_ask(&standby->call,
                         &(struct control_request){.op = CONTROL_FOLLOW, .role = standby->own}))
        return STOP;
    standby->report.has_stopped = standby->call.status == STATUS_OK;
    return OVER;
}

/* If all followers are slow, the allowance grows until one gets through. Successes halve it. */
static void note_advance(struct backup_standby *standby) {
    const uint64_t still_us = standby->state.now_us - standby->advanced_us;
    standby->advanced_us = standby->state.now_us;
    standby->state.has_advanced = false;
    if (standby->step == PUBLISH) standby->allowance_us /= 2;
    if (backup_standby_stage(standby) == FOLLOWING)
        standby->allowance_us =
            max_u64(standby->allowance_us, min_u64(2 * still_us, ALLOWANCE_US_MAX));
}

/* It runs beside the steps, whatever they wait for. It is also how a sender learns that it was
 * overtaken, since nodes refuse it after a promotion as they do before they know their role. */
static void beat(struct backup_standby *standby) {
    struct backup_call *call = &standby->beat;
    const bool is_stuck =
        !promotes(standby) &&
        standby->state.now_us - standby->advanced_us >
            standby->allowance_us + ((uint64_t)standby->config.beat_us * STILL_BEATS_MAX);
    const struct control_request request = {
        .op = backup_standby_stage(standby) != OPENING && !is_stuck ? CONTROL_FOLLOW : CONTROL_ROLE,
        .role = {.backup_id = standby->own.backup_id, .owner = standby->own.owner},
        .follower = own_report(standby)};
    if (!is_owner(standby, &standby->call) || !backup_call_ask(call, &request)) return;
    /* An operation of the archive cannot be dropped, and keeps no sender waiting. */
    const bool is_reading = standby->call.stage == BACKUP_CALL_UNDER_WAY && !is_promoted(call);
    if (is_owner(standby, call) || is_reading || standby->step == FINISH) {
        backup_call_repeat(call, standby->config.beat_us);
        return;
    }
    standby->call.role = call->role;
    standby->call.facts.restore_id = call->facts.restore_id;
    if (backup_call_succeeded(call))
        (void)refuse(standby, STATUS_LOCKED, "another process has taken over this promotion");
}

/* ---- the owner's side ---- */

static enum step after_failure(struct backup_standby *standby) {
    struct backup_restore_report *failure = &standby->state.report;
    const struct backup_call *call = &standby->call;
    const enum stage stage = backup_standby_stage(standby);
    const bool has_taken_over = stage == TAKING_OVER || stage == FOLLOWING;
    const bool follows = has_taken_over && !promotes(standby);
    const bool is_as_asked = !promotes(standby) || is_drilled(call) == standby->config.is_drill;
    const bool is_done = (stage != STARTING && is_promoted(call) && is_as_asked) ||
                         (follows && is_being_promoted(call));
    /* A promotion takes the standby back from a follower, but two must not do so forever. */
    const bool is_overtaken = has_taken_over && failure->status == STATUS_LOCKED &&
                              !is_owner(standby, call) &&
                              (follows || (catches_up(standby) && !is_being_promoted(call) &&
                                           standby->lost_takeovers++ < LOST_TAKEOVERS_MAX));
    const bool goes_closer = failure->damaged && !standby->is_careful;
    const bool has_stopped =
        has_taken_over && standby->step != CLOSE_BACKUP && is_owner(standby, call);
    standby->is_careful |= goes_closer;
    failure->over = failure->damaged = false;
    standby->is_outdated = backup_outdated_waits(standby);
    if (!is_done && !is_overtaken && !goes_closer && !standby->is_outdated)
        return has_stopped ? STOP : OVER;
    failure->status = STATUS_OK;
    if (is_done) return OVER;
    if (!is_overtaken && !standby->is_outdated) return PLAN;
    forget_ownership(standby);
    if (!standby->is_outdated) return ASK;
    standby->own.owner = 0;
    return OUTDATED;
}

static backup_standby_step_fn *const standby_steps[OVER] = {[ASK] = step_ask,
                                                            [SHUT] = backup_first_copy_step,
                                                            [REOPEN] = backup_first_copy_reopen,
                                                            [OPEN] = step_open,
                                                            [RESERVE] = step_bookmark,
                                                            [COPY] = backup_first_copy_step,
                                                            [SPARE] = step_spare,
                                                            [OUTDATED] = backup_outdated_step,
                                                            [OBSERVE] = backup_consent_observe,
                                                            [CLOSE_BACKUP] =
                                                                backup_promotion_close_backup,
                                                            [CONFIGURE] = step_configure,
                                                            [PLAN] = step_plan,
                                                            [BEGIN] = step_begin,
                                                            [APPLY] = backup_increment_step,
                                                            [PUBLISH] = step_publish,
                                                            [ANSWER] = step_answer,
                                                            [BOOKMARK] = step_bookmark,
                                                            [WAIT] = step_wait,
                                                            [STOP] = step_stop,
                                                            [CLOSE] = backup_promotion_close,
                                                            [FENCE] = backup_increment_step,
                                                            [UNDO] = backup_increment_step,
                                                            [SEAL] = backup_increment_step,
                                                            [FINISH] = backup_promotion_finish};

uint64_t backup_standby_tick(struct backup_standby *standby, uint64_t now_us) {
    const char *trouble = standby->state.report.trouble;
    buf_assign(&standby->last_trouble, slice_from_text(trouble ? trouble : ""));
    backup_restoring_begin_tick(&standby->state, now_us);
    while (standby->step != OVER) {
        enum step next = standby->step;
        if (next != STOP) beat(standby);
        if (!standby->state.report.over)
            next = (is_at_primary(standby) ? backup_switch_steps : standby_steps)[next](standby);
        const bool has_failed = standby->state.report.over;
        const bool goes_on = has_failed || next != standby->step;
        if (goes_on || standby->state.has_advanced || standby->state.merged_bytes > 0)
            note_advance(standby);
        if (!goes_on) break;
        if (has_failed) next = after_failure(standby);
        backup_increment_free(standby->increment);
        standby->increment = NULL;
        backup_call_reset(&standby->call);
        backup_standby_enter(standby, next, has_failed);
        standby->report.activity = next == UNDO ? BACKUP_UNDOING : BACKUP_BUSY;
        if (next != OVER && backup_standby_stage(standby) == FOLLOWING)
            standby->report.activity = BACKUP_FOLLOWING;
    }
    return standby->state.due_us;
}

struct backup_standby_report backup_standby_report(const struct backup_standby *standby) {
    struct backup_standby_report report = standby->report;
    report.own = standby->state.report;
    report.own.over = standby->step == OVER;
    report.role = standby->call.role;
    report.is_drilled = is_drilled(&standby->call);
    report.cluster_id = standby->call.facts.cluster_id;
    return report;
}

struct backup_standby *backup_standby_new(const struct backup_standby_config *config) {
    struct backup_standby *standby = MEMORY_NEW(struct backup_standby);
    struct backup_restore_config own = config->restore;
    standby->config = *config;
    standby->config.restore.is_of_standby = true;
    if (!config->poll_us) standby->config.poll_us = POLL_US;
    if (!config->beat_us) standby->config.beat_us = BEAT_US;
    if (!config->pieces_max) standby->config.pieces_max = PIECES_MAX;
    own.batch_bytes = limit_or_max(own.batch_bytes, BATCH_BYTES);
    own.entropy[3] = ~own.entropy[3]; /* the copy's scratch file has the other key */
    backup_restoring_init(&standby->state, &own);
    standby->state.is_increment = true;
    standby->call.state = standby->beat.state = &standby->state;
    standby->pages.are_changes = true;
    return standby;
}

void backup_standby_free(struct backup_standby *standby) {
    if (!standby) return;
    backup_increment_free(standby->increment);
    backup_restore_free(standby->copy);
    backup_call_done(&standby->call);
    backup_call_done(&standby->beat);
    backup_pages_done(&standby->pages);
    buf_done(&standby->stranded_feeds);
    buf_done(&standby->last_trouble);
    backup_restoring_done(&standby->state);
    memory_free(standby);
}
