/* Serving placement over gRPC. */
#include "rpc/placement/placement_service.h"

#include "base/containers/list.h"
#include "base/memory.h"
#include "placement/admin.h"
#include "placement/report/bounds.h"
#include "placement/report/outlook.h"
#include "placement/report/status_print.h"
#include "placement/router_poll.h"
#include "placement/state/members.h"
#include "rpc/limits.h"
#include "rpc/placement/placement_caller.h"
#include "rpc/placement/placement_messages.h"
#include "rpc/placement/stall_messages.h"
#include "rpc/security/admin_guard.h"
#include "rpc/security/tls/tls.h"

/* Asks that one stream may have outstanding: what a client within its rights never reaches. */

struct placement_service {
    struct rpc_loop *loop;
    struct rpc_server *server;
    struct placement_driver *driver;
    const struct clock *clock;
    struct rpc_turn_hook hook; /* hooked in from placement_service_start on */
    bool started;
    struct rpc_timer timer;
    struct arena arena;       /* of the message at hand */
    struct list_node granted; /* timestamp streams with grants to send */
    uint64_t cluster_id;      /* as given to the server for handshakes; 0: not formed yet */
};

/* One Timestamps stream. Counted: by the stream's events and by each ask the driver holds. */
struct timestamp_stream {
    struct list_node in_granted;
    struct placement_service *service;
    struct rpc_stream *stream; /* NULL once closed */
    uint32_t refs, asks;
    Flotilla__V1__TimestampGrant *grants; /* to be sent at the end of the turn */
    size_t grant_count, grant_cap;
};

struct timestamp_ask {
    struct timestamp_stream *stream;
    uint64_t id;
};

static uint64_t now_us(const struct placement_service *service) {
    return clock_monotonic_us(service->clock);
}

Flotilla__V1__PlacementOutcome *placement_outcome_of(struct arena *arena,
                                                     const struct placement_driver *driver,
                                                     enum status status, struct slice text,
                                                     uint32_t retry_after_ms) {
    Flotilla__V1__PlacementOutcome *outcome =
        placement_outcome_to_proto(arena, status, text, retry_after_ms);
    if (status == STATUS_NOT_LEADER)
        outcome->leader = arena_copy_text(arena, placement_driver_leader_address(driver));
    struct buf members = {0};
    bool current;
    outcome->cluster_id = placement_driver_roster(driver, &members, &current);
    outcome->site = placement_driver_site(driver);
    outcome->members = arena_copy_text(arena, slice_from_buf(&members));
    /* A caller that is refused may belong to another cluster, and must not keep these members. */
    outcome->members_current = current && status == STATUS_OK;
    buf_done(&members);
    return outcome;
}

/* ---- registration ---- */

static void audit_wrong_certificate(const struct rpc_call *call, struct slice text) {
    rpc_call_audit(call, &(struct audit_event){.kind = AUDIT_REFUSAL, .detail = text});
}

/* One that is answered when something is durable. */
struct late_call {
    struct placement_driver *driver;
    struct rpc_call *call;
};

static void registered(void *ctx, const struct placement_register_reply *reply) {
    struct late_call *registration = ctx;
    struct arena arena;
    arena_init(&arena, 1024);
    Flotilla__V1__RegisterNodeResponse response = FLOTILLA__V1__REGISTER_NODE_RESPONSE__INIT;
    response.outcome = placement_outcome_of(&arena, registration->driver, reply->status,
                                            reply->text, reply->retry_after_ms);
    response.cluster_id = reply->cluster_id;
    response.node_id = reply->node_id;
    response.restore_phase = reply->phase.number;
    response.role = reply->phase.role;
    response.moment_ts = reply->phase.moment_ts;
    response.successor = reply->phase.successor;
    response.promoted_ts = reply->phase.promoted_ts;
    if (reply->wrong_certificate) audit_wrong_certificate(registration->call, reply->text);
    rpc_call_reply_message(registration->call, &response.base);
    arena_done(&arena);
    memory_free(registration);
}

