#include "layers/backup/io/library.h"

#include <dlfcn.h>

static enum status refuse(const struct backup_library *library, struct buf *error) {
    buf_printf(error, "cannot load %s (%s); install the package %s", library->file, dlerror(),
               library->package);
    return STATUS_UNSUPPORTED;
}

enum status backup_library_load(const struct backup_library *library, struct buf *error,
                                void *table) {
    void *handle = dlopen(library->file, RTLD_NOW | RTLD_LOCAL);
    if (!handle) return refuse(library, error);
    for (size_t i = 0; library->names[i]; i++) {
        void *function = dlsym(handle, library->names[i]);
        if (!function) return refuse(library, error);
        memcpy((char *)table + i * sizeof(function), &function, sizeof(function));
    }
    return STATUS_OK;
}
