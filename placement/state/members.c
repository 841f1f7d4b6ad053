/* The replicated records of placement's members. */
#include "placement/state/members.h"

#include <inttypes.h>

#include "base/assert.h"

struct placement_member *placement_member_of(struct placement_members *members,
                                             uint64_t member_id) {
    for (uint32_t i = 0; i < members->count; i++)
        if (members->items[i].member_id == member_id) return &members->items[i];
    return NULL;
}

static struct placement_member *member_by_uuid(struct placement_members *members,
                                               const struct placement_uuid *uuid) {
    for (uint32_t i = 0; i < members->count; i++)
        if (memcmp(members->items[i].uuid.bytes, uuid->bytes, sizeof(uuid->bytes)) == 0)
            return &members->items[i];
    return NULL;
}

/* ---- bytes ---- */

static void encode_text(struct buf *out, const char *text) {
    encode_bytes(out, slice_from_text(text));
}

static void decode_text(struct decoder *in, char *into, size_t size) {
    struct slice text = decode_bytes(in);
    if (in->failed || text.len >= size || (text.len > 0 && memchr(text.data, 0, text.len))) {
        in->failed = true;
        return;
    }
    if (text.len > 0) memcpy(into, text.data, text.len);
    into[text.len] = '\0';
}

static void decode_uuid(struct decoder *in, struct placement_uuid *uuid) {
    struct slice bytes = decode_fixed(in, sizeof(uuid->bytes));
    if (bytes.len == sizeof(uuid->bytes)) memcpy(uuid->bytes, bytes.data, sizeof(uuid->bytes));
}

static enum placement_member_fate decode_fate(struct decoder *in) {
    uint8_t fate = decode_u8(in);
    if (fate > PLACEMENT_MEMBER_FORCED) in->failed = true;
    return (enum placement_member_fate)fate;
}

void placement_members_encode(struct buf *out, const struct placement_members *members) {
    encode_varint(out, members->next_id);
    encode_varint(out, members->count);
    for (uint32_t i = 0; i < members->count; i++) {
        const struct placement_member *member = &members->items[i];
        encode_varint(out, member->member_id);
        buf_append(out, slice_make(member->uuid.bytes, sizeof(member->uuid.bytes)));
        encode_varint(out, member->command_version);
        encode_u8(out, (uint8_t)member->fate);
        encode_text(out, member->address);
        encode_text(out, member->name);
    }
}

void placement_members_decode(struct decoder *in, struct placement_members *ret_members) {
    struct placement_members members = {.next_id = decode_varint(in)};
    uint64_t count = decode_varint(in), last = 0;
    if (count > PLACEMENT_MEMBER_RECORDS_MAX) in->failed = true;
    for (uint64_t i = 0; i < count && !in->failed; i++) {
        struct placement_member *member = &members.items[members.count++];
        member->member_id = decode_varint(in);
        decode_uuid(in, &member->uuid);
        member->command_version = (uint32_t)decode_varint(in);
        member->fate = decode_fate(in);
        decode_text(in, member->address, sizeof(member->address));
        decode_text(in, member->name, sizeof(member->name));
        if (member->member_id <= last || member->member_id >= members.next_id) in->failed = true;
        last = member->member_id;
    }
    if (!in->failed) *ret_members = members;
}

void placement_members_check(const struct placement_members *members) {
    ASSERT_CMP(members->count, <=, PLACEMENT_MEMBER_RECORDS_MAX);
    for (uint32_t i = 0; i < members->count; i++) {
        ASSERT_CMP(members->items[i].member_id, <, members->next_id);
        if (i > 0) ASSERT_CMP(members->items[i - 1].member_id, <, members->items[i].member_id);
    }
}

void placement_member_command_encode(struct buf *out,
                                     const struct placement_member_command *command) {
    encode_u8(out, (uint8_t)command->change);
    encode_varint(out, command->member_id);
    encode_u8(out, (uint8_t)command->fate);
    if (command->change != PLACEMENT_MEMBER_SET) return;
    encode_varint(out, command->id_floor);
    encode_u8(out, command->founder);
    buf_append(out, slice_make(command->uuid.bytes, sizeof(command->uuid.bytes)));
    encode_varint(out, command->command_version);
    encode_bytes(out, command->address);
    encode_bytes(out, command->name);
}

