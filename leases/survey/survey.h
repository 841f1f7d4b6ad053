/* A survey counts the leases, locks and holds of a cluster, and keeps the most urgent of each kind.
 * It only reads, a page at a time and with pauses, so its memory and its share of time do not grow
 * with their number. Each page has its own timestamp. Threads: the router's. */
#ifndef FLOTILLA_LEASES_SURVEY_SURVEY_H
#define FLOTILLA_LEASES_SURVEY_SURVEY_H

#include "leases/lock/rows.h"

#define LEASE_SURVEY_LISTED_MAX 50U
#define LEASE_SURVEY_AMOUNTS_MAX 4U
#define LEASE_SURVEY_TEXT_BYTES_MAX 256U

/* The beginning of a key or of a user's name. */
struct lease_survey_text {
    uint32_t len;
    uint8_t bytes[LEASE_SURVEY_TEXT_BYTES_MAX];
};

/* A timer, as of the moment at which it was read. */
struct lease_survey_timer {
    uint64_t ttl_ms;
    int64_t left_ms; /* negative: overdue. A closed timer has been overdue since it was closed. */
    bool closed;
    enum txn_result refusal;
    struct lease_survey_text owner;
};

struct lease_survey_item {
    int64_t urgency; /* orders the list; it never depends on a key */
    int64_t id;      /* of a lock: its holder's lease, or 0 if no holder was found */
    bool has_timer;  /* only a lock may lack it */
    struct lease_survey_timer timer;
    union {
        struct {
            uint32_t add_count, step_count; /* `amounts` has the first of the adds */
            struct lease_survey_amount {
                struct lease_survey_text key;
                txn_amount give_back;
            } amounts[LEASE_SURVEY_AMOUNTS_MAX];
        } hold;
        struct {
            uint8_t line[LOCK_LINE_BYTES]; /* only if it has waiters */
            uint64_t waiters, waited_ms;   /* the second is that of the first in line */
            struct lease_survey_text key;  /* these three only if it has a holder */
            uint64_t token, held_ms;
        } lock;
    };
};

struct lease_survey_list {
    uint64_t total;   /* of locks: those that are held */
    uint64_t overdue; /* without the refused; not counted for locks */
    bool partial;     /* a read has failed, or there are too many rows: there may be more */
    uint32_t count;
    struct lease_survey_item items[LEASE_SURVEY_LISTED_MAX]; /* the most urgent first */
};

struct lease_survey {
    uint64_t begun_us; /* on the router's clock */
    struct lease_survey_list leases, locks, holds;
    uint64_t refused_holds, lock_waiters;
    char failure[LEASE_SURVEY_TEXT_BYTES_MAX]; /* why a list is partial; empty: none is */
};

static inline struct slice lease_survey_slice(const struct lease_survey_text *text) {
    return slice_make(text->bytes, text->len);
}

struct lease_surveyor;

struct lease_surveyor *lease_surveyor_new(const struct lease_env *env);
/* Not from a router's callback. NULL is fine. */
void lease_surveyor_free(struct lease_surveyor *surveyor);
/* Returns the last survey, which is valid until the next turn, or NULL if none has ended yet.
 * Begins another, unless one is under way or has just ended. A turn is due afterwards. */
const struct lease_survey *lease_surveyor_ask(struct lease_surveyor *surveyor);
/* Returns when the next turn is due; UINT64_MAX: none is. The owner flushes the router. */
uint64_t lease_surveyor_turn(struct lease_surveyor *surveyor);

#endif
