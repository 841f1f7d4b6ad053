/* What a router and the *batching proxy* of its writes, a node's own router, say to each other
 * (docs/internals/groups.md). These frames travel on the stream of requests. Their
 * first byte tells them from those of request.h, and no store sees them.
 *
 *   frame    0x81 ‖ message*
 *   message  kind u8 ‖ id varint ‖ body
 *
 *   OFFER                writes varint ‖ ranges, 8 u64
 *   WRITE                deadline_us varint ‖ age u64 ‖ user ‖ command (varint length, bytes each)
 *   ACCEPTED             clock_us varint
 *   DECIDED              outcome (txn/outcome.c)
 *   others               nothing
 *
 * A reply has the id of its request. Threads: any. */
#ifndef FLOTILLA_RANGE_PROTOCOL_FORWARD_MESSAGE_H
#define FLOTILLA_RANGE_PROTOCOL_FORWARD_MESSAGE_H

#include "txn/command.h"

#define RANGE_FORWARD_FRAME_MARK 0x81U
#define RANGE_FORWARD_WORDS 8U
#define RANGE_FORWARD_WORD_BITS 64U
#define RANGE_FORWARD_BITS (RANGE_FORWARD_WORDS * RANGE_FORWARD_WORD_BITS)

enum range_forward_kind {
    RANGE_FORWARD_OFFER = 1, /* the router would forward this load */
    RANGE_FORWARD_WRITE = 2,
    /* ---- replies to OFFER ---- */
    RANGE_FORWARD_ACCEPTED = 3,
    RANGE_FORWARD_UNSHARED = 4, /* too few other writes would share its groups, so far */
    RANGE_FORWARD_FULL = 5,     /* the router should ask another node */
    /* ---- replies to WRITE ---- */
    RANGE_FORWARD_DECIDED = 6,
    RANGE_FORWARD_RETURNED = 7, /* this attempt has changed nothing, and never will */
    RANGE_FORWARD_UNKNOWN = 8,
};

/* A router's recent writes across ranges. */
struct range_forward_load {
    uint32_t writes;                      /* the most that were open at once */
    uint64_t ranges[RANGE_FORWARD_WORDS]; /* a bit for each pair of user and range, by a hash */
};

struct range_forward_message {
    enum range_forward_kind kind;
    uint64_t id;
    struct range_forward_load load; /* OFFER */
    uint64_t deadline_us;           /* WRITE: on the proxy's clock */
    uint64_t age;                   /* WRITE: txn/locks/priority.h */
    struct slice user, command;     /* WRITE: as in range_request */
    uint64_t clock_us;              /* ACCEPTED: the proxy's */
    struct txn_outcome outcome;     /* DECIDED */
};

static inline bool range_is_forward_frame(struct slice frame) {
    return frame.len > 0 && frame.data[0] == RANGE_FORWARD_FRAME_MARK;
}

/* Appends to the frame, and begins it if it is empty. */
void range_forward_encode(struct buf *frame, const struct range_forward_message *message);
struct decoder range_forward_open(struct slice frame);
/* False at the end, or with `in->failed`. The message borrows from the frame and the arena. */
bool range_forward_next(struct decoder *in, struct arena *arena,
                        struct range_forward_message *message);

void range_forward_load_note(struct range_forward_load *load, struct slice user, uint64_t range_id);
/* Adds the ranges of `other`, but not its writes. */
void range_forward_load_unite(struct range_forward_load *load,
                              const struct range_forward_load *other);
uint32_t range_forward_load_ranges(const struct range_forward_load *load);

#endif
