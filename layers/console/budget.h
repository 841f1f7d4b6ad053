/* The console's share of the thread that also gives out timestamps and keeps placement's lead. With
 * very many ranges an answer takes as long as a round of planning, and anybody with the permission
 * monitor may ask without end. Zeroed: nothing was spent. */
#ifndef FLOTILLA_CONSOLE_BUDGET_H
#define FLOTILLA_CONSOLE_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

#define CONSOLE_BUDGET_SHARE 5u         /* one part in so many */
#define CONSOLE_BUDGET_BURST_US 300000u /* of work that may be done ahead of that */

struct console_budget {
    uint64_t earned_us; /* the moment at which all work so far is within the share */
};

static inline bool console_budget_allows(const struct console_budget *budget, uint64_t now_us) {
    return budget->earned_us < now_us + CONSOLE_BUDGET_SHARE * CONSOLE_BUDGET_BURST_US;
}

static inline void console_budget_spend(struct console_budget *budget, uint64_t now_us,
                                        uint64_t work_us) {
    if (budget->earned_us < now_us) budget->earned_us = now_us;
    budget->earned_us += CONSOLE_BUDGET_SHARE * work_us;
}

#endif
