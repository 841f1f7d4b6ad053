/* `flotilla admin ranges`, `hot` and `rules check`: three views of the pages of ranges that
 * placement gives (placement/report/admin_ranges.c). As JSON: {ranges: [as there], total
 * (unfiltered)}. `hot` adds the hottest keys (admin_hot.h). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/hex.h"
#include "base/memory.h"
#include "base/table.h"
#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/admin/admin_hot.h"
#include "cmd/admin/notes.h"
#include "cmd/admin/print.h"
#include "cmd/commands.h"
#include "cmd/kv/kv.h"
#include "program/common.h"

struct ranges_options {
    struct common_options common;
    char *placement, *node, *leader, *sort;
    struct config_list keys;
    uint64_t timeout_ms, limit;
    struct key_form form;
    bool json, watch, problems;
};

#define OPTION(...) OPTION_OF(struct ranges_options, __VA_ARGS__)
#define SHARED(sort_default, limit_default)                                                      \
    OPTION("node", CONFIG_TEXT, node, "", "", 0, 0,                                              \
           "only ranges with a replica on this node (name, address or id)"),                     \
        OPTION("leader", CONFIG_TEXT, leader, "", "", 0, 0, "only ranges that this node leads"), \
        OPTION("sort", CONFIG_CHOICE, sort, sort_default, "key|size|load|problem", 0, 0,         \
               "sort by key, or by size, load or problem in descending order"),                  \
        OPTION("limit", CONFIG_U64, limit, limit_default, "ranges", 0, UINT32_MAX,               \
               "print at most this many ranges; 0: no limit"),                                   \
        OPTION("timeout-ms", CONFIG_U64, timeout_ms, "5000", "ms", 1, 600000,                    \
               "give up after this long"),                                                       \
        ADMIN_JSON(struct ranges_options), ADMIN_WATCH(struct ranges_options),                   \
        ADMIN_PLACEMENT(struct ranges_options), COMMON_OPTIONS(struct ranges_options)

static const struct config_option list_options[] = {
    OPTION("key", CONFIG_LIST, keys, "", "", 0, 0, "only the range that holds this key"),
    OPTION("hex", CONFIG_BOOL, form.hex, "false", "", 0, 0,
           "--key is hexadecimal: 6100 for a\\x00"),
    KEY_FORM_OPTIONS(struct ranges_options, form),
    OPTION("problems", CONFIG_BOOL, problems, "false", "", 0, 0, "only ranges with a problem"),
    SHARED("key", "0"),
};
static const struct config_option hot_options[] = {KEY_FORM_TUPLE(struct ranges_options, form),
                                                   SHARED("load", "10")};
static const struct config_option check_options[] = {KEY_FORM_TUPLE(struct ranges_options, form),
                                                     SHARED("problem", "0")};

static const struct config_table list_table = {
    .command = "admin ranges",
    .synopsis =
        "Lists the ranges with their keys, leader, replicas, size, load and problems. "
        "KEPT says for how much longer a split by hand at the range's start is safe from merges.",
    .examples = "  flotilla admin ranges --sort size --limit 10\n"
                "  flotilla admin ranges --key issuer/MUNI-77/\n"
                "  flotilla admin ranges --node db3 --problems --json\n",
    TABLE_OPTIONS(list_options),
};

static const struct config_table hot_table = {
    .command = "admin hot",
    .synopsis =
        "Lists the ranges with the most reads and writes, and the hottest keys of the last 30 "
        "seconds with their range and its leader. Each line names a key, or the longest "
        "prefix that explains the load. It shows only keys that you may read.",
    .examples = "  flotilla admin hot\n"
                "  flotilla admin hot --leader db3 --watch\n",
    TABLE_OPTIONS(hot_options),
};

static const struct config_table check_table = {
    .command = "admin rules check",
    .synopsis =
        "Lists the ranges that violate their rule in the number of live voters, their "
        "locations or the leader's location. Exits with 0 only if there are none. Also notes "
        "labels and rules that have no effect or cannot be met.",
    .examples = "  flotilla admin rules check\n",
    TABLE_OPTIONS(check_options),
};

enum order { BY_KEY, BY_SIZE, BY_LOAD, BY_PROBLEM, ORDERS };

struct row {
    cJSON *range;    /* owned */
    uint64_t weight; /* what is sorted by */
    size_t position; /* in key order */
};

struct listing {
    const struct config_table *table;
    struct ranges_options options;
    struct admin_asker asker;
    struct top_asker console;      /* only `hot` has dialled it */
    struct placement_report nodes; /* for their names */
    struct buf *keys;              /* one for each --key */
    enum order order;
    uint64_t node, leader; /* 0: any */
    struct row *rows;
    size_t count, total;
};

