/* The steps of a restore. Each is polled until it returns its successor:
 *
 *   a new cluster   OPEN ASK LOOK PLAN REDUCE CLOSE LOOK_AGAIN SPLIT SPREAD FILL SEAL FINISH
 *   resumed         OPEN ASK      PLAN REDUCE CLOSE            SPLIT SPREAD FILL SEAL FINISH
 *   finished before OPEN ASK                                                          FINISH
 *   only closing         ASK LOOK             CLOSE LOOK_AGAIN
 *   a prefix        OPEN          PLAN REDUCE WRITE
 *
 * PLAN reads every piece that a cluster needs, so damage is avoided or refused before CLOSE. A
 * prefix, or one process of a shared restore, needs only some blocks. It does the same only after
 * it has met damage. A shared restore seals each range as it goes, and skips SEAL.
 *
 * LOOK spares a cluster that is in use. If LOOK_AGAIN finds that a client got in before CLOSE, then
 * CANCEL opens the cluster again. Any other failure after CLOSE leaves it closed. */
#include "layers/backup/restore/restore.h"

#include <inttypes.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "base/prefix.h"
#include "layers/backup/restore/call.h"
#include "layers/backup/restore/fill.h"
#include "layers/backup/restore/ledgers.h"
#include "layers/backup/restore/pages.h"
#include "layers/backup/restore/prefix.h"
#include "layers/backup/restore/splits.h"
#include "layers/backup/restore/spread.h"

#define RECHECK_US 500000U
#define RANGES_PER_NODE 4U

enum step {
    OPEN,
    ASK,
    LOOK,
    PLAN,
    REDUCE,
    CLOSE,
    LOOK_AGAIN,
    CANCEL,
    SPLIT,
    SPREAD,
    FILL,
    SEAL,
    FINISH,
    WRITE,
    OVER
};

struct backup_restore {
    struct backup_restoring state;
    enum step step;
    struct backup_call call, recheck;
    struct backup_pages pages; /* of the plan's configuration */
    bool resumes;
    bool is_awaited; /* the cluster is closed under CONTROL_RESTORE_AWAITED, or is about to be */
    struct router_export *look;
    uint32_t looks; /* that have found rows */
    bool checks_pieces;
    struct backup_plan_check check;
    struct backup_layers layers;
    struct backup_sender sender;
    struct backup_splits splits;
    size_t splits_sent;
    struct backup_spread spread;
    struct backup_fill *fill;
    struct backup_prefix *prefix;
    struct backup_unfinished unfinished;
};

static const struct backup_catalog *catalog_of(const struct backup_restore *restore) {
    return backup_archive_catalog(restore->state.config.archive);
}

/* A restore's id is its moment XOR this, so the id of an unfinished one tells its moment. */
static uint64_t id_mask(const struct backup_restore *restore) {
    const uint64_t mask = catalog_of(restore)->backup_id | UINT64_C(1) << 63;
    return restore->state.config.is_of_standby ? mask ^ UINT64_C(1) << 62 : mask;
}

static uint64_t restore_id(const struct backup_restore *restore) {
    if (restore->is_awaited) return CONTROL_RESTORE_AWAITED;
    return restore->state.report.at_ts ^ id_mask(restore);
}

/* What the oracle must pass, by a margin. 0: it stays as it is. A standby gets its margin when it
 * is promoted, and only if it needs one then. */
static uint64_t above_ts(const struct backup_restore *restore) {
    const uint64_t newest_ts = catalog_of(restore)->newest_ts;
    const bool has_passed = restore->call.facts.now_ts > newest_ts;
    return restore->state.config.is_of_standby && has_passed ? 0 : newest_ts;
}

/* True once it is answered. */
static bool ask_placement(struct backup_restore *restore, enum control_op op) {
    const struct control_request request = {.op = op,
                                            .restore_id = restore_id(restore),
                                            .above_ts = above_ts(restore),
                                            .more_parts = op == CONTROL_RESTORE_FINISH &&
                                                          restore->pages.next_part > 0,
                                            .backup = slice_from_buf(&restore->pages.page)};
    return backup_call_ask(&restore->call, &request);
}

static bool has_asked(struct backup_restore *restore, enum control_op op) {
    return ask_placement(restore, op) && backup_call_succeeded(&restore->call);
}

/* ---- the moment ---- */

