/* The second pass over the rows. It refuses those that are wrong by themselves, and sorts the
 * others by id. A field that needs a flag ends the pass, since the rest of its column would need it
 * too. */
#include <inttypes.h>
#include <openssl/sha.h>
#include <time.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/codec.h"
#include "base/hex.h"
#include "base/numbers.h"
#include "cmd/ledger/import/choices.h"
#include "cmd/ledger/import/summaries.h"
#include "layers/ledger/files/scan.h"

#define SHOWN_BYTES_MAX 60U
#define REMARKS_SHOWN_MAX 20U
#define ID_HASH_BYTES 10U

/* Appends the sentence, and is false. */
#define REJECT(pass, ...) (buf_printf(&(pass)->error, __VA_ARGS__), false)

struct pass {
    struct import_job *job;
    const struct import_row *row;
    struct import_date date; /* of the row */
    struct buf error, id, record;
    bool needs_flag;
    uint64_t remarks;
    uint64_t now_ms;                /* when the pass began */
    uint64_t noon_ms, day_start_ms; /* of the last row without a time */
    /* For each role, the last terms that the name of its column was found to fit. */
    struct ledger_terms fitting[IMPORT_ROLES];
    struct import_summaries summaries;
};

static struct slice shortened(struct slice text) {
    size_t len = min_u64(text.len, SHOWN_BYTES_MAX);
    while (len > 0 && len < text.len && (text.data[len] & 0xc0) == 0x80)
        len--;
    return slice_make(text.data, len);
}

static bool reject_field(struct pass *pass, enum import_role role, const char *wrong) {
    const struct slice text = shortened(pass->row->fields[role]);
    if (text.len == 0)
        return REJECT(pass, "the field '%s' is empty; fill it in", import_role_name(role));
    return REJECT(pass, "%s '%.*s' %s", import_role_name(role), IMPORT_TEXT(text), wrong);
}

/* ---- dates and accounts ---- */

static bool take_date(struct pass *pass, struct import_movement *movement) {
    const struct import_forms *forms = &pass->job->forms;
    const char *wrong = import_date_parse(pass->row->fields[IMPORT_DATE], forms->date_formats,
                                          &pass->needs_flag, &pass->date);
    if (!wrong)
        wrong =
            import_date_moment(&pass->date, &forms->zone, &pass->needs_flag, &movement->time_ms);
    if (wrong) return reject_field(pass, IMPORT_DATE, wrong);
    if (pass->date.has_time) return true;
    if (movement->time_ms != pass->noon_ms)
        pass->day_start_ms = import_date_day_start(&pass->date, &forms->zone);
    pass->noon_ms = movement->time_ms;
    movement->day_start_ms = pass->day_start_ms;
    if (movement->day_start_ms > 0 && movement->time_ms >= pass->now_ms)
        movement->time_ms = movement->day_start_ms;
    return true;
}

static bool check_currency(struct pass *pass, const struct import_account *account) {
    const struct slice named = pass->row->fields[IMPORT_CURRENCY];
    const struct slice currency = named.len > 0 ? named : pass->job->currency;
    const struct slice id = account->node.key;
    pass->needs_flag = account->terms.currency[0] == 0;
    if (pass->needs_flag)
        return REJECT(pass, "account %.*s does not exist; give --currency to open it",
                      IMPORT_TEXT(id));
    return import_number_fits_currency(currency, account->terms.currency) ||
           REJECT(pass, "it is in %.*s, but account %.*s is in %s; an account has one currency",
                  IMPORT_TEXT(shortened(currency)), IMPORT_TEXT(id), account->terms.currency);
}

static bool check_intact(struct pass *pass, enum import_role role) {
    return !import_words_are_damaged(pass->row->fields[role]) ||
           reject_field(pass, role,
                        "was rounded or lost by a spreadsheet; export the file again, and keep "
                        "that column as text");
}

static bool take_account(struct pass *pass, enum import_role role,
                         struct import_account **ret_account) {
    if (!check_intact(pass, role)) return false;
    *ret_account = import_job_account(pass->job, pass->row->fields[role]);
    return *ret_account ||
           reject_field(pass, role, "must have at most 128 bytes, and no control characters");
}

