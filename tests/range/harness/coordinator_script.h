/* A real router with the ranges [, g), [g, p) and [p, ). The test is their leader, and makes up
 * each answer. Keys are single letters.
 *
 * Guards and operations are written as
 *
 *   @k anchor   ?k unchanged   ?km the same of [k, m)   =k put   !k insert   +k add   ~k escrow
 *
 * and a question as its phase, the key that it is routed by, the commit timestamp if it has one,
 * and its guards and operations: "prewrite a +a; release h 20". */
#ifndef FLOTILLA_TESTS_RANGE_COORDINATOR_SCRIPT_H
#define FLOTILLA_TESTS_RANGE_COORDINATOR_SCRIPT_H

#include <criterion/criterion.h>

#include "router/coordinator/commit/commit.h"
#include "router/entry.h"
#include "txn/locks/locks.h"

#define COORDINATOR_SUITE(name) TestSuite(name, .init = leader_init, .fini = leader_done)
#define LEADER_TIMEOUT_US 5000000u

/* What a client was told. */
struct client {
    bool answered;
    enum router_code code;
    struct slice text;
    struct txn_outcome outcome;
};

extern struct router *leader_router;

void leader_init(void);
void leader_done(void);
void leader_pass(uint64_t us);
struct slice leader_keep(struct buf *bytes); /* until the test ends */
/* Replaces what the router knows of that span. */
void leader_set_range(uint64_t range_id, const char *start, const char *end);
const struct client *leader_submit(struct router_request request);
const struct client *leader_write(const char *request_id, const char *command);
const struct client *leader_write_as(enum txn_priority priority, const char *command);

/* The questions that have come since the last look. */
const char *leader_questions(void);
#define ASKED(wanted)                                              \
    do {                                                           \
        const char *asked_ = leader_questions();                   \
        cr_assert_str_eq(asked_, wanted, "asked: \"%s\"", asked_); \
    } while (0)
/* When lingering and backing off are over. */
#define ASKED_SOON(wanted)              \
    do {                                \
        ASKED("");                      \
        leader_pass(DELAY_CLEAN_UP_US); \
        ASKED(wanted);                  \
    } while (0)
#define ALL_OVER()                                                       \
    do {                                                                 \
        ASKED_SOON("");                                                  \
        cr_assert_eq(leader_router->coordinator->transactions.count, 0); \
    } while (0)

/* The same of locks for update: "acquire a; release h". */
const char *leader_claims(void);
#define CLAIMED(wanted)                                                  \
    do {                                                                 \
        const char *claimed_ = leader_claims();                          \
        cr_assert_str_eq(claimed_, wanted, "claimed: \"%s\"", claimed_); \
    } while (0)
/* Answers the newest ACQUIRE or AWAIT, which is of one key, and returns what it asked. */
const struct range_claim *leader_answer_claim(enum range_claim_answer answer);
void leader_refuse_claim(enum range_reply_code code, struct txn_lock lock);

/* ---- about the newest open question that was routed by the key ---- */
const struct txn_command *leader_command(char key);
struct txn_outcome leader_outcome_to_keep(char key); /* of FINISH */
void leader_answer(char key, struct txn_outcome outcome);
void leader_say(char key, enum txn_result result, uint64_t commit_ts);
void leader_say_span(char key, enum txn_result result, const char *start, const char *end);
void leader_say_added(char key, uint64_t lock_ts, txn_amount sum);
void leader_say_locked(char key, struct txn_lock lock);
void leader_say_prewritten(char key, const struct txn_command *prewrite, uint64_t lock_ts,
                           txn_amount sum);
void leader_fail(char key, enum router_code code); /* the router gives up; the text is the key */

#endif
