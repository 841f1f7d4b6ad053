/* Commands as bytes. Every command has exactly one encoding with long keys, so equal commands have
 * equal fingerprints.
 *
 *   offset  bytes     field
 *   0       1         format version (1 to 6); bit 7: `marks_plain`, 6: `short_lived`,
 *                     5: `reserved`, 4: a fingerprint u64 stands before the request id,
 *                     3: `short_keys`
 *   1       8         commit_ts, little-endian; 0 until the leader stamps it
 *   9       varint+n  request id: length, bytes; length 0: not idempotent
 *           varint    guard count
 *           varint    operation count
 *           ...       guards, then operations
 *
 *   guard      kind u8 ‖ key (varint length, bytes) ‖ by kind:
 *     EXISTS, ABSENT   nothing
 *     EQUALS           value (varint length, bytes). If it is `presumed`, its kind is 8
 *     VERSION, ANCHOR  version varint
 *     UNCHANGED        end (varint length, bytes; empty: just the key) ‖ version varint
 *     COMPARE          target u8 ‖ relation u8 ‖ value (varint length, bytes) or number (zigzag)
 *
 *   operation  kind u8 ‖ key (varint length, bytes) ‖ by kind:
 *     PUT, INSERT      value (varint length, bytes)
 *     tracked PUT      lease zigzag ‖ value. Its kind is 6; from cluster version 10, an INSERT's 13
 *     with a ttl       ttl_ms varint ‖ value. The kind of a PUT is 14, of an INSERT 15. Logs have
 *                      these since cluster version 11
 *     with more        ttl_ms varint ‖ deadline_ms varint ‖ keeps_ttl u8 ‖ the kind that it would
 *                      have without these u8 ‖ as for that kind. Its own kind is 18. Since cluster
 *                      version 11
 *     DELETE           nothing. With `has_value` its kind is 12, since cluster version 10.
 *                      With `if_due` it is 17, since version 11
 *     ADD              delta, minimum, maximum: zigzag varints. With `escrow` its kind is 5.
 *                      With `needs_key` it is 7, and with both 8
 *     ADD with options options u8 (ops/ops.h) ‖ delta, minimum, maximum (number.h) ‖ with a
 *                      journal: note (bytes). Its kind is 11. Since cluster version 7
 *     MAX, MIN         number zigzag. Since cluster version 7
 *     CLEAR            end (bytes, never short) ‖ as_of varint. Since cluster version 11
 *
 * From cluster version 8 on, bit 7 of an operation's kind says that it `is_scope`, and bit 6 that
 * it `is_bookkeeping`. From version 9 on, bit 5 says that it `has_consent`.
 *
 * Version 2 has the layout of version 1 and another meaning: a command that takes more than
 * TXN_COMMAND_STEPS_MAX is refused. Version 1 is still evaluated as it always was, where it lies in
 * a log; nothing new is of it.
 *
 * Version 3 is a part of a transaction over several ranges. Between commit_ts and the request id it
 * has:
 *
 *   phase u8 ‖ transaction id (16) ‖ age varint ‖ anchor ‖ key (varint length, bytes) ‖ by phase:
 *     PREWRITE         only where key is the anchor: fingerprint u64 ‖ count of other parts
 *                      varint ‖ their keys (bytes of all) ‖ count of results varint ‖ whose (bytes)
 *     CHECK, FORGET    nothing
 *     HEARTBEAT        nothing
 *     HEARTBEATS       count of further transactions varint ‖ (id ‖ anchor, as bytes)* (bytes)
 *     PUSH             alive_ts varint ‖ expired u8
 *     FINISH           fingerprint u64 ‖ commit timestamp varint ‖ inserts u8 ‖ outcome (varint
 *                      length, bytes)
 *     RELEASE          commit timestamp varint ‖ from (varint length, bytes)
 *
 * Version 4 has the layout of version 3. Its FINISH and RELEASE have a budget of steps. Routers
 * send version 3, and the leader makes it version 4.
 *
 * Versions 5 and 6 are 2 and 4 with `knows_wide`. A leader logs no others.
 *
 * From cluster version 5 on, bit 7 of the phase marks a part of a group. Behind the phase it has:
 *
 *     PREWRITE         member count (group/group.h) ‖ patience u8 ‖ shares (bytes)
 *     FINISH, RELEASE  decision (bytes)
 *
 * Likewise bit 6 marks an `early` FORGET, or FINISH or RELEASE of a commit that is no group's.
 *
 * From cluster version 6 on, bit 5 marks an `unmarked` FORGET, or RELEASE of a commit, that is not
 * early. The leader clears it before.
 *
 * With `short_keys`, from cluster version 6 on, each key, end, anchor and `from` is a short key,
 * and the lists of other parts and transactions are folded (reserved/short_form.h).
 *
 * The leader sets bit 7 of the version. Entries before cluster version 5 lack it.
 *
 * The fingerprint covers everything from offset 9 on, as it would be with long keys. A future
 * format version must keep encoding what version 1 can say in such a way that the fingerprint of it
 * stays the same, as version 2 does: a retry may come through a newer router. */
