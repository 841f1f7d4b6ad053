/* Comparing replicated states field by field, without the help of their own encoding. */
#ifndef FLOTILLA_TESTS_PLACEMENT_SAME_STATE_H
#define FLOTILLA_TESTS_PLACEMENT_SAME_STATE_H

#include "placement/state/state.h"

void assert_same_state(const struct placement_state *a, const struct placement_state *b);
/* The engine's records give this state back, and so does its snapshot. */
void assert_state_is_stored(const struct placement_state *state, struct storage_engine *engine);

#endif
