/* How calls of the service KV wait for memory, and send large answers. Threads: the loop thread. */
#ifndef FLOTILLA_ETCD_SERVER_ANSWERS_H
#define FLOTILLA_ETCD_SERVER_ANSWERS_H

#include "layers/etcd/server/call.h"

/* As etcd_kv_serve, after filling in the fields on answers. */
void gateway_run_kv(const struct gateway_call *call, struct etcd_kv_call kv);
/* Ends the calls that wait for memory. */
void gateway_end_pauses(struct gateway *gateway);

#endif
