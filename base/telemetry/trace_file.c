#include "base/telemetry/trace_file.h"

#include <pthread.h>

#include "base/assert.h"
#include "base/containers/mailbox.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/telemetry/process.h"
#include "base/telemetry/rotating_file.h"

#define IDLE_US 60000000u /* any: a push and the close wake the writer */

METRICS_DEFINE(trace_file, TRACE_FILE_METRICS)

struct queued_trace {
    struct mailbox_item item;
    struct trace trace;
};

struct trace_file {
    struct trace_sink sink;
    struct mailbox *queue;
    pthread_t writer;
    /* ---- the writer's ---- */
    struct rotating_file file;
    struct otlp_resource resource;
    struct prng ids;
    bool failing; /* the last write failed, and was logged */
};

static void enqueue(struct trace_sink *sink, const struct trace *trace) {
    struct trace_file *file = CONTAINER_OF(sink, struct trace_file, sink);
    struct queued_trace *queued = MEMORY_NEW(struct queued_trace);
    queued->trace = *trace;
    if (mailbox_push(file->queue, MAILBOX_FIRST, &queued->item) == STATUS_OK) return;
    metric_add(&metric_trace_file_lost_total, 1);
    memory_free(queued);
}

static void write_trace(struct trace_file *file, const struct trace *trace) {
    struct buf line = {0}, error = {0};
    otlp_append_trace(&line, &file->resource, trace, &file->ids);
    bool failed =
        rotating_file_append(&file->file, slice_from_buf(&line), false, &error) != STATUS_OK;
    metric_add(failed ? &metric_trace_file_lost_total : &metric_trace_file_written_total, 1);
    if (failed && !file->failing)
        log_warn("traces_lost", "error=\"%.*s\" way_out=\"check the disk of --trace-file\"",
                 (int)error.len, (const char *)error.data);
    file->failing = failed;
    buf_done(&line);
    buf_done(&error);
}

static void write_queued(struct trace_file *file) {
    for (struct mailbox_item *item = mailbox_drain_all(file->queue); item;) {
        struct queued_trace *queued = CONTAINER_OF(item, struct queued_trace, item);
        item = item->next;
        write_trace(file, &queued->trace);
        memory_free(queued);
    }
}

static void *run_writer(void *ctx) {
    struct trace_file *file = ctx;
    process_name_thread("traces");
    for (bool last = false; !last;) {
        mailbox_wait(file->queue, IDLE_US);
        last = mailbox_closed(file->queue);
        write_queued(file);
    }
    return NULL;
}

enum status trace_file_open(const struct trace_file_config *config, struct buf *error,
                            struct trace_file **ret_file) {
    struct rotating_file rotating = {.bytes_max = config->bytes_max,
                                     .files_kept = TRACE_FILES_KEPT};
    buf_printf(&rotating.path, "%s", config->path);
    enum status status = rotating_file_append(&rotating, SLICE_EMPTY, false, error);
    if (status != STATUS_OK) {
        rotating_file_done(&rotating);
        return status;
    }
    struct trace_file *file = MEMORY_NEW(struct trace_file);
    *file = (struct trace_file){.sink.take = enqueue,
                                .queue = mailbox_new(TRACE_FILE_QUEUE_MAX, SIZE_MAX),
                                .file = rotating,
                                .resource = config->resource};
    prng_init(&file->ids, config->seed);
    if (pthread_create(&file->writer, NULL, run_writer, file) != 0)
        fatal("cannot start the trace file's thread; raise the limit on threads (ulimit -u)");
    trace_add_sink(&file->sink);
    *ret_file = file;
    return STATUS_OK;
}

void trace_file_close(struct trace_file *file) {
    if (!file) return;
    trace_remove_sink(&file->sink);
    mailbox_close(file->queue);
    ASSERT(pthread_join(file->writer, NULL) == 0);
    mailbox_free(file->queue);
    rotating_file_done(&file->file);
    memory_free(file);
}
