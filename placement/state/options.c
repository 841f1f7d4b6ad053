/* Keeping what people have set in order. */
#include "placement/state/options.h"

#include "base/assert.h"
#include "base/memory.h"

void placement_options_done(struct placement_option_set *options) {
    for (uint32_t i = 0; i < options->setting_count; i++) {
        buf_done(&options->settings[i].key);
        buf_done(&options->settings[i].value);
    }
    for (uint32_t i = 0; i < options->rule_count; i++)
        buf_done(&options->rules[i].bytes);
    memory_free(options->settings);
    memory_free(options->rules);
    placement_isolations_done(&options->isolations);
    placement_kept_splits_done(&options->splits);
    *options = (struct placement_option_set){0};
}

/* ---- settings ---- */

/* Where the key is, or would be. */
static uint32_t setting_at(const struct placement_option_set *options, struct slice key) {
    uint32_t at = 0;
    while (at < options->setting_count &&
           slice_compare(slice_from_buf(&options->settings[at].key), key) < 0)
        at++;
    return at;
}

static bool has_setting(const struct placement_option_set *options, uint32_t at, struct slice key) {
    return at < options->setting_count &&
           slice_equal(slice_from_buf(&options->settings[at].key), key);
}

struct slice placement_options_get(const struct placement_option_set *options, struct slice key) {
    uint32_t at = setting_at(options, key);
    return has_setting(options, at, key) ? slice_from_buf(&options->settings[at].value)
                                         : SLICE_EMPTY;
}

static void remove_setting(struct placement_option_set *options, uint32_t at) {
    buf_done(&options->settings[at].key);
    buf_done(&options->settings[at].value);
    options->setting_count--;
    memmove(&options->settings[at], &options->settings[at + 1],
            (options->setting_count - at) * sizeof(*options->settings));
}

enum status placement_options_set(struct placement_option_set *options, struct slice key,
                                  struct slice value) {
    uint32_t at = setting_at(options, key);
    bool there = has_setting(options, at, key);
    if (there && !value.len) remove_setting(options, at);
    if (!value.len) return STATUS_OK;
    if (!there) {
        if (options->setting_count == PLACEMENT_SETTINGS_MAX) return STATUS_TOO_LARGE;
        options->settings = memory_realloc(options->settings, (options->setting_count + 1) *
                                                                  sizeof(*options->settings));
        memmove(&options->settings[at + 1], &options->settings[at],
                (options->setting_count - at) * sizeof(*options->settings));
        options->settings[at] = (struct placement_setting){.key = buf_from_slice(key)};
        options->setting_count++;
    }
    buf_assign(&options->settings[at].value, value);
    return STATUS_OK;
}

/* ---- rules ---- */

static uint32_t rule_at(const struct placement_option_set *options, struct slice start) {
    uint32_t at = 0;
    while (at < options->rule_count && slice_compare(options->rules[at].rule.start, start) < 0)
        at++;
    return at;
}

static bool has_rule(const struct placement_option_set *options, uint32_t at, struct slice start) {
    return at < options->rule_count && slice_equal(options->rules[at].rule.start, start);
}

static bool ends_by(const struct placement_rule *rule, struct slice key) {
    return rule->end.len && slice_compare(rule->end, key) <= 0;
}

const struct placement_rule *placement_options_rule(const struct placement_option_set *options,
                                                    struct slice start) {
    uint32_t at = rule_at(options, start);
    if (!has_rule(options, at, start)) {
        if (at == 0) return NULL;
        at--;
    }
    const struct placement_rule *rule = &options->rules[at].rule;
    return ends_by(rule, start) ? NULL : rule;
}

struct slice placement_options_border(const struct placement_option_set *options,
                                      struct slice start, struct slice end) {
    const struct placement_rule *rule = placement_options_rule(options, start);
    uint32_t next = rule_at(options, start);
    struct slice border = SLICE_EMPTY;
    if (rule)
        border = rule->end;
    else if (next < options->rule_count)
        border = options->rules[next].rule.start;
    const struct slice isolated = placement_isolations_border(&options->isolations, start);
    if (isolated.len > 0 && (border.len == 0 || slice_compare(isolated, border) < 0))
        border = isolated;
    return end.len == 0 || slice_compare(border, end) < 0 ? border : SLICE_EMPTY;
}

