#include "layers/console/views.h"

#include <stdlib.h>

#include "base/assert.h"
#include "layers/console/contention.h"
#include "layers/console/history.h"

#define PAGE_DEFAULT 100u
#define PAGE_MAX 500u
#define SEGMENTS_MAX 256u
#define PERIOD_S_DEFAULT 120u
#define PERIOD_S_MAX 86400u
#define CONFLICTS_PERIOD_MS 30000u

#define PAGED "offset", "limit"
#define CURSORED "cursor", "limit"
#define TIMED "seconds", "to_ms"

static bool is_sound(const struct console_call *call) {
    return call->parameters.error.len == 0;
}

static struct placement_page page_of(struct console_call *call) {
    struct placement_page page;
    page.offset =
        console_number(&call->parameters, "offset", (struct console_bounds){0, UINT32_MAX, 0});
    page.limit = console_number(&call->parameters, "limit",
                                (struct console_bounds){1, PAGE_MAX, PAGE_DEFAULT});
    return page;
}

/* 0: none is named. */
static uint64_t node_of(struct console_call *call) {
    return console_number(&call->parameters, "node", (struct console_bounds){1, UINT64_MAX, 0});
}

static struct access_lister lister_of(const struct console_call *call) {
    return (struct access_lister){call->viewer.policy, slice_from_text(call->viewer.user)};
}

/* ---- the cluster ---- */

static void renew_status(struct console_call *call) {
    console_status_renew(call->status, call->collector, call->now_us);
    json_add_u64(call->json, "age_ms", (call->now_us - call->status->made_us) / 1000);
}

static struct slice take_key(cJSON *range, const char *name, struct arena *arena) {
    cJSON *item = cJSON_DetachItemFromObjectCaseSensitive(range, name);
    struct buf key = {0};
    ASSERT(console_unescape(cJSON_GetStringValue(item), &key));
    const struct slice taken = arena_copy(arena, slice_from_buf(&key));
    buf_done(&key);
    cJSON_Delete(item);
    return taken;
}

/* All viewers share the status, so the answer gets a copy of the part that has bounds. */
static void hide_unavailable(const struct access_lister *lister, cJSON *overview) {
    cJSON *copy = cJSON_Duplicate(cJSON_GetObjectItemCaseSensitive(overview, "availability"), true);
    ASSERT(copy && cJSON_ReplaceItemInObjectCaseSensitive(overview, "availability", copy));
    struct arena arena = {0};
    cJSON *range;
    cJSON_ArrayForEach(range, cJSON_GetObjectItemCaseSensitive(copy, "unavailable")) {
        const uint64_t id =
            strtoull(cJSON_GetObjectItemCaseSensitive(range, "id")->valuestring, NULL, 10);
        struct access_bounds bounds = {take_key(range, "start", &arena),
                                       take_key(range, "end", &arena)};
        bounds = access_bounds_show(lister, id, bounds, &arena);
        json_add_escaped(range, "start", bounds.start);
        json_add_escaped(range, "end", bounds.end);
    }
    arena_done(&arena);
}

static void answer_overview(struct console_call *call) {
    const struct access_lister lister = lister_of(call);
    renew_status(call);
    console_add_overview(call->status, call->json);
    if (!access_bounds_shows_all(&lister)) hide_unavailable(&lister, call->json);
}

static void answer_nodes(struct console_call *call) {
    struct placement_page page = page_of(call);
    if (!is_sound(call)) return;
    renew_status(call);
    console_add_nodes(call->status, node_of(call), page, call->json);
}

static void answer_routers(struct console_call *call) {
    console_add_routers(call->routers, page_of(call), call->now_us, call->json);
    const uint64_t since_us =
        call->collector->begun_us ? call->collector->leads_since_us : call->now_us;
    const uint64_t complete_us = since_us + CONSOLE_ROUTERS_FIND_LEADER_US;
    json_add_u64(call->json, "complete_in_ms",
                 complete_us > call->now_us ? (complete_us - call->now_us) / 1000 : 0);
}

