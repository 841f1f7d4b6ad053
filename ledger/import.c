/* Books past transfers: one read, and one write of their records, their entries, and the accounts'
 * amounts.
 *
 * 1. Only an import changes the amounts of an importing account, and it changes the terms with
 * them. So a guard on the terms' version covers all that was read.
 * 2. A transfer's version is the least that lies above the beginning of its date, and above the
 *    newest entries of all its accounts. So each journal grows at its head, and below the oracle's
 *    time. A transfer at midnight belongs to the day that begins, not to the one that ends.
 * 3. If a transfer is refused, none is written. Later entries would otherwise shut it out for good.
 * 4. Under a change id, the first refused transfer stays refused, and so no late attempt writes.
 */
#include <stdlib.h>

#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "ledger/booking.h"
#include "ledger/decision.h"
#include "ledger/repeat.h"
#include "ledger/validate.h"
#include "storage/mvcc.h"
#include "txn/journal/entry.h"

enum { TERMS, AVAILABLE, ACCOUNT_ROWS };

struct account {
    struct slice id;
    const struct slice *keys;
    uint64_t terms_version; /* 0: it does not exist */
    struct ledger_terms terms;
    txn_amount available;
    bool has_changed;
};

struct item {
    const struct ledger_transfer *asked;
    struct slice invalid; /* why it is; empty: it is valid */
    uint32_t *accounts;   /* of its legs */
    uint32_t first;       /* the first item with its id */
    uint32_t row;         /* of its record, among the keys */
    struct ledger_history history;
};

struct run {
    struct item *items;
    struct ledger_reply *outcomes;
    struct account *accounts;
    uint32_t account_count;
    struct slice *keys; /* those of the accounts, of the records, and of the decision */
    uint32_t key_count;
    struct txn_command command;
    struct ledger_decision decision; /* under the change id; result 0: there is none */
};

static void read_rows(struct ledger_call *call);

/* ---- judging a transfer ---- */

static struct ledger_reply refusal_take(struct arena *arena, enum ledger_result result,
                                        struct buf *text) {
    const struct ledger_reply reply = {result, arena_copy(arena, slice_from_buf(text))};
    buf_done(text);
    return reply;
}

static struct ledger_reply declined(struct arena *arena, struct ledger_decline decline) {
    return (struct ledger_reply){LEDGER_DECLINED, ledger_decline_text(arena, &decline),
                                 .decline = decline};
}

static enum ledger_cause objection_of(const struct account *account, const struct item *item,
                                      txn_amount amount) {
    txn_amount sum;
    if (account->terms_version == 0) return LEDGER_CAUSE_NO_ACCOUNT;
    if (account->terms.state != LEDGER_IMPORTING) return LEDGER_CAUSE_NOT_IMPORTING;
    if (amount != 0 && item->asked->time_ms < account->terms.imported_ms)
        return LEDGER_CAUSE_OUT_OF_ORDER;
    if (__builtin_add_overflow(account->available, amount, &sum) || !ledger_amount_fits(sum))
        return LEDGER_CAUSE_OVERFLOW;
    return LEDGER_CAUSE_NONE;
}

/* Invariant 2. */
static uint64_t version_of(const struct run *run, const struct item *item) {
    uint64_t version = (item->asked->time_ms << MVCC_TS_COUNTER_BITS) + 1;
    for (uint32_t i = 0; i < item->asked->leg_count; i++) {
        const uint64_t newest = run->accounts[item->accounts[i]].terms.imported_version;
        if (item->asked->legs[i].amount != 0 && newest >= version) version = newest + 1;
    }
    return version;
}

static struct ledger_reply judge_new(struct ledger_call *call, const struct item *item) {
    const struct run *run = call->state;
    const struct ledger_transfer *asked = item->asked;
    struct ledger_terms terms[LEDGER_LEGS_MAX];
    struct ledger_decline decline = {0};
    struct buf text = {0};
    if (asked->time_ms >= call->as_of >> MVCC_TS_COUNTER_BITS ||
        version_of(run, item) >= call->as_of) {
        buf_printf(&text, "the date lies in the future; import only what has happened");
        return refusal_take(&call->arena, LEDGER_INVALID, &text);
    }
    /* A missing account is named last, so that a trial can do without those that it would open. */
    for (uint32_t i = 0; i < asked->leg_count; i++) {
        const struct account *account = &run->accounts[item->accounts[i]];
        const enum ledger_cause cause = objection_of(account, item, asked->legs[i].amount);
        if (cause != LEDGER_CAUSE_NONE &&
            (decline.cause == LEDGER_CAUSE_NONE || decline.cause == LEDGER_CAUSE_NO_ACCOUNT))
            decline = (struct ledger_decline){cause, account->id};
        terms[i] = account->terms;
    }
    if (decline.cause != LEDGER_CAUSE_NONE) return declined(&call->arena, decline);
    if (!ledger_validate_balance(asked->legs, terms, asked->leg_count, &text))
        return refusal_take(&call->arena, LEDGER_INVALID, &text);
    return (struct ledger_reply){LEDGER_DONE, .transfer_count = 1, .transfers = &item->history};
}

