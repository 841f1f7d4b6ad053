#include "cmd/ledger/id_text.h"

#include <unistd.h>

#include "base/printable.h"
#include "base/table.h"
#include "cmd/kv/kv.h"
#include "layers/ledger/rows/keys.h"

/* Whoever prints the result adds the escapes that `shown` has. */
static void append_readable(struct buf *out, struct slice id, const struct buf *shown) {
    if (slice_equal(id, slice_from_buf(shown))) {
        buf_append(out, id);
        return;
    }
    buf_printf(out, "$'");
    for (size_t i = 0; i < id.len; i++) {
        if (id.data[i] == '\\' || id.data[i] == '\'') buf_append_byte(out, '\\');
        buf_append_byte(out, id.data[i]);
    }
    buf_append_byte(out, '\'');
}

void ledger_append_id(struct buf *out, struct slice id) {
    if (!ledger_id_is_valid(id)) {
        kv_append_word(out, id, false);
    } else if (slice_is_printable(id) || !isatty(STDOUT_FILENO)) {
        buf_append(out, id);
    } else {
        struct buf shown = {0};
        printable_append(&shown, id);
        append_readable(out, id, &shown);
        buf_done(&shown);
    }
}

void ledger_append_id_for_table(struct buf *out, struct slice id) {
    struct buf shown = {0};
    table_wrap(id, &shown);
    append_readable(out, id, &shown);
    buf_done(&shown);
}
