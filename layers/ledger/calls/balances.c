/* An account with its balances: its counters, or what their journals say of a past moment. */
#include "layers/ledger/calls/call.h"

enum { TERMS, DATA, AVAILABLE, HELD, ROWS };

static void on_past_held(struct ledger_call *call) {
    struct ledger_account *account = call->state;
    account->balances.held = call->page->closing.sum;
    account->balances.exact &= call->page->closing.exact;
    ledger_call_answer(call, LEDGER_DONE);
}

static void read_past(struct ledger_call *call, enum ledger_row row, uint64_t at,
                      ledger_step_fn *then) {
    const struct router_statement_request balance = {
        .key = ledger_account_key(call, row, call->request->id), .until = at, .balance_only = true};
    ledger_call_read_journal(call, &balance, then);
}

/* If the cluster has not reached the moment, both amounts are of the one that it has. */
static void on_past_available(struct ledger_call *call) {
    struct ledger_account *account = call->state;
    const struct router_balance closing = call->page->closing;
    account->balances.available = closing.sum;
    account->balances.at = closing.at;
    account->balances.exact &= closing.exact;
    read_past(call, LEDGER_ROW_HELD, closing.at, on_past_held);
}

static void on_account(struct ledger_call *call, const struct router_reply *reply) {
    const struct slice id = call->request->id;
    struct ledger_terms terms;
    if (reply->rows[TERMS].version == 0) {
        ledger_call_lacks_account(call);
        return;
    }
    if (!ledger_call_take_terms(call, &reply->rows[TERMS], id, &terms)) return;
    struct ledger_account *account =
        ledger_call_tell_account(call, &terms, reply->rows[DATA].value);
    struct ledger_balances *balances = &account->balances;
    call->state = account;
    account->has_balances = true;
    balances->at = call->as_of;
    balances->exact = terms.state != LEDGER_IMPORTING;
    if (call->request->until > 0)
        read_past(call, LEDGER_ROW_AVAILABLE, call->request->until, on_past_available);
    else if (ledger_call_take_counter(call, &reply->rows[AVAILABLE], id, &balances->available) &&
             ledger_call_take_counter(call, &reply->rows[HELD], id, &balances->held))
        ledger_call_answer(call, LEDGER_DONE);
}

void ledger_get_account_begin(struct ledger_call *call) {
    const struct slice id = call->request->id;
    const struct slice keys[ROWS] = {[TERMS] = ledger_account_key(call, LEDGER_ROW_TERMS, id),
                                     [DATA] = ledger_account_key(call, LEDGER_ROW_DIRECTORY, id),
                                     [AVAILABLE] =
                                         ledger_account_key(call, LEDGER_ROW_AVAILABLE, id),
                                     [HELD] = ledger_account_key(call, LEDGER_ROW_HELD, id)};
    ledger_call_get(call, LEDGER_NEW_SNAPSHOT, keys, call->request->until > 0 ? DATA + 1 : ROWS,
                    on_account);
}
