/* Questions about a span that block. Each is repeated until it is answered, at the routers in turn
 * (rpc/link/unary_caller.h) or at the client's own. The functions of flotilla.h and the commands of
 * cmd/kv/questions.c are both made of it.
 *
 * Threads: the client's. */
#ifndef FLOTILLA_CLIENTS_C_QUESTION_CALLER_H
#define FLOTILLA_CLIENTS_C_QUESTION_CALLER_H

#include "clients/c/client.h"
#include "rpc/kv/question_client.h"

struct library_answer {
    uint64_t rows;    /* COUNT, ESTIMATE */
    uint64_t bytes;   /* ESTIMATE */
    uint64_t version; /* COUNT, VERSION */
    uint32_t key_count;
    struct slice *keys; /* SPLIT_KEYS */
    struct slice text;  /* of a failure */
    enum reason reason; /* likewise */
};

struct library_question_caller {
    /* ---- set by the owner, and borrowed ---- */
    struct library_client *client;
    struct rpc_loop *loop;
    const char *addresses; /* of routers; unused if the client has its own */
    /* ---- of the last question, until the next ---- */
    struct library_answer answer;
    /* ---- its own ---- */
    struct arena arena;
    struct rpc_unary_caller *routers; /* NULL: none has been asked yet */
};

/* Sets `answer`. The question may borrow from the last one. The timeout is that of each request,
 * with all its attempts. */
enum router_code library_ask(struct library_question_caller *caller,
                             const struct kv_question *question, uint64_t timeout_us);
/* Replaces `addresses`. A question that is under way goes on there. */
void library_question_caller_move(struct library_question_caller *caller, const char *addresses);
/* Before the loop is freed. */
void library_question_caller_done(struct library_question_caller *caller);

#endif
