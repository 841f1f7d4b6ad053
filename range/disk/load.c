/* The table of a load (txn/load.h). It is made beside its worker, while the replica applies
 * nothing. The worker installs it, and reads it back like any other table. */
#include "range/disk/disk.h"

#include "base/memory.h"
#include "txn/load.h"

struct load_read {
    struct range_disk_read base;
    struct payload *payload; /* of the entry; one reference */
    struct slice command;    /* borrows from it */
    struct txn_load load;    /* the result */
};

static struct load_read *read_of(struct range_disk_read *base) {
    return CONTAINER_OF(base, struct load_read, base);
}

static void run(struct range_disk_read *base, uint32_t part) {
    const struct range_worker *worker = base->job.worker;
    struct load_read *read = read_of(base);
    const enum status status = txn_load_prepare(worker->store->engine, read->command, &read->load);
    if (status != STATUS_OK) range_worker_fatal(worker, "table of a load", base->range_id, status);
}

static void done(struct range_disk_read *base, struct range_replica *replica) {
    replica->apply.load = read_of(base)->load;
    read_of(base)->load = (struct txn_load){0};
}

static void read_free(struct range_disk_read *base) {
    txn_load_done(&read_of(base)->load);
    payload_unref(read_of(base)->payload);
    memory_free(read_of(base));
}

struct range_disk_read *range_load_new(const struct raft_entry *entry, struct slice command) {
    static const struct range_disk_read_type type = {run, done, read_free};
    struct load_read *read = MEMORY_NEW(struct load_read);
    *read = (struct load_read){.base = {.type = &type, .parts = 1},
                               .payload = payload_ref(entry->payload),
                               .command = command};
    return &read->base;
}

struct installation {
    const struct range_store *store;
    const struct txn_table *table;
    uint32_t mismatches;
};

static enum status read_back(void *ctx) {
    struct installation *installation = ctx;
    const enum status status =
        txn_table_read_back(installation->table, installation->store->engine);
    if (status != STATUS_MISMATCH ||
        range_installation_differs(installation->store, 0, &installation->mismatches))
        return status;
    return STATUS_CORRUPTION;
}

enum status range_load_install_take(struct range_worker *worker, struct txn_table *table) {
    struct installation installation = {.store = worker->store, .table = table};
    storage_ingest_set_check(table->ingest, read_back, &installation);
    const enum status status = storage_ingest_install(table->ingest, worker->apply.batch);
    txn_table_free(table);
    return status;
}
