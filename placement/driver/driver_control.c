/* What backups, feeds and restores ask of the leading member (base/control/control.h). A request
 * first waits for a timestamp, which also proves the lease. One that changes something then goes
 * through the log, among the requests of admins. */
#include <inttypes.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "placement/driver/internal.h"
#include "placement/service/node_names.h"
#include "placement/service/service.h"
#include "placement/state/backup.h"
#include "placement/state/configuration.h"
#include "placement/state/policy.h"
#include "placement/state/role_copy.h"
#include "placement/state/roles.h"

/* By so much the lost oracle may have been ahead of both its last backup and this clock. The time
 * in timestamps stands still for as long, and dead routers' locks do not run out meanwhile. */
#define RESTORE_MARGIN_TS (UINT64_C(10000) << PLACEMENT_TIMESTAMP_COUNTER_BITS)
#define CONFIGURATION_BYTES_MAX (PLACEMENT_COMMAND_BYTES_MAX - 1024)

struct control_call {
    struct placement_driver *driver;
    struct placement_request_id id;
    struct buf bytes; /* of the request, which borrows from them */
    struct placement_control control;
    struct buf text, backup;
    struct history_hold own[HISTORY_HOLDS_OF_TENANT_MAX]; /* of a tenant's list */
    bool ends_silence; /* of a backup, whose copies at the nodes are then too old */
    struct control_reply reply;
    control_done_fn *done;
    void *ctx;
};

/* Released programs act on the answer to ROLE. Routers take a drill for an emptied cluster, so that
 * the pair's clients avoid it. `standby close` repeats the backup's id, which must not let it pass
 * for that backup's agent. */
static struct role_record told_role(const struct control_call *call) {
    const struct placement_history *history = &call->driver->state.history;
    const struct control_request *asked = &call->control.request;
    struct role_record role = history->role;
    if (asked->op != CONTROL_ROLE || role.role != CLUSTER_PRIMARY) return role;
    if (asked->is_delegated && role.backup_id) role.backup_id = CONTROL_UNNAMED_BACKUP;
    if (history->restore_id == CONTROL_RESTORE_DRILL) role.backup_id = role.promoted_ts = 0;
    return role;
}

static void answer_take(struct control_call *call, enum status status) {
    const struct placement_state *state = &call->driver->state;
    if (status && call->text.len == 0) buf_printf(&call->text, "%s", status_text(status));
    call->reply.status = status;
    call->reply.text = slice_from_buf(&call->text);
    call->reply.facts = (struct control_facts){
        .now_ts = call->control.now_ts,
        .cluster_id = state->cluster_id,
        .cluster_version = state->range_version,
        .node_count = placement_state_present(state),
        .permitted_ts = state->history.permitted_ts,
        .restore_id = state->history.restore_id,
        .restoring = placement_history_restoring(&state->history),
    };
    call->reply.has_role = control_op_is_of_role(call->control.request.op);
    call->reply.role = told_role(call);
    call->done(call->ctx, &call->reply);
    buf_done(&call->bytes);
    buf_done(&call->text);
    buf_done(&call->backup);
    memory_free(call);
}

static bool hands_over(const struct placement_state *state) {
    return state->history.role.role == CLUSTER_DEMOTED;
}

/* ---- questions ---- */

/* What a restored placement would not hear from the nodes themselves. */
static void encode_nodes(struct buf *out, const struct placement_state *state) {
    for (uint32_t i = 0; i < state->node_count; i++) {
        encode_varint(out, state->nodes[i].node_id);
        encode_u8(out, (uint8_t)state->nodes[i].state);
        encode_bytes(out, slice_from_buf(&state->nodes[i].name));
        encode_bytes(out, slice_from_buf(&state->nodes[i].labels));
        encode_varint(out, state->nodes[i].weight_millis);
    }
}

static uint64_t checksum_of_nodes(const struct placement_state *state) {
    struct buf bytes = {0};
    encode_nodes(&bytes, state);
    const uint64_t checksum = checksum64(slice_from_buf(&bytes));
    buf_done(&bytes);
    return checksum;
}

