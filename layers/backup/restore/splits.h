/* Cuts the empty cluster into ranges by the sizes of the bases, so that placement can spread them
 * before they are filled. Nodes split further whatever turns out too large. */
#ifndef FLOTILLA_BACKUP_RESTORE_SPLITS_H
#define FLOTILLA_BACKUP_RESTORE_SPLITS_H

#include "layers/backup/archive/plan.h"

struct backup_splits {
    struct slice *keys; /* ascending; they borrow from the plan. memory_free it */
    size_t count;
};

struct backup_splits backup_splits_choose(const struct backup_plan *plan, uint64_t split_bytes);

#endif
