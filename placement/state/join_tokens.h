/* Join tokens, as part of the replicated state. A token entitles one new node to a certificate.
 * Placement knows only digests, which rpc/security/login/join_service.c makes.
 *
 * Invariants:
 * 1. A token is spent on one request. That request may come again, for a lost answer; no other.
 * 2. From its end on a token is refused, spent or not. The time comes with the command.
 *
 *   token   secret's digest 32 bytes ‖ end varint ‖ spent u8 ‖ request's digest 32 bytes
 *   tokens  count varint ‖ token* */
#ifndef FLOTILLA_PLACEMENT_JOIN_TOKENS_H
#define FLOTILLA_PLACEMENT_JOIN_TOKENS_H

#include "base/codec.h"
#include "base/status.h"

#define PLACEMENT_JOIN_TOKENS_MAX 128u /* that have not expired */
#define PLACEMENT_DIGEST_BYTES 32u

struct placement_join_token {
    uint8_t secret_digest[PLACEMENT_DIGEST_BYTES];
    uint64_t expires_ms; /* Unix time */
    bool spent;
    uint8_t request_digest[PLACEMENT_DIGEST_BYTES]; /* what it was spent on */
};

struct placement_join_tokens {
    uint32_t count;
    struct placement_join_token items[PLACEMENT_JOIN_TOKENS_MAX];
};

/* Adds the token; or, when it says `spent`, spends the one with its secret. */
struct placement_join_token_command {
    uint64_t wall_ms; /* of the leader that proposes it */
    struct placement_join_token token;
};

/* NOT_FOUND: no such token can be spent. TOO_LARGE: no room for another. With a sentence in `text`,
 * which may be NULL. */
enum status placement_join_tokens_check(const struct placement_join_tokens *tokens,
                                        const struct placement_join_token_command *command,
                                        struct buf *text) MUST_CHECK;
/* The same errors, after which nothing has changed. Drops the tokens that have expired. */
enum status placement_join_tokens_apply(struct placement_join_tokens *tokens,
                                        const struct placement_join_token_command *command,
                                        struct buf *text) MUST_CHECK;

void placement_join_token_encode(struct buf *out, const struct placement_join_token *token);
void placement_join_token_decode(struct decoder *in, struct placement_join_token *token);
void placement_join_tokens_encode(struct buf *out, const struct placement_join_tokens *tokens);
void placement_join_tokens_decode(struct decoder *in, struct placement_join_tokens *tokens);

#endif
