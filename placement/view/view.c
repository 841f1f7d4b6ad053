/* Merging heartbeats into one picture. */
#include "placement/view/view.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/containers/list.h"
#include "base/log.h"
#include "base/memory.h"
#include "placement/view/damage.h"

#define RANGE_OF(node) CONTAINER_OF(node, struct placement_view_range, by_id)
#define NODE_OF(node) CONTAINER_OF(node, struct placement_view_node, by_id)

void placement_view_init(struct placement_view *view, uint64_t now_us) {
    *view = (struct placement_view){.began_us = now_us};
}

void placement_view_done(struct placement_view *view) {
    for (struct idmap_node *at = idmap_next(&view->ranges, NULL), *next; at; at = next) {
        next = idmap_next(&view->ranges, at);
        memory_free(RANGE_OF(at));
    }
    for (struct idmap_node *at = idmap_next(&view->nodes, NULL), *next; at; at = next) {
        next = idmap_next(&view->nodes, at);
        memory_free(NODE_OF(at));
    }
    idmap_done(&view->ranges);
    idmap_done(&view->nodes);
    placement_spans_done(&view->spans);
    memory_free(view->entries);
    *view = (struct placement_view){0};
}

struct placement_view_range *placement_view_range(const struct placement_view *view,
                                                  uint64_t range_id) {
    struct idmap_node *node = idmap_get(&view->ranges, range_id);
    return node ? RANGE_OF(node) : NULL;
}

/* NULL when the map is full: what a sane cluster never reaches is not worth running out of memory.
 */
static struct placement_view_range *range_at(struct placement_view *view, uint64_t range_id) {
    struct placement_view_range *range = placement_view_range(view, range_id);
    if (range || view->ranges.count >= PLACEMENT_RANGES_MAX) return range;
    range = MEMORY_NEW(struct placement_view_range);
    idmap_put(&view->ranges, &range->by_id, range_id);
    return range;
}

struct placement_view_node *placement_view_node(struct placement_view *view, uint64_t node_id) {
    struct idmap_node *found = idmap_get(&view->nodes, node_id);
    if (found) return NODE_OF(found);
    struct placement_view_node *node = MEMORY_NEW(struct placement_view_node);
    node->seen_us = view->began_us;
    idmap_put(&view->nodes, &node->by_id, node_id);
    return node;
}

void placement_view_registered(struct placement_view *view, uint64_t node_id, uint64_t now_us) {
    struct placement_view_node *node = placement_view_node(view, node_id);
    node->seen = true;
    node->left = false;
    node->set_back = false;
    node->complete = false; /* a new process: its reports start over */
    node->seen_us = node->started_us = now_us;
    view->registered_beats = view->beats;
}

bool placement_view_beats(const struct placement_view *view, uint64_t node_id) {
    const struct idmap_node *found = idmap_get(&view->nodes, node_id);
    return found && CONTAINER_OF(found, const struct placement_view_node, by_id)->beat >
                        view->registered_beats;
}

void placement_view_each_holder(const struct placement_view *view,
                                void (*holder)(void *ctx, uint64_t node_id), void *ctx) {
    for (uint32_t at = 0; at < view->spans.count; at++) {
        const struct placement_descriptor *descriptor = &view->spans.pieces[at]->descriptor;
        for (uint32_t i = 0; i < descriptor->replica_count; i++)
            holder(ctx, descriptor->replicas[i].node_id);
    }
}

uint64_t placement_view_synced(const struct placement_view *view, uint64_t node_id) {
    const struct idmap_node *found = idmap_get(&view->nodes, node_id);
    return found ? CONTAINER_OF(found, const struct placement_view_node, by_id)->synced_sequence
                 : 0;
}

bool placement_view_alive(const struct placement_view *view, uint64_t node_id, uint64_t now_us,
                          uint64_t silence_us) {
    const struct idmap_node *found = idmap_get(&view->nodes, node_id);
    uint64_t seen_us = view->began_us;
    if (found) {
        const struct placement_view_node *node =
            CONTAINER_OF(found, const struct placement_view_node, by_id);
        if (node->left) return false;
        seen_us = node->seen_us;
    }
    return now_us < seen_us + silence_us;
}

static void forget_range(struct placement_view *view, uint64_t range_id) {
    struct placement_view_range *range = placement_view_range(view, range_id);
    if (!range) return;
    idmap_remove(&view->ranges, range_id);
    memory_free(range);
}

static void forget_lost(struct placement_view *view) {
    struct decoder lost = decoder_make(slice_from_buf(&view->spans.lost));
    while (decoder_left(&lost) > 0) {
        uint64_t range_id = decode_u64(&lost);
        if (!placement_spans_has(&view->spans, range_id)) forget_range(view, range_id);
    }
}

