#include "cmd/ledger/import/clues.h"

#include <inttypes.h>

#include "base/memory.h"
#include "cmd/ledger/import/choices.h"
#include "layers/ledger/files/scan.h"

/* The rows whose value in one column casts doubt on the reading. */
struct doubt {
    uint64_t count, line; /* the line and the value are the first one's */
    struct buf value;
    bool lacks_balance;  /* any of them */
    bool starts_at_zero; /* the first one's balance is its amount */
};

struct column {
    struct doubt unsettled, other; /* the column's topic tells what the other doubt is */
    struct buf first_value;
    uint64_t fitting_signs;
    struct doubt positive_purchases;
    bool has_negative_payment;
};

struct import_clues {
    struct import_job *job;
    uint64_t first_balance_line, last_balance_line;
    struct doubt unmarked, marked_cr;   /* of the amounts */
    uint64_t amount_count, amount_line; /* the line is the last one's */
    bool is_debit;                      /* the last amount */
    bool is_net, explains_net;
    struct column columns[IMPORT_COLUMNS_MAX];
};

struct import_clues *import_clues_new(struct import_job *job) {
    const struct import_reader *reader = &job->reader;
    struct import_clues *clues = MEMORY_NEW(struct import_clues);
    clues->job = job;
    clues->is_net = import_words_include(import_reader_name(reader, IMPORT_AMOUNT), "net,netto");
    for (size_t i = 0; i < reader->header_count; i++)
        clues->explains_net |= import_words_topic(reader->header[i]) == IMPORT_ABOUT_TAX;
    clues->explains_net |= clues->is_net || import_columns_have(&reader->columns, IMPORT_FEE);
    return clues;
}

void import_clues_free(struct import_clues *clues) {
    for (size_t i = 0; i < IMPORT_COLUMNS_MAX; i++) {
        struct column *column = &clues->columns[i];
        buf_done(&column->unsettled.value);
        buf_done(&column->other.value);
        buf_done(&column->positive_purchases.value);
        buf_done(&column->first_value);
    }
    memory_free(clues);
}

/* ---- rows ---- */

static bool moves_money(const struct import_row *row) {
    return scan_has_nonzero_digit(row->fields[IMPORT_AMOUNT]) ||
           scan_has_nonzero_digit(row->fields[IMPORT_DEBIT]) ||
           scan_has_nonzero_digit(row->fields[IMPORT_CREDIT]) ||
           scan_has_nonzero_digit(row->fields[IMPORT_FEE]);
}

static void note(struct doubt *doubt, const struct import_row *row, struct slice value) {
    doubt->lacks_balance |= row->fields[IMPORT_BALANCE].len == 0 || !moves_money(row);
    if (doubt->count++ > 0) return;
    doubt->line = row->line;
    doubt->starts_at_zero = slice_equal(row->fields[IMPORT_BALANCE], row->fields[IMPORT_AMOUNT]);
    buf_assign(&doubt->value, value);
}

void import_clues_take_amount(struct import_clues *clues, const struct import_row *row,
                              const struct import_number *amount) {
    clues->amount_count++;
    clues->amount_line = row->line;
    clues->is_debit = amount->has_sign ? amount->is_negative
                                       : clues->job->forms.unmarked == IMPORT_UNMARKED_DEBIT;
    if (!amount->has_sign) note(&clues->unmarked, row, SLICE_EMPTY);
    if (amount->says_credit) note(&clues->marked_cr, row, SLICE_EMPTY);
}

static bool is_yes(struct slice value) {
    return scan_is_among(value, "true,t,yes,y,1,x,ja,wahr,oui");
}

static bool is_status(enum import_topic topic) {
    return topic == IMPORT_ABOUT_STATUS || topic == IMPORT_ABOUT_STATE;
}

/* Whether the type of a statement's row contradicts the sign that its amount would get. */
static bool take_type(struct import_clues *clues, struct column *column,
                      const struct import_row *row, struct slice type) {
    if (clues->amount_line != row->line) return false;
    const bool is_debit = clues->is_debit;
    if (!is_debit && scan_is_among(type, "purchase")) note(&column->positive_purchases, row, type);
    column->has_negative_payment |= is_debit && scan_is_among(type, "payment");
    const int direction = import_direction_of(type);
    const bool fits = direction == (is_debit ? -1 : 1);
    column->fitting_signs += fits;
    return direction != 0 && !fits;
}

