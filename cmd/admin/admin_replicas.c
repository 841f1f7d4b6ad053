/* `flotilla admin range show`, `transfer-leader`, `add-replica`, `remove-replica`, `move-replica`.
 *
 * A change of replicas is an operator of placement, and goes on without this process. The command
 * asks the range's leader how far it is, until the goal is reached, refused, or the time is over.
 * It adds the operator again when a new leader of placement does not know it. */
#include <inttypes.h>
#include <stdio.h>

#include "base/json.h"
#include "base/numbers.h"
#include "base/table.h"
#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/admin/node_names.h"
#include "cmd/admin/print.h"
#include "cmd/admin/range_choice.h"
#include "cmd/commands.h"
#include "placement/plan/plan.h"
#include "program/common.h"
#include "program/dial.h"
#include "range/replica_goal.h"
#include "txn/reserved.h"

/* One request to the range; then the range is looked at again. */
#define REQUEST_US 10000000u
/* A transfer is answered when the other node leads: soon, or it has failed. */
/* Two heartbeats, by default. */
#define REPORT_US 2000000U
#define REPORT_PAUSE_US 10000U
#define TRANSFER_US 2000000u
#define PAUSE_US_MIN 10000u
#define PAUSE_US_MAX 500000u
/* Between looks at a range that changes, and at its operator. */
#define LOOK_US 20000u
#define OPERATOR_LOOK_US 500000u
/* A step that others' absence makes unsafe is refused when they stay away for so long: a leader
 * that was just elected has heard from nobody yet. */
#define UNSAFE_US 3000000u

struct replicas_options {
    struct common_options common;
    char *placement;
    char *from, *to; /* nodes; NULL: the command has none such */
    struct admin_range_choice range;
    uint64_t timeout_s, timeout_ms; /* the one that is not 0 counts */
    bool json, force, watch;
};

#define OPTION(...) OPTION_OF(struct replicas_options, __VA_ARGS__)
#define REPLICAS_SHARED(timeout_s_default)                                             \
    OPTION("timeout-s", CONFIG_U64, timeout_s, timeout_s_default, "s", 1, 86400,       \
           "stop waiting after this long; a change that has begun continues"),         \
        ADMIN_JSON(struct replicas_options), ADMIN_PLACEMENT(struct replicas_options), \
        COMMON_OPTIONS(struct replicas_options)

static const struct config_option list_options[] = {
    ADMIN_RANGE(struct replicas_options),
    ADMIN_WATCH(struct replicas_options),
    REPLICAS_SHARED("5"),
};

static const struct config_option add_options[] = {
    ADMIN_RANGE(struct replicas_options),
    OPTION("node", CONFIG_TEXT, to, NULL, "", 0, 0, "name or id of the node that gets the replica"),
    REPLICAS_SHARED("60"),
};

static const struct config_option remove_options[] = {
    ADMIN_RANGE(struct replicas_options),
    OPTION("node", CONFIG_TEXT, from, NULL, "", 0, 0,
           "name or id of the node that loses its replica; it may be down"),
    OPTION("force", CONFIG_BOOL, force, "false", "", 0, 0,
           "proceed even if one more node failure would then make the range unavailable",
           .flag_only = true),
    REPLICAS_SHARED("60"),
};

static const struct config_option move_options[] = {
    ADMIN_RANGE(struct replicas_options),
    OPTION("from", CONFIG_TEXT, from, NULL, "", 0, 0,
           "name or id of the node that loses its replica; it may be down"),
    OPTION("to", CONFIG_TEXT, to, NULL, "", 0, 0, "name or id of the node that gets the replica"),
    REPLICAS_SHARED("60"),
};

