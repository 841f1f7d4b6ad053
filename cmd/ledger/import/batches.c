/* Sends the sorted transfers in batches, several at once: first for a trial, then to be written.
 *
 * For invariant 3, a batch passes over a transfer if a write under way names one of its accounts,
 * and then over every later transfer of its accounts. A batch that is not full waits until nothing
 * is under way. So a file in which one account takes part in everything goes a batch at a time.
 *
 * A write holds thousands of locks, which expire if the cluster is too slow to renew them. So the
 * size of a write follows the time that the last ones took. */
#include "base/memory.h"
#include "base/numbers.h"
#include "cmd/cli/progress.h"
#include "cmd/ledger/import/job.h"
#include "storage/mvcc.h"

#define BATCHES_MAX 4U /* under way */
#define WAITING_MAX (3U * LEDGER_IMPORT_TRANSFERS_MAX)
#define BATCH_LEGS_MIN LEDGER_LEGS_MAX
#define BATCH_LEGS_AT_FIRST 400U
#define FAST_WRITE_US 300000U
#define SLOW_WRITE_US 1000000U
#define BATCH_DATA_BYTES_MAX (256U << 10)

struct item {
    struct import_transfer *transfer; /* owned */
    uint64_t number;                  /* among all, from 0 */
};

struct sender {
    struct import_job *job;
    bool is_trial;
    struct item waiting[WAITING_MAX]; /* oldest first */
    uint32_t waiting_count, open;
    uint64_t read_count, choice_count;
    uint64_t legs_max; /* of the next batch */
    bool has_read_all, has_answer;
    struct ledger_transfer contents[LEDGER_IMPORT_TRANSFERS_MAX]; /* of the request being made */
    struct progress progress;
    int exit_code;
};

struct batch {
    struct sender *sender;
    uint64_t sent_us, legs_max; /* the sender's, at that time */
    uint32_t count;
    struct item items[LEDGER_IMPORT_TRANSFERS_MAX];
};

static void set_busy(const struct import_transfer *transfer, bool is_busy) {
    for (uint32_t i = 0; i < transfer->content.leg_count; i++)
        transfer->accounts[i]->is_busy = is_busy;
}

/* ---- outcomes ---- */

static const char *advice_for(const struct ledger_reply *outcome) {
    if (outcome->result == LEDGER_MISMATCH)
        return "; give the flags of the earlier run, or leave the row out. Under another id or "
               "--id-prefix, a transfer that the ledger has would be booked twice";
    if (outcome->replayed)
        return "; a live transfer with this id was declined. Give this row alone another id, "
               "unless its sender has paid again since";
    if (outcome->decline.cause == LEDGER_CAUSE_OUT_OF_ORDER)
        return "; import older files first, and files of the same days together";
    if (outcome->decline.cause == LEDGER_CAUSE_NOT_IMPORTING)
        return ", until it is sealed; import into a new account";
    return "";
}

static void refuse(struct import_job *job, const struct item *item,
                   const struct ledger_reply *outcome) {
    import_job_refuse(job, item->transfer->line, "%.*s%s", IMPORT_TEXT(outcome->text),
                      advice_for(outcome));
    job->refused_as_live += outcome->decline.cause == LEDGER_CAUSE_NOT_IMPORTING;
    const struct import_account *account = item->transfer->accounts[0];
    job->refused_by_draft +=
        outcome->decline.cause == LEDGER_CAUSE_OUT_OF_ORDER ||
        (outcome->result == LEDGER_MISMATCH && account->terms.state == LEDGER_IMPORTING);
}

/* While its turnover fits, so does each balance of an account. */
static void count_new(struct import_job *job, const struct import_transfer *transfer) {
    job->new_count++;
    for (uint32_t i = 0; i < transfer->content.leg_count; i++) {
        struct import_account *account = transfer->accounts[i];
        const txn_amount amount = transfer->content.legs[i].amount;
        const txn_amount turnover = account->turnover + (amount < 0 ? -amount : amount);
        if (!ledger_amount_fits(turnover)) {
            import_job_refuse(job, transfer->line, "the amounts of account %.*s add up to 2^126",
                              IMPORT_TEXT(account->node.key));
            return;
        }
        account->turnover = turnover;
        account->posted += amount;
    }
}

/* The server names a missing account only if it has no other objection. */
static void take_trial(struct import_job *job, const struct item *item,
                       const struct ledger_reply *outcome) {
    const bool passes = outcome->result == LEDGER_DONE ||
                        (outcome->decline.cause == LEDGER_CAUSE_NO_ACCOUNT && !outcome->replayed);
    if (!passes)
        refuse(job, item, outcome);
    else if (outcome->replayed)
        job->is_there[item->number / 8] |= (uint8_t)(1U << item->number % 8);
    else
        count_new(job, item->transfer);
}

