#include "placement/state/role_copy.h"

#include "base/assert.h"
#include "base/control/backup_note.h"
#include "base/numbers.h"
#include "placement/state/versions.h"
#include "storage/mvcc.h"

#define VERSION 1U
#define VERSION_WITH_REOPENINGS 2U
#define WITH_FEEDS 0x80U /* added to either version */
#define RANKS 4U         /* of rank_of */
#define TS_OF_MS(ms) ((uint64_t)(ms) << MVCC_TS_COUNTER_BITS)
/* An agent that has announced no manifest for so long is taken to have stopped. */
#define AGENT_SILENCE_TS TS_OF_MS(120000)
/* The oracle of a standby stays near its moment, and a phase is a timestamp. */
#define MARGIN_TS TS_OF_MS(10000)
#define TS_MAX (UINT64_C(1) << 62) /* beyond any clock, and far from an overflow */

/* ---- bytes ---- */

static bool is_of_backup(const struct history_hold *hold) {
    return hold->kind != HISTORY_HOLD_FEED && !history_hold_is_of_scan(hold);
}

/* A backup's note is above the timestamps of all its manifests (layers/backup/agent/keeper.h). */
static uint64_t noted_ts(const struct history_hold *hold) {
    return backup_note_decode(hold->note).ts;
}

/* The agent's last sign of life. A hold's owner is the time of its start. */
static uint64_t heard_ts(const struct history_hold *hold, uint64_t now_ts) {
    return max_u64(noted_ts(hold), hold->owner <= now_ts ? hold->owner : 0);
}

bool placement_role_copy_may_lag(const struct history_hold *hold, uint64_t now_ts) {
    return is_of_backup(hold) && heard_ts(hold, now_ts) + (AGENT_SILENCE_TS / 2) < now_ts;
}

/* A running agent announces further manifests before the node hears again. Without them in the
 * note, it would take the restored cluster for one that was set back, and copy all keys anew. */
static void encode_hold(struct buf *out, struct history_hold hold, uint64_t until_ts) {
    struct buf note = {0};
    if (hold.state == HISTORY_HOLD_ACTIVE &&
        heard_ts(&hold, until_ts) + AGENT_SILENCE_TS > until_ts) {
        struct backup_note raised = backup_note_decode(hold.note);
        raised.ts = max_u64(raised.ts, until_ts);
        backup_note_encode(&note, &raised);
        hold.note = slice_from_buf(&note);
    }
    history_hold_encode(out, &hold);
    buf_done(&note);
}

bool placement_role_copy_takes(const struct history_hold *hold, uint32_t cluster_version) {
    if (hold->kind == HISTORY_HOLD_FEED)
        return cluster_version >= PLACEMENT_SINCE_RESTORED_PLACEMENT;
    return hold->kind == HISTORY_HOLD_CONTINUOUS_BACKUP ||
           (is_of_backup(hold) && cluster_version >= PLACEMENT_SINCE_COPIED_BACKUPS);
}

/* Continuous backups come before single ones, and active holds before those that have ended. */
static uint32_t rank_of(const struct history_hold *hold) {
    return (hold->kind == HISTORY_HOLD_BACKUP ? 2 : 0) + (hold->state != HISTORY_HOLD_ACTIVE);
}

/* Returns their number. */
static uint32_t choose_holds(const struct placement_state *state,
                             const struct history_hold *chosen[PLACEMENT_ROLE_COPY_HOLDS_MAX]) {
    const struct placement_history *history = &state->history;
    uint32_t count = 0;
    for (uint32_t rank = 0; rank < RANKS; rank++) {
        for (uint32_t i = 0; i < history->hold_count && count < PLACEMENT_ROLE_COPY_HOLDS_MAX;
             i++) {
            const struct history_hold *hold = &history->holds[i];
            if (is_of_backup(hold) && rank_of(hold) == rank &&
                placement_role_copy_takes(hold, state->range_version))
                chosen[count++] = hold;
        }
    }
    return count;
}

static bool has_feeds(const struct placement_history *history) {
    for (uint32_t i = 0; i < history->hold_count; i++)
        if (history->holds[i].kind == HISTORY_HOLD_FEED) return true;
    return false;
}

