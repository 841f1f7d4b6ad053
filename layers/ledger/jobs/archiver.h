/* Moves the old entries of a ledger, or of other journals, into files (docs/internals/journals.md).
 * It gathers portions of entries, stores their file, and then replaces each portion, oldest first.
 *
 * 1. No entry is replaced before its file is stored.
 * 2. It may be killed at any step. It stores no state, since a journal's opening entry tells a
 *    later run where to go on.
 * 3. It changes a ledger only through LEDGER_ARCHIVE, and so never one that is paused.
 *
 * Threads: one. */
#ifndef FLOTILLA_LEDGER_JOBS_ARCHIVER_H
#define FLOTILLA_LEDGER_JOBS_ARCHIVER_H

#include "layers/ledger/ledger.h"
#include "router/statement.h"

struct ledger_archiver;

typedef void ledger_archiver_stored_fn(void *ctx, bool is_stored);

/* A function with `done` calls that once, possibly before it returns. A failure ends the run, so
 * the port sets the deadlines and repeats what may pass. It also gives a write its request id. */
struct ledger_archiver_port {
    void *ctx;
    void (*submit)(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx);
    /* The request stays valid until `done`. */
    void (*call)(void *ctx, struct ledger_request *request, ledger_done_fn *done, void *done_ctx);
    /* Comes before the first entry. `run` is the version at which the run began. */
    bool (*open_files)(void *ctx, uint64_t run);
    /* Appends to the next file, and returns its size in bytes. */
    uint64_t (*add_entry)(void *ctx, struct slice counter,
                          const struct router_statement_entry *entry);
    /* That file is stored once it is durable, and has been read back. */
    void (*store_file)(void *ctx, ledger_archiver_stored_fn *done, void *done_ctx);
};

/* Its slices outlive the archiver and its requests. */
struct ledger_archiver_config {
    struct ledger_archiver_port port;
    struct slice ledger;
    struct slice account; /* empty: all of the ledger */
    struct slice prefix;  /* in place of a ledger: the journals with entries there */
    bool is_of_tuple;     /* the prefix is one of tuples (base/prefix.h) */
    uint64_t until;       /* a version, or RANGE_AT_NOW */
    uint64_t file_bytes;
    uint32_t page_entries; /* 0: as many as one write replaces. Tests take fewer. */
};

enum ledger_archiver_outcome {
    LEDGER_ARCHIVER_RUNS,
    LEDGER_ARCHIVER_DONE,
    LEDGER_ARCHIVER_PORT_FAILED,
    LEDGER_ARCHIVER_NOT_FOUND,   /* there is no such ledger, or no journal */
    LEDGER_ARCHIVER_NOT_REACHED, /* `until` lies after `run` */
    LEDGER_ARCHIVER_INVALID,     /* `detail` says why */
    LEDGER_ARCHIVER_CHANGED,     /* the counter `detail` has an entry that is newer than its copy */
    LEDGER_ARCHIVER_OVERTAKEN,   /* other writes keep changing the old entries */
};

struct ledger_archiver_report {
    enum ledger_archiver_outcome outcome;
    struct buf detail;
    uint64_t run;
    uint64_t entries;        /* that are replaced */
    uint64_t marked;         /* of those, how many were rewritten or had a gap */
    bool has_skipped_ledger; /* under the prefix */
};

struct ledger_archiver *ledger_archiver_new(const struct ledger_archiver_config *config);
/* At any time between two steps. The memory goes with the port's last answer. */
void ledger_archiver_free(struct ledger_archiver *archiver);
/* Takes one step, which asks the port at most once. False: it awaits an answer, or has ended. */
bool ledger_archiver_step(struct ledger_archiver *archiver);
const struct ledger_archiver_report *ledger_archiver_report(const struct ledger_archiver *archiver);

#endif
