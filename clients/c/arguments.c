/* What a program passes, in the terms of the rest of the code. */
#include "clients/c/internal.h"

#define TIMEOUT_MS_DEFAULT 10000u
#define SIZED_BYTES_MAX 4096u

/* A later member must not come to lie in the padding of today's programs, which may hold anything.
 */
#define ENDS_WITH(type, member)                                                          \
    _Static_assert(offsetof(type, member) + sizeof(((type *)0)->member) == sizeof(type), \
                   #type " has no padding at its end")
ENDS_WITH(struct flotilla_config, spread);
ENDS_WITH(struct flotilla_read_options, follower);
ENDS_WITH(struct flotilla_write_options, result);
ENDS_WITH(struct flotilla_watch_options, ordered);
ENDS_WITH(struct flotilla_span_options, as_of);
ENDS_WITH(struct flotilla_txn_options, idempotency_key);

struct flotilla_bytes flotilla_text(const char *text) {
    return library_bytes(slice_from_text(text));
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

struct txn_op library_add_op(struct flotilla_bytes key, int64_t delta,
                             const struct flotilla_bounds *bounds) {
    return (struct txn_op){.kind = TXN_OP_ADD,
                           .key = library_slice(key),
                           .delta = delta,
                           .minimum = bounds ? bounds->minimum : INT64_MIN,
                           .maximum = bounds ? bounds->maximum : INT64_MAX};
}
