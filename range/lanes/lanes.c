/* Messages that must wait stand in the queue of their range. A queue stands in one of three lanes,
 * by the size of its first message, and goes to the back when that has left. The lanes take turns
 * while the window has room. The first lane sends whole messages, many in a frame. Each of the
 * others sends one message at a time in pieces, so the peer assembles at most two. */
#include "range/lanes/lanes.h"

#include "base/assert.h"
#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "raft/message_codec.h"
#include "range/formats/raft_frame.h"
#include "range/lanes/limits.h"
#include "range/lanes/window.h"

#define LANES (1 + RANGE_PIECE_LANES)

struct message {
    struct list_node in_queue;
    uint64_t id;
    size_t len, sent;
    uint8_t frame[]; /* a Raft frame with this message alone */
};

/* Of one range; never empty. */
struct queue {
    struct idmap_node by_range;
    struct list_node in_lane;
    struct list_node messages;
};

struct assembly {
    uint64_t id, total;
    struct buf frame; /* what has arrived */
};

struct range_lanes {
    struct range_lanes_config config;
    struct range_window window;
    struct idmap queues;
    struct list_node lanes[LANES];
    uint32_t turn; /* the lane that sent last */
    size_t queued_bytes;
    uint64_t next_id;
    struct buf gathered, encoded; /* room for the frame that leaves next */
    struct assembly assemblies[RANGE_PIECE_LANES];
};

struct range_lanes *range_lanes_new(const struct range_lanes_config *config) {
    struct range_lanes *lanes = MEMORY_NEW(struct range_lanes);
    lanes->config = *config;
    if (config->unit_bytes == 0) lanes->config.unit_bytes = RANGE_LANES_UNIT_BYTES;
    lanes->next_id = config->seed;
    range_window_init(&lanes->window, lanes->config.unit_bytes);
    for (uint32_t i = 0; i < LANES; i++)
        list_init(&lanes->lanes[i]);
    return lanes;
}

void range_lanes_free(struct range_lanes *lanes) {
    if (!lanes) return;
    range_lanes_reset(lanes);
    idmap_done(&lanes->queues);
    memory_free(lanes);
}

size_t range_lanes_queued_bytes(const struct range_lanes *lanes) {
    return lanes->queued_bytes;
}

/* ---- queues ---- */

static struct queue *first_queue(const struct range_lanes *lanes, uint32_t lane) {
    return CONTAINER_OF(lanes->lanes[lane].next, struct queue, in_lane);
}

static struct message *first_message(const struct queue *queue) {
    return CONTAINER_OF(queue->messages.next, struct message, in_queue);
}

static uint32_t lane_of(const struct range_lanes *lanes, size_t len) {
    size_t unit = lanes->config.unit_bytes;
    if (len <= unit) return 0;
    return len <= unit * RANGE_LANES_MEDIUM_UNITS ? 1 : 2;
}

static void join_lane(struct range_lanes *lanes, struct queue *queue) {
    list_push_back(&lanes->lanes[lane_of(lanes, first_message(queue)->len)], &queue->in_lane);
}

/* False: there is no room. */
static bool enqueue(struct range_lanes *lanes, uint64_t range_id, struct slice envelope) {
    size_t len = 1 + envelope.len, cost = sizeof(struct message) + len;
    size_t bytes_max = RANGE_LANES_QUEUE_BYTES_MAX;
    if (lane_of(lanes, len) == 0) bytes_max += RANGE_LANES_QUEUE_SMALL_BYTES;
    if (lanes->queued_bytes + cost > bytes_max) return false;
    lanes->queued_bytes += cost;
    struct message *message = memory_alloc(cost);
    *message = (struct message){.id = lanes->next_id++, .len = len};
    message->frame[0] = RANGE_RAFT_FRAME_VERSION;
    memcpy(message->frame + 1, envelope.data, envelope.len);
    struct idmap_node *known = idmap_get(&lanes->queues, range_id);
    if (known) {
        list_push_back(&CONTAINER_OF(known, struct queue, by_range)->messages, &message->in_queue);
        return true;
    }
    struct queue *queue = MEMORY_NEW(struct queue);
    list_init(&queue->messages);
    list_push_back(&queue->messages, &message->in_queue);
    idmap_put(&lanes->queues, &queue->by_range, range_id);
    join_lane(lanes, queue);
    return true;
}

