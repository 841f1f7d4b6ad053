/* A transfer's legs on the command line: ACCOUNT=AMOUNT, or for an amount that the ledger chooses
 * ACCOUNT=up-to:AMOUNT, ACCOUNT=all and ACCOUNT=rest. */
#ifndef FLOTILLA_CMD_LEDGER_LEGS_H
#define FLOTILLA_CMD_LEDGER_LEGS_H

#include "cmd/ledger/session.h"

struct ledger_typed_legs {
    uint32_t count;
    bool has_choice;
    struct ledger_leg items[LEDGER_LEGS_MAX];
    struct ledger_terms terms[LEDGER_LEGS_MAX]; /* zero with --minor-units */
};

/* Reads the operands after the id into zeroed legs. Returns an exit code, and has said why unless
 * that is CMD_OK. */
int ledger_read_legs(struct ledger_session *session, bool minor_units,
                     struct ledger_typed_legs *legs);
/* Appends a new line for each leg with its booked amount, in the unit that was typed. */
void ledger_append_booked_legs(struct buf *out, const struct ledger_typed_legs *legs,
                               const struct ledger_record *record);

#endif
