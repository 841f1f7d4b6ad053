#include "cmd/admin/admin_hot.h"

#include <ctype.h>
#include <inttypes.h>

#include "base/table.h"
#include "base/telemetry/key_counts.h"
#include "cmd/top/top.h"

#define KEYS_SHOWN 5U
/* A key dominates with this share, this lead over the next key, and a load that matters. */
#define DOMINANT_SHARE_MIN 0.1
#define DOMINANT_LEAD_MIN 1.5
#define DOMINANT_PER_S_MIN 100.0
#define CONFLICTS_SHOWN 8U

struct hot_keys {
    struct arena arena; /* has the texts and lists of the maps */
    struct top_heat_map writes, reads;
    const struct top_key *dominant; /* among the writes of the whole cluster; NULL: none is */
};

/* ---- asking ---- */

/* One attempt at each member. False: `asker->error` says why. */
static bool ask(struct top_asker *asker, struct rpc_console_query query,
                const struct placement_shape *shape, struct arena *arena, void *ret_answer) {
    for (uint32_t i = 0; i < asker->member_count; i++) {
        top_asker_send(asker, &query);
        rpc_loop_wait(asker->loop, &asker->answered);
        if (!asker->answer) {
            top_asker_try_next_member(asker);
            continue;
        }
        const struct placement_decode_faults faults =
            placement_decode(asker->answer, shape, arena, ret_answer);
        cJSON_Delete(asker->answer);
        asker->answer = NULL;
        if (faults.mistyped)
            buf_printf(&asker->error,
                       "placement's answer has no readable field %s; is it from another version?",
                       faults.mistyped);
        return !faults.mistyped;
    }
    return false;
}

/* The rest of a prefix is no candidate: isolating it would take in its hot keys too. */
static size_t skip_rests(const struct top_heat_map *map, size_t at) {
    while (at < map->hottest_count && map->hottest[at].rest)
        at++;
    return at;
}

static const struct top_key *find_dominant(const struct top_heat_map *map) {
    const size_t at = skip_rests(map, 0), next_at = skip_rests(map, at + 1);
    if (at == map->hottest_count || map->restricted) return NULL;
    const struct top_key *first = &map->hottest[at];
    const double next = next_at < map->hottest_count ? (double)map->hottest[next_at].operations : 0;
    const bool dominates = top_key_share(map, first) >= DOMINANT_SHARE_MIN &&
                           (double)first->operations >= DOMINANT_LEAD_MIN * next &&
                           top_key_per_s(map, first) >= DOMINANT_PER_S_MIN;
    return dominates ? first : NULL;
}

/* A key whose range is not known stays. */
static bool is_wanted(struct admin_hot_filter filter, const struct top_key *key) {
    return !filter.wants || !key->range.known || filter.wants(filter.ctx, key->range.value);
}

static void keep_wanted(struct top_heat_map *map, struct admin_hot_filter filter,
                        struct arena *arena) {
    if (map->hottest_count == 0) return;
    struct top_key *kept = arena_alloc(arena, map->hottest_count * sizeof(*kept));
    size_t count = 0;
    for (size_t i = 0; i < map->hottest_count; i++)
        if (is_wanted(filter, &map->hottest[i])) kept[count++] = map->hottest[i];
    map->hottest = kept;
    map->hottest_count = count;
}

static bool find(struct top_asker *asker, struct admin_hot_filter filter, struct hot_keys *keys) {
    if (!ask(asker, top_keys_query("writes"), &top_heat_map_shape, &keys->arena, &keys->writes) ||
        !ask(asker, top_keys_query("reads"), &top_heat_map_shape, &keys->arena, &keys->reads))
        return false;
    const struct top_key *dominant = find_dominant(&keys->writes);
    if (dominant && is_wanted(filter, dominant)) keys->dominant = dominant;
    keep_wanted(&keys->writes, filter, &keys->arena);
    keep_wanted(&keys->reads, filter, &keys->arena);
    return true;
}

/* ---- for people ---- */

static void say_no_keys(const struct hot_keys *keys, struct buf *notes) {
    const uint64_t ms = top_keys_coverage(&keys->writes).ms;
    if (ms == 0)
        buf_printf(notes, "placement's leader has no figures on keys yet; try again in a moment\n");
    else if (keys->writes.operations + keys->reads.operations > 0)
        buf_printf(notes, "none of the cluster's hottest keys is in these ranges\n");
    else
        buf_printf(notes, "no reads or writes were seen%s in the last %" PRIu64 " s\n",
                   keys->writes.restricted ? " on keys that you may read" : "", (ms + 500) / 1000);
}

/* It can stand in a command without quotes, and is not cut. */
static bool is_plain_prefix(const char *key) {
    const size_t len = strlen(key);
    for (size_t i = 0; i < len; i++)
        if (!isalnum((uint8_t)key[i]) && (i == 0 || !strchr("-_./:@+=,", key[i]))) return false;
    return len > 0 && len < KEY_COUNT_BYTES_MAX && key[len - 1] == '/';
}

/* A prefix that fills several ranges has more than one leader can carry. */
static void advise(const struct hot_keys *keys, struct buf *notes, struct buf *command) {
    const struct top_key *key = keys->dominant;
    if (!key || key->isolated || key->ranges != 1) return;
    struct buf tuple = {0};
    const bool is_tuple = top_append_quotable_group(&tuple, key->key);
    const char *shown = is_tuple ? buf_text(&tuple) : key->key;
    if (is_tuple || is_plain_prefix(key->key)) {
        buf_printf(notes,
                   "%s gets %.0f%% of all writes. To give it a range and a leader of its own:\n",
                   shown, 100 * top_key_share(&keys->writes, key));
        if (is_tuple)
            buf_printf(command, "  flotilla admin isolate --tuple --prefix '%s'\n", shown);
        else
            buf_printf(command, "  flotilla admin isolate --prefix %s\n", shown);
    }
    buf_done(&tuple);
}

