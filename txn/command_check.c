/* What can be said about a command without looking at any state. Run at the router (so that the
 * client hears at once) and again at the range leader before it proposes (so that nothing bad is
 * ever in a log, whoever sent it). */
#include "txn/command.h"

#include "base/log.h"
#include "txn/compare.h"
#include "txn/group/group.h"
#include "txn/journal/entry.h"
#include "txn/reserved/short_form.h"

/* How a part is called in an error: "operation 3 (key "a/b")". Kept short for keys that are
 * themselves too long. */
struct part {
    const char *what;
    uint32_t index;
    struct slice key;
    bool reserved; /* of its command */
};

static void name_part(struct buf *error, const struct part *part) {
    buf_printf(error, "%s %u (key %s): ", part->what, part->index, log_bytes(part->key));
}

static enum status check_key(const struct part *part, const char *which, struct slice key,
                             struct buf *error) {
    if (key.len == 0) {
        buf_printf(error, "%s %u: the %s is empty; keys have 1 to %u bytes", part->what,
                   part->index, which, TXN_KEY_BYTES_MAX);
        return STATUS_INVALID;
    }
    if (!txn_key_fits(key, part->reserved)) {
        name_part(error, part);
        buf_printf(error, "the %s has %zu bytes; the limit is %u", which, key.len,
                   TXN_KEY_BYTES_MAX);
        return STATUS_TOO_LARGE;
    }
    return STATUS_OK;
}

static enum status check_value(const struct part *part, struct slice value, bool tracked,
                               struct buf *error) {
    unsigned limit = tracked ? TXN_TRACKED_VALUE_BYTES_MAX : TXN_VALUE_BYTES_MAX;
    if (value.len <= limit) return STATUS_OK;
    name_part(error, part);
    buf_printf(error, "the value has %zu bytes; the limit is %u", value.len, limit);
    return STATUS_TOO_LARGE;
}

static enum status check_guard(const struct txn_command *command, uint32_t index,
                               struct buf *error) {
    const struct txn_guard *guard = &command->guards[index];
    struct part part = {
        .what = "guard", .index = index, .key = guard->key, .reserved = command->reserved};
    enum status status = check_key(&part, "key", guard->key, error);
    if (status != STATUS_OK) return status;
    switch (guard->kind) {
    case TXN_GUARD_EXISTS:
    case TXN_GUARD_ABSENT:
    case TXN_GUARD_VERSION:
        return STATUS_OK;
    case TXN_GUARD_ANCHOR:
        if (index == 0 || (command->part && command->part->members > 0)) return STATUS_OK;
        name_part(error, &part);
        buf_printf(error, "only the first guard may name the anchor");
        return STATUS_INVALID;
    case TXN_GUARD_EQUALS:
        return check_value(&part, guard->value, false, error);
    case TXN_GUARD_COMPARE:
        if (txn_compare_is_known(guard) && guard->end.len == 0)
            return check_value(&part, guard->value, true, error);
        name_part(error, &part);
        buf_printf(error, "a comparison needs one key, a target and a relation");
        return STATUS_INVALID;
    case TXN_GUARD_UNCHANGED:
        if (guard->end.len == 0) return STATUS_OK;
        if (slice_compare(guard->key, guard->end) < 0)
            return check_key(&part, "end of the interval", guard->end, error);
        name_part(error, &part);
        buf_printf(error, "the interval ends at %s, which is not after its start",
                   log_bytes(guard->end));
        return STATUS_INVALID;
    }
    name_part(error, &part);
    buf_printf(error, "unknown kind %u", (unsigned)guard->kind);
    return STATUS_INVALID;
}

static enum status check_add(const struct part *part, const struct txn_op *add, struct buf *error) {
    if (add->minimum > add->maximum) {
        name_part(error, part);
        buf_printf(error, "the lower bound ");
        txn_amount_append(error, add->minimum);
        buf_printf(error, " is above the upper bound ");
        txn_amount_append(error, add->maximum);
        return STATUS_INVALID;
    }
    if (!txn_add_takes(add, add->delta) || !txn_add_takes(add, add->minimum) ||
        !txn_add_takes(add, add->maximum)) {
        name_part(error, part);
        buf_printf(error, "an amount does not fit in 64 bits; make the add a wide one");
        return STATUS_INVALID;
    }
    if (add->journal && add->key.len > TXN_JOURNAL_COUNTER_BYTES_MAX) {
        name_part(error, part);
        buf_printf(error, "the key has %zu bytes; the limit of one with a journal is %u",
                   add->key.len, TXN_JOURNAL_COUNTER_BYTES_MAX);
        return STATUS_TOO_LARGE;
    }
    if (add->journal && add->value.len > TXN_NOTE_BYTES_MAX) {
        name_part(error, part);
        buf_printf(error, "the note has %zu bytes; the limit is %u", add->value.len,
                   TXN_NOTE_BYTES_MAX);
        return STATUS_TOO_LARGE;
    }
    return STATUS_OK;
}