/* The low half is the policy's revision, and the high half stands for all else. Revisions compare
 * only within a term and a cluster version. A demotion counts as a change, so that the standby gets
 * the last positions of the feeds. */
static uint64_t digest_of(const struct placement_driver *driver, struct buf *scratch) {
    placement_configuration_encode(scratch, &driver->state, SLICE_EMPTY);
    if (hands_over(&driver->state)) encode_u64(scratch, driver->state.history.restore_phase);
    encode_u64(scratch, checksum_of_nodes(&driver->state));
    encode_u64(scratch, driver->serving_term);
    encode_u32(scratch, driver->state.range_version);
    return (checksum64(slice_from_buf(scratch)) | 1) << 32 |
           (uint32_t)access_policy_summary(driver->state.policy).revision;
}

static bool add_addition(struct control_call *call) {
    const struct placement_state *state = &call->driver->state;
    const struct control_request *asked = &call->control.request;
    if (!placement_policy_may_be_large(state) || asked->digest >> 32 != call->reply.digest >> 32)
        return false;
    placement_backup_encode_addition(state->policy, (uint32_t)asked->digest, &call->backup);
    if (call->backup.len > asked->addition_bytes_max) return false;
    call->reply.backup = slice_from_buf(&call->backup);
    return true;
}

static enum status add_backup(struct control_call *call) {
    struct placement_driver *driver = call->driver;
    call->reply.digest = digest_of(driver, &call->backup);
    size_t policy_bytes =
        min_u64(access_policy_whole_bytes(driver->state.policy), ACCESS_POLICY_BYTES_MAX);
    bool fits = call->backup.len + policy_bytes <= CONFIGURATION_BYTES_MAX;
    if (call->reply.digest == call->control.request.digest || add_addition(call)) return STATUS_OK;
    const struct placement_backup backup = {.term = driver->serving_term,
                                            .wall_ms = placement_driver_wall_ms(driver),
                                            .state = driver->state};
    placement_backup_encode(&backup, &call->backup);
    if (!fits || call->backup.len > PLACEMENT_BACKUP_BYTES_MAX) {
        buf_printf(&call->text, "placement's state is too large for a backup: remove some rules");
        return STATUS_TOO_LARGE;
    }
    call->reply.backup = slice_from_buf(&call->backup);
    return STATUS_OK;
}

static void list_holds(struct control_call *call) {
    const struct placement_history *history = &call->driver->state.history;
    const struct slice tenant = call->control.request.hold.tenant;
    uint32_t count = 0;
    for (uint32_t i = 0; i < history->hold_count && count < HISTORY_HOLDS_OF_TENANT_MAX; i++)
        if (slice_equal(history->holds[i].tenant, tenant)) call->own[count++] = history->holds[i];
    call->reply.holds = tenant.len > 0 ? call->own : history->holds;
    call->reply.hold_count = tenant.len > 0 ? count : history->hold_count;
    call->reply.others_left_out = call->reply.hold_count < history->hold_count;
}

static void name_continuous_backup(struct control_call *call) {
    const struct placement_history *history = &call->driver->state.history;
    if (history->restore_id == CONTROL_RESTORE_DRILL) return; /* see told_role */
    call->reply.holds = placement_role_backup_hold(history);
    call->reply.hold_count = call->reply.holds != NULL;
}

static enum status answer_question(struct control_call *call) {
    if (call->control.request.op == CONTROL_ROLE) {
        name_continuous_backup(call);
        call->reply.successor = call->driver->state.history.successor;
    }
    if (call->control.request.op == CONTROL_BACKUP) return add_backup(call);
    if (call->control.request.op == CONTROL_LIST) list_holds(call);
    return STATUS_OK;
}

/* ---- changes ---- */

/* `applied` frees the call. */
static void propose_take(struct control_call *call, const struct control_request *request,
                         placement_admin_fn *applied) {
    struct placement_admin_waits *waits = &call->driver->admin_waits;
    const struct placement_command command = {.kind = PLACEMENT_CONTROL,
                                              .control = {call->control.now_ts, *request},
                                              .request_id = call->id};
    struct placement_admin_wait wait = {.done = applied, .ctx = call};
    if (waits->count == PLACEMENT_ADMIN_WAITS_MAX ||
        placement_driver_propose(call->driver, &command, &wait.id) != STATUS_OK)
        answer_take(call, STATUS_BUSY);
    else
        waits->items[waits->count++] = wait;
}