static const struct config_option transfer_options[] = {
    ADMIN_RANGE(struct replicas_options),
    OPTION("to-node", CONFIG_TEXT, to, NULL, "", 0, 0, "name or id of the new leader's node"),
    OPTION("timeout-ms", CONFIG_U64, timeout_ms, "5000", "ms", 1, 600000,
           "give up after this long"),
    ADMIN_JSON(struct replicas_options),
    ADMIN_PLACEMENT(struct replicas_options),
    COMMON_OPTIONS(struct replicas_options),
};

static const struct config_table list_table = {
    .command = "admin range show",
    .synopsis = "Prints a range's replicas as its leader sees them: their nodes, their roles, and "
                "how far each is behind.",
    .examples = "  flotilla admin range show --range 3\n"
                "  flotilla admin range show --key issuer/MUNI-77/ --json\n",
    TABLE_OPTIONS(list_options),
};

static const struct config_table add_table = {
    .command = "admin range add-replica",
    .synopsis = "Adds a replica to a range. It joins as a learner, receives the data, and becomes "
                "a voter once it has caught up. Safe to run again.",
    .examples = "  flotilla admin range add-replica --range 3 --node 4\n",
    TABLE_OPTIONS(add_options),
};

static const struct config_table remove_table = {
    .command = "admin range remove-replica",
    .synopsis = "Removes a range's replica from a node, which deletes its copy of the data. A "
                "leader hands over first. Safe to run again.",
    .examples = "  flotilla admin range remove-replica --range 3 --node 2\n",
    TABLE_OPTIONS(remove_options),
};

static const struct config_table move_table = {
    .command = "admin range move-replica",
    .synopsis = "Moves a range's replica from one node to another. The new replica receives the "
                "data and catches up, then replaces the old one in a single step, so the number of "
                "voters never drops. Safe to run again.",
    .examples = "  flotilla admin range move-replica --range 3 --from 2 --to 4\n"
                "  flotilla admin range move-replica --key issuer/MUNI-77/ --from db2 --to db4\n",
    TABLE_OPTIONS(move_options),
};

static const struct config_table transfer_table = {
    .command = "admin range transfer-leader",
    .synopsis = "Transfers the leadership of a range to another node that has a replica of it, and "
                "waits until that node leads. Safe to run again.",
    .examples = "  flotilla admin range transfer-leader --range 3 --to-node db2\n"
                "  flotilla admin range transfer-leader --key issuer/MUNI-77/ --to-node db2\n",
    TABLE_OPTIONS(transfer_options),
};

/* ---- a command under way ---- */

struct session {
    const struct config_table *table;
    struct replicas_options options;
    struct admin_asker asker;
    struct admin_node_names names; /* none with --json */
    struct range_replica_goal goal;
    struct router_runtime *runtime;
    uint64_t began_us, deadline_us;
    /* ---- of the request under way ---- */
    const struct router_request *request;
    bool answered;
    enum router_code code;
    struct buf text; /* what the last request that failed was told */
    /* ---- the range as last seen ---- */
    struct range_replicas now;
    struct range_descriptor descriptor;
    struct range_replica_progress progress[RANGE_REPLICAS_MAX];
    /* ---- progress ---- */
    char told[512];
    struct buf obstacle; /* that placement knows of; empty: none */
    uint32_t steps;
    uint64_t pause_us;
    uint64_t unsafe_since_us;  /* 0: the last look was not */
    uint64_t operator_id;      /* under which placement knows of it; 0: it does not */
    uint64_t operator_look_us; /* when placement is asked about it next */
};

static uint64_t time_left_us(const struct session *session) {
    uint64_t now_us = rpc_loop_now_us(session->asker.loop);
    return session->deadline_us > now_us ? session->deadline_us - now_us : 0;
}

static void pause_for(struct session *session, uint64_t pause_us) {
    uint64_t left_us = time_left_us(session);
    rpc_loop_pause(session->asker.loop, pause_us < left_us ? pause_us : left_us);
}

/* Longer each time, until a step succeeds. */
static void pause_longer(struct session *session) {
    pause_for(session, session->pause_us);
    session->pause_us *= 2;
    if (session->pause_us > PAUSE_US_MAX) session->pause_us = PAUSE_US_MAX;
}

