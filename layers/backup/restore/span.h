/* Brings the versions of a span of keys, which it holds in memory, into a closed cluster.
 *
 * It first looks at what the cluster has there. An empty span gets a table, staged at all replicas
 * of its range. If one of them does not take it, or some rows are there already, the versions go
 * through the log, and are then compared. So a span can be filled any number of times. */
#ifndef FLOTILLA_BACKUP_RESTORE_SPAN_H
#define FLOTILLA_BACKUP_RESTORE_SPAN_H

#include "layers/backup/restore/sender.h"

struct backup_span;

struct backup_span *backup_span_new(struct backup_sender *sender);
/* Once it is filled, or the sender's calls are gone. NULL is fine. */
void backup_span_free(struct backup_span *span);
/* By ascending key. Request records are only counted. */
void backup_span_add(struct backup_span *span, const struct range_export_row *row);
uint64_t backup_span_bytes(const struct backup_span *span); /* of its versions */
/* After the last row. */
void backup_span_close(struct backup_span *span, struct slice start, struct slice end);
/* True: the cluster has exactly these versions in the span, and the report counts them. */
bool backup_span_poll(struct backup_span *span);

#endif
