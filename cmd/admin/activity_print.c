#include "cmd/admin/activity_print.h"

#include "rpc/activity/names.h"

const char *activity_kind_name(enum rpc_activity_kind kind) {
    static const char *const names[] = {[RPC_ACTIVITY_TRANSACTION] = "transaction",
                                        [RPC_ACTIVITY_LOCK] = "lock",
                                        [RPC_ACTIVITY_WATCH] = "watch",
                                        [RPC_ACTIVITY_SCAN] = "scan",
                                        [RPC_ACTIVITY_HELD_LOCK] = "held-lock",
                                        [RPC_ACTIVITY_SNAPSHOT] = "snapshot"};
    return kind >= RPC_ACTIVITY_TRANSACTION && kind <= RPC_ACTIVITY_SNAPSHOT ? names[kind]
                                                                             : "other";
}

static const char *state_name(enum rpc_activity_state state) {
    static const char *const names[] = {[RPC_ACTIVITY_IDLE] = "idle",
                                        [RPC_ACTIVITY_ACTIVE] = "active",
                                        [RPC_ACTIVITY_WAITING] = "waiting",
                                        [RPC_ACTIVITY_COMMITTING] = "committing"};
    return (unsigned)state <= RPC_ACTIVITY_COMMITTING ? names[state] : "other";
}

/* An id stands as a number, so that it is never shortened. */
struct table activity_table(void) {
    static const struct table_column columns[] = {
        {"ID", TABLE_NUMBER},   {"KIND", TABLE_TEXT},    {"USER", TABLE_TEXT},
        {"NAME", TABLE_TEXT},   {"ADDRESS", TABLE_TEXT}, {"AGE", TABLE_NUMBER},
        {"IDLE", TABLE_NUMBER}, {"KEYS", TABLE_TEXT},    {NULL}};
    return (struct table){.columns = columns};
}

static void add_text(struct table *table, const char *text) {
    table_add(table, slice_from_text(text[0] ? text : "-"));
}

static void add_time(struct table *table, uint64_t us) {
    const uint64_t seconds = us / 1000000;
    struct buf cell = {0};
    if (seconds < 600)
        buf_printf(&cell, "%" PRIu64 "s", seconds);
    else if (seconds < 36000)
        buf_printf(&cell, "%" PRIu64 "m", seconds / 60);
    else
        buf_printf(&cell, "%" PRIu64 "h", seconds / 3600);
    table_add(table, slice_from_buf(&cell));
    buf_done(&cell);
}

static void add_keys(struct table *table, const struct rpc_activity_listed *activity) {
    const struct rpc_activity_key *first = &activity->keys[0];
    struct buf cell = {0};
    if (activity->version > 0)
        buf_printf(&cell, "all, at %" PRIu64, activity->version);
    else
        buf_append(&cell, activity->shown_count > 0 ? first->start : SLICE_LITERAL("-"));
    if (activity->shown_count > 0 && first->is_interval) {
        buf_printf(&cell, "..");
        buf_append(&cell, first->end);
    }
    if (activity->key_count > 1) buf_printf(&cell, " +%" PRIu32, activity->key_count - 1);
    table_add(table, slice_from_buf(&cell));
    buf_done(&cell);
}

void activity_add_row(struct table *table, const struct rpc_activity_listed *activity) {
    struct buf id = {0};
    buf_printf(&id, RPC_ACTIVITY_ID_FORMAT, activity->id);
    table_add(table, slice_from_buf(&id));
    buf_done(&id);
    add_text(table, activity_kind_name(activity->kind));
    add_text(table, activity->client.user);
    add_text(table, activity->client.name);
    add_text(table, activity->client.address);
    add_time(table, activity->age_us);
    if (activity->state == RPC_ACTIVITY_IDLE)
        add_time(table, activity->idle_us);
    else
        add_text(table, state_name(activity->state));
    add_keys(table, activity);
}

cJSON *activity_add_json(cJSON *list, const struct activity_server *server,
                         const struct rpc_activity_listed *activity) {
    cJSON *object = json_add_object(list, NULL);
    rpc_activity_id_add_json(object, "id", activity->id);
    json_add_text(object, "kind", activity_kind_name(activity->kind));
    json_add_text(object, "state", state_name(activity->state));
    rpc_caller_add_json(object, "client", &activity->client);
    json_add_text(object, "server", server->label);
    json_add_escaped(object, "server_address", slice_from_text(server->address));
    json_add_u64(object, "age_ms", activity->age_us / 1000);
    json_add_u64(object, "idle_ms", activity->idle_us / 1000);
    if (activity->version > 0) json_add_u64(object, "version", activity->version);
    json_add_u64(object, "key_count", activity->key_count);
    cJSON *keys = json_add_array(object, "keys");
    for (uint32_t i = 0; i < activity->shown_count; i++) {
        const struct rpc_activity_key *key = &activity->keys[i];
        cJSON *item = json_add_object(keys, NULL);
        json_add_escaped(item, key->is_interval ? "start" : "key", key->start);
        if (key->is_interval) json_add_escaped(item, "end", key->end);
    }
    return object;
}
