#include "placement/state/pauses.h"

#include <inttypes.h>

#define END_DIGITS_MAX 16U /* so that all schedulers fit into the setting */

static enum plan_scheduler scheduler_named(struct slice name) {
    for (int i = PLAN_BY_HAND + 1; i < PLAN_SCHEDULERS; i++) {
        enum plan_scheduler scheduler = (enum plan_scheduler)i;
        if (slice_equal(name, slice_from_text(plan_scheduler_name(scheduler)))) return scheduler;
    }
    return PLAN_SCHEDULERS;
}

bool placement_parse_schedulers(struct slice text, uint32_t *ret_paused) {
    *ret_paused = 0;
    if (slice_equal(text, SLICE_LITERAL("none"))) return true;
    for (int i = PLAN_BY_HAND + 1; i < PLAN_SCHEDULERS; i++)
        *ret_paused |= 1u << i;
    if (slice_equal(text, SLICE_LITERAL("all"))) return true;
    *ret_paused = 0;
    while (text.len) {
        enum plan_scheduler scheduler = scheduler_named(slice_next_item(&text));
        if (scheduler == PLAN_SCHEDULERS) return false;
        *ret_paused |= 1u << scheduler;
    }
    return true;
}

void placement_schedulers_print(uint32_t paused, struct buf *out) {
    placement_pauses_encode(&(struct placement_pauses){.schedulers = paused}, out);
}

static bool decode_item(struct slice item, struct placement_pauses *pauses) {
    size_t len = 0;
    while (len < item.len && item.data[len] != '@')
        len++;
    uint64_t until_ms = 0;
    for (size_t i = len + 1; i < item.len; i++) {
        if (item.data[i] < '0' || item.data[i] > '9' || i - len > END_DIGITS_MAX) return false;
        until_ms = 10 * until_ms + (uint64_t)(item.data[i] - '0');
    }
    uint32_t schedulers;
    if (!placement_parse_schedulers(slice_make(item.data, len), &schedulers)) return false;
    placement_pauses_add(pauses, schedulers, until_ms);
    return true;
}

struct placement_pauses placement_pauses_decode(struct slice value, uint32_t fallback) {
    struct placement_pauses pauses = {.schedulers = value.len > 0 ? 0 : fallback};
    while (value.len > 0)
        if (!decode_item(slice_next_item(&value), &pauses)) break;
    return pauses;
}

void placement_pauses_encode(const struct placement_pauses *pauses, struct buf *out) {
    const size_t before = out->len;
    for (int i = PLAN_BY_HAND + 1; i < PLAN_SCHEDULERS; i++) {
        if (!(pauses->schedulers >> i & 1)) continue;
        buf_printf(out, "%s%s", out->len > before ? "," : "",
                   plan_scheduler_name((enum plan_scheduler)i));
        if (pauses->until_ms[i] != 0) buf_printf(out, "@%" PRIu64, pauses->until_ms[i]);
    }
    if (out->len == before) buf_printf(out, "none");
}

void placement_pauses_add(struct placement_pauses *pauses, uint32_t schedulers, uint64_t until_ms) {
    pauses->schedulers |= schedulers;
    for (uint32_t i = 0; i < PLAN_SCHEDULERS; i++)
        if (schedulers >> i & 1) pauses->until_ms[i] = until_ms;
}

void placement_pauses_remove(struct placement_pauses *pauses, uint32_t schedulers) {
    placement_pauses_add(pauses, schedulers, 0);
    pauses->schedulers &= ~schedulers;
}

void placement_pause_say_rest(uint64_t until_ms, uint64_t now_ms, struct buf *text) {
    if (until_ms == 0) return;
    const uint64_t seconds = until_ms > now_ms ? (until_ms - now_ms + 999) / 1000 : 0;
    if (seconds <= 120)
        buf_printf(text, " for another %" PRIu64 " s", seconds);
    else
        buf_printf(text, " for another %" PRIu64 " min", (seconds + 59) / 60);
}
