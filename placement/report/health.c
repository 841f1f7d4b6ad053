#include "placement/report/health.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/config/quantity.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "placement/oracle/timestamps.h"
#include "placement/plan/plan.h"
#include "placement/report/removal.h"
#include "placement/state/policy.h"

/* What placement notices so soon after an election may be older than its leader: nodes count as
 * alive at first, for three seconds by default, and rounds are up to two seconds apart. */
#define INHERITED_MS 5000u
#define USUAL_REPLICAS 3u
#define FULL_POLICY_PERCENT 80u
/* An election puts timestamps a few seconds ahead, and a restore ten more. */
#define TIMESTAMP_LEAD_MS_MAX 30000U
#define STANDBY_LAG_MS_MAX 60000U
/* A feed that runs is behind by about a second. */
#define FEED_STOPPED_MS 10000U
#define FEED_PREFIX "feed/"

/* For a finding of which placement does not know when it began. */
#define UNKNOWN_TIME ((struct placement_figure){0})

struct verdict {
    struct placement_health *health; /* being made */
    const struct placement_health *last;
    const struct placement_report *status;
};

/* ---- recording ---- */

static const char *copy_name(struct arena *arena, const struct placement_report_node *node) {
    struct buf name = {0};
    if (strcmp(node->name, node->address) == 0)
        buf_printf(&name, "%" PRIu64 " (%s)", node->id, node->address);
    else
        buf_printf(&name, "%s", node->name);
    const char *copy = arena_copy_text(arena, slice_from_buf(&name));
    buf_done(&name);
    return copy;
}

/* The kind decides whether it is a finding or a note. `node` may be NULL. */
static struct placement_finding *add(struct verdict *verdict, enum placement_kind kind,
                                     const struct placement_report_node *node, const char *what,
                                     const char *advice) {
    struct placement_health *health = verdict->health;
    struct placement_findings *list =
        placement_kind_is_note(kind) ? &health->notes : &health->findings;
    struct arena *arena = &health->arena;
    MEMORY_RESERVE(list->items, list->cap, list->count + 1);
    struct placement_finding *finding = &list->items[list->count++];
    *finding =
        (struct placement_finding){.kind = kind,
                                   .what = arena_copy_text(arena, slice_from_text(what)),
                                   .advice = arena_copy_text(arena, slice_from_text(advice))};
    if (node) {
        finding->node_id = node->id;
        finding->node_name = copy_name(arena, node);
    }
    return finding;
}

/* For how long the verdicts have had this finding without a break. */
static uint64_t watched_ms(const struct verdict *verdict, const struct placement_finding *finding) {
    const struct placement_health *last = verdict->last;
    for (size_t i = 0; i < last->findings.count; i++) {
        const struct placement_finding *before = &last->findings.items[i];
        if (before->node_id == finding->node_id && strcmp(before->what, finding->what) == 0)
            return before->since_ms_ago.value + verdict->health->at_ms - last->at_ms;
    }
    return 0;
}

static void find(struct verdict *verdict, enum placement_kind kind,
                 const struct placement_report_node *node, const char *what,
                 struct placement_figure since_ms_ago, const char *advice) {
    struct placement_finding *finding = add(verdict, kind, node, what, advice);
    if (since_ms_ago.known) {
        finding->since_ms_ago = since_ms_ago;
        finding->since_at_least =
            since_ms_ago.value + INHERITED_MS >= verdict->status->leader_ms.value;
    } else {
        uint64_t ms = watched_ms(verdict, finding);
        finding->since_ms_ago = (struct placement_figure){.known = ms > 0, .value = ms};
        finding->since_at_least = true;
    }
}

/* ---- nodes ---- */

enum placement_node_condition placement_node_condition(struct placement_node_signs signs) {
    if (!signs.alive) return signs.down ? PLACEMENT_CONDITION_DOWN : PLACEMENT_CONDITION_LATE;
    return signs.has_problem ? PLACEMENT_CONDITION_FAILING : PLACEMENT_CONDITION_SERVING;
}

bool placement_node_is_healthy(const struct placement_report_node *node) {
    return node->alive && !node->set_back && node->probe.answers && !node->probe.has_problem;
}

static bool lacks_majority(const struct placement_report *status) {
    return status->ranges_without_majority > 0;
}