#include "txn/command.h"

#include "base/assert.h"
#include "txn/compare.h"
#include "txn/group/group.h"
#include "txn/reserved/short_form.h"

#define COMMAND_FORMAT_UNBOUNDED 1u
#define COMMAND_FORMAT_VERSION 2u
#define COMMAND_FORMAT_PART 3u
#define COMMAND_FORMAT_BUDGETED 4u
#define COMMAND_FORMAT_WIDE 5U
#define COMMAND_FORMAT_WIDE_PART 6U
#define FLAG_MARKS_PLAIN 0x80u
#define FLAG_SHORT_LIVED 0x40u
#define FLAG_RESERVED 0x20u
#define FLAG_FINGERPRINT 0x10U
#define FLAG_SHORT_KEYS 0x08U
#define FLAGS \
    (FLAG_MARKS_PLAIN | FLAG_SHORT_LIVED | FLAG_RESERVED | FLAG_FINGERPRINT | FLAG_SHORT_KEYS)
#define PHASE_FLAG_GROUP 0x80u
#define PHASE_FLAG_EARLY 0x40u
#define PHASE_FLAG_UNMARKED 0x20u
#define GUARD_PRESUMED 8U
#define OP_ADD_ESCROW 5u
#define OP_PUT_TRACKED 6u
#define OP_ADD_TO_KEY 7U
#define OP_ADD_ESCROW_TO_KEY 8U
#define OP_ADD_WITH_OPTIONS 11U
#define OP_DELETE_OF_VALUE 12U
#define OP_INSERT_TRACKED 13U
#define OP_PUT_WITH_TTL 14U
#define OP_INSERT_WITH_TTL 15U
#define OP_DELETE_IF_DUE 17U
#define OP_WITH_DEADLINE 18U
#define OP_FLAG_SCOPE 0x80U
#define OP_FLAG_BOOKKEEPING 0x40U
#define OP_FLAG_CONSENT 0x20U
#define COMMIT_TS_OFFSET 1u
#define CONTENT_OFFSET 9u
/* kind and key length: no guard or operation is shorter. */
#define PART_BYTES_MIN 2u

static void encode_key(struct buf *out, struct slice key, bool short_keys) {
    if (short_keys)
        txn_short_key_encode(out, txn_key_shorten(key));
    else
        encode_bytes(out, key);
}

static void encode_others(struct buf *out, const struct txn_part *part, bool short_keys) {
    encode_varint(out, part->other_count);
    if (short_keys)
        txn_fold_field(out, part->others);
    else
        encode_bytes(out, part->others);
}

static void encode_guard(struct buf *out, const struct txn_guard *guard, bool short_keys) {
    ASSERT(!guard->presumed || guard->kind == TXN_GUARD_EQUALS);
    encode_u8(out, guard->presumed ? GUARD_PRESUMED : (uint8_t)guard->kind);
    encode_key(out, guard->key, short_keys);
    switch (guard->kind) {
    case TXN_GUARD_EXISTS:
    case TXN_GUARD_ABSENT:
        break;
    case TXN_GUARD_EQUALS:
        encode_bytes(out, guard->value);
        break;
    case TXN_GUARD_ANCHOR:
    case TXN_GUARD_VERSION:
        encode_varint(out, guard->version);
        break;
    case TXN_GUARD_UNCHANGED:
        encode_key(out, guard->end, short_keys);
        encode_varint(out, guard->version);
        break;
    case TXN_GUARD_COMPARE:
        encode_u8(out, guard->target);
        encode_u8(out, guard->relation);
        if (guard->target == TXN_COMPARE_VALUE)
            encode_bytes(out, guard->value);
        else
            encode_zigzag(out, guard->number);
        break;
    }
}

