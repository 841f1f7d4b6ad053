/* Rounds raise the positions of pieces in which nothing happens. A round sends one CLOSE to each
 * worker at which questions of the watch wait (range/protocol/close_message.h). A watch has one
 * round under way at most.
 *
 * A round is due when an event, or the owner, wants the frontier to be further. An ordered watch
 * then begins it at once, since it holds events back; any other within ROUTER_WATCH_PROGRESS_US.
 * Idle watches share a budget of the router, so their rounds become rarer as their number grows.
 * They all begin theirs at multiples of ROUTER_WATCH_IDLE_US, and so share frames and timestamps.
 *
 * A round for an event brings that event's version, so that no worker has to ask the oracle. If it
 * is wide, it keeps to a pace that all watches of the router share, and that is slower the more
 * nodes it asks. Their rounds then begin together: each node gets one message for all, and sends
 * one to each peer that it probes. A narrow one does without probes if it can (witnesses.h). */
#include <stdlib.h>

#include "base/numbers.h"
#include "router/watching/watching.h"
#include "router/watching/witnesses.h"

/* Each round ends in a message to a client. So that a crowd of idle watches takes little from
 * writers, those beyond what the shortest pause pays for count so many times. */
#define CROWD_FACTOR 4U
/* The nodes of a round may lack the other replicas. Each try then costs an event one more round. */
#define WITNESS_RETRY_US 10000000U

/* A question that waits at a node. */
struct member {
    struct watch_piece *piece;
    uint64_t node_id;
    uint32_t worker;
    struct range_close_question question;
};

struct round {
    uint64_t least;
    struct member *members;
    uint32_t count, cap, nodes;
};

/* What the requests of a round with witnesses share. Its arrays go by the round's members. */
struct hearing {
    uint32_t holders, count;
    uint64_t least;
    struct member *members;
    uint64_t *range_ids;
    struct witnessed_place *places;
};

/* The members that one worker is asked about. */
struct share {
    uint32_t first, count;
    uint32_t node; /* counted from 0 within the round */
};

/* One CLOSE of a round. */
struct round_call {
    struct list_node link; /* watch->rounds.calls */
    struct router_watch *watch;
    struct router_call *call;
    uint64_t overdue_us;     /* its deadline without the slack */
    struct hearing *hearing; /* NULL: the node probes */
    struct share share;
    struct member members[];
};

static bool still_waits(const struct member *member) {
    const struct router_part *part = router_piece_waiting_part(member->piece);
    return part && part->attempt.id == member->question.call_id;
}

/* ---- witnesses ---- */

static bool brings_timestamp(const struct router_watch *watch, uint64_t least) {
    return least > 0 && least <= watch->rounds.issued;
}

/* NULL: the round needs probes. */
static struct hearing *hearing_new(const struct router_watch *watch, const struct round *round) {
    if (round->nodes < 2 || round->nodes > ROUTER_WITNESS_NODES_MAX ||
        round->count > RANGE_CLOSE_WITNESSED_MAX || !brings_timestamp(watch, round->least) ||
        watch->router->now_us < watch->rounds.witness_us)
        return NULL;
    struct hearing *hearing = MEMORY_NEW(struct hearing);
    *hearing =
        (struct hearing){.holders = 1,
                         .count = round->count,
                         .least = round->least,
                         .members = memory_alloc(round->count * sizeof(*hearing->members)),
                         .range_ids = memory_alloc(round->count * sizeof(*hearing->range_ids)),
                         .places = memory_zalloc(round->count * sizeof(*hearing->places))};
    for (uint32_t i = 0; i < round->count; i++) {
        hearing->members[i] = round->members[i];
        hearing->range_ids[i] = round->members[i].question.range_id;
    }
    return hearing;
}

static void hearing_release(struct router_watch *watch, struct hearing *hearing) {
    if (!hearing || --hearing->holders > 0) return;
    for (uint32_t i = 0; i < hearing->count; i++)
        if (hearing->places[i].claim.term > 0)
            watch->rounds.witness_us = watch->router->now_us + WITNESS_RETRY_US;
    memory_free(hearing->members);
    memory_free(hearing->range_ids);
    memory_free(hearing->places);
    memory_free(hearing);
}

