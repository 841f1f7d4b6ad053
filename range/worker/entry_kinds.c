/* What there is in a range's log beside the commands of clients: admin commands. Each kind has a
 * file of its own, which knows its bytes and what it does; this table is all that the others know.
 */
#include "range/worker/worker.h"

#include "range/formats/verdict.h"
#include "range/import/import.h"

static const struct range_entry_type types[RANGE_ENTRY_KIND_COUNT] = {
    [RANGE_ENTRY_SPLIT] = {"split", range_split_check, NULL, range_split_apply},
    [RANGE_ENTRY_MERGE_BEGIN] = {"merge_begin", range_merge_check_begin, NULL,
                                 range_merge_apply_begin},
    [RANGE_ENTRY_FREEZE] = {"freeze", range_freeze_check, NULL, range_freeze_apply},
    [RANGE_ENTRY_ABSORB] = {"absorb", range_absorb_check, NULL, range_absorb_apply},
    [RANGE_ENTRY_MERGE_END] = {"merge_end", range_merge_check_end, NULL, range_merge_apply_end},
    [RANGE_ENTRY_THAW] = {"thaw", range_freeze_check, NULL, range_thaw_apply},
    [RANGE_ENTRY_COHESION] = {"cohesion", range_cohesion_check, NULL, range_cohesion_apply},
    [RANGE_ENTRY_NO_DEADLINES] = {"no_deadlines", range_no_deadlines_check, NULL,
                                  range_no_deadlines_apply},
    [RANGE_ENTRY_SAFE_POINT] = {"safe_point", range_safe_point_check, range_safe_point_alone,
                                range_safe_point_apply},
    [RANGE_ENTRY_EXPIRY] = {"expiry", range_expiry_check, NULL, range_expiry_apply},
    [RANGE_ENTRY_IMPORT] = {"import", range_import_check, range_import_alone, range_import_apply},
    [RANGE_ENTRY_INCREMENT] = {"increment", range_increment_check, range_import_alone,
                               range_increment_apply},
    [RANGE_ENTRY_CHECKSUM] = {"checksum", range_checksum_check, range_checksum_alone,
                              range_compare_apply_checksum},
    [RANGE_ENTRY_VERDICT] = {"verdict", range_verdict_check, NULL, range_compare_apply_verdict},
    [RANGE_ENTRY_RAISE_EPOCH] = {"raise_epoch", range_raise_epoch_check, range_raise_epoch_alone,
                                 range_raise_epoch_apply},
};

const struct range_entry_type *range_entry_type(enum range_entry_kind kind) {
    if (kind <= RANGE_ENTRY_COMMANDS || kind >= RANGE_ENTRY_KIND_COUNT) return NULL;
    return types[kind].apply ? &types[kind] : NULL;
}
