/* `flotilla admin unsafe-recover`.
 *
 *   survey    every other node tells of its replicas; the plan is shown (range/unsafe_plan.h)
 *   confirm   until here nothing was changed
 *   fence     placement forgets the lost nodes; every survivor ceases to hear them
 *   break     backups and feeds learn that their history ends (followers.h)
 *   steps     survey, plan, one step for each range; until none is left. Recovered ranges
 *             refuse the calls of ledgers meanwhile
 *   pause     the ledgers that are torn (torn_ledgers.h)
 *
 * Nothing is remembered, so the command goes on where the cluster stands when it is run again.
 *
 *   {lost_nodes, plan: [step], backups, feeds: [name of a history hold], remaining: [step], done,
 *    ledgers, ledgers_complete, ledgers_barred}
 *   step: {action, start, end; unless no-survivor: id, node, last_index, applied_until_ms} */
#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "base/memory.h"
#include "base/table.h"
#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/admin/node_names.h"
#include "cmd/admin/torn_ledgers.h"
#include "cmd/backup/followers.h"
#include "cmd/commands.h"
#include "program/common.h"
#include "program/maintenance.h"
#include "range/unsafe_plan.h"
#include "storage/mvcc.h"

#define ROUND_US 100000u
/* Elections, splits and changes of one range that neither placement nor a survivor has heard of. */
#define FLOOR_MARGIN 1000u

struct recover_options {
    struct common_options common;
    char *placement;
    struct config_list nodes;
    uint64_t timeout_s;
    bool dry_run, yes, json;
};

#define OPTION(...) OPTION_OF(struct recover_options, __VA_ARGS__)

static const struct config_option recover_options[] = {
    OPTION("dry-run", CONFIG_BOOL, dry_run, "false", "", 0, 0, "show the plan and change nothing"),
    CONFIRM_OPTION(struct recover_options),
    OPTION("timeout-s", CONFIG_U64, timeout_s, "300", "s", 1, 86400,
           "give up after this long; run the command again to continue"),
    OPTION("json", CONFIG_BOOL, json, "false", "", 0, 0,
           "print one line of JSON, and the text on standard error"),
    ADMIN_PLACEMENT(struct recover_options),
    COMMON_OPTIONS(struct recover_options),
};

static const struct config_table recover_table = {
    .command = "admin unsafe-recover",
    .synopsis = "Permanently gives up the named nodes (by name or id), and restarts the ranges "
                "that have lost their majority from the surviving replicas. ACKNOWLEDGED WRITES "
                "MAY BE LOST. It first shows what may be lost, range by range, and asks for "
                "confirmation. The ledgers that lose keys stay closed until you resume them. "
                "Placement and all other nodes must be running.",
    .examples = "  flotilla admin unsafe-recover db2 db3 --dry-run\n"
                "  flotilla admin unsafe-recover 2 3 --yes --json\n",
    TABLE_OPTIONS(recover_options),
    .operands = "NODE...",
    .operands_offset = offsetof(struct recover_options, nodes),
    .operands_min = 1,
    .operands_max = PLACEMENT_NODES_MAX,
};

static const struct {
    const char *name, *text;
} actions[] = {
    [RANGE_UNSAFE_SHRINK] = {"shrink", "has its majority; nothing is lost"},
    [RANGE_UNSAFE_FORCE] = {"force", "has lost its majority"},
    [RANGE_UNSAFE_GAP] = {"no-survivor", "no replica of their range survives; ALL THEIR DATA IS "
                                         "LOST, an empty range takes their place"},
};

struct recovery {
    struct admin_node_names names;
    struct recover_options options;
    struct maintenance session;
    FILE *text;
    cJSON *json;
    uint64_t *lost_ids; /* what loss.node_ids points at */
    struct range_unsafe_loss loss;
    struct range_survivors survivors;
    struct range_unsafe_step *steps;
    size_t step_count;
    struct followers followers;
    struct torn_ledgers torn;
    struct buf shown_gaps; /* of the plan that was shown: (start, end: varint length ‖ bytes)* */
};

static const struct range_maintenance list_replicas = {.kind = RANGE_MAINTAIN_REPLICAS};

/* ---- looking ---- */

static bool is_registered(const struct maintenance *session, uint64_t node_id) {
    for (size_t i = 0; i < session->node_count; i++)
        if (session->nodes[i].node_id == node_id) return true;
    return false;
}

