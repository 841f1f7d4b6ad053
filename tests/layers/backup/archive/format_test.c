/* Pieces, manifests, names and key files: what is written reads back, and damage is named. */
#include <openssl/evp.h>

#include "base/codec.h"
#include "layers/backup/archive/sealed_file.h"
#include "tests/layers/backup/archive/fixture.h"

TestSuite(backup_format, .init = fixture_init, .fini = fixture_done);

static uint8_t noise[4096];

/* Three versions to a key, so that a key's rows cross blocks. Odd keys do not exist. */
static struct range_export_row numbered_row(uint64_t idx, struct buf *key) {
    buf_clear(key);
    encode_u64_be(key, idx / 3 * 2);
    return make_row(slice_from_buf(key), 9 - idx % 3,
                    slice_make(noise + idx % 1000, idx * 37 % 300));
}

static struct backup_piece store_rows(struct backup_archive *archive, uint64_t count) {
    struct backup_piece_writer *writer = backup_piece_writer_new(archive);
    struct buf key = {0};
    for (size_t i = 0; i < sizeof noise; i++)
        noise[i] = (uint8_t)checksum64(slice_make(&i, sizeof i));
    for (uint64_t i = 0; i < count; i++) {
        struct range_export_row row = numbered_row(i, &key);
        backup_piece_writer_add(writer, &row);
    }
    struct backup_coverage coverage = cover("", "", 0, 9);
    MUST(backup_piece_writer_store, writer, &coverage);
    struct backup_piece piece = *backup_piece_writer_piece(writer);
    piece.coverage = coverage;
    backup_piece_writer_free(writer);
    buf_done(&key);
    return piece;
}

/* Every row that comes must be right, and a failure must name the piece. */
static enum backup_read read_rows(struct backup_archive *archive, struct backup_piece piece,
                                  uint64_t from, uint32_t read_bytes) {
    struct buf key = {0};
    if (from) encode_u64_be(&key, from);
    struct backup_read_options options = {slice_from_buf(&key), read_bytes};
    struct backup_piece_reader *reader = backup_piece_reader_new(archive, &piece, &options);
    uint64_t idx = (from + 1) / 2 * 3;
    struct range_export_row row;
    enum backup_read read;
    while ((read = backup_piece_reader_next(reader, &row)) <= BACKUP_READ_WAIT) {
        if (read == BACKUP_READ_WAIT) {
            cr_assert(store->calls);
            turn();
            continue;
        }
        cr_assert_lt(idx, piece.rows);
        struct range_export_row expected = numbered_row(idx++, &key);
        cr_assert(slice_equal(row.key, expected.key) && row.ts == expected.ts &&
                  slice_equal(row.value, expected.value));
    }
    if (read == BACKUP_READ_END)
        cr_assert_geq(idx, piece.rows);
    else
        expect_text(backup_piece_reader_error(reader), name_of(piece).text);
    backup_piece_reader_free(reader);
    buf_done(&key);
    return read;
}

Test(backup_format, rows_read_back_from_any_key_with_any_sizes) {
    struct prng prng;
    prng_init(&prng, 1);
    for (uint64_t seed = 0; seed < seeds_of(150); seed++) {
        fixture_restart(seed);
        config.key = seed % 2 ? &test_key : NULL;
        config.block_bytes = (uint32_t)prng_below(&prng, 2000);
        struct backup_archive *writer = new_writer();
        struct backup_piece piece = store_rows(writer, prng_between(&prng, 1, 100));
        uint32_t read_bytes = 1u << prng_below(&prng, 15);
        cr_assert_eq(read_rows(writer, piece, 0, read_bytes), BACKUP_READ_END);
        cr_assert_eq(read_rows(writer, piece, prng_below(&prng, piece.rows), read_bytes),
                     BACKUP_READ_END);
    }
}

Test(backup_format, a_seek_skips_the_blocks_before_its_key) {
    config.block_bytes = 1000;
    struct backup_archive *writer = new_writer();
    struct backup_piece piece = store_rows(writer, 3000);
    cr_assert_eq(read_rows(writer, piece, 1990, 1000), BACKUP_READ_END);
    cr_assert_lt(store->bytes_read, piece.bytes / 10);
}

Test(backup_format, a_reader_gives_no_wrong_row_whichever_byte_is_flipped) {
    for (int encrypted = 0; encrypted < 2; encrypted++) {
        fixture_restart(1);
        config.key = encrypted ? &test_key : NULL;
        config.block_bytes = 50;
        struct backup_archive *writer = new_writer();
        struct backup_piece piece = store_rows(writer, 5);
        struct buf *bytes = memory_objects_find(store, name_of(piece).text);
        for (size_t i = 0; i < bytes->len; i++) {
            bytes->data[i] ^= 1 << i % 8;
            cr_assert_eq(read_rows(writer, piece, 0, 64), BACKUP_READ_FAILED);
            bytes->data[i] ^= 1 << i % 8;
        }
        struct backup_piece twin = store_rows(writer, 5);
        memory_objects_set(store, name_of(piece).text,
                           slice_from_buf(memory_objects_find(store, name_of(twin).text)));
        cr_assert_eq(read_rows(writer, piece, 0, 64), BACKUP_READ_FAILED, "another piece's bytes");
    }
}

