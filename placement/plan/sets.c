#include "placement/plan/sets.h"

#include "base/assert.h"
#include "base/containers/hashmap.h"
#include "base/memory.h"

/* A range in a union-find forest. */
struct vertex {
    struct idmap_node by_id;
    struct vertex *parent; /* NULL: a root */
    uint32_t size;         /* of a root: the ranges of its tree */
    uint32_t set;          /* of a root: its place in the result; PLAN_NOWHERE: none yet */
};

static struct vertex *root_of(struct vertex *vertex) {
    while (vertex->parent)
        vertex = vertex->parent;
    return vertex;
}

static void unite(struct vertex *a, struct vertex *b) {
    a = root_of(a);
    b = root_of(b);
    if (a == b) return;
    struct vertex *larger = a->size >= b->size ? a : b, *smaller = larger == a ? b : a;
    smaller->parent = larger;
    larger->size += smaller->size;
}

static struct vertex *grow_forest(const struct plan_view *view) {
    struct vertex *vertices = memory_alloc(view->range_count * sizeof(vertices[0]));
    struct idmap by_id = {0};
    for (uint32_t i = 0; i < view->range_count; i++) {
        vertices[i] = (struct vertex){.size = 1, .set = PLAN_NOWHERE};
        idmap_put(&by_id, &vertices[i].by_id, view->ranges[i].range_id);
    }
    for (uint32_t i = 0; i < view->range_count; i++)
        for (uint32_t j = 0; j < PLAN_PARTNERS_MAX && view->ranges[i].partners[j] != 0; j++) {
            struct idmap_node *partner = idmap_get(&by_id, view->ranges[i].partners[j]);
            if (partner) unite(&vertices[i], (struct vertex *)partner);
        }
    idmap_done(&by_id);
    return vertices;
}

static bool has_partners(const struct plan_view *view) {
    for (uint32_t i = 0; i < view->range_count; i++)
        if (view->ranges[i].partners[0] != 0) return true;
    return false;
}

struct plan_set *plan_sets_find(const struct plan_view *view, uint32_t *ret_count) {
    struct vertex *vertices = has_partners(view) ? grow_forest(view) : NULL;
    struct plan_set *sets = NULL;
    uint32_t count = 0, cap = 0;
    for (uint32_t i = 0; vertices && i < view->range_count; i++) {
        struct vertex *root = root_of(&vertices[i]);
        if (root->size < 2 || root->size > PLAN_SET_RANGES_MAX) continue;
        if (root->set == PLAN_NOWHERE) {
            MEMORY_RESERVE(sets, cap, count + 1);
            root->set = count++;
            sets[root->set].count = 0;
        }
        ASSERT(sets);
        struct plan_set *set = &sets[root->set];
        set->ranges[set->count++] = i;
    }
    memory_free(vertices);
    *ret_count = count;
    return sets;
}
