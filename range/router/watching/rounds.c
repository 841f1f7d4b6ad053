/* Rounds raise the positions of pieces in which nothing happens. A round sends one CLOSE to each
 * worker at which questions of the watch wait (range/close_message.h). A watch has one round under
 * way at most.
 *
 * A round is due when an event, or the owner, wants the frontier to be further. An ordered watch
 * then begins it at once, since it holds events back; any other within ROUTER_WATCH_PROGRESS_US.
 * Idle watches share a budget of the router, so their rounds become rarer as their number grows.
 * They all begin theirs at multiples of ROUTER_WATCH_IDLE_US, and so share frames and timestamps.
 */
#include <stdlib.h>

#include "range/router/watching/watching.h"

/* Each round ends in a message to a client. So that a crowd of idle watches takes little from
 * writers, those beyond what the shortest pause pays for count so many times. */
#define CROWD_FACTOR 4U

/* A question that waits at a node. */
struct member {
    struct watch_piece *piece;
    uint64_t node_id;
    uint32_t worker;
    struct range_close_question question;
};

/* One CLOSE of a round. */
struct round_call {
    struct list_node link; /* watch->rounds.calls */
    struct router_watch *watch;
    struct router_call *call;
    uint32_t count;
    struct member members[];
};

static bool still_waits(const struct member *member) {
    const struct router_part *part = router_piece_waiting_part(member->piece);
    return part && part->attempt.id == member->question.call_id;
}

/* ---- answers ---- */

static void on_results(const struct round_call *call, const struct range_close_reply *reply) {
    struct router_watch *watch = call->watch;
    watch->router->watching.closes = true;
    for (uint32_t i = 0; i < call->count; i++) {
        const struct member *member = &call->members[i];
        const struct range_close_result *result = &reply->results[i];
        if (result->elsewhere && member->piece->worker != result->worker) watch->rounds.idle_us = 0;
        member->piece->worker = result->worker;
        if (result->closed > 0 && still_waits(member))
            router_piece_close(member->piece, result->closed);
    }
}

/* The node is silent. Its questions end as at their deadlines, so their leaders are looked for. */
static void on_silence(const struct round_call *call) {
    struct router *router = call->watch->router;
    for (uint32_t i = 0; i < call->count; i++)
        if (still_waits(&call->members[i]))
            router_timer_set(router, &call->members[i].piece->question->deadline, router->now_us);
}

static void answered(void *ctx, const struct router_reply *reply) {
    struct round_call *call = ctx;
    struct router_watch *watch = call->watch;
    struct router *router = watch->router;
    list_remove(&call->link);
    if (reply->code == ROUTER_OK && !watch->over) on_results(call, reply->close);
    if (reply->code == ROUTER_TIMEOUT) on_silence(call);
    if (reply->code == ROUTER_INVALID) { /* the cluster's version is too low */
        router->watching.closes = false;
        router->watching.retry_us = router->now_us + ROUTER_WATCH_WAIT_US_MIN;
    }
    memory_free(call);
    if (list_empty(&watch->rounds.calls)) watch_wake_at(watch, 0);
}

void router_rounds_cancel(struct router_watch *watch) {
    while (!list_empty(&watch->rounds.calls))
        router_call_fail(CONTAINER_OF(watch->rounds.calls.next, struct round_call, link)->call,
                         ROUTER_UNAVAILABLE, SLICE_EMPTY);
}

/* ---- a round ---- */

static void send_close(struct router_watch *watch, const struct member *members, uint32_t count,
                       uint64_t least) {
    struct router *router = watch->router;
    struct round_call *call = memory_alloc(sizeof(*call) + count * sizeof(*members));
    struct range_close_question *questions = memory_alloc(count * sizeof(*questions));
    *call = (struct round_call){.watch = watch, .count = count};
    for (uint32_t i = 0; i < count; i++) {
        call->members[i] = members[i];
        questions[i] = members[i].question;
    }
    list_push_back(&watch->rounds.calls, &call->link);
    const struct router_request request = {
        .op = ROUTER_CLOSE,
        .deadline_us = router->now_us + 2 * router->config.attempt_timeout_us,
        .to_node = members[0].node_id,
        .close = &(struct range_close_request){least, count, questions}};
    struct router_call *started =
        router_call_start(router, &request, CALL_CLIENT, 0, answered, call);
    if (started) call->call = started; /* otherwise it is answered and freed */
    memory_free(questions);
}

