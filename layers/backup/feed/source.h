/* The reading side of a feed: a scan at its start, if wanted, and then a watch from there. */
#ifndef FLOTILLA_BACKUP_FEED_SOURCE_H
#define FLOTILLA_BACKUP_FEED_SOURCE_H

#include "layers/backup/feed/feed.h"
#include "router/pager.h"

/* Copies of events. Zeroed is empty. */
struct backup_events {
    struct range_event *items;
    size_t count, cap, bytes;
    struct arena arena;
};

struct backup_source {
    const struct backup_feed_config *config;
    uint64_t start_ts;
    uint64_t now_us, due_us;
    bool scanning;
    struct router_pager pager;
    struct router_cursor cursor; /* its end is also the watch's */
    uint32_t ranges_left;        /* to scan; 0: unknown */
    struct router_watch *watch;

    struct backup_events events; /* the feed takes them */
    uint64_t resolved_ts;        /* all changes up to it have been in `events`; 0 during the scan */
    bool inside_transaction;     /* `events` ends with a part of one */
    uint64_t parted_ts;          /* of the last transaction that was too large for one batch */

    enum status status; /* a final failure */
    bool denied, broken;
    struct buf text; /* why the last call failed */
};

void backup_source_init(struct backup_source *source, const struct backup_feed_config *config,
                        uint64_t start_ts, bool scan);
void backup_source_done(struct backup_source *source);
uint64_t backup_source_tick(struct backup_source *source, uint64_t now_us);
bool backup_source_is_full(const struct backup_source *source);
void backup_events_done(struct backup_events *events);

#endif
