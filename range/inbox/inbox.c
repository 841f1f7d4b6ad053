/* What other threads hand to a worker: items in its mailbox. Frames are copied once, and split per
 * worker only when there are several. What clients ask comes behind all others, so that no crowd of
 * them keeps a heartbeat waiting, and a turn takes only a part of it. */
#include "range/inbox/internal.h"

#include "base/assert.h"
#include "base/memory.h"
#include "range/formats/probe.h"
#include "range/formats/raft_frame.h"
#include "range/formats/snapshot.h"
#include "range/metrics.h"
#include "range/node/node.h"
#include "range/protocol/request.h"

void range_item_ref(struct range_item *item) {
    item->refs++;
}

void range_item_unref(struct range_item *item) {
    ASSERT_CMP(item->refs, >, 0);
    if (--item->refs > 0) return;
    if (item->held_bytes) *item->held_bytes -= item->link.bytes;
    if (item->session) item->session->release(item->session);
    memory_free(item);
}

void range_item_hold(struct range_item *item, size_t *account) {
    ASSERT(!item->held_bytes);
    if (item->refs == 1) return; /* nobody borrows: it goes at once */
    item->held_bytes = account;
    *account += item->link.bytes;
}

static struct range_item *item_new(enum range_item_kind kind, struct slice data) {
    struct range_item *item = memory_alloc(sizeof(*item) + data.len);
    *item = (struct range_item){.kind = kind, .refs = 1, .len = data.len};
    item->link.bytes = sizeof(*item) + data.len;
    if (data.len > 0) memcpy(item->data, data.data, data.len);
    return item;
}

struct range_item *range_item_of_call(struct slice call) {
    return item_new(RANGE_ITEM_REQUESTS, call);
}

/* BUSY: the lane is full or the worker is stopping; the item is gone. */
static enum status push(struct range_worker *worker, enum mailbox_lane lane,
                        struct range_item *item) {
    size_t bytes = item->link.bytes; /* once pushed, the item may be gone */
    enum status status = mailbox_push(worker->mailbox, lane, &item->link);
    if (status != STATUS_OK) {
        range_item_unref(item);
        return STATUS_BUSY;
    }
    atomic_fetch_add(&worker->queued, 1);
    atomic_fetch_add(&worker->queued_bytes, bytes);
    return STATUS_OK;
}

/* For what the workers or the operator bound themselves. Lost only when the worker is stopping,
 * and then nobody waits for it. */
static void push_control(struct range_worker *worker, struct range_item *item) {
    size_t bytes = item->link.bytes;
    if (mailbox_push_control(worker->mailbox, &item->link) != STATUS_OK) {
        range_item_unref(item);
        return;
    }
    atomic_fetch_add(&worker->queued, 1);
    atomic_fetch_add(&worker->queued_bytes, bytes);
}

static void push_control_to_all(struct range_store *store, enum range_item_kind kind,
                                uint64_t node_id) {
    for (uint32_t i = 0; i < store->worker_count; i++) {
        struct range_item *item = item_new(kind, SLICE_EMPTY);
        item->node_id = node_id;
        push_control(store->workers[i], item);
    }
}

static enum status push_requests(struct range_worker *worker, struct range_session *session,
                                 struct slice frame) {
    struct range_item *item = item_new(RANGE_ITEM_REQUESTS, frame);
    item->session = session;
    item->arrived_us = clock_monotonic_us(worker->store->clock);
    session->retain(session);
    return push(worker, RANGE_LANE_CLIENTS, item);
}

enum status range_inbox_check_requests(struct slice frame, struct decoder *ret_calls) {
    enum status status = range_frame_open(frame, ret_calls);
    if (status != STATUS_OK) return status;
    struct decoder walk = *ret_calls;
    struct slice call;
    uint64_t call_id, range_id;
    while (range_frame_next(&walk, &call)) {
        if (range_request_peek(call, &call_id, &range_id) != STATUS_OK) return STATUS_CORRUPTION;
    }
    return walk.failed ? STATUS_CORRUPTION : STATUS_OK;
}

/* A call goes over to another worker's frame as it is: its length, then its bytes. */
static void copy_call(struct buf *frame, struct slice call) {
    if (frame->len == 0) range_frame_begin(frame);
    encode_u32(frame, (uint32_t)call.len);
    buf_append(frame, call);
}

