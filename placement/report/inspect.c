/* Searching and sorting ranges, the map of the key space, events. admin_print.c has operators. */
#include "placement/report/inspect.h"

#include <stdlib.h>

#include "base/memory.h"
#include "placement/driver.h"
#include "placement/report/admin_ranges.h"
#include "placement/report/bounds.h"
#include "placement/report/isolated.h"
#include "placement/service/node_names.h"

/* What the map shows of a key, and what a search reads of it: users choose how long keys are. */
#define KEY_HEAD_BYTES 128u
#define UNAVAILABLE_NAMED_MAX 8

struct match {
    uint64_t rank; /* the lowest comes first */
    uint32_t at;   /* among the pieces */
};

static const struct placement_descriptor *descriptor_at(const struct placement_driver *driver,
                                                        uint32_t at) {
    return &driver->view.spans.pieces[at]->descriptor;
}

static struct slice shortened(struct slice key) {
    return slice_make(key.data, key.len < KEY_HEAD_BYTES ? key.len : KEY_HEAD_BYTES);
}

/* ---- searching ---- */

static bool contains(struct slice key, struct slice text) {
    return key.len >= text.len && memmem(key.data, key.len, text.data, text.len);
}

static bool start_contains(const struct placement_range_search *search,
                           const struct placement_descriptor *descriptor) {
    struct arena arena = {0};
    const struct slice start = placement_bounds_of(search->lister, descriptor, &arena).start;
    const bool is_found = contains(shortened(start), search->text);
    arena_done(&arena);
    return is_found;
}

/* 0: the text is no id. */
static uint64_t id_in(struct slice text) {
    uint64_t id = 0;
    for (size_t i = 0; i < text.len; i++) {
        unsigned digit = text.data[i] - (unsigned)'0';
        if (digit > 9 || id > (UINT64_MAX - digit) / 10) return 0;
        id = id * 10 + digit;
    }
    return id;
}

/* What a range without a leader reported last is not shown, and so does not count. */
static uint64_t weight_of(const struct plan_view *view, const struct plan_range *row,
                          enum placement_range_order order) {
    if (order == PLACEMENT_BY_ID) return row->range_id;
    if (row->leader == PLAN_NOWHERE) return 0;
    if (order == PLACEMENT_BY_LEADER) return view->nodes[row->leader].node_id;
    if (order == PLACEMENT_BY_SIZE) return row->bytes;
    uint64_t writes = order == PLACEMENT_BY_READS ? 0 : row->writes_per_s;
    return writes + (order == PLACEMENT_BY_WRITES ? 0 : row->reads_per_s);
}

static uint64_t rank_of(struct placement_driver *driver, const struct placement_survey *survey,
                        const struct placement_range_search *search, uint32_t at) {
    uint64_t weight = at;
    if (search->order != PLACEMENT_BY_KEY) {
        const struct placement_descriptor *descriptor = descriptor_at(driver, at);
        struct plan_range row = placement_range_row(driver, survey, descriptor);
        weight = search->order == PLACEMENT_BY_PROBLEM
                     ? placement_range_severity(&survey->view, &row, descriptor,
                                                driver->view.spans.count)
                     : weight_of(&survey->view, &row, search->order);
    }
    return search->descending ? UINT64_MAX - weight : weight;
}

static int compare_matches(const void *left, const void *right) {
    const struct match *a = left, *b = right;
    if (a->rank != b->rank) return a->rank < b->rank ? -1 : 1;
    return (a->at > b->at) - (a->at < b->at);
}

/* The piece that has the text as a key. Beyond all pieces if the lister may not know. */
static uint32_t holder_of(const struct placement_driver *driver,
                          const struct placement_range_search *search) {
    if (search->text.len == 0 || !access_bounds_may_find(search->lister, search->text))
        return UINT32_MAX;
    return placement_spans_at(&driver->view.spans, search->text);
}

