/* How an activity and its client are named, wherever operators see them. Threads: any. */
#ifndef FLOTILLA_RPC_ACTIVITY_NAMES_H
#define FLOTILLA_RPC_ACTIVITY_NAMES_H

#include <inttypes.h>

#include "base/access/caller.h"
#include "base/containers/arena.h"
#include "base/json.h"

#define RPC_ACTIVITY_ID_FORMAT "%016" PRIx64

/* Of the id by which nodes know a transaction or a claim. 0 of an empty one. */
uint64_t rpc_activity_id_of_txn(struct slice id);
/* False: the text is not 16 hexadecimal digits. */
bool rpc_activity_id_parse(const char *text, uint64_t *ret_id) MUST_CHECK;
void rpc_activity_id_add_json(cJSON *parent, const char *name, uint64_t id);

/* Appends " of " and the caller, unless nothing is known of it. */
void rpc_caller_append_of(const struct caller *caller, struct buf *out);
/* Adds {user, address, name}, each null if it is not known; or null if none is. */
void rpc_caller_add_json(cJSON *parent, const char *name, const struct caller *caller);

struct Flotilla__V1__Caller;
/* In the arena. NULL stands for a caller of which nothing is known. */
struct Flotilla__V1__Caller *rpc_caller_to_proto(struct arena *arena, const struct caller *caller);
struct caller rpc_caller_from_proto(const struct Flotilla__V1__Caller *message);

#endif
