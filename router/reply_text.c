#include "router/reply_text.h"

#define KEY_WAS_USED "the idempotency key was used before for another request, which was "

static struct slice without_ending(struct slice text, struct slice ending) {
    if (text.len >= ending.len &&
        slice_equal(slice_make(text.data + text.len - ending.len, ending.len), ending))
        text.len -= ending.len;
    return text;
}

struct slice router_failure_cause(const struct router_reply *failure) {
    struct slice text = failure->text;
    if (failure->advice_offset > 0 && failure->advice_offset < text.len)
        text.len = failure->advice_offset;
    text = without_ending(text, SLICE_LITERAL("; this attempt changed nothing"));
    text = without_ending(text, SLICE_LITERAL("; nothing was changed"));
    text = without_ending(text, SLICE_LITERAL(" This attempt changed nothing"));
    return without_ending(text, SLICE_LITERAL("."));
}

struct slice router_refusal_text(const struct router_reply *refused) {
    const enum txn_result result = refused->outcome->result;
    if (result == TXN_REFUSED_MISMATCH && refused->text.len > 0) return refused->text;
    return slice_from_text(txn_result_text(result));
}

struct router_reply router_mismatch_reply(enum txn_result first) {
    static const struct txn_outcome mismatch = {.result = TXN_REFUSED_MISMATCH};
    static const struct router_once_reply nothing_to_tell;
    const char *text = first == TXN_DONE ? KEY_WAS_USED "done; this one was not"
                                         : KEY_WAS_USED "refused; this one was not done either";
    return (struct router_reply){.code = ROUTER_OK,
                                 .text = slice_from_text(text),
                                 .outcome = &mismatch,
                                 .once = &nothing_to_tell};
}
