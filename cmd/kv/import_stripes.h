/* The two ways in which an import writes several batches at once: the stripes of a sorted stretch,
 * and a piece of unsorted rows. Both return as import_take_line. A batch that fails sets
 * `batch_exit_code`. */
#ifndef FLOTILLA_CMD_KV_IMPORT_STRIPES_H
#define FLOTILLA_CMD_KV_IMPORT_STRIPES_H

#include "cmd/kv/import_batches.h"

/* Sets the import's id, which says whether there are pieces. */
void import_choose_id(struct import *import);
/* Between two batches: writes the sorted stretch that follows, if there is one. */
enum status import_stretch(struct import *import, struct buf *error) MUST_CHECK;
bool import_begins_piece(const struct import *import, const struct import_batch *batch);
/* Begins with the first batch, which is full. It leaves the rows that it has read behind the piece
 * in the first batch. */
enum status import_piece(struct import *import, struct buf *error) MUST_CHECK;

#endif
