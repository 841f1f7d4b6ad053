/* Any bytes as the input of `flotilla import`, in each format: they give rows within the limits, on
 * ascending lines, and end well or with a sentence. Going on at the last row gives that row. */
#include <sys/mman.h>
#include <unistd.h>

#include "base/assert.h"
#include "cmd/rows/key_prefix.h"
#include "cmd/rows/row_reader.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct last_row {
    uint64_t count, line;
    struct export_tally content;
};

/* Each key is an element of a tuple, unless it is too large. */
static void pack_key(struct json_row *row) {
    struct buf error = {0};
    const size_t len = row->key.len;
    const enum status status =
        key_prefix_apply(&(struct key_prefix){.is_tuple = true}, row, &error);
    ASSERT(status == STATUS_OK || len > 600);
    buf_done(&error);
}

static struct last_row read_all(int fd, const struct row_reader_options *options) {
    struct row_reader reader;
    struct last_row last = {0};
    struct buf error = {0};
    enum status status;
    ASSERT(lseek(fd, 0, SEEK_SET) == 0);
    row_reader_init(&reader, fd, options);
    while ((status = row_reader_next(&reader, &error)) == STATUS_OK) {
        if (!reader.has_row) continue;
        ASSERT(json_row_check(&reader.row, &error) == STATUS_OK);
        ASSERT(last.line < reader.first_line && reader.first_line < reader.next_line);
        last = (struct last_row){.count = last.count + 1, .line = reader.first_line};
        export_tally_add(&last.content, slice_from_buf(&reader.row.key),
                         slice_from_buf(&reader.row.value));
        pack_key(&reader.row);
    }
    ASSERT((status == STATUS_NOT_FOUND) == (error.len == 0));
    row_reader_done(&reader);
    buf_done(&error);
    return last;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct row_reader_options formats[] = {
        {.format = ROW_FORMAT_ANY},
        {.format = ROW_FORMAT_TABLE},
        {.format = ROW_FORMAT_ANY, .encoding = "windows-1252"},
        {.format = ROW_FORMAT_TABLE, .encoding = "UTF-16BE"},
        {.format = ROW_FORMAT_ETCD},
        {.format = ROW_FORMAT_LIKELY_TABLE, .csv.names.key = "k"},
        {.format = ROW_FORMAT_LIKELY_TABLE, .csv.names.whole = true},
        {.format = ROW_FORMAT_JSON, .csv.names.key = "k"},
        {.format = ROW_FORMAT_TABLE, .csv = {.prefers_tab = true, .no_header = true}},
        {.format = ROW_FORMAT_LIKELY_TABLE, .csv.names = {"k", "v"}},
        {.format = ROW_FORMAT_LIKELY_TABLE,
         .csv = {.quoting = CSV_QUOTING_UNKNOWN, .names = {"k,l", "v"}}},
        {.format = ROW_FORMAT_TABLE, .csv.quoting = CSV_QUOTING_OFF},
        {.format = ROW_FORMAT_TABLE,
         .csv = {.delimiter = ',', .no_header = true, .columns = "k,l,v", .names.key = "l,k"}}};
    int fd = memfd_create("rows", MFD_CLOEXEC);
    ASSERT(fd >= 0 && write(fd, data, size) == (ssize_t)size);
    for (size_t i = 0; i < sizeof(formats) / sizeof(formats[0]); i++) {
        struct last_row all = read_all(fd, &formats[i]);
        if (all.count == 0) continue;
        formats[i].from_line = all.line;
        struct last_row rest = read_all(fd, &formats[i]);
        ASSERT(rest.count == 1 && rest.line == all.line);
        ASSERT(rest.content.checksum == all.content.checksum);
    }
    (void)close(fd); /* a file in memory */
    return 0;
}
