/* What the driver and the reports call of placement's services, file by file. Inside placement/
 * only, on the driver's thread. */
#ifndef FLOTILLA_PLACEMENT_SERVICE_SERVICE_H
#define FLOTILLA_PLACEMENT_SERVICE_SERVICE_H

#include <stdint.h>

#include "placement/arrival.h"
#include "placement/driver.h"

/* leadership.c: what every service needs of Raft. The lease, a way into the log, and a leader
 * hint. */

/* Sets the time of an input. Raft must know it before anything is answered under the lease. */
void placement_driver_set_now(struct placement_driver *driver, uint64_t now_us);
/* This member serves and holds its lease. */
bool placement_driver_may_answer(const struct placement_driver *driver);
/* Fails as raft_propose does. `ret_id` may be NULL. */
enum status placement_driver_propose(struct placement_driver *driver,
                                     const struct placement_command *command,
                                     struct raft_log_id *ret_id) MUST_CHECK;
/* Likewise. An empty value takes the setting away. */
enum status placement_driver_propose_setting(struct placement_driver *driver, struct slice key,
                                             struct slice value);

/* arrival.c: the start of a member, whose directory may be a copy (placement/arrival.h). */

/* Whether a new leader may begin to serve. Proposes the RELOCATE that has to come first. */
bool placement_driver_complete_arrival(struct placement_driver *driver);
/* Empty if there is none, or if it may lead to the cluster that this one was copied from. */
struct slice placement_driver_member_address(const struct placement_driver *driver,
                                             uint64_t member_id);
/* A member at this address has this one in its --join. */
void placement_driver_note_caller(struct placement_driver *driver, struct slice address);
uint64_t placement_driver_incarnation(const struct placement_driver *driver);

/* clock.c: the leader's wall clock, and who bears it out (wall_clock.h).
 *
 * Within a life the steady clock tells how much time has passed. At a start, or a change of the
 * lead, it cannot: after a weekend without placement the wall clock is ahead of the timestamps'
 * bound and right. Then the clocks of the other members and of the nodes that hold replicas decide:
 * a majority of all of them, this member's own included, whether they have been heard or not. */

/* The time of the next timestamp: what is believed of the wall clock. */
uint64_t placement_driver_wall_ms(struct placement_driver *driver);
void placement_driver_begin_clock(struct placement_driver *driver);
void placement_driver_follow_clock(struct placement_driver *driver);

/* timestamps.c: serving timestamps from memory while the bound, the lease and the pace allow,
 * else from a bounded queue in the order of arrival. */

void placement_driver_extend_bound(struct placement_driver *driver);
void placement_driver_serve_timestamps(struct placement_driver *driver);
void placement_driver_fail_timestamps(struct placement_driver *driver, enum status status);
/* When a request that waits for the clock can be served. UINT64_MAX: none does. */
uint64_t placement_driver_timestamps_next_us(const struct placement_driver *driver);
/* A request has had to wait for the clock in the last seconds. */
bool placement_driver_is_throttled(const struct placement_driver *driver);
/* How far the next timestamp is ahead of the wall clock; 0 unless this member serves. */
uint64_t placement_driver_timestamp_lead_ms(const struct placement_driver *driver);

/* plaintext.c: the leases by which routers know that no keyed write was made in plaintext. */

void placement_driver_begin_plaintext(struct placement_driver *driver);
/* In every turn of a member that serves. */
void placement_driver_follow_plaintext(struct placement_driver *driver);
/* Before BIRTH, and behind FINALIZE. False: the proposal was dropped. */
bool placement_driver_bear_without_plaintext(struct placement_driver *driver) MUST_CHECK;
/* Whether a caller that accepts plaintext may be answered now. If not, it is to ask again. */
bool placement_driver_admit_plaintext(struct placement_driver *driver) MUST_CHECK;
/* Grants a lease if it may, and returns its length. 0: none. */
uint32_t placement_driver_lease_tls_only(struct placement_driver *driver);
/* Grants no lease for a while. True: none is left. */
bool placement_driver_end_tls_only_leases(struct placement_driver *driver) MUST_CHECK;

/* register.c: who gets an id, who gets it back, who is turned away.
 *
 * A registration passes four gates: the form of the request; the caller's certificate; who is alive
 * (volatile, judged here by the leader); who owns the id (replicated, judged here and again when
 * the command is applied). It is answered when it is applied, so an id that was told is durable.
 * Asking again with the same uuid gives the same id, so a lost answer costs nothing. */

/* The nodes that would be born with ranges now; their ids go to `node_ids` (may be NULL). */
uint32_t placement_driver_living(const struct placement_driver *driver, struct buf *node_ids);
void placement_driver_answer_waiter(struct placement_driver *driver, struct raft_log_id applied,
                                    const struct placement_outcome *outcome);
void placement_driver_fail_waiters(struct placement_driver *driver, enum status status);

