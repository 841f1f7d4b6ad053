#include "placement/report/ignored.h"

#include "base/log.h"
#include "placement/driver.h"

#define LOG_IGNORED(flags, reason, ...)                                                  \
    log_warn("placement_options_ignored", "options=\"" flags "\" reason=\"" reason "\"", \
             __VA_ARGS__)

static void log_split_keys(const struct placement_driver *driver) {
    const struct placement_state *state = &driver->state;
    struct buf keys = buf_from_slice(slice_from_buf(&state->split_keys)); /* empty once born */
    for (uint32_t i = 1; i < state->range_count; i++)
        encode_bytes(&keys, slice_from_buf(&state->ranges[i].descriptor.start));
    if (!slice_equal(slice_from_buf(&keys), slice_from_buf(&driver->split_keys)))
        LOG_IGNORED("--initial-ranges, --split-keys",
                    "the cluster was formed with %u ranges at other keys; use `flotilla admin "
                    "range split --key KEY`",
                    state->born ? state->range_count : state->split_key_count + 1);
    buf_done(&keys);
}

static void log_overridden(const char *name) {
    LOG_IGNORED("--%s",
                "the cluster's setting overrides it; use `flotilla admin settings set %s VALUE`",
                name, name);
}

static void log_settings(const struct placement_driver *driver, struct placement_given given) {
    const struct cluster_settings *flags = &driver->config.settings;
    struct placement_settings settings;
    placement_settings_read(&driver->state.options, flags, &settings);
    if (given.replace_after && flags->replace_after_ms != settings.values.replace_after_ms)
        log_overridden("replace-after");
    if (given.paused && flags->paused != settings.values.paused) log_overridden("paused");
}

bool placement_log_ignored(const struct placement_driver *driver, struct placement_given given) {
    const struct placement_state *state = &driver->state;
    const struct placement_config *config = &driver->config;
    if (!state->cluster_id) return false;
    if (given.replication_factor && config->replication_factor != state->replication_factor)
        LOG_IGNORED("--replication-factor %u",
                    "the cluster was formed with %u; use `flotilla admin rules set --replicas %u`, "
                    "with --start and --end if there are other rules",
                    config->replication_factor, state->replication_factor,
                    config->replication_factor);
    if (given.birth_nodes && config->birth_nodes != state->birth_nodes)
        LOG_IGNORED("--birth-nodes %u", "the cluster was formed with %u; %s", config->birth_nodes,
                    state->birth_nodes,
                    state->born ? "to add a node, start `flotilla node` with an empty --data-dir"
                                : "start that many nodes, or begin again with an empty --data-dir");
    if (given.ranges) log_split_keys(driver);
    log_settings(driver, given);
    return true;
}
