/* The durable side of a Raft group's member: its log and hard state in an engine. For every owner
 * of a Raft core: the core itself knows no engine. The owner takes the ready works and writes the
 * batches; what of a work goes into them, and what may be found after a crash, is decided here.
 *
 * Invariants, once the batches are written:
 *   H1  truncated <= applied <= log.last_index, and log.first_index == truncated.index + 1.
 *   H2  Term and vote are written when they change, and the commit index with entries behind a
 *       committed change of the configuration. Otherwise it is not worth a write of its own: what
 *       is applied was committed, and the next append brings the rest.
 *   H3  Entries up to the applied index are the same on every member for ever: none is replaced.
 *
 * One host per member, not thread-safe. It stays where it is while its core lives. */
#ifndef FLOTILLA_RAFT_HOST_HOST_H
#define FLOTILLA_RAFT_HOST_HOST_H

#include "raft/raft.h"
#include "storage/raft_log.h"

/* A run of entries and the term before it, which another thread reads for the core. */
struct raft_host_run {
    struct raft_log_id previous; /* term 0: yet to be read */
    uint64_t last;               /* that is wanted; up to `previous`: none is */
    size_t bytes_max, bytes;     /* of the payloads */
    struct raft_entry *entries;  /* owned */
    uint32_t count;
};

struct raft_host {
    struct raft_log log;
    /* In the owner's apply state, as the engine holds it: the last entry that is applied, and the
     * last one that is no longer in the log. */
    const struct raft_log_id *applied, *truncated;
    struct raft_hard_state written; /* on its way to the disk or there */
    uint64_t conf_entry;            /* index of the last entry that may change the configuration */
    struct raft_host_run run;       /* answers the core until the next work is put */
};

/* Of a group that has nothing on disk yet. Both positions outlive the host. */
void raft_host_init(struct raft_host *host, struct storage_engine *engine, uint64_t group,
                    const struct raft_log_id *applied, const struct raft_log_id *truncated);

/* Birth: an empty log behind `truncated`, and the hard state. The owner's apply state has to be in
 * the same batch. */
void raft_host_put_birth(struct raft_host *host, struct storage_batch *batch,
                         const struct raft_hard_state *hard_state);

/* Restart: after raft_log_open. NOT_FOUND: none was written. CORRUPTION, UNSUPPORTED, IO. */
enum status raft_host_read_hard_state(const struct raft_host *host,
                                      struct raft_hard_state *ret_hard_state) MUST_CHECK;
/* Whether log, hard state and the owner's apply state are of one moment. They were written
 * together; what does not fit together was damaged since. Effects are written only for entries that
 * are durable, so the applied index is never ahead of the log. */
bool raft_host_consistent(const struct raft_host *host, const struct raft_hard_state *hard_state);

/* What raft_new is to begin with: what is applied was committed, though the commit index on disk
 * may lag (H2). To be called at every start, before the first work. */
struct raft_hard_state raft_host_start(struct raft_host *host,
                                       const struct raft_hard_state *hard_state);

/* The log as the Raft core sees it; its ctx is `host`. The core asks only for what was reported
 * durable, so nothing here reads a batch that is not written. `snapshot`: as in struct
 * raft_storage.
 */
struct raft_storage raft_host_storage(struct raft_host *host,
                                      enum status (*snapshot)(void *ctx, uint64_t to,
                                                              struct raft_snapshot *ret_snapshot));

/* ---- for an owner that must not wait for the disk (raft_storage.at_hand) ---- */
struct raft_host_run raft_host_run_make(const struct raft_host *host, uint64_t first, uint64_t last,
                                        size_t max_bytes);
/* OK: the host has that run, or `cached` has (storage/view.h). BUSY: neither has. */
enum status raft_host_run_probe(const struct raft_host *host, const struct raft_host_run *run,
                                struct storage_engine *cached) MUST_CHECK;
/* From a copy of the log, on any thread. Errors as raft_log_read. */
enum status raft_host_run_read(struct raft_host_run *run, const struct raft_log *log) MUST_CHECK;
/* The entries must still be those of the log. Leaves `run` empty. */
void raft_host_take_run(struct raft_host *host, struct raft_host_run *run);
void raft_host_run_done(struct raft_host_run *run); /* also of host->run, when the core goes */

/* Entries and hard state of a ready work. The log was restarted before if the work has a snapshot
 * (raft_log_reset). `scratch` is overwritten. Returns the bytes that the entries take in the log.
 */
size_t raft_host_put_work(struct raft_host *host, struct storage_batch *batch,
                          const struct raft_ready *ready, struct buf *scratch);

/* Cuts the log up to and including `index`, which is in it and applied. The owner's apply state
 * gets *ret_truncated in the same batch. Errors: of reading the entry, whose term is asked for
 * later. */
enum status raft_host_compact(struct raft_host *host, struct storage_batch *batch, uint64_t index,
                              struct raft_log_id *ret_truncated) MUST_CHECK;

#endif
