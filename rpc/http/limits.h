/* The bounds of the HTTP port. A connection has one request at a time, so the bound on connections
 * is also that on requests. */
#ifndef FLOTILLA_RPC_HTTP_LIMITS_H
#define FLOTILLA_RPC_HTTP_LIMITS_H

#include "rpc/security/tls/certificate.h"

/* Beyond, a connection ends to make room (connections.h). A browser opens six. */
#define HTTP_CONNECTIONS_MAX 64u
/* It takes at most one in so many of the descriptors for connections
 * (base/resources/descriptors.h). */
#define HTTP_DESCRIPTORS_DIVISOR 4u
/* The hosts from which a request was admitted last. */
#define HTTP_KNOWN_HOSTS_MAX 256u
/* When room is made, a stranger's connection from any other host counts so many times. */
#define HTTP_UNKNOWN_HOST_WEIGHT 8u
/* Between two rounds of serving those that are there. */
#define HTTP_ACCEPTS_PER_TURN 8u
/* For the request line and the headers. */
#define HTTP_CONNECTION_BYTES (32u * 1024u)
/* For all that a client sends in the handshake, with its certificate chain. */
#define HTTP_HANDSHAKE_BYTES_MAX (32u * 1024u)
/* For all that a client sends over TLS, records' frames included, until a request is admitted. */
#define HTTP_TLS_BYTES_PER_REQUEST_MAX (HTTP_HANDSHAKE_BYTES_MAX + HTTP_CONNECTION_BYTES)
/* A shorter read counts as this much, since each record takes time, however small. */
#define HTTP_TLS_READ_BYTES_MIN 64u

/* A client's chain: its own certificate, the intermediates and the root. Decoding one takes time
 * that grows with the square of its size. Usual RSA keys are far below these bounds. */
#define HTTP_CERTIFICATES_MAX (CERTIFICATE_INTERMEDIATES_MAX + 2u)
#define HTTP_CERTIFICATE_BYTES_MAX (4u * 1024u)
#define HTTP_RSA_BITS_MAX 16384u
#define HTTP_RSA_EXPONENT_BYTES_MAX 8u

/* For the handshake and the first request, however often a byte comes. */
#define HTTP_FIRST_REQUEST_US 10000000u
/* For reading an answer and sending the next request: above a scrape interval of a minute. */
#define HTTP_NEXT_REQUEST_US 75000000u
/* A request that the loop has not taken by then is answered 503. */
#define HTTP_LOOP_DEADLINE_US 2000000u
/* How often these deadlines are looked at, while there are connections. */
#define HTTP_SWEEP_MS 100
/* After each so many turns in a row in which nothing happened, the thread waits 1 ms longer. */
#define HTTP_IDLE_TURNS_PER_MS 4u

/* ---- a port with an API (api.h) ---- */
#define HTTP_API_CONNECTIONS_MAX 128U
/* Its connections take at most one in so many bytes of the clients' memory. */
#define HTTP_API_MEMORY_DIVISOR 16U
/* Of a body, before the handler has checked who sends it. */
#define HTTP_API_UNVETTED_BYTES_MAX 8192U
/* Connections from a shared port that the HTTP thread has yet to take. */
#define HTTP_API_ADOPTED_MAX 256U
#define HTTP_API_WRITE_BYTES 65536U
/* A connection that waits so long for its client is closed. */
#define HTTP_API_IDLE_US 60000000U
/* How often a quiet connection checks that its client is still there. */
#define HTTP_API_PROBE_US 200000U

#endif
