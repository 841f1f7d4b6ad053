/* A client's read that goes to the disk pool whole, because the engine has not cached it.
 *
 * It takes a snapshot of the engine in the turn that checked lease and locks. So it shows what it
 * would have shown at once, whatever becomes of the replica meanwhile. The engine hears of no later
 * safe point until the read is done (gc/forget.c). */
#include "range/read/slow_read.h"

#include "range/caches/caches.h"
#include "range/requests/requests.h"

bool range_slow_read_admit(struct range_worker *worker, struct range_client *client,
                           uint64_t call_id) {
    bool admitted = range_disk_admits(worker);
    if (!admitted) range_refuse(worker, client, call_id, RANGE_REPLY_BUSY);
    return admitted;
}

void range_slow_read_submit(struct range_slow_read *read, struct range_replica *replica,
                            const struct range_client *client) {
    struct storage_engine *engine = replica->worker->store->engine;
    read->reply.short_keys = client->takes_short_keys; /* `client` may be gone by the answer */
    read->session = client->session;
    read->session->retain(read->session);
    if (!read->unpinned)
        read->snapshot =
            read->uncached ? storage_snapshot_new_uncached(engine) : storage_snapshot_new(engine);
    read->reader = (struct mvcc_reader){.engine = engine, .snapshot = read->snapshot};
    atomic_store(&read->base.bytes, read->arena.used_bytes);
    range_disk_submit_for_client(replica->worker, range_replica_id(replica), &read->base);
}

void range_slow_read_require(const struct range_slow_read *read, const char *operation,
                             enum status status) {
    if (status != STATUS_OK)
        range_worker_fatal(read->base.job.worker, operation, read->base.range_id, status);
}

void range_slow_read_reply(struct range_disk_read *base, struct range_replica *replica) {
    struct range_slow_read *read = CONTAINER_OF(base, struct range_slow_read, base);
    struct range_worker *worker = base->job.worker;
    struct range_client *client = range_client_get(worker, read->session);
    range_client_reply(worker, client, &read->reply);
    range_client_put(worker, client);
}

void range_slow_read_done(struct range_slow_read *read) {
    storage_snapshot_free(read->reader.engine, read->snapshot);
    read->session->release(read->session);
    arena_done(&read->arena);
}

static struct range_pass_page pass_page_of(const struct range_scan *scan) {
    return (struct range_pass_page){.from = scan->reverse ? scan->end : scan->start,
                                    .at = scan->is_snapshot ? scan->at : 0};
}

bool range_slow_read_is_pass(const struct range_worker *worker, const struct range_scan *scan) {
    return range_passes_bypass_cache(worker->store->passes, pass_page_of(scan));
}

void range_slow_read_note_page(const struct range_worker *worker, const struct range_scan *scan,
                               const struct range_reply *page, uint64_t disk_steps) {
    const struct slice last_bound = scan->reverse ? scan->start : scan->end;
    range_passes_note(worker->store->passes, pass_page_of(scan),
                      page->more ? page->resume : last_bound, disk_steps);
}
