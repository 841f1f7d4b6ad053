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

/* Pieces that one page of changes looks at. */
#define PAGE_LOOKS_MAX 16384U
/* A follower that keeps up has applied an entry, and reported that, so soon after its leader. */
#define FOLLOWER_DELAY_US 250000U
/* With this distance the marks reach back beyond the last heartbeat of any node that is in time. */
#define MARK_DISTANCE_US 750000U

void placement_view_init(struct placement_view *view, uint64_t now_us) {
    *view = (struct placement_view){.began_us = now_us};
}

void placement_view_done(struct placement_view *view) {
    for (struct idmap_node *at = idmap_next(&view->ranges, NULL), *next; at; at = next) {
        next = idmap_next(&view->ranges, at);
        buf_done(&RANGE_OF(at)->start);
        memory_free(RANGE_OF(at));
    }
    for (struct idmap_node *at = idmap_next(&view->nodes, NULL), *next; at; at = next) {
        next = idmap_next(&view->nodes, at);
        memory_free(NODE_OF(at));
    }
    idmap_done(&view->ranges);
    idmap_done(&view->nodes);
    placement_spans_done(&view->spans);
    placement_routers_done(&view->routers);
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
    list_init(&node->replicas);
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

static bool same_epoch(struct placement_epoch a, struct placement_epoch b) {
    return a.conf_version == b.conf_version && a.span_version == b.span_version;
}

static void forget_range(struct placement_view *view, struct placement_view_range *range) {
    for (uint32_t i = 0; i < range->applied_count; i++)
        list_remove(&range->replicas[i].in_node);
    idmap_remove(&view->ranges, range->by_id.id);
    buf_done(&range->start);
    memory_free(range);
    view->epoch_changes++;
}

static void count_pieces(struct placement_view *view) {
    struct decoder made = decoder_make(slice_from_buf(&view->spans.made));
    struct decoder lost = decoder_make(slice_from_buf(&view->spans.lost));
    while (decoder_left(&made) > 0)
        placement_view_range(view, decode_u64(&made))->piece_count++;
    while (decoder_left(&lost) > 0) {
        struct placement_view_range *range = placement_view_range(view, decode_u64(&lost));
        if (--range->piece_count == 0) forget_range(view, range);
    }
}

void placement_view_learn(struct placement_view *view,
                          const struct placement_descriptor *descriptor) {
    struct placement_view_range *range = range_at(view, descriptor->range_id);
    struct slice start = slice_from_buf(&descriptor->start);
    if (!range) return;
    if (placement_epoch_newer(descriptor->epoch, range->newest_epoch))
        range->newest_epoch = descriptor->epoch;
    if (same_epoch(descriptor->epoch, range->epoch)) return;
    if (placement_epoch_newer(descriptor->epoch, range->epoch)) range->epoch = descriptor->epoch;
    if (range->piece_count == 0 || slice_compare(start, slice_from_buf(&range->start)) < 0)
        buf_assign(&range->start, start);
    view->epoch_changes++;
    if (placement_spans_learn(&view->spans, descriptor, ++view->version) == 0 &&
        range->piece_count == 0)
        forget_range(view, range); /* others have its keys */
    count_pieces(view);
}

/* From the range's first piece to its last. Those of other ranges may lie between them. */
static struct placement_slice pieces_of(const struct placement_view *view,
                                        const struct placement_view_range *range) {
    if (!range || range->piece_count == 0) return (struct placement_slice){0};
    uint32_t first = placement_spans_at(&view->spans, slice_from_buf(&range->start));
    uint32_t end = first;
    for (uint32_t found = 0; found < range->piece_count; end++) {
        ASSERT_CMP(end, <, view->spans.count);
        found += view->spans.pieces[end]->descriptor.range_id == range->by_id.id;
    }
    return (struct placement_slice){first, end};
}

static void set_leader(struct placement_view *view, struct placement_view_range *range,
                       uint64_t node_id) {
    struct placement_slice slice = pieces_of(view, range);
    range->leader_node = node_id;
    view->version++;
    for (uint32_t at = slice.first; at < slice.end; at++)
        if (view->spans.pieces[at]->descriptor.range_id == range->by_id.id)
            view->spans.pieces[at]->changed = view->version;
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
    range->data_bytes = report->data_bytes;
    range->log_bytes = report->log_bytes;
    range->writes_per_s = report->writes_per_s;
    range->reads_per_s = report->reads_per_s;
    range->extra_writes_per_s = report->extra_writes_per_s;
    range->extra_reads_per_s = report->extra_reads_per_s;
    range->hot_key = report->hot_key;
    range->oversized = report->oversized;
    range->kept_whole = report->kept_whole;
    range->worker_saturated = report->worker_saturated;
    range->merge_bytes_max = report->merge_bytes_max;
}

/* applied_count: the node has reported none. */
static uint32_t replica_on(const struct placement_view_range *range, uint64_t node_id) {
    uint32_t at = 0;
    while (at < range->applied_count && range->applied[at].node_id != node_id)
        at++;
    return at;
}

static void forget_replica(struct placement_view *view, struct placement_view_range *range,
                           uint32_t at) {
    uint32_t last = --range->applied_count;
    struct list_node *behind_last = range->replicas[last].in_node.next;
    if (range->leader_node == range->applied[at].node_id) set_leader(view, range, 0);
    view->epoch_changes++;
    list_remove(&range->replicas[at].in_node);
    if (at == last) return;
    list_remove(&range->replicas[last].in_node);
    range->applied[at] = range->applied[last];
    range->replicas[at] = range->replicas[last];
    list_insert_before(behind_last, &range->replicas[at].in_node);
}

/* When there is no room, the replica that was heard of longest ago makes it. */
static uint32_t add_replica(struct placement_view *view, struct placement_view_range *range) {
    if (range->applied_count == PLACEMENT_REPLICAS_MAX) {
        uint32_t oldest = 0;
        for (uint32_t i = 1; i < PLACEMENT_REPLICAS_MAX; i++)
            if (range->replicas[i].beat < range->replicas[oldest].beat) oldest = i;
        forget_replica(view, range, oldest);
    }
    struct placement_view_replica *replica = &range->replicas[range->applied_count];
    *replica = (struct placement_view_replica){.range = range};
    list_init(&replica->in_node);
    return range->applied_count++;
}

static void merge_applied(struct placement_view *view, struct placement_view_range *range,
                          uint64_t node_id, const struct placement_replica_report *report) {
    uint32_t at = replica_on(range, node_id);
    if (at == range->applied_count) at = add_replica(view, range);
    struct placement_view_replica *replica = &range->replicas[at];
    range->applied[at] = (struct placement_applied){node_id, report->applied_index};
    view->epoch_changes += !same_epoch(replica->epoch, report->epoch);
    replica->epoch = report->epoch;
    replica->beat = view->beats;
    list_remove(&replica->in_node);
    list_push_back(&placement_view_node(view, node_id)->replicas, &replica->in_node);
}

static void add_mark(struct placement_view_range *range, struct placement_leader_mark mark) {
    struct placement_leader_mark *marks = range->marks;
    if (!marks[1].index || marks[0].heard_us - marks[1].heard_us >= MARK_DISTANCE_US)
        memmove(marks + 1, marks, (PLACEMENT_LEADER_MARKS - 1) * sizeof(*marks));
    marks[0] = mark;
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
    if (range->leader_node == node_id)
        add_mark(range, (struct placement_leader_mark){report->applied_index, now_us});
    merge_compared(range, report);
    placement_partners_learn(&range->partners, report->partners, now_us);
}

/* What the node has not named since that heartbeat it has no more. */
static void forget_unheard(struct placement_view *view, struct placement_view_range *range,
                           uint64_t node_id, uint64_t since_beat) {
    uint32_t at = replica_on(range, node_id);
    if (at == range->applied_count || range->replicas[at].beat >= since_beat) return;
    forget_replica(view, range, at);
    bool described = range->epoch.span_version > 0;
    if (!described && range->applied_count == 0) forget_range(view, range);
}

/* A complete report says by silence which ranges the node has no more. */
static void clear_unheard(struct placement_view *view, const struct placement_view_node *node) {
    while (!list_empty(&node->replicas)) {
        const struct placement_view_replica *oldest =
            CONTAINER_OF(node->replicas.next, struct placement_view_replica, in_node);
        if (oldest->beat >= node->round_beat) return;
        forget_unheard(view, oldest->range, node->by_id.id, node->round_beat);
    }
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
    clear_unheard(view, node);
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
    node->retention_ms = request->retention_ms;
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
    return range && replica_on(range, node_id) < range->applied_count;
}

/* If no mark is old enough, the oldest counts: what is not known must not pass for caught up. */
uint64_t placement_view_due_index(const struct placement_view *view,
                                  const struct placement_view_range *range, uint64_t node_id) {
    const struct idmap_node *found = idmap_get(&view->nodes, node_id);
    const uint64_t seen_us =
        found ? CONTAINER_OF(found, const struct placement_view_node, by_id)->seen_us : 0;
    uint32_t at = 0;
    while (at + 1 < PLACEMENT_LEADER_MARKS && range->marks[at + 1].index &&
           range->marks[at].heard_us + FOLLOWER_DELAY_US > seen_us)
        at++;
    return range->marks[at].index;
}

uint32_t placement_view_count_current(const struct placement_view *view,
                                      const struct placement_view_range *range, uint64_t now_us,
                                      uint64_t silence_us) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < range->applied_count; i++)
        count += same_epoch(range->replicas[i].epoch, range->epoch) &&
                 placement_view_alive(view, range->applied[i].node_id, now_us, silence_us);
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

