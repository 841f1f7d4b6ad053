/* A feed's position in placement. It looks the feed up before it takes the hold, so that a mistyped
 * command does not stop a feed that is running. */
#ifndef FLOTILLA_BACKUP_FEED_POSITION_H
#define FLOTILLA_BACKUP_FEED_POSITION_H

#include "layers/backup/feed/feed.h"

/* Of the note which says that the feed is broken, or its sink lost. It gets one attempt. */
enum backup_break { BACKUP_UNBROKEN, BACKUP_BREAK_DUE, BACKUP_BREAK_SENT };

struct backup_position {
    const struct backup_feed_config *config;
    struct buf name, note;
    enum control_op op; /* LIST, then ACQUIRE, and from then on MOVE */
    bool calling;
    uint64_t now_us, due_us;
    bool existed;
    uint64_t owner; /* chosen after the list */

    /* Once it is held. */
    uint64_t generation, feed_id, local_id; /* the ids are those of sink.h */
    uint64_t start_ts, acquired_ts;
    uint64_t delivered_ts; /* the feed sets it to each mark that the sink acknowledges */
    uint64_t stored_ts;    /* the last mark that placement has; 0: none */
    uint64_t sink_offset;  /* as in sink.h; the feed sets it after each write */
    /* The sink has the scan up to this key, without the prefix. */
    struct buf scan_key;
    uint64_t scan_steps, sent_steps, stored_steps; /* how often it has advanced */
    bool has_stale_scan; /* the note has a key that is not this sink's: deliver nothing yet */
    bool awaits_copies;  /* a restored placement might not know the feed: likewise */
    enum backup_break break_note;

    enum status status; /* a final failure */
    struct buf text;    /* why the last call failed */
};

void backup_position_init(struct backup_position *position,
                          const struct backup_feed_config *config);
void backup_position_done(struct backup_position *position);
void backup_position_scan_to(struct backup_position *position, struct slice key);
/* Tells placement that the feed is broken. False: tick, and ask again. */
bool backup_position_tell_break(struct backup_position *position);
/* Placement knows all that the sink has acknowledged. */
bool backup_position_is_stored(const struct backup_position *position);
/* `hurry`: store a new mark at once, rather than at the usual pace. Returns when it is next due. */
uint64_t backup_position_tick(struct backup_position *position, uint64_t now_us, bool hurry);

#endif
