#include "cmd/rows/export_ledgers.h"

#include <errno.h>
#include <unistd.h>

#include "base/containers/list.h"

#define CHUNK_BYTES 65536U

static struct export_ledger *find(const struct export_ledgers *ledgers, struct slice name) {
    struct bytesmap_node *node = bytesmap_get(&ledgers->by_name, name);
    return node ? CONTAINER_OF(node, struct export_ledger, node) : NULL;
}

const struct export_ledger *export_ledgers_find(const struct export_ledgers *ledgers,
                                                struct slice key) {
    struct slice name;
    return ledger_of_key(key, &name) ? find(ledgers, name) : NULL;
}

/* NULL: the row begins none. */
static struct export_ledger *begin_ledger(struct export_ledgers *ledgers,
                                          const struct row_reader *reader) {
    const struct ledger_copy_row row = {slice_from_buf(&reader->row.key),
                                        slice_from_buf(&reader->row.value), reader->row.version};
    struct slice name;
    if (!ledger_of_key(row.key, &name) || ledger_copy_kind_of(&row) < LEDGER_COPY_BOOKS)
        return NULL;
    struct export_ledger *ledger = find(ledgers, name);
    if (ledger) {
        ledgers->repeated = ledger->node.key;
        return NULL;
    }
    ledger = arena_alloc(&ledgers->arena, sizeof(*ledger));
    *ledger =
        (struct export_ledger){.offset = ledgers->check->line_at, .first_line = reader->first_line};
    bytesmap_put(&ledgers->by_name, &ledger->node, arena_copy(&ledgers->arena, name));
    *(ledgers->last ? &ledgers->last->next : &ledgers->first) = ledger;
    ledgers->last = ledger;
    return ledger;
}

void export_ledgers_note(struct export_ledgers *ledgers, const struct row_reader *reader) {
    const struct slice key = slice_from_buf(&reader->row.key);
    const bool goes_on = ledgers->last_key.len > 0 && reader->tally.rows > 1 &&
                         export_ledgers_find(ledgers, key) == ledgers->last &&
                         slice_compare(slice_from_buf(&ledgers->last_key), key) < 0;
    struct export_ledger *ledger = goes_on ? ledgers->last : begin_ledger(ledgers, reader);
    buf_assign(&ledgers->last_key, ledger ? key : SLICE_EMPTY);
    if (!ledger) return;
    ledger->rows++;
    ledger->last_line = reader->first_line;
}

/* ---- the source ---- */

static void rewind_source(void *ctx, struct slice name) {
    struct export_ledgers *ledgers = ctx;
    const struct export_ledger *ledger = find(ledgers, name);
    ledgers->offset = ledger ? ledger->offset : 0;
    ledgers->rows_left = ledger ? ledger->rows : 0;
    ledgers->taken = ledgers->text.len = 0;
}

static bool read_chunk(struct export_ledgers *ledgers, struct buf *error) {
    struct buf *text = &ledgers->text;
    buf_reserve(text, CHUNK_BYTES);
    text->len -= ledgers->taken;
    memmove(text->data, text->data + ledgers->taken, text->len);
    ledgers->taken = 0;
    const ssize_t got =
        pread(ledgers->check->fd, text->data + text->len, CHUNK_BYTES, (off_t)ledgers->offset);
    if (got <= 0 || text->len > (size_t)JSON_ROW_LINE_BYTES_MAX) {
        buf_printf(error, "the export cannot be read again: %s",
                   got < 0 ? strerror(errno) : "it has changed meanwhile");
        return false;
    }
    text->len += (size_t)got;
    ledgers->offset += (uint64_t)got;
    return true;
}

static bool read_line(struct export_ledgers *ledgers, struct buf *error, struct slice *ret_line) {
    const struct buf *text = &ledgers->text;
    do {
        if (ledgers->taken == text->len) continue;
        const uint8_t *start = text->data + ledgers->taken;
        const uint8_t *end = memchr(start, '\n', text->len - ledgers->taken);
        if (!end) continue;
        ledgers->taken += (size_t)(end + 1 - start);
        /* A byte order mark may precede the row. */
        const uint8_t *brace = memchr(start, '{', (size_t)(end - start));
        *ret_line = brace ? slice_make(brace, (size_t)(end - brace)) : slice_make(start, 0);
        return true;
    } while (read_chunk(ledgers, error));
    return false;
}

static enum ledger_read read_source(void *ctx, struct buf *error, struct ledger_copy_row *ret_row) {
    struct export_ledgers *ledgers = ctx;
    struct json_row *row = &ledgers->row;
    struct slice line = SLICE_EMPTY;
    if (ledgers->rows_left == 0) return LEDGER_READ_END;
    while (line.len == 0)
        if (!read_line(ledgers, error, &line)) return LEDGER_READ_FAILED;
    if (json_row_parse(line, row, error) != STATUS_OK) {
        buf_printf(error, "; the export has changed meanwhile");
        return LEDGER_READ_FAILED;
    }
    ledgers->rows_left--;
    *ret_row = (struct ledger_copy_row){slice_from_buf(&row->key), slice_from_buf(&row->value),
                                        row->version};
    return LEDGER_READ_ROW;
}

struct ledger_source export_ledgers_source(struct export_ledgers *ledgers) {
    return (struct ledger_source){ledgers, rewind_source, read_source};
}

void export_ledgers_done(struct export_ledgers *ledgers) {
    bytesmap_done(&ledgers->by_name);
    arena_done(&ledgers->arena);
    buf_done(&ledgers->last_key);
    buf_done(&ledgers->text);
    json_row_done(&ledgers->row);
}
