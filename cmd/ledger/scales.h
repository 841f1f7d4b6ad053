/* The decimals of the accounts that a list of transfers names. A leg has only its currency, and two
 * accounts of one currency may differ in their decimals. */
#ifndef FLOTILLA_CMD_LEDGER_SCALES_H
#define FLOTILLA_CMD_LEDGER_SCALES_H

#include "cmd/ledger/session.h"

struct ledger_scales;

/* It has a client of its own, so its calls leave the session's reply valid. */
struct ledger_scales *ledger_scales_new(const struct ledger_session *session);
void ledger_scales_free(struct ledger_scales *scales); /* NULL is fine */
/* Reads what it lacks for the page's transfers and its entries' records, 1,000 accounts to a call.
 * It may forget earlier pages. Returns an exit code, and has said why unless that is CMD_OK. */
int ledger_scales_learn(struct ledger_scales *scales, const struct ledger_reply *page);
/* Appends the amount of a leg of that page. */
void ledger_scales_append(const struct ledger_scales *scales, const struct ledger_leg *leg,
                          struct buf *out);

#endif
