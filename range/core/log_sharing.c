/* When a replica's entries go to its worker's shared log (storage/shared_log.h). */
#include "range/core/core.h"

#include "storage/shared_log.h"

void range_log_unshare(struct range_replica *replica) {
    enum status status = shared_log_leave(&replica->host.log);
    if (status != STATUS_OK)
        range_worker_fatal(replica->worker, "write of the log", range_replica_id(replica), status);
}

static bool can_be_shared(const struct range_replica *replica, const struct raft_ready *ready) {
    const struct raft_log *log = &replica->host.log;
    if (ready->snapshot || ready->entries[0].id.index != log->last_index + 1) return false;
    if (log->tail.count + ready->entry_count > SHARED_LOG_ENTRIES_MAX) return false;
    for (uint32_t i = 0; i < ready->entry_count; i++) {
        size_t bytes = payload_slice(ready->entries[i].payload).len;
        if (!shared_log_fits(replica->worker->shared_log, bytes)) return false;
    }
    return true;
}

/* A range that has its batches to itself would save no row. */
static bool should_join(const struct range_replica *replica, bool has_company) {
    const struct raft_log *log = &replica->host.log;
    return has_company && !log->tail.shared && log->last_index >= log->tail.join_index;
}

void range_log_choose_rows(struct range_replica *replica, const struct raft_ready *ready,
                           bool has_company) {
    if (ready->entry_count == 0) return;
    if (!can_be_shared(replica, ready))
        range_log_unshare(replica);
    else if (should_join(replica, has_company))
        shared_log_join(replica->worker->shared_log, &replica->host.log);
}
