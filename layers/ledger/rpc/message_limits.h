/* The limits of the messages of ledger.proto (rpc/grpc/message_limits.h). Threads: any. */
#ifndef FLOTILLA_LEDGER_RPC_MESSAGE_LIMITS_H
#define FLOTILLA_LEDGER_RPC_MESSAGE_LIMITS_H

#include "rpc/grpc/message_limits.h"

/* For a type of another proto, this is rpc_message_limits_of. */
struct rpc_message_limits ledger_message_limits_of(const ProtobufCMessageDescriptor *type);
/* The rows from 0 on; NULL after the last. */
const struct rpc_message_limits *ledger_message_limits_at(size_t idx);

#endif
