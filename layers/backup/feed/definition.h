/* What a feed is, as the note of its history hold keeps it.
 *
 *   note   format u8 (1) ‖ flags u8 (bit 0 ordered, 1 previous, 2 scan) ‖ prefix bytes ‖ sink bytes
 *          ‖ scan
 *   scan   (sink hash + sink offset) u64 ‖ key bytes
 *
 * `scan` is there while the first scan runs. Afterwards a sink that has offsets keeps it, with
 * BACKUP_FEED_OFFSET_KEY. Releases up to 0.7.0 take a sum for the hash of another sink: they repeat
 * an unfinished scan, and otherwise ignore it.
 *
 * If the sink spreads keys over partitions, the sum also has BACKUP_FEED_PARTITIONED, and the key
 * begins with their number, a u32.
 */
#ifndef FLOTILLA_BACKUP_FEED_DEFINITION_H
#define FLOTILLA_BACKUP_FEED_DEFINITION_H

#include "base/control/control.h"

#define BACKUP_FEED_HOLD_PREFIX "feed/" /* and then the feed's name */
#define BACKUP_FEED_NAME_BYTES_MAX 64u
#define BACKUP_FEED_PREFIX_BYTES_MAX 512u
#define BACKUP_FEED_SINK_BYTES_MAX 500u
#define BACKUP_FEED_OFFSET_KEY "offset"
#define BACKUP_FEED_PARTITIONED (UINT64_C(1) << 49)

_Static_assert(BACKUP_FEED_PREFIX_BYTES_MAX + BACKUP_FEED_SINK_BYTES_MAX + 6 <=
                   HISTORY_HOLD_NOTE_BYTES_MAX,
               "a definition fits into a note");

struct backup_feed_definition {
    struct slice prefix;
    struct slice sink; /* any text that tells this sink from others */
    bool ordered;      /* whole transactions, in commit order */
    bool previous;     /* events carry the value that they replace */
    bool scan;         /* it begins with the keys as they are at its start */
    /* The sink with this hash of its id has the keys before the prefix with this appended; empty:
     * none. If the note lacks the room, it is cut short, which only causes repeats. */
    struct slice scan_key;
    uint64_t scan_sink; /* the hash, plus that sink's offset */
};

void backup_feed_definition_encode(struct buf *out,
                                   const struct backup_feed_definition *definition);
/* For history_hold_is_broken_feed. The longest prefix and sink together leave no room for it. */
static inline void backup_feed_definition_break(struct backup_feed_definition *definition) {
    definition->scan_key = SLICE_LITERAL(HISTORY_HOLD_BROKEN_KEY);
    definition->scan_sink = 0;
}
/* The definition borrows from the note. */
bool backup_feed_definition_decode(struct slice note,
                                   struct backup_feed_definition *ret_definition) MUST_CHECK;

#endif