static void answer_ranges(struct console_call *call) {
    static const char *const orders[PLACEMENT_RANGE_ORDERS + 1] = {
        [PLACEMENT_BY_KEY] = "key",       [PLACEMENT_BY_ID] = "id",
        [PLACEMENT_BY_LEADER] = "leader", [PLACEMENT_BY_SIZE] = "size",
        [PLACEMENT_BY_WRITES] = "writes", [PLACEMENT_BY_READS] = "reads",
        [PLACEMENT_BY_LOAD] = "load",     [PLACEMENT_BY_PROBLEM] = "problem"};
    static const char *const directions[] = {"ascending", "descending", NULL};
    struct console_parameters *parameters = &call->parameters;
    const struct access_lister lister = lister_of(call);
    struct placement_range_search search = {.page = page_of(call), .lister = &lister};
    struct buf text = {0};
    console_key(parameters, "search", &text);
    search.text = slice_from_buf(&text);
    search.range_id = console_number(parameters, "id", (struct console_bounds){1, UINT64_MAX, 0});
    search.node_id = node_of(call);
    search.order = (enum placement_range_order)console_choice(parameters, "sort", orders);
    search.descending = console_choice(parameters, "order", directions) == 1;
    if (is_sound(call)) placement_inspect_ranges(call->collector->driver, &search, call->json);
    buf_done(&text);
}

static void answer_keyspace(struct console_call *call) {
    const struct access_lister lister = lister_of(call);
    placement_inspect_keyspace(call->collector->driver, &lister, SEGMENTS_MAX, call->json);
}

/* ---- load ---- */

static uint64_t steady_ms(const struct console_call *call, int64_t wall_ms) {
    int64_t ms = wall_ms - (int64_t)call->wall_offset_ms;
    return ms > 0 ? (uint64_t)ms : 0;
}

static void select_period(struct console_call *call, struct console_selection *ret_selection) {
    const struct console_bounds seconds = {1, PERIOD_S_MAX, PERIOD_S_DEFAULT};
    const struct console_bounds times = {0, JSON_NUMBER_MAX,
                                         call->wall_offset_ms + call->now_us / 1000};
    int64_t to_ms = (int64_t)console_number(&call->parameters, "to_ms", times);
    int64_t from_ms = to_ms - 1000 * (int64_t)console_number(&call->parameters, "seconds", seconds);
    const struct console_period period = {steady_ms(call, from_ms), steady_ms(call, to_ms)};
    console_history_select(&call->collector->history, period, ret_selection);
    json_add_u64(call->json, "from_ms", from_ms > 0 ? (uint64_t)from_ms : 0);
    json_add_u64(call->json, "to_ms", (uint64_t)to_ms);
}

static cJSON *add_column(const struct console_call *call, const struct console_column *column,
                         cJSON *list) {
    cJSON *object = json_add_object(list, NULL);
    json_add_u64(object, "begin_ms", call->wall_offset_ms + column->begin_ms);
    json_add_u64(object, "end_ms", call->wall_offset_ms + column->end_ms);
    return object;
}

static void answer_load(struct console_call *call) {
    struct console_selection selection;
    select_period(call, &selection);
    cJSON *list = json_add_array(call->json, "columns");
    for (uint32_t i = 0; is_sound(call) && i < selection.count; i++) {
        const struct console_column *column = selection.columns[i];
        console_add_load(column, add_column(call, column, list));
    }
}

static void answer_node_history(struct console_call *call) {
    struct console_selection selection;
    uint64_t node_id = node_of(call);
    if (!node_id && is_sound(call))
        buf_printf(&call->parameters.error, "node: give the id of a node, as in ?node=1");
    select_period(call, &selection);
    cJSON *list = json_add_array(call->json, "columns");
    for (uint32_t i = 0; is_sound(call) && i < selection.count; i++) {
        const struct console_column *column = selection.columns[i];
        const struct console_node_sample *sample =
            console_node_samples_find(&column->nodes, node_id);
        if (sample) console_add_node_sample(sample, add_column(call, column, list));
    }
}

static struct placement_whereabouts locate(const void *driver, struct slice key, bool is_prefix) {
    return placement_inspect_keys(driver, key, is_prefix);
}

