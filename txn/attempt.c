#include "txn/attempt.h"

#include "txn/status_probe.h"

/* Stands in a provisional record instead of its command's. Part of the format on disk. */
#define PROVISIONAL_FINGERPRINT UINT64_MAX

static bool is_conflict(const struct txn_outcome *outcome) {
    return outcome->result == TXN_REFUSED_GUARD || outcome->result == TXN_REFUSED_TOO_OLD;
}

bool txn_attempt_is_provisional(const struct txn_request_record *record) {
    return record->fingerprint == PROVISIONAL_FINGERPRINT;
}

bool txn_marks_record_plain(const struct txn_command *command) {
    return command->marks_plain && !txn_command_is_attempt(command) &&
           !txn_command_inserts(command);
}

void txn_attempt_mark(struct txn_request_record *record) {
    if (is_conflict(&record->outcome)) record->fingerprint = PROVISIONAL_FINGERPRINT;
}

bool txn_attempt_supersedes(const struct txn_command *command,
                            const struct txn_request_record *record) {
    if (!txn_attempt_is_provisional(record)) return false;
    /* Its prewrite has passed the record; a router that recovers it knows no snapshot. */
    if (command->part && command->part->commit_ts > 0) return true;
    if (txn_is_status_probe(command)) return true;
    return txn_command_is_attempt(command) && command->guards[0].version >= record->commit_ts;
}

/* A guard that has failed for good, as a probe's does, is no conflict: retries would never end. */
bool txn_attempt_shares(const struct txn_command *command,
                        const struct txn_request_record *record) {
    return txn_command_is_attempt(command) && !record->plain &&
           (txn_attempt_is_provisional(record) || !is_conflict(&record->outcome));
}
