#include "rpc/kv/txn/piped.h"

#include "base/assert.h"
#include "base/memory.h"

struct piped_txn {
    struct txn_session session; /* while it is open */
    struct txn_pipe *pipe;
    struct idmap_node by_number;
    struct list_node in_pipe;
    void *call; /* the `ctx` of the unanswered one; NULL: there is none */
    bool is_open;
    struct router_txn_outcome untold; /* OPEN: it has none */
    struct buf untold_text;
};

static struct piped_txn *txn_at(const struct list_node *node) {
    return CONTAINER_OF(node, struct piped_txn, in_pipe);
}

/* ---- replies ---- */

static void send_response(kv_piped_fn *send, void *call, Flotilla__V1__TransactResponse *response) {
    Flotilla__V1__PipeReply reply = FLOTILLA__V1__PIPE_REPLY__INIT;
    reply.response_case = FLOTILLA__V1__PIPE_REPLY__RESPONSE_TRANSACT;
    reply.transact = response;
    send(call, &reply);
}

/* For a call that reaches no session. */
static void tell(const struct txn_pipe *pipe, void *call, struct router_txn_outcome outcome) {
    Flotilla__V1__TransactResponse response = FLOTILLA__V1__TRANSACT_RESPONSE__INIT;
    arena_reset(&pipe->sessions->reply_arena);
    response.outcome = txn_outcome_to_proto(&pipe->sessions->reply_arena, &outcome);
    send_response(pipe->events->reply, call, &response);
}

static void refuse(const struct txn_pipe *pipe, void *call, enum rpc_code code, char *text) {
    Flotilla__V1__PipeReply reply = FLOTILLA__V1__PIPE_REPLY__INIT;
    reply.code = code;
    reply.text = text;
    reply.reason = (Flotilla__V1__Reason)REASON_OTHER;
    pipe->events->reply(call, &reply);
}

/* ---- life ---- */

static void close_session(struct piped_txn *txn) {
    txn_session_done(&txn->session);
    account_leave_further_place(rpc_stream_account(txn->pipe->stream), ACCOUNT_TRANSACTION);
    list_remove(&txn->in_pipe);
    txn->is_open = false;
}

static void txn_free(struct piped_txn *txn) {
    ASSERT(idmap_remove(&txn->pipe->by_number, txn->by_number.id) == &txn->by_number);
    buf_done(&txn->untold_text);
    memory_free(txn);
}

static void forget_untold(struct piped_txn *txn) {
    list_remove(&txn->in_pipe);
    txn->pipe->untold_count--;
    txn_free(txn);
}

static void on_answer(struct txn_session *session, Flotilla__V1__TransactResponse *response) {
    struct piped_txn *txn = CONTAINER_OF(session, struct piped_txn, session);
    const Flotilla__V1__Outcome *outcome = response->outcome;
    void *call = txn->call;
    txn->call = NULL;
    if (call) {
        send_response(txn->pipe->events->reply, call, response);
        return;
    }
    ASSERT_CMP(session->state, ==, TXN_SESSION_OVER);
    txn->untold_text = buf_from_slice(slice_from_text(outcome->text));
    txn->untold = (struct router_txn_outcome){.state = (enum router_txn_state)outcome->state,
                                              .text = slice_from_buf(&txn->untold_text),
                                              .ended = (enum reason)outcome->ended};
}

static void on_ended(struct txn_session *session) {
    struct piped_txn *txn = CONTAINER_OF(session, struct piped_txn, session);
    struct txn_pipe *pipe = txn->pipe;
    close_session(txn);
    if (txn->untold.state == ROUTER_TXN_OPEN) {
        txn_free(txn);
    } else {
        list_push_back(&pipe->untold, &txn->in_pipe);
        pipe->untold_count++;
    }
    if (pipe->untold_count > ACCOUNT_TRANSACTIONS_MAX) forget_untold(txn_at(pipe->untold.next));
    if (list_empty(&pipe->open)) pipe->events->emptied(pipe);
}

/* Also behind other replies, since each call has its own timer at the client. */
static void on_beat(struct txn_session *session, Flotilla__V1__TransactResponse *heartbeat) {
    const struct piped_txn *txn = CONTAINER_OF(session, struct piped_txn, session);
    send_response(txn->pipe->events->beat, txn->call, heartbeat);
}

