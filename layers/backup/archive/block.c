#include "layers/backup/archive/block.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <zstd.h>

#include "base/assert.h"
#include "base/codec.h"

#define COMPRESSION_LEVEL 1
#define GCM_TAG_BYTES 16
#define GCM_NONCE_BYTES 12

/* These calls fail only without memory, or with a library that lacks the algorithm. */
static void must(int result) {
    ASSERT(result == 1);
}

void backup_sha256(struct slice bytes, uint8_t *ret_hash) {
    must(EVP_Digest(bytes.data, bytes.len, ret_hash, NULL, EVP_sha256(), NULL));
}

void backup_sealer_done(struct backup_sealer *sealer) {
    ZSTD_freeCCtx(sealer->compressor);
    ZSTD_freeDCtx(sealer->decompressor);
    buf_done(&sealer->decrypted);
    OPENSSL_cleanse(sealer, sizeof *sealer);
}

static uint64_t plain_tag(const uint8_t *id, uint64_t offset, struct slice bytes) {
    return checksum64_seeded(bytes, checksum64(slice_make(id, BACKUP_ID_BYTES)) + offset);
}

/* Encrypts or decrypts a whole block in place. False if its tag is wrong. */
static bool run_cipher(const struct backup_sealer *sealer, const uint8_t *id, uint64_t offset,
                       uint8_t *block, size_t body_len, bool encrypt) {
    uint8_t key[BACKUP_KEY_BYTES], nonce[GCM_NONCE_BYTES] = {0};
    uint8_t *body = block + BACKUP_BLOCK_HEADER_BYTES, *tag = body + body_len;
    for (size_t i = 0; i < sizeof offset; i++)
        nonce[i] = (uint8_t)(offset >> (8 * i));
    must(HMAC(EVP_sha256(), sealer->key.bytes, BACKUP_KEY_BYTES, id, BACKUP_ID_BYTES, key, NULL) !=
         NULL);
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    ASSERT(cipher);
    must(EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), NULL, key, nonce, encrypt));
    OPENSSL_cleanse(key, sizeof key);
    int len;
    must(EVP_CipherUpdate(cipher, NULL, &len, block, BACKUP_BLOCK_HEADER_BYTES));
    must(EVP_CipherUpdate(cipher, body, &len, body, (int)body_len));
    if (!encrypt) must(EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, GCM_TAG_BYTES, tag));
    bool valid = EVP_CipherFinal_ex(cipher, tag, &len) == 1;
    if (encrypt) must(EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, GCM_TAG_BYTES, tag));
    EVP_CIPHER_CTX_free(cipher);
    return valid;
}

void backup_block_seal(struct backup_sealer *sealer, const uint8_t *id, struct slice contents,
                       struct buf *object) {
    ASSERT(contents.len <= BACKUP_BLOCK_CONTENTS_BYTES_MAX);
    if (!sealer->compressor) sealer->compressor = ZSTD_createCCtx();
    ASSERT(sealer->compressor);
    size_t offset = object->len, room = ZSTD_compressBound(contents.len);
    buf_reserve(object, BACKUP_BLOCK_HEADER_BYTES + room + GCM_TAG_BYTES);
    uint8_t *block = object->data + offset;
    size_t body_len = ZSTD_compressCCtx(sealer->compressor, block + BACKUP_BLOCK_HEADER_BYTES, room,
                                        contents.data, contents.len, COMPRESSION_LEVEL);
    ASSERT(!ZSTD_isError(body_len));
    encode_u32(object, (uint32_t)body_len);
    encode_u32(object, (uint32_t)contents.len);
    object->len += body_len;
    if (sealer->encrypts) {
        must(run_cipher(sealer, id, offset, block, body_len, true));
        object->len += GCM_TAG_BYTES;
    } else {
        encode_u64(object, plain_tag(id, offset, slice_make(block, object->len - offset)));
    }
}

uint64_t backup_block_len(const struct backup_sealer *sealer, struct slice bytes) {
    struct decoder in = decoder_make(bytes);
    uint64_t tag_len = sealer->encrypts ? GCM_TAG_BYTES : sizeof(uint64_t);
    return BACKUP_BLOCK_HEADER_BYTES + tag_len + decode_u32(&in);
}

bool backup_block_open(struct backup_sealer *sealer, const uint8_t *id, uint64_t offset,
                       struct slice block, struct buf *contents) {
    buf_clear(contents);
    if (backup_block_len(sealer, block) != block.len) return false;
    struct decoder in = decoder_make(block);
    size_t body_len = decode_u32(&in), len = decode_u32(&in);
    if (len > BACKUP_BLOCK_CONTENTS_BYTES_MAX || body_len > INT32_MAX) return false;
    struct slice body = decode_fixed(&in, body_len);
    if (sealer->encrypts) {
        buf_assign(&sealer->decrypted, block);
        if (!run_cipher(sealer, id, offset, sealer->decrypted.data, body_len, false)) return false;
        body.data = sealer->decrypted.data + BACKUP_BLOCK_HEADER_BYTES;
    } else {
        struct slice tagged = slice_make(block.data, BACKUP_BLOCK_HEADER_BYTES + body_len);
        if (decode_u64(&in) != plain_tag(id, offset, tagged)) return false;
    }
    if (!sealer->decompressor) sealer->decompressor = ZSTD_createDCtx();
    ASSERT(sealer->decompressor);
    buf_reserve(contents, len);
    if (ZSTD_decompressDCtx(sealer->decompressor, contents->data, len, body.data, body.len) != len)
        return false;
    contents->len = len;
    return true;
}
