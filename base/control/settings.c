#include "base/control/settings.h"

#include <ctype.h>

#include "base/codec.h"
#include "base/control/cohesive_size.h"

/* The help of each field stands here, because nearly everything includes the header. */
#define HELP_balance_interval_ms \
    "balancing sends a node at most one replica per this interval; 0s: no limit"
#define HELP_follow_writers_after_ms                                                              \
    "move placement's leadership to a member that has been nearer to the writers for this long; " \
    "0s: never"
#define HELP_idle_lock_timeout_ms \
    "end a transaction that holds locks for update and is idle for this long; 0s: never"
#define HELP_keep_lead \
    "the member that keeps placement's leadership, as `members transfer-leader` sets it; 0: none"
#define HELP_large_policy \
    "let users and roles grow past 512 KiB; placement turns it on unless you have set it"
#define HELP_leaders_after_ms \
    "a node gets no leaderships for this long after it starts, in case it stops again"
#define HELP_ledger_bar                                                                        \
    "set by `admin unsafe-recover`, whose ranges then refuse the calls of ledgers; set it to " \
    "0 once every torn ledger is paused"
#define HELP_levels \
    "labels that give a node's location, widest first; replicas are spread over them"
#define HELP_merge_after_ms \
    "a range is cold after being nearly idle for this long, and waits as long between two merges"
#define HELP_merge_bytes                                                                          \
    "merge two adjacent cold ranges that together are smaller than this; 0: never. Once you set " \
    "it, larger ranges no longer merge when the range size grows"
#define HELP_moves_max "most replica moves at a time in the whole cluster"
#define HELP_node_moves_max "most replica moves at a time to or from one node"
#define HELP_operator_ms \
    "abandon an operator after this long, plus as much for each 512MiB that it copies"
#define HELP_paused "schedulers that start no operators"
#define HELP_range_bytes                                                                           \
    "ranges split at this size, except on nodes with --split-bytes; unless you set it, placement " \
    "raises it up to 4GiB, so that there are about two ranges per worker"
#define HELP_replace_after_ms "replace the replicas of a node that has been silent for this long"
#define HELP_request_window_ms                                                                   \
    "how long request ids, idempotency keys and the ends of holds are remembered; a write that " \
    "is retried later may be applied twice"
#define HELP_retention_ms \
    "how long to keep versions after they are replaced or deleted; 0s: forever"
#define HELP_safeguards \
    "always on: raw changes to a ledger's rows need --may-damage-ledgers, even root's"
#define HELP_spread_leases \
    "split the rows of leases and holds; placement turns it on unless you have set it"
#define HELP_transfers_max "most leader transfers at a time"

#define ROW(field, kind, ...) {SETTING_##kind, .help = HELP_##field, .name = __VA_ARGS__},
static const struct setting_row table[] = {SETTINGS(ROW)};

const struct setting_row *setting_row(size_t index) {
    return index < sizeof(table) / sizeof(table[0]) ? &table[index] : NULL;
}

const struct setting_row *setting_named(struct slice name) {
    for (size_t i = 0; setting_row(i); i++)
        if (slice_equal(name, slice_from_text(table[i].name))) return &table[i];
    return NULL;
}

/* ---- values ---- */

struct unit {
    const char *name;
    uint64_t factor;
};

/* Fewer forms than base/config/quantity.h has, because every release must read them. */
static const struct unit duration_units[] = {
    {"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}, {NULL, 0}};
static const struct unit byte_units[] = {{"", 1},           {"KiB", 1U << 10}, {"MiB", 1U << 20},
                                         {"GiB", 1U << 30}, {"B", 1},          {NULL, 0}};
static const struct unit no_units[] = {{"", 1}, {NULL, 0}};

/* Digits and a unit. */
static bool parse_amount(struct slice text, const struct unit *units, uint64_t *ret_value) {
    uint64_t value = 0;
    size_t at = 0;
    for (; at < text.len && isdigit(text.data[at]); at++) {
        if (value > UINT64_C(1) << 50) return false;
        value = value * 10 + (uint64_t)(text.data[at] - '0');
    }
    if (at == 0) return false;
    struct slice unit = slice_make(text.data + at, text.len - at);
    while (units->name && !slice_equal(unit, slice_from_text(units->name)))
        units++;
    return units->name && !__builtin_mul_overflow(value, units->factor, ret_value);
}

static bool parse_kind(enum setting_kind kind, struct slice text, uint64_t *ret_value) {
    switch (kind) {
    case SETTING_COUNT:
        return parse_amount(text, no_units, ret_value);
    case SETTING_DURATION:
    case SETTING_LIFETIME:
        return parse_amount(text, duration_units, ret_value);
    case SETTING_BYTES:
        return parse_amount(text, byte_units, ret_value);
    case SETTING_SWITCH:
        *ret_value = slice_equal(text, SLICE_LITERAL("on"));
        return *ret_value || slice_equal(text, SLICE_LITERAL("off"));
    case SETTING_LEVELS:
        for (*ret_value = 0; text.len; ++*ret_value)
            if (!slice_next_item(&text).len) return false;
        return *ret_value > 0;
    case SETTING_SCHEDULERS:
        break;
    }
    return false;
}

bool setting_parse(const struct setting_row *setting, struct slice text, uint64_t *ret_value) {
    if (!parse_kind(setting->kind, text, ret_value)) return false;
    if (setting->kind == SETTING_LIFETIME && *ret_value == 0) return true;
    return *ret_value >= setting->minimum && *ret_value <= setting->maximum;
}

void settings_set(struct cluster_settings *settings, struct slice name, struct slice value) {
    const struct setting_row *setting = setting_named(name);
    const struct setting_row *row = table;
    uint64_t number;
    if (!setting || !setting_parse(setting, value, &number)) return;
#define STORE(field, kind, ...) \
    if (row++ == setting) settings->field = (SETTING_TYPE_##kind)number;
    SETTINGS(STORE)
}

struct cluster_settings settings_defaults(void) {
    struct cluster_settings settings = {0};
    for (size_t i = 0; setting_row(i); i++)
        settings_set(&settings, slice_from_text(table[i].name), slice_from_text(table[i].fallback));
    return settings;
}

/* ---- the list ---- */

void settings_list_add(struct buf *list, struct slice name, struct slice value) {
    encode_bytes(list, name);
    encode_bytes(list, value);
}

void settings_set_list(struct cluster_settings *settings, struct slice list) {
    struct decoder in = decoder_make(list);
    while (!in.failed && !decoder_finished(&in)) {
        struct slice name = decode_bytes(&in);
        struct slice value = decode_bytes(&in);
        if (!in.failed) settings_set(settings, name, value);
    }
}

uint64_t settings_cohesive_bytes(struct slice list) {
    struct cluster_settings found = {0};
    struct decoder in = decoder_make(list);
    while (!in.failed && !decoder_finished(&in)) {
        struct slice name = decode_bytes(&in);
        struct slice value = decode_bytes(&in);
        if (!in.failed && slice_equal(name, COHESIVE_SIZE_KEY))
            settings_set(&found, SLICE_LITERAL(SETTING_RANGE_SIZE), value);
    }
    return found.range_bytes;
}
