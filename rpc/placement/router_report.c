#include "rpc/placement/router_report.h"

#include <sys/utsname.h>

#include "base/telemetry/process.h"
#include "router/metrics.h"
#include "rpc/activity/table.h"
#include "rpc/limits.h"
#include "rpc/metrics.h"
#include "rpc/node/client_writes.h"
#include "rpc/placement/placement_caller.h"
#include "rpc/placement/placement_client_internal.h"

#define METHOD PLACEMENT_METHOD("ReportRouter")
#define PAUSE_US 1000000u
#define LEAVE_US 250000U /* for which the last report may hold up a stop */

/* ---- at a router ---- */

static struct rpc_router_counts totals_now(struct process_usage usage) {
    struct rpc_router_counts totals = {
        .elapsed_us = clock_monotonic_us(clock_system()),
        .processor_us = usage.processor_us,
        .calls = (uint64_t)atomic_load(&metric_rpc_server_calls_total.value)};
    for (uint32_t i = 0; i < METRIC_HISTOGRAM_BUCKETS; i++)
        totals.write_latency[i] = atomic_load(&metric_router_stage_total_us.buckets[i]);
    return totals;
}

/* The router's own calls report any other trouble with placement. */
static void answered(void *ctx, const struct rpc_status *status, struct slice response) {
    struct rpc_router_reporter *reporter = ctx;
    struct rpc_status seen = *status;
    struct arena arena = {0};
    const Flotilla__V1__ReportRouterResponse *answer = rpc_response_unpack(
        &seen, &arena, &flotilla__v1__report_router_response__descriptor, response);
    if (answer) rpc_activity_set_idle_timeout(reporter->loop, answer->idle_lock_timeout_ms);
    arena_done(&arena);
}

static void last_answered(void *ctx, const struct rpc_status *status, struct slice response) {
    const struct rpc_router_reporter *reporter = ctx;
    reporter->left(reporter->ctx);
}

static void describe(const struct rpc_router_reporter *reporter,
                     Flotilla__V1__ReportRouterRequest *request) {
    request->address = (char *)reporter->address; /* only read when packed */
    request->version = (char *)reporter->version;
    request->serves = reporter->serves(reporter->ctx);
    request->insecure = atomic_load(&metric_rpc_insecure.value) != 0;
    request->streams = (uint64_t)atomic_load(&metric_rpc_server_streams_open.value);
    request->certificate_expiry_s =
        (uint64_t)atomic_load(&metric_rpc_tls_certificate_expiry_s.value);
    request->has_stopped = reporter->left != NULL;
}

static ProtobufCBinaryData take_client_writes(const struct rpc_router_reporter *reporter,
                                              struct arena *arena) {
    const Flotilla__V1__ClientWrites *writes =
        rpc_client_writes_take(arena, rpc_loop_now_us(reporter->loop));
    uint8_t *packed = arena_alloc(arena, protobuf_c_message_get_packed_size(&writes->base));
    return (ProtobufCBinaryData){protobuf_c_message_pack(&writes->base, packed), packed};
}

/* Straight to the member that the router has found, so that a report never changes that choice. */
static void send_report(struct rpc_router_reporter *reporter, uint64_t timeout_us,
                        rpc_response_fn *done) {
    Flotilla__V1__ReportRouterRequest request = FLOTILLA__V1__REPORT_ROUTER_REQUEST__INIT;
    const struct process_usage usage = process_usage();
    const struct rpc_router_counts totals = totals_now(usage);
    uint64_t write_latency[METRIC_HISTOGRAM_BUCKETS];
    struct utsname machine;
    struct arena arena = {0};
    describe(reporter, &request);
    if (uname(&machine) == 0) request.host = machine.nodename;
    request.uptime_ms = (totals.elapsed_us - reporter->started_us) / 1000;
    request.memory_bytes = usage.resident_bytes;
    request.interval_us = totals.elapsed_us - reporter->told.elapsed_us;
    request.processor_us = totals.processor_us - reporter->told.processor_us;
    request.calls = totals.calls - reporter->told.calls;
    for (uint32_t i = 0; i < METRIC_HISTOGRAM_BUCKETS; i++)
        write_latency[i] = totals.write_latency[i] - reporter->told.write_latency[i];
    request.n_write_latency = METRIC_HISTOGRAM_BUCKETS;
    request.write_latency = write_latency;
    request.client_writes = take_client_writes(reporter, &arena);
    reporter->told = totals;
    rpc_client_call_message(reporter->placement->members[reporter->placement->cursor.at], METHOD,
                            &request.base, &(struct rpc_call_options){.timeout_us = timeout_us},
                            done, reporter);
    arena_done(&arena);
}