static bool take_accounts(struct pass *pass, struct import_movement *movement) {
    const struct import_job *job = pass->job;
    movement->account = job->account;
    movement->other = job->counter_account;
    if (job->reader.columns.shape == IMPORT_TRANSFERS) {
        if (!take_account(pass, IMPORT_FROM, &movement->other) ||
            !take_account(pass, IMPORT_TO, &movement->account))
            return false;
    } else if (!job->account && !take_account(pass, IMPORT_ACCOUNT, &movement->account)) {
        return false;
    }
    const struct import_account *account = movement->account, *other = movement->other;
    if (!check_currency(pass, account) || (other && !check_currency(pass, other))) return false;
    if (account == other)
        return REJECT(pass, "account %.*s would pay itself", IMPORT_TEXT(account->node.key));
    return !other || ledger_same_currency(&account->terms, &other->terms) ||
           REJECT(pass,
                  "account %.*s is in %s with %u decimals, but %.*s in %s with %u; both need the "
                  "same",
                  IMPORT_TEXT(account->node.key), account->terms.currency, account->terms.decimals,
                  IMPORT_TEXT(other->node.key), other->terms.currency, other->terms.decimals);
}

/* ---- units that the file names ---- */

static bool check_named_currency(struct pass *pass, struct slice where, struct slice currency,
                                 const struct ledger_terms *terms) {
    pass->needs_flag = !import_number_fits_currency(currency, terms->currency);
    return !pass->needs_flag ||
           REJECT(pass,
                  "'%.*s' says %.*s, but the account is in %s; give the file's currency with "
                  "--currency or --currency-column, and use accounts in that currency",
                  IMPORT_TEXT(shortened(where)), IMPORT_TEXT(currency), terms->currency);
}

static bool check_heading(struct pass *pass, enum import_role role,
                          const struct ledger_terms *terms) {
    const struct import_reader *reader = &pass->job->reader;
    if (ledger_same_currency(&pass->fitting[role], terms)) return true;
    const struct slice name = import_reader_name(reader, role);
    if (!check_named_currency(pass, name, import_words_currency(name), terms)) return false;
    if (!import_columns_have(&reader->columns, IMPORT_CURRENCY) &&
        !check_named_currency(pass, SLICE_LITERAL("Currency"),
                              slice_from_buf(&reader->title_currency), terms))
        return false;
    const char *wrong = NULL;
    if (import_words_include(name, "thousands,millions,tsd,teur,keur,kusd,mio") ||
        memmem(name.data, name.len, "000", strlen("000")))
        wrong = "counts thousands or millions; export the full amounts";
    else if (pass->job->forms.units == IMPORT_UNITS_MAJOR && terms->decimals > 0 &&
             import_words_include(name, "cent,cents,pence,minor"))
        wrong = "counts the currency's smallest unit; give --minor-units";
    pass->needs_flag = wrong != NULL;
    if (wrong) return REJECT(pass, "'%.*s' %s", IMPORT_TEXT(shortened(name)), wrong);
    pass->fitting[role] = *terms;
    return true;
}

/* The columns on that topic are not imported, but may name a currency. */
static bool check_other_currencies(struct pass *pass, enum import_topic topic,
                                   const struct ledger_terms *terms) {
    const struct import_reader *reader = &pass->job->reader;
    for (size_t i = 0; i < reader->header_count; i++) {
        if (reader->topics[i] != topic) continue;
        const struct slice value = import_reader_field(reader, i);
        if (!scan_is_among(value, terms->currency) &&
            !check_named_currency(pass, reader->header[i], import_words_currency(value), terms))
            return false;
    }
    return true;
}

/* ---- amounts ---- */

