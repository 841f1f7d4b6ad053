/* Intrusive ordered set: an AVL tree (Adelson-Velsky and Landis, 1962) with parent pointers.
 *
 * A tree may keep a summary of each subtree, such as a minimum or a sum, in the struct around the
 * subtree's root. Searches that use summaries descend from `root` themselves. No operation
 * allocates, and each takes logarithmic time. Not thread-safe. */
#ifndef FLOTILLA_BASE_TREE_H
#define FLOTILLA_BASE_TREE_H

#include <stdbool.h>
#include <stddef.h>

#define TREE_HEIGHT_MAX 96 /* more than 2^64 nodes can reach */

struct tree_node {
    struct tree_node *left, *right, *parent; /* NULL: none */
    int height;                              /* of the subtree; a leaf has 1 */
};

/* A tree with a NULL root is empty. */
struct tree {
    struct tree_node *root;
    /* A total order: no two nodes of the tree may compare as equal. */
    int (*compare)(const struct tree_node *a, const struct tree_node *b);
    /* Computes a node's summary from the node and its children's summaries. False: it is certainly
     * the same as before, which spares the nodes above. NULL: none is kept. */
    bool (*summarize)(struct tree_node *node);
};

void tree_insert(struct tree *tree, struct tree_node *node);
void tree_remove(struct tree *tree, struct tree_node *node);

/* The first node that is not before `probe`, which need not be in the tree. NULL: there is none. */
struct tree_node *tree_lower_bound(const struct tree *tree, const struct tree_node *probe);
/* Each returns NULL if there is no such node. */
struct tree_node *tree_first(const struct tree *tree);
struct tree_node *tree_next(const struct tree_node *node);
struct tree_node *tree_previous(const struct tree_node *node);

#endif
