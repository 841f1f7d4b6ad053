/* Groups of keys: those that belong together, because a write is cheapest if it finds all its keys
 * in one range. Splits, restores and the heat map have no other definition.
 *
 *   key                           its group             a range is cut inside the group
 *   issuer/MUNI-77/exposure       issuer/MUNI-77/       only at twice the range size
 *   ("issuer", "MUNI-77", 17)     ("issuer", "MUNI-77") if no border between groups will do
 *   a reserved key                the reserved prefix   as split_merge/split_size.c says
 *   /registry/pods/a, kv/17       none
 *
 * Any bytes may look like a tuple, so the group of a tuple never keeps a range from splitting.
 * Groups only guide a leader's choice of a split key, which the log then carries. No replica
 * decides by them, so servers need not agree on them. Results borrow from the key. */
#ifndef FLOTILLA_RANGE_PROTOCOL_KEY_GROUP_H
#define FLOTILLA_RANGE_PROTOCOL_KEY_GROUP_H

#include "base/slice.h"

/* The prefix that names the key's group, or the whole key if it has none. */
struct slice range_key_group(struct slice key);
/* In bytes. 0: the key has no group. */
size_t range_key_group_len(struct slice key);
/* The same, but 0 unless the group is that of a tuple. */
size_t range_key_tuple_group_len(struct slice key);
/* What the heat map counts a cold key under: its group, but also of a key that begins with a slash,
 * nothing behind its second one. */
struct slice range_key_label(struct slice key);
/* Behind its label, a key goes on in levels: the elements of a tuple, or the parts of a path, each
 * with its slash. Returns where the level ends that begins at `len`, or else the key's length. */
size_t range_key_level_end(struct slice key, size_t len);

#endif
