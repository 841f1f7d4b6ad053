/* Between the requests and replies of layers/ledger/ledger.h and the messages of ledger.proto, at
 * the server. Everything made here lives in the arena, or borrows from its
 * source. */
#ifndef FLOTILLA_LEDGER_RPC_MESSAGES_H
#define FLOTILLA_LEDGER_RPC_MESSAGES_H

#include "flotilla/v1/ledger.pb-c.h"
#include "layers/ledger/ledger.h"

#define LEDGER_METHOD(name) "/flotilla.v1.Ledger/" name

static inline struct slice *ledger_texts_from_proto(struct arena *arena, char *const *from,
                                                    size_t count) {
    struct slice *texts = ARENA_NEW_ARRAY(arena, struct slice, count + 1);
    for (size_t i = 0; i < count; i++)
        texts[i] = slice_from_text(from[i]);
    return texts;
}

/* ---- requests.c ---- */

/* Fills in what the message says; `request->op` is set. False: a field cannot be read, and `error`
 * says which. The transfers of a batch or an import are left to the next function. */
bool ledger_request_from_proto(struct arena *arena, const ProtobufCMessage *message,
                               struct ledger_request *request, struct buf *error);
bool ledger_transfer_from_proto(struct arena *arena, const Flotilla__V1__NewTransfer *from,
                                struct ledger_transfer *ret_transfer, struct buf *error);

/* ---- responses.c. They copy from the reply, which is not FAILED. ---- */

ProtobufCMessage *ledger_reply_to_proto(struct arena *arena, const struct ledger_request *request,
                                        const struct ledger_reply *reply);
/* Of one transfer among several, so without its record. */
Flotilla__V1__TransferResponse *ledger_outcome_to_proto(struct arena *arena,
                                                        const struct ledger_reply *reply);
Flotilla__V1__TransferRecord *ledger_record_to_proto(struct arena *arena,
                                                     const struct ledger_history *history);

#endif
