/* `flotilla admin check`: one range after the other, in the order of keys, so that no key is missed
 * while ranges split and merge. range/compare/checksum.c has the nodes' part.
 *
 *   {ranges: [{id, verdict, index, replicas: [{node, hash (null: none), rows, why}],
 *   outvoted: [node], advice (null: none)}], consistent, different, incomplete}
 *
 * Hashes are not votes. Any replica may have been filled by another one's snapshot, and nothing
 * records by whose, so two equal hashes may be one witness. `outvoted` names only a replica that is
 * damaged on its own evidence: it cannot read its data, while a majority can, and agrees. */
#include <inttypes.h>
#include <stdio.h>

#include "base/prng.h"
#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/admin/node_names.h"
#include "cmd/admin/notes.h"
#include "cmd/admin/print.h"
#include "cmd/admin/range_choice.h"
#include "cmd/commands.h"
#include "program/common.h"
#include "program/maintenance.h"

#define POLL_US_MIN 2000u
#define POLL_US_MAX 200000u
/* How long the first attempt waits for replicas to reach the entry; each further one twice that. */
#define PATIENCE_US 500000u

struct check_options {
    struct common_options common;
    char *placement;
    struct admin_range_choice range;
    uint64_t timeout_s;
    bool json;
};

#define OPTION(...) OPTION_OF(struct check_options, __VA_ARGS__)

static const struct config_option check_options[] = {
    ADMIN_RANGE_ID(struct check_options, "the range's id; 0: all ranges"),
    ADMIN_RANGE_KEY(struct check_options),
    OPTION("timeout-s", CONFIG_U64, timeout_s, "60", "s", 1, 86400,
           "give up on a range after this long"),
    ADMIN_JSON(struct check_options),
    ADMIN_PLACEMENT(struct check_options),
    COMMON_OPTIONS(struct check_options),
};

static const struct config_table check_table = {
    .command = "admin check",
    .synopsis =
        "Makes every replica of a range hash its data at the same log index, and compares the "
        "hashes. Clients are served meanwhile. Exits with 0 only if all replicas answer and agree.",
    .examples = "  flotilla admin check\n"
                "  flotilla admin check --range 3 --json\n",
    TABLE_OPTIONS(check_options),
};

enum verdict { CONSISTENT, DIFFERENT, INCOMPLETE, VERDICT_COUNT };
static const char *const verdict_names[] = {"consistent", "different", "incomplete"};

struct answer {
    enum range_checksum_state state;
    uint64_t hash, rows;
    char refusal[256]; /* not empty: the node cannot be asked */
};

/* Of one entry in one range's log. */
struct attempt {
    uint64_t check_id;
    uint64_t index;                            /* 0: no replica has applied it yet */
    struct range_descriptor descriptor;        /* at the index; until then placement's */
    struct answer answers[RANGE_REPLICAS_MAX]; /* as descriptor.replicas */
};

struct check {
    struct check_options options;
    struct maintenance session;
    struct admin_node_names names; /* none with --json */
    struct attempt attempt;
    cJSON *ranges;
    uint64_t counts[VERDICT_COUNT];
};

/* ---- asking ---- */

static bool is_settled(const struct answer *answer) {
    return answer->refusal[0] || answer->state >= RANGE_CHECKSUM_DONE;
}

static void poll_replica(struct check *check, uint32_t at) {
    struct maintenance *session = &check->session;
    struct attempt *attempt = &check->attempt;
    struct answer *answer = &attempt->answers[at];
    struct range_checksum result = {0};
    const struct range_maintenance request = {.kind = RANGE_MAINTAIN_CHECKSUM_RESULT,
                                              .check_id = attempt->check_id};
    if (!maintenance_ask_node(session, attempt->descriptor.replicas[at].node_id, &request)) {
        (void)snprintf(answer->refusal, sizeof(answer->refusal), "%.*s", (int)session->error.len,
                       (const char *)session->error.data);
    } else if (range_checksum_decode(slice_from_buf(&session->reply), &result) != STATUS_OK) {
        (void)snprintf(answer->refusal, sizeof(answer->refusal), "its answer is malformed");
    } else if (result.index == attempt->index) {
        *answer = (struct answer){.state = result.state, .hash = result.hash, .rows = result.rows};
    } else if (attempt->index == 0) { /* now it is known who has to answer */
        attempt->index = result.index;
        range_descriptor_copy(&attempt->descriptor, &result.descriptor);
        memset(attempt->answers, 0, sizeof(attempt->answers));
    }
    range_descriptor_done(&result.descriptor);
}

/* True: another attempt would tell no more. A replica that was sent a snapshot instead of the
 * entry, or a leader that has changed, needs one. */
