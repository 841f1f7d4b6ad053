#include "base/reason.h"

#include <ctype.h>
#include <string.h>

#define DIGITS_MAX 9u /* so many always fit into 32 bits */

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

static const uint8_t *find(struct slice text, const char *words) {
    return text.len > 0 ? memmem(text.data, text.len, words, strlen(words)) : NULL;
}

/* The words are those that were released. They do not follow a change of today's texts. */
enum reason reason_of_released_text(struct slice text) {
    if (slice_has_prefix(text, SLICE_LITERAL("the read is too old"))) return REASON_COMPACTED;
    if (slice_has_prefix(text, SLICE_LITERAL("wrong port: "))) return REASON_WRONG_PORT;
    if (slice_has_prefix(text, SLICE_LITERAL("no range map from placement")))
        return REASON_NO_PLACEMENT;
    if (slice_equal(text, SLICE_LITERAL("the name or the password is wrong")))
        return REASON_WRONG_LOGIN;
    if (find(text, "has not been issued yet")) return REASON_FUTURE;
    if (find(text, "this attempt changed nothing") || find(text, "nothing was changed"))
        return REASON_NOT_WRITTEN;
    return REASON_NONE;
}

/* Takes `prefix` and the number behind it off the text. 0: the text does not begin so. */
static uint32_t take_number(struct slice *text, struct slice prefix) {
    if (!slice_has_prefix(*text, prefix)) return 0;
    uint32_t number = 0;
    size_t at = prefix.len;
    for (; at < text->len && at - prefix.len < DIGITS_MAX && isdigit(text->data[at]); at++)
        number = number * 10 + (uint32_t)(text->data[at] - '0');
    *text = slice_make(text->data + at, text->len - at);
    return number;
}

uint32_t reason_protocol_of_released_text(struct slice text) {
    if (take_number(&text, SLICE_LITERAL("the caller speaks internal protocol ")))
        return take_number(&text, SLICE_LITERAL(", this process "));
    return take_number(&text, SLICE_LITERAL("the server speaks internal protocol "));
}
