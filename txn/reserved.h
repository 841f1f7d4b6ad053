/* Reserved keys hold the cluster's own rows, such as leases. Since cluster version 5.
 *
 *   key   4,096 bytes 0xff ‖ name
 *   name  kind u8 (a letter) ‖ whatever its owner chooses
 *
 * From cluster version 6, messages, the log and locks leave the prefix out (reserved/short_form.h).
 * While a request is served, its keys borrow the prefix of a slot (base/containers/padded.h).
 *
 * They are longer than any user's key, and sort behind all of those. On the wire and in the log,
 * only a request that says `reserved` reads or writes them. Without the flag, scans and watches end
 * at txn_reserved_start(). Exports include them.
 *
 * The router sets the flag wherever a request needs it, unless the request is narrowed. Nodes check
 * no user's permission on these keys, so whatever comes from a user goes through
 * router_submit_narrowed or router_watch_narrow.
 *
 * A range begins at a reserved key only while the setting spread-leases is on
 * (range/core/bounds.c); until then the last range holds them all. */
#ifndef FLOTILLA_TXN_RESERVED_H
#define FLOTILLA_TXN_RESERVED_H

#include "base/codec.h"
#include "base/containers/arena.h"
#include "txn/limits.h"
#include "txn/ops/ops.h"

#define TXN_RESERVED_PREFIX_BYTES TXN_KEY_BYTES_MAX
#define TXN_RESERVED_NAME_BYTES_MAX (TXN_KEY_BYTES_MAX + 64U) /* it may hold a user's key */
#define TXN_RESERVED_KEY_BYTES_MAX (TXN_RESERVED_PREFIX_BYTES + TXN_RESERVED_NAME_BYTES_MAX)

_Static_assert(TXN_RESERVED_PREFIX_BYTES == PADDING_BYTES, "reserved keys are padded bytes");

static inline struct slice txn_reserved_prefix(void) {
    return slice_make(padded_padding, PADDING_BYTES);
}

/* The least key behind all keys of users. */
static inline struct slice txn_reserved_start(void) {
    return slice_make(padded_padding, PADDING_BYTES + 1);
}

static inline bool txn_key_is_reserved(struct slice key) {
    return key.len > TXN_RESERVED_PREFIX_BYTES && padded_is(key);
}

/* Whether a request, which says `reserved` or not, may name so long a key or bound. */
static inline bool txn_key_fits(struct slice key, bool reserved) {
    return key.len <= TXN_KEY_BYTES_MAX ||
           (reserved && key.len <= TXN_RESERVED_KEY_BYTES_MAX && txn_key_is_reserved(key));
}

static inline bool txn_bound_fits(struct slice bound, bool reserved) {
    return bound.len <= TXN_BOUND_BYTES_MAX ||
           txn_key_fits(slice_make(bound.data, bound.len - 1), reserved);
}

/* Where an interval that ends at `end` (empty: nowhere) ends for a user. */
static inline struct slice txn_users_end(struct slice end) {
    return end.len == 0 || txn_key_is_reserved(end) ? txn_reserved_start() : end;
}

/* The clear of [start, end), which borrows those. An empty bound is that of users' keys. */
static inline struct txn_op txn_clear_op(struct slice start, struct slice end) {
    return (struct txn_op){.kind = TXN_OP_CLEAR,
                           .key = start.len > 0 ? start : SLICE_LITERAL("\0"),
                           .value = txn_users_end(end)};
}

struct txn_command;
/* Whether a guard or an operation has a reserved key or bound. */
bool txn_command_names_reserved(const struct txn_command *command);

struct slice txn_reserved_key(struct arena *arena, struct slice name);
/* Of a reserved key, from which it borrows. */
struct slice txn_reserved_name(struct slice key);

#endif