/* ---- the write ---- */

static void add_op(struct run *run, enum txn_op_kind kind, struct slice key, struct slice value) {
    run->command.ops[run->command.op_count++] = ledger_op_on(kind, key, value);
}

static void enter(struct ledger_call *call, struct account *account,
                  const struct ledger_record *record, txn_amount amount) {
    struct buf value = {0};
    ASSERT(account->terms.state == LEDGER_IMPORTING);                /* invariant 1 */
    ASSERT_CMP(record->version, >, account->terms.imported_version); /* invariant 2 */
    ASSERT_CMP(record->version, <, call->as_of);
    account->available += amount;
    const struct txn_journal_entry entry = {
        .name.version = record->version,
        .origin = TXN_JOURNAL_IMPORTED,
        .delta = amount,
        .sum = account->available,
        .previous = account->terms.imported_version,
        .note = ledger_note_encode(&call->arena, &(struct ledger_note){.transfer = record->id})};
    txn_journal_value_encode(&value, &entry);
    /* By invariants 1 and 2 the key is new, and an insert would make every replica look for it. */
    add_op(call->state, TXN_OP_PUT,
           txn_journal_key(&call->arena, account->keys[AVAILABLE], entry.name),
           arena_copy(&call->arena, slice_from_buf(&value)));
    buf_done(&value);
    account->terms.imported_ms = record->moment_ms;
    account->terms.imported_version = record->version;
    account->has_changed = true;
}

static void book(struct ledger_call *call, struct item *item) {
    struct run *run = call->state;
    const struct ledger_transfer *asked = item->asked;
    struct ledger_record *record = &item->history.record;
    *record = (struct ledger_record){
        .imported = true,
        .version = version_of(run, item),
        .moment_ms = asked->time_ms,
        .id = asked->id,
        .data = asked->data,
        .user = call->env.user,
        .leg_count = asked->leg_count,
        .legs = ARENA_NEW_ARRAY(&call->arena, struct ledger_leg, asked->leg_count)};
    ledger_digest(asked, record->digest);
    for (uint32_t i = 0; i < asked->leg_count; i++) {
        struct account *account = &run->accounts[item->accounts[i]];
        record->legs[i] = (struct ledger_leg){account->id, asked->legs[i].amount,
                                              slice_from_text(account->terms.currency)};
        if (asked->legs[i].amount != 0) enter(call, account, record, asked->legs[i].amount);
    }
    add_op(run, TXN_OP_INSERT, run->keys[item->row], ledger_record_encode(&call->arena, record));
}

static void store_account(struct ledger_call *call, const struct account *account) {
    struct run *run = call->state;
    uint8_t *digits = arena_alloc(&call->arena, TXN_AMOUNT_TEXT_BYTES_MAX);
    const struct slice amount = slice_make(digits, txn_amount_format(account->available, digits));
    run->command.guards[run->command.guard_count++] =
        ledger_guard_version(account->keys[TERMS], account->terms_version);
    add_op(run, TXN_OP_PUT, account->keys[TERMS],
           ledger_terms_encode(&call->arena, &account->terms));
    add_op(run, TXN_OP_PUT, account->keys[AVAILABLE], amount);
    if (account->terms.counts_posted)
        add_op(run, TXN_OP_PUT, ledger_account_key(call, LEDGER_ROW_POSTED, account->id), amount);
}

static int compare_ops(const void *a, const void *b) {
    return slice_compare(((const struct txn_op *)a)->key, ((const struct txn_op *)b)->key);
}

/* In the order of their keys, the operations meet the same parts of a replica's trees in turn.
 * ledger_write_balances relies on that order too. */
static void sort_ops(struct txn_command *command) {
    qsort(command->ops, command->op_count, sizeof(struct txn_op), compare_ops);
}

static void answer(struct ledger_call *call) {
    const struct run *run = call->state;
    call->reply.outcomes = run->outcomes;
    ledger_call_answer(call, LEDGER_DONE);
}

static void on_written(struct ledger_call *call, const struct router_reply *reply) {
    if (reply->outcome->result == TXN_DONE)
        answer(call);
    else
        read_rows(call);
}

/* ---- the change id ---- */