static void dequeue(struct range_lanes *lanes, struct queue *queue) {
    struct message *message =
        CONTAINER_OF(list_pop_front(&queue->messages), struct message, in_queue);
    lanes->queued_bytes -= sizeof(*message) + message->len;
    memory_free(message);
    list_remove(&queue->in_lane);
    if (!list_empty(&queue->messages)) {
        join_lane(lanes, queue);
        return;
    }
    ASSERT(idmap_remove(&lanes->queues, queue->by_range.id) == &queue->by_range);
    memory_free(queue);
}

/* The next lane that has something. */
static uint32_t take_turn(struct range_lanes *lanes) {
    ASSERT_CMP(lanes->queues.count, >, 0);
    do {
        lanes->turn = (lanes->turn + 1) % LANES;
    } while (list_empty(&lanes->lanes[lanes->turn]));
    return lanes->turn;
}

void range_lanes_reset(struct range_lanes *lanes) {
    while (lanes->queues.count > 0)
        dequeue(lanes, first_queue(lanes, take_turn(lanes)));
    ASSERT_CMP(lanes->queued_bytes, ==, 0);
    range_window_reset(&lanes->window);
    buf_done(&lanes->gathered);
    buf_done(&lanes->encoded);
    for (uint32_t i = 0; i < RANGE_PIECE_LANES; i++)
        buf_done(&lanes->assemblies[i].frame);
}

/* ---- sending ---- */

static size_t piece_bytes_max(const struct range_lanes *lanes) {
    return (size_t)lanes->config.unit_bytes * RANGE_LANES_PIECE_UNITS_MAX;
}

static void emit(struct range_lanes *lanes, const struct range_lane_frame *frame) {
    if (frame->marking == RANGE_UNMARKED && frame->whole.len > 0) {
        lanes->config.emit(lanes->config.ctx, frame->whole);
        return;
    }
    buf_clear(&lanes->encoded);
    range_lane_frame_encode(&lanes->encoded, frame);
    lanes->config.emit(lanes->config.ctx, slice_from_buf(&lanes->encoded));
    if (lanes->encoded.cap > 4 * piece_bytes_max(lanes)) buf_done(&lanes->encoded);
}

static void emit_counted(struct range_lanes *lanes, struct range_lane_frame frame,
                         uint64_t now_us) {
    if (range_window_send(&lanes->window, frame.whole.len + frame.piece.bytes.len, now_us)) {
        frame.marking = RANGE_MARKED;
        frame.mark = (struct range_mark){lanes->window.sent, now_us};
    }
    emit(lanes, &frame);
}

static void emit_gathered(struct range_lanes *lanes, uint64_t now_us) {
    emit_counted(lanes, (struct range_lane_frame){.whole = slice_from_buf(&lanes->gathered)},
                 now_us);
}

static void send_small(struct range_lanes *lanes, size_t bytes, uint64_t now_us) {
    range_raft_frame_begin(&lanes->gathered);
    while (lanes->gathered.len < bytes && !list_empty(&lanes->lanes[0])) {
        struct queue *queue = first_queue(lanes, 0);
        const struct message *message = first_message(queue);
        buf_append(&lanes->gathered, slice_make(message->frame + 1, message->len - 1));
        dequeue(lanes, queue);
    }
    emit_gathered(lanes, now_us);
}

static void send_piece(struct range_lanes *lanes, uint32_t lane, size_t bytes, uint64_t now_us) {
    struct queue *queue = first_queue(lanes, lane);
    struct message *message = first_message(queue);
    const struct range_piece piece = {.lane = (uint8_t)(lane - 1),
                                      .id = message->id,
                                      .total = message->len,
                                      .offset = message->sent,
                                      .bytes =
                                          slice_make(message->frame + message->sent,
                                                     min_u64(bytes, message->len - message->sent))};
    emit_counted(lanes, (struct range_lane_frame){.piece = piece}, now_us);
    message->sent += piece.bytes.len;
    if (message->sent == message->len) dequeue(lanes, queue);
}

