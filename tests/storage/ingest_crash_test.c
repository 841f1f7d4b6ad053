/* A bulk installation interrupted at every instant that matters, on the real engine. */
#include <dirent.h>
#include <stdio.h>
#include <unistd.h>

#include "storage/rocksdb/rocksdb_internal.h"
#include "tests/seeds.h"
#include "tests/storage/children.h"
#include "tests/storage/harness.h"

#define CRASHED 77
#define SURVIVED 0

struct crash_plan {
    const char *directory;
    unsigned crash_at; /* the how-manieth instant; 0: never */
    unsigned reached;
    bool decided;       /* in: the new content must be there */
    unsigned spoilings; /* so many checks of the installation damage it, and refuse it */
    struct storage_engine *engine;
};

static void crash_when_reached(void *ctx, enum storage_rocksdb_ingest_step step) {
    struct crash_plan *plan = ctx;
    if (++plan->reached == plan->crash_at) _exit(CRASHED);
}

static struct storage_engine *open_hooked(struct crash_plan *plan) {
    struct storage_rocksdb_config config = {.directory = plan->directory};
    struct storage_rocksdb_ingest_hook hook = {crash_when_reached, plan};
    struct storage_engine *engine = NULL;
    struct buf error = {0};
    CHILD_CHECK(storage_rocksdb_open_hooked(&config, &hook, &error, &engine) == STATUS_OK);
    return engine;
}

static void write_pair(struct storage_engine *engine, enum storage_family family, const char *key,
                       const char *value) {
    struct storage_batch *batch = storage_batch_new(engine);
    storage_batch_put(batch, family, TEXT(key), TEXT(value));
    CHILD_CHECK(storage_write(engine, batch, STORAGE_BUFFERED) == STATUS_OK);
    storage_batch_free(batch);
}

static int write_old_content(void *ctx) {
    struct crash_plan *plan = ctx;
    struct storage_engine *engine = child_open(plan->directory);
    write_pair(engine, STORAGE_DATA, "a", "neighbour");
    write_pair(engine, STORAGE_DATA, "c", "old");
    write_pair(engine, STORAGE_DATA, "d", "old");
    write_pair(engine, STORAGE_LOCK, "c", "old");
    write_pair(engine, STORAGE_META, "c", "old");
    write_pair(engine, STORAGE_RAFT, "state", "old");
    storage_close(engine);
    return 0;
}

static enum status spoil_and_refuse(void *ctx) {
    struct crash_plan *plan = ctx;
    if (plan->spoilings == 0) return STATUS_OK;
    plan->spoilings--;
    write_pair(plan->engine, STORAGE_DATA, "c", "spoilt");
    write_pair(plan->engine, STORAGE_LOCK, "d", "spoilt");
    if (++plan->reached == plan->crash_at) _exit(CRASHED);
    return STATUS_MISMATCH;
}

static int install_new_content(void *ctx) {
    struct crash_plan *plan = ctx;
    struct storage_engine *engine = child_open(plan->directory);
    storage_rocksdb_of(engine)->ingest_hook =
        (struct storage_rocksdb_ingest_hook){crash_when_reached, plan};
    struct storage_ingest *ingest = NULL;
    CHILD_CHECK(storage_ingest_new(engine, &ingest) == STATUS_OK);
    CHILD_CHECK(storage_ingest_add(ingest, STORAGE_DATA, TEXT("b"), TEXT("new")) == STATUS_OK);
    CHILD_CHECK(storage_ingest_add(ingest, STORAGE_DATA, TEXT("c"), TEXT("new")) == STATUS_OK);
    CHILD_CHECK(storage_ingest_add(ingest, STORAGE_META, TEXT("b"), TEXT("new")) == STATUS_OK);
    struct storage_batch *batch = storage_batch_new(engine);
    storage_batch_put(batch, STORAGE_RAFT, TEXT("state"), TEXT("new"));
    struct storage_span spans[] = {{STORAGE_DATA, TEXT("b"), SLICE_EMPTY},
                                   {STORAGE_LOCK, TEXT("b"), TEXT("x")},
                                   {STORAGE_META, TEXT("b"), TEXT("x")}};
    plan->engine = engine;
    storage_ingest_set_check(ingest, spoil_and_refuse, plan);
    CHILD_CHECK(storage_ingest_commit(ingest, spans, 3, batch) == STATUS_OK);
    storage_ingest_free(ingest);
    storage_batch_free(batch);
    storage_close(engine);
    return SURVIVED;
}