static bool take_number(struct pass *pass, enum import_role role, const struct ledger_terms *terms,
                        txn_amount *ret_amount) {
    const struct import_forms *forms = &pass->job->forms;
    const unsigned decimals = forms->units == IMPORT_UNITS_MINOR ? 0 : terms->decimals;
    struct import_number number;
    if (!import_row_number(pass->row, role, &number))
        return reject_field(pass, role, "is not a number; write it like -1234.50");
    if (!check_heading(pass, role, terms)) return false;
    if (!number.has_sign &&
        (role == IMPORT_AMOUNT || (role == IMPORT_BALANCE && forms->balances_mark_credits)))
        number.is_negative = forms->unmarked == IMPORT_UNMARKED_DEBIT;
    if (!import_number_fits_currency(number.currency, terms->currency)) {
        reject_field(pass, role, "is not in its account's currency");
        return REJECT(pass, ", %s", terms->currency);
    }
    const bool is_debit =
        role == IMPORT_DEBIT || (role == IMPORT_AMOUNT && import_row_direction(pass->row) < 0);
    if (is_debit && number.says_credit)
        return reject_field(pass, role,
                            "is marked as a credit, but stands as a debit; correct one of them");
    const unsigned marks = import_row_is_json_number(pass->row, role) ? IMPORT_POINT : forms->marks;
    const char *wrong =
        import_number_value(&number, marks, decimals, &pass->needs_flag, ret_amount);
    if (wrong) return reject_field(pass, role, wrong);
    if (forms->units == IMPORT_UNITS_MINOR && *ret_amount != 0 &&
        !import_number_is_whole(&number, marks))
        return reject_field(pass, role,
                            "has decimals, so it does not count cents; leave out --minor-units");
    pass->needs_flag = forms->units == IMPORT_UNITS_UNKNOWN && decimals > 0 && *ret_amount != 0;
    return !pass->needs_flag ||
           reject_field(pass, role,
                        "is whole, like all others, so it may count dollars or cents; give "
                        "--major-units or --minor-units");
}

/* One of the two may be empty, or a dash. */
static bool take_debit_and_credit(struct pass *pass, const struct ledger_terms *terms,
                                  txn_amount *ret_amount) {
    const struct slice *fields = pass->row->fields;
    const bool has_debit =
        fields[IMPORT_DEBIT].len > 0 && !scan_is_among(fields[IMPORT_DEBIT], "-");
    const bool has_credit =
        fields[IMPORT_CREDIT].len > 0 && !scan_is_among(fields[IMPORT_CREDIT], "-");
    txn_amount debit = 0, credit = 0;
    if (!has_debit && !has_credit)
        return REJECT(pass, "it has neither a debit nor a credit; fill one in");
    if ((has_debit && !take_number(pass, IMPORT_DEBIT, terms, &debit)) ||
        (has_credit && !take_number(pass, IMPORT_CREDIT, terms, &credit)))
        return false;
    if (pass->job->forms.debits_have_minus) debit = -debit;
    if (debit < 0)
        return reject_field(pass, IMPORT_DEBIT,
                            "has another sign than the first debit; if money came in, make it a "
                            "credit");
    if (credit < 0)
        return reject_field(pass, IMPORT_CREDIT, "is negative; if money went out, make it a debit");
    *ret_amount = credit - debit;
    return true;
}

static bool take_direction(struct pass *pass, txn_amount *amount) {
    const int direction = import_row_direction(pass->row);
    const bool is_debit = direction < 0;
    if (direction == 0)
        return reject_field(pass, IMPORT_DIRECTION,
                            pass->job->forms.has_minus
                                ? "is neither debit nor credit; if the signs of the amounts tell "
                                  "which, give --direction-column none"
                                : "is neither debit nor credit, and no amount is negative; write "
                                  "one of those words, or name another --direction-column");
    if (!is_debit && *amount < 0)
        return reject_field(pass, IMPORT_AMOUNT, "is negative, but a credit; correct one of them");
    if (is_debit && *amount != 0 && (*amount < 0) != pass->job->forms.debits_have_minus)
        return reject_field(pass, IMPORT_AMOUNT,
                            "has another sign than the first debit; if money came in, make it a "
                            "credit");
    if (is_debit && *amount > 0) *amount = -*amount;
    return true;
}

