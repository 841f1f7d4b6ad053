/* What the calls on holds share. Folder-private, and with the rules of call.h. */
#ifndef FLOTILLA_LEASES_HOLDS_H
#define FLOTILLA_LEASES_HOLDS_H

#include "leases/call.h"

/* ---- hold_state.c ---- */
void lease_hold_get(struct lease_call *call);
/* Answers DONE or REFUSED with the outcome, and with a state that the caller knows. */
void lease_hold_answer(struct lease_call *call, const struct txn_outcome *outcome,
                       enum lease_hold_state state);
/* Reads the state first. If that fails, the answer is the same without it. `outcome` is copied; if
 * it is NULL, the result is NOT_FOUND. */
void lease_hold_answer_with_state(struct lease_call *call, const struct txn_outcome *outcome);

/* ---- keyed.c ---- */
/* Checks and copies the request's idempotency key, if it has one, after the rest of the request. */
bool lease_hold_adopt_key(struct lease_call *call, struct buf *error);
/* For fingerprints, which are stored, so the bytes must never change. */
void lease_hold_encode_amounts(struct buf *out, const struct lease_request *request);

/* ---- confirm.c ---- */
void lease_hold_confirm(struct lease_call *call);

#endif
