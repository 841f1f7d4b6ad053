/* What the reaper keeps for one range that its node leads: a *span* of timers. Private
 * to the reaper. The files call downwards in this order:
 *
 *   ../reaper.c  makes and ends spans
 *   follow.c     scans a span's timers, and then watches them
 *   reap.c       begins work on those that are due
 *   probe.c      whether clients could renew them just now
 *   checkpoint.c, finish.c, batch.c   take leases to their end, many at a time
 *   entries.c    the timers in memory
 *   overdue.c    how late the span is
 *   served.c     how long a timer has to wait, and the record that carries that over elections
 *
 * Invariants:
 *  S1  An entry without the mark IN_MEMORY comes due no sooner than a time to live after its
 *      version was written. For a checkpoint that is after the last renewal, if the leader has
 *      told when that was.
 *  S2  Only a timer without the mark IN_MEMORY is ended, under a guard on the entry's version.
 *  S3  An entry is in a heap unless it is `busy` or `refused`, so no work on it overlaps. */
#ifndef FLOTILLA_LEASES_REAPER_SPAN_H
#define FLOTILLA_LEASES_REAPER_SPAN_H

#include "base/containers/hashmap.h"
#include "base/containers/heap.h"
#include "base/containers/list.h"
#include "leases/call.h"
#include "leases/give_backs.h"
#include "leases/reaper.h"
#include "range/activity.h"
#include "router/watch.h"

#define SPAN_OUTAGE_US UINT64_C(2000000) /* a probe may take so long, and counts for so long */
#define SPAN_BATCH_LEASES 128U
#define SPAN_TIDIED_BITS 24U

struct lease_entry {
    struct idmap_node by_id;
    struct heap_node by_time; /* its key stays while it is busy */
    uint64_t version;
    uint16_t grace_ms;                    /* the time to live, or LEASE_GRACE_MS if that is less */
    uint16_t ttl_s;                       /* rounded up, and capped */
    uint32_t tidied_s : SPAN_TIDIED_BITS; /* or first seen; it wraps */
    uint32_t is_hold : 1;
    uint32_t in_memory : 1; /* RANGE_TIMER_IN_MEMORY */
    uint32_t closed : 1;
    uint32_t refused : 1; /* a hold that waits for its operator */
    uint32_t alone : 1;   /* a lease that a batch could not finish */
    uint32_t busy : 1;    /* a batch, a call or the give-backs have it */
    uint32_t is_due : 1;  /* work on it has begun, and it has not been renewed since */
    uint32_t cohort : 1;  /* if it is due (overdue.c) */
};

/* By what is done when they are due. */
enum lease_queue { LEASE_IN_MEMORY, LEASE_LOGGED, LEASE_ALONE, LEASE_HOLDS, LEASE_QUEUES };

enum lease_span_phase {
    SPAN_IDLE,      /* no timers are known. After writes to the range, a local read looks for one */
    SPAN_LOADING,   /* it scans all timers at one moment, */
    SPAN_FOLLOWING, /* and then watches them, and ends those that are due */
    SPAN_OVER,      /* its history is lost, or it is not needed: the next turn ends it */
    SPAN_ENDED,     /* the reaper has let go. The memory goes with the last reply */
};

/* A read needs the oracle and the range's leader. A write also needs the disks' reserve, and an
 * insert needs more room than that (txn/reserved/frugal.h). */
enum lease_probe_kind { PROBE_READ, PROBE_WRITE, PROBE_INSERT };

struct lease_probe {
    enum { PROBE_UNKNOWN, PROBE_UP, PROBE_DOWN } state;
    uint64_t since_us;  /* when the last success (UP) or the first failure (DOWN) was sent */
    uint64_t outage_us; /* when it was last found DOWN for SPAN_OUTAGE_US or more; 0: never */
    enum lease_probe_kind kind; /* of the last probe, */
    uint64_t sent_us;           /* and when that was sent */
    bool in_flight;
};

struct lease_served {
    struct lease_stretches stretches; /* as last read, since the last outage */
    uint64_t version;                 /* of their row; 0: absent */
    bool follows_another;             /* there were some when the span began to load */
    bool busy;                        /* the row is being read or written */
    uint64_t began_ts;                /* names the stretch under way; 0: none is */
    uint64_t next_us;                 /* of the next read or write */
    uint64_t until_us; /* then it records only for a backlog; 0: before the first turn */
};

