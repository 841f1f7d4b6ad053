/* Rows that are kept for a replica while other threads read its wants (wants.h).
 *
 * The command that waits is evaluated afterwards in any case, and the cache may evict its rows
 * meanwhile. So they are copied here, and need not be read. The accounts that those threads read
 * (journal/account.h) arrive here too. Pins are true until the replica applies something. */
#ifndef FLOTILLA_TXN_PINS_H
#define FLOTILLA_TXN_PINS_H

#include "txn/wants.h"

struct txn_pins;

/* No command that is yet to be applied has a timestamp below `next_ts`. */
struct txn_pins *txn_pins_new(struct txn_cache *cache, uint32_t generation, uint64_t next_ts);
void txn_pins_free(struct txn_pins *pins); /* NULL is fine */

/* Whether the want has to be read. It is then given to txn_pins_read, as this has changed it.
 * `is_first`: it is of the command that waits. Later ones are prepared again, and pin no hits. */
bool txn_pins_plan(struct txn_pins *pins, const struct txn_span *span, struct txn_want *want,
                   bool is_first);
/* Once all are planned: reads an account from `engine` into its pins, and all else from `view`, as
 * txn_want_read does. Several threads may read different wants. */
enum status txn_pins_read(struct storage_engine *engine, struct storage_engine *view,
                          const struct txn_want *want) MUST_CHECK;
/* In the round that evaluates the command that has waited, just before it. */
void txn_pins_hand_over(const struct txn_pins *pins, struct txn_apply *apply,
                        const struct txn_span *span, const struct txn_command *command);

#endif