/* A line of progress, once for as long as nothing else happens. */
static void tell(struct session *session, const char *text) {
    if (session->options.json || strcmp(session->told, text) == 0) return;
    (void)snprintf(session->told, sizeof(session->told), "%s", text);
    uint64_t ms = (rpc_loop_now_us(session->asker.loop) - session->began_us) / 1000;
    struct buf line = buf_from_slice(slice_from_text(text));
    admin_name_nodes(&session->names, &line);
    admin_printf(stdout, "%4" PRIu64 ".%03" PRIu64 " s  range %" PRIu64 ": %s\n", ms / 1000,
                 ms % 1000, session->options.range.id, buf_text(&line));
    buf_done(&line);
    (void)fflush(stdout); /* nobody to tell when stdout is gone */
}

/* ---- requests ---- */

static void keep_replicas(struct session *session, const struct range_replicas *replicas) {
    range_descriptor_copy(&session->descriptor, replicas->descriptor);
    session->now = *replicas;
    session->now.descriptor = &session->descriptor;
    session->now.progress = session->progress;
    for (uint32_t i = 0; i < replicas->progress_count; i++)
        session->progress[i] = replicas->progress[i];
}

static void request_done(void *ctx, const struct router_reply *reply) {
    struct session *session = ctx;
    session->answered = true;
    session->code = reply->code;
    if (reply->code == ROUTER_OK && reply->replicas) keep_replicas(session, reply->replicas);
    buf_clear(&session->text);
    if (reply->code == ROUTER_OK) return;
    buf_assign(&session->text, reply->text);
    if (reply->text.len == 0) buf_printf(&session->text, "it did not answer in time");
}

/* In a turn of the loop, at whose end the router's frames leave. */
static void submit(void *ctx) {
    struct session *session = ctx;
    router_submit(router_runtime_router(session->runtime), session->request,
                  rpc_loop_now_us(session->asker.loop), request_done, session);
}

/* The router answers by the request's deadline at the latest. */
static enum router_code ask(struct session *session, struct router_request *request) {
    uint64_t limit_us = request->op == ROUTER_TRANSFER ? TRANSFER_US : REQUEST_US;
    uint64_t now_us = rpc_loop_now_us(session->asker.loop);
    uint64_t left_us = time_left_us(session);
    request->range_id = session->options.range.id;
    request->deadline_us = now_us + (left_us < limit_us ? left_us : limit_us);
    session->answered = false;
    session->request = request;
    rpc_loop_call(session->asker.loop, submit, session);
    rpc_loop_wait(session->asker.loop, &session->answered);
    session->code = router_runtime_explain(session->runtime, session->code, &session->text);
    return session->code;
}

/* False: the range's leader was not found within the time, or there is no such range. */
static bool look(struct session *session) {
    struct router_request request = {.op = ROUTER_DESCRIBE};
    for (;;) {
        enum router_code code = ask(session, &request);
        if (code == ROUTER_OK) return true;
        if (code == ROUTER_INVALID || code == ROUTER_DENIED || time_left_us(session) == 0)
            return false;
        if (session->table != &list_table) tell(session, "waits for its leader to answer");
        pause_longer(session);
    }
}

/* ---- what is printed ---- */

static void add_replica(const struct session *session, uint32_t index, cJSON *replicas) {
    const struct range_replica_ref *replica = &session->descriptor.replicas[index];
    const struct range_replica_progress *progress =
        range_replica_progress_of(&session->now, replica);
    cJSON *object = json_add_object(replicas, NULL);
    json_add_u64(object, "replica", replica->replica_id);
    json_add_u64(object, "node", replica->node_id);
    json_add_text(object, "role", range_replica_role_name(replica->role));
    json_add_bool(object, "leads", replica->node_id == session->now.leader_node);
    if (!progress) {
        json_add_null(object, "match");
        json_add_null(object, "behind_entries");
        json_add_null(object, "active");
        return;
    }
    json_add_u64(object, "match", progress->match);
    json_add_u64(object, "behind_entries", range_replica_lag(&session->now, progress));
    json_add_bool(object, "active", progress->active);
    json_add_bool(object, "gets_snapshot", progress->gets_snapshot);
    json_add_bool(object, "log_lost", progress->log_lost);
}

