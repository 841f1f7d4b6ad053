/* Keeping placement's members over a restart. */
#include "cmd/server/roster_file.h"

#include "base/log.h"
#include "rpc/security/tls/pem.h"

#define FILE_NAME "placement-members"

/* After a failure, the next answer of placement's leader brings another attempt. */
static void keep(void *ctx, struct slice line) {
    struct roster_file *file = ctx;
    if (slice_equal(line, slice_from_buf(&file->line))) return;
    struct buf text = {0}, error = {0};
    buf_append(&text, line);
    buf_append_byte(&text, '\n');
    enum status status = pem_file_write(file->directory, FILE_NAME, slice_from_buf(&text), &error);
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

static enum status recall(struct roster_file *file, struct placement_client *client,
                          struct policy_feed *feed, struct buf *error) {
    struct buf *line = &file->line;
    enum status status = pem_file_read(file->directory, FILE_NAME, line, error);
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
    *file = (struct roster_file){.directory = directory};
    if (pem_file_exists(directory, FILE_NAME) && recall(file, client, feed, &error) != STATUS_OK)
        log_warn("placement_members_ignored", "file=%s/" FILE_NAME " reason=\"%.*s\"", directory,
                 (int)error.len, (const char *)error.data);
    placement_client_report_roster(client, keep, file);
    buf_done(&error);
}

void roster_file_done(struct roster_file *file) {
    buf_done(&file->line);
}