static uint8_t encoded_kind(const struct txn_op *op) {
    const struct txn_op_traits *traits = txn_op_traits(op->kind);
    if (op->tracked && traits->operand == TXN_OPERAND_VALUE)
        return traits->inserts ? OP_INSERT_TRACKED : OP_PUT_TRACKED;
    if (op->ttl_ms > 0 && !txn_op_needs_deadlines(op))
        return traits->inserts ? OP_INSERT_WITH_TTL : OP_PUT_WITH_TTL;
    if (op->if_due && op->kind == TXN_OP_DELETE) return OP_DELETE_IF_DUE;
    if (op->has_value && op->kind == TXN_OP_DELETE) return OP_DELETE_OF_VALUE;
    if (txn_op_has_add_options(op) && traits->adds) return OP_ADD_WITH_OPTIONS;
    if (op->needs_key && traits->adds) return op->escrow ? OP_ADD_ESCROW_TO_KEY : OP_ADD_TO_KEY;
    return (uint8_t)(op->escrow && traits->adds ? OP_ADD_ESCROW : op->kind);
}

static void encode_op(struct buf *out, const struct txn_op *op, bool short_keys) {
    uint8_t kind = encoded_kind(op);
    const bool has_deadline = txn_op_needs_deadlines(op);
    encode_u8(out, (has_deadline ? OP_WITH_DEADLINE : kind) | (op->is_scope ? OP_FLAG_SCOPE : 0) |
                       (op->is_bookkeeping ? OP_FLAG_BOOKKEEPING : 0) |
                       (op->has_consent ? OP_FLAG_CONSENT : 0));
    encode_key(out, op->key, short_keys);
    if (has_deadline) {
        encode_varint(out, op->ttl_ms);
        encode_varint(out, op->deadline_ms);
        encode_u8(out, op->keeps_ttl);
        encode_u8(out, kind);
    }
    if (kind == OP_PUT_TRACKED || kind == OP_INSERT_TRACKED) encode_zigzag(out, op->lease);
    if (kind == OP_PUT_WITH_TTL || kind == OP_INSERT_WITH_TTL) encode_varint(out, op->ttl_ms);
    if (kind == OP_ADD_WITH_OPTIONS) txn_add_options_encode(out, op);
    txn_operand_encode(out, op);
}

static bool is_at_anchor(const struct txn_part *part) {
    return slice_equal(part->key, part->anchor);
}

static void encode_group(struct buf *out, const struct txn_part *part) {
    out->data[out->len - 1] |= PHASE_FLAG_GROUP;
    if (part->phase == TXN_PREWRITE) {
        txn_member_count_encode(out, part->members);
        encode_u8(out, (uint8_t)part->patience);
    }
    encode_bytes(out, part->phase == TXN_PREWRITE ? part->shares : part->decision);
}

static void encode_part(struct buf *out, const struct txn_part *part, bool short_keys) {
    encode_u8(out, (uint8_t)(part->phase | (part->early ? PHASE_FLAG_EARLY : 0) |
                             (part->unmarked ? PHASE_FLAG_UNMARKED : 0)));
    if (txn_part_is_of_group(part)) encode_group(out, part);
    buf_append(out, slice_make(part->id.bytes, sizeof(part->id.bytes)));
    encode_varint(out, part->age);
    encode_key(out, part->anchor, short_keys);
    encode_key(out, part->key, short_keys);
    switch (part->phase) {
    case TXN_PREWRITE:
        if (!is_at_anchor(part)) return;
        encode_u64(out, part->fingerprint);
        encode_others(out, part, short_keys);
        encode_varint(out, part->number_count);
        encode_bytes(out, part->numbers);
        return;
    case TXN_CHECK:
    case TXN_FORGET:
    case TXN_HEARTBEAT:
        return;
    case TXN_HEARTBEATS:
        encode_others(out, part, short_keys);
        return;
    case TXN_PUSH:
        encode_varint(out, part->alive_ts);
        encode_u8(out, part->expired);
        return;
    case TXN_FINISH:
        encode_u64(out, part->fingerprint);
        encode_varint(out, part->commit_ts);
        encode_u8(out, part->inserts);
        encode_bytes(out, part->outcome);
        return;
    case TXN_RELEASE:
        encode_varint(out, part->commit_ts);
        encode_key(out, part->from, short_keys);
        return;
    }
}

