/* A node's heartbeats: what it reports, and what it does about the answer.
 *
 * A complete round of heartbeats names every replica; between two of them only those that changed,
 * or that have applied something, are named, so that thousands of idle replicas cost next to
 * nothing. After anything went wrong the next round is complete. What is too much for one heartbeat
 * goes on with the next, at once. One heartbeat is under way at a time. */
#include <inttypes.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "base/resources/machine.h"
#include "base/telemetry/process.h"
#include "placement/forgotten.h"
#include "placement/plan/sizes.h"
#include "range/activity.h"
#include "range/fitness.h"
#include "rpc/placement/placement_client_internal.h"
#include "rpc/placement/stall_messages.h"
#include "rpc/security/authenticate.h"
#include "storage/disk_space.h"

/* How often the leaders are counted between two heartbeats. */
#define LOOK_US (100u * 1000u)
/* Rounds between two complete ones; one more for so many replicas. */
#define PARTIAL_ROUNDS 9u
#define REPLICAS_PER_PARTIAL_ROUND 100u
/* Keys in the descriptors of one heartbeat, about. */
#define KEY_BYTES_MAX (256u << 10)
/* A disk that has finished no sync for so long is idle, and its last mean says nothing. One slow
 * sync must not be reported for as long as it takes to condemn a node, unless it took that long:
 * the next one may take as long, and the slowest disks would pass for idle ones. */
#define SYNC_MEAN_AGE_US_MAX 1500000u
#define NEXT_MS_DEFAULT 1000u
#define CPU_WINDOW_US 10000000U
#define WORK_WINDOW_US 2500000U

#define TOLD_OF(node) CONTAINER_OF(node, struct placement_told, by_id)

/* ---- what is reported ---- */

struct report_list {
    struct placement_heartbeats *heartbeats;
    struct arena arena;
    bool more; /* something did not fit */
    Flotilla__V1__ReplicaReport **items;
    size_t count, cap, key_bytes;
    struct buf gone; /* range ids, u64 of this machine */
    uint32_t replicas, leaders;
    uint64_t data_bytes, writes_per_s, reads_per_s;
    uint64_t unapplied_entries; /* of the replica that has most */
};

static Flotilla__V1__ReplicaReport *add_report(struct report_list *list) {
    if (list->count == list->cap) {
        size_t cap = list->cap ? list->cap * 2 : 64;
        Flotilla__V1__ReplicaReport **items =
            ARENA_NEW_ARRAY(&list->arena, Flotilla__V1__ReplicaReport *, cap);
        if (list->count) memcpy(items, list->items, list->count * sizeof(*items));
        list->items = items;
        list->cap = cap;
    }
    Flotilla__V1__ReplicaReport *report = arena_alloc(&list->arena, sizeof(*report));
    flotilla__v1__replica_report__init(report);
    list->items[list->count++] = report;
    return report;
}

static struct placement_told *told_of(struct placement_heartbeats *heartbeats, uint64_t range_id) {
    struct idmap_node *node = idmap_get(&heartbeats->told, range_id);
    if (node) return TOLD_OF(node);
    struct placement_told *told = MEMORY_NEW(struct placement_told);
    idmap_put(&heartbeats->told, &told->by_id, range_id);
    return told;
}

static bool same_epoch(const struct range_epoch *a, const struct range_epoch *b) {
    return a->conf_version == b->conf_version && a->span_version == b->span_version;
}

static bool has_changed(const struct placement_told *told, const struct range_status *status) {
    return told->replica_id != status->replica_id || told->term != status->term ||
           told->leads != status->leads || told->applied_index != status->applied_index ||
           !same_epoch(&told->epoch, &status->descriptor->epoch);
}

/* Placement knows ranges as they were born. Later descriptors are told unasked: until then, nobody
 * who asks placement finds what was split off. */
static bool must_describe(const struct placement_heartbeats *heartbeats,
                          const struct placement_told *told, const struct range_status *status) {
    static const struct range_epoch birth = {1, 1};
    const struct range_epoch *epoch = &status->descriptor->epoch;
    if (!status->leads) return false;
    return told->wanted || (!same_epoch(epoch, &birth) &&
                            (heartbeats->round_describes || !same_epoch(epoch, &told->described)));
}

