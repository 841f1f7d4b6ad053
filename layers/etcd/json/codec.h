/* etcd's messages as JSON: bytes are base64, integers are strings (numbers are read too), enums are
 * names (or numbers), defaults are left out, and unknown members are ignored. Any thread. */
#ifndef FLOTILLA_ETCD_JSON_CODEC_H
#define FLOTILLA_ETCD_JSON_CODEC_H

#include <protobuf-c/protobuf-c.h>

#include "base/json.h"
#include "base/status.h"

/* Appends the encoded message to `wire`. No text at all is the empty message. INVALID, with a
 * sentence in `error`: the text is no such message. */
enum status etcd_json_parse(const ProtobufCMessageDescriptor *type, struct slice text,
                            struct buf *wire, struct buf *error) MUST_CHECK;

/* Adds the fields of an encoded message to `object`. INVALID: the bytes are no such message. */
enum status etcd_json_render(const ProtobufCMessageDescriptor *type, struct slice wire,
                             cJSON *object) MUST_CHECK;

#endif
