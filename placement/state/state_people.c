/* Applying what people set: names, labels, weights and states of nodes, settings, rules, and
 * isolated prefixes. */
#include <ctype.h>
#include <inttypes.h>

#include "placement/state/state.h"

#include "placement/state/versions.h"

/* ---- names ---- */

struct slice placement_node_name(const struct placement_node *node) {
    return slice_from_buf(node->name.len ? &node->name : &node->address);
}

uint32_t placement_state_present(const struct placement_state *state) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < state->node_count; i++)
        if (state->nodes[i].state != PLACEMENT_NODE_GONE) count++;
    return count;
}

uint64_t placement_parse_node_id(struct slice text) {
    uint64_t id = 0;
    for (size_t i = 0; i < text.len; i++) {
        if (!isdigit(text.data[i]) || id > UINT64_MAX / 10 - 1) return 0;
        id = id * 10 + (uint64_t)(text.data[i] - '0');
    }
    return id;
}

struct placement_node *placement_state_find_node(const struct placement_state *state,
                                                 struct slice text) {
    uint64_t id = placement_parse_node_id(text);
    if (id) return placement_state_node(state, id);
    struct placement_node *at_address = NULL;
    for (uint32_t i = 0; i < state->node_count; i++) {
        struct placement_node *node = &state->nodes[i];
        if (node->state == PLACEMENT_NODE_GONE || !text.len) continue;
        if (slice_equal(slice_from_buf(&node->name), text)) return node;
        if (slice_equal(slice_from_buf(&node->address), text)) at_address = node;
    }
    return at_address;
}

uint64_t placement_state_find_skipped(const struct placement_state *state, struct slice text) {
    const uint64_t id = placement_parse_node_id(text);
    return placement_state_skipped(state, id) && !placement_state_node(state, id) ? id : 0;
}

bool placement_node_is_certified(const struct placement_node *node, struct slice certified) {
    return placement_parse_node_id(certified) == node->node_id ||
           slice_equal(slice_from_buf(&node->said_name), certified);
}

static bool is_word(struct slice text) {
    for (size_t i = 0; i < text.len; i++)
        if (!isgraph(text.data[i]) || text.data[i] == ',' || text.data[i] == '=') return false;
    return true;
}

enum status placement_check_name(struct slice name, struct buf *text) {
    if (name.len <= PLACEMENT_NAME_BYTES_MAX && is_word(name) && !placement_parse_node_id(name))
        return STATUS_OK;
    buf_printf(text,
               "a node's name may have at most %u printable bytes, with no space, comma or equals "
               "sign, and must not be a number (which would be read as an id)",
               PLACEMENT_NAME_BYTES_MAX);
    return STATUS_INVALID;
}

static bool split_label(struct slice label, struct slice *ret_key, struct slice *ret_value) {
    size_t at = 0;
    while (at < label.len && label.data[at] != '=')
        at++;
    if (at == 0 || at + 1 >= label.len) return false;
    *ret_key = slice_make(label.data, at);
    *ret_value = slice_make(label.data + at + 1, label.len - at - 1);
    return is_word(*ret_key) && is_word(*ret_value);
}

struct slice placement_label(struct slice labels, struct slice key) {
    while (labels.len) {
        struct slice own, value;
        if (split_label(slice_next_item(&labels), &own, &value) && slice_equal(own, key))
            return value;
    }
    return SLICE_EMPTY;
}

enum status placement_check_labels(struct slice labels, struct buf *text) {
    bool good = labels.len <= PLACEMENT_LABELS_BYTES_MAX;
    for (struct slice rest = labels; good && rest.len;) {
        struct slice key, value, label = slice_next_item(&rest);
        /* One that comes twice would mean its first value. */
        good = split_label(label, &key, &value) && placement_label(labels, key).data == value.data;
    }
    if (good) return STATUS_OK;
    buf_printf(text,
               "labels look like region=eu,zone=a,rack=7: printable, each once, at most %u bytes",
               PLACEMENT_LABELS_BYTES_MAX);
    return STATUS_INVALID;
}

enum status placement_check_name_free(const struct placement_state *state,
                                      const struct placement_node *node, struct slice name,
                                      struct buf *text) {
    const struct placement_node *holder = name.len ? placement_state_find_node(state, name) : NULL;
    if (!holder || holder == node) return STATUS_OK;
    buf_printf(text, "node %" PRIu64 " at %.*s is already called %.*s: give this one another name",
               holder->node_id, (int)holder->address.len, (const char *)holder->address.data,
               (int)name.len, (const char *)name.data);
    return STATUS_EXISTS;
}

/* ---- what a node's start says ---- */

static bool says_new(const struct buf *said, struct slice now) {
    return now.len && !slice_equal(slice_from_buf(said), now);
}

enum status placement_check_said_name(const struct placement_state *state,
                                      const struct placement_node *node,
                                      const struct placement_register_request *request,
                                      struct buf *text) {
    if (node && !says_new(&node->said_name, request->name)) return STATUS_OK;
    /* It may have replaced a node of this name after the backup, and is serving. */
    if (placement_state_skipped(state, request->node_id)) return STATUS_OK;
    return placement_check_name_free(state, node, request->name, text);
}

void placement_hear_said(struct placement_node *node,
                         const struct placement_register_request *request) {
    if (says_new(&node->said_name, request->name)) {
        buf_assign(&node->said_name, request->name);
        buf_assign(&node->name, request->name);
    }
    if (says_new(&node->said_labels, request->labels)) {
        buf_assign(&node->said_labels, request->labels);
        buf_assign(&node->labels, request->labels);
    }
}