void placement_view_learn(struct placement_view *view,
                          const struct placement_descriptor *descriptor) {
    struct placement_view_range *range = range_at(view, descriptor->range_id);
    if (!range) return;
    if (placement_epoch_newer(descriptor->epoch, range->newest_epoch))
        range->newest_epoch = descriptor->epoch;
    if (descriptor->epoch.conf_version == range->epoch.conf_version &&
        descriptor->epoch.span_version == range->epoch.span_version)
        return;
    if (placement_epoch_newer(descriptor->epoch, range->epoch)) range->epoch = descriptor->epoch;
    if (placement_spans_learn(&view->spans, descriptor, ++view->version) == 0 &&
        !placement_spans_has(&view->spans, descriptor->range_id))
        forget_range(view, descriptor->range_id); /* others have its keys */
    forget_lost(view);
}

static void set_leader(struct placement_view *view, struct placement_view_range *range,
                       uint64_t node_id) {
    range->leader_node = node_id;
    range->changed = ++view->version;
}

static void merge_leadership(struct placement_view *view, struct placement_view_range *range,
                             uint64_t node_id, const struct placement_replica_report *report) {
    if (!report->leads) {
        if (range->leader_node == node_id && report->term >= range->leader_term)
            set_leader(view, range, 0);
        return;
    }
    bool same_term = report->term == range->leader_term;
    if (report->term > range->leader_term || (same_term && !range->leader_node)) {
        set_leader(view, range, node_id);
        range->leader_term = report->term;
    } else if (same_term && range->leader_node != node_id) {
        log_error("placement_two_leaders",
                  "range=%" PRIu64 " term=%" PRIu64 " node=%" PRIu64 " other_node=%" PRIu64,
                  report->range_id, report->term, range->leader_node, node_id);
    }
    if (range->leader_node != node_id) return;
    range->leader_beat = view->beats;
    range->data_bytes = report->data_bytes;
    range->log_bytes = report->log_bytes;
    range->writes_per_s = report->writes_per_s;
    range->reads_per_s = report->reads_per_s;
    range->extra_writes_per_s = report->extra_writes_per_s;
    range->extra_reads_per_s = report->extra_reads_per_s;
    range->hot_key = report->hot_key;
    range->oversized = report->oversized;
    range->merge_bytes_max = report->merge_bytes_max;
}

/* When there is no room, who was heard of longest ago makes it. */
static void merge_applied(const struct placement_view *view, struct placement_view_range *range,
                          uint64_t node_id, const struct placement_replica_report *report) {
    uint32_t at = 0;
    while (at < range->applied_count && range->applied[at].node_id != node_id)
        at++;
    if (at == PLACEMENT_REPLICAS_MAX) {
        at = 0;
        for (uint32_t i = 1; i < PLACEMENT_REPLICAS_MAX; i++)
            if (range->beats[i] < range->beats[at]) at = i;
    }
    if (at == range->applied_count) range->applied_count++;
    range->applied[at] = (struct placement_applied){node_id, report->applied_index};
    range->epochs[at] = report->epoch;
    range->beats[at] = view->beats;
}

/* Verdicts are replicated, so any replica may tell the newest. A merge may make it an older one. */
static void merge_compared(struct placement_view_range *range,
                           const struct placement_replica_report *report) {
    uint64_t span_version = report->epoch.span_version;
    if (span_version < range->compared_span_version) return;
    if (span_version == range->compared_span_version &&
        report->compared.at_ms <= range->compared.at_ms)
        return;
    placement_damage_learn(&range->compared, report->range_id, &report->compared);
    range->compared_span_version = span_version;
}

static void merge_report(struct placement_view *view, uint64_t node_id,
                         const struct placement_replica_report *report, uint64_t now_us) {
    if (report->descriptor) placement_view_learn(view, report->descriptor);
    bool outdated = report->descriptor && !placement_view_range(view, report->range_id);
    struct placement_view_range *range = outdated ? NULL : range_at(view, report->range_id);
    if (!range) return;
    if (placement_epoch_newer(report->epoch, range->newest_epoch))
        range->newest_epoch = report->epoch;
    merge_leadership(view, range, node_id, report);
    merge_applied(view, range, node_id, report);
    merge_compared(range, report);
    placement_partners_learn(&range->partners, report->partners, now_us);
}

