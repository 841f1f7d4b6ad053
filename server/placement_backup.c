#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/hex.h"
#include "base/resources/whole_file.h"
#include "program/common.h"
#include "program/maintenance.h"
#include "server/identity/member_identity.h"
#include "server/startup.h"

static enum status file_error(struct buf *error, const char *verb, const char *path) {
    buf_printf(error, "cannot %s %s: %s", verb, path, strerror(errno));
    return STATUS_IO;
}

static void tell(const struct placement_backup *backup, const char *what, bool json) {
    char cluster[17];
    (void)snprintf(cluster, sizeof(cluster), "%016" PRIx64, backup->state.cluster_id);
    if (!json) {
        printf("placement of cluster %s, with %u nodes, is %s\n", cluster,
               placement_state_present(&backup->state), what);
        return;
    }
    cJSON *object = json_object();
    json_add_text(object, "cluster", cluster);
    json_add_u64(object, "nodes", placement_state_present(&backup->state));
    json_add_u64(object, "taken_ms", backup->wall_ms);
    json_add_u64(object, "timestamp_bound", backup->state.timestamp_bound);
    common_print_json_take(object);
}

/* For a backup that does not fit into a message in hexadecimal. */
static bool fetch_large(struct maintenance *session, struct buf *bytes) {
    struct history_hold holds[HISTORY_HOLDS_MAX];
    struct control_reply reply;
    if (maintenance_control(session, &(struct control_request){.op = CONTROL_BACKUP}) ||
        control_reply_decode(slice_from_buf(&session->reply), holds, &reply))
        return false;
    buf_assign(bytes, reply.backup);
    return true;
}

static enum status fetch(const char *addresses, struct buf *bytes, struct buf *error) {
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_BACKUP};
    struct maintenance session = {0};
    cJSON *answer = NULL;
    if (maintenance_open(&session, addresses))
        answer = maintenance_ask_placement(&session, &request);
    const char *hex = cJSON_GetStringValue(cJSON_GetObjectItem(answer, "backup"));
    bool ok = hex && hex_parse(slice_from_text(hex), bytes);
    if (session.refusal == STATUS_TOO_LARGE) ok = fetch_large(&session, bytes);
    if (!ok) {
        buf_printf(error, "no backup from %s: ", addresses);
        buf_append(error, answer ? SLICE_LITERAL("its answer is malformed")
                                 : slice_from_buf(&session.error));
    }
    cJSON_Delete(answer);
    maintenance_close(&session);
    return ok ? STATUS_OK : STATUS_UNAVAILABLE;
}

enum status placement_backup_save(const char *addresses, const char *path, bool json,
                                  struct buf *error) {
    struct placement_backup backup = {0};
    struct buf bytes = {0};
    enum status status = fetch(addresses, &bytes, error);
    if (!status) status = placement_backup_decode(slice_from_buf(&bytes), &backup, error);
    if (!status) status = whole_file_write(path, WHOLE_FILE_SHARED, slice_from_buf(&bytes), error);
    if (!status) tell(&backup, "backed up", json);
    placement_state_done(&backup.state);
    buf_done(&bytes);
    return status;
}

enum status placement_backup_load(const char *path, struct placement_backup *backup,
                                  struct buf *error) {
    struct buf bytes = {0};
    FILE *file = fopen(path, "re");
    if (!file) return file_error(error, "open", path);
    buf_reserve(&bytes, PLACEMENT_BACKUP_BYTES_MAX + 1);
    bytes.len = fread(bytes.data, 1, PLACEMENT_BACKUP_BYTES_MAX + 1, file);
    enum status status = ferror(file) ? file_error(error, "read", path) : STATUS_OK;
    (void)fclose(file); /* it was only read */
    if (!status) status = placement_backup_decode(slice_from_buf(&bytes), backup, error);
    buf_done(&bytes);
    return status;
}

enum status placement_backup_install(struct placement_backup *backup, struct storage_engine *engine,
                                     uint64_t margin_ms, bool json, struct buf *error) {
    const struct placement_restore restore = {.wall_ms = clock_wall_ms(clock_system()),
                                              .margin_ms = margin_ms};
    struct member_identity identity = {.cluster_id = backup->state.cluster_id,
                                       .uuid = placement_uuid_new()};
    struct storage_batch *batch = storage_batch_new(engine);
    enum status status =
        placement_backup_restore(backup, &restore, engine, batch, error, &identity.member_id);
    if (!status) {
        member_identity_put(batch, &identity);
        status = storage_write(engine, batch, STORAGE_SYNCED);
        if (status) buf_printf(error, "cannot write to --data-dir: %s", status_text(status));
    }
    if (!status) tell(backup, "restored: start it without --restore", json);
    storage_batch_free(batch);
    return status;
}