/* The range that has absorbed this one. 0: no event that this member remembers says so. */
static uint64_t merged_into(const struct placement_events *events, uint64_t range_id) {
    for (uint64_t i = 0; range_id && i < events->count && i < PLACEMENT_EVENTS_MAX; i++) {
        const struct placement_event *event = &events->ring[i];
        if (event->other_range_id == range_id && strcmp(event->kind, "merge") == 0)
            return event->range_id;
    }
    return 0;
}

/* Returns how many there are; `ret_matches` has room for all pieces. */
static uint32_t find(struct placement_driver *driver, const struct placement_survey *survey,
                     const struct placement_range_search *search, struct match *ret_matches) {
    uint32_t holder = holder_of(driver, search), count = 0;
    uint64_t id = id_in(search->text);
    for (uint32_t at = 0; at < driver->view.spans.count; at++) {
        const struct placement_descriptor *descriptor = descriptor_at(driver, at);
        if (search->range_id && descriptor->range_id != search->range_id) continue;
        if (search->node_id && !placement_descriptor_on_node(descriptor, search->node_id)) continue;
        if (search->text.len == 0 || at == holder || descriptor->range_id == id ||
            start_contains(search, descriptor))
            ret_matches[count++] = (struct match){rank_of(driver, survey, search, at), at};
    }
    qsort(ret_matches, count, sizeof(ret_matches[0]), compare_matches);
    return count;
}

void placement_inspect_ranges(struct placement_driver *driver,
                              const struct placement_range_search *search, cJSON *object) {
    struct placement_survey survey = placement_ranges_survey(driver);
    struct match *matches = memory_alloc((driver->view.spans.count + 1) * sizeof(matches[0]));
    uint32_t count = find(driver, &survey, search, matches);
    struct placement_page page = search->page;
    cJSON *list = json_add_array(object, "ranges");
    size_t key_bytes = 0;
    const uint32_t holder = holder_of(driver, search);
    json_add_u64(object, "total", count);
    json_add_u64(object, "holder",
                 holder < driver->view.spans.count ? descriptor_at(driver, holder)->range_id : 0);
    json_add_u64(object, "merged_into", merged_into(&driver->events, search->range_id));
    for (uint64_t i = page.offset; i < count && i - page.offset < page.limit; i++) {
        const struct placement_descriptor *descriptor = descriptor_at(driver, matches[i].at);
        placement_add_range(driver, search->lister, &survey, descriptor, list);
        key_bytes += descriptor->start.len + descriptor->end.len;
        if (key_bytes >= PLACEMENT_PAGE_KEY_BYTES) break;
    }
    memory_free(matches);
    placement_survey_done(&survey);
}

/* ---- availability ---- */

static void add_unavailable(const struct placement_survey *survey, const struct plan_range *row,
                            const struct placement_descriptor *descriptor, cJSON *object) {
    json_add_u64(object, "id", descriptor->range_id);
    json_add_escaped(object, "start", shortened(slice_from_buf(&descriptor->start)));
    json_add_escaped(object, "end", shortened(slice_from_buf(&descriptor->end)));
    placement_add_replicas(descriptor, object);
    placement_add_availability(&survey->view, row, descriptor, object);
}

/* The ranges in one state. */
struct tally {
    uint32_t count, first[UNAVAILABLE_NAMED_MAX]; /* among the pieces */
};

static void name_unavailable(const struct placement_driver *driver,
                             const struct placement_survey *survey, const struct tally *tally,
                             cJSON *list) {
    for (uint32_t i = 0; i < tally->count && cJSON_GetArraySize(list) < UNAVAILABLE_NAMED_MAX;
         i++) {
        const struct placement_descriptor *descriptor = descriptor_at(driver, tally->first[i]);
        struct plan_range row = placement_range_row(driver, survey, descriptor);
        add_unavailable(survey, &row, descriptor, json_add_object(list, NULL));
    }
}

/* A new leader of placement has heard of no range yet, which does not make them unavailable. */
static bool is_awaited(const struct placement_driver *driver, uint64_t range_id) {
    return !driver->planning.survey.settled &&
           placement_view_range(&driver->view, range_id)->leader_term == 0;
}