static bool try_once(struct check *check, const struct router_range *range, uint64_t patience_us,
                     uint64_t deadline_us, struct admin_wait *wait) {
    struct attempt *attempt = &check->attempt;
    range_descriptor_done(&attempt->descriptor);
    *attempt = (struct attempt){.check_id = prng_seed_from_system()};
    range_descriptor_copy(&attempt->descriptor, &range->descriptor);
    const struct range_maintenance request = {.kind = RANGE_MAINTAIN_CHECKSUM,
                                              .range_id = range->descriptor.range_id,
                                              .check_id = attempt->check_id};
    /* The polls tell what has come of it. */
    (void)!maintenance_ask_node(&check->session, range->leader_node, &request);
    uint64_t began_us = rpc_loop_now_us(check->session.loop);
    for (uint64_t pause_us = POLL_US_MIN;; pause_us += pause_us < POLL_US_MAX ? pause_us / 2 : 0) {
        bool settled = true, running = false;
        rpc_loop_pause(check->session.loop, pause_us);
        for (uint32_t i = 0; i < attempt->descriptor.replica_count; i++)
            if (!is_settled(&attempt->answers[i])) poll_replica(check, i);
        for (uint32_t i = 0; i < attempt->descriptor.replica_count; i++) {
            if (is_settled(&attempt->answers[i])) continue;
            settled = false;
            admin_note_wait(
                wait, "node %s has given no checksum of range %" PRIu64 " yet",
                admin_node_word(&check->names, attempt->descriptor.replicas[i].node_id).text,
                request.range_id);
            running = running || attempt->answers[i].state == RANGE_CHECKSUM_RUNNING;
        }
        uint64_t now_us = rpc_loop_now_us(check->session.loop);
        if (settled || now_us >= deadline_us) return true;
        if (!running && now_us >= began_us + patience_us) return false;
    }
}

static const struct router_range *find_range(const struct check *check, struct slice key) {
    const struct router_range *ranges = check->session.ranges;
    size_t low = 0, high = check->session.range_count;
    if (check->options.range.id) {
        while (low < high && ranges[low].descriptor.range_id != check->options.range.id)
            low++;
        return low < high ? &ranges[low] : NULL;
    }
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (slice_compare(slice_from_buf(&ranges[middle].descriptor.start), key) <= 0)
            low = middle;
        else
            high = middle;
    }
    return &ranges[low];
}

/* The range that is asked for, or else the one that has the key. */
static bool check_range(struct check *check, struct slice key) {
    struct maintenance *session = &check->session;
    uint64_t deadline_us = rpc_loop_now_us(session->loop) + check->options.timeout_s * 1000000;
    struct admin_wait wait = {.command = "admin check", .loop = session->loop};
    for (uint64_t patience_us = PATIENCE_US;;) {
        const struct router_range *range = find_range(check, key);
        if (!range)
            return maintenance_fail(
                session, "there is no range %" PRIu64 ": `flotilla admin ranges` lists them",
                check->options.range.id);
        if (!try_once(check, range, patience_us, deadline_us, &wait))
            patience_us *= 2;
        else if (check->options.range.id ||
                 range_descriptor_contains(&check->attempt.descriptor, key))
            return true;
        else if (rpc_loop_now_us(session->loop) >= deadline_us)
            return maintenance_fail(session, "placement has not yet learned of a split: try again");
        else
            rpc_loop_pause(session->loop, POLL_US_MAX);
        if (!maintenance_load_map(session)) return false;
    }
}

/* ---- comparing ---- */

static uint32_t count_hash(const struct attempt *attempt, uint64_t hash) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < attempt->descriptor.replica_count; i++)
        count +=
            attempt->answers[i].state == RANGE_CHECKSUM_DONE && attempt->answers[i].hash == hash;
    return count;
}

/* *ret_most: how many replicas have the most common hash. */
static enum verdict judge(const struct attempt *attempt, uint32_t *ret_most) {
    uint32_t done = 0, most = 0;
    for (uint32_t i = 0; i < attempt->descriptor.replica_count; i++) {
        uint32_t same = count_hash(attempt, attempt->answers[i].hash);
        done += attempt->answers[i].state == RANGE_CHECKSUM_DONE;
        if (same > most) most = same;
    }
    *ret_most = most;
    if (most < done) return DIFFERENT;
    return done == attempt->descriptor.replica_count ? CONSISTENT : INCOMPLETE;
}

static const char *why_missing(const struct answer *answer) {
    if (answer->refusal[0]) return answer->refusal;
    if (answer->state == RANGE_CHECKSUM_UNREADABLE) return "it cannot read its data: see its log";
    if (answer->state == RANGE_CHECKSUM_RUNNING) return "it is not done yet: raise --timeout-s";
    return "it is behind, or the range has no leader: see `flotilla admin status`";
}

static const char *advise(const struct attempt *attempt, enum verdict verdict, bool outvoted) {
    if (verdict == DIFFERENT)
        return "The hashes cannot tell which replica is intact: equal ones may be copies of one "
               "damaged replica. Fewer rows suggest a loss, but do not prove it. Do not remove a "
               "replica yet. \"A range is damaged\" in docs/troubleshooting.md says how to find "
               "out.";
    if (outvoted)
        return "Treat the whole directory of the node that cannot read its data as lost, because "
               "its ranges share files. Stop that node, keep the directory, and check the disk. "
               "Start a node with an empty directory, and move the replicas to it (flotilla admin "
               "range move-replica). \"A range is damaged\" in docs/troubleshooting.md has the "
               "steps.";
    for (uint32_t i = 0; i < attempt->descriptor.replica_count; i++)
        if (attempt->answers[i].state == RANGE_CHECKSUM_UNREADABLE)
            return "Too few replicas are readable to give up any of them. Keep copies of the "
                   "nodes' directories, and start the nodes that are down.";
    return NULL;
}

