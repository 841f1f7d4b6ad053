/* How RocksDB is set up. Figures behind the choices are in storage/README.md. */

#include "base/numbers.h"
#include "base/resources/descriptors.h"
#include "storage/disk_space.h"
#include "storage/mvcc.h"
#include "storage/rocksdb/rocksdb_internal.h"

#define MIB (1ull << 20)
#define BLOCK_CACHE_BYTES_DEFAULT (64 * MIB)
#define WRITE_BUFFER_BYTES_DEFAULT (32 * MIB)
#define STAGGER_DIVISOR 4U
#define TABLE_BYTES_MAX (16 * MIB) /* in the first two levels */
#define TABLE_BYTES_MIN MIB
#define SLICE_TABLES_MIN 3U
#define SLICE_TABLES_MAX 25U /* RocksDB's default */
#define SLICES_PER_DISK 32U
/* An open table has a reader, and pins the top of its index and filter in the block cache. */
#define CACHE_BYTES_PER_OPEN_TABLE (32u << 10)
#define OPEN_TABLES_IN_ANY_CACHE 3072u
#define BLOCK_BYTES 4096u
/* A block ends before a row that would overfill it, unless it holds less than a hundredth of its
 * size. So a small row does not share its block with a large value. Four rows of 1 KiB fit. */
#define DATA_BLOCK_BYTES 4400u
#define DATA_BLOCK_DEVIATION_PERCENT 99 /* RocksDB takes 100 for "never" */
#define INDEX_RESTART_INTERVAL 8 /* keys between them share prefixes, in a third of the room */
#define SHARD_BYTES_MIN (16 * MIB)
#define SHARD_BITS_MAX 6
#define BLOOM_BITS_PER_KEY 10.0
#define DELETIONS_WINDOW 4096
#define DELETIONS_IN_WINDOW 2048
#define MANIFEST_BYTES_MIN (4 * MIB)
#define MANIFEST_BYTES_MAX (64 * MIB)
#define DISK_BYTES_PER_MANIFEST_BYTE                            \
    (32U << 10) /* a table of 8 MiB takes about 250 bytes there \
                 */

/* A family fills several small memtables and flushes them as one table: searches in a small one
 * stay in the processor's cache, and the table is as large as before. As many again, and
 * two, may fill while the first are written out; then writers wait, which bounds the memory. */
#define MEMTABLES_PER_FLUSH 4
_Static_assert(STORAGE_ROCKSDB_MEMTABLES_MAX == 2 * MEMTABLES_PER_FLUSH + 2, "see above");

/* RocksDB stalls all families at once, and so the Raft log. Writers are slowed down long before,
 * by storage_backlog_percent. Level 0 keeps a last resort, and the bytes to compact need none. */
#define L0_COMPACTION_TRIGGER 4
#define L0_STOP_TRIGGER (STORAGE_ROCKSDB_L0_SLOWDOWN_TRIGGER + 24)
#define PENDING_BYTES_UNLIMITED (SIZE_MAX / 2)

/* RocksDB's names for its enumerators do not reach C. */
#define WAL_RECOVERY_ABSOLUTE 1
#define WAL_RECOVERY_POINT_IN_TIME 2
#define INFO_LOG_WARN 2

/* ---- the prefix of a data key: everything but its version ---- */

static char *version_prefix(void *state, const char *key, size_t len, size_t *ret_len) {
    *ret_len = len - MVCC_VERSION_BYTES;
    return (char *)key;
}

static unsigned char has_version(void *state, const char *key, size_t len) {
    return len >= MVCC_VERSION_BYTES;
}

static unsigned char is_any_prefix(void *state, const char *prefix, size_t len) {
    return 1;
}

/* On disk: a file's prefix filter is used only under the name that it was built with. */
static const char *version_prefix_name(void *state) {
    return "flotilla.all-but-8";
}

static void nothing_to_free(void *state) {}

/* ---- families ---- */

/* Large shards: a table of an earlier release has its filter in one block, and a block that does
 * not fit into its shard is read from the file again for every lookup. */
static rocksdb_cache_t *make_block_cache(uint64_t bytes) {
    int shard_bits = 0;
    while (shard_bits < SHARD_BITS_MAX && bytes >> (shard_bits + 1) >= SHARD_BYTES_MIN)
        shard_bits++;
    rocksdb_lru_cache_options_t *options = rocksdb_lru_cache_options_create();
    rocksdb_lru_cache_options_set_capacity(options, bytes);
    rocksdb_lru_cache_options_set_num_shard_bits(options, shard_bits);
    rocksdb_cache_t *cache = rocksdb_cache_create_lru_opts(options);
    rocksdb_lru_cache_options_destroy(options);
    return cache;
}