void placement_inspect_availability(struct placement_driver *driver, cJSON *object) {
    struct placement_survey survey = placement_ranges_survey(driver);
    struct tally tallies[PLACEMENT_AVAILABILITIES] = {0};
    for (uint32_t at = 0; at < driver->view.spans.count; at++) {
        const struct placement_descriptor *descriptor = descriptor_at(driver, at);
        struct plan_range row = placement_range_row(driver, &survey, descriptor);
        if (is_awaited(driver, row.range_id)) continue;
        struct tally *tally =
            &tallies[placement_range_availability(&survey.view, &row, descriptor)];
        if (tally->count < UNAVAILABLE_NAMED_MAX) tally->first[tally->count] = at;
        tally->count++;
    }
    json_add_u64(object, "no_majority", tallies[PLACEMENT_NO_MAJORITY].count);
    json_add_u64(object, "no_leader", tallies[PLACEMENT_NO_LEADER].count);
    json_add_u64(object, "under_replicated", tallies[PLACEMENT_UNDER_REPLICATED].count);
    cJSON *list = json_add_array(object, "unavailable");
    name_unavailable(driver, &survey, &tallies[PLACEMENT_NO_MAJORITY], list);
    name_unavailable(driver, &survey, &tallies[PLACEMENT_NO_LEADER], list);
    placement_survey_done(&survey);
}

/* ---- the map ---- */

struct segment {
    uint32_t first, end; /* among the pieces */
    uint64_t bytes;
    uint32_t unled;
    uint64_t leader_node, largest_bytes; /* of the largest range that has a leader */
};

static bool is_led(const struct placement_driver *driver,
                   const struct placement_view_range *range) {
    return range->leader_node &&
           placement_view_alive(&driver->view, range->leader_node, driver->now_us,
                                driver->config.silence_ms * 1000);
}

static void measure(struct placement_driver *driver, struct segment *segment) {
    for (uint32_t at = segment->first; at < segment->end; at++) {
        const struct placement_view_range *range =
            placement_view_range(&driver->view, descriptor_at(driver, at)->range_id);
        segment->bytes += range->data_bytes;
        if (!is_led(driver, range)) {
            segment->unled++;
        } else if (!segment->leader_node || range->data_bytes > segment->largest_bytes) {
            segment->leader_node = range->leader_node;
            segment->largest_bytes = range->data_bytes;
        }
    }
}

static void add_segment(const struct placement_driver *driver, const struct access_lister *lister,
                        const struct segment *segment, cJSON *list) {
    const struct placement_descriptor *first = descriptor_at(driver, segment->first);
    struct arena arena = {0};
    struct access_bounds bounds = {slice_from_buf(&first->start),
                                   slice_from_buf(&descriptor_at(driver, segment->end - 1)->end)};
    bounds = access_bounds_show(lister, first->range_id, bounds, &arena);
    cJSON *object = json_add_object(list, NULL);
    json_add_escaped(object, "start", shortened(bounds.start));
    json_add_escaped(object, "end", shortened(bounds.end));
    arena_done(&arena);
    json_add_u64(object, "first_range", first->range_id);
    json_add_u64(object, "ranges", segment->end - segment->first);
    json_add_u64(object, "ranges_without_leader", segment->unled);
    json_add_u64(object, "bytes", segment->bytes);
    json_add_u64(object, "leader_node", segment->leader_node);
}

void placement_inspect_keyspace(struct placement_driver *driver, const struct access_lister *lister,
                                uint32_t segments_max, cJSON *object) {
    uint32_t count = driver->view.spans.count, each = (count + segments_max - 1) / segments_max;
    cJSON *list = json_add_array(object, "segments");
    for (uint32_t first = 0; first < count; first += each) {
        struct segment segment = {.first = first,
                                  .end = count - first < each ? count : first + each};
        measure(driver, &segment);
        add_segment(driver, lister, &segment, list);
    }
}

/* ---- keys and nodes ---- */

