/* The keys that a command on a span is asked for: START and END, or --prefix. */
#ifndef FLOTILLA_CMD_SPAN_H
#define FLOTILLA_CMD_SPAN_H

#include "cmd/kv/kv.h"

struct span_options {
    char *prefix;
    bool to_last_key;
};

/* For the table of a struct with the members `kv` and `span`. */
#define SPAN_OPTIONS(type)                                                               \
    OPTION_OF(type, "prefix", CONFIG_TEXT, span.prefix, "", "", 0, 0,                    \
              "only keys with this prefix, instead of START and END"),                   \
        OPTION_OF(type, "to-last-key", CONFIG_BOOL, span.to_last_key, "false", "", 0, 0, \
                  "allow a START without END, which reaches to the last key", .flag_only = true)
#define SPAN_OPERANDS(type) \
    .operands = "[START [END]]", .operands_offset = offsetof(type, kv.operands), .operands_max = 2

#define SPAN_ADVICE_ON_OPEN_END                                                            \
    "give --prefix for the keys that begin with START, or give an END that is not empty. " \
    "--to-last-key would take every key from START on, whatever its prefix"

struct span {
    struct buf start, end; /* [start, end); empty end: no end */
};

/* `span` begins as zeros, and needs span_done in any case. False: said what is wrong. */
bool span_choose(const struct kv_session *session, const char *command,
                 const struct span_options *options, struct span *span);
void span_done(struct span *span);

#endif
