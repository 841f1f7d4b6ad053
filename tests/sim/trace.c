#include "tests/sim/trace.h"

#include <errno.h>

#include "base/json.h"
#include "raft/message_codec.h"
#include "range/formats/lane_frame.h"
#include "range/formats/raft_frame.h"
#include "range/protocol/request.h"
#include "range/worker/worker.h"

/* What has no name in these tables is "other". */
#define NAME_IN(names, value)                                                                \
    ((size_t)(value) < sizeof(names) / sizeof((names)[0]) && (names)[value] ? (names)[value] \
                                                                            : "other")

static const char *const host_names[] = {
    [SIM_NODE] = "node", [SIM_MEMBER] = "placement", [SIM_ROUTER] = "router"};
static const char *const raft_names[] = {
    [RAFT_MSG_APPEND] = "append",       [RAFT_MSG_APPEND_RESPONSE] = "append_response",
    [RAFT_MSG_VOTE] = "vote",           [RAFT_MSG_VOTE_RESPONSE] = "vote_response",
    [RAFT_MSG_PRE_VOTE] = "pre_vote",   [RAFT_MSG_PRE_VOTE_RESPONSE] = "pre_vote_response",
    [RAFT_MSG_HEARTBEAT] = "heartbeat", [RAFT_MSG_HEARTBEAT_RESPONSE] = "heartbeat_response"};
static const char *const request_names[] = {
    [RANGE_GET] = "get", [RANGE_SCAN] = "scan", [RANGE_WRITE] = "write", [RANGE_SPLIT] = "split"};
static const char *const reply_names[] = {[RANGE_REPLY_OK] = "ok",
                                          [RANGE_REPLY_NOT_LEADER] = "not leader",
                                          [RANGE_REPLY_STALE_EPOCH] = "stale epoch"};
static const char *const phase_names[] = {[TXN_PREWRITE] = "prewrite",
                                          [TXN_FINISH] = "finish",
                                          [TXN_RELEASE] = "release",
                                          [TXN_FORGET] = "forget"};

/* A message that has arrived; each call or Raft message in its frame becomes an event. */
struct arrival {
    const struct sim *sim;
    const struct sim_message *message;
    bool lost;
    struct arena arena;
};

/* ---- lines ---- */

static void add_host(cJSON *event, const char *name, const struct sim_host *host) {
    char text[32];
    (void)snprintf(text, sizeof(text), "%s %u", host_names[host->kind], host->number); /* fits */
    json_add_text(event, name, text);
}

static cJSON *event_new(const char *kind, const struct sim_host *host, uint64_t at_us) {
    cJSON *event = json_object();
    json_add_text(event, "kind", kind);
    if (host) add_host(event, "host", host);
    json_add_u64(event, "at_us", at_us);
    return event;
}

static cJSON *message_event_new(const char *kind, const struct arrival *arrival) {
    const struct sim_message *message = arrival->message;
    cJSON *event = event_new(kind, arrival->sim->hosts[message->from], message->sent_us);
    add_host(event, "to", arrival->sim->hosts[message->to]);
    json_add_u64(event, "end_us", arrival->sim->now_us);
    if (arrival->lost) json_add_bool(event, "lost", true);
    return event;
}

static void write_take(const struct sim *sim, cJSON *event) {
    struct buf line = {0};
    json_print_take(&line, event);
    if (fprintf(sim->options.trace, "%.*s\n", (int)line.len, (const char *)line.data) < 0)
        fatal("cannot write the trace: %s", strerror(errno));
    buf_done(&line);
}

/* ---- what messages carry ---- */

static void add_command(cJSON *object, struct slice encoded, struct arena *arena) {
    struct txn_command command;
    ASSERT(txn_command_decode(encoded, arena, &command) == STATUS_OK);
    json_add_escaped(object, "id", command.request_id);
    json_add_u64(object, "ts", command.commit_ts);
    cJSON *keys = json_add_array(object, "keys");
    for (uint32_t i = 0; i < command.op_count; i++)
        json_add_escaped(keys, NULL, command.ops[i].key);
    if (!command.part) return;
    json_add_text(object, "phase", NAME_IN(phase_names, command.part->phase));
    json_add_hex(object, "txn", slice_make(&command.part->id, sizeof(command.part->id)));
}

static void add_entry(cJSON *object, const struct raft_entry *entry, struct arena *arena) {
    json_add_u64(object, "index", entry->id.index);
    cJSON *commands = json_add_array(object, "commands");
    if (entry->kind != RAFT_ENTRY_NORMAL || !entry->payload) {
        json_add_text(object, "what", entry->kind == RAFT_ENTRY_NORMAL ? "empty" : "replicas");
        return;
    }
    enum range_entry_kind kind;
    struct slice body;
    ASSERT(range_entry_open(payload_slice(entry->payload), &kind, &body) == STATUS_OK);
    const struct range_entry_type *admin = range_entry_type(kind);
    json_add_text(object, "what", admin ? admin->name : "commands");
    if (admin) return;
    struct range_entry decoded;
    ASSERT(range_entry_decode(body, &decoded) == STATUS_OK);
    for (uint32_t i = 0; i < decoded.count; i++)
        add_command(json_add_object(commands, NULL), range_entry_next(&decoded), arena);
}

static void write_raft(struct arrival *arrival, const struct range_raft_envelope *envelope) {
    struct decoder in = decoder_make(envelope->message);
    struct raft_message message;
    ASSERT(raft_decode_message(&in, &arrival->arena, &message) == STATUS_OK);
    cJSON *event = message_event_new(NAME_IN(raft_names, message.kind), arrival);
    json_add_u64(event, "range", envelope->range_id);
    json_add_u64(event, "term", message.term);
    json_add_u64(event, "index", message.log.index);
    json_add_bool(event, "reject", message.reject);
    cJSON *entries = json_add_array(event, "entries");
    for (uint32_t i = 0; i < message.entry_count; i++)
        add_entry(json_add_object(entries, NULL), &message.entries[i], &arrival->arena);
    write_take(arrival->sim, event);
    raft_message_done(&message);
}

