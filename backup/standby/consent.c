/* A promotion closes its primary, so it first looks whether that is alive (OBSERVE). The only sign
 * is a new moment in the backup. The two sites' clocks may differ by any amount, so the age of the
 * last moment says nothing, and the promotion waits for as long as the next one could take.
 *
 * Nothing has changed by then, and the follower is still at work. Safety does not rest on this. */
#include "backup/agent/agent.h"
#include "backup/standby/steps.h"
#include "base/numbers.h"
#include "placement/state/backup.h"
#include "placement/state/settings.h"

#define UNKNOWN_GAP_MS 10000U /* an agent's default interval */
#define WARNING_BEATS 3U      /* in which the operator can interrupt */
#define LOOKS_PER_BEAT 4U

/* In heartbeats of a follower, which are a second apart. */
struct patience {
    uint32_t slack_beats, beats_max;
};

/* The first outlasts an election at the primary. A mere warning must not hold up a takeover. */
static const struct patience guarded = {.slack_beats = 6, .beats_max = 75};
static const struct patience unguarded = {.slack_beats = 2, .beats_max = 5};

struct primary {
    bool has_safeguards;
    bool has_given_way; /* it has finished a switch, or was closed by hand */
};

/* As its newest manifest has it. CONFIGURE reports a configuration that cannot be read. */
static struct primary primary_of(const struct backup_catalog *catalog) {
    struct buf parts = {0};
    struct buf error = {0};
    struct placement_backup backup = {.parts = &parts};
    struct primary primary = {.has_given_way = catalog->handover.last_ts > 0};
    if (placement_backup_decode(slice_from_buf(&catalog->placement), &backup, &error) ==
        STATUS_OK) {
        const struct placement_history *history = &backup.state.history;
        struct placement_settings settings;
        placement_settings_read(&backup.state.options, &(struct cluster_settings){0}, &settings);
        primary.has_safeguards = settings.values.safeguards;
        if (history->successor) primary.has_given_way = true;
        if (history->role.role != CLUSTER_DEMOTED) primary.has_given_way = false;
    }
    placement_state_done(&backup.state);
    buf_done(&parts);
    buf_done(&error);
    return primary;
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
    const bool is_continuous = catalog->stored_ts > 0;
    if (standby->config.replaces_primary || has_observed || !is_continuous) return false;
    const struct primary primary = primary_of(catalog);
    if (primary.has_given_way) return false;
    const struct patience patience = primary.has_safeguards ? guarded : unguarded;
    const uint64_t needed_us = next_gap_us_max(catalog) + beats_us(standby, patience.slack_beats);
    const uint64_t most_us = beats_us(standby, patience.beats_max);
    standby->report.observation_us = min_u64(needed_us, most_us);
    if (needed_us > most_us) standby->report.primary = BACKUP_PRIMARY_MAY_LIVE;
    standby->observe_until_us = standby->state.now_us + standby->report.observation_us;
    standby->observed_ts = backup_catalog_newest_moment(catalog);
    return true;
}

static enum step meet_live_primary(struct backup_standby *standby) {
    const struct primary primary = primary_of(catalog_of(standby));
    if (primary.has_given_way) return ASK;
    if (primary.has_safeguards) {
        standby->report.primary = BACKUP_PRIMARY_IS_GUARDED;
        return refuse(standby, STATUS_EXISTS,
                      "the backup still advances, so its primary is alive, and a promotion would "
                      "close it. The setting safeguards refuses that, and nothing has changed");
    }
    standby->report.primary = BACKUP_PRIMARY_LIVES;
    return repeat(standby, beats_us(standby, WARNING_BEATS));
}

/* The last look begins after the time is up, however slow the target is. */
enum step backup_consent_observe(struct backup_standby *standby) {
    if (!backup_call_open(&standby->call)) return OBSERVE;
    if (standby->report.primary == BACKUP_PRIMARY_LIVES) return ASK;
    if (backup_catalog_newest_moment(catalog_of(standby)) > standby->observed_ts)
        return meet_live_primary(standby);
    if (standby->call.first_us >= standby->observe_until_us) return ASK;
    return repeat(standby, standby->config.beat_us / LOOKS_PER_BEAT);
}
