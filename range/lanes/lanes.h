/* The lanes between this node and one peer: control overtakes data on one ordered stream.
 * README.md has the rules. The owner passes the time, and makes one call at a time. */
#ifndef FLOTILLA_RANGE_LANES_H
#define FLOTILLA_RANGE_LANES_H

#include "base/slice.h"
#include "base/status.h"

struct range_lanes;

struct range_lanes_config {
    /* Puts a frame (borrowed) on the stream, or loses it. It must not call the lanes. */
    void (*emit)(void *ctx, struct slice frame);
    void *ctx;
    uint64_t seed;       /* random: the pieces of two processes must not fit together */
    uint32_t unit_bytes; /* 0: RANGE_LANES_UNIT_BYTES */
};

struct range_lanes *range_lanes_new(const struct range_lanes_config *config);
void range_lanes_free(struct range_lanes *lanes);

/* Sends the messages of a valid Raft frame, now or later. Returns how
 * many were dropped because the queue is full; Raft finds that out by itself. */
uint32_t range_lanes_send(struct range_lanes *lanes, struct slice frame, uint64_t now_us);
/* False: the frame goes straight to the store. */
bool range_lanes_take(struct slice frame);
/* Receives a frame that the lanes take. *ret_frame is a Raft frame for the store, or
 * empty. It borrows from `frame` or from `storage`, an empty buffer that the caller frees.
 * CORRUPTION: close the stream. */
enum status range_lanes_receive(struct range_lanes *lanes, struct slice frame, uint64_t now_us,
                                struct buf *storage, struct slice *ret_frame) MUST_CHECK;
/* Drops all that waits. Call it whenever the store is told that the peer was unreachable, because
 * its leaders then send everything again. */
void range_lanes_reset(struct range_lanes *lanes);
size_t range_lanes_queued_bytes(const struct range_lanes *lanes);

/* What a sender allows for so many bytes before it takes silence for a loss: a microsecond each,
 * which is a twelfth of a link of 100 Mbit/s. Less than 64 KiB counts as nothing. */
static inline uint64_t range_lanes_allowance_us(uint64_t bytes) {
    return bytes >> 16 << 16;
}

#endif
