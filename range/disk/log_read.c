/* Log entries that have left the Raft core's memory and the engine's cache: for a follower that is
 * behind, or for applying after a restart or a backlog. The core waits for them (raft.h,
 * raft_storage.at_hand), and goes on with everything else. */
#include "range/disk/disk.h"

#include "base/memory.h"

struct log_read {
    struct range_disk_read base;
    struct raft_log log; /* with a snapshot of its own */
    struct raft_host_run run;
    uint64_t term; /* within one term, the entries that the core asks for are not replaced */
};

static struct log_read *log_read_of(struct range_disk_read *base) {
    return CONTAINER_OF(base, struct log_read, base);
}

static void run(struct range_disk_read *base, uint32_t part) {
    struct log_read *read = log_read_of(base);
    enum status status = raft_host_run_read(&read->run, &read->log);
    if (status != STATUS_OK)
        range_worker_fatal(base->job.worker, "log read", base->range_id, status);
    atomic_store(&base->bytes, read->run.bytes);
}

static void done(struct range_disk_read *base, struct range_replica *replica) {
    struct log_read *read = log_read_of(base);
    if (replica->life != RANGE_ACTIVE) return;
    if (raft_term(replica->raft) == read->term) raft_host_take_run(&replica->host, &read->run);
    raft_ask_again(replica->raft);
    range_replica_touch(replica);
}

static void log_read_free(struct range_disk_read *base) {
    struct log_read *read = log_read_of(base);
    storage_snapshot_free(read->log.engine, read->log.snapshot);
    raft_host_run_done(&read->run);
    memory_free(read);
}

bool range_disk_log_at_hand(void *host, uint64_t first, uint64_t last, size_t max_bytes) {
    static const struct range_disk_read_type type = {run, done, log_read_free};
    struct range_replica *replica = CONTAINER_OF(host, struct range_replica, host);
    struct range_store *store = replica->worker->store;
    struct raft_host_run wanted = raft_host_run_make(host, first, last, max_bytes);
    enum status status = raft_host_run_probe(host, &wanted, store->cached);
    if (status == STATUS_OK) return true;
    if (status != STATUS_BUSY)
        range_worker_fatal(replica->worker, "log read", range_replica_id(replica), status);
    if (replica->disk_reads[RANGE_DISK_LOG]) return false;
    struct log_read *read = MEMORY_NEW(struct log_read);
    read->base = (struct range_disk_read){.type = &type, .parts = 1};
    read->log = replica->host.log;
    read->log.snapshot = storage_snapshot_new(store->engine);
    read->run = wanted;
    read->term = raft_term(replica->raft);
    range_disk_submit(replica, RANGE_DISK_LOG, &read->base);
    return false;
}