static void describe(struct report_list *list, const struct range_descriptor *descriptor,
                     struct placement_told *told, Flotilla__V1__ReplicaReport *report) {
    struct range_descriptor copy = *descriptor;
    struct slice start = arena_copy(&list->arena, slice_from_buf(&descriptor->start));
    struct slice end = arena_copy(&list->arena, slice_from_buf(&descriptor->end));
    copy.start = (struct buf){.data = (uint8_t *)start.data, .len = start.len};
    copy.end = (struct buf){.data = (uint8_t *)end.data, .len = end.len};
    report->descriptor = placement_range_descriptor_to_proto(&list->arena, &copy);
    list->key_bytes += start.len + end.len;
    told->described = descriptor->epoch;
    told->wanted = false;
}

static void add_partners(struct arena *arena, const struct range_status *status,
                         Flotilla__V1__ReplicaReport *report) {
    if (status->partners[0] == 0) return;
    report->partners = ARENA_NEW_ARRAY(arena, uint64_t, RANGE_PARTNERS_MAX);
    for (uint32_t i = 0; i < RANGE_PARTNERS_MAX && status->partners[i] != 0; i++)
        report->partners[report->n_partners++] = status->partners[i];
}

static void report_range(void *ctx, const struct range_status *status) {
    struct report_list *list = ctx;
    const struct placement_heartbeats *heartbeats = list->heartbeats;
    const struct range_descriptor *descriptor = status->descriptor;
    struct placement_told *told = told_of(list->heartbeats, descriptor->range_id);
    told->heard = heartbeats->walks;
    list->replicas++;
    list->data_bytes += status->approximate_bytes;
    if (status->leads) list->leaders++;
    list->writes_per_s += status->writes_per_s;
    list->reads_per_s += status->reads_per_s;
    if (status->commit_index > status->applied_index + list->unapplied_entries)
        list->unapplied_entries = status->commit_index - status->applied_index;
    bool describes = must_describe(heartbeats, told, status);
    if (told->reported >= heartbeats->round) return;
    if (!heartbeats->round_complete && !describes && !has_changed(told, status)) return;
    if (list->count == PLACEMENT_REPORTS_PER_HEARTBEAT || list->key_bytes > KEY_BYTES_MAX) {
        list->more = true;
        return;
    }
    Flotilla__V1__ReplicaReport *report = add_report(list);
    told->reported = heartbeats->walks;
    report->range_id = descriptor->range_id;
    report->replica_id = told->replica_id = status->replica_id;
    report->conf_version = descriptor->epoch.conf_version;
    report->span_version = descriptor->epoch.span_version;
    told->epoch = descriptor->epoch;
    report->term = told->term = status->term;
    report->leads = told->leads = status->leads;
    report->applied_index = told->applied_index = status->applied_index;
    report->log_bytes = status->log_bytes;
    report->data_bytes = status->approximate_bytes;
    report->writes_per_s = status->writes_per_s;
    report->reads_per_s = status->reads_per_s;
    report->hot_key = status->hot_key;
    report->oversized = status->oversized;
    report->merge_bytes_max = status->merge_bytes_max;
    add_partners(&list->arena, status, report);
    report->extra_writes_per_s = status->extra_writes_per_s;
    report->extra_reads_per_s = status->extra_reads_per_s;
    report->kept_whole = status->kept_whole;
    report->worker_saturated = status->kept_whole && status->worker_saturated;
    report->compared_ms = status->compared.at_ms;
    report->damaged_ms = status->compared.damaged_ms;
    report->unreadable_node = status->compared.unreadable_node;
    if (describes) describe(list, descriptor, told, report);
}

static void forget_gone(struct placement_heartbeats *heartbeats, struct report_list *list) {
    if (heartbeats->told.count == list->replicas) return;
    struct idmap_node *node = idmap_next(&heartbeats->told, NULL);
    while (node) {
        struct placement_told *told = TOLD_OF(node);
        node = idmap_next(&heartbeats->told, node);
        if (told->heard == heartbeats->walks) continue;
        uint64_t range_id = told->by_id.id;
        buf_append(&list->gone, slice_make(&range_id, sizeof(range_id)));
        idmap_remove(&heartbeats->told, range_id);
        memory_free(told);
    }
}