static void add_range(const struct session *session, cJSON *object) {
    const struct range_descriptor *descriptor = &session->descriptor;
    json_add_u64(object, "range", descriptor->range_id);
    json_add_u64(object, "leader_node", session->now.leader_node);
    json_add_u64(object, "term", session->now.term);
    json_add_u64(object, "commit_index", session->now.commit_index);
    json_add_u64(object, "conf_version", descriptor->epoch.conf_version);
    json_add_u64(object, "span_version", descriptor->epoch.span_version);
    json_add_bool(object, "joint", descriptor->joint);
    cJSON *replicas = json_add_array(object, "replicas");
    for (uint32_t i = 0; i < descriptor->replica_count; i++)
        add_replica(session, i, replicas);
}

static void print_replica(const struct session *session, const struct range_replica_ref *replica,
                          struct buf *out) {
    const struct range_replica_progress *progress =
        range_replica_progress_of(&session->now, replica);
    buf_printf(out, "replica %" PRIu64 " on node %s: %s", replica->replica_id,
               admin_node_word(&session->names, replica->node_id).text,
               range_replica_role_name(replica->role));
    if (replica->node_id == session->now.leader_node)
        buf_printf(out, ", leads\n");
    else if (!progress)
        buf_printf(out, "\n");
    else if (progress->log_lost)
        buf_printf(out, ", HAS LOST ITS LOG: does not count for a quorum, replace it\n");
    else if (!progress->active)
        buf_printf(out, ", does not answer\n");
    else if (progress->gets_snapshot)
        buf_printf(out, ", receiving a snapshot\n");
    else
        buf_printf(out, ", %" PRIu64 " entries behind\n",
                   range_replica_lag(&session->now, progress));
}

/* The prefix of the reserved keys has 4 KiB. */
static void print_bound(struct key_form form, struct slice key, struct buf *out) {
    if (slice_has_prefix(key, txn_reserved_prefix())) {
        buf_printf(out, "reserved ");
        key = txn_key_is_reserved(key) ? txn_reserved_name(key) : SLICE_EMPTY;
    }
    key_form_quote(form, key, out);
}

static void print_range(const struct session *session, struct buf *out) {
    const struct range_descriptor *descriptor = &session->descriptor;
    buf_printf(out,
               "range %" PRIu64 ", conf_version %" PRIu64 ", span_version %" PRIu64
               ", term %" PRIu64 ", commit index %" PRIu64 "%s\n",
               descriptor->range_id, descriptor->epoch.conf_version, descriptor->epoch.span_version,
               session->now.term, session->now.commit_index,
               descriptor->joint ? ", joint: a change is under way" : "");
    buf_printf(out, "keys [");
    print_bound(session->options.range.form, slice_from_buf(&descriptor->start), out);
    buf_printf(out, ", ");
    print_bound(session->options.range.form, slice_from_buf(&descriptor->end), out);
    buf_printf(out, ")\n");
    for (uint32_t i = 0; i < descriptor->replica_count; i++)
        print_replica(session, &descriptor->replicas[i], out);
}

/* "1, 2 and 4 (learner)": where the range stands, in one sentence of a complaint. */
static void print_state(const struct session *session, struct buf *out) {
    const struct range_descriptor *descriptor = &session->descriptor;
    buf_printf(out, "it has replicas on nodes ");
    for (uint32_t i = 0; i < descriptor->replica_count; i++) {
        const struct range_replica_ref *replica = &descriptor->replicas[i];
        buf_printf(out, "%s%s", i > 0 ? ", " : "",
                   admin_node_word(&session->names, replica->node_id).text);
        if (replica->role != RANGE_VOTER)
            buf_printf(out, " (%s)", range_replica_role_name(replica->role));
    }
}