/* When one worker's mailbox is full its calls are refused here, since the others' are taken. */
static enum status split_requests(struct range_store *store, struct range_session *session,
                                  struct decoder calls) {
    struct buf *frames = memory_zalloc(store->worker_count * sizeof(struct buf));
    struct slice call;
    uint64_t call_id, range_id;
    range_owners_hold(store->owners);
    while (range_frame_next(&calls, &call)) {
        enum status peeked = range_request_peek(call, &call_id, &range_id);
        ASSERT(peeked == STATUS_OK);
        copy_call(&frames[range_owners_route(store->owners, range_id)], call);
    }
    for (uint32_t i = 0; i < store->worker_count; i++) {
        struct slice frame = slice_from_buf(&frames[i]);
        if (frame.len > 0 && push_requests(store->workers[i], session, frame) == STATUS_OK)
            buf_clear(&frames[i]);
    }
    range_owners_release(store->owners);
    for (uint32_t i = 0; i < store->worker_count; i++) {
        if (frames[i].len > 0)
            range_store_refuse_frame(session, slice_from_buf(&frames[i]), RANGE_RETRY_AFTER_US);
        buf_done(&frames[i]);
    }
    memory_free(frames);
    return STATUS_OK;
}

enum status range_inbox_requests(struct range_store *store, struct range_session *session,
                                 struct slice frame) {
    if (store->worker_count == 1) return push_requests(store->workers[0], session, frame);
    struct decoder calls;
    enum status status = range_frame_open(frame, &calls);
    ASSERT(status == STATUS_OK);
    return split_requests(store, session, calls);
}

void range_store_refuse_frame(struct range_session *session, struct slice frame,
                              uint32_t retry_after_us) {
    struct decoder calls;
    if (range_frame_open(frame, &calls) != STATUS_OK) return;
    struct buf replies = {0};
    range_frame_begin(&replies);
    struct slice call;
    uint64_t call_id, range_id;
    while (range_frame_next(&calls, &call)) {
        if (range_request_peek(call, &call_id, &range_id) != STATUS_OK) break;
        struct range_reply reply = {
            .call_id = call_id, .code = RANGE_REPLY_BUSY, .retry_after_us = retry_after_us};
        range_reply_encode(&replies, &reply);
        metric_add(&metric_range_refused_busy_total, 1);
    }
    session->send(session, slice_from_buf(&replies));
    buf_done(&replies);
}

static enum status push_raft(struct range_worker *worker, uint64_t from_node, struct slice frame) {
    struct range_item *item = item_new(RANGE_ITEM_RAFT, frame);
    item->arrived_us = clock_monotonic_us(worker->store->clock);
    item->node_id = from_node;
    enum status status = push(worker, RANGE_LANE_NODES, item);
    if (status != STATUS_OK) metric_add(&metric_range_raft_frames_dropped_total, 1);
    return status;
}

static void copy_envelope(struct buf *frame, const struct range_raft_envelope *envelope) {
    if (frame->len == 0) range_raft_frame_begin(frame);
    range_raft_frame_copy(frame, envelope);
}

static bool is_beat(const struct range_raft_envelope *envelope) {
    return envelope->range_id == 0 && !envelope->probe;
}

/* Beats pass no mailbox. Returns whether the frame holds anything else. */
static bool take_beats(struct range_store *store, uint64_t from_node, struct decoder messages) {
    struct range_raft_envelope envelope;
    bool more = false;
    while (range_raft_frame_next(&messages, &envelope)) {
        if (is_beat(&envelope)) range_fitness_hear(store, from_node, envelope.beat.incarnation);
        if (is_beat(&envelope))
            range_beats_arrive(store->beats, &(struct range_arrived_beat){from_node, envelope.beat,
                                                                          envelope.echo});
        else
            more = true;
    }
    return more;
}

/* An answer is for the worker that asked. A probe concerns the ranges of every worker. */
static void copy_probe(const struct range_store *store, struct buf *frames,
                       const struct range_raft_envelope *envelope) {
    struct range_probe probe;
    enum status decoded = range_probe_decode(envelope->message, &probe);
    ASSERT(decoded == STATUS_OK); /* the frame is checked */
    for (uint32_t i = 0; i < store->worker_count; i++)
        if (!probe.is_answer || probe.id.worker == i) copy_envelope(&frames[i], envelope);
}

