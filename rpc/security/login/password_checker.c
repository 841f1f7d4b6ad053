/* The line of logins is kept on the loop, which gives the thread one at a time. On a slow machine,
 * hashing them all in order would answer each too late, and its client would join the line again.
 * So a login that has too little time left is refused without a hash, and a right password answers
 * all that wait with the same one. */
#include <openssl/crypto.h>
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
#define HASH_MARGIN 2U /* the next hash may take so many times as long as the last */

struct password_checker {
    struct rpc_loop *loop;
    uint32_t token_lifetime_s;
    struct mailbox *jobs;
    pthread_t thread;
    struct list_node waiting; /* jobs, the oldest first; of the loop thread */
    uint64_t begun_us;        /* when the thread got its job */
    bool idle;                /* it has none, and none waits */
    bool closing;             /* no more are taken */
};

struct job {
    struct mailbox_item item;
    struct list_node in_waiting;
    struct password_checker *checker;
    struct login_attempt *attempt;
    struct access_verifier verifier; /* zeroed: no such user, or no password */
    struct secret token;             /* the result */
    bool has_guessed;                /* it has differed from the right password */
};

static void accept_login(const struct job *job, struct login_attempt *attempt) {
    Flotilla__V1__LoginResponse response = FLOTILLA__V1__LOGIN_RESPONSE__INIT;
    response.token = (char *)job->token.data;
    response.lifetime_s = job->checker->token_lifetime_s;
    struct secret packed = secret_make(protobuf_c_message_get_packed_size(&response.base));
    packed.len = protobuf_c_message_pack(&response.base, packed.data);
    login_accept(attempt, slice_from_secret(&packed));
    secret_done(&packed);
}

static bool is_same_user(const struct job *one, const struct job *other) {
    return strcmp(one->attempt->user, other->attempt->user) == 0 &&
           CRYPTO_memcmp(&one->verifier, &other->verifier, sizeof(one->verifier)) == 0;
}

static bool is_same_secret(const struct secret *one, const struct secret *other) {
    return one->len == other->len && CRYPTO_memcmp(one->data, other->data, one->len) == 0;
}

static void share_token(const struct job *done) {
    LIST_FOR_EACH_SAFE (link, &done->checker->waiting) {
        struct job *job = CONTAINER_OF(link, struct job, in_waiting);
        if (!is_same_user(job, done)) continue;
        job->has_guessed = !is_same_secret(&job->attempt->password, &done->attempt->password);
        if (job->has_guessed) continue;
        list_remove(link);
        accept_login(done, job->attempt);
        memory_free(job);
    }
}

static void begin(struct password_checker *checker, struct job *job) {
    ASSERT(checker->idle);
    checker->idle = false;
    checker->begun_us = rpc_loop_now_us(checker->loop);
    ASSERT(mailbox_push(checker->jobs, MAILBOX_FIRST, &job->item) == STATUS_OK);
}

/* A guess is always checked, since the throttle would not count its refusal. */
static void begin_next(struct password_checker *checker) {
    const uint64_t needed_us = HASH_MARGIN * (rpc_loop_now_us(checker->loop) - checker->begun_us);
    checker->idle = true;
    LIST_FOR_EACH_SAFE (link, &checker->waiting) {
        struct job *job = CONTAINER_OF(link, struct job, in_waiting);
        list_remove(link);
        if (job->has_guessed || rpc_call_timeout_us(job->attempt->call) > needed_us) {
            begin(checker, job);
            return;
        }
        login_refuse(job->attempt, RPC_RESOURCE_EXHAUSTED);
        memory_free(job);
    }
}

static void answer(void *ctx) {
    struct job *job = ctx;
    if (job->token.len) {
        share_token(job);
        accept_login(job, job->attempt);
    } else {
        login_refuse(job->attempt, RPC_UNAUTHENTICATED);
    }
    begin_next(job->checker);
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
    list_init(&checker->waiting);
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
    if (checker->idle)
        begin(checker, job);
    else
        list_push_back(&checker->waiting, &job->in_waiting);
}

void password_checker_free(struct password_checker *checker) {
    checker->closing = true;
    rpc_loop_wait(checker->loop, &checker->idle);
    mailbox_close(checker->jobs);
    ASSERT(pthread_join(checker->thread, NULL) == 0);
    mailbox_free(checker->jobs);
    memory_free(checker);
}
