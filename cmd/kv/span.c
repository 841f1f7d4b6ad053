#include "cmd/kv/span.h"

bool span_choose(const struct kv_session *session, const char *command, const char *prefix,
                 struct span *span) {
    const struct config_list *operands = &kv_session_options(session)->operands;
    if (prefix[0] && operands->count > 0) {
        common_complain_text(command, "give either --prefix or START and END, not both");
        return false;
    }
    if (prefix[0]) {
        if (!kv_bytes(session, "--prefix", prefix, &span->start)) return false;
        key_form_prefix_end(kv_key_form(kv_session_options(session)), slice_from_buf(&span->start),
                            &span->end);
        return true;
    }
    return (operands->count < 1 ||
            kv_bytes(session, "START", operands->items[0].text, &span->start)) &&
           (operands->count < 2 || kv_bytes(session, "END", operands->items[1].text, &span->end));
}

void span_done(struct span *span) {
    buf_done(&span->start);
    buf_done(&span->end);
}
