/* The verdict of `flotilla admin status`: what is wrong, where, since when, and what to do.
 *
 * In JSON: healthy, findings: [{node (0: none in particular), what, since_ms_ago, since_at_least
 * (it may have begun earlier, when nobody was looking), advice}], notes: [{node, what, advice}],
 * which do not count against health. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/numbers.h"
#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/admin/removal.h"
#include "cmd/admin/way_out.h"
#include "placement/plan/plan.h"
#include "placement/state/policy.h"
#include "rpc/link/other_protocol.h"

/* What placement notices so soon after an election may be older than its leader: nodes count as
 * alive at first, for three seconds by default, and rounds are up to two seconds apart. */
#define INHERITED_MS 5000u
#define USUAL_REPLICAS 3u
#define FULL_POLICY_PERCENT 80u
#define STANDBY_LAG_MS_MAX 60000U

struct verdict {
    cJSON *findings;
    struct buf *lines;
    const cJSON *status;
    const struct admin_last_look *last;
    uint64_t now_ms;
};

/* For how long this command has seen the finding without a break. */
static uint64_t watched_ms(const struct verdict *verdict, uint64_t node_id, const char *what) {
    const cJSON *before;
    cJSON_ArrayForEach(before, verdict->last->findings) {
        if (admin_number(before, "node") == node_id &&
            strcmp(admin_text(before, "what"), what) == 0)
            return admin_number(before, "since_ms_ago") + verdict->now_ms - verdict->last->at_ms;
    }
    return 0;
}

/* `node` may be NULL; `since_ms_ago` too, when placement does not know. */
static void find(struct verdict *verdict, const cJSON *node, const char *what,
                 const cJSON *since_ms_ago, const char *advice) {
    cJSON *object = json_add_object(verdict->findings, NULL);
    json_add_u64(object, "node", admin_number(node, "id"));
    json_add_text(object, "what", what);
    json_add_text(object, "advice", advice);
    buf_printf(verdict->lines, "NOT HEALTHY: ");
    if (node)
        buf_printf(verdict->lines, "node %" PRIu64 " (%s) ", admin_number(node, "id"),
                   admin_text(node, "name"));
    buf_printf(verdict->lines, "%s", what);
    uint64_t ms = since_ms_ago ? (uint64_t)since_ms_ago->valuedouble
                               : watched_ms(verdict, admin_number(node, "id"), what);
    bool at_least =
        !since_ms_ago || ms + INHERITED_MS >= admin_number(verdict->status, "leader_ms");
    json_add_u64(object, "since_ms_ago", ms);
    json_add_bool(object, "since_at_least", at_least);
    if (since_ms_ago || ms > 0)
        buf_printf(verdict->lines, ", for %s%.1f s", at_least ? "at least " : "",
                   (double)ms / 1000);
    else
        buf_printf(verdict->lines, ", for an unknown time (--watch counts from now)");
    buf_printf(verdict->lines, "\n  what to do: %s\n", advice);
}

static void find_way_out(void *ctx, const cJSON *node, const char *what, const char *advice) {
    find(ctx, node, what, NULL, advice);
}

static bool lacks_majority(const cJSON *status) {
    return admin_number(status, "ranges_without_majority") > 0;
}

/* `admin status` has moved placement's `state` aside for the node's own. The console has not. */
static const char *wanted_state(const cJSON *node) {
    return admin_text(node, admin_item(node, "wanted_state") ? "wanted_state" : "state");
}

static bool lacks_nodes(const cJSON *status) {
    const cJSON *node;
    uint64_t alive = 0;
    cJSON_ArrayForEach(node, admin_item(status, "nodes")) {
        alive += cJSON_IsTrue(admin_item(node, "alive")) && strcmp(wanted_state(node), "up") == 0;
    }
    return alive < admin_number(status, "replication_factor");
}

/* A decommission needs a majority of each range, and a node to move the replicas to. */
static void find_lost(struct verdict *verdict, const cJSON *node, const char *what,
                      const cJSON *since_ms_ago, const char *remedy) {
    struct buf advice = {0};
    buf_printf(&advice, "%s; if it is gone for good, ", remedy);
    if (lacks_majority(verdict->status))
        buf_printf(&advice, "follow the advice on the lost majority");
    else
        buf_printf(&advice, "%srun `flotilla admin node decommission %" PRIu64 "`",
                   lacks_nodes(verdict->status) ? "start a new node with an empty directory, then "
                                                : "",
                   admin_number(node, "id"));
    find(verdict, node, what, since_ms_ago, buf_text(&advice));
    buf_done(&advice);
}

