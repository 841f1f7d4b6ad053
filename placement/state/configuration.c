#include "placement/state/configuration.h"

#include "base/assert.h"
#include "placement/state/policy.h"
#include "placement/state/settings.h"
#include "placement/state/versions.h"

/* Kept splits and verdicts are about this cluster's ranges and nodes, so no other gets them. */
static void encode_shared_options(struct buf *out, const struct placement_option_set *options) {
    struct placement_setting settings[PLACEMENT_SETTINGS_MAX];
    struct placement_option_set shared = *options; /* borrows */
    shared.splits = (struct placement_kept_splits){0};
    shared.settings = settings;
    shared.setting_count = 0;
    ASSERT_CMP(options->setting_count, <=, PLACEMENT_SETTINGS_MAX);
    for (uint32_t i = 0; i < options->setting_count; i++)
        if (!slice_equal(slice_from_buf(&options->settings[i].key), PLACEMENT_VERDICTS_KEY))
            settings[shared.setting_count++] = options->settings[i];
    placement_options_encode(out, &shared);
}

void placement_configuration_encode(struct buf *out, const struct placement_state *state,
                                    struct slice policy) {
    encode_bytes(out, policy);
    encode_shared_options(out, &state->options);
    for (uint32_t i = 0; i < state->history.hold_count; i++)
        if (state->history.holds[i].kind == HISTORY_HOLD_FEED)
            encode_bytes(out, state->history.holds[i].name);
}

void placement_configuration_add_handover(struct buf *out, const struct placement_state *state) {
    encode_bytes(out, SLICE_EMPTY);
    encode_u64(out, state->cluster_id ^ state->history.origin_shift);
    for (uint32_t i = 0; i < state->history.hold_count; i++)
        if (state->history.holds[i].kind == HISTORY_HOLD_FEED)
            history_hold_encode(out, &state->history.holds[i]);
}

void placement_configuration_done(struct placement_configuration *configuration) {
    access_policy_unref(configuration->policy);
    placement_options_done(&configuration->options);
}

/* ---- users and roles ---- */

/* The cluster's own users, retired names and roles stay as they are. But every cluster has root and
 * monitor, and their passwords have to come back too. */
static bool is_adopted(const struct access_policy *own, const struct access_row *row) {
    if (row->kind == ACCESS_ROW_AUDIT) return true;
    if (access_row_is_of_user(row->kind) &&
        access_rows_of(own, ACCESS_ROW_REMOVED, row->name).count > 0)
        return false;
    if (row->kind == ACCESS_ROW_USER) return access_verifier_of(own, row->name).len == 0;
    enum access_row_kind kind =
        access_row_is_of_user(row->kind) ? ACCESS_ROW_USER : ACCESS_ROW_ROLE;
    return access_rows_of(own, kind, row->name).count == 0;
}

/* False: a row does not fit beside the cluster's own. */
static bool merge_part(struct placement_configuration *merged, const struct access_policy *own,
                       const struct access_policy *lost, uint32_t part) {
    if (merged->follows || access_rows_in_part(own, part).count == 0) {
        access_policy_copy_part(&merged->policy, lost, part);
        return true;
    }
    const struct access_rows rows = access_rows_in_part(lost, part);
    for (size_t i = 0; i < rows.count; i++)
        if (is_adopted(own, &rows.items[i]) && !access_policy_put(&merged->policy, &rows.items[i]))
            return false;
    return true;
}