static rocksdb_block_based_table_options_t *make_table_options(rocksdb_cache_t *cache) {
    rocksdb_block_based_table_options_t *table = rocksdb_block_based_options_create();
    rocksdb_block_based_options_set_block_cache(table, cache);
    rocksdb_block_based_options_set_block_size(table, BLOCK_BYTES);
    rocksdb_block_based_options_set_format_version(table, 5);
    rocksdb_block_based_options_set_index_block_restart_interval(table, INDEX_RESTART_INTERVAL);
    /* Filters and indexes live in the block cache, so that memory is bounded by one number. */
    rocksdb_block_based_options_set_cache_index_and_filter_blocks(table, 1);
    rocksdb_block_based_options_set_cache_index_and_filter_blocks_with_high_priority(table, 1);
    rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(table, 1);
    /* Both come in blocks under a small top level, so a miss reads a block and not all of them. */
    rocksdb_block_based_options_set_index_type(
        table, rocksdb_block_based_table_index_type_two_level_index_search);
    rocksdb_block_based_options_set_partition_filters(table, 1);
    rocksdb_block_based_options_set_metadata_block_size(table, BLOCK_BYTES);
    rocksdb_block_based_options_set_pin_top_level_index_and_filter(table, 1);
    return table;
}

static void set_table(rocksdb_options_t *options, rocksdb_cache_t *cache, unsigned family) {
    const bool bloom = family != STORAGE_RAFT && family != STORAGE_ROCKSDB_OWN_FAMILY;
    rocksdb_block_based_table_options_t *table = make_table_options(cache);
    if (bloom)
        rocksdb_block_based_options_set_filter_policy(
            table, rocksdb_filterpolicy_create_bloom_full(BLOOM_BITS_PER_KEY));
    rocksdb_block_based_options_set_whole_key_filtering(table, family != STORAGE_DATA && bloom);
    if (family == STORAGE_DATA) {
        rocksdb_block_based_options_set_block_size(table, DATA_BLOCK_BYTES);
        rocksdb_block_based_options_set_block_size_deviation(table, DATA_BLOCK_DEVIATION_PERCENT);
    }
    rocksdb_options_set_block_based_table_factory(options, table);
    rocksdb_block_based_options_destroy(table);
}

/* A compaction takes the room of about a dozen tables until it is done: small write buffers, as for
 * a small disk, make small tables. From the third level on each one doubles them, so the last
 * level's grow with the data, up to sixteen times this size. */
static uint64_t table_bytes(uint64_t all_buffer_bytes) {
    if (all_buffer_bytes > TABLE_BYTES_MAX) return TABLE_BYTES_MAX;
    return all_buffer_bytes < TABLE_BYTES_MIN ? TABLE_BYTES_MIN : all_buffer_bytes;
}

/* What all families share. `buffer_bytes` is what one flush writes. */
static rocksdb_options_t *make_family(uint64_t buffer_bytes, uint64_t all_buffer_bytes) {
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_options_set_write_buffer_size(options, buffer_bytes / MEMTABLES_PER_FLUSH);
    rocksdb_options_set_min_write_buffer_number_to_merge(options, MEMTABLES_PER_FLUSH);
    rocksdb_options_set_max_write_buffer_number(options, STORAGE_ROCKSDB_MEMTABLES_MAX);
    rocksdb_options_set_level0_file_num_compaction_trigger(options, L0_COMPACTION_TRIGGER);
    rocksdb_options_set_level0_slowdown_writes_trigger(options,
                                                       STORAGE_ROCKSDB_L0_SLOWDOWN_TRIGGER);
    rocksdb_options_set_level0_stop_writes_trigger(options, L0_STOP_TRIGGER);
    rocksdb_options_set_soft_pending_compaction_bytes_limit(options, PENDING_BYTES_UNLIMITED);
    rocksdb_options_set_hard_pending_compaction_bytes_limit(options, PENDING_BYTES_UNLIMITED);
    rocksdb_options_set_target_file_size_base(options, table_bytes(all_buffer_bytes));
    rocksdb_options_set_target_file_size_multiplier(options, 2);
    rocksdb_options_set_max_bytes_for_level_base(options, 4 * buffer_bytes);
    rocksdb_options_set_level_compaction_dynamic_level_bytes(options, 1);
    rocksdb_options_set_compression(options, rocksdb_no_compression);
    return options;
}