static int reopen_and_crash(void *ctx) {
    struct crash_plan *plan = ctx;
    storage_close(open_hooked(plan));
    return SURVIVED;
}

static void expect(struct storage_engine *engine, enum storage_family family, const char *pairs) {
    struct buf seen = {0};
    struct storage_iterator *it =
        storage_iterator_new(engine, NULL, family, SLICE_EMPTY, SLICE_EMPTY);
    for (storage_iterator_seek_first(it); storage_iterator_valid(it); storage_iterator_next(it)) {
        buf_append(&seen, storage_iterator_key(it));
        buf_append_byte(&seen, '=');
        buf_append(&seen, storage_iterator_value(it));
        buf_append_byte(&seen, ' ');
    }
    CHILD_CHECK(storage_iterator_status(it) == STATUS_OK);
    storage_iterator_free(it);
    if (!slice_equal(slice_from_buf(&seen), TEXT(pairs)))
        fprintf(stderr, "expected \"%s\", there is \"%.*s\"\n", pairs, (int)seen.len,
                (const char *)seen.data);
    CHILD_CHECK(slice_equal(slice_from_buf(&seen), TEXT(pairs)));
    buf_done(&seen);
}

static void expect_no_staged_files(const char *directory) {
    char path[128];
    snprintf(path, sizeof(path), "%s/ingest", directory);
    DIR *listing = opendir(path);
    CHILD_CHECK(listing);
    for (struct dirent *entry; (entry = readdir(listing));)
        CHILD_CHECK(entry->d_name[0] == '.');
    closedir(listing);
}

static int verify_content(void *ctx) {
    struct crash_plan *plan = ctx;
    struct storage_engine *engine = child_open(plan->directory);
    if (plan->decided) {
        expect(engine, STORAGE_DATA, "a=neighbour b=new c=new ");
        expect(engine, STORAGE_LOCK, "");
        expect(engine, STORAGE_META, "b=new ");
        expect(engine, STORAGE_RAFT, "state=new ");
    } else {
        expect(engine, STORAGE_DATA, "a=neighbour c=old d=old ");
        expect(engine, STORAGE_LOCK, "c=old ");
        expect(engine, STORAGE_META, "c=old ");
        expect(engine, STORAGE_RAFT, "state=old ");
    }
    expect_no_staged_files(plan->directory);
    /* The engine goes on as if nothing had been. */
    write_pair(engine, STORAGE_DATA, "c", "later");
    expect(engine, STORAGE_DATA,
           plan->decided ? "a=neighbour b=new c=later " : "a=neighbour c=later d=old ");
    storage_close(engine);
    return 0;
}

/* STAGED, MARKED, one FAMILY for each of three, APPLIED, FINISHED. */
#define INSTANTS 7u
#define DECIDED_FROM 2u

/* Whatever the instant of the crash: the old content before the decision, the new one after it,
 * never a mixture, and no file is left behind. */
Test(rocksdb_ingest, is_atomic_at_every_crash_instant) {
    for (unsigned instant = 1; instant <= INSTANTS + 1; instant++) {
        char directory[64];
        scratch_directory(directory);
        struct crash_plan plan = {.directory = directory, .decided = instant >= DECIDED_FROM};
        cr_assert_eq(child_run(write_old_content, &plan), 0);
        plan.crash_at = instant;
        cr_assert_eq(child_run(install_new_content, &plan),
                     instant <= INSTANTS ? CRASHED : SURVIVED, "instant %u", instant);
        cr_assert_eq(child_run(verify_content, &plan), 0, "instant %u", instant);
        remove_tree(directory);
    }
}

/* A crash comes never, in the first check, or in the midst of the repetition. */
Test(rocksdb_ingest, is_repeated_until_its_check_accepts_it) {
    const unsigned instants[] = {0, INSTANTS - 1, INSTANTS};
    for (size_t i = 0; i < 3; i++) {
        char directory[64];
        scratch_directory(directory);
        struct crash_plan plan = {
            .directory = directory, .decided = true, .spoilings = 2, .crash_at = instants[i]};
        cr_assert_eq(child_run(write_old_content, &plan), 0);
        cr_assert_eq(child_run(install_new_content, &plan), i == 0 ? SURVIVED : CRASHED);
        cr_assert_eq(child_run(verify_content, &plan), 0, "instant %u", instants[i]);
        remove_tree(directory);
    }
}

