#ifndef FLOTILLA_RANGE_IMPORT_INTERNAL_H
#define FLOTILLA_RANGE_IMPORT_INTERNAL_H

#include "range/core/core.h"

/* The rows of a checked import are in the engine once the round's batch is written. The round has
 * no command, and no entry behind this one. A failure stops the process. */
void range_import_store_rows(struct range_replica *replica, struct slice rows);

#endif