static enum status split_raft(struct range_store *store, uint64_t from_node,
                              struct decoder messages) {
    enum status status = STATUS_OK;
    struct buf *frames = memory_zalloc(store->worker_count * sizeof(struct buf));
    struct range_raft_envelope envelope;
    range_owners_hold(store->owners);
    while (range_raft_frame_next(&messages, &envelope)) {
        if (is_beat(&envelope)) continue;
        if (envelope.probe)
            copy_probe(store, frames, &envelope);
        else
            copy_envelope(&frames[range_owners_route(store->owners, envelope.range_id)], &envelope);
    }
    for (uint32_t i = 0; i < store->worker_count; i++) {
        if (frames[i].len > 0) {
            enum status pushed =
                push_raft(store->workers[i], from_node, slice_from_buf(&frames[i]));
            if (pushed != STATUS_OK) status = pushed;
        }
        buf_done(&frames[i]);
    }
    range_owners_release(store->owners);
    memory_free(frames);
    return status;
}

enum status range_store_raft_frame(struct range_store *store, uint64_t from_node,
                                   struct slice frame) {
    struct decoder messages;
    if (range_fence_has(store->fence, from_node)) return STATUS_OK;
    if (range_raft_frame_open(frame, &messages) != STATUS_OK) return STATUS_CORRUPTION;
    if (!take_beats(store, from_node, messages)) return STATUS_OK;
    if (store->worker_count == 1) return push_raft(store->workers[0], from_node, frame);
    return split_raft(store, from_node, messages);
}

/* What is said again if it is lost: snapshot frames, placement's orders, maintenance. */
static bool may_be_lost(const struct range_item *item) {
    return item->kind == RANGE_ITEM_SNAPSHOT || item->kind == RANGE_ITEM_ORDER ||
           item->kind == RANGE_ITEM_MAINTAIN;
}

static enum status push_item(struct range_worker *worker, struct range_item *item) {
    if (may_be_lost(item)) return push(worker, RANGE_LANE_NODES, item);
    push_control(worker, item);
    return STATUS_OK;
}

/* An item that is one range's alone. */
static enum status push_to_range(struct range_store *store, uint64_t range_id,
                                 struct range_item *item) {
    item->range_id = range_id;
    range_owners_hold(store->owners);
    uint32_t worker = range_owners_route(store->owners, range_id);
    enum status status = push_item(store->workers[worker], item);
    range_owners_release(store->owners);
    return status;
}

enum status range_store_snapshot_frame(struct range_store *store, uint64_t from_node,
                                       struct slice frame) {
    struct range_snapshot_frame decoded;
    if (range_fence_has(store->fence, from_node)) return STATUS_OK;
    if (range_snapshot_decode(frame, &decoded) != STATUS_OK) return STATUS_CORRUPTION;
    struct range_item *item = item_new(RANGE_ITEM_SNAPSHOT, frame);
    item->node_id = from_node;
    enum status status = push_to_range(store, decoded.range_id, item);
    if (status != STATUS_OK) metric_add(&metric_range_raft_frames_dropped_total, 1);
    return status;
}

void range_store_unreachable(struct range_store *store, uint64_t node_id) {
    push_control_to_all(store, RANGE_ITEM_UNREACHABLE, node_id);
}

void range_store_timestamps(struct range_store *store, uint32_t worker, uint64_t first,
                            uint32_t count) {
    ASSERT_CMP(worker, <, store->worker_count);
    struct range_item *item = item_new(RANGE_ITEM_TIMESTAMPS, SLICE_EMPTY);
    item->first = first;
    item->count = count;
    push_control(store->workers[worker], item);
}

void range_store_oracle_moved(struct range_store *store) {
    push_control_to_all(store, RANGE_ITEM_ORACLE_MOVED, 0);
}

void range_store_create(struct range_store *store, const struct range_descriptor *descriptor,
                        bool campaign) {
    struct buf bytes = {0};
    range_descriptor_encode(&bytes, descriptor);
    struct range_item *item = item_new(RANGE_ITEM_CREATE, slice_from_buf(&bytes));
    item->flag = campaign;
    (void)push_to_range(store, descriptor->range_id, item); /* lost at the end only */
    buf_done(&bytes);
}

void range_store_drain(struct range_store *store) {
    push_control_to_all(store, RANGE_ITEM_DRAIN, 0);
}

void range_store_decline(struct range_store *store) {
    push_control_to_all(store, RANGE_ITEM_DECLINE, 0);
}

void range_store_set_room(struct range_store *store, enum range_room room, struct slice text) {
    for (uint32_t i = 0; i < store->worker_count; i++) {
        struct range_item *item = item_new(RANGE_ITEM_ROOM, text);
        item->count = room;
        push_control(store->workers[i], item);
    }
}