/* ---- ends ---- */

/* The line for programs; every end has it, once the range was seen. */
static void print_result(const struct session *session, bool done) {
    cJSON *object = json_object();
    json_add_bool(object, "done", done);
    json_add_u64(object, "steps", session->steps);
    json_add_u64(object, "elapsed_ms",
                 (rpc_loop_now_us(session->asker.loop) - session->began_us) / 1000);
    add_range(session, object);
    common_print_json_take(object);
}

static int fail(const struct session *session, const char *why, bool again) {
    struct buf text = {0};
    /* The router's own sentences begin with the range. */
    if (strncmp(why, "range ", strlen("range ")) != 0)
        buf_printf(&text, "range %" PRIu64 ": ", session->options.range.id);
    buf_printf(&text, "%s; ", why);
    admin_name_nodes(&session->names, &text);
    print_state(session, &text);
    if (again && session->operator_id)
        buf_printf(&text, "; operator %" PRIu64 " continues in the background",
                   session->operator_id);
    else if (again)
        buf_printf(&text, "; run the command again to continue");
    print_result(session, false);
    (void)fflush(stdout); /* the complaint comes last */
    common_complain(session->table->command, &text);
    buf_done(&text);
    return CMD_FAILED;
}

/* What it was at, and what the last request that failed was told. */
static int fail_late(struct session *session, const char *step) {
    char why[768];
    const char *told = buf_text(&session->text);
    (void)snprintf(why, sizeof(why), "not done within %" PRIu64 " s: %s%s%s%s",
                   session->options.timeout_s, step, *told ? " (" : "", told, *told ? ")" : "");
    return fail(session, why, true);
}

static int finish(struct session *session) {
    tell(session, session->steps > 0 ? "done" : "nothing to do: the range is already as requested");
    print_result(session, true);
    return CMD_OK;
}

/* ---- towards a goal ---- */

/* True: it stays so, refuse. */
static bool stays_unsafe(struct session *session) {
    uint64_t now_us = rpc_loop_now_us(session->asker.loop);
    if (session->unsafe_since_us == 0) session->unsafe_since_us = now_us;
    return now_us - session->unsafe_since_us >= UNSAFE_US;
}

/* Sees to it that placement has the operator. False: it will not; `session->text` says why. */
static bool keep_operator(struct session *session) {
    struct admin_asker *asker = &session->asker;
    const struct placement_admin_request request = {
        .what = session->operator_id ? PLACEMENT_ADMIN_OPERATORS : PLACEMENT_ADMIN_OPERATOR_ADD,
        .operator_id = session->operator_id,
        .key = SLICE_LITERAL("move"),
        .range_id = session->options.range.id,
        .to_node = session->goal.to,
        .from_node = session->goal.from,
        .force = session->goal.force};
    if (rpc_loop_now_us(asker->loop) < session->operator_look_us) return true;
    session->operator_look_us = rpc_loop_now_us(asker->loop) + OPERATOR_LOOK_US;
    if (!admin_ask(asker, &request)) {
        if (asker->status == STATUS_NOT_FOUND) session->operator_id = 0;
        buf_assign(&session->text, slice_from_buf(&asker->text));
        if (asker->status == STATUS_INVALID) return false;
        tell(session, buf_text(&session->text));
        return true;
    }
    const cJSON *operator_ = admin_first(asker->json, "operators");
    const char *outcome = admin_text(operator_, "outcome");
    buf_clear(&session->obstacle);
    if (cJSON_IsTrue(admin_item(operator_, "blocked")))
        buf_printf(&session->obstacle, "waits for %s", admin_text(operator_, "waits_for"));
    session->operator_id = outcome[0] ? 0 : admin_number(operator_, "id");
    buf_assign(&session->text, slice_from_text(admin_text(operator_, "why")));
    return strcmp(outcome, "refused") != 0 && strcmp(outcome, "cancelled") != 0;
}

