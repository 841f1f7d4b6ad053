/* Which member of placement is asked: a list of addresses, and for each purpose a cursor at the
 * one that answered last.
 *
 * Who does not lead says where the leading member is, and that one is asked next, be it in the list
 * that this process was started with or not: members come and go. Unless it has just failed to
 * answer: until the others have elected, they name the one that is gone. Then the next in the list
 * is asked. */
#include "rpc/placement/placement_client_internal.h"

/* About as long as an election takes at most. */
#define FAILED_US (1000u * 1000u)

void placement_client_hear_leader(struct placement_client *client, struct placement_cursor *cursor,
                                  struct slice address) {
    if (address.len == 0) return;
    placement_client_learn(client, address);
    cursor->named = placement_client_find(client, address);
}

/* The given addresses are never retired, so there is one. */
static uint32_t next_in_list(const struct placement_client *client, uint32_t at) {
    do
        at = (at + 1) % client->member_count;
    while (client->roster.retired[at]);
    return at;
}

void placement_client_move_on(struct placement_client *client, struct placement_cursor *cursor,
                              uint32_t asked, bool failed) {
    uint64_t now_us = rpc_loop_now_us(client->loop);
    uint32_t named = cursor->named;
    cursor->named = PLACEMENT_CLIENT_MEMBERS_MAX;
    if (failed) cursor->failed_us[asked] = now_us;
    if (cursor->at != asked) return; /* another call has moved it */
    bool gone = named < client->member_count && cursor->failed_us[named] &&
                now_us - cursor->failed_us[named] < FAILED_US;
    cursor->at = named < client->member_count && !gone ? named : next_in_list(client, asked);
}
