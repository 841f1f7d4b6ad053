/* Ends of the process: the disk has failed, or an entry cannot be applied. */
#include "range/core/core.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/log.h"
#include "raft/peer.h"
#include "range/metrics.h"

#define INSTALLATION_ATTEMPTS_MAX 3U

bool range_installation_differs(const struct range_store *store, uint64_t range_id,
                                uint32_t *mismatches) {
    ++*mismatches;
    metric_add(&metric_range_installation_mismatches_total, 1);
    log_error("range_installation_differs", "node=%" PRIu64 " range=%" PRIu64 " attempt=%" PRIu32,
              store->config.node_id, range_id, *mismatches);
    return *mismatches < INSTALLATION_ATTEMPTS_MAX;
}

void range_worker_fatal(const struct range_worker *worker, const char *operation, uint64_t range_id,
                        enum status status) {
    uint64_t node_id = worker->store->config.node_id;
    if (range_id != 0)
        fatal("node %" PRIu64 " range %" PRIu64 ": %s failed: %s (%s); the process stops because "
              "nothing may be assumed about the disk any more",
              node_id, range_id, operation, status_text(status), status_name(status));
    fatal("node %" PRIu64 ": %s failed: %s (%s); the process stops because nothing may be assumed "
          "about the disk any more",
          node_id, operation, status_text(status), status_name(status));
}

/* A replica that skipped what it cannot apply would have forked history. The entry was looked at
 * when it came, so this is what an earlier version let in, or what the disk has made of it. */
void range_apply_fail(const struct range_replica *replica, const struct raft_entry *entry,
                      const char *format, ...) {
    char why[512];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(why, sizeof(why), format, arguments); /* A long text is cut. */
    va_end(arguments);
    fatal("%s: log entry %" PRIu64 " of term %" PRIu64
          ", kind %s, %zu bytes, cannot be applied: %s; to skip it would fork history. Replace "
          "this replica (flotilla admin range move-replica) when the others are healthy",
          replica->log_prefix, entry->id.index, entry->id.term, raft_entry_kind_name(entry->kind),
          payload_slice(entry->payload).len, why);
}
