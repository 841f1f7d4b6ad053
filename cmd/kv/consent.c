#include "cmd/kv/consent.h"

void kv_consent_if_given(const struct kv_session *session, struct txn_command *write) {
    if (kv_session_options(session)->may_damage_ledgers) txn_command_consent(write);
}