static uint8_t format_of(const struct txn_command *command) {
    if (command->knows_wide) return command->part ? COMMAND_FORMAT_WIDE_PART : COMMAND_FORMAT_WIDE;
    if (command->part)
        return command->part->budgeted ? COMMAND_FORMAT_BUDGETED : COMMAND_FORMAT_PART;
    return command->unbounded ? COMMAND_FORMAT_UNBOUNDED : COMMAND_FORMAT_VERSION;
}

void txn_command_encode(struct buf *out, const struct txn_command *command) {
    bool states_fingerprint = command->fingerprint != 0 && !command->part;
    encode_u8(out, format_of(command) | (states_fingerprint ? FLAG_FINGERPRINT : 0) |
                       (command->marks_plain ? FLAG_MARKS_PLAIN : 0) |
                       (command->short_lived ? FLAG_SHORT_LIVED : 0) |
                       (command->short_keys ? FLAG_SHORT_KEYS : 0) |
                       (command->reserved ? FLAG_RESERVED : 0));
    encode_u64(out, command->commit_ts);
    if (states_fingerprint) encode_u64(out, command->fingerprint);
    if (command->part) encode_part(out, command->part, command->short_keys);
    encode_bytes(out, command->request_id);
    encode_varint(out, command->guard_count);
    encode_varint(out, command->op_count);
    for (uint32_t i = 0; i < command->guard_count; i++)
        encode_guard(out, &command->guards[i], command->short_keys);
    for (uint32_t i = 0; i < command->op_count; i++)
        encode_op(out, &command->ops[i], command->short_keys);
}

/* How the keys of one command are read. */
struct key_reader {
    bool short_keys;
    uint32_t prefixes;   /* that were left out so far */
    struct arena *arena; /* for keys at their full length; NULL: nobody looks at the keys */
};

static struct slice decode_short_key(struct decoder *in, struct key_reader *keys) {
    struct txn_short_key key = txn_short_key_decode(in);
    if (key.prefixed && ++keys->prefixes > TXN_PREFIXES_MAX) in->failed = true;
    bool lengthens = key.prefixed && keys->arena && !in->failed;
    return lengthens ? txn_key_lengthen(keys->arena, key) : key.rest;
}

static inline struct slice decode_key(struct decoder *in, struct key_reader *keys) {
    return keys->short_keys ? decode_short_key(in, keys) : decode_bytes(in);
}

static struct slice decode_others(struct decoder *in, const struct key_reader *keys) {
    return keys->short_keys ? txn_unfold_field(in, keys->arena) : decode_bytes(in);
}

static void decode_compare(struct decoder *in, struct txn_guard *guard) {
    guard->target = decode_u8(in);
    guard->relation = decode_u8(in);
    if (guard->target == TXN_COMPARE_VALUE)
        guard->value = decode_bytes(in);
    else
        guard->number = decode_zigzag(in);
    if (!txn_compare_is_known(guard)) in->failed = true;
}

static void decode_guard(struct decoder *in, struct key_reader *keys, struct txn_guard *guard) {
    uint8_t kind = decode_u8(in);
    *guard = kind == GUARD_PRESUMED ? (struct txn_guard){.kind = TXN_GUARD_EQUALS, .presumed = true}
                                    : (struct txn_guard){.kind = (enum txn_guard_kind)kind};
    guard->key = decode_key(in, keys);
    switch (guard->kind) {
    case TXN_GUARD_EXISTS:
    case TXN_GUARD_ABSENT:
        return;
    case TXN_GUARD_EQUALS:
        guard->value = decode_bytes(in);
        return;
    case TXN_GUARD_ANCHOR:
    case TXN_GUARD_VERSION:
        guard->version = decode_varint(in);
        return;
    case TXN_GUARD_COMPARE:
        decode_compare(in, guard);
        return;
    case TXN_GUARD_UNCHANGED:
        guard->end = decode_key(in, keys);
        guard->version = decode_varint(in);
        return;
    }
    in->failed = true;
}