static void on_standings(const struct round_call *call, const struct range_close_reply *reply) {
    struct hearing *hearing = call->hearing;
    router_witnesses_hear(hearing->places, call->share.node, call->share.first, reply);
    for (uint32_t i = 0; i < hearing->count; i++)
        if (router_witnesses_settle(&hearing->places[i]) && still_waits(&hearing->members[i]))
            router_piece_close(hearing->members[i].piece, hearing->least);
}

/* ---- answers ---- */

static void on_results(const struct round_call *call, const struct range_close_reply *reply) {
    struct router_watch *watch = call->watch;
    for (uint32_t i = 0; i < call->share.count; i++) {
        const struct member *member = &call->members[i];
        const struct range_close_result *result = &reply->results[i];
        if (result->elsewhere && member->piece->worker != result->worker) watch->rounds.idle_us = 0;
        member->piece->worker = result->worker;
        if (result->closed > 0 && still_waits(member))
            router_piece_close(member->piece, result->closed);
    }
    if (call->hearing) on_standings(call, reply);
}

/* The node is silent. Its questions end as at their deadlines, so their leaders are looked for. */
static void on_silence(const struct round_call *call) {
    struct router *router = call->watch->router;
    for (uint32_t i = 0; i < call->share.count; i++)
        if (still_waits(&call->members[i]))
            router_timer_set(router, &call->members[i].piece->question->deadline, router->now_us);
}

static void answered(void *ctx, const struct router_reply *reply) {
    struct round_call *call = ctx;
    struct router_watch *watch = call->watch;
    list_remove(&call->link);
    if (reply->code == ROUTER_OK && !watch->over) on_results(call, reply->close);
    if (reply->code == ROUTER_TIMEOUT) on_silence(call);
    hearing_release(watch, call->hearing);
    memory_free(call);
    if (list_empty(&watch->rounds.calls)) watch_wake_at(watch, 0);
}

void router_rounds_cancel(struct router_watch *watch) {
    while (!list_empty(&watch->rounds.calls))
        router_call_fail(CONTAINER_OF(watch->rounds.calls.next, struct round_call, link)->call,
                         ROUTER_UNAVAILABLE, SLICE_EMPTY);
}

static bool has_waiting_member(const struct round_call *call) {
    for (uint32_t i = 0; i < call->share.count; i++)
        if (still_waits(&call->members[i])) return true;
    return false;
}

/* The slack is for a slow node. One that is gone must not hold up the next round for so long, once
 * its questions have found other leaders. */
static void drop_useless_calls(struct router_watch *watch) {
    const struct router *router = watch->router;
    LIST_FOR_EACH_SAFE (link, &watch->rounds.calls) {
        const struct round_call *call = CONTAINER_OF(link, struct round_call, link);
        if (router->now_us < call->overdue_us)
            watch_wake_at(watch, call->overdue_us);
        else if (has_waiting_member(call))
            watch_wake_at(watch, router->now_us + router->config.attempt_timeout_us);
        else
            router_call_fail(call->call, ROUTER_UNAVAILABLE, SLICE_EMPTY);
    }
}

/* ---- a round ---- */

