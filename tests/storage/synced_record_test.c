/* What the file SYNCED says when two write at the same time. */
#include <fcntl.h>
#include <glob.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/rocksdb/rocksdb_internal.h"
#include "tests/storage/children.h"
#include "tests/storage/harness.h"

static void put_one(struct storage_engine *engine, const char *key,
                    enum storage_durability durability) {
    struct storage_batch *batch = storage_batch_new(engine);
    storage_batch_put(batch, STORAGE_DATA, TEXT(key), TEXT("value"));
    CHILD_CHECK(storage_write(engine, batch, durability) == STATUS_OK);
    storage_batch_free(batch);
}

/* The directory's only log. */
static void find_log(const char *directory, char ret_path[128]) {
    char pattern[96];
    glob_t found;
    snprintf(pattern, sizeof(pattern), "%s/*.log", directory);
    CHILD_CHECK(glob(pattern, 0, NULL, &found) == 0 && found.gl_pathc == 1);
    snprintf(ret_path, 128, "%s", found.gl_pathv[0]);
    globfree(&found);
}

/* ---- another writer, between the sync of a write and the note of it ---- */

static struct second_writer {
    struct storage_engine *engine; /* NULL: it does not write now */
    char log[128];
    off_t synced_bytes; /* of the log, when it wrote */
} second_writer;

/* The linker puts these between the engine and RocksDB. */
void __real_rocksdb_write(rocksdb_t *db, const rocksdb_writeoptions_t *options,
                          rocksdb_writebatch_t *batch, char **ret_error);
void __wrap_rocksdb_write(rocksdb_t *db, const rocksdb_writeoptions_t *options,
                          rocksdb_writebatch_t *batch, char **ret_error);

void __wrap_rocksdb_write(rocksdb_t *db, const rocksdb_writeoptions_t *options,
                          rocksdb_writebatch_t *batch, char **ret_error) {
    __real_rocksdb_write(db, options, batch, ret_error);
    struct storage_engine *engine = second_writer.engine;
    if (!engine) return;
    second_writer.engine = NULL;
    struct stat log;
    CHILD_CHECK(stat(second_writer.log, &log) == 0);
    second_writer.synced_bytes = log.st_size;
    put_one(engine, "buffered", STORAGE_BUFFERED);
}

/* The power is cut: the log ends with what was synced. */
static int write_beside_a_sync_and_lose_power(void *directory) {
    struct storage_engine *engine = child_open(directory);
    find_log(directory, second_writer.log);
    second_writer.engine = engine;
    put_one(engine, "synced", STORAGE_SYNCED);
    CHILD_CHECK(second_writer.synced_bytes > 0);
    CHILD_CHECK(truncate(second_writer.log, second_writer.synced_bytes) == 0);
    raise(SIGKILL);
    return 1;
}

static int find_synced_row(void *directory) {
    struct storage_engine *engine = child_open(directory);
    struct buf value = {0};
    CHILD_CHECK(storage_get(engine, NULL, STORAGE_DATA, TEXT("synced"), &value) == STATUS_OK);
    CHILD_CHECK(storage_get(engine, NULL, STORAGE_DATA, TEXT("buffered"), &value) ==
                STATUS_NOT_FOUND);
    buf_done(&value);
    storage_close(engine);
    return 0;
}

/* A write of another thread that is there by the time a sync is noted was not synced by it. If the
 * note covered it, a power cut would look like a log that lost its end, and the node would not
 * start. */
Test(rocksdb_synced_record, does_not_cover_buffered_writes_of_others, .timeout = 60) {
    char directory[64];
    scratch_directory(directory);
    cr_assert_eq(child_run(write_beside_a_sync_and_lose_power, directory), 128 + SIGKILL);
    cr_assert_eq(child_run(find_synced_row, directory), 0);
    remove_tree(directory);
}

/* /dev/null takes writes, but cannot be synced. The first open leaves a record to sync, which could
 * fail ahead of the write. A later one leaves none. */
static int write_until_the_record_fails(void *directory) {
    storage_close(child_open(directory));
    struct storage_engine *engine = child_open(directory);
    struct storage_rocksdb *rocksdb = storage_rocksdb_of(engine);
    CHILD_CHECK(dup2(open("/dev/null", O_WRONLY), rocksdb->synced_record.fd) >= 0);
    put_one(engine, "synced", STORAGE_SYNCED);
    while (storage_rocksdb_write_failure(rocksdb) != STATUS_IO)
        usleep(1000);
    storage_close(engine);
    return 0;
}

/* A record that lags far behind after a power cut would let a hole pass for unsynced writes. */
Test(rocksdb_synced_record, is_synced_in_the_background_or_stops_writes, .timeout = 60) {
    char directory[64];
    scratch_directory(directory);
    cr_assert_eq(child_run(write_until_the_record_fails, directory), 0);
    remove_tree(directory);
}