/* Only a change by somebody else since the trial gets a transfer refused here. */
static void take_write(const struct batch *batch, const struct ledger_reply *outcomes) {
    struct import_job *job = batch->sender->job;
    const uint64_t refused = job->refused;
    for (uint32_t i = 0; i < batch->count; i++) {
        if (outcomes[i].result != LEDGER_FAILED) continue;
        import_job_note_failure(job, &outcomes[i], &batch->sender->exit_code);
        return;
    }
    for (uint32_t i = 0; i < batch->count; i++)
        if (outcomes[i].result != LEDGER_DONE &&
            (outcomes[i].decline.cause != LEDGER_CAUSE_WITHHELD || outcomes[i].replayed))
            refuse(job, &batch->items[i], &outcomes[i]);
    if (job->refused == refused)
        job->written += batch->count;
    else if (batch->sender->exit_code == CMD_OK)
        batch->sender->exit_code = CMD_FAILED;
}

static uint64_t now_us(const struct sender *sender) {
    return library_client_now_us(kv_library(sender->job->session->kv));
}

static void adjust_size(struct sender *sender, const struct batch *batch) {
    const uint64_t took_us = now_us(sender) - batch->sent_us;
    if (took_us > SLOW_WRITE_US) sender->legs_max = max_u64(batch->legs_max / 2, BATCH_LEGS_MIN);
    if (took_us < FAST_WRITE_US)
        sender->legs_max = min_u64(batch->legs_max * 2, LEDGER_IMPORT_LEGS_MAX);
}

/* A row without a time is booked at noon, or at the start of its day while noon is still to come.
 * Where an earlier run has done the latter, the row takes that time. False: there is no such row.
 */
static bool adopt_early_times(const struct batch *batch, const struct ledger_reply *outcomes) {
    bool has_any = false;
    for (uint32_t i = 0; i < batch->count; i++) {
        struct import_transfer *transfer = batch->items[i].transfer;
        if (outcomes[i].result != LEDGER_MISMATCH || outcomes[i].transfer_count == 0) continue;
        const uint64_t booked_ms = outcomes[i].transfers->record.version >> MVCC_TS_COUNTER_BITS;
        if (booked_ms != transfer->day_start_ms || booked_ms == transfer->content.time_ms) continue;
        transfer->content.time_ms = booked_ms;
        has_any = true;
    }
    return has_any;
}

static void submit(struct batch *batch, ledger_done_fn *done) {
    struct sender *sender = batch->sender;
    for (uint32_t i = 0; i < batch->count; i++)
        sender->contents[i] = batch->items[i].transfer->content;
    const struct ledger_request request = {.op = LEDGER_IMPORT,
                                           .transfer_count = batch->count,
                                           .transfers = sender->contents,
                                           .dry_run = sender->is_trial,
                                           .draft = sender->is_trial ? 0 : sender->job->draft};
    import_job_submit(sender->job, request, done, batch);
}

static void on_reply(void *ctx, const struct ledger_reply *reply) {
    struct batch *batch = ctx;
    struct sender *sender = batch->sender;
    if (reply->result == LEDGER_DONE && sender->is_trial &&
        adopt_early_times(batch, reply->outcomes)) {
        submit(batch, on_reply);
        return;
    }
    if (reply->result != LEDGER_DONE)
        import_job_note_failure(sender->job, reply, &sender->exit_code);
    else if (!sender->is_trial)
        take_write(batch, reply->outcomes);
    if (!sender->is_trial) adjust_size(sender, batch);
    for (uint32_t i = 0; i < batch->count; i++) {
        if (reply->result == LEDGER_DONE && sender->is_trial)
            take_trial(sender->job, &batch->items[i], &reply->outcomes[i]);
        set_busy(batch->items[i].transfer, false);
        memory_free(batch->items[i].transfer);
    }
    sender->progress.rows += batch->count;
    sender->open--;
    sender->has_answer = true;
    memory_free(batch);
}

/* ---- batches ---- */

static void read_more(struct sender *sender) {
    struct import_job *job = sender->job;
    struct buf error = {0};
    struct slice record;
    while (sender->waiting_count < WAITING_MAX && !sender->has_read_all) {
        const enum status status = import_sorter_next(job->transfers, &error, &record);
        sender->has_read_all = status != STATUS_OK;
        if (status == STATUS_IO) sender->exit_code = import_job_fail_take(job, &error);
        if (status != STATUS_OK) return;
        const uint64_t number = sender->read_count++;
        if (import_job_is_there(job, number)) continue;
        sender->waiting[sender->waiting_count++] =
            (struct item){import_transfer_decode(job, record), number};
    }
}

