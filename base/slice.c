/* Comparing borrowed bytes and growing owned ones. */
#include "base/slice.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/containers/padded.h"
#include "base/memory.h"

#define BUF_FIRST_CAP 64u
/* Small fields often follow the large one of a message, and must not make the buffer move again. */
#define BUF_LARGE_FIELD_BYTES (1U << 20)
#define BUF_TRAILER_BYTES 4096U

/* Apart, so that short keys pay one comparison for it. */
static __attribute__((noinline)) int compare_long(struct slice a, struct slice b, size_t len) {
    size_t a_known = padded_known_bytes(a), b_known = padded_known_bytes(b);
    if (a_known == 0 && b_known == 0) return memcmp(a.data, b.data, len);
    /* The padding itself is more likely to be in the processor's cache than that of a slot. */
    int order = a_known == b_known ? 0
                                   : memcmp(a_known > 0 ? padded_padding : a.data,
                                            b_known > 0 ? padded_padding : b.data, PADDING_BYTES);
    if (order != 0) return order;
    return memcmp(a.data + PADDING_BYTES, b.data + PADDING_BYTES, len - PADDING_BYTES);
}

/* Of the first `len` bytes. memcmp must not see NULL, not even for zero bytes. */
static inline int compare(struct slice a, struct slice b, size_t len) {
    if (len >= PADDING_BYTES) return compare_long(a, b, len);
    return len > 0 ? memcmp(a.data, b.data, len) : 0;
}

int slice_compare(struct slice a, struct slice b) {
    int order = compare(a, b, a.len < b.len ? a.len : b.len);
    if (order != 0) return order < 0 ? -1 : 1;
    if (a.len == b.len) return 0;
    return a.len < b.len ? -1 : 1;
}

bool slice_equal(struct slice a, struct slice b) {
    return a.len == b.len && compare(a, b, a.len) == 0;
}

bool slice_has_prefix(struct slice s, struct slice prefix) {
    return s.len >= prefix.len && compare(s, prefix, prefix.len) == 0;
}

bool slice_is_printable(struct slice s) {
    for (size_t i = 0; i < s.len; i++) {
        if (s.data[i] <= ' ' || s.data[i] > '~') return false;
    }
    return true;
}

struct slice slice_next_item(struct slice *list) {
    struct slice item = {list->data, 0};
    while (item.len < list->len && list->data[item.len] != ',')
        item.len++;
    size_t taken = item.len < list->len ? item.len + 1 : item.len;
    *list = slice_make(list->data + taken, list->len - taken);
    return item;
}

void buf_done(struct buf *buf) {
    memory_free(buf->data);
    *buf = (struct buf){0};
}

void buf_clear(struct buf *buf) {
    buf->len = 0;
}

void buf_grow(struct buf *buf, size_t extra) {
    ASSERT_CMP(buf->len, <=, buf->cap);
    ASSERT_CMP(extra, <=, SIZE_MAX / 2 - buf->len); /* doubling below cannot overflow */
    size_t needed = buf->len + extra;
    if (buf->len > 0 && extra >= BUF_LARGE_FIELD_BYTES) needed += BUF_TRAILER_BYTES;
    size_t cap = buf->cap > 0 ? buf->cap * 2 : BUF_FIRST_CAP;
    if (cap < needed) cap = needed;
    buf->data = memory_realloc(buf->data, cap);
    buf->cap = cap;
}

void buf_append(struct buf *buf, struct slice bytes) {
    if (bytes.len == 0) return;
    /* Growing may move the memory, so a buf cannot be appended to itself. */
    ASSERT(buf->cap == 0 || bytes.data >= buf->data + buf->cap ||
           bytes.data + bytes.len <= buf->data);
    buf_reserve(buf, bytes.len);
    memcpy(buf->data + buf->len, bytes.data, bytes.len);
    buf->len += bytes.len;
}

void buf_assign(struct buf *buf, struct slice bytes) {
    if (bytes.len == 0) {
        buf->len = 0;
        return;
    }
    /* The bytes may be a part of this very buf: then they fit already and memory does not move. */
    if (bytes.len > buf->cap) {
        buf->len = 0;
        buf_reserve(buf, bytes.len);
    }
    memmove(buf->data, bytes.data, bytes.len);
    buf->len = bytes.len;
}

void buf_printf(struct buf *buf, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    int wanted = vsnprintf(NULL, 0, format, arguments);
    va_end(arguments);
    ASSERT(wanted >= 0);
    buf_reserve(buf, (size_t)wanted + 1); /* vsnprintf ends with a NUL that does not count */
    va_start(arguments, format);
    int written = vsnprintf((char *)buf->data + buf->len, (size_t)wanted + 1, format, arguments);
    va_end(arguments);
    ASSERT_CMP(written, ==, wanted);
    buf->len += (size_t)wanted;
}

struct buf buf_from_slice(struct slice bytes) {
    struct buf copy = {0};
    buf_append(&copy, bytes);
    return copy;
}

char *buf_text(struct buf *buf) {
    buf_reserve(buf, 1);
    buf->data[buf->len] = 0;
    return (char *)buf->data;
}

bool buf_assign_prefix_end(struct buf *buf, struct slice prefix) {
    /* Trailing 0xff bytes have no successor of their length: the end is the shorter prefix plus
     * one. */
    size_t len = prefix.len;
    while (len > 0 && prefix.data[len - 1] == 0xff)
        len--;
    if (len == 0) return false;
    buf_assign(buf, slice_make(prefix.data, len));
    buf->data[len - 1]++;
    return true;
}
