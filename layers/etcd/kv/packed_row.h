/* A row as one element of RangeResponse.kvs, in protobuf's encoding. Lists spend much of their time
 * here, and protobuf-c would need a message for each row and three passes over it. */
#ifndef FLOTILLA_ETCD_KV_PACKED_ROW_H
#define FLOTILLA_ETCD_KV_PACKED_ROW_H

#include "range/protocol/request.h"

size_t etcd_packed_row_bytes(const struct range_row *row, bool keys_only);
/* Writes so many bytes, and returns their end. `ret_key` is the key among them. */
uint8_t *etcd_packed_row_write(uint8_t *at, const struct range_row *row, bool keys_only,
                               struct slice *ret_key);

#endif
