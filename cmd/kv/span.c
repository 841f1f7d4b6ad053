#include "cmd/kv/span.h"

/* A START alone passes for a prefix, and an empty END may be a script's unset variable. NULL: the
 * bounds are as their author meant them. */
static const char *doubt_about(const struct span *span, bool to_last_key) {
    if (span->end.len == 0)
        return span->start.len > 0 && !to_last_key ? SPAN_ADVICE_ON_OPEN_END : NULL;
    if (slice_compare(slice_from_buf(&span->start), slice_from_buf(&span->end)) > 0)
        return "END must come after START";
    return NULL;
}

bool span_choose(const struct kv_session *session, const char *command,
                 const struct span_options *options, struct span *span) {
    const struct config_list *operands = &kv_session_options(session)->operands;
    const struct key_form form = kv_key_form(kv_session_options(session));
    if (options->prefix[0] && operands->count > 0) {
        common_complain_text(command, "give either --prefix or START and END, not both");
        return false;
    }
    if (options->prefix[0]) {
        if (!key_form_read(form, command, "--prefix", options->prefix, &span->start)) return false;
        key_form_prefix_end(form, slice_from_buf(&span->start), &span->end);
        return true;
    }
    const char *start = operands->count > 0 ? operands->items[0].text : "";
    const char *end = operands->count > 1 ? operands->items[1].text : "";
    if (!key_form_read(form, command, "START", start, &span->start) ||
        !key_form_read(form, command, "END", end, &span->end))
        return false;
    const char *doubt = doubt_about(span, options->to_last_key);
    if (doubt) common_complain_text(command, "%s", doubt);
    return doubt == NULL;
}

void span_done(struct span *span) {
    buf_done(&span->start);
    buf_done(&span->end);
}