struct placement_range_entry placement_view_entry(const struct placement_view *view, uint32_t at,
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
        view->entries[i] = placement_view_entry(view, i, now_us, silence_us);
    *ret_count = view->spans.count;
    return view->entries;
}

static bool is_asked_for(const struct placement_view *view,
                         const struct placement_ranges_query *query, uint32_t at) {
    const struct placement_piece *piece = view->spans.pieces[at];
    if (query->range_id && piece->descriptor.range_id != query->range_id) return false;
    return piece->changed > query->since;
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
    uint32_t at = placement_spans_at(spans, query->start), last = spans->count;
    if (query->range_id) {
        struct placement_slice slice = pieces_of(view, placement_view_range(view, query->range_id));
        at = slice.first;
        last = slice.end;
    } else if (query->before) {
        last = last_before(spans, query->start) + 1;
        if (last > spans->count) last = spans->count;
        at = first_that_fits(spans, last, limit);
    }
    uint32_t count = 0;
    uint32_t end = !query->range_id && last - at > PAGE_LOOKS_MAX ? at + PAGE_LOOKS_MAX : last;
    size_t key_bytes = 0;
    MEMORY_RESERVE(view->entries, view->entry_cap, limit);
    for (; at < end && count < limit && key_bytes < PLACEMENT_PAGE_KEY_BYTES; at++) {
        if (!is_asked_for(view, query, at)) continue;
        const struct placement_descriptor *descriptor = &spans->pieces[at]->descriptor;
        view->entries[count++] = placement_view_entry(view, at, now_us, silence_us);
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
    uint64_t pieces = 0;
    for (struct idmap_node *at = idmap_next(&view->ranges, NULL); at;
         at = idmap_next(&view->ranges, at)) {
        const struct placement_view_range *range = RANGE_OF(at);
        pieces += range->piece_count;
        ASSERT(!range->leader_node || replica_on(range, range->leader_node) < range->applied_count);
        ASSERT(!range->leader_node || range->leader_term);
        ASSERT_CMP(range->applied_count, <=, PLACEMENT_REPLICAS_MAX);
        ASSERT(!placement_epoch_newer(range->epoch, range->newest_epoch));
    }
    ASSERT_CMP(pieces, ==, view->spans.count);
}
