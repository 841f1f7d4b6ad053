/* Finds the later facts in one walk over the source's rows and the ledger's. For example, the
 * source is of 14:04. Then a raw write sets Ada's balance, she pays `order-2`, and is frozen:
 *
 *   row                    source   ledger    what the survey learns
 *   a:ada/                 open     frozen    both terms
 *   a:ada/available        50       989       the source's sum; the present one counts for nothing
 *     its entry of 14:06   -        -10       the place of `order-2` in her statement
 *   a:ada/changes/14:07    -        freeze    a later change, which explains the present terms
 *   t:order-1/             done     done      a shared transfer
 *   t:order-2/             -        done      a later record, which joins the overlay
 *
 * rebook.c then books `order-2` on top of the 50. Had its record been deleted, the entry alone
 * would tell of it, and losses.c would name it.
 *
 * The order of the keys matters. An account's terms come before its journals and changes, entries
 * run from the newest to the oldest, all accounts come before the decisions and transfers, and a
 * record comes just before its end. Any present row may be forged, so one that cannot be read is
 * passed over. */
#include "layers/ledger/copier/survey.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "layers/ledger/calls/decision.h"

#define CHANGED_TERMS (LEDGER_CHANGED_STATE | LEDGER_CHANGED_FLOOR | LEDGER_CHANGED_CEILING)

struct ledger_surveyed_account *ledger_survey_account(const struct ledger_survey *survey,
                                                      struct slice id) {
    struct bytesmap_node *node = bytesmap_get(&survey->accounts, id);
    return node ? CONTAINER_OF(node, struct ledger_surveyed_account, node) : NULL;
}

struct ledger_later *ledger_survey_transfer(const struct ledger_survey *survey, struct slice hash) {
    struct bytesmap_node *node = bytesmap_get(&survey->transfers, hash);
    return node ? CONTAINER_OF(node, struct ledger_later, node) : NULL;
}

static struct ledger_surveyed_account *add_account(struct ledger_survey *survey, struct slice id) {
    struct ledger_surveyed_account *account = ledger_survey_account(survey, id);
    if (account) return account;
    account = arena_alloc(&survey->arena, sizeof(*account));
    *account = (struct ledger_surveyed_account){0};
    bytesmap_put(&survey->accounts, &account->node, arena_copy(&survey->arena, id));
    return account;
}

static struct ledger_later *add_transfer(struct ledger_survey *survey, struct slice id) {
    const struct slice hash = ledger_hash(&survey->arena, id);
    struct ledger_later *later = ledger_survey_transfer(survey, hash);
    if (later) return later;
    later = arena_alloc(&survey->arena, sizeof(*later));
    *later = (struct ledger_later){.id = arena_copy(&survey->arena, id)};
    bytesmap_put(&survey->transfers, &later->node, hash);
    return later;
}

void ledger_survey_want(struct ledger_survey *survey, struct slice key, struct slice value) {
    struct ledger_overlay *overlay = &survey->overlay;
    MEMORY_RESERVE(overlay->rows, overlay->cap, overlay->count + 1);
    overlay->rows[overlay->count++] = (struct ledger_copy_row){key, value};
}

/* Returns the copy of the value. */
static struct slice want_copy(struct ledger_survey *survey, struct slice key, struct slice value) {
    value = arena_copy(&survey->arena, value);
    ledger_survey_want(survey, arena_copy(&survey->arena, key), value);
    return value;
}

struct slice ledger_pair_restated(const struct ledger_pair *pair) {
    const struct ledger_copy_row row = {pair->bytes, pair->present->value, pair->present->version};
    return ledger_copy_value(pair->scratch, &row, 0);
}

bool ledger_pair_record(const struct ledger_pair *pair, struct ledger_record *ret_record) {
    const struct range_row *row = pair->present;
    return row && ledger_record_decode(pair->scratch, row->value, row->version, ret_record) &&
           ret_record->version <= row->version &&
           slice_equal(pair->key.hash, ledger_hash(pair->scratch, ret_record->id));
}

