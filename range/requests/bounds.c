/* The bounds of a range are keys, perhaps of other users, so a reply shows only those that its user
 * may read (base/access/access_bounds.h). */
#include "base/access/access_bounds.h"
#include "range/requests/internal.h"

static const struct range_descriptor *show_descriptor(const struct access_lister *lister,
                                                      const struct range_descriptor *descriptor,
                                                      struct arena *arena) {
    struct access_bounds bounds = {slice_from_buf(&descriptor->start),
                                   slice_from_buf(&descriptor->end)};
    bounds = access_bounds_show(lister, descriptor->range_id, bounds, arena);
    const struct slice start = arena_copy(arena, bounds.start);
    const struct slice end = arena_copy(arena, bounds.end);
    struct range_descriptor *shown = arena_alloc(arena, sizeof(*shown));
    *shown = *descriptor;
    shown->start = (struct buf){.data = (uint8_t *)start.data, .len = start.len};
    shown->end = (struct buf){.data = (uint8_t *)end.data, .len = end.len};
    return shown;
}

const struct range_reply *range_hide_bounds(struct range_worker *worker,
                                            const struct range_client *client,
                                            const struct range_reply *reply, struct arena *arena) {
    if (!reply->descriptor || client->session->user.len == 0) return reply;
    struct access_policy *policy = range_authorizer_policy(worker->store->authorizer);
    const struct access_lister lister = {policy, client->session->user};
    const bool has_sibling = reply->code == RANGE_REPLY_OK ? reply->kind == RANGE_SPLIT
                                                           : reply->code == RANGE_REPLY_STALE_EPOCH;
    struct range_reply *shown = arena_alloc(arena, sizeof(*shown));
    *shown = *reply;
    shown->descriptor = show_descriptor(&lister, reply->descriptor, arena);
    if (has_sibling && reply->sibling)
        shown->sibling = show_descriptor(&lister, reply->sibling, arena);
    access_policy_unref(policy);
    return shown;
}
