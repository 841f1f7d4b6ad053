/* Connections are let in while there is room for them, and refused while there is none.
 * Threads: any. */
#ifndef FLOTILLA_RPC_REPLACED_FUNCTIONS_ACCEPT4_H
#define FLOTILLA_RPC_REPLACED_FUNCTIONS_ACCEPT4_H

#include <stdint.h>

/* Holds a descriptor back, to be able to refuse when there is no other. Idempotent. */
void rpc_accept_prepare(void);

#endif