bool ledger_pair_decision(const struct ledger_pair *pair, struct ledger_decision *ret_decision) {
    return pair->present && ledger_decision_decode(pair->present->value, ret_decision) &&
           slice_equal(pair->key.hash, ledger_decision_hash(pair->scratch, ret_decision->subject,
                                                            ret_decision->id));
}

/* ---- accounts ---- */

static struct ledger_terms terms_of(struct slice value) {
    struct ledger_terms terms;
    return ledger_terms_decode(value, &terms) ? terms : (struct ledger_terms){0};
}

static void take_terms(struct ledger_survey *survey, struct ledger_surveyed_account *account,
                       const struct ledger_pair *pair) {
    if (pair->wanted) account->explained = account->source = terms_of(pair->wanted->value);
    if (pair->present) account->present = terms_of(pair->present->value);
    survey->has_accounts |= pair->present != NULL;
    survey->lacking_rows += !pair->present;
}

/* Takes only what the change has set, unless the account is new. */
static void apply_change(struct ledger_terms *terms, const struct ledger_change_record *change) {
    if (terms->state == 0) *terms = change->terms;
    if (change->what & LEDGER_CHANGED_STATE) terms->state = change->terms.state;
    if (change->what & LEDGER_CHANGED_FLOOR) terms->floor = change->terms.floor;
    if (change->what & LEDGER_CHANGED_CEILING) {
        terms->ceiling = change->terms.ceiling;
        terms->counts_posted = change->terms.counts_posted;
    }
}

/* A line of an account's history. The source's terms include the source's lines, so only later
 * lines are applied. A second opening means that the account was deleted in between. */
static void take_change(struct ledger_survey *survey, struct ledger_surveyed_account *account,
                        const struct ledger_pair *pair) {
    const struct range_row *row = pair->present;
    const bool is_opening = pair->key.place == 0;
    struct ledger_change_record change;
    if (pair->wanted) {
        account->explained = account->source;
        account->is_behind = !row || !slice_equal(ledger_pair_restated(pair), pair->wanted->value);
        survey->lacking_rows += account->is_behind;
        if (!account->is_behind || !is_opening) return;
    }
    if (!row || !ledger_change_decode(row->value, row->version, &change) ||
        change.version > row->version || change.version < pair->key.place ||
        is_opening != (change.what == LEDGER_CHANGED_OPENED))
        return;
    if (is_opening && account->source.state != 0) {
        account->is_reopened = true;
        return;
    }
    if (change.what & LEDGER_CHANGED_REDACTED) account->redacted_up_to = pair->key.place;
    account->has_later_data |= (change.what & LEDGER_CHANGED_DATA) != 0;
    if (account->is_left_out && (change.what & CHANGED_TERMS)) {
        survey->left_out++;
        return;
    }
    apply_change(&account->explained, &change);
    want_copy(survey, pair->bytes, ledger_pair_restated(pair));
    survey->later_changes++;
    const struct slice hash = ledger_decision_hash(&survey->arena, account->node.key, change.id);
    if (!bytesmap_get(&survey->changes, hash))
        bytesmap_put(&survey->changes, ARENA_NEW_ARRAY(&survey->arena, struct bytesmap_node, 1),
                     hash);
}

/* A decision that has outlived its line of the history tells of a lost change. */
static void take_decision(struct ledger_survey *survey, const struct ledger_pair *pair) {
    struct ledger_decision decision;
    survey->lacking_rows += !pair->present;
    if (!pair->wanted && ledger_pair_decision(pair, &decision) &&
        ledger_decision_has_history(&decision) && !bytesmap_get(&survey->changes, pair->key.hash))
        add_account(survey, decision.subject)->has_lost_change = true;
}

/* Whether the user's present data is newer than the source's, and so stays. */
static bool keeps_data(const struct ledger_survey *survey,
                       const struct ledger_surveyed_account *account,
                       const struct ledger_pair *pair) {
    if (!pair->present || pair->present->value.len > LEDGER_DATA_BYTES_MAX) return false;
    if (!pair->wanted || account->has_later_data) return true;
    return !survey->distrusts_accounts && !account->is_reopened &&
           pair->present->version > pair->wanted->version;
}