static enum status check_ttl(const struct part *part, const struct txn_op *op, struct buf *error) {
    const char *wrong = NULL;
    const struct txn_op_traits *traits = txn_op_traits(op->kind);
    if (traits->operand != TXN_OPERAND_VALUE && !traits->computes)
        wrong = "a deletion takes no ttl";
    else if (op->journal)
        wrong = "a counter with a journal cannot expire; leave out the ttl";
    else if (op->tracked || txn_key_is_reserved(op->key))
        wrong = "give either a ttl or a lease";
    else if (op->ttl_ms > 0 && op->deadline_ms > 0)
        wrong = "give either a ttl or a time at which the key expires";
    else if (op->ttl_ms > 0 && (op->ttl_ms < TXN_TTL_MS_MIN || op->ttl_ms > TXN_TTL_MS_MAX))
        wrong = "a time to live must be from 1 to 9,000,000,000 seconds";
    else if (op->deadline_ms > 0 &&
             (op->deadline_ms < TXN_DEADLINE_MS_MIN || op->deadline_ms > TXN_DEADLINE_MS_MAX))
        wrong = "a key can expire from October 2001 to 3083; give the time in milliseconds since "
                "1970";
    if (!wrong) return STATUS_OK;
    name_part(error, part);
    buf_printf(error, "%s", wrong);
    return STATUS_INVALID;
}

static enum status check_clear(const struct part *part, const struct txn_op *clear,
                               struct buf *error) {
    const struct slice end = clear->value;
    const bool is_too_long =
        end.len > TXN_BOUND_BYTES_MAX || slice_compare(end, txn_reserved_start()) > 0;
    if (!is_too_long && slice_compare(clear->key, end) < 0) return STATUS_OK;
    name_part(error, part);
    if (end.len == 0)
        buf_printf(
            error,
            "the span has no end; to clear up to the last key, ask for that by name (to-last-key)");
    else if (is_too_long)
        buf_printf(error, "the end of the span has %zu bytes; the limit is %u", end.len,
                   TXN_KEY_BYTES_MAX);
    else
        buf_printf(error, "the span ends at \"%s\", which is not after its start", log_bytes(end));
    return STATUS_INVALID;
}

static enum status check_op(const struct txn_op *op, uint32_t index, bool reserved,
                            struct buf *error) {
    struct part part = {.what = "operation", .index = index, .key = op->key, .reserved = reserved};
    enum status status = check_key(&part, "key", op->key, error);
    if (status == STATUS_OK && txn_op_has_ttl(op)) status = check_ttl(&part, op, error);
    if (status != STATUS_OK) return status;
    const struct txn_op_traits *traits = txn_op_traits(op->kind);
    if (op->tracked && traits->operand != TXN_OPERAND_VALUE) {
        name_part(error, &part);
        buf_printf(error, "only a put or an insert can have a lease or be tracked");
        return STATUS_INVALID;
    }
    if (traits->operand == TXN_OPERAND_VALUE)
        return check_value(&part, op->value, op->tracked, error);
    if (traits->operand == TXN_OPERAND_DELTA) return check_add(&part, op, error);
    if (traits->operand == TXN_OPERAND_END) return check_clear(&part, op, error);
    if (traits->name) return STATUS_OK;
    name_part(error, &part);
    buf_printf(error, "unknown kind %u", (unsigned)op->kind);
    return STATUS_INVALID;
}

/* Of the parts of an attempt only the anchor's has the ANCHOR guard. The whole was checked. */
static bool is_within_counts(const struct txn_command *command) {
    uint64_t guards = command->guard_count, ops = command->op_count;
    if (guards + ops <= txn_command_parts_max(command)) return true;
    return command->part && guards <= TXN_COMMAND_PARTS_MAX && ops <= TXN_COMMAND_PARTS_MAX;
}

static enum status check_counts(const struct txn_command *command, struct buf *error) {
    if (command->request_id.len > TXN_REQUEST_ID_BYTES_MAX) {
        buf_printf(error, "the request id has %zu bytes; the limit is %u", command->request_id.len,
                   TXN_REQUEST_ID_BYTES_MAX);
        return STATUS_TOO_LARGE;
    }
    uint64_t parts = (uint64_t)command->guard_count + command->op_count;
    bool asks_only =
        command->part && (command->part->phase != TXN_PREWRITE || command->part->members > 0);
    if (parts == 0 && !asks_only) {
        buf_printf(error, "the command has neither guards nor operations");
        return STATUS_INVALID;
    }
    if (!is_within_counts(command)) {
        buf_printf(error, "the command has %lu guards and operations; the limit is %u", parts,
                   TXN_COMMAND_PARTS_MAX);
        return STATUS_TOO_LARGE;
    }
    return STATUS_OK;
}

