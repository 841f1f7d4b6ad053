/* The method LeaseKeepAlive. Threads: the loop thread. */
#ifndef FLOTILLA_ETCD_SERVER_KEEP_ALIVE_H
#define FLOTILLA_ETCD_SERVER_KEEP_ALIVE_H

#include "layers/etcd/server/call.h"

/* Adds the method to the gateway's server. */
struct gateway_keepers *gateway_keepers_new(struct gateway *gateway);
void gateway_keepers_free(struct gateway_keepers *all); /* after that server */

#endif