static void make_families(struct storage_rocksdb *engine, uint64_t used_bytes,
                          uint64_t buffer_bytes) {
    rocksdb_cache_t *cache = engine->block_cache;

    /* Entries are written in order and deleted soon after: mostly they live and die in the
     * memtable. Reads go to recent indexes; nothing is worth a filter or compressing. */
    rocksdb_options_t *raft = make_family(used_bytes / 2, buffer_bytes);
    rocksdb_options_set_level0_file_num_compaction_trigger(raft, 2 * L0_COMPACTION_TRIGGER);
    set_table(raft, cache, STORAGE_RAFT);
    engine->family_options[STORAGE_RAFT] = raft;

    /* A point read seeks the newest version; the filters are over the key without its version. */
    rocksdb_options_t *data = make_family(used_bytes / 2, buffer_bytes);
    rocksdb_options_set_prefix_extractor(
        data, rocksdb_slicetransform_create(NULL, nothing_to_free, version_prefix, has_version,
                                            is_any_prefix, version_prefix_name));
    rocksdb_options_set_memtable_prefix_bloom_size_ratio(data, 0.1);
    rocksdb_options_set_compression(data, rocksdb_lz4_compression);
    /* Its tables are compressed, so more of them make up the size of the level that they rewrite.
     */
    rocksdb_options_set_level0_file_num_compaction_trigger(data, 2 * L0_COMPACTION_TRIGGER);
    /* Every reader steps over what was deleted, until a table is rewritten: one with so many
     * deletions in a row is, whether it is its turn or not. */
    rocksdb_options_add_compact_on_deletion_collector_factory(data, DELETIONS_WINDOW,
                                                              DELETIONS_IN_WINDOW);
    set_table(data, cache, STORAGE_DATA);
    engine->family_options[STORAGE_DATA] = data;

    /* Point reads that mostly find nothing: a lock that is not there, a request never seen before.
     */
    for (unsigned family = STORAGE_LOCK; family <= STORAGE_META; family++) {
        rocksdb_options_t *options = make_family(used_bytes / 4, buffer_bytes);
        rocksdb_options_set_memtable_prefix_bloom_size_ratio(options, 0.1);
        rocksdb_options_set_memtable_whole_key_filtering(options, 1);
        set_table(options, cache, family);
        engine->family_options[family] = options;
    }

    engine->plain_data_options = rocksdb_options_create_copy(data);
    rocksdb_options_set_compression(engine->plain_data_options, rocksdb_no_compression);

    storage_rocksdb_forget_configure(engine, STORAGE_DATA);
    storage_rocksdb_forget_configure(engine, STORAGE_META);

    rocksdb_options_t *own = make_family(MIB, buffer_bytes);
    set_table(own, cache, STORAGE_ROCKSDB_OWN_FAMILY);
    engine->family_options[STORAGE_ROCKSDB_OWN_FAMILY] = own;
}

static int open_tables_max(rocksdb_cache_t *cache) {
    uint64_t in_memory = rocksdb_cache_get_capacity(cache) / CACHE_BYTES_PER_OPEN_TABLE;
    return (int)min_u64(descriptors_for_engine() - storage_rocksdb_pace_files(),
                        max_u64(in_memory, OPEN_TABLES_IN_ANY_CACHE));
}

/* A MANIFEST begins with a list of all tables. If that alone exceeds the limit, every flush writes
 * it anew. But a purge has to fill the file up, so the limit grows with what the disk can hold. */
static uint64_t manifest_bytes_max(const char *directory) {
    struct disk_space space;
    if (disk_space_read(directory, &space) != STATUS_OK) return MANIFEST_BYTES_MAX;
    return min_u64(max_u64(space.total_bytes / DISK_BYTES_PER_MANIFEST_BYTE, MANIFEST_BYTES_MIN),
                   MANIFEST_BYTES_MAX);
}

/* A compaction must fit into the reserve, which is small on a small disk. */
static void set_slices(struct storage_rocksdb *engine, const struct storage_rocksdb_config *config,
                       uint64_t buffer_bytes) {
    struct storage_rocksdb_compacting *compacting = &engine->compacting;
    const uint64_t table = table_bytes(buffer_bytes);
    uint64_t bytes = SLICE_TABLES_MAX * table;
    struct disk_space space;
    if (disk_space_read(config->directory, &space) == STATUS_OK)
        bytes = min_u64(bytes, space.total_bytes / SLICES_PER_DISK);
    compacting->slice_bytes_min = table;
    compacting->slice_bytes_max = max_u64(bytes, SLICE_TABLES_MIN * table);
    compacting->reserve_bytes = config->reserve_free_bytes;
    compacting->read_space = disk_space_read;
    for (unsigned family = 0; family < STORAGE_ROCKSDB_FAMILY_COUNT; family++)
        rocksdb_options_set_max_compaction_bytes(engine->family_options[family],
                                                 compacting->slice_bytes_max);
}

