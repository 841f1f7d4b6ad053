/* Reading the disk beside the workers.
 *
 * A worker reads `store->cached` (storage/view.h). When that says BUSY, the worker hands the read
 * to the store's pool and goes on. The pool's threads run its parts, several at once, and a later
 * turn of the same worker gets the result. */
#ifndef FLOTILLA_RANGE_DISK_H
#define FLOTILLA_RANGE_DISK_H

#include "range/disk/crowd.h"
#include "range/inbox/inbox.h"
#include "txn/pins.h"

struct range_disk_read;

struct range_disk_read_type {
    /* On a thread of the pool, once for each part. It may touch only the engine and the read. An
     * engine that fails ends the process (range_worker_fatal). */
    void (*run)(struct range_disk_read *read, uint32_t part);
    /* In a turn of the worker, after the last part. `replica` is NULL for a client's read. It is
     * not called if the replica has gone or given the read up, nor after the store has stopped. */
    void (*done)(struct range_disk_read *read, struct range_replica *replica);
    /* Always, in the end. */
    void (*free)(struct range_disk_read *read);
};

/* The owner sets the first three fields, and embeds it in what the read needs. */
struct range_disk_read {
    const struct range_disk_read_type *type;
    uint32_t parts;
    _Atomic size_t bytes; /* that it holds: at first, and as its parts add results */

    struct range_job job; /* its worker, and its way back there */
    uint64_t range_id;
    enum range_disk_purpose purpose;
    size_t queued_bytes, finished_bytes; /* what the pool has counted for it */
    uint32_t started, finished;          /* parts */
    uint64_t ticket, queued_us;
    struct list_node in_open, in_lane;
};

/* ---- fetch.c ---- */

struct range_fetch;

/* Reads from `view` whatever applying will read for the want. On a thread of the pool. */
typedef enum status range_fetch_fn(const struct range_store *store, struct storage_engine *view,
                                   const struct txn_want *want);

struct range_fetch *range_fetch_new(const struct range_store *store, range_fetch_fn *read);
/* The pins of its wants, which the replica gets with the rows. */
void range_fetch_take_pins(struct range_fetch *fetch, struct txn_pins *pins);
/* Copies the want, and returns how many there are. */
size_t range_fetch_add(struct range_fetch *fetch, const struct txn_want *want);
/* The replica is held, and all that it has applied is in the engine. The pool takes the fetch. */
void range_fetch_submit(struct range_replica *replica, struct range_fetch *fetch);

/* ---- walk.c ---- */

/* Likewise. The pool takes `replica->apply.walk`, which the replica gets back when it is over. */
void range_walk_submit(struct range_replica *replica);

/* ---- load.c ---- */

/* Of a command of the entry, to be submitted likewise. Its result is `replica->apply.load`. */
struct range_disk_read *range_load_new(const struct raft_entry *entry, struct slice command);
/* On the worker, together with the batch of its round. */
enum status range_load_install_take(struct range_worker *worker,
                                    struct txn_table *table) MUST_CHECK;

/* ---- log_read.c ---- */

/* raft_storage.at_hand of a replica's host. */
bool range_disk_log_at_hand(void *host, uint64_t first, uint64_t last, size_t max_bytes);

/* ---- pool.c ---- */

struct range_disk_pool *range_disk_pool_new(const struct range_store_config *config);
void range_disk_pool_stop(struct range_disk_pool *pool);
/* Before the workers are freed; no thread runs any more. */
void range_disk_pool_free(struct range_disk_pool *pool);

/* Whether the queue has room for a client's read. If not, the client is told BUSY. */
bool range_disk_admits(const struct range_worker *worker);
/* Whether the pool is at work, under half full, and waits for neither the disk nor its queue. */
bool range_disk_is_quick(const struct range_worker *worker);
/* A client's read, which needs nothing of its replica any more. The pool takes it. */
void range_disk_submit_for_client(struct range_worker *worker, uint64_t range_id,
                                  struct range_disk_read *read);
/* A replica has one read per purpose, so there is always room. The read is in
 * replica->disk_reads until it is done; whoever clears that place gives the read up. */
void range_disk_submit(struct range_replica *replica, enum range_disk_purpose purpose,
                       struct range_disk_read *read);
bool range_disk_reads_for(const struct range_replica *replica);
/* Wakes a thread for what was submitted. Once per phase of a turn is cheaper than once per read. */
void range_disk_flush(struct range_worker *worker);

/* Reads are numbered. All that were submitted so far have a lower ticket than this one. */
uint64_t range_disk_ticket(struct range_disk_pool *pool);
bool range_disk_done_before(struct range_disk_pool *pool, uint64_t ticket);

/* The two halves of a thread's work, for a simulator that lets time pass between them. */
struct range_disk_part {
    struct range_disk_read *read;
    uint32_t index;
};
bool range_disk_has_part(struct range_disk_pool *pool);
bool range_disk_take_part(struct range_disk_pool *pool, struct range_disk_part *ret_part);
void range_disk_run_part(struct range_disk_pool *pool, struct range_disk_part part);
void range_disk_report(struct range_disk_pool *pool, struct range_crowd_time time);

#endif
