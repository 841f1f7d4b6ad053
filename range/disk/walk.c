/* The walk of a command's guards (txn/intervals/walk.h), made beside its worker.
 *
 * The replica applies nothing meanwhile. Each read does one share of the walk and then queues anew,
 * so a walk of any length keeps no thread from the reads of other ranges. */
#include "range/disk/disk.h"

#include "base/assert.h"
#include "base/memory.h"
#include "txn/intervals/walk.h"

struct walk_read {
    struct range_disk_read base;
    struct txn_walk *walk; /* NULL: the replica has it back */
};

static struct walk_read *read_of(struct range_disk_read *base) {
    return CONTAINER_OF(base, struct walk_read, base);
}

static void run(struct range_disk_read *base, uint32_t part) {
    const struct range_worker *worker = base->job.worker;
    enum status status = txn_walk_on(read_of(base)->walk, worker->store->engine);
    if (status != STATUS_OK)
        range_worker_fatal(worker, "read for a log entry", base->range_id, status);
}

static void done(struct range_disk_read *base, struct range_replica *replica) {
    replica->apply.walk = read_of(base)->walk;
    read_of(base)->walk = NULL;
    if (!txn_walk_is_over(replica->apply.walk)) range_walk_submit(replica);
}

static void read_free(struct range_disk_read *base) {
    txn_walk_free(read_of(base)->walk);
    memory_free(read_of(base));
}

void range_walk_submit(struct range_replica *replica) {
    static const struct range_disk_read_type type = {run, done, read_free};
    ASSERT(replica->apply.held && replica->apply.walk);
    struct walk_read *read = MEMORY_NEW(struct walk_read);
    read->base = (struct range_disk_read){.type = &type, .parts = 1};
    read->walk = replica->apply.walk;
    replica->apply.walk = NULL;
    range_disk_submit(replica, RANGE_DISK_APPLY, &read->base);
}