/* certificates.c. Proposes to record the certificate that a node has presented, if it is news. */
void placement_driver_note_certificate(struct placement_driver *driver,
                                       const struct placement_uuid *uuid, struct slice certified,
                                       int64_t issued_s);

/* range_ids.c: ids for the ranges that nodes split off. Each is taken through the log before
 * anybody hears of it: a later leader, or this member after a restart, goes on above it. */

/* Gives `wanted` ids, or what is there. False: none, but more are on their way. */
bool placement_driver_give_range_ids(struct placement_driver *driver, uint32_t wanted,
                                     struct placement_heartbeat_reply *reply);
void placement_driver_range_ids_taken(struct placement_driver *driver, uint64_t first,
                                      uint32_t count);

/* heartbeat.c: merging what a node reports, and telling it what it lacks. */

/* Proposes SYNCED when it is due. In every turn of a member that serves. */
void placement_driver_note_synced(struct placement_driver *driver);

/* history.c: telling nodes what they may forget, and whether a restore is under way. Their
 * heartbeats also drive the permitted safe point, so it follows the cluster's setting, or else the
 * shortest retention. */

void placement_driver_tell_history(struct placement_driver *driver,
                                   const struct placement_heartbeat_request *request,
                                   struct placement_heartbeat_reply *reply);
/* A live node that has not confirmed the phase; 0: there is none. Most of them
 * must have stored it too. */
uint64_t placement_driver_node_behind_restore(struct placement_driver *driver);

/* recall.c: a placement that was restored from a backup adopts the nodes' copies of the role
 * (state/role_copy.h). It gives no timestamp before it has heard them, so it admits no write and
 * answers no backup on the strength of an outdated role. */

void placement_driver_begin_recall(struct placement_driver *driver);
bool placement_driver_awaits_recall(struct placement_driver *driver);
/* Proposes the node's copy, if that may be news. False: the proposal was dropped. */
bool placement_driver_recall(struct placement_driver *driver,
                             const struct placement_register_request *request) MUST_CHECK;
/* What the applied command means to the member that serves. */
void placement_driver_follow_recall(struct placement_driver *driver, struct slice role_copy);
/* A live node that has heard a later phase than placement has; 0: there is none. */
uint64_t placement_driver_node_with_newer_role(struct placement_driver *driver);
/* A node's copy of the role stands for so long, or up to a step longer. */
uint64_t placement_driver_copy_life_ms(const struct placement_driver *driver);
/* From now on, only the copies count that the nodes have yet to get. */
void placement_driver_outdate_copies(struct placement_driver *driver);
/* Whether most live nodes have yet to get a copy of this hold of a feed or backup. */
bool placement_driver_awaits_copies(struct placement_driver *driver,
                                    const struct history_hold *hold);
/* For the leader, before it proposes. A new feed cannot advance until the nodes have those copies,
 * so a lifetime that this wait could use up is raised. */
void placement_driver_allow_for_copies(const struct placement_driver *driver,
                                       struct history_hold *asked);

/* late_nodes.c: a node that is newer than placement's backup, and stays away after the restore, is
 * known only from the descriptors of its ranges. It gets a placeholder, and from then on is listed
 * and replaced like any node that is down. Call it after each round of planning. */
void placement_driver_list_late_node(struct placement_driver *driver);

/* follower.c: the lag of a standby, and whether its follower advances. Volatile. */

void placement_driver_hear_follower(struct placement_driver *driver,
                                    const struct control_request *request);
void placement_driver_describe_standby(struct placement_driver *driver,
                                       struct placement_status *status);

/* rounds.c: the leading member plans, in rounds of the planner over a fresh survey.
 *
 * Nothing of it is replicated. A new leader of placement plans anew from where the ranges stand. */

void placement_driver_begin_planning(struct placement_driver *driver);
void placement_driver_end_planning(struct placement_driver *driver);
/* Frees a round that has outlasted its leadership, and is not running. */
void placement_driver_drop_round(struct placement_driver *driver);
/* A bounded part of a round, when it is time for one. */
void placement_driver_plan(struct placement_driver *driver);
uint64_t placement_driver_plan_next_us(const struct placement_driver *driver);
/* Has a round begin as soon as it can, and returns its number. */
uint64_t placement_driver_want_round(struct placement_driver *driver);

/* planning.c: orders for the leaders of ranges in the answers to heartbeats, and what comes of
 * them. */

/* Those that have begun or ended since the last call. */
void placement_driver_log_operators(struct placement_driver *driver);
/* What the node is to do with the ranges that it leads, in the memory of the answer under way. */
void placement_driver_add_orders(struct placement_driver *driver, uint64_t node_id,
                                 struct placement_heartbeat_reply *reply);
void placement_driver_take_refusals(struct placement_driver *driver,
                                    const struct placement_heartbeat_request *request);

