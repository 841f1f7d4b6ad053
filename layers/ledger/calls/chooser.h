/* Gives a transfer the amounts of choice.h, and keeps them right until it commits. Folder-private.
 */
#ifndef FLOTILLA_LEDGER_CALLS_CHOOSER_H
#define FLOTILLA_LEDGER_CALLS_CHOOSER_H

#include "layers/ledger/calls/booking.h"

struct ledger_chooser;

/* For the call's transfer, in its arena. NULL: all amounts are fixed. */
struct ledger_chooser *ledger_chooser_new(struct ledger_call *call);
/* The keys to read. Returns their count, at most one for each leg.
 */
uint32_t ledger_chooser_keys(const struct ledger_chooser *chooser, struct slice *ret_keys);
/* Takes the rows of those keys. Returns an account whose row is damaged, or an empty id. */
struct slice ledger_chooser_take(struct ledger_chooser *chooser, const struct range_row *rows);
/* As ledger_choose, from those rows. It sets the amounts of the record's legs. */
struct ledger_decline ledger_chooser_choose(struct ledger_chooser *chooser,
                                            const struct ledger_terms *terms,
                                            struct ledger_record *record);
/* Whether the last write, which was refused because of this account, may only have lost a race. */
bool ledger_chooser_doubts(const struct ledger_chooser *chooser, struct slice account);
/* True: the call has lost too many races. It must read again, which now takes locks. `hash` is
 * that of the transfer's id. */
bool ledger_chooser_lock_if_due(struct ledger_chooser *chooser, struct slice hash);
/* Makes the write of the last choice depend on that choice still being right. */
void ledger_chooser_bind(struct ledger_chooser *chooser, const struct ledger_terms *terms,
                         struct ledger_booking *booking);

#endif