static bool add_lost(struct recovery *recovery, const char *name) {
    struct maintenance *session = &recovery->session;
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_NODES,
                                                    .node = slice_from_text(name)};
    if (!name[0]) return maintenance_fail(session, "a node's name is empty");
    cJSON *answer = maintenance_ask_placement(session, &request);
    const cJSON *node = admin_first(answer, "nodes");
    uint64_t node_id = admin_number(node, "id");
    bool alive = cJSON_IsFalse(admin_item(node, "down"));
    cJSON_Delete(answer);
    if (node_id == 0) {
        buf_printf(&session->error, " (node %s; name a node that was already given up by its id)",
                   name);
        return false;
    }
    if (alive || maintenance_ask_node(session, node_id, &list_replicas))
        return maintenance_fail(session,
                                "node %s is running, or was a moment ago: only a node that "
                                "`flotilla admin nodes` shows as down can be given up",
                                name);
    if (!range_unsafe_is_lost(&recovery->loss, node_id))
        recovery->lost_ids[recovery->loss.count++] = node_id;
    return true;
}

static bool survey(struct recovery *recovery) {
    struct maintenance *session = &recovery->session;
    recovery->step_count = 0;
    range_survivors_done(&recovery->survivors);
    for (size_t i = 0; i < session->node_count; i++) {
        uint64_t node_id = session->nodes[i].node_id;
        if (range_unsafe_is_lost(&recovery->loss, node_id)) continue;
        if (!maintenance_ask_node(session, node_id, &list_replicas)) {
            buf_printf(&session->error, "; start it, or name it as lost, too");
            return false;
        }
        if (range_survivors_decode(slice_from_buf(&session->reply), node_id, &recovery->survivors))
            return maintenance_fail(session, "node %" PRIu64 ": its answer is malformed", node_id);
    }
    memory_free(recovery->steps);
    recovery->steps =
        range_unsafe_plan(&recovery->survivors, &recovery->loss, &recovery->step_count);
    return true;
}

/* A node that placement does not list was not asked, and the plan would count on it. */
static bool knows_all_nodes(struct recovery *recovery) {
    for (size_t i = 0; i < recovery->step_count; i++) {
        const struct range_descriptor *descriptor = recovery->steps[i].descriptor;
        for (uint32_t j = 0; descriptor && j < descriptor->replica_count; j++) {
            uint64_t node_id = descriptor->replicas[j].node_id;
            if (!range_unsafe_is_lost(&recovery->loss, node_id) &&
                !is_registered(&recovery->session, node_id))
                return maintenance_fail(
                    &recovery->session,
                    "range %" PRIu64 " has a replica on node %" PRIu64
                    ", which placement does not list; start it, or name it as lost, too",
                    descriptor->range_id, node_id);
        }
    }
    return true;
}

/* After a move or a restore, the map lacks the nodes that have not registered again. They may hold
 * the only replicas of a range, which the plan would replace by an empty one. */
static bool has_asked_all_nodes(struct recovery *recovery) {
    struct maintenance *session = &recovery->session;
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_NODES};
    cJSON *answer = maintenance_ask_placement(session, &request);
    bool all = answer != NULL;
    for (const cJSON *node = admin_first(answer, "nodes"); node && all; node = node->next) {
        uint64_t node_id = admin_number(node, "id");
        if (!range_unsafe_is_lost(&recovery->loss, node_id) && !is_registered(session, node_id))
            all =
                maintenance_fail(session,
                                 "node %" PRIu64 " has not registered since placement moved or was "
                                 "restored; start it, or name it as lost, too",
                                 node_id);
    }
    cJSON_Delete(answer);
    return all;
}

static uint64_t highest_of(uint64_t highest, struct range_epoch epoch, uint64_t term) {
    if (highest < epoch.conf_version) highest = epoch.conf_version;
    if (highest < epoch.span_version) highest = epoch.span_version;
    return highest < term ? term : highest;
}

static uint64_t find_floor(const struct recovery *recovery) {
    const struct router_range *ranges = recovery->session.ranges;
    const struct range_survivor *survivors = recovery->survivors.items;
    uint64_t highest = 0;
    for (size_t i = 0; i < recovery->session.range_count; i++)
        highest = highest_of(highest, ranges[i].descriptor.epoch, ranges[i].leader_term);
    for (size_t i = 0; i < recovery->survivors.count; i++)
        highest = highest_of(highest, survivors[i].descriptor.epoch, survivors[i].term);
    return highest + FLOOR_MARGIN;
}

static size_t count_steps(const struct recovery *recovery, enum range_unsafe_verdict verdict) {
    size_t count = 0;
    for (size_t i = 0; i < recovery->step_count; i++)
        count += recovery->steps[i].verdict == verdict;
    return count;
}