static void write_raft_frame(struct arrival *arrival) {
    struct decoder messages;
    struct range_raft_envelope envelope;
    struct range_lane_frame frame;
    ASSERT(range_lane_frame_decode(slice_from_buf(&arrival->message->frame), &frame) == STATUS_OK);
    if (frame.whole.len == 0) return; /* a receipt, or a piece of an append */
    ASSERT(range_raft_frame_open(frame.whole, &messages) == STATUS_OK);
    while (range_raft_frame_next(&messages, &envelope))
        if (envelope.range_id != 0 && !envelope.removed && !envelope.answer)
            write_raft(arrival, &envelope);
}

static void write_request(struct arrival *arrival, struct slice call) {
    struct range_request request = {0};
    ASSERT(range_request_decode(call, &arrival->arena, &request) == STATUS_OK);
    cJSON *event = message_event_new("request", arrival);
    json_add_u64(event, "call", request.call_id);
    json_add_u64(event, "range", request.range_id);
    json_add_text(event, "what", NAME_IN(request_names, request.kind));
    if (request.kind == RANGE_WRITE) add_command(event, request.command, &arrival->arena);
    if (request.kind == RANGE_SPLIT) json_add_escaped(event, "key", request.split_key);
    write_take(arrival->sim, event);
}

static void write_reply(struct arrival *arrival, struct slice call) {
    struct range_descriptor descriptor = {0};
    struct range_reply reply = {0};
    ASSERT(range_reply_decode(call, &arrival->arena, &descriptor, &reply) == STATUS_OK);
    cJSON *event = message_event_new("reply", arrival);
    json_add_u64(event, "call", reply.call_id);
    json_add_text(event, "code", NAME_IN(reply_names, reply.code));
    if (reply.code == RANGE_REPLY_OK && reply.kind == RANGE_WRITE) {
        json_add_bool(event, "done", reply.outcome.result == TXN_DONE);
        json_add_u64(event, "ts", reply.outcome.commit_ts);
    }
    write_take(arrival->sim, event);
    range_descriptor_done(&descriptor);
}

static void write_calls(struct arrival *arrival, void (*write)(struct arrival *, struct slice)) {
    struct decoder calls;
    struct slice call;
    ASSERT(range_frame_open(slice_from_buf(&arrival->message->frame), &calls) == STATUS_OK);
    while (range_frame_next(&calls, &call))
        write(arrival, call);
}

static void write_timestamps(const struct arrival *arrival) {
    const struct sim_body *body = arrival->message->body;
    bool grant = arrival->message->kind == SIM_GRANT;
    cJSON *event = message_event_new(grant ? "grant" : "timestamps", arrival);
    json_add_u64(event, "ask", body->number);
    if (grant) {
        json_add_u64(event, "first", body->first);
        json_add_u64(event, "count", body->count);
    }
    write_take(arrival->sim, event);
}

/* ---- events ---- */

void sim_trace_cluster(const struct sim *sim) {
    if (!sim->options.trace) return;
    cJSON *event = event_new("cluster", NULL, sim->now_us);
    json_add_u64(event, "workers", sim->config.workers);
    write_take(sim, event);
}

void sim_trace_message(const struct sim *sim, const struct sim_message *message, bool lost) {
    if (!sim->options.trace) return;
    struct arrival arrival = {.sim = sim, .message = message, .lost = lost};
    arena_init(&arrival.arena, 0);
    if (message->kind == SIM_RAFT) write_raft_frame(&arrival);
    if (message->kind == SIM_REQUESTS) write_calls(&arrival, write_request);
    if (message->kind == SIM_REPLIES) write_calls(&arrival, write_reply);
    if (message->kind == SIM_TIMESTAMPS || message->kind == SIM_GRANT) write_timestamps(&arrival);
    arena_done(&arrival.arena);
}

void sim_trace_client(const struct sim_host *router, const char *kind, const char *request_id) {
    if (!router->sim->options.trace) return;
    cJSON *event = event_new(kind, router, router->sim->now_us);
    json_add_text(event, "id", request_id);
    write_take(router->sim, event);
}

void sim_trace_sync(const struct sim_host *host, uint64_t began_us) {
    if (!host->sim->options.trace) return;
    cJSON *event = event_new("sync", host, began_us);
    json_add_u64(event, "end_us", host->sim->now_us);
    write_take(host->sim, event);
}

void sim_trace_leader(const struct sim_host *host, uint64_t range_id, uint64_t term) {
    if (!host->sim->options.trace) return;
    cJSON *event = event_new("leader", host, host->sim->now_us);
    json_add_u64(event, "range", range_id);
    json_add_u64(event, "term", term);
    write_take(host->sim, event);
}

void sim_trace_span(const struct sim_host *host, const struct range_descriptor *descriptor) {
    if (!host->sim->options.trace) return;
    cJSON *event = event_new("span", host, host->sim->now_us);
    json_add_u64(event, "range", descriptor->range_id);
    json_add_escaped(event, "start", slice_from_buf(&descriptor->start));
    json_add_escaped(event, "end", slice_from_buf(&descriptor->end));
    write_take(host->sim, event);
}

void sim_trace_stop(const struct sim_host *host) {
    if (host->sim->options.trace) write_take(host->sim, event_new("stop", host, host->sim->now_us));
}
