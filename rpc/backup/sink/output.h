/* Writes a feed to standard output. A batch counts as delivered once a file has been synced, or a
 * pipe's reader has taken all of it. */
#ifndef FLOTILLA_RPC_BACKUP_SINK_OUTPUT_H
#define FLOTILLA_RPC_BACKUP_SINK_OUTPUT_H

#include "rpc/backup/sink/threaded.h"

struct backup_writer *backup_output_open(struct backup_line_style style);

#endif
