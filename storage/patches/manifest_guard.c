/* Keeps RocksDB 8.9 to 9.4 from deleting its valid MANIFEST.
 *
 * When the first write of a new MANIFEST fails, those versions take the new file for the valid one
 * and delete the old file as obsolete, although CURRENT still names it. The C API has no hook for
 * deletions, so this `unlink` takes the place of libc's. RocksDB logs a refused deletion and goes
 * on. A MANIFEST that is really obsolete is deleted only after CURRENT has been replaced. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define PREFIX "MANIFEST-"

/* The build asks the linker for this symbol, and so gets this file. */
const char storage_manifest_guard = 0;

/* True also if CURRENT cannot be read. `name` is the last part of `path`. */
static bool may_be_current(const char *path, const char *name) {
    char current[PATH_MAX];
    int len = snprintf(current, sizeof(current), "%.*sCURRENT", (int)(name - path), path);
    if (len < 0 || len >= (int)sizeof(current)) return true;
    int fd = open(current, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return errno != ENOENT;
    char line[NAME_MAX + 2] = {0};
    ssize_t bytes = read(fd, line, sizeof(line) - 1);
    (void)close(fd); /* it was only read */
    line[strcspn(line, "\n")] = 0;
    return bytes < 0 || strcmp(line, name) == 0;
}

int unlink(const char *name) {
    const char *slash = strrchr(name, '/');
    const char *last = slash ? slash + 1 : name;
    if (strncmp(last, PREFIX, strlen(PREFIX)) == 0 && may_be_current(name, last)) {
        errno = EBUSY;
        return -1;
    }
    int (*next)(const char *) = dlsym(RTLD_NEXT, "unlink"); /* libc's, or a preloaded one */
    return next(name);
}
