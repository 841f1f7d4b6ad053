#include "cmd/ledger/archive_files.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/config/config_text.h"
#include "base/prng.h"
#include "cmd/rows/json_row.h"
#include "layers/backup/archive/sealed_file.h"
#include "layers/backup/io/url.h"

#define TICK_US 50000U

static enum status open_target(struct archive_files *files, struct backup_target_config config,
                               struct buf *error) {
    struct backup_url url;
    struct buf path = {0};
    const char *problem = NULL;
    if (!backup_url_parse(config.url, &url) && url.kind == BACKUP_URL_DIRECTORY) {
        problem = config_text_path((const char *)url.path.data, &path);
        config.url = buf_text(&path);
    }
    enum status status = STATUS_INVALID;
    if (problem)
        buf_printf(error, "the directory's path %s", problem);
    else
        status = backup_target_open(kv_loop(files->session->kv), &config, error, &files->target);
    buf_done(&path);
    return status;
}

int archive_files_open(struct archive_files *files, struct ledger_session *session,
                       const struct backup_target_config *config, const struct backup_key *key,
                       uint64_t run) {
    struct buf error = {0};
    *files = (struct archive_files){.session = session, .key = key, .run = run};
    const enum status status = open_target(files, *config, &error);
    if (status == STATUS_OK)
        files->retrying = backup_retrying_new(files->target, session->options->timeout_ms * 1000);
    else
        common_complain(session->command, &error);
    buf_done(&error);
    return status == STATUS_OK ? CMD_OK : common_exit_code(status);
}

void archive_files_add(struct archive_files *files, struct slice counter,
                       const struct router_statement_entry *entry) {
    struct arena arena = {.block_bytes = 256};
    struct json_row row = {.version = entry->row_version};
    buf_append(&row.key, txn_journal_key(&arena, counter, entry->entry.name));
    txn_journal_value_encode(&row.value, &entry->entry);
    if (files->text.len == 0) export_frame_append_header(&files->text);
    json_row_append_with_version(&files->text, slice_from_buf(&row.key), slice_from_buf(&row.value),
                                 row.version, false);
    export_tally_add_row(&files->tally, &row);
    json_row_done(&row);
    arena_done(&arena);
}

/* A put, and the get that verifies it. */
struct storing {
    struct backup_objects *objects;
    char name[BACKUP_NAME_BYTES_MAX];
    struct slice bytes;
    bool has_ended;
    struct buf problem; /* empty: there is none */
};

static void on_read_back(void *ctx, const struct backup_object_result *result) {
    struct storing *storing = ctx;
    storing->has_ended = true;
    if (result->status != STATUS_OK)
        buf_printf(&storing->problem, "cannot read %s back: %s", storing->name, result->error);
    else if (!slice_equal(result->bytes, storing->bytes))
        buf_printf(&storing->problem,
                   "%s differs from what was written; delete it, and check the storage",
                   storing->name);
}

static void on_put(void *ctx, const struct backup_object_result *result) {
    struct storing *storing = ctx;
    const struct backup_extent all = {.len = storing->bytes.len + 1};
    storing->has_ended = result->status != STATUS_OK;
    if (storing->has_ended)
        buf_printf(&storing->problem, "cannot write %s: %s", storing->name, result->error);
    else
        storing->objects->get(storing->objects, storing->name, all, on_read_back, storing);
}

static int await_storing(struct archive_files *files, struct storing *storing) {
    struct library_client *client = kv_library(files->session->kv);
    while (!storing->has_ended && !library_client_interrupted(client)) {
        (void)backup_retrying_tick(files->retrying, library_client_now_us(client)); /* soon again */
        (void)library_client_wait(client, &storing->has_ended, TICK_US); /* the loop tests both */
    }
    if (!storing->has_ended) {
        storing->objects->cancel(storing->objects, storing);
        common_complain_text(files->session->command, "interrupted");
        return CMD_UNAVAILABLE;
    }
    if (storing->problem.len == 0) return CMD_OK;
    common_complain(files->session->command, &storing->problem);
    return CMD_FAILED;
}

/* The file will be the only copy of its entries, so it must be known to open. */
static void encrypt_text(struct archive_files *files) {
    const uint64_t id[] = {prng_seed_from_system(), prng_seed_from_system()};
    _Static_assert(sizeof(id) == BACKUP_ID_BYTES, "all of the id is random");
    struct buf sealed = {0}, opened = {0};
    backup_sealed_file_make(files->key, (const uint8_t *)id, slice_from_buf(&files->text), &sealed);
    ASSERT(backup_sealed_file_open(files->key, slice_from_buf(&sealed), &opened) == STATUS_OK);
    ASSERT(slice_equal(slice_from_buf(&opened), slice_from_buf(&files->text)));
    buf_done(&opened);
    buf_done(&files->text);
    files->text = sealed;
}

int archive_files_store(struct archive_files *files) {
    if (files->text.len == 0) return CMD_OK;
    export_frame_append_end(&files->text, files->tally, files->run);
    if (files->key) encrypt_text(files);
    struct storing storing = {.objects = backup_retrying_objects(files->retrying),
                              .bytes = slice_from_buf(&files->text)};
    snprintf(storing.name, sizeof(storing.name), "%" PRIu64 "-%06" PRIu64 ".jsonl%s", files->run,
             files->count + 1, files->key ? ".enc" : "");
    storing.objects->put(storing.objects, storing.name, storing.bytes, on_put, &storing);
    const int exit_code = await_storing(files, &storing);
    files->count += exit_code == CMD_OK;
    files->tally = (struct export_tally){0};
    buf_clear(&files->text);
    buf_done(&storing.problem);
    return exit_code;
}

void archive_files_close(struct archive_files *files) {
    if (files->retrying) backup_retrying_free(files->retrying);
    backup_target_close(files->target);
    buf_done(&files->text);
}
