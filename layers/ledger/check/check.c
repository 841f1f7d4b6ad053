/* Runs the passes, and hands each row to the part that knows its kind. */
#include "layers/ledger/check/check.h"

#include "base/memory.h"
#include "layers/ledger/check/pass.h"
#include "layers/ledger/rows/marker.h"

struct ledger_check {
    struct ledger_check_config config;
    struct buf ledger;
    struct buf last_key;
    struct ledger_facts *facts;
    struct ledger_pass pass;
};

static void pass_init(struct ledger_check *check) {
    check->pass = (struct ledger_pass){.config = &check->config, .facts = check->facts};
    list_init(&check->pass.accounts);
    list_init(&check->pass.changed_transfers);
    list_init(&check->pass.breaches);
    buf_clear(&check->last_key);
}

static void pass_done(struct ledger_pass *pass) {
    bytesmap_done(&pass->by_id);
    bytesmap_done(&pass->open_transfers);
    bytesmap_done(&pass->suspects);
    arena_done(&pass->arena);
    arena_done(&pass->scratch);
    arena_done(&pass->transfer_rows.arena);
    memory_free(pass->currencies);
}

struct ledger_check *ledger_check_new(const struct ledger_check_config *config) {
    struct ledger_check *check = MEMORY_NEW(struct ledger_check);
    check->config = *config;
    check->ledger = buf_from_slice(config->ledger);
    check->config.ledger = slice_from_buf(&check->ledger);
    if (config->facts_max == 0) check->config.facts_max = LEDGER_CHECK_FACTS_DEFAULT;
    check->facts = ledger_facts_new(config->seed);
    pass_init(check);
    return check;
}

void ledger_check_free(struct ledger_check *check) {
    if (!check) return;
    pass_done(&check->pass);
    ledger_facts_free(check->facts);
    buf_done(&check->ledger);
    buf_done(&check->last_key);
    memory_free(check);
}

static void take_marker(struct ledger_pass *pass, const struct range_row *row) {
    const struct ledger_marker marker = ledger_marker_decode(row->value);
    struct buf text = {0};
    pass->summary.is_paused = true;
    if (ledger_marker_leaves_whole(marker.kind)) return;
    ledger_marker_explain(&text, pass->config->ledger, &marker);
    ledger_pass_report(pass, (struct ledger_finding){LEDGER_DAMAGE_UNEXPECTED, .key = row->key},
                       "%s", buf_text(&text));
    buf_done(&text);
}

static bool is_of_account(enum ledger_row row) {
    return row <= LEDGER_ROW_DIRECTORY && row != LEDGER_ROW_PENDING;
}

/* No other row vouches for it. */
static void take_decision(struct ledger_pass *pass, const struct ledger_key *key,
                          const struct range_row *row) {
    struct ledger_decision decision;
    pass->summary.decisions++;
    if (!ledger_decision_decode(row->value, &decision) ||
        !slice_equal(key->hash,
                     ledger_decision_hash(&pass->scratch, decision.subject, decision.id)))
        ledger_pass_report(pass, (struct ledger_finding){LEDGER_DAMAGE_MALFORMED, .key = row->key},
                           "the row is not the decision of its change id");
}

void ledger_check_row(struct ledger_check *check, const struct range_row *row) {
    struct ledger_pass *pass = &check->pass;
    struct slice counter = row->key;
    struct txn_journal_name name;
    struct ledger_key key;
    ASSERT(slice_compare(slice_from_buf(&check->last_key), row->key) < 0);
    buf_assign(&check->last_key, row->key);
    arena_reset(&pass->scratch);
    pass->summary.rows++;
    const bool is_entry = txn_journal_key_parse(row->key, &counter, &name);
    if (slice_equal(row->key, ledger_prefix(&pass->scratch, check->config.ledger)))
        take_marker(pass, row);
    else if (!ledger_key_decode(&pass->scratch, counter, &key) ||
             !slice_equal(key.ledger, check->config.ledger) ||
             (is_entry && key.row != LEDGER_ROW_AVAILABLE && key.row != LEDGER_ROW_HELD))
        ledger_pass_report(pass,
                           (struct ledger_finding){LEDGER_DAMAGE_FOREIGN_KEY, .key = row->key},
                           "no row of a ledger has such a key");
    else if (is_entry)
        ledger_pass_entry(pass, &key, name, row);
    else if (key.row == LEDGER_ROW_DECISION)
        take_decision(pass, &key, row);
    else if (is_of_account(key.row))
        ledger_pass_account_row(pass, &key, row);
    else
        ledger_pass_transfer_row(pass, &key, row);
}

static void begin_second_pass(struct ledger_check *check, bool has_more) {
    const uint64_t findings = check->pass.summary.findings;
    pass_done(&check->pass);
    pass_init(check);
    check->pass.is_silent = true;
    check->pass.summary.findings = findings;
    check->pass.summary.has_more = has_more;
}

static void end_second_pass(struct ledger_check *check) {
    struct ledger_pass *pass = &check->pass;
    const uint64_t earlier = pass->summary.findings;
    pass->is_silent = false;
    ledger_facts_each_unmatched(check->facts, ledger_pass_report_unmatched, pass);
    if (pass->summary.findings == earlier)
        ledger_pass_report(pass, (struct ledger_finding){LEDGER_DAMAGE_MISSING},
                           "a row lacked its counterpart, but the second pass has read other rows");
}

bool ledger_check_end_pass(struct ledger_check *check) {
    ledger_pass_end_transfers(&check->pass);
    ledger_pass_replay_steps(&check->pass);
    ledger_pass_report_breaches(&check->pass);
    ledger_pass_end_accounts(&check->pass);
    /* Decisions are all that a discard leaves of a ledger without sealed accounts. */
    if (check->config.needs_accounts && check->pass.summary.rows > check->pass.summary.decisions &&
        check->pass.summary.accounts == 0)
        ledger_pass_report(
            &check->pass, (struct ledger_finding){LEDGER_DAMAGE_MISSING},
            "the ledger has no accounts: it was deleted, or calls have misspelt its name");
    if (check->pass.is_silent) {
        end_second_pass(check);
        return true;
    }
    const enum ledger_facts_verdict verdict =
        ledger_facts_narrow(check->facts, check->config.facts_max);
    if (verdict == LEDGER_FACTS_CANCEL) return true;
    begin_second_pass(check, verdict == LEDGER_FACTS_KEEPS_SOME);
    return false;
}

const struct ledger_check_summary *ledger_check_summary(const struct ledger_check *check) {
    return &check->pass.summary;
}