/* What the node has not named since that heartbeat it has no more. */
static void forget_unheard(struct placement_view *view, struct placement_view_range *range,
                           uint64_t node_id, uint64_t since_beat) {
    if (range->leader_node == node_id && range->leader_beat < since_beat)
        set_leader(view, range, 0);
    for (uint32_t i = 0; i < range->applied_count; i++) {
        if (range->applied[i].node_id != node_id || range->beats[i] >= since_beat) continue;
        range->applied[i] = range->applied[--range->applied_count];
        range->beats[i] = range->beats[range->applied_count];
        range->epochs[i] = range->epochs[range->applied_count];
        break;
    }
}

/* A complete report says by silence which ranges the node has no more. */
static void clear_unheard(struct placement_view *view, uint64_t node_id, uint64_t since_beat) {
    struct buf gone = {0};
    for (struct idmap_node *at = idmap_next(&view->ranges, NULL); at;
         at = idmap_next(&view->ranges, at)) {
        struct placement_view_range *range = RANGE_OF(at);
        forget_unheard(view, range, node_id, since_beat);
        bool described = range->epoch.span_version > 0;
        if (!described && range->applied_count == 0) encode_u64(&gone, at->id);
    }
    struct decoder ids = decoder_make(slice_from_buf(&gone));
    while (decoder_left(&ids) > 0)
        forget_range(view, decode_u64(&ids));
    buf_done(&gone);
}

/* A complete report comes in parts. One that does not follow the part before is of a round that
 * another member heard the beginning of, or that was cut short: the node is asked for a new one. */
static void follow_round(struct placement_view *view, struct placement_view_node *node,
                         const struct placement_heartbeat_request *request) {
    if (request->part == 0) node->round_beat = node->beat;
    bool follows = request->part == 0 || request->part == node->next_part;
    node->next_part = follows && request->more ? request->part + 1 : 0;
    if (!follows || request->more) return;
    node->complete = true;
    clear_unheard(view, request->node_id, node->round_beat);
}

void placement_view_merge(struct placement_view *view,
                          const struct placement_heartbeat_request *request, uint64_t now_us) {
    struct placement_view_node *node = placement_view_node(view, request->node_id);
    node->seen = true;
    node->left = request->leaving;
    node->set_back = false; /* whoever was refused, it was not the process that holds the id */
    node->beat = ++view->beats;
    node->seen_us = now_us;
    node->figures = request->figures;
    node->clock = (struct placement_heard_clock){request->wall_ms, now_us};
    if (request->synced_sequence > node->synced_sequence)
        node->synced_sequence = request->synced_sequence;
    for (uint32_t i = 0; i < request->report_count; i++)
        merge_report(view, request->node_id, &request->reports[i], now_us);
    for (uint32_t i = 0; i < request->gone_count; i++) {
        struct placement_view_range *range = placement_view_range(view, request->gone[i]);
        if (range) forget_unheard(view, range, request->node_id, UINT64_MAX);
    }
    if (request->complete) follow_round(view, node, request);
}

bool placement_view_holds(const struct placement_view *view, uint64_t range_id, uint64_t node_id) {
    const struct placement_view_range *range = placement_view_range(view, range_id);
    for (uint32_t i = 0; range && i < range->applied_count; i++)
        if (range->applied[i].node_id == node_id) return true;
    return false;
}

uint64_t placement_view_count_current(const struct placement_view *view, uint64_t now_us,
                                      uint64_t silence_us) {
    uint64_t count = 0;
    for (struct idmap_node *at = NULL; (at = idmap_next(&view->ranges, at)) != NULL;) {
        const struct placement_view_range *range = RANGE_OF(at);
        for (uint32_t i = 0; i < range->applied_count; i++)
            count += range->epochs[i].conf_version == range->epoch.conf_version &&
                     range->epochs[i].span_version == range->epoch.span_version &&
                     placement_view_alive(view, range->applied[i].node_id, now_us, silence_us);
    }
    return count;
}

bool placement_view_wants(const struct placement_view *view, uint64_t range_id) {
    const struct placement_view_range *range = placement_view_range(view, range_id);
    return range && placement_epoch_newer(range->newest_epoch, range->epoch);
}

bool placement_view_changed_since(const struct placement_view *view,
                                  const struct placement_descriptor *descriptor) {
    const struct placement_view_range *range = placement_view_range(view, descriptor->range_id);
    /* Every range of the birth was described; one that is not any more has been merged away. */
    return !range || range->epoch.span_version == 0 ||
           placement_epoch_newer(range->newest_epoch, descriptor->epoch);
}

/* ---- in key order ---- */

