/* Nodes hear of a setting with their next heartbeat. But a script that changes `safeguards` relies
 * on that in its next line, so the command waits for them. */
#ifndef FLOTILLA_CMD_ADMIN_SAFEGUARDS_H
#define FLOTILLA_CMD_ADMIN_SAFEGUARDS_H

#include "cmd/admin/admin_ask.h"

/* Waits until each living node has that value, for about the asker's time-out, and warns of those
 * that have not confirmed it. It replaces the asker's last answer. */
void admin_await_safeguards(struct admin_asker *asker, bool are_on);

#endif
