/* What the commands on a ledger share: the connection, a call that blocks, and exit codes.
 *
 * A command's options are a struct with a member `struct kv_options kv`. Its table has
 * LEDGER_OPTIONS, or only KV_CONNECTION, and LEDGER_OPERANDS, of which the first names the ledger.
 * account.c has examples. The commands are listed in group.c. */
#ifndef FLOTILLA_CMD_LEDGER_SESSION_H
#define FLOTILLA_CMD_LEDGER_SESSION_H

#include "clients/c/ledger_caller.h"
#include "cmd/kv/kv.h"

#define LEDGER_OPTIONS(type)                                                             \
    KV_ENTRY(type, "json", CONFIG_BOOL, json, "false", "", 0, 0,                         \
             "print JSON lines, with amounts as texts in the currency's smallest unit"), \
        KV_CONNECTION(type)
/* The counts include the ledger. */
#define LEDGER_OPERANDS(type, names, count_min, count_max)                      \
    .operands = "LEDGER" names, .operands_offset = offsetof(type, kv.operands), \
    .operands_min = (count_min), .operands_max = (count_max)

struct ledger_session {
    struct kv_session *kv; /* for output, signals, the loop, and reads and writes of rows */
    const struct kv_options *options;
    const char *command; /* for common_complain_text */
    struct slice ledger; /* a valid name */
    /* For many calls at once. Wait with library_client_wait(kv_library(kv), ...), and if that is
     * interrupted, call ledger_client_cancel. */
    struct ledger_client *client;
    struct arena arena; /* for whatever lives as long as the command */
    bool has_connected;
};

/* Loads the options into `target`, whose member is `options`, and runs the command. */
int ledger_main(const struct command_args *args, void *target, struct kv_options *options,
                int (*run)(struct ledger_session *session, void *target));
/* The operand at that place; the ledger has 0. Empty: it is not given. */
struct slice ledger_operand(const struct ledger_session *session, size_t index);

/* As kv_parse_moment, but "now" is 0 too. */
bool ledger_parse_moment(const struct ledger_session *session, const char *flag, const char *text,
                         uint64_t *ret_version);
/* False, with a complaint: it lies before all entries, so it is rather a year or a date. */
bool ledger_check_version(const struct ledger_session *session, const char *flag, uint64_t version);

/* Fills in the ledger, and waits for the answer up to --timeout-ms. It prints nothing. The next
 * call replaces the reply, whose parts may be in its request. The first call fails at once if no
 * server takes the connection. */
const struct ledger_reply *ledger_ask(struct ledger_session *session,
                                      struct ledger_request request);
const struct ledger_reply *ledger_ask_for_account(struct ledger_session *session, struct slice id);
/* After nothing was found: says so if the ledger was dropped, and returns whether it was. */
bool ledger_warn_of_drop(const struct ledger_session *session);
/* After nothing was found: says so if an operand looks like an id with escapes. */
void ledger_warn_of_escapes(const struct ledger_session *session);
/* Of a call's result: CMD_OK for DONE, CMD_USAGE for INVALID, CMD_DENIED, CMD_UNKNOWN or
 * CMD_UNAVAILABLE for FAILED, and otherwise CMD_FAILED. */
int ledger_exit_code(const struct ledger_reply *reply);
/* Says what went wrong, unless the reply is DONE. Returns the exit code. */
int ledger_complain(const struct ledger_session *session, const struct ledger_reply *reply);

#endif
