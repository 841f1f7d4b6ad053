#include "tests/layers/backup/archive/fixture.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/numbers.h"

#define ARCHIVES_MAX 32
#define PATIENCE_US 600000000

struct memory_objects *store;
struct backup_archive_config config;
struct answer answer;
struct backup_verify verified;
const struct backup_key test_key = {{1, 2, 3}};

static struct backup_retrying *retrying;
static struct backup_archive *archives[ARCHIVES_MAX];
static uint64_t now_us;

void fixture_restart(uint64_t seed) {
    fixture_done();
    store = memory_objects_new(seed);
    retrying = backup_retrying_new(&store->objects, PATIENCE_US);
    config = (struct backup_archive_config){
        .objects = backup_retrying_objects(retrying), .entropy = {0, seed}, .summary_every = 4};
}

void fixture_init(void) {
    fixture_restart(1);
}

void fixture_done(void) {
    for (size_t i = 0; i < ARCHIVES_MAX; i++)
        kill_archive(archives[i]);
    backup_retrying_free(retrying);
    memory_objects_free(store);
    buf_done(&verified.problems);
}

struct backup_archive *new_archive(void) {
    size_t idx = 0;
    while (idx < ARCHIVES_MAX && archives[idx])
        idx++;
    ASSERT(idx < ARCHIVES_MAX);
    config.entropy[0]++;
    return archives[idx] = backup_archive_new(&config);
}

struct backup_archive *new_writer(void) {
    struct backup_archive *writer = new_archive();
    MUST(backup_archive_claim_for, writer, &(struct backup_claim){CLUSTER_ID});
    return writer;
}

void kill_archive(struct backup_archive *archive) {
    for (size_t i = 0; i < ARCHIVES_MAX; i++)
        if (archives[i] == archive) archives[i] = NULL;
    backup_archive_free(archive);
}

bool turn(void) {
    uint64_t due_us = memory_objects_tick(store, now_us), calls = store->calls_made;
    due_us = min_u64(due_us, backup_retrying_tick(retrying, now_us));
    if (store->calls_made != calls) return true;
    if (due_us != UINT64_MAX) now_us = due_us;
    return due_us != UINT64_MAX;
}

void on_answer(void *ctx, enum status status, const char *error) {
    struct answer *awaited = ctx;
    ASSERT(!awaited->done);
    *awaited = (struct answer){true, status};
    snprintf(awaited->error, sizeof awaited->error, "%s", error);
}

enum status wait_for(struct answer *awaited) {
    ASSERT(awaited != &answer || !answer.done); /* never from inside the call */
    while (!awaited->done)
        ASSERT(turn() || awaited->done);
    return awaited->status;
}

void expect_text(const char *text, const char *part) {
    cr_assert(strstr(text, part), "\"%s\" lacks \"%s\"", text, part);
}

struct range_export_row make_row(struct slice key, uint64_t ts, struct slice value) {
    return (struct range_export_row){
        .kind = RANGE_EXPORT_PUT, .key = key, .ts = ts, .value = value};
}

struct backup_coverage cover(const char *begin, const char *end, uint64_t after, uint64_t until) {
    return (struct backup_coverage){slice_from_text(begin), slice_from_text(end), after, until};
}

struct backup_piece store_piece(struct backup_archive *writer, struct backup_coverage coverage) {
    struct backup_piece_writer *rows = backup_piece_writer_new(writer);
    struct range_export_row row = make_row(coverage.begin.len ? coverage.begin : SLICE_LITERAL("a"),
                                           coverage.until_ts, SLICE_LITERAL("a secret value"));
    backup_piece_writer_add(rows, &row);
    MUST(backup_piece_writer_store, rows, &coverage);
    struct backup_piece piece = *backup_piece_writer_piece(rows);
    piece.coverage = coverage;
    backup_piece_writer_free(rows);
    return piece;
}

struct backup_name name_of(struct backup_piece piece) {
    return backup_piece_name(piece.writer, piece.id);
}

enum status list_piece(struct backup_archive *writer, struct backup_piece piece) {
    struct backup_addition addition = {&piece, 1, 5};
    return AWAIT(backup_archive_append, writer, &addition);
}

struct backup_name add(struct backup_archive *writer, uint64_t after, uint64_t until) {
    struct backup_piece piece = store_piece(writer, cover("", "", after, until));
    cr_assert_eq(list_piece(writer, piece), STATUS_OK, "%s", answer.error);
    return name_of(piece);
}

enum status verify(void) {
    struct backup_archive *archive = new_archive();
    buf_clear(&verified.problems);
    enum status status = AWAIT(backup_archive_verify, archive, &verified);
    kill_archive(archive);
    return status;
}

struct backup_prune prune(uint64_t keep_ts) {
    struct backup_archive *archive = new_archive();
    struct backup_prune result = {keep_ts};
    MUST(backup_archive_prune, archive, &result);
    kill_archive(archive);
    return result;
}

void expect_windows(const char *expected) {
    struct backup_archive *archive = new_archive();
    MUST(backup_archive_open, archive);
    struct backup_windows windows = backup_catalog_windows(backup_archive_catalog(archive));
    struct buf text = {0};
    for (size_t i = 0; i < windows.count; i++)
        buf_printf(&text, "%s%" PRIu64 "-%" PRIu64, i ? " " : "", windows.items[i].first_ts,
                   windows.items[i].last_ts);
    cr_assert_str_eq(buf_text(&text), expected);
    buf_done(&text);
    memory_free(windows.items);
    kill_archive(archive);
}