static void judge_fitness(struct verdict *verdict, const cJSON *node) {
    for (enum plan_ailment ailment = PLAN_FIT + 1; ailment < PLAN_AILMENTS; ailment++) {
        const struct plan_ailment_words *words = plan_ailment_words(ailment);
        char what[PLAN_REASON_BYTES_MAX];
        if (strcmp(admin_text(node, "unfit"), words->name) != 0) continue;
        (void)snprintf(what, sizeof(what), "is unfit: %s", words->what); /* it fits */
        find(verdict, node, what, admin_item(node, "unfit_ms"), words->advice);
    }
}

static void judge_node(struct verdict *verdict, const cJSON *node) {
    const cJSON *seen = admin_item(node, "seen_ms_ago");
    if (!seen) seen = admin_item(verdict->status, "leader_ms");
    bool alive = cJSON_IsTrue(admin_item(node, "alive"));
    if (cJSON_IsTrue(admin_item(node, "set_back")))
        find_lost(verdict, node, "has a data directory that was set back in time",
                  admin_item(node, "set_back_ms"), "put its newest directory back");
    else if (!alive && cJSON_IsTrue(admin_item(node, "answers")))
        find(verdict, node, "runs, but placement does not hear it", seen,
             "check its --placement and the network between them");
    else if (!alive)
        find_lost(verdict, node, "is silent", seen,
                  "start it if it has stopped; else check whether its machine is overloaded");
    else if (admin_item(node, "problem"))
        find(verdict, node, "does not serve clients", NULL,
             "placement still hears it, so do not restart it yet: check whether its machine is "
             "overloaded, read its log, and check its --advertise and the network to it");
    if (admin_number(node, "disk_free_bytes") <
        admin_number(node, "disk_bytes") / 100 * PLACEMENT_DISK_FREE_PERCENT_MIN)
        find(verdict, node, "has a disk that is nearly full", admin_item(node, "disk_full_ms"),
             "free space, or add a node");
}

static void judge_stalls(struct verdict *verdict, const cJSON *node) {
    const cJSON *stall;
    cJSON_ArrayForEach(stall, admin_item(node, "stalls")) {
        if (cJSON_IsTrue(admin_item(stall, "unhealthy")))
            find(verdict, node, admin_text(stall, "what"), admin_item(stall, "since_ms_ago"),
                 admin_text(stall, "advice"));
    }
}

/* Only the leading member knows. */
static const cJSON *since(const cJSON *status, const char *alarm) {
    if (admin_number(status, "leader_member") != admin_number(status, "member")) return NULL;
    return admin_item(admin_item(status, "alarms_ms"), alarm);
}

/* The majority has been lost at least since the last of the nodes that are down fell silent. */
static const cJSON *shortest_silence(const cJSON *status) {
    const cJSON *node, *shortest = NULL;
    cJSON_ArrayForEach(node, admin_item(status, "nodes")) {
        const cJSON *seen = admin_item(node, "seen_ms_ago");
        if (seen && cJSON_IsTrue(admin_item(node, "down")) &&
            (!shortest || seen->valuedouble < shortest->valuedouble))
            shortest = seen;
    }
    return shortest;
}

static bool is_any_node_unheard(const cJSON *status) {
    const cJSON *node;
    cJSON_ArrayForEach(node, admin_item(status, "nodes")) {
        if (cJSON_IsTrue(admin_item(node, "down")) && cJSON_IsTrue(admin_item(node, "answers")))
            return true;
    }
    return false;
}

static void judge_majority(struct verdict *verdict, const cJSON *status) {
    if (!lacks_majority(status)) return;
    struct buf what = {0}, advice = {0};
    buf_printf(&what, "%" PRIu64 " ranges have lost their majority and are unavailable",
               admin_number(status, "ranges_without_majority"));
    if (is_any_node_unheard(status))
        buf_printf(&advice, "first reconnect placement with the nodes below that still run");
    else
        admin_advise_on_majority(status, &advice);
    find(verdict, NULL, buf_text(&what), shortest_silence(status), buf_text(&advice));
    buf_done(&what);
    buf_done(&advice);
}

