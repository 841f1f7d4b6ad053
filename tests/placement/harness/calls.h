/* Single calls at one member of a group, for tests that look inside the driver. The network has no
 * delay, so group_settle commits what was proposed. Schedulers are paused. */
#ifndef FLOTILLA_TESTS_PLACEMENT_CALLS_H
#define FLOTILLA_TESTS_PLACEMENT_CALLS_H

#include "placement/driver.h"
#include "placement/service/service.h"
#include "tests/placement/harness/group.h"
#include "tests/placement/harness/tables.h"

extern struct group group;
extern struct placement_driver *driver; /* that is called; at first the leader */

/* Three members. The ranges 1 and 2 meet at "m", and are born on the nodes 1 to 3. */
void calls_begin_unborn(void);
void calls_begin(void);
void calls_end(void);

/* The result must outlive the callback. */
struct result {
    bool answered;
    enum status status;
    uint32_t retry_after_ms;
    uint64_t cluster_id, id; /* of the node or member; the first timestamp */
    char text[2048];         /* cut off; JSON where there is some */
};

void call_register(struct placement_register_request request, struct result *result);
void call_join(struct placement_join_request request, struct result *result);
void call_admin(struct placement_admin_request request, struct result *result);
void call_timestamps(uint32_t count, struct result *result);
/* Cluster id and incarnation are filled in where they are 0. */
struct placement_heartbeat_reply call_heartbeat(struct placement_heartbeat_request request);
/* The node leads the range in term 1, and tells its descriptor. */
void call_as_leader(uint64_t node_id, const struct placement_descriptor *descriptor);
/* Settles the group; the answer must have come by then. */
enum status settled(const struct result *result);

void commit_command(struct placement_command command);
void commit_node_state(uint64_t node_id, enum placement_node_state state);
/* Every founder gets its record. Member i is at "member:i", and its uuid begins with i. */
void announce_founders(uint32_t command_version);
/* Makes the members' state, also the stored one, that of an old release. The leader goes on, and so
 * writes a log that is applied by the rules of that version. */
void set_back_version(uint32_t cluster_version);
/* From now on Raft drops proposals. The group must not run any more. */
void fill_log(void);
struct group_member *follower(uint32_t number); /* 0 or 1: the founders beside `driver` */
void transfer_lead_to(struct group_member *member);
uint64_t last_index(void);

#endif