static void decode_variant(struct decoder *in, uint8_t kind, struct txn_op *op) {
    if (kind == OP_PUT_TRACKED || kind == OP_INSERT_TRACKED) {
        op->kind = kind == OP_PUT_TRACKED ? TXN_OP_PUT : TXN_OP_INSERT;
        op->tracked = true;
        op->lease = decode_zigzag(in);
    } else if (kind == OP_PUT_WITH_TTL || kind == OP_INSERT_WITH_TTL) {
        op->kind = kind == OP_PUT_WITH_TTL ? TXN_OP_PUT : TXN_OP_INSERT;
        op->ttl_ms = decode_varint(in);
        if (op->ttl_ms == 0) in->failed = true;
    } else if (kind == OP_ADD_ESCROW || kind == OP_ADD_TO_KEY || kind == OP_ADD_ESCROW_TO_KEY) {
        op->kind = TXN_OP_ADD;
        op->escrow = kind != OP_ADD_TO_KEY;
        op->needs_key = kind != OP_ADD_ESCROW;
    } else if (kind == OP_ADD_WITH_OPTIONS) {
        op->kind = TXN_OP_ADD;
        txn_add_options_decode(in, op);
        if (!txn_op_has_add_options(op)) in->failed = true;
    }
}

/* Returns the kind that follows. */
static __attribute__((noinline)) uint8_t decode_deadline(struct decoder *in, struct txn_op *op) {
    op->ttl_ms = decode_varint(in);
    op->deadline_ms = decode_varint(in);
    const uint8_t keeps_ttl = decode_u8(in);
    const uint8_t kind = decode_u8(in);
    op->keeps_ttl = keeps_ttl;
    op->kind = (enum txn_op_kind)kind;
    if (keeps_ttl > 1) in->failed = true;
    return kind;
}

static void decode_op(struct decoder *in, struct key_reader *keys, struct txn_op *op) {
    uint8_t first = decode_u8(in);
    uint8_t kind = first & (uint8_t) ~(OP_FLAG_SCOPE | OP_FLAG_BOOKKEEPING | OP_FLAG_CONSENT);
    *op = (struct txn_op){.kind = (enum txn_op_kind)kind,
                          .is_scope = first & OP_FLAG_SCOPE,
                          .is_bookkeeping = first & OP_FLAG_BOOKKEEPING,
                          .has_consent = first & OP_FLAG_CONSENT};
    op->key = decode_key(in, keys);
    const bool has_deadline = kind == OP_WITH_DEADLINE;
    if (has_deadline) kind = decode_deadline(in, op);
    op->has_value = kind == OP_DELETE_OF_VALUE;
    op->if_due = kind == OP_DELETE_IF_DUE;
    if (op->has_value || op->if_due)
        op->kind = TXN_OP_DELETE;
    else if (kind > TXN_OP_ADD)
        decode_variant(in, kind, op);
    if (has_deadline && (!txn_op_needs_deadlines(op) || encoded_kind(op) != kind))
        in->failed = true;
    txn_operand_decode(in, op);
}

/* The counts come from outside: they are believed only as far as the bytes that are there can hold
 * them, so that a short forged command cannot ask for much memory. */
static bool counts_are_plausible(const struct decoder *in, uint64_t guards, uint64_t ops) {
    const uint64_t most = TXN_COMMAND_PARTS_MAX + 1; /* with an ANCHOR guard */
    if (in->failed || guards > most || ops > TXN_COMMAND_PARTS_MAX) return false;
    return (guards + ops) * PART_BYTES_MIN <= decoder_left(in);
}

/* So many lengths with their bytes, and nothing else. */
static bool is_list_of_bytes(struct slice list, uint64_t count) {
    struct decoder in = decoder_make(list);
    if (count > list.len) return false;
    for (uint64_t i = 0; i < count && !in.failed; i++)
        if (decode_bytes(&in).len == 0) return false;
    return decoder_finished(&in);
}

static bool is_list_of_parts(struct slice list, uint64_t count, uint64_t parts) {
    struct decoder in = decoder_make(list);
    if (count > list.len) return false;
    for (uint64_t i = 0; i < count && !in.failed; i++)
        if (decode_varint(&in) >= parts) return false;
    return decoder_finished(&in);
}

static void decode_anchor_part(struct decoder *in, const struct key_reader *keys,
                               struct txn_part *part) {
    part->fingerprint = decode_u64(in);
    uint64_t other_count = decode_varint(in);
    part->others = decode_others(in, keys);
    uint64_t number_count = decode_varint(in);
    part->numbers = decode_bytes(in);
    if (in->failed || other_count == 0 || !is_list_of_bytes(part->others, other_count) ||
        !is_list_of_parts(part->numbers, number_count, other_count + 1)) {
        in->failed = true;
        return;
    }
    part->other_count = (uint32_t)other_count;
    part->number_count = (uint32_t)number_count;
}