static void hold_changed(void *ctx, const struct placement_admin_reply *outcome) {
    struct control_call *call = ctx;
    buf_assign(&call->text, outcome->text);
    if (outcome->status == STATUS_OK)
        call->reply.holds =
            placement_history_find(&call->driver->state.history, call->control.request.hold.name);
    call->reply.hold_count = call->reply.holds != NULL;
    const struct placement_state *state = &call->driver->state;
    if (call->control.request.op == CONTROL_ACQUIRE && state->history.origin_shift)
        call->reply.origin_id = state->cluster_id ^ state->history.origin_shift;
    if (call->ends_silence) placement_driver_outdate_copies(call->driver);
    if (call->control.request.op == CONTROL_MOVE && outcome->status == STATUS_NOT_FOUND)
        call->reply.dropped_ts = max_u64(state->stamps.drop, 1);
    if (call->control.request.op == CONTROL_MOVE && call->reply.holds)
        call->reply.awaits_copies = placement_driver_awaits_copies(call->driver, call->reply.holds);
    answer_take(call, outcome->status);
}

/* A demoted primary gives a feed no changes, so the feed is told where they are. It may still store
 * how far it has got. */
static enum status check_feed_at_demoted(struct control_call *call) {
    const struct placement_history *history = &call->driver->state.history;
    const struct control_request *asked = &call->control.request;
    if (history->role.role != CLUSTER_DEMOTED || asked->hold.kind != HISTORY_HOLD_FEED)
        return STATUS_OK;
    const struct history_hold *hold = placement_history_find(history, asked->hold.name);
    const bool only_asks = asked->op == CONTROL_MOVE && hold &&
                           asked->hold.progress_ts <= hold->progress_ts &&
                           (asked->hold.note.len == 0 || slice_equal(asked->hold.note, hold->note));
    if (asked->op != CONTROL_ACQUIRE && !only_asks) return STATUS_OK;
    if (!history->successor) {
        buf_printf(&call->text, "the cluster has switched over to its standby; once that is "
                                "promoted, run the feed with its --placement");
        return STATUS_BUSY;
    }
    buf_printf(&call->text,
               "cluster %016" PRIx64 " has replaced this one. After a planned switch, run the feed "
               "with that cluster's --placement; otherwise replace the feed there",
               history->successor);
    return STATUS_INVALID;
}

static void change_hold(struct control_call *call) {
    const struct control_request *asked = &call->control.request;
    enum status status = placement_history_check_request(&call->control, &call->text);
    const struct placement_driver *driver = call->driver;
    if (status == STATUS_OK && driver->state.history.role.role == CLUSTER_STANDBY &&
        asked->op == CONTROL_ACQUIRE && !history_hold_is_of_scan(&asked->hold)) {
        buf_printf(&call->text, "the cluster is a standby: run backups and feeds at its primary");
        status = STATUS_INVALID;
    }
    if (status == STATUS_OK) status = check_feed_at_demoted(call);
    const struct history_hold *hold =
        placement_history_find(&driver->state.history, asked->hold.name);
    call->ends_silence = hold && asked->op == CONTROL_MOVE && asked->hold.note.len > 0 &&
                         placement_role_copy_may_lag(hold, call->control.now_ts);
    placement_history_limit_ended_scan(&call->control);
    placement_driver_allow_for_copies(driver, &call->control.request.hold);
    if (status != STATUS_OK ||
        placement_history_can_skip(&driver->state.history, &call->control, driver->young_scan_ms))
        answer_take(call, status);
    else
        propose_take(call, &(struct control_request){.op = asked->op, .hold = asked->hold},
                     hold_changed);
}

static bool closes(const struct control_request *request) {
    return request->op == CONTROL_RESTORE_BEGIN || request->op == CONTROL_PROMOTE;
}