/* The completion at open may be interrupted as well, and again, at each of its own instants. */
Test(rocksdb_ingest, is_completed_although_completing_crashes_too) {
    for (unsigned instant = DECIDED_FROM; instant < INSTANTS - 1; instant += SWEEP_STRIDE) {
        char directory[64];
        scratch_directory(directory);
        struct crash_plan plan = {.directory = directory, .decided = true};
        cr_assert_eq(child_run(write_old_content, &plan), 0);
        plan.crash_at = instant;
        cr_assert_eq(child_run(install_new_content, &plan), CRASHED);
        /* A redo passes three families, APPLIED and FINISHED; the last one leaves nothing to redo.
         */
        for (unsigned redo = 1; redo <= 4; redo++) {
            plan.crash_at = redo;
            cr_assert_eq(child_run(reopen_and_crash, &plan), CRASHED, "instant %u redo %u", instant,
                         redo);
        }
        cr_assert_eq(child_run(verify_content, &plan), 0, "instant %u", instant);
        remove_tree(directory);
    }
}

/* ---- kept tables ---- */

static enum status keep_table(struct storage_engine *engine, struct storage_table table,
                              const char *key) {
    struct storage_ingest *ingest = NULL;
    CHILD_CHECK(storage_ingest_new(engine, &ingest) == STATUS_OK);
    enum status status = storage_ingest_keep(ingest, table, false);
    if (status == STATUS_OK)
        status = storage_ingest_add(ingest, STORAGE_DATA, TEXT(key), TEXT("new"));
    if (status == STATUS_OK) status = storage_ingest_prepare(ingest, NULL, 0);
    storage_ingest_free(ingest);
    return status;
}

static const struct storage_table first_table = {7, 1}, second_table = {7, 2},
                                  foreign_table = {8, 1};

static int keep_and_install(void *ctx) {
    struct storage_engine *engine = open_hooked(ctx);
    CHILD_CHECK(keep_table(engine, first_table, "c") == STATUS_OK);
    CHILD_CHECK(storage_table_install(engine, first_table) == STATUS_OK);
    _exit(SURVIVED);
}

static int install_again_and_drop(void *ctx) {
    struct storage_engine *engine = child_open(((struct crash_plan *)ctx)->directory);
    CHILD_CHECK(keep_table(engine, first_table, "x") == STATUS_EXISTS);
    CHILD_CHECK(keep_table(engine, second_table, "e") == STATUS_OK);
    CHILD_CHECK(keep_table(engine, foreign_table, "f") == STATUS_OK);
    for (int i = 0; i < 2; i++) {
        write_pair(engine, STORAGE_DATA, "c", "spoilt");
        CHILD_CHECK(storage_table_install(engine, first_table) == STATUS_OK);
        expect(engine, STORAGE_DATA, "a=neighbour c=new d=old ");
    }
    storage_table_drop(engine, (struct storage_table){.owner = 7});
    CHILD_CHECK(storage_table_install(engine, first_table) == STATUS_NOT_FOUND);
    CHILD_CHECK(storage_table_install(engine, second_table) == STATUS_NOT_FOUND);
    CHILD_CHECK(storage_table_install(engine, foreign_table) == STATUS_OK);
    storage_table_drop(engine, foreign_table);
    expect_no_staged_files(((struct crash_plan *)ctx)->directory);
    storage_close(engine);
    engine = child_open(((struct crash_plan *)ctx)->directory);
    expect(engine, STORAGE_DATA, "a=neighbour c=new d=old f=new ");
    storage_close(engine);
    return 0;
}

/* The first instant is the open. The crash comes when the table is staged, freed or installed. */
Test(rocksdb_ingest, a_kept_table_outlives_crashes_and_installations) {
    for (unsigned instant = 2; instant <= 5; instant++) {
        char directory[64];
        scratch_directory(directory);
        struct crash_plan plan = {.directory = directory, .crash_at = instant};
        cr_assert_eq(child_run(write_old_content, &plan), 0);
        cr_assert_eq(child_run(keep_and_install, &plan), instant <= 4 ? CRASHED : SURVIVED);
        cr_assert_eq(child_run(install_again_and_drop, &plan), 0, "instant %u", instant);
        remove_tree(directory);
    }
}
