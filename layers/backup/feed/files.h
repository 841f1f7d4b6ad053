/* A sink that stores each batch as one object, changes/<12 digits>.jsonl.
 *
 * A number is taken by a put-if-absent, after the number before it exists. The numbers are thus the
 * order, with no gaps, even while a process that was replaced still writes: it only adds repeats.
 *
 * The first line of a file is its header. The newest header is read before every put, to refuse the
 * files of another feed, and a location in which the new file would follow a gap.
 *
 *   {"format":1,"feed_id":"1234","position":"471411917979648003"}
 */
#ifndef FLOTILLA_BACKUP_FEED_FILES_H
#define FLOTILLA_BACKUP_FEED_FILES_H

#include "layers/backup/feed/lines.h"
#include "layers/backup/objects.h"

/* `objects` must repeat failed calls (retrying.h), and outlive the sink. */
struct backup_sink *backup_files_sink_new(struct backup_objects *objects,
                                          struct backup_line_style style);
void backup_files_sink_free(struct backup_sink *sink);

struct backup_files_header {
    uint64_t feed_id;
    uint64_t position_ts; /* the highest position of the feed in this file or an earlier one */
};

void backup_files_header_encode(struct buf *out, struct backup_files_header header);
/* From the first bytes of a file. */
bool backup_files_header_decode(struct slice bytes,
                                struct backup_files_header *ret_header) MUST_CHECK;

#endif
