#include "router/once/scoped_fingerprint.h"

/* SHA256() looks its algorithm up under a lock in each call, which costs more than a short hash. */
#define OPENSSL_API_COMPAT 10101
#include <openssl/sha.h>

#include "txn/safeguards.h"

#define DIGEST_BYTES 6U
#define DIGEST_SHIFT 16U
#define OPERATIONS_SHIFT 31U
#define PLAINTEXT_BIT 0x8000U
#define STEPS_MASK 0x7fffU
#define STEPS_MODULUS 0x7ffeU
#define NONCES 128U

/* It does not depend on the key, so trying many keys brings nobody closer to a collision. */
static uint64_t digest_of(const struct router_once *once, const struct txn_command *steps) {
    if (!router_once_has_digest(once)) return 0;
    struct buf encoded = {0};
    if (once->same_steps) txn_command_encode(&encoded, steps);
    const struct slice input = once->same_steps ? slice_from_buf(&encoded) : once->fingerprint;
    uint8_t whole[SHA256_DIGEST_LENGTH];
    SHA256_CTX state;
    ASSERT(SHA256_Init(&state));
    ASSERT(SHA256_Update(&state, once->same_steps ? "s" : "f", 1));
    ASSERT(SHA256_Update(&state, input.data, input.len));
    ASSERT(SHA256_Final(whole, &state));
    buf_done(&encoded);
    uint64_t digest = 0;
    for (uint32_t i = 0; i < DIGEST_BYTES; i++)
        digest |= (uint64_t)whole[i] << (8 * i);
    return digest;
}

/* It is the same each time that one attempt is sent. */
static uint16_t nonce_of(const struct txn_command *attempt) {
    const uint64_t snapshot = attempt->guards[0].version;
    return (uint16_t)(1 + checksum64_seeded(attempt->request_id, snapshot) % (NONCES - 1));
}

struct router_scoped_fingerprint router_scoped_fingerprint_of(const struct router_request *request,
                                                              bool plaintext,
                                                              uint32_t cluster_version) {
    struct arena arena = {0};
    const struct txn_command command = txn_command_without_consent(*request->command, &arena);
    const bool is_attempt = txn_command_is_attempt(&command);
    /* What an attempt has read differs from run to run, so only its operations count. */
    const struct txn_command steps = {.guard_count = is_attempt ? 0 : command.guard_count,
                                      .guards = command.guards,
                                      .op_count = command.op_count,
                                      .ops = command.ops};
    struct router_scoped_fingerprint own = {
        .digest = digest_of(request->once, &steps),
        .steps = (uint16_t)(txn_command_fingerprint_of(&steps) % STEPS_MODULUS),
        .is_attempt = is_attempt,
        .plaintext = plaintext};
    if (is_attempt && feature_is_on(FEATURE_COMPARED_OPERATIONS, cluster_version))
        own.nonce = nonce_of(&command);
    if (!router_once_has_digest(request->once))
        own.operations = router_once_checksum(command.ops, command.op_count);
    arena_done(&arena);
    return own;
}

uint64_t router_scoped_fingerprint_encode(const struct router_scoped_fingerprint *own,
                                          uint32_t cluster_version) {
    const uint64_t plaintext = own->plaintext ? PLAINTEXT_BIT : 0;
    const uint64_t steps = 1 + (own->steps + own->nonce) % STEPS_MODULUS;
    if (own->operations == 0 || !feature_is_on(FEATURE_COMPARED_OPERATIONS, cluster_version))
        return own->digest << DIGEST_SHIFT | plaintext | steps;
    ASSERT_CMP(own->digest, ==, 0);
    const uint64_t operations = own->operations >> OPERATIONS_SHIFT << OPERATIONS_SHIFT;
    return operations | steps << DIGEST_SHIFT | plaintext | STEPS_MASK;
}

bool router_scoped_is_plaintext(const struct txn_request_record *record) {
    return record->fingerprint & PLAINTEXT_BIT;
}

enum router_scoped_match router_scoped_compare(const struct router_scoped_fingerprint *own,
                                               const struct txn_request_record *first) {
    const uint64_t stored = first->fingerprint;
    const bool is_by_operations = (stored & STEPS_MASK) == STEPS_MASK;
    if (own->digest != (is_by_operations ? 0 : stored >> DIGEST_SHIFT)) return SCOPED_MISMATCH;
    if (is_by_operations && !own->is_attempt && (own->operations ^ stored) >> OPERATIONS_SHIFT != 0)
        return SCOPED_MISMATCH;
    const uint64_t steps = (is_by_operations ? stored >> DIGEST_SHIFT : stored) & STEPS_MASK;
    const uint64_t nonce = (steps - 1 + STEPS_MODULUS - own->steps) % STEPS_MODULUS;
    return nonce < (first->plain ? 1 : NONCES) ? SCOPED_SAME_STEPS : SCOPED_OTHER_STEPS;
}
