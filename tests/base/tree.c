/* The balanced tree against an array, under random insertions and removals. */
#include "base/containers/tree.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "base/containers/list.h"
#include "base/prng.h"

#define ITEMS 200

struct item {
    struct tree_node node;
    int value, sum; /* `sum`: of its subtree */
    bool present;
};

static struct item *item_of(const struct tree_node *node) {
    return CONTAINER_OF(node, struct item, node);
}

static int compare(const struct tree_node *a, const struct tree_node *b) {
    return item_of(a)->value - item_of(b)->value;
}

static int sum_of(const struct tree_node *node) {
    return node ? item_of(node)->sum : 0;
}

static int height_of(const struct tree_node *node) {
    return node ? node->height : 0;
}

static bool summarize(struct tree_node *node) {
    int before = item_of(node)->sum;
    item_of(node)->sum = item_of(node)->value + sum_of(node->left) + sum_of(node->right);
    return item_of(node)->sum != before;
}

static bool is_sound(const struct tree_node *node) {
    int left = height_of(node->left), right = height_of(node->right);
    return node->height == 1 + (left > right ? left : right) && abs(left - right) <= 1 &&
           (!node->left || node->left->parent == node) &&
           (!node->right || node->right->parent == node) &&
           sum_of(node) == item_of(node)->value + sum_of(node->left) + sum_of(node->right);
}

static bool agrees(const struct tree *tree, const struct item *items) {
    const struct tree_node *next = NULL;
    for (int i = ITEMS - 1; i >= 0; i--) {
        const struct tree_node *node = &items[i].node;
        if (items[i].present && (!is_sound(node) || tree_next(node) != next)) return false;
        if (items[i].present) next = node;
        if (tree_lower_bound(tree, node) != next) return false;
    }
    return true;
}

Test(tree, stays_ordered_balanced_and_summed_up) {
    struct tree tree = {.compare = compare, .summarize = summarize};
    struct item items[ITEMS];
    struct prng prng;
    prng_init(&prng, 1);
    for (int i = 0; i < ITEMS; i++)
        items[i] = (struct item){.value = i};
    /* First all come in order and all go in order. */
    for (int step = 0; step < 20 * ITEMS; step++) {
        struct item *item = &items[step < 2 * ITEMS ? step % ITEMS : (int)prng_below(&prng, ITEMS)];
        if (item->present)
            tree_remove(&tree, &item->node);
        else
            tree_insert(&tree, &item->node);
        item->present = !item->present;
        cr_assert(agrees(&tree, items), "step %d", step);
    }
}
