#include "tests/base/config_print.h"

#include <inttypes.h>
#include <string.h>

/* A YAML text in double quotes. What is not ASCII is escaped, because YAML forbids some of it and
 * folds some other as line breaks. Bytes that are no UTF-8 cannot be expressed; they are shown. */
static void append_quoted(struct buf *out, const char *text) {
    buf_append_byte(out, '"');
    while (*text) {
        unsigned char byte = (unsigned char)*text;
        uint32_t code_point;
        size_t len = byte >= 0x80 ? slice_decode_utf8(slice_from_text(text), &code_point) : 0;
        if (len > 0) {
            buf_printf(out, "\\U%08" PRIx32, code_point);
        } else if (byte == '"' || byte == '\\') {
            buf_printf(out, "\\%c", byte);
        } else if (byte < 0x20 || byte >= 0x7f) {
            buf_printf(out, "\\x%02x", byte);
        } else {
            buf_append_byte(out, byte);
        }
        text += len > 0 ? len : 1;
    }
    buf_append_byte(out, '"');
}

static void append_value(struct buf *out, const struct config_option *option, const void *source) {
    const uint8_t *field = (const uint8_t *)source + option->offset;
    union {
        const char *text;
        uint64_t whole;
        double real;
        bool truth;
    } value;
    switch (option->kind) {
    case CONFIG_LIST: /* it belongs to one call, not to a configuration */
        buf_printf(out, "[]");
        return;
    case CONFIG_TEXT:
    case CONFIG_LISTEN:
    case CONFIG_ADDRESS:
    case CONFIG_ADDRESSES:
    case CONFIG_PATH:
    case CONFIG_WORDS:
    case CONFIG_LABELS:
    case CONFIG_DURATION:
    case CONFIG_CHOICE:
        memcpy(&value.text, field, sizeof(value.text));
        append_quoted(out, value.text ? value.text : "");
        return;
    case CONFIG_U64:
        memcpy(&value.whole, field, sizeof(value.whole));
        buf_printf(out, "%" PRIu64, value.whole);
        return;
    case CONFIG_DOUBLE:
        memcpy(&value.real, field, sizeof(value.real));
        buf_printf(out, "%.17g", value.real);
        return;
    case CONFIG_BOOL:
        memcpy(&value.truth, field, sizeof(value.truth));
        buf_printf(out, "%s", value.truth ? "true" : "false");
        return;
    }
}

void config_print_values(const struct config_table *table, const void *source, struct buf *out) {
    for (size_t i = 0; i < table->option_count; i++) {
        buf_printf(out, "%s: ", table->options[i].name);
        append_value(out, &table->options[i], source);
        buf_append_byte(out, '\n');
    }
}
