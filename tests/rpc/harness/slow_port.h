/* A port in front of a server that makes each connection wait before its first byte is passed on:
 * as a server does that has a crowd to greet, or a long way with TLS. It has a thread of its own.
 */
#ifndef FLOTILLA_TESTS_RPC_SLOW_PORT_H
#define FLOTILLA_TESTS_RPC_SLOW_PORT_H

#include <stdint.h>

struct slow_port;

/* `target` is 127.0.0.1:PORT. Only for small messages: one that does not fit a socket blocks. */
struct slow_port *slow_port_new(const char *target, uint32_t delay_ms);
const char *slow_port_address(const struct slow_port *port);
void slow_port_free(struct slow_port *port); /* ends its connections */

#endif
