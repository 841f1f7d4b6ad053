#include "layers/backup/restore/state.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/numbers.h"

static struct backup_restore_config with_defaults(struct backup_restore_config config) {
    if (!config.check_bytes) config.check_bytes = 25U << 20;
    if (!config.batch_bytes) config.batch_bytes = config.prefix.len ? 256U << 10 : 2816U << 10;
    if (!config.fan_in) config.fan_in = 64;
    if (!config.retry_us) config.retry_us = 50000;
    if (config.into.len == 0) config.into = config.prefix;
    ASSERT(config.fan_in >= 2);
    return config;
}

void backup_restoring_init(struct backup_restoring *state,
                           const struct backup_restore_config *config) {
    *state = (struct backup_restoring){.config = with_defaults(*config), .report.error = ""};
}

void backup_restoring_done(struct backup_restoring *state) {
    backup_plan_done(&state->plan);
    buf_done(&state->prefix_end);
    buf_done(&state->error);
    buf_done(&state->trouble);
    buf_done(&state->spare);
    buf_done(&state->record.key);
    buf_done(&state->record.value);
}

void backup_restoring_begin_tick(struct backup_restoring *state, uint64_t now_us) {
    state->now_us = now_us;
    state->due_us = UINT64_MAX;
    state->merged_bytes = 0;
    state->report.trouble = NULL;
}

void backup_restoring_fail_with(struct backup_restoring *state, enum status status,
                                struct slice text) {
    if (state->report.over) return;
    buf_assign(&state->error, text);
    state->report.over = true;
    state->report.status = status;
    state->report.error = buf_text(&state->error);
}

void backup_restoring_fail(struct backup_restoring *state, enum status status, const char *format,
                           ...) {
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments); /* the sentences are shorter */
    va_end(arguments);
    backup_restoring_fail_with(state, status, slice_from_text(text));
}

void backup_restoring_fail_as_used(struct backup_restoring *state) {
    backup_restoring_fail(
        state, STATUS_MISMATCH,
        "the cluster's rows differ from the backup's, probably because a client wrote just "
        "before the restore closed the cluster. It stays closed, and another run will not "
        "help: restore into a new cluster, and keep clients away from it");
}

void backup_restoring_wait(struct backup_restoring *state, uint64_t due_us, struct slice why) {
    state->due_us = min_u64(state->due_us, due_us);
    if (why.len == 0 || state->report.trouble) return;
    buf_assign(&state->trouble, why);
    state->report.trouble = buf_text(&state->trouble);
}

enum router_export_state backup_restoring_poll(struct backup_restoring *state,
                                               struct router_export *export,
                                               struct router_export_result *ret_result) {
    enum router_export_state progress = router_export_poll(export, state->now_us, ret_result);
    if (progress == ROUTER_EXPORT_WAITING)
        backup_restoring_wait(state, ret_result->due_us, ret_result->why);
    if (progress == ROUTER_EXPORT_FAILED && ret_result->compacted == 0) {
        state->report.denied = ret_result->denied;
        backup_restoring_fail_with(state, STATUS_INVALID, ret_result->why);
    }
    return progress;
}