static uint64_t load_of(const struct placement_view_range *range) {
    return (uint64_t)range->writes_per_s + range->reads_per_s;
}

struct placement_whereabouts placement_inspect_keys(const struct placement_driver *driver,
                                                    struct slice key, bool is_prefix) {
    const struct placement_spans *spans = &driver->view.spans;
    struct placement_whereabouts found = {.first = placement_spans_at(spans, key)};
    const struct placement_view_range *busiest = NULL;
    for (uint32_t at = found.first; at < spans->count; at++, found.count++) {
        const struct placement_descriptor *descriptor = descriptor_at(driver, at);
        if (busiest && !(is_prefix && slice_has_prefix(slice_from_buf(&descriptor->start), key)))
            break;
        const struct placement_view_range *range =
            placement_view_range(&driver->view, descriptor->range_id);
        if (!busiest || load_of(range) > load_of(busiest)) busiest = range;
    }
    if (!busiest) return (struct placement_whereabouts){0};
    found.isolated = placement_isolations_number(&driver->state.options.isolations, key) > 0;
    found.dedicated = placement_is_dedicated(driver, key);
    found.range_id = busiest->by_id.id;
    found.leader_node = is_led(driver, busiest) ? busiest->leader_node : 0;
    found.leader_name = placement_given_name(&driver->state, found.leader_node);
    return found;
}

void placement_inspect_node_names(const struct placement_driver *driver, cJSON *list) {
    for (uint32_t i = 0; i < driver->state.node_count; i++) {
        const struct placement_node *node = &driver->state.nodes[i];
        if (node->name.len == 0 || node->state == PLACEMENT_NODE_GONE) continue;
        cJSON *object = json_add_object(list, NULL);
        json_add_u64(object, "id", node->node_id);
        json_add_escaped(object, "name", slice_from_buf(&node->name));
    }
}

void placement_inspect_node_word(const struct placement_driver *driver, uint64_t node_id,
                                 struct buf *text) {
    buf_printf(text, "%s", placement_state_word(&driver->state, node_id).text);
}

/* ---- events ---- */

static void add_text(cJSON *item, const struct placement_event *event, bool with_keys) {
    const struct buf *text = &event->text;
    const size_t resumes_at = event->keys_at + (with_keys ? 0 : event->keys_len);
    struct buf ended = buf_from_slice(slice_make(text->data, event->keys_at));
    if (resumes_at < text->len)
        buf_append(&ended, slice_make(text->data + resumes_at, text->len - resumes_at));
    json_add_text(item, "text", buf_text(&ended));
    buf_done(&ended);
}

void placement_inspect_events(const struct placement_driver *driver,
                              const struct access_lister *lister, uint64_t node_id,
                              struct placement_page page, uint64_t wall_offset_ms, cJSON *object) {
    const struct placement_events *events = &driver->events;
    uint64_t kept = events->count < PLACEMENT_EVENTS_MAX ? events->count : PLACEMENT_EVENTS_MAX;
    cJSON *list = json_add_array(object, "events");
    uint64_t total = 0;
    for (uint64_t i = 0; i < kept; i++) {
        uint64_t number = events->count - i;
        const struct placement_event *event = &events->ring[(number - 1) % PLACEMENT_EVENTS_MAX];
        if (node_id && event->node_id != node_id) continue;
        if (!placement_page_has(page, total++)) continue;
        cJSON *item = json_add_object(list, NULL);
        json_add_u64(item, "number", number);
        json_add_u64(item, "at_ms", wall_offset_ms + event->at_us / 1000);
        json_add_text(item, "kind", event->kind);
        json_add_bool(item, "warning", event->warning);
        json_add_u64(item, "node", event->node_id);
        json_add_u64(item, "range", event->range_id);
        json_add_u64(item, "other_range", event->other_range_id);
        json_add_u64(item, "from_node", event->from_node);
        json_add_u64(item, "to_node", event->to_node);
        add_text(item, event, access_bounds_shows_all(lister));
    }
    json_add_u64(object, "total", total);
}
