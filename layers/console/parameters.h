/* Reading the parameters of a query. The first mistake sticks, later reads return their fallback
 * or go on as usual, and the caller checks `error` once at the end. */
#ifndef FLOTILLA_CONSOLE_PARAMETERS_H
#define FLOTILLA_CONSOLE_PARAMETERS_H

#include "rpc/placement/console_service.h"

struct console_parameters {
    const struct rpc_console_query *query;
    struct buf error; /* a sentence that names the parameter; empty: all was well. Owned */
};

struct console_bounds {
    uint64_t minimum, maximum, fallback;
};

/* In decimal. */
uint64_t console_number(struct console_parameters *parameters, const char *name,
                        struct console_bounds bounds);
/* The place of the value among `choices`, which end with NULL; the first is the fallback. */
uint32_t console_choice(struct console_parameters *parameters, const char *name,
                        const char *const *choices);
/* Appends its bytes: \xHH stands for one, as in the answers. Nothing when it is absent. */
void console_key(struct console_parameters *parameters, const char *name, struct buf *out);

/* Appends the bytes of a key in whose text \xHH stands for one. False: a backslash is astray. */
bool console_unescape(const char *text, struct buf *out);

#endif
