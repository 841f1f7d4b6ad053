/* Books the later transfers on top of the source's amounts, under their first versions and in their
 * first order. They were acknowledged, so no bound is checked again.
 *
 * A raw write may have made any of them. So sums wrap, and the check judges the result. */
#include <stdlib.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "layers/ledger/calls/booking.h"
#include "layers/ledger/check/facts.h"
#include "layers/ledger/copier/survey.h"
#include "storage/mvcc.h"

struct move {
    struct ledger_surveyed_account *account;
    struct txn_journal_name name; /* its position only orders it */
    struct ledger_note note;
    txn_amount available; /* the change */
};

struct moves {
    struct move *items;
    size_t count, cap;
};

static struct slice key_of(struct ledger_survey *survey, struct ledger_key key) {
    key.ledger = survey->claim->ledger;
    return ledger_key_encode(&survey->arena, &key);
}

static void want(struct ledger_survey *survey, struct ledger_key key, struct slice value) {
    ledger_survey_want(survey, key_of(survey, key), value);
}

static void want_amount(struct ledger_survey *survey, struct ledger_key key, txn_amount amount) {
    uint8_t *digits = arena_alloc(&survey->arena, TXN_AMOUNT_TEXT_BYTES_MAX);
    want(survey, key, slice_make(digits, txn_amount_format(amount, digits)));
}

/* ---- transfers ---- */

static void add_moves(const struct ledger_survey *survey, const struct ledger_later *later,
                      bool is_ending, struct moves *moves) {
    const struct ledger_record *record = is_ending ? &later->ended->rest : &later->record;
    const enum ledger_kind kind = is_ending ? later->ended->end.kind : record->kind;
    for (uint32_t i = 0; i < record->leg_count; i++) {
        const struct ledger_movement movement = ledger_movement_of(kind, &record->legs[i]);
        struct move move = {.account = ledger_survey_account(survey, record->legs[i].account),
                            .name.version = is_ending ? later->ended->end.version : record->version,
                            .note = {kind, movement.held, record->id},
                            .available = movement.posted - movement.held};
        if (!move.account || !ledger_movement_is_entered(movement)) continue;
        const struct ledger_position *known =
            is_ending ? later->ending.positions : later->booking.positions;
        for (; known; known = known->next)
            if (known->account == move.account) move.name.position = known->position;
        MEMORY_RESERVE(moves->items, moves->cap, moves->count + 1);
        moves->items[moves->count++] = move;
    }
}

static void index_pending(struct ledger_survey *survey, const struct ledger_later *pending) {
    const struct ledger_record *record = &pending->now->rest;
    struct ledger_key key = {
        .row = LEDGER_ROW_DEADLINE, .hash = pending->node.key, .deadline_ms = record->moment_ms};
    if (record->moment_ms > 0) want(survey, key, record->id);
    key.row = LEDGER_ROW_PENDING;
    for (uint32_t i = 0; i < record->leg_count; i++) {
        key.account = record->legs[i].account;
        want(survey, key, record->id);
    }
}

static void count_reversal(struct ledger_survey *survey, const struct ledger_later *reversal) {
    const struct ledger_key key = {.row = LEDGER_ROW_REVERSAL,
                                   .hash = ledger_hash(&survey->arena, reversal->record.of),
                                   .reversal_hash = reversal->node.key};
    const struct ledger_later *original = ledger_survey_transfer(survey, key.hash);
    ASSERT(original);
    if (original->record.leg_count == 0) return;
    want(survey, key, reversal->id);
    for (uint32_t i = 0; i < reversal->record.leg_count; i++) {
        const struct ledger_leg *leg = &reversal->record.legs[i];
        txn_amount *sum = &original->reversed[ledger_find_leg(&original->record, leg->account)];
        *sum = ledger_wrapping_add(*sum, leg->amount < 0 ? -leg->amount : leg->amount);
    }
}

/* The merge drops the source's index rows that no longer hold. */
static void rebook_pending(struct ledger_survey *survey, struct ledger_later *pending) {
    ledger_survey_replay(survey, pending);
    const struct ledger_end *end = &pending->now->end;
    if (end->kind != LEDGER_PENDING || end->progress.len > 0)
        want(survey, (struct ledger_key){.row = LEDGER_ROW_END, .hash = pending->node.key},
             ledger_end_encode(&survey->arena, end));
    if (end->kind == LEDGER_PENDING && ledger_is_authorization(&pending->record))
        index_pending(survey, pending);
}

static void rebook_transfer(struct ledger_survey *survey, struct ledger_later *later,
                            struct moves *moves) {
    const bool is_new = later->booking.is_rebooked && ledger_is_authorization(&later->record);
    if (is_new || later->steps || later->ending.is_rebooked) rebook_pending(survey, later);
    if (later->ending.is_rebooked) add_moves(survey, later, true, moves);
    if (!later->booking.is_rebooked) return;
    add_moves(survey, later, false, moves);
    if (later->record.kind == LEDGER_REVERSAL) count_reversal(survey, later);
}

static void want_reversed(struct ledger_survey *survey, const struct ledger_later *later) {
    struct ledger_key key = {.row = LEDGER_ROW_REVERSED, .hash = later->node.key};
    for (; later->is_reversed && key.leg < later->record.leg_count; key.leg++)
        if (later->reversed[key.leg] != 0) want_amount(survey, key, later->reversed[key.leg]);
}

/* ---- entries ---- */

