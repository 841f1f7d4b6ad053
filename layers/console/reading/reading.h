/* One view on its way through a chain of calls. Each step ends with exactly one of
 * console_reading_call, console_reading_finish and console_reading_refuse, after which the reading
 * may be gone. */
#ifndef FLOTILLA_CONSOLE_READING_READING_H
#define FLOTILLA_CONSOLE_READING_READING_H

#include "base/json.h"
#include "layers/console/reading/views.h"
#include "layers/ledger/rpc/messages.h"
#include "rpc/kv/kv_messages.h"

/* The response is valid until the step returns. */
typedef void console_reading_step_fn(struct console_reading *reading, const void *response);

struct console_reading {
    /* ---- for the views ---- */
    struct console_reading_parameters parameters; /* in the arena, each with a NUL behind it */
    struct arena arena;                           /* lasts as long as the reading */
    cJSON *json;                                  /* the answer so far */
    void *state;                                  /* the view's own, in the arena */
    /* ---- reading.c ---- */
    const struct rpc_call *call; /* placement's; it waits for `done` */
    const char *user, *address;
    rpc_console_answer_fn *done;
    void *ctx;
    struct rpc_local *local; /* NULL: no call is under way */
    const ProtobufCMessageDescriptor *expected;
    struct buf response;
    console_reading_step_fn *then;
};

/* If the call fails, so does the reading, and `then` is not called. */
void console_reading_call(struct console_reading *reading, const char *method,
                          const ProtobufCMessage *request,
                          const ProtobufCMessageDescriptor *response,
                          console_reading_step_fn *then);
void console_reading_finish(struct console_reading *reading);
/* For a bad parameter. */
void console_reading_refuse(struct console_reading *reading, const char *why);

/* A parameter as a string of a request, which only reads it. */
static inline char *console_reading_text(struct slice parameter) {
    return (char *)parameter.data;
}

/* Adds `found`. False: the ledger lacks what was asked for, and the reading is finished. */
bool console_reading_has_found(struct console_reading *reading, Flotilla__V1__LedgerResult result);
/* Reads the response of a ledger's call, from which the reply borrows. False: it is unreadable or
 * not DONE, and the reading has failed. */
bool console_reading_ledger_reply(struct console_reading *reading, const void *response,
                                  struct ledger_reply *ret_reply);

/* A string of a response, escaped like a key; null if it is empty. */
static inline void console_reading_add_string(cJSON *object, const char *name, const char *text) {
    json_add_escaped_or_null(object, name, slice_from_text(text));
}

#endif
