/* The helpers here return 0 or an errno. */
#include "layers/backup/io/sink/output.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/sockios.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/printable.h"

#define FILE_DELETED (-1) /* in place of an errno */

struct output {
    struct backup_writer writer;
    struct backup_line_style style;
    mode_t type;
    bool is_terminal;
    bool had_name; /* at the start; a parent process may read a file that has none */
    bool torn;     /* the file ends inside a line, which must not swallow our first one */
};

/* A pipe with room takes PIPE_BUF bytes without blocking, and as a whole. */
static size_t chunk_len(struct slice rest) {
    if (rest.len <= PIPE_BUF) return rest.len;
    const uint8_t *newline = memrchr(rest.data, '\n', PIPE_BUF);
    return newline ? (size_t)(newline - rest.data) + 1 : PIPE_BUF;
}

static int write_lines(struct output *output, struct slice rest, const _Atomic bool *cancelled) {
    while (rest.len > 0) {
        if (*cancelled) return ECANCELED;
        struct pollfd room = {.fd = STDOUT_FILENO, .events = POLLOUT};
        if (poll(&room, 1, BACKUP_WRITER_POLL_MS) == 0) continue;
        const ssize_t written =
            write(STDOUT_FILENO, rest.data, S_ISREG(output->type) ? rest.len : chunk_len(rest));
        if (written < 0 && errno != EINTR && errno != EAGAIN) return errno;
        if (written <= 0) continue;
        output->writer.progress++;
        rest = slice_make(rest.data + written, rest.len - (size_t)written);
    }
    return 0;
}

static bool await_hangup(int timeout_ms) {
    return poll(&(struct pollfd){.fd = STDOUT_FILENO}, 1, timeout_ms) > 0;
}

/* What is left in a pipe or socket is lost with its reader. No event tells that it is empty. */
static int await_reader(struct output *output, const _Atomic bool *cancelled) {
    const bool is_socket = S_ISSOCK(output->type);
    bool reader_left = false;
    int unread_before = 0;
    for (int pause_ms = 1; !*cancelled; pause_ms += pause_ms < BACKUP_WRITER_POLL_MS) {
        int unread = 0;
        if (ioctl(STDOUT_FILENO, is_socket ? SIOCOUTQ : FIONREAD, &unread) != 0) return errno;
        if (unread < unread_before) output->writer.progress++;
        unread_before = unread;
        /* A socket also becomes empty when its reader hangs up. */
        if (unread == 0) return is_socket && await_hangup(0) ? EPIPE : 0;
        if (reader_left) return EPIPE;
        reader_left = await_hangup(pause_ms);
    }
    return ECANCELED;
}

static int settle(struct output *output, const _Atomic bool *cancelled) {
    if (S_ISFIFO(output->type) || S_ISSOCK(output->type)) return await_reader(output, cancelled);
    if (!S_ISREG(output->type)) return 0;
    struct stat file;
    if (fdatasync(STDOUT_FILENO) != 0 || fstat(STDOUT_FILENO, &file) != 0) return errno;
    return output->had_name && file.st_nlink == 0 ? FILE_DELETED : 0;
}

static void make_printable(struct buf *lines) {
    struct buf shown = {0};
    printable_append_json(&shown, slice_from_buf(lines));
    buf_done(lines);
    *lines = shown;
}

static enum status write_batch(struct backup_writer *self, const struct backup_feed_batch *batch,
                               const _Atomic bool *cancelled, struct buf *error) {
    struct output *output = CONTAINER_OF(self, struct output, writer);
    struct buf lines = {0};
    if (output->torn) buf_append_byte(&lines, '\n');
    output->torn = false;
    backup_lines_of_batch(&lines, batch, output->style);
    if (output->is_terminal) make_printable(&lines);
    int failure = write_lines(output, slice_from_buf(&lines), cancelled);
    buf_done(&lines);
    /* Only a mark moves the feed's position. */
    if (!failure && batch->resolved_ts > 0) failure = settle(output, cancelled);
    if (!failure) return STATUS_OK;
    char text[128];
    buf_printf(error, "cannot write to standard output: %s; the next run repeats what is missing",
               failure == FILE_DELETED ? "the file was deleted"
                                       : strerror_r(failure, text, sizeof(text)));
    return STATUS_IO;
}

static void close_output(struct backup_writer *self) {
    memory_free(CONTAINER_OF(self, struct output, writer));
}

static bool ends_with_newline(off_t size) {
    const int fd = open("/proc/self/fd/1", O_RDONLY | O_CLOEXEC); /* ours is for writing only */
    if (fd < 0) return false;
    char last = 0;
    const bool complete = pread(fd, &last, 1, size - 1) == 1 && last == '\n';
    close(fd);
    return complete;
}

static bool has_socket_option(int option, int expected) {
    int value = 0;
    socklen_t len = sizeof(value);
    return getsockopt(STDOUT_FILENO, SOL_SOCKET, option, &value, &len) == 0 && value == expected;
}

enum status backup_output_open(struct backup_line_style style, struct buf *error,
                               struct backup_writer **ret_writer) {
    struct stat file;
    if (fstat(STDOUT_FILENO, &file) != 0 ||
        (S_ISSOCK(file.st_mode) &&
         !(has_socket_option(SO_DOMAIN, AF_UNIX) && has_socket_option(SO_TYPE, SOCK_STREAM)))) {
        buf_printf(error, "this kind of standard output does not confirm what its reader has "
                          "received; use a file, a pipe or a Unix stream socket");
        return STATUS_INVALID;
    }
    struct output *output = MEMORY_NEW(struct output);
    *output = (struct output){.writer = {write_batch, close_output}, .style = style};
    output->type = file.st_mode;
    output->had_name = file.st_nlink > 0;
    output->is_terminal = isatty(STDOUT_FILENO);
    output->torn = S_ISREG(file.st_mode) && file.st_size > 0 && !ends_with_newline(file.st_size);
    *ret_writer = &output->writer;
    return STATUS_OK;
}
