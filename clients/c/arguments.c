/* What a program passes, in the terms of the rest of the code. */
#include "clients/c/internal.h"

#include "txn/reserved.h"

#define TIMEOUT_MS_DEFAULT 10000u
#define SIZED_BYTES_MAX 4096u
#define VERSION_COUNTER_BITS 18U /* below its milliseconds, as kv.proto promises */

/* A later member must not come to lie in the padding of today's programs, which may hold anything.
 */
#define ENDS_WITH(type, member)                                                          \
    _Static_assert(offsetof(type, member) + sizeof(((type *)0)->member) == sizeof(type), \
                   #type " has no padding at its end")
ENDS_WITH(struct flotilla_config, client_name);
ENDS_WITH(struct flotilla_read_options, after);
ENDS_WITH(struct flotilla_write_options, may_damage_ledgers);
ENDS_WITH(struct flotilla_watch_options, unordered);
ENDS_WITH(struct flotilla_span_options, may_damage_ledgers);
ENDS_WITH(struct flotilla_txn_options, scope);
ENDS_WITH(struct flotilla_txn_scan_options, keys_only);
ENDS_WITH(struct flotilla_add_options, expiry);
ENDS_WITH(struct flotilla_bulk_options, expiries);
ENDS_WITH(struct flotilla_statement_options, cursor);
ENDS_WITH(struct flotilla_hold_options, give_back_ignores_bounds);
ENDS_WITH(struct flotilla_account_options, forced);
ENDS_WITH(struct flotilla_transfer_options, may_exceed);
ENDS_WITH(struct flotilla_account_statement_options, with_transfers);
ENDS_WITH(struct flotilla_period_options, with_pending);

struct flotilla_bytes flotilla_text(const char *text) {
    return library_bytes(slice_from_text(text));
}

/* Neither 0 nor FLOTILLA_AT_NOW, which would both stand for the present. */
uint64_t flotilla_version_of_time(uint64_t unix_ms) {
    const uint64_t last_ms = flotilla_time_of_version(UINT64_MAX);
    return unix_ms == 0 ? 1 : (unix_ms < last_ms ? unix_ms : last_ms) << VERSION_COUNTER_BITS;
}

uint64_t flotilla_time_of_version(uint64_t version) {
    return version >> VERSION_COUNTER_BITS;
}

const char *library_copy_sized(void *own, size_t own_size, const void *given) {
    if (!given) return NULL;
    size_t size = *(const size_t *)given;
    if (size < sizeof(size) || size > SIZED_BYTES_MAX)
        return "set the `size` member of the configuration or options struct to its sizeof";
    for (size_t i = own_size; i < size; i++)
        if (((const uint8_t *)given)[i] != 0)
            return "an option is set that this libflotilla does not know; install a newer one";
    memcpy(own, given, size < own_size ? size : own_size);
    return NULL;
}

uint64_t library_timeout_us(uint32_t timeout_ms) {
    return (timeout_ms > 0 ? timeout_ms : TIMEOUT_MS_DEFAULT) * UINT64_C(1000);
}

struct router_interval library_interval(const struct flotilla_interval *interval,
                                        struct buf *storage) {
    struct router_interval keys = {library_slice(interval->start), library_slice(interval->end)};
    if (interval->prefix) /* without a key behind all of them it has no end */
        keys.end =
            buf_assign_prefix_end(storage, keys.start) ? slice_from_buf(storage) : SLICE_EMPTY;
    return keys;
}

struct txn_op library_clear_op(const struct flotilla_interval *interval, unsigned flags,
                               struct buf *storage) {
    const struct router_interval keys = library_interval(interval, storage);
    const struct flotilla_bytes limit = interval->prefix ? interval->start : interval->end;
    struct txn_op op = txn_clear_op(keys.start, keys.end);
    if ((limit.len == 0 || library_is_behind_all_tuples(limit)) && !(flags & FLOTILLA_TO_LAST_KEY))
        op.value = SLICE_EMPTY;
    return op;
}

struct txn_op library_add_op(struct flotilla_bytes key, int64_t delta,
                             const struct flotilla_bounds *bounds) {
    return (struct txn_op){.kind = TXN_OP_ADD,
                           .key = library_slice(key),
                           .delta = delta,
                           .minimum = bounds ? bounds->minimum : INT64_MIN,
                           .maximum = bounds ? bounds->maximum : INT64_MAX};
}

static const char *parse_amount(const char *text, txn_amount *ret_amount) {
    if (text && txn_amount_parse(slice_from_text(text), ret_amount)) return NULL;
    return "an amount is decimal text of up to 128 bits, such as \"-17\", without blanks, \"+\" or "
           "leading zeros";
}

const char *library_add_op_with(struct flotilla_bytes key, const char *delta,
                                const struct flotilla_add_options *options, struct txn_op *op) {
    struct flotilla_add_options own = {0};
    const char *problem = library_copy_sized(&own, sizeof(own), options);
    *op = (struct txn_op){.kind = TXN_OP_ADD,
                          .escrow = own.escrow,
                          .must_exist = own.must_exist,
                          .give_back_if_exists = own.give_back_if_exists != 0,
                          .wide = own.wide,
                          .journal = own.journal || own.note.len > 0,
                          .key = library_slice(key),
                          .value = library_slice(own.note)};
    *op = library_op_with_expiry(*op, own.expiry);
    op->minimum = txn_add_least(op);
    op->maximum = txn_add_most(op);
    if (!problem) problem = parse_amount(delta, &op->delta);
    if (!problem && own.minimum) problem = parse_amount(own.minimum, &op->minimum);
    if (!problem && own.maximum) problem = parse_amount(own.maximum, &op->maximum);
    if (problem) return problem;
    if (txn_add_takes(op, op->delta) && txn_add_takes(op, op->minimum) &&
        txn_add_takes(op, op->maximum))
        return NULL;
    return "an amount does not fit in 64 bits; set the option `wide`";
}

const char *library_confirmation(int64_t hold, const char *keep_amount,
                                 struct router_hold_end *end) {
    *end = (struct router_hold_end){.id = hold, .keeps_amount = keep_amount != NULL};
    return keep_amount ? parse_amount(keep_amount, &end->keep_amount) : NULL;
}

struct txn_op library_op_with_ttl(enum txn_op_kind kind, struct flotilla_bytes key,
                                  struct flotilla_bytes value, uint64_t ttl_ms) {
    return (struct txn_op){.kind = kind,
                           .key = library_slice(key),
                           .value = library_slice(value),
                           .ttl_ms = ttl_ms > 0 ? ttl_ms : 1};
}

struct txn_op library_op_with_expiry(struct txn_op op, const struct flotilla_expiry *expiry) {
    if (!expiry) return op;
    op.ttl_ms = expiry->ttl_ms;
    op.deadline_ms = expiry->expires_at_ms;
    op.keeps_ttl = expiry->keep_ttl;
    return op;
}
