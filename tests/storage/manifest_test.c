/* RocksDB keeps its valid MANIFEST when it cannot write a new one. 8.9 to 9.4 did not. */
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <rocksdb/c.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define FILE_NUMBERS 100 /* more than a test uses */

static char directory[] = "/tmp/flotilla-manifest-XXXXXX";

/* RocksDB asserts that this call works or does not exist. On /dev/full it fails otherwise. */
int sync_file_range(int fd, off64_t offset, off64_t count, unsigned int flags) {
    errno = ENOSYS;
    return -1;
}

static void remove_all(const char *pattern, bool only_links) {
    glob_t found;
    char target;
    cr_assert_eq(glob(pattern, 0, NULL, &found), 0);
    for (size_t i = 0; i < found.gl_pathc; i++)
        if (!only_links || readlink(found.gl_pathv[i], &target, 1) > 0)
            cr_assert_eq(remove(found.gl_pathv[i]), 0);
    globfree(&found);
}

static void enter(void) {
    cr_assert(mkdtemp(directory) && chdir(directory) == 0);
}

static void leave(void) {
    remove_all("*", false);
    cr_assert_eq(rmdir(directory), 0);
}

TestSuite(storage_manifest, .init = enter, .fini = leave, .timeout = 120);

/* Each flush of it begins a new MANIFEST. */
static rocksdb_t *open_database(void) {
    char *error = NULL;
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_options_set_create_if_missing(options, 1);
    rocksdb_options_set_max_manifest_file_size(options, 1);
    rocksdb_t *db = rocksdb_open(options, directory, &error);
    rocksdb_options_destroy(options);
    cr_assert_null(error, "%s", error);
    return db;
}

static bool put_and_flush(rocksdb_t *db, const char *key) {
    char *error = NULL;
    rocksdb_writeoptions_t *writing = rocksdb_writeoptions_create();
    rocksdb_flushoptions_t *flushing = rocksdb_flushoptions_create();
    rocksdb_put(db, writing, key, 1, key, 1, &error);
    cr_assert_null(error, "%s", error);
    rocksdb_flush(db, flushing, &error);
    rocksdb_flushoptions_destroy(flushing);
    rocksdb_writeoptions_destroy(writing);
    bool flushed = !error;
    rocksdb_free(error);
    return flushed;
}

static bool has(rocksdb_t *db, const char *key) {
    char *error = NULL;
    size_t len = 0;
    rocksdb_readoptions_t *reading = rocksdb_readoptions_create();
    rocksdb_free(rocksdb_get(db, reading, key, 1, &len, &error));
    rocksdb_readoptions_destroy(reading);
    cr_assert_null(error, "%s", error);
    return len == 1;
}

Test(storage_manifest, a_full_disk_under_a_new_manifest_loses_nothing) {
    rocksdb_t *db = open_database();
    cr_assert(put_and_flush(db, "a"));
    for (int number = 1; number < FILE_NUMBERS; number++) {
        char name[32];
        (void)snprintf(name, sizeof(name), "MANIFEST-%06d", number); /* it fits */
        cr_assert(symlink("/dev/full", name) == 0 || errno == EEXIST);
    }
    cr_assert_not(put_and_flush(db, "b"));
    rocksdb_close(db);
    remove_all("MANIFEST-*", true);

    db = open_database();
    cr_assert(has(db, "a") && has(db, "b"));
    rocksdb_close(db);
}