void placement_member_command_decode(struct decoder *in,
                                     struct placement_member_command *ret_command) {
    struct placement_member_command command = {
        .change = (enum placement_member_change)decode_u8(in), .member_id = decode_varint(in)};
    command.fate = decode_fate(in);
    if (command.change == PLACEMENT_MEMBER_SET) {
        command.id_floor = decode_varint(in);
        command.founder = decode_u8(in) != 0;
        decode_uuid(in, &command.uuid);
        command.command_version = (uint32_t)decode_varint(in);
        command.address = decode_bytes(in);
        command.name = decode_bytes(in);
        if (command.address.len > PLACEMENT_ADDRESS_BYTES_MAX ||
            command.name.len > PLACEMENT_MEMBER_NAME_BYTES_MAX || command.id_floor >= UINT32_MAX ||
            (command.founder && (!command.member_id || command.member_id > command.id_floor)))
            in->failed = true;
    } else if ((command.change != PLACEMENT_MEMBER_LEAVE &&
                command.change != PLACEMENT_MEMBER_ERASE) ||
               !command.member_id) {
        in->failed = true;
    }
    *ret_command = command;
}

/* ---- applying ---- */

static void set_text(char *into, size_t size, struct slice text) {
    ASSERT_CMP(text.len, <, size);
    if (text.len > 0) memcpy(into, text.data, text.len);
    into[text.len] = '\0';
}

/* Whoever was told of at this address is not there any more: its place is the newcomer's. */
static void replace_at_address(struct placement_members *members,
                               const struct placement_member *newcomer) {
    for (uint32_t i = 0; i < members->count && newcomer->address[0]; i++) {
        struct placement_member *other = &members->items[i];
        if (other == newcomer || strcmp(other->address, newcomer->address) != 0) continue;
        if (other->fate == PLACEMENT_MEMBER_STAYS) other->fate = PLACEMENT_MEMBER_REPLACED;
        other->address[0] = '\0';
    }
}

static struct placement_member *add_member(struct placement_members *members,
                                           const struct placement_member_command *command) {
    if (members->next_id <= command->id_floor) members->next_id = command->id_floor + 1;
    uint64_t member_id = command->member_id ? command->member_id : members->next_id++;
    uint32_t at = members->count++;
    for (; at > 0 && members->items[at - 1].member_id > member_id; at--)
        members->items[at] = members->items[at - 1];
    members->items[at] = (struct placement_member){.member_id = member_id, .uuid = command->uuid};
    return &members->items[at];
}

/* The id that is claimed is this directory's, or nobody's yet who votes. */
static bool may_claim(struct placement_members *members,
                      const struct placement_member_command *command,
                      const struct placement_member *same) {
    if (!command->member_id) return true;
    if (same) return same->member_id == command->member_id;
    return command->founder && !placement_member_of(members, command->member_id);
}

static enum status apply_set(struct placement_members *members,
                             const struct placement_member_command *command,
                             uint64_t *ret_member_id, struct buf *text) {
    struct placement_member *member = member_by_uuid(members, &command->uuid);
    if (!may_claim(members, command, member)) {
        if (text)
            buf_printf(text,
                       "placement member %" PRIu64
                       " has been removed, or its id belongs to another "
                       "directory: start it with an empty --data-dir and --join",
                       command->member_id);
        return STATUS_MISMATCH;
    }
    if (!member && members->count == PLACEMENT_MEMBER_RECORDS_MAX) {
        if (text)
            buf_printf(text,
                       "placement has %u members already, counting standbys and those that are "
                       "leaving: remove one first (flotilla admin members remove)",
                       members->count);
        return STATUS_TOO_LARGE;
    }
    if (!member) member = add_member(members, command);
    member->command_version = command->command_version;
    if (command->address.len > 0)
        set_text(member->address, sizeof(member->address), command->address);
    set_text(member->name, sizeof(member->name), command->name);
    replace_at_address(members, member);
    *ret_member_id = member->member_id;
    return STATUS_OK;
}

static enum status apply_erase(struct placement_members *members, uint64_t member_id) {
    struct placement_member *member = placement_member_of(members, member_id);
    if (!member || member->fate == PLACEMENT_MEMBER_STAYS) return STATUS_NOT_FOUND;
    uint32_t at = (uint32_t)(member - members->items);
    for (members->count--; at < members->count; at++)
        members->items[at] = members->items[at + 1];
    return STATUS_OK;
}

enum status placement_members_apply(struct placement_members *members,
                                    const struct placement_member_command *command,
                                    uint64_t *ret_member_id, struct buf *text) {
    if (command->change == PLACEMENT_MEMBER_SET)
        return apply_set(members, command, ret_member_id, text);
    if (command->change == PLACEMENT_MEMBER_ERASE) return apply_erase(members, command->member_id);
    struct placement_member *member = placement_member_of(members, command->member_id);
    if (!member) return STATUS_NOT_FOUND;
    /* A replaced one may be removed without waiting for its successor; never the other way. */
    if (command->fate > member->fate) member->fate = command->fate;
    return STATUS_OK;
}