struct lease_lateness {
    uint64_t members[2];      /* of each cohort */
    bool open;                /* the cohort that timers join */
    uint64_t closed_us;       /* when the other one was closed */
    uint64_t refused;         /* holds; entries.c counts them */
    uint64_t none_refused_us; /* when there was last seen to be none */
};

struct lease_span {
    struct lease_env env;
    const struct clock *clock; /* the reaper's; NULL: none */
    enum lease_span_phase phase;
    uint32_t calls; /* under way, each with a pointer to the span */
    /* ---- reaper.c ---- */
    struct list_node link;
    struct buf start, end; /* of its timers' keys */
    bool is_led;           /* as of this look */
    uint64_t commit_ts;    /* of its range, then */
    uint64_t inherited_ts; /* the same at the first look: older timers had another leader */
    uint64_t opened_ts;    /* range_store_opened_ts */
    uint64_t restored_us;  /* when a restore was last seen to begin or end; 0: never */
    /* ---- entries.c ---- */
    struct idmap leases, holds;
    struct heap queues[LEASE_QUEUES];
    struct arena scratch;
    int64_t untidy_id; /* of the next lease to be tidied; 0: none */
    /* ---- overdue.c ---- */
    struct lease_lateness lateness;
    /* ---- served.c ---- */
    struct lease_served served;
    /* ---- follow.c ---- */
    bool reading;         /* a look, a page or timers that were stuck */
    uint64_t empty_ts;    /* there was no timer then */
    uint64_t loaded_ts;   /* the moment of the first scan */
    uint64_t loaded_us;   /* when its first page came; 0: none has */
    uint64_t scan_ts;     /* of the scan under way; RANGE_AT_NOW: none has begun */
    uint64_t scan_us;     /* when that began, or when the next one may */
    struct buf cursor;    /* where the scan goes on */
    struct buf page_end;  /* of the page under way */
    uint64_t progress;    /* the watch has told everything up to here */
    uint64_t looks_ts[2]; /* commit_ts at the last look and at the one before */
    struct buf stuck;     /* struct lease_name, in order: timers that are left out */
    struct buf unread;    /* likewise, in no order: they are free again, and have to be read */
    struct router_watch *watch;
    uint64_t watch_us;  /* when its turn is due */
    uint64_t needed_us; /* when it last had a timer */
    /* ---- reap.c ---- */
    struct lease_give_backs *give_backs; /* the reaper's; not to be used once it has ENDED */
    uint32_t under_way[LEASE_QUEUES];    /* batches, or expiries of ALONE; no holds */
    bool tidying, reaping;
    uint64_t turn_us; /* when the last turn began */
    /* ---- probe.c ---- */
    struct lease_probe renewals, confirmations;
    uint64_t failed_probes; /* of `renewals`, ever; a pause of the process counts as one */
};

static inline uint64_t lease_span_now_us(const struct lease_span *span) {
    return span->env.now_us(span->env.ctx);
}

static inline size_t lease_span_count(const struct lease_span *span) {
    return span->leases.count + span->holds.count;
}

/* ---- probe.c ---- */

static inline bool lease_probe_is_up(const struct lease_probe *probe, uint64_t now) {
    return probe->state == PROBE_UP && now < probe->since_us + SPAN_OUTAGE_US;
}

/* In each turn. It may begin a call of the span, whose `done` hands the reply to take_probe. */
void lease_span_probe(struct lease_span *span, router_done_fn *done);
void lease_span_take_probe(struct lease_span *span, const struct router_reply *reply);

/* ---- served.c ---- */

/* From now until the entry, which is open, comes due. */
uint64_t lease_span_wait_ms(const struct lease_span *span, const struct lease_timer *timer,
                            const struct lease_entry *entry);
/* Begins a call of the span. `done` hands a reply that is OK to the next function. */
void lease_span_read_served(struct lease_span *span, router_done_fn *done);
void lease_span_take_served(struct lease_span *span, const struct router_reply *reply);
void lease_span_begin_serving(struct lease_span *span); /* at its first page */
void lease_span_record_served(struct lease_span *span); /* in each turn while it is FOLLOWING */

