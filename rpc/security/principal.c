#include "rpc/security/principal.h"

#include <ctype.h>
#include <stdio.h>

#define NODE_ID_DIGITS_MAX 19 /* all such numbers fit into 64 bits */

static const char *const kind_names[] = {
    [PRINCIPAL_ANONYMOUS] = "anonymous", [PRINCIPAL_USER] = "user",
    [PRINCIPAL_ROUTER] = "router",       [PRINCIPAL_NODE] = "node",
    [PRINCIPAL_PLACEMENT] = "placement", [PRINCIPAL_INSECURE] = "insecure",
};

/* An id has one spelling, so principals are equal exactly when their names are. */
static bool is_misspelled_id(struct slice name) {
    for (size_t i = 0; i < name.len; i++)
        if (!isdigit(name.data[i])) return false;
    return slice_has_prefix(name, SLICE_LITERAL("0")) || name.len > NODE_ID_DIGITS_MAX;
}

static bool name_fits(enum principal_kind kind, struct slice name) {
    if (kind == PRINCIPAL_USER) return access_name_valid(name);
    if (kind == PRINCIPAL_NODE) return access_name_valid(name) && !is_misspelled_id(name);
    return name.len == 0;
}

bool principal_parse(struct slice text, struct principal *ret_principal) {
    const uint8_t *colon = text.len ? memchr(text.data, ':', text.len) : NULL;
    struct slice scheme = colon ? slice_make(text.data, (size_t)(colon - text.data)) : text;
    struct slice name = colon ? slice_make(colon + 1, text.len - scheme.len - 1) : SLICE_EMPTY;
    for (enum principal_kind kind = PRINCIPAL_USER; kind <= PRINCIPAL_PLACEMENT; kind++) {
        if (!slice_equal(scheme, slice_from_text(kind_names[kind])) || !name_fits(kind, name))
            continue;
        *ret_principal = (struct principal){.kind = kind};
        if (name.len) memcpy(ret_principal->name, name.data, name.len);
        return true;
    }
    return false;
}

const char *principal_format(const struct principal *principal, char text[PRINCIPAL_TEXT_BYTES]) {
    (void)snprintf(text, PRINCIPAL_TEXT_BYTES, "%.9s%s%s", kind_names[principal->kind],
                   principal->name[0] ? ":" : "", principal->name); /* it fits */
    return text;
}