/* ---- commands ---- */

/* For a node that joined after the backup, and stays away. Its directory is not known, so the id
 * stands in for the uuid. NULL: the id is not such a node's, or there is no room. */
static struct placement_node *add_skipped(struct placement_state *state, uint64_t node_id) {
    struct placement_uuid uuid = {0};
    for (size_t i = 0; i < sizeof(node_id); i++)
        uuid.bytes[sizeof(uuid.bytes) - 1 - i] = (uint8_t)(node_id >> (8 * i));
    if (!placement_state_skipped(state, node_id) || placement_state_node_by_uuid(state, &uuid) ||
        state->node_count >= PLACEMENT_NODE_RECORDS_MAX)
        return NULL;
    struct placement_node *node = placement_state_add_node(state, node_id, &uuid);
    node->range_version = state->range_version;
    node->unconfirmed = state->range_version >= PLACEMENT_SINCE_RESTORED_PLACEMENT;
    return node;
}

void placement_apply_node_change(struct placement_state *state,
                                 const struct placement_node_change *change,
                                 struct storage_batch *batch, struct placement_outcome *outcome) {
    struct placement_node *node = placement_state_node(state, change->node_id);
    const bool may_add = change->state == PLACEMENT_NODE_GONE ||
                         (change->field == PLACEMENT_NODE_STATE &&
                          state->range_version >= PLACEMENT_SINCE_RESTORED_PLACEMENT);
    if (!node && may_add) node = add_skipped(state, change->node_id);
    struct buf unwanted = {0};
    struct buf *text = outcome->text ? outcome->text : &unwanted;
    if (!node || node->state == PLACEMENT_NODE_GONE) {
        buf_printf(text, "node %" PRIu64 " is %s", change->node_id,
                   node ? "gone for good" : "not known");
        outcome->status = STATUS_MISMATCH;
    } else if (change->field == PLACEMENT_NODE_NAME) {
        outcome->status = placement_check_name_free(state, node, change->text, text);
        if (!outcome->status) buf_assign(&node->name, change->text);
    } else if (change->field == PLACEMENT_NODE_LABELS) {
        buf_assign(&node->labels, change->text);
    } else if (change->field == PLACEMENT_NODE_WEIGHT) {
        node->weight_millis = change->weight_millis;
    } else {
        node->state = change->state;
    }
    buf_done(&unwanted);
    if (outcome->status) return;
    outcome->node_id = node->node_id;
    if (node->state == PLACEMENT_NODE_GONE) { /* nobody waits for its program, nor calls it */
        state->book_version++;
        placement_raise_range_version(state);
        placement_put_small(state, batch);
    }
    placement_put_node(node, batch);
}

void placement_apply_setting(struct placement_state *state, const struct placement_command *command,
                             struct placement_outcome *outcome) {
    outcome->status =
        placement_options_set(&state->options, command->setting.key, command->setting.value);
    if (outcome->status && outcome->text)
        buf_printf(outcome->text, "there are %u settings, which is the limit",
                   PLACEMENT_SETTINGS_MAX);
}

void placement_apply_isolation(struct placement_state *state,
                               const struct placement_command *command,
                               struct placement_outcome *outcome) {
    struct placement_isolations *list = &state->options.isolations;
    const struct slice prefix = command->isolation.prefix;
    outcome->status = command->isolation.is_isolated ? placement_isolations_add(list, prefix)
                                                     : placement_isolations_remove(list, prefix);
    if (!outcome->status || !outcome->text) return;
    if (outcome->status == STATUS_TOO_LARGE)
        buf_printf(outcome->text,
                   "%u prefixes are isolated, which is the limit: end one with "
                   "`flotilla admin unisolate`",
                   PLACEMENT_ISOLATIONS_MAX);
    else if (outcome->status == STATUS_MISMATCH)
        buf_printf(outcome->text, "some of these keys are isolated under another prefix: end that "
                                  "first with `flotilla admin unisolate`");
    else
        buf_printf(outcome->text, "this prefix is not isolated");
    buf_printf(outcome->text, "; `flotilla admin rules get` lists the isolated prefixes");
}

void placement_apply_kept_split(struct placement_state *state,
                                const struct placement_command *command,
                                struct placement_outcome *outcome) {
    outcome->status = placement_kept_splits_change(&state->options.splits, &command->split);
    if (outcome->status && outcome->text)
        buf_printf(outcome->text,
                   "placement keeps at most %u splits, with %u KiB of keys: release some with "
                   "`flotilla admin range split --for 0s`",
                   PLACEMENT_KEPT_SPLITS_MAX, PLACEMENT_KEPT_SPLITS_BYTES_MAX >> 10);
}

void placement_apply_rule(struct placement_state *state, const struct placement_command *command,
                          struct placement_outcome *outcome) {
    const struct placement_rule *rule = &command->rule;
    outcome->status = command->kind == PLACEMENT_RULE_WITHIN
                          ? placement_options_set_rule_within(&state->options, rule)
                          : placement_options_set_rule(&state->options, rule);
    if (!outcome->status || !outcome->text) return;
    if (outcome->status == STATUS_TOO_LARGE)
        buf_printf(outcome->text, "there are %u rules, which is the limit", PLACEMENT_RULES_MAX);
    else if (rule->replicas == 0)
        buf_printf(outcome->text, "no rule begins at that key");
    else
        buf_printf(outcome->text,
                   "another rule covers some of these keys, and rules cannot overlap: with --keep, "
                   "keys within one rule get their own and the others keep theirs");
}