/* ---- overdue.c ---- */

void lease_span_note_due(struct lease_span *span, struct lease_entry *entry);
void lease_span_note_not_due(struct lease_span *span, struct lease_entry *entry);
/* Raises each figure to the span's own. Once a second. */
void lease_span_add_overdue(struct lease_span *span, struct range_overdue *overdue);

/* ---- entries.c ---- */

/* `names` are struct lease_name, in the order of their keys. */
bool lease_names_have(const struct buf *names, struct lease_name name);
struct lease_entry *lease_span_find(const struct lease_span *span, struct lease_name name);
/* A version of a timer, with its meta; an empty value is a deletion. Older ones are ignored. */
void lease_span_note(struct lease_span *span, const struct range_row *row);
/* Likewise for a row of a GET at that timestamp, which may be absent. */
void lease_span_note_read(struct lease_span *span, struct range_row row, uint64_t as_of);
/* Work on `version` is over, and the entry comes due again then. Any other version keeps its own
 * time, unless it is closed. Does nothing unless the entry is there and busy. */
void lease_span_release(struct lease_span *span, struct lease_name name, uint64_t version,
                        uint64_t due_us);
/* Likewise, but that version is known to be gone, so an entry that has it is forgotten. */
void lease_span_release_gone(struct lease_span *span, struct lease_name name, uint64_t version);
/* After a failure. Those that a busy range has refused together must not come back together. */
uint64_t lease_span_retry_us(const struct lease_span *span);
/* The lease has been renewed, which may make it the next to be tidied. */
void lease_span_renewed(struct lease_span *span, struct lease_entry *entry);
void lease_span_end(struct lease_span *span); /* not from a router's callback */
/* A call is over. False: the span has ENDED, and must not be touched again. */
bool lease_span_return(struct lease_span *span);

/* ---- batch.c ---- */

struct lease_item {
    int64_t id; /* first, for lease_compare_ids */
    uint64_t version;
    uint32_t grace_ms;
    /* finish.c: */
    struct lease_batch *batch;
    uint64_t ends_ts; /* of a shared lease, by the oracle's clock; else 0 */
    bool is_scanned;  /* all its attachments are known, and none must stay */
    uint32_t key_count;
    struct slice *keys;
};

/* Busy leases of one span. Each is released exactly once, and is then dropped from `items`. */
struct lease_batch {
    struct lease_span *span;
    enum lease_queue queue;
    void (*over)(const struct lease_batch *batch); /* called once all are released */
    struct arena arena;
    uint64_t deadline_us;   /* of the step under way */
    uint64_t failed_probes; /* the span's, when they were found due */
    uint64_t ts;            /* of its last write */
    uint32_t scans;         /* under way */
    uint32_t count;
    struct lease_item items[SPAN_BATCH_LEASES]; /* by id, unsigned */
};

void lease_batch_send(struct lease_batch *batch, struct router_request request,
                      router_done_fn *done);
void lease_batch_read_timers(struct lease_batch *batch, router_done_fn *done);
/* Releases those whose timers have changed, and keeps the others. Their rows go to `ret_rows`. */
void lease_batch_keep_unchanged(struct lease_batch *batch, const struct router_reply *reply,
                                const struct range_row **ret_rows);
void lease_batch_release(struct lease_batch *batch, const struct lease_item *item, uint64_t due_us);
/* Releases the leases that are left for a retry, and frees the batch. */
void lease_batch_end(struct lease_batch *batch);
/* True: the reply is OK and still wanted. Otherwise the batch has been ended. */
bool lease_batch_goes_on(struct lease_batch *batch, const struct router_reply *reply);

/* ---- checkpoint.c, finish.c ---- */

void lease_batch_checkpoint(struct lease_batch *batch);
void lease_batch_finish(struct lease_batch *batch);

/* ---- reap.c ---- */

void lease_span_reap(struct lease_span *span); /* in each turn while it is FOLLOWING */
void lease_span_given_back(struct lease_span *span, const struct lease_give_back_report *report);

/* ---- follow.c ---- */

void lease_span_look(struct lease_span *span, struct range_store *store); /* once a second */
void lease_span_follow(struct lease_span *span);                          /* in each turn */

#endif
