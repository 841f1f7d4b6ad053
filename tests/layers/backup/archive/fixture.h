/* Archives on a target in memory, with calls that wait for their answers. */
#ifndef FLOTILLA_TESTS_BACKUP_ARCHIVE_FIXTURE_H
#define FLOTILLA_TESTS_BACKUP_ARCHIVE_FIXTURE_H

#include <criterion/criterion.h>

#include "base/memory.h"
#include "layers/backup/archive/piece.h"
#include "layers/backup/archive/plan.h"
#include "layers/backup/archive/state.h"
#include "layers/backup/archive/upkeep.h"
#include "layers/backup/retrying.h"
#include "tests/layers/backup/memory_objects.h"
#include "tests/seeds.h"

#define CLUSTER_ID 77

struct answer {
    bool done;
    enum status status;
    char error[512];
};

extern struct memory_objects *store;
extern struct backup_archive_config config; /* of the next archive */
extern struct answer answer;                /* of the last AWAIT */
extern struct backup_verify verified;       /* of the last `verify` */
extern const struct backup_key test_key;

void fixture_init(void);
void fixture_done(void); /* frees all archives */
void fixture_restart(uint64_t seed);
struct backup_archive *new_archive(void);
struct backup_archive *new_writer(void);
void kill_archive(struct backup_archive *archive);

bool turn(void); /* false if nothing is under way afterwards */
backup_done_cb on_answer;
enum status wait_for(struct answer *awaited);
#define AWAIT(function, ...) \
    (answer.done = false, function(__VA_ARGS__, on_answer, &answer), wait_for(&answer))
#define MUST(...) cr_assert_eq(AWAIT(__VA_ARGS__), STATUS_OK, "%s", answer.error)
void expect_text(const char *text, const char *part);

struct range_export_row make_row(struct slice key, uint64_t ts, struct slice value);
struct backup_coverage cover(const char *begin, const char *end, uint64_t after, uint64_t until);
/* With one row. The result borrows the keys of `coverage`. */
struct backup_piece store_piece(struct backup_archive *writer, struct backup_coverage coverage);
struct backup_name name_of(struct backup_piece piece);
enum status list_piece(struct backup_archive *writer, struct backup_piece piece);
/* Stores and lists a piece of all keys. */
struct backup_name add(struct backup_archive *writer, uint64_t after, uint64_t until);

/* Each of these opens the backup anew. */
enum status verify(void);
struct backup_prune prune(uint64_t keep_ts);
void expect_windows(const char *expected); /* "10-30 50-50" */

#endif
