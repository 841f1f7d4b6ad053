/* A ledger's calls and their outcomes as text, in the notation of rules/README.md. All lies in the
 * rig's arena. */
#ifndef FLOTILLA_TESTS_LEDGER_CALLS_H
#define FLOTILLA_TESTS_LEDGER_CALLS_H

#include "tests/layers/ledger/rig.h"

struct call {
    struct rig_call sent;
    struct ledger_transfer transfer;
    bool shows_terms; /* of an account, in place of its balances */
    /* ---- the answer ---- */
    enum ledger_result result;
    bool replayed, awaits_seal, is_unused;
    const char *outcome; /* without the word "replayed" */
};

/* What all answers so far have had, a bit for each. */
extern struct calls_seen {
    uint64_t ops, results, causes, entry_kinds, transfer_states;
} calls_seen;

/* ---- calls.c ---- */

/* Cuts off what precedes the separator, or all if there is none. */
char *calls_take(char **rest, char separator);
char *calls_format(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* NULL: the text is no call. */
struct call *calls_parse(const char *text);

/* ---- outcomes.c ---- */

/* Makes them at once, and reads all pages. Imports are joined into one request. */
void calls_make(struct call *const *calls, uint32_t count);
const struct call *calls_make_one(const char *text);
const char *calls_result_name(enum ledger_result result); /* NULL: it is beyond the last */

#endif
