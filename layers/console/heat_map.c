#include <stdlib.h>

#include "base/assert.h"
#include "base/memory.h"
#include "layers/console/history.h"

#define HOTTEST_MAX 8u
#define NO_ROW UINT32_MAX
#define OWN_ROW_SHARE_MIN 0.02

_Static_assert(CONSOLE_HEAT_ROWS_MIN > 2 * HOTTEST_MAX, "each own row also cuts another in two");

struct heat_map {
    const struct console_heat_query *query;
    struct key_counts sampled; /* the keys of all columns that the viewer sees; sorted */
    uint8_t *label_lens;       /* of each of those; owned */
    uint32_t *sampled_rows;    /* likewise; NO_ROW: it is outside of the zoom */
    struct key_counts keys;    /* their labels within the zoom; sorted */
    struct placement_whereabouts *whereabouts; /* of each key; owned */
    double operations;
    uint32_t hottest_count, hottest[HOTTEST_MAX]; /* places among the keys, the hottest first */
    uint32_t row_count, row_starts[CONSOLE_HEAT_ROWS_MAX + 1]; /* likewise; one more for the end */
};

static uint64_t rounded(double count) {
    return (uint64_t)(count + 0.5);
}

static struct slice label_at(const struct heat_map *map, uint32_t at) {
    return slice_make(map->sampled.items[at].key, map->label_lens[at]);
}

static void gather_sampled(struct heat_map *map, const struct console_selection *selection) {
    for (uint32_t i = 0; i < selection->count; i++) {
        const struct key_counts *keys = &selection->columns[i]->keys[map->query->kind];
        for (uint32_t j = 0; j < keys->count; j++)
            if (rpc_viewer_sees(&map->query->viewer, key_count_key(&keys->items[j])))
                key_counts_add(&map->sampled, &keys->items[j]);
    }
    key_counts_sort(&map->sampled);
}

/* A conflict is about one key, so it never counts under a prefix. */
static void label_sampled(struct heat_map *map) {
    map->label_lens = memory_alloc(map->sampled.count + 1);
    for (uint32_t i = 0; i < map->sampled.count; i++)
        map->label_lens[i] = map->sampled.items[i].len;
    if (map->query->kind != RANGE_CONFLICTS) console_label_keys(&map->sampled, map->label_lens);
}

static bool shares_label(const struct heat_map *map, uint32_t at) {
    const struct slice label = label_at(map, at);
    return (at > 0 && slice_equal(label_at(map, at - 1), label)) ||
           (at + 1 < map->sampled.count && slice_equal(label_at(map, at + 1), label));
}

/* Among others of its label, the neighbours that were joined with a key have that label too. */
static void gather_keys(struct heat_map *map, const struct console_selection *selection) {
    const struct console_heat_query *query = map->query;
    gather_sampled(map, selection);
    label_sampled(map);
    for (uint32_t i = 0; i < map->sampled.count; i++) {
        const struct slice label = label_at(map, i);
        if (slice_compare(label, query->first) < 0 ||
            (query->last.len > 0 && slice_compare(label, query->last) > 0))
            continue;
        struct key_count item = key_count_make(label, map->sampled.items[i].count);
        if (!shares_label(map, i)) item.own = map->sampled.items[i].own;
        key_counts_add(&map->keys, &item);
        map->operations += item.count;
    }
    key_counts_sort(&map->keys);
}

static int compare_with_item(const void *key, const void *item) {
    return slice_compare(*(const struct slice *)key, key_count_key(item));
}

/* Its place among sorted keys, or their count if it is not there. */
static uint32_t place_of(const struct key_counts *keys, struct slice key) {
    if (keys->count == 0) return 0;
    const struct key_count *found =
        bsearch(&key, keys->items, keys->count, sizeof(*found), compare_with_item);
    return found ? (uint32_t)(found - keys->items) : keys->count;
}

/* The label stands only for the rest of its keys, because some have a longer label. */
static bool is_rest(const struct heat_map *map, uint32_t at) {
    const struct slice label = key_count_key(&map->keys.items[at]);
    return map->query->kind != RANGE_CONFLICTS && at + 1 < map->keys.count &&
           console_label_is_prefix(label) &&
           slice_has_prefix(key_count_key(&map->keys.items[at + 1]), label);
}

