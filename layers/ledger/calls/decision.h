/* Makes a call with a change id take effect once, and never after its final answer. Folder-private.
 *
 * 1. Each read of such a call includes the id's decision. If there is one, it is the answer.
 * 2. The write that takes effect inserts the decision, and a write before it guards its absence.
 * 3. Any other answer is inserted before anybody hears of it, unless no later attempt can get
 *    another one.
 *
 * An id belongs to its subject: the account, the transfer of a void, or for imports the ledger. */
#ifndef FLOTILLA_LEDGER_CALLS_DECISION_H
#define FLOTILLA_LEDGER_CALLS_DECISION_H

#include "layers/ledger/calls/call.h"

static inline bool ledger_call_has_id(const struct ledger_call *call) {
    return call->request->change_id.len > 0;
}

/* The `index` of a change that is done has the `what` of its line in the account's history, or 0.
 * So a repair can tell a lost change from one that had nothing to do. */
static inline bool ledger_decision_has_history(const struct ledger_decision *decision) {
    return decision->result == LEDGER_DONE && decision->subject.len > 0 && decision->index != 0;
}

struct slice ledger_decision_key(struct ledger_call *call);
/* The decision needs only its result, decline, index and text. */
struct txn_op ledger_decision_insert(struct ledger_call *call, struct ledger_decision decision);
/* Stores a decision that changes nothing else, if the row that it rests on is still as it was
 * read. `basis` may be NULL. If the write is refused, `then` must read again. */
void ledger_decision_store(struct ledger_call *call, const struct ledger_decision *decision,
                           const struct txn_guard *basis, ledger_reply_fn *then);
/* Decodes a row that exists. If it is for other content, the decision is a MISMATCH. False: the
 * call is answered. */
bool ledger_decision_take(struct ledger_call *call, const struct range_row *row,
                          struct ledger_decision *ret_decision);
/* Also for a call without an id. */
void ledger_decision_answer(struct ledger_call *call, const struct ledger_decision *decision,
                            bool replayed);

struct ledger_decision ledger_decision_decline(struct ledger_call *call,
                                               struct ledger_decline decline);
struct ledger_decision ledger_decision_refusal(struct ledger_call *call, enum ledger_result result,
                                               const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