/* 0: none of them is restorable. */
static uint64_t lowest_restorable(const struct backup_restore *restore, struct backup_window of) {
    struct backup_windows windows = backup_catalog_windows(catalog_of(restore));
    uint64_t ts = 0;
    for (size_t i = 0; i < windows.count && ts == 0; i++)
        if (windows.items[i].first_ts <= of.last_ts && of.first_ts <= windows.items[i].last_ts)
            ts = max_u64(windows.items[i].first_ts, of.first_ts);
    memory_free(windows.items);
    return ts;
}

static enum step step_open(struct backup_restore *restore) {
    struct backup_restoring *state = &restore->state;
    if (!state->config.only_recalls && !backup_call_open(&restore->call)) return OPEN;
    if (state->config.prefix.len > 0 && catalog_of(restore)->last_manifest > 0 &&
        !backup_unfinished_recall(&restore->unfinished))
        return OPEN;
    if (state->config.only_recalls) return OVER;
    uint64_t newest_ts = backup_catalog_newest_moment(catalog_of(restore));
    state->report.at_ts =
        state->config.at.last_ts ? lowest_restorable(restore, state->config.at) : newest_ts;
    state->report.uncovered = newest_ts > 0 && state->report.at_ts == 0;
    const char *damage = backup_archive_damage(state->config.archive);
    if (catalog_of(restore)->last_manifest == 0)
        backup_restoring_fail(state, STATUS_NOT_FOUND, "there is no backup here; check --from");
    else if (damage && newest_ts == 0)
        backup_restoring_fail(state, STATUS_CORRUPTION,
                              "%s, and the intact manifests give no moment; put back a good copy",
                              damage);
    else if (state->report.continued_ts && state->report.uncovered)
        backup_restoring_fail(state, STATUS_NOT_FOUND,
                              "the backup no longer covers the moment of the unfinished restore "
                              "into this prefix; add --abandon to give that up");
    else if (damage && state->report.uncovered)
        backup_restoring_fail(state, STATUS_NOT_FOUND,
                              "%s, and the intact manifests do not cover that moment", damage);
    else if (!state->config.at.last_ts && backup_archive_may_hide_newer(state->config.archive))
        backup_restoring_fail(
            state, STATUS_CORRUPTION,
            "%s, so the backup's newest moment may be lost. Put back a good copy, or restore the "
            "newest one that the intact manifests give with --at %" PRIu64,
            damage, newest_ts);
    else if (newest_ts == 0)
        backup_restoring_fail(
            state, STATUS_NOT_FOUND,
            "the backup is incomplete: its first copy of all keys never finished");
    else if (state->report.uncovered)
        backup_restoring_fail(state, STATUS_NOT_FOUND, "the backup does not cover that moment");
    return state->config.prefix.len > 0 ? PLAN : ASK;
}

static void resume(struct backup_restore *restore, uint64_t at_ts) {
    struct backup_restoring *state = &restore->state;
    if (lowest_restorable(restore, (struct backup_window){at_ts, at_ts}) == 0) {
        backup_restoring_fail(state, STATUS_EXISTS,
                              "a restore of another backup has begun in this cluster; run that one "
                              "again, or start a new cluster");
    } else if (state->config.at.last_ts && at_ts != state->report.at_ts) {
        backup_restoring_fail(state, STATUS_EXISTS,
                              "a restore of another moment has begun in this cluster; finish it "
                              "with --at %" PRIu64 ", or start a new cluster",
                              at_ts);
    } else {
        state->report.at_ts = at_ts;
        restore->resumes = state->report.begun = true;
    }
}

static enum step step_ask(struct backup_restore *restore) {
    struct backup_restoring *state = &restore->state;
    if (!has_asked(restore, CONTROL_FACTS)) return ASK;
    restore->is_awaited = restore->call.facts.restore_id == CONTROL_RESTORE_AWAITED;
    if (state->config.only_closes && restore->call.facts.restoring && !restore->is_awaited)
        return OVER;
    if (state->config.only_closes) return LOOK;
    uint64_t at_ts = restore->call.facts.restore_id ^ id_mask(restore);
    if (restore->call.facts.cluster_version < catalog_of(restore)->cluster_version)
        backup_restoring_fail(state, STATUS_UNSUPPORTED,
                              "the backup needs cluster version %u, and this cluster has %u; "
                              "upgrade it first",
                              catalog_of(restore)->cluster_version,
                              restore->call.facts.cluster_version);
    else if (restore->call.facts.restoring && !restore->is_awaited)
        resume(restore, at_ts);
    else
        state->report.finished_before = at_ts == state->report.at_ts;
    if (state->report.finished_before) return FINISH;
    return restore->resumes ? PLAN : LOOK;
}

