/* Writes a feed to standard output. A batch counts as delivered once a file has been synced, or the
 * reader of a pipe or a Unix socket has taken all of it. */
#ifndef FLOTILLA_BACKUP_IO_SINK_OUTPUT_H
#define FLOTILLA_BACKUP_IO_SINK_OUTPUT_H

#include "layers/backup/io/sink/threaded.h"

/* INVALID with a sentence for any other socket. */
enum status backup_output_open(struct backup_line_style style, struct buf *error,
                               struct backup_writer **ret_writer) MUST_CHECK;

#endif
