#include "layers/backup/archive/key.h"

#include <ctype.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>

#define HEX_LEN 64
#define BASE64_LEN 44

/* `bytes` has room for one byte more than a key, which base64's padding decodes to. */
static bool decode(const char *digits, size_t len, uint8_t *bytes) {
    size_t decoded;
    if (len == HEX_LEN) return OPENSSL_hexstr2buf_ex(bytes, BACKUP_KEY_BYTES, &decoded, digits, 0);
    return len == BASE64_LEN && strchr(digits, '=') == digits + len - 1 &&
           EVP_DecodeBlock(bytes, (const uint8_t *)digits, BASE64_LEN) == BACKUP_KEY_BYTES + 1;
}

bool backup_key_parse(struct slice text, struct backup_key *ret_key) {
    char digits[HEX_LEN + 1] = {0};
    uint8_t bytes[BACKUP_KEY_BYTES + 1];
    size_t len = 0, start = slice_has_prefix(text, SLICE_LITERAL("\xef\xbb\xbf")) ? 3 : 0;
    bool valid = true;
    for (size_t i = start; valid && i < text.len; i++) {
        if (isspace(text.data[i])) continue;
        valid = len < HEX_LEN && isgraph(text.data[i]);
        if (valid) digits[len++] = (char)text.data[i];
    }
    valid = valid && decode(digits, len, bytes);
    if (valid) memcpy(ret_key->bytes, bytes, BACKUP_KEY_BYTES);
    OPENSSL_cleanse(digits, sizeof digits);
    OPENSSL_cleanse(bytes, sizeof bytes);
    return valid;
}