static bool is_undecided(const struct ledger_call *call) {
    const struct run *run = call->state;
    return ledger_call_has_id(call) && run->key_count > 0 && run->decision.result == 0;
}

static void store_refusal(struct ledger_call *call) {
    const struct run *run = call->state;
    const struct ledger_reply *first = run->outcomes;
    while (first->result == LEDGER_DONE ||
           (first->decline.cause == LEDGER_CAUSE_WITHHELD && !first->replayed))
        first++;
    const struct ledger_decision decision = {.result = first->result,
                                             .decline = first->decline,
                                             .index = (uint32_t)(first - run->outcomes),
                                             .text = first->text};
    ledger_decision_store(call, &decision, NULL, on_written);
}

/* Invariant 4. False: no earlier attempt was refused. */
static bool replay_refusal(struct ledger_call *call) {
    const struct run *run = call->state;
    const struct ledger_decision *stored = &run->decision;
    if (stored->result <= LEDGER_DONE) return false;
    const uint32_t index = stored->index < call->request->transfer_count ? stored->index : 0;
    run->outcomes[index] = (struct ledger_reply){stored->result, stored->text,
                                                 .replayed = stored->result == LEDGER_DECLINED,
                                                 .decline = stored->decline};
    return true;
}

/* ---- the read ---- */

/* False: the call is answered. */
static bool take_accounts(struct ledger_call *call, const struct range_row *rows) {
    const struct run *run = call->state;
    for (uint32_t i = 0; i < run->account_count; i++, rows += ACCOUNT_ROWS) {
        struct account *account = &run->accounts[i];
        *account = (struct account){account->id, account->keys, rows[TERMS].version};
        if (account->terms_version > 0 &&
            (!ledger_call_take_terms(call, &rows[TERMS], account->id, &account->terms) ||
             !ledger_call_take_counter(call, &rows[AVAILABLE], account->id, &account->available)))
            return false;
    }
    return true;
}

/* False: the call is answered. */
static bool judge_item(struct ledger_call *call, uint32_t index, const struct range_row *rows) {
    struct run *run = call->state;
    struct item *item = &run->items[index];
    struct ledger_history *first = &run->items[item->first].history;
    struct ledger_reply *outcome = &run->outcomes[index];
    item->history = (struct ledger_history){0};
    if (item->invalid.len > 0) {
        *outcome = (struct ledger_reply){LEDGER_INVALID, item->invalid};
        return true;
    }
    if (item->first == index && rows[item->row].version > 0 &&
        !ledger_call_take_record(call, &rows[item->row], item->asked->id, &first->record))
        return false;
    if (first->record.id.len > 0) {
        *outcome = ledger_judge_repeat(&call->arena, item->asked, first);
        if (outcome->result == LEDGER_MISMATCH && rows[item->row].version == 0)
            *outcome = (struct ledger_reply){
                LEDGER_MISMATCH, SLICE_LITERAL("an earlier transfer of this import has the same "
                                               "id, and other content or another date")};
        return true;
    }
    *outcome = judge_new(call, item);
    if (outcome->result == LEDGER_DONE) book(call, item);
    return true;
}

/* Invariant 3. The second copy of a new transfer has been judged as a repeat of the first. */
static void withhold_new(struct ledger_call *call, const struct range_row *rows) {
    const struct run *run = call->state;
    const struct ledger_reply withheld = {
        LEDGER_DECLINED, SLICE_LITERAL("it was not imported, since another transfer was refused"),
        .decline.cause = LEDGER_CAUSE_WITHHELD};
    for (uint32_t i = 0; i < call->request->transfer_count; i++)
        if (run->outcomes[i].result == LEDGER_DONE && rows[run->items[i].row].version == 0)
            run->outcomes[i] = withheld;
}

static void judge_all(struct ledger_call *call, const struct range_row *rows) {
    struct run *run = call->state;
    bool is_refused = false;
    run->command.guard_count = run->command.op_count = 0;
    if (!take_accounts(call, rows)) return;
    for (uint32_t i = 0; i < call->request->transfer_count; i++) {
        if (!judge_item(call, i, rows)) return;
        is_refused |= run->outcomes[i].result != LEDGER_DONE;
    }
    is_refused |= replay_refusal(call);
    for (uint32_t i = 0; i < run->account_count; i++)
        if (run->accounts[i].has_changed) store_account(call, &run->accounts[i]);
    if (is_refused && !call->request->dry_run) withhold_new(call, rows);
    if (is_refused && is_undecided(call)) {
        store_refusal(call);
        return;
    }
    if (run->command.op_count > 0 && is_undecided(call))
        run->command.ops[run->command.op_count++] =
            ledger_decision_insert(call, (struct ledger_decision){.result = LEDGER_DONE});
    if (!call->request->dry_run) sort_ops(&run->command);
    if (is_refused && !call->request->dry_run && run->key_count > 0) call->read_again = read_rows;
    if (is_refused || call->request->dry_run || run->command.op_count == 0)
        answer(call);
    else
        ledger_call_write(call, run->command, on_written);
}