static uint64_t varint_bytes(uint64_t value) {
    uint64_t bytes = 1;
    for (; value >= 0x80; value >>= 7)
        bytes++;
    return bytes;
}

static uint64_t zigzag_bytes(int64_t value) {
    return varint_bytes(((uint64_t)value << 1) ^ (value < 0 ? UINT64_MAX : 0));
}

static uint64_t bytes_bytes(struct slice bytes) {
    return varint_bytes(bytes.len) + bytes.len;
}

static uint64_t key_bytes(struct slice key, bool short_keys) {
    if (!short_keys) return bytes_bytes(key);
    size_t len = txn_key_shorten(key).rest.len;
    return varint_bytes(2 * len) + len;
}

static uint64_t others_bytes(const struct txn_part *part, bool short_keys) {
    if (!short_keys) return varint_bytes(part->other_count) + bytes_bytes(part->others);
    struct buf folded = {0};
    txn_fold_field(&folded, part->others);
    uint64_t bytes = varint_bytes(part->other_count) + folded.len;
    buf_done(&folded);
    return bytes;
}

static uint64_t part_bytes(const struct txn_part *part, bool short_keys) {
    uint64_t bytes = 1 + sizeof(part->id.bytes) + varint_bytes(part->age) +
                     key_bytes(part->anchor, short_keys) + key_bytes(part->key, short_keys);
    if (part->phase == TXN_PREWRITE && slice_equal(part->key, part->anchor))
        bytes += 8 + others_bytes(part, short_keys) + varint_bytes(part->number_count) +
                 bytes_bytes(part->numbers);
    if (part->phase == TXN_FINISH)
        bytes += 8 + varint_bytes(part->commit_ts) + 1 + bytes_bytes(part->outcome);
    if (part->phase == TXN_HEARTBEATS) bytes += others_bytes(part, short_keys);
    if (part->members > 0) bytes += 2 + bytes_bytes(part->shares);
    if (txn_group_is_large(part->members)) bytes += varint_bytes(part->members);
    if (part->decision.len > 0) bytes += bytes_bytes(part->decision);
    if (part->phase == TXN_PUSH) bytes += varint_bytes(part->alive_ts) + 1;
    if (part->phase == TXN_RELEASE)
        bytes += varint_bytes(part->commit_ts) + key_bytes(part->from, short_keys);
    return bytes;
}

static uint64_t add_bytes(const struct txn_op *add) {
    return txn_op_has_add_options(add) + txn_amount_encoded_bytes(add->delta) +
           txn_amount_encoded_bytes(add->minimum) + txn_amount_encoded_bytes(add->maximum) +
           (add->journal ? bytes_bytes(add->value) : 0);
}

static uint64_t command_bytes(const struct txn_command *command, bool short_keys) {
    uint64_t bytes = (command->part ? part_bytes(command->part, short_keys) : 0) + 9 +
                     (command->fingerprint != 0 && !command->part ? 8 : 0) +
                     bytes_bytes(command->request_id) + varint_bytes(command->guard_count) +
                     varint_bytes(command->op_count);
    for (uint32_t i = 0; i < command->guard_count; i++) {
        const struct txn_guard *guard = &command->guards[i];
        bytes += 1 + key_bytes(guard->key, short_keys);
        if (guard->kind == TXN_GUARD_EQUALS) bytes += bytes_bytes(guard->value);
        if (guard->kind == TXN_GUARD_UNCHANGED) bytes += key_bytes(guard->end, short_keys);
        if (guard->kind == TXN_GUARD_COMPARE)
            bytes += 2 + (guard->target == TXN_COMPARE_VALUE ? bytes_bytes(guard->value)
                                                             : zigzag_bytes(guard->number));
        if (guard->kind == TXN_GUARD_UNCHANGED || guard->kind == TXN_GUARD_VERSION ||
            guard->kind == TXN_GUARD_ANCHOR)
            bytes += varint_bytes(guard->version);
    }
    for (uint32_t i = 0; i < command->op_count; i++) {
        const struct txn_op *op = &command->ops[i];
        bytes += 1 + key_bytes(op->key, short_keys);
        enum txn_operand operand = txn_op_traits(op->kind)->operand;
        if (operand == TXN_OPERAND_VALUE) bytes += bytes_bytes(op->value);
        if (operand == TXN_OPERAND_END) bytes += bytes_bytes(op->value) + varint_bytes(op->as_of);
        if (operand == TXN_OPERAND_NUMBER) bytes += zigzag_bytes(op->number);
        if (op->tracked) bytes += zigzag_bytes(op->lease);
        if (txn_op_has_ttl(op)) bytes += varint_bytes(op->ttl_ms);
        if (txn_op_needs_deadlines(op)) bytes += varint_bytes(op->deadline_ms) + 2;
        if (operand == TXN_OPERAND_DELTA) bytes += add_bytes(op);
    }
    return bytes;
}

