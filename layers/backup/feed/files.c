#include "layers/backup/feed/files.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/containers/list.h"
#include "base/json.h"
#include "base/memory.h"
#include "base/numbers.h"

#define FOLDER "changes/"
#define SUFFIX ".jsonl"
#define NUMBER_DIGITS 12
#define NUMBER_MAX UINT64_C(999999999999)
#define HEADER_BYTES_MAX 128u

struct files {
    struct backup_sink sink;
    struct backup_objects *objects;
    struct backup_line_style style;
    uint64_t last;        /* the highest number known to be taken; 0: none */
    uint64_t position_ts; /* of that file */
    uint64_t stored;      /* the number of our own last file */
    uint64_t missing;     /* a number that was taken, and whose file is gone; 0: none */
    /* While it looks for the last file: none lies above `bound`, and it lists above `probe`. */
    uint64_t bound, probe;

    const struct backup_feed_batch *batch;
    backup_sink_cb *cb;
    void *ctx;
    struct buf bytes, error;
};

struct file_name {
    char text[BACKUP_NAME_BYTES_MAX];
};

static backup_object_cb on_listed;

void backup_files_header_encode(struct buf *out, struct backup_files_header header) {
    buf_printf(out, "{\"format\":1,\"feed_id\":\"%" PRIu64 "\",\"position\":\"%" PRIu64 "\"}\n",
               header.feed_id, header.position_ts);
}

static uint64_t number_in(const cJSON *object, const char *name) {
    const char *digits = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, name));
    return digits ? strtoull(digits, NULL, 10) : 0;
}

bool backup_files_header_decode(struct slice bytes, struct backup_files_header *ret_header) {
    cJSON *object =
        cJSON_ParseWithLength((const char *)bytes.data, min_u64(bytes.len, HEADER_BYTES_MAX));
    const struct backup_files_header header = {number_in(object, "feed_id"),
                                               number_in(object, "position")};
    cJSON_Delete(object);
    struct buf again = {0};
    backup_files_header_encode(&again, header);
    const bool ours = slice_has_prefix(bytes, slice_from_buf(&again));
    buf_done(&again);
    if (ours) *ret_header = header;
    return ours;
}

static struct file_name name_of(uint64_t number) {
    struct file_name name;
    (void)snprintf(name.text, sizeof(name.text), FOLDER "%0*" PRIu64 SUFFIX, NUMBER_DIGITS, number);
    return name;
}

/* 0: not one of ours. */
static uint64_t number_of(const char *name) {
    const uint64_t number = strtoull(name + strlen(FOLDER), NULL, 10);
    return number <= NUMBER_MAX && strcmp(name, name_of(number).text) == 0 ? number : 0;
}

static void refuse(struct files *files) {
    buf_printf(&files->error, "; give the feed an empty location, with --new-sink");
    files->cb(files->ctx, STATUS_MISMATCH, buf_text(&files->error));
}

static void refuse_gap(struct files *files, uint64_t position_ts) {
    buf_printf(&files->error,
               "%s ends at version %" PRIu64 " and the feed is at %" PRIu64
               ", so changes would be missing. If the cluster still retains them, drop the feed "
               "with --forget, and run it with --after %" PRIu64 " and without --scan. To do "
               "without them, give it an empty location, with --new-sink",
               name_of(files->last).text, position_ts, files->batch->after_ts, position_ts);
    files->cb(files->ctx, STATUS_MISMATCH, buf_text(&files->error));
}

static bool failed(struct files *files, const struct backup_object_result *result) {
    if (result->status != STATUS_OK) files->cb(files->ctx, result->status, result->error);
    return result->status != STATUS_OK;
}

static void list_above(struct files *files, uint64_t number) {
    files->probe = number;
    files->objects->list(files->objects, FOLDER, name_of(number).text, on_listed, files);
}

static void find_last(struct files *files) {
    files->bound = NUMBER_MAX;
    list_above(files, files->last);
}

static void on_predecessor(void *ctx, const struct backup_object_result *result) {
    struct files *files = ctx;
    if (result->status == STATUS_NOT_FOUND)
        find_last(files);
    else
        files->cb(files->ctx, result->status, result->error);
}

static void on_put(void *ctx, const struct backup_object_result *result) {
    struct files *files = ctx;
    buf_done(&files->bytes);
    if (result->status != STATUS_EXISTS && failed(files, result)) return;
    files->last++;
    if (result->status == STATUS_EXISTS) {
        find_last(files);
        return;
    }
    /* The consumer may have passed this number, and deleted another writer's file. It deletes the
     * oldest first and keeps the newest, so then no file is before ours, and one is after it. */
    files->stored = files->last;
    files->objects->get(files->objects, name_of(files->last - 1).text, (struct backup_extent){0, 1},
                        on_predecessor, files);
}

