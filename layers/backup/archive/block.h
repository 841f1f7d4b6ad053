/* Sealed blocks, of which pieces and manifests are made.
 *
 *   block = length of body u32 ‖ length of contents u32 ‖ body ‖ tag
 *
 * The body is one zstd frame. Without a key the tag is the checksum64 of all before it, seeded with
 * checksum64(the object's id) + the block's offset. With a key the body is encrypted with
 * AES-256-GCM, and the tag has 16 bytes. The object's key is then HMAC-SHA-256(key, its id), the
 * nonce is the offset u64 ‖ 0 u32, and the two lengths are associated data.
 *
 * Either way, a block opens only at its own place in its own object. */
#ifndef FLOTILLA_BACKUP_ARCHIVE_BLOCK_H
#define FLOTILLA_BACKUP_ARCHIVE_BLOCK_H

#include "layers/backup/archive/catalog.h"
#include "layers/backup/archive/key.h"

#define BACKUP_BLOCK_HEADER_BYTES 8
#define BACKUP_BLOCK_CONTENTS_BYTES_MAX (256u << 20)

/* Shared by all objects of an archive. A zeroed one does not encrypt. */
struct backup_sealer {
    bool encrypts;
    struct backup_key key;
    struct ZSTD_CCtx_s *compressor;
    struct ZSTD_DCtx_s *decompressor;
    struct buf decrypted;
};

void backup_sealer_done(struct backup_sealer *sealer);

/* Appends a block to `object`, which holds the object from its first byte. */
void backup_block_seal(struct backup_sealer *sealer, const uint8_t *id, struct slice contents,
                       struct buf *object);

/* The length of the block that `bytes` begin with; more than they have if its header is cut off. */
uint64_t backup_block_len(const struct backup_sealer *sealer, struct slice bytes);

/* Replaces `contents`. False unless `block` is exactly what was sealed at `offset`. */
bool backup_block_open(struct backup_sealer *sealer, const uint8_t *id, uint64_t offset,
                       struct slice block, struct buf *contents) MUST_CHECK;

void backup_sha256(struct slice bytes, uint8_t *ret_hash);

#endif
