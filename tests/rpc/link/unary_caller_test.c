/* The rules of rpc/link/unary_caller.h, in virtual time. Each test says how its attempts end. */
#include <criterion/criterion.h>

#include "base/numbers.h"
#include "base/prng.h"
#include "rpc/link/address_list.h"
#include "rpc/link/unary_caller.h"
#include "tests/rpc/harness/fake_calls.h"

#define MS UINT64_C(1000)
#define TIMEOUT_US (9000 * MS)
#define SHARE_US (TIMEOUT_US / 3 + 1)
#define SUBMIT(...) submit((struct rpc_unary_call){__VA_ARGS__})

static struct rpc_unary_caller *caller;
static uint32_t ended;                /* calls */
static struct rpc_unary_outcome last; /* without its bytes */
static struct buf text, response;     /* of that one */

static void set_up(void) {
    caller = rpc_unary_caller_new(NULL, "a,b,c");
}

static void tear_down(void) {
    rpc_unary_caller_free(caller);
    buf_done(&text);
    buf_done(&response);
}

TestSuite(rpc_unary_caller, .init = set_up, .fini = tear_down, .timeout = 60);

static void on_done(void *ctx, const struct rpc_unary_outcome *outcome) {
    ended++;
    last = *outcome;
    buf_assign(&text, outcome->status.text);
    buf_assign(&response, outcome->response);
}

/* Returns the first attempt. */
static struct fake_call *submit(struct rpc_unary_call call) {
    char request[] = "request";
    call.request = slice_from_text(request);
    call.timeout_us = TIMEOUT_US;
    if (!call.done) call.done = on_done;
    rpc_unary_caller_submit(caller, &call);
    return &fake.calls[fake.count - 1];
}

static void end(struct fake_call *attempt, enum rpc_code code) {
    fake_call_end(attempt, (struct rpc_status){code, SLICE_LITERAL("why")});
}

static void refuse(struct fake_call *attempt, uint32_t retry_after_us) {
    fake_call_end(attempt, (struct rpc_status){RPC_RESOURCE_EXHAUSTED, SLICE_LITERAL("busy"),
                                               REASON_NOT_WRITTEN, retry_after_us});
}

/* Lets time pass until the next attempt. NULL: all calls have ended without one. */
static struct fake_call *next_or_end(void) {
    const uint32_t count = fake.count;
    while (fake.count == count)
        if (!fake_calls_step(UINT64_MAX)) return NULL;
    return &fake.calls[count];
}

static struct fake_call *next(void) {
    const uint32_t count = fake.count;
    cr_assert_not_null(next_or_end());
    return &fake.calls[count];
}

/* ---- retries ---- */

/* A failure costs neither the request nor any of its time, and later calls avoid that server. */
Test(rpc_unary_caller, asks_the_servers_in_turn) {
    end(SUBMIT(.writes = false), RPC_UNAVAILABLE);
    for (int i = 0; i < 3; i++)
        end(next(), RPC_UNAVAILABLE);
    end(next(), RPC_OK);
    for (int i = 0; i < 5; i++) {
        cr_assert_eq(fake.calls[i].address[0], "abcab"[i]);
        cr_assert_eq(fake.calls[i].deadline_us, TIMEOUT_US);
    }
    cr_assert(ended == 1 && last.is_final && !last.in_doubt);
    cr_assert_str_eq(buf_text(&response), "request");
    cr_assert_str_eq(SUBMIT(.writes = false)->address, "b");
    cr_assert_eq(fake.dialled, 5);
}

static void refuse_all(struct fake_call *attempt, uint64_t pause_us_max) {
    refuse(attempt, 0);
    for (uint64_t us = 20 * MS; (attempt = next_or_end()); us = min_u64(2 * us, pause_us_max)) {
        const uint64_t pause_us = attempt->began_us - attempt[-1].began_us;
        cr_assert(pause_us >= us / 2 && pause_us <= us);
        refuse(attempt, 0);
    }
    cr_assert(ended == 1 && !last.is_final && !last.in_doubt);
    cr_assert_str_eq(buf_text(&text), "busy");
}

