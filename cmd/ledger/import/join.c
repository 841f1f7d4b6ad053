/* Joins several files into one job. Each is read by a job of its own, exactly as if it were the
 * only one, so its transfers get the same ids. The joint job's `movements` sorts them by id, so
 * that a transfer which two files have counts once. */
#include <inttypes.h>

#include "base/codec.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "cmd/ledger/import/job.h"
#include "layers/ledger/calls/validate.h"

struct join {
    struct import_job *job;
    struct buf record, by_id, error;
    struct import_transfer *last; /* owned; the first with the present id */
    uint64_t repeats;
};

static int join_done(struct join *join, int exit_code) {
    buf_done(&join->record);
    buf_done(&join->by_id);
    buf_done(&join->error);
    memory_free(join->last);
    return exit_code;
}

/* ---- one file ---- */

/* False: it has said why. */
static bool join_account(struct import_job *job, const struct import_job *file,
                         const struct import_account *own) {
    const size_t known = job->account_count;
    struct import_account *joint = import_job_account(job, own->node.key);
    if (job->account_count > known) {
        joint->exists = own->exists;
        joint->had_money = own->had_money;
        joint->terms = own->terms;
        joint->posted = own->posted;
        joint->turnover = own->turnover;
    }
    joint->terms.floor.is_set &= own->terms.floor.is_set;
    if (ledger_same_currency(&joint->terms, &own->terms)) return true;
    common_complain_text(
        job->session->command,
        "%s has account %.*s in %s with %u decimals, but an earlier file in %s with "
        "%u; give each currency its own accounts",
        file->name, IMPORT_TEXT(own->node.key), own->terms.currency, own->terms.decimals,
        joint->terms.currency, joint->terms.decimals);
    return false;
}

static int add_by_id(void *ctx, const struct import_transfer *own, uint64_t number) {
    struct join *join = ctx;
    struct import_job *job = join->job;
    struct import_account *accounts[LEDGER_LEGS_MAX];
    struct import_transfer joint = *own;
    for (uint32_t i = 0; i < own->content.leg_count; i++)
        accounts[i] = import_job_account(job, own->accounts[i]->node.key);
    joint.accounts = accounts;
    joint.line = import_job_joint_line(job, own->line);
    import_transfer_encode(job, &joint, &join->record);
    buf_clear(&join->by_id);
    encode_bytes(&join->by_id, own->content.id);
    encode_u64_be(&join->by_id, joint.line);
    encode_bytes(&join->by_id, slice_from_buf(&join->record));
    if (import_sorter_add(job->movements, slice_from_buf(&join->by_id), &join->error) == STATUS_OK)
        return CMD_OK;
    return import_job_fail_take(job, &join->error);
}

int import_join_file(struct import_job *job) {
    struct import_job *file = job->files[job->file_count - 1];
    struct join join = {job};
    job->refused += file->refused;
    job->empty_rows += file->empty_rows;
    job->unselected_rows += file->unselected_rows;
    job->has_opening |= file->has_opening;
    job->stopped_load = file->stopped_load;
    for (size_t i = 0; i < file->account_count; i++)
        if (!join_account(job, file, file->accounts[i])) return CMD_FAILED;
    const int exit_code = import_job_each_transfer(file, add_by_id, &join);
    import_sorter_free(file->transfers);
    file->transfers = NULL;
    return join_done(&join, exit_code);
}

/* ---- all files ---- */

static void judge_repeat(struct join *join, const struct import_transfer *repeat) {
    uint8_t digests[2][LEDGER_DIGEST_BYTES];
    ledger_digest(&join->last->content, digests[0]);
    ledger_digest(&repeat->content, digests[1]);
    if (memcmp(digests[0], digests[1], LEDGER_DIGEST_BYTES) == 0 &&
        join->last->content.time_ms == repeat->content.time_ms) {
        join->repeats++;
        return;
    }
    const struct import_origin first = import_job_origin(join->job, join->last->line);
    if (first.line == 0) {
        import_job_refuse(join->job, repeat->line,
                          "%s has one too; give it only for the account's oldest file",
                          first.file->name);
        return;
    }
    import_job_refuse(join->job, repeat->line,
                      "%s, line %" PRIu64
                      " has the id '%.*s' too, with other content; if these are "
                      "two transfers, give each file its own --id-prefix",
                      first.file->name, first.line, IMPORT_TEXT(repeat->content.id));
}

