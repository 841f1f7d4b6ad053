/* Run by meson while it configures: does this RocksDB tell an iterator of a failed read?
 *
 * Three tables lie side by side in one level, and the middle one is damaged. A scan in either
 * direction must end with an error. It is tried again with a range deletion over older rows, which
 * makes the iterator seek by itself. Exit code 0: it does; 1: it does not; 2: the trial failed. */
#include <fcntl.h>
#include <rocksdb/c.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct trial {
    char directory[4096];
    rocksdb_options_t *options;
    rocksdb_t *db;
    char *error;
};

static void give_up(const char *why) {
    (void)fprintf(stderr, "%s\n", why); /* the exit code says it too */
    _exit(2);
}

static void check(const struct trial *trial) {
    if (trial->error) give_up(trial->error);
}

static void make_path(char *path, size_t size, const char *directory, const char *name) {
    int len = snprintf(path, size, "%s/%s", directory, name);
    if (len < 0 || (size_t)len >= size) give_up("TMPDIR is too long");
}

/* One table with the keys of one letter each. It lands in the lowest level where it fits. */
static void add_table(struct trial *trial, const char *keys) {
    char path[sizeof(trial->directory) + 16];
    make_path(path, sizeof(path), trial->directory, "staged");
    rocksdb_envoptions_t *env = rocksdb_envoptions_create();
    rocksdb_sstfilewriter_t *writer = rocksdb_sstfilewriter_create(env, trial->options);
    rocksdb_sstfilewriter_open(writer, path, &trial->error);
    check(trial);
    for (const char *key = keys; *key; key++)
        rocksdb_sstfilewriter_put(writer, key, 1, "value", 5, &trial->error);
    rocksdb_sstfilewriter_finish(writer, &trial->error);
    check(trial);
    rocksdb_ingestexternalfileoptions_t *how = rocksdb_ingestexternalfileoptions_create();
    rocksdb_ingestexternalfileoptions_set_move_files(how, 1);
    rocksdb_ingest_external_file(trial->db, (const char *[]){path}, 1, how, &trial->error);
    check(trial);
    rocksdb_ingestexternalfileoptions_destroy(how);
    rocksdb_sstfilewriter_destroy(writer);
    rocksdb_envoptions_destroy(env);
}

static void damage_table(const struct trial *trial, char first_key) {
    const rocksdb_livefiles_t *files = rocksdb_livefiles(trial->db);
    for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
        char path[sizeof(trial->directory) + 64];
        size_t len = 0;
        if (*rocksdb_livefiles_smallestkey(files, i, &len) != first_key) continue;
        make_path(path, sizeof(path), trial->directory, rocksdb_livefiles_name(files, i));
        int fd = open(path, O_WRONLY | O_CLOEXEC);
        if (fd < 0 || write(fd, "damage", 6) != 6 || close(fd) != 0) give_up(path);
    }
    rocksdb_livefiles_destroy(files);
}

static bool scan_fails(const struct trial *trial, bool forward) {
    char *error = NULL;
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    rocksdb_iterator_t *iterator = rocksdb_create_iterator(trial->db, read);
    (forward ? rocksdb_iter_seek_to_first : rocksdb_iter_seek_to_last)(iterator);
    while (rocksdb_iter_valid(iterator))
        (forward ? rocksdb_iter_next : rocksdb_iter_prev)(iterator);
    rocksdb_iter_get_error(iterator, &error);
    bool failed = error != NULL;
    rocksdb_free(error);
    rocksdb_iter_destroy(iterator);
    rocksdb_readoptions_destroy(read);
    return failed;
}

static void delete_span(struct trial *trial, const char *begin, const char *end) {
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    rocksdb_writeoptions_t *how = rocksdb_writeoptions_create();
    rocksdb_writebatch_delete_range(batch, begin, 1, end, 1);
    rocksdb_write(trial->db, how, batch, &trial->error);
    check(trial);
    rocksdb_writeoptions_destroy(how);
    rocksdb_writebatch_destroy(batch);
}

/* NULL, or what is wrong. */
static const char *find_fault(struct trial *trial) {
    add_table(trial, "adz"); /* a level of older rows below the three */
    add_table(trial, "bc");
    add_table(trial, "mn");
    add_table(trial, "xy");
    damage_table(trial, 'm');
    if (!scan_fails(trial, true) || !scan_fails(trial, false))
        return "a scan passes over a damaged table";
    delete_span(trial, "d", "e");
    if (!scan_fails(trial, true)) return "a range deletion hides the error from a scan";
    return NULL;
}

int main(void) {
    struct trial trial = {.options = rocksdb_options_create()};
    const char *temporary = secure_getenv("TMPDIR");
    make_path(trial.directory, sizeof(trial.directory), temporary ? temporary : "/tmp",
              "flotilla-probe-XXXXXX");
    if (!mkdtemp(trial.directory)) give_up("no directory can be made in TMPDIR");
    rocksdb_options_set_create_if_missing(trial.options, 1);
    rocksdb_options_set_disable_auto_compactions(trial.options, 1);
    /* Installing a table reads it; no copy of a block may outlive the damage. */
    rocksdb_block_based_table_options_t *table = rocksdb_block_based_options_create();
    rocksdb_block_based_options_set_no_block_cache(table, 1);
    rocksdb_options_set_block_based_table_factory(trial.options, table);
    rocksdb_block_based_options_destroy(table);
    trial.db = rocksdb_open(trial.options, trial.directory, &trial.error);
    check(&trial);

    const char *fault = find_fault(&trial);

    rocksdb_close(trial.db);
    rocksdb_destroy_db(trial.options, trial.directory, &trial.error);
    check(&trial);
    rocksdb_options_destroy(trial.options);
    if (fault) puts(fault);
    return fault ? 1 : 0;
}