/* Busy servers get fewer requests, and no new handshakes. */
Test(rpc_unary_caller, backs_off_until_the_deadline) {
    refuse_all(SUBMIT(.writes = true), 500 * MS);
    cr_assert_eq(fake.now_us, TIMEOUT_US);
    cr_assert_eq(fake.dialled, 3);
}

/* A renewal must get through soon after a server is back, also behind a balancer. */
Test(rpc_unary_caller, an_urgent_call_pauses_briefly_and_dials_again) {
    refuse_all(SUBMIT(.writes = true, .is_urgent = true), 50 * MS);
    cr_assert(fake.now_us >= TIMEOUT_US - 100 * MS && fake.now_us < TIMEOUT_US - 50 * MS);
    cr_assert_eq(fake.dialled, fake.count);
}

/* A rate limit holds for urgent calls too, and they do not wait in vain. */
Test(rpc_unary_caller, pauses_as_long_as_the_server_asks) {
    refuse(SUBMIT(.is_urgent = true), 2000 * MS);
    refuse(next(), TIMEOUT_US);
    cr_assert_null(next_or_end());
    cr_assert(ended == 1 && fake.now_us == 2000 * MS);
}

/* The user learns why the time ran out. */
Test(rpc_unary_caller, a_timeout_keeps_the_earlier_text) {
    refuse(SUBMIT(.writes = false), TIMEOUT_US - MS);
    fake_calls_pass(TIMEOUT_US);
    cr_assert_eq(last.status.code, RPC_DEADLINE_EXCEEDED);
    cr_assert_str_eq(buf_text(&text), "busy");
}

/* The callback never runs within the submission. */
Test(rpc_unary_caller, a_call_without_time_is_not_sent) {
    rpc_unary_caller_submit(caller, &(struct rpc_unary_call){.writes = true, .done = on_done});
    cr_assert_eq(ended, 0);
    fake_calls_pass(0);
    cr_assert(ended == 1 && fake.count == 0 && !last.is_final && !last.in_doubt);
    cr_assert_eq(last.status.code, RPC_DEADLINE_EXCEEDED);
}

/* ---- outcomes ---- */

/* A write that may have been done is never reported as merely refused. */
Test(rpc_unary_caller, every_code_is_final_or_leaves_doubt) {
    for (enum rpc_code code = RPC_OK; code <= RPC_UNAUTHENTICATED; code++) {
        const bool is_final = code == RPC_OK || code == RPC_INVALID_ARGUMENT ||
                              code == RPC_UNIMPLEMENTED || code == RPC_PERMISSION_DENIED ||
                              code == RPC_UNAUTHENTICATED;
        ended = 0;
        end(SUBMIT(.writes = true), code);
        if (!is_final) {
            refuse(next(), 0);
            end(next(), RPC_PERMISSION_DENIED);
        }
        cr_assert(ended == 1 && last.is_final && last.in_doubt != is_final, "code %d", code);
    }
}

/* Only a long poll can have begun before its token was refused. */
Test(rpc_unary_caller, repeats_a_call_with_a_new_token) {
    fake.token = 7;
    struct fake_call *attempt = SUBMIT(.writes = true);
    fake.token = 8;
    fake.token_verdict = RPC_TOKEN_RENEWED;
    end(attempt, RPC_UNAUTHENTICATED);
    cr_assert_eq(fake.rejected_token, 7);
    end(next(), RPC_OK);
    cr_assert_not(last.in_doubt);
    fake.token_verdict = RPC_TOKEN_RENEWING;
    end(SUBMIT(.writes = true, .long_poll = SLICE_LITERAL("wait")), RPC_UNAUTHENTICATED);
    end(next(), RPC_OK);
    cr_assert(last.in_doubt);
}

