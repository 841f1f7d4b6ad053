/* Between the requests and replies of layers/ledger/ledger.h and the messages of ledger.proto, at a
 * client. Everything made here lives in the arena, or borrows from its source. */
#ifndef FLOTILLA_LEDGER_RPC_CLIENT_MESSAGES_H
#define FLOTILLA_LEDGER_RPC_CLIENT_MESSAGES_H

#include "layers/ledger/rpc/messages.h"

/* What is needed to send a request, and to read its answer. */
struct ledger_method {
    const char *path;
    const ProtobufCMessageDescriptor *response;
};

/* ---- client_requests.c ---- */

const struct ledger_method *ledger_method_of(enum ledger_op op, bool is_batch); /* static */
/* NULL: a text has a zero byte, at which its field would end. */
ProtobufCMessage *ledger_request_to_proto(struct arena *arena, const struct ledger_request *request,
                                          bool is_batch);

/* ---- client_replies.c ---- */

/* The message answers a request with so many transfers. False: it has an amount or an enum's value
 * that this release cannot read, or lacks a part. */
bool ledger_reply_from_proto(struct arena *arena, const ProtobufCMessage *message,
                             uint32_t transfer_count, struct ledger_reply *ret_reply);

#endif
