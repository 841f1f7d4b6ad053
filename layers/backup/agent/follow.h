/* Follows the changes of all keys, and cuts them into increments.
 *
 * Ranges report at their own pace, so rows come in no order of time. A cut is therefore made in two
 * steps. First its timestamp is chosen, at or above every row so far. Then it waits until every
 * range has reached that timestamp, while later rows gather for the next cut. Either interval
 * stores a piece whenever it has enough rows, so a range that lags costs no memory.
 *
 * Each cut costs requests to the target. So after some cuts without rows it *rests*: the pause
 * before a further empty cut doubles, up to a bound. A cut with rows keeps the usual pace. */
#ifndef FLOTILLA_BACKUP_AGENT_FOLLOW_H
#define FLOTILLA_BACKUP_AGENT_FOLLOW_H

#include "layers/backup/agent/batches.h"

struct agent_follow *agent_follow_new(struct agent_batches *batches, uint64_t after_ts);
void agent_follow_free(struct agent_follow *follow); /* NULL is fine */
/* `wanted_ts` not 0: cuts as soon as possible at or above this timestamp of the oracle. */
void agent_follow_tick(struct agent_follow *follow, uint64_t wanted_ts);
/* Somebody waits for a cut at or above `ts`, or for the one after it. Ends the rest, unless a cut
 * has passed that timestamp already. */
void agent_follow_rouse(struct agent_follow *follow, uint64_t ts);
bool agent_follow_rests(const struct agent_follow *follow);
/* All changes up to this are in sealed batches. */
uint64_t agent_follow_cut_ts(const struct agent_follow *follow);

#endif