static void warn_of_small_disk(struct placement_heartbeats *heartbeats, uint64_t disk_bytes) {
    const uint64_t range_bytes = range_store_settings(heartbeats->node.store).range_bytes;
    if (heartbeats->answered_us == 0 || range_bytes == heartbeats->judged_range_bytes) return;
    heartbeats->judged_range_bytes = range_bytes;
    if (plan_is_disk_too_small(disk_bytes, range_bytes))
        log_warn("disk_too_small",
                 "disk_bytes=%" PRIu64 " range_bytes=%" PRIu64 " needed_bytes=%" PRIu64
                 " advice=\"enlarge the disk, or lower the setting " SETTING_RANGE_SIZE "\"",
                 disk_bytes, range_bytes, PLAN_RANGES_PER_DISK_MIN * range_bytes);
}

static void add_disk(struct placement_heartbeats *heartbeats,
                     Flotilla__V1__HeartbeatRequest *request) {
    struct disk_space disk;
    if (!heartbeats->data_directory || disk_space_read(heartbeats->data_directory, &disk)) return;
    request->capacity_bytes = disk.total_bytes;
    request->available_bytes = disk.free_bytes;
    warn_of_small_disk(heartbeats, disk.total_bytes);
}

static void add_history(const struct range_store *store, Flotilla__V1__HeartbeatRequest *request) {
    request->retention_ms = range_store_settings(store).retention_ms;
    request->restore_phase = range_store_restore_phase(store);
}

static void add_stalls(struct range_store *store, struct arena *arena,
                       Flotilla__V1__HeartbeatRequest *request) {
    const struct stalls stalls = range_store_stalls(store);
    placement_stalls_to_proto(arena, &stalls, request);
}

/* One that gets lost with this heartbeat comes again when placement repeats the order. */
static void add_refusals(struct range_store *store, struct arena *arena,
                         Flotilla__V1__HeartbeatRequest *request) {
    struct range_refusal *refusals =
        ARENA_NEW_ARRAY(arena, struct range_refusal, RANGE_REFUSALS_MAX);
    request->n_refusals = range_store_take_refusals(store, refusals);
    request->refusals =
        ARENA_NEW_ARRAY(arena, Flotilla__V1__PlacementRefusal *, request->n_refusals);
    for (size_t i = 0; i < request->n_refusals; i++) {
        request->refusals[i] = arena_alloc(arena, sizeof(*request->refusals[i]));
        flotilla__v1__placement_refusal__init(request->refusals[i]);
        request->refusals[i]->operator_id = refusals[i].operator_id;
        request->refusals[i]->text = refusals[i].text;
    }
}

static uint32_t at_most_u32(uint64_t value) {
    return value > UINT32_MAX ? UINT32_MAX : (uint32_t)value;
}

_Static_assert(RANGE_LINKS_MAX == PLACEMENT_LINKS_MAX && RANGE_UNFIT_MAX == PLACEMENT_UNFIT_MAX &&
                   RANGE_LINK_WINDOW_S == PLACEMENT_LATE_S_MAX,
               "nodes and placement mean the same by fitness");

static struct service_work measure_work(struct placement_heartbeats *heartbeats) {
    const uint64_t elapsed_us = heartbeats->sent_us - heartbeats->work.since_us;
    if (elapsed_us < WORK_WINDOW_US) return heartbeats->work.last;
    const uint64_t used_us = process_usage().processor_us;
    const struct process_disk_usage disk = process_disk_usage();
    const uint64_t read_kib = (disk.read_bytes - heartbeats->work.disk.read_bytes) >> 10;
    const uint64_t written_kib = (disk.written_bytes - heartbeats->work.disk.written_bytes) >> 10;
    heartbeats->work.last = (struct service_work){
        .cpu_millis = at_most_u32(1000 * (used_us - heartbeats->work.used_us) / elapsed_us),
        .read_kib_per_s = at_most_u32(1000000 * read_kib / elapsed_us),
        .written_kib_per_s = at_most_u32(1000000 * written_kib / elapsed_us)};
    heartbeats->work.since_us = heartbeats->sent_us;
    heartbeats->work.used_us = used_us;
    heartbeats->work.disk = disk;
    return heartbeats->work.last;
}

static void add_service(struct placement_heartbeats *heartbeats,
                        const struct service_symptoms *service,
                        Flotilla__V1__HeartbeatRequest *request) {
    const struct service_work work = measure_work(heartbeats);
    request->backlog_percent = service->backlog_percent;
    request->disk_wait_us = service->disk_wait_us;
    request->probe_us = service->probe_us;
    request->delay_us = service->delay_us;
    request->cpu_millis = work.cpu_millis;
    request->read_kib_per_s = work.read_kib_per_s;
    request->written_kib_per_s = work.written_kib_per_s;
}

