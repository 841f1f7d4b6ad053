#include "router/interactive/write_buffer.h"

#include <stdlib.h>

#include "base/containers/list.h"
#include "base/log.h"
#include "base/numbers.h"
#include "router/interactive/interactive.h"
#include "txn/reserved.h"

static struct router_buffered *write_of(const struct bytesmap_node *node) {
    return node ? CONTAINER_OF(node, struct router_buffered, by_key) : NULL;
}

void router_buffer_done(struct router_write_buffer *buffer) {
    bytesmap_done(&buffer->by_key);
}

static const struct router_buffered *last_clear(const struct router_buffered *write) {
    return write ? write->clear : NULL;
}

/* The last clear of the key, up to that write; NULL: there is none. */
static const struct router_buffered *clear_of(const struct router_buffered *write,
                                              struct slice key) {
    const struct router_buffered *clear = last_clear(write);
    while (clear && !txn_op_writes(&clear->op, key))
        clear = last_clear(clear->previous);
    return clear;
}

uint32_t router_buffer_clear_count(const struct router_write_buffer *buffer) {
    uint32_t count = 0;
    for (const struct router_buffered *clear = last_clear(buffer->last); clear;
         clear = last_clear(clear->previous))
        count++;
    return count;
}

void router_buffer_add(struct router_write_buffer *buffer, struct arena *arena,
                       const struct txn_op *op) {
    struct router_buffered *write = arena_alloc(arena, sizeof(*write));
    const bool is_clear = op->kind == TXN_OP_CLEAR;
    const struct router_buffered *clear = clear_of(buffer->last, op->key);
    struct router_buffered *shadowed =
        is_clear ? NULL : write_of(bytesmap_remove(&buffer->by_key, op->key));
    *write = (struct router_buffered){.op = *op,
                                      .serial = ++buffer->serial,
                                      .previous = buffer->last,
                                      .shadowed = shadowed,
                                      .older = buffer->newest,
                                      .clear = is_clear ? write : last_clear(buffer->last),
                                      .first = write};
    write->op.key = arena_copy(arena, op->key);
    write->op.value = arena_copy(arena, op->value);
    write->op.escrow = txn_op_traits(op->kind)->adds; /* nobody is told its result */
    if (shadowed && txn_op_traits(op->kind)->computes &&
        (!clear || clear->serial < shadowed->serial))
        write->first = shadowed->first;
    if (!is_clear) bytesmap_put(&buffer->by_key, &write->by_key, write->op.key);
    buffer->last = buffer->newest = write;
    buffer->count++;
}

void router_buffer_drop_after(struct router_write_buffer *buffer, uint64_t serial) {
    while (buffer->last && buffer->last->serial > serial) {
        struct router_buffered *write = buffer->last, *shadowed = write->shadowed;
        if (write->clear != write)
            (void)bytesmap_remove(&buffer->by_key, write->op.key); /* it is `write` */
        if (shadowed) bytesmap_put(&buffer->by_key, &shadowed->by_key, shadowed->op.key);
        buffer->last = write->previous;
        buffer->count--;
    }
}

struct router_buffered *router_buffer_find(const struct router_write_buffer *buffer,
                                           uint64_t serial) {
    struct router_buffered *write = buffer->newest;
    while (write && write->serial > serial)
        write = write->older;
    return write && write->serial == serial ? write : NULL;
}

bool router_buffer_hides(const struct router_write_buffer *buffer, struct slice key) {
    const struct router_buffered *write = write_of(bytesmap_get(&buffer->by_key, key));
    return (write && !txn_op_traits(write->first->op.kind)->computes) ||
           clear_of(buffer->last, key);
}

void router_page_span(const struct router_request *request, const struct router_reply *reply,
                      struct slice *ret_start, struct slice *ret_end) {
    *ret_start = reply->more && request->reverse ? reply->resume : request->start;
    *ret_end = reply->more && !request->reverse ? reply->resume : request->end;
}

/* ---- reading through the buffer ---- */

/* An answer while it is made. */
struct page {
    struct arena *arena;
    bool keys_only;
    uint32_t row_limit, row_count;
    size_t byte_limit, bytes;
    struct range_row *rows;
    const struct router_buffered *last; /* of the writes that it shows */
    struct slice no_number;             /* a key whose operations give none */
};

/* Whether an insert finds a value, or an add keeps its bounds, shows only at the commit. */
static void compute_value(struct router_buffered *last, const struct range_row *stored,
                          struct arena *arena) {
    size_t count = 1;
    for (const struct router_buffered *write = last; write != last->first; write = write->shadowed)
        count++;
    struct txn_op *ops = ARENA_NEW_ARRAY(arena, struct txn_op, count);
    const struct router_buffered *write = last;
    for (size_t i = count; i-- > 0; write = write->shadowed)
        ops[i] = write->op;
    const bool sees_row = stored->version > 0 && txn_op_traits(ops->kind)->computes;
    last->value = (struct txn_value){.exists = sees_row, .bytes = stored->value};
    last->row_version = stored->version;
    last->has_value = true;
    for (struct txn_op *op = ops; op < ops + count; op++) {
        op->minimum = txn_add_least(op);
        op->maximum = txn_add_most(op);
        if (txn_op_apply(op, &last->value) != TXN_DONE) last->has_value = false;
    }
}