static void serve_register(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct placement_service *service = ctx;
    const Flotilla__V1__RegisterNodeRequest *message = rpc_call_unpack(
        call, &service->arena, &flotilla__v1__register_node_request__descriptor, bytes);
    if (!message) return;
    struct placement_register_request request = {
        .cluster_id = message->cluster_id,
        .node_id = message->node_id,
        .incarnation = message->incarnation,
        .predecessor = message->predecessor,
        .synced_sequence = message->synced_sequence,
        .address = slice_from_text(message->address),
        .version = slice_from_text(message->version),
        .range_version = message->range_version,
        .name = slice_from_text(message->name),
        .labels = slice_from_text(message->labels),
        .role_copy = rpc_slice_from_bytes(message->role_copy),
        .accepts_plaintext = rpc_call_may_relay_plaintext(call),
        .certified = slice_from_text(rpc_call_principal(call)->name),
        .certified_s = rpc_call_certified_s(call),
    };
    /* Any other length leaves the uuid zero, which the driver refuses. */
    if (message->uuid.len == sizeof(request.uuid.bytes))
        memcpy(request.uuid.bytes, message->uuid.data, sizeof(request.uuid.bytes));
    struct late_call *registration = MEMORY_NEW(struct late_call);
    *registration = (struct late_call){service->driver, call};
    placement_driver_register(service->driver, &request, now_us(service), registered, registration);
}

/* ---- heartbeats ---- */

/* False: a descriptor makes no sense. */
static bool read_reports(struct arena *arena, const Flotilla__V1__HeartbeatRequest *message,
                         struct placement_replica_report *reports) {
    for (size_t i = 0; i < message->n_reports; i++) {
        const Flotilla__V1__ReplicaReport *from = message->reports[i];
        reports[i] = (struct placement_replica_report){
            .range_id = from->range_id,
            .replica_id = from->replica_id,
            .epoch = {from->conf_version, from->span_version},
            .term = from->term,
            .leads = from->leads,
            .applied_index = from->applied_index,
            .log_bytes = from->log_bytes,
            .data_bytes = from->data_bytes,
            .writes_per_s = from->writes_per_s,
            .reads_per_s = from->reads_per_s,
            .extra_writes_per_s = from->extra_writes_per_s,
            .extra_reads_per_s = from->extra_reads_per_s,
            .hot_key = from->hot_key,
            .oversized = from->oversized,
            .kept_whole = from->kept_whole,
            .worker_saturated = from->worker_saturated,
            .merge_bytes_max = from->merge_bytes_max,
            .compared = {.at_ms = from->compared_ms,
                         .damaged_ms = from->damaged_ms,
                         .unreadable_node = from->unreadable_node},
        };
        for (size_t j = 0; j < from->n_partners && j < PLACEMENT_PARTNERS_MAX; j++)
            reports[i].partners[j] = from->partners[j];
        if (!from->descriptor) continue;
        struct placement_descriptor *descriptor = arena_alloc(arena, sizeof(*descriptor));
        if (placement_descriptor_from_proto(from->descriptor, descriptor)) return false;
        reports[i].descriptor = descriptor;
    }
    return true;
}

static void read_refusals(struct arena *arena, const Flotilla__V1__HeartbeatRequest *message,
                          struct placement_heartbeat_request *request) {
    struct placement_order_refusal *refusals =
        ARENA_NEW_ARRAY(arena, struct placement_order_refusal, message->n_refusals);
    for (size_t i = 0; i < message->n_refusals; i++)
        refusals[i] =
            (struct placement_order_refusal){.operator_id = message->refusals[i]->operator_id,
                                             .text = slice_from_text(message->refusals[i]->text)};
    request->refusal_count = (uint32_t)message->n_refusals;
    request->refusals = refusals;
}

static void reply_heartbeat(struct placement_service *service, struct rpc_call *call,
                            const struct placement_heartbeat_reply *reply) {
    struct arena *arena = &service->arena;
    Flotilla__V1__HeartbeatResponse response = FLOTILLA__V1__HEARTBEAT_RESPONSE__INIT;
    response.outcome = placement_outcome_of(arena, service->driver, reply->status, reply->text, 0);
    response.want_complete = reply->want_complete;
    response.next_heartbeat_ms = reply->next_heartbeat_ms;
    response.range_ids_first = reply->range_ids_first;
    response.permitted_ts = reply->permitted_ts;
    response.wall_ms = reply->wall_ms;
    response.restore_phase = reply->phase.number;
    response.role = reply->phase.role;
    response.moment_ts = reply->phase.moment_ts;
    response.successor = reply->phase.successor;
    response.promoted_ts = reply->phase.promoted_ts;
    response.role_copy = rpc_bytes_from_slice(reply->role_copy);
    response.all_current = reply->all_current;
    response.settings = rpc_bytes_from_slice(reply->settings);
    response.range_ids_count = reply->range_ids_count;
    response.range_version = reply->range_version;
    response.address_book_version = reply->address_book_version;
    response.n_nodes = reply->node_count;
    response.nodes = placement_addresses_to_proto(arena, reply->nodes, reply->node_count);
    response.n_creates = reply->create_count;
    response.creates = ARENA_NEW_ARRAY(arena, Flotilla__V1__CreateReplica *, reply->create_count);
    for (uint32_t i = 0; i < reply->create_count; i++) {
        Flotilla__V1__CreateReplica *create = arena_alloc(arena, sizeof(*create));
        flotilla__v1__create_replica__init(create);
        create->descriptor = placement_descriptor_to_proto(arena, reply->creates[i].descriptor);
        create->campaign = reply->creates[i].campaign;
        response.creates[i] = create;
    }
    response.n_unfit_nodes = reply->unfit.count;
    response.unfit_nodes = (uint64_t *)reply->unfit.node_ids; /* only read when packed */
    response.full_count = reply->unfit.full_count;
    response.n_drained_nodes = reply->unfit.drained_count;
    response.drained_nodes = (uint64_t *)reply->unfit.drained_ids; /* likewise */
    response.n_wanted = reply->wanted_count;
    response.wanted = (uint64_t *)reply->wanted; /* only read when packed */
    response.n_orders = reply->order_count;
    response.orders = placement_orders_to_proto(arena, reply->orders, reply->order_count);
    rpc_call_reply_message(call, &response.base);
}

