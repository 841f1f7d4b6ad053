/* The lanes of two nodes, over a link of a given speed on virtual time (range/lanes/README.md). */
#include "range/lanes/lanes.h"

#include <criterion/criterion.h>

#include "base/containers/list.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "base/prng.h"
#include "raft/message_codec.h"
#include "range/formats/lane_frame.h"
#include "range/formats/raft_frame.h"
#include "range/lanes/limits.h"

#define MIB (1U << 20)
#define MBIT_100 12500000U
#define STEP_US 100U
#define SENT_MAX 4096U

struct packet {
    struct list_node link;
    uint64_t at_us;
    struct buf bytes;
};

static struct end {
    struct range_lanes *lanes;
    struct list_node wire; /* what it has sent */
    uint64_t busy_us, frames;
} ends[2];

/* A message carries its number as its commit index. */
static struct {
    uint64_t range_id, sent_us, arrived_us, rank;
    size_t bytes;
} sent[SENT_MAX];

static uint64_t now_us, bytes_per_s, delay_us, loss_percent, sent_count, arrived_count, dropped;
static struct prng prng;

static void emit(void *ctx, struct slice frame) {
    struct end *end = ctx;
    end->frames++;
    if (prng_below(&prng, 100) < loss_percent) return;
    struct packet *packet = MEMORY_NEW(struct packet);
    end->busy_us = max_u64(end->busy_us, now_us) + frame.len * 1000000 / bytes_per_s;
    packet->at_us = end->busy_us + delay_us;
    packet->bytes = buf_from_slice(frame);
    list_push_back(&end->wire, &packet->link);
}

static void start(uint32_t unit_bytes) {
    now_us = 1;
    bytes_per_s = MBIT_100;
    delay_us = 200;
    loss_percent = sent_count = arrived_count = dropped = 0;
    for (struct end *end = ends; end < ends + 2; end++) {
        const struct range_lanes_config config = {
            .emit = emit, .ctx = end, .unit_bytes = unit_bytes};
        *end = (struct end){.lanes = range_lanes_new(&config)};
        list_init(&end->wire);
    }
}

static void packet_free(struct packet *packet) {
    list_remove(&packet->link);
    buf_done(&packet->bytes);
    memory_free(packet);
}

static void stop(void) {
    for (struct end *end = ends; end < ends + 2; end++) {
        LIST_FOR_EACH_SAFE (link, &end->wire)
            packet_free(CONTAINER_OF(link, struct packet, link));
        range_lanes_free(end->lanes);
    }
}

static void set_up(void) {
    prng_init(&prng, 1);
    start(0);
}

TestSuite(lanes, .init = set_up, .fini = stop);

static struct buf content(uint64_t number) {
    size_t len = sent[number].bytes;
    struct buf bytes = {.data = memory_alloc(len + 1), .len = len, .cap = len + 1};
    memset(bytes.data, (int)number, bytes.len);
    for (size_t at = 0; at < bytes.len; at += 61)
        bytes.data[at] = (uint8_t)(at / 61);
    return bytes;
}

static uint64_t send_message(uint64_t range_id, struct raft_message message, size_t bytes) {
    uint64_t number = message.commit = sent_count++;
    cr_assert_lt(number, SENT_MAX);
    sent[number].range_id = range_id;
    sent[number].sent_us = now_us;
    sent[number].arrived_us = 0;
    sent[number].bytes = bytes;
    struct buf data = content(number);
    struct buf frame = {0};
    struct raft_entry entry = {.payload = payload_copy(slice_from_buf(&data))};
    message.entries = &entry;
    message.entry_count = bytes > 0;
    range_raft_frame_begin(&frame);
    range_raft_frame_add(&frame, range_id, 1, &message);
    dropped += range_lanes_send(ends[0].lanes, slice_from_buf(&frame), now_us);
    payload_unref(entry.payload);
    buf_done(&frame);
    buf_done(&data);
    return number;
}

static uint64_t append(uint64_t range_id, size_t bytes) {
    return send_message(range_id, (struct raft_message){.kind = RAFT_MSG_APPEND}, bytes);
}

static uint64_t tell(uint64_t range_id, enum raft_message_kind kind) {
    return send_message(range_id, (struct raft_message){.kind = kind}, 0);
}

