/* Keeping placement's members over a restart. */
#include "server/identity/roster_file.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/log.h"
#include "base/resources/whole_file.h"

#define FILE_NAME "placement-members"
#define FILE_BYTES_MAX 65536u

/* After a failure, the next answer of placement's leader brings another attempt. */
static void keep(void *ctx, struct slice line) {
    struct roster_file *file = ctx;
    if (slice_equal(line, slice_from_buf(&file->line))) return;
    struct buf text = {0}, error = {0};
    buf_append(&text, line);
    buf_append_byte(&text, '\n');
    enum status status =
        whole_file_write(buf_text(&file->path), WHOLE_FILE_PRIVATE, slice_from_buf(&text), &error);
    if (status == STATUS_OK) {
        buf_assign(&file->line, line);
        log_info("placement_members_kept", "roster=\"%.*s\"", (int)line.len,
                 (const char *)line.data);
    } else if (!file->failing) {
        log_warn("placement_members_not_kept",
                 "reason=\"%.*s\" effect=\"the next start may know only --placement\"",
                 (int)error.len, (const char *)error.data);
    }
    file->failing = status != STATUS_OK;
    buf_done(&text);
    buf_done(&error);
}

static enum status read_line(struct roster_file *file, struct buf *error) {
    FILE *stream = fopen(buf_text(&file->path), "re");
    buf_reserve(&file->line, FILE_BYTES_MAX);
    if (stream) file->line.len = fread(file->line.data, 1, FILE_BYTES_MAX, stream);
    enum status status = stream && !ferror(stream) ? STATUS_OK : STATUS_IO;
    if (status != STATUS_OK) buf_printf(error, "cannot read it: %s", strerror(errno));
    if (stream) (void)fclose(stream); /* only read from */
    return status;
}

static enum status recall(struct roster_file *file, struct placement_client *client,
                          struct policy_feed *feed, struct buf *error) {
    struct buf *line = &file->line;
    enum status status = read_line(file, error);
    if (status != STATUS_OK) return status;
    if (line->len > 0 && line->data[line->len - 1] == '\n') line->len--;
    status = placement_client_recall(client, slice_from_buf(line));
    if (status == STATUS_OK && feed)
        status = placement_client_recall(policy_feed_client(feed), slice_from_buf(line));
    if (status != STATUS_OK)
        buf_printf(error, "%s",
                   status == STATUS_MISMATCH ? "it has none of the addresses in --placement"
                                             : "it is damaged");
    return status;
}

void roster_file_start(struct roster_file *file, const char *directory,
                       struct placement_client *client, struct policy_feed *feed) {
    struct buf error = {0};
    *file = (struct roster_file){0};
    buf_printf(&file->path, "%s/" FILE_NAME, directory);
    bool exists = access(buf_text(&file->path), F_OK) == 0 || errno != ENOENT;
    if (exists && recall(file, client, feed, &error) != STATUS_OK)
        log_warn("placement_members_ignored", "file=%s/" FILE_NAME " reason=\"%.*s\"", directory,
                 (int)error.len, (const char *)error.data);
    placement_client_report_roster(client, keep, file);
    buf_done(&error);
}

void roster_file_done(struct roster_file *file) {
    buf_done(&file->path);
    buf_done(&file->line);
}

enum status roster_file_remove(const char *directory, struct buf *error) {
    int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool gone = fd >= 0 && (unlinkat(fd, FILE_NAME, 0) == 0 || errno == ENOENT) && fsync(fd) == 0;
    if (!gone) buf_printf(error, "cannot remove " FILE_NAME ": %s", strerror(errno));
    if (fd >= 0) (void)close(fd); /* only read */
    return gone ? STATUS_OK : STATUS_IO;
}