static bool take_amount(struct pass *pass, const struct ledger_terms *terms,
                        txn_amount *ret_amount) {
    const struct import_columns *columns = &pass->job->reader.columns;
    if (import_columns_have(columns, IMPORT_DEBIT))
        return take_debit_and_credit(pass, terms, ret_amount);
    return take_number(pass, IMPORT_AMOUNT, terms, ret_amount) &&
           (!import_columns_have(columns, IMPORT_DIRECTION) || take_direction(pass, ret_amount));
}

static bool take_amounts(struct pass *pass, struct import_movement *movement) {
    const struct import_job *job = pass->job;
    const struct ledger_terms *terms = &movement->account->terms;
    if (!check_other_currencies(pass, IMPORT_ABOUT_CURRENCY, terms)) return false;
    movement->has_balance = pass->row->fields[IMPORT_BALANCE].len > 0;
    if (movement->has_balance && !take_number(pass, IMPORT_BALANCE, terms, &movement->balance))
        return false;
    if (!take_amount(pass, terms, &movement->amount)) return false;
    if (job->forms.negates) movement->amount = -movement->amount;
    if (job->forms.negates_balances) movement->balance = -movement->balance;
    if (job->reader.columns.shape != IMPORT_TRANSFERS || movement->amount >= 0) return true;
    return reject_field(
        pass, IMPORT_AMOUNT,
        job->forms.negates
            ? "is negative with --negate, so it is unclear who pays; swap --from-column and "
              "--to-column instead"
            : "is negative, so it is unclear who pays; swap the accounts, or remove the sign");
}

/* It follows the id, so a file that was imported without its fees meets a mismatch. */
static bool take_fee(struct pass *pass, struct import_movement *movement) {
    const struct import_reader *reader = &pass->job->reader;
    const struct import_fees *fees = &pass->job->forms.fees;
    const struct ledger_terms *terms = &movement->account->terms;
    const struct slice text = pass->row->fields[IMPORT_FEE];
    if (!fees->account) return true;
    if (!fees->account->terms.currency[0]) return check_currency(pass, fees->account);
    if (text.len == 0 || scan_is_among(text, "-,--")) return true;
    if (!take_number(pass, IMPORT_FEE, terms, &movement->fee)) return false;
    if (movement->fee == 0) return true;
    if (reader->leg && !cJSON_HasObjectItem(
                           reader->leg, (const char *)import_reader_name(reader, IMPORT_FEE).data))
        return reject_field(pass, IMPORT_FEE, "has no payer; move it into the leg that pays it");
    if (!check_other_currencies(pass, IMPORT_ABOUT_FEE_CURRENCY, terms)) return false;
    if (!ledger_same_currency(terms, &fees->account->terms))
        return reject_field(
            pass, IMPORT_FEE,
            "is not in the currency of --fee-account; import one currency at a time with --only");
    movement->fee *= fees->sign;
    if (!fees->are_included && fees->payer != IMPORT_SENDER_PAYS) movement->amount -= movement->fee;
    return (ledger_amount_fits(movement->amount) &&
            ledger_amount_fits(movement->amount + movement->fee)) ||
           reject_field(pass, IMPORT_FEE, "is too large");
}

/* ---- ids ---- */

/* Invariant 4. It takes the date as it is written, and not the data. So a run with another zone or
 * another column of data meets a mismatch, and does not book the rows twice. It names the payer
 * first, so the statements of both accounts would give a transfer the same id. */
static void make_up_id(struct pass *pass, const struct import_movement *movement) {
    const bool pays = movement->amount < 0;
    const time_t shown_s = (time_t)(pass->date.shown_ms / 1000);
    uint8_t digest[SHA256_DIGEST_LENGTH];
    struct buf *content = &pass->record;
    struct tm day;
    buf_clear(content);
    encode_u64(content, (uint64_t)pass->date.shown_ms);
    encode_bytes(content, (pays ? movement->account : movement->other)->node.key);
    encode_bytes(content, (pays ? movement->other : movement->account)->node.key);
    txn_amount_append(content, pays ? -movement->amount : movement->amount);
    ASSERT(SHA256(content->data, content->len, digest));
    ASSERT(gmtime_r(&shown_s, &day));
    buf_printf(&pass->id, "%04d%02d%02d-", day.tm_year + 1900, day.tm_mon + 1, day.tm_mday);
    hex_append(&pass->id, slice_make(digest, ID_HASH_BYTES));
}

