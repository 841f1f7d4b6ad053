#include "placement/report/amend.h"

#include "placement/state/settings.h"

bool placement_list_has(struct slice list, struct slice item) {
    while (list.len > 0)
        if (slice_equal(slice_next_item(&list), item)) return true;
    return false;
}

struct slice placement_label_key(struct slice label) {
    size_t len = 0;
    while (len < label.len && label.data[len] != '=')
        len++;
    return slice_make(label.data, len);
}

struct slice placement_amend_removed(struct slice change) {
    if (change.len == 0 || change.data[change.len - 1] != '-' ||
        placement_label_key(change).len < change.len)
        return SLICE_EMPTY;
    return slice_make(change.data, change.len - 1);
}

static void append_item(struct buf *list, struct slice item) {
    if (item.len == 0) return;
    if (list->len > 0) buf_append_byte(list, ',');
    buf_append(list, item);
}

/* Puts `item`, which may be empty, in the place of the one with this key, or else at the end. */
static void replace_item(struct buf *list, struct slice key, struct slice item) {
    struct buf changed = {0};
    for (struct slice rest = slice_from_buf(list); rest.len > 0;) {
        const struct slice old = slice_next_item(&rest);
        const bool is_replaced = slice_equal(placement_label_key(old), key);
        append_item(&changed, is_replaced ? item : old);
        if (is_replaced) item = SLICE_EMPTY;
    }
    append_item(&changed, item);
    buf_done(list);
    *list = changed;
}

void placement_amend_labels(struct buf *labels, struct slice changes) {
    while (changes.len > 0) {
        const struct slice change = slice_next_item(&changes);
        const struct slice removed = placement_amend_removed(change);
        if (removed.len > 0)
            replace_item(labels, removed, SLICE_EMPTY);
        else
            replace_item(labels, placement_label_key(change), change);
    }
}

/* Before the first level that is known to be narrower. False: `level` is not a usual one. */
static bool insert_level(struct buf *levels, struct slice level) {
    struct slice narrower = slice_from_text(setting_named(SLICE_LITERAL("levels"))->fallback);
    if (!placement_list_has(narrower, level)) return false;
    while (placement_list_has(narrower, level))
        slice_next_item(&narrower);
    struct buf changed = {0};
    for (struct slice rest = slice_from_buf(levels); rest.len > 0;) {
        const struct slice old = slice_next_item(&rest);
        if (placement_list_has(narrower, old)) {
            append_item(&changed, level);
            level = SLICE_EMPTY;
        }
        append_item(&changed, old);
    }
    append_item(&changed, level);
    buf_done(levels);
    *levels = changed;
    return true;
}

enum status placement_amend_levels(struct buf *levels, struct slice changes, struct buf *why) {
    while (changes.len > 0) {
        const struct slice change = slice_next_item(&changes);
        const struct slice removed = placement_amend_removed(change);
        if (removed.len > 0) {
            replace_item(levels, removed, SLICE_EMPTY);
        } else if (!placement_list_has(slice_from_buf(levels), change) &&
                   !insert_level(levels, change)) {
            buf_printf(why,
                       "--keep cannot tell where '%.*s' belongs among the levels %s: give the "
                       "whole list, widest first, without --keep",
                       (int)change.len, (const char *)change.data, buf_text(levels));
            return STATUS_INVALID;
        }
    }
    if (levels->len > 0) return STATUS_OK;
    buf_printf(why, "no level would remain: keep at least one");
    return STATUS_INVALID;
}

enum status placement_amend_pauses(struct slice changes, struct buf *why,
                                   struct placement_pause_change *ret_change) {
    uint32_t paused = 0, resumed = 0;
    while (changes.len > 0) {
        const struct slice change = slice_next_item(&changes);
        const struct slice removed = placement_amend_removed(change);
        uint32_t named;
        if (!placement_parse_schedulers(removed.len > 0 ? removed : change, &named)) {
            buf_printf(why, "paused must be ");
            placement_settings_say(setting_named(PLACEMENT_PAUSED_KEY), why);
            return STATUS_INVALID;
        }
        if (removed.len > 0)
            resumed |= named;
        else
            paused |= named;
    }
    if ((paused == 0) == (resumed == 0)) {
        buf_printf(why, "with --keep, name either schedulers to pause (hot,merge) or schedulers "
                        "to resume (hot-,merge-)");
        return STATUS_INVALID;
    }
    *ret_change = (struct placement_pause_change){paused | resumed, resumed != 0};
    return STATUS_OK;
}

/* A rule pins either all replicas or the followers, so one of these parts displaces the other. */
void placement_amend_rule(struct placement_rule *rule, struct placement_rule_parts named,
                          const struct placement_rule *old) {
    if (!named.end) rule->end = old->end;
    if (!named.spread_over) rule->spread_over = old->spread_over;
    if (!named.leader_in) rule->leader_in = old->leader_in;
    if (rule->replicas_in.len > 0 || (old->followers_only ? named.followers_in : named.replicas_in))
        return;
    rule->replicas_in = old->replicas_in;
    rule->followers_only = old->followers_only;
}
