#include "placement/state/settings.h"

#include <ctype.h>
#include <stddef.h>

enum value_kind {
    VALUE_COUNT,
    VALUE_DURATION,
    VALUE_BYTES,
    VALUE_LEVELS,
    VALUE_SCHEDULERS,
    VALUE_SWITCH,
};

struct setting {
    const char *key;
    enum value_kind kind;
    size_t offset; /* in struct placement_settings; of a u32 for counts, of a u64 else */
    uint64_t minimum, maximum;
    const char *fallback, *help;
};

#define OF_PLAN(field) offsetof(struct placement_settings, plan.field)
#define OF_OWN(field) offsetof(struct placement_settings, field)
#define FOLLOW_WRITERS_AFTER_MS 30000u
#define LEVELS_DEFAULT "region,zone,rack,host"
#define YEAR_MS (UINT64_C(365) * 86400 * 1000)

/* Ascending by key. The defaults are said here once more for people: plan_settings_defaults has
 * them too. */
static const struct setting table[] = {
    {"balance-interval", VALUE_DURATION, OF_PLAN(balance_interval_ms), 0, YEAR_MS, "4s",
     "balancing sends a node at most one replica per this interval; 0s: no limit"},
    {"follow-writers-after", VALUE_DURATION, OF_OWN(follow_writers_after_ms), 0, YEAR_MS, "30s",
     "placement's lead moves to a member that was nearer to the writers this long; 0s: never"},
    {PLACEMENT_KEEP_LEAD_KEY, VALUE_COUNT, OF_OWN(keep_lead), 0, UINT32_MAX, "0",
     "the member that keeps placement's lead, as `members transfer-leader` sets it; 0: none"},
    {"leaders-after", VALUE_DURATION, OF_PLAN(leaders_after_ms), 0, YEAR_MS, "30s",
     "a node gets no leaderships for this long after it starts, in case it stops again"},
    {"levels", VALUE_LEVELS, 0, 0, 0, LEVELS_DEFAULT,
     "labels that give a node's location, widest first; replicas are spread over them"},
    {"merge-after", VALUE_DURATION, OF_PLAN(merge_after_ms), 1000, YEAR_MS, "10m",
     "a range counts as cold after it has been nearly idle for this long"},
    {"merge-below", VALUE_BYTES, OF_PLAN(merge_bytes), 0, UINT64_C(1) << 40, "20MiB",
     "merge two adjacent cold ranges that together are smaller than this; 0: never"},
    {"moves", VALUE_COUNT, OF_PLAN(moves_max), 1, 4096, "64",
     "most replica moves at a time in the whole cluster"},
    {"node-moves", VALUE_COUNT, OF_PLAN(node_moves_max), 1, 1024, "2",
     "most replica moves at a time to or from one node"},
    {"operator-timeout", VALUE_DURATION, OF_PLAN(operator_ms), 1000, YEAR_MS, "10m",
     "abandon an operator that takes longer than this"},
    {"paused", VALUE_SCHEDULERS, 0, 0, 0, "as --paused says", "schedulers that start no operators"},
    {"replace-after", VALUE_DURATION, OF_PLAN(replace_after_ms), 1000, YEAR_MS,
     "as --replace-after says",
     "replace the replicas of a node that has been silent for this long"},
    {PLACEMENT_SPREAD_KEY, VALUE_SWITCH, 0, 0, 0, "off",
     "split the rows of leases and holds; programs of 0.2.0 can then neither use nor back them up"},
    {"transfers", VALUE_COUNT, OF_PLAN(transfers_max), 1, 4096, "64",
     "most leader transfers at a time"},
};

#define SETTING_COUNT (sizeof(table) / sizeof(table[0]))

/* ---- reading ---- */

struct unit {
    const char *name;
    uint64_t factor;
};