static void read_distances(const Flotilla__V1__HeartbeatRequest *message,
                           struct placement_store_figures *figures) {
    figures->timestamps_per_s = message->timestamps_per_s;
    for (size_t i = 0; i < message->n_distances && i < PLACEMENT_DISTANCES_MAX; i++)
        figures->distances[figures->distance_count++] =
            (struct placement_distance){.member_id = message->distances[i]->member_id,
                                        .round_trip_us = message->distances[i]->round_trip_us};
}

static void read_symptoms(const Flotilla__V1__HeartbeatRequest *message,
                          struct placement_store_figures *figures) {
    figures->service = (struct service_symptoms){.backlog_percent = message->backlog_percent,
                                                 .disk_wait_us = message->disk_wait_us,
                                                 .probe_us = message->probe_us,
                                                 .delay_us = message->delay_us};
    figures->work = (struct service_work){.cpu_millis = message->cpu_millis,
                                          .read_kib_per_s = message->read_kib_per_s,
                                          .written_kib_per_s = message->written_kib_per_s};
    figures->full = message->full;
    figures->unapplied_entries = message->unapplied_entries;
    for (size_t i = 0; i < message->n_links && i < PLACEMENT_LINKS_MAX; i++)
        figures->links[figures->link_count++] = (struct placement_link){
            .node_id = message->links[i]->node_id, .late_s = message->links[i]->late_s};
}

static void serve_heartbeat(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct placement_service *service = ctx;
    const Flotilla__V1__HeartbeatRequest *message =
        rpc_call_unpack(call, &service->arena, &flotilla__v1__heartbeat_request__descriptor, bytes);
    if (!message) return;
    if (message->n_reports > PLACEMENT_REPORTS_MAX) {
        rpc_call_fail(call, RPC_INVALID_ARGUMENT, "%zu reports in a heartbeat; the limit is %u",
                      message->n_reports, PLACEMENT_REPORTS_MAX);
        return;
    }
    struct placement_replica_report *reports =
        ARENA_NEW_ARRAY(&service->arena, struct placement_replica_report, message->n_reports);
    if (!read_reports(&service->arena, message, reports)) {
        rpc_call_fail(call, RPC_INVALID_ARGUMENT, "a heartbeat of node %lu holds a bad descriptor",
                      (unsigned long)message->node_id);
        return;
    }
    struct placement_heartbeat_request request = {
        .cluster_id = message->cluster_id,
        .node_id = message->node_id,
        .incarnation = message->incarnation,
        .synced_sequence = message->synced_sequence,
        .wall_ms = message->wall_ms,
        .address_book_version = message->address_book_version,
        .range_ids_wanted = message->range_ids_wanted,
        .retention_ms = message->retention_ms,
        .restore_phase = message->restore_phase,
        .stored_phase = message->stored_phase,
        .part = message->part,
        .more = message->more,
        .gone_count = (uint32_t)message->n_gone,
        .gone = message->gone,
        .leaving = message->leaving,
        .complete = message->complete,
        .figures = {.capacity_bytes = message->capacity_bytes,
                    .available_bytes = message->available_bytes,
                    .data_bytes = message->data_bytes,
                    .replica_count = message->replica_count,
                    .leader_count = message->leader_count,
                    .sync_us = message->sync_us,
                    .workers = message->workers,
                    .split_operations_per_s = message->split_operations_per_s,
                    .idle_workers = message->idle_workers,
                    .cpu_percent = message->cpu_percent,
                    .processor_millis = message->processor_millis,
                    .writes_per_s = message->writes_per_s,
                    .reads_per_s = message->reads_per_s},
        .report_count = (uint32_t)message->n_reports,
        .reports = reports,
        .certified = slice_from_text(rpc_call_principal(call)->name),
        .certified_s = rpc_call_certified_s(call),
    };
    request.figures.stalls = placement_stalls_from_proto(message);
    read_refusals(&service->arena, message, &request);
    read_distances(message, &request.figures);
    read_symptoms(message, &request.figures);
    struct placement_heartbeat_reply reply;
    placement_driver_heartbeat(service->driver, &request, now_us(service), &reply);
    if (reply.wrong_certificate) audit_wrong_certificate(call, reply.text);
    reply_heartbeat(service, call, &reply);
}

