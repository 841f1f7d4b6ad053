/* Between libmicrohttpd's messages and ours. Threads: the HTTP thread. */
#ifndef FLOTILLA_RPC_HTTP_MESSAGE_H
#define FLOTILLA_RPC_HTTP_MESSAGE_H

#include <microhttpd.h>

#include "rpc/http/request.h"

/* Whether the headers announce one. */
bool http_message_has_body(struct MHD_Connection *mhd);
/* Fills in the path, the parameters and the headers that we look at. */
void http_message_read(struct MHD_Connection *mhd, const char *path, struct http_request *request);

/* Both have the headers that every answer has. The caller destroys the result. */
struct MHD_Response *http_message_from_answer(struct http_request *request);
/* The connection ends with it. */
struct MHD_Response *http_message_from_failure(unsigned code, const char *text);

#endif
