/* The leader's side of placement/once.h.
 *
 * Invariants:
 * 1. An attempt runs only if its id is new, and no other attempt of its client is open. A serving
 *    leader has applied the entries of all earlier terms, and an attempt stays open until its entry
 *    is applied or the term ends. So no id is answered twice.
 * 2. A command carries the id of its request, and applying it keeps the answer.
 * 3. A final answer without such a command, such as a refusal by the leader, waits until an ANSWER
 *    has kept it. Otherwise a slower attempt could succeed after the refusal. */
#include "placement/once.h"

#include "base/assert.h"
#include "base/memory.h"
#include "placement/driver/internal.h"
#include "placement/service/service.h"

#define CANNOT_TELL                                                                             \
    "placement does not know the outcome of an earlier attempt of this request: check whether " \
    "the change is in effect, and otherwise run it again"

struct attempt {
    struct list_node in_attempts;
    struct placement_driver *driver;
    struct placement_request_id id;
    uint64_t range_id;              /* for which it adds an operator; 0: it adds none */
    placement_admin_fn *admin_done; /* one of these two */
    control_done_fn *control_done;
    void *ctx;
    /* ---- the answer, while it waits to be kept ---- */
    enum status status;
    struct buf text;
    struct buf body; /* JSON, or an encoded control_reply */
};

enum status placement_driver_begin_change(struct placement_driver *driver, uint64_t now_us,
                                          uint64_t *ret_since) {
    if (!placement_driver_is_current(driver, now_us)) return STATUS_NOT_LEADER;
    *ret_since = placement_answers_next(&driver->state.answers);
    return STATUS_OK;
}

bool placement_driver_has_answered(const struct placement_driver *driver,
                                   struct placement_request_id id) {
    return id.client != 0 && placement_answers_find(&driver->state.answers, id) != NULL;
}

/* ---- attempts ---- */

static bool has_open_attempt(struct placement_driver *driver, uint64_t client) {
    LIST_FOR_EACH (node, &driver->attempts)
        if (CONTAINER_OF(node, struct attempt, in_attempts)->id.client == client) return true;
    return false;
}

static struct placement_admin_reply refusal(enum status status, const char *text) {
    return (struct placement_admin_reply){.status = status, .text = slice_from_text(text)};
}

/* OK: the attempt may run. UNKNOWN_OUTCOME: its id is not new. */
static struct placement_admin_reply admit(struct placement_driver *driver,
                                          struct placement_request_id id, uint64_t now_us) {
    if (!placement_driver_is_current(driver, now_us))
        return (struct placement_admin_reply){.status = STATUS_NOT_LEADER,
                                              .text = placement_driver_not_leader_text(driver)};
    if (!placement_answers_is_new(&driver->state.answers, id))
        return refusal(STATUS_UNKNOWN_OUTCOME, CANNOT_TELL);
    if (has_open_attempt(driver, id.client))
        return refusal(STATUS_BUSY, "an earlier attempt is still under way, and may take effect");
    return (struct placement_admin_reply){.status = STATUS_OK};
}

/* Each waits in one of the driver's bounded queues, whose callback frees it. */
static struct attempt *attempt_new(struct placement_driver *driver, struct placement_request_id id,
                                   void *ctx) {
    struct attempt *attempt = MEMORY_NEW(struct attempt);
    *attempt = (struct attempt){.driver = driver, .id = id, .ctx = ctx};
    list_init(&attempt->in_attempts);
    list_push_back(&driver->attempts, &attempt->in_attempts);
    return attempt;
}

static void attempt_free(struct attempt *attempt) {
    list_remove(&attempt->in_attempts);
    buf_done(&attempt->text);
    buf_done(&attempt->body);
    memory_free(attempt);
}

static bool must_be_kept(const struct attempt *attempt, enum status status) {
    return !control_may_pass(status) &&
           !placement_driver_has_answered(attempt->driver, attempt->id);
}