/* ---- range map and status ---- */

#define HIDDEN_KEY                                                                        \
    "finding the range of this key needs the permission read, backup or admin on it; an " \
    "administrator can grant it with `flotilla admin role`"

/* Servers and plaintext callers see all bounds, as root does. */
static struct access_lister lister_of(const struct placement_service *service,
                                      const struct rpc_call *call) {
    const struct principal *caller = rpc_call_principal(call);
    return (struct access_lister){
        rpc_server_policy(service->server),
        slice_from_text(caller->kind == PRINCIPAL_USER ? caller->name : ACCESS_ROOT)};
}

static bool admit_key(const struct placement_service *service, const struct rpc_call *call,
                      struct slice *key) {
    const struct access_lister lister = lister_of(service, call);
    if (placement_bounds_admit(service->driver, &lister, key)) return true;
    rpc_call_audit(
        call, &(struct audit_event){.kind = AUDIT_REFUSAL, .action = "range lookup", .key = *key});
    return false;
}

/* A key that is refused is INVALID, so that a router can tell it from a refusal of its user. */
static enum status find_ranges(struct placement_service *service, const struct rpc_call *call,
                               struct placement_ranges_query query,
                               struct placement_range_map *ret_map) {
    const struct access_lister lister = lister_of(service, call);
    if (query.range_id == 0 && !admit_key(service, call, &query.start)) return STATUS_INVALID;
    const enum status status =
        placement_driver_ranges(service->driver, now_us(service), &query, ret_map);
    if (status == STATUS_OK)
        placement_bounds_hide(service->driver, &lister, &service->arena, ret_map);
    return status;
}

static void serve_ranges(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct placement_service *service = ctx;
    const Flotilla__V1__GetRangesRequest *message = rpc_call_unpack(
        call, &service->arena, &flotilla__v1__get_ranges_request__descriptor, bytes);
    if (!message) return;
    const struct placement_ranges_query query = {
        .range_id = message->range_id,
        .start = slice_make(message->start.data, message->start.len),
        .before = message->before,
        .since = message->since,
        .limit = message->limit,
        .accepts_plaintext = rpc_call_may_relay_plaintext(call),
        .without_nodes = message->without_nodes,
    };
    struct arena *arena = &service->arena;
    struct placement_range_map map = {0};
    Flotilla__V1__GetRangesResponse response = FLOTILLA__V1__GET_RANGES_RESPONSE__INIT;
    enum status status = find_ranges(service, call, query, &map);
    struct slice text = status ? placement_driver_not_leader_text(service->driver) : SLICE_EMPTY;
    if (status == STATUS_OK && query.range_id == PLACEMENT_POLL_RANGE_ID)
        placement_driver_hear_poll(service->driver, placement_caller_of(call, arena), &query);
    if (status == STATUS_BUSY) text = SLICE_LITERAL(PLACEMENT_PLAINTEXT_WAIT);
    if (status == STATUS_INVALID) text = SLICE_LITERAL(HIDDEN_KEY);
    response.outcome = placement_outcome_of(arena, service->driver, status, text, 0);
    response.cluster_id = map.cluster_id;
    response.version = map.version;
    response.cluster_version = map.cluster_version;
    response.born = map.born;
    response.tls_only_ms = map.tls_only_ms;
    response.n_unfit_nodes = map.unfit.count;
    response.unfit_nodes = map.unfit.node_ids;
    response.n_drained_nodes = map.unfit.drained_count;
    response.drained_nodes = map.unfit.drained_ids;
    response.more = map.more;
    response.next = rpc_bytes_from_slice(map.next);
    response.n_nodes = map.node_count;
    response.nodes = placement_addresses_to_proto(arena, map.nodes, map.node_count);
    response.n_ranges = map.range_count;
    response.ranges = ARENA_NEW_ARRAY(arena, Flotilla__V1__RangeEntry *, map.range_count);
    for (uint32_t i = 0; i < map.range_count; i++) {
        Flotilla__V1__RangeEntry *entry = arena_alloc(arena, sizeof(*entry));
        flotilla__v1__range_entry__init(entry);
        entry->descriptor = placement_descriptor_to_proto(arena, map.ranges[i].descriptor);
        entry->leader_node = map.ranges[i].leader_node;
        entry->leader_term = map.ranges[i].leader_term;
        response.ranges[i] = entry;
    }
    rpc_call_reply_message(call, &response.base);
}

