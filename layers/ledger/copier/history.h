/* What became of a ledger's rows after a source's moment. The copier's owner supplies this, if the
 * source is the ledger's own past in this cluster. vanished.h says what the copier makes of it. */
#ifndef FLOTILLA_LEDGER_COPIER_HISTORY_H
#define FLOTILLA_LEDGER_COPIER_HISTORY_H

#include "layers/ledger/rows/keys.h"

enum ledger_read { LEDGER_READ_ROW, LEDGER_READ_END, LEDGER_READ_WAIT, LEDGER_READ_FAILED };

/* One version of a row. */
struct ledger_event {
    struct slice key, value;
    uint64_t version;
    bool is_deletion;
    uint64_t kept_until; /* the row was still there then; 0: only its version is known */
};

/* Asks for all versions of the span's keys in (after, until]. They may come in any order, more than
 * once, and between polls. */
struct ledger_replay {
    struct ledger_span span;
    uint64_t after, until;
    void (*take)(struct ledger_replay *replay, const struct ledger_event *event);
    bool has_gap; /* the history sets this, if it may have missed some */
};

struct ledger_row_history {
    void *ctx;
    /* Polled with the same replay until it returns END, or FAILED with a sentence. It may block,
     * since the copier holds no marker then. The owner stops it before it frees the copier. */
    enum ledger_read (*replay)(void *ctx, struct ledger_replay *replay, struct buf *error);
    /* The newest moment up to that one which the source could have, or 0. NULL: it has any. */
    uint64_t (*last_moment)(void *ctx, uint64_t moment);
};

#endif
