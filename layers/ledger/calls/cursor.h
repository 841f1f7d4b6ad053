/* A cursor is "c" and some bytes in hexadecimal, so it is never empty. Folder-private. */
#ifndef FLOTILLA_LEDGER_CALLS_CURSOR_H
#define FLOTILLA_LEDGER_CALLS_CURSOR_H

#include "base/containers/arena.h"

struct slice ledger_cursor_encode(struct arena *arena, struct slice bytes);
/* Appends its bytes. False: the text is no cursor. */
bool ledger_cursor_decode(struct slice cursor, struct buf *bytes);

/* Where a list goes on. The bytes of its cursor are one of:
 *
 *   key
 *   bound ‖ moment u64 ‖ after u64 ‖ began u64 ‖ ends_early u8 ‖ 0xff 0x01
 *
 * Servers of 0.5.0 make the first, and take all bytes for the key. So no id or hash lies between
 * the key and the second form: the bound is the key with its last byte lowered by one, and 0xff. If
 * that byte is zero, the bound is the key and another zero. */
struct ledger_position {
    struct slice
        key; /* behind the index's prefix. Empty: the beginning, which keeps nothing else. */
    uint64_t moment; /* of the first page; 0: it is not known */
    uint64_t after;  /* the entries of the account `key` are done up to this version */
    uint64_t began;  /* the snapshot of the first page; 0: a repair was being prepared */
    bool ends_early; /* the cluster had not reached the moment that was asked for */
};

struct slice ledger_position_encode(struct arena *arena, const struct ledger_position *position);
bool ledger_position_decode(struct arena *arena, struct slice cursor,
                            struct ledger_position *ret_position);

#endif
