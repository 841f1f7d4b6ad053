/* etcd's Txn on a few keys, written without the product's code. Answers are compared as texts. */
#ifndef FLOTILLA_TESTS_SIM_ETCD_KV_MODEL_H
#define FLOTILLA_TESTS_SIM_ETCD_KV_MODEL_H

#include "layers/etcd/caller.h"

#define KV_KEYS 8U

struct kv_state {
    int64_t revision;
    const struct kv_state *before;        /* NULL: the empty first state */
    Etcdserverpb__KeyValue rows[KV_KEYS]; /* an absent key has zeros */
};

ProtobufCBinaryData kv_key(uint32_t number); /* up to KV_KEYS, which is behind all */
/* A random operation, mostly a Txn. Puts write `value`, and some ranges read at `past`. */
Etcdserverpb__RequestOp *kv_draw(struct arena *arena, struct prng *prng, struct slice value,
                                 int64_t past);
Etcdserverpb__RequestOp *kv_read_all(struct arena *arena);
const ProtobufCMessage *kv_request_of(const Etcdserverpb__RequestOp *op);
/* Runs it on a state that begins with the rows of `state->before`, and appends the answer. */
void kv_model_run(struct kv_state *state, const Etcdserverpb__RequestOp *op, struct buf *answer);
/* Appends a response in the same form, and returns its revision. */
int64_t kv_print(const ProtobufCMessage *response, struct buf *answer);

#endif
