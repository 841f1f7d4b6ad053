/* A policy is kept, stored and sent in parts, so that a change costs the same in a policy of any
 * size. The XXH3-64 of a row's name, modulo ACCESS_PARTS, chooses its part. A change replaces one
 * part and raises the policy's revision, and policies share the parts that are equal. A part that
 * has lost its last row stays, so that its revision tells of the removal.
 *
 *   parts = (index varint ‖ revision varint ‖ rows: varint length ‖ bytes)*
 *   rows  = as in access_rows.h, but ascending by name, kind and item; an empty name repeats the
 *           one before
 *
 * Threads: any. A function that takes `**policy` may replace the caller's
 * reference, which may be NULL. It never changes a policy to which there is another reference. */
#ifndef FLOTILLA_BASE_ACCESS_PARTS_H
#define FLOTILLA_BASE_ACCESS_PARTS_H

#include "base/access/access_rows.h"

#define ACCESS_PARTS 16384U
#define ACCESS_PAGE_BYTES (256U << 10) /* of parts that travel together */
/* Of all rows. The policy must fit one message, beside the rest of placement's state. */
#define ACCESS_PARTS_BYTES_MAX (13U << 20)

struct access_summary {
    uint64_t revision;  /* the highest of any part */
    uint64_t checksum;  /* of the rows as routers get them, whatever their revisions */
    size_t parts_bytes; /* of the rows in parts */
    size_t whole_bytes; /* of the rows as access_rows.h encodes them */
};

/* `policy` NULL: all is 0. */
struct access_summary access_policy_summary(const struct access_policy *policy);
struct access_rows access_rows_in_part(const struct access_policy *policy, uint32_t part);

/* Adds the row, or replaces its value. False: it is invalid, or one too many; nothing changed. */
bool access_policy_put(struct access_policy **policy, const struct access_row *row) MUST_CHECK;
void access_policy_delete(struct access_policy **policy, const struct access_row *row);
/* Gives one part the rows that it has in `from`, unless they are the same. */
void access_policy_copy_part(struct access_policy **policy, const struct access_policy *from,
                             uint32_t part);
/* Takes the role from all users. */
void access_policy_delete_members(struct access_policy **policy, struct slice role);

/* The first part from `part` on with a revision above `since`; ACCESS_PARTS: there is none. */
uint32_t access_next_part(const struct access_policy *policy, uint32_t part, uint64_t since);
/* Without `is_complete` it is for routers, and has neither salts nor REMOVED rows. */
void access_part_encode(struct buf *out, const struct access_policy *policy, uint32_t part,
                        bool is_complete);
/* All with a revision above `since`, complete. */
void access_parts_encode(struct buf *out, const struct access_policy *policy, uint64_t since);
/* Appends about ACCESS_PAGE_BYTES of `parts` from the index `*part` on, without reading their rows.
 * Of two with one index the later counts. `*part` becomes the next page's; 0: there is none.
 * `sent` is NULL, or has a checksum for each index, zero at first. The page then has only what has
 * changed since, and also the parts that `parts` lacks, as empty ones. CORRUPTION. */
enum status access_parts_page(struct slice parts, uint32_t *part, uint64_t *sent,
                              struct buf *out) MUST_CHECK;
/* They take the place of the policy's own. CORRUPTION: some of them may have. */
enum status access_parts_decode(struct slice parts, struct access_policy **policy) MUST_CHECK;

#endif