static void take_data(struct ledger_survey *survey, struct ledger_surveyed_account *account,
                      const struct ledger_pair *pair) {
    struct slice data = SLICE_EMPTY;
    if (account->explained.state == 0 && account->present.state == 0) return;
    if (keeps_data(survey, account, pair))
        data = pair->present->value;
    else if (pair->wanted && account->redacted_up_to == 0)
        data = pair->wanted->value;
    if (!pair->wanted || !slice_equal(data, pair->wanted->value))
        want_copy(survey, pair->bytes, data);
    account->is_listed = true;
}

/* ---- journals ---- */

static txn_amount wrapping_subtract(txn_amount a, txn_amount b) {
    txn_amount difference;
    (void)__builtin_sub_overflow(a, b, &difference); /* a raw write may have made either */
    return difference;
}

void ledger_survey_explain(struct ledger_surveyed_account *account, uint64_t version,
                           txn_amount change) {
    if (version > account->archived.name.version) return;
    account->archived.sum = wrapping_subtract(account->archived.sum, change);
    account->knows_last_archived |= version == account->archived.name.version;
}

/* Follows imported entries back in time, for as long as each sum leads to the next. */
static void follow_returned(struct ledger_returned *returned, const struct ledger_pair *pair) {
    struct txn_journal_entry entry;
    if (returned->state != LEDGER_RETURNED_PART || !pair->present) return;
    if (!txn_journal_value_decode(pair->present->value, &entry) ||
        entry.origin == TXN_JOURNAL_ADDED || entry.sum != returned->sum) {
        returned->state = LEDGER_RETURNED_BROKEN;
        return;
    }
    returned->sum = wrapping_subtract(entry.sum, entry.delta);
    if (returned->sum == 0 && entry.previous == 0) returned->state = LEDGER_RETURNED_ALL;
}

/* The source has archived its older entries, which the ledger may have got back since. */
static void take_source_opening(struct ledger_returned *returned, const struct ledger_pair *pair) {
    struct txn_journal_entry entry;
    if (!txn_journal_value_decode(pair->wanted->value, &entry) ||
        entry.origin != TXN_JOURNAL_OPENING)
        return;
    *returned = (struct ledger_returned){LEDGER_RETURNED_NONE, entry.sum};
    if (pair->present && txn_journal_value_decode(pair->present->value, &entry) &&
        entry.origin == TXN_JOURNAL_IMPORTED && entry.sum == returned->sum)
        returned->state = LEDGER_RETURNED_PART;
    follow_returned(returned, pair);
}

/* An entry is no fact, but keeps the order of later transfers, and tells of those whose records are
 * gone. An opening entry above all of the source's stands for later movements too. */
static void take_later_entry(struct ledger_survey *survey, struct ledger_surveyed_account *account,
                             const struct ledger_pair *pair) {
    struct txn_journal_entry entry;
    struct ledger_note note;
    if (!txn_journal_value_decode(pair->present->value, &entry)) return;
    if (entry.origin == TXN_JOURNAL_OPENING && account->available.name.version == 0 &&
        account->archived.name.version == 0)
        account->archived = (struct ledger_journal_head){
            wrapping_subtract(entry.sum, account->available.sum), pair->name};
    if (!ledger_note_decode(entry.note, &note)) return;
    struct ledger_later *later = add_transfer(survey, note.transfer);
    struct ledger_later_movement *movement =
        note.kind >= LEDGER_VOID ? &later->ending : &later->booking;
    struct ledger_position *position = arena_alloc(&survey->arena, sizeof(*position));
    *position = (struct ledger_position){movement->positions, account, pair->name.position};
    movement->positions = position;
    movement->version = max_u64(movement->version, pair->name.version);
}

