/* Any bytes as a policy, its parts, a token, and changes: refused, or safe to use. No token is
 * accepted by chance. */
#include "base/access/access_parts.h"
#include "rpc/security/login/token.h"
#include "tests/base/access_policies.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_token(struct slice token) {
    const struct access_verifier verifier = {.public_key = "nobody has its private key"};
    struct access_policy *policy = access_policy_new();
    struct token_cache cache;
    struct rpc_token_claims claims;
    ASSERT(!policy_change(
        &policy, (struct access_change){.kind = ACCESS_USER_PASSWORD,
                                        .user = SLICE_LITERAL(ACCESS_ROOT),
                                        .verifier = slice_make(&verifier, sizeof(verifier))}));
    token_cache_init(&cache);
    ASSERT(!token_verify(&cache, policy, token, &claims));
    token_cache_done(&cache);
    access_policy_unref(policy);
}

/* token, policy: varint length ‖ bytes, each ‖ change* */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct decoder in = decoder_make(slice_make(data, size));
    struct access_policy *policy;
    struct access_change change;
    check_token(decode_bytes(&in));
    if (access_policy_decode(decode_bytes(&in), &policy)) policy = access_policy_new();
    if (access_parts_decode(slice_make(data, size), &policy) != STATUS_OK) ASSERT(policy);
    struct buf page = {0};
    if (access_parts_page(slice_make(data, size), &(uint32_t){0}, NULL, &page) == STATUS_OK)
        ASSERT(page.len <= size);
    buf_done(&page);
    for (access_change_decode(&in, &change); !in.failed; access_change_decode(&in, &change)) {
        (void)policy_change(&policy, change); /* it may be refused */
        if (access_allows_span(policy, change.user, ACCESS_READ, change.prefix, change.role))
            ASSERT(access_allows_key(policy, change.user, ACCESS_READ, change.prefix));
    }
    access_policy_unref(policy);
    return 0;
}