static void add_symptoms(struct report_list *list, Flotilla__V1__HeartbeatRequest *request) {
    struct range_store *store = list->heartbeats->node.store;
    struct range_symptoms symptoms;
    range_store_symptoms(store, &symptoms);
    add_service(list->heartbeats, &symptoms.service, request);
    request->full = symptoms.full;
    request->unapplied_entries = at_most_u32(list->unapplied_entries);
    request->n_links = symptoms.link_count;
    request->links = ARENA_NEW_ARRAY(&list->arena, Flotilla__V1__PeerLink *, request->n_links);
    for (size_t i = 0; i < request->n_links; i++) {
        request->links[i] = arena_alloc(&list->arena, sizeof(*request->links[i]));
        flotilla__v1__peer_link__init(request->links[i]);
        request->links[i]->node_id = symptoms.links[i].node_id;
        request->links[i]->late_s = symptoms.links[i].late_s;
    }
}

static void add_workers(struct range_store *store, Flotilla__V1__HeartbeatRequest *request) {
    request->workers = range_store_worker_count(store);
    request->split_operations_per_s = range_store_split_operations_per_s(store);
}

/* The quota is read each time, because a container can be resized while it runs. */
static void measure_cpu(struct placement_heartbeats *heartbeats) {
    const uint64_t elapsed_us = heartbeats->sent_us - heartbeats->cpu.since_us;
    if (elapsed_us >= CPU_WINDOW_US || heartbeats->cpu.millis == 0)
        heartbeats->cpu.millis = at_most_u32(machine_processors_milli(""));
    if (elapsed_us < CPU_WINDOW_US) return;
    const uint64_t used_us = process_usage().processor_us;
    const uint64_t allowed_us = elapsed_us / 1000 * heartbeats->cpu.millis;
    heartbeats->cpu.percent = at_most_u32(100 * (used_us - heartbeats->cpu.used_us) / allowed_us);
    heartbeats->cpu.since_us = heartbeats->sent_us;
    heartbeats->cpu.used_us = used_us;
}

static void add_usage(struct placement_heartbeats *heartbeats,
                      Flotilla__V1__HeartbeatRequest *request) {
    measure_cpu(heartbeats);
    request->cpu_percent = heartbeats->cpu.percent;
    request->idle_workers = range_store_idle_workers(heartbeats->node.store);
    request->processor_millis = heartbeats->cpu.millis;
}

static enum placement_verdict on_answer(void *ctx, enum status status, struct slice text,
                                        struct slice response, bool last);

static uint32_t mean_sync_us(struct placement_heartbeats *heartbeats) {
    struct range_syncs now = range_store_syncs(heartbeats->node.store), last = heartbeats->syncs;
    uint64_t now_us = clock_monotonic_us(clock_system());
    if (now.count > last.count) {
        heartbeats->sync_mean_us =
            at_most_u32((now.total_us - last.total_us) / (now.count - last.count));
        heartbeats->syncs = now;
        heartbeats->syncs_read_us = now_us;
    }
    uint64_t holds_us = max_u64(SYNC_MEAN_AGE_US_MAX, heartbeats->sync_mean_us);
    return now_us - heartbeats->syncs_read_us < holds_us ? heartbeats->sync_mean_us : 0;
}

/* Goes on with the round that is under way, or begins one. */
static void begin_walk(struct placement_heartbeats *heartbeats) {
    heartbeats->walks++;
    if (heartbeats->round && !heartbeats->want_complete) {
        heartbeats->part++;
        return;
    }
    heartbeats->round = heartbeats->walks;
    heartbeats->round_describes = heartbeats->want_complete;
    heartbeats->round_complete = heartbeats->want_complete || !heartbeats->until_complete;
    heartbeats->want_complete = false;
    heartbeats->part = 0;
    if (heartbeats->round_complete)
        heartbeats->until_complete =
            PARTIAL_ROUNDS + (uint32_t)(heartbeats->told.count / REPLICAS_PER_PARTIAL_ROUND);
    else
        heartbeats->until_complete--;
}

