#include "layers/ledger/copier/merge.h"

#include "layers/ledger/calls/call.h"

static const struct ledger_fate absent = {LEDGER_FATE_ABSENT};
static const struct ledger_fate kept = {LEDGER_FATE_KEPT};

static struct ledger_fate fate_of_value(const struct ledger_pair *pair, struct slice value) {
    if (pair->present && (slice_equal(pair->present->value, value) ||
                          (!pair->is_entry && slice_equal(ledger_pair_restated(pair), value))))
        return kept;
    return (struct ledger_fate){LEDGER_FATE_WRITTEN, value};
}

static struct ledger_fate plain_fate(const struct ledger_pair *pair) {
    return pair->wanted ? fate_of_value(pair, pair->wanted->value) : absent;
}

/* ---- journals ---- */

static bool has_all_returned(const struct ledger_merge *merge, const struct ledger_pair *pair) {
    const struct ledger_surveyed_account *account =
        ledger_survey_account(merge->survey, pair->key.account);
    return account &&
           account->returned[pair->key.row == LEDGER_ROW_HELD].state == LEDGER_RETURNED_ALL;
}

/* Then the archive's files no longer fit, even if the movements that are left out cancel. */
static bool stands_for_left_out(const struct ledger_merge *merge, const struct ledger_pair *pair) {
    const struct ledger_surveyed_account *account =
        ledger_survey_account(merge->survey, pair->key.account);
    return account && account->first_left_out > 0 && account->first_left_out <= pair->name.version;
}

/* An entry that an add has left is also judged by versions: its row's, and the one that the next
 * newer row names. Otherwise it must be marked as imported. */
static bool entry_can_stay(const struct ledger_merge *merge, const struct ledger_pair *pair,
                           const struct txn_journal_entry *present,
                           const struct txn_journal_entry *wanted) {
    if (present->sum != wanted->sum) return false;
    if (wanted->origin == TXN_JOURNAL_OPENING) return has_all_returned(merge, pair);
    if (present->origin == TXN_JOURNAL_OPENING)
        return present->delta == present->sum && present->previous == 0 &&
               !stands_for_left_out(merge, pair);
    if (present->delta != wanted->delta || !slice_equal(present->note, wanted->note) ||
        (wanted->previous == 0 && present->previous != 0))
        return false;
    return present->origin != TXN_JOURNAL_ADDED || (pair->present->version == pair->name.version &&
                                                    merge->linked_version == pair->name.version);
}

static struct ledger_fate fate_of_entry(struct ledger_merge *merge,
                                        const struct ledger_pair *pair) {
    struct txn_journal_entry present;
    struct txn_journal_entry wanted;
    if (merge->keeps_rest) return pair->present ? kept : absent;
    const bool is_present =
        pair->present && txn_journal_value_decode(pair->present->value, &present);
    if (merge->is_below_opening)
        return is_present && present.origin == TXN_JOURNAL_IMPORTED ? kept : plain_fate(pair);
    if (!pair->wanted || !txn_journal_value_decode(pair->wanted->value, &wanted))
        return plain_fate(pair);
    merge->is_below_opening = wanted.origin == TXN_JOURNAL_OPENING;
    if (is_present && entry_can_stay(merge, pair, &present, &wanted)) {
        merge->keeps_rest = present.origin == TXN_JOURNAL_OPENING || merge->is_below_opening;
        merge->linked_version = present.previous;
        return kept;
    }
    merge->linked_version = wanted.previous;
    return plain_fate(pair);
}

static struct ledger_fate fate_in_journal(struct ledger_merge *merge,
                                          const struct ledger_pair *pair) {
    const struct slice counter = txn_journal_counter_of(pair->bytes);
    if (!slice_equal(counter, slice_from_buf(&merge->counter))) {
        buf_assign(&merge->counter, counter);
        merge->linked_version = 0;
        merge->keeps_rest = merge->is_below_opening = false;
    }
    if (pair->is_entry) return fate_of_entry(merge, pair);
    const struct ledger_fate fate = plain_fate(pair);
    if (pair->present && fate.kind == LEDGER_FATE_KEPT)
        merge->linked_version = pair->present->version;
    return fate;
}

/* ---- ids ---- */

/* What the operator leaves out becomes a decline, or a late repeat would bring it back. */
static const struct ledger_decline withheld = {.cause = LEDGER_CAUSE_WITHHELD};

static struct ledger_fate withhold_decision(const struct ledger_pair *pair,
                                            struct ledger_decision decision) {
    decision.result = LEDGER_DECLINED;
    decision.decline = withheld;
    decision.index = 0;
    decision.text = ledger_decline_text(pair->scratch, &withheld);
    return fate_of_value(pair, ledger_decision_encode(pair->scratch, &decision));
}