static void answer_heat_map(struct console_call *call) {
    static const char *const kinds[RANGE_OPERATIONS + 1] = {
        [RANGE_WRITES] = "writes", [RANGE_READS] = "reads"};
    const struct console_bounds rows = {CONSOLE_HEAT_ROWS_MIN, CONSOLE_HEAT_ROWS_MAX, 96};
    struct console_heat_query query = {.viewer = call->viewer,
                                       .wall_offset_ms = call->wall_offset_ms,
                                       .locate = locate,
                                       .ctx = call->collector->driver};
    struct console_selection selection;
    struct buf first = {0}, last = {0};
    console_key(&call->parameters, "first", &first);
    console_key(&call->parameters, "last", &last);
    query.first = slice_from_buf(&first);
    query.last = slice_from_buf(&last);
    query.kind = (enum range_operation)console_choice(&call->parameters, "kind", kinds);
    query.rows_max = (uint32_t)console_number(&call->parameters, "rows", rows);
    select_period(call, &selection);
    if (is_sound(call)) console_heat_map(&selection, &query, call->json);
    buf_done(&first);
    buf_done(&last);
}

/* ---- lists ---- */

static void add_conflicts(const struct console_call *call, cJSON *object) {
    const struct console_heat_query query = {.viewer = call->viewer,
                                             .kind = RANGE_CONFLICTS,
                                             .wall_offset_ms = call->wall_offset_ms,
                                             .locate = locate,
                                             .ctx = call->collector->driver};
    const uint64_t now_ms = call->now_us / 1000;
    const struct console_period period = {
        now_ms > CONFLICTS_PERIOD_MS ? now_ms - CONFLICTS_PERIOD_MS : 0, now_ms};
    struct console_selection selection;
    console_history_select(&call->collector->history, period, &selection);
    console_hottest_keys(&selection, &query, object);
}

static void answer_contention(struct console_call *call) {
    struct placement_page page = page_of(call);
    if (!is_sound(call)) return;
    console_add_contention(call->collector, &call->viewer, page, call->json);
    add_conflicts(call, json_add_object(call->json, "conflicts"));
}

static void answer_leases(struct console_call *call) {
    console_add_relayed(call->relayed, call->json);
}

static void answer_operators(struct console_call *call) {
    struct placement_page page = page_of(call);
    if (is_sound(call)) placement_inspect_operators(call->collector->driver, page, call->json);
}

/* `logged`: as in the log of its node, which may have redacted it already. */
static const char *redact_logged(const struct rpc_viewer *viewer, const char *logged) {
    struct buf key = {0};
    bool seen = console_unescape(logged, &key) && rpc_viewer_sees(viewer, slice_from_buf(&key));
    buf_done(&key);
    return seen ? logged : RPC_REDACTED_KEY;
}

static void add_client_call(const struct console_slow_write *slow, cJSON *object) {
    const struct rpc_slow_write *write = &slow->call;
    json_add_escaped(object, "method", slice_from_text(write->method));
    json_add_escaped(object, "kind", slice_from_text(write->kind));
    json_add_escaped(object, "outcome", slice_from_text(write->outcome));
    json_add_escaped_or_null(object, "router", slice_from_text(slow->router));
    json_add_escaped_or_null(object, "user", slice_from_text(write->caller.user));
    json_add_escaped_or_null(object, "address", slice_from_text(write->caller.address));
    json_add_escaped_or_null(object, "client_name", slice_from_text(write->caller.name));
}

/* A client's call has the same fields as a command, with all of its time in one stage. */
static void add_slow_write(const struct console_call *call, const struct console_slow_write *slow,
                           cJSON *object) {
    struct range_slow_write whole = {.commands = 1};
    const struct range_slow_write *write = slow->is_call ? &whole : &slow->write;
    if (slow->is_call) {
        whole.at_us = slow->call.at_us;
        whole.total_us = slow->call.total_us;
        add_client_call(slow, json_add_object(object, "call"));
    } else {
        json_add_null(object, "call");
    }
    json_add_u64(object, "at_ms", call->wall_offset_ms + write->at_us / 1000);
    json_add_u64(object, "node", slow->node_id);
    json_add_u64(object, "range", write->range_id);
    json_add_u64(object, "index", write->index);
    json_add_u64(object, "commands", write->commands);
    json_add_bool(object, "expired", write->expired);
    if (write->key[0] && json_is_text(slice_from_text(write->key)))
        json_add_text(object, "key", redact_logged(&call->viewer, write->key));
    else
        json_add_null(object, "key");
    json_add_u64(object, "total_us", write->total_us);
    json_add_u64(object, "fsync_us", write->fsync_us);
    cJSON *stages = json_add_object(object, "stages_us");
    for (uint32_t i = 0; i < RANGE_SLOW_STAGES; i++)
        json_add_u64(stages, range_slow_stage_names[i], write->stage_us[i]);
    json_add_u64(stages, "call", whole.total_us);
}