uint32_t placement_options_replicas_max(const struct placement_option_set *options,
                                        uint32_t factor) {
    uint32_t most = 0;
    bool has_gap = options->rule_count == 0;
    struct slice end = SLICE_EMPTY;
    for (uint32_t i = 0; i < options->rule_count; i++) {
        const struct placement_rule *rule = &options->rules[i].rule;
        if (rule->replicas > most) most = rule->replicas;
        if (!slice_equal(rule->start, end)) has_gap = true;
        end = rule->end;
    }
    return (has_gap || end.len > 0) && factor > most ? factor : most;
}

uint32_t placement_options_replicas(const struct placement_option_set *options, uint32_t factor,
                                    struct slice start, struct slice end) {
    bool has_own_rows = end.len == 0 || end.len > PLACEMENT_KEY_BYTES_MAX;
    /* A range with a border is split first, so that its left part is not copied in vain. */
    if (has_own_rows && placement_options_border(options, start, end).len == 0)
        return placement_options_replicas_max(options, factor);
    const struct placement_rule *rule = placement_options_rule(options, start);
    return rule ? rule->replicas : factor;
}

static void keep_rule(struct placement_kept_rule *kept, const struct placement_rule *rule) {
    struct buf bytes = {0};
    placement_rule_encode(&bytes, rule);
    buf_done(&kept->bytes);
    kept->bytes = bytes;
    struct decoder in = decoder_make(slice_from_buf(&bytes));
    placement_rule_decode(&in, &kept->rule);
    ASSERT(decoder_finished(&in));
}

static void remove_rule(struct placement_option_set *options, uint32_t at) {
    buf_done(&options->rules[at].bytes);
    options->rule_count--;
    memmove(&options->rules[at], &options->rules[at + 1],
            (options->rule_count - at) * sizeof(*options->rules));
}

enum status placement_options_set_rule(struct placement_option_set *options,
                                       const struct placement_rule *rule) {
    uint32_t at = rule_at(options, rule->start);
    bool there = has_rule(options, at, rule->start);
    if (rule->replicas == 0) {
        if (!there) return STATUS_MISMATCH;
        remove_rule(options, at);
        return STATUS_OK;
    }
    uint32_t next = there ? at + 1 : at;
    if ((at > 0 && !ends_by(&options->rules[at - 1].rule, rule->start)) ||
        (next < options->rule_count && !ends_by(rule, options->rules[next].rule.start)))
        return STATUS_MISMATCH;
    if (!there) {
        if (options->rule_count == PLACEMENT_RULES_MAX) return STATUS_TOO_LARGE;
        options->rules =
            memory_realloc(options->rules, (options->rule_count + 1) * sizeof(*options->rules));
        memmove(&options->rules[at + 1], &options->rules[at],
                (options->rule_count - at) * sizeof(*options->rules));
        options->rules[at] = (struct placement_kept_rule){0};
        options->rule_count++;
    }
    keep_rule(&options->rules[at], rule);
    return STATUS_OK;
}

enum status placement_options_set_rule_within(struct placement_option_set *options,
                                              const struct placement_rule *rule) {
    const struct placement_rule *found = placement_options_rule(options, rule->start);
    ASSERT_CMP(rule->replicas, >, 0);
    if (!found || (found->end.len > 0 && !ends_by(rule, found->end))) return STATUS_MISMATCH;
    const bool has_before = !slice_equal(found->start, rule->start);
    const bool has_after = !slice_equal(found->end, rule->end);
    if (options->rule_count + has_before + has_after > PLACEMENT_RULES_MAX) return STATUS_TOO_LARGE;
    struct placement_kept_rule outer = {0};
    keep_rule(&outer, found);
    struct placement_rule before = outer.rule;
    struct placement_rule after = outer.rule;
    before.end = rule->start;
    after.start = rule->end;
    if (has_before) ASSERT(placement_options_set_rule(options, &before) == STATUS_OK);
    ASSERT(placement_options_set_rule(options, rule) == STATUS_OK);
    if (has_after) ASSERT(placement_options_set_rule(options, &after) == STATUS_OK);
    buf_done(&outer.bytes);
    return STATUS_OK;
}

/* ---- bytes ---- */

#define FOLLOWERS_ONLY UINT64_C(64)
_Static_assert(PLACEMENT_REPLICAS_MAX < FOLLOWERS_ONLY, "the flag is no count");
#define HAS_ISOLATIONS UINT64_C(512)
_Static_assert(PLACEMENT_RULES_MAX < HAS_ISOLATIONS, "nor is this one");
#define HAS_SPLITS UINT64_C(1024)