static void send_heartbeat(struct placement_client *client, bool leaving) {
    struct placement_heartbeats *heartbeats = &client->heartbeats;
    struct report_list list = {.heartbeats = heartbeats};
    Flotilla__V1__HeartbeatRequest request = FLOTILLA__V1__HEARTBEAT_REQUEST__INIT;
    arena_init(&list.arena, 0);
    begin_walk(heartbeats);
    heartbeats->orders_ended = range_store_orders_ended(heartbeats->node.store);
    range_store_status(heartbeats->node.store, report_range, &list);
    forget_gone(heartbeats, &list);
    heartbeats->leaders_told = list.leaders;
    heartbeats->sent_us = rpc_loop_now_us(client->loop);
    request.cluster_id = client->identity.cluster_id;
    request.node_id = client->identity.node_id;
    request.incarnation = client->incarnation;
    request.sync_us = mean_sync_us(heartbeats);
    request.wall_ms = clock_wall_ms(clock_system());
    request.synced_sequence = range_store_synced_sequence(heartbeats->node.store);
    request.address_book_version = heartbeats->address_book_version;
    request.leaving = leaving;
    request.range_ids_wanted = leaving ? 0 : range_store_ids_wanted(heartbeats->node.store);
    request.complete = heartbeats->round_complete;
    request.part = heartbeats->part;
    request.more = list.more;
    request.n_gone = list.gone.len / sizeof(uint64_t);
    request.gone = (uint64_t *)(void *)list.gone.data;
    request.replica_count = list.replicas;
    request.leader_count = list.leaders;
    request.data_bytes = list.data_bytes;
    request.writes_per_s = at_most_u32(list.writes_per_s);
    request.reads_per_s = at_most_u32(list.reads_per_s);
    request.n_reports = list.count;
    request.reports = list.items;
    add_stalls(heartbeats->node.store, &list.arena, &request);
    add_refusals(heartbeats->node.store, &list.arena, &request);
    add_disk(heartbeats, &request);
    add_symptoms(&list, &request);
    add_workers(heartbeats->node.store, &request);
    add_usage(heartbeats, &request);
    add_history(heartbeats->node.store, &request);
    request.stored_phase = atomic_load(&client->stored_phase);
    placement_distances_report(client, &list.arena, &request);
    heartbeats->in_flight = true;
    heartbeats->again = false;
    heartbeats->more = list.more;
    if (!list.more) heartbeats->round = 0;
    placement_client_call(client, PLACEMENT_METHOD("Heartbeat"), &request.base, on_answer, NULL,
                          client);
    buf_done(&list.gone);
    arena_done(&list.arena);
}

/* ---- what comes of the answer ---- */

static void follow_addresses(struct placement_client *client,
                             const Flotilla__V1__HeartbeatResponse *response) {
    struct placement_heartbeats *heartbeats = &client->heartbeats;
    for (size_t i = 0; i < response->n_nodes; i++) {
        struct placement_node_address node;
        if (placement_address_from_proto(response->nodes[i], &node)) continue;
        rpc_bind_node_name(client->loop, node.node_id, node.name);
        heartbeats->node.address(heartbeats->node.ctx, &node);
    }
    if (response->n_nodes > 0 && heartbeats->node.end_book)
        heartbeats->node.end_book(heartbeats->node.ctx);
    heartbeats->address_book_version = response->address_book_version;
}

static void create_replicas(struct placement_heartbeats *heartbeats,
                            const Flotilla__V1__HeartbeatResponse *response) {
    for (size_t i = 0; i < response->n_creates; i++) {
        struct range_descriptor descriptor;
        if (placement_range_descriptor_from_proto(response->creates[i]->descriptor, &descriptor)) {
            log_error("placement_create", "error=\"placement sent a descriptor that makes no "
                                          "sense\"");
            continue;
        }
        range_store_create(heartbeats->node.store, &descriptor, response->creates[i]->campaign);
    }
    for (size_t i = 0; i < response->n_wanted; i++) {
        struct idmap_node *node = idmap_get(&heartbeats->told, response->wanted[i]);
        if (node) TOLD_OF(node)->wanted = true;
    }
}

#define SAME_KIND(name)                                                    \
    _Static_assert((int)PLACEMENT_ORDER_##name == (int)RANGE_ORDER_##name, \
                   "kinds of orders are the same numbers in placement/ and in range/")
SAME_KIND(MOVE);
SAME_KIND(LEAD);
SAME_KIND(SPLIT);
SAME_KIND(MERGE);