static bool must_wait(const struct import_transfer *transfer, uint64_t choice) {
    bool waits = false;
    for (uint32_t i = 0; i < transfer->content.leg_count; i++)
        waits |= transfer->accounts[i]->is_busy || transfer->accounts[i]->passed_over_in == choice;
    for (uint32_t i = 0; i < transfer->content.leg_count && waits; i++)
        transfer->accounts[i]->passed_over_in = choice;
    return waits;
}

/* Marks the waiting transfers of the next batch. False: it is not worth sending yet. */
static bool choose(struct sender *sender, bool is_chosen[WAITING_MAX]) {
    const uint64_t choice = ++sender->choice_count;
    size_t count = 0, legs = 0, data_bytes = 0;
    for (uint32_t i = 0; i < sender->waiting_count; i++) {
        const struct import_transfer *transfer = sender->waiting[i].transfer;
        if (!sender->is_trial && must_wait(transfer, choice)) continue;
        legs += transfer->content.leg_count;
        data_bytes += transfer->content.data.len;
        if (++count > LEDGER_IMPORT_TRANSFERS_MAX || legs > sender->legs_max ||
            data_bytes > BATCH_DATA_BYTES_MAX)
            return true;
        is_chosen[i] = true;
    }
    return count > 0 && sender->open == 0;
}

/* False: there is none to send now. */
static bool send_batch(struct sender *sender) {
    bool is_chosen[WAITING_MAX] = {false};
    read_more(sender);
    if (sender->exit_code != CMD_OK || !choose(sender, is_chosen)) return false;
    struct batch *batch = MEMORY_NEW(struct batch);
    uint32_t left = 0;
    batch->sender = sender;
    batch->sent_us = now_us(sender);
    batch->legs_max = sender->legs_max;
    for (uint32_t i = 0; i < sender->waiting_count; i++) {
        const struct item item = sender->waiting[i];
        if (!is_chosen[i]) {
            sender->waiting[left++] = item;
            continue;
        }
        set_busy(item.transfer, true);
        batch->items[batch->count++] = item;
    }
    sender->waiting_count = left;
    sender->open++;
    submit(batch, on_reply);
    return true;
}

static int send_all(struct import_job *job, bool is_trial) {
    struct buf error = {0};
    if (import_sorter_rewind(job->transfers, &error) != STATUS_OK)
        return import_job_fail_take(job, &error);
    struct sender *sender = MEMORY_NEW(struct sender);
    sender->job = job;
    sender->is_trial = is_trial;
    sender->legs_max = is_trial ? LEDGER_IMPORT_LEGS_MAX : BATCH_LEGS_AT_FIRST;
    progress_init(&sender->progress, is_trial ? "tried" : "imported");
    sender->progress.noun = "transfer";
    sender->progress.total_parts = is_trial ? job->transfer_count : job->new_count;
    for (;;) {
        while (sender->open < BATCHES_MAX && send_batch(sender))
            continue;
        if (sender->open == 0) break;
        sender->has_answer = false;
        import_job_wait(job, &sender->has_answer);
        sender->progress.parts = sender->progress.rows;
        progress_show(&sender->progress);
    }
    progress_erase(&sender->progress);
    const int exit_code = sender->exit_code;
    for (uint32_t i = 0; i < sender->waiting_count; i++)
        memory_free(sender->waiting[i].transfer);
    memory_free(sender);
    return exit_code;
}

static void begin_counting(struct import_job *job) {
    memory_free(job->is_there);
    job->is_there = memory_zalloc(job->transfer_count / 8 + 1);
    job->new_count = 0;
}

int import_try_transfers(struct import_job *job) {
    begin_counting(job);
    return send_all(job, true);
}

int import_count_as_new(struct import_job *job) {
    struct buf error = {0};
    struct slice record;
    begin_counting(job);
    enum status status = import_sorter_rewind(job->transfers, &error);
    while (status == STATUS_OK &&
           (status = import_sorter_next(job->transfers, &error, &record)) == STATUS_OK) {
        struct import_transfer *transfer = import_transfer_decode(job, record);
        count_new(job, transfer);
        memory_free(transfer);
    }
    return status == STATUS_IO ? import_job_fail_take(job, &error) : CMD_OK;
}

int import_write_transfers(struct import_job *job) {
    return send_all(job, false);
}
