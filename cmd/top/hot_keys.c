/* The hottest keys of the console's heat map, with their ranges and leaders. */
#include <inttypes.h>

#include "base/numbers.h"
#include "cmd/top/top.h"
#include "placement/service/node_names.h"

#define SECONDS "30"

static const struct {
    const char *figure, *keys;
} headings[] = {
    [TOP_WRITES] = {"WRITES/S", "MOST WRITTEN KEYS"},
    [TOP_READS] = {"READS/S", "MOST READ KEYS"},
    [TOP_CONFLICTS] = {"COUNT", "MOST CONFLICTS ON KEYS"},
};

const struct rpc_console_query top_contention_query = {"contention", 1, {{"limit", "1"}}};

struct rpc_console_query top_keys_query(const char *kind) {
    return (struct rpc_console_query){
        "heat-map", 3, {{"seconds", SECONDS}, {"rows", "32"}, {"kind", kind}}};
}

struct top_coverage top_keys_coverage(const struct top_heat_map *heat_map) {
    struct top_coverage coverage = {0};
    for (size_t i = 0; i < heat_map->column_count; i++) {
        const struct top_column *column = &heat_map->columns[i];
        coverage.ms += column->end_ms - column->begin_ms;
        coverage.nodes_missing = max_u64(coverage.nodes_missing, column->nodes_missing);
    }
    return coverage;
}

double top_key_per_s(const struct top_heat_map *heat_map, const struct top_key *key) {
    const uint64_t ms = top_keys_coverage(heat_map).ms;
    return ms > 0 ? 1000 * (double)key->operations / (double)ms : 0;
}

double top_key_share(const struct top_heat_map *heat_map, const struct top_key *key) {
    return heat_map->operations > 0 ? (double)key->operations / (double)heat_map->operations : 0;
}

static struct placement_node_word leader_of(const struct top_key *key) {
    if (!key->range.known) return (struct placement_node_word){"-"};
    if (key->leader_node == 0) return (struct placement_node_word){"NONE"};
    return placement_node_word(key->leader_node, slice_from_text(key->leader_name));
}

static int leader_columns(const struct top_heat_map *heat_map, size_t shown) {
    size_t columns = strlen("LEADER");
    for (size_t i = 0; i < shown; i++)
        columns = max_u64(columns, strlen(leader_of(&heat_map->hottest[i]).text));
    return (int)columns;
}

/* Conflicts may be too few for a rate. */
static void print_figure(const struct top_heat_map *heat_map, const struct top_key *key,
                         enum top_counted counted, struct buf *out) {
    const double per_s = top_key_per_s(heat_map, key);
    if (counted == TOP_CONFLICTS)
        buf_printf(out, "%8" PRIu64 " ", key->operations);
    else
        buf_printf(out, "%8.*f ", per_s < 9.95, per_s);
}

static void print_place(const struct top_key *key, int leader_width, struct buf *out) {
    struct buf text = {0};
    if (key->range.known)
        buf_printf(&text, "%" PRIu64, key->range.value);
    else
        buf_printf(&text, "-");
    buf_printf(out, "%6s ", buf_text(&text));
    buf_clear(&text);
    buf_printf(&text, "%-*s ", leader_width, leader_of(key).text);
    top_append_text(out, buf_text(&text));
    buf_done(&text);
}

void top_print_keys(const struct top_heat_map *heat_map, struct top_key_list list,
                    struct buf *out) {
    const size_t shown = min_u64(heat_map->hottest_count, list.keys_max);
    if (heat_map->operations == 0 || shown == 0) return;
    const int columns = leader_columns(heat_map, shown);
    struct buf heading = {0};
    buf_printf(&heading, "SHARE ");
    const bool has_figure = !list.brief || list.counted == TOP_CONFLICTS;
    if (has_figure) buf_printf(&heading, "%8s ", headings[list.counted].figure);
    if (!list.brief) buf_printf(&heading, " RANGE %-*s ", columns, "LEADER");
    buf_printf(&heading, "%s%s, LAST %" PRIu64 " S", headings[list.counted].keys,
               heat_map->restricted ? " THAT YOU MAY READ" : "",
               (top_keys_coverage(heat_map).ms + 500) / 1000);
    top_print_heading(out, list.colour, buf_text(&heading));
    buf_done(&heading);
    for (size_t i = 0; i < shown; i++) {
        const struct top_key *key = &heat_map->hottest[i];
        buf_printf(out, "%4.0f%% ", 100 * top_key_share(heat_map, key));
        if (has_figure) print_figure(heat_map, key, list.counted, out);
        if (!list.brief) print_place(key, columns, out);
        top_append_key(out, key->key[0] ? key->key : "(the start of all keys)");
        if (key->rest) buf_printf(out, " (its other keys)");
        if (!list.brief && key->isolated) buf_printf(out, " (isolated)");
        if (!list.brief && key->isolated && !key->dedicated)
            buf_printf(out, " (no dedicated node is known)");
        if (!list.brief && key->ranges > 1)
            buf_printf(out, " (the busiest of its %" PRIu64 " ranges)", key->ranges);
        buf_printf(out, "\n");
    }
}
