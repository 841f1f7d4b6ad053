/* The port to which a feed delivers. One thread, and one write at a time. */
#ifndef FLOTILLA_BACKUP_FEED_SINK_H
#define FLOTILLA_BACKUP_FEED_SINK_H

#include "base/status.h"
#include "range/protocol/watch_message.h"

/* On a change in a ledger (ledger_review.h). */
enum backup_verdict {
    BACKUP_VERDICT_USUAL,
    BACKUP_VERDICT_RESTORED, /* the ledger has had this entry or transfer before */
    BACKUP_VERDICT_REMOVED,  /* a repair has deleted this entry, and no opening entry stands for it
                              */
    BACKUP_VERDICT_RAW,      /* the ledger has not written this balance */
};

/* Above all offsets: an earlier run has found that the sink lost what it had acknowledged. */
#define BACKUP_SINK_LOST (UINT64_C(1) << 48)

struct backup_feed_batch {
    uint64_t feed_id;  /* the same for the same history, name and prefix */
    uint64_t local_id; /* what a feed of 0.4.0 takes for that, since it knows only this cluster */
    uint64_t after_ts; /* the feed's position before this batch */
    bool continues;    /* the sink is known to have taken an earlier batch */
    uint64_t sink_offset; /* a sink that has offsets had reached at least this one */
    const struct range_event *events;
    size_t count;
    uint64_t resolved_ts;                /* the mark that follows the events; 0: none */
    const enum backup_verdict *verdicts; /* one for each event; NULL: all are usual */
};

/* A failure ends the feed, so a sink repeats by itself whatever may pass. COMPACTED: it has lost
 * what it had acknowledged. */
typedef void backup_sink_cb(void *ctx, enum status status, const char *error);

/* An implementation has this as its first member. */
struct backup_sink {
    /* Stores the events in order, and lets nobody see the mark before all of them. Calls back once,
     * when both are durable, and never from inside the call. The batch is borrowed until then. */
    void (*write)(struct backup_sink *self, const struct backup_feed_batch *batch,
                  backup_sink_cb *cb, void *ctx);
    /* The write neither calls back nor reads its batch any more. No other write follows. */
    void (*cancel)(struct backup_sink *self);
    /* How far the acknowledged writes reach, by a count that each mark raises. It stays 0 in a sink
     * that has none. */
    uint64_t offset;
};

#endif