static void serve_status(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct placement_service *service = ctx;
    if (!rpc_call_unpack(call, &service->arena, &flotilla__v1__placement_status_request__descriptor,
                         bytes))
        return;
    struct buf text = {0}, json = {0};
    struct placement_status status;
    Flotilla__V1__PlacementStatusResponse response = FLOTILLA__V1__PLACEMENT_STATUS_RESPONSE__INIT;
    placement_driver_summary(service->driver, now_us(service), &status);
    placement_status_print(&status, &text);
    cJSON *object = placement_status_json(&status);
    placement_add_outlook(service->driver, &status, &text, object);
    json_print_take(&json, object);
    response.outcome =
        placement_outcome_of(&service->arena, service->driver, STATUS_OK, SLICE_EMPTY, 0);
    if (status.leader_member != status.member_id) /* who knows more */
        response.outcome->leader =
            arena_copy_text(&service->arena, placement_driver_leader_address(service->driver));
    response.text = arena_copy_text(&service->arena, slice_from_buf(&text));
    response.json = arena_copy_text(&service->arena, slice_from_buf(&json));
    rpc_call_reply_message(call, &response.base);
    buf_done(&text);
    buf_done(&json);
}

/* ---- what people want ---- */

struct admin_call {
    struct placement_driver *driver;
    struct rpc_call *call;
    struct admin_record record;
    bool finalizes;
    bool came_to_leader; /* known if it finalizes */
};

static void serve_begin_change(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct placement_service *service = ctx;
    if (!rpc_call_unpack(call, &service->arena, &flotilla__v1__begin_change_request__descriptor,
                         bytes))
        return;
    Flotilla__V1__BeginChangeResponse response = FLOTILLA__V1__BEGIN_CHANGE_RESPONSE__INIT;
    enum status status =
        placement_driver_begin_change(service->driver, now_us(service), &response.since);
    struct slice text = status ? placement_driver_not_leader_text(service->driver) : SLICE_EMPTY;
    response.outcome = placement_outcome_of(&service->arena, service->driver, status, text, 0);
    rpc_call_reply_message(call, &response.base);
}

/* In the audit log, a repeated answer must not read as a second change. */
static void mark_if_duplicate(struct admin_call *late, struct placement_request_id id) {
    if (late->record.action && placement_driver_has_answered(late->driver, id))
        buf_printf(&late->record.detail, "duplicate=1 ");
}

/* While placement listens for routers, the command asks every member ten times a second. Only a
 * member that led when it was asked can have made the change although it does not lead now. */
static bool is_told_to_ask_again(const struct admin_call *late, enum status status) {
    return late->finalizes &&
           (status == STATUS_BUSY || (status == STATUS_NOT_LEADER && !late->came_to_leader));
}

static void admin_done(void *ctx, const struct placement_admin_reply *reply) {
    struct admin_call *late = ctx;
    struct arena arena;
    arena_init(&arena, 1024);
    Flotilla__V1__AdminResponse response = FLOTILLA__V1__ADMIN_RESPONSE__INIT;
    struct slice refusal = reply->status ? reply->text : SLICE_EMPTY;
    response.outcome = placement_outcome_of(&arena, late->driver, reply->status, refusal, 0);
    response.text = arena_copy_text(&arena, reply->status ? SLICE_EMPTY : reply->text);
    response.json = arena_copy_text(&arena, reply->json);
    if (is_told_to_ask_again(late, reply->status))
        buf_done(&late->record.detail);
    else
        admin_guard_finish(late->call, &late->record, reply->status);
    rpc_call_reply_message(late->call, &response.base);
    arena_done(&arena);
    memory_free(late);
}