static void find_hottest(struct heat_map *map) {
    const struct key_count *keys = map->keys.items;
    for (uint32_t i = 0; i < map->keys.count; i++) {
        uint32_t rank = map->hottest_count;
        if (map->hottest_count < HOTTEST_MAX) map->hottest_count++;
        for (; rank > 0 && keys[map->hottest[rank - 1]].own < keys[i].own; rank--)
            if (rank < HOTTEST_MAX) map->hottest[rank] = map->hottest[rank - 1];
        if (rank < HOTTEST_MAX) map->hottest[rank] = i;
    }
}

/* ---- ranges ---- */

static void locate_keys(struct heat_map *map) {
    map->whereabouts = memory_alloc((map->keys.count + 1) * sizeof(map->whereabouts[0]));
    for (uint32_t i = 0; i < map->keys.count; i++) {
        const struct slice key = key_count_key(&map->keys.items[i]);
        const bool is_prefix = map->query->kind != RANGE_CONFLICTS && console_label_is_prefix(key);
        map->whereabouts[i] = map->query->locate(map->query->ctx, key, is_prefix);
    }
}

/* Behind the last range of a key, in key order. */
static uint32_t end_of(const struct placement_whereabouts *whereabouts) {
    return whereabouts->first + whereabouts->count;
}

/* The key shares no range with the key before it. */
static bool begins_range(const struct heat_map *map, uint32_t at) {
    return at > 0 && map->whereabouts[at].count > 0 &&
           map->whereabouts[at].first >= end_of(&map->whereabouts[at - 1]);
}

static uint32_t count_borders(const struct heat_map *map) {
    uint32_t count = 0;
    for (uint32_t at = 0; at < map->keys.count; at++)
        count += begins_range(map, at);
    return count;
}

/* ---- rows ---- */

static bool has_own_row(const struct heat_map *map, uint32_t at) {
    if (map->keys.items[at].own < OWN_ROW_SHARE_MIN * map->operations) return false;
    for (uint32_t i = 0; i < map->hottest_count; i++)
        if (map->hottest[i] == at) return true;
    return false;
}

/* The borders of ranges cut rows if that takes at most half of them. */
static void cut_rows(struct heat_map *map) {
    uint32_t count = map->keys.count, shared_rows = map->query->rows_max - 2 * HOTTEST_MAX;
    const uint32_t borders = count_borders(map);
    const bool at_borders = borders <= shared_rows / 2;
    if (at_borders) shared_rows -= borders;
    uint32_t each = count <= map->query->rows_max ? 1 : (count + shared_rows - 1) / shared_rows;
    for (uint32_t at = 0; at < count; at++) {
        bool begins = at == 0 || at - map->row_starts[map->row_count - 1] == each ||
                      has_own_row(map, at) || has_own_row(map, at - 1) ||
                      (at_borders && begins_range(map, at));
        if (!begins) continue;
        ASSERT_CMP(map->row_count, <, map->query->rows_max);
        map->row_starts[map->row_count++] = at;
    }
    map->row_starts[map->row_count] = count;
}

static uint32_t row_of(const struct heat_map *map, uint32_t at) {
    uint32_t row = 0;
    while (map->row_starts[row + 1] <= at)
        row++;
    return row;
}

static void assign_rows(struct heat_map *map) {
    map->sampled_rows = memory_alloc((map->sampled.count + 1) * sizeof(map->sampled_rows[0]));
    for (uint32_t i = 0; i < map->sampled.count; i++) {
        const uint32_t at = place_of(&map->keys, label_at(map, i));
        map->sampled_rows[i] = at < map->keys.count ? row_of(map, at) : NO_ROW;
    }
}

static struct slice last_key_of(const struct heat_map *map, uint32_t row) {
    return key_count_key(&map->keys.items[map->row_starts[row + 1] - 1]);
}

/* ---- JSON ---- */

/* The range and the leader are 0 if the row's keys lie in several ranges. */
static void add_ranges_of_row(const struct heat_map *map, uint32_t row, cJSON *object) {
    const struct placement_whereabouts *first = &map->whereabouts[map->row_starts[row]];
    const struct placement_whereabouts *last = &map->whereabouts[map->row_starts[row + 1] - 1];
    const uint32_t ranges = end_of(last) > first->first ? end_of(last) - first->first : 0;
    json_add_bool(object, "begins_range", begins_range(map, map->row_starts[row]));
    json_add_u64(object, "ranges", ranges);
    json_add_u64(object, "range", ranges == 1 ? first->range_id : 0);
    json_add_u64(object, "leader_node", ranges == 1 ? first->leader_node : 0);
}

