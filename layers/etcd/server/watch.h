/* etcd's Watch service, over etcd/watch/. Threads: the loop thread. */
#ifndef FLOTILLA_ETCD_SERVER_WATCH_H
#define FLOTILLA_ETCD_SERVER_WATCH_H

#include "layers/etcd/server/call.h"

struct gateway_watches;

/* Adds the method to the gateway's server. */
struct gateway_watches *gateway_watches_new(struct gateway *gateway);
void gateway_watches_free(struct gateway_watches *watches); /* after the server */
/* As etcd_watch_hub_note_read. */
void gateway_watches_note_read(struct gateway_watches *watches, struct slice key, int64_t revision);

#endif
