/* Makes calls, and writes their answers as text. Each `show` puts a blank before its words. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "layers/ledger/calls/call.h"
#include "layers/ledger/calls/choice.h"
#include "layers/ledger/rows/totals.h"
#include "tests/layers/ledger/calls.h"

#define IDS_MAX 64U

/* One request, over all its pages. */
struct answer {
    struct rig_call sent;
    struct call *const *calls; /* one, or those of an import */
    struct buf text, closing;
    bool is_inexact;
    struct ledger_totals totals;
    bool is_too_large; /* one of those */
    uint32_t id_count;
    struct slice ids[IDS_MAX]; /* that come in no particular order */
};

struct calls_seen calls_seen;

/* Without a default, so that the compiler asks for the name of a new result. */
const char *calls_result_name(enum ledger_result result) {
    switch (result) {
    case LEDGER_DONE:
        return "done";
    case LEDGER_DECLINED:
        return "declined";
    case LEDGER_MISMATCH:
        return "mismatch";
    case LEDGER_NOT_FOUND:
        return "not_found";
    case LEDGER_INVALID:
        return "invalid";
    case LEDGER_DENIED:
        return "denied";
    case LEDGER_DAMAGED:
        return "damaged";
    case LEDGER_FAILED:
        return "unknown";
    }
    return NULL;
}

static void note(uint64_t *seen, unsigned number) {
    *seen |= UINT64_C(1) << number;
}

/* ---- words ---- */

static void show_text(struct buf *out, const char *label, struct slice text) {
    if (text.len > 0) buf_printf(out, " %s%.*s", label, LEDGER_TEXT(text));
}

static void show_amount(struct buf *out, const char *label, txn_amount amount) {
    buf_printf(out, " %s", label);
    if (amount == LEDGER_AMOUNT_MAX || amount == -LEDGER_AMOUNT_MAX)
        buf_printf(out, "%sMAX", amount < 0 ? "-" : "");
    else
        txn_amount_append(out, amount);
}

static void show_balance(struct buf *out, txn_amount available, txn_amount held) {
    txn_amount posted;
    (void)__builtin_add_overflow(available, held, &posted); /* damaged amounts may wrap */
    show_amount(out, "", posted);
    if (held != 0) show_amount(out, "held=", held);
}

static void show_decline(struct buf *out, const struct ledger_decline *decline) {
    if (decline->cause == LEDGER_CAUSE_NONE) return;
    note(&calls_seen.causes, decline->cause);
    buf_printf(out, " %s", ledger_cause_name(decline->cause));
    show_text(out, "", decline->account);
    if (decline->refusal != TXN_DONE) buf_printf(out, " %u", decline->index);
}

static void show_legs(struct buf *out, const struct ledger_history *history) {
    for (uint32_t i = 0; i < history->record.leg_count; i++) {
        const struct ledger_leg *leg = &history->record.legs[i];
        show_amount(out, calls_format("%.*s:", LEDGER_TEXT(leg->account)), leg->amount);
        if (history->reversed && history->reversed[i] != 0)
            show_amount(out, "reversed=", history->reversed[i]);
    }
}

static void add_id(struct answer *answer, struct slice id) {
    ASSERT_CMP(answer->id_count, <, IDS_MAX);
    answer->ids[answer->id_count++] = arena_copy(&rig.arena, id);
}

