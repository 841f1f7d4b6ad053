/* Cluster.MemberList, and what a gateway learns from placement for it and for Status.
 * Threads: the first loop's. */
#ifndef FLOTILLA_ETCD_SERVER_MEMBERS_H
#define FLOTILLA_ETCD_SERVER_MEMBERS_H

#include "layers/etcd/server/call.h"

/* Adds the method to the gateway's server. */
struct gateway_members *gateway_members_new(struct gateway *gateway);
/* Once the port is bound: begins to report. */
void gateway_members_start(struct gateway_members *members);
/* Ends the reports, and the calls that wait. */
void gateway_members_stop(struct gateway_members *members);
/* After the client of placement. NULL is fine. */
void gateway_members_free(struct gateway_members *members);

/* One copy of the cluster's data, as placement last told it; 0: it has not. */
uint64_t gateway_members_data_bytes(const struct gateway_members *members);
/* Of a gateway whose port is bound, on its own loop. Never 0. */
uint64_t gateway_choose_member_id(const struct gateway *gateway);

#endif