/* A setting without a stamp is still newer than that of a backup from before the upgrade. */
static void encode_settings_and_feeds(struct buf *out, const struct placement_state *state) {
    struct placement_stamps stamps = state->stamps;
    for (uint32_t i = 0; i < PLACEMENT_STAMPED_SETTINGS; i++)
        stamps.settings[i] = max_u64(stamps.settings[i], 1);
    placement_stamps_encode(out, &stamps);
    for (uint32_t i = 0; i < PLACEMENT_STAMPED_SETTINGS; i++)
        encode_bytes(out, placement_options_get(&state->options, placement_stamped_setting(i)));
    struct buf feeds = {0};
    for (uint32_t i = 0; i < state->history.hold_count; i++)
        if (state->history.holds[i].kind == HISTORY_HOLD_FEED)
            history_hold_encode(&feeds, &state->history.holds[i]);
    encode_bytes(out, slice_from_buf(&feeds));
    buf_done(&feeds);
}

/* Each change costs every node a synced write, so what a restore can do without is left out. */
void placement_role_copy_encode(struct buf *out, const struct placement_state *state,
                                uint64_t until_ts, uint64_t ahead_ts) {
    const struct placement_history *history = &state->history;
    const bool with_feeds = state->range_version >= PLACEMENT_SINCE_RESTORED_PLACEMENT;
    const struct history_hold *holds[PLACEMENT_ROLE_COPY_HOLDS_MAX];
    const uint32_t hold_count = choose_holds(state, holds);
    struct role_record role = history->role;
    role.beats = 0;
    role.begun_ts = role.moment_ts;
    role_record_set_trouble(&role, SLICE_EMPTY);
    cluster_phase_encode(out, placement_history_phase(history));
    const uint8_t version = history->reopenings.count > 0 ? VERSION_WITH_REOPENINGS : VERSION;
    encode_u8(out, (uint8_t)(version | (with_feeds ? WITH_FEEDS : 0)));
    encode_varint(out, history->restore_id);
    const bool has_history = history->restore_phase > 0 || hold_count > 0 || role.backup_id ||
                             (with_feeds && has_feeds(history));
    encode_varint(out, has_history ? history->permitted_ts : 0);
    encode_varint(out, history->origin_shift);
    encode_varint(out, ahead_ts);
    role_record_encode(out, &role);
    placement_reopenings_encode(out, &history->reopenings);
    if (with_feeds) encode_settings_and_feeds(out, state);
    for (uint32_t i = 0; i < hold_count; i++)
        encode_hold(out, *holds[i], until_ts);
}

static bool next_feed(struct decoder *feeds, struct history_hold *ret_hold) {
    return decoder_left(feeds) > 0 && history_hold_decode(feeds, ret_hold);
}

static void decode_settings_and_feeds(struct decoder *in, struct placement_role_copy *copy) {
    copy->stamps = placement_stamps_decode(in);
    if (placement_stamps_highest(&copy->stamps) >= TS_MAX) in->failed = true;
    for (uint32_t i = 0; i < PLACEMENT_STAMPED_SETTINGS; i++) {
        copy->settings[i] = decode_bytes(in);
        if (copy->settings[i].len > PLACEMENT_SETTING_BYTES_MAX) in->failed = true;
    }
    copy->feeds = decode_bytes(in);
    struct decoder feeds = decoder_make(copy->feeds);
    for (struct history_hold hold; next_feed(&feeds, &hold);)
        if (hold.kind != HISTORY_HOLD_FEED || copy->permitted_ts == 0) in->failed = true;
    if (!decoder_finished(&feeds)) in->failed = true;
}

static uint64_t highest_ts(const struct placement_role_copy *copy) {
    uint64_t ts = max_u64(copy->phase.number, max_u64(copy->role.begun_ts, copy->permitted_ts));
    ts = max_u64(ts, copy->ahead_ts);
    for (uint32_t i = 0; i < copy->hold_count; i++)
        ts = max_u64(ts, max_u64(copy->holds[i].ts, noted_ts(&copy->holds[i])));
    struct decoder feeds = decoder_make(copy->feeds);
    for (struct history_hold hold; next_feed(&feeds, &hold);)
        ts = max_u64(ts, hold.ts);
    return ts;
}

