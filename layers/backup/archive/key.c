#include "layers/backup/archive/key.h"

#include <ctype.h>
#include <openssl/crypto.h>

#include "base/base64.h"
#include "base/hex.h"

#define HEX_LEN 64

bool backup_key_parse(struct slice text, struct backup_key *ret_key) {
    char digits[HEX_LEN] = {0};
    struct buf bytes = {0};
    size_t len = 0, start = slice_has_prefix(text, SLICE_LITERAL("\xef\xbb\xbf")) ? 3 : 0;
    bool valid = true;
    for (size_t i = start; valid && i < text.len; i++) {
        if (isspace(text.data[i])) continue;
        valid = len < HEX_LEN && isgraph(text.data[i]);
        if (valid) digits[len++] = (char)text.data[i];
    }
    const struct slice encoded = slice_make(digits, len);
    buf_reserve(&bytes, HEX_LEN); /* so that no copy is left behind as it grows */
    valid = valid && (len == HEX_LEN ? hex_parse(encoded, &bytes) : base64_parse(encoded, &bytes));
    valid = valid && bytes.len == BACKUP_KEY_BYTES;
    if (valid) memcpy(ret_key->bytes, bytes.data, BACKUP_KEY_BYTES);
    OPENSSL_cleanse(digits, sizeof digits);
    OPENSSL_cleanse(bytes.data, HEX_LEN);
    buf_done(&bytes);
    return valid;
}
