/* One line of JSON, prepared so that it can be read like the rows of a table. */
#ifndef FLOTILLA_LEDGER_FILES_JSON_LINE_H
#define FLOTILLA_LEDGER_FILES_JSON_LINE_H

#include "base/json.h"

struct import_json_line {
    cJSON *object; /* each number is raw, with its digits as they are written */
    cJSON *legs;   /* the member "legs", taken out, as an array of objects; NULL: it has none */
};

/* Replaces what `line` holds. False with a sentence. */
bool import_json_line_parse(struct import_json_line *line, struct slice text, struct buf *error);
/* The member of the leg, which may be NULL, or else of the line; NULL if it has none. False with a
 * sentence. */
bool import_json_line_find(const struct import_json_line *line, const cJSON *leg, const char *name,
                           struct buf *error, const cJSON **ret_member);
/* The same member as a text, also if it is true or false. Of an object, it is its "amount" or
 * "value". Empty: it has none. */
struct slice import_json_line_text(const struct import_json_line *line, const cJSON *leg,
                                   const char *name);
/* Whether the member is the `id` or `time` of a feed's line, and only repeats another member. */
bool import_json_line_repeats(const struct import_json_line *line, const cJSON *member);
void import_json_line_done(struct import_json_line *line);

#endif
