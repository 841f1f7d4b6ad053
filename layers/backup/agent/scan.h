/* Turns the export of one coverage into pieces, within the rate limit. A batch ends only between
 * two keys, because the catalog cannot describe a part of a key's rows. */
#ifndef FLOTILLA_BACKUP_AGENT_SCAN_H
#define FLOTILLA_BACKUP_AGENT_SCAN_H

#include "layers/backup/agent/batches.h"
#include "router/export.h"

/* Zeroed except `batches` is ready for use, for one coverage after the other. */
struct agent_scan {
    struct agent_batches *batches;
    struct router_export *export; /* NULL: no scan is under way */
    /* The keys that no piece has yet. After a scan, none are left if the two are equal. */
    struct buf begin, end;
    uint64_t after_ts, until_ts;
    bool brief;          /* it ends at `seal_at_us`, wherever it has got to */
    uint64_t seal_at_us; /* a slow scan stores its progress then */
    bool has_page;
    struct decoder rows; /* what is left of the page */
    struct slice next_key;
    struct backup_piece_writer *writer; /* NULL: the piece has no row yet */
    struct buf last_key;                /* of the writer */
    struct agent_batch *batch;          /* not NULL: a piece has ended among the rows of a key */
    struct buf trouble;
};

void agent_scan_start(struct agent_scan *scan, const struct backup_coverage *coverage, bool brief);
void agent_scan_tick(struct agent_scan *scan);
/* Drops what is not sealed. */
void agent_scan_done(struct agent_scan *scan);

#endif
