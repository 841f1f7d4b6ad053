/* What the steps of an erasure (eraser.c) conclude from the nodes' answers (findings.c). */
#ifndef FLOTILLA_RANGE_ERASER_INTERNAL_H
#define FLOTILLA_RANGE_ERASER_INTERNAL_H

#include "range/eraser.h"

/* After every node was asked for its replicas. Returns how many did not answer. */
size_t range_eraser_end_listing(struct range_eraser *eraser);

/* Each returns what its step still waits for. */
uint64_t range_eraser_rows_left(const struct range_eraser *eraser);
uint64_t range_eraser_tidying_left(struct range_eraser *eraser);
uint64_t range_eraser_entries_left(struct range_eraser *eraser);

uint64_t range_eraser_sum_of_holds(const struct range_eraser *eraser);
/* Of the replicas that may have rows of the prefix. */
uint64_t range_eraser_hash_ranges(const struct range_eraser *eraser);
void range_eraser_take_purge(struct range_eraser_node *node,
                             const struct storage_erase_result *purge);
bool range_eraser_needs_another_pass(const struct range_eraser *eraser);

#endif
