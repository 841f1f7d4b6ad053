/* The id by which a leader knows the claims of one attempt. */
#ifndef FLOTILLA_RANGE_PROTOCOL_CLAIM_ID_H
#define FLOTILLA_RANGE_PROTOCOL_CLAIM_ID_H

#include "base/codec.h"
#include "range/protocol/claim.h"

struct range_claim_id {
    uint64_t words[2];
};

static inline struct range_claim_id range_claim_id_of(const struct range_claim *claim) {
    return (struct range_claim_id){{checksum64(claim->request_id), claim->age}};
}

#endif