static bool lacks_nodes(const struct placement_report *status) {
    uint64_t alive = 0;
    for (size_t i = 0; i < status->node_count; i++) {
        const struct placement_report_node *node = &status->nodes[i];
        alive += node->alive && placement_report_node_is(node, PLACEMENT_NODE_UP);
    }
    return alive < status->replication_factor;
}

/* A decommission needs a majority of each range, and a node to move the replicas to. */
static void find_lost(struct verdict *verdict, enum placement_kind kind,
                      const struct placement_report_node *node, const char *what,
                      struct placement_figure since_ms_ago, const char *remedy) {
    struct buf advice = {0};
    buf_printf(&advice, "%s; if it is gone for good, ", remedy);
    if (lacks_majority(verdict->status))
        buf_printf(&advice, "follow the advice on the lost majority");
    else
        buf_printf(&advice, "%srun `flotilla admin node decommission %s`",
                   lacks_nodes(verdict->status) ? "start a new node with an empty directory, then "
                                                : "",
                   placement_report_argument(verdict->status, node->id).text);
    find(verdict, kind, node, what, since_ms_ago, buf_text(&advice));
    buf_done(&advice);
}

static void judge_fitness(struct verdict *verdict, const struct placement_report_node *node) {
    for (enum plan_ailment ailment = PLAN_FIT + 1; ailment < PLAN_AILMENTS; ailment++) {
        const struct plan_ailment_words *words = plan_ailment_words(ailment);
        char what[PLAN_REASON_BYTES_MAX];
        if (strcmp(node->unfit, words->name) != 0) continue;
        (void)snprintf(what, sizeof(what), "is unfit: %s", words->what); /* it fits */
        find(verdict, PLACEMENT_KIND_NODE_UNFIT, node, what, node->unfit_ms, words->advice);
    }
}

/* A node that has just died counts as alive until it has missed two heartbeats. */
static const char *advice_on_not_serving(const struct placement_report_node *node) {
    if (node->probe.answers)
        return "it runs, but is starting or stopping: wait, and read its log if that lasts";
    return "start it if it has just stopped; if it runs, do not restart it yet: check whether its "
           "machine is overloaded, read its log, and check its --advertise and the network to it";
}

static void judge_node(struct verdict *verdict, const struct placement_report_node *node) {
    struct placement_figure seen =
        node->seen_ms_ago.known ? node->seen_ms_ago : verdict->status->leader_ms;
    if (node->set_back)
        find_lost(verdict, PLACEMENT_KIND_NODE_SET_BACK, node,
                  "has a data directory that was set back in time", node->set_back_ms,
                  "put its newest directory back");
    else if (!node->alive && node->probe.answers)
        find(verdict, PLACEMENT_KIND_NODE_UNHEARD, node,
             "runs, but its heartbeats do not reach placement", seen,
             "check its --placement and the network between them");
    else if (!node->alive)
        find_lost(verdict, PLACEMENT_KIND_NODE_SILENT, node, "is silent", seen,
                  "start it if it has stopped; else check whether its machine is overloaded");
    else if (node->probe.has_problem)
        find(verdict, PLACEMENT_KIND_NODE_NOT_SERVING, node, "does not serve clients", UNKNOWN_TIME,
             advice_on_not_serving(node));
    if (node->disk_free_bytes.value <
        node->disk_bytes.value / 100 * PLACEMENT_DISK_FREE_PERCENT_MIN)
        find(verdict, PLACEMENT_KIND_DISK_NEARLY_FULL, node, "has a disk that is nearly full",
             node->disk_full_ms, "free space, or add a node");
}

static bool is_of_update_lock(const struct placement_report_stall *stall) {
    return strcmp(stall->cause, "update_lock") == 0;
}

static bool waits_for_update_lock(const struct placement_report_node *node) {
    for (size_t i = 0; i < node->stall_count; i++)
        if (is_of_update_lock(&node->stalls[i])) return true;
    return false;
}

/* Writes that wait for a lock fill the queues, and further nodes would only wait with them. */
static const char *advice_on(const struct placement_report_node *node,
                             const struct placement_report_stall *stall) {
    bool is_explained = is_of_update_lock(stall) ||
                        (strcmp(stall->cause, "overload") == 0 && waits_for_update_lock(node));
    return is_explained && node->probe.blocker ? node->probe.blocker : stall->advice;
}

