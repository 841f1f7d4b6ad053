/* Compares a statement's account with the balances that the bank states: in the file's last row,
 * and in --closing-balance. */
#include "cmd/ledger/decimal.h"
#include "cmd/ledger/import/job.h"
#include "storage/mvcc.h"

/* False: it has said why. */
static bool fits_last_row(const struct import_job *job) {
    if (!job->has_closing || job->new_count == 0 || job->closing == job->account->posted)
        return true;
    const struct import_account *account = job->account;
    const uint8_t decimals = account->terms.decimals;
    struct buf text = {0};
    buf_printf(&text, "%s ends with a balance of ", job->name);
    ledger_decimal_append(&text, job->closing, decimals);
    buf_printf(&text, ", but account %.*s would have ", IMPORT_TEXT(account->node.key));
    ledger_decimal_append(&text, account->posted, decimals);
    if (job->opening_balance.len > 0) {
        buf_printf(&text, "; correct --opening-balance");
    } else {
        buf_printf(&text, "; import the statements before it, or if its history begins here, give "
                          "--opening-balance=");
        ledger_decimal_append(&text, job->closing - account->posted, decimals);
    }
    common_complain_text(job->session->command, "%s", buf_text(&text));
    buf_done(&text);
    return false;
}

/* A file that is repeated may be older than the account's last one. */
static uint64_t end_of(const struct import_job *file) {
    return (file->last_ms + 1) << MVCC_TS_COUNTER_BITS;
}

/* An `until` of 0 is now. */
static int look_up(const struct import_job *file, uint64_t until, txn_amount *ret_balance) {
    const struct ledger_reply *reply = ledger_ask(
        file->session,
        (struct ledger_request){LEDGER_GET_ACCOUNT, .id = file->account->node.key, .until = until});
    if (reply->result != LEDGER_DONE) return ledger_complain(file->session, reply);
    *ret_balance =
        ledger_posted(reply->accounts->balances.available, reply->accounts->balances.held);
    return CMD_OK;
}

static int check_stated(const struct import_job *file) {
    const struct import_account *account = file->account;
    const uint8_t decimals = account->terms.decimals;
    txn_amount stated, closing = account->posted;
    struct buf text = {0};
    const bool is_amount =
        ledger_decimal_parse(file->closing_balance, decimals, &stated) == LEDGER_DECIMAL_OK;
    if (is_amount && stated != closing && file->new_count == 0 && account->exists) {
        const int exit_code = look_up(file, end_of(file), &closing);
        if (exit_code != CMD_OK) return exit_code;
    }
    if (is_amount && stated == closing) return CMD_OK;
    buf_printf(&text, "%s: --closing-balance is %.*s", file->name,
               IMPORT_TEXT(file->closing_balance));
    if (is_amount) {
        buf_printf(&text, ", but account %.*s would end at ", IMPORT_TEXT(account->node.key));
        ledger_decimal_append(&text, closing, decimals);
        buf_printf(&text, ", so nothing was written; check which rows count, their signs and "
                          "fees, and --opening-balance");
    } else {
        buf_printf(&text, "; write it like ");
        ledger_decimal_append(&text, -123450, decimals);
    }
    common_complain_text(file->session->command, "%s", buf_text(&text));
    buf_done(&text);
    return is_amount ? CMD_FAILED : CMD_USAGE;
}

int import_check_closing(const struct import_job *file) {
    if (!fits_last_row(file)) return CMD_FAILED;
    return file->closing_balance.len > 0 ? check_stated(file) : CMD_OK;
}

static int confirm_stated(const struct import_job *file, txn_amount expected) {
    const uint8_t decimals = file->account->terms.decimals;
    txn_amount stated, closing = 0;
    struct buf text = {0};
    int exit_code = look_up(file, 0, &closing);
    if (exit_code != CMD_OK || closing == expected) return exit_code;
    exit_code = look_up(file, end_of(file), &closing);
    if (exit_code != CMD_OK) return exit_code;
    if (ledger_decimal_parse(file->closing_balance, decimals, &stated) == LEDGER_DECIMAL_OK &&
        stated == closing)
        return CMD_OK;
    ledger_decimal_append(&text, closing, decimals);
    common_complain_text(file->session->command,
                         "%s is booked, but another import has changed account %.*s meanwhile, so "
                         "it ends at %s and not at --closing-balance; look at its statement "
                         "before you seal it",
                         file->name, IMPORT_TEXT(file->account->node.key), buf_text(&text));
    buf_done(&text);
    return CMD_FAILED;
}

int import_confirm_closings(struct import_job *job) {
    int exit_code = CMD_OK;
    if (job->new_count == 0) return CMD_OK;
    for (size_t i = 0; i < (job->files ? job->file_count : 1) && exit_code == CMD_OK; i++) {
        const struct import_job *file = job->files ? job->files[i] : job;
        if (file->closing_balance.len > 0)
            exit_code =
                confirm_stated(file, import_job_account(job, file->account->node.key)->posted);
    }
    return exit_code;
}

static bool is_checked(const struct import_job *file) {
    return file->has_closing || file->closing_balance.len > 0;
}

bool import_has_checked_balances(const struct import_job *job) {
    for (size_t i = 0; i < job->file_count; i++)
        if (!is_checked(job->files[i])) return false;
    return job->files || is_checked(job);
}
