/* Holds the data against the ledger after a hot-issuer run.
 *
 * Rows of the whole issuer/ span are fed in key order; the verdict is complete after
 * verify_finish. What is checked, and how each finding is counted:
 *
 *   lost        an acknowledged reservation is missing, under another issuer, or has another
 *               amount (one each); an exposure is below the sum of its reservations (one per
 *               issuer); of two that were made together one is missing (one each)
 *   doubled     a reservation is there that was refused, given up as not done, or never made
 *               by this run though it carries its mark (one each); an exposure is above the
 *               sum of its reservations (one per issuer)
 *   overbooked  an exposure is below zero, or above the limit where this run reserved something
 *               (another run may have had a higher limit) (one per issuer); transfers may take it
 *               as far below zero as the limit is above
 *   malformed   a row of the bench's own (bench/issuers.h) that no workload of this kind writes, or
 *               one out of order (one each)
 *
 * A journal entry of an exposure stands for the reservation that its note names. One whose sum does
 * not follow from the next newer one counts as lost.
 *
 * Rows of somebody else under issuer/ are counted and otherwise ignored: none of them is part of a
 * sum, and an exposure of the bench is written by the bench alone.
 *
 * A ledger does not say whether its run wrote bare keys (bench/issuers.h). The data does: a bare
 * reservation carries the run's mark. Then the rows are fed again, and the bare ones are judged.
 *
 * Reservations of unknown outcome may be there or not; if they are, they count in the sum. So do
 * reservations of other runs, which keep the sums of a shared cluster exact. */
#ifndef FLOTILLA_BENCH_VERIFY_H
#define FLOTILLA_BENCH_VERIFY_H

#include "bench/issuers.h"
#include "bench/ledger.h"

struct verdict {
    uint64_t lost, doubled, overbooked, malformed;
    uint64_t reservations;  /* of this run, found */
    uint64_t others;        /* of other runs, found */
    uint64_t foreign;       /* rows of somebody else */
    uint64_t issuers;       /* with any row */
    uint64_t unknown_there; /* unknown to the client, found */
    uint32_t detail_count;
    struct buf details; /* the first findings, a line each */
};

struct verifier {
    struct ledger *ledger; /* its `seen` marks are written */
    struct verdict verdict;
    struct buf prefix; /* issuer/<NAME>/ of the issuer whose rows are passing */
    struct buf scratch;
    struct buf last_key;
    struct buf entry_key; /* of the reservation that a journal entry stands for */
    int64_t exposure, sum;
    bool has_own;     /* this run has a reservation there */
    bool judges_bare; /* bare keys are the bench's own, and those below bench/ are not */
    bool saw_bare;    /* a bare reservation of this run has passed */
};

void verify_begin(struct verifier *verifier, struct ledger *ledger);
/* Keys strictly ascending over all calls. */
void verify_row(struct verifier *verifier, struct slice key, struct slice value);
/* After the last row. True: the run wrote bare keys, and all rows are wanted once more. */
bool verify_begin_again(struct verifier *verifier);
void verify_finish(struct verifier *verifier);
void verify_done(struct verifier *verifier);
bool verdict_clean(const struct verdict *verdict);
/* Counts a finding in `count`, which is one of the verdict's. `subject` is a key or an ID. */
void verdict_note(struct verdict *verdict, uint64_t *count, struct slice subject, const char *what);

#endif
