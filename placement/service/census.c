/* The counts over all ranges that status shows, for a cluster with too many ranges to count while
 * requests for timestamps wait. The leader counts them again and again, a slice in each turn. */
#include "base/memory.h"
#include "placement/service/node_names.h"
#include "placement/service/service.h"
#include "raft/membership/configuration.h"
#include "raft/membership/id_set.h"

/* A cluster with so many slices of ranges is counted on demand, in about a millisecond. */
#define SLICES_AT_ONCE 8U
#define CENSUS_PAUSE_US 1000000U

static bool are_many(const struct placement_driver *driver, uint32_t range_count) {
    return range_count > (uint64_t)SLICES_AT_ONCE * driver->config.slice_ranges;
}

static void counts_done(struct placement_counts *counts) {
    memory_free(counts->nodes);
    buf_done(&counts->endangered);
    *counts = (struct placement_counts){0};
}

void placement_census_done(struct placement_census *census) {
    counts_done(&census->last);
    counts_done(&census->next);
    placement_survival_done(&census->last_survival);
    placement_survival_done(&census->next_survival);
    buf_done(&census->cursor);
    *census = (struct placement_census){0};
}

/* ---- what the cluster survives ---- */

static enum placement_role role_of_member(const struct raft_conf_state *conf, uint64_t member_id) {
    const bool is_incoming = raft_id_set_has(&conf->voters, member_id);
    if (raft_id_set_has(&conf->voters_outgoing, member_id))
        return is_incoming ? PLACEMENT_VOTER : PLACEMENT_VOTER_OUTGOING;
    if (!is_incoming) return PLACEMENT_LEARNER;
    return conf->voters_outgoing.count > 0 ? PLACEMENT_VOTER_INCOMING : PLACEMENT_VOTER;
}

/* In the memory of the answer under way. A node that is late is not counted on. */
static struct placement_servers list_servers(struct placement_driver *driver,
                                             const struct placement_status *status) {
    struct raft_id_set members;
    raft_conf_state_members(&driver->conf, &members);
    struct placement_settings *settings = arena_alloc(&driver->answer, sizeof(*settings));
    placement_settings_read(&driver->state.options, &driver->config.settings, settings);
    struct placement_server *items = ARENA_NEW_ARRAY(&driver->answer, struct placement_server,
                                                     status->node_count + members.count);
    for (uint32_t i = 0; i < status->node_count; i++) {
        const struct placement_node_status *node = &status->nodes[i];
        items[i] =
            (struct placement_server){.id = node->node_id,
                                      .is_live = node->alive && !node->set_back,
                                      .address = node->address,
                                      .name = placement_given_name(&driver->state, node->node_id),
                                      .labels = node->labels};
    }
    for (uint32_t i = 0; i < members.count; i++)
        items[status->node_count + i] = (struct placement_server){
            .id = members.ids[i],
            .is_live = placement_driver_hears_member(driver, members.ids[i]),
            .address = placement_driver_member_address(driver, members.ids[i]),
            .role = role_of_member(&driver->conf, members.ids[i])};
    return (struct placement_servers){items, status->node_count, members.count, settings};
}

/* Leaders tell descriptors. Of a range that has none, this member may know an old one only. So it
 * does of keys that were split off into a range that has not reported. */
static bool is_described(const struct placement_view *view,
                         const struct placement_range_entry *entry) {
    const struct placement_descriptor *descriptor = entry->descriptor;
    if (!entry->leader_node)
        return entry->leader_term != 0 && !placement_view_changed_since(view, descriptor);
    return descriptor->epoch.span_version >=
           placement_view_range(view, descriptor->range_id)->epoch.span_version;
}

static void count_survival(const struct placement_view *view,
                           const struct placement_range_entry *entry,
                           struct placement_survival *survival) {
    placement_survival_count(survival, entry->descriptor);
    survival->ranges_unknown += !is_described(view, entry);
}

const struct placement_survival *placement_driver_survival(struct placement_driver *driver,
                                                           const struct placement_status *status) {
    struct placement_survival *survival = &driver->census.last_survival;
    if (!status->serves || !status->complete) return NULL;
    const struct placement_servers servers = list_servers(driver, status);
    if (!are_many(driver, status->range_count)) {
        placement_survival_begin(survival, &servers);
        for (uint32_t i = 0; i < status->range_count; i++)
            count_survival(&driver->view, &status->ranges[i], survival);
    } else if (!driver->census.last.status.complete ||
               survival->fingerprint != placement_servers_fingerprint(&servers)) {
        return NULL;
    }
    return survival->ranges_unknown == 0 ? survival : NULL;
}

/* ---- counting ---- */

static void begin(struct placement_driver *driver) {
    struct placement_counts *counts = &driver->census.next;
    const struct placement_node_status *nodes = placement_status_begin(driver, &counts->status);
    counts->nodes = memory_zalloc((counts->status.node_count + 1) * sizeof(nodes[0]));
    for (uint32_t i = 0; i < counts->status.node_count; i++)
        counts->nodes[i] = nodes[i];
    const struct placement_servers servers = list_servers(driver, &counts->status);
    placement_survival_begin(&driver->census.next_survival, &servers);
    buf_clear(&driver->census.cursor);
}

