/* One page of an export, read from a snapshot of the engine. Folder-private; any thread.
 *
 * A place among the rows of a key is that of the first row that is not told yet, in the order of
 * range_export_row_compare. A note has the place that its record would have in `meta`, so a sweep
 * that moves it there between two pages changes nothing.
 *
 *   within  ts u64 ‖ id, to the end */
#ifndef FLOTILLA_RANGE_READ_EXPORT_PAGE_H
#define FLOTILLA_RANGE_READ_EXPORT_PAGE_H

#include "range/read/read.h"
#include "storage/mvcc.h"

struct range_export_page {
    /* ---- the owner sets these ---- */
    struct mvcc_reader reader;
    struct slice start, end;
    struct range_export_question question;
    uint64_t records_end; /* records that are stamped below it have expired */
    uint64_t steps_max;   /* of a scan, as storage/mvcc.h counts them */
    /* ---- results, as in range_export_answer ---- */
    struct buf rows, next_key, within;
    /* ---- while it is read ---- */
    struct range_export_row from; /* the place at which it begins */
    enum status status;           /* of the first failure */
    struct arena scratch;
};

/* Either of these fills the page. The effects are all of its span and interval, and get sorted. */
enum status range_export_page_scan(struct range_export_page *page) MUST_CHECK;
enum status range_export_page_fetch(struct range_export_page *page, struct range_effect *effects,
                                    uint32_t count) MUST_CHECK;
void range_export_page_done(struct range_export_page *page);

static inline bool range_export_within_is_sound(struct slice within) {
    return within.len == 0 || within.len >= sizeof(uint64_t);
}

/* ---- what those two share ---- */

void range_export_page_begin(struct range_export_page *page);
static inline bool range_export_page_is_open(const struct range_export_page *page) {
    return page->status == STATUS_OK && page->next_key.len == 0;
}
/* Notes a failure. True: the status is OK. */
bool range_export_page_check(struct range_export_page *page, enum status status);
void range_export_page_end_before(struct range_export_page *page,
                                  const struct range_export_row *place);
/* Ends the page before a row that it has no room for. A page that is not open takes nothing. */
void range_export_page_add(struct range_export_page *page, const struct range_export_row *row);
/* `stored` is a row of `data`. */
void range_export_page_add_version(struct range_export_page *page, struct slice key, uint64_t ts,
                                   struct slice stored);
/* Sets the timestamp of a record. False: it has expired, or does not belong to the page. */
bool range_export_page_wants_record(struct range_export_page *page,
                                    struct range_export_row *record);

/* The record in a row of `data`. */
struct range_export_note {
    struct range_export_row record; /* borrows from the caller's key, and from these: */
    struct buf meta_key, value;
};
/* False: the row has no record that the page wants. */
bool range_export_page_wants_note(struct range_export_page *page, struct slice key,
                                  struct slice stored, struct range_export_note *note);
void range_export_note_done(struct range_export_note *note);

#endif