/* An upgrade does not help a user who has dialled the wrong port. */
Test(rpc_unary_caller, tells_an_old_server_from_a_wrong_port) {
    end(SUBMIT(.writes = false), RPC_UNIMPLEMENTED);
    cr_assert_str_eq(buf_text(&text), "why; upgrade the cluster to use this call");
    fake_call_end(SUBMIT(.writes = false),
                  (struct rpc_status){RPC_UNIMPLEMENTED, .reason = REASON_WRONG_PORT});
    cr_assert(last.status.reason == REASON_WRONG_PORT && text.len == 0);
}

static bool is_damage(void *ctx, const struct rpc_unary_outcome *outcome) {
    return outcome->status.code == RPC_FAILED_PRECONDITION;
}

/* An answer that its method cannot read still means that the write was done. */
Test(rpc_unary_caller, a_method_may_judge_what_is_final) {
    end(SUBMIT(.writes = true, .is_final = is_damage), RPC_OK);
    end(next(), RPC_FAILED_PRECONDITION);
    cr_assert(ended == 1 && last.is_final && last.in_doubt);
}

/* ---- overdue attempts ---- */

/* A late answer counts, and the loser must not take a lock afterwards. */
Test(rpc_unary_caller, an_overdue_attempt_can_win) {
    struct fake_call *first = SUBMIT(.writes = true);
    const struct fake_call *second = next();
    cr_assert_eq(second->began_us, SHARE_US);
    end(first, RPC_INVALID_ARGUMENT);
    cr_assert(ended == 1 && last.in_doubt);
    cr_assert_eq(second->code, RPC_CANCELLED);
    cr_assert_str_eq(SUBMIT(.writes = false)->address, "a");
    cr_assert_eq(fake.dialled, 2);
}

/* Cancelling a loser must not put another call in doubt. */
Test(rpc_unary_caller, a_connection_stays_for_other_calls) {
    struct fake_call *loser = SUBMIT(.writes = false);
    fake_calls_pass(MS);
    struct fake_call *other = SUBMIT(.writes = true);
    end(next(), RPC_OK);
    end(loser, RPC_OK);
    cr_assert_eq(ended, 1);
    end(other, RPC_OK);
    cr_assert(ended == 2 && !last.in_doubt);
}

/* A frozen server does not take the retries that the others could answer. */
Test(rpc_unary_caller, a_silent_server_is_asked_once) {
    struct fake_call *silent = SUBMIT(.is_urgent = true);
    for (int i = 0; i < 4; i++) {
        struct fake_call *attempt = next();
        cr_assert_eq(attempt->address[0], "bcbc"[i]);
        refuse(attempt, i < 3 ? 0 : TIMEOUT_US);
    }
    fake_calls_pass(TIMEOUT_US - 1 - fake.now_us);
    end(silent, RPC_OK);
    cr_assert(ended == 1 && last.is_final);
}

/* Overload must not double the work. */
Test(rpc_unary_caller, a_server_that_answers_others_is_only_slow) {
    SUBMIT(.writes = false);
    fake_calls_pass(2000 * MS);
    end(SUBMIT(.writes = false), RPC_OK);
    cr_assert_eq(next()->began_us, 2000 * MS + SHARE_US);
}

/* Nor must a slow network, until one quick answer shows that it has recovered. */
Test(rpc_unary_caller, slow_answers_put_off_the_second_attempt) {
    struct fake_call *attempt = SUBMIT(.writes = false);
    fake_calls_pass(2500 * MS);
    end(attempt, RPC_OK);
    attempt = SUBMIT(.writes = false);
    struct fake_call *second = next();
    cr_assert_eq(second->began_us - attempt->began_us, 5000 * MS);
    end(second, RPC_OK);
    attempt = SUBMIT(.writes = false);
    cr_assert_eq(next()->began_us - attempt->began_us, SHARE_US);
}

