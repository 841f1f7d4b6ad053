/* Recognizes the calls that belong to a series (rpc/activity/series.h), and refuses those of one
 * that has been ended. Threads: the loop thread. */
#ifndef FLOTILLA_RPC_KV_CALL_SERIES_H
#define FLOTILLA_RPC_KV_CALL_SERIES_H

#include "rpc/kv/service_internal.h"

/* As kv_access_submit, for a unary call or a call of a Pipe. */
void kv_series_submit(const struct kv_caller *caller, const struct router_request *request,
                      router_done_fn *done, void *ctx);
/* The id of the activity whose claims have this request id and this age. */
uint64_t kv_activity_id_of_attempt(const struct kv_caller *caller, struct slice request_id,
                                   uint64_t age);

#endif