static void judge_counts(struct verdict *verdict, const cJSON *status) {
    const struct {
        const char *name, *what, *advice;
    } counts[] = {
        {"ranges_without_leader", "ranges have no known leader",
         "start the nodes of their replicas: `flotilla admin ranges --problems`"},
        {"ranges_under_replicated",
         lacks_majority(status) ? "ranges are under-replicated, counting those without a majority"
                                : "ranges are under-replicated",
         lacks_majority(status)
             ? "repair needs a majority: follow the advice on that first"
             : "start or add nodes, or wait for repair: `flotilla admin ranges --problems`"},
        {"members_behind", "members of placement are not caught up",
         "stop no other member, and wait: `flotilla admin members list`"},
        {"problems_total", "problems are blocking placement",
         "see the PROBLEM lines of `flotilla admin status`"},
        {"clock_ahead_ms", "ms is how far placement's clock is ahead",
         cJSON_IsTrue(admin_item(status, "clock_unconfirmed"))
             ? "start the remaining members and nodes, since a majority must confirm the time; if "
               "all run, correct the clock of the leading member's machine"
             : "correct the clock of the leading member's machine"},
    };
    for (size_t i = 0; i < sizeof(counts) / sizeof(counts[0]); i++) {
        char what[96];
        uint64_t count = admin_number(status, counts[i].name);
        (void)snprintf(what, sizeof(what), "%" PRIu64 " %s", count, counts[i].what); /* it fits */
        if (count) find(verdict, NULL, what, since(status, counts[i].name), counts[i].advice);
    }
}

static void judge_damage(struct verdict *verdict, const cJSON *status) {
    const cJSON *range;
    uint64_t unnamed = admin_number(status, "ranges_damaged");
    char what[96], advice[128]; /* all texts fit */
    cJSON_ArrayForEach(range, admin_item(status, "damaged")) {
        uint64_t id = admin_number(range, "range"), node = admin_number(range, "unreadable_node");
        if (node)
            (void)snprintf(what, sizeof(what),
                           "node %" PRIu64 " cannot read its replica of range %" PRIu64, node, id);
        else
            (void)snprintf(what, sizeof(what), "the replicas of range %" PRIu64 " differ", id);
        (void)snprintf(advice, sizeof(advice),
                       "run `flotilla admin check --range %" PRIu64 "`, and follow its advice", id);
        find(verdict, NULL, what, admin_item(range, "since_ms_ago"), advice);
        unnamed--;
    }
    (void)snprintf(what, sizeof(what), "%" PRIu64 " more ranges are damaged", unnamed);
    if (unnamed) find(verdict, NULL, what, NULL, "`flotilla admin ranges --problems` lists them");
}

static void note(const cJSON *node, const char *what, const char *advice, cJSON *notes,
                 struct buf *lines) {
    uint64_t id = admin_number(node, "id");
    cJSON *object = json_add_object(notes, NULL);
    json_add_u64(object, "node", id);
    json_add_text(object, "what", what);
    json_add_text(object, "advice", advice);
    buf_printf(lines, "NOTE: ");
    if (node) buf_printf(lines, "node %" PRIu64 " (%s) ", id, admin_text(node, "name"));
    buf_printf(lines, "%s\n  %s\n", what, advice);
}

/* A client that keeps others waiting within its rights is no fault of the cluster. */
static void note_stalls(const cJSON *node, cJSON *notes, struct buf *lines) {
    const cJSON *stall;
    cJSON_ArrayForEach(stall, admin_item(node, "stalls")) {
        if (!cJSON_IsTrue(admin_item(stall, "unhealthy")))
            note(node, admin_text(stall, "what"), admin_text(stall, "advice"), notes, lines);
    }
}

/* A drain outlasts restarts and is easily forgotten. It is no finding, because a rolling restart
 * waits for health before it undrains. */
static void note_drained(const cJSON *node, cJSON *notes, struct buf *lines) {
    const char *state = wanted_state(node);
    bool removing = strcmp(state, "removing") == 0;
    if (!removing && strcmp(state, "draining") != 0) return;
    const char *what =
        removing ? "is marked for removal" : "is drained, and gets no leaders or new replicas";
    uint64_t id = admin_number(node, "id");
    struct buf advice = {0};
    buf_printf(&advice, "`flotilla admin node undrain %" PRIu64 "` returns it to service", id);
    if (removing)
        buf_printf(&advice, "; `flotilla admin node decommission %" PRIu64 "` retires it", id);
    note(node, what, buf_text(&advice), notes, lines);
    buf_done(&advice);
}

/* Every write needs a timestamp, so no key outlasts more failures than placement does. A single
 * member beside the usual replicas is common in development, and is not mentioned. */
