#include "cmd/admin/placement/layout.h"

struct slice admin_unescaped(struct arena *arena, const cJSON *object, const char *name) {
    struct buf bytes = {0};
    admin_append_unescaped(&bytes, object, name);
    const struct slice copy = slice_make(arena_copy_text(arena, slice_from_buf(&bytes)), bytes.len);
    buf_done(&bytes);
    return copy;
}

static struct placement_rule read_rule(struct arena *arena, const cJSON *object) {
    const bool followers_only = admin_text(object, "followers_in")[0];
    return (struct placement_rule){
        .start = admin_unescaped(arena, object, "start"),
        .end = admin_unescaped(arena, object, "end"),
        .replicas = (uint32_t)admin_number(object, "replicas"),
        .spread_over = admin_unescaped(arena, object, "spread_over"),
        .replicas_in =
            admin_unescaped(arena, object, followers_only ? "followers_in" : "replicas_in"),
        .leader_in = admin_unescaped(arena, object, "leader_in"),
        .followers_only = followers_only};
}

static bool read_levels(struct admin_asker *asker, struct arena *arena,
                        struct placement_layout *layout) {
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_SETTINGS,
                                                    .key = SLICE_LITERAL("levels")};
    if (!admin_ask(asker, &request)) return false;
    const cJSON *setting = admin_first(asker->json, "settings");
    layout->levels =
        admin_unescaped(arena, setting, admin_item(setting, "value") ? "value" : "default");
    return true;
}

bool admin_layout_read_rules(struct admin_asker *asker, struct arena *arena,
                             struct placement_layout *layout) {
    if (!read_levels(asker, arena, layout) ||
        !admin_ask(asker, &(struct placement_admin_request){.what = PLACEMENT_ADMIN_RULES}))
        return false;
    const cJSON *list = admin_item(asker->json, "rules"), *object;
    struct placement_rule *rules =
        ARENA_NEW_ARRAY(arena, struct placement_rule, (size_t)cJSON_GetArraySize(list));
    layout->rules = rules;
    layout->rule_count = 0;
    cJSON_ArrayForEach(object, list) {
        rules[layout->rule_count++] = read_rule(arena, object);
    }
    return true;
}

bool admin_layout_read_labels(struct admin_asker *asker, struct arena *arena,
                              struct placement_layout *layout) {
    if (!admin_ask(asker, &(struct placement_admin_request){.what = PLACEMENT_ADMIN_NODES}))
        return false;
    const cJSON *list = admin_item(asker->json, "nodes"), *node;
    struct slice *labels = ARENA_NEW_ARRAY(arena, struct slice, (size_t)cJSON_GetArraySize(list));
    layout->labels = labels;
    layout->node_count = 0;
    cJSON_ArrayForEach(node, list) {
        labels[layout->node_count++] = admin_unescaped(arena, node, "labels");
    }
    return true;
}

bool admin_layout_read_factor(struct admin_asker *asker, struct placement_layout *layout) {
    if (!admin_ask_status(asker)) return false;
    layout->replication_factor = (uint32_t)admin_number(asker->json, "replication_factor");
    if (layout->replication_factor > 0) return true;
    buf_assign(&asker->text,
               SLICE_LITERAL("placement does not know the replication factor yet: try again"));
    return false;
}
