#include "layers/backup/io/sink/threaded.h"

#include "base/memory.h"
#include "layers/backup/io/blocking.h"

struct threaded {
    struct backup_sink sink;
    struct backup_writer *writer;
    struct backup_blocking *blocking;

    struct backup_blocking_call call;
    const struct backup_feed_batch *batch;
    backup_sink_cb *cb;
    enum status status;
    struct buf error;
};

static void run_write(struct backup_blocking_call *call, uint32_t thread_idx) {
    struct threaded *threaded = CONTAINER_OF(call, struct threaded, call);
    threaded->status = threaded->writer->write(threaded->writer, threaded->batch, &call->cancelled,
                                               &threaded->error);
}

static void complete_write(struct backup_blocking_call *call) {
    struct threaded *threaded = CONTAINER_OF(call, struct threaded, call);
    threaded->sink.offset = threaded->writer->offset;
    if (!call->cancelled) threaded->cb(call->owner, threaded->status, buf_text(&threaded->error));
}

static void write_batch(struct backup_sink *self, const struct backup_feed_batch *batch,
                        backup_sink_cb *cb, void *ctx) {
    struct threaded *threaded = CONTAINER_OF(self, struct threaded, sink);
    threaded->batch = batch;
    threaded->cb = cb;
    threaded->call.owner = ctx;
    backup_blocking_submit(threaded->blocking, &threaded->call);
}

static void cancel_write(struct backup_sink *self) {
    struct threaded *threaded = CONTAINER_OF(self, struct threaded, sink);
    backup_blocking_cancel(threaded->blocking, threaded->call.owner);
}

struct backup_sink *backup_threaded_sink_new(struct rpc_loop *loop, struct backup_writer *writer) {
    struct threaded *threaded = MEMORY_NEW(struct threaded);
    *threaded = (struct threaded){.sink = {write_batch, cancel_write},
                                  .writer = writer,
                                  .blocking = backup_blocking_new(loop, 1),
                                  .call = {.run = run_write, .done = complete_write}};
    return &threaded->sink;
}

void backup_threaded_sink_free(struct backup_sink *sink) {
    struct threaded *threaded = CONTAINER_OF(sink, struct threaded, sink);
    backup_blocking_free(threaded->blocking);
    threaded->writer->close(threaded->writer);
    buf_done(&threaded->error);
    memory_free(threaded);
}