static void judge_stalls(struct verdict *verdict, const struct placement_report_node *node) {
    for (size_t i = 0; i < node->stall_count; i++) {
        const struct placement_report_stall *stall = &node->stalls[i];
        if (stall->unhealthy)
            find(verdict, PLACEMENT_KIND_STALL, node, stall->what, stall->since_ms_ago,
                 advice_on(node, stall));
    }
}

/* ---- ranges and placement ---- */

static bool is_from_leader(const struct placement_report *status) {
    return status->leader_member == status->member;
}

/* For how long an alarm has held. Only the leading member knows. */
static struct placement_figure since(const struct placement_report *status,
                                     struct placement_figure alarm_ms) {
    return is_from_leader(status) ? alarm_ms : UNKNOWN_TIME;
}

/* The majority has been lost at least since the last of the nodes that are down fell silent. */
static struct placement_figure shortest_silence(const struct placement_report *status) {
    struct placement_figure shortest = UNKNOWN_TIME;
    for (size_t i = 0; i < status->node_count; i++) {
        const struct placement_report_node *node = &status->nodes[i];
        if (!node->down || !node->seen_ms_ago.known) continue;
        if (!shortest.known || node->seen_ms_ago.value < shortest.value)
            shortest = node->seen_ms_ago;
    }
    return shortest;
}

static bool is_any_node_unheard(const struct placement_report *status) {
    for (size_t i = 0; i < status->node_count; i++) {
        const struct placement_report_node *node = &status->nodes[i];
        if (node->down && node->probe.answers) return true;
    }
    return false;
}

static void judge_majority(struct verdict *verdict, const struct placement_report *status) {
    if (!lacks_majority(status)) return;
    struct buf what = {0}, advice = {0};
    buf_printf(&what, "%" PRIu64 " ranges have lost their majority and are unavailable",
               status->ranges_without_majority);
    if (is_any_node_unheard(status))
        buf_printf(&advice, "first reconnect placement with the nodes below that still run");
    else
        placement_advise_on_majority(status, &advice);
    find(verdict, PLACEMENT_KIND_NO_MAJORITY, NULL, buf_text(&what), shortest_silence(status),
         buf_text(&advice));
    buf_done(&what);
    buf_done(&advice);
}

static bool has_too_few_nodes(const struct placement_report *status) {
    uint64_t usable = 0;
    for (size_t i = 0; i < status->node_count; i++)
        usable += status->nodes[i].alive &&
                  placement_report_node_is(&status->nodes[i], PLACEMENT_NODE_UP);
    return usable < status->replication_factor;
}

static void advise_on_repair(const struct placement_report *status, struct buf *advice) {
    if (lacks_majority(status)) {
        buf_printf(advice, "repair needs a majority: follow the advice on that first");
    } else if (status->repair_paused) {
        buf_printf(advice, "repair is paused: start any nodes that are down, or run `flotilla "
                           "admin schedulers resume repair`");
    } else if (status->problems_total > 0) {
        buf_printf(advice, "start or add nodes; the PROBLEM lines of `flotilla admin status` say "
                           "what may block the repair");
    } else if (has_too_few_nodes(status)) {
        buf_printf(advice, "start or add nodes, since too few are left for a repair: `flotilla "
                           "admin ranges --problems`");
    } else {
        buf_printf(advice, "start or add nodes, or wait for repair");
        if (status->replace_after_ms.known && status->missing_node_count > 0) {
            buf_printf(advice, ", which begins when a node has been silent for ");
            quantity_append_ms(advice, status->replace_after_ms.value);
        }
        buf_printf(advice, ": `flotilla admin ranges --problems`");
    }
}

