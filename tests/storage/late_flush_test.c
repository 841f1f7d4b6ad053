/* RocksDB installs a table above older rows, however late the thread is that has flushed them.
 * This program replaces two functions of libc, only to put RocksDB's threads into one order. */
#include <pthread.h>
#include <rocksdb/c.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "tests/storage/harness.h"

static _Atomic enum step {
    SETTING_UP,
    MANIFEST_BUSY, /* the installation reserves a file number */
    FIRST_QUEUED,  /* a flush of another family waits for the MANIFEST */
    SECOND_QUEUED, /* so does the flush of the older row */
    SECOND_LATE,   /* the first has recorded both tables, and the second has not woken up yet */
    INSTALLED,
} step;

static _Thread_local bool installs, wrote_table;

static void wait_for(enum step wanted) {
    while (step < wanted)
        usleep(1000);
}

int fdatasync(int fildes) {
    char link[64], path[256] = "";
    (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fildes); /* it fits */
    bool table = readlink(link, path, sizeof(path) - 1) > 0 && strstr(path, ".sst");
    if (installs && step == SETTING_UP) {
        step = MANIFEST_BUSY;
        wait_for(SECOND_QUEUED);
    } else if (installs && table) {
        wait_for(SECOND_LATE);
    } else if (table && (step == MANIFEST_BUSY || step == FIRST_QUEUED)) {
        wrote_table = true;
    }
    return (int)syscall(SYS_fdatasync, fildes);
}

int pthread_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex) {
    bool late = wrote_table && ++step == SECOND_QUEUED;
    wrote_table = false;
    int result = pthread_cond_timedwait(cond, mutex, &(struct timespec){.tv_sec = UINT32_MAX});
    if (late) {
        pthread_mutex_unlock(mutex);
        step = SECOND_LATE;
        wait_for(INSTALLED);
        pthread_mutex_lock(mutex);
    }
    return result;
}

static char table_path[96];
static _Thread_local char *error; /* RocksDB never clears it */

static void stage_table(const rocksdb_options_t *options) {
    rocksdb_envoptions_t *env = rocksdb_envoptions_create();
    rocksdb_sstfilewriter_t *writer = rocksdb_sstfilewriter_create(env, options);
    rocksdb_sstfilewriter_open(writer, table_path, &error);
    rocksdb_sstfilewriter_put(writer, "k", 1, "installed", sizeof("installed"), &error);
    rocksdb_sstfilewriter_finish(writer, &error);
    rocksdb_sstfilewriter_destroy(writer);
    rocksdb_envoptions_destroy(env);
}

static void *install(void *db) {
    rocksdb_ingestexternalfileoptions_t *how = rocksdb_ingestexternalfileoptions_create();
    rocksdb_ingestexternalfileoptions_set_move_files(how, 1);
    installs = true;
    rocksdb_ingest_external_file(db, (const char *[]){table_path}, 1, how, &error);
    rocksdb_ingestexternalfileoptions_destroy(how);
    return error;
}

static void install_beside_flushes(rocksdb_t *db, rocksdb_column_family_handle_t *other) {
    pthread_t installer;
    void *refusal = NULL;
    rocksdb_flushoptions_t *how = rocksdb_flushoptions_create();
    rocksdb_flushoptions_set_wait(how, 0);
    cr_assert_eq(pthread_create(&installer, NULL, install, db), 0);
    wait_for(MANIFEST_BUSY);
    rocksdb_flush_cf(db, how, other, &error);
    wait_for(FIRST_QUEUED);
    rocksdb_flush(db, how, &error);
    cr_assert_eq(pthread_join(installer, &refusal), 0);
    cr_assert_eq(atomic_exchange(&step, INSTALLED), SECOND_LATE);
    cr_expect_null(refusal, "%s", (char *)refusal);
    rocksdb_flushoptions_destroy(how);
}

/* Unpatched, RocksDB puts the table beneath the deletion; with assertions, it refuses the table. */
Test(rocksdb_late_flush, does_not_hide_an_installed_table, .timeout = 120) {
    char directory[64];
    scratch_directory(directory);
    (void)snprintf(table_path, sizeof(table_path), "%s/staged", directory); /* it fits */
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_writeoptions_t *writing = rocksdb_writeoptions_create();
    rocksdb_readoptions_t *reading = rocksdb_readoptions_create();
    rocksdb_options_set_create_if_missing(options, 1);
    rocksdb_options_set_max_background_flushes(options, 2); /* one stands in for a compaction */
    rocksdb_t *db = rocksdb_open(options, directory, &error);
    cr_assert_null(error, "%s", error);
    rocksdb_column_family_handle_t *other = rocksdb_create_column_family(db, options, "b", &error);
    rocksdb_delete(db, writing, "k", 1, &error);
    rocksdb_delete_cf(db, writing, other, "k", 1, &error);
    stage_table(options);

    install_beside_flushes(db, other);

    size_t len = 0;
    char *value = rocksdb_get(db, reading, "k", 1, &len, &error);
    cr_expect_null(error, "%s", error);
    cr_expect(value && strcmp(value, "installed") == 0, "the installed row is hidden");
    rocksdb_free(value);
    rocksdb_column_family_handle_destroy(other);
    rocksdb_close(db);
    rocksdb_readoptions_destroy(reading);
    rocksdb_writeoptions_destroy(writing);
    rocksdb_options_destroy(options);
    remove_tree(directory);
}