static void tell_step(struct session *session, const char *step) {
    struct buf line = {0};
    buf_printf(&line, "%s", step);
    if (session->obstacle.len > 0) buf_printf(&line, "; %s", buf_text(&session->obstacle));
    tell(session, buf_text(&line));
    buf_done(&line);
}

static int run_change(struct session *session) {
    struct range_replica_step step = {0};
    if (session->goal.to == session->goal.from) {
        common_complain_text(session->table->command, "--from and --to name the same node");
        return CMD_USAGE;
    }
    if (!look(session)) {
        common_complain_text(session->table->command, "%s; nothing was started",
                             buf_text(&session->text));
        return CMD_FAILED;
    }
    uint64_t first_version = session->descriptor.epoch.conf_version;
    session->goal.unfit = router_unfit_nodes(router_runtime_router(session->runtime));
    do {
        session->steps = (uint32_t)(session->descriptor.epoch.conf_version - first_version);
        range_replica_goal_next(&session->goal, &session->now, &step);
        bool unsafe = step.kind == RANGE_STEP_UNSAFE;
        if (!unsafe) session->unsafe_since_us = 0;
        if (step.kind == RANGE_STEP_DONE) return finish(session);
        /* Once there is an operator, its outcome counts. */
        if (!session->operator_id &&
            (step.kind == RANGE_STEP_REFUSED || (unsafe && stays_unsafe(session))))
            return fail(session, step.text, false);
        if ((session->operator_id || !unsafe) && !keep_operator(session))
            return fail(session, buf_text(&session->text), false);
        if (session->operator_id && session->asker.status == STATUS_OK)
            tell_step(session, step.text);
        pause_for(session, LOOK_US);
    } while (time_left_us(session) > 0 && look(session));
    if (session->obstacle.len > 0) buf_assign(&session->text, slice_from_buf(&session->obstacle));
    if (session->asker.status) buf_assign(&session->text, slice_from_buf(&session->asker.text));
    return fail_late(session, step.text);
}

static int run_list(struct session *session) {
    struct buf out = {0};
    if (!look(session)) {
        common_complain_text(session->table->command, "%s", buf_text(&session->text));
        return CMD_FAILED;
    }
    if (session->options.json) {
        cJSON *object = json_object();
        add_range(session, object);
        json_print_take(&out, object);
        buf_append_byte(&out, '\n');
    } else {
        print_range(session, &out);
    }
    admin_write(stdout, slice_from_buf(&out));
    buf_done(&out);
    return CMD_OK;
}

/* ---- the leadership ---- */

/* An unfit node refuses the lead, or hands it on at once. By placement's last answer about it. */
static void find_unfitness(struct session *session) {
    struct placement_report answer = {0};
    placement_report_decode_nodes(&answer, session->asker.json);
    const struct placement_report_node *node = placement_report_subject(&answer);
    for (enum plan_ailment ailment = PLAN_FIT + 1; ailment < PLAN_AILMENTS; ailment++) {
        const struct plan_ailment_words *words = plan_ailment_words(ailment);
        if (strcmp(node->unfit, words->name) == 0)
            buf_printf(&session->obstacle, "waits for node %" PRIu64 ", which is unfit: %s",
                       node->id, words->what);
    }
    placement_report_done(&answer);
}