/* Time in line for a lock is no slowness, and is not spent twice. */
Test(rpc_unary_caller, only_the_first_attempt_of_a_long_poll_waits) {
    struct fake_call *first = SUBMIT(.long_poll = SLICE_LITERAL("wait"), .wait_us = 20000 * MS);
    cr_assert_str_eq(first->request, "wait");
    cr_assert_eq(first->deadline_us, 20000 * MS + TIMEOUT_US);
    cr_assert_str_eq(next()->request, "request");
    cr_assert_eq(fake.now_us, 20000 * MS + SHARE_US);
    end(first, RPC_OK);
    first = SUBMIT(.writes = false);
    cr_assert_eq(next()->began_us - first->began_us, SHARE_US);
}

/* ---- the caller ---- */

/* After a switch to the standby, the former primary may have done the write. */
Test(rpc_unary_caller, a_call_follows_a_move) {
    SUBMIT(.writes = true);
    next();
    rpc_unary_caller_move(caller, "x");
    cr_assert(ended == 0 && fake.closed == 2);
    struct fake_call *attempt = next();
    cr_assert_str_eq(attempt->address, "x");
    end(attempt, RPC_INVALID_ARGUMENT);
    cr_assert(last.in_doubt);
}

/* An interruption leaves doubt only about what is under way. */
Test(rpc_unary_caller, cancelling_and_freeing_end_all_calls) {
    refuse(SUBMIT(.writes = true), 0);
    rpc_unary_caller_cancel(caller);
    cr_assert(ended == 1 && !last.in_doubt && last.status.code == RPC_CANCELLED);
    SUBMIT(.writes = false);
    SUBMIT(.writes = true);
    rpc_unary_caller_free(caller);
    caller = NULL;
    cr_assert(ended == 3 && last.in_doubt && !last.is_final);
    cr_assert_str_eq(buf_text(&text), "interrupted");
    cr_assert(fake.timer_count == 0 && fake.closed == fake.dialled);
}

static void submit_another(void *ctx, const struct rpc_unary_outcome *outcome) {
    SUBMIT(.writes = false);
}

/* A benchmark keeps its calls going in this way. */
Test(rpc_unary_caller, a_callback_may_submit) {
    end(SUBMIT(.done = submit_another), RPC_OK);
    end(&fake.calls[1], RPC_OK);
    cr_assert_eq(ended, 1);
}

/* No order of failures, silences and moves leaves a call waiting, or ends one twice. */
Test(rpc_unary_caller, every_call_ends_once_by_its_deadline) {
    struct prng prng;
    prng_init(&prng, 1);
    for (int round = 0; round < 500; round++) {
        const uint64_t deadline_us = fake.now_us + TIMEOUT_US;
        ended = fake.count = 0;
        for (int i = 0; i < 4; i++)
            SUBMIT(.is_urgent = i < 2);
        while (fake.now_us < deadline_us) {
            struct fake_call *attempt = &fake.calls[prng_between(&prng, 0, fake.count - 1)];
            const uint64_t choice = prng_between(&prng, 0, 24);
            if (choice == 24)
                rpc_unary_caller_move(caller, round % 2 ? "a,b,c" : "x,y");
            else if (attempt->client && choice <= RPC_UNAUTHENTICATED)
                end(attempt, (enum rpc_code)choice);
            else if (attempt->client)
                refuse(attempt, (uint32_t)prng_between(&prng, 0, TIMEOUT_US));
            fake_calls_pass(min_u64(prng_between(&prng, 0, 900 * MS), deadline_us - fake.now_us));
        }
        cr_assert(ended == 4 && fake.timer_count == 0, "round %d", round);
    }
}

/* A list always has a server to ask, even if that can only fail. */
Test(rpc_unary_caller, empty_addresses_count) {
    struct rpc_address_list list;
    rpc_address_list_init(&list, ",[::1]:2,");
    cr_assert(list.count == 3 && !list.items[0][0] && !list.items[2][0]);
    cr_assert_str_eq(list.items[1], "[::1]:2");
    rpc_address_list_done(&list);
}
