/* A change feed: it reads the changes to a prefix, and delivers them to a sink at least once.
 *
 * 1. Apart from repeats, the versions of a key arrive in order, and none is left out.
 * 2. After a mark, only repeats arrive at or below it.
 * 3. The position is the timestamp of a history hold. It moves to a mark only after the sink has
 *    acknowledged that mark. The hold has no progress until the scan, if any, is delivered.
 *    Meanwhile its note says how much of the scan the sink has acknowledged.
 * 4. A batch of an ordered feed holds whole transactions, and ends with a mark at or above them.
 *    The scan is an exception: it goes by key. A transaction that is too large for a watch to hold
 *    is another: it takes several batches, with no mark between them.
 * 5. One batch is written while the next one fills. Reading stops while that one is full.
 * 6. A new feed delivers nothing until most nodes know of it, for placement may be lost.
 * 7. The note keeps the sink's offset. Once the sink has fallen behind it, every run fails until
 *    one is told of a new sink.
 *
 * One thread, the router's. */
#ifndef FLOTILLA_BACKUP_FEED_FEED_H
#define FLOTILLA_BACKUP_FEED_FEED_H

#include "layers/backup/control.h"
#include "layers/backup/feed/definition.h"
#include "layers/backup/feed/sink.h"
#include "router/router.h"

/* Ends the complaint of a feed that cannot go on. A format, which takes the feed's name. */
#define BACKUP_FEED_REPLACE_ADVICE                                                           \
    "; run `flotilla feed drop %s --forget`, and begin again with --scan; the sink and the " \
    "consumer's copy must start empty"

/* A format, which takes the old and the new number. */
#define BACKUP_FEED_PARTITIONS_ADVICE                                                            \
    "the number of partitions has changed from %u to %u, so a key's new changes could overtake " \
    "its old ones; let the consumers read all that was delivered, then add --new-sink once"

struct backup_feed;

/* What it points to must outlive the feed. */
struct backup_feed_config {
    struct router *router;
    struct backup_control *control;
    struct backup_sink *sink;
    const char *name;
    struct backup_feed_definition definition;
    struct slice sink_id; /* tells sinks of the same name apart; may be empty */
    uint32_t partitions;  /* over which the sink spreads the keys; 0: it does not */
    uint64_t owner;       /* random, not 0 */
    uint64_t after_ts;    /* where a new feed begins; 0: now. An existing one ignores it. */
    uint64_t lifetime_ms; /* of the hold; 0: the default */
    bool new_sink;        /* an existing feed may continue in another sink */
    bool once;            /* end after a mark at or above the present */
    bool eager;           /* write events at once, rather than with the next mark */
    uint64_t mark_us;     /* between two marks */
    uint64_t retry_us;    /* the pause after a failed call */
    size_t batch_bytes;   /* a batch exceeds it by one reply or one transaction at most */
    bool is_of_ledger;    /* the prefix is a ledger's, and batches have verdicts */
    bool is_of_tuple;     /* the prefix is one of tuples (base/prefix.h) */
};

struct backup_feed_report {
    bool started, resumed, ended;
    uint64_t start_ts;    /* once started: this run delivers the changes after it */
    uint64_t resolved_ts; /* the last mark that the sink has acknowledged in this run */
    uint64_t event_count; /* acknowledged in this run */
    uint64_t event_bytes; /* of their keys and values */
    bool scanning;
    uint32_t ranges_left; /* to scan; 0: unknown */
    /* Once ended. INVALID: refused as it was asked for. MISMATCH: another process took it over.
     * NOT_FOUND: dropped. COMPACTED: its history is gone. IO: the sink failed. */
    enum status status;
    bool denied;      /* it failed because the user may not read the prefix */
    bool broken;      /* it failed because the cluster may have lost changes that were delivered */
    const char *text; /* why it failed, or else why it is waiting; or NULL */
};

struct backup_feed *backup_feed_new(const struct backup_feed_config *config);
/* At any time, but before the router and the ports. It cancels its calls. */
void backup_feed_free(struct backup_feed *feed);
/* Call after every turn, and flush the router then. Returns when it is next due, or UINT64_MAX. */
uint64_t backup_feed_tick(struct backup_feed *feed, uint64_t now_us);
/* Delivers what it has read, stores its position, and ends. */
void backup_feed_stop(struct backup_feed *feed);
/* The text is valid until the next turn. */
struct backup_feed_report backup_feed_report(struct backup_feed *feed);

#endif
