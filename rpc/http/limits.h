/* The bounds of the HTTP port. A connection has one request at a time, so the bound on connections
 * is also that on requests. */
#ifndef FLOTILLA_RPC_HTTP_LIMITS_H
#define FLOTILLA_RPC_HTTP_LIMITS_H

/* Beyond, a connection ends to make room (connections.h). A browser opens six. */
#define HTTP_CONNECTIONS_MAX 64u
/* Between two rounds of serving those that are there. */
#define HTTP_ACCEPTS_PER_TURN 8u
/* For the request line and the headers. */
#define HTTP_CONNECTION_BYTES (32u * 1024u)
/* For all that a client sends in the handshake, with its certificate chain. */
#define HTTP_HANDSHAKE_BYTES_MAX (32u * 1024u)

/* For the handshake and the first request, however often a byte comes. */
#define HTTP_FIRST_REQUEST_US 10000000u
/* For reading an answer and sending the next request: above a scrape interval of a minute. */
#define HTTP_NEXT_REQUEST_US 75000000u
/* A request that the loop has not taken by then is answered 503. */
#define HTTP_LOOP_DEADLINE_US 2000000u
/* How often these deadlines are looked at, while there are connections. */
#define HTTP_SWEEP_MS 100

#endif
