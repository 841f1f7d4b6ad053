/* The sorter's record is: key ‖ two zero bytes ‖ value ‖ the key's length u16. No key has two zero
 * bytes in a row or ends with one, so records sort as their keys do. */
#include "cmd/ledger/import/load_rows.h"

#include "base/memory.h"
#include "cmd/cli/progress.h"
#include "layers/ledger/calls/past.h"
#include "layers/ledger/calls/validate.h"

#define SORTER_MEMORY_BYTES (32U << 20)
#define KEY_END SLICE_LITERAL("\0\0")

struct maker {
    struct import_job *job;
    struct import_rows *rows;
    struct ledger_past past;
    struct ledger_past_account *accounts; /* by their numbers */
    struct buf record;
    enum status status; /* the first failure */
    struct buf *error;
};

static void take_row(void *ctx, struct txn_op op) {
    struct maker *maker = ctx;
    const uint16_t key_len = (uint16_t)op.key.len;
    if (maker->status != STATUS_OK) return;
    buf_assign(&maker->record, op.key);
    buf_append(&maker->record, KEY_END);
    buf_append(&maker->record, op.value);
    buf_append(&maker->record, slice_make(&key_len, sizeof(key_len)));
    maker->status =
        import_sorter_add(maker->rows->sorter, slice_from_buf(&maker->record), maker->error);
    maker->rows->count++;
}

/* Between two accounts or transfers. */
static bool goes_on(struct maker *maker) {
    arena_reset(maker->past.arena);
    if (kv_signalled(maker->job->session->kv)) maker->status = STATUS_SHUTDOWN;
    return maker->status == STATUS_OK;
}

static void open_account(struct maker *maker, const struct import_account *account) {
    const struct ledger_request opening = {LEDGER_OPEN_ACCOUNT, maker->past.ledger,
                                           account->node.key, .change.terms = account->terms};
    maker->accounts[account->number] = (struct ledger_past_account){opening.id, account->terms};
    if (!account->exists && ledger_validate_request(&opening, maker->error))
        ledger_past_open(&maker->past, &maker->accounts[account->number]);
    else
        maker->status = STATUS_INVALID;
}

static void book(struct maker *maker, const struct import_transfer *transfer) {
    const struct ledger_transfer *content = &transfer->content;
    struct ledger_past_account *accounts[LEDGER_LEGS_MAX] = {0};
    struct ledger_record record;
    for (uint32_t i = 0; i < content->leg_count; i++)
        accounts[i] = &maker->accounts[transfer->accounts[i]->number];
    if (!ledger_validate_transfer(content, true, maker->error) ||
        ledger_past_book(&maker->past, content, accounts, &record).result != LEDGER_DONE)
        maker->status = STATUS_INVALID;
}

static void book_all(struct maker *maker) {
    struct import_job *job = maker->job;
    struct progress progress;
    struct slice record;
    progress_init(&progress, "prepared");
    progress.noun = "transfer";
    progress.total_parts = job->transfer_count;
    enum status status = import_sorter_rewind(job->transfers, maker->error);
    while (status == STATUS_OK && goes_on(maker) &&
           (status = import_sorter_next(job->transfers, maker->error, &record)) == STATUS_OK) {
        struct import_transfer *transfer = import_transfer_decode(job, record);
        book(maker, transfer);
        memory_free(transfer);
        progress.parts = ++progress.rows;
        progress_show(&progress);
    }
    progress_erase(&progress);
    if (status == STATUS_IO) maker->status = status;
}

enum status import_rows_make(struct import_rows *rows, struct import_job *job, uint64_t as_of,
                             struct buf *error) {
    struct arena arena = {0};
    struct maker maker = {job, rows, .error = error};
    rows->sorter = import_sorter_new(SORTER_MEMORY_BYTES);
    maker.past = (struct ledger_past){
        &arena, job->session->ledger, security_user(), as_of, take_row, &maker};
    maker.accounts = memory_zalloc((job->account_count + 1) * sizeof(*maker.accounts));
    for (size_t i = 0; i < job->account_count && goes_on(&maker); i++)
        open_account(&maker, job->accounts[i]);
    book_all(&maker);
    for (size_t i = 0; i < job->account_count && goes_on(&maker); i++)
        ledger_past_store(&maker.past, &maker.accounts[i]);
    memory_free(maker.accounts);
    buf_done(&maker.record);
    arena_done(&arena);
    return maker.status;
}

/* ---- the source ---- */

static void rewind_rows(void *ctx, struct slice ledger) {
    ((struct import_rows *)ctx)->must_rewind = true;
}

static enum ledger_read read_row(void *ctx, struct buf *error, struct ledger_copy_row *ret_row) {
    struct import_rows *rows = ctx;
    struct slice record;
    uint16_t key_len;
    if (rows->must_rewind && import_sorter_rewind(rows->sorter, error) != STATUS_OK)
        return LEDGER_READ_FAILED;
    rows->must_rewind = false;
    const enum status status = import_sorter_next(rows->sorter, error, &record);
    if (status != STATUS_OK)
        return status == STATUS_NOT_FOUND ? LEDGER_READ_END : LEDGER_READ_FAILED;
    const size_t value_end = record.len - sizeof(key_len);
    memcpy(&key_len, record.data + value_end, sizeof(key_len));
    const size_t value_start = key_len + KEY_END.len;
    ASSERT_CMP(value_start, <=, value_end);
    *ret_row =
        (struct ledger_copy_row){slice_make(record.data, key_len),
                                 slice_make(record.data + value_start, value_end - value_start)};
    return LEDGER_READ_ROW;
}

struct ledger_source import_rows_source(struct import_rows *rows) {
    return (struct ledger_source){rows, rewind_rows, read_row};
}
