#include "cmd/ledger/import/job.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/containers/list.h"
#include "base/memory.h"
#include "cmd/cli/progress.h"

#define SENTENCE_BYTES_MAX 1024U
#define ROWS_PER_LOOK 4096U /* at the clock and at signals */
#define LINE_BITS 40U       /* of a joint line; the file lies above */
#define LINE_MASK ((UINT64_C(1) << LINE_BITS) - 1)

struct import_account *import_job_account(struct import_job *job, struct slice id) {
    struct arena *arena = &job->session->arena;
    struct bytesmap_node *node = id.len > 0 ? bytesmap_get(&job->accounts_by_id, id) : NULL;
    if (node) return CONTAINER_OF(node, struct import_account, node);
    if (!ledger_id_is_valid(id)) return NULL;
    struct import_account *account = arena_alloc(arena, sizeof(*account) + id.len);
    *account = (struct import_account){.number = (uint32_t)job->account_count,
                                       .terms = {.state = LEDGER_IMPORTING, .floor.is_set = true}};
    bytesmap_put(&job->accounts_by_id, &account->node,
                 slice_make(memcpy(account + 1, id.data, id.len), id.len));
    MEMORY_RESERVE(job->accounts, job->account_cap, job->account_count + 1);
    job->accounts[job->account_count++] = account;
    return account;
}

/* It also turns the result back. */
static uint64_t oldest_first(const struct import_job *file, uint64_t line) {
    return (file->forms.order == IMPORT_NEWEST_FIRST ? ~line : line) & LINE_MASK;
}

uint64_t import_job_joint_line(const struct import_job *job, uint64_t line) {
    const uint64_t index = job->file_count - 1;
    return index << LINE_BITS | oldest_first(job->files[index], line);
}

struct import_origin import_job_origin(const struct import_job *job, uint64_t line) {
    if (!job->files) return (struct import_origin){job, 0, line};
    const size_t index = line >> LINE_BITS;
    return (struct import_origin){job->files[index], index, oldest_first(job->files[index], line)};
}

void import_job_refuse(struct import_job *job, uint64_t line, const char *format, ...) {
    char sentence[SENTENCE_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(sentence, sizeof(sentence), format, arguments); /* a longer one is cut */
    va_end(arguments);
    job->refused++;
    const struct import_origin origin = import_job_origin(job, line);
    if (origin.line == 0)
        common_complain_text(job->session->command, "%s, --opening-balance: %s", origin.file->name,
                             sentence);
    else
        common_complain_text(job->session->command, "%s, line %" PRIu64 ": %s", origin.file->name,
                             origin.line, sentence);
}

int import_job_fail_take(const struct import_job *job, struct buf *error) {
    common_complain_text(job->session->command, "%s: %s", job->name, buf_text(error));
    buf_done(error);
    return CMD_FAILED;
}

int import_job_check_signals(const struct import_job *job) {
    if (!kv_signalled(job->session->kv)) return CMD_OK;
    common_complain_text(job->session->command, "interrupted");
    return CMD_UNAVAILABLE;
}

void import_job_wait(const struct import_job *job, const bool *done) {
    if (!library_client_wait(kv_library(job->session->kv), done, LIBRARY_FOR_EVER_US))
        ledger_client_cancel(job->session->client);
}

void import_job_submit(const struct import_job *job, struct ledger_request request,
                       ledger_done_fn *done, void *ctx) {
    const struct ledger_session *session = job->session;
    request.ledger = session->ledger;
    request.deadline_us =
        library_client_now_us(kv_library(session->kv)) + session->options->timeout_ms * 1000;
    ledger_client_submit(session->client, &request, done, ctx);
}

void import_job_note_failure(const struct import_job *job, const struct ledger_reply *reply,
                             int *exit_code) {
    if (*exit_code != CMD_OK) return;
    common_complain_text(job->session->command, "%.*s", IMPORT_TEXT(reply->text));
    *exit_code = ledger_exit_code(reply);
}

int import_job_read_rows(struct import_job *job, const char *verb, import_row_fn *take, void *ctx) {
    struct import_reader *reader = &job->reader;
    struct progress progress;
    struct import_row row;
    struct buf error = {0};
    struct stat file;
    int exit_code = CMD_OK;
    progress_init(&progress, verb);
    if (fstat(reader->lines.fd, &file) == 0) progress.total_bytes = (uint64_t)file.st_size;
    enum status status = import_reader_rewind(reader, &error);
    while (status == STATUS_OK && exit_code == CMD_OK &&
           (status = import_reader_next(reader, &error, &row)) == STATUS_OK) {
        exit_code = take(ctx, &row, slice_from_buf(&error));
        buf_clear(&error);
        if (++progress.rows % ROWS_PER_LOOK != 0 || exit_code != CMD_OK) continue;
        progress.bytes = reader->lines.taken_bytes;
        if (reader->lines.converter) progress.total_bytes = 0; /* it counts converted bytes */
        progress_show(&progress);
        exit_code = import_job_check_signals(job);
    }
    progress_erase(&progress);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND) return import_job_fail_take(job, &error);
    buf_done(&error);
    return exit_code;
}

int import_job_each_transfer(const struct import_job *job, import_transfer_fn *take, void *ctx) {
    struct buf error = {0};
    struct slice record;
    uint64_t number = 0;
    int exit_code = CMD_OK;
    enum status status = import_sorter_rewind(job->transfers, &error);
    while (status == STATUS_OK && exit_code == CMD_OK &&
           (status = import_sorter_next(job->transfers, &error, &record)) == STATUS_OK) {
        struct import_transfer *transfer = import_transfer_decode(job, record);
        exit_code = take(ctx, transfer, number++);
        memory_free(transfer);
        if (exit_code == CMD_OK) exit_code = import_job_check_signals(job);
    }
    return status == STATUS_IO ? import_job_fail_take(job, &error) : exit_code;
}

bool import_job_is_there(const struct import_job *job, uint64_t number) {
    return job->is_there[number / 8] >> number % 8 & 1;
}

void import_job_done(struct import_job *job) {
    for (size_t i = 0; i < job->file_count; i++) {
        import_job_done(job->files[i]);
        memory_free(job->files[i]);
    }
    memory_free((void *)job->files);
    import_reader_done(&job->reader);
    import_sorter_free(job->movements);
    import_sorter_free(job->transfers);
    bytesmap_done(&job->accounts_by_id);
    memory_free((void *)job->accounts);
    memory_free(job->is_there);
}