static void decode_finish(struct decoder *in, struct txn_part *part) {
    part->fingerprint = decode_u64(in);
    part->commit_ts = decode_varint(in);
    uint8_t inserts = decode_u8(in);
    part->outcome = decode_bytes(in);
    part->inserts = inserts;
    bool sound = part->outcome.len == 0 || (txn_outcome_is_sound(part->outcome) &&
                                            txn_result_is_verdict(part->outcome.data[0]));
    if (inserts > 1 || !sound || !is_at_anchor(part)) in->failed = true;
}

static void decode_heartbeats(struct decoder *in, const struct key_reader *keys,
                              struct txn_part *part) {
    uint64_t count = decode_varint(in);
    part->others = decode_others(in, keys);
    part->other_count = (uint32_t)count;
    struct decoder list = decoder_make(part->others);
    if (count == 0 || count >= TXN_HEARTBEATS_MAX) in->failed = true;
    for (uint64_t i = 0; i < count && !in->failed; i++) {
        size_t len = decode_bytes(&list).len;
        in->failed = len <= sizeof(part->id) || len > sizeof(part->id) + TXN_RESERVED_KEY_BYTES_MAX;
    }
    if (!decoder_finished(&list)) in->failed = true;
}

static void decode_push(struct decoder *in, struct txn_part *part) {
    part->alive_ts = decode_varint(in);
    uint8_t expired = decode_u8(in);
    part->expired = expired;
    if (expired > 1) in->failed = true;
}

static void decode_group(struct decoder *in, struct txn_part *part) {
    part->phase &= ~PHASE_FLAG_GROUP;
    if (part->phase == TXN_PREWRITE) {
        part->members = txn_member_count_decode(in);
        part->patience = (enum txn_patience)decode_u8(in);
        part->shares = decode_bytes(in);
    } else if (part->phase == TXN_FINISH || part->phase == TXN_RELEASE) {
        part->decision = decode_bytes(in);
    }
    if (!txn_part_is_of_group(part) || part->patience > TXN_WAITS_ONLY_HERE ||
        (part->phase == TXN_FINISH && txn_decision_is_excerpt(part->decision)))
        in->failed = true;
}

static void decode_part(struct decoder *in, struct key_reader *keys, struct txn_part *part) {
    *part = (struct txn_part){.phase = (enum txn_phase)decode_u8(in)};
    part->early = part->phase & PHASE_FLAG_EARLY;
    part->unmarked = part->phase & PHASE_FLAG_UNMARKED;
    part->phase &= ~(PHASE_FLAG_EARLY | PHASE_FLAG_UNMARKED);
    if (part->phase & PHASE_FLAG_GROUP) decode_group(in, part);
    struct slice id = decode_fixed(in, sizeof(part->id.bytes));
    if (id.len == sizeof(part->id.bytes)) memcpy(part->id.bytes, id.data, id.len);
    part->age = decode_varint(in);
    part->anchor = decode_key(in, keys);
    part->key = decode_key(in, keys);
    if (part->anchor.len == 0 || part->key.len == 0) in->failed = true;
    switch (part->phase) {
    case TXN_PREWRITE:
        if (!in->failed && is_at_anchor(part)) decode_anchor_part(in, keys, part);
        return;
    case TXN_CHECK:
    case TXN_FORGET:
    case TXN_HEARTBEAT:
        return;
    case TXN_HEARTBEATS:
        decode_heartbeats(in, keys, part);
        return;
    case TXN_PUSH:
        decode_push(in, part);
        return;
    case TXN_FINISH:
        decode_finish(in, part);
        return;
    case TXN_RELEASE:
        part->commit_ts = decode_varint(in);
        part->from = decode_key(in, keys);
        if (part->from.len == 0) in->failed = true;
        return;
    }
    in->failed = true;
}

static bool may_be_early(const struct txn_part *part) {
    if (part->phase == TXN_FORGET) return true;
    return part->commit_ts > 0 && !txn_part_is_of_group(part) &&
           is_at_anchor(part) == (part->phase == TXN_FINISH);
}

static bool may_be_unmarked(const struct txn_part *part) {
    return !part->early &&
           (part->phase == TXN_FORGET || (part->phase == TXN_RELEASE && part->commit_ts > 0));
}

static uint8_t version_in(uint8_t first_byte) {
    return first_byte & (uint8_t)~FLAGS;
}

