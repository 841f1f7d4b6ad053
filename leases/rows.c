#include "leases/rows.h"

#include "base/assert.h"
#include "router/expiring/rows.h"
#include "storage/mvcc.h"
#include "txn/reserved.h"
#include "txn/safeguards.h"

#define END_FORMAT 1U
#define END_FORMAT_SKIPPED 2U
#define STRETCHES_FORMAT 1U
#define NAME_BYTES 10U /* row, kind and id */
/* No write waits so long. A key that seems to have done so has seen a leap of the oracle. */
#define COMMIT_DELAY_MS_MAX UINT64_C(660000)

_Static_assert(LEASE_TIMER_SHARED == ROUTER_SHARED_TIMER_FORMAT, "routers write these timers");
_Static_assert(LEASE_TTL_MS_MIN == TXN_TTL_MS_MIN && LEASE_TTL_MS_MAX == TXN_TTL_MS_MAX,
               "a key's ttl has the limits of a lease's");

struct slice lease_row_key(struct arena *arena, enum lease_row row, struct lease_name name,
                           struct slice suffix) {
    uint8_t bytes[TXN_RESERVED_NAME_BYTES_MAX + 1], *at = bytes; /* a bound has one more */
    ASSERT_CMP(NAME_BYTES + suffix.len, <=, sizeof(bytes));
    *at++ = (uint8_t)row;
    *at++ = (uint8_t)name.kind;
    for (int shift = 56; shift >= 0; shift -= 8)
        *at++ = (uint8_t)((uint64_t)name.id >> shift);
    if (suffix.len > 0) memcpy(at, suffix.data, suffix.len);
    return txn_reserved_key(arena, slice_make(bytes, NAME_BYTES + suffix.len));
}

struct slice lease_row_end(struct arena *arena, enum lease_row row, struct lease_name name) {
    struct buf bytes = {0};
    /* There is an end, since the key has letters. */
    (void)buf_assign_prefix_end(&bytes, lease_row_key(arena, row, name, SLICE_EMPTY));
    struct slice end = arena_copy(arena, slice_from_buf(&bytes));
    buf_done(&bytes);
    return end;
}

bool lease_row_parse(struct slice key, struct lease_name *ret_name, struct slice *ret_suffix) {
    if (!txn_key_is_reserved(key)) return false;
    struct decoder in = decoder_make(txn_reserved_name(key));
    (void)decode_u8(&in); /* the caller knows which rows it has asked for */
    uint8_t kind = decode_u8(&in);
    int64_t id = (int64_t)decode_u64_be(&in);
    if (in.failed || (kind != LEASE_KIND_HOLD && kind != LEASE_KIND_LEASE)) return false;
    *ret_name = (struct lease_name){(enum lease_kind)kind, id};
    *ret_suffix = decode_fixed(&in, decoder_left(&in));
    return true;
}

static struct slice keep_take(struct arena *arena, struct buf *bytes) {
    struct slice kept = arena_copy(arena, slice_from_buf(bytes));
    buf_done(bytes);
    return kept;
}

/* ---- timers ---- */

static bool has_add_with_options(const struct txn_op *ops, uint32_t count) {
    for (uint32_t i = 0; i < count; i++)
        if (txn_op_has_add_options(&ops[i])) return true;
    return false;
}

bool lease_timer_may_drop(const struct lease_timer *timer) {
    for (uint32_t i = 0; i < timer->add_count; i++)
        if (timer->adds[i].give_back_if_exists) return true;
    return false;
}

enum lease_timer_format lease_timer_format(const struct lease_timer *timer) {
    if (timer->shared) return LEASE_TIMER_SHARED;
    if (lease_timer_may_drop(timer)) return LEASE_TIMER_GIVE_BACKS;
    if (timer->on_release.count + timer->on_lapse.count > 0 ||
        has_add_with_options(timer->adds, timer->add_count) ||
        has_add_with_options(timer->steps, timer->step_count))
        return LEASE_TIMER_OPTIONS;
    return timer->step_count > 0 ? LEASE_TIMER_STEPS : LEASE_TIMER_PLAIN;
}

static bool has_options(unsigned format, enum txn_op_kind kind) {
    return format >= LEASE_TIMER_OPTIONS && txn_op_traits(kind)->adds;
}

static void encode_op(struct buf *out, unsigned format, const struct txn_op *op) {
    if (has_options(format, op->kind)) txn_add_options_encode(out, op);
    encode_bytes(out, op->key);
    txn_operand_encode(out, op);
}