static void fire(struct rpc_timer *timer) {
    struct rpc_router_reporter *reporter = CONTAINER_OF(timer, struct rpc_router_reporter, timer);
    send_report(reporter, PAUSE_US, answered);
    rpc_timer_start(reporter->loop, timer, rpc_loop_now_us(reporter->loop) + PAUSE_US);
}

void rpc_router_reporter_start(struct rpc_router_reporter *reporter) {
    reporter->told = totals_now(process_usage());
    reporter->started_us = reporter->told.elapsed_us;
    reporter->timer.fire = fire;
    rpc_router_reporter_hasten(reporter);
}

void rpc_router_reporter_hasten(struct rpc_router_reporter *reporter) {
    if (reporter->timer.fire)
        rpc_timer_start(reporter->loop, &reporter->timer, rpc_loop_now_us(reporter->loop));
}

void rpc_router_reporter_leave(struct rpc_router_reporter *reporter, void (*left)(void *ctx)) {
    rpc_router_reporter_stop(reporter);
    reporter->left = left;
    send_report(reporter, LEAVE_US, last_answered);
}

void rpc_router_reporter_stop(struct rpc_router_reporter *reporter) {
    if (reporter->loop) rpc_timer_stop(reporter->loop, &reporter->timer);
    reporter->timer.fire = NULL;
}

/* ---- at placement ---- */

static struct rpc_router_report report_from_proto(const Flotilla__V1__ReportRouterRequest *from) {
    struct rpc_router_report report = {
        .host = from->host,
        .address = from->address,
        .version = from->version,
        .serves = from->serves,
        .insecure = from->insecure,
        .uptime_ms = from->uptime_ms,
        .streams = from->streams,
        .certificate_expiry_s = from->certificate_expiry_s,
        .has_stopped = from->has_stopped,
        .memory_bytes = from->memory_bytes,
        .counts = {.elapsed_us = from->interval_us ? from->interval_us : 1,
                   .processor_us = from->processor_us,
                   .calls = from->calls},
    };
    for (size_t i = 0; i < from->n_write_latency && i < METRIC_HISTOGRAM_BUCKETS; i++)
        report.counts.write_latency[i] = from->write_latency[i];
    return report;
}

/* False: the call has been refused. Fields that a newer router adds are skipped. */
static bool read_client_writes(struct rpc_call *call, struct arena *arena, struct slice packed,
                               struct rpc_client_writes *ret_writes) {
    struct buf error = {0};
    ProtobufCMessage *writes = NULL;
    enum status status = rpc_message_unpack_response(
        arena, &flotilla__v1__client_writes__descriptor, packed, &error, &writes);
    if (status == STATUS_OK)
        rpc_client_writes_from_proto((const void *)writes, clock_monotonic_us(clock_system()),
                                     ret_writes);
    else
        rpc_call_fail(call, RPC_INVALID_ARGUMENT, "client_writes: %s", buf_text(&error));
    buf_done(&error);
    return status == STATUS_OK;
}

static void serve(void *ctx, struct rpc_call *call, struct slice bytes) {
    const struct rpc_router_listener *listener = ctx;
    struct arena arena;
    arena_init(&arena, 4096);
    const Flotilla__V1__ReportRouterRequest *request =
        rpc_call_unpack(call, &arena, &flotilla__v1__report_router_request__descriptor, bytes);
    struct rpc_router_report report = {0};
    if (request) report = report_from_proto(request);
    if (request && read_client_writes(call, &arena, rpc_slice_from_bytes(request->client_writes),
                                      &report.client_writes)) {
        Flotilla__V1__ReportRouterResponse response = FLOTILLA__V1__REPORT_ROUTER_RESPONSE__INIT;
        report.peer_host = placement_host_of(call, &arena);
        report.connection = placement_connection_of(call, &arena);
        response.idle_lock_timeout_ms = listener->hear(listener->ctx, &report);
        rpc_call_reply_message(call, &response.base);
    }
    arena_done(&arena);
}

void rpc_router_reports_serve(struct rpc_server *server, struct rpc_router_listener *listener) {
    static const struct rpc_method method = {RPC_METHOD(METHOD, RPC_ROLE_ROUTER), .unary = serve,
                                             .bytes_max = RPC_SMALL_REQUEST_BYTES_MAX};
    rpc_server_add(server, &method, 1, listener);
}
