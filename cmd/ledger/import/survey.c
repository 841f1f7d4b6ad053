/* The first pass over the rows. It lists the accounts, and lets whole columns prove how amounts and
 * dates are written. A field that contradicts those before it proves nothing, and is refused by the
 * second pass. */
#include <ctype.h>

#include "cmd/ledger/import/clues.h"
#include "cmd/ledger/import/job.h"
#include "layers/ledger/files/scan.h"

#define ORDERS 3U
#define SPREADSHEET_DIGITS 15U

/* Whether the dates rise or fall, in one of their formats. */
struct trend {
    int64_t last_ms, rises_less_falls;
};

struct survey {
    struct import_job *job;
    struct import_clues *clues;
    unsigned fraction_marks; /* those with which some amount has a fraction */
    bool has_currency_sign, has_json_fraction, has_debit;
    bool has_cr, has_plus, has_unmarked, has_positive_fee, has_negative_fee;
    uint64_t row_count;
    struct trend trends[ORDERS];
};

bool import_row_is_json_number(const struct import_row *row, enum import_role role) {
    return row->json_numbers >> role & 1;
}

int import_row_direction(const struct import_row *row) {
    return import_direction_of(row->fields[IMPORT_DIRECTION]);
}

int import_direction_of(struct slice word) {
    if (scan_is_among(word, "debit,d,dr,db,dbit,out,withdrawal,s,soll,af,-")) return -1;
    return scan_is_among(word, "credit,c,cr,crdt,in,deposit,h,haben,bij,+") ? 1 : 0;
}

bool import_row_number(const struct import_row *row, enum import_role role,
                       struct import_number *ret_number) {
    if (!import_number_parse(row->fields[role], ret_number)) return false;
    if (import_row_is_json_number(row, role)) ret_number->marks &= IMPORT_POINT;
    return ret_number->marks != 0;
}

static void narrow(unsigned *forms, unsigned possible) {
    if (*forms & possible) *forms &= possible;
}

static void survey_sign(struct survey *survey, enum import_role role,
                        const struct import_number *number) {
    if (role == IMPORT_BALANCE) {
        survey->job->forms.balances_mark_credits |= number->says_credit;
    } else if (role == IMPORT_FEE) {
        survey->has_negative_fee |= number->is_negative;
        survey->has_positive_fee |= !number->is_negative;
    } else if (role == IMPORT_AMOUNT) {
        survey->job->forms.has_minus |= number->is_negative;
        survey->has_plus |= number->has_sign && !number->is_negative;
        survey->has_unmarked |= !number->has_sign;
        survey->has_cr |= number->says_credit;
    }
}

/* A number of JSON proves nothing about how the amounts in strings are written. */
static void survey_amount(struct survey *survey, const struct import_row *row,
                          enum import_role role) {
    struct import_forms *forms = &survey->job->forms;
    struct import_number number;
    if (row->fields[role].len == 0 || !import_row_number(row, role, &number)) return;
    const bool is_json = import_row_is_json_number(row, role);
    if (!is_json) narrow(&forms->marks, number.marks);
    if (!scan_has_nonzero_digit(number.digits)) return;
    for (unsigned mark = IMPORT_POINT; mark <= IMPORT_COMMA && !is_json; mark++)
        if (!import_number_is_whole(&number, mark)) survey->fraction_marks |= mark;
    survey->has_json_fraction |= is_json && !import_number_is_whole(&number, IMPORT_POINT);
    survey->has_currency_sign |= number.currency.len > 0;
    survey_sign(survey, role, &number);
    if (role == IMPORT_AMOUNT) import_clues_take_amount(survey->clues, row, &number);
    const bool is_debit =
        role == IMPORT_DEBIT || (role == IMPORT_AMOUNT && import_row_direction(row) < 0);
    if (is_debit && !survey->has_debit) forms->debits_have_minus = number.is_negative;
    survey->has_debit |= is_debit;
}

/* The formats that stand alone have the first. */
static struct trend *trend_of(struct survey *survey, unsigned format) {
    return &survey->trends[format > IMPORT_ANY_ORDER ? 0 : __builtin_ctz(format)];
}

