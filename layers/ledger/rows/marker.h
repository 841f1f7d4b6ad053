/* The *marker* is the row at a ledger's prefix. While it exists, the ledger is paused. Its value is
 * a text that names the command which owns the ledger:
 *
 *   pausing                   a pause or a drop that has not reached every account yet
 *   paused                    an operator's pause
 *   paused 0 MOMENT           the name is *dropped*: a drop has closed it, at about that version
 *   preparing                 a repair or a discard that has changed nothing yet
 *   import SOURCE             a copy into a ledger that had no books
 *   restore SOURCE MOMENT     likewise. Release 0.5.0 wrote only the first word.
 *   load SOURCE               likewise, by `ledger import`, from cluster version 9. SOURCE covers
 *                             the values too.
 *   repair SOURCE MOMENT      a restore into a ledger that has books
 *   go-back SOURCE MOMENT
 *   discard STAMP             of the importing accounts whose terms have that stamp, as `source`
 *   drop 0 MOMENT             the last moment of whole books; without one, only the first word
 *
 * SOURCE is a checksum of the source's keys and versions, and MOMENT a version. Each has 16
 * hexadecimal digits. The word "paused" follows if the command found an operator's pause.
 *
 * A command *renews* every marker but "paused": it writes it again every two seconds, so the row's
 * version tells whether the command lives. Release 0.6.0 renews only a load's. So from cluster
 * version 10, the other markers promise it with a last word, "renewed".
 *
 * From that version, "torn" comes before it if an unsafe recovery may have lost rows. The word
 * stays until a repair, a drop, or a resume with consent. Undoing that drop brings it back.
 *
 * Threads: any. */
#ifndef FLOTILLA_LEDGER_ROWS_MARKER_H
#define FLOTILLA_LEDGER_ROWS_MARKER_H

#include "layers/ledger/rows/keys.h"

#define LEDGER_MARKER_RENEWAL_US UINT64_C(2000000)
/* It allows for a slow request, and for the oracle's leap at an election. */
#define LEDGER_MARKER_ABANDONED_AFTER_MS 20000U

enum ledger_marker_kind {
    LEDGER_MARKER_NONE,
    LEDGER_MARKER_PAUSING,
    LEDGER_MARKER_PAUSED,
    LEDGER_MARKER_PREPARING,
    LEDGER_MARKER_IMPORT,
    LEDGER_MARKER_LOAD,
    LEDGER_MARKER_RESTORE,
    LEDGER_MARKER_REPAIR,
    LEDGER_MARKER_GO_BACK,
    LEDGER_MARKER_DISCARD,
    LEDGER_MARKER_DROP,
    LEDGER_MARKER_UNKNOWN, /* of a raw write, or of a later release */
};

struct ledger_marker {
    enum ledger_marker_kind kind;
    uint64_t source, moment; /* 0: not stated */
    bool stays_paused;
    bool is_torn;
    bool is_renewed; /* it says so */
};

struct slice ledger_marker_encode(struct arena *arena, const struct ledger_marker *marker);
struct ledger_marker ledger_marker_decode(struct slice value); /* never NONE */
const char *ledger_marker_name(enum ledger_marker_kind kind);  /* its first word */
/* Whether the marker's command has died. `version` is the row's, and `now_ts` a recent timestamp of
 * the oracle. Never true of an operator's pause, or of a marker that promises no renewals. */
bool ledger_marker_is_abandoned(const struct ledger_marker *marker, uint64_t version,
                                uint64_t now_ts);
/* Appends a sentence: what has become of the ledger, and how to open it. */
void ledger_marker_explain(struct buf *out, struct slice ledger,
                           const struct ledger_marker *marker);

/* Unlike an operator's pause, this one ends when the drop is undone. */
static inline bool ledger_marker_is_dropped(const struct ledger_marker *marker) {
    return marker->kind == LEDGER_MARKER_PAUSED && marker->moment > 0;
}

/* Whether the other rows are whole books, which may be read and copied. */
static inline bool ledger_marker_leaves_whole(enum ledger_marker_kind kind) {
    return kind <= LEDGER_MARKER_PREPARING;
}

#endif