static int compare_workers(const struct member *left, const struct member *right) {
    if (left->node_id != right->node_id) return left->node_id < right->node_id ? -1 : 1;
    return (left->worker > right->worker) - (left->worker < right->worker);
}

static int compare_members(const void *a, const void *b) {
    const struct member *left = a, *right = b;
    int order = compare_workers(left, right);
    if (order != 0) return order;
    return (left->question.call_id > right->question.call_id) -
           (left->question.call_id < right->question.call_id);
}

/* For the pieces below `least`; if that is 0, for all. */
static void begin_round(struct router_watch *watch, uint64_t least) {
    struct member *members = NULL;
    uint32_t count = 0, cap = 0;
    LIST_FOR_EACH (link, &watch->pieces) {
        struct watch_piece *piece = watch_piece_of(link);
        const struct router_part *part = router_piece_waiting_part(piece);
        if (!part || (least > 0 && piece->position.after >= least)) continue;
        MEMORY_RESERVE(members, cap, count + 1);
        members[count++] = (struct member){
            piece, part->node_id, piece->worker, {part->range_id, part->attempt.id}};
    }
    if (count > 1) qsort(members, count, sizeof(*members), compare_members);
    for (uint32_t first = 0, end = 0; first < count; first = end) {
        while (end < count && end - first < RANGE_CLOSE_QUESTIONS_MAX &&
               compare_workers(&members[first], &members[end]) == 0)
            end++;
        send_close(watch, members + first, end - first, least);
    }
    memory_free(members);
}

/* ---- when ---- */

static uint64_t next_idle_us(const struct router *router) {
    uint64_t pause_us = router->watching.watch_count * ROUTER_WATCH_COST_US;
    if (pause_us > ROUTER_WATCH_IDLE_US)
        pause_us += (CROWD_FACTOR - 1) * (pause_us - ROUTER_WATCH_IDLE_US);
    pause_us += router->watching.piece_count * ROUTER_WATCH_PIECE_COST_US;
    if (pause_us < ROUTER_WATCH_IDLE_US) pause_us = ROUTER_WATCH_IDLE_US;
    if (pause_us > ROUTER_WATCH_IDLE_US_MAX) pause_us = ROUTER_WATCH_IDLE_US_MAX;
    return (router->now_us + pause_us) / ROUTER_WATCH_IDLE_US * ROUTER_WATCH_IDLE_US;
}

/* Behind a lock, or without a leader, rounds achieve nothing. The pauses then double. */
static uint64_t next_wanted_us(const struct router_watch *watch) {
    uint64_t pause_us =
        watch->ordered || watch->hurried ? ROUTER_WATCH_ROUND_US_MIN : ROUTER_WATCH_PROGRESS_US;
    for (uint32_t i = 0; i < watch->rounds.fruitless && pause_us < ROUTER_WATCH_IDLE_US; i++)
        pause_us *= 2;
    return watch->rounds.begun_us +
           (pause_us < ROUTER_WATCH_IDLE_US ? pause_us : ROUTER_WATCH_IDLE_US);
}

static uint64_t due_us(const struct router_watch *watch, bool wanted) {
    uint64_t at_us = wanted ? next_wanted_us(watch) : watch->rounds.idle_us;
    return at_us > watch->router->watching.retry_us ? at_us : watch->router->watching.retry_us;
}

void router_rounds_follow(struct router_watch *watch, uint64_t frontier) {
    struct watch_rounds *rounds = &watch->rounds;
    const struct router *router = watch->router;
    if (watch->held || watch->over || !list_empty(&rounds->calls)) return;
    if (rounds->begun_us == 0) { /* its first questions have yet to leave */
        rounds->begun_us = router->now_us;
        rounds->idle_us = (router->now_us / ROUTER_WATCH_IDLE_US + 1) * ROUTER_WATCH_IDLE_US;
    }
    uint64_t least = rounds->wanted < watch->horizon ? rounds->wanted : watch->horizon;
    bool wanted = frontier < least;
    if (frontier > rounds->frontier) rounds->fruitless = 0;
    if (due_us(watch, wanted) <= router->now_us) {
        if (frontier == rounds->frontier) rounds->fruitless++;
        rounds->frontier = frontier;
        rounds->begun_us = router->now_us;
        rounds->idle_us = next_idle_us(router);
        begin_round(watch, wanted ? least : 0);
    }
    if (list_empty(&rounds->calls)) watch_wake_at(watch, due_us(watch, wanted));
}