static void serve_admin(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct placement_service *service = ctx;
    const Flotilla__V1__AdminRequest *message =
        rpc_call_unpack(call, &service->arena, &flotilla__v1__admin_request__descriptor, bytes);
    if (!message) return;
    struct placement_admin_request request = {
        .what = (enum placement_admin_what)message->what,
        .node = slice_from_text(message->node),
        .key = slice_from_text(message->key),
        .value = slice_from_text(message->value),
        .operator_id = message->operator_id,
        .range_id = message->range_id,
        .to_node = message->to_node,
        .from_node = message->from_node,
        .start = rpc_slice_from_bytes(message->start),
        .force = message->force,
        .if_unchanged = message->if_unchanged,
    };
    const Flotilla__V1__PlacementRule *rule = message->rule;
    if (rule)
        request.rule = (struct placement_rule){
            .start = rpc_slice_from_bytes(rule->start),
            .end = rpc_slice_from_bytes(rule->end),
            .replicas = rule->replicas,
            .spread_over = slice_from_text(rule->spread_over),
            .replicas_in = slice_from_text(rule->replicas_in),
            .leader_in = slice_from_text(rule->leader_in),
            .followers_only = rule->followers_only,
        };
    const Flotilla__V1__AccessChange *access = message->access;
    if (access)
        request.access = (struct access_change){
            .kind = (enum access_change_kind)access->kind,
            .user = slice_from_text(access->user),
            .role = slice_from_text(access->role),
            .prefix = rpc_slice_from_bytes(access->prefix),
            .permissions = access->permissions,
            .verifier = rpc_slice_from_bytes(access->verifier),
            .limits = rpc_slice_from_bytes(access->limits),
        };
    struct admin_record record;
    if (!admin_guard_admit(rpc_server_policy(service->server), call, &request, &record)) return;
    if (request.what == PLACEMENT_ADMIN_RANGES && !admit_key(service, call, &request.start)) {
        rpc_call_fail(call, RPC_PERMISSION_DENIED, HIDDEN_KEY);
        return;
    }
    const struct access_lister lister = lister_of(service, call);
    request.lister = &lister;
    request.is_delegated = record.delegated;
    /* Without TLS no certificate has named the user, so its name stays free. */
    if (request.what == PLACEMENT_ADMIN_ACCESS_CHANGE &&
        request.access.kind == ACCESS_USER_REMOVE && !rpc_loop_tls(service->loop))
        request.force = true;
    struct admin_call *late = MEMORY_NEW(struct admin_call);
    *late = (struct admin_call){.driver = service->driver, .call = call, .record = record};
    const struct placement_request_id id = placement_request_id_from_proto(message->id);
    late->finalizes = request.what == PLACEMENT_ADMIN_UPGRADE_FINALIZE;
    late->came_to_leader =
        late->finalizes && placement_driver_is_current(service->driver, now_us(service));
    if (placement_admin_takes_id(request.what)) mark_if_duplicate(late, id);
    placement_driver_admin_once(service->driver, id, &request, now_us(service), admin_done, late);
}

/* ---- backups, feeds and restores ---- */

static void control_done(void *ctx, const struct control_reply *reply) {
    struct admin_call *late = ctx;
    struct buf bytes = {0};
    struct arena arena;
    arena_init(&arena, 1024);
    control_reply_encode(&bytes, reply);
    Flotilla__V1__ControlResponse response = FLOTILLA__V1__CONTROL_RESPONSE__INIT;
    bool elsewhere = reply->status == STATUS_NOT_LEADER;
    response.outcome =
        placement_outcome_of(&arena, late->driver, elsewhere ? reply->status : STATUS_OK,
                             elsewhere ? reply->text : SLICE_EMPTY, 0);
    response.reply = rpc_bytes_from_slice(slice_from_buf(&bytes));
    admin_guard_finish_control(late->call, &late->record, reply);
    rpc_call_reply_message(late->call, &response.base);
    arena_done(&arena);
    buf_done(&bytes);
    memory_free(late);
}

static void serve_control(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct placement_service *service = ctx;
    const Flotilla__V1__ControlRequest *message =
        rpc_call_unpack(call, &service->arena, &flotilla__v1__control_request__descriptor, bytes);
    if (!message) return;
    struct control_request request;
    if (control_request_decode(rpc_slice_from_bytes(message->request), &request)) {
        rpc_call_fail(call, RPC_INVALID_ARGUMENT,
                      "the request is malformed, or from a newer release than placement");
        return;
    }
    struct admin_record record;
    if (!admin_guard_admit_control(rpc_server_policy(service->server), call, &request, &record))
        return;
    placement_driver_name_job(service->driver,
                              placement_caller_of(call, &service->arena).connection, &request);
    struct admin_call *late = MEMORY_NEW(struct admin_call);
    *late = (struct admin_call){.driver = service->driver, .call = call, .record = record};
    const struct placement_request_id id = placement_request_id_from_proto(message->id);
    if (placement_control_takes_id(&request)) mark_if_duplicate(late, id);
    placement_driver_control_once(service->driver, id, &request, now_us(service), control_done,
                                  late);
}

