/* For LD_PRELOAD: RocksDB claims to install a table of versions, and does not. That happens once
 * for each time that the file which LOSE_FILE names is created. */
#include <dlfcn.h>
#include <rocksdb/c.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

void rocksdb_ingest_external_file_cf(rocksdb_t *db, rocksdb_column_family_handle_t *handle,
                                     const char *const *file_list, const size_t list_len,
                                     const rocksdb_ingestexternalfileoptions_t *opt,
                                     char **errptr) {
    const char *order = getenv("LOSE_FILE");
    if (order && strstr(file_list[0], "-data.") && unlink(order) == 0) return;
    __typeof__(rocksdb_ingest_external_file_cf) *real = NULL;
    *(void **)&real = dlsym(RTLD_NEXT, "rocksdb_ingest_external_file_cf");
    real(db, handle, file_list, list_len, opt, errptr);
}