static enum step step_plan(struct backup_restore *restore) {
    struct backup_restoring *state = &restore->state;
    if (backup_call_begins(&restore->call))
        backup_archive_plan_intact(state->config.archive, state->report.at_ts,
                                   restore->checks_pieces ? &restore->check : NULL, &state->plan,
                                   backup_call_answer, &restore->call);
    if (!backup_call_succeeded(&restore->call)) {
        state->report.damaged = state->report.over && backup_is_damage(state->report.status);
        return PLAN;
    }
    backup_pages_open(&restore->pages, slice_from_buf(&state->plan.placement));
    backup_layers_start(&restore->layers);
    uint64_t stored_bytes = 0;
    for (size_t i = 0; i < state->plan.piece_count; i++) {
        state->report.expected_bytes += state->plan.pieces[i].row_bytes;
        stored_bytes += state->plan.pieces[i].bytes;
    }
    state->is_plain = stored_bytes > state->report.expected_bytes / 8 * 7;
    return REDUCE;
}

static void plan_again(struct backup_restore *restore) {
    struct backup_restoring *state = &restore->state;
    backup_sender_done(&restore->sender);
    backup_prefix_free(restore->prefix);
    restore->prefix = NULL;
    backup_fill_free(restore->fill);
    restore->fill = NULL;
    restore->resumes |= state->report.begun;
    state->report = (struct backup_restore_report){.at_ts = state->report.at_ts,
                                                   .continued_ts = state->report.continued_ts,
                                                   .begun = state->report.begun,
                                                   .checked = &restore->check.found,
                                                   .error = ""};
    memory_free(restore->splits.keys); /* they borrow from the plan */
    restore->splits = (struct backup_splits){0};
    restore->splits_sent = 0;
    restore->spread = (struct backup_spread){0};
    backup_layers_clear(&restore->layers);
    backup_plan_done(&state->plan);
    state->due_us = state->now_us;
    restore->step = PLAN;
    backup_call_reset(&restore->call);
}

static void plan_again_after_damage(struct backup_restore *restore) {
    const struct backup_restoring *state = &restore->state;
    if (!state->report.damaged || restore->checks_pieces) return;
    if (state->report.begun && !state->config.shares) return;
    restore->checks_pieces = true;
    plan_again(restore);
}

/* The backup's newest moment may have moved on since a run that has left a ledger half restored. */
static void return_to_unfinished_moment(struct backup_restore *restore) {
    struct backup_restoring *state = &restore->state;
    const struct backup_window moment = {state->unfinished_ts, state->unfinished_ts};
    if (state->unfinished_ts == 0 || state->unfinished_ts == state->report.at_ts ||
        state->config.at.last_ts || state->report.begun || lowest_restorable(restore, moment) == 0)
        return;
    state->config.at = moment;
    state->report.at_ts = state->unfinished_ts;
    plan_again(restore);
}

static enum step step_reduce(struct backup_restore *restore) {
    if (!backup_layers_reduce(&restore->layers)) return REDUCE;
    return restore->state.config.prefix.len > 0 ? WRITE : CLOSE;
}

/* ---- an empty cluster ---- */

static enum step refuse_used_cluster(struct backup_restore *restore) {
    restore->state.report.begun = false;
    backup_restoring_fail(&restore->state, STATUS_EXISTS,
                          "the cluster is not empty: it has been written to. Start a new cluster%s",
                          restore->state.config.is_of_standby
                              ? ", or give the standby's --placement"
                              : ", or restore some keys into this one with --prefix");
    return OVER;
}

/* By a second run that began at the same time. Cancelling would then open a cluster that is half
 * restored, so the comparison of hashes decides instead. Without a row, the range has a safe point.
 */
static bool may_be_imported(const struct backup_restore *restore, struct slice rows) {
    struct decoder in = decoder_make(rows);
    struct range_export_row row;
    return !range_export_row_decode(&in, &row) || row.ts <= restore->state.report.at_ts;
}

/* Any history counts: a deletion would hide the older version that is restored under it, and a
 * request record would answer a retry. Only a range that was written to has a safe point. */
