/* The history that the cluster retains, for the copier (layers/ledger/copier/history.h). A replay
 * blocks, and gives up after --timeout-ms without news. */
#ifndef FLOTILLA_CMD_LEDGER_WATCHED_HISTORY_H
#define FLOTILLA_CMD_LEDGER_WATCHED_HISTORY_H

#include "cmd/kv/kv.h"
#include "layers/ledger/copier/history.h"

struct ledger_row_history ledger_watched_history(struct kv_session *session);

#endif
