#include "layers/console/parameters.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/hex.h"

/* NULL: it is absent or empty. */
static const char *value_of(const struct console_parameters *parameters, const char *name) {
    const struct rpc_console_query *query = parameters->query;
    for (uint32_t i = 0; i < query->count; i++)
        if (strcmp(query->parameters[i].name, name) == 0 && query->parameters[i].value[0])
            return query->parameters[i].value;
    return NULL;
}

uint64_t console_number(struct console_parameters *parameters, const char *name,
                        struct console_bounds bounds) {
    const char *value = value_of(parameters, name);
    if (!value) return bounds.fallback;
    errno = 0;
    uint64_t number = strtoull(value, NULL, 10);
    bool readable = errno == 0 && value[strspn(value, "0123456789")] == 0;
    if (readable && number >= bounds.minimum && number <= bounds.maximum) return number;
    if (parameters->error.len == 0)
        buf_printf(&parameters->error, "%s: give a whole number from %" PRIu64 " to %" PRIu64, name,
                   bounds.minimum, bounds.maximum);
    return bounds.fallback;
}

uint32_t console_choice(struct console_parameters *parameters, const char *name,
                        const char *const *choices) {
    const char *value = value_of(parameters, name);
    for (uint32_t i = 0; choices[i]; i++)
        if (!value || strcmp(value, choices[i]) == 0) return i;
    if (parameters->error.len > 0) return 0;
    buf_printf(&parameters->error, "%s: give one of", name);
    for (uint32_t i = 0; choices[i]; i++)
        buf_printf(&parameters->error, "%s %s", i ? "," : "", choices[i]);
    return 0;
}

bool console_unescape(const char *text, struct buf *out) {
    for (const char *at = text; *at;) {
        uint8_t byte;
        if (*at != '\\') {
            buf_append_byte(out, (uint8_t)*at++);
        } else if (hex_read_escape(slice_make(at, strnlen(at, HEX_ESCAPE_BYTES)), &byte)) {
            buf_append_byte(out, byte);
            at += HEX_ESCAPE_BYTES;
        } else {
            return false;
        }
    }
    return true;
}

void console_key(struct console_parameters *parameters, const char *name, struct buf *out) {
    const char *value = value_of(parameters, name);
    if (value && !console_unescape(value, out) && parameters->error.len == 0)
        buf_printf(&parameters->error,
                   "%s: a backslash begins a byte such as \\x00; write \\x5c for itself", name);
}