static void set_database_options(rocksdb_options_t *options, uint64_t used_bytes) {
    rocksdb_options_set_create_if_missing(options, 1);
    rocksdb_options_set_create_missing_column_families(options, 1);
    rocksdb_options_set_paranoid_checks(options, 1);
    /* A second flush at a time would expose faults of RocksDB 7.8.3 (storage/patches/README.md). */
    rocksdb_options_set_max_background_flushes(options, 1);
    /* A family that is seldom written must not keep old log files alive for ever. */
    rocksdb_options_set_max_total_wal_size(options, 2 * used_bytes);
    /* Written steadily, so that no sync has to carry out seconds of work at once. */
    rocksdb_options_set_bytes_per_sync(options, STORAGE_ROCKSDB_PIECE_BYTES);
    rocksdb_options_set_wal_bytes_per_sync(options, MIB / 2);
    rocksdb_options_set_skip_stats_update_on_db_open(options, 1);
    rocksdb_options_set_stats_dump_period_sec(options, 0);
    rocksdb_options_set_stats_persist_period_sec(options, 0);
    rocksdb_options_set_keep_log_file_num(options, 4);
    rocksdb_options_set_max_log_file_size(options, 8 * MIB);
    rocksdb_options_set_info_log_level(options, INFO_LOG_WARN);
}

void storage_rocksdb_set_strict_recovery(struct storage_rocksdb *engine, bool strict) {
    rocksdb_options_set_wal_recovery_mode(engine->options, strict ? WAL_RECOVERY_ABSOLUTE
                                                                  : WAL_RECOVERY_POINT_IN_TIME);
}

void storage_rocksdb_make_options(struct storage_rocksdb *engine,
                                  const struct storage_rocksdb_config *config) {
    uint64_t buffer_bytes =
        config->write_buffer_bytes ? config->write_buffer_bytes : WRITE_BUFFER_BYTES_DEFAULT;
    /* Replicas get the same writes. With equal buffers they would all flush at the same moment, and
     * no majority would be quick. A full log causes flushes too, so its limit differs alike. */
    const uint64_t used_bytes =
        buffer_bytes - config->stagger % (buffer_bytes / STAGGER_DIVISOR + 1);
    engine->block_cache = make_block_cache(config->block_cache_bytes ? config->block_cache_bytes
                                                                     : BLOCK_CACHE_BYTES_DEFAULT);
    engine->options = rocksdb_options_create();
    set_database_options(engine->options, used_bytes);
    engine->manifest_bytes_max = manifest_bytes_max(config->directory);
    rocksdb_options_set_max_manifest_file_size(engine->options, engine->manifest_bytes_max);
    rocksdb_options_set_max_open_files(engine->options, open_tables_max(engine->block_cache));
    engine->pace.buffer_bytes = buffer_bytes;
    rocksdb_options_set_max_background_compactions(
        engine->options, config->compaction_threads ? (int)config->compaction_threads : 1);
    make_families(engine, used_bytes, buffer_bytes);
    set_slices(engine, config, buffer_bytes);

    engine->buffered = rocksdb_writeoptions_create();
    engine->synced = rocksdb_writeoptions_create();
    rocksdb_writeoptions_set_sync(engine->synced, 1);
    engine->read_latest = rocksdb_readoptions_create();
    engine->version_latest = rocksdb_readoptions_create();
    rocksdb_readoptions_set_prefix_same_as_start(engine->version_latest, 1);
}

void storage_rocksdb_free_options(struct storage_rocksdb *engine) {
    rocksdb_readoptions_destroy(engine->version_latest);
    rocksdb_readoptions_destroy(engine->read_latest);
    rocksdb_writeoptions_destroy(engine->synced);
    rocksdb_writeoptions_destroy(engine->buffered);
    for (unsigned family = 0; family < STORAGE_ROCKSDB_FAMILY_COUNT; family++)
        rocksdb_options_destroy(engine->family_options[family]);
    rocksdb_options_destroy(engine->plain_data_options);
    rocksdb_options_destroy(engine->options);
    rocksdb_cache_destroy(engine->block_cache);
}
