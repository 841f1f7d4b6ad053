/* What cJSON loses when it parses: it keeps only a double of each number, and its strings end at a
 * zero. These functions of json.c look at the text instead. They accept any bytes. Threads: any. */
#ifndef FLOTILLA_BASE_JSON_SCAN_H
#define FLOTILLA_BASE_JSON_SCAN_H

#include "base/slice.h"

/* Takes a string with its quotes, a number, or else one byte from `rest`, which is not empty. */
struct slice json_take_token(struct slice *rest);
bool json_token_is_number(struct slice token);

enum json_escapes {
    JSON_ESCAPES_SOUND,
    JSON_ESCAPES_BROKEN, /* \u without four digits, which cJSON would read as a zero */
    JSON_ESCAPES_ZERO,   /* \u0000 */
};

/* Returns the first fault. */
enum json_escapes json_check_escapes(struct slice text, bool zero_allowed);

#endif