static bool is_of_part(uint8_t version) {
    return version >= COMMAND_FORMAT_PART && version != COMMAND_FORMAT_WIDE;
}

/* All but the guards and operations. In place: every command passes here several times. `part` is
 * filled when there is one. `keys` needs an arena. */
static inline __attribute__((always_inline)) enum status decode_head(struct decoder *in,
                                                                     struct key_reader *keys,
                                                                     struct txn_command *command,
                                                                     struct txn_part *part) {
    uint8_t first = decode_u8(in), version = version_in(first);
    if (in->failed) return STATUS_CORRUPTION;
    if (version < COMMAND_FORMAT_UNBOUNDED || version > COMMAND_FORMAT_WIDE_PART)
        return STATUS_UNSUPPORTED;
    *command = (struct txn_command){.commit_ts = decode_u64(in),
                                    .unbounded = version == COMMAND_FORMAT_UNBOUNDED,
                                    .knows_wide = version >= COMMAND_FORMAT_WIDE,
                                    .marks_plain = first & FLAG_MARKS_PLAIN,
                                    .reserved = first & FLAG_RESERVED,
                                    .short_keys = first & FLAG_SHORT_KEYS,
                                    .short_lived = first & FLAG_SHORT_LIVED};
    keys->short_keys = command->short_keys;
    if (first & FLAG_FINGERPRINT) {
        command->fingerprint = decode_u64(in);
        if (command->fingerprint == 0 || is_of_part(version) || command->unbounded)
            in->failed = true;
    }
    if (__builtin_expect(is_of_part(version), false)) {
        decode_part(in, keys, part);
        if (part->early && !may_be_early(part)) in->failed = true;
        if (part->unmarked && !may_be_unmarked(part)) in->failed = true;
        part->budgeted = version >= COMMAND_FORMAT_BUDGETED;
        command->part = part;
    }
    command->request_id = decode_bytes(in);
    uint64_t guard_count = decode_varint(in), op_count = decode_varint(in);
    if (!counts_are_plausible(in, guard_count, op_count)) return STATUS_CORRUPTION;
    command->guard_count = (uint32_t)guard_count;
    command->op_count = (uint32_t)op_count;
    if (command->part && part->members > 0 && !txn_shares_are_sound(command))
        return STATUS_CORRUPTION;
    return STATUS_OK;
}

/* Likewise, for a caller that looks at no key. Afterwards `keys` has no arena. */
static inline __attribute__((always_inline)) enum status skim_head(struct decoder *in,
                                                                   struct key_reader *keys,
                                                                   struct txn_command *command,
                                                                   struct txn_part *part) {
    struct arena arena = {0};
    keys->arena = &arena;
    enum status status = decode_head(in, keys, command, part);
    keys->arena = NULL;
    if (keys->short_keys) arena_done(&arena);
    return status;
}

bool txn_command_peek_part(struct slice bytes, struct txn_part *ret_part) {
    struct decoder in = decoder_make(bytes);
    struct key_reader keys = {0};
    struct txn_command command;
    struct txn_part part;
    enum status status = skim_head(&in, &keys, &command, &part);
    ASSERT_CMP(status, ==, STATUS_OK);
    if (!command.part) return false;
    *ret_part = (struct txn_part){.phase = part.phase, .id = part.id, .age = part.age};
    return true;
}

enum status txn_command_walk(struct slice bytes, uint64_t *ret_commit_ts) {
    struct decoder in = decoder_make(bytes);
    struct txn_command command;
    struct txn_part part;
    struct txn_guard guard;
    struct txn_op op;
    struct key_reader keys = {0};
    enum status status = skim_head(&in, &keys, &command, &part);
    if (status != STATUS_OK) return status;
    for (uint32_t i = 0; i < command.guard_count && !in.failed; i++)
        decode_guard(&in, &keys, &guard);
    for (uint32_t i = 0; i < command.op_count && !in.failed; i++)
        decode_op(&in, &keys, &op);
    if (!decoder_finished(&in)) return STATUS_CORRUPTION;
    *ret_commit_ts = command.commit_ts;
    return STATUS_OK;
}