/* One of a kind that this version does not know is not for it. */
static void obey(struct range_store *store, const Flotilla__V1__HeartbeatResponse *response) {
    for (size_t i = 0; i < response->n_orders; i++) {
        struct placement_order order;
        if (placement_order_from_proto(response->orders[i], &order) != STATUS_OK) continue;
        range_store_order(store, &(struct range_order){.operator_id = order.operator_id,
                                                       .range_id = order.range_id,
                                                       .kind = (enum range_order_kind)order.kind,
                                                       .to_node = order.to_node,
                                                       .from_node = order.from_node,
                                                       .force = order.force,
                                                       .span_version = order.span_version,
                                                       .key = order.key});
    }
}

static void follow_role_copy(struct placement_client *client,
                             const Flotilla__V1__HeartbeatResponse *response) {
    const struct placement_client_node *node = &client->heartbeats.node;
    const struct slice copy = rpc_slice_from_bytes(response->role_copy);
    if (copy.len == 0 || slice_equal(copy, slice_from_buf(&client->role_copy)) ||
        response->restore_phase < placement_client_copied_phase(client).number)
        return;
    buf_assign(&client->role_copy, copy);
    if (node->store_role)
        node->store_role(node->ctx, copy);
    else
        placement_client_role_stored(client, copy);
}

static void follow_settings(const struct placement_client_node *node,
                            const Flotilla__V1__HeartbeatResponse *response) {
    range_store_set_settings(node->store, rpc_slice_from_bytes(response->settings));
    if (node->settings_heard) node->settings_heard(node->ctx);
}

static void follow_verdict(struct range_store *store,
                           const Flotilla__V1__HeartbeatResponse *response) {
    struct range_unfit_nodes verdict = {0};
    verdict.count =
        placement_copy_node_ids(response->unfit_nodes, response->n_unfit_nodes, verdict.node_ids);
    verdict.full_count = (uint32_t)min_u64(response->full_count, verdict.count);
    verdict.drained_count = placement_copy_node_ids(response->drained_nodes,
                                                    response->n_drained_nodes, verdict.drained_ids);
    range_store_set_verdict(store, &verdict);
}

static void follow_answer(struct placement_client *client,
                          const Flotilla__V1__HeartbeatResponse *response) {
    struct placement_heartbeats *heartbeats = &client->heartbeats;
    uint32_t next_ms = response->next_heartbeat_ms ? response->next_heartbeat_ms : NEXT_MS_DEFAULT;
    heartbeats->answered_us = rpc_loop_now_us(client->loop);
    heartbeats->took_us =
        min_u64(heartbeats->answered_us - heartbeats->sent_us, (uint64_t)client->timeout_ms * 1000);
    heartbeats->backoff = (struct placement_backoff){0};
    heartbeats->logged_us = 0;
    if (response->want_complete) heartbeats->want_complete = true;
    if (heartbeats->more && !heartbeats->left) heartbeats->again = true;
    follow_settings(&heartbeats->node, response); /* before anything lets the store forget */
    range_store_set_phase(heartbeats->node.store, PLACEMENT_PHASE_OF(response));
    range_store_hold_history(heartbeats->node.store,
                             response->permitted_ts ? response->permitted_ts : RANGE_HISTORY_ALL);
    follow_role_copy(client, response);
    follow_verdict(heartbeats->node.store, response);
    range_store_hear_time(heartbeats->node.store, response->wall_ms,
                          heartbeats->answered_us - heartbeats->sent_us);
    range_store_set_version(heartbeats->node.store, response->range_version);
    range_store_set_informed(heartbeats->node.store);
    follow_addresses(client, response);
    if (response->all_current) range_store_all_current(heartbeats->node.store);
    range_store_give_ids(heartbeats->node.store, response->range_ids_first,
                         response->range_ids_count);
    create_replicas(heartbeats, response);
    if (!heartbeats->left) obey(heartbeats->node.store, response);
    heartbeats->next_us = rpc_loop_now_us(client->loop) + (uint64_t)next_ms * 1000;
}

static void fence(struct placement_client *client, struct slice text) {
    struct placement_heartbeats *heartbeats = &client->heartbeats;
    if (heartbeats->fenced) return;
    heartbeats->fenced = true;
    rpc_timer_stop(client->loop, &heartbeats->timer);
    if (!placement_says_forgotten(text))
        log_error("placement_fenced", "node=%" PRIu64 " reason=\"%.*s\"", client->identity.node_id,
                  (int)text.len, (const char *)text.data);
    heartbeats->node.fenced(heartbeats->node.ctx, text);
}

