/* Slow ranges get fewer imports, not the same ones again and again. */
#include "layers/backup/restore/sender.h"

#include "tests/layers/backup/restore/site.h"

#define IMPORTS 32U
#define TURNS_OF_TWO_TIMEOUTS 100U

static void init(void) {
    fixture_init();
    site_init();
}

static void done(void) {
    site_done();
    fixture_done();
}

TestSuite(backup_sender, .init = init, .fini = done, .timeout = 60);

/* Returns the most imports that the router had at once. */
static uint32_t run_turns(struct backup_sender *sender, uint32_t turns) {
    uint32_t most = 0;
    for (uint32_t i = 0; i < turns; i++) {
        site_turn();
        backup_restoring_begin_tick(sender->state, solo.now_us);
        backup_sender_tick(sender);
        if (sender->open_imports > most) most = sender->open_imports;
    }
    return most;
}

Test(backup_sender, imports_that_time_out_are_repeated_one_by_one) {
    struct backup_restoring state;
    struct backup_sender sender;
    site.loss = 1;
    backup_restoring_init(&state, &site.config);
    backup_sender_init(&sender, &state);
    for (uint32_t i = 0; i < IMPORTS; i++)
        backup_sender_add(&sender, &(struct backup_send){.op = ROUTER_IMPORT, .seals = true});
    cr_assert_eq(run_turns(&sender, TURNS_OF_TWO_TIMEOUTS), IMPORTS);
    cr_assert_eq(run_turns(&sender, 20 * TURNS_OF_TWO_TIMEOUTS), 1);
    cr_assert_eq(sender.count, IMPORTS, "none is given up");
    backup_sender_done(&sender);
    backup_restoring_done(&state);
}
