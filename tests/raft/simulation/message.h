/* Messages that a test's network keeps after the ready work that carried them. */
#ifndef FLOTILLA_TESTS_RAFT_SIMULATION_MESSAGE_H
#define FLOTILLA_TESTS_RAFT_SIMULATION_MESSAGE_H

#include "raft/raft.h"

/* The copy owns its entries and its snapshot, until message_free. */
struct raft_message message_copy(const struct raft_message *message);
void message_free(struct raft_message *message);

#endif
