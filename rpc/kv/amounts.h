/* Amounts in the messages of kv.proto: a field of 64 bits, or its wide twin of decimal text. */
#ifndef FLOTILLA_RPC_KV_AMOUNTS_H
#define FLOTILLA_RPC_KV_AMOUNTS_H

#include "base/containers/arena.h"
#include "txn/number.h"

/* A protobuf string in the arena. */
char *kv_amount_text(struct arena *arena, txn_amount amount);
/* Sets the narrow field if the amount fits there, else the wide one. */
void kv_amount_to_proto(struct arena *arena, txn_amount amount, int64_t *narrow, char **wide);
/* False: the text is no amount, or both are given; a sentence is appended to `error`, unless that
 * is NULL. */
bool kv_amount_from_proto(int64_t narrow, const char *wide, txn_amount *ret_amount,
                          struct buf *error);

#endif