static void expect_named(const char *name) {
    cr_assert_eq(verify(), STATUS_CORRUPTION, "%s: %s", name, answer.error);
    expect_text(verified.problems.len ? buf_text(&verified.problems) : answer.error, name);
}

Test(backup_format, verify_names_any_object_that_is_flipped_cut_lengthened_or_missing) {
    struct backup_archive *writer = new_writer();
    for (uint64_t ts = 0; ts < 50; ts += 10)
        add(writer, ts, ts + 10);
    struct memory_objects *good = memory_objects_copy(store);
    for (size_t idx = 0; idx < good->count; idx++) {
        const char *name = good->items[idx].name;
        struct buf *bytes = memory_objects_find(store, name);
        for (size_t i = 0; i < bytes->len; i += SWEEP_STRIDE) {
            bytes->data[i] ^= 1 << i % 8;
            expect_named(name);
            bytes->data[i] ^= 1 << i % 8;
        }
        buf_append_byte(bytes, 0);
        expect_named(name);
        bytes->len -= 2;
        expect_named(name);
        bytes->len = 0;
        expect_named(name);
        memory_objects_erase(store, name);
        if (backup_manifest_name_parse(name) == writer->head.number)
            expect_windows("10-40"); /* as if it had never been written */
        else
            expect_named(name);
        memory_objects_set(store, name, slice_from_buf(&good->items[idx].bytes));
    }
    memory_objects_free(good);
    cr_assert_eq(verify(), STATUS_OK);
    cr_assert(verified.manifests == 6 && verified.pieces == 5 && verified.rows == 5);
}

Test(backup_format, verify_compares_pieces_with_their_descriptions) {
    struct backup_archive *writer = new_writer();
    struct backup_piece pieces[4];
    for (int i = 0; i < 4; i++)
        pieces[i] = store_piece(writer, cover("", "", 0, 10));
    pieces[0].rows++;
    pieces[1].sha256[0] ^= 1;
    pieces[2].coverage.until_ts--;
    pieces[3].coverage.begin = SLICE_LITERAL("b");
    for (int i = 0; i < 4; i++)
        cr_assert_eq(list_piece(writer, pieces[i]), STATUS_OK);
    cr_assert_eq(verify(), STATUS_CORRUPTION);
    cr_assert_eq(verified.problem_count, 4);
}

Test(backup_format, verify_refuses_versions_that_a_restore_could_not_merge) {
    struct backup_archive *archive = new_writer();
    struct backup_piece_writer *writer = backup_piece_writer_new(archive);
    for (uint64_t ts = 2; ts <= 3; ts++) {
        struct range_export_row row = make_row(SLICE_LITERAL("a"), ts, SLICE_EMPTY);
        backup_piece_writer_add(writer, &row);
    }
    struct backup_coverage coverage = cover("", "", 1, 3);
    MUST(backup_piece_writer_store, writer, &coverage);
    cr_assert_eq(list_piece(archive, *backup_piece_writer_piece(writer)), STATUS_OK);
    expect_named(name_of(*backup_piece_writer_piece(writer)).text);
    backup_piece_writer_free(writer);
}

static size_t objects_with(const char *text) {
    size_t count = 0;
    for (size_t i = 0; i < store->count; i++)
        count +=
            !!memmem(store->items[i].bytes.data, store->items[i].bytes.len, text, strlen(text));
    return count;
}

static void expect_refused(const struct backup_key *key, const char *why) {
    config.key = key;
    cr_assert_eq(AWAIT(backup_archive_claim_for, new_archive(), &(struct backup_claim){CLUSTER_ID}),
                 STATUS_MISMATCH);
    expect_text(answer.error, why);
}

Test(backup_format, encryption_hides_rows_and_bounds_and_needs_its_key) {
    for (int encrypted = 0; encrypted < 2; encrypted++) {
        fixture_restart(1);
        config.key = encrypted ? &test_key : NULL;
        struct backup_archive *writer = new_writer();
        cr_assert_eq(list_piece(writer, store_piece(writer, cover("secret", "", 0, 9))), STATUS_OK);
        cr_assert_eq(objects_with("secret"), encrypted ? 0 : 2);
        if (!encrypted) expect_refused(&test_key, "is not encrypted");
    }
    expect_refused(NULL, "is encrypted");
    expect_refused(&(struct backup_key){{9}}, "wrong key");
}

