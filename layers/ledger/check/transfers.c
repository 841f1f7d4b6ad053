/* Checks the rows of transfers, and states the facts that they call for elsewhere. */
#include "layers/ledger/calls/validate.h"
#include "layers/ledger/check/pass.h"
#include "storage/mvcc.h"

static txn_amount magnitude(txn_amount amount) {
    return amount < 0 ? -amount : amount;
}

static bool is_hash_of(struct ledger_pass *pass, struct slice hash, struct slice id) {
    return ledger_id_is_valid(id) && slice_equal(hash, ledger_hash(&pass->scratch, id));
}

/* At a row of the transfer whose rows are arriving. */
static struct ledger_finding at_row(const struct ledger_pass *pass, enum ledger_damage damage,
                                    const struct range_row *row) {
    return (struct ledger_finding){damage, .transfer = pass->transfer_rows.record.id,
                                   .key = row->key};
}

static bool is_done(const struct ledger_record *record) {
    return record->decline.cause == LEDGER_CAUSE_NONE;
}

/* ---- what a record calls for ---- */

/* An opening entry stands for it, if there is one that is not older. */
static void expect_entry(struct ledger_pass *pass, struct ledger_checked_account *account,
                         size_t journal, const struct ledger_fact *entry) {
    struct ledger_checked_journal *checked = account ? &account->journals[journal] : NULL;
    if (checked && entry->version <= checked->opening_version)
        checked->archived_sum = ledger_wrapping_add(checked->archived_sum, entry->amount);
    else
        ledger_facts_add(pass->facts, entry, -1);
}

/* An entry's origin does not count: a lost entry or record may have been restored by itself. */
static void expect_entries(struct ledger_pass *pass, const struct ledger_record *record,
                           enum ledger_kind kind, uint64_t version) {
    struct ledger_fact entry = {.transfer = record->id, .kind = kind, .version = version};
    for (uint32_t i = 0; i < record->leg_count; i++) {
        const struct ledger_movement movement = ledger_movement_of(kind, &record->legs[i]);
        if (!ledger_movement_is_entered(movement)) continue;
        entry.account = record->legs[i].account;
        struct ledger_checked_account *account = ledger_pass_find_account(pass, entry.account);
        entry.row = LEDGER_ROW_AVAILABLE;
        entry.amount = movement.posted - movement.held;
        entry.held = movement.held;
        expect_entry(pass, account, LEDGER_JOURNAL_AVAILABLE, &entry);
        entry.row = LEDGER_ROW_HELD;
        entry.amount = movement.held;
        if (movement.held != 0) expect_entry(pass, account, LEDGER_JOURNAL_HELD, &entry);
    }
}

static void expect_open(struct ledger_pass *pass, const struct ledger_record *pending) {
    const struct ledger_fact deadline = {
        .row = LEDGER_ROW_DEADLINE, .transfer = pending->id, .version = pending->moment_ms};
    pass->summary.open_pending++;
    if (pending->moment_ms > 0) ledger_facts_add(pass->facts, &deadline, -1);
    for (uint32_t i = 0; i < pending->leg_count; i++) {
        const struct ledger_leg *leg = &pending->legs[i];
        const struct ledger_fact listed = {LEDGER_ROW_PENDING, leg->account, pending->id};
        struct ledger_checked_account *account = ledger_pass_find_account(pass, leg->account);
        ledger_facts_add(pass->facts, &listed, -1);
        if (account)
            account->pending_sum = ledger_wrapping_add(
                account->pending_sum, ledger_movement_of(LEDGER_PENDING, leg).held);
    }
}

static void expect_reversed(struct ledger_pass *pass) {
    const struct ledger_record *reversal = &pass->transfer_rows.record;
    const struct ledger_fact named = {
        .row = LEDGER_ROW_REVERSAL, .transfer = reversal->of, .other = reversal->id};
    ledger_facts_add(pass->facts, &named, -1);
    for (uint32_t i = 0; i < reversal->leg_count; i++) {
        const struct ledger_leg *leg = &reversal->legs[i];
        const struct ledger_fact counted = {LEDGER_ROW_REVERSED, leg->account, reversal->of,
                                            .amount = leg->amount < 0 ? 1 : -1};
        if (leg->amount != 0) ledger_facts_add(pass->facts, &counted, -magnitude(leg->amount));
    }
}

/* ---- records ---- */

/* Only an import's digest can be computed anew: the caller's own operations are not stored. */
static bool is_sound_import(const struct ledger_record *record) {
    const struct ledger_transfer asked = {
        .data = record->data, .leg_count = record->leg_count, .legs = record->legs};
    uint8_t digest[LEDGER_DIGEST_BYTES];
    ledger_digest(&asked, digest);
    return record->kind == LEDGER_TRANSFER && is_done(record) &&
           record->moment_ms <= record->version >> MVCC_TS_COUNTER_BITS &&
           (record->redacted || memcmp(digest, record->digest, LEDGER_DIGEST_BYTES) == 0);
}

