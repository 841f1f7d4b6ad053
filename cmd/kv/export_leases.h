/* Keys that are attached to a lease. Nobody renews the lease of a copy, so `flotilla export` leaves
 * them out. */
#ifndef FLOTILLA_CMD_KV_EXPORT_LEASES_H
#define FLOTILLA_CMD_KV_EXPORT_LEASES_H

#include "cmd/kv/span.h"

/* Whether a scan may ask for its rows' leases, which the servers of 0.7.0 refuse. False: it has
 * warned of that. */
bool export_leases_are_told(struct kv_session *session, const struct span *span);
/* `is_resumed`: an earlier run may have left out more. */
void export_leases_say_left_out(uint64_t count, bool is_resumed);

#endif
