#include "cmd/rows/export_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text/line_reader.h"
#include "cmd/rows/json_row.h"

#define VERSION_DIGITS ((int)strlen(EXPORT_FRAME_HEADER) - 1)
#define STEP_BYTES (16U << 20)
#define START_BYTES 1024 /* enough for a header and a trailer */

static enum status refuse(const struct buf *path, struct buf *error) {
    buf_printf(error, "cannot write %s: %s", (const char *)path->data, strerror(errno));
    return STATUS_IO;
}

static bool is_frame(struct slice line, bool is_end) {
    struct export_frame frame;
    struct buf ignored = {0};
    while (line.len > 0 && (line.data[line.len - 1] == '\n' || line.data[line.len - 1] == '\r'))
        line.len--;
    const enum status status = export_frame_parse(line, &ignored, &frame);
    buf_done(&ignored);
    return status == STATUS_OK && frame.is_end == is_end;
}

/* What would be lost with a file that begins like this. NULL: nothing but an earlier export. */
static const char *loss_of(struct slice start, bool is_empty) {
    if (start.len == 0) return NULL;
    if (!is_frame(line_take_whole(&start), false))
        return "is not an export, and would be lost; choose another file";
    if (!is_empty || start.len == 0) return NULL;
    if (is_frame(line_take_whole(&start), true) && start.len == 0) return NULL;
    return "has rows, which would be lost, and this export has none; check the prefix or the span";
}

enum status export_file_check_replacement(const char *path, bool is_empty, struct buf *error) {
    char start[START_BYTES];
    const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0 && (errno == ENOENT || errno == ENOTDIR)) return STATUS_OK;
    const ssize_t len = fd < 0 ? -1 : read(fd, start, sizeof(start));
    const char *loss = len < 0 ? NULL : loss_of(slice_make(start, (size_t)len), is_empty);
    if (len < 0)
        buf_printf(error, "cannot tell whether %s is an export: %s; choose another file", path,
                   strerror(errno));
    if (loss) buf_printf(error, "%s %s", path, loss);
    if (fd >= 0) (void)close(fd); /* it was only read */
    if (len >= 0 && !loss) return STATUS_OK;
    buf_printf(error, ", or give --overwrite to replace it");
    return STATUS_EXISTS;
}

/* Its name can be guessed, so it must be this user's. An export that held the lock may have renamed
 * it since it was opened. */
static bool lock_own(int fd, const char *path, bool is_new) {
    struct stat opened, named;
    return flock(fd, LOCK_EX | LOCK_NB) == 0 && fstat(fd, &opened) == 0 &&
           lstat(path, &named) == 0 && opened.st_ino == named.st_ino && S_ISREG(opened.st_mode) &&
           (is_new || opened.st_uid == geteuid());
}

/* A crash may have left anything behind the last whole row. */
bool export_file_read(struct export_file *file) {
    struct json_row row = {0};
    struct buf ignored = {0};
    char *line = NULL;
    size_t cap = 0;
    ssize_t len;
    uint64_t as_of = file->as_of;
    if (as_of == 0 && getline(&line, &cap, file->whole.stream) == VERSION_DIGITS + 1)
        as_of = strtoull(line, NULL, 10);
    const uint64_t step_end = file->bytes + STEP_BYTES;
    while (as_of > 0 && file->bytes < step_end &&
           (len = getline(&line, &cap, file->whole.stream)) > 0 && line[len - 1] == '\n' &&
           json_row_parse(slice_make(line, (size_t)len - 1), &row, &ignored) == STATUS_OK) {
        export_tally_add_row(&file->tally, &row);
        buf_assign(&file->last_key, slice_from_buf(&row.key));
        file->as_of = as_of;
        file->bytes += (size_t)len;
    }
    free(line);
    buf_done(&ignored);
    json_row_done(&row);
    return file->bytes >= step_end;
}

enum status export_file_open(struct export_file *file, const char *path, uint64_t subject,
                             struct buf *error) {
    struct whole_file *whole = &file->whole;
    buf_printf(&whole->path, "%s", path);
    buf_printf(&whole->partial_path, "%s.partial-%06" PRIx64, path, subject & 0xffffff);
    const char *partial = buf_text(&whole->partial_path);
    int fd = open(partial, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, WHOLE_FILE_PRIVATE);
    const bool is_new = fd >= 0;
    if (!is_new && errno == EEXIST) fd = open(partial, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return refuse(&whole->path, error);
    if (!lock_own(fd, partial, is_new) || !(whole->stream = fdopen(fd, "r+"))) {
        (void)close(fd); /* nothing was written */
        buf_printf(error, "%s belongs to another export or user; choose another file", partial);
        return STATUS_BUSY;
    }
    return STATUS_OK;
}

enum status export_file_cut(struct export_file *file, struct buf *error) {
    struct whole_file *whole = &file->whole;
    const off_t end = file->as_of > 0 ? VERSION_DIGITS + 1 + (off_t)file->bytes : 0;
    if (ferror(whole->stream) || ftruncate(fileno(whole->stream), end) != 0 ||
        fseeko(whole->stream, end, SEEK_SET) != 0)
        return refuse(&whole->partial_path, error);
    return STATUS_OK;
}

enum status export_file_begin(struct export_file *file, uint64_t as_of, struct buf *error) {
    if (fprintf(file->whole.stream, "%0*" PRIu64 "\n", VERSION_DIGITS, as_of) > 0) return STATUS_OK;
    return refuse(&file->whole.path, error);
}

enum status export_file_commit(struct export_file *file, struct buf *error) {
    FILE *stream = file->whole.stream;
    if (fseeko(stream, 0, SEEK_SET) != 0 || fputs(EXPORT_FRAME_HEADER, stream) < 0)
        return refuse(&file->whole.path, error);
    return whole_file_commit(&file->whole, error);
}

void export_file_done(struct export_file *file, bool kept) {
    if (kept || !file->whole.stream) buf_clear(&file->whole.partial_path);
    whole_file_done(&file->whole);
    buf_done(&file->last_key);
}