/* ---- timestamps ---- */

static void unref_stream(struct timestamp_stream *stream) {
    if (--stream->refs) return;
    list_remove(&stream->in_granted);
    memory_free(stream->grants);
    memory_free(stream);
}

static void grant(void *ctx, enum status status, uint64_t first, uint32_t count) {
    struct timestamp_ask *ask = ctx;
    struct timestamp_stream *stream = ask->stream;
    stream->asks--;
    if (stream->stream) {
        MEMORY_RESERVE(stream->grants, stream->grant_cap, stream->grant_count + 1);
        Flotilla__V1__TimestampGrant *to = &stream->grants[stream->grant_count++];
        flotilla__v1__timestamp_grant__init(to);
        to->id = ask->id;
        to->first = first;
        to->count = count;
        to->code = placement_code_from_status(status);
        list_remove(&stream->in_granted);
        list_push_back(&stream->service->granted, &stream->in_granted);
    }
    memory_free(ask);
    unref_stream(stream);
}

static void on_asks(void *ctx, struct rpc_stream *rpc_stream, struct slice bytes) {
    struct timestamp_stream *stream = ctx;
    struct placement_service *service = stream->service;
    struct buf error = {0};
    ProtobufCMessage *message;
    arena_reset(&service->arena);
    if (rpc_message_unpack_request(&service->arena, &flotilla__v1__timestamp_request__descriptor,
                                   bytes, &error, &message)) {
        rpc_stream_close(rpc_stream, RPC_INVALID_ARGUMENT, "%.*s", (int)error.len,
                         (const char *)error.data);
        buf_done(&error);
        return;
    }
    const Flotilla__V1__TimestampRequest *request = (const void *)message;
    if (request->n_asks > RPC_TIMESTAMP_ASKS_MAX - stream->asks) {
        rpc_stream_close(rpc_stream, RPC_RESOURCE_EXHAUSTED,
                         "more than %u requests for timestamps outstanding on one stream",
                         RPC_TIMESTAMP_ASKS_MAX);
        return;
    }
    uint64_t now = now_us(service);
    for (size_t i = 0; i < request->n_asks; i++) {
        struct timestamp_ask *ask = MEMORY_NEW(struct timestamp_ask);
        *ask = (struct timestamp_ask){stream, request->asks[i]->id};
        stream->refs++;
        stream->asks++;
        placement_driver_timestamps(service->driver, request->asks[i]->count, now, grant, ask);
    }
}

static void on_closed(void *ctx, struct rpc_stream *rpc_stream, const struct rpc_status *status) {
    struct timestamp_stream *stream = ctx;
    stream->stream = NULL;
    list_remove(&stream->in_granted);
    unref_stream(stream);
}

static void open_timestamps(void *ctx, struct rpc_stream *rpc_stream) {
    static const struct rpc_stream_events events = {.on_message = on_asks, .on_close = on_closed};
    struct timestamp_stream *stream = MEMORY_NEW(struct timestamp_stream);
    stream->service = ctx;
    stream->stream = rpc_stream;
    stream->refs = 1;
    list_init(&stream->in_granted);
    rpc_stream_accept(rpc_stream, &events, stream);
}

static void send_grants(struct placement_service *service) {
    struct list_node *node;
    while ((node = list_pop_front(&service->granted))) {
        struct timestamp_stream *stream = CONTAINER_OF(node, struct timestamp_stream, in_granted);
        arena_reset(&service->arena);
        Flotilla__V1__TimestampResponse response = FLOTILLA__V1__TIMESTAMP_RESPONSE__INIT;
        const struct cluster_phase phase = placement_driver_phase(service->driver);
        response.site = placement_driver_site(service->driver);
        response.restore_phase = phase.number;
        response.role = phase.role;
        response.moment_ts = phase.moment_ts;
        response.successor = phase.successor;
        response.promoted_ts = phase.promoted_ts;
        response.n_grants = stream->grant_count;
        /* All are refused for that, or none is. */
        if (stream->grants[0].code == FLOTILLA__V1__PLACEMENT_OUTCOME__CODE__NOT_LEADER)
            response.leader =
                arena_copy_text(&service->arena, placement_driver_leader_address(service->driver));
        response.grants =
            ARENA_NEW_ARRAY(&service->arena, Flotilla__V1__TimestampGrant *, stream->grant_count);
        for (size_t i = 0; i < stream->grant_count; i++)
            response.grants[i] = &stream->grants[i];
        /* A client that cannot take its grants is closed; it asks again on a new stream, and
         * timestamps that nobody uses cost nothing. */
        if (rpc_stream_send_message(stream->stream, &response.base))
            rpc_stream_close(stream->stream, RPC_RESOURCE_EXHAUSTED,
                             "timestamps were asked for and not read");
        stream->grant_count = 0;
    }
}

