#include "placement/report/holds.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "base/table.h"
#include "placement/oracle/timestamps.h"

#define MINUTE_MS UINT64_C(60000)
#define HOUR_MS (60 * MINUTE_MS)

static const char *const state_names[] = {
    [HISTORY_HOLD_ACTIVE] = "active",
    [HISTORY_HOLD_RELEASED] = "released",
    [HISTORY_HOLD_EXPIRED] = "expired",
};

static const char *state_name(const struct history_hold *hold) {
    return history_hold_is_broken_feed(hold) ? "broken" : state_names[hold->state];
}

const char *placement_hold_kind_name(const struct history_hold *hold) {
    if (hold->kind == HISTORY_HOLD_FEED) return "feed";
    if (history_hold_is_of_scan(hold)) return "scan";
    return hold->kind == HISTORY_HOLD_BACKUP ? "backup" : "continuous-backup";
}

uint64_t placement_holds_age_ms(const struct placement_holds *holds, uint64_t ts) {
    if (ts == 0) return UINT64_MAX;
    return (max_u64(holds->now_ts, ts) - ts) >> PLACEMENT_TIMESTAMP_COUNTER_BITS;
}

uint64_t placement_holds_backup_age_ms(const struct placement_holds *holds) {
    uint64_t newest_ts = 0;
    for (uint32_t i = 0; i < holds->count; i++)
        if (holds->items[i].kind != HISTORY_HOLD_FEED && !history_hold_is_of_scan(&holds->items[i]))
            newest_ts = max_u64(newest_ts, holds->items[i].progress_ts);
    return placement_holds_age_ms(holds, newest_ts);
}

static uint64_t left_ms(const struct placement_holds *holds, uint64_t since_ts, uint64_t span_ms) {
    return span_ms - min_u64(span_ms, placement_holds_age_ms(holds, since_ts));
}

/* UINT64_MAX: it has ended. */
static uint64_t expires_in_ms(const struct placement_holds *holds,
                              const struct history_hold *hold) {
    if (hold->state != HISTORY_HOLD_ACTIVE) return UINT64_MAX;
    if (!history_hold_is_of_scan(hold)) return left_ms(holds, hold->moved_ts, hold->lifetime_ms);
    return min_u64(left_ms(holds, hold->moved_ts, HISTORY_HOLD_SCAN_IDLE_MS),
                   left_ms(holds, hold->ts, hold->lifetime_ms));
}

static void print_duration(uint64_t ms, struct buf *out) {
    if (ms == UINT64_MAX)
        buf_printf(out, "-");
    else if (ms < 2 * MINUTE_MS)
        buf_printf(out, "%.1f s", (double)ms / 1000);
    else if (ms < 2 * HOUR_MS)
        buf_printf(out, "%" PRIu64 " min", ms / MINUTE_MS);
    else
        buf_printf(out, "%.1f h", (double)ms / HOUR_MS);
}

static void print_feed(const struct placement_holds *holds, const struct history_hold *hold,
                       struct buf *out) {
    if (history_hold_is_dropped_feed(hold)) return;
    buf_printf(out, "Feed:        %.*s ", (int)hold->name.len, (const char *)hold->name.data);
    if (hold->progress_ts == 0) {
        buf_printf(out, "has resolved nothing yet");
    } else {
        buf_printf(out, "is behind by ");
        print_duration(placement_holds_age_ms(holds, hold->progress_ts), out);
    }
    if (history_hold_is_broken_feed(hold)) buf_printf(out, "; it is BROKEN, and must be replaced");
    buf_printf(out, "%s\n", hold->state == HISTORY_HOLD_EXPIRED ? "; its hold has EXPIRED" : "");
}

void placement_holds_print_summary(const struct placement_holds *holds, struct buf *out) {
    uint64_t age_ms = placement_holds_backup_age_ms(holds);
    if (age_ms != UINT64_MAX) {
        buf_printf(out, "Backup:      the newest restorable moment is ");
        print_duration(age_ms, out);
        buf_printf(out, " old\n");
    }
    for (uint32_t i = 0; i < holds->count; i++)
        if (holds->items[i].kind == HISTORY_HOLD_FEED) print_feed(holds, &holds->items[i], out);
}

static void add_duration(struct table *table, uint64_t ms) {
    struct buf cell = {0};
    print_duration(ms, &cell);
    table_add(table, slice_from_buf(&cell));
    buf_done(&cell);
}

void placement_holds_print_table(const struct placement_holds *holds, struct buf *out) {
    static const struct table_column columns[] = {
        {"NAME", TABLE_TEXT},
        {"KIND", TABLE_TEXT},
        {"STATE", TABLE_TEXT},
        {"LAG", TABLE_NUMBER},
        {"KEEPS", TABLE_NUMBER},
        {"EXPIRES IN", TABLE_NUMBER},
        {0},
    };
    struct table table = {.columns = columns};
    for (uint32_t i = 0; i < holds->count; i++) {
        const struct history_hold *hold = &holds->items[i];
        uint64_t held_ts = hold->state == HISTORY_HOLD_ACTIVE ? hold->ts : 0;
        table_add(&table, hold->name);
        table_add(&table, slice_from_text(placement_hold_kind_name(hold)));
        table_add(&table, slice_from_text(state_name(hold)));
        add_duration(&table, placement_holds_age_ms(holds, hold->progress_ts));
        add_duration(&table, placement_holds_age_ms(holds, held_ts));
        add_duration(&table, expires_in_ms(holds, hold));
    }
    table_print_take(&table, out);
    if (holds->count == 0) buf_printf(out, "nothing holds history\n");
}

void placement_holds_add_json(const struct placement_holds *holds, cJSON *object) {
    json_add_known(object, "backup_age_ms", placement_holds_backup_age_ms(holds));
    cJSON *list = json_add_array(object, "holds");
    for (uint32_t i = 0; i < holds->count; i++) {
        const struct history_hold *hold = &holds->items[i];
        cJSON *item = json_add_object(list, NULL);
        json_add_escaped(item, "name", hold->name);
        json_add_text(item, "kind", placement_hold_kind_name(hold));
        json_add_text(item, "state", state_name(hold));
        json_add_u64(item, "version", hold->ts);
        json_add_known(item, "progress_version",
                       hold->progress_ts ? hold->progress_ts : UINT64_MAX);
        json_add_known(item, "lag_ms", placement_holds_age_ms(holds, hold->progress_ts));
        json_add_known(item, "expires_in_ms", expires_in_ms(holds, hold));
    }
}
