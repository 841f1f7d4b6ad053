/* Answers to scans and batch gets, whose rows go straight into the bytes that are sent. protobuf-c
 * would size each row three times, and move it once for each message around it.
 * Threads: any. */
#ifndef FLOTILLA_RPC_KV_PACKED_ROWS_H
#define FLOTILLA_RPC_KV_PACKED_ROWS_H

#include "rpc/kv/kv_messages.h"

/* A reply, and the rows that its response lacks. They are borrowed. */
struct kv_answer {
    Flotilla__V1__PipeReply message;
    const struct range_row *rows;
    uint32_t row_count;
};

/* As kv_reply_to_proto. */
void kv_answer_init(struct kv_answer *answer, struct arena *arena, kv_request_case request_case,
                    const struct router_reply *reply);
/* The first appends the response alone, of an answer that has one. The second appends the whole as
 * a field of a PipeResponse, which has as many bytes as the third says. */
void kv_answer_pack_response(const struct kv_answer *answer, struct buf *out);
void kv_answer_pack_piped(const struct kv_answer *answer, struct buf *out);
size_t kv_answer_piped_bytes(const struct kv_answer *answer);

#endif
