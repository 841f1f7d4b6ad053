/* Bounds of ranges at every odd place near a counter, and transactions that lock what lies behind
 * them. An add's outcome must not depend on those locks, which each node takes at its own pace. */
#ifndef FLOTILLA_TESTS_SIM_JOURNALS_BOUNDS_H
#define FLOTILLA_TESTS_SIM_JOURNALS_BOUNDS_H

#include "tests/sim/journals/journals.h"

/* The client that takes those locks. */
struct journal_locker {
    struct journal_client client;
    struct slice cut; /* where it has asked for a bound before the first entry */
    uint32_t cut_account;
};

/* The counter, or a key in its head, among its entries or just behind them. */
struct slice journals_odd_place(struct journals *all, uint32_t account);
/* Asks for a bound at such a place. The locker is busy until that is answered. */
void journals_cut_early(struct journals *all, struct journal_locker *locker);
void journals_lock(struct sim *sim, struct sim_timer *timer);

#endif
