#include "router/coordinator/wait/key_wait.h"

#include "txn/locks/priority.h"

static void wake(struct router_key_waits *waits, struct txn_waiter *holder) {
    if (holder) waits->wake(CONTAINER_OF(holder, struct router_key_wait, waiter));
}

/* Escrows share their key, so they need no turn. */
void router_key_wait_join(struct router_key_waits *waits, struct router_key_wait *wait,
                          uint64_t age, const struct txn_command *command, struct slice key) {
    for (uint32_t i = 0; i < command->op_count && !wait->waiter.queue; i++)
        if (!command->ops[i].escrow && slice_equal(command->ops[i].key, key))
            txn_wait_join(&waits->table, &wait->waiter, key, age);
}

void router_key_wait_join_any(struct router_key_waits *waits, struct router_key_wait *wait,
                              uint64_t age, const struct txn_command *command) {
    for (uint32_t i = 0; i < command->op_count && !wait->waiter.queue; i++)
        if (!command->ops[i].escrow && txn_wait_find(&waits->table, command->ops[i].key))
            txn_wait_join(&waits->table, &wait->waiter, command->ops[i].key, age);
}

bool router_key_wait_take_turn(struct router_key_waits *waits, struct router_key_wait *wait,
                               uint64_t age, const struct txn_command *command) {
    if (waits->table.queues.count == 0 || command->guard_count > txn_command_is_attempt(command))
        return true;
    router_key_wait_join_any(waits, wait, age, command);
    /* A lower priority may starve, and a higher one must not starve behind it. */
    uint64_t oldest_of_priority = age >> TXN_AGE_TS_BITS << TXN_AGE_TS_BITS;
    if (txn_waiter_holds(&wait->waiter))
        wake(waits, txn_wait_yield(&wait->waiter, oldest_of_priority));
    return !wait->waiter.queue || txn_waiter_holds(&wait->waiter);
}

void router_key_wait_leave(struct router_key_waits *waits, struct router_key_wait *wait) {
    if (wait->waiter.queue) wake(waits, txn_wait_leave(&waits->table, &wait->waiter));
}
