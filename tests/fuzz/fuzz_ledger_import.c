/* Any bytes are refused with a reason, or are rows whose amounts and dates have one reading. */
#include <sys/mman.h>
#include <unistd.h>

#include "base/assert.h"
#include "layers/ledger/files/date.h"
#include "layers/ledger/files/number.h"
#include "layers/ledger/files/reader.h"
#include "layers/ledger/rows/rows.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* What needs no flag must be read alike under every flag that allows it. */
static void check_number(struct slice text) {
    struct import_number number;
    txn_amount amount, again;
    bool is_ambiguous;
    if (!import_number_parse(text, &number) ||
        import_number_value(&number, IMPORT_ANY_MARK, 3, &is_ambiguous, &amount))
        return;
    ASSERT(ledger_amount_fits(amount));
    for (unsigned mark = IMPORT_POINT; mark <= IMPORT_COMMA; mark++)
        ASSERT(import_number_value(&number, mark, 3, &is_ambiguous, &again) || again == amount);
}

static void check_date(struct slice text) {
    const struct import_zone zone = {IMPORT_ZONE_LOCAL};
    struct import_date date, again;
    bool needs_flag;
    uint64_t ms;
    const bool is_clear = !import_date_parse(text, IMPORT_ANY_ORDER, &needs_flag, &date);
    for (unsigned format = IMPORT_DMY; format <= IMPORT_EXCEL; format *= 2) {
        if (import_date_parse(text, format, &needs_flag, &again)) continue;
        ASSERT(!is_clear || format > IMPORT_YMD || again.shown_ms == date.shown_ms);
        ASSERT(import_date_moment(&again, &zone, &needs_flag, &ms) ||
               ms >= LEDGER_IMPORT_TIME_MS_MIN);
    }
}

static void check_words(struct slice text) {
    ASSERT(!import_words_say_unsettled(text) || text.len > 0);
    ASSERT(import_words_currency(text).len <= text.len);
    ASSERT(import_words_summary(text) == IMPORT_NO_SUMMARY || text.len > 0);
    ASSERT(!import_words_are_damaged(text) || !import_date_zone_is_unclear(text));
}

static void check_rows(int fd, bool is_statement, const char *encoding) {
    const struct import_reader_options options = {
        .encoding = encoding,
        .names = {.has_account = is_statement, .has_counter_account = is_statement}};
    struct import_reader reader;
    struct import_row row;
    struct buf error = {0};
    enum status status = import_reader_open(&reader, fd, &options, &error);
    if (status == STATUS_OK) status = import_reader_rewind(&reader, &error);
    while (status == STATUS_OK &&
           (status = import_reader_next(&reader, &error, &row)) == STATUS_OK) {
        ASSERT(row.line > 0 && (row.kind == IMPORT_WRONG_ROW) == (error.len > 0));
        buf_clear(&error);
        check_number(row.fields[IMPORT_AMOUNT]);
        check_date(row.fields[IMPORT_DATE]);
        for (size_t i = 0; i < reader.header_count && row.kind == IMPORT_ROW; i++)
            check_words(import_reader_field(&reader, i));
    }
    ASSERT((status == STATUS_NOT_FOUND) == (error.len == 0));
    import_reader_done(&reader);
    buf_done(&error);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const int fd = memfd_create("rows", MFD_CLOEXEC);
    check_number(slice_make(data, size));
    check_date(slice_make(data, size));
    ASSERT(pwrite(fd, data, size, 0) == (ssize_t)size);
    check_rows(fd, false, NULL);
    check_rows(fd, true, NULL);
    check_rows(fd, true, "windows-1252");
    ASSERT(close(fd) == 0);
    return 0;
}