/* Why the node cannot lead, or has not come to. */
static int fail_transfer(struct session *session, const char *told) {
    uint64_t to_node = session->goal.to;
    const struct range_replica_ref *to = range_descriptor_on_node(&session->descriptor, to_node);
    const struct range_replica_progress *progress =
        to ? range_replica_progress_of(&session->now, to) : NULL;
    char why[512];
    if (!to || to->role != RANGE_VOTER)
        (void)snprintf(why, sizeof(why),
                       "node %" PRIu64 " has no voting replica, so it cannot lead", to_node);
    else if (session->obstacle.len > 0)
        (void)snprintf(why, sizeof(why),
                       "node %" PRIu64 " still leads: node %" PRIu64
                       " did not take over; a transfer %s",
                       session->now.leader_node, to_node, buf_text(&session->obstacle));
    else
        (void)snprintf(
            why, sizeof(why), "node %" PRIu64 " still leads: node %" PRIu64 " %s%s%s%s",
            session->now.leader_node, to_node,
            progress && !progress->active
                ? "does not answer it"
                : "did not take over in time; `flotilla admin status` shows whether it is unfit",
            *told ? " (" : "", told, *told ? ")" : "");
    return fail(session, why, false);
}

static void print_leader(const struct session *session) {
    admin_printf(stdout, "range %" PRIu64 ": node %s leads, in term %" PRIu64 "\n",
                 session->options.range.id,
                 admin_node_word(&session->names, session->now.leader_node).text,
                 session->now.term);
}

/* The old leader may report to placement before the new one does. Until then, the operator's next
 * command would find the range without a leader. The transfer has succeeded either way. */
static void await_report(struct session *session) {
    struct admin_asker *asker = &session->asker;
    const struct placement_admin_request page = {
        .what = PLACEMENT_ADMIN_RANGES, .start = slice_from_buf(&session->descriptor.start)};
    const uint64_t until_us =
        rpc_loop_now_us(asker->loop) + min_u64(time_left_us(session), REPORT_US);
    while (rpc_loop_now_us(asker->loop) < until_us && admin_ask(asker, &page)) {
        const cJSON *range = admin_first(asker->json, "ranges");
        if (admin_number(range, "id") != session->descriptor.range_id ||
            admin_number(range, "leader_node") == session->goal.to)
            return;
        pause_for(session, REPORT_PAUSE_US);
    }
}

/* Asks until the node leads: what counts is what the range says afterwards, not the answer. */
static int run_transfer(struct session *session) {
    struct router_request request = {.op = ROUTER_TRANSFER, .to_node = session->goal.to};
    bool asked = false;
    find_unfitness(session);
    while (look(session)) {
        const struct range_replica_ref *to =
            range_descriptor_on_node(&session->descriptor, session->goal.to);
        if (session->now.leader_node == session->goal.to) {
            if (asked) await_report(session);
            if (!session->options.json) print_leader(session);
            print_result(session, true);
            return CMD_OK;
        }
        if (!to || to->role != RANGE_VOTER) return fail_transfer(session, "");
        if (time_left_us(session) == 0) return fail_transfer(session, buf_text(&session->text));
        /* Each attempt holds writes up. The first one wakes a quiet leader, which hears nobody. */
        const struct range_replica_progress *progress =
            range_replica_progress_of(&session->now, to);
        if (asked && progress && !progress->active) {
            tell(session, "waits for the new leader's node, which does not answer");
            pause_longer(session);
            continue;
        }
        if (session->obstacle.len > 0) tell(session, buf_text(&session->obstacle));
        asked = true;
        enum router_code code = ask(session, &request);
        if (code == ROUTER_INVALID || code == ROUTER_DENIED)
            return fail_transfer(session, buf_text(&session->text));
        if (code == ROUTER_OK || code == ROUTER_UNKNOWN) session->steps++;
        if (code != ROUTER_OK) pause_longer(session);
    }
    if (session->descriptor.range_id) return fail_transfer(session, buf_text(&session->text));
    common_complain_text(session->table->command, "%s", buf_text(&session->text));
    return CMD_FAILED;
}

/* ---- life ---- */

static int run_command(struct session *session) {
    if (session->table == &list_table) return run_list(session);
    return session->table == &transfer_table ? run_transfer(session) : run_change(session);
}

