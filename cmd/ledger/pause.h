/* What the commands that pause a ledger share. */
#ifndef FLOTILLA_CMD_LEDGER_PAUSE_H
#define FLOTILLA_CMD_LEDGER_PAUSE_H

#include "cmd/kv/copying.h"
#include "cmd/ledger/session.h"

/* Makes a copier for the session's ledger, if the cluster's version allows its task. The exit code:
 * OK, or it has said why. */
int ledger_start_copier(struct ledger_session *session, struct kv_copying *copying,
                        struct ledger_copier_config config);

#endif
