/* Books past transfers: one read, and one write of their records, their entries, and the accounts'
 * amounts.
 *
 * 1. Only an import changes the amounts of an importing account, and it changes the terms with
 * them. So a guard on the terms' version covers all that was read.
 * 2. Each journal grows at its head, and below the oracle's time (past.h).
 * 3. If a transfer is refused, none is written. Later entries would otherwise shut it out for good.
 * 4. Under a change id, the first refused transfer stays refused, and so no late attempt writes.
 * 5. A change id books only once, even if its transfers have been discarded since.
 * 6. A batch that names its draft books only in that. Any other waits for unfinished imports of its
 *    accounts (unfinished.h).
 */
#include <stdlib.h>

#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "layers/ledger/calls/booking.h"
#include "layers/ledger/calls/decision.h"
#include "layers/ledger/calls/past.h"
#include "layers/ledger/calls/repeat.h"
#include "layers/ledger/calls/unfinished.h"
#include "layers/ledger/calls/validate.h"

enum { TERMS, AVAILABLE, ACCOUNT_ROWS };

struct account {
    struct ledger_past_account past;
    const struct slice *keys;
    uint64_t terms_version; /* 0: it does not exist */
    bool is_named; /* by a new transfer, even with 0; a discard must see its terms change */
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
    struct slice *keys; /* those of the accounts, the records, the entry and the decision */
    uint32_t key_count;
    uint32_t entry_row; /* of the catalog entry, among the keys; 0: it is not read */
    struct txn_command command;
    struct ledger_decision decision; /* under the change id; result 0: there is none */
};

static void read_rows(struct ledger_call *call);

/* ---- the write ---- */

static void add_op(void *ctx, struct txn_op op) {
    struct run *run = ctx;
    run->command.ops[run->command.op_count++] = op;
}

static struct ledger_past past_of(struct ledger_call *call) {
    return (struct ledger_past){
        &call->arena, call->request->ledger, call->env.user, call->as_of, add_op, call->state};
}

static struct ledger_reply book(struct ledger_call *call, struct item *item) {
    const struct run *run = call->state;
    const struct ledger_past past = past_of(call);
    struct ledger_past_account *accounts[LEDGER_LEGS_MAX] = {0};
    if (run->decision.result == LEDGER_DONE) /* invariant 5 */
        return (struct ledger_reply){
            LEDGER_DECLINED,
            SLICE_LITERAL("it was imported under this change id, and has been taken back since"),
            .replayed = true, .decline.cause = LEDGER_CAUSE_WITHHELD};
    for (uint32_t i = 0; i < item->asked->leg_count; i++)
        accounts[i] = &run->accounts[item->accounts[i]].past;
    const struct ledger_reply outcome =
        ledger_past_book(&past, item->asked, accounts, &item->history.record);
    if (outcome.result != LEDGER_DONE) return outcome;
    for (uint32_t i = 0; i < item->asked->leg_count; i++)
        run->accounts[item->accounts[i]].is_named = true;
    return (struct ledger_reply){LEDGER_DONE, .transfer_count = 1, .transfers = &item->history};
}

static void store_account(struct ledger_call *call, const struct account *account) {
    struct run *run = call->state;
    const struct ledger_past past = past_of(call);
    run->command.guards[run->command.guard_count++] =
        ledger_guard_version(account->keys[TERMS], account->terms_version);
    ledger_past_store(&past, &account->past);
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

/* Invariant 5. Until they are sealed, even transfers that were there already need a decision. */
static bool names_importing(const struct run *run) {
    for (uint32_t i = 0; i < run->account_count; i++)
        if (run->accounts[i].past.terms.state == LEDGER_IMPORTING) return true;
    return false;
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
        struct ledger_past_account *account = &run->accounts[i].past;
        *account = (struct ledger_past_account){account->id};
        run->accounts[i].terms_version = rows[TERMS].version;
        run->accounts[i].is_named = false;
        if (rows[TERMS].version > 0 &&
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
    *outcome = book(call, item);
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

/* Invariant 6. False: the call is answered. */
static bool passes_unfinished(struct ledger_call *call, const struct ledger_imports *imports) {
    const struct run *run = call->state;
    if (call->request->draft > 0 || call->request->dry_run) return true;
    for (uint32_t i = 0; i < run->account_count; i++) {
        const struct slice id = run->accounts[i].past.id;
        const struct ledger_import_trace *trace = ledger_imports_naming(imports, id);
        if (!trace || !run->accounts[i].is_named) continue;
        ledger_call_await_import(call, trace, id);
        return false;
    }
    return true;
}

static void judge_all(struct ledger_call *call, const struct range_row *rows) {
    struct run *run = call->state;
    struct ledger_imports imports = {0};
    bool is_refused = false;
    run->command.guard_count = run->command.op_count = 0;
    if (run->entry_row > 0 && !ledger_call_take_imports(call, &rows[run->entry_row], &imports))
        return;
    if (!take_accounts(call, rows)) return;
    for (uint32_t i = 0; i < call->request->transfer_count; i++) {
        if (!judge_item(call, i, rows)) return;
        is_refused |= run->outcomes[i].result != LEDGER_DONE;
    }
    is_refused |= replay_refusal(call);
    if (!is_refused && !passes_unfinished(call, &imports)) return;
    for (uint32_t i = 0; i < run->account_count; i++)
        if (run->accounts[i].is_named) store_account(call, &run->accounts[i]);
    if (is_refused && !call->request->dry_run) withhold_new(call, rows);
    if (is_refused && is_undecided(call)) {
        store_refusal(call);
        return;
    }
    if (names_importing(run) && is_undecided(call))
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
        run->accounts[run->account_count++] = (struct account){{id}, &run->keys[run->key_count]};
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
    if (run->key_count > 0) {
        run->entry_row = run->key_count++;
        run->keys[run->entry_row] = ledger_catalog_key(&call->arena, call->request->ledger);
    }
    if (is_undecided(call)) run->keys[run->key_count++] = ledger_decision_key(call);
    bytesmap_done(&accounts);
    bytesmap_done(&transfers);
    buf_done(&error);
}

void ledger_import_begin(struct ledger_call *call) {
    const struct ledger_request *request = call->request;
    if (request->transfer_count == 0 && (request->dry_run || request->draft > 0)) {
        ledger_traces_begin(call);
        return;
    }
    struct run *run = LEDGER_CALL_STATE(call, struct run);
    struct arena *arena = &call->arena;
    const size_t count = call->request->transfer_count + 1;
    size_t legs = 1;
    for (uint32_t i = 0; i < call->request->transfer_count; i++)
        legs += call->request->transfers[i].leg_count;
    run->items = ARENA_NEW_ARRAY(arena, struct item, count);
    run->outcomes = ARENA_NEW_ARRAY(arena, struct ledger_reply, count);
    run->accounts = ARENA_NEW_ARRAY(arena, struct account, legs);
    run->keys = ARENA_NEW_ARRAY(arena, struct slice, count + 1 + ACCOUNT_ROWS * legs);
    run->command.guards = ARENA_NEW_ARRAY(arena, struct txn_guard, legs);
    run->command.ops = ARENA_NEW_ARRAY(arena, struct txn_op, count + 4 * legs);
    list_keys(call);
    read_rows(call);
}
