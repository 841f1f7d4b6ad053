/* Runs the copier over a real router and store, and makes the books that its tests share. */
#ifndef FLOTILLA_TESTS_LEDGER_COPIER_RUNS_H
#define FLOTILLA_TESTS_LEDGER_COPIER_RUNS_H

#include <criterion/criterion.h>

#include "tests/layers/ledger/calls.h"
#include "tests/layers/ledger/snapshot.h"

#define PREFIX SLICE_LITERAL(RIG_PREFIX)
#define KILLED "killed"
#define DONE "done"
#define TASK(name, ...) ((struct ledger_copier_config){LEDGER_TASK_##name, __VA_ARGS__})
#define OPEN_DRAFT \
    "open x EUR state=importing;open y EUR state=importing;open z EUR state=importing"

extern struct ledger_snapshot past; /* the source of each run */
extern uint64_t runs, writes;
extern struct ledger_copier_report last;
extern const char *notes;      /* of the last run */
extern const char *overtaking; /* calls that are made just before the next write of a run */
extern void (*between_polls)(void);

void set_up(void);
void tear_down(void);

/* Makes the calls between the semicolons, and joins their outcomes. */
const char *make(const char *calls);
void take_snapshot(void);
void book_the_past(void);
void book_later(void);
/* What a client can learn. A copied entry shows "imported" in the place of its kind. */
const char *view(void);
struct slice key_of(const char *rest);
struct slice record_of(const char *id);
void erase(struct slice prefix);
void forge(const char *rest, const char *value);
/* DONE, its error, or KILLED while its last allowed write was under way. */
const char *run_until(struct ledger_copier_config config, uint64_t writes_max);
/* A history which shows that nothing was booked between the snapshot and a raw deletion. */
enum ledger_read replay_deletion(void *ctx, struct ledger_replay *asked, struct buf *error);
void succeed(struct ledger_copier_config config);
void expect_refusal(struct ledger_copier_config config, const char *words);
void expect(const char *found, const char *wanted);
bool has_marker(void);
void book_a_draft(void);

#endif
