#include "base/text/temporary.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

static const char *directory(void) {
    const char *name = getenv("TMPDIR");
    return name && name[0] ? name : "/tmp";
}

enum status temporary_refuse(struct buf *error) {
    buf_printf(error, "cannot write a temporary file in %s: %s; set TMPDIR to another directory",
               directory(), strerror(errno));
    return STATUS_IO;
}

enum status temporary_open(struct buf *error, int *ret_fd) {
    struct buf name = {0};
    buf_printf(&name, "%s/flotilla-import-XXXXXX", directory());
    const int fd = mkostemp(buf_text(&name), O_CLOEXEC);
    const enum status status =
        fd >= 0 && unlink(buf_text(&name)) == 0 ? STATUS_OK : temporary_refuse(error);
    if (status == STATUS_OK)
        *ret_fd = fd;
    else if (fd >= 0)
        (void)close(fd); /* nothing was written */
    buf_done(&name);
    return status;
}

enum status temporary_append(int fd, struct slice bytes, struct buf *error) {
    for (size_t done = 0; done < bytes.len;) {
        const ssize_t written = write(fd, bytes.data + done, bytes.len - done);
        if (written < 0 && errno != EINTR) return temporary_refuse(error);
        if (written > 0) done += (size_t)written;
    }
    return STATUS_OK;
}