static enum step step_look(struct backup_restore *restore) {
    const struct router_export_config all = {
        .until = restore->call.facts.now_ts, .records = true, .page_bytes = 1};
    if (!restore->look) restore->look = router_export_new(restore->state.config.router, &all);
    struct router_export_result page;
    enum router_export_state progress;
    do
        progress = backup_restoring_poll(&restore->state, restore->look, &page);
    while (progress == ROUTER_EXPORT_PAGE && page.rows.len == 0);
    if (progress == ROUTER_EXPORT_WAITING || restore->state.report.over) return restore->step;
    bool imported = may_be_imported(restore, page.rows);
    router_export_free(restore->look);
    restore->look = NULL;
    if (progress == ROUTER_EXPORT_DONE && restore->state.config.only_closes)
        return restore->step == LOOK ? CLOSE : OVER;
    if (progress == ROUTER_EXPORT_DONE) return restore->step == LOOK ? PLAN : SPLIT;
    /* The rows may be those of a process that has begun since this one asked. */
    if (restore->step == LOOK && restore->state.config.shares && restore->looks++ == 0) return ASK;
    if (restore->is_awaited) return CANCEL;
    if (restore->step == LOOK) return refuse_used_cluster(restore);
    if (!imported && restore->state.config.shares) /* others may have begun to fill it */
        backup_restoring_fail_as_used(&restore->state);
    return imported ? SPLIT : CANCEL;
}

static enum step step_close(struct backup_restore *restore) {
    struct backup_restoring *state = &restore->state;
    const struct backup_call *call = &restore->call;
    state->report.begun = true;
    restore->is_awaited = state->config.only_closes;
    state->report.restore_id = restore_id(restore);
    if (!ask_placement(restore, CONTROL_RESTORE_BEGIN)) return CLOSE;
    /* The last request of the killed run came late. FINISH refuses any other cause. */
    state->report.finished_before =
        call->status == STATUS_EXISTS && (restore->resumes || state->config.shares);
    if (state->report.finished_before) return FINISH;
    if (!backup_call_succeeded(&restore->call)) {
        state->report.begun = restore->resumes;
        return CLOSE;
    }
    state->begun_ts = state->config.is_of_standby ? state->report.at_ts : call->facts.now_ts;
    return restore->resumes ? SPLIT : LOOK_AGAIN;
}

static enum step step_cancel(struct backup_restore *restore) {
    return has_asked(restore, CONTROL_RESTORE_CANCEL) ? refuse_used_cluster(restore) : CANCEL;
}

/* ---- the rows ---- */

/* Smaller where that gives each node several. */
static uint64_t split_bytes_of(const struct backup_restore *restore) {
    const uint64_t bytes = restore->state.report.expected_bytes;
    if (restore->state.config.split_bytes) return restore->state.config.split_bytes;
    uint64_t shared = bytes / RANGES_PER_NODE / max_u64(restore->call.facts.node_count, 1);
    uint64_t least = min_u64(max_u64(shared, 16U << 20), 48U << 20);
    return min_u64(max_u64(bytes / 4096, least), 256U << 20);
}

/* One at a time, since each cuts the range that the one before has made. */
static enum step step_split(struct backup_restore *restore) {
    const struct backup_restoring *state = &restore->state;
    if (!restore->splits.keys)
        restore->splits = backup_splits_choose(&state->plan, split_bytes_of(restore));
    if (restore->sender.count > 0) return SPLIT;
    if (restore->splits_sent == restore->splits.count) return SPREAD;
    struct slice key = restore->splits.keys[restore->splits_sent++];
    backup_sender_add(&restore->sender, &(struct backup_send){.op = ROUTER_SPLIT, .start = key});
    return SPLIT;
}

static enum step step_spread(struct backup_restore *restore) {
    struct backup_restore_report *report = &restore->state.report;
    report->range_count = restore->splits.count + 1;
    uint32_t nodes = max_u64(restore->call.facts.node_count, 1);
    report->spreading =
        restore->splits.count > 0 && !backup_spread_poll(&restore->spread, &restore->state, nodes);
    return report->spreading ? SPREAD : FILL;
}

static enum step step_fill(struct backup_restore *restore) {
    if (!restore->fill) restore->fill = backup_fill_new(&restore->layers, &restore->sender);
    if (!backup_fill_poll(restore->fill)) return FILL;
    return restore->state.config.shares ? FINISH : SEAL;
}

/* Watches, snapshots and guards from the lost cluster then hear that their history is gone. */
static enum step step_seal(struct backup_restore *restore) {
    const struct backup_send seal = {.op = ROUTER_IMPORT, .seals = true};
    if (backup_call_begins(&restore->call)) backup_sender_add(&restore->sender, &seal);
    return restore->sender.count == 0 ? FINISH : SEAL;
}

