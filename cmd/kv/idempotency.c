/* What the commands that take --idempotency-key share. */
#include "clients/c/retry.h"
#include "cmd/kv/kv.h"

/* A script's unset variable must not turn into a write that a repeat does again. */
bool kv_check_key_flag(const struct command_args *args) {
    static const char *const flags[] = {"--fingerprint", "--idempotency-key", "--scope"};
    for (size_t i = 0; i < sizeof(flags) / sizeof(flags[0]); i++) {
        if (!common_is_given_empty(args, flags[i])) continue;
        common_complain_text(args->table->command, "%s is empty; give it a value, or leave it out",
                             flags[i]);
        return false;
    }
    return true;
}

bool kv_once(const struct kv_session *session, struct router_once *ret_once) {
    const struct kv_options *options = kv_session_options(session);
    if (!options->idempotency_key) return false; /* the command has no such flag */
    *ret_once = (struct router_once){.key = slice_from_text(options->idempotency_key),
                                     .result = slice_from_text(options->result),
                                     .fingerprint = slice_from_text(options->fingerprint),
                                     .same_steps = options->same_steps,
                                     .scope = kv_session_scope(session)};
    return library_once_is_given(ret_once);
}

void kv_append_result(struct buf *out, const struct router_once_reply *told) {
    if (!told || told->result.len == 0) return;
    buf_printf(out, "result: ");
    kv_append_word(out, told->result, false);
    buf_append_byte(out, '\n');
}

void kv_add_result_json(cJSON *object, const struct router_once_reply *told) {
    json_add_bytes(object, "result", told ? told->result : SLICE_EMPTY, false);
    json_add_bool(object, "steps_differed", told && told->steps_differed);
}

const char *kv_refusal_text(const struct kv_session *session, enum txn_result result) {
    struct router_once once;
    if (result == TXN_REFUSED_REQUEST_ID_REUSED && kv_once(session, &once))
        return "the idempotency key was used for another kind of request or another hold, and that "
               "request may be done";
    return txn_result_text(result);
}

const char *kv_decided_by(bool replayed, const struct router_once_reply *told) {
    if (told && told->steps_differed) return " by an earlier attempt with other steps";
    return replayed ? " by an earlier attempt" : "";
}