/* pauses.c: the pauses of schedulers, and their ends. */

struct placement_pauses placement_driver_pauses(const struct placement_driver *driver);
/* With the changes that are on their way through the log. */
struct placement_pauses placement_driver_proposed_pauses(const struct placement_driver *driver);
/* After each proposal that may change them. */
void placement_driver_note_pauses(struct placement_driver *driver,
                                  const struct placement_command *command, struct raft_log_id id);
/* Proposes to end those whose time is over. */
void placement_driver_end_pauses(struct placement_driver *driver);

/* verdicts.c: which nodes are unfit outlasts a leadership. */

/* Into the view of a leadership that begins. */
void placement_driver_inherit_verdicts(struct placement_driver *driver);
/* After a round: proposes them, if they have changed. */
void placement_driver_record_verdicts(struct placement_driver *driver);

/* census.c: counts over all ranges, taken in slices while there are many. */

void placement_driver_take_census(struct placement_driver *driver);
uint64_t placement_driver_census_next_us(const struct placement_driver *driver);
void placement_census_done(struct placement_census *census);
/* For a status that was made just now; borrowed until the driver's next call. NULL: it is not
 * known, or was counted before a server came, went or got other labels. */
const struct placement_survival *placement_driver_survival(struct placement_driver *driver,
                                                           const struct placement_status *status);

/* status.c, for census.c. */

/* All but what is counted over the ranges. Returns the status's nodes. */
struct placement_node_status *placement_status_begin(struct placement_driver *driver,
                                                     struct placement_status *ret_status);
void placement_status_count(const struct placement_driver *driver,
                            const struct placement_range_entry *entry,
                            struct placement_status *status, struct placement_node_status *nodes);
/* `nodes` ascend by id. NULL: it is gone, or none. */
struct placement_node_status *placement_status_node(struct placement_node_status *nodes,
                                                    uint32_t node_count, uint64_t node_id);

/* alarms.c: since when something is wrong, for status. Volatile: a new leader counts from its own
 * beginning. */

/* After each round of planning, whose survey it reads. */
void placement_alarms_follow(struct placement_driver *driver);
/* For how long an alarm has held that began at `since_us`; 0 when no round has seen it. */
uint64_t placement_alarm_ms(const struct placement_driver *driver, uint64_t since_us);

/* status.c: the range map for routers, the status for the operator. */

/* Every node that is neither gone nor unconfirmed, in the memory of the answer under way. */
const struct placement_node_address *placement_driver_addresses(struct placement_driver *driver,
                                                                uint32_t *ret_count);
/* The nodes that nodes and routers shall avoid, as far as the cluster version tells them. */
struct placement_unfit placement_driver_unfit(const struct placement_driver *driver);
/* The time that a timestamp would have now. */
uint64_t placement_driver_timestamp_ms(const struct placement_driver *driver);

/* members.c: the members of placement. Who joins, who goes, who leads, and what the leading one
 * does about it unasked. */

/* Whether every member understands commands of this version: else they must not enter the log. */
bool placement_driver_understood(const struct placement_driver *driver, uint32_t version);
/* The leading member's next step towards what the members' records say. */
void placement_driver_follow_members(struct placement_driver *driver);
/* Who leads, or where members are, may have changed. */
void placement_driver_note_leader(struct placement_driver *driver);
void placement_driver_note_members(struct placement_driver *driver);
void placement_driver_hear_member(struct placement_driver *driver, uint64_t member_id,
                                  uint64_t wall_ms);
const struct placement_heard_clock *
placement_driver_member_clock(const struct placement_driver *driver, uint64_t member_id);
bool placement_driver_hears_member(const struct placement_driver *driver, uint64_t member_id);
bool placement_driver_misses_member(const struct placement_driver *driver); /* one is silent */
/* Records an operator's choice: the lead stays with that member. Fails as raft_propose does. */
enum status placement_driver_keep_lead(struct placement_driver *driver,
                                       uint64_t member_id) MUST_CHECK;
/* It votes, is heard, has the log, and is not on its way out. */
bool placement_driver_member_may_lead(const struct placement_driver *driver, uint64_t member_id);
/* Whether its frames are to be taken: members, and those that this one may not have heard of yet.
 */
bool placement_driver_knows_member(const struct placement_driver *driver, uint64_t member_id);
void placement_driver_answer_join(struct placement_driver *driver, struct raft_log_id applied,
                                  const struct placement_outcome *outcome);
void placement_driver_fail_joins(struct placement_driver *driver, enum status status);

/* writers.c: the lead follows the writers. Every write waits for a round trip between its range's
 * leader and the leading member. Nodes report how many timestamps they take and how far each member
 * is, and the lead goes to a member that has long promised a much shorter mean round trip. */

void placement_driver_begin_following(struct placement_driver *driver);
void placement_driver_follow_writers(struct placement_driver *driver);

#endif