static void take_message(struct slice encoded) {
    struct decoder in = decoder_make(encoded);
    struct raft_message message;
    struct arena arena;
    arena_init(&arena, 0);
    cr_assert_eq(raft_decode_message(&in, &arena, &message), STATUS_OK);
    cr_assert_eq(sent[message.commit].arrived_us, 0, "it came twice");
    sent[message.commit].arrived_us = now_us;
    sent[message.commit].rank = arrived_count++;
    struct buf data = content(message.commit);
    if (data.len > 0)
        cr_assert(slice_equal(payload_slice(message.entries[0].payload), slice_from_buf(&data)));
    buf_done(&data);
    raft_message_done(&message);
    arena_done(&arena);
}

static void take_frame(struct end *end, struct slice frame) {
    struct buf storage = {0};
    struct decoder messages;
    struct range_raft_envelope envelope;
    if (range_is_lane_frame(frame))
        cr_assert_eq(range_lanes_receive(end->lanes, frame, now_us, &storage, &frame), STATUS_OK);
    if (frame.len == 0) return;
    cr_assert_eq(range_raft_frame_open(frame, &messages), STATUS_OK);
    while (range_raft_frame_next(&messages, &envelope))
        take_message(envelope.message);
    buf_done(&storage);
}

static void run(uint64_t us) {
    for (uint64_t end_us = now_us + us; now_us < end_us; now_us += STEP_US) {
        for (int i = 0; i < 2; i++) {
            LIST_FOR_EACH_SAFE (link, &ends[i].wire) {
                struct packet *packet = CONTAINER_OF(link, struct packet, link);
                if (packet->at_us > now_us) break;
                take_frame(&ends[1 - i], slice_from_buf(&packet->bytes));
                packet_free(packet);
            }
        }
    }
}

static uint64_t took_us(uint64_t number) {
    return sent[number].arrived_us ? sent[number].arrived_us - sent[number].sent_us : UINT64_MAX;
}

/* Sends heartbeats until that message has arrived, and returns the longest time of one. */
static uint64_t beat_until(uint64_t awaited) {
    uint64_t first = sent_count;
    uint64_t longest_us = 0;
    while (sent[awaited].arrived_us == 0) {
        tell(1, RAFT_MSG_HEARTBEAT);
        run(10000);
    }
    run(100000);
    for (uint64_t number = first; number < sent_count; number++)
        longest_us = max_u64(longest_us, took_us(number));
    return longest_us;
}

Test(lanes, heartbeats_and_other_ranges_overtake_a_large_append) {
    uint64_t large = append(1, 8 * MIB);
    run(100000);
    uint64_t small = append(2, 100);
    uint64_t medium = append(3, 100000);
    uint64_t vote = tell(1, RAFT_MSG_VOTE);
    cr_expect_lt(beat_until(large), 30000);
    cr_expect_lt(took_us(vote), 30000);
    cr_expect_lt(took_us(small), 40000);
    cr_expect_lt(took_us(medium), 80000);
    cr_expect_lt(took_us(large), 720000, "the link needs 680 ms");
}

Test(lanes, going_quiet_and_a_transfer_stay_behind_their_own_range) {
    const struct raft_message notice = {.kind = RAFT_MSG_HEARTBEAT, .quiesce = true};
    uint64_t large = append(1, MIB);
    uint64_t quiet = send_message(1, notice, 0);
    uint64_t order = tell(1, RAFT_MSG_TIMEOUT_NOW);
    uint64_t other = send_message(2, notice, 0);
    run(200000);
    cr_assert_eq(arrived_count, 4);
    cr_expect(sent[other].rank < sent[large].rank && sent[large].rank < sent[quiet].rank &&
              sent[quiet].rank < sent[order].rank);
}

Test(lanes, many_small_appends_do_not_delay_heartbeats) {
    for (uint64_t i = 0; i < 1000; i++)
        append(1 + i % 50, 4000);
    cr_expect_lt(beat_until(sent_count - 1), 30000);
}

Test(lanes, light_traffic_gets_no_further_frames) {
    for (int i = 0; i < 1000; i++) {
        append(1, 200);
        run(STEP_US);
    }
    cr_expect_eq(ends[0].frames, 1000);
    cr_expect_leq(ends[1].frames, 10);
}