/* The merged settings decide on the size: the operator's consent comes back with them. */
static enum status merge_policies(struct placement_configuration *merged,
                                  const struct placement_state *state, struct slice bytes) {
    struct access_policy *own = placement_state_policy(state);
    struct access_policy *lost = NULL;
    const bool is_page = bytes.data[0] == PLACEMENT_CONFIGURATION_OF_PARTS;
    enum status status = is_page
                             ? access_parts_decode(slice_make(bytes.data + 1, bytes.len - 1), &lost)
                             : access_policy_decode(bytes, &lost);
    merged->policy = access_policy_ref(own);
    for (uint32_t part = 0; !status && part < ACCESS_PARTS; part++) {
        if (is_page) part = access_next_part(lost, part, 0);
        if (part < ACCESS_PARTS && !merge_part(merged, own, lost, part)) status = STATUS_CORRUPTION;
    }
    access_policy_unref(lost);
    access_policy_unref(own);
    if (!access_has_user(merged->policy, SLICE_LITERAL(ACCESS_ROOT))) status = STATUS_CORRUPTION;
    const struct placement_policy_size size =
        placement_policy_size(&(struct placement_state){.range_version = state->range_version,
                                                        .options = merged->options,
                                                        .policy = merged->policy});
    return !status && size.bytes > size.bytes_max ? STATUS_TOO_LARGE : status;
}

/* ---- settings and rules ---- */

/* Adds the settings that `into` lacks, and the rules and isolated prefixes that overlap none of its
 * own. */
static enum status add_options(struct placement_option_set *into,
                               const struct placement_option_set *from) {
    for (uint32_t i = 0; i < from->setting_count; i++) {
        struct slice key = slice_from_buf(&from->settings[i].key);
        if (placement_options_get(into, key).len == 0 &&
            placement_options_set(into, key, slice_from_buf(&from->settings[i].value)))
            return STATUS_TOO_LARGE;
    }
    for (uint32_t i = 0; i < from->rule_count; i++) {
        const struct placement_rule *rule = &from->rules[i].rule;
        if (!placement_options_rule(into, rule->start) &&
            placement_options_set_rule(into, rule) == STATUS_TOO_LARGE)
            return STATUS_TOO_LARGE;
    }
    for (uint32_t i = 0; i < from->isolations.count; i++) {
        const struct slice prefix = slice_from_buf(&from->isolations.items[i].prefix);
        if (placement_isolations_add(&into->isolations, prefix) == STATUS_TOO_LARGE)
            return STATUS_TOO_LARGE;
    }
    return STATUS_OK;
}

/* With a shorter window, for one, a standby would forget requests that clients may still retry. */
static enum status follow_settings(struct placement_option_set *into,
                                   const struct placement_option_set *from) {
    static const char *const names[] = {"request-window", "retention", SETTING_LARGE_POLICY,
                                        SETTING_SPREAD_LEASES};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        const struct slice key = slice_from_text(names[i]);
        if (placement_options_set(into, key, placement_options_get(from, key)))
            return STATUS_TOO_LARGE;
    }
    return STATUS_OK;
}

static enum status merge_options(struct placement_configuration *merged,
                                 const struct placement_state *state,
                                 struct placement_option_set *lost) {
    /* This setting names a member of the lost placement. */
    enum status status = placement_options_set(lost, SLICE_LITERAL(SETTING_KEEP_LEAD), SLICE_EMPTY);
    if (!status) status = add_options(&merged->options, &state->options);
    if (!status && (!merged->follows || placement_history_restoring(&state->history)))
        status = add_options(&merged->options, lost);
    if (!status && merged->follows) status = follow_settings(&merged->options, lost);
    /* Nothing reads this setting, but members of every release must reach the same state. */
    if (!status && merged->follows && state->range_version >= PLACEMENT_SINCE_SAFEGUARDS) {
        const struct slice key = SLICE_LITERAL(SETTING_SAFEGUARDS);
        status = placement_options_set(&merged->options, key, placement_options_get(lost, key));
    }
    return status;
}

static void decode_handover(struct decoder *in, struct placement_configuration *merged) {
    merged->origin_id = decode_u64(in);
    merged->handed = slice_make(in->at, decoder_left(in));
    struct history_hold hold;
    while (decoder_left(in) > 0 && history_hold_decode(in, &hold))
        if (hold.kind != HISTORY_HOLD_FEED) in->failed = true;
    if (!merged->follows || !merged->origin_id) in->failed = true;
}

