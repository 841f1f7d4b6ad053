/* What reaches a worker from other threads: the items of its mailbox, and finished jobs. */
#ifndef FLOTILLA_RANGE_INBOX_H
#define FLOTILLA_RANGE_INBOX_H

#include "range/core/core.h"

struct range_job;
struct range_raft_envelope;

/* ---- inbox.c ---- */

enum range_item_kind {
    RANGE_ITEM_REQUESTS,    /* data: a request frame */
    RANGE_ITEM_RAFT,        /* data: a Raft frame, checked */
    RANGE_ITEM_SNAPSHOT,    /* data: a snapshot frame */
    RANGE_ITEM_TIMESTAMPS,  /* first, count */
    RANGE_ITEM_CREATE,      /* data: encoded descriptor; flag: campaign */
    RANGE_ITEM_UNREACHABLE, /* node_id */
    RANGE_ITEM_ORACLE_MOVED,
    RANGE_ITEM_DRAIN,
    RANGE_ITEM_DECLINE,
    RANGE_ITEM_ROOM,       /* count: enum range_room; data: what writers are told */
    RANGE_ITEM_TRANSFER,   /* range_id, node_id */
    RANGE_ITEM_ORDER,      /* range_id; data: see range_item_order */
    RANGE_ITEM_JOB,        /* job: it has run */
    RANGE_ITEM_OVERLAPPED, /* range_id; data: encoded descriptor of who has its keys, perhaps */
    RANGE_ITEM_MAINTAIN,   /* range_id; data: a request of maintenance.h, checked */
    RANGE_ITEM_STOP,
};

struct range_item {
    struct mailbox_item link;
    enum range_item_kind kind;
    uint32_t refs; /* the worker's: pending requests that borrow from data, and the item itself */
    uint64_t node_id;
    uint64_t range_id; /* of whom all of it is; 0: of several, or of none */
    uint64_t first;
    uint64_t arrived_us; /* REQUESTS, RAFT: when it came in */
    uint32_t count;
    bool flag;
    struct range_job *job;
    struct range_session *session; /* REQUESTS: retained as long as the item lives */
    size_t *held_bytes; /* the worker's account that the item is in, once something borrows from it
                           beyond its turn; NULL: in none */
    size_t len;
    uint8_t data[];
};

static inline struct slice range_item_bytes(const struct range_item *item) {
    return slice_make(item->data, item->len);
}

/* Checks a request frame's walk, so that no later one can fail. CORRUPTION. */
enum status range_inbox_check_requests(struct slice frame, struct decoder *ret_calls) MUST_CHECK;
/* Hands a checked frame to the workers. BUSY: nothing was taken. */
enum status range_inbox_requests(struct range_store *store, struct range_session *session,
                                 struct slice frame) MUST_CHECK;

/* A snapshot of the other range is not taken because this one holds a part of its keys: it may be
 * no more. */
void range_inbox_overlapped(struct range_store *store, uint64_t range_id,
                            const struct range_descriptor *by);
/* Lost when too much waits. */
void range_inbox_maintenance(struct range_store *store, uint64_t range_id, struct slice request);
void range_inbox_maintenance_for_all(struct range_store *store, struct slice request); /* workers */

void range_item_ref(struct range_item *item);
void range_item_unref(struct range_item *item);
/* To be called when the worker is done with the item and others may still borrow from it: counts
 * its bytes in the account until the last of them is gone. */
void range_item_hold(struct range_item *item, size_t *account);

/* The range is at another worker by now, or again: its messages go after it, in their order. */
void range_inbox_pass_on(struct range_worker *to, struct range_item *item); /* takes it */
/* False: too much waits there. */
bool range_inbox_pass_on_call(struct range_worker *to, struct range_session *session,
                              struct slice call);
void range_inbox_pass_on_envelope(struct range_worker *to, uint64_t from_node,
                                  const struct range_raft_envelope *envelope);

/* An item of its own for one call of a frame, for who waits long. One reference. */
struct range_item *range_item_of_call(struct slice call);
/* Of RANGE_ITEM_ORDER; its key borrows from the item. */
struct range_order range_item_order(const struct range_item *item);

/* From the thread that has run it. Lost when the worker stops. */
void range_inbox_job(struct range_worker *worker, struct range_job *job);
/* The workers and the background threads stop. */
void range_inbox_stop(struct range_store *store);

/* ---- background.c ---- */

struct range_job {
    void (*run)(struct range_job *job);
    void (*done)(struct range_job *job);
    bool busy;             /* handed over, `done` yet to come; the worker's */
    struct list_node link; /* store->background->jobs, while nobody runs it */
    struct range_worker *worker;
};

void range_background_init(struct range_background *background);
void range_background_done(struct range_background *background);

/* By the worker. Not while the job is busy. */
void range_background_submit(struct range_worker *worker, struct range_job *job,
                             void (*run)(struct range_job *job),
                             void (*done)(struct range_job *job));
/* The worker's turn has found that the job has run. */
void range_background_finish(struct range_job *job);
/* Whether a job waits; and running one on the caller's thread, false: none did. */
bool range_background_has_job(struct range_store *store);
bool range_background_run_job(struct range_store *store);
/* Before a job is freed: it is not busy, or the store is closed and nobody runs anything. */
void range_background_forget(struct range_job *job);

#endif