static bool has_other_digits(struct slice value, const struct import_row *row) {
    struct import_number net, amount;
    return import_number_parse(value, &net) && import_row_number(row, IMPORT_AMOUNT, &amount) &&
           !slice_equal(net.digits, amount.digits);
}

static bool casts_doubt(struct import_clues *clues, size_t index, const struct import_row *row,
                        struct slice value) {
    struct column *column = &clues->columns[index];
    switch (clues->job->reader.topics[index]) {
    case IMPORT_ABOUT_TYPE:
        return take_type(clues, column, row, value);
    case IMPORT_ABOUT_FEE:
        return !clues->is_net && scan_has_nonzero_digit(value);
    case IMPORT_ABOUT_REFUND:
        return !clues->is_net && (scan_has_nonzero_digit(value) || is_yes(value));
    case IMPORT_ABOUT_NET:
        return !clues->explains_net && has_other_digits(value, row);
    case IMPORT_ABOUT_ACCOUNT:
        if (column->first_value.len == 0) buf_assign(&column->first_value, value);
        return clues->job->account && !slice_equal(value, slice_from_buf(&column->first_value));
    default:
        return false;
    }
}

void import_clues_take(struct import_clues *clues, const struct import_row *row) {
    const struct import_reader *reader = &clues->job->reader;
    const bool moves = moves_money(row);
    if (moves && row->fields[IMPORT_BALANCE].len > 0) {
        if (clues->first_balance_line == 0) clues->first_balance_line = row->line;
        clues->last_balance_line = row->line;
    }
    for (size_t i = 0; i < reader->header_count; i++) {
        if (reader->topics[i] == IMPORT_ABOUT_NO_MONEY) continue;
        struct column *column = &clues->columns[i];
        const struct slice value = import_reader_field(reader, i);
        if (value.len == 0) continue;
        if (moves && is_status(reader->topics[i])) note(&column->other, row, value);
        if (moves && import_words_say_unsettled(value) &&
            !import_reader_selects(reader, IMPORT_ONLY, i)) {
            note(&column->unsettled, row, value);
        } else if ((moves || reader->topics[i] == IMPORT_ABOUT_FEE) &&
                   casts_doubt(clues, i, row, value)) {
            note(&column->other, row, value);
        }
    }
}

/* ---- the verdict ---- */

/* A row's balance proves its amount, if the balance before it is known too. */
static bool is_left_to_balances(const struct import_clues *clues, const struct doubt *doubt) {
    const uint64_t oldest = clues->job->forms.order == IMPORT_NEWEST_FIRST
                                ? clues->last_balance_line
                                : clues->first_balance_line;
    return !doubt->lacks_balance &&
           (doubt->count > 1 || doubt->line != oldest || doubt->starts_at_zero);
}

bool import_clues_explain_unmarked(const struct import_clues *clues) {
    for (size_t i = 0; i < clues->job->reader.header_count; i++)
        if (clues->columns[i].fitting_signs == clues->amount_count) return true;
    /* Debits raise a card's balance, so a credit must be seen to raise this one. */
    return is_left_to_balances(clues, &clues->unmarked) &&
           (clues->marked_cr.count == 0 || is_left_to_balances(clues, &clues->marked_cr));
}

static bool are_signs_open(const struct import_job *job) {
    const struct import_columns *columns = &job->reader.columns;
    return columns->shape == IMPORT_STATEMENT && !import_columns_have(columns, IMPORT_DIRECTION) &&
           !job->reader.options.names.given[IMPORT_DIRECTION][0] && !job->forms.negates &&
           job->forms.unmarked != IMPORT_UNMARKED_CREDIT;
}

static const char on_fee[] = "and that fee would be lost; book it with --fee-column '@' "
                             "--fee-account ACCOUNT, and add --fee-included if the amounts are net "
                             "of it";