/* Whether the applied state, and the call's timestamp, are what the request asks for. */
static bool is_in_phase(const struct control_call *call) {
    const struct placement_history *history = &call->driver->state.history;
    const struct control_request *asked = &call->control.request;
    bool restoring = placement_history_restoring(history);
    bool same = history->restore_id == asked->restore_id;
    if (asked->op == CONTROL_PROMOTE && history->role.owner != asked->role.owner) return false;
    if (closes(asked)) return restoring && same && call->control.now_ts > asked->above_ts;
    if (asked->op == CONTROL_DEMOTE)
        return placement_history_is_demoted_for(history, asked->role.owner, asked->successor);
    if (asked->op == CONTROL_REINSTATE)
        return history->role.owner == asked->role.owner && history->role.role == CLUSTER_PRIMARY;
    return asked->op != CONTROL_FOLLOW && !restoring && same;
}

static enum status check_nodes_heard(struct control_call *call) {
    uint64_t node_id = placement_driver_node_behind_restore(call->driver);
    if (node_id == 0) return STATUS_OK;
    buf_printf(&call->text, "node %s has not yet received the cluster's new state",
               placement_state_word(&call->driver->state, node_id).text);
    return STATUS_BUSY;
}

static void phase_changed(void *ctx, const struct placement_admin_reply *outcome) {
    struct control_call *call = ctx;
    const struct control_request *asked = &call->control.request;
    enum status status = outcome->status;
    buf_assign(&call->text, outcome->text);
    if (status == STATUS_OK && asked->op != CONTROL_FOLLOW) status = check_nodes_heard(call);
    /* The call's timestamp is from before the oracle was raised, or before the demotion. */
    if (status == STATUS_OK && (closes(asked) || asked->op == CONTROL_DEMOTE)) status = STATUS_BUSY;
    answer_take(call, status);
}

/* What the log gets in place of the request's backup. */
static enum status encode_configuration(struct control_call *call) {
    struct buf parts = {0};
    struct buf policy = {0};
    struct placement_backup lost = {.parts = &parts};
    enum status status = placement_backup_decode(call->control.request.backup, &lost, &call->text);
    if (status == STATUS_OK && parts.len > 0) {
        encode_u8(&policy, PLACEMENT_CONFIGURATION_OF_PARTS);
        buf_append(&policy, slice_from_buf(&parts));
    } else if (lost.state.policy) {
        access_policy_encode_whole(&policy, lost.state.policy);
    }
    placement_configuration_encode(&call->backup, &lost.state, slice_from_buf(&policy));
    if (call->control.request.op == CONTROL_FOLLOW && hands_over(&lost.state))
        placement_configuration_add_handover(&call->backup, &lost.state);
    placement_state_done(&lost.state);
    buf_done(&parts);
    buf_done(&policy);
    return !status && call->backup.len > CONFIGURATION_BYTES_MAX ? STATUS_TOO_LARGE : status;
}

/* A request without `above_ts` follows no lost oracle: it begins a standby's first copy, or ends a
 * planned switch. */
static uint64_t margin_ts(const struct control_request *asked) {
    const bool may_waive = asked->op == CONTROL_RESTORE_BEGIN || asked->role.is_planned;
    return may_waive && asked->above_ts == 0 ? 1 : RESTORE_MARGIN_TS;
}

static void propose_phase(struct control_call *call) {
    const struct control_request *asked = &call->control.request;
    enum status status = asked->backup.len > 0 ? encode_configuration(call) : STATUS_OK;
    struct control_request request = {.op = asked->op,
                                      .restore_id = asked->restore_id,
                                      .backup = slice_from_buf(&call->backup),
                                      .role = asked->role};
    if (closes(asked) && asked->restore_id != CONTROL_RESTORE_AWAITED)
        request.above_ts = max_u64(asked->above_ts, call->control.now_ts) + margin_ts(asked);
    if (asked->op == CONTROL_FOLLOW)
        request.above_ts = max_u64(asked->role.moment_ts, asked->role.begun_ts) + 1;
    if (asked->op == CONTROL_RESTORE_FINISH)
        request.above_ts = min_u64(asked->above_ts, call->control.now_ts);
    request.more_parts = asked->op != CONTROL_DEMOTE && asked->more_parts;
    if (status != STATUS_OK)
        answer_take(call, status);
    else
        propose_take(call, &request, phase_changed);
}

