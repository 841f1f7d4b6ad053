/* Times one read of the disk, also while no client reads it. */
#ifndef FLOTILLA_STORAGE_ROCKSDB_READ_PROBE_H
#define FLOTILLA_STORAGE_ROCKSDB_READ_PROBE_H

#include <stdint.h>

/* Reads a block of a table in `directory`, past the page cache if the file system can. Returns the
 * microseconds that it took, at least 1. 0: there is no table, or it could not be read. */
uint32_t storage_read_probe(const char *directory);

#endif