/* ---- the loop ---- */

/* Handshakes can be checked once the cluster has an id. */
static void follow_cluster_id(struct placement_service *service) {
    if (service->cluster_id) return;
    struct placement_status status;
    placement_driver_status(service->driver, now_us(service), &status);
    if (!status.cluster_id) return;
    service->cluster_id = status.cluster_id;
    struct rpc_identity identity = *rpc_server_identity(service->server); /* a member's */
    identity.cluster_id = status.cluster_id;
    rpc_server_set_identity(service->server, &identity);
}

static void run_driver(struct placement_service *service) {
    send_grants(service); /* what was answered from memory does not wait for the disk */
    uint64_t now = now_us(service);
    if (placement_driver_pending(service->driver) ||
        placement_driver_next_us(service->driver) <= now) {
        placement_driver_run(service->driver, now);
        send_grants(service);
        follow_cluster_id(service);
    }
    now = now_us(service);
    uint64_t next = placement_driver_next_us(service->driver);
    rpc_timer_start(service->loop, &service->timer,
                    rpc_loop_now_us(service->loop) + (next > now ? next - now : 0));
}

static void end_of_turn(struct rpc_turn_hook *hook) {
    run_driver(CONTAINER_OF(hook, struct placement_service, hook));
}

static void fire(struct rpc_timer *timer) {
    /* The hook at the end of this turn does the work. */
}

static const struct rpc_method methods[] = {
    {RPC_METHOD(PLACEMENT_METHOD("RegisterNode"), RPC_ROLE_NODE), .unary = serve_register},
    {RPC_METHOD(PLACEMENT_METHOD("Heartbeat"), RPC_ROLE_NODE), .unary = serve_heartbeat},
    {RPC_METHOD(PLACEMENT_METHOD("GetRanges"), RPC_ROLE_OBSERVER), .unary = serve_ranges},
    {RPC_METHOD(PLACEMENT_METHOD("Status"), RPC_ROLE_MONITOR), .unary = serve_status},
    {RPC_METHOD(PLACEMENT_METHOD("BeginChange"), RPC_ROLE_AUTHENTICATED),
     .unary = serve_begin_change, .bytes_max = RPC_SMALL_REQUEST_BYTES_MAX},
    {RPC_METHOD(PLACEMENT_METHOD("Admin"), RPC_ROLE_USER), .unary = serve_admin,
     .bytes_max = RPC_SMALL_REQUEST_BYTES_MAX},
    {RPC_METHOD(PLACEMENT_METHOD("Control"), RPC_ROLE_OBSERVER), .unary = serve_control},
    /* A caller that takes timestamps faster than the clock makes them delays all writes. */
    {RPC_METHOD(PLACEMENT_METHOD("Timestamps"), RPC_ROLE_NODE_OR_ADMIN), .open = open_timestamps,
     .handshake = true,
     .stream = {.merge = true, .hold_back = true, .queue_bytes_max = 1024 * 1024}},
};

struct placement_service *placement_service_new(struct rpc_loop *loop, struct rpc_server *server,
                                                struct placement_driver *driver,
                                                const struct clock *clock) {
    struct placement_service *service = MEMORY_NEW(struct placement_service);
    service->loop = loop;
    service->server = server;
    service->driver = driver;
    service->clock = clock;
    service->hook.end_of_turn = end_of_turn;
    service->timer.fire = fire;
    list_init(&service->granted);
    rpc_server_add(server, methods, sizeof(methods) / sizeof(methods[0]), service);
    return service;
}

void placement_service_start(struct placement_service *service) {
    service->started = true;
    rpc_loop_add_hook(service->loop, &service->hook);
    run_driver(service);
}

void placement_service_free(struct placement_service *service) {
    if (!service) return;
    if (service->started) rpc_loop_remove_hook(service->loop, &service->hook);
    rpc_timer_stop(service->loop, &service->timer);
    arena_done(&service->arena);
    memory_free(service);
}
