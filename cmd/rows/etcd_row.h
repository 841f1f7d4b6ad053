/* The output of `etcdctl get -w json` is one object, a dump. Its "kvs" are rows, in base64:
 *
 *   {"key":"L2E=","create_revision":2,"mod_revision":2,"version":1,"value":"MQ==","lease":7}
 *
 * Only the user can say that they are still encoded, because much plain text is valid base64. */
#ifndef FLOTILLA_CMD_ROWS_ETCD_ROW_H
#define FLOTILLA_CMD_ROWS_ETCD_ROW_H

#include "cmd/rows/json_row.h"

#define ETCD_ROW_ADVICE_ON_DUMP                                                                  \
    "this is the output of etcdctl; copy a running etcd with --from-etcd, or pipe this through " \
    "`jq -c '.kvs[]?'` and give --format etcd"

bool etcd_row_begins_dump(struct slice start); /* of the input */
bool etcd_row_recognizes(struct slice line);
/* As json_row_parse. Sets `has_lease` if the row has one. */
enum status etcd_row_parse(struct slice line, struct json_row *row, bool *has_lease,
                           struct buf *error) MUST_CHECK;

#endif