static void judge_counts(struct verdict *verdict, const struct placement_report *status) {
    const struct placement_report_alarms *alarms = &status->alarms_ms;
    struct buf repair = {0};
    advise_on_repair(status, &repair);
    const struct {
        enum placement_kind kind;
        uint64_t count;
        struct placement_figure alarm_ms;
        const char *what, *advice;
    } counts[] = {
        {PLACEMENT_KIND_NO_LEADER, status->ranges_without_leader, alarms->ranges_without_leader,
         "ranges have no known leader",
         "start the nodes of their replicas: `flotilla admin ranges --problems`"},
        {PLACEMENT_KIND_UNDER_REPLICATED, status->ranges_under_replicated,
         alarms->ranges_under_replicated,
         lacks_majority(status) ? "ranges are under-replicated, counting those without a majority"
                                : "ranges are under-replicated",
         buf_text(&repair)},
        {PLACEMENT_KIND_MEMBER_BEHIND, status->members.behind, UNKNOWN_TIME,
         "members of placement are not caught up",
         "stop no other member, and wait: `flotilla admin members list`"},
        {PLACEMENT_KIND_BLOCKED, status->problems_total, alarms->problems_total,
         status->problems_total == 1 ? "problem is blocking placement"
                                     : "problems are blocking placement",
         "see the PROBLEM lines of `flotilla admin status`"},
        {PLACEMENT_KIND_CLOCK_AHEAD, status->clock_ahead_ms, alarms->clock_ahead_ms,
         "ms is how far placement's clock is ahead",
         status->clock_unconfirmed
             ? "start the remaining members and nodes, since a majority must confirm the time; if "
               "all run, correct the clock of the leading member's machine"
             : "correct the clock of the leading member's machine"},
    };
    for (size_t i = 0; i < sizeof(counts) / sizeof(counts[0]); i++) {
        char what[96];
        uint64_t count = counts[i].count;
        (void)snprintf(what, sizeof(what), "%" PRIu64 " %s", count, counts[i].what); /* it fits */
        if (count)
            find(verdict, counts[i].kind, NULL, what, since(status, counts[i].alarm_ms),
                 counts[i].advice);
    }
    buf_done(&repair);
}

static void judge_damage(struct verdict *verdict, const struct placement_report *status) {
    uint64_t unnamed = status->ranges_damaged;
    char what[96 + sizeof(struct placement_node_word)], advice[128]; /* all texts fit */
    for (size_t i = 0; i < status->damaged_count; i++) {
        const struct placement_report_damage *range = &status->damaged[i];
        uint64_t id = range->range, node = range->unreadable_node;
        if (node)
            (void)snprintf(what, sizeof(what), "node %s cannot read its replica of range %" PRIu64,
                           placement_report_word(status, node).text, id);
        else
            (void)snprintf(what, sizeof(what), "the replicas of range %" PRIu64 " differ", id);
        (void)snprintf(advice, sizeof(advice),
                       "run `flotilla admin check --range %" PRIu64 "`, and follow its advice", id);
        find(verdict, PLACEMENT_KIND_DAMAGED, NULL, what, range->since_ms_ago, advice);
        if (unnamed > 0) unnamed--;
    }
    (void)snprintf(what, sizeof(what), "%" PRIu64 " more ranges are damaged", unnamed);
    if (unnamed)
        find(verdict, PLACEMENT_KIND_DAMAGED, NULL, what, UNKNOWN_TIME,
             "`flotilla admin ranges --problems` lists them");
}

/* ---- what only the nodes know: full disks, and replicas that are behind ---- */

static bool is_lagging(const struct placement_report_node *node) {
    return node->alive && node->probe.lagging;
}

/* Nothing shows that the node is far behind, but nothing shows yet that it is not. */
static bool is_unconfirmed(const struct placement_report_node *node) {
    if (!node->alive || node->probe.has_problem || is_lagging(node)) return false;
    return node->unreported || node->probe.unconfirmed;
}

bool placement_is_any_node_unconfirmed(const struct placement_report *status) {
    for (size_t i = 0; i < status->node_count; i++)
        if (is_unconfirmed(&status->nodes[i])) return true;
    return false;
}

static bool is_stopped_feed(const struct placement_report_hold *hold) {
    if (strcmp(hold->kind, "feed") != 0 || strcmp(hold->state, "active") != 0) return false;
    return !hold->lag_ms.known || hold->lag_ms.value >= FEED_STOPPED_MS;
}