static void decode_feeds(struct decoder *in, struct placement_configuration *merged) {
    while (!in->failed && decoder_left(in) > 0) {
        const struct slice name = decode_bytes(in);
        if (name.len == 0)
            decode_handover(in, merged);
        else if (merged->feed_count < HISTORY_HOLDS_MAX)
            merged->feeds[merged->feed_count++] = name;
        else
            in->failed = true;
    }
}

enum status placement_configuration_merge(struct placement_configuration *merged,
                                          const struct placement_state *state, struct slice bytes,
                                          struct buf *why) {
    struct placement_option_set lost = {0};
    struct decoder in = decoder_make(bytes);
    struct slice policy = SLICE_EMPTY;
    if (bytes.len > 0) {
        policy = decode_bytes(&in);
        placement_options_decode(&in, &lost);
    }
    decode_feeds(&in, merged);
    enum status status = decoder_finished(&in) ? STATUS_OK : STATUS_CORRUPTION;
    if (!status) status = merge_options(merged, state, &lost);
    if (!status && policy.len > 0) status = merge_policies(merged, state, policy);
    if (status)
        buf_printf(why, "the backup's users, roles, rules and settings %s",
                   status == STATUS_TOO_LARGE ? "do not fit beside this cluster's: remove some "
                                                "first, or see the setting " SETTING_LARGE_POLICY
                                              : "are damaged");
    placement_options_done(&lost);
    return status;
}

/* ---- adopting ---- */

/* As a dropped feed, at a timestamp that nobody can acquire. A table that the new cluster's own
 * holds have filled refuses the name, but then it refuses a new feed too. */
static void reserve_feed(struct placement_history *history, struct slice name) {
    const struct placement_control control = {
        .request = {.op = CONTROL_ACQUIRE,
                    .hold = {.name = name, .kind = HISTORY_HOLD_FEED, .owner = 1}},
        .now_ts = history->permitted_ts};
    struct buf why = {0};
    if (!placement_history_find(history, name) &&
        placement_history_apply(history, &control, CLUSTER_VERSION_NEWEST, &why) == STATUS_OK) {
        struct history_hold *hold = placement_history_find(history, name);
        hold->state = HISTORY_HOLD_RELEASED;
        hold->ts = 0;
    }
    buf_done(&why);
}

/* A standby has no feeds of its own, so these are those that its primary had before. */
static void forget_feeds(struct placement_state *state) {
    struct placement_history *history = &state->history;
    const bool takes_handovers = state->range_version >= PLACEMENT_SINCE_SEAMLESS_SWITCHES;
    for (uint32_t i = history->hold_count; i-- > 0;) {
        struct history_hold *hold = &history->holds[i];
        if (takes_handovers ? hold->kind == HISTORY_HOLD_FEED : history_hold_is_dropped_feed(hold))
            placement_history_erase(history, hold);
    }
    history->origin_shift = 0;
}

/* A feed whose history the standby lacks is left out, and so counts as dropped. */
static void take_handover(const struct placement_configuration *merged,
                          struct placement_state *state) {
    struct decoder in = decoder_make(merged->handed);
    struct history_hold hold;
    state->history.origin_shift = state->cluster_id ^ merged->origin_id;
    while (decoder_left(&in) > 0 && history_hold_decode(&in, &hold))
        if (hold.ts >= state->history.permitted_ts) placement_history_adopt(&state->history, &hold);
}

void placement_configuration_adopt(struct placement_configuration *merged,
                                   struct placement_state *state) {
    if (merged->follows) forget_feeds(state);
    if (merged->origin_id && state->history.role.role == CLUSTER_STANDBY)
        take_handover(merged, state);
    for (uint32_t i = 0; i < merged->feed_count; i++)
        reserve_feed(&state->history, merged->feeds[i]);
    merged->options.splits = state->options.splits;
    state->options.splits = (struct placement_kept_splits){0};
    placement_options_done(&state->options);
    state->options = merged->options;
    merged->options = (struct placement_option_set){0};
    if (!merged->policy) return;
    access_policy_unref(state->policy);
    state->policy = access_policy_ref(merged->policy);
}
