#include "base/assert.h"
#include "base/memory.h"
#include "layers/console/history.h"
#include "range/protocol/key_group.h"

#define HOTTEST_MAX 8u
#define OWN_ROW_SHARE_MIN 0.02

_Static_assert(CONSOLE_HEAT_ROWS_MIN > 2 * HOTTEST_MAX, "each own row also cuts another in two");

struct heat_map {
    const struct console_heat_query *query;
    struct key_counts keys;                    /* of all columns together */
    struct placement_whereabouts *whereabouts; /* of each key; owned */
    double operations;
    uint32_t hottest_count, hottest[HOTTEST_MAX]; /* places among the keys, the hottest first */
    uint32_t row_count, row_starts[CONSOLE_HEAT_ROWS_MAX + 1]; /* likewise; one more for the end */
};

static uint64_t rounded(double count) {
    return (uint64_t)(count + 0.5);
}

static bool is_shown(const struct console_heat_query *query, const struct key_count *item) {
    return slice_compare(key_count_key(item), query->first) >= 0 &&
           (query->last.len == 0 || slice_compare(key_count_key(item), query->last) <= 0) &&
           rpc_viewer_sees(&query->viewer, key_count_key(item));
}

static void gather_keys(struct heat_map *map, const struct console_selection *selection) {
    for (uint32_t i = 0; i < selection->count; i++) {
        const struct key_counts *keys = &selection->columns[i]->keys[map->query->kind];
        for (uint32_t j = 0; j < keys->count; j++) {
            if (!is_shown(map->query, &keys->items[j])) continue;
            key_counts_add(&map->keys, &keys->items[j]);
            map->operations += keys->items[j].count;
        }
    }
    key_counts_sort(&map->keys);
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

/* Whether longer keys that begin with this one are counted under it. */
static bool is_prefix(const struct key_count *item) {
    if (item->len == KEY_COUNT_BYTES_MAX) return true;
    uint8_t longer[KEY_COUNT_BYTES_MAX] = {0};
    memcpy(longer, item->key, item->len);
    return range_key_label(slice_make(longer, item->len + 1U)).len == item->len;
}

static void locate_keys(struct heat_map *map) {
    map->whereabouts = memory_alloc((map->keys.count + 1) * sizeof(map->whereabouts[0]));
    for (uint32_t i = 0; i < map->keys.count; i++) {
        const struct key_count *item = &map->keys.items[i];
        map->whereabouts[i] =
            map->query->locate(map->query->ctx, key_count_key(item), is_prefix(item));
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
        uint32_t row = 0;
        while (map->row_starts[row + 1] <= map->hottest[i])
            row++;
        cJSON *object = json_add_object(list, NULL);
        json_add_escaped(object, "key", key_count_key(item));
        json_add_u64(object, "operations", rounded(item->own));
        json_add_u64(object, "row", row);
        const struct placement_whereabouts *whereabouts = &map->whereabouts[map->hottest[i]];
        json_add_u64(object, "range", whereabouts->range_id);
        json_add_u64(object, "ranges", whereabouts->count);
        json_add_u64(object, "leader_node", whereabouts->leader_node);
        json_add_escaped_or_null(object, "leader_name", whereabouts->leader_name);
        json_add_bool(object, "isolated", whereabouts->isolated);
    }
}

static void add_column(const struct heat_map *map, const struct console_column *column,
                       cJSON *list) {
    const struct key_counts *keys = &column->keys[map->query->kind];
    cJSON *object = json_add_object(list, NULL);
    json_add_u64(object, "begin_ms", map->query->wall_offset_ms + column->begin_ms);
    json_add_u64(object, "end_ms", map->query->wall_offset_ms + column->end_ms);
    json_add_u64(object, "nodes_missing", column->nodes_missing);
    cJSON *cells = json_add_array(object, "operations");
    uint32_t at = 0;
    for (uint32_t row = 0; row < map->row_count; row++) {
        struct slice last = last_key_of(map, row);
        double sum = 0;
        for (; at < keys->count && slice_compare(key_count_key(&keys->items[at]), last) <= 0; at++)
            if (is_shown(map->query, &keys->items[at])) sum += keys->items[at].count;
        json_add_u64(cells, NULL, rounded(sum));
    }
}

void console_heat_map(const struct console_selection *selection,
                      const struct console_heat_query *query, cJSON *object) {
    struct heat_map map = {.query = query};
    ASSERT(query->rows_max >= CONSOLE_HEAT_ROWS_MIN && query->rows_max <= CONSOLE_HEAT_ROWS_MAX);
    gather_keys(&map, selection);
    locate_keys(&map);
    find_hottest(&map);
    cut_rows(&map);
    json_add_bool(object, "restricted", !rpc_viewer_sees_all(&query->viewer));
    json_add_u64(object, "operations", rounded(map.operations));
    add_rows(&map, json_add_array(object, "rows"));
    add_hottest(&map, json_add_array(object, "hottest"));
    cJSON *columns = json_add_array(object, "columns");
    for (uint32_t i = 0; i < selection->count; i++)
        add_column(&map, selection->columns[i], columns);
    memory_free(map.whereabouts);
    key_counts_done(&map.keys);
}
