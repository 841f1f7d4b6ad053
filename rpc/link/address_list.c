#include "rpc/link/address_list.h"

#include <string.h>

#include "base/memory.h"

/* All items lie in one copy of the text, which begins with the first. */
void rpc_address_list_init(struct rpc_address_list *list, const char *addresses) {
    list->count = 1;
    for (const char *at = addresses; *at; at++)
        list->count += *at == ',';
    list->items = memory_zalloc(list->count * sizeof(char *));
    char *rest = memory_copy_text(addresses);
    for (uint32_t i = 0; i < list->count; i++)
        list->items[i] = strsep(&rest, ",");
}

void rpc_address_list_done(struct rpc_address_list *list) {
    if (list->items) memory_free(list->items[0]);
    memory_free(list->items);
    *list = (struct rpc_address_list){0};
}