uint64_t txn_command_encoded_bytes(const struct txn_command *command) {
    return command_bytes(command, command->short_keys);
}

uint64_t txn_command_long_bytes(const struct txn_command *command) {
    return command_bytes(command, false);
}

/* Whoever meets a lock may end its transaction, also one that has reserved keys. */
static enum status check_part(const struct txn_command *command, struct buf *error) {
    const struct txn_part *part = command->part;
    if (!txn_key_fits(part->anchor, true) || !txn_key_fits(part->key, true) ||
        !txn_bound_fits(part->from, true)) {
        buf_printf(error, "a transaction's part names a key of more than %u bytes",
                   TXN_KEY_BYTES_MAX);
        return STATUS_TOO_LARGE;
    }
    return STATUS_OK;
}

/* Each member of a group has its own. */
static enum status check_scope(const struct txn_command *command, struct buf *error) {
    if (command->part && command->part->members > 0) return STATUS_OK;
    uint32_t anchors = txn_command_is_attempt(command);
    for (uint32_t i = 0; i < command->op_count; i++)
        anchors += command->ops[i].is_scope;
    if (anchors <= 1) return STATUS_OK;
    buf_printf(error, "a write has at most one scope, and none beside an anchor guard");
    return STATUS_INVALID;
}

/* The entry of such an add would outlive the clear. */
static bool follows_journaled_add(const struct txn_command *command, const struct txn_op *clear) {
    for (const struct txn_op *add = command->ops; add < clear; add++)
        if (add->journal &&
            (txn_op_writes(clear, add->key) || slice_has_prefix(clear->key, add->key)))
            return true;
    return false;
}

static enum status check_clears(const struct txn_command *command, struct buf *error) {
    const size_t error_len = error->len;
    uint32_t count = 0;
    for (uint32_t i = 0; i < command->op_count && error->len == error_len; i++) {
        const struct txn_op *op = &command->ops[i];
        if (op->kind != TXN_OP_CLEAR) continue;
        if (++count > TXN_CLEARS_MAX)
            buf_printf(error, "the write has more than %u clears; split it", TXN_CLEARS_MAX);
        else if ((op->as_of > 0 && command->op_count > 1) ||
                 (command->part && command->part->members > 0))
            buf_printf(error, "operation %u: such a clear must be alone in its write", i);
        else if (follows_journaled_add(command, op))
            buf_printf(error,
                       "operation %u clears the journal of an earlier add; put the clear first, or "
                       "leave the add out",
                       i);
    }
    return error->len > error_len ? STATUS_INVALID : STATUS_OK;
}

static enum status check_expiry(const struct txn_command *command, struct buf *error) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < command->op_count; i++)
        count += command->ops[i].if_due;
    if (count == 0 || (count == command->op_count && command->guard_count == 0 && !command->part &&
                       command->request_id.len == 0))
        return STATUS_OK;
    buf_printf(error, "a command that expires keys can do nothing else");
    return STATUS_INVALID;
}

enum status txn_command_check(const struct txn_command *command, struct buf *error) {
    enum status status = check_counts(command, error);
    if (status == STATUS_OK) status = check_scope(command, error);
    if (status == STATUS_OK && command->part) status = check_part(command, error);
    for (uint32_t i = 0; status == STATUS_OK && i < command->guard_count; i++)
        status = check_guard(command, i, error);
    for (uint32_t i = 0; status == STATUS_OK && i < command->op_count; i++)
        status = check_op(&command->ops[i], i, command->reserved, error);
    if (status == STATUS_OK) status = check_clears(command, error);
    if (status == STATUS_OK) status = check_expiry(command, error);
    if (status != STATUS_OK) return status;
    uint64_t bytes = txn_command_long_bytes(command);
    if (bytes > TXN_COMMAND_BYTES_MAX) {
        buf_printf(error, "the command has %lu bytes; the limit is %u", bytes,
                   TXN_COMMAND_BYTES_MAX);
        return STATUS_TOO_LARGE;
    }
    return STATUS_OK;
}