void placement_rule_encode(struct buf *out, const struct placement_rule *rule) {
    encode_bytes(out, rule->start);
    encode_bytes(out, rule->end);
    encode_varint(out, rule->replicas | (rule->followers_only ? FOLLOWERS_ONLY : 0));
    encode_bytes(out, rule->spread_over);
    encode_bytes(out, rule->replicas_in);
    encode_bytes(out, rule->leader_in);
}

void placement_rule_decode(struct decoder *in, struct placement_rule *ret_rule) {
    struct placement_rule rule = {.start = decode_bytes(in), .end = decode_bytes(in)};
    uint64_t replicas = decode_varint(in);
    rule.followers_only = (replicas & FOLLOWERS_ONLY) != 0;
    replicas &= ~FOLLOWERS_ONLY;
    rule.spread_over = decode_bytes(in);
    rule.replicas_in = decode_bytes(in);
    rule.leader_in = decode_bytes(in);
    if (rule.start.len > PLACEMENT_KEY_BYTES_MAX || rule.end.len > PLACEMENT_KEY_BYTES_MAX ||
        (rule.end.len && slice_compare(rule.start, rule.end) >= 0) ||
        replicas > PLACEMENT_REPLICAS_MAX || rule.spread_over.len > PLACEMENT_LABELS_BYTES_MAX ||
        rule.replicas_in.len > PLACEMENT_LABELS_BYTES_MAX ||
        rule.leader_in.len > PLACEMENT_LABELS_BYTES_MAX)
        in->failed = true;
    rule.replicas = (uint32_t)replicas;
    *ret_rule = rule;
}

void placement_options_encode(struct buf *out, const struct placement_option_set *options) {
    encode_varint(out, options->setting_count);
    for (uint32_t i = 0; i < options->setting_count; i++) {
        encode_bytes(out, slice_from_buf(&options->settings[i].key));
        encode_bytes(out, slice_from_buf(&options->settings[i].value));
    }
    const bool has_isolations = options->isolations.count > 0;
    const bool has_splits = options->splits.count > 0;
    encode_varint(out, options->rule_count | (has_isolations ? HAS_ISOLATIONS : 0) |
                           (has_splits ? HAS_SPLITS : 0));
    for (uint32_t i = 0; i < options->rule_count; i++)
        buf_append(out, slice_from_buf(&options->rules[i].bytes));
    if (has_isolations) placement_isolations_encode(out, &options->isolations);
    if (has_splits) placement_kept_splits_encode(out, &options->splits);
}

/* What goes in here one by one is in order then. */
void placement_options_decode(struct decoder *in, struct placement_option_set *options) {
    uint64_t settings = decode_varint(in);
    for (uint64_t i = 0; i < settings && !in->failed; i++) {
        struct slice key = decode_bytes(in), value = decode_bytes(in);
        if (!key.len || !value.len || has_setting(options, setting_at(options, key), key) ||
            placement_options_set(options, key, value))
            in->failed = true;
    }
    uint64_t rules = decode_varint(in);
    for (uint64_t i = 0; i < (rules & ~(HAS_ISOLATIONS | HAS_SPLITS)) && !in->failed; i++) {
        struct placement_rule rule;
        placement_rule_decode(in, &rule);
        if (in->failed || !rule.replicas ||
            has_rule(options, rule_at(options, rule.start), rule.start) ||
            placement_options_set_rule(options, &rule))
            in->failed = true;
    }
    if (rules & HAS_ISOLATIONS) placement_isolations_decode(in, &options->isolations);
    if (rules & HAS_SPLITS) placement_kept_splits_decode(in, &options->splits);
}

void placement_options_check(const struct placement_option_set *options) {
    for (uint32_t i = 0; i < options->setting_count; i++) {
        ASSERT(options->settings[i].key.len && options->settings[i].value.len);
        if (i)
            ASSERT(slice_compare(slice_from_buf(&options->settings[i - 1].key),
                                 slice_from_buf(&options->settings[i].key)) < 0);
    }
    for (uint32_t i = 0; i < options->rule_count; i++) {
        ASSERT_CMP(options->rules[i].rule.replicas, >, 0);
        if (i) ASSERT(ends_by(&options->rules[i - 1].rule, options->rules[i].rule.start));
    }
    placement_isolations_check(&options->isolations);
}
