/* The log's thread. It has a file of its own, so that a program that only logs links no threads. */
#include <inttypes.h>
#include <pthread.h>

#include "base/log.h"
#include "base/memory.h"
#include "base/telemetry/log_output.h"

static void *write_for_ever(void *ctx) {
    for (;;) {
        uint64_t dropped = log_output_write_queue();
        if (dropped > 0)
            log_warn("log_lines_dropped",
                     "count=%" PRIu64 " advice=\"check the reader of standard error\"", dropped);
    }
    return NULL;
}

enum status log_output_start(struct buf *error) {
    if (log_output_is_file()) return STATUS_OK;
    pthread_t thread;
    int failure = pthread_create(&thread, NULL, write_for_ever, NULL);
    if (failure != 0) {
        buf_printf(error, "the log's thread cannot start: %s; raise the limit of threads",
                   strerror(failure));
        return STATUS_IO;
    }
    (void)pthread_setname_np(thread, "log"); /* the name is only for people */
    (void)pthread_detach(thread);            /* it is joinable, so this cannot fail */
    log_output_open_queue(memory_alloc(2 * LOG_QUEUE_BYTES_MAX));
    return STATUS_OK;
}