static void find_stopped_feeds(struct verdict *verdict, const struct placement_report *status) {
    for (size_t i = 0; i < status->hold_count; i++) {
        if (!is_stopped_feed(&status->holds[i])) continue;
        const char *name = status->holds[i].name;
        if (strncmp(name, FEED_PREFIX, strlen(FEED_PREFIX)) == 0) name += strlen(FEED_PREFIX);
        struct buf what = {0}, advice = {0};
        buf_printf(&what, "feed %s is behind, and keeps old versions on disks that are full", name);
        buf_printf(&advice, "run it again, or give it up with `flotilla feed drop %s`", name);
        find(verdict, PLACEMENT_KIND_FEED_FILLS_DISKS, NULL, buf_text(&what), UNKNOWN_TIME,
             buf_text(&advice));
        buf_done(&what);
        buf_done(&advice);
    }
}

static void judge_probes(struct verdict *verdict, const struct placement_report *status) {
    uint32_t full = 0, running = 0; /* a node that this program cannot reach may have room */
    for (size_t i = 0; i < status->node_count; i++) {
        const struct placement_report_node *node = &status->nodes[i];
        running += node->probe.answers || node->alive;
        full += node->probe.disk_at_reserve;
    }
    if (full > 0 && full == running)
        find(verdict, PLACEMENT_KIND_DISK_FULL, NULL, "the cluster is full, and takes no new data",
             UNKNOWN_TIME,
             "enlarge the disks, or delete keys (`flotilla delete-span`) and wait for the "
             "retention; `flotilla admin holds list` shows what keeps old versions longer");
    for (size_t i = 0; i < status->node_count; i++) {
        const struct placement_report_node *node = &status->nodes[i];
        bool named =
            strcmp(node->unfit, plan_ailment_words(PLAN_FULL)->name) == 0; /* by placement */
        if (full < running && !named && node->probe.disk_at_reserve)
            find(verdict, PLACEMENT_KIND_DISK_FULL, node, "is down to the reserve of its disk",
                 UNKNOWN_TIME,
                 "enlarge the disk, add a node, or delete keys and wait for the retention");
        if (is_lagging(node))
            find(verdict, PLACEMENT_KIND_NODE_BEHIND, node,
                 "has replicas that need a snapshot or are far behind", UNKNOWN_TIME,
                 "stop no other node until it has caught up; if that does not happen, check its "
                 "disk, its network and --snapshot-bytes-per-s");
        if (is_unconfirmed(node))
            find(verdict, PLACEMENT_KIND_NODE_UNCONFIRMED, node,
                 "has not yet shown that it is caught up", UNKNOWN_TIME,
                 "stop no other node, and wait; if it persists, check its disk and its network to "
                 "the other nodes");
    }
    if (full > 0) find_stopped_feeds(verdict, status);
}

/* ---- notes ---- */

static enum placement_kind kind_of_note(const struct placement_report_stall *stall) {
    if (is_of_update_lock(stall)) return PLACEMENT_KIND_LOCK_HELD;
    return strcmp(stall->cause, "refused_holds") == 0 ? PLACEMENT_KIND_GIVE_BACK_REFUSED
                                                      : PLACEMENT_KIND_OTHER_NOTE;
}

/* A client that keeps others waiting within its rights is no fault of the cluster. */
static void note_stalls(struct verdict *verdict, const struct placement_report_node *node) {
    for (size_t i = 0; i < node->stall_count; i++) {
        const struct placement_report_stall *stall = &node->stalls[i];
        if (!stall->unhealthy)
            add(verdict, kind_of_note(stall), node, stall->what, advice_on(node, stall));
    }
}

static void judge_advice(struct verdict *verdict, const struct placement_report *status) {
    for (size_t i = 0; i < status->advice_count; i++) {
        const struct placement_report_advice *item = &status->advice[i];
        const struct placement_report_node *node = placement_report_find_node(status, item->node);
        find(verdict, placement_kind_named(item->kind, !item->unhealthy), node, item->what,
             UNKNOWN_TIME, item->advice);
    }
}

/* A drain outlasts restarts and is easily forgotten. It is no finding, because a rolling restart
 * waits for health before it undrains. */
static void note_drained(struct verdict *verdict, const struct placement_report_node *node) {
    bool removing = placement_report_node_is(node, PLACEMENT_NODE_REMOVING);
    if (!removing && !placement_report_node_is(node, PLACEMENT_NODE_DRAINING)) return;
    const char *what =
        removing ? "is marked for removal" : "is drained, and gets no leaders or new replicas";
    const struct placement_node_word word = placement_report_argument(verdict->status, node->id);
    struct buf advice = {0};
    buf_printf(&advice, "`flotilla admin node undrain %s` returns it to service", word.text);
    if (removing)
        buf_printf(&advice, "; `flotilla admin node decommission %s` retires it", word.text);
    add(verdict, PLACEMENT_KIND_NODE_DRAINED, node, what, buf_text(&advice));
    buf_done(&advice);
}

