#include "layers/backup/standby/pace.h"

#include "base/numbers.h"
#include "storage/mvcc.h"

/* An agent rests for twenty of its intervals at most, so a write waits for two more at most. */
#define POLLS_PER_REST 10U

void backup_pace_note_look(struct backup_pace *pace, uint64_t stored_ts, uint64_t began_us,
                           uint64_t now_us) {
    if (stored_ts > pace->stored_ts) {
        pace->stored_ts = stored_ts;
        pace->absent_us = pace->looked_us;
        pace->seen_us = now_us;
    }
    pace->looked_us = began_us;
}

void backup_pace_note_increment(struct backup_pace *pace, uint64_t from_ts, uint64_t to_ts,
                                bool has_rows) {
    pace->rest_us = has_rows ? 0 : ((to_ts - from_ts) >> MVCC_TS_COUNTER_BITS) * 1000;
}

uint64_t backup_pace_poll_us(const struct backup_pace *pace, uint64_t least_us, uint64_t most_us) {
    return max_u64(least_us, min_u64(pace->rest_us / POLLS_PER_REST, most_us));
}

struct follower_report backup_pace_report(const struct backup_pace *pace, uint64_t now_us) {
    return (struct follower_report){
        .is_given = true,
        .primary_ts = pace->stored_ts,
        .age_ms_min = (now_us - pace->seen_us) / 1000,
        .age_ms_max = pace->absent_us ? (now_us - pace->absent_us) / 1000 : UINT64_MAX};
}
