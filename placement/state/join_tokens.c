#include "placement/state/join_tokens.h"

static bool is_live(const struct placement_join_token *token, uint64_t wall_ms) {
    return wall_ms < token->expires_ms;
}

/* Its index; tokens->count: there is none. Timing can give away a digest, but not its secret. */
static uint32_t find(const struct placement_join_tokens *tokens, const uint8_t *secret_digest) {
    uint32_t at = 0;
    while (at < tokens->count &&
           memcmp(tokens->items[at].secret_digest, secret_digest, PLACEMENT_DIGEST_BYTES) != 0)
        at++;
    return at;
}

static bool may_spend(const struct placement_join_tokens *tokens,
                      const struct placement_join_token_command *command) {
    uint32_t at = find(tokens, command->token.secret_digest);
    if (at == tokens->count || !is_live(&tokens->items[at], command->wall_ms)) return false;
    const struct placement_join_token *token = &tokens->items[at];
    return !token->spent || memcmp(token->request_digest, command->token.request_digest,
                                   PLACEMENT_DIGEST_BYTES) == 0;
}

static bool has_room(const struct placement_join_tokens *tokens, uint64_t wall_ms) {
    for (uint32_t i = 0; i < tokens->count; i++)
        if (!is_live(&tokens->items[i], wall_ms)) return true;
    return tokens->count < PLACEMENT_JOIN_TOKENS_MAX;
}

enum status placement_join_tokens_check(const struct placement_join_tokens *tokens,
                                        const struct placement_join_token_command *command,
                                        struct buf *text) {
    if (command->token.spent && !may_spend(tokens, command)) {
        if (text)
            buf_printf(text, "the join token is unknown, used or expired: `flotilla admin "
                             "join-token` makes a new one");
        return STATUS_NOT_FOUND;
    }
    if (!command->token.spent && !has_room(tokens, command->wall_ms)) {
        if (text)
            buf_printf(text, "there are %u join tokens, which is the limit: wait until one expires",
                       PLACEMENT_JOIN_TOKENS_MAX);
        return STATUS_TOO_LARGE;
    }
    return STATUS_OK;
}

static void drop_expired(struct placement_join_tokens *tokens, uint64_t wall_ms) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < tokens->count; i++)
        if (is_live(&tokens->items[i], wall_ms)) tokens->items[kept++] = tokens->items[i];
    tokens->count = kept;
}

enum status placement_join_tokens_apply(struct placement_join_tokens *tokens,
                                        const struct placement_join_token_command *command,
                                        struct buf *text) {
    enum status status = placement_join_tokens_check(tokens, command, text);
    if (status) return status;
    drop_expired(tokens, command->wall_ms);
    if (!command->token.spent) {
        tokens->items[tokens->count++] = command->token;
        return STATUS_OK;
    }
    struct placement_join_token *token = &tokens->items[find(tokens, command->token.secret_digest)];
    token->spent = true;
    memcpy(token->request_digest, command->token.request_digest, PLACEMENT_DIGEST_BYTES);
    return STATUS_OK;
}

/* ---- bytes ---- */

void placement_join_token_encode(struct buf *out, const struct placement_join_token *token) {
    buf_append(out, slice_make(token->secret_digest, PLACEMENT_DIGEST_BYTES));
    encode_varint(out, token->expires_ms);
    encode_u8(out, token->spent);
    buf_append(out, slice_make(token->request_digest, PLACEMENT_DIGEST_BYTES));
}

void placement_join_token_decode(struct decoder *in, struct placement_join_token *token) {
    struct slice secret = decode_fixed(in, PLACEMENT_DIGEST_BYTES);
    token->expires_ms = decode_varint(in);
    uint8_t spent = decode_u8(in);
    struct slice request = decode_fixed(in, PLACEMENT_DIGEST_BYTES);
    if (spent > 1) in->failed = true;
    if (in->failed) return;
    token->spent = spent;
    memcpy(token->secret_digest, secret.data, secret.len);
    memcpy(token->request_digest, request.data, request.len);
}

void placement_join_tokens_encode(struct buf *out, const struct placement_join_tokens *tokens) {
    encode_varint(out, tokens->count);
    for (uint32_t i = 0; i < tokens->count; i++)
        placement_join_token_encode(out, &tokens->items[i]);
}

void placement_join_tokens_decode(struct decoder *in, struct placement_join_tokens *tokens) {
    uint64_t count = decode_varint(in);
    if (count > PLACEMENT_JOIN_TOKENS_MAX) in->failed = true;
    for (tokens->count = 0; tokens->count < count && !in->failed; tokens->count++)
        placement_join_token_decode(in, &tokens->items[tokens->count]);
}
