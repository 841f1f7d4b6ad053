/* Finds the longest prefixes that explain the load.
 *
 * The keys of a group form a tree, by their levels (range/protocol/key_group.h). A key counts under
 * the deepest node above it that stands out from its siblings, and else under its group. So one hot
 * row of a table is named, while its evenly used fields are not. */
#include "layers/console/history.h"
#include "range/protocol/key_group.h"

/* Of all the load. It is well above what joined neighbours have (key_counts_shrink). */
#define HOT_SHARE_MIN 0.02
/* A node stands out with so many times the mean load of its siblings. */
#define HOT_LEAD_MIN 3
#define MOST_SHARE 0.5

/* The keys [first, end), which share their first `len` bytes. */
struct subtree {
    uint32_t first, end;
    size_t len;
    double load;
};

struct labelling {
    const struct key_count *keys;
    uint8_t *lens;
    double load_min;
    struct subtree group; /* that is being labelled */
};

static struct slice prefix_of(const struct key_count *item, size_t len) {
    return slice_make(item->key, len);
}

/* One level deeper than `len`. With 0, the key's group. */
static struct slice deeper_prefix(const struct key_count *item, size_t len) {
    const struct slice key = key_count_key(item);
    return len == 0 ? range_key_label(key) : prefix_of(item, range_key_level_end(key, len));
}

/* The child that begins at `first`. A key that ends at the parent is a child of the same length. */
static struct subtree child_at(const struct labelling *labelling, struct subtree parent,
                               uint32_t first) {
    const struct key_count *keys = labelling->keys;
    const struct slice prefix = deeper_prefix(&keys[first], parent.len);
    struct subtree child = {.first = first, .end = first, .len = prefix.len};
    while (child.end < parent.end &&
           slice_equal(deeper_prefix(&keys[child.end], parent.len), prefix))
        child.load += keys[child.end++].count;
    return child;
}

static void name(const struct labelling *labelling, struct subtree tree) {
    memset(labelling->lens + tree.first, (int)tree.len, tree.end - tree.first);
}

/* Goes down as long as there is only one child. */
static struct subtree narrow(const struct labelling *labelling, struct subtree tree) {
    for (;;) {
        const struct subtree child = child_at(labelling, tree, tree.first);
        if (child.end < tree.end || child.len == tree.len) return tree;
        tree = child;
    }
}

static bool has_digit(const struct key_count *item, size_t from, size_t to) {
    for (size_t i = from; i < to; i++)
        if (item->key[i] >= '0' && item->key[i] <= '9') return true;
    return false;
}

/* A path's group stays in one range. If it has an id, as issuer/MUNI-77/ does, then a folder behind
 * it that has no id and most of the load names the same thing. */
static bool adds_nothing(const struct labelling *labelling, struct subtree tree) {
    const struct key_count *item = &labelling->keys[tree.first];
    const struct slice key = key_count_key(item);
    const struct subtree *group = &labelling->group;
    return tree.len > group->len && tree.load >= MOST_SHARE * group->load &&
           range_key_group_len(key) > 0 && range_key_tuple_group_len(key) == 0 &&
           key.data[tree.len - 1] == '/' && has_digit(item, 0, group->len) &&
           !has_digit(item, group->len, tree.len);
}

/* Each call goes at least one byte deeper, so KEY_COUNT_BYTES_MAX bounds the recursion. */
static void name_hot_descendants(const struct labelling *labelling, struct subtree tree) {
    uint32_t children = 0;
    for (uint32_t at = tree.first; at < tree.end; at = child_at(labelling, tree, at).end)
        children++;
    for (uint32_t at = tree.first; at < tree.end;) {
        struct subtree child = child_at(labelling, tree, at);
        at = child.end;
        if (child.len == tree.len || child.load < labelling->load_min) continue;
        child = narrow(labelling, child);
        if (child.load * (children - 1) >= HOT_LEAD_MIN * (tree.load - child.load) &&
            !adds_nothing(labelling, child))
            name(labelling, child);
        name_hot_descendants(labelling, child);
    }
}

void console_label_keys(const struct key_counts *keys, uint8_t *ret_lens) {
    struct labelling labelling = {.keys = keys->items};
    const struct subtree all = {.end = keys->count};
    labelling.lens = ret_lens;
    for (uint32_t i = 0; i < keys->count; i++)
        labelling.load_min += HOT_SHARE_MIN * keys->items[i].count;
    for (uint32_t at = 0; at < keys->count;) {
        const struct subtree group = child_at(&labelling, all, at);
        labelling.group = group;
        at = group.end;
        name(&labelling, group);
        if (group.load < labelling.load_min) continue;
        const struct subtree core = narrow(&labelling, group);
        if (!adds_nothing(&labelling, core)) name(&labelling, core);
        name_hot_descendants(&labelling, core);
    }
}

static bool is_reserved(struct slice label) {
    size_t len = 0;
    while (len < label.len && label.data[len] == UINT8_MAX)
        len++;
    return len >= RANGE_ACTIVITY_RESERVED_BYTES;
}

bool console_label_is_prefix(struct slice label) {
    if (label.len >= KEY_COUNT_BYTES_MAX || is_reserved(label)) return true;
    if (label.len == 0) return false;
    uint8_t longer[KEY_COUNT_BYTES_MAX] = {0};
    memcpy(longer, label.data, label.len);
    const bool has_group = range_key_label(slice_make(longer, label.len + 1)).len <= label.len;
    return has_group && (range_key_tuple_group_len(label) > 0 || label.data[label.len - 1] == '/');
}