static struct ledger_fate withhold_record(const struct ledger_pair *pair) {
    struct ledger_record record;
    if (!ledger_pair_record(pair, &record)) return absent;
    record.decline = withheld;
    record.moment_ms = 0;
    return fate_of_value(pair, ledger_record_encode(pair->scratch, &record));
}

/* An id must not replay as done once its change is lost. Nor must one that had found nothing to
 * change, since it may rest on the lost one. */
static struct ledger_fate fate_of_decision(const struct ledger_survey *survey,
                                           const struct ledger_pair *pair) {
    struct ledger_decision decision;
    if (pair->wanted || !ledger_pair_decision(pair, &decision)) return plain_fate(pair);
    if (decision.result != LEDGER_DONE || bytesmap_get(&survey->changes, pair->key.hash))
        return kept;
    const struct ledger_surveyed_account *account = ledger_survey_account(survey, decision.subject);
    if (!account || !account->has_lost_change) return kept;
    return account->is_left_out ? withhold_decision(pair, decision) : absent;
}

bool ledger_pair_is_refusal(const struct ledger_pair *pair) {
    struct ledger_decision decision;
    struct ledger_record record;
    if (pair->is_foreign) return false;
    if (pair->key.row == LEDGER_ROW_DECISION)
        return ledger_pair_decision(pair, &decision) &&
               (decision.result != LEDGER_DONE || decision.subject.len == 0);
    return pair->key.row == LEDGER_ROW_RECORD && ledger_pair_record(pair, &record) &&
           record.decline.cause != LEDGER_CAUSE_NONE;
}

static bool was_redacted(const struct ledger_survey *survey, const struct ledger_pair *pair,
                         const struct ledger_record *record) {
    struct ledger_record present;
    if (ledger_pair_record(pair, &present) && present.redacted) return true;
    for (uint32_t i = 0; i < record->leg_count; i++) {
        const struct ledger_surveyed_account *account =
            ledger_survey_account(survey, record->legs[i].account);
        if (account && account->redacted_up_to >= record->version) return true;
    }
    return false;
}

/* A later decline was a final answer, so it stays. */
static struct ledger_fate fate_of_record(const struct ledger_survey *survey,
                                         const struct ledger_pair *pair) {
    struct ledger_record record;
    if (!pair->wanted) {
        const struct ledger_later *later = ledger_survey_transfer(survey, pair->key.hash);
        if (later && later->is_withheld) return withhold_record(pair);
        return ledger_pair_is_refusal(pair) && !(later && later->is_left_out) ? kept : absent;
    }
    if (!ledger_record_decode(pair->scratch, pair->wanted->value, 0, &record) ||
        record.data.len == 0 || !was_redacted(survey, pair, &record))
        return plain_fate(pair);
    record.data = SLICE_EMPTY;
    record.redacted = true;
    return fate_of_value(pair, ledger_record_encode(pair->scratch, &record));
}

/* ---- all rows ---- */

/* Of a row in either index of pending transfers. */
static bool is_outdated(const struct ledger_survey *survey, const struct ledger_key *key) {
    const struct ledger_later *later = ledger_survey_transfer(survey, key->hash);
    if (!later || !later->now) return false;
    return later->now->end.kind != LEDGER_PENDING ||
           (key->row == LEDGER_ROW_DEADLINE && key->deadline_ms != later->now->rest.moment_ms);
}

static bool has_stopped_counting(const struct ledger_survey *survey, struct slice id) {
    const struct ledger_surveyed_account *account = ledger_survey_account(survey, id);
    return account && !ledger_survey_terms(survey, account).counts_posted;
}

struct ledger_fate ledger_merge_take(struct ledger_merge *merge, const struct ledger_pair *pair) {
    const struct ledger_survey *survey = merge->survey;
    if (pair->is_foreign) return plain_fate(pair);
    switch (pair->key.row) {
    case LEDGER_ROW_AVAILABLE:
    case LEDGER_ROW_HELD:
        return fate_in_journal(merge, pair);
    case LEDGER_ROW_PENDING:
    case LEDGER_ROW_DEADLINE:
        return is_outdated(survey, &pair->key) ? absent : plain_fate(pair);
    case LEDGER_ROW_POSTED:
        return has_stopped_counting(survey, pair->key.account) ? absent : plain_fate(pair);
    case LEDGER_ROW_DECISION:
        return fate_of_decision(survey, pair);
    case LEDGER_ROW_RECORD:
        return fate_of_record(survey, pair);
    default:
        return plain_fate(pair);
    }
}
