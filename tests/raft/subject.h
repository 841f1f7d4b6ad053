/* One replica, number 1, for tests of one rule each. The test plays all the others.
 * It starts in term 1, with everything up to index 10 applied and compacted. A test has its
 * process, and so the subject, to itself. */
#ifndef FLOTILLA_TESTS_RAFT_SUBJECT_H
#define FLOTILLA_TESTS_RAFT_SUBJECT_H

#include "tests/raft/group.h"

#define SUBJECT_SUITE(name) TestSuite(name, .init = subject_init, .fini = subject_done)
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
/* The subject must take the message. */
#define HEAR(name, ...)                                                                     \
    cr_assert_eq(subject_hear((struct raft_message){.kind = RAFT_MSG_##name, __VA_ARGS__}), \
                 STATUS_OK)
/* The newest one since the subject last heard something, or NULL. */
#define SENT(name, to) subject_sent(RAFT_MSG_##name, to)

extern struct raft *subject;
extern struct group_node *subject_node;
extern struct raft_config subject_config; /* may be changed before a start */

void subject_init(void);
void subject_done(void);
/* "124/123/5/3": voters, outgoing voters, learners, next learners; a digit for each. */
struct raft_conf_state subject_conf(const char *text);
/* "v4 l3 r2": make a voter, make a learner, remove. */
struct raft_conf_change subject_change(const char *text);

void subject_start(const char *conf); /* as a follower, in place of the one before */
void subject_elect(void);             /* all vote for it; nobody has its empty entry */
void subject_lead(const char *conf);  /* both; it leads term 2, and all have index 11 */

void subject_drain(void);       /* takes its ready work */
void subject_forget_sent(void); /* after that */
/* From replica 2 and in the subject's term, unless they are given. Drains. */
enum status subject_hear(struct raft_message message);
const struct raft_message *subject_sent(enum raft_message_kind kind, uint64_t to);
void subject_ack(uint64_t from, uint64_t index);
void subject_tick(uint32_t ticks);
enum status subject_propose(const char *text);
/* Replica 2 leads and appends one entry: a change, or for NULL an empty one. */
void subject_append(const char *change);
void subject_apply(const char *change); /* as if its entry were applied now */

#endif