/* Placement cannot see whether a backup is closed, but it knows whether there was one to follow. */
static bool is_baseless_closing(const struct control_call *call) {
    const struct placement_state *state = &call->driver->state;
    const struct control_request *asked = &call->control.request;
    return asked->op == CONTROL_DEMOTE && asked->is_delegated && !state->history.role.backup_id;
}

static void change_phase(struct control_call *call) {
    const struct control_request *asked = &call->control.request;
    const uint64_t highest_ts =
        max_u64(asked->above_ts, max_u64(asked->role.moment_ts, asked->role.begun_ts));
    if ((!asked->restore_id && asked->op <= CONTROL_RESTORE_CANCEL) ||
        !placement_control_has_sound_role(&call->control) ||
        (asked->op == CONTROL_DEMOTE && asked->role.owner > call->control.now_ts) ||
        highest_ts >> PLACEMENT_TIMESTAMP_COUNTER_BITS >= PLACEMENT_WALL_MS_MAX) {
        buf_printf(&call->text, "the request has no id, or an impossible timestamp");
        answer_take(call, STATUS_INVALID);
    } else if (is_baseless_closing(call)) {
        buf_printf(&call->text, "the cluster has never had a continuous backup, so closing it "
                                "needs the permission admin");
        answer_take(call, STATUS_INVALID);
    } else if (is_in_phase(call)) {
        answer_take(call, check_nodes_heard(call));
    } else if (asked->op == CONTROL_RESTORE_BEGIN &&
               !placement_driver_end_tls_only_leases(call->driver)) {
        buf_printf(&call->text, "routers have not yet learned that a restore is beginning");
        answer_take(call, STATUS_BUSY);
    } else {
        propose_phase(call);
    }
}

void placement_driver_follow_control(struct placement_driver *driver,
                                     const struct placement_control *control) {
    if (!placement_control_is_of_phase(control)) return;
    driver->timestamps.next = max_u64(driver->timestamps.next, control->request.above_ts);
    if (control->request.op == CONTROL_FOLLOW && !control->request.restore_id) return;
    log_info("placement_restore", "restore=%016" PRIx64 " restoring=%d role=%s",
             control->request.restore_id, placement_history_restoring(&driver->state.history),
             cluster_role_name(driver->state.history.role.role));
}

/* ---- the entry point ---- */

static enum status check_cluster(struct control_call *call) {
    if (call->driver->state.born) return STATUS_OK;
    buf_printf(&call->text, "the cluster has no ranges yet: start its nodes first");
    return STATUS_UNAVAILABLE;
}

static void stamped(void *ctx, enum status status, uint64_t first, uint32_t count) {
    struct control_call *call = ctx;
    call->control.now_ts = first;
    if (status == STATUS_NOT_LEADER)
        buf_assign(&call->text, placement_driver_not_leader_text(call->driver));
    if (status == STATUS_OK) status = check_cluster(call);
    if (status == STATUS_OK) placement_driver_hear_follower(call->driver, &call->control.request);
    if (status != STATUS_OK)
        answer_take(call, status);
    else if (placement_control_is_of_hold(&call->control))
        change_hold(call);
    else if (placement_control_is_of_phase(&call->control))
        change_phase(call);
    else
        answer_take(call, answer_question(call));
}

void placement_driver_run_control(struct placement_driver *driver, struct placement_request_id id,
                                  const struct control_request *request, uint64_t now_us,
                                  control_done_fn *done, void *ctx) {
    struct control_call *call = MEMORY_NEW(struct control_call);
    *call = (struct control_call){.driver = driver, .id = id, .done = done, .ctx = ctx};
    control_request_encode(&call->bytes, request);
    if (control_request_decode(slice_from_buf(&call->bytes), &call->control.request))
        answer_take(call, STATUS_INVALID);
    else
        placement_driver_timestamps(driver, 1, now_us, stamped, call);
}

void placement_driver_control(struct placement_driver *driver,
                              const struct control_request *request, uint64_t now_us,
                              control_done_fn *done, void *ctx) {
    placement_driver_run_control(driver, (struct placement_request_id){0}, request, now_us, done,
                                 ctx);
}
