/* The harness of tests/storage names both engines. A sweep runs only the one in memory. */
#include <stdlib.h>

#include "storage/rocksdb/rocksdb_engine.h"

enum status storage_rocksdb_open(const struct storage_rocksdb_config *config, struct buf *error,
                                 struct storage_engine **ret_engine) {
    abort();
}