/* NULL: the call has been refused. */
static struct piped_txn *txn_new(struct txn_pipe *pipe, uint64_t number, void *call) {
    static const struct txn_carrier carrier = {
        .answer = on_answer, .ended = on_ended, .beat = on_beat};
    struct buf error = {0};
    if (!account_take_further_place(rpc_stream_account(pipe->stream), ACCOUNT_TRANSACTION,
                                    &error)) {
        refuse(pipe, call, RPC_RESOURCE_EXHAUSTED, buf_text(&error));
        buf_done(&error);
        return NULL;
    }
    struct piped_txn *txn = MEMORY_NEW(struct piped_txn);
    txn->pipe = pipe;
    txn->is_open = true;
    txn_session_init(&txn->session, pipe->sessions, &carrier, pipe->stream, RPC_HEARTBEATS_ALWAYS);
    idmap_put(&pipe->by_number, &txn->by_number, number);
    list_push_back(&pipe->open, &txn->in_pipe);
    return txn;
}

void txn_pipe_init(struct txn_pipe *pipe, struct txn_sessions *sessions, struct rpc_stream *stream,
                   const struct txn_pipe_events *events) {
    *pipe = (struct txn_pipe){.sessions = sessions, .stream = stream, .events = events};
    list_init(&pipe->open);
    list_init(&pipe->untold);
}

/* Releasing one's locks may answer another, which then leaves the list too. */
void txn_pipe_done(struct txn_pipe *pipe) {
    while (!list_empty(&pipe->open)) {
        struct piped_txn *txn = txn_at(pipe->open.next);
        close_session(txn);
        if (txn->call) tell(pipe, txn->call, (struct router_txn_outcome){ROUTER_TXN_UNKNOWN});
        txn_free(txn);
    }
    while (!list_empty(&pipe->untold))
        forget_untold(txn_at(pipe->untold.next));
    idmap_done(&pipe->by_number);
}

/* ---- calls ---- */

/* The session answers the call that it has, or else this one. */
static void end_early(struct piped_txn *txn, void *call, struct router_txn_outcome outcome) {
    if (txn->session.commits) {
        outcome.state = ROUTER_TXN_UNKNOWN;
        outcome.text = SLICE_LITERAL("the commit is under way, and its own call gets the outcome");
        tell(txn->pipe, call, outcome);
        return;
    }
    if (txn->call)
        tell(txn->pipe, call, outcome);
    else
        txn->call = call;
    txn_session_end(&txn->session, outcome.state, outcome.text);
}

static void take_steps(struct piped_txn *txn, const Flotilla__V1__TransactCall *steps, void *call) {
    if (steps->n_steps == 0) {
        end_early(
            txn, call,
            (struct router_txn_outcome){ROUTER_TXN_ABORTED, .text = SLICE_LITERAL("rolled back")});
    } else if (txn->call) {
        end_early(txn, call,
                  (struct router_txn_outcome){
                      ROUTER_TXN_INVALID,
                      .text = SLICE_LITERAL("a transaction has one call at a time; wait for the "
                                            "reply")});
    } else {
        txn->call = call;
        txn_session_take(&txn->session, steps->steps, steps->n_steps);
    }
}

static void take_first_call(struct txn_pipe *pipe, const Flotilla__V1__TransactCall *steps,
                            void *call) {
    struct router_txn_outcome outcome = {.state = ROUTER_TXN_ABORTED};
    if (steps->n_steps == 0 ||
        steps->steps[0]->step_case != FLOTILLA__V1__TRANSACT_REQUEST__STEP_BEGIN) {
        outcome.text = SLICE_LITERAL("no such transaction is open on this pipe; begin must be its "
                                     "first step");
        tell(pipe, call, outcome);
    } else if (pipe->is_stopping) {
        outcome.state = ROUTER_TXN_UNAVAILABLE;
        outcome.text = SLICE_LITERAL("the server is stopping; use another one");
        tell(pipe, call, outcome);
    } else {
        struct piped_txn *txn = txn_new(pipe, steps->transaction, call);
        if (txn) take_steps(txn, steps, call);
    }
}

void txn_pipe_take(struct txn_pipe *pipe, const Flotilla__V1__TransactCall *call, void *ctx) {
    ASSERT(ctx);
    struct idmap_node *node = idmap_get(&pipe->by_number, call->transaction);
    struct piped_txn *txn = node ? CONTAINER_OF(node, struct piped_txn, by_number) : NULL;
    if (!txn) {
        take_first_call(pipe, call, ctx);
    } else if (txn->is_open) {
        take_steps(txn, call, ctx);
    } else {
        tell(pipe, ctx, txn->untold);
        forget_untold(txn);
    }
}
