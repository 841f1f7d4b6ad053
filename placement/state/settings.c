#include "placement/state/settings.h"

#include <inttypes.h>

#include "base/config/quantity.h"
#include "base/numbers.h"
#include "placement/plan/sizes.h"

struct slice placement_settings_chosen_size(const struct placement_option_set *options) {
    struct slice chosen = placement_options_get(options, PLACEMENT_CHOSEN_SIZE_KEY);
    if (chosen.len > 0) return chosen;
    return slice_from_text(setting_named(SLICE_LITERAL(SETTING_RANGE_SIZE))->fallback);
}

struct slice placement_settings_cohesive_size(const struct placement_option_set *options) {
    struct slice chosen = placement_options_get(options, COHESIVE_SIZE_KEY);
    return chosen.len > 0 ? chosen : SLICE_LITERAL(PLAN_RANGE_SIZE_MAX);
}

void placement_settings_read(const struct placement_option_set *options,
                             const struct cluster_settings *defaults,
                             struct placement_settings *ret_settings) {
    struct placement_settings settings = {.values = *defaults};
    settings_set(&settings.values, SLICE_LITERAL(SETTING_RANGE_SIZE),
                 placement_options_get(options, PLACEMENT_CHOSEN_SIZE_KEY));
    for (uint32_t i = 0; i < options->setting_count; i++)
        settings_set(&settings.values, slice_from_buf(&options->settings[i].key),
                     slice_from_buf(&options->settings[i].value));
    struct slice paused = placement_options_get(options, PLACEMENT_PAUSED_KEY);
    settings.values.paused = placement_pauses_decode(paused, defaults->paused).schedulers;
    struct slice levels = placement_options_get(options, SLICE_LITERAL("levels"));
    if (!levels.len) levels = slice_from_text(setting_named(SLICE_LITERAL("levels"))->fallback);
    for (uint32_t i = 0; i < settings.values.levels; i++)
        settings.levels[i] = slice_next_item(&levels);
    *ret_settings = settings;
}

void placement_settings_list(const struct placement_option_set *options, struct buf *list) {
    struct slice chosen = placement_options_get(options, PLACEMENT_CHOSEN_SIZE_KEY);
    if (chosen.len > 0 && !placement_options_get(options, SLICE_LITERAL(SETTING_RANGE_SIZE)).len)
        settings_list_add(list, SLICE_LITERAL(SETTING_RANGE_SIZE), chosen);
    for (uint32_t i = 0; i < options->setting_count; i++) {
        struct slice name = slice_from_buf(&options->settings[i].key);
        const struct setting_row *setting = setting_named(name);
        if (setting && setting->for_nodes)
            settings_list_add(list, name, slice_from_buf(&options->settings[i].value));
    }
}

bool placement_settings_is_turned_on(struct slice key) {
    return slice_equal(key, SLICE_LITERAL(SETTING_LARGE_POLICY)) ||
           slice_equal(key, SLICE_LITERAL(SETTING_SPREAD_LEASES));
}

static bool is_always_on(const struct setting_row *setting) {
    return setting->kind == SETTING_SWITCH && setting->minimum > 0;
}

struct slice placement_settings_stored(const struct placement_option_set *options,
                                       struct slice key) {
    const struct setting_row *setting = setting_named(key);
    const struct slice value = placement_options_get(options, key);
    uint64_t number;
    const bool is_void =
        setting && is_always_on(setting) && !setting_parse(setting, value, &number);
    return is_void ? SLICE_EMPTY : value;
}

/* ---- for people ---- */

static void say_time(uint64_t ms, struct buf *text) {
    const uint64_t day_ms = 86400000;
    if (ms >= day_ms && ms % day_ms == 0)
        buf_printf(text, "%" PRIu64 "d", ms / day_ms);
    else
        quantity_append_ms(text, ms);
}

void placement_settings_say(const struct setting_row *setting, struct buf *text) {
    static const char *const forms[] = {
        [SETTING_COUNT] = "a number",
        [SETTING_DURATION] = "a time",
        [SETTING_LIFETIME] = "0s, or a time",
        [SETTING_BYTES] = "a size",
        [SETTING_LEVELS] = "at most four label keys, comma-separated",
        [SETTING_SCHEDULERS] = "all, none, or names of schedulers, comma-separated",
        [SETTING_SWITCH] = "on or off",
    };
    buf_printf(text, "%s", is_always_on(setting) ? "on" : forms[setting->kind]);
    if (setting->kind == SETTING_COUNT)
        buf_printf(text, " from %" PRIu64 " to %" PRIu64, setting->minimum, setting->maximum);
    if (setting->kind == SETTING_BYTES)
        buf_printf(text, " from %" PRIu64 "KiB to %" PRIu64 "GiB", setting->minimum >> 10,
                   setting->maximum >> 30);
    if (setting->kind == SETTING_DURATION || setting->kind == SETTING_LIFETIME) {
        buf_printf(text, " from ");
        say_time(setting->minimum, text);
        buf_printf(text, " to ");
        say_time(setting->maximum, text);
    }
    if (setting->kind != SETTING_SCHEDULERS) return;
    for (int i = PLAN_BY_HAND + 1; i < PLAN_SCHEDULERS; i++)
        buf_printf(text, "%s%s", i == PLAN_BY_HAND + 1 ? ": " : ", ",
                   plan_scheduler_name((enum plan_scheduler)i));
}

enum status placement_settings_check(struct slice key, struct slice value, struct buf *text) {
    const struct setting_row *setting = setting_named(key);
    uint64_t number;
    uint32_t paused;
    if (!setting) {
        buf_printf(text, "there is no setting %.*s; the settings are", (int)key.len,
                   (const char *)key.data);
        for (size_t i = 0; setting_row(i); i++)
            buf_printf(text, "%s%s", i ? ", " : " ", setting_row(i)->name);
        return STATUS_NOT_FOUND;
    }
    bool good = setting->kind == SETTING_SCHEDULERS ? placement_parse_schedulers(value, &paused)
                                                    : setting_parse(setting, value, &number);
    if ((good && value.len <= PLACEMENT_SETTING_BYTES_MAX) || !value.len) return STATUS_OK;
    if (strcmp(setting->name, SETTING_SAFEGUARDS) == 0) {
        buf_printf(text, "the safeguards are always on. To pass one, give that call its own flag, "
                         "which its refusal names, such as --may-damage-ledgers");
        return STATUS_INVALID;
    }
    buf_printf(text, "%s must be ", setting->name);
    placement_settings_say(setting, text);
    if (setting->kind == SETTING_DURATION || setting->kind == SETTING_LIFETIME) {
        const uint64_t example_ms = 1200000;
        buf_printf(text, ", with its unit, such as ");
        say_time(min_u64(max_u64(example_ms, setting->minimum), setting->maximum), text);
    }
    return STATUS_INVALID;
}
