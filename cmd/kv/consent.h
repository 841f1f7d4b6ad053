/* --may-damage-ledgers, which lets a raw change to a ledger pass the safeguards. */
#ifndef FLOTILLA_CMD_KV_CONSENT_H
#define FLOTILLA_CMD_KV_CONSENT_H

#include "cmd/kv/kv.h"
#include "txn/safeguards.h"

#define KV_CONSENT_HELP "allow raw changes to a ledger's rows, which can damage its books"
#define KV_CONSENT(type)                                                                     \
    KV_ENTRY(type, "may-damage-ledgers", CONFIG_BOOL, may_damage_ledgers, "false", "", 0, 0, \
             KV_CONSENT_HELP, .flag_only = true)

/* Lets the write's operations consent, if the flag is given. */
void kv_consent_if_given(const struct kv_session *session, struct txn_command *write);

#endif
