#include <pthread.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/containers/mailbox.h"
#include "base/memory.h"
#include "base/telemetry/process.h"
#include "flotilla/v1/auth.pb-c.h"
#include "rpc/security/login/login_service.h"
#include "rpc/security/login/password.h"

#define WAIT_US (60u * 1000u * 1000u)

struct password_checker {
    struct rpc_loop *loop;
    uint32_t token_lifetime_s;
    struct mailbox *jobs;
    pthread_t thread;
    uint32_t pending; /* jobs that are not answered; of the loop thread */
    bool idle;        /* none is */
    bool closing;     /* no more are taken */
};

struct job {
    struct mailbox_item item;
    struct password_checker *checker;
    struct login_attempt *attempt;
    struct access_verifier verifier; /* zeroed: no such user, or no password */
    struct secret token;             /* the result */
};

static void accept_login(const struct job *job) {
    Flotilla__V1__LoginResponse response = FLOTILLA__V1__LOGIN_RESPONSE__INIT;
    response.token = (char *)job->token.data;
    response.lifetime_s = job->checker->token_lifetime_s;
    struct secret packed = secret_make(protobuf_c_message_get_packed_size(&response.base));
    packed.len = protobuf_c_message_pack(&response.base, packed.data);
    login_accept(job->attempt, slice_from_secret(&packed));
    secret_done(&packed);
}

static void answer(void *ctx) {
    struct job *job = ctx;
    if (job->token.len)
        accept_login(job);
    else
        login_refuse(job->attempt, RPC_UNAUTHENTICATED);
    job->checker->idle = --job->checker->pending == 0;
    secret_done(&job->token);
    memory_free(job);
}

static void check(struct job *job) {
    uint64_t not_after_s = clock_wall_ms(clock_system()) / 1000 + job->checker->token_lifetime_s;
    job->token = password_login(slice_from_text(job->attempt->user),
                                slice_from_secret(&job->attempt->password), &job->verifier,
                                (int64_t)not_after_s);
    rpc_loop_call(job->checker->loop, answer, job);
}

static void *run(void *jobs) {
    process_name_thread("passwords");
    while (!mailbox_closed(jobs)) {
        mailbox_wait(jobs, WAIT_US);
        for (struct mailbox_item *item = mailbox_drain_all(jobs), *next; item; item = next) {
            next = item->next;
            check(CONTAINER_OF(item, struct job, item));
        }
    }
    return NULL;
}

struct password_checker *password_checker_new(struct rpc_loop *loop, uint32_t token_lifetime_s) {
    struct password_checker *checker = MEMORY_NEW(struct password_checker);
    checker->loop = loop;
    checker->token_lifetime_s = token_lifetime_s;
    checker->jobs = mailbox_new(LOGIN_CHECKS_MAX, SIZE_MAX);
    checker->idle = true;
    if (pthread_create(&checker->thread, NULL, run, checker->jobs) != 0)
        fatal("cannot start the thread for logins; raise the limit on threads (ulimit -u)");
    return checker;
}

void password_checker_submit(struct password_checker *checker, const struct access_policy *policy,
                             struct login_attempt *attempt) {
    if (checker->closing) {
        login_refuse(attempt, RPC_UNAVAILABLE);
        return;
    }
    struct slice verifier = access_verifier_of(policy, slice_from_text(attempt->user));
    struct job *job = MEMORY_NEW(struct job);
    job->checker = checker;
    job->attempt = attempt;
    if (verifier.len == sizeof(job->verifier)) memcpy(&job->verifier, verifier.data, verifier.len);
    checker->pending++;
    checker->idle = false;
    ASSERT(mailbox_push(checker->jobs, MAILBOX_FIRST, &job->item) == STATUS_OK);
}

void password_checker_free(struct password_checker *checker) {
    checker->closing = true;
    rpc_loop_wait(checker->loop, &checker->idle);
    mailbox_close(checker->jobs);
    ASSERT(pthread_join(checker->thread, NULL) == 0);
    mailbox_free(checker->jobs);
    memory_free(checker);
}
