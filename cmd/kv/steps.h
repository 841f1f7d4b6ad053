/* Small requests of commands that move history. Each returns an exit code, and has said why unless
 * that is CMD_OK. */
#ifndef FLOTILLA_CMD_KV_STEPS_H
#define FLOTILLA_CMD_KV_STEPS_H

#include "cmd/kv/kv.h"
#include "rpc/kv/client/cluster_facts.h"

struct kv_found {
    struct buf value;
    uint64_t version; /* 0: the key is absent */
    uint64_t as_of;   /* the cluster's time */
};

/* Reads a key now. `found` is zeroed or was used before. The caller frees its value. */
int kv_find(struct kv_session *session, struct slice key, struct kv_found *found);
int kv_ask_facts(struct kv_session *session, const char *command,
                 struct kv_cluster_facts *ret_facts);

#endif