static struct txn_op decode_op(struct decoder *in, unsigned format, enum txn_op_kind kind) {
    struct txn_op op = {.kind = kind};
    if (has_options(format, kind)) txn_add_options_decode(in, &op);
    op.key = decode_bytes(in);
    txn_operand_decode(in, &op);
    return op;
}

static void encode_steps(struct buf *out, unsigned format, struct lease_steps steps) {
    encode_varint(out, steps.count);
    for (uint32_t i = 0; i < steps.count; i++) {
        encode_u8(out, (uint8_t)steps.ops[i].kind);
        encode_op(out, format, &steps.ops[i]);
    }
}

static struct txn_op *decode_steps(struct decoder *in, unsigned format, struct arena *arena,
                                   uint32_t *ret_count) {
    uint64_t count = decode_varint(in);
    if (count > LEASE_HOLD_STEPS_MAX) in->failed = true;
    if (in->failed) return NULL;
    struct txn_op *steps = ARENA_NEW_ARRAY(arena, struct txn_op, count);
    for (uint32_t i = 0; i < count; i++)
        steps[i] = decode_op(in, format, (enum txn_op_kind)decode_u8(in));
    *ret_count = (uint32_t)count;
    return steps;
}

struct slice lease_timer_encode(struct arena *arena, const struct lease_timer *timer) {
    struct buf out = {0};
    enum lease_timer_format format = lease_timer_format(timer);
    encode_u8(&out, (uint8_t)format);
    encode_u8(&out, timer->closed);
    encode_u8(&out, (uint8_t)timer->refusal);
    encode_varint(&out, timer->ttl_ms);
    encode_bytes(&out, timer->owner);
    encode_varint(&out, timer->add_count);
    for (uint32_t i = 0; i < timer->add_count; i++)
        encode_op(&out, format, &timer->adds[i]);
    if (format == LEASE_TIMER_SHARED) {
        encode_varint(&out, timer->ends_ts);
        return keep_take(arena, &out);
    }
    if (format != LEASE_TIMER_PLAIN)
        encode_steps(&out, format, (struct lease_steps){timer->step_count, timer->steps});
    if (format >= LEASE_TIMER_OPTIONS) {
        encode_steps(&out, format, timer->on_release);
        encode_steps(&out, format, timer->on_lapse);
    }
    if (format == LEASE_TIMER_GIVE_BACKS) {
        encode_bytes(&out, timer->refused_key);
        for (uint32_t i = 0; i < timer->add_count; i++)
            encode_u8(&out, timer->adds[i].give_back_if_exists);
    }
    return keep_take(arena, &out);
}

static void decode_give_backs(struct decoder *in, struct lease_timer *timer) {
    timer->refused_key = decode_bytes(in);
    for (uint32_t i = 0; i < timer->add_count; i++) {
        uint8_t if_exists = decode_u8(in);
        if (if_exists > 1) in->failed = true;
        timer->adds[i].give_back_if_exists = if_exists;
    }
}

static bool has_sound_refusal(const struct lease_timer *timer) {
    if (timer->refused_key.len == 0) return timer->refusal <= TXN_REFUSED_TOO_OLD;
    return timer->closed && timer->refusal != TXN_DONE &&
           (timer->refusal <= TXN_REFUSED_TOO_OLD || timer->refusal == TXN_REFUSED_MISSING);
}