/* `kept` frees the attempt. False: it has failed, and `kept` was called already. */
static bool keep(struct attempt *attempt, struct placement_result result,
                 placement_admin_fn *kept) {
    struct placement_admin_waits *waits = &attempt->driver->admin_waits;
    const struct placement_command command = {
        .kind = PLACEMENT_ANSWER, .result = result, .request_id = attempt->id};
    struct placement_admin_wait wait = {.done = kept, .ctx = attempt};
    if (waits->count < PLACEMENT_ADMIN_WAITS_MAX &&
        placement_driver_propose(attempt->driver, &command, &wait.id) == STATUS_OK) {
        waits->items[waits->count++] = wait;
        return true;
    }
    const struct placement_admin_reply busy = refusal(STATUS_BUSY, status_text(STATUS_BUSY));
    kept(attempt, &busy);
    return false;
}

/* ---- Admin ---- */

static void admin_kept(void *ctx, const struct placement_admin_reply *outcome) {
    struct attempt *attempt = ctx;
    const struct placement_admin_reply reply = {attempt->status, slice_from_buf(&attempt->text),
                                                slice_from_buf(&attempt->body)};
    ASSERT(outcome->status || placement_driver_has_answered(attempt->driver, attempt->id));
    attempt->admin_done(attempt->ctx, outcome->status ? outcome : &reply);
    attempt_free(attempt);
}

static void admin_answered(void *ctx, const struct placement_admin_reply *reply) {
    struct attempt *attempt = ctx;
    if (!must_be_kept(attempt, reply->status)) {
        attempt->admin_done(attempt->ctx, reply);
        attempt_free(attempt);
        return;
    }
    attempt->status = reply->status;
    buf_assign(&attempt->text, reply->text);
    buf_assign(&attempt->body, reply->json);
    struct placement_result result = {.status = reply->status};
    if (reply->status != STATUS_OK) {
        result.text = reply->text;
    } else if (attempt->range_id) {
        const struct plan_operator *added =
            planner_operator(attempt->driver->planning.planner, attempt->range_id);
        result.subject = added ? added->operator_id : 0;
    }
    keep(attempt, result, admin_kept);
}

struct repeat {
    placement_admin_fn *done;
    void *ctx;
    bool adds_operator;
};

/* What the request has changed may be gone by now. An operator ends with its leader's term. */
static void repeated(void *ctx, const struct placement_admin_reply *present) {
    const struct repeat *repeat = ctx;
    struct placement_admin_reply reply = *present;
    if (present->status != STATUS_OK && repeat->adds_operator) {
        reply = refusal(STATUS_UNKNOWN_OUTCOME, CANNOT_TELL);
    } else if (present->status != STATUS_OK) {
        reply.status = STATUS_OK;
        reply.text = SLICE_LITERAL("an earlier attempt has done it; it is no longer listed\n");
    }
    repeat->done(repeat->ctx, &reply);
}

void placement_driver_admin_once(struct placement_driver *driver, struct placement_request_id id,
                                 const struct placement_admin_request *request, uint64_t now_us,
                                 placement_admin_fn *done, void *ctx) {
    if (id.client == 0 || !placement_admin_takes_id(request->what)) {
        placement_driver_admin(driver, request, now_us, done, ctx);
        return;
    }
    const bool adds_operator = request->what == PLACEMENT_ADMIN_OPERATOR_ADD;
    const struct placement_admin_reply verdict = admit(driver, id, now_us);
    const struct placement_result *first = placement_answers_find(&driver->state.answers, id);
    if (verdict.status == STATUS_OK) {
        struct attempt *attempt = attempt_new(driver, id, ctx);
        attempt->admin_done = done;
        attempt->range_id = adds_operator ? request->range_id : 0;
        placement_driver_run_admin(driver, id, request, now_us, admin_answered, attempt);
    } else if (verdict.status == STATUS_NOT_LEADER || !first) {
        done(ctx, &verdict);
    } else if (first->status != STATUS_OK) {
        done(ctx, &(struct placement_admin_reply){.status = first->status, .text = first->text});
    } else {
        struct repeat repeat = {done, ctx, adds_operator};
        placement_driver_tell_again(driver, request, first->subject, repeated, &repeat);
    }
}

