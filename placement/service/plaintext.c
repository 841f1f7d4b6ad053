/* A user's keyed write first looks for a run of its key that was made in plaintext
 * (router/once/once.c). With the range map, placement gives routers a short lease that spares them
 * that read. tests/models/idempotency.pml checks these rules:
 *
 * 1. A lease is granted only after the expiry (state/plaintext.h), and only by an open primary.
 * 2. A caller that may accept plaintext gets no map, and no registration, while there is an expiry.
 *    Without a map no router runs a write, whatever its release.
 * 3. The expiry is removed, and a restore begins, only when all leases have run out. A new leader
 *    reckons with a fresh lease whenever there is an expiry.
 * 4. A new expiry lies beyond the permits of such callers and the longest window. They ask every
 *    second, and so remove it again long before it has come. */
#include "placement/state/plaintext.h"

#include "base/assert.h"
#include "placement/service/service.h"

/* Routers ask every second. The leader waits a fifth longer, for clocks that differ in rate. */
#define LEASE_MS 2500U
#define LEASE_WAIT_US 3000000U
/* Longer than a server needs to restart. */
#define QUIET_US 60000000U

static void hear(struct placement_driver *driver) {
    driver->plaintext.is_heard = true;
    driver->plaintext.heard_us = driver->now_us;
}

static bool is_quiet(const struct placement_driver *driver) {
    return driver->now_us - driver->plaintext.heard_us >= QUIET_US;
}

static bool is_wanted(const struct placement_driver *driver) {
    return !driver->config.requires_tls || (driver->plaintext.is_heard && !is_quiet(driver));
}

static bool is_changing(const struct placement_driver *driver) {
    return driver->plaintext.asked_index > driver->applied.index;
}

static bool propose(struct placement_driver *driver, uint64_t expiry_ms) {
    const struct placement_command command = {.kind = PLACEMENT_PLAINTEXT,
                                              .plaintext_expiry_ms = expiry_ms};
    struct raft_log_id id;
    if (placement_driver_propose(driver, &command, &id) != STATUS_OK) return false;
    driver->plaintext.asked_index = id.index;
    return true;
}

void placement_driver_begin_plaintext(struct placement_driver *driver) {
    const bool may_have_leased = driver->state.plaintext_expiry_ms > 0;
    driver->plaintext = (struct placement_plaintext){
        .heard_us = driver->now_us,
        .leased_until_us = may_have_leased ? driver->now_us + LEASE_WAIT_US : 0};
}

/* If a proposal is dropped, the next turn tries again. */
void placement_driver_follow_plaintext(struct placement_driver *driver) {
    const struct placement_state *state = &driver->state;
    if (is_changing(driver)) return;
    if (is_wanted(driver)) {
        if (state->plaintext_expiry_ms > 0 && driver->now_us >= driver->plaintext.leased_until_us)
            (void)propose(driver, 0);
    } else if (state->plaintext_expiry_ms == 0 && is_quiet(driver)) {
        (void)propose(driver,
                      placement_driver_timestamp_ms(driver) + PLACEMENT_PLAINTEXT_EXPIRY_MS);
    }
}

/* Nobody has a map yet, so it does no harm if an earlier leader has heard of plaintext. */
bool placement_driver_bear_without_plaintext(struct placement_driver *driver) {
    ASSERT(!driver->state.born);
    return is_wanted(driver) || propose(driver, PLACEMENT_PLAINTEXT_NEVER);
}

bool placement_driver_admit_plaintext(struct placement_driver *driver) {
    hear(driver);
    if (driver->state.plaintext_expiry_ms > 0 || is_changing(driver)) return false;
    ASSERT_CMP(driver->now_us, >=, driver->plaintext.leased_until_us);
    return true;
}

uint32_t placement_driver_lease_tls_only(struct placement_driver *driver) {
    const struct placement_state *state = &driver->state;
    const bool is_open = state->born && state->history.role.role == CLUSTER_PRIMARY &&
                         !placement_history_restoring(&state->history) &&
                         driver->now_us >= driver->plaintext.paused_until_us;
    const bool has_expired = state->plaintext_expiry_ms > 0 &&
                             placement_driver_timestamp_ms(driver) >= state->plaintext_expiry_ms;
    if (!is_open || !has_expired || is_wanted(driver) || is_changing(driver)) return 0;
    driver->plaintext.leased_until_us = driver->now_us + LEASE_WAIT_US;
    return LEASE_MS;
}

bool placement_driver_end_tls_only_leases(struct placement_driver *driver) {
    driver->plaintext.paused_until_us = driver->now_us + QUIET_US;
    return driver->now_us >= driver->plaintext.leased_until_us;
}
