#include "range/requests/released.h"

#include "txn/reserved.h"

/* Every later release announces that it reads reasons. */
static bool is_released(const struct range_session *session) {
    return !session->reads_reasons;
}

static bool is_hidden(const struct buf *bound) {
    return bound->len > TXN_KEY_BYTES_MAX;
}

/* ---- requests ---- */

/* A malformed one is refused by the checks that follow. */
static bool command_passes(struct slice bytes, struct slice end, struct arena *arena) {
    struct txn_command command;
    if (txn_command_decode(bytes, arena, &command) != STATUS_OK) return false;
    if (!txn_command_within(&command, SLICE_EMPTY, end)) return true;
    return command.part && slice_compare(txn_command_anchor(&command), end) >= 0;
}

static bool reads_all_rows(const struct range_request *request) {
    return request->reserved || (request->kind == RANGE_WATCH && request->watch->exports);
}

/* Whether it names or covers a row from `end` on. */
static bool request_passes(const struct range_request *request, struct slice end,
                           struct arena *arena) {
    bool ends_behind = request->end.len == 0 || slice_compare(request->end, end) > 0;
    if (request->kind == RANGE_WRITE) return command_passes(request->command, end, arena);
    if (request->kind == RANGE_EXPORT || request->kind == RANGE_IMPORT) return ends_behind;
    if (request->kind == RANGE_SCAN || request->kind == RANGE_WATCH)
        return ends_behind && reads_all_rows(request);
    for (uint32_t i = 0; request->kind == RANGE_GET && i < request->key_count; i++)
        if (slice_compare(request->keys[i], end) >= 0) return true;
    return false;
}

/* A request for another version of the span is redirected, and judged where it arrives. */
static bool is_refused(const struct range_replica *replica, const struct range_request *request) {
    const struct range_descriptor *descriptor = &replica->descriptor;
    if (is_hidden(&descriptor->start)) return true;
    return is_hidden(&descriptor->end) &&
           request->epoch.span_version == descriptor->epoch.span_version &&
           request_passes(request, slice_from_buf(&descriptor->end), &replica->worker->arena);
}

bool range_released_check(const struct range_replica *replica, struct range_client *client,
                          const struct range_request *request) {
    if (!is_released(client->session) || !is_refused(replica, request)) return true;
    range_refuse_text(
        replica->worker, client, request->call_id, RANGE_REPLY_INVALID,
        SLICE_LITERAL("the rows of leases and holds are spread over several ranges (the setting "
                      "spread-leases), which release 0.2.0 cannot reach; upgrade the router, "
                      "libflotilla or flotilla command that has sent this request"));
    return false;
}

/* ---- replies ---- */

static const struct range_descriptor *without_hidden_end(const struct range_descriptor *descriptor,
                                                         struct range_descriptor *storage) {
    if (!is_hidden(&descriptor->end)) return descriptor;
    *storage = *descriptor;
    storage->end = (struct buf){0};
    return storage;
}

const struct range_reply *range_released_show(const struct range_session *session,
                                              const struct range_reply *reply,
                                              struct range_released_reply *storage) {
    if (!reply->descriptor || !is_released(session)) return reply;
    struct range_reply *shown = &storage->reply;
    bool redirects = reply->code != RANGE_REPLY_OK;
    bool has_sibling =
        redirects ? reply->code == RANGE_REPLY_STALE_EPOCH : reply->kind == RANGE_SPLIT;
    *shown = *reply;
    shown->descriptor = redirects && is_hidden(&reply->descriptor->start)
                            ? NULL
                            : without_hidden_end(reply->descriptor, &storage->descriptor);
    if (has_sibling && reply->sibling)
        shown->sibling = redirects && is_hidden(&reply->sibling->start)
                             ? NULL
                             : without_hidden_end(reply->sibling, &storage->sibling);
    return shown;
}