/* One question has only a second, which a slow handshake or an election can use up. The next
 * question reports a failure. */
static void await_placement(struct session *session) {
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_SETTINGS};
    const struct replicas_options *options = &session->options;
    struct admin_asker *asker = &session->asker;
    session->deadline_us =
        rpc_loop_now_us(asker->loop) +
        min_u64(options->timeout_s * 1000000 + options->timeout_ms * 1000, REQUEST_US);
    while (!admin_ask(asker, &request) && time_left_us(session) > 0 &&
           (asker->status == STATUS_TIMEOUT || asker->status == STATUS_UNAVAILABLE ||
            asker->status == STATUS_NOT_LEADER))
        pause_for(session, PAUSE_US_MAX);
}

static int run_session(struct session *session) {
    const struct replicas_options *options = &session->options;
    struct admin_asker *asker = &session->asker;
    int exit_code;
    if ((options->to && !options->to[0]) || (options->from && !options->from[0])) {
        common_complain_text(asker->command,
                             "a node's name is empty: give its name, address or id");
        return CMD_USAGE;
    }
    if (!options->range.key[0] && options->range.id == 0)
        return admin_range_missing(asker->command);
    if (refused_by_placement(options->placement, &session->text)) {
        common_complain(asker->command, &session->text);
        return CMD_FAILED;
    }
    if (admin_router_new(asker->loop, options->placement, asker->client, REQUEST_US, &session->text,
                         &session->runtime) != STATUS_OK) {
        common_complain(asker->command, &session->text);
        return CMD_USAGE;
    }
    session->goal.force = options->force;
    if (options->to || options->from || options->range.key[0]) await_placement(session);
    exit_code = admin_range_choose(asker, options->placement, &session->options.range);
    if (exit_code != CMD_OK) return exit_code;
    if (!options->json) admin_node_names_load(&session->names, asker);
    if ((options->to && !admin_find_node(asker, options->to, &session->goal.to)) ||
        (options->from && !admin_find_node(asker, options->from, &session->goal.from)))
        return CMD_FAILED;
    do {
        session->began_us = rpc_loop_now_us(asker->loop);
        session->deadline_us =
            session->began_us + options->timeout_s * 1000000 + options->timeout_ms * 1000;
        exit_code = run_command(session);
    } while (admin_watch_again(asker->loop, options->watch, options->json));
    return exit_code;
}

static int run(const struct command_args *args) {
    const struct config_table *table = args->table;
    struct session session = {.table = table, .pause_us = PAUSE_US_MIN};
    struct replicas_options *options = &session.options;
    int exit_code = CMD_USAGE;
    int load = common_load(table, args, options, &options->common);
    if (load != COMMON_GO_ON) return load;
    if (admin_asker_init(&session.asker, table->command, options->placement, 0))
        exit_code = run_session(&session);
    router_runtime_free(session.runtime);
    admin_asker_done(&session.asker);
    admin_node_names_done(&session.names);
    range_descriptor_done(&session.descriptor);
    buf_done(&session.text);
    buf_done(&session.obstacle);
    config_free_values(table, options);
    return exit_code;
}

const struct command command_admin_add_replica = {
    .name = "add-replica", .help = "add a replica on a node", .run = run, .table = &add_table};

const struct command command_admin_remove_replica = {
    .name = "remove-replica",
    .help = "remove a replica from a node",
    .run = run,
    .table = &remove_table,
};

const struct command command_admin_move_replica = {
    .name = "move-replica",
    .help = "move a replica from one node to another",
    .run = run,
    .table = &move_table,
};

const struct command command_range_show = {
    .name = "show",
    .help = "show a range's replicas as its leader sees them",
    .run = run,
    .table = &list_table,
};

const struct command command_range_transfer_leader = {
    .name = "transfer-leader",
    .help = "transfer a range's leadership to another node",
    .run = run,
    .table = &transfer_table,
};
