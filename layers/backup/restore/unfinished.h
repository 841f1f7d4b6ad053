/* The record of an unfinished restore of plain keys. It is a reserved row (txn/reserved.h), stored
 * before the first key and deleted after the last.
 *
 *   name    'R' ‖ a checksum of the destination, as ten bytes with bit 7 set
 *   value   format u8 (1) ‖ what to do about existing keys u8 (enum backup_existing) ‖
 *           moment, checksum of the source, checksum of --at, the run's id: u64 each
 *
 * An erasure waits for each reserved row in which its prefix occurs, so the row has no key's text.
 *
 * 1. A write that may replace keys is guarded by the record's value. So a run replaces no key once
 *    another has taken the record over, or has deleted it. A run that only inserts keys learns of
 *    that when it renews the record, once a second.
 * 2. Without --abandon, a run takes over only a record of its own source and moment.
 * 3. A record that no run has stored for 24 hours binds nobody. */
#ifndef FLOTILLA_BACKUP_RESTORE_UNFINISHED_H
#define FLOTILLA_BACKUP_RESTORE_UNFINISHED_H

#include "layers/backup/restore/sender.h"

/* Zeroed, but for the sender. The functions are polled until they return true. */
struct backup_unfinished {
    struct backup_sender *sender;
    enum {
        BACKUP_RECORD_UNREAD,
        BACKUP_RECORD_READING,
        BACKUP_RECORD_RECALLED,
        BACKUP_RECORD_STORING,
        BACKUP_RECORD_STORED,
        BACKUP_RECORD_DELETING,
    } stage;
    enum backup_existing existing; /* these two are for the record */
    uint64_t at_checksum;
    uint64_t stored_us;
};

/* Once the archive is open. If the run continues another, this gives the config that moment. */
bool backup_unfinished_recall(struct backup_unfinished *unfinished);
/* While the sender is idle, before the first write. */
bool backup_unfinished_store(struct backup_unfinished *unfinished);
void backup_unfinished_renew(struct backup_unfinished *unfinished); /* between the writes */
/* While the sender is idle, after the last write. */
bool backup_unfinished_delete(struct backup_unfinished *unfinished);

#endif