static void add_rows(const struct heat_map *map, cJSON *list) {
    for (uint32_t row = 0; row < map->row_count; row++) {
        uint32_t first = map->row_starts[row];
        cJSON *object = json_add_object(list, NULL);
        json_add_escaped(object, "first", key_count_key(&map->keys.items[first]));
        json_add_escaped(object, "last", last_key_of(map, row));
        json_add_u64(object, "keys", map->row_starts[row + 1] - first);
        json_add_bool(object, "hot", has_own_row(map, first));
        add_ranges_of_row(map, row, object);
    }
}

static void add_hottest(const struct heat_map *map, cJSON *list) {
    for (uint32_t i = 0; i < map->hottest_count; i++) {
        const struct key_count *item = &map->keys.items[map->hottest[i]];
        cJSON *object = json_add_object(list, NULL);
        json_add_escaped(object, "key", key_count_key(item));
        json_add_u64(object, "operations", rounded(item->own));
        json_add_bool(object, "rest", is_rest(map, map->hottest[i]));
        if (map->row_count > 0) json_add_u64(object, "row", row_of(map, map->hottest[i]));
        const struct placement_whereabouts *whereabouts = &map->whereabouts[map->hottest[i]];
        json_add_u64(object, "range", whereabouts->range_id);
        json_add_u64(object, "ranges", whereabouts->count);
        json_add_u64(object, "leader_node", whereabouts->leader_node);
        json_add_escaped_or_null(object, "leader_name", whereabouts->leader_name);
        json_add_bool(object, "isolated", whereabouts->isolated);
        json_add_bool(object, "dedicated", whereabouts->dedicated);
    }
}

static cJSON *add_column(const struct heat_map *map, const struct console_column *column,
                         cJSON *list) {
    cJSON *object = json_add_object(list, NULL);
    json_add_u64(object, "begin_ms", map->query->wall_offset_ms + column->begin_ms);
    json_add_u64(object, "end_ms", map->query->wall_offset_ms + column->end_ms);
    json_add_u64(object, "nodes_missing", column->nodes_missing);
    return object;
}

static void add_cells(const struct heat_map *map, const struct key_counts *keys, cJSON *cells) {
    double sums[CONSOLE_HEAT_ROWS_MAX] = {0};
    for (uint32_t i = 0; i < keys->count; i++) {
        const uint32_t at = place_of(&map->sampled, key_count_key(&keys->items[i]));
        if (at < map->sampled.count && map->sampled_rows[at] != NO_ROW)
            sums[map->sampled_rows[at]] += keys->items[i].count;
    }
    for (uint32_t row = 0; row < map->row_count; row++)
        json_add_u64(cells, NULL, rounded(sums[row]));
}

static void add_totals(const struct heat_map *map, cJSON *object) {
    json_add_bool(object, "restricted", !rpc_viewer_sees_all(&map->query->viewer));
    json_add_u64(object, "operations", rounded(map->operations));
}

static void map_init(struct heat_map *map, const struct console_selection *selection,
                     const struct console_heat_query *query) {
    *map = (struct heat_map){.query = query};
    gather_keys(map, selection);
    locate_keys(map);
    find_hottest(map);
}

static void map_done(struct heat_map *map) {
    memory_free(map->whereabouts);
    memory_free(map->sampled_rows);
    memory_free(map->label_lens);
    key_counts_done(&map->sampled);
    key_counts_done(&map->keys);
}

void console_heat_map(const struct console_selection *selection,
                      const struct console_heat_query *query, cJSON *object) {
    struct heat_map map;
    ASSERT(query->rows_max >= CONSOLE_HEAT_ROWS_MIN && query->rows_max <= CONSOLE_HEAT_ROWS_MAX);
    map_init(&map, selection, query);
    cut_rows(&map);
    assign_rows(&map);
    add_totals(&map, object);
    add_rows(&map, json_add_array(object, "rows"));
    add_hottest(&map, json_add_array(object, "hottest"));
    cJSON *columns = json_add_array(object, "columns");
    for (uint32_t i = 0; i < selection->count; i++) {
        const struct console_column *column = selection->columns[i];
        add_cells(&map, &column->keys[query->kind],
                  json_add_array(add_column(&map, column, columns), "operations"));
    }
    map_done(&map);
}

void console_hottest_keys(const struct console_selection *selection,
                          const struct console_heat_query *query, cJSON *object) {
    struct heat_map map;
    map_init(&map, selection, query);
    add_totals(&map, object);
    add_hottest(&map, json_add_array(object, "hottest"));
    cJSON *columns = json_add_array(object, "columns");
    for (uint32_t i = 0; i < selection->count; i++)
        add_column(&map, selection->columns[i], columns);
    map_done(&map);
}
