#include "cmd/rows/export_frame.h"

#include <endian.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/codec.h"
#include "base/hex.h"
#include "base/json.h"

#define HEADER_NAME "flotilla_export"
#define END_NAME "flotilla_export_end"
#define FORMAT_VERSION 1

void export_tally_add(struct export_tally *tally, struct slice key, struct slice value) {
    tally->rows++;
    tally->checksum = checksum64_seeded(value, checksum64_seeded(key, tally->checksum));
}

static void add_number(uint64_t *checksum, uint64_t number) {
    const uint64_t bytes = htole64(number);
    if (number > 0) *checksum = checksum64_seeded(slice_make(&bytes, sizeof(bytes)), *checksum);
}

void export_tally_add_version(struct export_tally *tally, uint64_t version) {
    add_number(&tally->versions, version);
}

void export_tally_add_view(struct export_tally *tally, const struct json_row_view *row) {
    export_tally_add(tally, row->key, row->value);
    add_number(&tally->checksum, row->deadline_ms);
    export_tally_add_version(tally, row->version);
}

void export_tally_add_row(struct export_tally *tally, const struct json_row *row) {
    export_tally_add_view(tally, &(struct json_row_view){slice_from_buf(&row->key),
                                                         slice_from_buf(&row->value), row->version,
                                                         row->deadline_ms});
}

void export_frame_append_header(struct buf *out) {
    buf_append(out, SLICE_LITERAL(EXPORT_FRAME_HEADER));
}

static void append_end_members(struct buf *out, struct export_tally tally, uint64_t as_of) {
    buf_printf(out,
               "{\"" END_NAME "\":%d,\"rows\":%" PRIu64 ",\"checksum\":\"%016" PRIx64
               "\",\"as_of\":\"%" PRIu64 "\"",
               FORMAT_VERSION, tally.rows, tally.checksum, as_of);
    if (tally.versions != 0) buf_printf(out, ",\"versions\":\"%016" PRIx64 "\"", tally.versions);
}

void export_frame_append_end(struct buf *out, struct export_tally tally, uint64_t as_of) {
    append_end_members(out, tally, as_of);
    buf_printf(out, "}\n");
}

void export_frame_append_cut_end(struct buf *out, struct export_tally tally, uint64_t as_of) {
    append_end_members(out, tally, as_of);
    buf_printf(out, ",\"cuts_ledger\":true}\n");
}

static bool read_checksum(const cJSON *member, uint64_t *ret_checksum) {
    const char *digits = cJSON_GetStringValue(member);
    return digits && hex_is_lower_case(slice_from_text(digits)) &&
           hex_parse_id(slice_from_text(digits), ret_checksum);
}

static bool read_tally(const cJSON *end, struct export_tally *ret_tally) {
    const cJSON *rows = cJSON_GetObjectItemCaseSensitive(end, "rows");
    const cJSON *versions = cJSON_GetObjectItemCaseSensitive(end, "versions");
    if (!cJSON_IsNumber(rows) || rows->valuedouble < 0 ||
        rows->valuedouble > (double)JSON_NUMBER_MAX)
        return false;
    *ret_tally = (struct export_tally){.rows = (uint64_t)rows->valuedouble};
    return read_checksum(cJSON_GetObjectItemCaseSensitive(end, "checksum"), &ret_tally->checksum) &&
           (!versions || read_checksum(versions, &ret_tally->versions));
}

static enum status read_frame(const cJSON *object, struct slice rest, struct buf *error,
                              struct export_frame *ret_frame) {
    const cJSON *end = cJSON_GetObjectItemCaseSensitive(object, END_NAME);
    const cJSON *version = end ? end : cJSON_GetObjectItemCaseSensitive(object, HEADER_NAME);
    struct export_frame frame = {.is_end = end != NULL};
    if (!version) return STATUS_NOT_FOUND;
    while (rest.len > 0 && (rest.data[rest.len - 1] == ' ' || rest.data[rest.len - 1] == '\t'))
        rest.len--;
    if (!cJSON_IsNumber(version) || version->valuedouble != FORMAT_VERSION) {
        buf_printf(error, "the export has a format that this release does not know; import it "
                          "with the release that wrote it");
        return STATUS_INVALID;
    }
    if (rest.len > 0 || (end && !read_tally(object, &frame.tally))) {
        buf_printf(error, "the %s of the export is damaged", end ? "end" : "header");
        return STATUS_INVALID;
    }
    const char *as_of = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, "as_of"));
    if (as_of) frame.as_of = strtoull(as_of, NULL, 10);
    frame.cuts_ledger = cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(object, "cuts_ledger"));
    *ret_frame = frame;
    return STATUS_OK;
}

enum status export_frame_parse(struct slice line, struct buf *error,
                               struct export_frame *ret_frame) {
    const char *text = (const char *)line.data, *stop = text;
    if (line.len == 0 || !memmem(text, line.len, HEADER_NAME, strlen(HEADER_NAME)))
        return STATUS_NOT_FOUND;
    cJSON *object = cJSON_ParseWithLengthOpts(text, line.len, &stop, false);
    enum status status = STATUS_NOT_FOUND;
    if (cJSON_IsObject(object))
        status = read_frame(object, slice_make(stop, line.len - (size_t)(stop - text)), error,
                            ret_frame);
    cJSON_Delete(object);
    return status;
}