static enum status add_by_date(struct join *join, struct slice by_id) {
    struct import_job *job = join->job;
    struct decoder in = decoder_make(by_id);
    const struct slice id = decode_bytes(&in);
    (void)decode_u64_be(&in); /* the line, which puts the first file first */
    const struct slice record = decode_bytes(&in);
    struct import_transfer *transfer = import_transfer_decode(job, record);
    const uint64_t time_ms = transfer->content.time_ms;
    if (join->last && slice_equal(join->last->content.id, id)) {
        judge_repeat(join, transfer);
        memory_free(transfer);
        return STATUS_OK;
    }
    memory_free(join->last);
    join->last = transfer;
    if (import_job_origin(job, transfer->line).line > 0) import_totals_count(job, transfer);
    job->first_ms = job->transfer_count++ == 0 ? time_ms : min_u64(job->first_ms, time_ms);
    job->last_ms = max_u64(job->last_ms, time_ms);
    return import_sorter_add(job->transfers, record, &join->error);
}

int import_join_transfers(struct import_job *job) {
    struct join join = {job};
    struct slice record;
    int exit_code = CMD_OK;
    enum status status = import_sorter_rewind(job->movements, &join.error);
    while (status == STATUS_OK && (exit_code = import_job_check_signals(job)) == CMD_OK &&
           (status = import_sorter_next(job->movements, &join.error, &record)) == STATUS_OK)
        status = add_by_date(&join, record);
    if (status == STATUS_IO) exit_code = import_job_fail_take(job, &join.error);
    import_sorter_free(job->movements);
    job->movements = NULL;
    if (join.repeats > 0)
        common_complain_text(job->session->command,
                             "%" PRIu64 " %s in an earlier file too, and not counted again",
                             join.repeats, join.repeats == 1 ? "transfer is" : "transfers are");
    return join_done(&join, exit_code);
}

/* ---- closing balances ---- */

/* Takes the transfer out of the balances of the statements that end before it. At a statement's
 * last moment, the rows of the files after it come later. */
static int take_out_later(void *ctx, const struct import_transfer *transfer, uint64_t number) {
    const struct import_job *job = ctx;
    const struct ledger_transfer *content = &transfer->content;
    const size_t from = import_job_origin(job, transfer->line).index;
    job->files[from]->new_count += !import_job_is_there(job, number);
    for (size_t i = 0; i < job->file_count; i++) {
        const struct import_job *file = job->files[i];
        if (!file->account || content->time_ms < file->last_ms ||
            (content->time_ms == file->last_ms && from <= i))
            continue;
        for (uint32_t leg = 0; leg < content->leg_count; leg++)
            if (slice_equal(content->legs[leg].account, file->account->node.key))
                file->account->posted -= content->legs[leg].amount;
    }
    return CMD_OK;
}

int import_check_closings(struct import_job *job) {
    if (!job->files) return import_check_closing(job);
    for (size_t i = 0; i < job->file_count; i++) {
        struct import_account *own = job->files[i]->account;
        job->files[i]->new_count = 0;
        if (own) own->posted = import_job_account(job, own->node.key)->posted;
    }
    int exit_code = import_job_each_transfer(job, take_out_later, job);
    if (exit_code != CMD_OK) return exit_code;
    for (size_t i = 0; i < job->file_count; i++) {
        const int own_code = import_check_closing(job->files[i]);
        if (exit_code == CMD_OK) exit_code = own_code;
    }
    return exit_code;
}
