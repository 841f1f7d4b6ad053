/* A command that replaces a whole: a rule, a node's labels, a setting, a user's limits.
 *
 * It shows what was and what will be, on standard error. A change that endangers data
 * (placement/report/weakening.h) needs --yes, or the consent of a person at a terminal. */
#ifndef FLOTILLA_CMD_ADMIN_REPLACEMENT_H
#define FLOTILLA_CMD_ADMIN_REPLACEMENT_H

#include "cmd/admin/admin_ask.h"
#include "placement/report/weakening.h"
#include "program/common.h"

struct admin_replacing_options {
    bool keep, yes;
};

/* Entries of option tables whose struct has a `struct admin_replacing_options replacing`. */
#define ADMIN_KEEP(type, help) \
    OPTION_OF(type, "keep", CONFIG_BOOL, replacing.keep, "false", "", 0, 0, help, .flag_only = true)
#define ADMIN_YES(type)                                                   \
    OPTION_OF(type, "yes", CONFIG_BOOL, replacing.yes, "false", "", 0, 0, \
              "proceed even if this weakens a protection", .flag_only = true)

/* One attempt. It begins as zeros. */
struct admin_replacement {
    struct arena arena; /* for what the request points to */
    struct placement_admin_request request;
    uint64_t fingerprint; /* of what was read (placement/state/fingerprint.h); 0: nothing */
    bool is_derived;      /* the request was made from what was read, even without --keep */
    struct buf was, will_be;
    struct placement_weakening weakening;
};

/* Reads what is there, and fills `replacement`. Returns CMD_OK, or an exit code whose reason is the
 * asker's text. Even then the request has its kind. It is called again if another command comes in
 * between. */
typedef int admin_prepare_fn(const void *ctx, struct admin_asker *asker,
                             struct admin_replacement *replacement);

struct admin_replacer {
    admin_prepare_fn *prepare;
    const void *ctx;
    struct admin_replacing_options options;
    bool json; /* then a harmless change is not shown */
};

/* Returns CMD_OK with placement's answer in the asker, or an exit code whose reason was said. */
int admin_replace(struct admin_asker *asker, const struct admin_replacer *replacer) MUST_CHECK;

#endif
