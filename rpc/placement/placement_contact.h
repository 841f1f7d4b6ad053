/* What a client of placement knows of its contact with the members. Threads: the loop thread. */
#ifndef FLOTILLA_RPC_PLACEMENT_CONTACT_H
#define FLOTILLA_RPC_PLACEMENT_CONTACT_H

#include "base/slice.h"

struct placement_client;

/* How many calls any member has answered, even if only to say that it does not lead. */
uint64_t placement_client_answers(const struct placement_client *client);
/* Appends "HOST:PORT," for each member. */
void placement_client_list_members(const struct placement_client *client, struct buf *out);

#endif
