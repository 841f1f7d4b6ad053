/* A client's side of LeaseRequest and LeaseResponse (kv.proto), as plain structs in an arena. */
#ifndef FLOTILLA_RPC_KV_LEASE_CLIENT_H
#define FLOTILLA_RPC_KV_LEASE_CLIENT_H

#include "leases/leases.h"

struct kv_lease {
    int64_t id;
    uint64_t ttl_ms, left_ms;
    const char *refusal;
    size_t give_back_count;
    struct txn_op *give_back;
    size_t step_count;
    struct txn_op *steps;
    struct lease_steps on_release, on_lapse;
    struct slice refused_key; /* with `refusal`; empty: not known */
};

struct kv_lease_answer {
    enum lease_result result;
    struct kv_lease lease;
    const struct txn_outcome *outcome; /* of its write; NULL: none */
    const char *refusal;               /* the same in words */
    size_t key_count, list_count;
    struct slice *keys;
    struct kv_lease *list;
    bool more, others_left_out;
    int64_t resume_id; /* of a list with `more`: the next page's `id` */
    enum lease_hold_state state;
    bool steps_skipped;
    struct slice refused_key;
    struct router_once_reply once; /* with `outcome` */
};

const char *kv_lease_method(enum lease_op op); /* static */
struct slice kv_lease_pack(struct arena *arena, const struct lease_request *request);
/* NULL: `error` says why. */
const struct kv_lease_answer *kv_lease_unpack(struct arena *arena, struct slice bytes,
                                              struct buf *error);

/* The same without the bytes, for a Pipe. Both results borrow from their source. */
struct Flotilla__V1__LeaseRequest;
struct Flotilla__V1__LeaseResponse;
struct Flotilla__V1__LeaseRequest *kv_lease_to_proto(struct arena *arena,
                                                     const struct lease_request *request);
const struct kv_lease_answer *kv_lease_from_proto(struct arena *arena,
                                                  const struct Flotilla__V1__LeaseResponse *in,
                                                  struct buf *error);

/* For people and JSON: "open", "confirmed" and so on. Static; NULL: it was not told. */
const char *kv_hold_state_name(enum lease_hold_state state);
/* Why a call has found no open hold, as the end of a sentence about it. Static. */
const char *kv_hold_absence(enum lease_hold_state state);
/* A repeated reservation is answered as done, whatever has become of its hold since. In these
 * states, its caller must not count on the amounts. */
bool kv_hold_is_lost(enum lease_hold_state state);
const char *kv_hold_loss(enum lease_hold_state state); /* as kv_hold_absence, of such a hold */

#endif
