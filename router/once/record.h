/* The record of an idempotency key is a reserved row (txn/reserved.h).
 *
 *   name   'k' ‖ 2 bytes of a checksum of the rest ‖ user (bytes) ‖ idempotency key
 *   value  format u8 (1) ‖ flags u8 (bit 0: plaintext, 1: fence, 2: attempt, 3: digest,
 *          4: operations) ‖ kind u8 ‖ steps u64 ‖ refusal u8 ‖ index varint ‖ number zigzag ‖
 *          request id (bytes) ‖ label (bytes) ‖ result (bytes) ‖ with bit 3: digest ‖
 *          with bit 4, since cluster version 11: operations u64, not 0
 *   digest SHA-256('f' ‖ fingerprint), or SHA-256('s' ‖ encoded steps).
 *
 * The checksum only spreads keys that count up. The name has all of the user and the key, so no two
 * share a row. The row's version is that of the write that it tells of. Threads: any. */
#ifndef FLOTILLA_ROUTER_ONCE_RECORD_H
#define FLOTILLA_ROUTER_ONCE_RECORD_H

#include "router/router.h"

#define ROUTER_ONCE_DIGEST_BYTES 32U
#define ROUTER_ONCE_UNREADABLE "the key's record has an unknown format; upgrade this program"

struct router_once_record {
    bool plaintext; /* its server accepted plaintext, so anybody may hear of it */
    bool fence;     /* it tells of no run: a user has the key, and plaintext runs must stay out */
    bool attempt;   /* the request record lies at `request_id` as a key, not at this row */
    uint8_t kind;   /* as in router_once */
    uint64_t steps; /* their checksum */
    enum txn_result refusal; /* TXN_DONE: none. It and the next two are as in txn_outcome. */
    uint32_t index;
    txn_amount number;
    struct slice request_id; /* whose record has the sums of the adds; empty: there are none */
    struct slice label, result;
    struct slice digest; /* empty: the run had neither a fingerprint nor `same_steps` */
    uint64_t operations; /* their checksum; 0: a repeat may have others */
};

/* The reserved key. `user` is empty for root and for plaintext callers. */
struct slice router_once_row_key(struct arena *arena, struct slice user, struct slice key);
struct slice router_once_record_encode(struct arena *arena,
                                       const struct router_once_record *record);
/* The record borrows from `bytes`. False: they are malformed, or of a later format. */
bool router_once_record_decode(struct slice bytes, struct router_once_record *ret_record);
/* What a repeat is told, but for the sums. `version` is the row's. */
struct txn_outcome router_once_record_outcome(const struct router_once_record *record,
                                              uint64_t version);

#endif
