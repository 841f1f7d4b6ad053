/* What an engine may forget while it rewrites its tables. Shared by both engines.
 *
 * A map says for every user key which safe point is known of it. It belongs to the keys, not to
 * ranges: who splits a range changes nothing here.
 *
 * A judge looks at the rows of one family in order, as a compaction meets them, and says which may
 * go:
 *   data   a version at or below the safe point, when a newer one of its key is there, too. Not one
 *          with a note that still binds. So the newest version of a key never goes, be it a
 *          deletion, and nobody who reads at or above the safe point misses anything.
 *   meta   request records that bind nobody any more, and void marks of transactions.
 * A judge sees a part of the rows only (a compaction takes some tables of many): then it keeps what
 * it could not compare. */
#ifndef FLOTILLA_STORAGE_FORGET_H
#define FLOTILLA_STORAGE_FORGET_H

#include <pthread.h>

#include "storage/engine.h"

/* Holds from `begin` up to the next piece. */
struct storage_forget_piece {
    struct buf begin; /* enc(user key); the first piece: empty */
    struct storage_safe_point point;
};

struct storage_forget_map {
    pthread_mutex_t mutex; /* of all below: compactions have threads of their own */
    struct storage_forget_piece *pieces;
    size_t count, cap;
};

void storage_forget_map_init(struct storage_forget_map *map);
void storage_forget_map_done(struct storage_forget_map *map);
/* For the user keys [start, end), empty end: no end. */
void storage_forget_map_set(struct storage_forget_map *map, struct slice start, struct slice end,
                            struct storage_safe_point point);

struct storage_forget_judge {
    struct storage_forget_map *map;
    enum storage_family family;
    struct storage_safe_point point; /* of the keys up to `until` */
    struct buf until;                /* enc(user key); empty: no end */
    bool begun;                      /* the two above are set */
    struct buf seen;                 /* enc(user key) that has a version at or below the point */
};

void storage_forget_judge_init(struct storage_forget_judge *judge, struct storage_forget_map *map,
                               enum storage_family family);
void storage_forget_judge_done(struct storage_forget_judge *judge);
/* To be asked about rows in ascending order. */
bool storage_forget_judge_drops(struct storage_forget_judge *judge, struct slice key,
                                struct slice value);

/* The format version of a short-lived request record. It also ends once the bound for attempts has
 * passed it by ten minutes, the longest deadline. */
#define STORAGE_RECORD_SHORT_LIVED 3U
#define STORAGE_SHORT_LIFE_MS UINT64_C(600000)
/* Such records from before this timestamp bind nobody. */
uint64_t storage_short_records_end(uint64_t attempts);

#endif