/* The source's counter and newest entry are the head on which later movements are booked. */
static void take_journal_row(struct ledger_survey *survey, struct ledger_surveyed_account *account,
                             const struct ledger_pair *pair) {
    const bool is_available = pair->key.row == LEDGER_ROW_AVAILABLE;
    struct ledger_journal_head *head = is_available ? &account->available : &account->held;
    struct ledger_returned *returned = &account->returned[!is_available];
    if (!pair->is_entry) {
        if (pair->wanted && !txn_amount_parse(pair->wanted->value, &head->sum)) head->sum = 0;
    } else if (returned->state != LEDGER_RETURNED_NO_OPENING) {
        follow_returned(returned, pair);
    } else if (pair->wanted) {
        take_source_opening(returned, pair);
        if (head->name.version == 0) head->name = pair->name;
        survey->shared += pair->present && pair->name.version > 0;
    } else if (is_available) {
        take_later_entry(survey, account, pair);
    }
}

/* ---- transfers ---- */

static bool is_done(const struct ledger_record *record) {
    return record->decline.cause == LEDGER_CAUSE_NONE;
}

/* The value states its version, and lasts as long as the survey. */
static bool learn_record(struct ledger_survey *survey, struct ledger_later *later,
                         struct slice value) {
    if (!ledger_record_decode(&survey->arena, value, 0, &later->record)) return false;
    const size_t bytes = (later->record.leg_count + 1) * sizeof(txn_amount);
    later->reversed = memset(arena_alloc(&survey->arena, bytes), 0, bytes);
    return true;
}

/* The source's outcome of an id is the first, so it stands. A second one can only have come about
 * while the record was missing. */
static void take_source_record(struct ledger_survey *survey, const struct ledger_pair *pair) {
    struct ledger_later *later = ledger_survey_transfer(survey, pair->key.hash);
    struct ledger_record first;
    struct ledger_record present;
    if (!ledger_record_decode(pair->scratch, pair->wanted->value, 0, &first)) return;
    buf_assign(&survey->last_hash, pair->key.hash);
    buf_assign(&survey->last_record, pair->wanted->value);
    if (later) later->booking.is_in_source = is_done(&first);
    if (later) later->was_doubled = is_done(&first) && later->booking.version > first.version;
    const bool is_present = ledger_pair_record(pair, &present);
    const bool is_alike = is_present && is_done(&first) == is_done(&present) &&
                          memcmp(first.digest, present.digest, LEDGER_DIGEST_BYTES) == 0;
    const bool is_copy = pair->present && slice_equal(pair->present->value, pair->wanted->value);
    if (is_copy || (is_alike && first.version == present.version)) {
        survey->shared += is_done(&first);
        return;
    }
    survey->lacking_rows++;
    survey->lacking_transfers += is_done(&first);
    if (is_present && is_done(&present) && !is_alike)
        add_transfer(survey, present.id)->was_reused = true;
}

/* Notes the movement in its accounts, since a later opening entry may include it. */
static void leave_out_movement(const struct ledger_survey *survey,
                               const struct ledger_record *record, enum ledger_kind kind,
                               uint64_t version) {
    for (uint32_t i = 0; i < record->leg_count; i++) {
        const struct ledger_movement movement = ledger_movement_of(kind, &record->legs[i]);
        struct ledger_surveyed_account *account =
            ledger_survey_account(survey, record->legs[i].account);
        if (!account || !ledger_movement_is_entered(movement)) continue;
        ledger_survey_explain(account, version, movement.posted - movement.held);
        if (account->first_left_out == 0 || version < account->first_left_out)
            account->first_left_out = version;
    }
}

static void drop_record(struct ledger_survey *survey, struct ledger_later *later,
                        const struct range_row *row) {
    struct ledger_record *record = arena_alloc(&survey->arena, sizeof(*record));
    const bool is_record = ledger_record_decode(
        &survey->arena, arena_copy(&survey->arena, row->value), row->version, record);
    ASSERT(is_record);
    later->dropped = record;
    leave_out_movement(survey, record, record->kind, record->version);
}

/* Keeps the steps in the order of their versions. */
static void add_step(struct ledger_later *pending, struct ledger_later *step) {
    struct ledger_later **place = &pending->steps;
    while (*place && (*place)->record.version < step->record.version)
        place = &(*place)->next_step;
    step->next_step = *place;
    *place = step;
}

/* A record that the source lacks. One that was done is booked again, unless it is left out.
 * merge.c keeps the declines. */
