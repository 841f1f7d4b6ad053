/* Locks for update around one read and one write of a call. They keep other writers out, but a
 * change of leaders drops them, so the write must still guard what was read. Folder-private.
 *
 * The keys are locked in ascending order. Two calls cannot deadlock if each locks all keys that it
 * writes and that the other may lock. */
#ifndef FLOTILLA_LEDGER_CALLS_LOCKS_H
#define FLOTILLA_LEDGER_CALLS_LOCKS_H

#include "layers/ledger/ledger.h"

struct ledger_locks;

/* It lies in the arena, and has locked nothing yet. It borrows the keys, and sorts them. The write
 * will keep its outcome near the key `home`. */
struct ledger_locks *ledger_locks_new(struct arena *arena, const struct ledger_env *env,
                                      struct slice home, struct slice *keys, uint32_t count);
/* As a port's `submit`, for one request at a time. The first is a read, which waits for the locks;
 * its keys are borrowed until its answer. A write releases the locks. */
void ledger_locks_submit(struct ledger_locks *locks, const struct router_request *request,
                         router_done_fn *done, void *ctx);
/* These two take NULL, and locks that are released. */
bool ledger_locks_are_active(const struct ledger_locks *locks);
void ledger_locks_release(struct ledger_locks *locks);

#endif
