#include "layers/ledger/reports/directory.h"

#include <stdlib.h>

enum { TERMS, AVAILABLE, HELD, ROWS };

/* ---- changes of the past since the first page ---- */

static void on_first_terms(struct ledger_call *call, const struct router_reply *reply) {
    const struct ledger_directory *directory = call->state;
    const struct range_row *row = reply->rows;
    for (uint32_t i = 0; i < directory->count; i++) {
        struct ledger_terms terms;
        if (!directory->is_new[i]) continue;
        directory->is_new[i] = row->version == 0 || !ledger_terms_decode(row->value, &terms) ||
                               terms.state == LEDGER_IMPORTING;
        row++;
    }
    directory->then(call);
}

static void on_first_terms_rejected(struct ledger_call *call, const struct router_reply *reply) {
    const struct ledger_directory *directory = call->state;
    if (reply->reason == REASON_COMPACTED)
        directory->then(call);
    else
        ledger_call_fail(call, reply);
}

/* An import writes the terms as a freeze does, so those at the first page must tell which it was.
 */
static void read_first_terms(struct ledger_call *call) {
    const struct ledger_directory *directory = call->state;
    const uint64_t began = call->report->start.began;
    struct slice *keys = ARENA_NEW_ARRAY(&call->arena, struct slice, directory->count + 1);
    uint32_t count = 0;
    for (uint32_t i = 0; i < directory->count; i++)
        if (directory->is_new[i])
            keys[count++] = ledger_account_key(call, LEDGER_ROW_TERMS, directory->accounts[i].id);
    if (count == 0 || began == 0 || !call->reply.exact) {
        directory->then(call);
        return;
    }
    call->if_rejected = on_first_terms_rejected;
    ledger_call_get(call, began, keys, count, on_first_terms);
}

static void on_first_directory(struct ledger_call *call, const struct router_reply *page) {
    const struct slice end = ((const struct ledger_directory *)call->state)->end;
    if (page->code != ROUTER_OK ||
        (page->row_count > 0 && (end.len == 0 || slice_compare(page->rows->key, end) < 0)))
        call->reply.exact = false;
    read_first_terms(call);
}

/* None of the page's accounts is as old as the first page. So no stamp would show that a drop or a
 * repair has removed those that were here. */
static void check_was_empty(struct ledger_call *call) {
    if (call->report->start.began == 0) {
        call->reply.exact = false;
        read_first_terms(call);
        return;
    }
    call->if_rejected = on_first_directory;
    ledger_report_scan(call, call->report->start.began, 1, on_first_directory);
}

static void on_openings(struct ledger_call *call, const struct router_reply *reply) {
    for (uint32_t i = 0; i < reply->row_count; i++) {
        const uint64_t version = reply->rows[i].version; /* 0: opened before cluster version 9 */
        if (version == 0 || version > call->report->start.began) continue;
        read_first_terms(call);
        return;
    }
    check_was_empty(call);
}

static void read_openings(struct ledger_call *call) {
    const struct ledger_directory *directory = call->state;
    struct slice *keys = ARENA_NEW_ARRAY(&call->arena, struct slice, directory->count);
    for (uint32_t i = 0; i < directory->count; i++)
        keys[i] = ledger_call_key(call, (struct ledger_key){.row = LEDGER_ROW_CHANGE,
                                                            .account = directory->accounts[i].id});
    ledger_call_get(call, call->report->snapshot, keys, directory->count, on_openings);
}

/* A repair stamps all terms, and after a drop all of them are new. */
static void compare_with_first_page(struct ledger_call *call, const struct range_row *rows) {
    const struct ledger_directory *directory = call->state;
    const uint64_t began = call->report->start.began;
    bool are_all_new = !directory->has_old_row;
    for (uint32_t i = 0; i < directory->count; i++) {
        directory->is_new[i] = rows[(size_t)i * ROWS + TERMS].version > began;
        are_all_new &= directory->is_new[i];
        if (directory->is_new[i] && directory->accounts[i].terms.copy > began)
            call->reply.exact = false;
    }
    if (are_all_new && call->reply.exact)
        read_openings(call);
    else
        read_first_terms(call);
}

/* ---- terms and counters ---- */

static void on_accounts(struct ledger_call *call, const struct router_reply *reply) {
    struct ledger_directory *directory = call->state;
    directory->versions =
        ARENA_NEW_ARRAY(&call->arena, struct ledger_counter_versions, directory->count);
    directory->is_new = ARENA_NEW_ARRAY(&call->arena, bool, directory->count);
    for (uint32_t i = 0; i < directory->count; i++) {
        const struct range_row *rows = &reply->rows[(size_t)i * ROWS];
        struct ledger_account *account = &directory->accounts[i];
        struct ledger_balances *balances = &account->balances;
        if (!ledger_call_take_terms(call, &rows[TERMS], account->id, &account->terms) ||
            !ledger_call_take_counter(call, &rows[AVAILABLE], account->id, &balances->available) ||
            !ledger_call_take_counter(call, &rows[HELD], account->id, &balances->held))
            return;
        directory->versions[i] =
            (struct ledger_counter_versions){rows[AVAILABLE].version, rows[HELD].version};
        directory->is_new[i] = false;
    }
    if (call->report->is_first_page)
        directory->then(call);
    else
        compare_with_first_page(call, reply->rows);
}

