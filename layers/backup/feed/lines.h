/* What consumers of a feed read (docs/backup/feeds.md). Versions are strings, because they exceed
 * 2^53.
 *
 *   {"key":"a","value":"1","version":"471411917979648003","deleted":false}
 *   {"key":"b","version":"471411917979648005","deleted":true,"expired":true,
 *    "expires_at_ms":1798293754250}
 *   {"resolved":"471411917979648010"}
 */
#ifndef FLOTILLA_BACKUP_FEED_LINES_H
#define FLOTILLA_BACKUP_FEED_LINES_H

#include "layers/backup/feed/sink.h"

struct backup_line_style {
    bool hex;      /* text is written in hexadecimal, too */
    bool previous; /* with the version and value that an event replaces */
    bool ledger;   /* a ledger's rows come as fields, or not at all (ledger_lines.h) */
    bool raw;      /* with `ledger`: the fields are only added, and no row or value is left out */
};

/* These three append no newline, and nothing for a row that the style leaves out. */
void backup_line_of_event(struct buf *out, const struct range_event *event,
                          struct backup_line_style style);
void backup_line_in_batch(struct buf *out, const struct backup_feed_batch *batch, size_t index,
                          struct backup_line_style style);
void backup_line_of_mark(struct buf *out, uint64_t resolved_ts);
void backup_lines_of_batch(struct buf *out, const struct backup_feed_batch *batch,
                           struct backup_line_style style);

#endif