/* ---- telling ---- */

static void describe_loss(const struct range_survivor *chosen, const struct admin_node_names *names,
                          struct buf *line) {
    time_t seconds = (time_t)((chosen->last_commit_ts >> MVCC_TS_COUNTER_BITS) / 1000);
    char since[64] = "the range was created";
    struct tm utc;
    if (seconds && gmtime_r(&seconds, &utc))
        (void)strftime(since, sizeof(since), "%F %T UTC", &utc); /* it fits */
    buf_printf(line, "; resumes from node %s at log index %" PRIu64 "; writes since %s MAY BE LOST",
               admin_node_word(names, chosen->node_id).text, chosen->last.index, since);
}

static void tell_step(const struct recovery *recovery, const struct range_unsafe_step *step,
                      cJSON *object) {
    struct buf line = {0};
    json_add_text(object, "action", actions[step->verdict].name);
    json_add_escaped(object, "start", step->start);
    json_add_escaped(object, "end", step->end);
    if (step->verdict == RANGE_UNSAFE_GAP) {
        buf_printf(&line, "keys [");
    } else {
        json_add_u64(object, "id", step->descriptor->range_id);
        json_add_u64(object, "node", step->chosen->node_id);
        json_add_u64(object, "last_index", step->chosen->last.index);
        json_add_u64(object, "applied_until_ms",
                     step->chosen->last_commit_ts >> MVCC_TS_COUNTER_BITS);
        buf_printf(&line, "range %" PRIu64 " [", step->descriptor->range_id);
    }
    table_quote(step->start, &line);
    buf_printf(&line, ", ");
    table_quote(step->end, &line);
    buf_printf(&line, "): %s", actions[step->verdict].text);
    if (step->verdict == RANGE_UNSAFE_FORCE) describe_loss(step->chosen, &recovery->names, &line);
    if (step->verdict == RANGE_UNSAFE_FORCE && step->request.start.len > 0)
        buf_printf(&line, "; it has missed a split, and leaves other keys to newer ranges");
    fprintf(recovery->text, "  %.*s\n", (int)line.len, (const char *)line.data);
    buf_done(&line);
}

/* Returns how many there are. */
static size_t tell_steps(const struct recovery *recovery, const char *name) {
    cJSON *list = json_add_array(recovery->json, name);
    size_t count = recovery->step_count - count_steps(recovery, RANGE_UNSAFE_INTACT);
    fprintf(recovery->text, "%s:%s\n", name, count ? "" : " no range has a lost replica");
    for (size_t i = 0; i < recovery->step_count; i++)
        if (recovery->steps[i].verdict != RANGE_UNSAFE_INTACT)
            tell_step(recovery, &recovery->steps[i], json_add_object(list, NULL));
    (void)fflush(recovery->text); /* nobody to tell when it is gone */
    return count;
}

/* ---- acting ---- */

static bool forget(struct maintenance *session, uint64_t node_id) {
    char id[24];
    (void)snprintf(id, sizeof(id), "%" PRIu64, node_id);
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_NODE_SET,
                                                    .node = slice_from_text(id),
                                                    .key = SLICE_LITERAL("state"),
                                                    .value = SLICE_LITERAL("lost")};
    cJSON *answer = maintenance_ask_placement(session, &request);
    bool ok = answer != NULL;
    cJSON_Delete(answer);
    return ok;
}

static bool ask_survivors(struct recovery *recovery, const struct range_maintenance *request) {
    for (size_t i = 0; i < recovery->session.node_count; i++) {
        uint64_t node_id = recovery->session.nodes[i].node_id;
        if (!range_unsafe_is_lost(&recovery->loss, node_id) &&
            !maintenance_ask_node(&recovery->session, node_id, request))
            return false;
    }
    return true;
}

/* Placement comes first: it refuses if a node has come back meanwhile. */
static bool fence(struct recovery *recovery) {
    struct maintenance *session = &recovery->session;
    const uint64_t *lost = recovery->lost_ids;
    for (size_t i = 0; i < recovery->loss.count; i++)
        if (!forget(session, lost[i])) return false;
    if (!maintenance_load_map(session)) return false; /* nodes may have joined since the plan */
    for (size_t i = 0; i < recovery->loss.count; i++) {
        const struct range_maintenance request = {.kind = RANGE_MAINTAIN_FENCE, .node_id = lost[i]};
        if (!ask_survivors(recovery, &request)) return false;
    }
    return true;
}

