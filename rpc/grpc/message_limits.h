/* What a protocol-buffer message may hold, counted in its bytes before anything is unpacked: an
 * empty element takes two bytes on the wire and a hundred in memory, so that 16 MiB of them would
 * take a gigabyte, and seconds of the loop. */
#ifndef FLOTILLA_RPC_MESSAGE_LIMITS_H
#define FLOTILLA_RPC_MESSAGE_LIMITS_H

#include <protobuf-c/protobuf-c.h>

#include "base/containers/arena.h"
#include "base/slice.h"
#include "base/status.h"

/* A little more than what is allowed passes here, so that the service says which limit it is. */
#define RPC_MESSAGE_SLACK 64U
/* The most fields of one guard or operation, itself included: an add with both bounds. */
#define RPC_MESSAGE_PART_FIELDS 12U

struct rpc_message_limits {
    const ProtobufCMessageDescriptor *type;
    size_t bytes_max;      /* of the whole message */
    uint32_t elements_max; /* of repeated fields, at all depths together */
    uint32_t fields_max;   /* of all fields, the elements included */
};

/* The row of a type (the table is in the .c file). Every type of flotilla.v1 that is received has
 * one, there or in a layer's table; other packages' have bounds in common. */
struct rpc_message_limits rpc_message_limits_of(const ProtobufCMessageDescriptor *type);
/* The rows from 0 on; NULL after the last. */
const struct rpc_message_limits *rpc_message_limits_at(size_t idx);

/* TOO_LARGE: `error` names the type and the bound that it passes. INVALID: such bytes are no
 * message, give a field that holds a single message twice, or have a zero byte in a string of
 * flotilla.v1. */
enum status rpc_message_check(const struct rpc_message_limits *limits,
                              const ProtobufCMessageDescriptor *type, struct slice bytes,
                              struct buf *error) MUST_CHECK;

/* As the functions of message.h, for a type whose row is in a layer's table. */
enum status rpc_message_unpack_request_within(struct arena *arena, struct rpc_message_limits limits,
                                              struct slice bytes, struct buf *error,
                                              ProtobufCMessage **ret_message) MUST_CHECK;
enum status rpc_message_unpack_response_within(struct arena *arena,
                                               struct rpc_message_limits limits, struct slice bytes,
                                               struct buf *error,
                                               ProtobufCMessage **ret_message) MUST_CHECK;

#endif
