/* A leader's node asks another node whether its replicas are still in the leaders' terms
 * (range/read/closing.c). Both messages travel in frames of Raft messages (raft_frame.h).
 *
 *   probe   := 0 u8 ‖ id ‖ count varint ‖ (range id varint ‖ replica id varint ‖ term varint)*
 *   vouches := 1 u8 ‖ id ‖ count varint ‖ (count + 7) / 8 bytes: bit i % 8 of byte i / 8 is set for
 *              each replica i of the probe that has been in no higher term
 *   id      := worker varint ‖ number varint ‖ timestamp varint
 *
 * The notice that the sender's disk is down to its reserve (range/worker/reserve.c) takes the same
 * way to every worker.
 *
 *   no room := 2 u8, or 3 u8 if it has none for deletions either */
#ifndef FLOTILLA_RANGE_PROBE_H
#define FLOTILLA_RANGE_PROBE_H

#include "base/codec.h"
#include "base/status.h"

/* No two probes to a node share an id: each run of a worker starts its numbers at random. */
struct range_probe_id {
    uint64_t worker, number, ts;
};

struct range_probed {
    uint64_t range_id, replica_id, term;
};

struct range_probe {
    bool is_answer;
    bool no_room; /* it is that notice, and all else but `tight` is 0 */
    bool tight;   /* of that notice: deletions are refused too */
    struct range_probe_id id;
    uint32_t count;
    struct slice items; /* range_probed_encode of each; in an answer, their bits */
};

void range_probe_encode(struct buf *out, const struct range_probe *probe);
/* CORRUPTION. `items` borrows from `bytes`, and holds exactly `count` of them. */
enum status range_probe_decode(struct slice bytes, struct range_probe *ret_probe) MUST_CHECK;
void range_probed_encode(struct buf *out, const struct range_probed *probed);
struct range_probed range_probed_decode(struct decoder *in);

#endif