static void note_few_members(const cJSON *status, cJSON *notes, struct buf *lines) {
    uint64_t replicas = admin_number(status, "replicas_max");
    uint64_t voters = admin_number(status, "members_voting");
    uint64_t wanted = min_u64(replicas, PLACEMENT_MEMBERS_MAX);
    uint64_t usual = min_u64(admin_number(status, "replication_factor"), USUAL_REPLICAS);
    if (voters == 0 || voters >= wanted || replicas <= usual) return;
    struct buf what = {0}, advice = {0};
    buf_printf(&what,
               "placement has too few members for %" PRIu64
               " replicas: all writes stop if it loses ",
               replicas);
    if (voters == 1)
        buf_printf(&what, "its only member");
    else
        buf_printf(&what, "%" PRIu64 " of its %" PRIu64, (voters + 1) / 2, voters);
    buf_printf(&advice, "run %" PRIu64 " members: `flotilla admin members add`", wanted);
    note(NULL, buf_text(&what), buf_text(&advice), notes, lines);
    buf_done(&what);
    buf_done(&advice);
}

static void note_full_policy(const cJSON *status, cJSON *notes, struct buf *lines) {
    uint64_t bytes_max = admin_number(status, "policy_bytes_max");
    uint64_t percent = bytes_max ? admin_number(status, "policy_bytes") * 100 / bytes_max : 0;
    if (percent < FULL_POLICY_PERCENT) return;
    struct buf what = {0};
    buf_printf(&what, "users and roles take %" PRIu64 "%% of their limit of %" PRIu64 " KiB",
               percent, bytes_max >> 10);
    note(NULL, buf_text(&what), placement_policy_way_out(bytes_max), notes, lines);
    buf_done(&what);
}

static void find_replaced(struct verdict *verdict, const char *successor) {
    struct buf what = {0};
    buf_printf(&what, "the cluster was replaced by cluster %s and serves no clients", successor);
    find(verdict, NULL, buf_text(&what), NULL,
         "before you empty it, run `flotilla standby switch` with its backup's --from, which says "
         "whether the new primary lacks writes, and how to reopen this one");
    buf_done(&what);
}

static void find_newer_role(struct verdict *verdict, uint64_t node_id) {
    struct buf what = {0};
    buf_printf(&what,
               "node %" PRIu64 " knows of a switch, promotion or restore that placement has lost",
               node_id);
    find(verdict, NULL, buf_text(&what), NULL,
         "if `flotilla admin upgrade status` shows cluster version 7, keep the nodes running, and "
         "restore placement from a newer backup, or finalize the upgrade if it was finalized "
         "before; otherwise run the interrupted command again");
    buf_done(&what);
}

static void find_stalled(struct verdict *verdict, const char *stall) {
    struct buf what = {0};
    buf_printf(&what, "the standby stands still: %s", stall);
    find(
        verdict, NULL, buf_text(&what), NULL,
        "see that `flotilla standby follow` runs, and reaches the backup and the nodes; it goes on "
        "by itself");
    buf_done(&what);
}

static void judge_role(struct verdict *verdict, const cJSON *status) {
    const cJSON *standby = admin_item(status, "standby");
    const bool is_closed = cJSON_IsTrue(admin_item(status, "restoring"));
    if (admin_number(status, "node_with_newer_role") > 0)
        find_newer_role(verdict, admin_number(status, "node_with_newer_role"));
    else if (is_closed && cJSON_IsObject(standby))
        find(verdict, NULL, "the cluster is being promoted and serves no clients", NULL,
             "wait for `flotilla standby promote`; if it has stopped, run it again");
    else if (cJSON_IsTrue(admin_item(status, "awaits_copy")))
        find(
            verdict, NULL, "the cluster awaits its first copy and serves no clients", NULL,
            "run `flotilla standby follow`, and its primary's `backup run --continuous`; only if "
            "it is meant to be a primary, open it with `flotilla standby switch --cancel --force`");
    else if (cJSON_IsString(admin_item(status, "successor")))
        find_replaced(verdict, admin_text(status, "successor"));
    else if (is_closed)
        find(verdict, NULL, "the cluster is being restored and serves no clients", NULL,
             "wait for `flotilla restore` or `standby follow`; if it has stopped, run it again "
             "without --at");
    else if (strcmp(admin_text(status, "role"), cluster_role_name(CLUSTER_DEMOTED)) == 0)
        find(verdict, NULL, "the cluster has switched over and serves no clients", NULL,
             "promote its standby with --planned, or run `flotilla standby switch --cancel`; keep "
             "its data until the standby serves");
    else if (cJSON_IsString(admin_item(standby, "stopped")))
        find(verdict, NULL, admin_text(standby, "stopped"), NULL,
             "the standby has stopped; if you can mend that, run its last command again; otherwise "
             "follow with an emptied cluster, but only if the primary has all its data");
    else if (cJSON_IsString(admin_item(standby, "stalled")))
        find_stalled(verdict, admin_text(standby, "stalled"));
    else if (admin_number(standby, "lag_ms") > STANDBY_LAG_MS_MAX)
        find(verdict, NULL, "the standby is more than a minute behind", NULL,
             "check `flotilla standby follow`, its backup, and the primary's `backup run`");
}