bool lease_timer_decode(struct slice bytes, struct arena *arena, struct lease_timer *ret_timer) {
    struct decoder in = decoder_make(bytes);
    uint8_t format = decode_u8(&in);
    uint8_t closed = decode_u8(&in);
    uint8_t refusal = decode_u8(&in);
    if (closed > 1 || refusal > TXN_RESULT_LAST) return false;
    struct lease_timer timer = {.closed = closed, .refusal = (enum txn_result)refusal};
    timer.ttl_ms = decode_varint(&in);
    timer.owner = decode_bytes(&in);
    uint64_t count = decode_varint(&in);
    if (timer.ttl_ms > LEASE_TTL_MS_MAX || count > LEASE_HOLD_ADDS_MAX) return false;
    if (format == LEASE_TIMER_SHARED) {
        timer.shared = true;
        timer.ends_ts = decode_varint(&in);
        if (!decoder_finished(&in) || count > 0 || timer.refusal != TXN_DONE) return false;
        *ret_timer = timer;
        return true;
    }
    timer.add_count = (uint32_t)count;
    timer.adds = ARENA_NEW_ARRAY(arena, struct txn_op, count);
    for (uint32_t i = 0; i < timer.add_count; i++) {
        timer.adds[i] = decode_op(&in, format, TXN_OP_ADD);
        txn_op_consent(&timer.adds[i]); /* it undoes an add that the safeguards have let pass */
    }
    if (format != LEASE_TIMER_PLAIN)
        timer.steps = decode_steps(&in, format, arena, &timer.step_count);
    if (format >= LEASE_TIMER_OPTIONS) {
        timer.on_release.ops = decode_steps(&in, format, arena, &timer.on_release.count);
        timer.on_lapse.ops = decode_steps(&in, format, arena, &timer.on_lapse.count);
    }
    if (format == LEASE_TIMER_GIVE_BACKS) decode_give_backs(&in, &timer);
    if (!decoder_finished(&in) || format != lease_timer_format(&timer) ||
        !has_sound_refusal(&timer))
        return false;
    *ret_timer = timer;
    return true;
}

uint64_t lease_timer_left_ms(const struct lease_timer *timer, uint64_t version, uint64_t now_ts) {
    uint64_t age_ms = now_ts > version ? (now_ts - version) >> MVCC_TS_COUNTER_BITS : 0;
    return timer->closed || age_ms >= timer->ttl_ms ? 0 : timer->ttl_ms - age_ms;
}

uint64_t lease_timer_ends_ts(const struct lease_timer *timer, uint64_t version) {
    return version + (timer->ttl_ms << MVCC_TS_COUNTER_BITS);
}

/* ---- the end of a lease ---- */

static void add_op(struct txn_command *command, enum txn_op_kind kind, struct slice key,
                   struct slice value) {
    command->ops[command->op_count++] = (struct txn_op){.kind = kind, .key = key, .value = value};
}

void lease_add_closing(struct txn_command *command, struct arena *arena, int64_t id,
                       struct lease_timer timer, uint64_t version) {
    const struct lease_name name = {LEASE_KIND_LEASE, id};
    ASSERT(!timer.closed);
    timer.closed = true;
    if (timer.shared) timer.ends_ts = lease_timer_ends_ts(&timer, version);
    add_op(command, TXN_OP_PUT, lease_row_key(arena, LEASE_ROW_TIMER, name, SLICE_EMPTY),
           lease_timer_encode(arena, &timer));
    add_op(command, TXN_OP_DELETE,
           timer.shared ? router_shared_marker_key(arena, id)
                        : lease_row_key(arena, LEASE_ROW_MARKER, name, SLICE_EMPTY),
           SLICE_EMPTY);
}

/* Comparing with the lease's end first keeps an oracle that stands still from keeping every key. */
uint64_t lease_key_left_ms(uint64_t ends_ts, const struct range_row *attachment, uint64_t now_ts) {
    struct decoder in = decoder_make(attachment->value);
    const uint64_t ttl_ms = decode_varint(&in);
    if (ends_ts == 0 || in.failed) return 0;
    const uint64_t key_ends_ms = (attachment->version >> MVCC_TS_COUNTER_BITS) + ttl_ms;
    const uint64_t lease_ends_ms = ends_ts >> MVCC_TS_COUNTER_BITS;
    const uint64_t now_ms = now_ts >> MVCC_TS_COUNTER_BITS;
    if (key_ends_ms <= lease_ends_ms || key_ends_ms > lease_ends_ms + COMMIT_DELAY_MS_MAX) return 0;
    return key_ends_ms > now_ms ? key_ends_ms - now_ms : 0;
}

/* ---- the other rows of a hold ---- */

static struct slice hold_key(struct arena *arena, enum lease_row row, int64_t id) {
    return lease_row_key(arena, row, (struct lease_name){LEASE_KIND_HOLD, id}, SLICE_EMPTY);
}

struct slice lease_hold_marker_key(struct arena *arena, int64_t id,
                                   const struct lease_timer *timer) {
    return lease_row_key(arena, LEASE_ROW_MARKER, (struct lease_name){LEASE_KIND_HOLD, id},
                         lease_timer_is_plain(timer) ? SLICE_EMPTY : SLICE_LITERAL("s"));
}