static struct placement_range_entry entry_of(const struct placement_view *view, uint32_t at,
                                             uint64_t now_us, uint64_t silence_us) {
    const struct placement_descriptor *descriptor = &view->spans.pieces[at]->descriptor;
    const struct placement_view_range *range = placement_view_range(view, descriptor->range_id);
    struct placement_range_entry entry = {.descriptor = descriptor};
    if (!range) return entry;
    entry.leader_term = range->leader_term;
    if (range->leader_node && placement_view_alive(view, range->leader_node, now_us, silence_us))
        entry.leader_node = range->leader_node;
    entry.applied_count = range->applied_count;
    entry.applied = range->applied;
    return entry;
}

const struct placement_range_entry *placement_view_entries(struct placement_view *view,
                                                           uint64_t now_us, uint64_t silence_us,
                                                           uint32_t *ret_count) {
    MEMORY_RESERVE(view->entries, view->entry_cap, view->spans.count);
    for (uint32_t i = 0; i < view->spans.count; i++)
        view->entries[i] = entry_of(view, i, now_us, silence_us);
    *ret_count = view->spans.count;
    return view->entries;
}

static bool is_asked_for(const struct placement_view *view,
                         const struct placement_ranges_query *query, uint32_t at) {
    const struct placement_piece *piece = view->spans.pieces[at];
    if (query->range_id && piece->descriptor.range_id != query->range_id) return false;
    if (piece->changed > query->since) return true;
    const struct placement_view_range *range =
        placement_view_range(view, piece->descriptor.range_id);
    return range && range->changed > query->since;
}

/* The piece with the last keys before `end`; an empty one is the end of the key space. */
static uint32_t last_before(const struct placement_spans *spans, struct slice end) {
    uint32_t at = end.len ? placement_spans_at(spans, end) : spans->count;
    bool begins_before =
        at < spans->count &&
        slice_compare(slice_from_buf(&spans->pieces[at]->descriptor.start), end) < 0;
    return begins_before || at == 0 ? at : at - 1;
}

/* Where a page begins that has to reach `last` (exclusive): that end was asked for. */
static uint32_t first_that_fits(const struct placement_spans *spans, uint32_t last,
                                uint32_t limit) {
    uint32_t at = last;
    for (size_t key_bytes = 0; at > 0 && last - at < limit; at--) {
        const struct placement_descriptor *descriptor = &spans->pieces[at - 1]->descriptor;
        key_bytes += descriptor->start.len + descriptor->end.len;
        if (key_bytes >= PLACEMENT_PAGE_KEY_BYTES) break;
    }
    return at;
}

void placement_view_page(struct placement_view *view, const struct placement_ranges_query *query,
                         uint64_t now_us, uint64_t silence_us,
                         struct placement_range_map *ret_map) {
    const struct placement_spans *spans = &view->spans;
    uint32_t limit =
        query->limit && query->limit < PLACEMENT_PAGE_RANGES ? query->limit : PLACEMENT_PAGE_RANGES;
    uint32_t at = query->range_id ? 0 : placement_spans_at(spans, query->start),
             last = spans->count;
    if (query->before) {
        last = last_before(spans, query->start) + 1;
        if (last > spans->count) last = spans->count;
        at = first_that_fits(spans, last, limit);
    }
    uint32_t count = 0;
    size_t key_bytes = 0;
    MEMORY_RESERVE(view->entries, view->entry_cap, limit);
    for (; at < last && count < limit && key_bytes < PLACEMENT_PAGE_KEY_BYTES; at++) {
        if (!is_asked_for(view, query, at)) continue;
        const struct placement_descriptor *descriptor = &spans->pieces[at]->descriptor;
        view->entries[count++] = entry_of(view, at, now_us, silence_us);
        key_bytes += descriptor->start.len + descriptor->end.len;
    }
    ret_map->range_count = count;
    ret_map->ranges = view->entries;
    ret_map->more = at < last;
    ret_map->next =
        ret_map->more ? slice_from_buf(&spans->pieces[at]->descriptor.start) : SLICE_EMPTY;
}

void placement_view_check(const struct placement_view *view) {
    placement_spans_check(&view->spans);
    for (uint32_t i = 0; i < view->spans.count; i++)
        ASSERT(placement_view_range(view, view->spans.pieces[i]->descriptor.range_id));
    for (struct idmap_node *at = idmap_next(&view->ranges, NULL); at;
         at = idmap_next(&view->ranges, at)) {
        const struct placement_view_range *range = RANGE_OF(at);
        ASSERT(!range->leader_node || range->leader_term);
        ASSERT_CMP(range->applied_count, <=, PLACEMENT_REPLICAS_MAX);
        ASSERT(!placement_epoch_newer(range->epoch, range->newest_epoch));
    }
}
