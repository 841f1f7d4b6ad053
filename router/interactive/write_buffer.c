#include "router/interactive/write_buffer.h"

#include <stdlib.h>

#include "base/containers/list.h"
#include "base/log.h"
#include "base/numbers.h"
#include "router/interactive/interactive.h"

static struct router_buffered *write_of(const struct bytesmap_node *node) {
    return node ? CONTAINER_OF(node, struct router_buffered, by_key) : NULL;
}

void router_buffer_done(struct router_write_buffer *buffer) {
    bytesmap_done(&buffer->by_key);
}

void router_buffer_add(struct router_write_buffer *buffer, struct arena *arena,
                       const struct txn_op *op) {
    struct router_buffered *write = arena_alloc(arena, sizeof(*write));
    struct router_buffered *shadowed = write_of(bytesmap_remove(&buffer->by_key, op->key));
    *write = (struct router_buffered){.op = *op,
                                      .serial = ++buffer->serial,
                                      .previous = buffer->last,
                                      .shadowed = shadowed,
                                      .first = write};
    write->op.key = arena_copy(arena, op->key);
    write->op.value = arena_copy(arena, op->value);
    write->op.escrow = txn_op_traits(op->kind)->adds; /* nobody is told its result */
    if (shadowed && txn_op_traits(op->kind)->computes) {
        write->first = shadowed->first;
        shadowed->next = write;
    }
    bytesmap_put(&buffer->by_key, &write->by_key, write->op.key);
    buffer->last = write;
    buffer->count++;
}

void router_buffer_drop_after(struct router_write_buffer *buffer, uint64_t serial) {
    while (buffer->last && buffer->last->serial > serial) {
        struct router_buffered *write = buffer->last, *shadowed = write->shadowed;
        (void)bytesmap_remove(&buffer->by_key, write->op.key); /* it is `write` */
        if (shadowed) {
            shadowed->next = NULL;
            bytesmap_put(&buffer->by_key, &shadowed->by_key, shadowed->op.key);
        }
        buffer->last = write->previous;
        buffer->count--;
    }
}

bool router_buffer_hides(const struct router_write_buffer *buffer, struct slice key) {
    const struct router_buffered *write = write_of(bytesmap_get(&buffer->by_key, key));
    return write && !txn_op_traits(write->first->op.kind)->computes;
}

void router_page_span(const struct router_request *request, const struct router_reply *reply,
                      struct slice *ret_start, struct slice *ret_end) {
    *ret_start = reply->more && request->reverse ? reply->resume : request->start;
    *ret_end = reply->more && !request->reverse ? reply->resume : request->end;
}

/* ---- reading through the buffer ---- */

/* An answer while it is made. */
struct page {
    const struct router_write_buffer *buffer;
    struct arena *arena;
    bool keys_only;
    uint32_t row_limit, row_count;
    size_t byte_limit, bytes;
    struct range_row *rows;
    struct slice no_number; /* a key whose operations give none */
};

/* Whether an insert finds a value, or an add keeps its bounds, shows only at the commit. */
static void apply_writes(struct page *page, struct range_row *row) {
    struct router_buffered *last = write_of(bytesmap_get(&page->buffer->by_key, row->key));
    if (!last || page->no_number.len > 0) return;
    if (!last->has_value || last->row_version != row->version) {
        bool sees_row = row->version > 0 && txn_op_traits(last->first->op.kind)->computes;
        last->value = (struct txn_value){.exists = sees_row, .bytes = row->value};
        last->row_version = row->version;
        last->has_value = true;
        for (const struct router_buffered *write = last->first; write; write = write->next) {
            struct txn_op op = write->op;
            op.minimum = txn_add_least(&op);
            op.maximum = txn_add_most(&op);
            if (txn_op_apply(&op, &last->value) != TXN_DONE) last->has_value = false;
        }
    }
    if (!last->has_value && !page->keys_only) page->no_number = row->key;
    row->version = last->value.exists ? ROUTER_TXN_OWN_VERSION : 0;
    row->value = page->keys_only ? SLICE_EMPTY : txn_value_bytes(&last->value, page->arena);
}

