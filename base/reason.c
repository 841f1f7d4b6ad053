#include "base/reason.h"

static const char *const names[] = {
    [REASON_OTHER] = "OTHER",
    [REASON_NOT_WRITTEN] = "NOT_WRITTEN",
    [REASON_COMPACTED] = "COMPACTED",
    [REASON_FUTURE] = "FUTURE",
    [REASON_WRONG_PORT] = "WRONG_PORT",
    [REASON_NO_PLACEMENT] = "NO_PLACEMENT",
    [REASON_WRONG_LOGIN] = "WRONG_LOGIN",
    [REASON_STANDBY] = "STANDBY",
    [REASON_ENDED] = "ENDED",
    [REASON_IDLE] = "IDLE",
};

#define NAME_COUNT (sizeof(names) / sizeof(names[0]))

const char *reason_name(enum reason reason) {
    return names[reason > REASON_NONE && reason < NAME_COUNT ? reason : REASON_OTHER];
}

enum reason reason_from_name(struct slice name) {
    for (enum reason reason = REASON_OTHER; reason < NAME_COUNT; reason++)
        if (slice_equal(name, slice_from_text(names[reason]))) return reason;
    return REASON_OTHER;
}
