/* The second pass over the rows. It refuses those that are wrong by themselves, and sorts the
 * others by id. A field that needs a flag ends the pass, since the rest of its column would need it
 * too. */
#include <inttypes.h>
#include <openssl/sha.h>
#include <time.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/numbers.h"
#include "cmd/ledger/import/job.h"
#include "cmd/ledger/import/scan.h"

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
    return !wrong || reject_field(pass, IMPORT_DATE, wrong);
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

static bool take_account(struct pass *pass, enum import_role role,
                         struct import_account **ret_account) {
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

/* ---- amounts ---- */

static bool take_number(struct pass *pass, enum import_role role, const struct ledger_terms *terms,
                        txn_amount *ret_amount) {
    const struct import_forms *forms = &pass->job->forms;
    const unsigned decimals = forms->units == IMPORT_UNITS_MINOR ? 0 : terms->decimals;
    struct import_number number;
    if (!import_row_number(pass->row, role, &number))
        return reject_field(pass, role, "is not a number; write it like -1234.50");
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
                            "is neither debit nor credit; if the amounts have signs, give "
                            "--direction-column none");
    if (!is_debit && *amount < 0)
        return reject_field(pass, IMPORT_AMOUNT, "is negative, but a credit; correct one of them");
    if (is_debit && *amount != 0 && (*amount < 0) != pass->job->forms.debits_have_minus)
        return reject_field(pass, IMPORT_AMOUNT,
                            "has another sign than the first debit; if money came in, make it a "
                            "credit");
    if (is_debit && *amount > 0) *amount = -*amount;
    return true;
}

static bool take_amounts(struct pass *pass, struct import_movement *movement) {
    const struct import_columns *columns = &pass->job->reader.columns;
    const struct ledger_terms *terms = &movement->account->terms;
    movement->has_balance = pass->row->fields[IMPORT_BALANCE].len > 0;
    if (movement->has_balance && !take_number(pass, IMPORT_BALANCE, terms, &movement->balance))
        return false;
    if (import_columns_have(columns, IMPORT_DEBIT))
        return take_debit_and_credit(pass, terms, &movement->amount);
    if (!take_number(pass, IMPORT_AMOUNT, terms, &movement->amount)) return false;
    if (columns->shape == IMPORT_TRANSFERS && movement->amount < 0)
        return reject_field(pass, IMPORT_AMOUNT,
                            "is negative, so it is unclear who pays; swap the accounts, or remove "
                            "the sign");
    return !import_columns_have(columns, IMPORT_DIRECTION) ||
           take_direction(pass, &movement->amount);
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
    for (size_t i = 0; i < ID_HASH_BYTES; i++) {
        buf_append_byte(&pass->id, (uint8_t) "0123456789abcdef"[digest[i] >> 4]);
        buf_append_byte(&pass->id, (uint8_t) "0123456789abcdef"[digest[i] & 15]);
    }
}

/* A spreadsheet saves a long number as 1.23457E+15. */
static bool has_lost_digits(struct slice id) {
    return scan_digits(&id).len == 1 && (scan_word(&id, ".") || scan_word(&id, ",")) &&
           scan_digits(&id).len > 0 && scan_word(&id, "E+") && scan_digits(&id).len > 0 &&
           id.len == 0;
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
    if (has_lost_digits(id))
        return reject_field(pass, IMPORT_ID, "was rounded by a spreadsheet; save it as text");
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

static int take_row(void *ctx, const struct import_row *row, struct slice wrong) {
    struct pass *pass = ctx;
    struct import_job *job = pass->job;
    struct import_movement movement = {.line = row->line};
    pass->row = row;
    if (row->kind == IMPORT_REMARK) {
        note_remark(pass);
        return CMD_OK;
    }
    buf_assign(&pass->error, wrong);
    if (row->kind == IMPORT_WRONG_ROW || !take_date(pass, &movement) ||
        !take_accounts(pass, &movement) || !take_amounts(pass, &movement) ||
        !take_id_and_data(pass, &movement)) {
        import_job_refuse(job, row->line, "%s", buf_text(&pass->error));
        return pass->needs_flag ? CMD_FAILED : CMD_OK;
    }
    if (movement.amount == 0) {
        job->empty_rows++;
        return CMD_OK;
    }
    import_movement_encode(job, &movement, &pass->record);
    if (import_sorter_add(job->movements, slice_from_buf(&pass->record), &pass->error) != STATUS_OK)
        return import_job_fail_take(job, &pass->error);
    return CMD_OK;
}

int import_read_movements(struct import_job *job) {
    struct pass pass = {job};
    const int exit_code = import_job_read_rows(job, "read", take_row, &pass);
    if (pass.remarks > REMARKS_SHOWN_MAX)
        common_complain_text(job->session->command, "%" PRIu64 " more such lines are skipped",
                             pass.remarks - REMARKS_SHOWN_MAX);
    buf_done(&pass.error);
    buf_done(&pass.id);
    buf_done(&pass.record);
    return exit_code;
}
