/* Pieces on their way into the archive. The pieces of a batch keep the promise of their coverages
 * only together, so one manifest lists them all. Batches are listed in the order of sealing. */
#ifndef FLOTILLA_BACKUP_AGENT_BATCHES_H
#define FLOTILLA_BACKUP_AGENT_BATCHES_H

#include "layers/backup/agent/state.h"
#include "layers/backup/archive/piece.h"

/* Zeroed except `state` is ready for use. */
struct agent_batches {
    struct agent_state *state;
    struct agent_batch *first, *last; /* sealed, and not yet listed */
    uint64_t sealed, listed;          /* counts of batches since the start */
    uint64_t reach_ts;                /* the highest of any listed batch */
    uint64_t sealed_reach_ts;         /* and of any sealed one */
    uint32_t uploads;                 /* under way */
};

void agent_batches_done(struct agent_batches *batches);
/* Whether a piece may be added. This is how a slow target stops the reading. */
bool agent_batches_have_room(const struct agent_batches *batches);

struct agent_batch *agent_batch_new(struct agent_batches *batches);
void agent_batch_free(struct agent_batch *batch); /* one that is not sealed; NULL is fine */
/* Uploads the piece. `writer` NULL: the coverage has no further rows. */
void agent_batch_add_take(struct agent_batch *batch, struct backup_piece_writer *writer,
                          const struct backup_coverage *coverage);
/* `reach_ts` not 0: once this batch is listed, no increment needs the history below it. */
void agent_batch_seal_take(struct agent_batch *batch, uint64_t reach_ts);

/* How many of the oldest batches are completely stored. */
size_t agent_batches_stored(const struct agent_batches *batches);
/* Whether those that wait may be joined by more, so that a long copy needs few manifests. */
bool agent_batches_can_wait(const struct agent_batches *batches);
/* The pieces of so many. The caller frees the array, which borrows from the batches. */
struct backup_piece *agent_batches_pieces(const struct agent_batches *batches, size_t count,
                                          size_t *ret_piece_count);
void agent_batches_note_listed(struct agent_batches *batches, size_t count);

#endif