static bool has_sound_release(const struct ledger_record *record, const struct ledger_leg *leg) {
    if (ledger_is_adjustment(record))
        return leg->released == 0 || leg->released == magnitude(leg->amount);
    if (record->kind != LEDGER_POSTING || record->is_late) return leg->released == 0;
    const txn_amount debit = leg->amount < 0 ? -leg->amount : 0;
    if (leg->released < debit) return leg->released >= 0 && record->may_exceed;
    return leg->released == debit || !record->keep_open;
}

static bool has_sound_legs(const struct ledger_record *record) {
    bool moves = ledger_is_adjustment(record) && record->moment_ms > 0;
    for (uint32_t i = 0; i < record->leg_count; i++) {
        const struct ledger_leg *leg = &record->legs[i];
        for (uint32_t earlier = 0; earlier < i; earlier++)
            if (slice_equal(record->legs[earlier].account, leg->account)) return false;
        if (!has_sound_release(record, leg)) return false;
        moves |= leg->amount != 0;
    }
    return moves;
}

/* False: a leg has no terms to go by. That is reported, here or with the account. */
static bool take_terms_of_leg(struct ledger_pass *pass, const struct ledger_leg *leg,
                              const struct range_row *row, struct ledger_terms *ret_terms) {
    struct ledger_checked_account *account = ledger_pass_find_account(pass, leg->account);
    struct ledger_finding finding = at_row(pass, LEDGER_DAMAGE_MISSING, row);
    finding.account = leg->account;
    if (!account) ledger_pass_report(pass, finding, "the transfer's account does not exist");
    if (!account || !account->has_terms) return false;
    *ret_terms = account->terms;
    if (slice_equal(leg->currency, slice_from_text(account->terms.currency))) return true;
    finding.damage = LEDGER_DAMAGE_BROKEN_TERMS;
    if (!account->has_other_currency)
        ledger_pass_report(pass, finding, "the account is in %s, but its leg is in %s",
                           account->terms.currency, arena_copy_text(&pass->scratch, leg->currency));
    account->has_other_currency = true;
    return false;
}

static void check_balance(struct ledger_pass *pass, const struct range_row *row) {
    const struct ledger_record *record = &pass->transfer_rows.record;
    struct ledger_terms *terms =
        ARENA_NEW_ARRAY(&pass->scratch, struct ledger_terms, record->leg_count);
    struct buf error = {0};
    bool has_terms = true;
    for (uint32_t i = 0; i < record->leg_count; i++)
        has_terms &= take_terms_of_leg(pass, &record->legs[i], row, &terms[i]);
    if (has_terms && !ledger_validate_balance(record->legs, terms, record->leg_count, &error))
        ledger_pass_report(pass, at_row(pass, LEDGER_DAMAGE_UNBALANCED, row), "%s",
                           buf_text(&error));
    buf_done(&error);
}

/* NULL: the ledger may have written it. */
static const char *decode_record(struct ledger_pass *pass, const struct range_row *row) {
    struct ledger_transfer_rows *rows = &pass->transfer_rows;
    const struct ledger_record *record = &rows->record;
    if (!ledger_record_decode(&rows->arena, arena_copy(&rows->arena, row->value), row->version,
                              &rows->record))
        return "the record cannot be read";
    if (!is_hash_of(pass, rows->hash, record->id)) return "the record lies under another id's key";
    if (record->version > row->version) return "the record states a version after its own";
    if (record->imported && !is_sound_import(record)) return "the record is not what was imported";
    if (is_done(record) && !has_sound_legs(record)) return "no transfer can have the record's legs";
    return NULL;
}

static void take_record(struct ledger_pass *pass, const struct range_row *row) {
    struct ledger_transfer_rows *rows = &pass->transfer_rows;
    const struct ledger_record *record = &rows->record;
    const char *fault = decode_record(pass, row);
    pass->summary.transfers++;
    if (fault) {
        ledger_pass_report(pass, at_row(pass, LEDGER_DAMAGE_MALFORMED, row), "%s", fault);
        rows->is_malformed = true;
        return;
    }
    rows->has_record = true;
    if (!is_done(record)) {
        pass->summary.declined++;
        return;
    }
    if (record->leg_count > 0) check_balance(pass, row);
    expect_entries(pass, record, record->kind, record->version);
    if (record->forced) ledger_pass_note_forced(pass, record->id);
    if (record->kind == LEDGER_POSTING || ledger_is_adjustment(record)) ledger_pass_step(pass);
    if (record->kind == LEDGER_REVERSAL) expect_reversed(pass);
}

/* ---- the rows beside a record ---- */

