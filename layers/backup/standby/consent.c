/* A promotion closes its primary, so it first looks whether that is alive (OBSERVE). The only sign
 * is a new moment in the backup. The two sites' clocks may differ by any amount, so the age of the
 * last moment says nothing, and the promotion waits for as long as the next one could take.
 * If that is too long, or a moment comes, it needs the operator's consent.
 *
 * Nothing has changed by then, and the follower is still at work. Safety does not rest on this. */
#include "base/numbers.h"
#include "layers/backup/agent/agent.h"
#include "layers/backup/standby/steps.h"
#include "placement/state/backup.h"

#define UNKNOWN_GAP_MS 10000U /* an agent's default interval */
#define LOOKS_PER_BEAT 4U
/* In heartbeats of a follower, which are a second apart. The slack outlasts an election at the
 * primary. */
#define SLACK_BEATS 6U
#define BEATS_MAX 75U

/* Whether the primary has finished a switch, or was closed by hand, as its newest manifest has it.
 * CONFIGURE reports a configuration that cannot be read. */
static bool primary_has_given_way(const struct backup_catalog *catalog) {
    struct buf parts = {0};
    struct buf error = {0};
    struct placement_backup backup = {.parts = &parts};
    bool has_given_way = catalog->handover.last_ts > 0;
    if (placement_backup_decode(slice_from_buf(&catalog->placement), &backup, &error) ==
        STATUS_OK) {
        const struct placement_history *history = &backup.state.history;
        if (history->successor) has_given_way = true;
        if (history->role.role != CLUSTER_DEMOTED) has_given_way = false;
    }
    placement_state_done(&backup.state);
    buf_done(&parts);
    buf_done(&error);
    return has_given_way;
}

/* An agent that rests doubles its pause, up to a bound. */
static uint64_t next_gap_us_max(const struct backup_catalog *catalog) {
    const uint64_t gap_us = (catalog->gap_ms ? catalog->gap_ms : UNKNOWN_GAP_MS) * 1000;
    return max_u64(gap_us, min_u64(2 * gap_us, BACKUP_AGENT_REST_US_MAX));
}

static uint64_t beats_us(const struct backup_standby *standby, uint64_t beats) {
    return beats * standby->config.beat_us;
}

bool backup_consent_begin(struct backup_standby *standby) {
    const struct backup_catalog *catalog = catalog_of(standby);
    const bool has_observed = standby->observe_until_us > 0;
    const bool may_be_continuous =
        catalog->stored_ts > 0 || catalog->cluster_version < BACKUP_STORED_TS_CLUSTER_VERSION;
    if (standby->config.replaces_primary || has_observed || !may_be_continuous) return false;
    if (primary_has_given_way(catalog)) return false;
    const uint64_t needed_us = next_gap_us_max(catalog) + beats_us(standby, SLACK_BEATS);
    if (needed_us > beats_us(standby, BEATS_MAX))
        standby->report.primary = BACKUP_PRIMARY_MAY_LIVE;
    else
        standby->report.observation_us = needed_us;
    standby->observe_until_us = standby->state.now_us + needed_us;
    standby->observed_ts = backup_catalog_newest_moment(catalog);
    return true;
}

static enum step meet_live_primary(struct backup_standby *standby) {
    if (primary_has_given_way(catalog_of(standby))) return ASK;
    standby->report.primary = BACKUP_PRIMARY_LIVES;
    return refuse(standby, STATUS_EXISTS,
                  "the backup still advances, so its primary is alive, and a promotion would close "
                  "it. Nothing has changed");
}

/* The last look begins after the time is up, however slow the target is. */
enum step backup_consent_observe(struct backup_standby *standby) {
    if (standby->report.primary == BACKUP_PRIMARY_MAY_LIVE)
        return refuse(standby, STATUS_EXISTS,
                      "the backup's moments are too far apart to tell whether its primary is "
                      "alive, and a promotion would close it. Nothing has changed");
    if (!backup_call_open(&standby->call)) return OBSERVE;
    if (backup_catalog_newest_moment(catalog_of(standby)) > standby->observed_ts)
        return meet_live_primary(standby);
    if (standby->call.first_us >= standby->observe_until_us) return ASK;
    return repeat(standby, standby->config.beat_us / LOOKS_PER_BEAT);
}