enum status txn_command_decode(struct slice bytes, struct arena *arena,
                               struct txn_command *ret_command) {
    struct decoder in = decoder_make(bytes);
    struct txn_command command;
    struct txn_part part;
    struct key_reader keys = {.arena = arena};
    enum status status = decode_head(&in, &keys, &command, &part);
    if (status != STATUS_OK) return status;
    if (command.part) {
        struct txn_part *kept = ARENA_NEW_ARRAY(arena, struct txn_part, 1);
        *kept = part;
        command.part = kept;
    }
    if (command.guard_count > 0)
        command.guards = ARENA_NEW_ARRAY(arena, struct txn_guard, command.guard_count);
    if (command.op_count > 0) command.ops = ARENA_NEW_ARRAY(arena, struct txn_op, command.op_count);
    for (uint32_t i = 0; i < command.guard_count; i++)
        decode_guard(&in, &keys, &command.guards[i]);
    for (uint32_t i = 0; i < command.op_count; i++)
        decode_op(&in, &keys, &command.ops[i]);
    if (!decoder_finished(&in)) return STATUS_CORRUPTION;
    *ret_command = command;
    return STATUS_OK;
}

void txn_command_stamp(uint8_t *encoded, size_t len, uint64_t commit_ts) {
    ASSERT_CMP(len, >, CONTENT_OFFSET);
    ASSERT_CMP(version_in(encoded[0]), <=, COMMAND_FORMAT_WIDE_PART);
    if (version_in(encoded[0]) < COMMAND_FORMAT_VERSION)
        encoded[0] = COMMAND_FORMAT_VERSION | (encoded[0] & FLAGS);
    for (unsigned i = 0; i < 8; i++)
        encoded[COMMIT_TS_OFFSET + i] = (uint8_t)(commit_ts >> (8 * i));
}

void txn_command_set_newest_rules(uint8_t *encoded) {
    uint8_t version =
        is_of_part(version_in(encoded[0])) ? COMMAND_FORMAT_WIDE_PART : COMMAND_FORMAT_WIDE;
    encoded[0] = version | (encoded[0] & FLAGS) | FLAG_MARKS_PLAIN;
}

uint64_t txn_command_commit_ts(struct slice encoded) {
    ASSERT_CMP(encoded.len, >, CONTENT_OFFSET);
    struct decoder in = decoder_make(
        slice_make(encoded.data + COMMIT_TS_OFFSET, CONTENT_OFFSET - COMMIT_TS_OFFSET));
    return decode_u64(&in);
}

uint32_t txn_command_timestamps(struct slice encoded) {
    bool of_group = is_of_part(version_in(encoded.data[0])) &&
                    encoded.data[CONTENT_OFFSET] == (TXN_PREWRITE | PHASE_FLAG_GROUP);
    if (!of_group) return 1;
    size_t at = CONTENT_OFFSET + 1;
    struct decoder in = decoder_make(slice_make(encoded.data + at, encoded.len - at));
    return txn_member_count_decode(&in);
}

static uint64_t fingerprint_of_bytes(struct slice encoded) {
    struct slice content = slice_make(encoded.data + CONTENT_OFFSET, encoded.len - CONTENT_OFFSET);
    if (!(encoded.data[0] & FLAG_FINGERPRINT)) return checksum64(content);
    struct decoder in = decoder_make(content);
    return decode_u64(&in);
}

static __attribute__((noinline)) uint64_t fingerprint_of_short(struct slice encoded) {
    struct arena arena = {0};
    struct txn_command command;
    enum status status = txn_command_decode(encoded, &arena, &command);
    ASSERT_CMP(status, ==, STATUS_OK);
    uint64_t fingerprint = txn_command_fingerprint_of(&command);
    arena_done(&arena);
    return fingerprint;
}

uint64_t txn_command_fingerprint(struct slice encoded) {
    ASSERT_CMP(encoded.len, >, CONTENT_OFFSET);
    bool lengthens = (encoded.data[0] & (FLAG_SHORT_KEYS | FLAG_FINGERPRINT)) == FLAG_SHORT_KEYS;
    return lengthens ? fingerprint_of_short(encoded) : fingerprint_of_bytes(encoded);
}

uint64_t txn_command_fingerprint_of(const struct txn_command *command) {
    struct txn_command with_long_keys = *command;
    struct buf bytes = {0};
    with_long_keys.short_keys = false;
    buf_reserve(&bytes, txn_command_long_bytes(command));
    txn_command_encode(&bytes, &with_long_keys);
    uint64_t fingerprint = fingerprint_of_bytes(slice_from_buf(&bytes));
    buf_done(&bytes);
    return fingerprint;
}
