/* A target that repeats calls whose failure may pass, with growing pauses.
 *
 * A put that finds its name taken by the same bytes succeeds, because an earlier attempt may have
 * stored them. */
#ifndef FLOTILLA_BACKUP_RETRYING_H
#define FLOTILLA_BACKUP_RETRYING_H

#include "layers/backup/objects.h"

struct backup_retrying;

/* A call gives up once it has paused for `patience_us` in all; UINT64_MAX never gives up. */
struct backup_retrying *backup_retrying_new(struct backup_objects *inner, uint64_t patience_us);
void backup_retrying_free(struct backup_retrying *retrying); /* after its users, before `inner` */
struct backup_objects *backup_retrying_objects(struct backup_retrying *retrying);

/* Call after every turn. Returns when it is next due, or UINT64_MAX. */
uint64_t backup_retrying_tick(struct backup_retrying *retrying, uint64_t now_us);

/* Why a call is being repeated, or NULL if none is. Valid until the next turn. */
const char *backup_retrying_trouble(const struct backup_retrying *retrying);

#endif
