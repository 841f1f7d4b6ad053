#include "cmd/ledger/import/decisions.h"

/* False: one of them lacks its values. */
static bool add_selectors(const struct config_list *list, enum import_selector_kind kind,
                          struct import_selector *selectors, size_t *count) {
    for (size_t i = 0; i < list->count; i++) {
        const char *text = list->items[i].text;
        const char *end = strchr(text, kind == IMPORT_IGNORE ? '\0' : '=');
        if (!end) return false;
        selectors[(*count)++] = (struct import_selector){
            kind, slice_make(text, (size_t)(end - text)), *end ? end + 1 : end};
    }
    return true;
}

static const char *choose_rows(const struct import_decisions *decisions, struct arena *arena,
                               struct import_reader_options *reading) {
    const size_t total = decisions->only.count + decisions->except.count + decisions->ignored.count;
    struct import_selector *selectors = ARENA_NEW_ARRAY(arena, struct import_selector, total + 1);
    size_t count = 0;
    if (!add_selectors(&decisions->only, IMPORT_ONLY, selectors, &count) ||
        !add_selectors(&decisions->except, IMPORT_EXCEPT, selectors, &count) ||
        !add_selectors(&decisions->ignored, IMPORT_IGNORE, selectors, &count))
        return "--only and --except take a column and its values, as in Status=paid,settled";
    reading->selectors = selectors;
    reading->selector_count = count;
    if (decisions->keep_lines[strspn(decisions->keep_lines, "0123456789,")])
        return "--keep-lines takes numbers of lines, with commas between them";
    return NULL;
}

static const char *choose_fees(const struct import_decisions *decisions, const char *column,
                               struct import_job *job) {
    struct import_fees *fees = &job->forms.fees;
    fees->account = import_job_account(job, slice_from_text(decisions->fee_account));
    fees->are_included = decisions->fee_included;
    if (strcmp(decisions->fee_payer, "from") == 0) fees->payer = IMPORT_SENDER_PAYS;
    if (strcmp(decisions->fee_payer, "to") == 0) fees->payer = IMPORT_RECIPIENT_PAYS;
    if (strcmp(decisions->fee_sign, "plus") == 0) fees->sign = 1;
    if (strcmp(decisions->fee_sign, "minus") == 0) fees->sign = -1;
    if (!column[0] || strcmp(column, "none") == 0)
        return decisions->fee_account[0] || fees->are_included || fees->sign != 0 ||
                       fees->payer != IMPORT_PAYER_UNKNOWN
                   ? "name the column of the fees with --fee-column"
                   : NULL;
    if (!fees->account || fees->account == job->account)
        return "--fee-column needs --fee-account: the id of another account, which gets the fees";
    return NULL;
}

const char *import_decisions_apply(const struct import_decisions *decisions, struct import_job *job,
                                   struct import_reader_options *reading) {
    struct import_forms *forms = &job->forms;
    forms->negates = decisions->negate;
    forms->negates_balances = decisions->negate_balances;
    forms->has_refund_rows = decisions->refund_rows;
    forms->has_full_numbers = decisions->full_numbers;
    forms->counterparty_column = slice_from_text(decisions->counterparty_column);
    forms->kept_lines = decisions->keep_lines;
    if (strcmp(decisions->unmarked, "debit") == 0) forms->unmarked = IMPORT_UNMARKED_DEBIT;
    if (strcmp(decisions->unmarked, "credit") == 0) forms->unmarked = IMPORT_UNMARKED_CREDIT;
    const char *wrong = choose_rows(decisions, &job->session->arena, reading);
    return wrong ? wrong : choose_fees(decisions, reading->names.given[IMPORT_FEE], job);
}