Test(backup_format, a_newer_format_is_not_taken_for_damage) {
    new_writer();
    struct buf *bytes = &store->items[0].bytes;
    bytes->data[8] = 4;
    bytes->len -= 8;
    encode_u64(bytes, checksum64(slice_from_buf(bytes)));
    cr_assert_eq(verify(), STATUS_UNSUPPORTED);
}

Test(backup_format, a_manifest_has_one_encoding) {
    struct backup_run run = {cover("a", "b", 0, 5), 2, 3, 1, 100};
    struct backup_piece pieces[] = {{cover("", "", 5, 9)},
                                    {cover("c", "", 0, 9), 3, 300, 200, 150}};
    struct backup_manifest sample = {{.number = 9, .writer = 1, .first = 2, .summary = 9},
                                     SLICE_LITERAL("users"),
                                     &run,
                                     1,
                                     0,
                                     pieces,
                                     2};
    struct prng prng;
    prng_init(&prng, 1);
    int accepted = 0, rounds = 5000;
    for (int round = 0; round < rounds; round++) {
        struct buf body = {0}, again = {0};
        sample.head.history_ts = prng_below(&prng, 2);
        sample.head.full_ts = prng_below(&prng, 2);
        sample.head.shared_ts = prng_below(&prng, sample.head.full_ts + 1);
        backup_manifest_encode(&sample, &body);
        size_t at = prng_below(&prng, body.len);
        body.data[at] = (uint8_t)prng_next(&prng);
        if (round % 5 == 0) body.len = at;
        struct backup_manifest manifest = {0};
        if (backup_manifest_decode(slice_from_buf(&body), &manifest)) {
            backup_manifest_encode(&manifest, &again);
            cr_assert(slice_equal(slice_from_buf(&body), slice_from_buf(&again)));
            accepted++;
        }
        backup_manifest_done(&manifest);
        buf_done(&body);
        buf_done(&again);
    }
    cr_assert(accepted > 0 && accepted < rounds);
}

Test(backup_format, key_files_read_back_as_editors_save_them) {
    struct prng prng;
    prng_init(&prng, 1);
    for (int round = 0; round < 200; round++) {
        struct backup_key key, read;
        for (size_t i = 0; i < sizeof key; i++)
            key.bytes[i] = (uint8_t)prng_next(&prng);
        struct buf text = buf_from_slice(slice_from_text(round % 2 ? "\xef\xbb\xbf" : " "));
        buf_reserve(&text, 100);
        if (round % 3 == 0)
            text.len += EVP_EncodeBlock(text.data + text.len, key.bytes, sizeof key);
        for (size_t i = 0; round % 3 && i < sizeof key; i++)
            buf_printf(&text, round % 3 == 1 ? "%02x" : "%02X", key.bytes[i]);
        cr_assert_not(backup_key_parse(slice_make(text.data, text.len - 1), &read));
        buf_printf(&text, "\r\n");
        cr_assert(backup_key_parse(slice_from_buf(&text), &read));
        cr_assert_arr_eq(key.bytes, read.bytes, sizeof key);
        text.data[prng_below(&prng, text.len)] = '!';
        cr_assert_not(backup_key_parse(slice_from_buf(&text), &read));
        buf_done(&text);
    }
}

Test(backup_format, a_sealed_file_opens_only_whole_and_with_its_key) {
    const struct backup_key key = {{1}}, other = {{2}};
    struct buf contents = {0}, file = {0}, read = {0};
    struct prng prng;
    prng_init(&prng, 1);
    for (uint8_t round = 0; round < 200; round++) {
        encode_u64(&contents, prng_next(&prng));
        backup_sealed_file_make(&key, (uint8_t[BACKUP_ID_BYTES]){round}, slice_from_buf(&contents),
                                &file);
        const struct slice whole = slice_from_buf(&file);
        const size_t at = prng_below(&prng, file.len);
        cr_assert_null(memmem(file.data, file.len, contents.data, sizeof(uint64_t)));
        cr_assert_eq(backup_sealed_file_open(&key, whole, &read), STATUS_OK);
        cr_assert(slice_equal(slice_from_buf(&read), slice_from_buf(&contents)));
        cr_assert_eq(backup_sealed_file_open(&other, whole, &read), STATUS_MISMATCH);
        cr_assert_neq(backup_sealed_file_open(&key, slice_make(file.data, at), &read), STATUS_OK);
        file.data[at] ^= 1;
        cr_assert_neq(backup_sealed_file_open(&key, whole, &read), STATUS_OK);
    }
    buf_done(&contents);
    buf_done(&file);
    buf_done(&read);
}
