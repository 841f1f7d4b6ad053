/* A client's side of KeyValue.Count, Estimate, SplitKeys and CurrentVersion (kv.proto), as plain
 * structs in an arena. Threads: any. */
#ifndef FLOTILLA_RPC_KV_QUESTION_CLIENT_H
#define FLOTILLA_RPC_KV_QUESTION_CLIENT_H

#include "base/containers/arena.h"
#include "base/slice.h"

enum kv_question_kind {
    KV_QUESTION_COUNT,
    KV_QUESTION_ESTIMATE,
    KV_QUESTION_SPLIT_KEYS,
    KV_QUESTION_VERSION,
};

struct kv_question {
    enum kv_question_kind kind;
    struct slice start, end; /* empty end: no end */
    uint64_t at;             /* COUNT; 0: now */
    uint32_t parts;          /* SPLIT_KEYS */
    bool at_ranges;          /* SPLIT_KEYS */
};

struct kv_question_answer {
    uint64_t rows;    /* COUNT, ESTIMATE */
    uint64_t bytes;   /* ESTIMATE */
    uint64_t version; /* COUNT, VERSION */
    bool more;        /* COUNT: it goes on from `resume`, at `version` */
    struct slice resume;
    uint32_t key_count; /* SPLIT_KEYS */
    struct slice *keys;
};

const char *kv_question_method(enum kv_question_kind kind); /* static */
struct slice kv_question_pack(struct arena *arena, const struct kv_question *question);
/* NULL: `error` says why. */
const struct kv_question_answer *kv_question_unpack(struct arena *arena, enum kv_question_kind kind,
                                                    struct slice bytes, struct buf *error);

#endif
