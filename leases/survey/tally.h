/* What the rows add to a survey. Folder-private. `ts` is the timestamp of the read. */
#ifndef FLOTILLA_LEASES_SURVEY_TALLY_H
#define FLOTILLA_LEASES_SURVEY_TALLY_H

#include "leases/survey/survey.h"

/* A key that was put under a lease. It still has that lease if it still has that version. */
struct lease_tally_holder {
    struct slice key;
    int64_t lease;
    uint64_t version;
};

/* Zeroed at first. All entries come before any holder, in the order of their keys. */
struct lease_tally {
    struct lease_survey survey;
    struct lease_survey_item line; /* whose entries are being counted */
    uint32_t line_count;           /* lines that are listed */
};

/* These three are false if the row has an unknown format. */
bool lease_tally_timer(struct lease_tally *tally, const struct range_row *row, uint64_t ts,
                       struct arena *scratch);
bool lease_tally_entry(struct lease_tally *tally, const struct range_row *row, uint64_t ts);
/* The timer of the lease that holds this listed lock. */
bool lease_tally_holders_timer(struct lease_survey_item *lock, const struct range_row *row,
                               uint64_t ts, struct arena *scratch);
/* After the last entry. */
void lease_tally_end_line(struct lease_tally *tally);
/* False if the attachment is not that of a lock. The result borrows from the row. */
bool lease_tally_may_hold(struct lease_tally *tally, const struct range_row *attachment,
                          struct lease_tally_holder *ret_holder);
void lease_tally_holder(struct lease_tally *tally, const struct lease_tally_holder *holder,
                        uint64_t ts);
void lease_tally_sort(struct lease_tally *tally);

#endif
