/* The HTTP thread's side of an API's calls (api.h). */
#ifndef FLOTILLA_RPC_HTTP_CALL_H
#define FLOTILLA_RPC_HTTP_CALL_H

#include "rpc/http/connections.h"
#include "rpc/http/exchange.h"

void http_call_begin(struct http_connection *connection, struct http_exchange *exchange,
                     const char *path, bool is_post);
/* A piece of the body has come, or with `*len` 0 its end. Sets `*len` to what is left over. */
enum MHD_Result http_call_receive(struct http_connection *connection, const char *piece,
                                  size_t *len);
/* The loop has ended its turn. */
void http_call_resume(struct http_connection *connection);
/* Leaves the connection's call, if it has one, to the loop for good. */
void http_call_end(struct http_connection *connection);

#endif