/* Every write needs a timestamp, so no key outlasts more failures than placement does. A single
 * member beside the usual replicas is common in development, and is not mentioned. */
static void note_few_members(struct verdict *verdict, const struct placement_report *status) {
    uint64_t replicas = status->replicas_max;
    uint64_t voters = status->members.voting;
    uint64_t wanted = min_u64(replicas, PLACEMENT_MEMBERS_MAX);
    uint64_t usual = min_u64(status->replication_factor, USUAL_REPLICAS);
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
    add(verdict, PLACEMENT_KIND_FEW_MEMBERS, NULL, buf_text(&what), buf_text(&advice));
    buf_done(&what);
    buf_done(&advice);
}

static void note_full_policy(struct verdict *verdict, const struct placement_report *status) {
    uint64_t bytes_max = status->policy_bytes_max;
    uint64_t percent = bytes_max ? status->policy_bytes * 100 / bytes_max : 0;
    if (percent < FULL_POLICY_PERCENT) return;
    struct buf what = {0};
    buf_printf(&what, "users and roles take %" PRIu64 "%% of their limit of %" PRIu64 " KiB",
               percent, bytes_max >> 10);
    add(verdict, PLACEMENT_KIND_POLICY_FULL, NULL, buf_text(&what),
        placement_policy_way_out(bytes_max));
    buf_done(&what);
}

/* Ranges are then busy with writes that are tried again and again. */
static bool is_behind_update_lock(const struct placement_report *status) {
    for (size_t i = 0; i < status->node_count; i++)
        if (waits_for_update_lock(&status->nodes[i])) return true;
    return false;
}

static void note_last_range(struct verdict *verdict, const struct placement_report *status) {
    const struct placement_report_last_range *range = &status->last_range;
    bool is_busy = range->busy && !is_behind_update_lock(status);
    if (status->spread_leases || !(range->large || is_busy)) return;
    struct buf what = {0};
    struct buf advice = {0};
    buf_printf(&what,
               "range %" PRIu64 " is %s, and keeps all leases, holds and idempotency keys without "
               "a scope",
               range->id, range->large ? "large" : "busy");
    buf_printf(&advice,
               "if they are the cause, run `flotilla admin "
               "settings set " SETTING_SPREAD_LEASES " on`, and then `flotilla admin operators add "
               "split --range %" PRIu64 "`",
               range->id);
    add(verdict, PLACEMENT_KIND_LAST_RANGE, NULL, buf_text(&what), buf_text(&advice));
    buf_done(&what);
    buf_done(&advice);
}

/* Neither is a finding, so that a rolling restart goes on under load, and after a restore. */
static void note_timestamps(struct verdict *verdict, const struct placement_report *status) {
    struct buf what = {0};
    if (status->timestamps_throttled) {
        buf_printf(&what,
                   "requests wait for timestamps, because they need more than the %u that a "
                   "millisecond has",
                   PLACEMENT_TIMESTAMPS_PER_MS);
        add(verdict, PLACEMENT_KIND_TIMESTAMPS_SHORT, NULL, buf_text(&what),
            "lower the load, or let each write span fewer ranges: see \"Timestamps are ahead, or "
            "run short\" in docs/troubleshooting.md");
    }
    if (status->timestamp_lead_ms > TIMESTAMP_LEAD_MS_MAX) {
        buf_clear(&what);
        buf_printf(&what,
                   "timestamps are %" PRIu64 " s ahead of placement's clock, so new entries get "
                   "future dates",
                   status->timestamp_lead_ms / 1000);
        add(verdict, PLACEMENT_KIND_TIMESTAMPS_AHEAD, NULL, buf_text(&what),
            "correct the clock of the leading member's machine if it is behind; after a restore, "
            "or a clock that was ahead, wait for the clock to catch up");
    }
    buf_done(&what);
}