static void send_close(struct router_watch *watch, const struct round *round, struct share share,
                       struct hearing *hearing) {
    struct router *router = watch->router;
    const struct member *members = round->members + share.first;
    uint32_t count = share.count;
    struct round_call *call = memory_alloc(sizeof(*call) + count * sizeof(*members));
    struct range_close_question *questions = memory_alloc(count * sizeof(*questions));
    struct range_close_request close = {.least = round->least,
                                        .count = count,
                                        .questions = questions,
                                        .issued = hearing || brings_timestamp(watch, round->least)};
    if (hearing) {
        hearing->holders++;
        close.witnessed_count = hearing->count;
        close.witnessed = hearing->range_ids;
    }
    *call = (struct round_call){.watch = watch, .hearing = hearing, .share = share};
    /* Its answer may come behind a slow one to a question, or wait in the node's queue. */
    uint64_t slack_us = router_silence_grace_us(router, members[0].node_id);
    for (uint32_t i = 0; i < count; i++) {
        call->members[i] = members[i];
        questions[i] = members[i].question;
        slack_us = max_u64(slack_us, members[i].piece->slack_us);
    }
    call->overdue_us = router->now_us + 2 * router->config.attempt_timeout_us;
    list_push_back(&watch->rounds.calls, &call->link);
    const struct router_request request = {.op = ROUTER_CLOSE,
                                           .deadline_us = call->overdue_us + slack_us,
                                           .to_node = members[0].node_id,
                                           .close = &close};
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

/* The pieces below `least`; if that is 0, all. They are sorted by node and worker. */
static struct round plan_round(struct router_watch *watch, uint64_t least) {
    struct round round = {.least = least};
    LIST_FOR_EACH (link, &watch->pieces) {
        struct watch_piece *piece = watch_piece_of(link);
        const struct router_part *part = router_piece_waiting_part(piece);
        if (!part || (least > 0 && piece->position.after >= least)) continue;
        MEMORY_RESERVE(round.members, round.cap, round.count + 1);
        round.members[round.count++] = (struct member){
            piece, part->node_id, piece->worker, {part->range_id, part->attempt.id}};
    }
    if (round.count > 1) qsort(round.members, round.count, sizeof(*round.members), compare_members);
    for (uint32_t i = 0; i < round.count; i++)
        round.nodes += i == 0 || round.members[i].node_id != round.members[i - 1].node_id;
    return round;
}

static void send_round(struct router_watch *watch, const struct round *round) {
    struct hearing *hearing = hearing_new(watch, round);
    for (uint32_t first = 0, end = 0, node = 0; first < round->count; first = end) {
        while (end < round->count && end - first < RANGE_CLOSE_QUESTIONS_MAX &&
               compare_workers(&round->members[first], &round->members[end]) == 0)
            end++;
        node += first > 0 && round->members[first].node_id != round->members[first - 1].node_id;
        send_close(watch, round, (struct share){first, end - first, node}, hearing);
    }
    hearing_release(watch, hearing);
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
    return wanted ? max_u64(next_wanted_us(watch), watch->rounds.shared_us) : watch->rounds.idle_us;
}

/* Whether a wanted round may begin now; if not, shared_us says when. It waits only once, so that
 * other watches cannot keep it back for ever. */
static bool keeps_pace(struct router_watch *watch, uint32_t nodes) {
    struct router *router = watch->router;
    if (nodes <= ROUTER_WATCH_NARROW_NODES) return true;
    if (router->now_us >= router->watching.next_wide_us) {
        uint64_t pause_us =
            (uint64_t)(nodes - ROUTER_WATCH_NARROW_NODES) * ROUTER_WATCH_NODE_COST_US;
        router->watching.wide_us = router->now_us;
        router->watching.next_wide_us = router->now_us + min_u64(pause_us, ROUTER_WATCH_IDLE_US);
        return true;
    }
    if (watch->rounds.shared_us > 0) return true;
    if (router->now_us < router->watching.wide_us + ROUTER_WATCH_JOIN_US) return true;
    watch->rounds.shared_us = router->watching.next_wide_us;
    return false;
}

/* `least` is 0 for an idle round. */
static void begin_round(struct router_watch *watch, uint64_t frontier, uint64_t least) {
    struct watch_rounds *rounds = &watch->rounds;
    struct round round = plan_round(watch, least);
    if (least == 0 || keeps_pace(watch, round.nodes)) {
        if (frontier == rounds->frontier) rounds->fruitless++;
        rounds->frontier = frontier;
        rounds->begun_us = watch->router->now_us;
        rounds->idle_us = next_idle_us(watch->router);
        rounds->shared_us = 0;
        send_round(watch, &round);
    }
    memory_free(round.members);
}

void router_rounds_follow(struct router_watch *watch, uint64_t frontier) {
    struct watch_rounds *rounds = &watch->rounds;
    const struct router *router = watch->router;
    if (watch->held || watch->over) return;
    drop_useless_calls(watch);
    if (!list_empty(&rounds->calls)) return;
    if (rounds->begun_us == 0) { /* its first questions have yet to leave */
        rounds->begun_us = router->now_us;
        rounds->idle_us = (router->now_us / ROUTER_WATCH_IDLE_US + 1) * ROUTER_WATCH_IDLE_US;
    }
    uint64_t least = rounds->wanted < watch->horizon ? rounds->wanted : watch->horizon;
    bool wanted = frontier < least;
    if (frontier > rounds->frontier) rounds->fruitless = 0;
    if (due_us(watch, wanted) <= router->now_us) begin_round(watch, frontier, wanted ? least : 0);
    if (list_empty(&rounds->calls)) watch_wake_at(watch, due_us(watch, wanted));
    drop_useless_calls(watch); /* to be woken when the new ones are overdue */
}