static void send_queued(struct range_lanes *lanes, uint64_t now_us) {
    struct range_window *window = &lanes->window;
    while (lanes->queues.count > 0 && range_window_room(window, now_us) > 0) {
        size_t bytes = min_u64(window->bytes / 4, piece_bytes_max(lanes));
        uint32_t lane = take_turn(lanes);
        if (lane == 0)
            send_small(lanes, bytes, now_us);
        else
            send_piece(lanes, lane, bytes, now_us);
    }
    if (lanes->queues.count > 0 && range_window_remark(window, now_us))
        emit(lanes,
             &(struct range_lane_frame){.marking = RANGE_MARKED, .mark = {window->sent, now_us}});
}

static bool must_wait(const struct range_lanes *lanes, const struct range_raft_envelope *envelope) {
    if (envelope->range_id == 0 || envelope->removed || envelope->answer) return false;
    enum raft_precedence precedence = raft_encoded_precedence(envelope->message);
    if (precedence == RAFT_FOLLOWS_DATA) return idmap_get(&lanes->queues, envelope->range_id);
    return precedence == RAFT_IS_DATA;
}

/* Sends control, and queues the rest. Returns how many messages found no room. */
static uint32_t sort_messages(struct range_lanes *lanes, struct slice frame, uint64_t now_us) {
    struct decoder messages;
    struct range_raft_envelope envelope;
    uint32_t dropped = 0;
    enum status status = range_raft_frame_open(frame, &messages);
    ASSERT(status == STATUS_OK);
    range_raft_frame_begin(&lanes->gathered);
    size_t empty_len = lanes->gathered.len;
    for (const uint8_t *at = messages.at; range_raft_frame_next(&messages, &envelope);
         at = messages.at) {
        struct slice bytes = slice_make(at, (size_t)(messages.at - at));
        if (!must_wait(lanes, &envelope))
            buf_append(&lanes->gathered, bytes);
        else if (!enqueue(lanes, envelope.range_id, bytes))
            dropped++;
    }
    if (lanes->gathered.len > empty_len) emit_gathered(lanes, now_us);
    return dropped;
}

uint32_t range_lanes_send(struct range_lanes *lanes, struct slice frame, uint64_t now_us) {
    if (lanes->queues.count == 0 && frame.len <= range_window_room(&lanes->window, now_us)) {
        emit_counted(lanes, (struct range_lane_frame){.whole = frame}, now_us);
        return 0;
    }
    uint32_t dropped = sort_messages(lanes, frame, now_us);
    send_queued(lanes, now_us);
    return dropped;
}

/* ---- receiving ---- */

bool range_lanes_take(struct slice frame) {
    return range_is_lane_frame(frame);
}

/* A piece that does not continue its lane's message is ignored: that message is lost as a whole. */
static void assemble(struct assembly *assembly, const struct range_piece *piece,
                     struct buf *ret_complete) {
    if (piece->offset == 0) {
        buf_clear(&assembly->frame);
        buf_reserve(&assembly->frame, piece->total);
        assembly->id = piece->id;
        assembly->total = piece->total;
    }
    if (piece->id != assembly->id || piece->total != assembly->total ||
        piece->offset != assembly->frame.len)
        return;
    buf_append(&assembly->frame, piece->bytes);
    if (assembly->frame.len < assembly->total) return;
    *ret_complete = assembly->frame;
    assembly->frame = (struct buf){0};
}

enum status range_lanes_receive(struct range_lanes *lanes, struct slice frame, uint64_t now_us,
                                struct buf *storage, struct slice *ret_frame) {
    struct range_lane_frame decoded;
    ASSERT(storage->data == NULL);
    if (range_lane_frame_decode(frame, &decoded) != STATUS_OK) return STATUS_CORRUPTION;
    if (decoded.marking == RANGE_MARKED)
        emit(lanes, &(struct range_lane_frame){.marking = RANGE_RECEIPT, .mark = decoded.mark});
    if (decoded.marking == RANGE_RECEIPT) {
        range_window_receipt(&lanes->window, decoded.mark, now_us);
        send_queued(lanes, now_us);
    }
    if (decoded.piece.bytes.len > 0)
        assemble(&lanes->assemblies[decoded.piece.lane], &decoded.piece, storage);
    *ret_frame = storage->len > 0 ? slice_from_buf(storage) : decoded.whole;
    return STATUS_OK;
}
