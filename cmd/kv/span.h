/* The keys that `scan` and `export` are asked for: START and END, or --prefix. */
#ifndef FLOTILLA_CMD_SPAN_H
#define FLOTILLA_CMD_SPAN_H

#include "cmd/kv/kv.h"

/* For the table of a struct with the members `kv` and `prefix`. */
#define SPAN_PREFIX(type)                                            \
    {                                                                \
        "prefix", CONFIG_TEXT, offsetof(type, prefix), "", "", 0, 0, \
            "only keys with this prefix, instead of START and END"   \
    }
#define SPAN_OPERANDS(type) \
    .operands = "[START [END]]", .operands_offset = offsetof(type, kv.operands), .operands_max = 2

struct span {
    struct buf start, end; /* [start, end); empty end: no end */
};

/* `span` begins as zeros, and needs span_done in any case. False: said what is wrong. */
bool span_choose(const struct kv_session *session, const char *command, const char *prefix,
                 struct span *span);
void span_done(struct span *span);

#endif