static void take_end(struct ledger_pass *pass, const struct range_row *row) {
    const struct ledger_record *pending = &pass->transfer_rows.record;
    struct ledger_authorization now;
    struct ledger_end end;
    pass->transfer_rows.has_end = true;
    if (!ledger_end_decode(row->value, row->version, &end) || end.version > row->version ||
        end.version < pending->version ||
        !ledger_authorization_of(&pass->scratch, pending, &end, &now) ||
        !ledger_pass_progress(pass, &now))
        ledger_pass_report(pass, at_row(pass, LEDGER_DAMAGE_MALFORMED, row),
                           "the row is no end of this pending transfer");
    else if (end.kind == LEDGER_PENDING)
        expect_open(pass, &now.rest);
    else if (end.kind != LEDGER_POSTING)
        expect_entries(pass, &now.rest, end.kind, end.version);
}

static void take_reversed(struct ledger_pass *pass, uint32_t index, const struct range_row *row) {
    const struct ledger_record *record = &pass->transfer_rows.record;
    const struct ledger_leg *leg = &record->legs[index];
    struct ledger_finding finding = at_row(pass, LEDGER_DAMAGE_MALFORMED, row);
    txn_amount reversed;
    finding.account = leg->account;
    if (!txn_amount_parse(row->value, &reversed) || reversed <= 0) {
        ledger_pass_report(pass, finding, "the reversed amount is not a positive number");
        return;
    }
    finding.damage = LEDGER_DAMAGE_WRONG_AMOUNT;
    if (reversed > magnitude(leg->amount))
        ledger_pass_report(pass, finding, "%s is reversed of a leg of %s",
                           ledger_pass_digits(pass, reversed),
                           ledger_pass_digits(pass, leg->amount));
    const struct ledger_fact counted = {LEDGER_ROW_REVERSED, leg->account, record->id,
                                        .amount = leg->amount < 0 ? -1 : 1};
    ledger_facts_add(pass->facts, &counted, reversed);
}

static void take_reversal(struct ledger_pass *pass, struct slice hash,
                          const struct range_row *row) {
    const struct ledger_fact named = {
        .row = LEDGER_ROW_REVERSAL, .transfer = pass->transfer_rows.record.id, .other = row->value};
    if (is_hash_of(pass, hash, row->value))
        ledger_facts_add(pass->facts, &named, 1);
    else
        ledger_pass_report(pass, at_row(pass, LEDGER_DAMAGE_MALFORMED, row),
                           "the row does not hold the id of its reversal");
}

static bool may_have(const struct ledger_record *record, const struct ledger_key *key) {
    if (!is_done(record)) return false;
    if (key->row == LEDGER_ROW_END) return ledger_is_authorization(record);
    return record->kind != LEDGER_PENDING && key->leg < record->leg_count;
}

static void take_follower(struct ledger_pass *pass, const struct ledger_key *key,
                          const struct range_row *row) {
    const struct ledger_transfer_rows *rows = &pass->transfer_rows;
    if (rows->is_malformed) return;
    if (!rows->has_record || !may_have(&rows->record, key))
        ledger_pass_report(pass, at_row(pass, LEDGER_DAMAGE_UNEXPECTED, row), "%s",
                           rows->has_record ? "such a transfer cannot have this row"
                                            : "the row's transfer has no record");
    else if (key->row == LEDGER_ROW_END)
        take_end(pass, row);
    else if (key->row == LEDGER_ROW_REVERSED)
        take_reversed(pass, key->leg, row);
    else
        take_reversal(pass, key->reversal_hash, row);
}

/* ---- all rows ---- */

static void take_index_row(struct ledger_pass *pass, const struct ledger_key *key,
                           const struct range_row *row) {
    const struct ledger_fact listed = {key->row, key->account, row->value,
                                       .version = key->deadline_ms};
    if (!is_hash_of(pass, key->hash, row->value)) {
        ledger_pass_report(
            pass, (struct ledger_finding){LEDGER_DAMAGE_MALFORMED, key->account, .key = row->key},
            "the row does not hold the id of its pending transfer");
        return;
    }
    ledger_facts_add(pass->facts, &listed, 1);
    ledger_pass_note_open(pass, row->value);
}

void ledger_pass_end_transfers(struct ledger_pass *pass) {
    struct ledger_transfer_rows *rows = &pass->transfer_rows;
    if (rows->has_record && ledger_is_authorization(&rows->record) && !rows->has_end)
        expect_open(pass, &rows->record);
    arena_reset(&rows->arena);
    *rows = (struct ledger_transfer_rows){.arena = rows->arena};
}

void ledger_pass_transfer_row(struct ledger_pass *pass, const struct ledger_key *key,
                              const struct range_row *row) {
    struct ledger_transfer_rows *rows = &pass->transfer_rows;
    if (key->row == LEDGER_ROW_PENDING || key->row == LEDGER_ROW_DEADLINE) {
        take_index_row(pass, key, row);
        return;
    }
    if (!slice_equal(key->hash, rows->hash)) {
        ledger_pass_end_transfers(pass);
        rows->hash = arena_copy(&rows->arena, key->hash);
    }
    if (key->row == LEDGER_ROW_RECORD)
        take_record(pass, row);
    else
        take_follower(pass, key, row);
}
