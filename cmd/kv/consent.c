#include "cmd/kv/consent.h"

void kv_consent_if_given(const struct kv_session *session, struct txn_command *write) {
    if (kv_session_options(session)->may_damage_ledgers) txn_command_consent(write);
}

void kv_warn_of_raw_change(const char *command) {
    common_complain_text(command,
                         "warning: the keys that begin with " ACCESS_LEDGER_PREFIX " belong to "
                         "ledgers, and this raw change may have damaged their books. To have such "
                         "changes refused, run `flotilla admin settings set safeguards on`");
}

bool kv_warn_if_raw(const char *command, const struct txn_command *write) {
    if (!txn_ops_lacking_consent(write->ops, write->op_count)) return false;
    kv_warn_of_raw_change(command);
    return true;
}