static void read_accounts(struct ledger_call *call) {
    const struct ledger_directory *directory = call->state;
    struct slice *keys =
        ARENA_NEW_ARRAY(&call->arena, struct slice, (size_t)directory->count * ROWS + 1);
    for (uint32_t i = 0; i < directory->count; i++) {
        const struct slice id = directory->accounts[i].id;
        struct slice *own = &keys[(size_t)i * ROWS];
        own[TERMS] = ledger_account_key(call, LEDGER_ROW_TERMS, id);
        own[AVAILABLE] = ledger_account_key(call, LEDGER_ROW_AVAILABLE, id);
        own[HELD] = ledger_account_key(call, LEDGER_ROW_HELD, id);
    }
    if (directory->count > 0)
        ledger_call_get(call, call->report->snapshot, keys, directory->count * ROWS, on_accounts);
    else
        directory->then(call);
}

void ledger_directory_begin(struct ledger_call *call, ledger_step_fn *then) {
    ledger_report_begin(call, ledger_account_key(call, LEDGER_ROW_DIRECTORY, call->request->id),
                        then);
}

void ledger_directory_continue_at(struct ledger_call *call, uint32_t account, uint64_t after) {
    const struct ledger_directory *directory = call->state;
    const struct slice id = directory->accounts[account].id;
    ledger_report_continue_at(call, ledger_account_key(call, LEDGER_ROW_DIRECTORY, id), after);
}

/* ---- the next accounts ---- */

static void on_page(struct ledger_call *call, const struct router_reply *page) {
    struct ledger_directory *directory = call->state;
    struct arena *arena = &call->arena;
    directory->accounts = ARENA_NEW_ARRAY(arena, struct ledger_account, page->row_count + 1);
    if (page->more) {
        const struct ledger_position *start = &call->report->start;
        /* A scan may end where it began. */
        const bool has_moved =
            !slice_equal(page->resume, ledger_account_key(call, LEDGER_ROW_DIRECTORY, start->key));
        ledger_report_continue_at(call, page->resume, has_moved ? 0 : start->after);
        directory->end = arena_copy(arena, page->resume);
    }
    for (uint32_t i = 0; i < page->row_count; i++) {
        const struct range_row *row = &page->rows[i];
        struct ledger_key key;
        if (!ledger_key_decode(arena, arena_copy(arena, row->key), &key)) {
            ledger_call_damaged(call, "directory of ledger", call->request->ledger);
            return;
        }
        directory->has_old_row |= row->version <= call->report->start.began;
        directory->accounts[directory->count++] =
            (struct ledger_account){.id = key.account, .data = arena_copy(arena, row->value)};
    }
    if (directory->count == 0 && !page->more && !call->report->is_first_page)
        check_was_empty(call);
    else
        read_accounts(call);
}

void ledger_directory_read(struct ledger_call *call, uint32_t limit, ledger_step_fn *then) {
    struct ledger_directory *directory = call->state;
    directory->then = then;
    ledger_report_scan(call, call->report->snapshot, limit, on_page);
}

/* ---- named accounts ---- */

static int compare_ids(const void *a, const void *b) {
    return slice_compare(((const struct ledger_account *)a)->id,
                         ((const struct ledger_account *)b)->id);
}

static void on_named(struct ledger_call *call, const struct router_reply *reply) {
    struct ledger_directory *directory = call->state;
    struct slice previous = SLICE_EMPTY;
    for (uint32_t i = 0; i < reply->row_count; i++) {
        const struct slice id = directory->accounts[i].id;
        if (reply->rows[i].version == 0 || slice_equal(id, previous)) continue;
        directory->accounts[directory->count++] = (struct ledger_account){
            .id = id, .data = arena_copy(&call->arena, reply->rows[i].value)};
        previous = id;
    }
    read_accounts(call);
}

void ledger_directory_read_named(struct ledger_call *call, ledger_step_fn *then) {
    struct ledger_directory *directory = call->state;
    const uint32_t count = call->request->name_count;
    struct slice *keys = ARENA_NEW_ARRAY(&call->arena, struct slice, count);
    directory->then = then;
    directory->accounts = ARENA_NEW_ARRAY(&call->arena, struct ledger_account, count);
    for (uint32_t i = 0; i < count; i++)
        directory->accounts[i] = (struct ledger_account){.id = call->request->names[i]};
    qsort(directory->accounts, count, sizeof(*directory->accounts), compare_ids);
    for (uint32_t i = 0; i < count; i++)
        keys[i] = ledger_account_key(call, LEDGER_ROW_DIRECTORY, directory->accounts[i].id);
    ledger_call_get(call, call->report->snapshot, keys, count, on_named);
}
