#include "base/control/delays.h"

#include <string.h>

#define DELAY_NAME(id, name, bound_us) name,
static const char *const names[] = {DELAYS(DELAY_NAME)};

/* DELAY_COUNT: there is none. */
static uint32_t find(struct slice name) {
    uint32_t delay = 0;
    while (delay < DELAY_COUNT && !slice_equal(name, slice_from_text(names[delay])))
        delay++;
    return delay;
}

static enum status refuse(struct slice name, struct buf *error) {
    buf_printf(error, "there is no delay '%.*s'; choose from", (int)name.len,
               (const char *)name.data);
    for (uint32_t delay = 0; delay < DELAY_COUNT; delay++)
        buf_printf(error, "%s %s", delay > 0 ? "," : "", names[delay]);
    return STATUS_INVALID;
}

enum status delays_parse(const char *names_off, struct buf *error, struct delays *ret_delays) {
    struct delays delays = {0};
    const char *next = names_off;
    while (*next) {
        const struct slice name = slice_make(next, strcspn(next, ","));
        const uint32_t delay = find(name);
        if (delay == DELAY_COUNT) return refuse(name, error);
        delays.off |= 1U << delay;
        next += name.len;
        if (*next == ',') next++;
    }
    *ret_delays = delays;
    return STATUS_OK;
}
