/* What is wrong with a write under an idempotency key, apart from the state of the cluster. */
#include "base/log.h"
#include "router/once/scoped.h"

static enum status check_scope(const struct router_once *once, const struct txn_command *command,
                               struct buf *error) {
    if (once->result.len > 0) {
        buf_printf(error, "a write or transaction with a scope stores no result; put it into a "
                          "key, or leave the scope out");
        return STATUS_INVALID;
    }
    if (once->scope.len > TXN_KEY_BYTES_MAX) {
        buf_printf(error, "a scope is a key, and has 1 to %u bytes", TXN_KEY_BYTES_MAX);
        return STATUS_TOO_LARGE;
    }
    /* A transaction may take a branch that writes other keys, or none. */
    if (txn_command_is_attempt(command)) return txn_command_check(command, error);
    if (command->op_count == 0) {
        buf_printf(error, "a write with a scope needs an operation on that key; to cancel a "
                          "request, see \"Scopes\" in docs/reference/api.md");
        return STATUS_INVALID;
    }
    if (router_scoped_op(command, once->scope) == command->op_count) {
        buf_printf(error,
                   "the scope %s is not the key of any of the write's operations; name a key that "
                   "every repeat changes, such as the payer's account",
                   log_bytes(once->scope));
        return STATUS_INVALID;
    }
    return txn_command_check(command, error);
}

enum status router_once_check(const struct router_once *once, const struct txn_command *command,
                              struct buf *error) {
    bool attempt = txn_command_is_attempt(command);
    uint32_t parts = command->guard_count + command->op_count;
    if (once->key.len == 0 && once->scope.len > 0) {
        buf_printf(error, "a scope belongs to an idempotency key; give one");
        return STATUS_INVALID;
    }
    if (once->key.len == 0) {
        buf_printf(error, "%s under an idempotency key; give one",
                   once->result.len > 0 ? "a result is stored" : "requests are compared");
        return STATUS_INVALID;
    }
    if (once->fingerprint.len > 0 && once->same_steps) {
        buf_printf(error, "give either a fingerprint or same_steps, not both");
        return STATUS_INVALID;
    }
    if (once->fingerprint.len > ROUTER_ONCE_FINGERPRINT_BYTES_MAX) {
        buf_printf(error, "the fingerprint has %zu bytes; the limit is %u", once->fingerprint.len,
                   ROUTER_ONCE_FINGERPRINT_BYTES_MAX);
        return STATUS_TOO_LARGE;
    }
    if (!attempt && command->request_id.len > 0) {
        buf_printf(error, "give either an idempotency key or a request id, not both");
        return STATUS_INVALID;
    }
    if (attempt && !slice_equal(command->guards[0].key, command->request_id)) {
        buf_printf(error, "under an idempotency key, an anchor guard must name the request id");
        return STATUS_INVALID;
    }
    if (once->key.len > ROUTER_ONCE_KEY_BYTES_MAX) {
        buf_printf(error, "the idempotency key has %zu bytes; the limit is %u", once->key.len,
                   ROUTER_ONCE_KEY_BYTES_MAX);
        return STATUS_TOO_LARGE;
    }
    if (once->result.len > ROUTER_ONCE_RESULT_BYTES_MAX) {
        buf_printf(error, "the result has %zu bytes; the limit is %u", once->result.len,
                   ROUTER_ONCE_RESULT_BYTES_MAX);
        return STATUS_TOO_LARGE;
    }
    if (once->scope.len > 0) return check_scope(once, command, error);
    enum status status = parts > 0 ? txn_command_check(command, error) : STATUS_OK;
    if (status != STATUS_OK) return status;
    if ((attempt ? command->op_count : parts) >= TXN_COMMAND_PARTS_MAX) {
        buf_printf(error, "the record of an idempotency key counts as one of the %u operations",
                   TXN_COMMAND_PARTS_MAX);
        return STATUS_TOO_LARGE;
    }
    return STATUS_OK;
}
