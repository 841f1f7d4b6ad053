/* A client of flotilla.v1.Ledger, for programs that live on a loop. Requests and replies are those
 * of layers/ledger/ledger.h. TLS and the login are the loop's. clients/c/ledger_caller.h has a call
 * that blocks.
 *
 * A call is repeated until it is answered or its deadline comes (rpc/link/unary_caller.h).
 * Concurrent transfers share a pipe (rpc/kv/client/joiner.h).
 *
 * A request that can have a change id, but lacks one, gets a random one.
 *
 * A reply is what the server's ledger_submit gave, with these differences:
 *   - FAILED has `failure.code` ROUTER_UNKNOWN if an attempt may have changed something, and
 *     otherwise ROUTER_UNAVAILABLE. After such an attempt, a call that ends INVALID, DENIED or
 *     DAMAGED is FAILED too.
 *   - `failure.reason` is that of the last attempt. A standby's refusal ends the call as INVALID,
 *     with REASON_STANDBY.
 *   - A record has no digest, no `released` amounts, and a `moment_ms` only if it is pending.
 *   - The record of one outcome among several has only its version, unless amounts were chosen.
 *   - A list of accounts has its moment and its exactness only in their balances.
 *   - The account of a statement has only its currency, decimals and closing balances.
 * A reply is valid until the client's next callback begins, or the client is freed.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_LEDGER_RPC_CLIENT_H
#define FLOTILLA_LEDGER_RPC_CLIENT_H

#include "layers/ledger/ledger.h"
#include "rpc/grpc/loop.h"

struct ledger_client;

/* Copies the comma-separated addresses of routers or nodes. It connects on first use. */
struct ledger_client *ledger_client_new(struct rpc_loop *loop, const char *addresses);
/* The same, but each attempt is a gRPC call of its own, as with a plain stub. */
struct ledger_client *ledger_client_new_unary(struct rpc_loop *loop, const char *addresses);
/* Cancels first. Not within a callback. NULL is fine. */
void ledger_client_free(struct ledger_client *client);
/* Calls go on at these addresses. Not within a callback. */
void ledger_client_move(struct ledger_client *client, const char *addresses);
/* Answers all calls FAILED. Those callbacks must not submit. Not within a callback. */
void ledger_client_cancel(struct ledger_client *client);

/* Any `op` but LEDGER_EXPIRE_TRANSFER. The request is copied, and its `deadline_us` is on the
 * loop's clock. An opening states all terms: see ledger_usual_decimals, and a floor of 0 `is_set`.
 * The callback comes exactly once, never before this returns, and may submit. The caller bounds the
 * number of its calls. */
void ledger_client_submit(struct ledger_client *client, const struct ledger_request *request,
                          ledger_done_fn *done, void *ctx);
/* Likewise for LEDGER_MAKE_TRANSFER with up to LEDGER_BATCH_MAX transfers. A reply that is DONE has
 * `outcomes`, as that of an import has. */
void ledger_client_submit_batch(struct ledger_client *client, const struct ledger_request *request,
                                ledger_done_fn *done, void *ctx);

struct slice ledger_random_change_id(struct arena *arena);
/* Whether the call can change anything. */
bool ledger_request_changes(const struct ledger_request *request);

#endif
