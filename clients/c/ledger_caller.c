#include "clients/c/ledger_caller.h"

struct waiter {
    bool answered;
    const struct ledger_reply *reply;
};

static void on_reply(void *ctx, const struct ledger_reply *reply) {
    *(struct waiter *)ctx = (struct waiter){true, reply};
}

const struct ledger_reply *library_ledger_call(struct library_client *client,
                                               struct ledger_client *ledgers,
                                               const struct library_ledger_call *call) {
    struct waiter waiter = {0};
    struct ledger_request request = call->request;
    /* A call whose deadline has passed is not sent. */
    request.deadline_us =
        library_client_interrupted(client) ? 0 : library_client_now_us(client) + call->timeout_us;
    if (call->is_batch)
        ledger_client_submit_batch(ledgers, &request, on_reply, &waiter);
    else
        ledger_client_submit(ledgers, &request, on_reply, &waiter);
    if (!library_client_wait(client, &waiter.answered, LIBRARY_FOR_EVER_US))
        ledger_client_cancel(ledgers);
    ASSERT(waiter.answered);
    return waiter.reply;
}
