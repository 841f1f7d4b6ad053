/* `backup run --keep-for`: the period, and the pruner on a job's target. */
#ifndef FLOTILLA_CMD_BACKUP_KEEP_FOR_H
#define FLOTILLA_CMD_BACKUP_KEEP_FOR_H

#include "layers/backup/agent/pruner.h"

#define KEEP_FOR_FOREVER "forever"
#define KEEP_FOR_HELP "a duration with its unit, such as 7d or 36h, or " KEEP_FOR_FOREVER
/* Somebody who means six months may write 6m. */
#define KEEP_FOR_PLAUSIBLE_MS 3600000U

struct job;

/* KEEP_FOR_FOREVER gives 0. A duration of 0 is refused, and so is a number without a unit. */
bool keep_for_parse(const char *text, uint64_t *ret_ms) MUST_CHECK;
/* The caller frees its archive, which is NULL if `keep_ms` is 0. */
struct backup_pruner keep_for_pruner(struct job *job, uint64_t keep_ms, uint64_t full_every_s);
/* As backup_pruner_tick, with the moment of the agent's report. */
uint64_t keep_for_tick(struct backup_pruner *pruner, uint64_t moment_ts, uint64_t now_us);

#endif
