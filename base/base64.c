#include "base/base64.h"

#include <limits.h>
#include <openssl/evp.h>

#include "base/assert.h"

void base64_append(struct buf *out, struct slice bytes) {
    ASSERT_CMP(bytes.len, <=, INT_MAX / 2);
    buf_reserve(out, (bytes.len + 2) / 3 * 4 + 1);
    out->len += (size_t)EVP_EncodeBlock(out->data + out->len, bytes.data, (int)bytes.len);
}

/* OpenSSL skips blanks at both ends, and reads = as a zero wherever it stands. */
bool base64_parse(struct slice text, struct buf *out) {
    if (text.len == 0) return true;
    if (text.len % 4 != 0 || text.len > INT_MAX) return false;
    size_t padding = 0;
    while (padding < 2 && text.data[text.len - 1 - padding] == '=')
        padding++;
    if (memchr(text.data, '=', text.len - padding)) return false;
    const size_t len = text.len / 4 * 3;
    buf_reserve(out, len);
    if (EVP_DecodeBlock(out->data + out->len, text.data, (int)text.len) != (int)len) return false;
    out->len += len - padding;
    return true;
}