static void note_standby(struct verdict *verdict, const struct placement_report *status) {
    const struct placement_report_standby *standby = &status->standby;
    if (!standby->known) return;
    struct buf what = {0};
    buf_printf(&what, "this is a standby, %.1f s behind", (double)standby->lag_ms / 1000);
    add(verdict, PLACEMENT_KIND_STANDBY, NULL, buf_text(&what),
        "it serves reads; `flotilla standby promote` opens it for writes, and closes its primary "
        "unless you add --drill");
    buf_done(&what);
}

static void note_drill(struct verdict *verdict, const struct placement_report *status) {
    if (!status->drill) return;
    add(verdict, PLACEMENT_KIND_DRILL, NULL,
        "this cluster has left its pair for a drill, and cannot take over",
        "the pair's clients avoid it; to make it a standby again, empty it and set it up anew");
}

/* ---- the role of the cluster ---- */

static void find_replaced(struct verdict *verdict, const char *successor) {
    struct buf what = {0};
    buf_printf(&what, "the cluster was replaced by cluster %s and serves no clients", successor);
    find(verdict, PLACEMENT_KIND_CLOSED, NULL, buf_text(&what), UNKNOWN_TIME,
         "before you empty it, run `flotilla standby switch` with its backup's --from, which says "
         "whether the new primary lacks writes, and how to reopen this one");
    buf_done(&what);
}

static void find_newer_role(struct verdict *verdict, const char *node) {
    struct buf what = {0};
    buf_printf(&what, "node %s knows of a switch, promotion or restore that placement has lost",
               node);
    find(verdict, PLACEMENT_KIND_ROLE_LOST, NULL, buf_text(&what), UNKNOWN_TIME,
         "run the interrupted command again");
    buf_done(&what);
}

static void find_stalled(struct verdict *verdict, const char *stall) {
    struct buf what = {0};
    buf_printf(&what, "the standby stands still: %s", stall);
    find(
        verdict, PLACEMENT_KIND_STANDBY_STALLED, NULL, buf_text(&what), UNKNOWN_TIME,
        "see that `flotilla standby follow` runs, and reaches the backup and the nodes; it goes on "
        "by itself");
    buf_done(&what);
}

static void judge_role(struct verdict *verdict, const struct placement_report *status) {
    const struct placement_report_standby *standby = &status->standby;
    const bool is_closed = status->restoring;
    if (status->node_with_newer_role > 0)
        find_newer_role(verdict, placement_report_word(status, status->node_with_newer_role).text);
    else if (is_closed && standby->known)
        find(verdict, PLACEMENT_KIND_CLOSED, NULL,
             "the cluster is being promoted and serves no clients", UNKNOWN_TIME,
             "wait for `flotilla standby promote`; if it has stopped, run it again");
    else if (status->awaits_copy)
        find(
            verdict, PLACEMENT_KIND_CLOSED, NULL,
            "the cluster awaits its first copy and serves no clients", UNKNOWN_TIME,
            "run `flotilla standby follow`, and its primary's `backup run --continuous`; only if "
            "it is meant to be a primary, open it with `flotilla standby switch --cancel --force`");
    else if (status->successor[0])
        find_replaced(verdict, status->successor);
    else if (is_closed)
        find(verdict, PLACEMENT_KIND_CLOSED, NULL,
             "the cluster is being restored and serves no clients", UNKNOWN_TIME,
             "wait for `flotilla restore` or `standby follow`; if it has stopped, run it again "
             "without --at");
    else if (strcmp(status->role, cluster_role_name(CLUSTER_DEMOTED)) == 0)
        find(verdict, PLACEMENT_KIND_CLOSED, NULL,
             "the cluster has switched over and serves no clients", UNKNOWN_TIME,
             "promote its standby with --planned, or run `flotilla standby switch --cancel`; keep "
             "its data until the standby serves");
    else if (standby->stopped[0])
        find(verdict, PLACEMENT_KIND_STANDBY_STALLED, NULL, standby->stopped, UNKNOWN_TIME,
             "the standby has stopped; if you can mend that, run its last command again; otherwise "
             "follow with an emptied cluster, but only if the primary has all its data");
    else if (standby->stalled[0])
        find_stalled(verdict, standby->stalled);
    else if (standby->lag_ms > STANDBY_LAG_MS_MAX)
        find(verdict, PLACEMENT_KIND_STANDBY_BEHIND, NULL,
             "the standby is more than a minute behind", UNKNOWN_TIME,
             "check `flotilla standby follow`, its backup, and the primary's `backup run`");
}

