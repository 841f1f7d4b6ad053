/* A replica follows its Raft core: it begins and ceases to lead, goes quiet and wakes. Each part is
 * told from here. */
#ifndef FLOTILLA_RANGE_ROLE_H
#define FLOTILLA_RANGE_ROLE_H

struct range_replica;

/* To be called after everything that can change role, term or leader. Refuses what waited for a
 * leadership that is over. */
void range_replica_follow_role(struct range_replica *replica);
/* To be called after everything that can make it go quiet or wake. */
void range_replica_follow_quiet(struct range_replica *replica);

#endif
