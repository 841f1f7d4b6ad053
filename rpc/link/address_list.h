/* The servers that a client was given, one by one. base/address.h checks them. */
#ifndef FLOTILLA_RPC_LINK_ADDRESS_LIST_H
#define FLOTILLA_RPC_LINK_ADDRESS_LIST_H

#include <stdint.h>

struct rpc_address_list {
    char **items;
    uint32_t count; /* at least 1 */
};

/* Copies the comma-separated addresses. An empty one counts too, and fails when it is dialled. */
void rpc_address_list_init(struct rpc_address_list *list, const char *addresses);
void rpc_address_list_done(struct rpc_address_list *list);

#endif