static void answer_slow_writes(struct console_call *call) {
    const struct console_collector *collector = call->collector;
    struct placement_page page = page_of(call);
    uint64_t count = collector->slow_count;
    uint64_t kept = count < CONSOLE_SLOW_WRITES_MAX ? count : CONSOLE_SLOW_WRITES_MAX;
    cJSON *list = json_add_array(call->json, "slow_writes");
    json_add_u64(call->json, "total", kept);
    for (uint64_t i = page.offset; i < kept && i - page.offset < page.limit; i++)
        add_slow_write(call, &collector->slow[(count - 1 - i) % CONSOLE_SLOW_WRITES_MAX],
                       json_add_object(list, NULL));
}

static void answer_events(struct console_call *call) {
    const struct access_lister lister = lister_of(call);
    placement_inspect_events(call->collector->driver, &lister, node_of(call), page_of(call),
                             call->wall_offset_ms, call->json);
}

const struct console_view console_views[] = {
    {CONSOLE_API "overview", answer_overview, {NULL}, .without_leader = true},
    {CONSOLE_API "nodes", answer_nodes, {PAGED, "node"}},
    {CONSOLE_API "node-history", answer_node_history, {TIMED, "node"}},
    {CONSOLE_API "routers", answer_routers, {PAGED}},
    {CONSOLE_API "ranges", answer_ranges, {PAGED, "search", "id", "node", "sort", "order"}},
    {CONSOLE_API "keyspace", answer_keyspace, {NULL}},
    {CONSOLE_API "load", answer_load, {TIMED}},
    {CONSOLE_API "heat-map", answer_heat_map, {TIMED, "kind", "first", "last", "rows"}},
    {CONSOLE_API "contention", answer_contention, {PAGED}},
    {CONSOLE_API "leases", answer_leases, {NULL}, .from_node = true},
    {CONSOLE_API "operators", answer_operators, {PAGED}},
    {CONSOLE_API "slow-writes", answer_slow_writes, {PAGED}},
    {CONSOLE_API "events", answer_events, {PAGED, "node"}, .without_leader = true},
    {CONSOLE_API "keys", NULL, {CURSORED, "prefix", "tuple"}, .read = console_read_keys},
    {CONSOLE_API "key", NULL, {CURSORED, "key"}, .read = console_read_key},
    {CONSOLE_API "ledgers", NULL, {CURSORED}, .read = console_read_ledgers},
    {CONSOLE_API "accounts", NULL, {CURSORED, "ledger", "id", "at"}, .read = console_read_accounts},
    {CONSOLE_API "trial-balance",
     NULL,
     {"cursor", "ledger", "prefixes", "at"},
     .read = console_read_trial_balance},
    {CONSOLE_API "transfers",
     NULL,
     {CURSORED, "ledger", "after", "until"},
     .read = console_read_transfers},
    {CONSOLE_API "account", NULL, {"ledger", "id"}, .read = console_read_account},
    {CONSOLE_API "balances", NULL, {"ledger", "id", "seconds"}, .read = console_read_balances},
    {CONSOLE_API "entries", NULL, {CURSORED, "ledger", "id"}, .read = console_read_entries},
    {CONSOLE_API "changes", NULL, {CURSORED, "ledger", "id"}, .read = console_read_changes},
    {CONSOLE_API "pending", NULL, {CURSORED, "ledger", "id"}, .read = console_read_pending},
    {CONSOLE_API "transfer", NULL, {PAGED, "ledger", "id"}, .read = console_read_transfer},
};
const size_t console_view_count = sizeof(console_views) / sizeof(console_views[0]);

static bool takes(const struct console_view *view, const char *name) {
    for (const char *const *known = view->parameters; *known; known++)
        if (strcmp(*known, name) == 0) return true;
    return false;
}

const struct console_view *console_view_of(const struct rpc_console_query *query) {
    const struct console_view *view = NULL;
    for (size_t i = 0; i < console_view_count; i++)
        if (strcmp(console_view_name(&console_views[i]), query->view) == 0)
            view = &console_views[i];
    for (uint32_t i = 0; view && i < query->count; i++)
        if (!takes(view, query->parameters[i].name)) return NULL;
    return view;
}
