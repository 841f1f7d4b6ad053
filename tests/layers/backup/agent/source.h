/* A scripted cluster for the agent: a list of rows, and placement with one hold. It takes the place
 * of the router's exports and watches at link time, and fails a test that reads unheld history.
 * The simulator runs the agent against the real ones. */
#ifndef FLOTILLA_TESTS_BACKUP_AGENT_SOURCE_H
#define FLOTILLA_TESTS_BACKUP_AGENT_SOURCE_H

#include "base/prng.h"
#include "layers/backup/control.h"
#include "range/protocol/export_message.h"

#define SOURCE_KEYS 40
#define SOURCE_RANGES 2
#define SOURCE_ROWS_MAX 8192
#define SOURCE_ROW_BYTES UINT64_C(50)

extern struct source {
    struct backup_control control;
    struct prng prng;
    uint64_t now_us, last_ts, history_ms;
    uint8_t range_keys; /* of each range that is exported; the three nodes lead them in turn */
    size_t mapped_keys; /* the router knows the ranges of so many */
    size_t exports, most_exports;                  /* open at once */
    struct range_export_row rows[SOURCE_ROWS_MAX]; /* oldest first */
    size_t row_count;
    struct history_hold hold; /* generation 0: none */
    uint8_t note[HISTORY_HOLD_NOTE_BYTES_MAX];
    bool stalled[SOURCE_RANGES]; /* watches hear nothing of the keys with this remainder */
    uint64_t forgotten_ts;       /* exports of earlier changes fail, whatever is held */
    bool users_change;           /* all the time, in a large policy */
    double replies_lost;         /* the share of placement's */
} source;

void source_init(uint64_t seed);
uint64_t source_put(unsigned key); /* returns the version */
void source_step(void);            /* one millisecond */

#endif