struct slice lease_hold_marker_value(struct arena *arena, const struct lease_timer *timer) {
    if (lease_timer_is_plain(timer)) return timer->owner;
    struct lease_timer timeless = *timer;
    timeless.ttl_ms = 0;
    struct buf out = {0};
    encode_u64_be(&out, checksum64(lease_timer_encode(arena, &timeless)));
    return keep_take(arena, &out);
}

void lease_hold_add_end(struct txn_command *command, struct arena *arena, int64_t id,
                        const struct lease_timer *timer, enum lease_hold_state state,
                        bool steps_skipped) {
    const struct lease_hold_end end = {state, timer->owner, steps_skipped};
    add_op(command, TXN_OP_DELETE, hold_key(arena, LEASE_ROW_TIMER, id), SLICE_EMPTY);
    add_op(command, TXN_OP_DELETE, lease_hold_marker_key(arena, id, timer), SLICE_EMPTY);
    add_op(command, TXN_OP_PUT, hold_key(arena, LEASE_ROW_END, id),
           lease_hold_end_encode(arena, &end));
}

void lease_hold_add_refusal(struct txn_command *command, struct arena *arena, int64_t id,
                            const struct lease_timer *timer, struct lease_refusal refusal) {
    struct lease_timer closed = *timer;
    closed.closed = true;
    closed.refusal = refusal.result;
    closed.refused_key = lease_timer_may_drop(timer) ? refusal.key : SLICE_EMPTY;
    if (refusal.result == TXN_REFUSED_MISSING && closed.refused_key.len == 0)
        closed.refusal = TXN_REFUSED_NOT_A_NUMBER;
    ASSERT(has_sound_refusal(&closed));
    add_op(command, TXN_OP_PUT, hold_key(arena, LEASE_ROW_TIMER, id),
           lease_timer_encode(arena, &closed));
    add_op(command, TXN_OP_DELETE, lease_hold_marker_key(arena, id, timer), SLICE_EMPTY);
}

static bool is_end(unsigned state) {
    return state >= LEASE_HOLD_CONFIRMED && state <= LEASE_HOLD_LAPSED;
}

struct slice lease_hold_end_encode(struct arena *arena, const struct lease_hold_end *end) {
    ASSERT(is_end(end->state));
    struct buf out = {0};
    encode_u8(&out, end->steps_skipped ? END_FORMAT_SKIPPED : END_FORMAT);
    encode_u8(&out, (uint8_t)end->state);
    encode_bytes(&out, end->owner);
    return keep_take(arena, &out);
}

bool lease_hold_end_decode(struct slice bytes, struct lease_hold_end *ret_end) {
    struct decoder in = decoder_make(bytes);
    uint8_t format = decode_u8(&in);
    uint8_t state = decode_u8(&in);
    struct slice owner = decode_bytes(&in);
    bool skipped = format == END_FORMAT_SKIPPED;
    if ((format != END_FORMAT && !skipped) || !is_end(state) || !decoder_finished(&in))
        return false;
    *ret_end = (struct lease_hold_end){(enum lease_hold_state)state, owner, skipped};
    return true;
}

/* ---- stretches ---- */

struct slice lease_stretches_key(struct arena *arena, struct slice start, struct slice end) {
    struct buf out = {0};
    encode_bytes(&out, start);
    encode_bytes(&out, end);
    uint64_t checksum = checksum64(slice_from_buf(&out));
    buf_assign(&out, txn_reserved_prefix());
    encode_u8(&out, LEASE_ROW_STRETCHES);
    encode_u64_be(&out, checksum);
    return keep_take(arena, &out);
}

struct slice lease_stretches_encode(struct arena *arena, const struct lease_stretches *stretches) {
    struct buf out = {0};
    encode_u8(&out, STRETCHES_FORMAT);
    for (uint32_t i = 0; i < stretches->count; i++)
        encode_u64_be(&out, stretches->ts[i]);
    return keep_take(arena, &out);
}

bool lease_stretches_decode(struct slice bytes, struct lease_stretches *ret_stretches) {
    struct decoder in = decoder_make(bytes);
    struct lease_stretches stretches = {0};
    if (decode_u8(&in) != STRETCHES_FORMAT) return false;
    while (!in.failed && decoder_left(&in) > 0 && stretches.count < LEASE_STRETCHES_MAX)
        stretches.ts[stretches.count++] = decode_u64_be(&in);
    if (!decoder_finished(&in)) return false;
    *ret_stretches = stretches;
    return true;
}
