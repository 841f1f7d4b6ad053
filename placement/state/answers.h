/* Placement's last answers to requests with an id, as part of the replicated state. They let the
 * leader recognize a duplicate (placement/once.h). Since cluster version 9.
 *
 * Answers are numbered from 1, in the order of the log, and the oldest is forgotten first. A
 * request states which number was next before its first attempt. So placement knows without a clock
 * whether it may have forgotten that request's answer. */
#ifndef FLOTILLA_PLACEMENT_STATE_ANSWERS_H
#define FLOTILLA_PLACEMENT_STATE_ANSWERS_H

#include "base/codec.h"
#include "base/status.h"

#define PLACEMENT_ANSWERS_MAX 2048U
#define PLACEMENT_ANSWER_TEXT_BYTES_MAX 256U

/* The same in all attempts of a request. A client has one such request under way at a time. */
struct placement_request_id {
    uint64_t client; /* random; 0: the request has no id */
    uint64_t serial; /* grows with each request of that client */
    uint64_t since;  /* placement_answers_next, from before the first attempt */
};

struct placement_result {
    enum status status;
    uint64_t subject;  /* the id of the node that was changed, or of the operator that was added */
    struct slice text; /* of a refusal */
};

struct placement_answers {
    uint64_t forgotten; /* items[i] has the number forgotten + 1 + i */
    uint32_t count, cap;
    struct placement_kept_answer {
        struct placement_request_id id;
        struct placement_result result; /* owns its text */
    } * items;
};

static inline uint64_t placement_answers_next(const struct placement_answers *answers) {
    return answers->forgotten + answers->count + 1;
}

void placement_answers_done(struct placement_answers *answers);
/* Copies the result, and cuts a long text short. It may forget the oldest answer. */
void placement_answers_add(struct placement_answers *answers, struct placement_request_id id,
                           struct placement_result result);
/* NULL: there is none. Valid until the next change. */
const struct placement_result *placement_answers_find(const struct placement_answers *answers,
                                                      struct placement_request_id id);
/* Whether it is certain that neither this request nor a later one of its client was answered. */
bool placement_answers_is_new(const struct placement_answers *answers,
                              struct placement_request_id id);

/* A failure sticks to the decoder, and a decoded text borrows from it.
 *
 *   id      client u64 ‖ serial, since: varints
 *   result  negated status u8 ‖ subject varint ‖ text bytes, cut short as above */
void placement_request_id_encode(struct buf *out, struct placement_request_id id);
struct placement_request_id placement_request_id_decode(struct decoder *in);
void placement_result_encode(struct buf *out, struct placement_result result);
struct placement_result placement_result_decode(struct decoder *in);

#endif