static bool is_sound(const struct placement_role_copy *copy) {
    const struct role_record *role = &copy->role;
    const bool has_role =
        role->role != CLUSTER_PRIMARY || copy->origin_shift || copy->reopenings.count > 0;
    return copy->phase.role == role->role && role->begun_ts >= role->moment_ts &&
           (role->backup_id || !has_role) &&
           (!copy->phase.successor || role->role == CLUSTER_DEMOTED) &&
           (copy->permitted_ts > 0 || (copy->phase.number == 0 && copy->hold_count == 0)) &&
           highest_ts(copy) < TS_MAX;
}

bool placement_role_copy_decode(struct slice bytes, struct placement_role_copy *ret_copy) {
    struct decoder in = decoder_make(bytes);
    struct placement_role_copy copy = {.phase = cluster_phase_decode(&in)};
    const uint8_t format = decode_u8(&in);
    const uint32_t version = format & ~WITH_FEEDS;
    if (version != VERSION && version != VERSION_WITH_REOPENINGS) return false;
    copy.restore_id = decode_varint(&in);
    copy.permitted_ts = decode_varint(&in);
    copy.origin_shift = decode_varint(&in);
    copy.ahead_ts = decode_varint(&in);
    role_record_decode(&in, &copy.role);
    if (version == VERSION_WITH_REOPENINGS) placement_reopenings_decode(&in, &copy.reopenings);
    if (format & WITH_FEEDS) decode_settings_and_feeds(&in, &copy);
    while (!in.failed && decoder_left(&in) > 0 && copy.hold_count < PLACEMENT_ROLE_COPY_HOLDS_MAX) {
        struct history_hold *hold = &copy.holds[copy.hold_count++];
        if (!history_hold_decode(&in, hold) || !hold->kind || !is_of_backup(hold)) return false;
    }
    if (!decoder_finished(&in) || !is_sound(&copy)) return false;
    *ret_copy = copy;
    return true;
}

/* ---- adopting ---- */

uint64_t placement_role_copy_floor_ts(const struct placement_role_copy *copy) {
    const uint64_t near_ts = max_u64(copy->phase.number, copy->role.moment_ts);
    return max_u64(highest_ts(copy) + 1, max_u64(near_ts, copy->ahead_ts) + MARGIN_TS);
}

static void adopt_role(struct placement_history *history, const struct placement_role_copy *copy) {
    if (history->restore_id != copy->restore_id || history->role.role == CLUSTER_STANDBY)
        placement_history_end_holds(history, PLACEMENT_SINCE_ROLE_COPIES);
    if (copy->role.role == CLUSTER_STANDBY)
        history->permitted_ts = min_u64(history->permitted_ts, copy->permitted_ts);
    history->restore_phase = copy->phase.number;
    history->restore_id = copy->restore_id;
    history->role = copy->role;
    history->successor = copy->phase.successor;
    history->origin_shift = copy->origin_shift;
    history->reopenings = copy->reopenings;
}

/* Once a follower has spoken, it may be applying older increments again, which must reach their
 * end: they put back earlier records of requests. */
static void adopt_moment(struct role_record *own, const struct role_record *copied) {
    if (own->role != CLUSTER_STANDBY || own->beats > 0 || copied->moment_ts <= own->moment_ts)
        return;
    own->moment_ts = copied->moment_ts;
    own->manifest = copied->manifest;
}

static bool is_newer(const struct history_hold *copied, const struct history_hold *own) {
    if (!own) return true;
    if (copied->generation != own->generation) return copied->generation > own->generation;
    if (own->state != HISTORY_HOLD_ACTIVE) return false;
    if (copied->state != HISTORY_HOLD_ACTIVE) return true;
    if (copied->kind == HISTORY_HOLD_FEED)
        return copied->progress_ts > own->progress_ts ||
               (copied->progress_ts == own->progress_ts && history_hold_is_broken_feed(copied));
    return noted_ts(copied) > noted_ts(own);
}

static bool has_backup(const struct placement_role_copy *copy, struct slice name) {
    for (uint32_t i = 0; i < copy->hold_count; i++)
        if (slice_equal(copy->holds[i].name, name)) return true;
    return false;
}

