/* The view that never reads the disk. */
#include "storage/view.h"

#include "base/assert.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "storage/engine_impl.h"

struct cache_only {
    struct storage_engine base;
    struct storage_engine *engine;
    struct storage_snapshot *latest; /* storage_ops.snapshot_cache_only */
};

static const struct cache_only *view_of(struct storage_engine *base,
                                        const struct storage_snapshot *snapshot) {
    ASSERT(!snapshot);
    return CONTAINER_OF(base, struct cache_only, base);
}

static enum status get(struct storage_engine *base, const struct storage_snapshot *snapshot,
                       enum storage_family family, struct slice key, struct buf *ret_value) {
    const struct cache_only *view = view_of(base, snapshot);
    return view->engine->ops->get(view->engine, view->latest, family, key, ret_value);
}

static enum status get_version(struct storage_engine *base, const struct storage_snapshot *snapshot,
                               struct slice version_key, storage_pair_fn *pair, void *ctx) {
    const struct cache_only *view = view_of(base, snapshot);
    return view->engine->ops->get_version(view->engine, view->latest, version_key, pair, ctx);
}

static struct storage_iterator *iterator_new(struct storage_engine *base,
                                             const struct storage_snapshot *snapshot,
                                             enum storage_family family, struct slice lower,
                                             struct slice upper) {
    const struct cache_only *view = view_of(base, snapshot);
    return view->engine->ops->iterator_new(view->engine, view->latest, family, lower, upper);
}

static void close_view(struct storage_engine *base) {
    struct cache_only *view = CONTAINER_OF(base, struct cache_only, base);
    storage_snapshot_free(view->engine, view->latest);
    memory_free(view);
}

struct storage_engine *storage_cache_only_new(struct storage_engine *engine) {
    static const struct storage_ops ops = {
        .close = close_view, .get = get, .get_version = get_version, .iterator_new = iterator_new};
    struct cache_only *view = MEMORY_NEW(struct cache_only);
    view->base.ops = &ops;
    view->base.viewed = view->engine = engine;
    view->latest = engine->ops->snapshot_cache_only(engine);
    *view->latest = (struct storage_snapshot){.engine = engine, .cache_only = true};
    return &view->base;
}