static void note_standby(const cJSON *status, cJSON *notes, struct buf *lines) {
    const cJSON *standby = admin_item(status, "standby");
    if (!cJSON_IsObject(standby)) return;
    struct buf what = {0};
    buf_printf(&what, "this is a standby, %.1f s behind",
               (double)admin_number(standby, "lag_ms") / 1000);
    note(NULL, buf_text(&what), "it serves reads; `flotilla standby promote` opens it for writes",
         notes, lines);
    buf_done(&what);
}

void admin_count_members(cJSON *status, const struct placement_member_list *list) {
    uint32_t silent = list && list->serves ? 0 : 1; /* else the leading one is */
    uint32_t voting = 0, behind = 0;
    for (uint32_t i = 0; list && list->serves && i < list->count; i++) {
        const struct placement_member_status *member = &list->members[i];
        silent += !member->alive;
        voting += member->voter;
        behind +=
            member->voter && member->alive && member->behind_entries > PLACEMENT_MEMBER_LAG_MAX;
    }
    json_add_u64(status, "members_silent", silent);
    json_add_u64(status, "members_voting", voting);
    json_add_u64(status, "members_behind", behind);
}

void admin_judge_health(cJSON *status, uint64_t now_ms, struct admin_last_look *last,
                        struct buf *lines) {
    struct verdict verdict = {json_add_array(status, "findings"), lines, status, last, now_ms};
    const cJSON *leader_ms = admin_item(status, "leader_ms");
    const cJSON *leaderless_ms = admin_number(status, "leader_member") ? NULL : leader_ms;
    const cJSON *node;
    const cJSON *sentence;
    cJSON_ArrayForEach(sentence, admin_item(status, "other_protocol")) {
        find(&verdict, NULL, cJSON_GetStringValue(sentence), NULL, RPC_PROTOCOL_WAY_OUT);
    }
    if (admin_number(status, "leader_member") != admin_number(status, "member")) {
        find(&verdict, NULL, "no leader of placement answers", leaderless_ms,
             "start a majority of its members: `flotilla admin members list`");
    } else if (cJSON_IsFalse(admin_item(status, "serves"))) {
        find(&verdict, NULL, "placement's leader holds no lease", NULL,
             "if it persists, the members answer each other too slowly: check their disks and the "
             "network, or raise their --election-timeout-ms");
    } else if (!cJSON_IsTrue(admin_item(status, "born"))) {
        find(&verdict, NULL, "the cluster is not born yet", leader_ms, "start the missing nodes");
    } else {
        judge_majority(&verdict, status);
        cJSON_ArrayForEach(node, admin_item(status, "nodes")) {
            judge_node(&verdict, node);
            judge_stalls(&verdict, node);
            judge_fitness(&verdict, node);
        }
        judge_counts(&verdict, status);
        judge_damage(&verdict, status);
        admin_find_ways_out(status, find_way_out, &verdict);
    }
    judge_role(&verdict, status);
    if (admin_number(status, "members_silent"))
        find(&verdict, NULL, "a member of placement is silent",
             leaderless_ms ? leaderless_ms : since(status, "members_silent"),
             leaderless_ms ? "start it; if a majority is gone for good, see \"A placement member "
                             "is lost\" in docs/troubleshooting.md"
                           : "start or replace it: `flotilla admin members list`");
    cJSON *notes = json_add_array(status, "notes");
    note_standby(status, notes, lines);
    note_few_members(status, notes, lines);
    note_full_policy(status, notes, lines);
    cJSON_ArrayForEach(node, admin_item(status, "nodes")) {
        note_drained(node, notes, lines);
        note_stalls(node, notes, lines);
    }
    bool healthy = cJSON_GetArraySize(verdict.findings) == 0;
    json_add_bool(status, "healthy", healthy);
    if (healthy) buf_printf(lines, "healthy\n");
    cJSON_Delete(last->findings);
    *last = (struct admin_last_look){cJSON_Duplicate(verdict.findings, true), now_ms};
}