/* ---- Control ---- */

static void control_kept(void *ctx, const struct placement_admin_reply *outcome) {
    struct attempt *attempt = ctx;
    struct history_hold holds[HISTORY_HOLDS_MAX];
    struct control_reply reply = {.status = outcome->status, .text = outcome->text};
    if (outcome->status == STATUS_OK)
        ASSERT(control_reply_decode(slice_from_buf(&attempt->body), holds, &reply) == STATUS_OK);
    attempt->control_done(attempt->ctx, &reply);
    attempt_free(attempt);
}

static void control_answered(void *ctx, const struct control_reply *reply) {
    struct attempt *attempt = ctx;
    if (!must_be_kept(attempt, reply->status)) {
        attempt->control_done(attempt->ctx, reply);
        attempt_free(attempt);
        return;
    }
    control_reply_encode(&attempt->body, reply);
    keep(attempt, (struct placement_result){.status = reply->status, .text = reply->text},
         control_kept);
}

void placement_driver_control_once(struct placement_driver *driver, struct placement_request_id id,
                                   const struct control_request *request, uint64_t now_us,
                                   control_done_fn *done, void *ctx) {
    if (id.client == 0 || !placement_control_takes_id(request)) {
        placement_driver_control(driver, request, now_us, done, ctx);
        return;
    }
    const struct placement_admin_reply verdict = admit(driver, id, now_us);
    const struct placement_result *first = placement_answers_find(&driver->state.answers, id);
    if (verdict.status == STATUS_OK) {
        struct attempt *attempt = attempt_new(driver, id, ctx);
        attempt->control_done = done;
        placement_driver_run_control(driver, id, request, now_us, control_answered, attempt);
    } else if (verdict.status != STATUS_UNKNOWN_OUTCOME) {
        done(ctx, &(struct control_reply){.status = verdict.status, .text = verdict.text});
    } else if (first && request->op == CONTROL_DROP) {
        done(ctx, &(struct control_reply){.status = first->status, .text = first->text});
    } else {
        done(ctx, &(struct control_reply){.status = STATUS_UNAVAILABLE, .text = verdict.text});
    }
}

/* ---- members ---- */

static struct placement_admin_reply change_member(struct placement_driver *driver,
                                                  struct placement_member_request request,
                                                  uint64_t now_us) {
    struct placement_admin_reply reply = {0};
    if (request.removes)
        reply.status = placement_driver_remove_member(driver, request.member_id, request.force,
                                                      now_us, &reply.text);
    else
        reply.status =
            placement_driver_transfer_lead(driver, request.member_id, now_us, &reply.text);
    return reply;
}

void placement_driver_member_once(struct placement_driver *driver, struct placement_request_id id,
                                  struct placement_member_request request, uint64_t now_us,
                                  placement_admin_fn *done, void *ctx) {
    struct placement_admin_reply reply =
        id.client ? admit(driver, id, now_us) : change_member(driver, request, now_us);
    if (id.client == 0 || reply.status != STATUS_OK) {
        done(ctx, &reply);
        return;
    }
    struct attempt *attempt = attempt_new(driver, id, ctx);
    attempt->admin_done = done;
    /* The id enters the log first, since a leader that hands over can propose nothing. */
    if (!keep(attempt, (struct placement_result){.status = STATUS_UNKNOWN_OUTCOME}, admin_kept))
        return;
    reply = change_member(driver, request, now_us);
    attempt->status = reply.status;
    buf_assign(&attempt->text, reply.text);
}
