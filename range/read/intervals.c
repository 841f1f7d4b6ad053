/* Each node knows the greatest end in its subtree, which lets a search go down one path. */
#include "range/read/intervals.h"

#include "base/containers/list.h"

static struct range_interval *interval_of(const struct tree_node *node) {
    return CONTAINER_OF(node, struct range_interval, node);
}

static int compare(const struct tree_node *a, const struct tree_node *b) {
    const struct range_interval *left = interval_of(a);
    const struct range_interval *right = interval_of(b);
    int order = slice_compare(left->start, right->start);
    return order != 0 ? order : (left->number > right->number) - (left->number < right->number);
}

static bool ends_after(struct slice end, struct slice key) {
    return end.len == 0 || slice_compare(end, key) > 0;
}

static bool reaches(const struct tree_node *subtree, struct slice key) {
    return subtree && ends_after(interval_of(subtree)->reach, key);
}

static void extend_reach(struct range_interval *interval, const struct tree_node *child) {
    if (interval->reach.len > 0 && reaches(child, interval->reach))
        interval->reach = interval_of(child)->reach;
}

static bool summarize(struct tree_node *node) {
    struct range_interval *interval = interval_of(node);
    interval->reach = interval->end;
    extend_reach(interval, node->left);
    extend_reach(interval, node->right);
    return true;
}

void range_intervals_init(struct tree *intervals) {
    *intervals = (struct tree){.compare = compare, .summarize = summarize};
}

/* If anything in the left subtree ends after the first key, then either it begins at or before the
 * last, or nothing further to the right does. */
struct range_interval *range_intervals_overlapping(const struct tree *intervals, struct slice first,
                                                   struct slice last) {
    const struct tree_node *node = intervals->root;
    while (reaches(node, first)) {
        struct range_interval *interval = interval_of(node);
        bool begun = slice_compare(interval->start, last) <= 0;
        if (begun && ends_after(interval->end, first)) return interval;
        node = !begun || reaches(node->left, first) ? node->left : node->right;
    }
    return NULL;
}

struct range_interval *range_intervals_find(const struct tree *intervals, struct slice key) {
    return range_intervals_overlapping(intervals, key, key);
}