Test(lanes, the_window_fills_a_long_link_and_forgets_it_at_rest) {
    bytes_per_s = UINT64_C(10) * MBIT_100;
    delay_us = 15000;
    for (int i = 0; i < 48; i++)
        append(1, MIB);
    run(800000);
    cr_assert_eq(arrived_count, 48, "the least window would need 15 s");
    run(2000000);
    bytes_per_s = MBIT_100;
    cr_expect_lt(beat_until(append(1, 8 * MIB)), delay_us + 40000);
}

Test(lanes, the_window_shrinks_with_the_link) {
    bytes_per_s = UINT64_C(10) * MBIT_100;
    for (int i = 0; i < 40; i++)
        append(1, MIB);
    run(200000);
    bytes_per_s = MBIT_100;
    run(600000);
    cr_expect_lt(beat_until(39), 30000);
}

Test(lanes, the_queue_is_bounded_and_keeps_room_for_small_appends) {
    while (dropped == 0)
        append(1, MIB);
    while (dropped == 1)
        append(1, 20000);
    cr_expect_leq(range_lanes_queued_bytes(ends[0].lanes), RANGE_LANES_QUEUE_BYTES_MAX);
    for (int i = 0; i < 10; i++)
        append(2, 10000);
    cr_expect_eq(dropped, 2);
    range_lanes_reset(ends[0].lanes);
    cr_expect_eq(range_lanes_queued_bytes(ends[0].lanes), 0);
    cr_expect_lt(beat_until(append(1, MIB)), 40000);
}

static void expect_order_within_ranges(void) {
    uint64_t ranks[5] = {0};
    for (uint64_t number = 0; number < sent_count; number++) {
        if (sent[number].bytes == 0 || sent[number].arrived_us == 0) continue;
        cr_assert_geq(sent[number].rank, ranks[sent[number].range_id]);
        ranks[sent[number].range_id] = sent[number].rank;
    }
}

/* Whatever is lost, the rest arrives whole, once and in order, and the lanes go on afterwards. */
Test(lanes, survives_losses_and_resets) {
    for (uint64_t seed = 0; seed < 40; seed++) {
        stop();
        start(64);
        prng_init(&prng, seed);
        loss_percent = seed % 4 * 15;
        for (int i = 0; i < 100; i++) {
            append(prng_between(&prng, 1, 4), prng_between(&prng, 1, 8U << prng_below(&prng, 11)));
            if (loss_percent > 0 && prng_below(&prng, 30) == 0)
                range_lanes_reset(ends[prng_below(&prng, 2)].lanes);
            run(prng_below(&prng, 1000));
        }
        loss_percent = 0;
        for (uint64_t range_id = 1; range_id <= 4; range_id++)
            beat_until(append(range_id, 5000));
        if (seed % 4 == 0) cr_assert_eq(arrived_count, sent_count);
        cr_assert_eq(range_lanes_queued_bytes(ends[0].lanes), 0);
        expect_order_within_ranges();
    }
}

/* A damaged frame is refused, or is exactly what an encoder writes. */
Test(lanes, decodes_only_what_is_encoded) {
    struct buf bytes = {0};
    struct buf again = {0};
    uint32_t refused = 0;
    for (int i = 0; i < 5000; i++) {
        struct range_lane_frame frame = {.marking = i % 2 ? RANGE_MARKED : RANGE_UNMARKED,
                                         .mark = {prng_next(&prng), prng_below(&prng, 1000)},
                                         .piece = {.total = 300,
                                                   .offset = prng_below(&prng, 298),
                                                   .bytes = SLICE_LITERAL("abc")}};
        buf_clear(&bytes);
        range_lane_frame_encode(&bytes, &frame);
        cr_assert_eq(range_lane_frame_decode(slice_from_buf(&bytes), &frame), STATUS_OK);
        bytes.data[prng_below(&prng, bytes.len)] = (uint8_t)prng_next(&prng);
        bytes.len -= prng_below(&prng, 5);
        if (range_lane_frame_decode(slice_from_buf(&bytes), &frame) != STATUS_OK) {
            refused++;
            continue;
        }
        cr_assert(frame.piece.lane < RANGE_PIECE_LANES &&
                  frame.piece.offset + frame.piece.bytes.len <= frame.piece.total);
        buf_clear(&again);
        range_lane_frame_encode(&again, &frame);
        cr_assert(slice_equal(slice_from_buf(&again), slice_from_buf(&bytes)));
    }
    cr_expect(refused > 1000 && refused < 4000);
    buf_done(&bytes);
    buf_done(&again);
}