static int compare_ids(const void *a, const void *b) {
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

/* ---- what reads find ---- */

static void show_terms(struct buf *out, const struct ledger_account *account) {
    const struct ledger_terms *terms = &account->terms;
    buf_printf(out, " %s %u %s", terms->currency, terms->decimals,
               ledger_account_state_name(terms->state));
    if (terms->floor.is_set) show_amount(out, "floor=", terms->floor.amount);
    if (terms->ceiling.is_set) show_amount(out, "ceiling=", terms->ceiling.amount);
    show_text(out, "data=", account->data);
}

static void show_account(struct buf *out, const struct ledger_account *account) {
    show_balance(out, account->balances.available, account->balances.held);
    if (!account->balances.exact) buf_printf(out, " inexact");
}

static void show_accounts(struct buf *out, const struct ledger_reply *page) {
    for (uint32_t i = 0; i < page->account_count; i++) {
        if (out->len > 0) buf_printf(out, ",");
        show_text(out, "", page->accounts[i].id);
        show_account(out, &page->accounts[i]);
    }
}

static void show_changes(struct buf *out, const struct ledger_reply *page) {
    for (uint32_t i = 0; i < page->change_count; i++) {
        const struct ledger_change_record *change = &page->changes[i];
        if (out->len > 0) buf_printf(out, ",");
        for (unsigned bit = 0; bit < LEDGER_CHANGED_BITS; bit++)
            if (change->what >> bit & 1U) buf_printf(out, " %s", ledger_changed_names[bit]);
        show_text(out, "id=", change->id);
        show_text(out, "as=", change->user);
        buf_printf(out, " ->");
        show_terms(out, &(struct ledger_account){.terms = change->terms});
    }
}

static void show_steps(struct buf *out, const struct ledger_history *history) {
    for (uint32_t i = 0; i < history->posting_count; i++)
        show_text(out, "part=", history->postings[i]);
    for (uint32_t i = 0; i < history->adjustment_count; i++)
        show_text(out, "adjusted=", history->adjustments[i]);
    for (uint32_t i = 0; history->remaining && i < history->record.leg_count; i++)
        show_amount(out, "rest=", history->remaining[i].amount);
}

static void show_history(struct answer *answer, const struct ledger_history *history) {
    struct buf *out = &answer->text;
    note(&calls_seen.transfer_states, ledger_history_state(history));
    buf_printf(out, " %s", ledger_transfer_state_name(ledger_history_state(history)));
    show_decline(out, &history->record.decline);
    show_text(out, "of=", history->record.of);
    show_legs(out, history);
    show_text(out, "data=", history->record.data);
    if (history->record.redacted) buf_printf(out, " redacted");
    show_text(out, "as=", history->record.user);
    if (history->record.imported) buf_printf(out, " imported");
    if (history->end) show_text(out, "posting=", history->end->posting);
    if (history->record.forced) buf_printf(out, " forced");
    show_steps(out, history);
    if (history->reversal_count > 0) buf_printf(out, " by");
    for (uint32_t i = 0; i < history->reversal_count; i++)
        add_id(answer, history->reversals[i]);
}

static void show_entries(struct answer *answer, const struct ledger_reply *page) {
    const struct ledger_balances *closing = &page->accounts->balances;
    struct buf *out = &answer->text;
    for (uint32_t i = 0; i < page->entry_count; i++) {
        const struct ledger_entry *entry = &page->entries[i];
        note(&calls_seen.entry_kinds, entry->kind);
        buf_printf(out, " %s", entry->imported ? "imported" : ledger_kind_name(entry->kind));
        show_text(out, "", entry->transfer);
        show_amount(out, "", entry->movement.posted);
        buf_printf(out, " ->");
        show_balance(out, entry->available, entry->held);
        if (!entry->record) continue;
        show_legs(out, entry->record);
        show_text(out, "data=", entry->record->record.data);
    }
    answer->is_inexact |= !page->exact;
    if (page->accounts->has_balances)
        show_balance(&answer->closing, closing->available, closing->held);
}

static void show_totals(struct answer *answer, const struct ledger_reply *page) {
    struct buf *out = &answer->text;
    answer->is_inexact |= !page->exact;
    answer->is_too_large |=
        !ledger_totals_add(&rig.arena, &answer->totals, page->totals, page->total_count);
    if (page->cursor.len > 0) return;
    if (answer->is_too_large) buf_printf(out, " too large");
    for (uint32_t i = 0; !answer->is_too_large && i < answer->totals.count; i++) {
        const struct ledger_total *total = &answer->totals.items[i];
        if (i > 0) buf_printf(out, ",");
        show_text(out, "", total->currency);
        show_text(out, "", total->prefix);
        show_amount(out, "", total->accounts);
        show_amount(out, "", total->debits);
        show_amount(out, "", total->credits);
        if (total->held != 0) show_amount(out, "held=", total->held);
    }
}

static void show_listed(struct answer *answer, const struct ledger_history *history) {
    const bool in_full = answer->sent.request.with_transfers;
    struct buf line = buf_from_slice(history->record.id);
    if (in_full) show_text(&line, "data=", history->record.data);
    if (in_full && history->remaining) {
        buf_printf(&line, " remaining");
        for (uint32_t i = 0; i < history->record.leg_count; i++) {
            const struct ledger_leg *leg = &history->remaining[i];
            show_amount(&line, calls_format("%.*s:", LEDGER_TEXT(leg->account)), leg->amount);
        }
    }
    add_id(answer, slice_from_buf(&line));
    buf_done(&line);
}

/* False: the call is no read. */
static bool show_read(struct answer *answer, const struct ledger_reply *reply) {
    const enum ledger_op op = answer->sent.request.op;
    if (op == LEDGER_LIST_TRANSFERS) answer->is_inexact |= !reply->exact;
    if (answer->calls[0]->shows_terms)
        show_terms(&answer->text, reply->accounts);
    else if (op == LEDGER_GET_ACCOUNT)
        show_account(&answer->text, reply->accounts);
    else if (op == LEDGER_LIST_ACCOUNTS)
        show_accounts(&answer->text, reply);
    else if (op == LEDGER_LIST_CHANGES)
        show_changes(&answer->text, reply);
    else if (op == LEDGER_GET_TRANSFER)
        show_history(answer, reply->transfers);
    else if (op == LEDGER_STATEMENT)
        show_entries(answer, reply);
    else if (op == LEDGER_TRIAL_BALANCE)
        show_totals(answer, reply);
    else if (op == LEDGER_LIST_PENDING || op == LEDGER_LIST_TRANSFERS)
        for (uint32_t i = 0; i < reply->transfer_count; i++)
            show_listed(answer, &reply->transfers[i]);
    else
        return false;
    return true;
}

/* ---- answers ---- */

static void show_result(struct buf *out, const struct call *call,
                        const struct ledger_reply *reply) {
    buf_printf(out, " %s", calls_result_name(reply->result));
    show_decline(out, &reply->decline);
    if (reply->result == LEDGER_DONE && call->sent.request.op == LEDGER_MAKE_TRANSFER &&
        (call->transfer.leg_count == 0 || ledger_has_choices(&call->transfer)))
        show_legs(out, reply->transfers);
}

static void finish(struct answer *answer, struct call *call, const struct ledger_reply *reply) {
    struct buf *out = &answer->text;
    qsort(answer->ids, answer->id_count, sizeof(struct slice), compare_ids);
    for (uint32_t i = 0; i < answer->id_count; i++)
        show_text(out, "", answer->ids[i]);
    show_text(out, "closing", slice_from_buf(&answer->closing));
    if (answer->is_inexact) buf_printf(out, " inexact");
    note(&calls_seen.ops, call->sent.request.op);
    note(&calls_seen.results, reply->result);
    call->result = reply->result;
    call->replayed = reply->replayed;
    call->awaits_seal = reply->awaits_seal;
    call->is_unused = reply->is_unused;
    call->outcome = out->len > 0 ? arena_copy_text(&rig.arena, slice_from_buf(out)) + 1 : "none";
    buf_done(out);
    buf_done(&answer->closing);
}

static void on_imported(void *ctx, const struct ledger_reply *reply) {
    struct answer *answer = ctx;
    for (uint32_t i = 0; i < answer->sent.request.transfer_count; i++) {
        const struct ledger_reply *own = reply->outcomes ? &reply->outcomes[i] : reply;
        show_result(&answer->text, answer->calls[i], own);
        finish(answer, answer->calls[i], own);
    }
}

static void on_page(void *ctx, const struct ledger_reply *reply) {
    struct answer *answer = ctx;
    struct ledger_request *request = &answer->sent.request;
    const uint32_t limit = request->limit > 0 ? request->limit : LEDGER_PAGE_DEFAULT;
    if (reply->entry_count > limit || reply->account_count > limit || reply->transfer_count > limit)
        buf_printf(&answer->text, " (a page beyond its limit)");
    if (reply->result != LEDGER_DONE || (!show_read(answer, reply) && reply->cursor.len == 0))
        show_result(&answer->text, answer->calls[0], reply);
    request->cursor = arena_copy(&rig.arena, reply->cursor);
    if (reply->result == LEDGER_DONE && reply->cursor.len > 0)
        rig_submit(&answer->sent);
    else
        finish(answer, answer->calls[0], reply);
}

/* Returns how many of the calls the request stands for. */
static uint32_t submit_next(struct call *const *calls, uint32_t count) {
    struct answer *answer = arena_alloc(&rig.arena, sizeof(*answer));
    struct ledger_transfer *imports = ARENA_NEW_ARRAY(&rig.arena, struct ledger_transfer, count);
    uint32_t joined = 0;
    for (; joined < count && calls[joined]->sent.request.op == LEDGER_IMPORT; joined++)
        imports[joined] = calls[joined]->transfer;
    *answer = (struct answer){calls[0]->sent, calls};
    answer->sent.ctx = answer;
    answer->sent.done = joined > 0 ? on_imported : on_page;
    if (joined > 0) {
        answer->sent.request.transfer_count = joined;
        answer->sent.request.transfers = imports;
    }
    rig_submit(&answer->sent);
    return joined > 0 ? joined : 1;
}

void calls_make(struct call *const *calls, uint32_t count) {
    for (uint32_t i = 0; i < count;)
        i += submit_next(calls + i, count - i);
    rig_await();
}

const struct call *calls_make_one(const char *text) {
    struct call *call = calls_parse(text);
    if (!call) cr_assert_fail("this is no call: %s", text);
    calls_make(&call, 1);
    return call;
}
