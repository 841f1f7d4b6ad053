/* The outcomes of calls, and what the texts of accounts and transfers share. */
#ifndef FLOTILLA_CMD_LEDGER_PRINT_H
#define FLOTILLA_CMD_LEDGER_PRINT_H

#include "cmd/ledger/session.h"

/* For options with the member `allow_inexact`. */
#define LEDGER_INEXACT_OPTION(type)                                                 \
    OPTION_OF(type, "allow-inexact", CONFIG_BOOL, allow_inexact, "false", "", 0, 0, \
              "print figures that may be wrong, as those of an archived time", .flag_only = true)

/* Appends the name with which a line of `account` or `show` begins. */
void ledger_begin_field(struct buf *out, const char *name);
/* Appends a whole such line, unless the value is empty. */
void ledger_append_field(struct buf *out, const char *name, struct slice value);
void ledger_append_id_field(struct buf *out, const char *name, struct slice id);

/* Says why the amounts of the moment `asked` (0: now) are not exact. They are of `reached`. */
void ledger_warn_not_exact(const struct ledger_session *session, enum ledger_state state,
                           uint64_t asked, uint64_t reached);
/* The same for a report on many accounts. */
void ledger_warn_report_not_exact(const struct ledger_session *session, uint64_t asked,
                                  uint64_t reached);
/* After one of those two, in place of the figures. Returns the exit code. */
int ledger_withhold_inexact(const struct ledger_session *session);
/* A ledger exists only through its accounts, so the service takes a mistyped name for an empty one.
 */
void ledger_warn_of_no_account(const struct ledger_session *session, struct slice prefix);

/* Of a call that changes something, or of a look-up on its way. It prints the reply with --json,
 * and otherwise `done_text` if that is DONE. Other results are told on standard error. `is_of_id`:
 * a transfer's id is at stake, which an earlier run may have decided. Returns the exit code. */
int ledger_print_outcome(const struct ledger_session *session, const struct ledger_reply *reply,
                         const char *done_text, bool is_of_id);

#endif
