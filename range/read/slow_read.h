/* What gets, scans and watches share when they need the disk (slow_read.c). Folder-private. */
#ifndef FLOTILLA_RANGE_READ_SLOW_READ_H
#define FLOTILLA_RANGE_READ_SLOW_READ_H

#include "range/disk/disk.h"
#include "range/read/internal.h"
#include "range/read/page.h"
#include "storage/mvcc.h"

/* Of its arena. Thousands may wait, and most have one short key. */
#define RANGE_SLOW_READ_BLOCK_BYTES 1008U

/* The owner sets `base`, `reply`, `arena`, `uncached` and `unpinned`. */
struct range_slow_read {
    struct range_disk_read base;
    struct range_reply reply;
    struct arena arena; /* of the question, and of the reply */
    bool uncached;      /* it reads much, once, and must not displace what is cached */
    bool unpinned;      /* it takes no snapshot, because the rows that it shows cannot change */
    struct range_session *session;
    struct storage_snapshot *snapshot;
    struct mvcc_reader reader; /* of the snapshot */
};

/* False: the pool has no room, and the client has been told BUSY. */
bool range_slow_read_admit(struct range_worker *worker, struct range_client *client,
                           uint64_t call_id);
void range_slow_read_submit(struct range_slow_read *read, struct range_replica *replica,
                            const struct range_client *client);
/* Any status but OK ends the process. */
void range_slow_read_require(const struct range_slow_read *read, const char *operation,
                             enum status status);
/* Sends `reply`; a range_disk_read_type.done. */
void range_slow_read_reply(struct range_disk_read *base, struct range_replica *replica);
void range_slow_read_done(struct range_slow_read *read);
/* Whether the page belongs to a long pass, which must not displace what is cached. */
bool range_slow_read_is_pass(const struct range_worker *worker, const struct range_scan *scan);
/* For each page that is sent. `disk_steps` is 0 if the engine's cache has answered it. */
void range_slow_read_note_page(const struct range_worker *worker, const struct range_scan *scan,
                               const struct range_reply *page, uint64_t disk_steps);

/* ---- counted.c ---- */

/* Of a scan that only counts, in the turn that checked its locks. */
struct range_count_key range_counted_key(const struct range_replica *replica,
                                         const struct range_scan *scan);
/* True: it has filled the reply's `count`, `more` and `resume`, which lasts until the next note. */
bool range_counted_find(const struct range_worker *worker, const struct range_count_key *key,
                        const struct range_scan *scan, struct range_reply *reply);
void range_counted_note(struct range_worker *worker, const struct range_count_key *key,
                        const struct range_scan *scan, const struct range_reply *reply);

/* ---- rows.c ---- */

/* Counts a page that is sent as work of its range. `replica` NULL: it has left this worker. */
void range_rows_count_page(struct range_replica *replica, const struct range_scan *scan,
                           const struct range_reply *page, uint64_t steps);

/* ---- scan_ahead.c ---- */

/* `reply` answers `scan`. Has the page behind it read, if that is likely to be asked for. */
void range_scan_ahead_begin(const struct range_replica *replica, const struct range_scan *scan,
                            const struct range_reply *reply);
/* True: a page that was read ahead answers the scan, in this turn or a later one. */
bool range_scan_ahead_serve(const struct range_replica *replica, const struct range_client *client,
                            const struct range_reply *reply, const struct range_scan *scan);

#endif