/* A placement that was restored from a backup did not know this process. */
static void registered_again(void *ctx, enum status status, struct slice text,
                             const struct placement_identity *identity) {
    struct placement_client *client = ctx;
    /* UNSUPPORTED: no member answers there. The next heartbeat that is heard registers again. */
    if (status != STATUS_OK && status != STATUS_UNSUPPORTED && !client->heartbeats.left)
        fence(client, text);
}

static void finish_leaving(struct placement_client *client) {
    struct placement_heartbeats *heartbeats = &client->heartbeats;
    void (*done)(void *ctx) = heartbeats->leave_done;
    if (!done) return;
    heartbeats->leave_done = NULL;
    rpc_timer_stop(client->loop, &heartbeats->leave_timer);
    done(heartbeats->leave_ctx);
}

static void schedule(struct placement_client *client) {
    struct placement_heartbeats *heartbeats = &client->heartbeats;
    uint64_t now_us = rpc_loop_now_us(client->loop);
    uint64_t at_us = heartbeats->next_us;
    if (heartbeats->again) at_us = now_us;
    if (at_us > now_us + LOOK_US) at_us = now_us + LOOK_US;
    rpc_timer_start(client->loop, &heartbeats->timer, at_us);
}

/* The answer has been dealt with, whatever it was. */
static void finish_heartbeat(struct placement_client *client) {
    struct placement_heartbeats *heartbeats = &client->heartbeats;
    heartbeats->in_flight = false;
    if (heartbeats->fenced) {
        finish_leaving(client);
    } else if (!heartbeats->left) {
        schedule(client);
    } else if (heartbeats->again) {
        send_heartbeat(client, true);
    } else {
        finish_leaving(client);
    }
}

/* Told at the first failure and then every ten seconds, until a heartbeat is answered again. */
static void complain(struct placement_client *client, enum status status, struct slice reason) {
    struct placement_heartbeats *heartbeats = &client->heartbeats;
    uint64_t now_us = rpc_loop_now_us(client->loop);
    if (heartbeats->logged_us && now_us - heartbeats->logged_us < PLACEMENT_CLIENT_LOG_PAUSE_US)
        return;
    heartbeats->logged_us = now_us;
    log_warn("placement_waiting", "what=heartbeat node=%" PRIu64 " status=%s reason=\"%.*s\"",
             client->identity.node_id, status_name(status), (int)reason.len,
             (const char *)reason.data);
}

static enum placement_verdict on_answer(void *ctx, enum status status, struct slice text,
                                        struct slice response, bool last) {
    struct placement_client *client = ctx;
    struct placement_heartbeats *heartbeats = &client->heartbeats;
    struct arena arena;
    ProtobufCMessage *message = NULL;
    arena_init(&arena, 0);
    if (!status)
        status = placement_client_read(&arena, &flotilla__v1__heartbeat_response__descriptor,
                                       response, &message, &text);
    enum placement_verdict verdict =
        placement_ask_elsewhere(status) ? PLACEMENT_NEXT : PLACEMENT_DONE;
    if (verdict == PLACEMENT_DONE || last) {
        if (status == STATUS_OK) {
            follow_answer(client, (const void *)message);
        } else if ((message || placement_says_forgotten(text)) &&
                   (status == STATUS_MISMATCH || status == STATUS_EXISTS)) {
            fence(client, text);
        } else {
            complain(client, status, text);
            if (status == STATUS_NOT_FOUND)
                placement_client_register_again(client, registered_again);
            heartbeats->want_complete = true;
            heartbeats->next_us =
                rpc_loop_now_us(client->loop) + placement_backoff_us(client, &heartbeats->backoff);
        }
        finish_heartbeat(client);
    }
    arena_done(&arena);
    return verdict;
}

/* ---- when ---- */

/* Leaders came or went, or orders have come to an end: what is next depends on it. */
static bool has_news(const struct placement_heartbeats *heartbeats) {
    const struct placement_client_node *node = &heartbeats->node;
    return range_store_leader_count(node->store) != heartbeats->leaders_told ||
           range_store_orders_ended(node->store) != heartbeats->orders_ended;
}