static enum step step_finish(struct backup_restore *restore) {
    if (restore->state.config.is_of_standby) return OVER;
    if (!has_asked(restore, CONTROL_RESTORE_FINISH)) return FINISH;
    if (restore->pages.next_part == 0 || !restore->call.facts.restoring) return OVER;
    backup_pages_turn(&restore->pages);
    backup_call_repeat(&restore->call, 0);
    return FINISH;
}

static enum step step_write(struct backup_restore *restore) {
    if (!restore->prefix)
        restore->prefix = backup_prefix_new(&restore->layers, &restore->unfinished);
    return backup_prefix_poll(restore->prefix) ? OVER : WRITE;
}

/* ---- a cluster that opens meanwhile ---- */

/* Another run, or a killed one's late request, may open the cluster. The nodes then refuse imports
 * just as they do before they have heard of the restore, so only placement can tell. */
static void recheck(struct backup_restore *restore) {
    struct backup_restoring *state = &restore->state;
    struct backup_call *call = &restore->recheck;
    const bool has_cause = state->config.shares || state->report.trouble || call->first_us;
    if ((restore->step != FILL && restore->step != SEAL) || !has_cause ||
        !backup_call_ask(call, &(struct control_request){.op = CONTROL_FACTS}))
        return;
    if (call->status == STATUS_OK && !call->facts.restoring) {
        state->report.finished_before = true;
        restore->step = FINISH;
        backup_call_repeat(&restore->call, 0);
    }
    backup_call_repeat(call, RECHECK_US);
}

/* ---- the owner's side ---- */

static enum step (*const steps[OVER])(struct backup_restore *) = {
    [OPEN] = step_open,     [ASK] = step_ask,      [PLAN] = step_plan,       [LOOK] = step_look,
    [REDUCE] = step_reduce, [CLOSE] = step_close,  [LOOK_AGAIN] = step_look, [CANCEL] = step_cancel,
    [SPLIT] = step_split,   [FILL] = step_fill,    [SEAL] = step_seal,       [FINISH] = step_finish,
    [WRITE] = step_write,   [SPREAD] = step_spread};

uint64_t backup_restore_tick(struct backup_restore *restore, uint64_t now_us) {
    struct backup_restoring *state = &restore->state;
    backup_restoring_begin_tick(state, now_us);
    while (!state->report.over) {
        enum step next = steps[restore->step](restore);
        if (next == restore->step) break;
        restore->step = next;
        backup_call_reset(&restore->call);
        if (next == OVER) state->report.over = true;
    }
    plan_again_after_damage(restore);
    return_to_unfinished_moment(restore);
    backup_sender_tick(&restore->sender);
    recheck(restore);
    return state->report.over ? UINT64_MAX : state->due_us;
}

struct backup_restore_report backup_restore_report(const struct backup_restore *restore) {
    return restore->state.report;
}

struct backup_restore *backup_restore_new(const struct backup_restore_config *config) {
    struct backup_restore *restore = MEMORY_NEW(struct backup_restore);
    struct backup_restoring *state = &restore->state;
    backup_restoring_init(state, config);
    backup_ledgers_widen(state);
    config = &state->config;
    restore->call.state = restore->recheck.state = state;
    restore->step = config->only_closes ? ASK : OPEN;
    prefix_assign_end(&state->prefix_end, config->prefix, config->is_of_tuple);
    state->report.checked = &restore->check.found;
    restore->checks_pieces = config->prefix.len == 0 && !config->shares;
    state->claimant = config->shares ? config->entropy[0] | 1U : 0;
    restore->check = (struct backup_plan_check){config->prefix, slice_from_buf(&state->prefix_end)};
    backup_layers_init(&restore->layers, state);
    backup_sender_init(&restore->sender, state);
    restore->unfinished.sender = &restore->sender;
    return restore;
}

void backup_restore_free(struct backup_restore *restore) {
    if (!restore) return;
    backup_call_done(&restore->recheck);
    backup_sender_done(&restore->sender);
    router_export_free(restore->look);
    backup_fill_free(restore->fill);
    backup_prefix_free(restore->prefix);
    backup_layers_done(&restore->layers);
    memory_free(restore->splits.keys);
    backup_call_done(&restore->call);
    backup_pages_done(&restore->pages);
    buf_done(&restore->check.found.problems);
    backup_restoring_done(&restore->state);
    memory_free(restore);
}
