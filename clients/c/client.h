/* A client whose calls block: it runs its loop while a call waits, and only then. The functions of
 * flotilla.h and the commands `get`, `put`, `delete`, `scan` and `write` are both made of it.
 *
 * Threads: one at a time, but for library_client_interrupt. */
#ifndef FLOTILLA_RPC_LIBRARY_CLIENT_H
#define FLOTILLA_RPC_LIBRARY_CLIENT_H

#include "clients/c/route.h"

#define LIBRARY_FOR_EVER_US (UINT64_MAX / 2)

struct library_client;

/* Borrows the loop. Errors as library_route_new. */
enum status library_client_new(struct rpc_loop *loop, const struct library_route_config *config,
                               struct buf *error, struct library_client **ret_client) MUST_CHECK;
void library_client_free(struct library_client *client); /* NULL is fine */
/* Takes another route to routers. What is under way fails as with a lost connection. Not within a
 * callback. */
void library_client_move(struct library_client *client, const struct library_route_config *config);

uint64_t library_client_now_us(const struct library_client *client);
/* Follow a submission with library_client_await. */
struct router_port library_client_port(struct library_client *client);
/* NULL: an interruption has closed it. */
struct library_route *library_client_route(struct library_client *client);

/* Until the route is ready or has failed, for `timeout_us` at most. As library_route_failure. */
enum router_code library_client_probe(struct library_client *client, uint64_t timeout_us,
                                      struct buf *why);
/* Until *done. False: the time is over, or the client is interrupted. */
bool library_client_wait(struct library_client *client, const bool *done, uint64_t timeout_us);
bool library_client_pause(struct library_client *client,
                          uint64_t pause_us); /* false: interrupted */
/* Until the callback of a request has set *answered. Its deadline or an interruption sees to that.
 */
void library_client_await(struct library_client *client, const bool *answered);
/* Before the loop stands still: lets locks be released, for half a second at most. What is left
 * then goes on with the next call, or is ended by the nodes. */
void library_client_drain(struct library_client *client);

/* Any thread. Waits end. Requests that are under way are answered UNKNOWN or UNAVAILABLE, and later
 * ones UNAVAILABLE. */
void library_client_interrupt(struct library_client *client);
bool library_client_interrupted(const struct library_client *client);

#endif