/* ---- the verdict ---- */

/* A reader's own trouble, such as another protocol, already explains an unreadable status. */
static void judge_reading(struct verdict *verdict, const struct placement_report *status) {
    for (size_t i = 0; i < status->trouble_count; i++)
        find(verdict, PLACEMENT_KIND_OTHER, NULL, status->troubles[i].what, UNKNOWN_TIME,
             status->troubles[i].advice);
    if (!status->unreadable || status->trouble_count > 0) return;
    struct buf what = {0};
    buf_printf(&what, "placement's status has no readable field %s", status->unreadable);
    find(verdict, PLACEMENT_KIND_OTHER, NULL, buf_text(&what), UNKNOWN_TIME,
         "ask with a program of the same version as placement's");
    buf_done(&what);
}

static struct placement_figure leaderless_ms(const struct placement_report *status) {
    return status->leader_member == 0 ? status->leader_ms : UNKNOWN_TIME;
}

/* Only a leader that serves a born cluster knows enough of the nodes and ranges. */
static void judge_cluster(struct verdict *verdict, const struct placement_report *status) {
    if (!is_from_leader(status)) {
        find(verdict, PLACEMENT_KIND_PLACEMENT_LEADERLESS, NULL, "no leader of placement answers",
             leaderless_ms(status),
             "start a majority of its members: `flotilla admin members list`");
    } else if (status->serves.known && !status->serves.value) {
        find(verdict, PLACEMENT_KIND_PLACEMENT_LEADERLESS, NULL,
             "placement's leader holds no lease", UNKNOWN_TIME,
             "if it persists, the members answer each other too slowly: check their disks and the "
             "network, or raise their --election-timeout-ms");
    } else if (!status->born) {
        find(verdict, PLACEMENT_KIND_NOT_FORMED, NULL, "the cluster is not formed yet",
             status->leader_ms, "start the missing nodes");
    } else {
        judge_majority(verdict, status);
        for (size_t i = 0; i < status->node_count; i++) {
            const struct placement_report_node *node = &status->nodes[i];
            judge_node(verdict, node);
            judge_stalls(verdict, node);
            judge_fitness(verdict, node);
        }
        judge_counts(verdict, status);
        judge_damage(verdict, status);
        judge_probes(verdict, status);
    }
}

static void judge_members(struct verdict *verdict, const struct placement_report *status) {
    const char *what = "a member of placement is silent";
    if (status->members.silent == 0) return;
    if (leaderless_ms(status).known)
        find(verdict, PLACEMENT_KIND_MEMBER_SILENT, NULL, what, leaderless_ms(status),
             "start it; if a majority is gone for good, see \"A placement member is lost\" in "
             "docs/troubleshooting.md");
    else
        find(verdict, PLACEMENT_KIND_MEMBER_SILENT, NULL, what,
             since(status, status->alarms_ms.members_silent),
             "start or replace it: `flotilla admin members list`");
}

void placement_health_judge(struct placement_health *health, const struct placement_report *status,
                            uint64_t now_ms) {
    struct placement_health last = *health;
    struct verdict verdict = {.health = health, .last = &last, .status = status};
    *health = (struct placement_health){.at_ms = now_ms};
    judge_reading(&verdict, status);
    judge_cluster(&verdict, status);
    judge_role(&verdict, status);
    judge_members(&verdict, status);
    note_standby(&verdict, status);
    note_drill(&verdict, status);
    note_few_members(&verdict, status);
    note_full_policy(&verdict, status);
    note_last_range(&verdict, status);
    note_timestamps(&verdict, status);
    for (size_t i = 0; i < status->node_count; i++) {
        note_drained(&verdict, &status->nodes[i]);
        note_stalls(&verdict, &status->nodes[i]);
    }
    judge_advice(&verdict, status);
    health->healthy = health->findings.count == 0;
    placement_health_done(&last);
}

void placement_health_done(struct placement_health *health) {
    arena_done(&health->arena);
    memory_free(health->findings.items);
    memory_free(health->notes.items);
    *health = (struct placement_health){0};
}