static void fire(struct rpc_timer *timer) {
    struct placement_client *client =
        CONTAINER_OF(timer, struct placement_client, heartbeats.timer);
    struct placement_heartbeats *heartbeats = &client->heartbeats;
    if (heartbeats->in_flight || heartbeats->fenced || heartbeats->left) return;
    bool due = heartbeats->again || rpc_loop_now_us(client->loop) >= heartbeats->next_us;
    /* While placement is away, news do not shorten the back-off. */
    if (!due && !heartbeats->backoff.next_ms) due = has_news(heartbeats);
    if (due)
        send_heartbeat(client, false);
    else
        schedule(client);
}

static void run_beat(struct rpc_task *task) {
    struct placement_client *client = CONTAINER_OF(task, struct placement_client, heartbeats.beat);
    struct placement_heartbeats *heartbeats = &client->heartbeats;
    if (client->closing || !heartbeats->started || heartbeats->fenced || heartbeats->left) return;
    heartbeats->again = true;
    if (!heartbeats->in_flight) send_heartbeat(client, false);
}

uint64_t placement_client_answered_us(const struct placement_client *client) {
    return client->heartbeats.answered_us;
}

void placement_client_beat(struct placement_client *client) {
    rpc_loop_post(client->loop, &client->heartbeats.beat);
}

/* A switch or a promotion waits to hear this. */
void placement_client_role_stored(struct placement_client *client, struct slice role_copy) {
    struct decoder in = decoder_make(role_copy);
    const uint64_t phase = cluster_phase_decode(&in).number;
    if (atomic_exchange(&client->stored_phase, phase) != phase) placement_client_beat(client);
}

static void deliver_to_store(void *store, const struct placement_grant *grant) {
    if (grant->moved) range_store_oracle_moved(store);
    range_store_set_phase(store, grant->phase);
    range_store_timestamps(store, grant->worker, grant->first, grant->count);
}

void placement_client_start_node(struct placement_client *client,
                                 const struct placement_client_node *node) {
    struct placement_heartbeats *heartbeats = &client->heartbeats;
    ASSERT(!heartbeats->started && client->identity.node_id);
    heartbeats->started = true;
    heartbeats->node = *node;
    heartbeats->node.data_directory = NULL;
    if (node->data_directory) heartbeats->data_directory = memory_copy_text(node->data_directory);
    heartbeats->want_complete = true;
    placement_oracle_deliver_to(client, deliver_to_store, node->store);
    placement_distances_start(client);
    send_heartbeat(client, false);
}

static void leave_timed_out(struct rpc_timer *timer) {
    finish_leaving(CONTAINER_OF(timer, struct placement_client, heartbeats.leave_timer));
}

void placement_client_leave(struct placement_client *client, uint32_t timeout_ms,
                            void (*done)(void *ctx), void *ctx) {
    struct placement_heartbeats *heartbeats = &client->heartbeats;
    heartbeats->leave_done = done;
    heartbeats->leave_ctx = ctx;
    if (!heartbeats->started || heartbeats->fenced) {
        finish_leaving(client);
        return;
    }
    heartbeats->left = true;
    rpc_timer_stop(client->loop, &heartbeats->timer);
    rpc_timer_start(client->loop, &heartbeats->leave_timer,
                    rpc_loop_now_us(client->loop) + (uint64_t)timeout_ms * 1000);
    /* One that is under way does not say that the node leaves: another follows it. */
    if (heartbeats->in_flight)
        heartbeats->again = true;
    else
        send_heartbeat(client, true);
}

void placement_heartbeats_init(struct placement_client *client) {
    client->heartbeats.timer.fire = fire;
    client->heartbeats.leave_timer.fire = leave_timed_out;
    client->heartbeats.beat.run = run_beat;
}

void placement_heartbeats_done(struct placement_client *client) {
    struct placement_heartbeats *heartbeats = &client->heartbeats;
    rpc_timer_stop(client->loop, &heartbeats->timer);
    rpc_timer_stop(client->loop, &heartbeats->leave_timer);
    for (struct idmap_node *node = idmap_next(&heartbeats->told, NULL), *next; node; node = next) {
        next = idmap_next(&heartbeats->told, node);
        memory_free(TOLD_OF(node));
    }
    idmap_done(&heartbeats->told);
    memory_free(heartbeats->data_directory);
}