static const struct unit duration_units[] = {
    {"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}, {NULL, 0}};
static const struct unit byte_units[] = {{"", 1},           {"KiB", 1u << 10}, {"MiB", 1u << 20},
                                         {"GiB", 1u << 30}, {"B", 1},          {NULL, 0}};
static const struct unit no_units[] = {{"", 1}, {NULL, 0}};

/* Digits and a unit. */
static bool parse_amount(struct slice text, const struct unit *units, uint64_t *ret_value) {
    uint64_t value = 0;
    size_t at = 0;
    for (; at < text.len && isdigit(text.data[at]); at++) {
        if (value > UINT64_C(1) << 50) return false;
        value = value * 10 + (uint64_t)(text.data[at] - '0');
    }
    struct slice unit = slice_make(text.data + at, text.len - at);
    for (; at > 0 && units->name; units++) {
        if (!slice_equal(unit, slice_from_text(units->name))) continue;
        if (value > UINT64_MAX / units->factor) return false;
        *ret_value = value * units->factor;
        return true;
    }
    return false;
}

bool placement_parse_duration(struct slice text, uint64_t *ret_ms) {
    uint64_t value;
    if (!parse_amount(text, duration_units, &value) || value > YEAR_MS) return false;
    *ret_ms = value;
    return true;
}

static bool parse_value(const struct setting *setting, struct slice text, uint64_t *ret_value) {
    const struct unit *units = setting->kind == VALUE_DURATION ? duration_units
                               : setting->kind == VALUE_BYTES  ? byte_units
                                                               : no_units;
    return parse_amount(text, units, ret_value) && *ret_value >= setting->minimum &&
           *ret_value <= setting->maximum;
}

static enum plan_scheduler scheduler_named(struct slice name) {
    for (int i = PLAN_BY_HAND + 1; i < PLAN_SCHEDULERS; i++) {
        enum plan_scheduler scheduler = (enum plan_scheduler)i;
        if (slice_equal(name, slice_from_text(plan_scheduler_name(scheduler)))) return scheduler;
    }
    return PLAN_SCHEDULERS;
}

bool placement_parse_schedulers(struct slice text, uint32_t *ret_paused) {
    *ret_paused = 0;
    if (slice_equal(text, SLICE_LITERAL("none"))) return true;
    for (int i = PLAN_BY_HAND + 1; i < PLAN_SCHEDULERS; i++)
        *ret_paused |= 1u << i;
    if (slice_equal(text, SLICE_LITERAL("all"))) return true;
    *ret_paused = 0;
    while (text.len) {
        enum plan_scheduler scheduler = scheduler_named(slice_next_item(&text));
        if (scheduler == PLAN_SCHEDULERS) return false;
        *ret_paused |= 1u << scheduler;
    }
    return true;
}

static bool parse_levels(struct slice text, struct placement_settings *settings) {
    settings->level_count = 0;
    while (text.len) {
        struct slice level = slice_next_item(&text);
        if (!level.len || settings->level_count == PLAN_LEVELS_MAX) return false;
        settings->levels[settings->level_count++] = level;
    }
    return true;
}

/* ---- for the planner ---- */

static void take_value(const struct setting *setting, struct slice text,
                       struct placement_settings *settings) {
    void *field = (char *)settings + setting->offset;
    uint64_t value;
    if (setting->kind == VALUE_LEVELS) {
        (void)parse_levels(text, settings);
    } else if (setting->kind == VALUE_SCHEDULERS) {
        (void)placement_parse_schedulers(text, &settings->plan.paused);
    } else if (setting->kind == VALUE_SWITCH || !parse_value(setting, text, &value)) {
        return; /* not for the planner; or of a newer program, and its default stands */
    } else if (setting->kind == VALUE_COUNT) {
        *(uint32_t *)field = (uint32_t)value;
    } else {
        *(uint64_t *)field = value;
    }
}

void placement_settings_read(const struct placement_option_set *options,
                             const struct placement_setting_defaults *defaults,
                             struct placement_settings *ret_settings) {
    struct placement_settings settings = {.follow_writers_after_ms = FOLLOW_WRITERS_AFTER_MS};
    plan_settings_defaults(&settings.plan);
    if (defaults->merge_after_ms) settings.plan.merge_after_ms = defaults->merge_after_ms;
    if (defaults->balance_interval_ms)
        settings.plan.balance_interval_ms = defaults->balance_interval_ms;
    settings.plan.replace_after_ms = defaults->replace_after_ms;
    settings.plan.paused = defaults->paused;
    (void)parse_levels(SLICE_LITERAL(LEVELS_DEFAULT), &settings);
    for (uint32_t i = 0; i < SETTING_COUNT; i++) {
        struct slice value = placement_options_get(options, slice_from_text(table[i].key));
        if (value.len) take_value(&table[i], value, &settings);
    }
    settings.plan.levels = settings.level_count;
    *ret_settings = settings;
}

bool placement_settings_spreading(const struct placement_option_set *options) {
    return slice_equal(placement_options_get(options, SLICE_LITERAL(PLACEMENT_SPREAD_KEY)),
                       SLICE_LITERAL("on"));
}

/* ---- for people ---- */

static void say_what_may_be(const struct setting *setting, struct buf *text) {
    static const char *const forms[] = {
        [VALUE_COUNT] = "a number",
        [VALUE_DURATION] = "a time such as 90s, 10m or 2h",
        [VALUE_BYTES] = "a size such as 0, 512KiB or 20MiB",
        [VALUE_LEVELS] = "at most four label keys, comma-separated",
        [VALUE_SCHEDULERS] = "all, none, or names of schedulers, comma-separated",
        [VALUE_SWITCH] = "on or off",
    };
    buf_printf(text, "%s must be %s", setting->key, forms[setting->kind]);
    if (setting->kind == VALUE_COUNT)
        buf_printf(text, " from %lu to %lu", (unsigned long)setting->minimum,
                   (unsigned long)setting->maximum);
    if (setting->kind == VALUE_DURATION)
        buf_printf(text, ", from %lums to a year", (unsigned long)setting->minimum);
    if (setting->kind != VALUE_SCHEDULERS) return;
    for (int i = PLAN_BY_HAND + 1; i < PLAN_SCHEDULERS; i++)
        buf_printf(text, "%s%s", i == PLAN_BY_HAND + 1 ? ": " : ", ",
                   plan_scheduler_name((enum plan_scheduler)i));
}

static const struct setting *setting_of(struct slice key) {
    for (uint32_t i = 0; i < SETTING_COUNT; i++)
        if (slice_equal(key, slice_from_text(table[i].key))) return &table[i];
    return NULL;
}

void placement_settings_say(struct slice key, struct buf *text) {
    const struct setting *setting = setting_of(key);
    if (setting) say_what_may_be(setting, text);
}

void placement_schedulers_print(uint32_t paused, struct buf *out) {
    size_t before = out->len;
    for (int i = PLAN_BY_HAND + 1; i < PLAN_SCHEDULERS; i++)
        if (paused >> i & 1)
            buf_printf(out, "%s%s", out->len > before ? "," : "",
                       plan_scheduler_name((enum plan_scheduler)i));
    if (out->len == before) buf_printf(out, "none");
}

enum status placement_settings_check(struct slice key, struct slice value, struct buf *text) {
    const struct setting *setting = setting_of(key);
    struct placement_settings unused;
    uint64_t number;
    uint32_t paused;
    if (!setting) {
        buf_printf(text, "there is no setting %.*s; the settings are", (int)key.len,
                   (const char *)key.data);
        for (uint32_t i = 0; i < SETTING_COUNT; i++)
            buf_printf(text, "%s%s", i ? ", " : " ", table[i].key);
        return STATUS_NOT_FOUND;
    }
    bool good = value.len <= PLACEMENT_SETTING_BYTES_MAX;
    if (setting->kind == VALUE_LEVELS)
        good = good && parse_levels(value, &unused);
    else if (setting->kind == VALUE_SCHEDULERS)
        good = good && placement_parse_schedulers(value, &paused);
    else if (setting->kind == VALUE_SWITCH)
        good = slice_equal(value, SLICE_LITERAL("on")) || slice_equal(value, SLICE_LITERAL("off"));
    else
        good = good && parse_value(setting, value, &number);
    if (good || !value.len) return STATUS_OK;
    say_what_may_be(setting, text);
    return STATUS_INVALID;
}

bool placement_settings_row(const struct placement_option_set *options, uint32_t at,
                            struct placement_setting_row *ret_row) {
    if (at >= SETTING_COUNT) return false;
    *ret_row = (struct placement_setting_row){
        .key = table[at].key,
        .help = table[at].help,
        .fallback = table[at].fallback,
        .value = placement_options_get(options, slice_from_text(table[at].key)),
    };
    return true;
}
