/* A ledger's calls and its expirer over a real router and one real store, on the engine in memory
 * and in virtual time. The clock starts on 1 January 2027. */
#ifndef FLOTILLA_TESTS_LEDGER_RIG_H
#define FLOTILLA_TESTS_LEDGER_RIG_H

#include "layers/ledger/ledger.h"

#define RIG_LEDGER "shop"
#define RIG_PREFIX ACCESS_LEDGER_PREFIX RIG_LEDGER "/"
#define COUNT_OF(array) (sizeof(array) / sizeof(*(array)))

enum rig_layout { RIG_ONE_RANGE, RIG_MANY_RANGES };
enum rig_loss { RIG_LOSES_NOTHING, RIG_LOSES_WRITE, RIG_LOSES_ANSWER };

struct rig_call {
    struct ledger_request request;
    struct slice user;  /* "reader" has `read`, and "clerk" has `ledger`; empty: no check */
    enum rig_loss loss; /* of its writes */
    ledger_done_fn *done;
    void *ctx;
    struct account *account; /* whose limits it counts against; NULL: none */
    /* Not NULL: the call is a batch (layers/ledger/calls/batch.h). */
    bool (*outcome)(void *ctx, uint32_t index, const struct ledger_reply *reply);
};

struct rig_rows {
    uint32_t count;
    struct range_row *rows;
};

extern struct rig {
    struct arena arena; /* lives until rig_stop, as does all that these functions return */
    /* Sees each request of a call before the router does, and may call rig_put. May be NULL. */
    void (*before_request)(const struct router_request *request);
    uint64_t expirer_requests; /* so far */
    struct slice unwritable;   /* the expirer's writes under this prefix time out; empty: none */
} rig;

void rig_start(enum rig_layout layout);
void rig_stop(void);
void rig_forget(void); /* what the calls have learnt, as if the next came through another server */

void rig_submit(struct rig_call *call);
void rig_await(void);                             /* all that is under way */
void rig_wait_ms(uint64_t ms, bool with_expirer); /* the expirer runs only here */
uint64_t rig_now_ts(void);

struct router_port rig_port(void); /* rig_await completes its requests */
/* Raw writes, which the next rig_await completes. */
void rig_put(struct slice key, struct slice value);
void rig_delete(struct slice key);
struct rig_rows rig_scan(struct slice prefix);
/* The kinds of damage that `ledger check` finds, a bit for each. */
unsigned rig_check(void);

#endif
