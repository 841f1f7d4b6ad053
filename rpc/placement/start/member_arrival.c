/* Carries the questions of a member's start to the others (placement/arrival.h). A round pauses,
 * asks every address, and finishes in a turn of its own once no answer is missing.
 *
 * 1. A round begins without calls, and makes at most one for each of the driver's addresses.
 * 2. `waiting` counts the calls whose answer has yet to come. */
#include "base/assert.h"
#include "base/memory.h"
#include "rpc/placement/member_internal.h"
#include "rpc/placement/placement_messages.h"

/* Only a machine that is switched off, or a frozen process, makes a round so long. A member that
 * has moved is more patient, because it must not overlook its original. */
#define PATIENCE_US 1000000U
#define MOVED_PATIENCE_US 3000000U

static void on_list(void *ctx, const struct rpc_status *status, struct slice response);

static void ask_all(struct member_service *service) {
    struct member_round *round = &service->round;
    const struct rpc_call_options options = {
        .timeout_us =
            placement_driver_has_moved(service->driver) ? MOVED_PATIENCE_US : PATIENCE_US};
    for (const char *address; (address = placement_driver_next_to_ask(service->driver)) != NULL;) {
        ASSERT_CMP(round->count, <, PLACEMENT_ARRIVAL_ADDRESSES_MAX); /* invariant 1 */
        struct member_call *call = &round->calls[round->count++];
        *call = (struct member_call){service, rpc_client_new_patient(service->loop, address)};
        round->waiting++;
        rpc_client_call(call->client, "/flotilla.v1.Member/List", SLICE_EMPTY, &options, on_list,
                        call);
    }
    /* A client cannot be freed within its own callback. */
    if (round->waiting == 0) rpc_timer_start(service->loop, &round->timer, 0);
}

static void on_list(void *ctx, const struct rpc_status *status, struct slice response) {
    const struct member_call *call = ctx;
    struct member_service *service = call->service;
    struct placement_member_list list;
    struct slice text;
    ASSERT_CMP(service->round.waiting, >, 0); /* invariant 2 */
    service->round.waiting--;
    if (!service->round.done) return;
    arena_reset(&service->arena);
    if (status->code == RPC_OK &&
        placement_read_members(&service->arena, response, &text, &list) == STATUS_OK)
        placement_driver_take_list(service->driver, rpc_client_address(call->client), &list);
    ask_all(service);
}

static void finish(struct rpc_timer *timer) {
    struct member_service *service = CONTAINER_OF(timer, struct member_service, round.timer);
    member_round_fn *done = service->round.done;
    member_round_stop(service);
    done(service);
}

static void begin(struct rpc_timer *timer) {
    timer->fire = finish;
    ask_all(CONTAINER_OF(timer, struct member_service, round.timer));
}

void member_round_start(struct member_service *service, uint64_t pause_us, member_round_fn *done) {
    struct member_round *round = &service->round;
    if (round->done) return;
    ASSERT_CMP(round->count, ==, 0); /* invariant 1 */
    round->done = done;
    round->timer.fire = begin;
    rpc_timer_start(service->loop, &round->timer, rpc_loop_now_us(service->loop) + pause_us);
}

void member_round_stop(struct member_service *service) {
    struct member_round *round = &service->round;
    round->done = NULL;
    rpc_timer_stop(service->loop, &round->timer);
    while (round->count > 0)
        rpc_client_free(round->calls[--round->count].client);
}
