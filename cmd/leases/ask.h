/* What the commands on leases and holds share: one call of KeyValue, seen through. */
#ifndef FLOTILLA_CMD_LEASES_ASK_H
#define FLOTILLA_CMD_LEASES_ASK_H

#include "clients/c/lease_caller.h"
#include "clients/c/retry.h"
#include "cmd/kv/kv.h"

struct lease_question {
    enum lease_op op;
    int64_t id;
    uint64_t ttl_ms;
    bool with_keys;
    const struct txn_command *command; /* NULL: none. Without a request id it gets the asker's. */
    uint32_t step_count;               /* these up to `keep_amount` as in lease_request */
    const struct txn_op *steps;
    struct lease_amounts keep, step_amounts;
    struct lease_steps on_release, on_lapse;
    bool give_back_ignores_bounds, keeps_amount;
    txn_amount keep_amount;
    struct slice key;    /* of a list of holds, as in lease_request */
    bool despite_signal; /* a clean-up */
    uint64_t timeout_us; /* 0: --timeout-ms */
};

struct lease_asker {
    struct kv_session *session;
    const char *name; /* of the command, for messages */
    struct library_request_id fresh_id;
    struct library_lease_caller caller;
    /* Of the last question, until the next: */
    const struct kv_lease_answer *answer; /* after CMD_OK */
};

struct lease_asker lease_asker_make(struct kv_session *session, const char *name);
void lease_asker_done(struct lease_asker *asker);
const char *lease_request_id(const struct lease_asker *asker); /* --request-id, or a fresh one */

/* These return an exit code, and have said why unless it is CMD_OK. The first takes any result for
 * an answer, the second only DONE. `noun` is "lease" or "hold". */
int lease_ask(struct lease_asker *asker, struct lease_question question);
int lease_demand(struct lease_asker *asker, const char *noun, struct lease_question question);
/* Prints the answer to a write: JSON, or the id alone, or the version. */
int lease_print_write(struct lease_asker *asker, bool id_alone);
void lease_print_lost_hold(struct lease_asker *asker); /* as JSON, of a repeated reservation */
/* Prints every page of the leases or the holds. */
int lease_print_list(struct lease_asker *asker, struct lease_question question);
/* Prints the answer about one hold: its state, and what is known of an open one. */
int lease_print_hold(struct lease_asker *asker);
void lease_print(struct lease_asker *asker, const struct kv_lease *lease);

/* False: said what is wrong. Ids are hexadecimal, as etcdctl shows them. */
bool lease_parse_id(const struct lease_asker *asker, const char *text, int64_t *ret_id);
bool lease_parse_ttl(const struct lease_asker *asker, const char *text, uint64_t *ret_ms);
uint64_t lease_now_us(void);
/* Turns the loop for a moment, also after a signal. */
void lease_pause(struct lease_asker *asker, uint64_t us);

/* lease.c: `put` with one of --ttl and --lease; the other is empty. */
int lease_put(struct kv_session *session, const struct txn_command *command, const char *ttl,
              const char *lease);

#endif