static uint64_t weight_of(const cJSON *range, enum order order) {
    if (order == BY_SIZE) return admin_number(range, "bytes");
    if (order == BY_LOAD)
        return admin_number(range, "writes_per_s") + admin_number(range, "reads_per_s");
    return order == BY_PROBLEM ? admin_number(range, "severity") : 0;
}

static int compare_rows(const void *left, const void *right) {
    const struct row *a = left, *b = right;
    if (a->weight != b->weight) return a->weight > b->weight ? -1 : 1;
    return (a->position > b->position) - (a->position < b->position);
}

/* The bytes are valid until `scratch` changes. */
static struct slice bound_of(const cJSON *range, const char *name, struct buf *scratch) {
    buf_clear(scratch);
    admin_append_unescaped(scratch, range, name);
    return slice_from_buf(scratch);
}

static bool holds_a_key(const cJSON *range, const struct listing *listing) {
    struct buf scratch = {0};
    bool inside = false;
    for (size_t i = 0; !inside && i < listing->options.keys.count; i++) {
        const struct slice key = slice_from_buf(&listing->keys[i]);
        inside = slice_compare(bound_of(range, "start", &scratch), key) <= 0 &&
                 (slice_compare(key, bound_of(range, "end", &scratch)) < 0 || scratch.len == 0);
    }
    buf_done(&scratch);
    return inside;
}

static bool is_wanted(const struct listing *listing, const cJSON *range) {
    const cJSON *node;
    bool only_problems = listing->options.problems || listing->table == &check_table;
    if (listing->options.keys.count && !holds_a_key(range, listing)) return false;
    if (only_problems && !weight_of(range, BY_PROBLEM)) return false;
    if (listing->table == &hot_table && !weight_of(range, BY_LOAD)) return false;
    if (listing->leader && admin_number(range, "leader_node") != listing->leader) return false;
    cJSON_ArrayForEach(node, admin_item(range, "nodes")) {
        if ((uint64_t)node->valuedouble == listing->node) return true;
    }
    return listing->node == 0;
}

static void take_page(struct listing *listing, cJSON *page) {
    size_t cap = listing->count + (size_t)cJSON_GetArraySize(page) + 1;
    listing->rows = memory_realloc(listing->rows, cap * sizeof(listing->rows[0]));
    for (cJSON *range; (range = cJSON_DetachItemFromArray(page, 0)); listing->total++) {
        if (is_wanted(listing, range))
            listing->rows[listing->count++] =
                (struct row){range, weight_of(range, listing->order), listing->total};
        else
            cJSON_Delete(range);
    }
}

static bool read_pages(struct listing *listing) {
    struct placement_admin_request request = {.what = PLACEMENT_ADMIN_RANGES};
    struct buf next = {0};
    while (admin_ask(&listing->asker, &request)) {
        take_page(listing, admin_item(listing->asker.json, "ranges"));
        buf_clear(&next);
        struct slice hex = slice_from_text(admin_text(listing->asker.json, "next"));
        if (hex.len == 0 || !hex_parse(hex, &next)) break;
        request.start = slice_from_buf(&next);
    }
    buf_done(&next);
    return listing->asker.status == STATUS_OK;
}

/* Only the table needs them. */
static bool read_names(struct listing *listing) {
    struct admin_asker *asker = &listing->asker;
    if (listing->options.json) return true;
    if (!admin_ask(asker, &(struct placement_admin_request){.what = PLACEMENT_ADMIN_NODES}))
        return false;
    placement_report_decode_nodes(&listing->nodes, asker->json);
    return true;
}

static bool do_names_fit(const struct listing *listing, size_t shown) {
    for (size_t i = 0; i < shown; i++) {
        size_t columns = 0;
        const cJSON *node;
        cJSON_ArrayForEach(node, admin_item(listing->rows[i].range, "nodes")) {
            columns +=
                (columns > 0) +
                strlen(placement_report_word(&listing->nodes, (uint64_t)node->valuedouble).text);
        }
        if (columns > PLACEMENT_NAMES_COLUMNS_MAX) return false;
    }
    return true;
}

