/* Ids in MongoDB's Extended JSON, as mongoexport writes them:
 *
 *   {"$oid":"65f1…"}                                 its 24 digits, as text
 *   {"$numberLong":"7"}, Int, Double, Decimal        a whole number
 *   {"$uuid":"3b24…"}, or a $binary of subtype 4     a UUID
 *   {"$binary":{"base64":"…","subType":"00"}}        bytes; likewise the old form with "$type"
 *   {"$date":"2026-…"}, {"$date":{"$numberLong":…}}  its text, or its milliseconds */
#ifndef FLOTILLA_CMD_ROWS_MONGO_ID_H
#define FLOTILLA_CMD_ROWS_MONGO_ID_H

#include "base/json.h"
#include "cmd/rows/json_row.h"

/* Sets the row's key and its type. False: the value is no such id. */
bool mongo_id_take(const cJSON *id, struct json_row *row);
/* The same for the text of a whole number. It may end in ".0", because MongoDB's old shell made a
 * double of every number. */
bool mongo_id_take_number(struct slice text, struct json_row *row);

#endif
