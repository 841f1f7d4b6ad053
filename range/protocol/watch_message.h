/* What watchers and ranges tell each other, and its bytes (part of request.h).
 *
 * A watch is asked for over and over: "what became of [start, end) since here?". The range answers
 * as soon as there is something, with the position to go on from, and remembers nothing. So whoever
 * holds the keys by then can go on: another leader, either half of a split, what a merge has made.
 *
 *   position  after varint ‖ until varint ‖ key ‖ key_after varint, the last two only when until >
 * 0 event     key ‖ version varint ‖ flags u8 (bit 0 deleted) ‖ value, unless deleted ‖
 *             previous_version varint ‖ previous_value ‖ meta, with bit 1 of the flags ‖
 *             previous_meta, with bit 2 ‖ deadline varint, with bit 3
 *   (keys and values: varint length, bytes) */
#ifndef FLOTILLA_RANGE_WATCH_MESSAGE_H
#define FLOTILLA_RANGE_WATCH_MESSAGE_H

#include "base/codec.h"
#include "base/containers/arena.h"
#include "storage/row_meta.h"

#define RANGE_EVENTS_MAX 10000u /* in one answer */
/* As `after`: from here on. The range answers at once where that is. */
#define RANGE_WATCH_FROM_NOW UINT64_MAX
/* As `after`: all that the range remembers. At or below its safe point that is the newest version
 * of each key that exists, and whichever others have not been dropped yet. */
#define RANGE_WATCH_FROM_OLDEST 1u

/* Every version up to `after` is known. A range that does not remember what is new tells it key by
 * key: until > 0, and those up to `until` are known, too, of the keys before `key`; of `key` itself
 * those up to `key_after`. */
struct range_watch_position {
    uint64_t after, until;
    struct slice key;
    uint64_t key_after;
    struct slice within; /* replaces `key_after` if the watch exports (export_message.h) */
};

struct range_event {
    struct slice key;
    uint64_t version; /* commit timestamp */
    bool deleted;
    struct slice value;
    /* Of the version before; 0: the key had none, or a deletion that is forgotten by now. */
    uint64_t previous_version;
    struct slice previous_value; /* where it was asked for, and was not a deletion */
    /* If they were asked for. Zeros: a deletion; before it, the key was absent. */
    struct mvcc_meta meta, previous_meta;
    uint64_t deadline_ms; /* of the value; or the one that has caused this deletion; 0: none */
};

struct range_watch_question {
    struct range_watch_position position;
    bool previous_values; /* events have them, too */
    bool with_meta;       /* likewise */
    bool exports;         /* it asks for rows in place of events */
};

/* Where to go on, and what happened up to there; after the time-out perhaps nothing. */
struct range_watch_answer {
    struct range_watch_position position;
    bool compacted; /* what happened is forgotten, up to position.after at least */
    bool broken;    /* compacted, because the question came from an earlier history of the range */
    uint32_t event_count;
    const struct range_event *events;
    bool exports;      /* as the question said */
    struct slice rows; /* if it exports */
};

void range_watch_position_encode(struct buf *out, const struct range_watch_position *position);
void range_watch_position_decode(struct decoder *in, struct range_watch_position *ret_position);
void range_events_encode(struct buf *out, const struct range_event *events, uint32_t count);
/* A failure is the decoder's. */
void range_events_decode(struct decoder *in, struct arena *arena,
                         const struct range_event **ret_events, uint32_t *ret_count);
/* Bytes of the message that a client gets for it, at most. */
size_t range_event_bytes(const struct range_event *event);

#endif
