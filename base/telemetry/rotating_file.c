/* The helpers return false with errno set. */
#include "base/telemetry/rotating_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *numbered(const struct rotating_file *file, uint32_t number, struct buf *path) {
    buf_clear(path);
    buf_printf(path, "%s", (const char *)file->path.data);
    if (number > 0) buf_printf(path, ".%u", number);
    return (const char *)path->data;
}

static bool rotate(const struct rotating_file *file) {
    struct buf from = {0}, to = {0};
    bool good = true;
    for (uint32_t i = file->files_kept; good && i > 0; i--)
        good = rename(numbered(file, i - 1, &from), numbered(file, i, &to)) == 0 || errno == ENOENT;
    buf_done(&from);
    buf_done(&to);
    return good;
}

static bool write_fully(int fd, struct slice bytes) {
    for (size_t at = 0; at < bytes.len;) {
        ssize_t len = write(fd, bytes.data + at, bytes.len - at);
        if (len < 0 && errno != EINTR) return false;
        if (len > 0) at += (size_t)len;
    }
    return true;
}

static bool append(int fd, struct slice lines) {
    struct stat found;
    char last = '\n';
    if (fstat(fd, &found) != 0) return false;
    if ((found.st_mode & (S_IRWXG | S_IRWXO)) && fchmod(fd, 0600) != 0) return false;
    if (found.st_size > 0 && pread(fd, &last, 1, found.st_size - 1) < 0) return false;
    if (last != '\n' && !write_fully(fd, SLICE_LITERAL("\n"))) return false;
    return write_fully(fd, lines);
}

static enum status failed(struct buf *error, const char *doing, const char *path) {
    buf_printf(error, "cannot %s %s: %s", doing, path, strerror(errno));
    return STATUS_IO;
}

enum status rotating_file_append(const struct rotating_file *file, struct slice lines, bool sync,
                                 struct buf *error) {
    const char *path = (const char *)file->path.data;
    struct stat found;
    bool exists = lstat(path, &found) == 0;
    if (exists && !S_ISREG(found.st_mode)) {
        buf_printf(error, "%s is not a regular file; choose another path", path);
        return STATUS_IO;
    }
    if (exists && (uint64_t)found.st_size >= file->bytes_max && !rotate(file))
        return failed(error, "rotate", path);
    int fd = open(path, O_RDWR | O_CREAT | O_APPEND | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0) return failed(error, "open", path);
    enum status status = STATUS_OK;
    if (!append(fd, lines) || (sync && fsync(fd) != 0)) status = failed(error, "write", path);
    if (close(fd) != 0 && status == STATUS_OK) status = failed(error, "write", path);
    return status;
}

void rotating_file_done(struct rotating_file *file) {
    buf_done(&file->path);
    *file = (struct rotating_file){0};
}