/* False: every node has reported. */
static bool say_incomplete(const struct top_heat_map *map, struct buf *notes) {
    const uint64_t missing = top_keys_coverage(map).nodes_missing;
    if (missing > 0)
        buf_printf(notes,
                   "INCOMPLETE: %" PRIu64 " node%s did not report for some of this time, so hot "
                   "keys may be missing; see `flotilla admin status`\n",
                   missing, missing == 1 ? "" : "s");
    return missing > 0;
}

static void print_notes(const struct buf *notes, struct buf *out) {
    if (notes->len > 0) buf_append_byte(out, '\n');
    table_wrap(slice_from_buf(notes), out);
}

void admin_hot_print_keys(struct top_asker *asker, struct admin_hot_filter filter,
                          struct buf *out) {
    struct hot_keys keys = {0};
    struct buf notes = {0}, command = {0};
    if (find(asker, filter, &keys)) {
        top_print_keys(&keys.writes, (struct top_key_list){.keys_max = KEYS_SHOWN}, out);
        top_print_keys(&keys.reads,
                       (struct top_key_list){.keys_max = KEYS_SHOWN, .counted = TOP_READS}, out);
        if (keys.writes.hottest_count + keys.reads.hottest_count == 0) say_no_keys(&keys, &notes);
        if (!say_incomplete(&keys.writes, &notes)) advise(&keys, &notes, &command);
    } else {
        buf_printf(&notes, "the hottest keys are NOT KNOWN: %s\n", buf_text(&asker->error));
    }
    print_notes(&notes, out);
    buf_append(out, slice_from_buf(&command)); /* A command is never wrapped. */
    buf_done(&command);
    buf_done(&notes);
    arena_done(&keys.arena);
}

/* ---- for programs ---- */

static void add_tuple(const struct top_key *key, cJSON *object) {
    struct buf tuple = {0};
    json_add_text(object, "tuple", top_append_tuple(&tuple, key->key) ? buf_text(&tuple) : NULL);
    buf_done(&tuple);
}

static void add_keys(const struct top_heat_map *map, cJSON *list) {
    for (size_t i = 0; i < map->hottest_count; i++) {
        const struct top_key *key = &map->hottest[i];
        cJSON *object = json_add_object(list, NULL);
        json_add_text(object, "key", key->key);
        add_tuple(key, object);
        json_add_bool(object, "rest", key->rest);
        json_add_u64(object, "count", key->operations);
        json_add_decimal(object, "per_s", top_key_per_s(map, key), 1);
        json_add_decimal(object, "share", top_key_share(map, key), 3);
        json_add_known(object, "range", key->range.known ? key->range.value : UINT64_MAX);
        json_add_known(object, "ranges", key->range.known ? key->ranges : UINT64_MAX);
        json_add_u64(object, "leader_node", key->leader_node);
        json_add_text(object, "leader_name", key->leader_name[0] ? key->leader_name : NULL);
        json_add_bool(object, "isolated", key->isolated);
    }
}

static void add_coverage(const struct top_heat_map *map, cJSON *object) {
    const struct top_coverage coverage = top_keys_coverage(map);
    json_add_null(object, "problem");
    json_add_u64(object, "ms", coverage.ms);
    json_add_u64(object, "nodes_missing", coverage.nodes_missing);
    json_add_bool(object, "restricted", map->restricted);
}

void admin_hot_add_keys(struct top_asker *asker, struct admin_hot_filter filter, cJSON *parent) {
    struct hot_keys keys = {0};
    cJSON *object = json_add_object(parent, "keys");
    if (find(asker, filter, &keys)) {
        add_coverage(&keys.writes, object);
        add_keys(&keys.writes, json_add_array(object, "writes"));
        add_keys(&keys.reads, json_add_array(object, "reads"));
    } else {
        json_add_escaped(object, "problem", slice_from_buf(&asker->error));
    }
    arena_done(&keys.arena);
}

/* ---- conflicts ---- */

static bool find_conflicts(struct top_asker *asker, struct arena *arena,
                           struct top_contention *ret_answer) {
    if (!ask(asker, top_contention_query, &top_contention_shape, arena, ret_answer)) return false;
    if (!ret_answer->conflicts.known)
        buf_printf(&asker->error, "placement's leader is too old to count them; upgrade it");
    return ret_answer->conflicts.known;
}

void admin_hot_report_conflicts(struct top_asker *asker, struct buf *out, cJSON *parent) {
    cJSON *object = json_add_object(parent, "conflicts");
    struct top_contention answer = {0};
    const struct top_heat_map *map = &answer.conflicts;
    struct arena arena = {0};
    struct buf notes = {0};
    if (find_conflicts(asker, &arena, &answer)) {
        const struct top_key_list list = {.keys_max = CONFLICTS_SHOWN, .counted = TOP_CONFLICTS};
        top_print_keys(map, list, out);
        if (map->hottest_count > 0) {
            buf_printf(&notes, "Transactions had to run again because these keys were written "
                               "after they had read them. Read such a key for update, or keep "
                               "what changes often in a key of its own.\n");
            (void)say_incomplete(map, &notes); /* the advice holds either way */
        }
        add_coverage(map, object);
        add_keys(map, json_add_array(object, "keys"));
    } else {
        buf_printf(&notes, "the keys with conflicts are NOT KNOWN: %s\n", buf_text(&asker->error));
        json_add_escaped(object, "problem", slice_from_buf(&asker->error));
    }
    print_notes(&notes, out);
    buf_done(&notes);
    arena_done(&arena);
}
