/* Puts findings into words. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "layers/ledger/check/pass.h"

#define TEXT_BYTES_MAX 512U

const char *ledger_damage_name(enum ledger_damage damage) {
    static const char *const names[] = {
        [LEDGER_DAMAGE_FOREIGN_KEY] = "foreign_key",   [LEDGER_DAMAGE_MALFORMED] = "malformed",
        [LEDGER_DAMAGE_MISSING] = "missing",           [LEDGER_DAMAGE_UNEXPECTED] = "unexpected",
        [LEDGER_DAMAGE_REWRITTEN] = "rewritten",       [LEDGER_DAMAGE_GAP] = "gap",
        [LEDGER_DAMAGE_WRONG_AMOUNT] = "wrong_amount", [LEDGER_DAMAGE_UNBALANCED] = "unbalanced",
        [LEDGER_DAMAGE_BROKEN_TERMS] = "broken_terms"};
    ASSERT_CMP(damage, <=, LEDGER_DAMAGE_BROKEN_TERMS);
    return names[damage];
}

void ledger_pass_report(struct ledger_pass *pass, struct ledger_finding finding, const char *format,
                        ...) {
    char text[TEXT_BYTES_MAX];
    va_list arguments;
    if (pass->is_silent) return;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments); /* each has at most one id */
    va_end(arguments);
    finding.text = slice_from_text(text);
    pass->summary.findings++;
    pass->config->found(pass->config->ctx, &finding);
}

struct slice ledger_pass_key(struct ledger_pass *pass, struct ledger_key key) {
    key.ledger = pass->config->ledger;
    return ledger_key_encode(&pass->scratch, &key);
}

const char *ledger_pass_digits(struct ledger_pass *pass, txn_amount amount) {
    uint8_t digits[TXN_AMOUNT_TEXT_BYTES_MAX];
    return arena_copy_text(&pass->scratch, slice_make(digits, txn_amount_format(amount, digits)));
}

/* ---- facts that do not cancel ---- */

static void report_entry(struct ledger_pass *pass, struct ledger_finding finding,
                         const struct ledger_fact *fact) {
    const bool is_missing = finding.damage == LEDGER_DAMAGE_MISSING;
    ledger_pass_report(
        pass, finding, "the journal of `%s` %s an entry of %s (%s, version %" PRIu64 ") that %s",
        fact->row == LEDGER_ROW_HELD ? "held" : "available", is_missing ? "lacks" : "has",
        ledger_pass_digits(pass, fact->amount), ledger_kind_name(fact->kind), fact->version,
        is_missing ? "the transfer calls for" : "no transfer calls for");
}

static void report_index(struct ledger_pass *pass, struct ledger_finding finding,
                         const struct ledger_fact *fact) {
    const char *index = fact->row == LEDGER_ROW_DEADLINE ? "deadlines" : "pending transfers";
    if (finding.damage == LEDGER_DAMAGE_MISSING)
        ledger_pass_report(pass, finding, "the index of %s lacks this open transfer", index);
    else
        ledger_pass_report(pass, finding,
                           "the index of %s has a row that no open transfer calls for", index);
}

static void report_link(struct ledger_pass *pass, struct ledger_finding finding,
                        const struct ledger_fact *fact) {
    const char *step = fact->kind == LEDGER_PENDING ? "adjustment" : "posting";
    const char *kind = fact->row == LEDGER_ROW_END ? step : "reversal";
    const char *other = arena_copy_text(&pass->scratch, fact->other);
    if (finding.damage == LEDGER_DAMAGE_MISSING)
        ledger_pass_report(pass, finding, "the %s %s names the transfer, but no row of that agrees",
                           kind, other);
    else
        ledger_pass_report(pass, finding, "the row names the %s %s, but no record of that agrees",
                           kind, other);
}

static void report_reversed(struct ledger_pass *pass, struct ledger_finding finding,
                            txn_amount excess) {
    finding.damage = LEDGER_DAMAGE_WRONG_AMOUNT;
    ledger_pass_report(pass, finding,
                       "the leg's counter of reversed amounts differs by %s from its reversals",
                       ledger_pass_digits(pass, excess));
}

static void report_rest(struct ledger_pass *pass, struct ledger_finding finding,
                        txn_amount excess) {
    finding.damage = LEDGER_DAMAGE_WRONG_AMOUNT;
    ledger_pass_report(pass, finding,
                       "the remaining debit differs by %s from what the adjustments and postings "
                       "have left",
                       ledger_pass_digits(pass, excess));
}

void ledger_pass_report_unmatched(void *ctx, const struct ledger_fact *fact, txn_amount weight) {
    struct ledger_pass *pass = ctx;
    struct ledger_finding finding = {weight < 0 ? LEDGER_DAMAGE_MISSING : LEDGER_DAMAGE_UNEXPECTED,
                                     fact->account, fact->transfer};
    arena_reset(&pass->scratch);
    if (fact->row == LEDGER_ROW_AVAILABLE || fact->row == LEDGER_ROW_HELD) {
        report_entry(pass, finding, fact);
        return;
    }
    if (fact->row == LEDGER_ROW_REVERSED) {
        report_reversed(pass, finding, weight);
        return;
    }
    struct ledger_key key = {.row = fact->row,
                             .account = fact->account,
                             .hash = ledger_hash(&pass->scratch, fact->transfer),
                             .deadline_ms = fact->version};
    if (fact->row == LEDGER_ROW_REVERSAL)
        key.reversal_hash = ledger_hash(&pass->scratch, fact->other);
    finding.key = ledger_pass_key(pass, key);
    if (fact->row == LEDGER_ROW_PENDING || fact->row == LEDGER_ROW_DEADLINE)
        report_index(pass, finding, fact);
    else if (fact->account.len > 0)
        report_rest(pass, finding, weight);
    else
        report_link(pass, finding, fact);
}
