/* What a cluster knows about its backups. The question blocks, outside of job_run and after
 * job_connect, for up to the job's patience. It returns CMD_OK, or the exit code with a sentence in
 * the job's error. */
#ifndef FLOTILLA_CMD_BACKUP_RECORDED_H
#define FLOTILLA_CMD_BACKUP_RECORDED_H

#include "cmd/backup/job.h"

/* Fills `list`, which the caller frees. Ask before opening the backup, which may be growing. */
int recorded_ask(struct job *job, struct buf *list) MUST_CHECK;
/* The newest moment that the cluster has stored in this backup; 0: it has no record of that. */
uint64_t recorded_moment(const struct buf *list, const struct backup_catalog *catalog);
bool recorded_is_same_cluster(const struct buf *list, const struct backup_catalog *catalog);
/* Whether the backup ends before that moment. If so, it appends a clause that says so. */
bool recorded_is_lost(uint64_t recorded_ts, const struct backup_catalog *catalog, struct buf *out);

#endif
