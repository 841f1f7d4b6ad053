#include "base/resources/whole_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/prng.h"

static enum status describe_errno(const struct whole_file *file, const char *doing,
                                  struct buf *error) {
    enum status status = errno == ENOSPC ? STATUS_NO_SPACE : STATUS_IO;
    buf_printf(error, "cannot %s %s: %s", doing, (const char *)file->path.data, strerror(errno));
    return status;
}

enum status whole_file_open(struct whole_file *file, const char *path, enum whole_file_mode mode,
                            struct buf *error) {
    int fd;
    buf_printf(&file->path, "%s", path);
    do {
        buf_clear(&file->partial_path);
        buf_printf(&file->partial_path, "%s.partial-%06x", path,
                   (unsigned)(prng_seed_from_system() & 0xffffff));
        fd = open(buf_text(&file->partial_path), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    } while (fd < 0 && errno == EEXIST);
    if (fd < 0) buf_clear(&file->partial_path);
    file->stream = fd >= 0 ? fdopen(fd, "w") : NULL;
    if (file->stream) return STATUS_OK;
    enum status status = describe_errno(file, "create", error);
    if (fd >= 0) (void)close(fd); /* nothing was written */
    return status;
}

enum status whole_file_append(struct whole_file *file, struct slice bytes, struct buf *error) {
    if (bytes.len == 0 || fwrite(bytes.data, 1, bytes.len, file->stream) == bytes.len)
        return STATUS_OK;
    return describe_errno(file, "write", error);
}

static enum status sync_directory(const struct whole_file *file, struct buf *error) {
    struct buf path = {0};
    buf_printf(&path, "%s", (const char *)file->path.data);
    int fd = open(dirname((char *)path.data), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    enum status status = STATUS_OK;
    if (fd < 0 || fsync(fd) != 0) status = describe_errno(file, "sync the directory of", error);
    if (fd >= 0) (void)close(fd); /* only read from */
    buf_done(&path);
    return status;
}

enum status whole_file_commit(struct whole_file *file, struct buf *error) {
    if (fflush(file->stream) != 0 || ferror(file->stream) || fsync(fileno(file->stream)) != 0)
        return describe_errno(file, "write", error);
    if (rename((const char *)file->partial_path.data, (const char *)file->path.data) != 0)
        return describe_errno(file, "replace", error);
    buf_clear(&file->partial_path);
    return sync_directory(file, error);
}

void whole_file_done(struct whole_file *file) {
    if (file->stream) (void)fclose(file->stream); /* it is synced, or about to be removed */
    if (file->partial_path.len > 0)
        (void)unlink((const char *)file->partial_path.data); /* its name says what it is */
    buf_done(&file->path);
    buf_done(&file->partial_path);
    *file = (struct whole_file){0};
}

enum status whole_file_write(const char *path, enum whole_file_mode mode, struct slice bytes,
                             struct buf *error) {
    struct whole_file file = {0};
    enum status status = whole_file_open(&file, path, mode, error);
    if (status == STATUS_OK) {
        ASSERT(setvbuf(file.stream, NULL, _IONBF, 0) == 0);
        status = whole_file_append(&file, bytes, error);
    }
    if (status == STATUS_OK) status = whole_file_commit(&file, error);
    whole_file_done(&file);
    return status;
}
