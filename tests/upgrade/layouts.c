/* Brings a database into the rare layouts in which versions of RocksDB differ (engines.py).
 *
 *   layouts DIRECTORY level0        an installed table in level 0 is newer than the memtable
 *   layouts DIRECTORY spans SEED    compactions cut tables inside deleted spans
 *   layouts DIRECTORY read          changes nothing
 *
 * Each then prints all rows, as scans in both directions and point reads find them, and exits
 * without closing the database or freeing anything. */
#include <rocksdb/c.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define KEYS 4000
#define KEY_BYTES 5
#define VALUE_BYTES 200
#define ROUNDS 150

struct key {
    char text[16];
};

static rocksdb_t *db;
static rocksdb_options_t *options;
static rocksdb_writeoptions_t *writing;
static char *error;

static void check(void) {
    if (!error) return;
    (void)fprintf(stderr, "%s\n", error); /* the exit code says it too */
    _exit(1);
}

static struct key key_of(int number) {
    struct key key;
    (void)snprintf(key.text, sizeof(key.text), "%05d", number); /* it fits */
    return key;
}

static void put(int number) {
    char value[VALUE_BYTES] = "";
    (void)snprintf(value, sizeof(value), "%llu",
                   (unsigned long long)rocksdb_get_latest_sequence_number(db)); /* it fits */
    rocksdb_put(db, writing, key_of(number).text, KEY_BYTES, value, sizeof(value), &error);
}

static void delete_span(int first, int count) {
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    rocksdb_writebatch_delete_range(batch, key_of(first).text, KEY_BYTES,
                                    key_of(first + count).text, KEY_BYTES);
    rocksdb_write(db, writing, batch, &error);
}

/* As a snapshot does, it replaces a span. */
static void install(int first, int count) {
    const struct key begin = key_of(first), end = key_of(first + count);
    rocksdb_sstfilewriter_t *writer =
        rocksdb_sstfilewriter_create(rocksdb_envoptions_create(), options);
    rocksdb_sstfilewriter_open(writer, "staged", &error);
    rocksdb_sstfilewriter_put(writer, begin.text, KEY_BYTES, "table", sizeof("table"), &error);
    if (count > 1)
        rocksdb_sstfilewriter_delete_range(writer, begin.text, KEY_BYTES, end.text, KEY_BYTES,
                                           &error);
    rocksdb_sstfilewriter_finish(writer, &error);
    rocksdb_ingest_external_file(db, (const char *[]){"staged"}, 1,
                                 rocksdb_ingestexternalfileoptions_create(), &error);
}

static uint64_t property(const char *name) {
    uint64_t value = 0;
    if (rocksdb_property_int(db, name, &value) != 0) abort();
    return value;
}

static void wait_for_compactions(void) {
    check();
    while (property("rocksdb.compaction-pending") || property("rocksdb.num-running-compactions"))
        usleep(1000);
}

static void flush(void) {
    rocksdb_flush(db, rocksdb_flushoptions_create(), &error);
    wait_for_compactions();
}

/* A small level 0 over a large level is compacted into itself. */
static void make_level0(void) {
    for (int number = 0; number < KEYS; number++)
        put(number);
    rocksdb_compact_range(db, NULL, 0, NULL, 0);
    for (int table = 0; table < 3; table++) {
        put(1);
        put(9);
        flush();
    }
    put(9);
    install(1, 1);
    wait_for_compactions();
    flush();
}

static void make_spans(unsigned seed) {
    for (int round = 0; round < ROUNDS; round++) {
        flush();
        for (int i = 0; i < 100; i++) {
            int number = rand_r(&seed) % KEYS;
            if (i % 25 == 0) delete_span(number, 1 + rand_r(&seed) % 200);
            if (i == 1 && round % 8 == 0) install(number, 1 + rand_r(&seed) % 50);
            put(rand_r(&seed) % KEYS);
        }
    }
}

static void print_row(const rocksdb_iterator_t *rows) {
    size_t len = 0;
    const char *key = rocksdb_iter_key(rows, &len);
    printf("%.*s=%s\n", KEY_BYTES, key, rocksdb_iter_value(rows, &len));
}

static void print_rows(void) {
    rocksdb_readoptions_t *reading = rocksdb_readoptions_create();
    rocksdb_iterator_t *rows = rocksdb_create_iterator(db, reading);
    for (rocksdb_iter_seek_to_first(rows); rocksdb_iter_valid(rows); rocksdb_iter_next(rows))
        print_row(rows);
    rocksdb_iter_get_error(rows, &error);
    for (rocksdb_iter_seek_to_last(rows); rocksdb_iter_valid(rows); rocksdb_iter_prev(rows))
        print_row(rows);
    rocksdb_iter_get_error(rows, &error);
    for (int number = 0; number < KEYS; number++) {
        size_t len = 0;
        char *value = rocksdb_get(db, reading, key_of(number).text, KEY_BYTES, &len, &error);
        if (value) printf("%d is %s\n", number, value);
    }
}

int main(int argc, char **argv) {
    if (argc < 3 || chdir(argv[1]) != 0) return 2;
    options = rocksdb_options_create();
    writing = rocksdb_writeoptions_create();
    rocksdb_block_based_table_options_t *table = rocksdb_block_based_options_create();
    rocksdb_block_based_options_set_format_version(table, 5);
    rocksdb_options_set_block_based_table_factory(options, table);
    rocksdb_options_set_create_if_missing(options, 1);
    rocksdb_options_set_compression(options, rocksdb_no_compression);
    rocksdb_options_set_level_compaction_dynamic_level_bytes(options, 1);
    if (argc == 4) {
        rocksdb_options_set_target_file_size_base(options, 8 << 10);
        rocksdb_options_set_max_bytes_for_level_base(options, 32 << 10);
        rocksdb_options_set_max_bytes_for_level_multiplier(options, 2);
    }
    db = rocksdb_open(options, ".", &error);
    check();
    if (strcmp(argv[2], "level0") == 0) make_level0();
    if (argc == 4) make_spans((unsigned)strtoul(argv[3], NULL, 10));
    print_rows();
    check();
    _exit(fflush(stdout) != 0);
}
