/* What can be said of a request without reading anything. Folder-private.
 *
 * A function that returns false has appended a sentence to `error`. */
#ifndef FLOTILLA_LEDGER_CALLS_VALIDATE_H
#define FLOTILLA_LEDGER_CALLS_VALIDATE_H

#include "layers/ledger/ledger.h"

/* Of an import, it leaves the single transfers to the next function. */
bool ledger_validate_request(const struct ledger_request *request, struct buf *error);
bool ledger_validate_transfer(const struct ledger_transfer *transfer, bool is_imported,
                              struct buf *error);
bool ledger_validate_bounds(const struct ledger_terms *terms, struct buf *error);
/* Whether the legs sum to zero in each currency. `terms` has those of each leg's account. */
bool ledger_validate_balance(const struct ledger_leg *legs, const struct ledger_terms *terms,
                             uint32_t count, struct buf *error);

/* What tells a repeat from other content. The order of the legs and an import's date are no part.
 */
void ledger_digest(const struct ledger_transfer *transfer, uint8_t ret_digest[LEDGER_DIGEST_BYTES]);

#endif