/* In advice, @ stands for the column's name, and # for the value. NULL: the doubt is unfounded. */
static const char *advice_on(const struct import_clues *clues, size_t index) {
    const struct import_forms *forms = &clues->job->forms;
    const struct column *column = &clues->columns[index];
    switch (clues->job->reader.topics[index]) {
    case IMPORT_ABOUT_TYPE:
        /* Some banks give a refund the type of the purchase. */
        if (!are_signs_open(clues->job) ||
            (forms->has_minus && column->other.count <= column->fitting_signs))
            return NULL;
        return "but the amount has the opposite sign; give --direction-column '@' if the amounts "
               "have no signs, --negate if theirs are reversed, or --unmarked credit if "
               "positive amounts are money in";
    case IMPORT_ABOUT_FEE:
        return on_fee;
    case IMPORT_ABOUT_REFUND:
        if (forms->has_refund_rows) return NULL;
        return "so money went back on a date that the row does not give; export the refunds as "
               "rows of their own, and say so with --refund-rows";
    case IMPORT_ABOUT_NET:
        return clues->job->reader.options.names.given[IMPORT_AMOUNT][0]
                   ? NULL
                   : "which differs from the amount; choose one of them with --amount-column, or "
                     "book the difference with --fee-column";
    default:
        if (import_name_is(clues->job->reader.header[index], forms->counterparty_column))
            return NULL;
        return "unlike in earlier rows, but --account books all rows to one account; give "
               "--account-column '@' in its place, select rows with --only '@=#', or give "
               "--counterparty-column '@' if it names the other side";
    }
}

/* Advice has it between the single quotes of a shell. */
static void append_quoted(struct buf *out, struct slice text) {
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] == '\'') buf_printf(out, "'\\'");
        buf_append_byte(out, text.data[i]);
    }
}

static void refuse_clue(struct import_job *job, struct import_clue clue, const char *advice) {
    const struct slice name = job->reader.header[clue.column], value = clue.value;
    struct buf text = {0};
    for (; *advice; advice++) {
        if (*advice == '@' || *advice == '#')
            append_quoted(&text, *advice == '@' ? name : value);
        else
            buf_append_byte(&text, (uint8_t)*advice);
    }
    import_job_refuse(job, clue.line, "'%.*s' is '%.*s', %s", IMPORT_TEXT(name), IMPORT_TEXT(value),
                      buf_text(&text));
    buf_done(&text);
}

static struct import_clue clue_of(const struct import_job *job, size_t index,
                                  const struct doubt *doubt) {
    return (struct import_clue){index, doubt->line,
                                arena_copy(&job->session->arena, slice_from_buf(&doubt->value))};
}

static void refuse(struct import_job *job, size_t index, const struct doubt *doubt,
                   const char *advice) {
    refuse_clue(job, clue_of(job, index, doubt), advice);
}

/* No status is taken to mean that a row counts. --only names those that do, and then the column
 * is not judged. What --except leaves, nobody has named. */
static void judge_status(const struct import_clues *clues, size_t index) {
    struct import_job *job = clues->job;
    const struct column *column = &clues->columns[index];
    if (column->other.count == 0) return;
    import_choices_add(job, clue_of(job, index, &column->other),
                       job->reader.topics[index] == IMPORT_ABOUT_STATUS
                           ? "and a status does not tell by itself whether money has moved"
                           : "which may be a status (if it is none, give --ignore-column)");
}

static void judge_column(const struct import_clues *clues, size_t index) {
    struct import_job *job = clues->job;
    const struct column *column = &clues->columns[index];
    if (column->unsettled.count > 0)
        import_choices_add(job, clue_of(job, index, &column->unsettled),
                           "so this money may never have moved");
    if (is_status(job->reader.topics[index])) {
        judge_status(clues, index);
        return;
    }
    if (column->positive_purchases.count > 0 && column->has_negative_payment && are_signs_open(job))
        refuse(job, index, &column->positive_purchases,
               "but the account would receive the amount; give --negate for a card's statement, or "
               "--unmarked credit if the account is the seller's");
    const char *advice = column->other.count > 0 ? advice_on(clues, index) : NULL;
    if (!advice) return;
    if (is_left_to_balances(clues, &column->other)) {
        if (job->reader.topics[index] == IMPORT_ABOUT_FEE)
            job->forms.unbooked_fees = job->reader.header[index];
    } else if (advice == on_fee && job->reader.columns.shape == IMPORT_LEGS) {
        refuse(job, index, &column->other,
               "and that fee would be lost unless it is a leg too; if it is, give --ignore-column "
               "'@', or else book it with --fee-column '@' --fee-account ACCOUNT");
    } else {
        refuse(job, index, &column->other, advice);
    }
}

bool import_clues_judge(const struct import_clues *clues) {
    const uint64_t refused = clues->job->refused;
    for (size_t i = 0; i < clues->job->reader.header_count; i++)
        judge_column(clues, i);
    return clues->job->refused == refused;
}
