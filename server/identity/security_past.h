/* How a data directory has been served, which decides what a start without security options means.
 *
 *   family meta, key 0x00 ‖ 's'
 *   value  version u8 (1) ‖ past u8 ‖ starts u64 ‖ checksum64 of all before
 *
 * The record is written together with the directory's identity, and repeats its count of starts.
 * Release 747247ff ignores the record but counts its starts. So a count that differs shows that
 * this release has served the directory since, perhaps with TLS. */
#ifndef FLOTILLA_CMD_SECURITY_PAST_H
#define FLOTILLA_CMD_SECURITY_PAST_H

#include "storage/engine.h"

/* The numbers are stored. Releases up to 0.7.0 also stored 1, which is read as PLAINTEXT. */
enum security_past {
    SECURITY_PAST_PLAINTEXT = 0, /* it has never used TLS; also a new directory, and a router */
    SECURITY_PAST_TLS = 2,       /* it was started with certificates at least once */
    SECURITY_PAST_UNKNOWN = 3,   /* restored, or last served by a release that keeps no record */
};

/* Of a directory whose identity counts `starts`. A record that is missing or damaged is UNKNOWN.
 * IO, CORRUPTION of the engine, with a sentence. */
enum status security_past_load(struct storage_engine *engine, uint64_t starts, struct buf *error,
                               enum security_past *ret_past) MUST_CHECK;
void security_past_put(struct storage_batch *batch, enum security_past past, uint64_t starts);

#endif
