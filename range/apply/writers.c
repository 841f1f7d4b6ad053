/* Whether a node has writers whom a load would slow.
 *
 * The installation of a load's table stops its worker for several syncs, and any other write needs
 * several of the worker's turns. So while others write, the node advises clients to send small
 * batches. That costs the load little, since admission would throttle it anyway.
 *
 * This is only advice, so workers that race for the store's word do no harm. */
#include "range/apply/internal.h"

#include "base/numbers.h"
#include "txn/reserved.h"

/* A small write adds so much to a credit that runs down with time. A node *has writers* while the
 * credit is above half of its most, which takes eight writes a second. */
#define WRITE_CREDIT_US 125000U
#define CREDIT_US_MAX UINT64_C(2000000)
/* Half of a bulk put's small batch. */
#define SMALL_OPS_MAX 500U
#define SMALL_BYTES_MAX (512U << 10)

static bool writes_users_key(const struct txn_command *command) {
    for (uint32_t i = 0; i < command->op_count; i++)
        if (!txn_key_is_reserved(command->ops[i].key)) return true;
    return false;
}

void range_writers_note(struct range_worker *worker, const struct txn_command *command,
                        size_t bytes) {
    struct range_store *store = worker->store;
    const uint64_t until_us =
        max_u64(atomic_load(&store->writers_until_us), worker->now_us) + WRITE_CREDIT_US;
    if (until_us <= worker->now_us + CREDIT_US_MAX && command->op_count <= SMALL_OPS_MAX &&
        bytes <= SMALL_BYTES_MAX && writes_users_key(command))
        atomic_store(&store->writers_until_us, until_us);
}

bool range_store_has_writers(const struct range_store *store, uint64_t now_us) {
    return atomic_load(&store->writers_until_us) > now_us + CREDIT_US_MAX / 2;
}