static int compare_moves(const void *left, const void *right) {
    const struct move *a = left;
    const struct move *b = right;
    if (a->name.version != b->name.version) return a->name.version < b->name.version ? -1 : 1;
    if (a->name.position != b->name.position) return a->name.position < b->name.position ? -1 : 1;
    return slice_compare(a->note.transfer, b->note.transfer);
}

static void enter(struct ledger_survey *survey, const struct move *move, enum ledger_row row) {
    const bool is_held = row == LEDGER_ROW_HELD;
    struct ledger_journal_head *head = is_held ? &move->account->held : &move->account->available;
    const struct ledger_key counter = {.row = row, .account = move->account->node.key};
    struct buf value = {0};
    struct txn_journal_entry entry = {.name.version = move->name.version,
                                      .delta = is_held ? move->note.held : move->available,
                                      .previous = head->name.version,
                                      .note = ledger_note_encode(&survey->arena, &move->note),
                                      .origin = TXN_JOURNAL_IMPORTED};
    if (head->name.version == entry.name.version)
        entry.name.position = (uint32_t)min_u64(head->name.position + 1, TXN_JOURNAL_POSITION_MAX);
    entry.sum = ledger_wrapping_add(head->sum, entry.delta);
    *head = (struct ledger_journal_head){entry.sum, entry.name};
    txn_journal_value_encode(&value, &entry);
    ledger_survey_want(survey, txn_journal_key(&survey->arena, key_of(survey, counter), entry.name),
                       arena_copy(&survey->arena, slice_from_buf(&value)));
    buf_done(&value);
}

static void rebook_move(struct ledger_survey *survey, const struct move *move) {
    struct ledger_surveyed_account *account = move->account;
    enter(survey, move, LEDGER_ROW_AVAILABLE);
    if (move->note.held != 0) enter(survey, move, LEDGER_ROW_HELD);
    account->has_moved = true;
    ledger_survey_explain(account, move->name.version, move->available);
}

/* ---- accounts ---- */

/* Servers of release 0.5.0 change terms without a line in the history. So the present terms stay,
 * unless no call can have made them from the source's. */
static bool keeps_terms(const struct ledger_survey *survey,
                        const struct ledger_surveyed_account *account) {
    const struct ledger_terms *present = &account->present;
    const struct ledger_terms *explained = &account->explained;
    if (explained->state == 0) return true;
    if (present->state == 0 || survey->distrusts_accounts || account->is_left_out ||
        account->is_reopened || account->is_behind || !ledger_same_currency(present, explained) ||
        explained->state == LEDGER_CLOSED)
        return false;
    if (present->state == LEDGER_CLOSED)
        return account->available.sum == 0 && account->held.sum == 0;
    return present->state != LEDGER_IMPORTING || explained->state == LEDGER_IMPORTING;
}

struct ledger_terms ledger_survey_terms(const struct ledger_survey *survey,
                                        const struct ledger_surveyed_account *account) {
    struct ledger_terms terms =
        keeps_terms(survey, account) ? account->present : account->explained;
    if (terms.state == LEDGER_IMPORTING &&
        terms.imported_version != account->available.name.version) {
        terms.imported_version = account->available.name.version;
        terms.imported_ms = terms.imported_version >> MVCC_TS_COUNTER_BITS;
    }
    terms.copy = survey->claim->stamp;
    return terms;
}

static void rebook_account(struct ledger_survey *survey,
                           const struct ledger_surveyed_account *account) {
    const struct ledger_terms terms = ledger_survey_terms(survey, account);
    const struct slice id = account->node.key;
    if (account->has_moved)
        want_amount(survey, (struct ledger_key){LEDGER_ROW_AVAILABLE, .account = id},
                    account->available.sum);
    if (account->has_moved && account->held.name.version > 0)
        want_amount(survey, (struct ledger_key){LEDGER_ROW_HELD, .account = id}, account->held.sum);
    if (terms.state == 0) return;
    want(survey, (struct ledger_key){LEDGER_ROW_TERMS, .account = id},
         ledger_terms_encode(&survey->arena, &terms));
    if (terms.counts_posted)
        want_amount(survey, (struct ledger_key){LEDGER_ROW_POSTED, .account = id},
                    ledger_posted(account->available.sum, account->held.sum));
    if (!account->is_listed)
        want(survey, (struct ledger_key){LEDGER_ROW_DIRECTORY, .account = id}, SLICE_EMPTY);
}

static int compare_rows(const void *left, const void *right) {
    const struct ledger_copy_row *a = left;
    const struct ledger_copy_row *b = right;
    const int order = slice_compare(a->key, b->key);
    return order != 0 ? order : slice_compare(a->value, b->value);
}

void ledger_survey_rebook(struct ledger_survey *survey) {
    struct ledger_overlay *overlay = &survey->overlay;
    struct moves moves = {0};
    LEDGER_EACH(node, &survey->transfers) {
        rebook_transfer(survey, CONTAINER_OF(node, struct ledger_later, node), &moves);
    }
    LEDGER_EACH(node, &survey->transfers) {
        want_reversed(survey, CONTAINER_OF(node, struct ledger_later, node));
    }
    if (moves.items) qsort(moves.items, moves.count, sizeof(*moves.items), compare_moves);
    for (size_t i = 0; i < moves.count; i++)
        rebook_move(survey, &moves.items[i]);
    memory_free(moves.items);
    LEDGER_EACH(node, &survey->accounts) {
        rebook_account(survey, CONTAINER_OF(node, struct ledger_surveyed_account, node));
    }
    if (overlay->rows) qsort(overlay->rows, overlay->count, sizeof(*overlay->rows), compare_rows);
}
