/* One signed exchange with an S3 server, through libcurl. */
#ifndef FLOTILLA_RPC_BACKUP_TARGET_S3_HTTP_H
#define FLOTILLA_RPC_BACKUP_TARGET_S3_HTTP_H

#include "rpc/backup/target.h"
#include "rpc/backup/target/store.h"

struct backup_s3_http;

enum status backup_s3_http_new(const struct backup_target_config *config, struct buf *error,
                               struct backup_s3_http **ret_http) MUST_CHECK;
void backup_s3_http_free(struct backup_s3_http *http);

/* Sends the request to `resource`, which is "/BUCKET/KEY" or "/BUCKET?QUERY". libcurl 7.88 signs it
 * as it is, so the query must be sorted and encoded. OK if the server has answered, with whatever
 * code; the body is in request->received. Otherwise it appends the reason to request->error. */
enum status backup_s3_http_send(struct backup_s3_http *http, uint32_t thread_idx,
                                const char *resource, struct backup_request *request,
                                long *ret_code) MUST_CHECK;

#endif
