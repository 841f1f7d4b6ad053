#include "cmd/backup/scratch.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

static enum status failed(const struct scratch_file *file, struct buf *error) {
    buf_printf(error, "cannot use a temporary file in %s: %s; choose another --temp-dir",
               file->directory, strerror(errno));
    return STATUS_IO;
}

static enum status create(struct scratch_file *file, struct buf *error) {
    struct buf path = {0};
    buf_printf(&path, "%s/flotilla-restore-XXXXXX", file->directory);
    file->fd = mkstemp(buf_text(&path));
    bool made = file->fd >= 0 && unlink(buf_text(&path)) == 0;
    enum status status = made ? STATUS_OK : failed(file, error);
    buf_done(&path);
    return status;
}

static enum status append(struct backup_scratch *port, struct slice bytes, struct buf *error) {
    struct scratch_file *file = (struct scratch_file *)port;
    if (file->fd < 0 && create(file, error) != STATUS_OK) return STATUS_IO;
    for (size_t done = 0; done < bytes.len;) {
        ssize_t count = write(file->fd, bytes.data + done, bytes.len - done);
        if (count < 0 && errno != EINTR) return failed(file, error);
        if (count > 0) done += (size_t)count;
    }
    return STATUS_OK;
}

static enum status read_extent(struct backup_scratch *port, struct backup_extent extent,
                               struct buf *out, struct buf *error) {
    const struct scratch_file *file = (struct scratch_file *)port;
    buf_reserve(out, extent.len);
    for (size_t done = 0; done < extent.len;) {
        ssize_t count = pread(file->fd, out->data + out->len + done, extent.len - done,
                              (off_t)(extent.offset + done));
        if (count == 0) errno = EIO;
        if (count <= 0 && errno != EINTR) return failed(file, error);
        if (count > 0) done += (size_t)count;
    }
    out->len += extent.len;
    return STATUS_OK;
}

static void clear(struct backup_scratch *port) {
    struct scratch_file *file = (struct scratch_file *)port;
    if (file->fd >= 0) (void)close(file->fd); /* its contents are not needed any more */
    file->fd = -1;
}

void scratch_file_init(struct scratch_file *file, const char *directory) {
    if (!directory || !directory[0]) directory = getenv("TMPDIR");
    if (!directory || !directory[0]) directory = "/var/tmp";
    *file = (struct scratch_file){{append, read_extent, clear}, directory, -1};
}
