#include "placement/state/restoring.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "placement/state/policy.h"
#include "placement/state/settings.h"

/* ---- adopting a configuration ---- */

struct configuration {
    struct access_policy *policy; /* NULL: the cluster's own stays */
    struct placement_option_set options;
    struct slice feeds[HISTORY_HOLDS_MAX]; /* the names of their holds, borrowed */
    uint32_t feed_count;
};

void placement_configuration_encode(struct buf *out, const struct placement_state *state,
                                    struct slice policy) {
    encode_bytes(out, policy);
    placement_options_encode(out, &state->options);
    for (uint32_t i = 0; i < state->history.hold_count; i++)
        if (state->history.holds[i].kind == HISTORY_HOLD_FEED)
            encode_bytes(out, state->history.holds[i].name);
}

static void configuration_done(struct configuration *configuration) {
    access_policy_unref(configuration->policy);
    placement_options_done(&configuration->options);
}

/* The cluster's own users and roles stay as they are. But every cluster has root and monitor, and
 * their passwords have to come back too. */
static bool is_adopted(const struct access_policy *own, const struct access_row *row) {
    if (row->kind == ACCESS_ROW_AUDIT) return true;
    if (row->kind == ACCESS_ROW_USER) return access_verifier_of(own, row->name).len == 0;
    enum access_row_kind kind =
        access_row_is_of_user(row->kind) ? ACCESS_ROW_USER : ACCESS_ROW_ROLE;
    return access_rows_of(own, kind, row->name).count == 0;
}

/* The merged settings decide on the size: the operator's consent comes back with them. */
static enum status merge_policies(const struct placement_state *state, struct slice lost_bytes,
                                  struct configuration *merged) {
    struct access_policy *own = placement_state_policy(state), *lost = NULL;
    enum status status =
        lost_bytes.data[0] == PLACEMENT_CONFIGURATION_OF_PARTS
            ? access_parts_decode(slice_make(lost_bytes.data + 1, lost_bytes.len - 1), &lost)
            : access_policy_decode(lost_bytes, &lost);
    size_t count;
    struct access_row *rows = access_rows_list(lost, 0, SLICE_EMPTY, &count);
    merged->policy = access_policy_ref(own);
    for (size_t i = 0; !status && i < count; i++)
        if (is_adopted(own, &rows[i]) && !access_policy_put(&merged->policy, &rows[i]))
            status = STATUS_CORRUPTION;
    memory_free(rows);
    access_policy_unref(lost);
    access_policy_unref(own);
    const struct placement_policy_size size =
        placement_policy_size(&(struct placement_state){.range_version = state->range_version,
                                                        .options = merged->options,
                                                        .policy = merged->policy});
    return !status && size.bytes > size.bytes_max ? STATUS_TOO_LARGE : status;
}

/* Adds the settings that `into` lacks, and the rules that overlap none of its own. */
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
    return STATUS_OK;
}

/* Into a zeroed `merged`, which the caller frees also after a failure. */
static enum status merge(const struct placement_state *state, struct slice lost_bytes,
                         struct configuration *merged, struct buf *why) {
    struct placement_option_set lost = {0};
    struct decoder in = decoder_make(lost_bytes);
    struct slice policy = SLICE_EMPTY;
    if (lost_bytes.len > 0) {
        policy = decode_bytes(&in);
        placement_options_decode(&in, &lost);
    }
    while (!in.failed && !decoder_finished(&in) && merged->feed_count < HISTORY_HOLDS_MAX)
        merged->feeds[merged->feed_count++] = decode_bytes(&in);
    enum status status = decoder_finished(&in) ? STATUS_OK : STATUS_CORRUPTION;
    /* This setting names a member of the lost placement. */
    if (!status)
        status = placement_options_set(&lost, SLICE_LITERAL(SETTING_KEEP_LEAD), SLICE_EMPTY);
    if (!status) status = add_options(&merged->options, &state->options);
    if (!status) status = add_options(&merged->options, &lost);
    if (!status && policy.len > 0) status = merge_policies(state, policy, merged);
    if (status)
        buf_printf(why, "the backup's users, roles, rules and settings %s",
                   status == STATUS_TOO_LARGE ? "do not fit beside this cluster's: remove some "
                                                "first, or see the setting " SETTING_LARGE_POLICY
                                              : "are damaged");
    placement_options_done(&lost);
    return status;
}