static void take_later_record(struct ledger_survey *survey, const struct ledger_pair *pair) {
    struct ledger_later *later = ledger_survey_transfer(survey, pair->key.hash);
    struct ledger_record record;
    if (!ledger_pair_record(pair, &record)) return;
    if (later && later->is_left_out) {
        later->record.id = later->id;
        /* Leaving out any other decline frees its id, and imported history has no declines. */
        later->is_withheld =
            is_done(&record) ? !record.imported : record.decline.cause == LEDGER_CAUSE_WITHHELD;
        if (is_done(&record)) drop_record(survey, later, pair->present);
        survey->left_out++;
        return;
    }
    if (ledger_is_adjustment(&record) && record.decline.cause == LEDGER_CAUSE_WITHHELD)
        add_transfer(survey, record.id)->was_withheld = true;
    if (!is_done(&record)) return;
    later = add_transfer(survey, record.id);
    later->booking.is_rebooked =
        learn_record(survey, later, want_copy(survey, pair->bytes, ledger_pair_restated(pair)));
    ASSERT(later->booking.is_rebooked);
    if (record.kind == LEDGER_POSTING || ledger_is_adjustment(&record))
        add_step(add_transfer(survey, record.of), later);
    if (record.kind == LEDGER_REVERSAL) add_transfer(survey, record.of)->is_reversed = true;
    survey->needs_originals |= record.of.len > 0;
    survey->later_transfers++;
}

/* NULL: the end's transfer will have no record. */
static struct ledger_later *find_ended(struct ledger_survey *survey,
                                       const struct ledger_pair *pair) {
    struct ledger_later *later = ledger_survey_transfer(survey, pair->key.hash);
    struct ledger_record record;
    if (later && later->booking.is_rebooked) return later;
    if (!slice_equal(pair->key.hash, slice_from_buf(&survey->last_hash))) return NULL;
    const struct slice value = arena_copy(&survey->arena, slice_from_buf(&survey->last_record));
    if (!ledger_record_decode(pair->scratch, value, 0, &record)) return NULL;
    later = add_transfer(survey, record.id);
    return learn_record(survey, later, value) ? later : NULL;
}

/* NULL: the present row is no end of that record. */
static struct ledger_authorization *read_present_end(struct ledger_survey *survey,
                                                     const struct ledger_record *pending,
                                                     const struct range_row *row) {
    struct arena *arena = &survey->arena;
    struct ledger_authorization *present = arena_alloc(arena, sizeof(*present));
    struct ledger_end end;
    const bool is_read = ledger_is_authorization(pending) &&
                         ledger_end_decode(arena_copy(arena, row->value), row->version, &end) &&
                         end.version <= row->version &&
                         ledger_authorization_of(arena, pending, &end, present);
    return is_read ? present : NULL;
}

static void leave_out_ending(const struct ledger_survey *survey,
                             const struct ledger_authorization *ended) {
    if (ended && ended->end.kind >= LEDGER_VOID)
        leave_out_movement(survey, &ended->rest, ended->end.kind, ended->end.version);
}

/* Only a void or an expiry is a fact. The rest of the row follows from the steps' records. */
static void take_later_end(struct ledger_survey *survey, struct ledger_later *later,
                           const struct ledger_pair *pair) {
    struct ledger_authorization *present = read_present_end(survey, &later->record, pair->present);
    if (!present) return;
    if (pair->wanted) later->source_end = arena_copy(&survey->arena, pair->wanted->value);
    const uint32_t earlier = ledger_survey_first_state(survey, later).adjustment_count;
    for (uint32_t i = earlier; i < present->adjustment_count; i++)
        add_transfer(survey, present->adjustments[i])->is_named = true;
    if (present->end.kind < LEDGER_VOID) return;
    later->ended = present;
    if (later->is_left_out) leave_out_ending(survey, present);
    later->ending.is_rebooked = !later->is_left_out;
    survey->left_out += later->is_left_out;
    survey->later_transfers += !later->is_left_out;
}

static bool is_still_open(struct slice value) {
    struct ledger_end end;
    return ledger_end_decode(value, 0, &end) && end.kind == LEDGER_PENDING;
}

