/* --may-damage-ledgers, and the warning of a raw change to a ledger that was made without it. */
#ifndef FLOTILLA_CMD_KV_CONSENT_H
#define FLOTILLA_CMD_KV_CONSENT_H

#include "cmd/kv/kv.h"
#include "txn/safeguards.h"

#define KV_CONSENT_HELP "allow raw changes to a ledger's rows, despite the setting safeguards"
#define KV_CONSENT(type)                                                                     \
    KV_ENTRY(type, "may-damage-ledgers", CONFIG_BOOL, may_damage_ledgers, "false", "", 0, 0, \
             KV_CONSENT_HELP, .flag_only = true)

/* Lets the write's operations consent, if the flag is given. */
void kv_consent_if_given(const struct kv_session *session, struct txn_command *write);
/* For a change without consent that the servers have taken, which shows that safeguards are off. */
void kv_warn_of_raw_change(const char *command);
/* The same for a write that is done, if it has made such a change. False: it has not. */
bool kv_warn_if_raw(const char *command, const struct txn_command *write);

#endif