static void add_row(struct table *table, const struct listing *listing, bool names_fit,
                    const cJSON *range, struct buf *notes) {
    const struct placement_report *nodes = &listing->nodes;
    const cJSON *node = admin_first(range, "nodes"), *role = admin_first(range, "roles");
    uint64_t id = admin_number(range, "id"), leader = admin_number(range, "leader_node");
    uint64_t bytes = admin_number(range, "bytes"); /* 0 until the first flush */
    struct buf cell = {0};
    table_add_number(table, id);
    key_form_add_cell(listing->options.form, table, bound_of(range, "start", &cell));
    key_form_add_cell(listing->options.form, table, bound_of(range, "end", &cell));
    buf_clear(&cell);
    buf_printf(&cell, "%s",
               leader ? placement_narrow_word(leader, placement_report_word(nodes, leader)).text
                      : "-");
    table_add(table, slice_from_buf(&cell));
    buf_clear(&cell);
    for (; node && cJSON_IsString(role); node = node->next, role = role->next) {
        const uint64_t node_id = (uint64_t)node->valuedouble;
        const struct placement_node_word word = names_fit
                                                    ? placement_report_word(nodes, node_id)
                                                    : placement_node_word(node_id, SLICE_EMPTY);
        buf_printf(&cell, "%s%s", cell.len ? "," : "", word.text);
        if (strcmp(role->valuestring, "voter") != 0) buf_printf(&cell, "(%s)", role->valuestring);
    }
    table_add(table, slice_from_buf(&cell));
    table_add_size(table, bytes ? bytes : UINT64_MAX);
    table_add_number(table, leader ? admin_number(range, "writes_per_s") : UINT64_MAX);
    table_add_number(table, leader ? admin_number(range, "reads_per_s") : UINT64_MAX);
    buf_done(&cell);
    if (cJSON_IsTrue(admin_item(range, "hot_key")))
        buf_printf(notes, "range %" PRIu64 ": nearly all of its load is on one key\n", id);
    if (cJSON_IsTrue(admin_item(range, "kept_whole")))
        buf_printf(notes,
                   "range %" PRIu64
                   ": kept whole, because a split would make most of its writes span two ranges; "
                   "`admin settings set range-size SIZE` overrides that\n",
                   id);
    if (cJSON_IsTrue(admin_item(range, "oversized")))
        buf_printf(notes,
                   "OVERSIZED: range %" PRIu64
                   ": `range_inseparable` in its leader's log says why it is not split\n",
                   id);
    if (admin_item(range, "problem"))
        buf_printf(notes, "PROBLEM: range %" PRIu64 ": %s\n", id, admin_text(range, "problem"));
}

static bool shows_kept_split(const struct listing *listing, size_t shown) {
    for (size_t i = 0; listing->table == &list_table && i < shown; i++)
        if (admin_number(listing->rows[i].range, "split_kept_ms") > 0) return true;
    return false;
}

/* For how much longer the split at the range's start is kept, rounded up in a unit that fits. */
static void add_kept(struct table *table, const cJSON *range) {
    static const struct {
        uint64_t ms;
        char name;
    } units[] = {{86400000, 'd'}, {3600000, 'h'}, {60000, 'm'}, {1000, 's'}};
    const uint64_t ms = admin_number(range, "split_kept_ms");
    size_t at = 0;
    while (units[at].name != 's' && ms <= 2 * units[at].ms)
        at++;
    struct buf cell = {0};
    if (ms > 0)
        buf_printf(&cell, "%" PRIu64 "%c", (ms + units[at].ms - 1) / units[at].ms, units[at].name);
    else
        buf_printf(&cell, "-");
    table_add(table, slice_from_buf(&cell));
    buf_done(&cell);
}

static void print_table(const struct listing *listing, size_t shown) {
    const bool names_fit = do_names_fit(listing, shown);
    const bool shows_kept = shows_kept_split(listing, shown);
    const char *replicas = names_fit ? "NODES" : "NODE IDS";
    const enum table_kind bound = key_form_column(listing->options.form);
    const struct table_column columns[] = {
        {"ID", TABLE_NUMBER},
        {"START", bound},
        {"END", bound},
        {"LEADER", TABLE_TEXT},
        {replicas, TABLE_TEXT},
        {"SIZE", TABLE_NUMBER},
        {"WRITES/S", TABLE_NUMBER},
        {"READS/S", TABLE_NUMBER},
        {shows_kept ? "KEPT" : NULL, TABLE_NUMBER},
        {0},
    };
    struct table table = {.columns = columns};
    struct buf out = {0}, notes = {0};
    for (size_t i = 0; i < shown; i++) {
        add_row(&table, listing, names_fit, listing->rows[i].range, &notes);
        if (shows_kept) add_kept(&table, listing->rows[i].range);
    }
    table_print_take(&table, &out);
    buf_append(&out, slice_from_buf(&notes));
    if (listing->table == &check_table && shown == 0)
        buf_printf(&out, "no range violates its rule\n");
    else if (shown < listing->total || shown == 0)
        buf_printf(&out, "%zu of %zu ranges\n", shown, listing->total);
    admin_print_wrapped(&out);
    buf_done(&out);
    buf_done(&notes);
}

