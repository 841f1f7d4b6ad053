/* Which member of placement is asked: a list of addresses, and for each purpose a cursor at the
 * one that answered last.
 *
 * Who does not lead says where the leading member is, and that one is asked next, be it in the list
 * that this process was started with or not: members come and go. Unless it has just failed to
 * answer: until the others have elected, they name the one that is gone. Then the next in the list
 * is asked. */
#include "base/address.h"
#include "base/assert.h"
#include "rpc/placement_client_internal.h"
#include "rpc/wire.h"

/* About as long as an election takes at most. */
#define FAILED_US (1000u * 1000u)

#define OUTCOME 1u /* field of every response */
#define LEADER 4u  /* of an outcome */

static uint32_t find(const struct placement_client *client, struct slice address) {
    uint32_t at = 0;
    while (at < client->member_count &&
           !slice_equal(slice_from_text(rpc_client_address(client->members[at])), address))
        at++;
    return at;
}

void placement_client_add(struct placement_client *client, struct slice address) {
    char text[ADDRESS_BYTES_MAX + 1];
    ASSERT(address.len < sizeof(text) && client->member_count < PLACEMENT_CLIENT_MEMBERS_MAX);
    memcpy(text, address.data, address.len);
    text[address.len] = '\0';
    struct rpc_client *member = rpc_client_new(client->loop, text);
    rpc_client_expect(member, "placement");
    client->members[client->member_count++] = member;
}

void placement_client_learn(struct placement_client *client, struct slice address) {
    if (client->member_count < PLACEMENT_CLIENT_MEMBERS_MAX &&
        !address_parse(address, ADDRESS_TO_DIAL, NULL) &&
        find(client, address) == client->member_count)
        placement_client_add(client, address);
}

void placement_client_hear_leader(struct placement_client *client, struct placement_cursor *cursor,
                                  struct slice address) {
    if (address.len == 0) return;
    placement_client_learn(client, address);
    cursor->named = find(client, address);
}

static struct slice field_of(struct slice message, uint64_t number) {
    struct decoder in = decoder_make(message);
    struct rpc_wire_field field;
    while (rpc_wire_next(&in, &field))
        if (field.number == number && field.type == RPC_WIRE_BYTES) return field.bytes;
    return SLICE_EMPTY;
}

void placement_client_hear_response(struct placement_client *client, struct slice response) {
    placement_client_hear_leader(client, &client->cursor,
                                 field_of(field_of(response, OUTCOME), LEADER));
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
    cursor->at = named < client->member_count && !gone ? named : (asked + 1) % client->member_count;
}
