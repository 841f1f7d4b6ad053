/* Makes a feed's sink of a writer that blocks, by running it on a thread of its own. */
#ifndef FLOTILLA_BACKUP_IO_SINK_THREADED_H
#define FLOTILLA_BACKUP_IO_SINK_THREADED_H

#include "layers/backup/feed/lines.h"
#include "rpc/grpc/loop.h"

#define BACKUP_WRITER_POLL_MS 100 /* how often a writer that waits looks at `cancelled` */

/* An implementation has this as its first member. */
struct backup_writer {
    /* As backup_sink.write. Fails with a sentence. */
    enum status (*write)(struct backup_writer *self, const struct backup_feed_batch *batch,
                         const _Atomic bool *cancelled, struct buf *error);
    void (*close)(struct backup_writer *self);
    _Atomic uint64_t progress; /* rises whenever the receiver takes a part of a batch */
    uint64_t offset;           /* for backup_sink.offset; a write sets it */
};

/* The sink owns the writer. Both are for the loop's thread. */
struct backup_sink *backup_threaded_sink_new(struct rpc_loop *loop, struct backup_writer *writer);
void backup_threaded_sink_free(struct backup_sink *sink);

#endif