static void survey_date(struct survey *survey, struct slice text) {
    unsigned *formats = &survey->job->forms.date_formats;
    narrow(formats, import_date_formats(text, *formats));
    for (unsigned format = 1; format <= *formats; format *= 2) {
        struct import_date date;
        bool is_ambiguous;
        if (!(*formats & format) || import_date_parse(text, format, &is_ambiguous, &date)) continue;
        struct trend *trend = trend_of(survey, format);
        if (trend->last_ms != 0)
            trend->rises_less_falls +=
                (date.shown_ms > trend->last_ms) - (date.shown_ms < trend->last_ms);
        trend->last_ms = date.shown_ms;
    }
}

/* The first currency that is named for an account is the one to open it with. */
static void note_currency(struct import_account *account, struct slice currency) {
    char code[LEDGER_CURRENCY_BYTES_MAX + 1] = {0};
    if (!account || account->terms.currency[0] || currency.len >= sizeof(code)) return;
    for (size_t i = 0; i < currency.len; i++)
        code[i] = (char)toupper(currency.data[i]);
    if (ledger_currency_is_valid(slice_make(code, currency.len)))
        memcpy(account->terms.currency, code, sizeof(code));
}

static int survey_row(void *ctx, const struct import_row *row, struct slice wrong) {
    struct survey *survey = ctx;
    struct import_job *job = survey->job;
    const struct slice currency = row->fields[IMPORT_CURRENCY];
    if (row->kind == IMPORT_UNSELECTED) survey_date(survey, row->fields[IMPORT_DATE]);
    if (row->kind != IMPORT_ROW) return CMD_OK;
    survey->row_count++;
    survey_date(survey, row->fields[IMPORT_DATE]);
    survey_amount(survey, row, IMPORT_AMOUNT);
    survey_amount(survey, row, IMPORT_DEBIT);
    survey_amount(survey, row, IMPORT_CREDIT);
    survey_amount(survey, row, IMPORT_BALANCE);
    survey_amount(survey, row, IMPORT_FEE);
    import_clues_take(survey->clues, row);
    note_currency(import_job_account(job, row->fields[IMPORT_FROM]), currency);
    note_currency(import_job_account(job, row->fields[IMPORT_TO]), currency);
    note_currency(import_job_account(job, row->fields[IMPORT_ACCOUNT]), currency);
    note_currency(job->account, currency);
    note_currency(job->counter_account, currency);
    note_currency(job->forms.fees.account, currency);
    return CMD_OK;
}

/* Some banks give amounts without signs, and the direction under a name that we do not know. */
static bool may_lack_signs(const struct survey *survey) {
    const struct import_reader *reader = &survey->job->reader;
    const struct import_columns *columns = &reader->columns;
    const char *given = reader->options.names.given[IMPORT_DIRECTION];
    size_t used = 0;
    for (enum import_role role = 0; role < IMPORT_ROLES; role++)
        used += import_columns_have(columns, role);
    return columns->shape == IMPORT_STATEMENT && import_columns_have(columns, IMPORT_AMOUNT) &&
           survey->row_count > 0 && !survey->job->forms.has_minus && used < reader->header_count &&
           !import_columns_have(columns, IMPORT_DIRECTION) && !given[0];
}

static bool may_mark_only_credits(const struct survey *survey) {
    const struct import_forms *forms = &survey->job->forms;
    const struct import_columns *columns = &survey->job->reader.columns;
    if (!survey->has_unmarked || forms->unmarked != IMPORT_UNMARKED_UNKNOWN ||
        columns->shape == IMPORT_TRANSFERS || import_columns_have(columns, IMPORT_DIRECTION))
        return false;
    /* Legs prove their signs by their sum. */
    if (forms->has_minus) return survey->has_cr && columns->shape != IMPORT_LEGS;
    return survey->has_cr || survey->has_plus;
}

