#include "layers/ledger/calls/undecided.h"

#include "layers/ledger/rows/catalog.h"

#define RETRY_AFTER_US 250000U
/* Of the directory's first accounts, one must exist and not be importing to allow a decline. */
#define ACCOUNTS_SAMPLED 32U
#define TRACE_ID SLICE_LITERAL("flotilla:discarded") /* it is stored */

static const struct router_reply not_yet = {.code = ROUTER_UNAVAILABLE,
                                            .retry_after_us = RETRY_AFTER_US};

void ledger_call_await_seal(struct ledger_call *call, struct slice account) {
    call->reply = (struct ledger_reply){.failure = not_yet, .awaits_seal = true};
    ledger_call_refuse(call, LEDGER_FAILED,
                       "account %.*s is importing, so the ledger's history is not complete; repeat "
                       "the call when its import has ended and it is sealed",
                       LEDGER_TEXT(account));
}

static void await_accounts(struct ledger_call *call) {
    call->reply = (struct ledger_reply){.failure = not_yet};
    ledger_call_refuse(call, LEDGER_FAILED,
                       "the ledger %.*s has no accounts, so it cannot tell what became of an id. "
                       "Repeat the call when it is set up, imported or restored",
                       LEDGER_TEXT(call->request->ledger));
}

/* It stands in for the state of the call's kind meanwhile. */
struct sample {
    void *state;
    ledger_step_fn *then, *if_unused;
    bool counts_importing;
    struct ledger_span unread; /* of the directory, and then of all rows */
    struct slice accounts[ACCOUNTS_SAMPLED];
};

static void on_any_row(struct ledger_call *call, const struct router_reply *page) {
    struct sample *sample = call->state;
    if (page->row_count > 0) {
        await_accounts(call);
    } else if (page->more) {
        sample->unread.start = arena_copy(&call->arena, page->resume);
        ledger_call_scan(call, call->as_of, sample->unread, 1, on_any_row);
    } else {
        call->state = sample->state;
        call->reply.is_unused = true;
        sample->if_unused(call);
    }
}

static void on_entry(struct ledger_call *call, const struct router_reply *reply) {
    struct sample *sample = call->state;
    if (reply->rows->version > 0) {
        await_accounts(call);
        return;
    }
    sample->unread =
        ledger_span_of(&call->arena, ledger_prefix(&call->arena, call->request->ledger));
    ledger_call_scan(call, call->as_of, sample->unread, 1, on_any_row);
}

static void on_empty_directory(struct ledger_call *call) {
    const struct slice key = ledger_catalog_key(&call->arena, call->request->ledger);
    ledger_call_get(call, call->as_of, &key, 1, on_entry);
}

static void on_terms(struct ledger_call *call, const struct router_reply *reply) {
    const struct sample *sample = call->state;
    struct slice importing = SLICE_EMPTY;
    for (uint32_t i = 0; i < reply->row_count; i++) {
        struct ledger_terms terms;
        if (!ledger_terms_decode(reply->rows[i].value, &terms)) continue;
        if (terms.state != LEDGER_IMPORTING || sample->counts_importing) {
            call->state = sample->state;
            sample->then(call);
            return;
        }
        importing = sample->accounts[i];
    }
    if (importing.len > 0)
        ledger_call_await_seal(call, importing);
    else
        await_accounts(call);
}

static void on_directory(struct ledger_call *call, const struct router_reply *page) {
    struct sample *sample = call->state;
    struct slice keys[ACCOUNTS_SAMPLED];
    uint32_t count = 0;
    ASSERT_CMP(page->row_count, <=, ACCOUNTS_SAMPLED);
    for (uint32_t i = 0; i < page->row_count; i++) {
        struct ledger_key key;
        if (!ledger_key_decode(&call->arena, page->rows[i].key, &key)) continue;
        sample->accounts[count] = arena_copy(&call->arena, key.account);
        keys[count++] = ledger_account_key(call, LEDGER_ROW_TERMS, key.account);
    }
    if (count > 0) {
        ledger_call_get(call, call->as_of, keys, count, on_terms);
    } else if (page->more) {
        sample->unread.start = arena_copy(&call->arena, page->resume);
        ledger_call_scan(call, call->as_of, sample->unread, ACCOUNTS_SAMPLED, on_directory);
    } else {
        on_empty_directory(call);
    }
}

static void take_sample(struct ledger_call *call, ledger_step_fn *then, ledger_step_fn *if_unused,
                        bool counts_importing) {
    struct arena *arena = &call->arena;
    const struct slice section = ledger_section(arena, call->request->ledger, LEDGER_ROW_DIRECTORY);
    struct sample *sample = arena_alloc(arena, sizeof(*sample));
    *sample = (struct sample){call->state, then, if_unused, counts_importing,
                              ledger_span_of(arena, section)};
    call->state = sample;
    ledger_call_scan(call, call->as_of, sample->unread, ACCOUNTS_SAMPLED, on_directory);
}

void ledger_call_if_live(struct ledger_call *call, ledger_step_fn *then,
                         ledger_step_fn *if_unused) {
    take_sample(call, then, if_unused, false);
}

void ledger_call_if_any_account(struct ledger_call *call, ledger_step_fn *then,
                                ledger_step_fn *if_unused) {
    take_sample(call, then, if_unused, true);
}

/* ---- discarded accounts ---- */

static struct slice trace_key(struct arena *arena, struct slice ledger, struct slice account) {
    const struct ledger_key key = {LEDGER_ROW_DECISION, ledger,
                                   .hash = ledger_decision_hash(arena, account, TRACE_ID)};
    return ledger_key_encode(arena, &key);
}

struct txn_op ledger_trace_put(struct arena *arena, struct slice ledger, struct slice account) {
    const struct ledger_decision trace = {.subject = account,
                                          .id = TRACE_ID,
                                          .result = LEDGER_DECLINED,
                                          .decline = {LEDGER_CAUSE_WITHHELD, account},
                                          .text = SLICE_LITERAL("the account was discarded")};
    return (struct txn_op){TXN_OP_PUT, .key = trace_key(arena, ledger, account),
                           .value = ledger_decision_encode(arena, &trace)};
}

/* A caller's change under the same id leaves another cause. */
static void on_traces(struct ledger_call *call, const struct router_reply *reply) {
    const struct sample *sample = call->state;
    call->state = sample->state;
    for (uint32_t i = 0; i < reply->row_count; i++) {
        struct ledger_decision trace;
        if (!ledger_decision_decode(reply->rows[i].value, &trace) ||
            trace.decline.cause != LEDGER_CAUSE_WITHHELD)
            continue;
        call->reply = (struct ledger_reply){.failure = not_yet, .awaits_seal = true};
        ledger_call_refuse(call, LEDGER_FAILED,
                           "the import of account %.*s was discarded; repeat the call when the "
                           "account is imported again and sealed, or opened without history",
                           LEDGER_TEXT(trace.subject));
        return;
    }
    sample->then(call);
}

void ledger_call_unless_discarded(struct ledger_call *call, const struct slice *accounts,
                                  uint32_t count, ledger_step_fn *then) {
    struct slice *keys = ARENA_NEW_ARRAY(&call->arena, struct slice, count);
    struct sample *sample = arena_alloc(&call->arena, sizeof(*sample));
    for (uint32_t i = 0; i < count; i++)
        keys[i] = trace_key(&call->arena, call->request->ledger, accounts[i]);
    *sample = (struct sample){call->state, then};
    call->state = sample;
    ledger_call_get(call, call->as_of, keys, count, on_traces);
}
