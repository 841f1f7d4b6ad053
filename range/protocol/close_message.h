/* How a router learns that nothing has happened to watched keys: the bodies of a CLOSE request and
 * of its reply (request.h). One request speaks of all questions of a watch that wait at one worker
 * of a node, in whichever ranges. The questions go on waiting.
 *
 *   request    least varint ‖ count varint ‖ (range id varint ‖ call id varint)* ‖ [issued]
 *   issued     1 u8, or with ranges to witness: 2 u8 ‖ count varint ‖ (range id varint)*
 *   reply      count varint ‖ result* ‖ [count varint ‖ standing*], each in the request's order
 *   result     worker varint ‖ (0, 1: elsewhere, 2: claims) u8 ‖ closed varint
 *   standing   term varint ‖ conf version varint ‖ voters u8 */
#ifndef FLOTILLA_RANGE_CLOSE_MESSAGE_H
#define FLOTILLA_RANGE_CLOSE_MESSAGE_H

#include "base/codec.h"
#include "base/containers/arena.h"

#define RANGE_CLOSE_QUESTIONS_MAX 2048u /* in one request */
#define RANGE_CLOSE_WITNESSED_MAX 128u  /* likewise */

/* A WATCH request that the same session has sent before. */
struct range_close_question {
    uint64_t range_id, call_id;
};

struct range_close_request {
    uint64_t least; /* a timestamp that is recent enough; 0: only a new one is */
    uint32_t count; /* at least 1 */
    const struct range_close_question *questions;
    bool issued; /* `least` is not 0, and the oracle has passed it */
    /* Only if `issued`: the worker sends no probes, and tells its standing in these ranges. */
    uint32_t witnessed_count;
    const uint64_t *witnessed;
};

/* A worker's replica of a range. All is 0 unless it votes, in a configuration that is not joint. */
struct range_close_standing {
    uint64_t term, conf_version;
    uint8_t voters;
};

struct range_close_result {
    /* The question's keys have no version above its position and at or below this timestamp, and
     * will get none. 0: nothing is known. */
    uint64_t closed;
    uint32_t worker; /* that has the range */
    bool elsewhere;  /* that is another worker than the one that answers, so ask again */
    bool claims;     /* `least` is closed if a majority was in no higher term than its standing's */
};

struct range_close_reply {
    uint32_t count;
    const struct range_close_result *results;
    uint32_t standing_count; /* as many as the request has ranges to witness */
    const struct range_close_standing *standings;
};

void range_close_request_encode(struct buf *out, const struct range_close_request *request);
void range_close_reply_encode(struct buf *out, const struct range_close_reply *reply);
/* These allocate in the arena, and report a failure through the decoder. */
const struct range_close_request *range_close_request_decode(struct decoder *in,
                                                             struct arena *arena);
const struct range_close_reply *range_close_reply_decode(struct decoder *in, struct arena *arena);

#endif
