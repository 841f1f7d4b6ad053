/* The port to a real placement (backup/control.h). Threads: the client's loop. */
#ifndef FLOTILLA_BACKUP_IO_CONTROL_H
#define FLOTILLA_BACKUP_IO_CONTROL_H

#include "layers/backup/control.h"

struct placement_client;

struct backup_control *rpc_backup_control_new(struct placement_client *client);
/* Whether placement has refused a call for lack of a permission. */
bool rpc_backup_control_denied(struct backup_control *control);
/* Before the client is freed. Nothing calls back any more. NULL is fine. */
void rpc_backup_control_free(struct backup_control *control);

#endif