/* True of every range that has lost its majority, and of few others. */
static bool is_endangered(const struct placement_counts *counts,
                          const struct placement_descriptor *descriptor) {
    uint32_t voters = 0;
    uint32_t missing = 0;
    for (uint32_t i = 0; i < descriptor->replica_count; i++) {
        const struct placement_node_status *node = placement_status_node(
            counts->nodes, counts->status.node_count, descriptor->replicas[i].node_id);
        voters += descriptor->replicas[i].role != PLACEMENT_LEARNER;
        missing += !node || node->down || node->set_back;
    }
    return missing > 0 && (descriptor->joint || 2 * missing >= voters);
}

/* False: all are counted. */
static bool count_more(struct placement_driver *driver) {
    struct placement_counts *counts = &driver->census.next;
    struct placement_slice slice = placement_spans_slice(
        &driver->view.spans, &driver->census.cursor, driver->config.slice_ranges);
    for (uint32_t at = slice.first; at < slice.end; at++) {
        struct placement_range_entry entry = placement_view_entry(&driver->view, at, driver->now_us,
                                                                  driver->config.silence_ms * 1000);
        placement_status_count(driver, &entry, &counts->status, counts->nodes);
        count_survival(&driver->view, &entry, &driver->census.next_survival);
        if (is_endangered(counts, entry.descriptor))
            encode_u64(&counts->endangered, entry.descriptor->range_id);
    }
    return slice.end < driver->view.spans.count;
}

void placement_driver_take_census(struct placement_driver *driver) {
    struct placement_census *census = &driver->census;
    if (!are_many(driver, driver->view.spans.count)) {
        placement_census_done(census);
        return;
    }
    if (driver->now_us < census->next_us) return;
    if (!census->next.nodes) begin(driver);
    census->next_us = driver->now_us + driver->config.slice_pause_us;
    if (count_more(driver)) return;
    counts_done(&census->last);
    census->last = census->next;
    census->next = (struct placement_counts){0};
    const struct placement_survival spare = census->last_survival;
    census->last_survival = census->next_survival;
    census->next_survival = spare;
    census->next_us = driver->now_us + CENSUS_PAUSE_US;
}

uint64_t placement_driver_census_next_us(const struct placement_driver *driver) {
    return driver->census.next.nodes ? driver->census.next_us : UINT64_MAX;
}

/* ---- answering ---- */

static void fill_node(const struct placement_counts *counts, struct placement_node_status *node) {
    const struct placement_node_status *counted =
        placement_status_node(counts->nodes, counts->status.node_count, node->node_id);
    if (!counted) return;
    node->replicas = counted->replicas;
    node->leaders = counted->leaders;
    node->behind_entries = node->alive || !node->replicas ? counted->behind_entries : UINT64_MAX;
    node->writes_per_s = counted->writes_per_s;
    node->reads_per_s = counted->reads_per_s;
}

static void list_endangered(struct placement_driver *driver, struct placement_status *status) {
    struct decoder ids = decoder_make(slice_from_buf(&driver->census.last.endangered));
    struct placement_range_entry *entries = ARENA_NEW_ARRAY(
        &driver->answer, struct placement_range_entry, decoder_left(&ids) / sizeof(uint64_t));
    uint32_t count = 0;
    while (decoder_left(&ids) > 0) {
        const struct placement_ranges_query query = {.range_id = decode_u64(&ids), .limit = 1};
        struct placement_range_map map;
        placement_view_page(&driver->view, &query, driver->now_us, driver->config.silence_ms * 1000,
                            &map);
        if (map.range_count > 0) entries[count++] = map.ranges[0];
    }
    status->ranges = entries;
    status->ranges_left_out = status->range_count - count;
}

void placement_driver_summary(struct placement_driver *driver, uint64_t now_us,
                              struct placement_status *ret_status) {
    const struct placement_status *counted = &driver->census.last.status;
    if (!are_many(driver, counted->range_count)) {
        placement_driver_status(driver, now_us, ret_status);
        return;
    }
    placement_driver_set_now(driver, now_us);
    struct placement_node_status *nodes = placement_status_begin(driver, ret_status);
    for (uint32_t i = 0; i < ret_status->node_count; i++)
        fill_node(&driver->census.last, &nodes[i]);
    ret_status->range_count = counted->range_count;
    ret_status->ranges_without_leader = counted->ranges_without_leader;
    ret_status->ranges_under_replicated = counted->ranges_under_replicated;
    ret_status->ranges_with_learners = counted->ranges_with_learners;
    ret_status->ranges_joint = counted->ranges_joint;
    ret_status->ranges_oversized = counted->ranges_oversized;
    ret_status->damage = counted->damage;
    ret_status->last_range = counted->last_range;
    list_endangered(driver, ret_status);
}