static bool was_shown(const struct recovery *recovery, const struct range_unsafe_step *gap) {
    struct decoder in = decoder_make(slice_from_buf(&recovery->shown_gaps));
    while (decoder_left(&in) > 0) {
        struct slice start = decode_bytes(&in), end = decode_bytes(&in);
        if (slice_equal(start, gap->start) && slice_equal(end, gap->end)) return true;
    }
    return false;
}

/* Who takes the step now; 0: nobody. Gaps come last, and only those that a person has seen: a
 * split under way looks like one. Always the same node fills them, so it happens once. */
static uint64_t node_for(const struct recovery *recovery, const struct range_unsafe_step *step) {
    if (step->verdict == RANGE_UNSAFE_SHRINK || step->verdict == RANGE_UNSAFE_FORCE)
        return step->chosen->node_id;
    bool fills = step->verdict == RANGE_UNSAFE_GAP && was_shown(recovery, step) &&
                 count_steps(recovery, RANGE_UNSAFE_FORCE) == 0;
    return fills && recovery->session.node_count > 0 ? recovery->session.nodes[0].node_id : 0;
}

/* Adds their number to `left`. */
static bool discard_obsolete(struct recovery *recovery, size_t *left) {
    if (count_steps(recovery, RANGE_UNSAFE_FORCE) > 0) return true;
    for (size_t i = 0; i < recovery->survivors.count; i++) {
        const struct range_survivor *survivor = &recovery->survivors.items[i];
        const struct range_maintenance request = {.kind = RANGE_MAINTAIN_DISCARD,
                                                  .range_id = survivor->descriptor.range_id,
                                                  .span_version =
                                                      survivor->descriptor.epoch.span_version};
        bool waits;
        if (!range_unsafe_is_obsolete(&recovery->survivors, i, recovery->steps,
                                      recovery->step_count, &recovery->loss, &waits))
            continue;
        if (!waits && !maintenance_ask_node(&recovery->session, survivor->node_id, &request))
            return false;
        ++*left;
    }
    return true;
}

static bool take_steps(struct recovery *recovery) {
    struct maintenance *session = &recovery->session;
    uint64_t deadline_us = rpc_loop_now_us(session->loop) + recovery->options.timeout_s * 1000000;
    size_t before = SIZE_MAX;
    recovery->loss.floor = find_floor(recovery);
    if (!torn_ledgers_bar(&recovery->torn, recovery->loss.floor)) return false;
    while (survey(recovery)) {
        size_t left = 0;
        torn_ledgers_renew_bar(&recovery->torn);
        if (!discard_obsolete(recovery, &left)) return false;
        for (size_t i = 0; i < recovery->step_count; i++) {
            const struct range_unsafe_step *step = &recovery->steps[i];
            uint64_t node_id = node_for(recovery, step);
            if (node_id == 0) continue;
            if (!step->waits && !maintenance_ask_node(session, node_id, &step->request))
                return false;
            left++;
        }
        /* Twice: the right half of a split is reported a moment after the left one. */
        if ((left == 0 && before == 0) || rpc_loop_now_us(session->loop) >= deadline_us)
            return tell_steps(recovery, "remaining") == 0 ||
                   maintenance_fail(session,
                                    "some keys are still not served (docs/troubleshooting.md, A "
                                    "range has lost its majority)");
        if (left != before && left > 0) fprintf(recovery->text, "%zu ranges to go\n", left);
        before = left;
        rpc_loop_pause(session->loop, ROUND_US);
    }
    return false;
}

/* A recovery that fails halfway may have torn them too. */
static bool recover_ranges(struct recovery *recovery) {
    const bool is_done = take_steps(recovery);
    torn_ledgers_pause(&recovery->torn);
    torn_ledgers_print_result(&recovery->torn, recovery->text);
    return is_done;
}

static bool find_followers(struct recovery *recovery) {
    return followers_find(&recovery->followers, &recovery->session, recovery->steps,
                          recovery->step_count);
}

/* They may have changed while the question was open. An agent may also note a later moment between
 * the list and the release. It cannot afterwards, so the second pass marks its hold. */
static bool break_history(struct recovery *recovery) {
    struct followers again = {0};
    bool done = find_followers(recovery) &&
                followers_break(&recovery->followers, &recovery->session) &&
                followers_find(&again, &recovery->session, recovery->steps, recovery->step_count) &&
                followers_break(&again, &recovery->session);
    followers_done(&again);
    return done;
}

