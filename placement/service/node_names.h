/* What people read for a node: its name, or its id if it has none. A table shows the word alone,
 * and a sentence puts "node" before it. A command that is meant to be pasted has the id, unless the
 * name is known to hold no character that a shell interprets. */
#ifndef FLOTILLA_PLACEMENT_NODE_NAMES_H
#define FLOTILLA_PLACEMENT_NODE_NAMES_H

#include "placement/messages.h"

/* A cell in a table of ranges has ids if the names would be wider, and crowd out the keys. */
#define PLACEMENT_NAMES_COLUMNS_MAX 30U

struct placement_state;

/* Returned by value, so that `text` can be an argument of printf. */
struct placement_node_word {
    char text[4 * PLACEMENT_NAME_BYTES_MAX + 1]; /* a name from JSON has \xHH for some bytes */
};

/* `name` empty: the node has none. */
struct placement_node_word placement_node_word(uint64_t node_id, struct slice name);
/* For a table of ranges: `word`, or the id if that is too wide. */
struct placement_node_word placement_narrow_word(uint64_t node_id, struct placement_node_word word);
/* The name that a node has been given; empty if it has none, or is unknown. Borrowed. */
struct slice placement_given_name(const struct placement_state *state, uint64_t node_id);
struct placement_node_word placement_state_word(const struct placement_state *state,
                                                uint64_t node_id);
struct placement_node_word placement_status_word(const struct placement_status *status,
                                                 uint64_t node_id);

#endif
