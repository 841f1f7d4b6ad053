/* Any bytes as a key file, a name, a manifest and a piece of a backup. They are also tried as the
 * contents of sealed blocks, because a fuzzer does not get past checksums. */
#include "base/assert.h"
#include "layers/backup/archive/piece.h"
#include "layers/backup/archive/state.h"
#include "tests/layers/backup/memory_objects.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_texts(struct slice bytes) {
    struct backup_key key;
    if (backup_key_parse(bytes, &key)) ASSERT(bytes.len > BACKUP_KEY_BYTES);
    struct buf copy = buf_from_slice(bytes);
    const char *name = buf_text(&copy);
    uint8_t id[BACKUP_ID_BYTES];
    uint64_t number = backup_manifest_name_parse(name), writer = backup_piece_name_parse(name, id);
    if (number) ASSERT(strcmp(backup_manifest_name(number).text, name) == 0);
    if (writer) ASSERT(strcmp(backup_piece_name(writer, id).text, name) == 0);
    const struct backup_bookmark bookmark = backup_bookmark_name_parse(name);
    if (bookmark.cluster_id) ASSERT(strcmp(backup_bookmark_name(bookmark).text, name) == 0);
    buf_done(&copy);
}

static void check_catalog(const struct backup_catalog *catalog) {
    uint64_t ts = backup_catalog_newest_moment(catalog);
    struct backup_chains chains = backup_catalog_chains(catalog, ts);
    for (size_t i = 0; i < chains.count; i++)
        ASSERT(chains.items[i].reach_ts >= ts);
    backup_chains_done(&chains);
}

static void try_manifest(struct backup_archive *archive, struct slice bytes) {
    struct backup_manifest manifest = {0};
    const char *why = NULL;
    ASSERT(backup_manifest_open(&archive->sealer, bytes, &manifest, &why) == STATUS_OK || why);
    backup_manifest_done(&manifest);
    if (backup_manifest_decode(bytes, &manifest)) {
        struct buf again = {0};
        backup_manifest_encode(&manifest, &again);
        ASSERT(slice_equal(slice_from_buf(&again), bytes));
        buf_done(&again);
        backup_archive_apply(archive, &manifest);
        check_catalog(&archive->catalog);
    }
    backup_manifest_done(&manifest);
}

static void try_piece(struct backup_archive *archive, struct memory_objects *store,
                      struct slice object, uint64_t index_offset) {
    struct backup_piece piece = {
        .rows = 1, .row_bytes = 1000, .bytes = object.len, .index_offset = index_offset};
    memory_objects_set(store, backup_piece_name(0, piece.id).text, object);
    for (size_t from_len = 0; from_len < 2; from_len++) {
        struct backup_read_options options = {slice_make("b", from_len), 64};
        struct backup_piece_reader *reader = backup_piece_reader_new(archive, &piece, &options);
        struct range_export_row row;
        enum backup_read read;
        while ((read = backup_piece_reader_next(reader, &row)) <= BACKUP_READ_WAIT) {
            ASSERT(read == BACKUP_READ_ROW || store->calls);
            memory_objects_tick(store, 0);
        }
        backup_piece_reader_free(reader);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const uint8_t id[BACKUP_ID_BYTES];
    struct slice bytes = slice_make(data, size);
    struct memory_objects *store = memory_objects_new(1);
    struct backup_archive *archive =
        backup_archive_new(&(struct backup_archive_config){&store->objects});
    try_texts(bytes);
    try_manifest(archive, bytes);
    if (size > 0) try_piece(archive, store, bytes, size / 2);

    struct buf sealed = buf_from_slice(BACKUP_PIECE_HEADER);
    backup_block_seal(&archive->sealer, id, bytes, &sealed);
    size_t index_offset = sealed.len;
    backup_block_seal(&archive->sealer, id, bytes, &sealed);
    try_piece(archive, store, slice_from_buf(&sealed), index_offset);
    buf_done(&sealed);
    backup_archive_free(archive);
    memory_objects_free(store);
    return 0;
}