static void on_rows(struct ledger_call *call, const struct router_reply *reply) {
    struct run *run = call->state;
    const struct range_row *last = &reply->rows[run->key_count - 1];
    if (is_undecided(call) && last->version > 0 &&
        !ledger_decision_take(call, last, &run->decision))
        return;
    judge_all(call, reply->rows);
}

static void read_rows(struct ledger_call *call) {
    static const struct range_row no_row;
    const struct run *run = call->state;
    if (run->key_count > 0)
        ledger_call_get(call, LEDGER_NEW_SNAPSHOT, run->keys, run->key_count, on_rows);
    else
        judge_all(call, &no_row);
}

/* ---- the request ---- */

struct numbered {
    struct bytesmap_node node;
    uint32_t number;
};

/* The number that the id has in the map. If it has none, it gets `next`. */
static uint32_t number_of(struct arena *arena, struct bytesmap *map, struct slice id,
                          uint32_t next) {
    struct bytesmap_node *node = bytesmap_get(map, id);
    if (node) return CONTAINER_OF(node, struct numbered, node)->number;
    struct numbered *added = arena_alloc(arena, sizeof(*added));
    *added = (struct numbered){.number = next};
    bytesmap_put(map, &added->node, id);
    return next;
}

static void find_accounts(struct ledger_call *call, struct item *item, struct bytesmap *by_id) {
    struct run *run = call->state;
    item->accounts = ARENA_NEW_ARRAY(&call->arena, uint32_t, item->asked->leg_count);
    for (uint32_t i = 0; i < item->asked->leg_count; i++) {
        const struct slice id = item->asked->legs[i].account;
        item->accounts[i] = number_of(&call->arena, by_id, id, run->account_count);
        if (item->accounts[i] < run->account_count) continue;
        run->accounts[run->account_count++] = (struct account){id, &run->keys[run->key_count]};
        run->keys[run->key_count++] = ledger_account_key(call, LEDGER_ROW_TERMS, id);
        run->keys[run->key_count++] = ledger_account_key(call, LEDGER_ROW_AVAILABLE, id);
    }
}

static void list_keys(struct ledger_call *call) {
    struct run *run = call->state;
    const uint32_t count = call->request->transfer_count;
    struct bytesmap accounts = {0};
    struct bytesmap transfers = {0};
    struct buf error = {0};
    for (uint32_t i = 0; i < count; i++) {
        struct item *item = &run->items[i];
        *item = (struct item){.asked = &call->request->transfers[i], .first = i};
        buf_clear(&error);
        if (ledger_validate_transfer(item->asked, true, &error))
            find_accounts(call, item, &accounts);
        else
            item->invalid = arena_copy(&call->arena, slice_from_buf(&error));
    }
    for (uint32_t i = 0; i < count; i++) {
        struct item *item = &run->items[i];
        if (item->invalid.len > 0) continue;
        item->first = number_of(&call->arena, &transfers, item->asked->id, i);
        item->row = run->key_count;
        run->keys[run->key_count++] = ledger_transfer_key(
            call, LEDGER_ROW_RECORD, ledger_hash(&call->arena, item->asked->id));
    }
    if (is_undecided(call)) run->keys[run->key_count++] = ledger_decision_key(call);
    bytesmap_done(&accounts);
    bytesmap_done(&transfers);
    buf_done(&error);
}

void ledger_import_begin(struct ledger_call *call) {
    struct run *run = LEDGER_CALL_STATE(call, struct run);
    struct arena *arena = &call->arena;
    const size_t count = call->request->transfer_count + 1;
    size_t legs = 1;
    for (uint32_t i = 0; i < call->request->transfer_count; i++)
        legs += call->request->transfers[i].leg_count;
    run->items = ARENA_NEW_ARRAY(arena, struct item, count);
    run->outcomes = ARENA_NEW_ARRAY(arena, struct ledger_reply, count);
    run->accounts = ARENA_NEW_ARRAY(arena, struct account, legs);
    run->keys = ARENA_NEW_ARRAY(arena, struct slice, count + ACCOUNT_ROWS * legs);
    run->command.guards = ARENA_NEW_ARRAY(arena, struct txn_guard, legs);
    run->command.ops = ARENA_NEW_ARRAY(arena, struct txn_op, count + 4 * legs);
    list_keys(call);
    read_rows(call);
}