/* `last` is the last write of the row's key; NULL: there is none. */
static void apply_writes(struct page *page, struct router_buffered *last, struct range_row *row) {
    const struct router_buffered *clear = clear_of(page->last, row->key);
    if (clear) *row = (struct range_row){.key = row->key};
    if (!last || (clear && clear->serial > last->serial) || page->no_number.len > 0) return;
    if (!last->has_value || last->row_version != row->version)
        compute_value(last, row, page->arena);
    if (!last->has_value && !page->keys_only) page->no_number = row->key;
    row->version = last->value.exists ? ROUTER_TXN_OWN_VERSION : 0;
    row->meta = (struct mvcc_meta){0}; /* only the commit settles a deadline */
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

static void overlay_get(struct page *page, const struct router_write_buffer *buffer,
                        const struct router_request *request, const struct router_reply *reply) {
    page->rows = ARENA_NEW_ARRAY(page->arena, struct range_row, reply->row_count);
    page->row_limit = reply->row_count;
    page->last = buffer->last;
    for (uint32_t i = 0; i < reply->row_count && i < request->key_count; i++) {
        struct range_row row = reply->rows[i];
        row.key = request->keys[i];
        apply_writes(page, write_of(bytesmap_get(&buffer->by_key, row.key)), &row);
        if (!append_row(page, &row, 0)) return;
    }
}

/* By key in the scan's direction, and the newest write of a key first. */
static int compare_writes(const void *a, const void *b, void *direction) {
    const struct router_buffered *left = *(struct router_buffered *const *)a;
    const struct router_buffered *right = *(struct router_buffered *const *)b;
    const int order = *(int *)direction * slice_compare(left->op.key, right->op.key);
    return order != 0 ? order : (left->serial < right->serial) - (left->serial > right->serial);
}

/* Of the writes up to `last`, the newest of each key in the interval, in the scan's order. Returns
 * how many. */
static size_t written_within(struct router_buffered *last, struct router_interval interval,
                             int direction, struct arena *arena,
                             struct router_buffered ***ret_writes) {
    size_t all = 0;
    size_t count = 0;
    size_t key_count = 0;
    for (const struct router_buffered *write = last; write; write = write->previous)
        all++;
    struct router_buffered **writes = ARENA_NEW_ARRAY(arena, struct router_buffered *, all + 1);
    for (struct router_buffered *write = last; write; write = write->previous)
        if (write->clear != write && slice_compare(write->op.key, interval.start) >= 0 &&
            (interval.end.len == 0 || slice_compare(write->op.key, interval.end) < 0))
            writes[count++] = write;
    qsort_r(writes, count, sizeof(struct router_buffered *), compare_writes, &direction);
    for (size_t i = 0; i < count; i++)
        if (key_count == 0 || !slice_equal(writes[key_count - 1]->op.key, writes[i]->op.key))
            writes[key_count++] = writes[i];
    *ret_writes = writes;
    return key_count;
}

/* A page that ends within a clear reaches to the end of that. */
static void pass_cleared(const struct router_buffered *last, const struct router_request *request,
                         struct router_reply *reply) {
    const struct router_buffered *clear = reply->more ? clear_of(last, reply->resume) : NULL;
    if (!clear) return;
    reply->resume = request->reverse ? clear->op.key : clear->op.value;
    if (request->reverse)
        reply->more = slice_compare(request->start, reply->resume) < 0;
    else
        reply->more = slice_compare(reply->resume, txn_users_end(request->end)) < 0;
    if (!reply->more) reply->resume = SLICE_EMPTY;
}

static void overlay_scan(struct page *page, struct router_buffered *last,
                         const struct router_request *request, struct router_reply *reply) {
    const int direction = request->reverse ? -1 : 1;
    struct router_interval span;
    struct router_buffered **writes;
    page->last = last;
    pass_cleared(last, request, reply);
    router_page_span(request, reply, &span.start, &span.end);
    const size_t key_count = written_within(last, span, direction, page->arena, &writes);
    page->rows = ARENA_NEW_ARRAY(page->arena, struct range_row, reply->row_count + key_count + 1);
    page->keys_only = request->keys_only;
    page->row_limit = limit_or_max(request->row_limit, RANGE_SCAN_ROWS_MAX);
    page->byte_limit = limit_or_max(request->byte_limit, RANGE_REPLY_BYTES_MAX);
    for (size_t stored = 0, own = 0; stored < reply->row_count || own < key_count;) {
        int order = own == key_count ? -1 : 1;
        if (stored < reply->row_count && own < key_count)
            order = direction * slice_compare(reply->rows[stored].key, writes[own]->op.key);
        struct range_row row = {0};
        if (order <= 0) row = reply->rows[stored++];
        if (order >= 0) row.key = writes[own]->op.key;
        apply_writes(page, order >= 0 ? writes[own++] : NULL, &row);
        if (row.version == 0 || append_row(page, &row, row.key.len)) continue;
        reply->more = true;
        reply->resume = request->reverse ? page->rows[page->row_count - 1].key : row.key;
        return;
    }
}

void router_buffer_overlay(const struct router_write_buffer *buffer,
                           struct router_buffered *scan_last, const struct router_request *request,
                           struct arena *arena, struct router_reply *reply) {
    struct page page = {.arena = arena, .byte_limit = RANGE_REPLY_BYTES_MAX};
    if (request->op == ROUTER_GET)
        overlay_get(&page, buffer, request, reply);
    else
        overlay_scan(&page, scan_last, request, reply);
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
