#include "base/text/spool.h"

#include <sys/stat.h>
#include <unistd.h>

#include "base/text/line_reader.h"
#include "base/text/temporary.h"

enum status spool_input(int *fd, bool (*is_interrupted)(void *ctx), void *ctx, struct buf *error) {
    struct stat file;
    if (fstat(*fd, &file) == 0 && S_ISREG(file.st_mode) && lseek(*fd, 0, SEEK_CUR) == 0)
        return STATUS_OK;
    struct line_reader input = {.fd = *fd};
    enum status status = STATUS_OK;
    if (temporary_open(error, fd) != STATUS_OK) return STATUS_IO;
    while (!input.ended && (status == STATUS_OK || status == STATUS_BUSY)) {
        status = line_reader_read_ahead(&input, error);
        if (status == STATUS_OK) status = temporary_append(*fd, line_reader_ahead(&input), error);
        buf_clear(&input.pending);
        if (is_interrupted(ctx)) status = STATUS_SHUTDOWN;
    }
    line_reader_done(&input);
    (void)close(input.fd); /* it has been read */
    return status;
}