static void adopt_take(struct placement_state *state, struct configuration *merged) {
    placement_options_done(&state->options);
    state->options = merged->options;
    if (merged->policy) {
        access_policy_unref(state->policy);
        state->policy = merged->policy;
    }
    *merged = (struct configuration){0};
}

/* ---- the phases ---- */

static enum status begin(struct placement_state *state, const struct placement_control *control,
                         struct buf *why) {
    struct placement_history *history = &state->history;
    bool restoring = placement_history_restoring(history);
    if (restoring != (history->restore_id == control->request.restore_id)) {
        buf_printf(why, restoring ? "a restore of another backup or moment has begun in this "
                                    "cluster: run that one again, or start a new cluster"
                                  : "this restore has finished already");
        return STATUS_EXISTS;
    }
    if (!restoring) history->restore_phase++;
    history->restore_id = control->request.restore_id;
    placement_history_permit(history, (struct placement_permit){.now_ts = control->now_ts});
    state->timestamp_bound = max_u64(state->timestamp_bound, control->request.above_ts);
    return STATUS_OK;
}

/* Imported rows have old versions, which a backup or feed of the empty cluster would miss. */
static void finish(struct placement_history *history, uint64_t now_ts) {
    for (uint32_t i = 0; i < history->hold_count; i++)
        if (!history_hold_is_dropped_feed(&history->holds[i]))
            history->holds[i].state = HISTORY_HOLD_EXPIRED;
    placement_history_permit(history,
                             (struct placement_permit){.now_ts = now_ts, .wanted_ts = now_ts});
    history->restore_phase++;
}

/* As a dropped feed, at a timestamp that nobody can acquire. A table that the new cluster's own
 * holds have filled refuses the name, but then it refuses a new feed too. */
static void reserve_feed(struct placement_history *history, struct slice name) {
    const struct placement_control control = {
        .request = {.op = CONTROL_ACQUIRE,
                    .hold = {.name = name, .kind = HISTORY_HOLD_FEED, .owner = 1}},
        .now_ts = history->permitted_ts};
    struct buf why = {0};
    if (!placement_history_find(history, name) &&
        placement_history_apply(history, &control, &why) == STATUS_OK) {
        struct history_hold *hold = placement_history_find(history, name);
        hold->state = HISTORY_HOLD_RELEASED;
        hold->ts = 0;
    }
    buf_done(&why);
}

static enum status end(struct placement_state *state, const struct placement_control *control,
                       struct configuration *merged, struct buf *why) {
    struct placement_history *history = &state->history;
    bool restoring = placement_history_restoring(history);
    bool cancels = control->request.op == CONTROL_RESTORE_CANCEL;
    if (cancels && !restoring) return STATUS_OK;
    if (history->restore_id != control->request.restore_id) {
        buf_printf(why, "this restore has not begun in this cluster");
        return STATUS_MISMATCH;
    }
    if (cancels) {
        history->restore_id = 0;
        history->restore_phase++;
    } else if (restoring && control->request.more_parts) {
        adopt_take(state, merged);
    } else if (restoring) {
        finish(history, control->now_ts);
        if (feature_is_on(FEATURE_RESTORE_MOMENTS, state->range_version))
            history->restore_phase = max_u64(history->restore_phase, control->now_ts / 2 * 2);
        for (uint32_t i = 0; i < merged->feed_count; i++)
            reserve_feed(history, merged->feeds[i]);
        adopt_take(state, merged);
    }
    return STATUS_OK;
}

enum status placement_apply_restore(struct placement_state *state,
                                    const struct placement_control *control, struct buf *why) {
    /* BEGIN merges as well, to refuse before the long part what FINISH would refuse after it. */
    struct configuration merged = {0};
    enum status status = merge(state, control->request.backup, &merged, why);
    if (status == STATUS_OK)
        status = control->request.op == CONTROL_RESTORE_BEGIN ? begin(state, control, why)
                                                              : end(state, control, &merged, why);
    configuration_done(&merged);
    return status;
}
