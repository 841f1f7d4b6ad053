/* An importer whose drafts are discarded or sealed. Each draft uses the accounts and the transfers'
 * ids of the discarded one, with other amounts. */
#ifndef FLOTILLA_TESTS_SIM_LEDGER_DRAFTER_H
#define FLOTILLA_TESTS_SIM_LEDGER_DRAFTER_H

#include "tests/layers/ledger/snapshot.h"
#include "tests/sim/backup/site.h"

struct drafter *drafter_new(struct site *site);
/* These two begin calls, which are repeated until the drafter is idle. */
void drafter_import(struct drafter *drafter);
void drafter_seal_one(struct drafter *drafter); /* it may race with a discard */
bool drafter_is_idle(void *drafter);
struct slice drafter_account(const struct drafter *drafter); /* of the present draft */
/* After a discard: the draft is whole if the seal was done, and otherwise gone. */
void drafter_judge(struct drafter *drafter, const struct ledger_snapshot *rows);
void drafter_free(struct drafter *drafter);

#endif