/* These two return NULL, or which flag is needed. */
static const char *check_signs(const struct survey *survey) {
    const struct import_columns *columns = &survey->job->reader.columns;
    const bool has_signs = import_columns_have(columns, IMPORT_AMOUNT) &&
                           !import_columns_have(columns, IMPORT_DIRECTION);
    if (survey->job->forms.unmarked != IMPORT_UNMARKED_UNKNOWN)
        return has_signs ? NULL : "its columns tell debits from credits; leave out --unmarked";
    if (survey->job->forms.doubts_unmarked &&
        (may_lack_signs(survey) || !import_clues_explain_unmarked(survey->clues)))
        return "some amounts are marked as credits, and others have no mark; say what those are "
               "with --unmarked debit or --unmarked credit";
    if (may_lack_signs(survey))
        return "no amount is negative in the rows that count; if a column tells debits from "
               "credits, name it with "
               "--direction-column, and otherwise give --unmarked debit or --unmarked credit";
    return NULL;
}

static const char *check_fees(const struct import_job *job) {
    const struct import_fees *fees = &job->forms.fees;
    const bool has_payer = fees->payer != IMPORT_PAYER_UNKNOWN;
    if (!fees->account) return NULL;
    if (fees->sign == 0)
        return "its fees have both signs; give that of a fee that is charged, as --fee-sign plus "
               "or --fee-sign minus";
    if (job->reader.columns.shape != IMPORT_TRANSFERS)
        return has_payer ? "each row's own account pays its fee; leave out --fee-payer" : NULL;
    if (!has_payer || fees->are_included)
        return "give --fee-payer from if the sender pays the fee on top of the amount, or "
               "--fee-payer to if the recipient gets that much less; --fee-included does not apply";
    return NULL;
}

/* A spreadsheet turns the last digits of every long number to zeros, so one that has kept them
 * clears the file. False: it has said why. */
static bool check_long_numbers(const struct import_job *job) {
    struct slice suspect = SLICE_EMPTY;
    for (size_t i = 0; i < job->account_count && !job->forms.has_full_numbers; i++) {
        const struct import_account *account = job->accounts[i];
        if (account == job->account || account == job->counter_account ||
            account == job->forms.fees.account)
            continue;
        struct slice rest = account->node.key;
        struct slice digits = scan_digits(&rest);
        if (rest.len > 0 || digits.len <= SPREADSHEET_DIGITS) continue;
        scan_bytes(&digits, SPREADSHEET_DIGITS);
        if (account->node.key.data[0] == '0' || scan_has_nonzero_digit(digits)) return true;
        suspect = account->node.key;
    }
    if (suspect.len == 0) return true;
    common_complain_text(job->session->command,
                         "%s: every long account number, such as %.*s, has only zeros after its "
                         "15th digit, as if a spreadsheet had rounded it; export the accounts as "
                         "text, or give --full-numbers if they really end so",
                         job->name, IMPORT_TEXT(suspect));
    return false;
}

static void settle_forms(struct survey *survey) {
    struct import_forms *forms = &survey->job->forms;
    if (forms->units == IMPORT_UNITS_UNKNOWN &&
        ((survey->fraction_marks & forms->marks) || survey->has_json_fraction ||
         survey->has_currency_sign))
        forms->units = IMPORT_UNITS_MAJOR;
    const unsigned format = forms->date_formats & -forms->date_formats;
    if (forms->order == IMPORT_ORDER_UNKNOWN && trend_of(survey, format)->rises_less_falls < 0)
        forms->order = IMPORT_NEWEST_FIRST;
    if (forms->fees.sign == 0 && !(survey->has_negative_fee && survey->has_positive_fee))
        forms->fees.sign = survey->has_negative_fee ? -1 : 1;
    forms->doubts_unmarked = may_mark_only_credits(survey);
}

static int conclude(struct survey *survey) {
    const struct import_job *job = survey->job;
    settle_forms(survey);
    const bool is_clear = import_clues_judge(survey->clues);
    const char *wrong = check_signs(survey);
    if (!wrong) wrong = check_fees(job);
    if (wrong) common_complain_text(job->session->command, "%s: %s", job->name, wrong);
    return check_long_numbers(job) && is_clear && !wrong ? CMD_OK : CMD_FAILED;
}

int import_survey(struct import_job *job) {
    struct survey survey = {job, import_clues_new(job)};
    int exit_code = import_job_read_rows(job, "surveyed", survey_row, &survey);
    if (exit_code == CMD_OK) exit_code = conclude(&survey);
    import_clues_free(survey.clues);
    return exit_code;
}
