/* Ends of the process: the disk has failed, or an entry cannot be applied. */
#ifndef FLOTILLA_RANGE_FATAL_H
#define FLOTILLA_RANGE_FATAL_H

#include "base/status.h"
#include <stdint.h>

struct raft_entry;
struct range_replica;
struct range_worker;

/* Names the failed operation, and ends the process: what was written is unknown from here on. */
_Noreturn void range_worker_fatal(const struct range_worker *worker, const char *operation,
                                  uint64_t range_id, enum status status);
/* Stops the process: says which entry, and what is wrong with it. */
_Noreturn void range_apply_fail(const struct range_replica *replica, const struct raft_entry *entry,
                                const char *format, ...) __attribute__((format(printf, 3, 4)));

#endif
