/* The names under which a port without TLS shows data. Any web page can make its own name lead to
 * the port (DNS rebinding), but the browser then sends that name as the Host. Threads: any. */
#ifndef FLOTILLA_RPC_HTTP_HOSTS_H
#define FLOTILLA_RPC_HTTP_HOSTS_H

#include "base/slice.h"

/* `host` is HOST or HOST:PORT, and so is each item of `list`, with commas between them. Ports, case
 * and a final dot make no difference. */
bool http_host_is_listed(struct slice host, struct slice list);
/* An IP address or localhost, which no stranger can point elsewhere. */
bool http_host_is_fixed(struct slice host);
/* The first item that names no single host, such as a URL or a pattern. Empty: there is none. */
struct slice http_hosts_first_invalid(const char *list);

#endif
