#include "base/containers/tree.h"

#include "base/assert.h"

static int height(const struct tree_node *node) {
    return node ? node->height : 0;
}

/* False: neither its height nor its summary has changed. */
static bool refresh(const struct tree *tree, struct tree_node *node) {
    int left = height(node->left), right = height(node->right), before = node->height;
    node->height = 1 + (left > right ? left : right);
    bool summary_changed = tree->summarize && tree->summarize(node);
    return node->height != before || summary_changed;
}

/* Hangs `successor`, which may be NULL, where `node` hangs. */
static void replace(struct tree *tree, const struct tree_node *node, struct tree_node *successor) {
    struct tree_node *parent = node->parent;
    if (successor) successor->parent = parent;
    if (!parent)
        tree->root = successor;
    else if (parent->left == node)
        parent->left = successor;
    else
        parent->right = successor;
}

/* Rotates a node above its parent. */
static void lift(struct tree *tree, struct tree_node *node) {
    struct tree_node *parent = node->parent;
    struct tree_node **down = parent->left == node ? &parent->left : &parent->right;
    struct tree_node **inner = parent->left == node ? &node->right : &node->left;
    replace(tree, parent, node);
    *down = *inner;
    if (*down) (*down)->parent = parent;
    *inner = parent;
    parent->parent = node;
    refresh(tree, parent);
    refresh(tree, node);
}

/* Returns the root of the subtree afterwards; NULL: to the nodes above it is the same as before. */
static struct tree_node *balance(struct tree *tree, struct tree_node *node) {
    struct tree_node *outer, *inner, *child;
    if (node->left && node->left->height > height(node->right) + 1) {
        child = node->left;
        outer = child->left;
        inner = child->right;
    } else if (node->right && node->right->height > height(node->left) + 1) {
        child = node->right;
        outer = child->right;
        inner = child->left;
    } else {
        return refresh(tree, node) ? node : NULL;
    }
    if (inner && inner->height > height(outer)) {
        lift(tree, inner);
        child = inner;
    }
    lift(tree, child);
    return child;
}

/* Summaries may change all the way up, also where heights do not. */
static void balance_upwards(struct tree *tree, struct tree_node *node) {
    while (node && (node = balance(tree, node)))
        node = node->parent;
}

/* For a path with a node that has moved: what that one knew before says nothing of its new place.
 */
static void balance_up_to_root(struct tree *tree, struct tree_node *node) {
    while (node) {
        struct tree_node *top = balance(tree, node);
        node = (top ? top : node)->parent;
    }
}

void tree_insert(struct tree *tree, struct tree_node *node) {
    struct tree_node **place = &tree->root, *parent = NULL;
    while (*place) {
        parent = *place;
        int order = tree->compare(node, parent);
        ASSERT(order != 0);
        place = order < 0 ? &parent->left : &parent->right;
    }
    *node = (struct tree_node){.parent = parent};
    *place = node;
    balance_upwards(tree, node);
}

static struct tree_node *leftmost(struct tree_node *node) {
    while (node->left)
        node = node->left;
    return node;
}

void tree_remove(struct tree *tree, struct tree_node *node) {
    if (!node->left || !node->right) {
        replace(tree, node, node->left ? node->left : node->right);
        balance_upwards(tree, node->parent);
        return;
    }
    struct tree_node *next = leftmost(node->right);
    struct tree_node *lowest_changed = next->parent == node ? next : next->parent;
    replace(tree, next, next->right);
    replace(tree, node, next);
    next->left = node->left;
    next->right = node->right;
    if (next->left) next->left->parent = next;
    if (next->right) next->right->parent = next;
    balance_up_to_root(tree, lowest_changed);
}

struct tree_node *tree_lower_bound(const struct tree *tree, const struct tree_node *probe) {
    struct tree_node *found = NULL;
    for (struct tree_node *node = tree->root; node;) {
        if (tree->compare(node, probe) < 0) {
            node = node->right;
        } else {
            found = node;
            node = node->left;
        }
    }
    return found;
}

struct tree_node *tree_next(const struct tree_node *node) {
    if (node->right) return leftmost(node->right);
    while (node->parent && node->parent->right == node)
        node = node->parent;
    return node->parent;
}

struct tree_node *tree_first(const struct tree *tree) {
    return tree->root ? leftmost(tree->root) : NULL;
}

struct tree_node *tree_previous(const struct tree_node *node) {
    if (node->left) {
        struct tree_node *last = node->left;
        while (last->right)
            last = last->right;
        return last;
    }
    while (node->parent && node->parent->left == node)
        node = node->parent;
    return node->parent;
}