/* An ending in the source stands. Otherwise a present row that differs is later. */
static void take_end(struct ledger_survey *survey, const struct ledger_pair *pair) {
    struct ledger_later *later = ledger_survey_transfer(survey, pair->key.hash);
    survey->lacking_rows += !pair->present;
    if (pair->wanted && !is_still_open(pair->wanted->value)) {
        if (later) later->ending.is_in_source = true;
        return;
    }
    if (!pair->present ||
        (pair->wanted && slice_equal(ledger_pair_restated(pair), pair->wanted->value)))
        return;
    if (later && later->dropped)
        leave_out_ending(survey, read_present_end(survey, later->dropped, pair->present));
    later = find_ended(survey, pair);
    if (later) take_later_end(survey, later, pair);
}

/* ---- passes ---- */

void ledger_survey_begin(struct ledger_survey *survey) {
    const struct ledger_copier_config *config = &survey->claim->link->config;
    for (uint32_t i = 0; i < config->left_out_count; i++) {
        struct ledger_key key;
        if (ledger_key_decode(&survey->arena, config->left_out[i], &key) &&
            key.row == LEDGER_ROW_TERMS && slice_equal(key.ledger, survey->claim->ledger))
            add_account(survey, key.account)->is_left_out = true;
        else
            add_transfer(survey, config->left_out[i])->is_left_out = true;
    }
}

void ledger_survey_take(struct ledger_survey *survey, const struct ledger_pair *pair) {
    const struct slice id = pair->key.account;
    if (pair->is_foreign) return;
    switch (pair->key.row) {
    case LEDGER_ROW_TERMS:
        take_terms(survey, add_account(survey, id), pair);
        break;
    case LEDGER_ROW_AVAILABLE:
    case LEDGER_ROW_HELD:
        take_journal_row(survey, add_account(survey, id), pair);
        break;
    case LEDGER_ROW_CHANGE:
        take_change(survey, add_account(survey, id), pair);
        break;
    case LEDGER_ROW_DIRECTORY:
        take_data(survey, add_account(survey, id), pair);
        break;
    case LEDGER_ROW_DECISION:
        take_decision(survey, pair);
        break;
    case LEDGER_ROW_RECORD:
        if (pair->wanted)
            take_source_record(survey, pair);
        else
            take_later_record(survey, pair);
        break;
    case LEDGER_ROW_END:
        take_end(survey, pair);
        break;
    case LEDGER_ROW_PENDING:
    case LEDGER_ROW_POSTED:
    case LEDGER_ROW_DEADLINE:
    case LEDGER_ROW_REVERSED:
    case LEDGER_ROW_REVERSAL:
        break; /* these follow from the others */
    }
}

/* The original of a reversal or a step may lie before it. */
void ledger_survey_take_again(struct ledger_survey *survey, const struct ledger_pair *pair) {
    if (pair->is_foreign || !pair->wanted || pair->key.row < LEDGER_ROW_RECORD) return;
    struct ledger_later *later = ledger_survey_transfer(survey, pair->key.hash);
    const struct slice value = pair->wanted->value;
    if (!later || (!later->is_reversed && !later->steps)) return;
    if (pair->key.row == LEDGER_ROW_END) later->source_end = arena_copy(&survey->arena, value);
    if (pair->key.row == LEDGER_ROW_RECORD)
        later->is_reversed &= learn_record(survey, later, arena_copy(&survey->arena, value));
    if (pair->key.row == LEDGER_ROW_REVERSED && pair->key.leg < later->record.leg_count)
        later->is_reversed &= txn_amount_parse(value, &later->reversed[pair->key.leg]);
}

void ledger_survey_done(struct ledger_survey *survey) {
    bytesmap_done(&survey->accounts);
    bytesmap_done(&survey->transfers);
    bytesmap_done(&survey->changes);
    arena_done(&survey->arena);
    memory_free(survey->overlay.rows);
    buf_done(&survey->last_hash);
    buf_done(&survey->last_record);
    *survey = (struct ledger_survey){0};
}
