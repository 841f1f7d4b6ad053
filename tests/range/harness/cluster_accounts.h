/* What holds of a worker's accounts and lists between two turns, beyond range_worker_check. */
#ifndef FLOTILLA_TESTS_RANGE_CLUSTER_ACCOUNTS_H
#define FLOTILLA_TESTS_RANGE_CLUSTER_ACCOUNTS_H

#include "range/store.h"

/* Asserts that every count is that of what it counts, that every pending request is in a list, and
 * that whoever has something to do is in the list that gives it a turn. */
void cluster_check_accounts(struct range_worker *worker);
/* Of a frame of requests or of replies. */
uint32_t cluster_count_calls(struct slice frame);
/* No frame waits in a mailbox of the store. */
bool cluster_mailboxes_empty(struct range_store *store);

#endif
