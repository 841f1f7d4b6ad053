/* A run's claim on one ledger, and all writes under it. Functions that return a bool are polled, as
 * in link.h. Private to ledger/copier/. */
#ifndef FLOTILLA_LEDGER_COPIER_CLAIM_H
#define FLOTILLA_LEDGER_COPIER_CLAIM_H

#include "layers/ledger/copier/link.h"
#include "layers/ledger/rows/marker.h"
#include "layers/ledger/rows/traces.h"

/* Zeroed, but for the first three. */
struct ledger_claim {
    struct ledger_link *link;
    struct slice ledger;
    struct ledger_span span; /* of all its rows, which begin with the marker */
    struct ledger_marker found;
    uint64_t found_version;
    uint64_t found_at;            /* the snapshot of the last look */
    uint64_t version;             /* of the marker that this run has written; 0: it has none */
    uint64_t stamp;               /* of its first; the `copy` of all terms that it writes */
    struct ledger_marker written; /* the last one */
    uint64_t written_us;
    uint64_t flushed_at; /* the version of its last write of other rows; 0: there was none */
    /* ---- of the catalog entry, if the task consults it ---- */
    struct ledger_traces traces; /* as the last look has found them */
    bool has_entry;
    bool regains_tear;                 /* the run undoes the drop of torn books */
    bool are_traces_changed;           /* between two looks */
    struct ledger_catalog_entry entry; /* as it was read for the next write */
    bool is_entry_read;
    struct arena entry_arena;
    /* ---- the next write ---- */
    struct arena arena;
    struct txn_command batch;
};

bool ledger_claim_look(struct ledger_claim *claim); /* sets `found` and `traces` */
/* Replaces what it has found by this marker. With `is_bare`, no account may have changed since.
 * The same write stores the traces, unless they are NULL. */
bool ledger_claim_take(struct ledger_claim *claim, struct ledger_marker marker, bool is_bare,
                       const struct ledger_traces *traces);
/* Likewise, it replaces its own marker. NONE opens. */
bool ledger_claim_change(struct ledger_claim *claim, struct ledger_marker marker,
                         const struct ledger_traces *traces);
/* When the marker must be written again, to show that the run lives. UINT64_MAX: never. */
uint64_t ledger_claim_renewal_us(const struct ledger_claim *claim);
/* Writes the markers of these claims of one run again, all in one write. */
bool ledger_claims_renew(struct ledger_claim *const *claims, uint32_t count);
/* Proves that the ledger has no marker. A look does not, since a standby's rows may be old. */
bool ledger_claim_confirm_open(struct ledger_claim *claim);

/* Changes the ledger's catalog entry (catalog.h). */
bool ledger_claim_write_entry(struct ledger_claim *claim, struct txn_guard guard,
                              struct txn_op put);

/* Adds a copy of a PUT or a DELETE to the next write, which must have room. */
void ledger_claim_add(struct ledger_claim *claim, struct txn_op op);
bool ledger_claim_make_room(struct ledger_claim *claim);
bool ledger_claim_flush(struct ledger_claim *claim);

/* Adds these terms with the stamp to the next write, which must have room. */
void ledger_claim_stamp(struct ledger_claim *claim, const struct range_row *row);
/* Stamps all terms among the cursor's rows. After that, no guessed or earlier guard passes. */
bool ledger_claim_fence(struct ledger_claim *claim, struct router_cursor *accounts);
bool ledger_claim_erase(struct ledger_claim *claim, struct router_cursor *rows);
void ledger_claim_done(struct ledger_claim *claim); /* frees the next write; it stays valid */
void ledger_claim_free_traces(struct ledger_claim *claim);

/* A copy into an empty ledger, whose source is known. */
static inline bool ledger_marker_is_of_new_copy(const struct ledger_marker *marker) {
    return marker->kind == LEDGER_MARKER_IMPORT || marker->kind == LEDGER_MARKER_LOAD ||
           (marker->kind == LEDGER_MARKER_RESTORE && marker->source != 0);
}

#endif
