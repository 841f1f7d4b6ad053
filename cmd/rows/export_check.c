#include "cmd/rows/export_check.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text/temporary.h"
#include "cmd/cli/progress.h"

static enum status open_copy(struct export_check *check, struct buf *error) {
    int fd;
    if (temporary_open(error, &fd) != STATUS_OK) return STATUS_IO;
    check->copy = fdopen(fd, "w");
    if (check->copy) return STATUS_OK;
    enum status status = temporary_refuse(error);
    (void)close(fd); /* nothing was written */
    return status;
}

static enum status read_to_end(struct export_check *check, struct kv_session *session,
                               struct row_reader *reader, struct buf *error) {
    struct progress progress;
    progress_init(&progress, "checked");
    while (!kv_signalled(session)) {
        const uint64_t rows_before = reader->tally.rows;
        enum status status = row_reader_next(reader, error);
        if (status == STATUS_BUSY && kv_interrupted(session)) break;
        if (status == STATUS_BUSY) continue;
        if (status != STATUS_OK) return status == STATUS_NOT_FOUND ? STATUS_OK : status;
        struct slice raw = reader->lines.raw;
        if (check->copy && fwrite(raw.data, 1, raw.len, check->copy) != raw.len)
            return temporary_refuse(error);
        if (check->sees_row && reader->tally.rows > rows_before)
            check->sees_row(check->ctx, reader);
        check->line_at += raw.len;
        progress.rows += reader->has_row;
        progress.bytes = reader->lines.taken_bytes;
        progress_show(&progress);
    }
    return STATUS_SHUTDOWN;
}

enum status export_check_run(struct export_check *check, struct kv_session *session,
                             struct row_reader *reader, struct buf *error) {
    int fd = reader->lines.fd;
    uint64_t header_line = reader->lines.number;
    struct stat file;
    bool can_seek = !reader->lines.converter && fstat(fd, &file) == 0 && S_ISREG(file.st_mode);
    off_t read_up_to = can_seek ? lseek(fd, 0, SEEK_CUR) : -1;
    off_t rows_at = read_up_to < 0 ? 0 : read_up_to - (off_t)line_reader_ahead(&reader->lines).len;
    check->line_at = (uint64_t)rows_at;
    enum status status = read_up_to < 0 ? open_copy(check, error) : STATUS_OK;
    if (status == STATUS_OK) status = read_to_end(check, session, reader, error);
    if (status != STATUS_OK) return status;
    if (check->copy && fflush(check->copy) != 0) return temporary_refuse(error);
    if (check->copy) fd = fileno(check->copy);
    if (lseek(fd, rows_at, SEEK_SET) < 0) {
        buf_printf(error, "cannot be read a second time: %s", strerror(errno));
        return STATUS_IO;
    }
    check->as_of = reader->as_of;
    row_reader_reread_export(reader, fd, header_line);
    check->fd = fd;
    check->passed = true;
    return STATUS_OK;
}

void export_check_done(struct export_check *check) {
    if (check->copy) (void)fclose(check->copy); /* nobody needs it any more */
    *check = (struct export_check){0};
}