static void report(struct check *check) {
    const struct attempt *attempt = &check->attempt;
    uint32_t count = attempt->descriptor.replica_count, most;
    enum verdict verdict = judge(attempt, &most);
    bool details = !check->options.json && verdict != CONSISTENT;
    cJSON *range = json_add_object(check->ranges, NULL);
    check->counts[verdict]++;
    json_add_u64(range, "id", attempt->descriptor.range_id);
    json_add_text(range, "verdict", verdict_names[verdict]);
    json_add_u64(range, "index", attempt->index);
    cJSON *replicas = json_add_array(range, "replicas");
    cJSON *outvoted = json_add_array(range, "outvoted");
    if (!check->options.json)
        printf("range %" PRIu64 ": %s, %u of %u replicas agree at index %" PRIu64 "\n",
               attempt->descriptor.range_id, verdict_names[verdict], most, count, attempt->index);
    for (uint32_t i = 0; i < count; i++) {
        const struct answer *answer = &attempt->answers[i];
        uint64_t node_id = attempt->descriptor.replicas[i].node_id;
        cJSON *replica = json_add_object(replicas, NULL);
        char hash[17];
        json_add_u64(replica, "node", node_id);
        if (answer->state != RANGE_CHECKSUM_DONE) {
            json_add_null(replica, "hash");
            json_add_escaped(replica, "why", slice_from_text(why_missing(answer)));
            if (answer->state == RANGE_CHECKSUM_UNREADABLE && verdict != DIFFERENT &&
                most > count / 2)
                json_add_u64(outvoted, NULL, node_id);
            if (details)
                admin_printf(stdout, "  node %s: no hash (%s)\n",
                             admin_node_word(&check->names, node_id).text, why_missing(answer));
            continue;
        }
        (void)snprintf(hash, sizeof(hash), "%016" PRIx64, answer->hash);
        json_add_text(replica, "hash", hash);
        json_add_u64(replica, "rows", answer->rows);
        if (details)
            admin_printf(stdout, "  node %s: hash %s, %" PRIu64 " rows\n",
                         admin_node_word(&check->names, node_id).text, hash, answer->rows);
    }
    const char *advice = advise(attempt, verdict, cJSON_GetArraySize(outvoted) > 0);
    json_add_text(range, "advice", advice);
    if (advice && details) printf("  what to do: %s\n", advice);
    (void)fflush(stdout); /* nobody to tell when stdout is gone */
}

/* `first_key`: of --key, or empty. */
static bool check_all(struct check *check, struct slice first_key) {
    struct buf key = buf_from_slice(first_key);
    bool ok = maintenance_load_map(&check->session);
    if (ok && !check->options.json) admin_node_names_load_for(&check->names, &check->session);
    while (ok) {
        ok = check_range(check, slice_from_buf(&key));
        if (ok) report(check);
        buf_assign(&key, slice_from_buf(&check->attempt.descriptor.end));
        if (check->options.range.id || first_key.len > 0 || key.len == 0) break;
    }
    buf_done(&key);
    return ok;
}

static int admin_check(const struct command_args *args) {
    struct check check = {0};
    const uint64_t *counts = check.counts;
    int load = common_load(&check_table, args, &check.options, &check.options.common);
    if (load != COMMON_GO_ON) return load;
    struct buf key = {0};
    if (!admin_range_read_key(check_table.command, &check.options.range, &key)) {
        buf_done(&key);
        config_free_values(&check_table, &check.options);
        return CMD_USAGE;
    }
    cJSON *json = json_object();
    check.ranges = json_add_array(json, "ranges");
    bool ok = maintenance_open(&check.session, check.options.placement) &&
              check_all(&check, slice_from_buf(&key));
    buf_done(&key);
    for (int i = 0; i < VERDICT_COUNT; i++)
        json_add_u64(json, verdict_names[i], counts[i]);
    if (ok && check.options.json)
        common_print_json_take(json);
    else
        cJSON_Delete(json);
    if (!ok)
        common_complain(check_table.command, &check.session.error);
    else if (!check.options.json)
        printf("%" PRIu64 " consistent, %" PRIu64 " different, %" PRIu64 " incomplete\n",
               counts[CONSISTENT], counts[DIFFERENT], counts[INCOMPLETE]);
    range_descriptor_done(&check.attempt.descriptor);
    admin_node_names_done(&check.names);
    maintenance_close(&check.session);
    config_free_values(&check_table, &check.options);
    return ok && counts[DIFFERENT] + counts[INCOMPLETE] == 0 ? CMD_OK : CMD_FAILED;
}

const struct command command_admin_check = {
    .name = "check",
    .help = "verify that the replicas of each range hold the same data",
    .run = admin_check,
    .table = &check_table,
};