static bool take_id_and_data(struct pass *pass, struct import_movement *movement) {
    const struct slice id = pass->row->fields[IMPORT_ID];
    buf_assign(&pass->id, pass->job->id_prefix);
    buf_append(&pass->id, id);
    movement->is_id_made_up = id.len == 0 && movement->other;
    if (movement->is_id_made_up) make_up_id(pass, movement);
    movement->id = slice_from_buf(&pass->id);
    movement->data = pass->row->fields[IMPORT_DATA];
    if (!ledger_id_is_valid(movement->id) || (id.len == 0 && !movement->other))
        return reject_field(pass, IMPORT_ID,
                            "must have at most 128 bytes with its prefix, and no control "
                            "characters");
    if (!check_intact(pass, IMPORT_ID)) return false;
    return movement->data.len <= LEDGER_DATA_BYTES_MAX ||
           reject_field(pass, IMPORT_DATA,
                        "has more than 1,024 bytes; shorten it, or give --data-column none");
}

/* ---- rows ---- */

static void note_remark(struct pass *pass) {
    const struct import_row *row = pass->row;
    if (++pass->remarks <= REMARKS_SHOWN_MAX)
        common_complain_text(pass->job->session->command, "%s, line %" PRIu64 " is skipped: %.*s",
                             pass->job->name, row->line,
                             IMPORT_TEXT(shortened(row->fields[IMPORT_DATA])));
}

static int add_movement(struct pass *pass, const struct import_movement *movement) {
    struct import_job *job = pass->job;
    import_movement_encode(job, movement, &pass->record);
    if (import_sorter_add(job->movements, slice_from_buf(&pass->record), &pass->error) != STATUS_OK)
        return import_job_fail_take(job, &pass->error);
    return CMD_OK;
}

/* The fee of a leg is another leg. */
static int add_row(struct pass *pass, struct import_movement movement) {
    const int exit_code = add_movement(pass, &movement);
    if (exit_code != CMD_OK || movement.other || movement.fee == 0) return exit_code;
    movement.account = pass->job->forms.fees.account;
    movement.amount = movement.fee;
    return add_movement(pass, &movement);
}

static int take_row(void *ctx, const struct import_row *row, struct slice wrong) {
    struct pass *pass = ctx;
    struct import_job *job = pass->job;
    struct import_movement movement = {.line = row->line};
    pass->row = row;
    if (row->kind == IMPORT_REMARK || row->kind == IMPORT_UNSELECTED) {
        job->unselected_rows += row->kind == IMPORT_UNSELECTED;
        note_remark(pass);
        return CMD_OK;
    }
    buf_assign(&pass->error, wrong);
    if (row->kind == IMPORT_WRONG_ROW || !take_date(pass, &movement) ||
        !take_accounts(pass, &movement) || !take_amounts(pass, &movement) ||
        !take_id_and_data(pass, &movement) || !take_fee(pass, &movement)) {
        import_job_refuse(job, row->line, "%s", buf_text(&pass->error));
        return pass->needs_flag ? CMD_FAILED : CMD_OK;
    }
    if (movement.amount == 0 && movement.fee == 0) {
        job->empty_rows++;
        return CMD_OK;
    }
    const int exit_code = import_choices_take(job, &movement);
    if (exit_code != CMD_OK) return exit_code;
    import_summaries_take(&pass->summaries, &movement);
    return add_row(pass, movement);
}

int import_read_movements(struct import_job *job) {
    struct pass pass = {job, .now_ms = clock_wall_ms(clock_system()), .summaries.job = job};
    const int exit_code = import_job_read_rows(job, "read", take_row, &pass);
    if (exit_code == CMD_OK) import_summaries_end(&pass.summaries);
    if (pass.remarks > REMARKS_SHOWN_MAX)
        common_complain_text(job->session->command, "%" PRIu64 " more such lines are skipped",
                             pass.remarks - REMARKS_SHOWN_MAX);
    buf_done(&pass.error);
    buf_done(&pass.id);
    buf_done(&pass.record);
    return exit_code;
}
