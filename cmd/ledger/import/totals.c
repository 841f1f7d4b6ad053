/* The figures with which every run ends, for a comparison with the bank's. */
#include "base/numbers.h"
#include "cmd/ledger/decimal.h"
#include "cmd/ledger/import/job.h"

#define ROWS_MAX 20U
#define JSON_ROWS_MAX 1000U
#define AMOUNT_WIDTH 15

/* Statements exist for the file's own account and for those outside, so these come first. */
enum rank { OWN, OUTSIDE, OTHER, RANKS };

void import_totals_count(struct import_job *job, const struct import_transfer *transfer) {
    for (uint32_t i = 0; i < transfer->content.leg_count; i++) {
        struct import_account *account = transfer->accounts[i];
        const txn_amount amount = transfer->content.legs[i].amount;
        txn_amount *sum = amount < 0 ? &account->money_out : &account->money_in;
        if (__builtin_add_overflow(*sum, amount < 0 ? -amount : amount, sum))
            import_job_refuse(job, transfer->line, "the amounts of account %.*s add up to 2^126",
                              IMPORT_TEXT(account->node.key));
    }
}

static enum rank rank_of(const struct import_job *job, const struct import_account *account) {
    if (account == job->account) return OWN;
    for (size_t i = 0; i < job->file_count; i++) {
        const struct import_account *own = job->files[i]->account;
        if (own && slice_equal(own->node.key, account->node.key)) return OWN;
    }
    return account->terms.floor.is_set ? OTHER : OUTSIDE;
}

static size_t choose(const struct import_job *job, size_t count_max,
                     const struct import_account **chosen) {
    size_t count = 0;
    for (enum rank rank = OWN; rank < RANKS; rank++)
        for (size_t i = 0; i < job->account_count && count < count_max; i++)
            if (rank_of(job, job->accounts[i]) == rank) chosen[count++] = job->accounts[i];
    return count;
}

static void append_amount(struct buf *out, txn_amount amount, uint8_t decimals) {
    struct buf text = {0};
    ledger_decimal_append(&text, amount, decimals);
    buf_printf(out, "%*s ", AMOUNT_WIDTH, buf_text(&text));
    buf_done(&text);
}

void import_totals_append(const struct import_job *job, struct buf *out) {
    const struct import_account *chosen[ROWS_MAX];
    const size_t count = choose(job, ROWS_MAX, chosen);
    size_t width = strlen("account");
    for (size_t i = 0; i < count; i++)
        width = max_u64(width, chosen[i]->node.key.len);
    buf_printf(out, "%-*s%*s %*s  closing balance\n", (int)width + 1, "account", AMOUNT_WIDTH,
               "money in", AMOUNT_WIDTH, "money out");
    for (size_t i = 0; i < count; i++) {
        const struct import_account *account = chosen[i];
        buf_printf(out, "%-*.*s ", (int)width, IMPORT_TEXT(account->node.key));
        append_amount(out, account->money_in, account->terms.decimals);
        append_amount(out, account->money_out, account->terms.decimals);
        buf_append_byte(out, ' ');
        append_amount(out, account->posted, account->terms.decimals);
        buf_printf(out, "%s\n", account->terms.currency);
    }
    if (count < job->account_count)
        buf_printf(out, "and %zu more; --json lists up to %u accounts\n",
                   job->account_count - count, JSON_ROWS_MAX);
}

static void add_amount(cJSON *object, const char *name, txn_amount amount) {
    struct buf text = {0};
    txn_amount_append(&text, amount);
    json_add_text(object, name, buf_text(&text));
    buf_done(&text);
}

void import_totals_add_json(const struct import_job *job, cJSON *object) {
    const struct import_account *chosen[JSON_ROWS_MAX];
    const size_t count = choose(job, JSON_ROWS_MAX, chosen);
    cJSON *accounts = json_add_array(object, "accounts");
    for (size_t i = 0; i < count; i++) {
        cJSON *row = json_add_object(accounts, NULL);
        json_add_bytes(row, "id", chosen[i]->node.key, false);
        json_add_text(row, "currency", chosen[i]->terms.currency);
        json_add_u64(row, "decimals", chosen[i]->terms.decimals);
        add_amount(row, "money_in", chosen[i]->money_in);
        add_amount(row, "money_out", chosen[i]->money_out);
        add_amount(row, "closing_balance", chosen[i]->posted);
    }
    json_add_u64(object, "more_accounts", job->account_count - count);
}
