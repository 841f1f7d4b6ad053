/* Where a test restores to: the store of solo.h, a real router, and a stand-in for placement. The
 * backup is that of archive/fixture.h. */
#ifndef FLOTILLA_TESTS_BACKUP_RESTORE_SITE_H
#define FLOTILLA_TESTS_BACKUP_RESTORE_SITE_H

#include "layers/backup/restore/restore.h"
#include "tests/range/harness/solo.h"

/* Last, because the store's headers have parameters with the names of its globals. */
#include "tests/layers/backup/archive/fixture.h"

struct site {
    struct backup_restore_config config; /* of the next restore */
    struct backup_restore_report report;
    struct control_facts facts;
    double loss;            /* of frames, both ways */
    bool stalls;            /* requests are lost once the restore has begun to write */
    bool answers_for_peers; /* they take every part of a table; otherwise they are unreachable */
    struct prng prng;
};

extern struct site site;

void site_init(void);
void site_done(void);
void site_begin(void);         /* kills the restore that runs, and starts another */
bool site_turn(void);          /* false: the restore is over */
enum status site_finish(void); /* turns until then */

#endif
