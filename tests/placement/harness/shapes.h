/* Compares a table of placement/report/decode.h with what a printer has made. */
#ifndef FLOTILLA_TESTS_PLACEMENT_HARNESS_SHAPES_H
#define FLOTILLA_TESTS_PLACEMENT_HARNESS_SHAPES_H

#include "placement/report/decode.h"

/* Fails the test unless `json` has every name of `shape`, with a value that the decoder can
 * read. An object must not be null. A list must not be empty, and its first item is compared. */
void shape_expect_printed(const struct placement_shape *shape, const cJSON *json);
/* Appends the names that `json` has and `shape` lacks, each with a blank after it. */
void shape_list_unread(const struct placement_shape *shape, const cJSON *json, struct buf *out);

#endif
