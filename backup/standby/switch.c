/* The steps of a switch. Each is polled until it returns its successor:
 *
 *   a switch       ASK OPEN PROVE DEMOTE AWAIT MARK
 *   its undoing    ASK OPEN MARK REINSTATE
 *
 * PROVE waits for a new moment, so that an agent that is down costs no outage. DEMOTE's answer has
 * a timestamp above every write, since the oracle tells the demotion with all later ones. A backup
 * passes that timestamp only when the locks below it are resolved, which its agent sees to. */
#include "backup/standby/switch.h"

#include "backup/archive/following/following.h"
#include "backup/restore/call.h"
#include "base/memory.h"

#define POLL_US 100000U

enum step { ASK, OPEN, PROVE, DEMOTE, AWAIT, MARK, REINSTATE, OVER };

struct backup_switch {
    struct backup_switch_config config;
    struct backup_restoring state;
    enum step step;
    struct backup_call call;
    uint64_t look_us;
    struct role_record own; /* what it tells placement */
    bool is_demoted;
};

static const struct backup_catalog *catalog_of(const struct backup_switch *switching) {
    return backup_archive_catalog(switching->config.archive);
}

static bool has_asked(struct backup_switch *switching, enum control_op op) {
    const struct control_request request = {.op = op, .role = switching->own};
    return backup_call_ask(&switching->call, &request) && backup_call_succeeded(&switching->call);
}

static enum step refuse(struct backup_switch *switching, const char *text) {
    backup_restoring_fail(&switching->state, STATUS_MISMATCH, "%s", text);
    return OVER;
}

static enum step step_ask(struct backup_switch *switching) {
    const struct backup_call *call = &switching->call;
    if (!has_asked(switching, CONTROL_ROLE)) return ASK;
    if (call->role.role == CLUSTER_STANDBY || call->facts.restoring)
        return refuse(switching, "this cluster is not a primary; give the primary's --placement");
    switching->own = call->role;
    switching->is_demoted = call->role.role == CLUSTER_DEMOTED;
    if (!switching->is_demoted) switching->own.owner = call->facts.now_ts;
    if (switching->config.archive) return OPEN;
    return switching->is_demoted ? REINSTATE : OVER;
}

static bool has_opened(struct backup_switch *switching) {
    struct backup_call *call = &switching->call;
    if (switching->state.now_us < switching->look_us)
        backup_restoring_wait(&switching->state, switching->look_us, SLICE_EMPTY);
    else if (backup_call_begins(call))
        backup_archive_open(switching->config.archive, backup_call_answer, call);
    return backup_call_succeeded(call);
}

static enum step step_open(struct backup_switch *switching) {
    if (!has_opened(switching)) return OPEN;
    const struct backup_catalog *catalog = catalog_of(switching);
    if (catalog->cluster_id != switching->call.facts.cluster_id)
        return refuse(switching, "this location holds no backup of this cluster; check --from");
    if (switching->is_demoted && catalog->backup_id != switching->own.backup_id)
        return refuse(switching, "the switch has begun through another backup; check --from");
    switching->own.backup_id = catalog->backup_id;
    if (!switching->config.cancels) return switching->is_demoted ? DEMOTE : PROVE;
    if (switching->is_demoted) return MARK;
    switching->own.owner = catalog->handover.switch_id; /* it may have been cancelled by force */
    return catalog->handover.last_ts ? MARK : OVER;
}

/* Until the backup has the timestamp of placement's last answer, or this switch has ended in it. */
static enum step step_await(struct backup_switch *switching) {
    if (!has_opened(switching)) return switching->step;
    const struct backup_catalog *catalog = catalog_of(switching);
    if (switching->step == AWAIT && catalog->handover.switch_id >= switching->own.owner)
        return MARK;
    if (catalog->handover.closed_by)
        return refuse(switching, "a standby was promoted without the end of a switch, and may lack "
                                 "this cluster's last writes");
    if (backup_catalog_newest_moment(catalog) >= switching->call.facts.now_ts)
        return switching->step == PROVE ? DEMOTE : MARK;
    backup_call_reset(&switching->call);
    switching->look_us = switching->state.now_us + switching->config.poll_us;
    backup_restoring_wait(&switching->state, switching->look_us, SLICE_EMPTY);
    return switching->step;
}

static enum step step_demote(struct backup_switch *switching) {
    switching->is_demoted = true;
    return has_asked(switching, CONTROL_DEMOTE) ? AWAIT : DEMOTE;
}

static enum step step_mark(struct backup_switch *switching) {
    struct backup_call *call = &switching->call;
    const struct backup_handover step = {switching->own.owner,
                                         switching->config.cancels ? 0 : call->facts.now_ts};
    if (backup_call_begins(call))
        backup_archive_hand_over(switching->config.archive, &step, backup_call_answer, call);
    if (!backup_call_succeeded(call)) return MARK;
    return switching->config.cancels && switching->is_demoted ? REINSTATE : OVER;
}

static enum step step_reinstate(struct backup_switch *switching) {
    return has_asked(switching, CONTROL_REINSTATE) ? OVER : REINSTATE;
}

static enum step (*const steps[OVER])(struct backup_switch *) = {
    [ASK] = step_ask,     [OPEN] = step_open, [PROVE] = step_await,        [DEMOTE] = step_demote,
    [AWAIT] = step_await, [MARK] = step_mark, [REINSTATE] = step_reinstate};

uint64_t backup_switch_tick(struct backup_switch *switching, uint64_t now_us) {
    backup_restoring_begin_tick(&switching->state, now_us);
    while (!switching->state.report.over) {
        const enum step next = steps[switching->step](switching);
        if (next == switching->step) break;
        backup_call_reset(&switching->call);
        switching->step = next;
        if (next == OVER) switching->state.report.over = true;
    }
    return switching->state.due_us;
}

struct backup_switch_report backup_switch_report(const struct backup_switch *switching) {
    const struct backup_restore_report *own = &switching->state.report;
    const bool has_switched = own->over && own->status == STATUS_OK && !switching->config.cancels;
    return (struct backup_switch_report){
        .is_demoted = switching->is_demoted,
        .awaits_backup = switching->step == PROVE || switching->step == AWAIT,
        .trouble = own->trouble,
        .over = own->over,
        .status = own->status,
        .error = own->error,
        .last_ts = has_switched ? catalog_of(switching)->handover.last_ts : 0,
        .was_needless = switching->config.cancels && !switching->is_demoted};
}

struct backup_switch *backup_switch_new(const struct backup_switch_config *config) {
    struct backup_switch *switching = MEMORY_NEW(struct backup_switch);
    switching->config = *config;
    if (!config->poll_us) switching->config.poll_us = POLL_US;
    backup_restoring_init(&switching->state, &(struct backup_restore_config){
                                                 .control = config->control,
                                                 .retry_us = switching->config.poll_us / 2});
    switching->call.state = &switching->state;
    return switching;
}

void backup_switch_free(struct backup_switch *switching) {
    if (!switching) return;
    backup_call_done(&switching->call);
    backup_restoring_done(&switching->state);
    memory_free(switching);
}