/* False: the page is full. Its first row always fits. */
static bool append_row(struct page *page, const struct range_row *row, size_t key_bytes) {
    page->bytes += RANGE_ROW_BYTES + key_bytes + row->value.len;
    if (page->row_count == page->row_limit) return false;
    if (page->row_count > 0 && page->bytes > page->byte_limit) return false;
    page->rows[page->row_count++] = *row;
    return true;
}

static void overlay_get(struct page *page, const struct router_request *request,
                        const struct router_reply *reply) {
    page->rows = ARENA_NEW_ARRAY(page->arena, struct range_row, reply->row_count);
    page->row_limit = reply->row_count;
    for (uint32_t i = 0; i < reply->row_count && i < request->key_count; i++) {
        struct range_row row = reply->rows[i];
        row.key = request->keys[i];
        apply_writes(page, &row);
        if (!append_row(page, &row, 0)) return;
    }
}

static int compare_keys(const void *a, const void *b, void *direction) {
    return *(int *)direction * slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

/* Fills `keys` with those written in [start, end); returns how many. */
static size_t written_within(const struct bytesmap *written, struct slice start, struct slice end,
                             struct slice *keys) {
    size_t count = 0;
    for (const struct bytesmap_node *node = NULL; (node = bytesmap_next(written, node));)
        if (slice_compare(node->key, start) >= 0 &&
            (end.len == 0 || slice_compare(node->key, end) < 0))
            keys[count++] = node->key;
    return count;
}

static void overlay_scan(struct page *page, const struct router_request *request,
                         struct router_reply *reply) {
    const struct bytesmap *written = &page->buffer->by_key;
    struct slice start, end, *keys = ARENA_NEW_ARRAY(page->arena, struct slice, written->count + 1);
    int direction = request->reverse ? -1 : 1;
    router_page_span(request, reply, &start, &end);
    size_t key_count = written_within(written, start, end, keys);
    qsort_r(keys, key_count, sizeof(*keys), compare_keys, &direction);
    page->rows = ARENA_NEW_ARRAY(page->arena, struct range_row, reply->row_count + key_count + 1);
    page->keys_only = request->keys_only;
    page->row_limit = limit_or_max(request->row_limit, RANGE_SCAN_ROWS_MAX);
    page->byte_limit = limit_or_max(request->byte_limit, RANGE_REPLY_BYTES_MAX);
    for (size_t stored = 0, own = 0; stored < reply->row_count || own < key_count;) {
        int order = own == key_count ? -1 : 1;
        if (stored < reply->row_count && own < key_count)
            order = compare_keys(&reply->rows[stored].key, &keys[own], &direction);
        struct range_row row = {0};
        if (order <= 0) row = reply->rows[stored++];
        if (order >= 0) row.key = keys[own++];
        apply_writes(page, &row);
        if (row.version == 0 || append_row(page, &row, row.key.len)) continue;
        reply->more = true;
        reply->resume = request->reverse ? page->rows[page->row_count - 1].key : row.key;
        return;
    }
}

void router_buffer_overlay(const struct router_write_buffer *buffer,
                           const struct router_request *request, struct arena *arena,
                           struct router_reply *reply) {
    struct page page = {.buffer = buffer, .arena = arena, .byte_limit = RANGE_REPLY_BYTES_MAX};
    if (request->op == ROUTER_GET)
        overlay_get(&page, request, reply);
    else
        overlay_scan(&page, request, reply);
    reply->rows = page.rows;
    reply->row_count = page.row_count;
    if (page.no_number.len == 0) return;
    struct buf text = {0};
    buf_printf(&text,
               "the transaction's operations on key %s do not give a 64-bit number, or a wide one "
               "where they ask for that",
               log_bytes(page.no_number));
    *reply = (struct router_reply){.code = ROUTER_INVALID,
                                   .text = arena_copy(arena, slice_from_buf(&text))};
    buf_done(&text);
}
