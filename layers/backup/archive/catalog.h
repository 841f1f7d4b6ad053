/* What a backup covers, and which moments it can therefore restore.
 *
 * A moment T is restorable if every key has a base at or below T, and increments without a gap from
 * that base up to T. */
#ifndef FLOTILLA_BACKUP_ARCHIVE_CATALOG_H
#define FLOTILLA_BACKUP_ARCHIVE_CATALOG_H

#include "base/containers/arena.h"

/* A backup of a lower version has no `stored_ts`, and its switch handed over no feeds. */
#define BACKUP_STORED_TS_CLUSTER_VERSION 8U
#define BACKUP_SEAMLESS_CLUSTER_VERSION 8U

#define BACKUP_ID_BYTES 16
#define BACKUP_HASH_BYTES 32

/* A base has `after_ts` 0, and holds the state of its keys at `until_ts`. An increment holds all
 * their rows in (after_ts, until_ts], which is not empty. */
struct backup_coverage {
    struct slice begin, end; /* [begin, end); an empty `end` is no end */
    uint64_t after_ts, until_ts;
};

/* A piece without rows has only its coverage, and no object. */
struct backup_piece {
    struct backup_coverage coverage;
    uint64_t rows;
    uint64_t row_bytes; /* before compression */
    uint64_t bytes;     /* of the object */
    uint64_t index_offset;
    uint64_t writer; /* the manifest of the claim under which it was stored */
    uint8_t id[BACKUP_ID_BYTES];
    uint8_t sha256[BACKUP_HASH_BYTES];
};

/* Pieces whose coverages join into one, and the manifests among which they are listed. */
struct backup_run {
    struct backup_coverage coverage;
    uint64_t first_manifest, last_manifest;
    uint64_t pieces, bytes; /* of their objects */
};

/* How far the primary has handed over to a standby. */
struct backup_handover {
    uint64_t switch_id; /* of the last planned switch; a later one has a higher id */
    uint64_t last_ts;   /* the primary has no write above this; 0: that switch was cancelled */
    uint64_t closed_by; /* the id of the cluster whose promotion has closed the backup; 0: none */
};

struct backup_catalog {
    uint64_t backup_id; /* random; from the first claim on it never changes */
    uint64_t cluster_id;
    uint32_t cluster_version;               /* the highest of any addition */
    uint64_t first_manifest, last_manifest; /* those before the first are retired */
    uint64_t newest_ts;                     /* the highest of any piece, restorable or not */
    struct buf placement;                   /* the newest */
    /* The last break in the cluster's history; 0: none is known. Moments below it may have writes
     * that later moments lack. It rises before any piece of the new history is listed. */
    uint64_t history_ts;
    uint64_t full_ts;   /* not 0: the last claim is for a full copy, of bases from here on */
    uint64_t shared_ts; /* not 0: several writers take that copy, at this same timestamp */
    /* The cluster's present when a continuous backup last stored pieces, which may be far behind
     * it. A standby compares its clock with this. 0: not known. */
    uint64_t stored_ts;
    /* Not 0: a writer has passed a damaged manifest, so only bases from here on give new moments.
     * It stores no summary until all keys have one, and so the next writer finds the same. */
    uint64_t sound_ts;
    uint64_t gap_ms; /* about the longest of the last few steps of `stored_ts`; 0: none was read */
    struct backup_handover handover;
    struct backup_run *runs;
    size_t run_count, run_cap;
    struct arena keys;
};

/* Every moment from `first_ts` to `last_ts`, both included. */
struct backup_window {
    uint64_t first_ts, last_ts;
};

struct backup_windows {
    struct backup_window *items; /* ascending, with gaps between them; memory_free it */
    size_t count, cap;
};

struct backup_windows backup_catalog_windows(const struct backup_catalog *catalog);
uint64_t backup_catalog_newest_moment(const struct backup_catalog *catalog); /* 0: none */

/* Keys with the same newest base. */
struct backup_chain {
    struct slice begin, end;
    uint64_t base_ts;  /* 0: they have none */
    uint64_t reach_ts; /* how far increments lead from the base; base_ts if there are none */
};

struct backup_chains {
    struct backup_chain *items; /* ascending, and covering all keys */
    size_t count, cap;
    struct arena keys;
};

/* The chains from the newest bases at or below `at_ts`; UINT64_MAX for the newest of all. */
struct backup_chains backup_catalog_chains(const struct backup_catalog *catalog, uint64_t at_ts);
const struct backup_chain *backup_chains_find(const struct backup_chains *chains, struct slice key);
void backup_chains_done(struct backup_chains *chains);

#endif