static bool is_listed(const void *ctx, uint64_t range_id) {
    const struct listing *listing = ctx;
    for (size_t i = 0; i < listing->count; i++)
        if (admin_number(listing->rows[i].range, "id") == range_id) return true;
    return false;
}

static struct admin_hot_filter key_filter(const struct listing *listing) {
    return (struct admin_hot_filter){listing->node || listing->leader ? is_listed : NULL, listing};
}

static void print_keys(struct listing *listing) {
    struct buf out = {0};
    admin_hot_print_keys(&listing->console, key_filter(listing), &out);
    admin_write(stdout, slice_from_buf(&out));
    buf_done(&out);
}

static void print_rows(struct listing *listing) {
    const struct ranges_options *options = &listing->options;
    size_t shown =
        options->limit && options->limit < listing->count ? options->limit : listing->count;
    if (!options->json) {
        print_table(listing, shown);
        if (listing->table == &check_table) admin_note_locations(&listing->asker, NULL);
        if (listing->table == &hot_table) print_keys(listing);
        return;
    }
    cJSON *json = json_object(), *list = json_add_array(json, "ranges");
    for (size_t i = 0; i < shown; i++)
        ASSERT(cJSON_AddItemReferenceToArray(list, listing->rows[i].range));
    json_add_u64(json, "total", listing->total);
    if (listing->table == &check_table) admin_note_locations(&listing->asker, json);
    if (listing->table == &hot_table)
        admin_hot_add_keys(&listing->console, key_filter(listing), json);
    common_print_json_take(json);
}

static int list_once(struct listing *listing) {
    bool read = read_names(listing) && read_pages(listing);
    bool violated = read && listing->table == &check_table && listing->count > 0;
    if (read) {
        qsort(listing->rows, listing->count, sizeof(listing->rows[0]), compare_rows);
        print_rows(listing);
    } else {
        common_complain(listing->table->command, &listing->asker.text);
    }
    if (violated)
        common_complain_text(
            check_table.command,
            "%zu ranges violate their rule; `flotilla admin status` says what blocks placement",
            listing->count);
    for (size_t i = 0; i < listing->count; i++)
        cJSON_Delete(listing->rows[i].range);
    listing->count = listing->total = 0;
    return read && !violated ? CMD_OK : CMD_FAILED;
}

static int list_all(struct listing *listing) {
    static const char *const orders[ORDERS] = {"key", "size", "load", "problem"};
    const struct ranges_options *options = &listing->options;
    int exit_code;
    while (listing->order < ORDERS && strcmp(options->sort, orders[listing->order]) != 0)
        listing->order++;
    ASSERT(listing->order < ORDERS);
    listing->keys = memory_zalloc((options->keys.count + 1) * sizeof(*listing->keys));
    for (size_t i = 0; i < options->keys.count; i++)
        if (!key_form_read(options->form, list_table.command, "--key", options->keys.items[i].text,
                           &listing->keys[i]))
            return CMD_USAGE;
    if (!admin_find_node(&listing->asker, options->node, &listing->node) ||
        !admin_find_node(&listing->asker, options->leader, &listing->leader))
        return CMD_FAILED;
    if (listing->table == &hot_table)
        top_asker_init(&listing->console, listing->asker.loop, options->placement,
                       options->timeout_ms);
    do {
        exit_code = list_once(listing);
    } while (admin_watch_again(listing->asker.loop, options->watch, options->json));
    return exit_code;
}

static int run(const struct command_args *args) {
    const struct config_table *table = args->table;
    struct listing listing = {.table = table};
    struct ranges_options *options = &listing.options;
    int exit_code = CMD_USAGE;
    int load = common_load(table, args, options, &options->common);
    if (load != COMMON_GO_ON) return load;
    if (admin_asker_init(&listing.asker, table->command, options->placement, options->timeout_ms))
        exit_code = list_all(&listing);
    top_asker_done(&listing.console);
    admin_asker_done(&listing.asker);
    placement_report_done(&listing.nodes);
    memory_free(listing.rows);
    for (size_t i = 0; listing.keys && i < options->keys.count; i++)
        buf_done(&listing.keys[i]);
    memory_free(listing.keys);
    config_free_values(table, options);
    return exit_code;
}

const struct command command_admin_ranges = {
    .name = "ranges",
    .help = "list the ranges, their leaders and replicas",
    .run = run,
    .table = &list_table,
};

const struct command command_admin_hot = {
    .name = "hot", .help = "list the ranges with the most load", .run = run, .table = &hot_table};

const struct command command_admin_rules_check = {
    .name = "check",
    .help = "list the ranges that violate their rule",
    .run = run,
    .table = &check_table,
};