static void put_next(struct files *files) {
    const struct backup_feed_batch *batch = files->batch;
    files->position_ts = max_u64(files->position_ts, max_u64(batch->after_ts, batch->resolved_ts));
    backup_files_header_encode(&files->bytes,
                               (struct backup_files_header){batch->feed_id, files->position_ts});
    backup_lines_of_batch(&files->bytes, batch, files->style);
    files->objects->put(files->objects, name_of(files->last + 1).text,
                        slice_from_buf(&files->bytes), on_put, files);
}

static void on_header(void *ctx, const struct backup_object_result *result) {
    struct files *files = ctx;
    struct backup_files_header header;
    if (result->status == STATUS_NOT_FOUND) { /* rightly so only if a later file exists */
        files->missing = files->last;
        find_last(files);
        return;
    }
    if (failed(files, result)) return;
    if (!backup_files_header_decode(result->bytes, &header) ||
        (header.feed_id != files->batch->feed_id && header.feed_id != files->batch->local_id)) {
        buf_printf(&files->error, "%s is not a file of this feed and cluster",
                   name_of(files->last).text);
        refuse(files);
    } else if (header.position_ts < files->batch->after_ts) {
        refuse_gap(files, header.position_ts);
    } else {
        files->position_ts = header.position_ts;
        put_next(files);
    }
}

static void check_last(struct files *files) {
    files->objects->get(files->objects, name_of(files->last).text,
                        (struct backup_extent){0, HEADER_BYTES_MAX}, on_header, files);
}

static void refuse_missing(struct files *files) {
    buf_printf(
        &files->error,
        "the feed's newest file, %s, is gone, so its consumer could miss what follows; bring "
        "it back, or give the feed an empty location, with --new-sink",
        name_of(files->last).text);
    files->cb(files->ctx, STATUS_MISMATCH, buf_text(&files->error));
}

static void go_on_after_last(struct files *files) {
    if (files->last == 0 && files->batch->continues)
        files->cb(files->ctx, STATUS_MISMATCH,
                  "the feed's earlier files are missing, so its consumer would miss what follows; "
                  "check that the volume is mounted, or add --new-sink to begin with file 1");
    else if (files->last == 0)
        put_next(files);
    else if (files->last == files->missing)
        refuse_missing(files);
    else if (files->last == files->stored)
        files->cb(files->ctx, STATUS_OK, NULL);
    else
        check_last(files);
}

static backup_object_cb on_next_probed;

/* A listing may trail the puts, so only a get shows that no later file exists. */
static void probe_next(struct files *files) {
    files->objects->get(files->objects, name_of(files->last + 1).text, (struct backup_extent){0, 1},
                        on_next_probed, files);
}

static void on_next_probed(void *ctx, const struct backup_object_result *result) {
    struct files *files = ctx;
    if (result->status == STATUS_NOT_FOUND) {
        go_on_after_last(files);
    } else if (!failed(files, result)) {
        files->last++;
        probe_next(files);
    }
}

/* A year has millions of files, so it bisects instead of listing them all. */
static void on_listed(void *ctx, const struct backup_object_result *result) {
    struct files *files = ctx;
    if (failed(files, result)) return;
    for (size_t i = 0; i < result->name_count; i++)
        files->last = max_u64(files->last, number_of(result->names[i]));
    if (!result->more) files->bound = max_u64(files->last, files->probe);
    if (result->more && files->last <= files->probe)
        files->objects->list(files->objects, FOLDER, result->names[result->name_count - 1],
                             on_listed, files);
    else if (files->last < files->bound)
        list_above(files, files->last + (files->bound - files->last) / 2);
    else
        probe_next(files);
}

static void write_batch(struct backup_sink *self, const struct backup_feed_batch *batch,
                        backup_sink_cb *cb, void *ctx) {
    struct files *files = CONTAINER_OF(self, struct files, sink);
    files->batch = batch;
    files->cb = cb;
    files->ctx = ctx;
    if (files->last == 0)
        find_last(files);
    else
        check_last(files);
}

static void cancel_write(struct backup_sink *self) {
    struct files *files = CONTAINER_OF(self, struct files, sink);
    files->objects->cancel(files->objects, files);
}

struct backup_sink *backup_files_sink_new(struct backup_objects *objects,
                                          struct backup_line_style style) {
    struct files *files = MEMORY_NEW(struct files);
    *files =
        (struct files){.sink = {write_batch, cancel_write}, .objects = objects, .style = style};
    return &files->sink;
}

void backup_files_sink_free(struct backup_sink *sink) {
    struct files *files = CONTAINER_OF(sink, struct files, sink);
    cancel_write(sink);
    buf_done(&files->bytes);
    buf_done(&files->error);
    memory_free(files);
}
