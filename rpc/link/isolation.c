#include "rpc/link/isolation.h"

#include "base/numbers.h"

/* Each look reaches four times as many as before, so a large cluster takes few more looks. */
static uint32_t ask_further(struct isolation *isolation, uint32_t others) {
    uint64_t width = max_u64(ISOLATION_FIRST_ASKED, 3 * (uint64_t)isolation->asked);
    uint32_t count = (uint32_t)min_u64(width, others - isolation->asked);
    isolation->asked += count;
    isolation->waited_looks = 0;
    return count;
}

struct isolation_step isolation_step(struct isolation *isolation, struct isolation_look look) {
    struct isolation_step step = {0};
    if (look.heard || look.others == 0) {
        *isolation = (struct isolation){0};
        return step;
    }
    if (look.is_late) return step;
    if (isolation->quiet_looks < ISOLATION_QUIET_LOOKS) isolation->quiet_looks++;
    if (isolation->quiet_looks < ISOLATION_QUIET_LOOKS) return step;
    if (isolation->asked < look.others) {
        step.ask = ask_further(isolation, look.others);
        return step;
    }
    step.ask = (uint32_t)min_u64(ISOLATION_FIRST_ASKED, look.others);
    uint32_t due = isolation->is_cut_off ? ISOLATION_DISMISS_LOOKS : ISOLATION_PATIENCE_LOOKS;
    if (++isolation->waited_looks < due) return step;
    isolation->waited_looks = 0;
    isolation->is_cut_off = step.dismiss = true;
    return step;
}
