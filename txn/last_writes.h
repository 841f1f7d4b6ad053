/* For each key, a timestamp that none of its recent versions is above. That shows without a read
 * that a key is unchanged, whatever the size of its value. All workers of a node share one table.
 * Threads: any.
 *
 * Keys share slots by their hash, and a slot only grows. So a slot may be too high, which costs a
 * read, and is never too low for a version that a command has written here. It says nothing of the
 * versions that came in another way: those lie at or below the `horizon_ts` of their span. */
#ifndef FLOTILLA_TXN_LAST_WRITES_H
#define FLOTILLA_TXN_LAST_WRITES_H

#include <stddef.h>
#include <stdint.h>

struct txn_last_writes {
    _Atomic uint64_t *slots;
    size_t count;
};

struct txn_last_write {
    uint64_t key_hash; /* bytesmap_hash */
    uint64_t commit_ts;
};

/* `bytes` have room for one slot at least. */
void txn_last_writes_init(struct txn_last_writes *writes, size_t bytes);
void txn_last_writes_done(struct txn_last_writes *writes);
void txn_last_writes_note(struct txn_last_writes *writes, struct txn_last_write write);
uint64_t txn_last_writes_ts(const struct txn_last_writes *writes, uint64_t key_hash);

#endif
