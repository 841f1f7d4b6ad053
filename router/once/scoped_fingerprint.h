/* What the request record of a scoped key says about the run that has decided. The record has 64
 * bits for it, in one of two forms:
 *
 *   by digest      bits 16 to 63: the first 6 bytes, little-endian, of SHA-256('f' ‖ fingerprint)
 *                    or SHA-256('s' ‖ encoded steps), or 0 with neither
 *                  bits 0 to 14: 1 + (the checksum of the steps + a nonce) modulo 0x7ffe
 *   by operations  bits 31 to 63: the upper bits of router_once_checksum
 *                  bits 16 to 30: as bits 0 to 14 of the first form
 *                  bits 0 to 14: all set
 *
 * In both, bit 15 says that the run had no user, and that its server accepted plaintext. From
 * cluster version 11, a run that has no digest takes the second form, and an attempt of a
 * transaction has a nonce from 1 to 127. Any other nonce is 0.
 *
 * A *fence* tells of no run: a user has the key, and plaintext runs must stay out. Threads: any. */
#ifndef FLOTILLA_ROUTER_ONCE_SCOPED_FINGERPRINT_H
#define FLOTILLA_ROUTER_ONCE_SCOPED_FINGERPRINT_H

#include "router/router.h"
#include "txn/request_record.h"

#define ROUTER_SCOPED_FENCE (UINT64_C(1) << 16)

struct router_scoped_fingerprint {
    uint64_t digest;
    uint64_t operations; /* 0: it has a digest */
    uint16_t steps, nonce;
    bool is_attempt; /* as a repeat, it may have other operations */
    bool plaintext;
};

/* Of a WRITE whose `once` has a scope. */
struct router_scoped_fingerprint router_scoped_fingerprint_of(const struct router_request *request,
                                                              bool plaintext,
                                                              uint32_t cluster_version);
/* Never 0, nor that of a fence or of a provisional record (txn/attempt.c). */
uint64_t router_scoped_fingerprint_encode(const struct router_scoped_fingerprint *own,
                                          uint32_t cluster_version);
bool router_scoped_is_plaintext(const struct txn_request_record *record);

enum router_scoped_match { SCOPED_SAME_STEPS, SCOPED_OTHER_STEPS, SCOPED_MISMATCH };

/* The record is neither a fence nor provisional. */
enum router_scoped_match router_scoped_compare(const struct router_scoped_fingerprint *own,
                                               const struct txn_request_record *first);

#endif