bool range_store_declines(struct range_store *store) {
    bool all = true;
    for (uint32_t i = 0; i < store->worker_count; i++)
        all = all && atomic_load(&store->workers[i]->decline_published);
    return all;
}

void range_store_transfer(struct range_store *store, uint64_t range_id, uint64_t to_node) {
    struct range_item *item = item_new(RANGE_ITEM_TRANSFER, SLICE_EMPTY);
    item->node_id = to_node;
    (void)push_to_range(store, range_id, item); /* lost at the end only */
}

static void encode_order(struct buf *out, const struct range_order *order) {
    encode_varint(out, order->operator_id);
    encode_varint(out, order->range_id);
    encode_u8(out, (uint8_t)order->kind);
    encode_varint(out, order->to_node);
    encode_varint(out, order->from_node);
    encode_u8(out, order->force);
    encode_varint(out, order->span_version);
    buf_append(out, order->key);
}

struct range_order range_item_order(const struct range_item *item) {
    struct decoder in = decoder_make(range_item_bytes(item));
    struct range_order order = {.operator_id = decode_varint(&in)};
    order.range_id = decode_varint(&in);
    order.kind = (enum range_order_kind)decode_u8(&in);
    order.to_node = decode_varint(&in);
    order.from_node = decode_varint(&in);
    order.force = decode_u8(&in) != 0;
    order.span_version = decode_varint(&in);
    order.key = decode_fixed(&in, decoder_left(&in));
    ASSERT(!in.failed); /* it comes from encode_order */
    return order;
}

/* It is repeated, so that it may be lost. */
void range_store_order(struct range_store *store, const struct range_order *order) {
    struct buf bytes = {0};
    encode_order(&bytes, order);
    struct range_item *item = item_new(RANGE_ITEM_ORDER, slice_from_buf(&bytes));
    (void)push_to_range(store, order->range_id, item);
    buf_done(&bytes);
}

void range_inbox_maintenance(struct range_store *store, uint64_t range_id, struct slice request) {
    (void)push_to_range(store, range_id, item_new(RANGE_ITEM_MAINTAIN, request)); /* repeated */
}

void range_inbox_maintenance_for_all(struct range_store *store, struct slice request) {
    for (uint32_t i = 0; i < store->worker_count; i++)
        (void)push_item(store->workers[i], item_new(RANGE_ITEM_MAINTAIN, request)); /* repeated */
}

void range_inbox_job(struct range_worker *worker, struct range_job *job) {
    struct range_item *item = item_new(RANGE_ITEM_JOB, SLICE_EMPTY);
    item->job = job;
    push_control(worker, item);
}

void range_inbox_overlapped(struct range_store *store, uint64_t range_id,
                            const struct range_descriptor *by) {
    struct buf bytes = {0};
    range_descriptor_encode(&bytes, by);
    struct range_item *item = item_new(RANGE_ITEM_OVERLAPPED, slice_from_buf(&bytes));
    (void)push_to_range(store, range_id, item); /* lost at the end only */
    buf_done(&bytes);
}

/* The thread that runs this turn may have promised to see to what it hands in (worker_run.c), and
 * be past that worker already: so it is woken. */
void range_inbox_pass_on(struct range_worker *to, struct range_item *item) {
    if (push_item(to, item) != STATUS_OK) metric_add(&metric_range_raft_frames_dropped_total, 1);
    mailbox_kick(to->mailbox);
}

bool range_inbox_pass_on_call(struct range_worker *to, struct range_session *session,
                              struct slice call) {
    struct buf frame = {0};
    copy_call(&frame, call);
    enum status status = push_requests(to, session, slice_from_buf(&frame));
    buf_done(&frame);
    mailbox_kick(to->mailbox);
    return status == STATUS_OK;
}

void range_inbox_pass_on_envelope(struct range_worker *to, uint64_t from_node,
                                  const struct range_raft_envelope *envelope) {
    struct buf frame = {0};
    copy_envelope(&frame, envelope);
    (void)push_raft(to, from_node, slice_from_buf(&frame)); /* counted when it is dropped */
    buf_done(&frame);
    mailbox_kick(to->mailbox);
}

void range_inbox_stop(struct range_store *store) {
    range_background_stop(store->background);
    push_control_to_all(store, RANGE_ITEM_STOP, 0);
}