/* A copy that knows of a later drop has all backups that began before it and are left. */
static void adopt_drops(struct placement_state *state, const struct placement_role_copy *copy) {
    struct placement_history *history = &state->history;
    if (copy->stamps.drop <= state->stamps.drop ||
        copy->hold_count == PLACEMENT_ROLE_COPY_HOLDS_MAX)
        return;
    for (uint32_t i = history->hold_count; i-- > 0;) {
        struct history_hold *hold = &history->holds[i];
        if (is_of_backup(hold) && hold->owner < copy->stamps.drop && !has_backup(copy, hold->name))
            placement_history_erase(history, hold);
    }
}

/* A copy from before the last drop may have the hold that was dropped. */
static void adopt_holds(struct placement_state *state, const struct placement_role_copy *copy) {
    const bool heeds_drops = state->range_version >= PLACEMENT_SINCE_COPIED_BACKUPS;
    if (heeds_drops) adopt_drops(state, copy);
    for (uint32_t i = 0; i < copy->hold_count; i++) {
        struct history_hold hold = copy->holds[i];
        hold.moved_ts = state->timestamp_bound;
        const struct history_hold *own = placement_history_find(&state->history, hold.name);
        if (heeds_drops && !own && copy->stamps.drop < state->stamps.drop) continue;
        if (is_newer(&hold, own)) placement_history_adopt(&state->history, &hold);
    }
}

/* A copy from before the last drop may have the feed that was dropped. With a later phase, the
 * state's own feeds have ended. A feed whose history is gone must still keep its name. */
static void adopt_feeds(struct placement_state *state, const struct placement_role_copy *copy,
                        bool has_later_phase) {
    struct placement_history *history = &state->history;
    struct decoder feeds = decoder_make(copy->feeds);
    for (struct history_hold hold; next_feed(&feeds, &hold);) {
        const struct history_hold *own = placement_history_find(history, hold.name);
        const bool is_news = own ? is_newer(&hold, own) : copy->stamps.drop >= state->stamps.drop;
        hold.moved_ts = state->timestamp_bound;
        if (hold.state == HISTORY_HOLD_ACTIVE && hold.ts < history->permitted_ts)
            hold.state = HISTORY_HOLD_EXPIRED;
        if (is_news || has_later_phase) placement_history_adopt(history, &hold);
    }
    state->stamps.drop = max_u64(state->stamps.drop, copy->stamps.drop);
}

static void adopt_settings(struct placement_state *state, const struct placement_role_copy *copy) {
    for (uint32_t i = 0; i < PLACEMENT_STAMPED_SETTINGS; i++)
        if (copy->stamps.settings[i] > state->stamps.settings[i] &&
            placement_options_set(&state->options, placement_stamped_setting(i),
                                  copy->settings[i]) == STATUS_OK)
            state->stamps.settings[i] = copy->stamps.settings[i];
}

void placement_role_copy_adopt(struct placement_state *state,
                               const struct placement_role_copy *copy) {
    struct placement_history *history = &state->history;
    if (copy->phase.number < history->restore_phase) return;
    const struct role_record before = history->role;
    state->timestamp_bound = max_u64(state->timestamp_bound, placement_role_copy_floor_ts(copy));
    if (history->permitted_ts == 0) history->permitted_ts = copy->permitted_ts;
    const bool has_later_phase = copy->phase.number > history->restore_phase;
    if (has_later_phase)
        adopt_role(history, copy);
    else if (!placement_history_restoring(history))
        adopt_moment(&history->role, &copy->role);
    /* The lost placement may have begun increments that the copy does not know. */
    if (history->role.role == CLUSTER_STANDBY && history->role.moment_ts != before.moment_ts)
        history->role.begun_ts = state->timestamp_bound;
    history->role.begun_ts = max_u64(history->role.begun_ts, before.begun_ts);
    /* A cluster's first continuous backup does not raise its phase. */
    if (!history->role.backup_id && copy->permitted_ts > 0 &&
        state->range_version >= PLACEMENT_SINCE_DRILLS)
        history->role.backup_id = copy->role.backup_id;
    adopt_holds(state, copy);
    adopt_feeds(state, copy, has_later_phase);
    adopt_settings(state, copy);
    ASSERT(placement_history_valid(history));
}
