#include "layers/backup/feed/lines.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/json.h"
#include "layers/backup/feed/ledger_lines.h"

static void add_version(cJSON *object, const char *name, uint64_t version) {
    char digits[24];
    (void)snprintf(digits, sizeof(digits), "%" PRIu64, version); /* fits */
    json_add_text(object, name, digits);
}

static void append_event(struct buf *out, const struct range_event *event,
                         enum backup_verdict verdict, struct backup_line_style style) {
    cJSON *object = json_object();
    json_add_bytes(object, "key", event->key, style.hex);
    const enum backup_ledger_row row =
        style.ledger ? backup_ledger_add_fields(object, event, verdict) : BACKUP_LEDGER_FOREIGN;
    if (row == BACKUP_LEDGER_INTERNAL && !style.raw) {
        cJSON_Delete(object);
        return;
    }
    if ((row == BACKUP_LEDGER_FOREIGN || style.raw) && !event->deleted)
        json_add_bytes(object, "value", event->value, style.hex);
    add_version(object, "version", event->version);
    json_add_bool(object, "deleted", event->deleted);
    if (event->deleted && event->deadline_ms > 0) json_add_bool(object, "expired", true);
    if (event->deadline_ms > 0) json_add_u64(object, "expires_at_ms", event->deadline_ms);
    if (style.previous && event->previous_version > 0) {
        add_version(object, "previous_version", event->previous_version);
        json_add_bytes(object, "previous_value", event->previous_value, style.hex);
    }
    json_print_take(out, object);
}

void backup_line_of_event(struct buf *out, const struct range_event *event,
                          struct backup_line_style style) {
    append_event(out, event, BACKUP_VERDICT_USUAL, style);
}

void backup_line_in_batch(struct buf *out, const struct backup_feed_batch *batch, size_t index,
                          struct backup_line_style style) {
    const enum backup_verdict verdict =
        batch->verdicts ? batch->verdicts[index] : BACKUP_VERDICT_USUAL;
    append_event(out, &batch->events[index], verdict, style);
}

void backup_line_of_mark(struct buf *out, uint64_t resolved_ts) {
    cJSON *object = json_object();
    add_version(object, "resolved", resolved_ts);
    json_print_take(out, object);
}

void backup_lines_of_batch(struct buf *out, const struct backup_feed_batch *batch,
                           struct backup_line_style style) {
    for (size_t i = 0; i < batch->count; i++) {
        const size_t len = out->len;
        backup_line_in_batch(out, batch, i, style);
        if (out->len > len) buf_append_byte(out, '\n');
    }
    if (batch->resolved_ts == 0) return;
    backup_line_of_mark(out, batch->resolved_ts);
    buf_append_byte(out, '\n');
}
