/* The first pass over the rows. It lists the accounts, and lets whole columns prove how amounts and
 * dates are written. A field that contradicts those before it proves nothing, and is refused by the
 * second pass. */
#include <ctype.h>

#include "cmd/ledger/import/job.h"
#include "cmd/ledger/import/scan.h"

#define ORDERS 3U

/* Whether the dates rise or fall, in one of their formats. */
struct trend {
    int64_t last_ms, rises_less_falls;
};

struct survey {
    struct import_job *job;
    unsigned fraction_marks; /* those with which some amount has a fraction */
    bool has_currency_sign, has_json_fraction, has_debit, has_minus;
    uint64_t row_count;
    struct trend trends[ORDERS];
};

bool import_row_is_json_number(const struct import_row *row, enum import_role role) {
    return row->json_numbers >> role & 1;
}

int import_row_direction(const struct import_row *row) {
    const struct slice word = row->fields[IMPORT_DIRECTION];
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

static bool is_zero(const struct import_number *number) {
    for (size_t i = 0; i < number->digits.len; i++)
        if (number->digits.data[i] >= '1' && number->digits.data[i] <= '9') return false;
    return true;
}

/* A number of JSON proves nothing about how the amounts in strings are written. */
static void survey_amount(struct survey *survey, const struct import_row *row,
                          enum import_role role) {
    struct import_forms *forms = &survey->job->forms;
    struct import_number number;
    if (row->fields[role].len == 0 || !import_row_number(row, role, &number)) return;
    const bool is_json = import_row_is_json_number(row, role);
    if (!is_json) narrow(&forms->marks, number.marks);
    if (is_zero(&number)) return;
    for (unsigned mark = IMPORT_POINT; mark <= IMPORT_COMMA && !is_json; mark++)
        if (!import_number_is_whole(&number, mark)) survey->fraction_marks |= mark;
    survey->has_json_fraction |= is_json && !import_number_is_whole(&number, IMPORT_POINT);
    survey->has_currency_sign |= number.currency.len > 0;
    survey->has_minus |= role == IMPORT_AMOUNT && number.is_negative;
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
    if (row->kind != IMPORT_ROW) return CMD_OK;
    survey->row_count++;
    survey_date(survey, row->fields[IMPORT_DATE]);
    survey_amount(survey, row, IMPORT_AMOUNT);
    survey_amount(survey, row, IMPORT_DEBIT);
    survey_amount(survey, row, IMPORT_CREDIT);
    survey_amount(survey, row, IMPORT_BALANCE);
    note_currency(import_job_account(job, row->fields[IMPORT_FROM]), currency);
    note_currency(import_job_account(job, row->fields[IMPORT_TO]), currency);
    note_currency(import_job_account(job, row->fields[IMPORT_ACCOUNT]), currency);
    note_currency(job->account, currency);
    note_currency(job->counter_account, currency);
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
           survey->row_count > 0 && !survey->has_minus && used < reader->header_count &&
           !import_columns_have(columns, IMPORT_DIRECTION) && !given[0];
}

int import_survey(struct import_job *job) {
    struct import_forms *forms = &job->forms;
    struct survey survey = {job};
    const int exit_code = import_job_read_rows(job, "surveyed", survey_row, &survey);
    if (exit_code != CMD_OK) return exit_code;
    if (forms->units == IMPORT_UNITS_UNKNOWN &&
        ((survey.fraction_marks & forms->marks) || survey.has_json_fraction ||
         survey.has_currency_sign))
        forms->units = IMPORT_UNITS_MAJOR;
    const unsigned format = forms->date_formats & -forms->date_formats;
    if (forms->order == IMPORT_ORDER_UNKNOWN && trend_of(&survey, format)->rises_less_falls < 0)
        forms->order = IMPORT_NEWEST_FIRST;
    if (!may_lack_signs(&survey)) return CMD_OK;
    common_complain_text(job->session->command,
                         "%s: no amount is negative; if a column tells debits from credits, name "
                         "it with --direction-column, and otherwise give --direction-column none",
                         job->name);
    return CMD_FAILED;
}