static bool make_plan(struct recovery *recovery) {
    const struct config_list *names = &recovery->options.nodes;
    if (!maintenance_open(&recovery->session, recovery->options.placement) ||
        !maintenance_load_map(&recovery->session))
        return false;
    admin_node_names_load_for(&recovery->names, &recovery->session);
    for (size_t i = 0; i < names->count; i++)
        if (!add_lost(recovery, names->items[i].text)) return false;
    cJSON *lost = json_add_array(recovery->json, "lost_nodes");
    for (size_t i = 0; i < recovery->loss.count; i++)
        json_add_u64(lost, NULL, recovery->lost_ids[i]);
    if (!has_asked_all_nodes(recovery) || !survey(recovery) || !knows_all_nodes(recovery) ||
        !find_followers(recovery))
        return false;
    (void)tell_steps(recovery, "plan"); /* the nodes are given up in any case */
    followers_print(&recovery->followers, recovery->text, recovery->json);
    recovery->torn = (struct torn_ledgers){&recovery->session, recovery->options.placement,
                                           recovery->followers.facts.cluster_version};
    torn_ledgers_find(&recovery->torn, recovery->steps, recovery->step_count);
    torn_ledgers_print_plan(&recovery->torn, recovery->text);
    for (size_t i = 0; i < recovery->step_count; i++) {
        if (recovery->steps[i].verdict != RANGE_UNSAFE_GAP) continue;
        encode_bytes(&recovery->shown_gaps, recovery->steps[i].start);
        encode_bytes(&recovery->shown_gaps, recovery->steps[i].end);
    }
    return true;
}

static int recover(struct recovery *recovery) {
    struct buf *error = &recovery->session.error;
    if (!make_plan(recovery)) {
        buf_printf(error, "; nothing was changed");
        admin_name_nodes(&recovery->names, error);
        common_complain(recover_table.command, error);
        return CMD_FAILED;
    }
    if (recovery->options.dry_run) return CMD_OK;
    if (!confirm(recover_table.command, recovery->options.yes,
                 "%zu nodes will never be able to return, and %zu ranges may lose writes that "
                 "were acknowledged",
                 recovery->loss.count,
                 recovery->step_count - count_steps(recovery, RANGE_UNSAFE_INTACT) -
                     count_steps(recovery, RANGE_UNSAFE_SHRINK)))
        return CMD_FAILED;
    if (fence(recovery) && break_history(recovery) && recover_ranges(recovery)) {
        fprintf(recovery->text, "done; placement restores the replicas if it has enough nodes\n");
        if (torn_ledgers_are_paused(&recovery->torn)) return CMD_OK;
        common_complain_text(recover_table.command,
                             "the ranges are recovered, but a torn ledger is not paused; run the "
                             "commands above");
        return CMD_FAILED;
    }
    admin_name_nodes(&recovery->names, error);
    buf_printf(error, "; to continue: flotilla admin unsafe-recover");
    for (size_t i = 0; i < recovery->loss.count; i++)
        buf_printf(error, " %" PRIu64, recovery->lost_ids[i]);
    common_complain(recover_table.command, error);
    return CMD_FAILED;
}

static int admin_unsafe_recover(const struct command_args *args) {
    struct recovery recovery = {0};
    struct recover_options *options = &recovery.options;
    int load = common_load(&recover_table, args, options, &options->common);
    if (load != COMMON_GO_ON) return load;
    recovery.text = options->json ? stderr : stdout;
    recovery.json = json_object();
    recovery.lost_ids = memory_zalloc(options->nodes.count * sizeof(*recovery.lost_ids));
    recovery.loss.node_ids = recovery.lost_ids;
    int exit_code = recover(&recovery);
    if (recovery.torn.session) torn_ledgers_add_json(&recovery.torn, recovery.json);
    json_add_bool(recovery.json, "done", exit_code == CMD_OK && !options->dry_run);
    if (options->json)
        common_print_json_take(recovery.json);
    else
        cJSON_Delete(recovery.json);
    admin_node_names_done(&recovery.names);
    memory_free(recovery.steps);
    buf_done(&recovery.shown_gaps);
    followers_done(&recovery.followers);
    memory_free(recovery.lost_ids);
    range_survivors_done(&recovery.survivors);
    torn_ledgers_done(&recovery.torn);
    maintenance_close(&recovery.session);
    config_free_values(&recover_table, options);
    return exit_code;
}

const struct command command_admin_unsafe_recover = {
    .name = "unsafe-recover",
    .help = "recover ranges that have lost their majority; may lose writes",
    .run = admin_unsafe_recover,
    .table = &recover_table,
};
