#include "cmd/admin/torn_ledgers.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/control/settings.h"
#include "base/numbers.h"
#include "base/prng.h"
#include "cmd/admin/admin_ask.h"
#include "layers/ledger/copier/copier.h"
#include "layers/ledger/rows/catalog.h"
#include "layers/ledger/rows/protection.h"
#include "rpc/router/router_runtime.h"

#define SEARCH_US UINT64_C(5000000)
#define PAUSES_US UINT64_C(15000000) /* of all ledgers */
#define RENEWAL_US (RANGE_BAR_US / 10)
#define REQUEST_US UINT64_C(3000000)
#define STALL_US UINT64_C(8000000) /* of one ledger, so that others get their try */
#define POLL_US UINT64_C(1000)
#define NAME(tear) (int)(tear)->ledger.len, (const char *)(tear)->ledger.data

/* ---- reaching the ranges ---- */

static uint64_t now_us(void *ctx) {
    return rpc_loop_now_us(((const struct torn_ledgers *)ctx)->session->loop);
}

/* The keys are the command's own, and the search reads the reserved ones of the catalog. */
static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    const struct torn_ledgers *torn = ctx;
    router_submit(router_runtime_router(torn->runtime), request, now_us(ctx), done, done_ctx);
}

static struct router_port port_of(struct torn_ledgers *torn) {
    return (struct router_port){.ctx = torn, .submit = submit, .now_us = now_us};
}

/* No server's router need be alive, so the command has its own. */
static void connect_router(struct torn_ledgers *torn) {
    const struct router_runtime_config config = {
        .placement = torn->placement,
        .has_own_hold = true,
        .router = {.seed = prng_seed_from_system(), .protected_prefix = &ledger_protected_prefix}};
    struct buf error = {0};
    /* The session has already used these addresses. */
    ASSERT(router_runtime_new(torn->session->loop, &config, &error, &torn->runtime) == STATUS_OK);
    buf_done(&error);
}

static void search(struct torn_ledgers *torn) {
    const uint64_t deadline_us = now_us(torn) + SEARCH_US;
    ledger_tears_search(&torn->tears, port_of(torn));
    while (!ledger_tears_poll(&torn->tears) && now_us(torn) < deadline_us)
        rpc_loop_pause(torn->session->loop, POLL_US);
}

void torn_ledgers_find(struct torn_ledgers *torn, const struct range_unsafe_step *steps,
                       size_t step_count) {
    for (size_t i = 0; i < step_count; i++) {
        const bool is_total = steps[i].verdict == RANGE_UNSAFE_GAP;
        if (is_total || steps[i].verdict == RANGE_UNSAFE_FORCE)
            ledger_tears_add_loss(&torn->tears,
                                  (struct ledger_loss){{steps[i].start, steps[i].end}, is_total});
    }
    if (torn->tears.loss_count == 0) return;
    for (size_t i = 0; i < torn->session->range_count; i++)
        ledger_tears_add_bound(&torn->tears,
                               slice_from_buf(&torn->session->ranges[i].descriptor.start));
    connect_router(torn);
    search(torn);
}

/* ---- the bar ---- */

/* A failure leaves the session's error as it was. */
static bool tell_nodes(struct maintenance *session, uint64_t floor) {
    const struct range_maintenance request = {.kind = RANGE_MAINTAIN_BAR_BOOKKEEPING,
                                              .floor = floor};
    struct buf error = buf_from_slice(slice_from_buf(&session->error));
    bool has_told_all = true;
    for (size_t i = 0; i < session->node_count; i++)
        has_told_all &= maintenance_ask_node(session, session->nodes[i].node_id, &request);
    buf_assign(&session->error, slice_from_buf(&error));
    buf_done(&error);
    return has_told_all;
}

static bool has_held(const struct torn_ledgers *torn, uint64_t at_us) {
    return torn->floor > 0 && !torn->has_lapsed && at_us < torn->barred_us + RANGE_BAR_US;
}

static void send_bar(struct torn_ledgers *torn, bool is_first) {
    const uint64_t began_us = now_us(torn);
    if (!tell_nodes(torn->session, torn->floor) || (!is_first && !has_held(torn, now_us(torn))))
        torn->has_lapsed = true;
    torn->barred_us = began_us;
}

void torn_ledgers_renew_bar(struct torn_ledgers *torn) {
    if (torn->floor > 0 && now_us(torn) >= torn->barred_us + RENEWAL_US) send_bar(torn, false);
}

static bool read_setting(struct torn_ledgers *torn) {
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_SETTINGS,
                                                    .key = SLICE_LITERAL(SETTING_LEDGER_BAR)};
    cJSON *answer = maintenance_ask_placement(torn->session, &request);
    if (!answer) return false;
    const char *value = cJSON_GetStringValue(admin_item(admin_first(answer, "settings"), "value"));
    torn->has_setting = torn->was_barred = value && strtoull(value, NULL, 10) > 0;
    cJSON_Delete(answer);
    return true;
}

/* A floor of 0 resets it. A lower floor only bars more ranges. */
static bool write_setting(struct torn_ledgers *torn, uint64_t floor) {
    struct buf value = {0};
    if (floor > 0) buf_printf(&value, "%" PRIu64, min_u64(floor, UINT32_MAX));
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_SETTING_SET,
                                                    .key = SLICE_LITERAL(SETTING_LEDGER_BAR),
                                                    .value = slice_from_buf(&value)};
    cJSON *answer = maintenance_ask_placement(torn->session, &request);
    const bool is_done = answer != NULL;
    if (is_done) torn->has_setting = floor > 0;
    cJSON_Delete(answer);
    buf_done(&value);
    return is_done;
}

/* An earlier recovery's floor is lower, so its setting covers these ranges too. */
bool torn_ledgers_bar(struct torn_ledgers *torn, uint64_t floor) {
    const bool lasts = feature_is_on(FEATURE_LEDGER_BARS, torn->cluster_version);
    if (lasts && !read_setting(torn)) return false;
    if (!torn->runtime || floor == 0) return true;
    if (lasts && !torn->was_barred && !write_setting(torn, floor)) return false;
    torn->floor = floor;
    send_bar(torn, true);
    return true;
}

static void lift_bar(struct torn_ledgers *torn) {
    struct buf error = buf_from_slice(slice_from_buf(&torn->session->error));
    (void)tell_nodes(torn->session, 0);                  /* else it lapses */
    if (torn->has_setting) (void)write_setting(torn, 0); /* else the result says that it stays */
    buf_assign(&torn->session->error, slice_from_buf(&error));
    buf_done(&error);
}

/* ---- pausing ---- */

/* Returns why it has not ended, or NULL. */
static const char *run_copier(struct torn_ledgers *torn, struct ledger_copier *copier,
                              uint64_t deadline_us) {
    const struct ledger_copier_report *report = ledger_copier_report(copier);
    uint64_t well_us = now_us(torn);
    while (!ledger_copier_poll(copier, LEDGER_STAGE_OPEN)) {
        if (report->error) return report->error;
        if (!report->trouble) well_us = now_us(torn);
        if (now_us(torn) >= deadline_us || now_us(torn) - well_us >= STALL_US)
            return report->trouble ? report->trouble : "the time was too short";
        rpc_loop_pause(torn->session->loop, POLL_US);
    }
    return NULL;
}

static void pause_one(struct torn_ledgers *torn, struct ledger_tear *tear, uint64_t deadline_us) {
    if (tear->is_paused || tear->trouble || now_us(torn) >= deadline_us) return;
    torn_ledgers_renew_bar(torn);
    const struct ledger_copier_config config = {
        .task = LEDGER_TASK_PAUSE,
        .port = port_of(torn),
        .entropy = {prng_seed_from_system(), prng_seed_from_system()},
        .may_be_empty = true,
        .marks_torn = true,
        .timeout_us = REQUEST_US};
    struct ledger_copier *copier = ledger_copier_new(&config);
    ledger_copier_add(copier, tear->ledger, LEDGER_EARLIER_UNKNOWN);
    const char *trouble = run_copier(torn, copier, deadline_us);
    tear->is_paused = !trouble;
    tear->is_in_time = tear->is_paused && has_held(torn, now_us(torn));
    if (trouble) tear->trouble = arena_copy_text(&torn->tears.arena, slice_from_text(trouble));
    ledger_copier_free(copier);
}

/* A recovered range may have applied more of its log, and so have further ledgers. */
void torn_ledgers_pause(struct torn_ledgers *torn) {
    if (!torn->runtime) return;
    const uint64_t deadline_us = now_us(torn) + PAUSES_US;
    for (size_t i = 0; i < torn->tears.count; i++)
        pause_one(torn, &torn->tears.items[i], deadline_us);
    search(torn);
    for (size_t i = 0; i < torn->tears.count; i++)
        pause_one(torn, &torn->tears.items[i], deadline_us);
    if (torn_ledgers_are_paused(torn) && ledger_tears_are_complete(&torn->tears) &&
        !torn->was_barred)
        lift_bar(torn);
}

bool torn_ledgers_are_paused(const struct torn_ledgers *torn) {
    for (size_t i = 0; i < torn->tears.count; i++)
        if (!torn->tears.items[i].is_paused) return false;
    return true;
}

/* ---- telling ---- */

static void append_command(struct buf *out, const struct ledger_tear *tear) {
    buf_printf(out, "flotilla ledger pause %.*s --torn", NAME(tear));
}

static void print_take(const struct torn_ledgers *torn, struct buf *lines, FILE *text) {
    if (!ledger_tears_are_complete(&torn->tears))
        buf_printf(lines,
                   "  %s ledgers may be torn whose names could not be read, and are NOT PAUSED; "
                   "if you have one with keys in these ranges, run `flotilla ledger pause NAME "
                   "--torn`, and repair it from a backup before you resume it\n",
                   torn->tears.count > 0 ? "other" : "some");
    if (torn->tears.lacks_catalog)
        buf_printf(lines, "  all ledgers forget their earlier drops, repairs and imports\n");
    (void)fputs(buf_text(lines), text); /* the recovery does not depend on a reader */
    (void)fflush(text);
    buf_done(lines);
}

void torn_ledgers_print_plan(const struct torn_ledgers *torn, FILE *text) {
    struct buf lines = {0};
    for (size_t i = 0; i < torn->tears.count; i++) {
        buf_printf(&lines, "  ledger %.*s: WILL BE TORN, and could pay orders twice",
                   NAME(&torn->tears.items[i]));
        buf_printf(&lines, "; the recovery tries to pause it. If that is interrupted, run `");
        append_command(&lines, &torn->tears.items[i]);
        buf_printf(&lines, "`\n");
    }
    print_take(torn, &lines, text);
}

static void append_result(struct buf *lines, const struct ledger_tear *tear) {
    buf_printf(lines, "  ledger %.*s: ", NAME(tear));
    if (!tear->is_paused) {
        buf_printf(lines, "NOT PAUSED (%s); as a user with `read` and `write` on it, run `",
                   tear->trouble ? tear->trouble : "it was not tried");
        append_command(lines, tear);
        buf_printf(lines, "`. Repair it from a backup before you resume it\n");
        return;
    }
    buf_printf(lines, "paused%s; repair it from a backup before you resume it\n",
               tear->is_in_time ? " before any lost id could be used again"
                                : ", but orders may have been repeated just before");
}

void torn_ledgers_print_result(const struct torn_ledgers *torn, FILE *text) {
    struct buf lines = {0};
    if (torn->tears.count > 0 || !ledger_tears_are_complete(&torn->tears))
        buf_printf(&lines, "torn ledgers:\n");
    for (size_t i = 0; i < torn->tears.count; i++)
        append_result(&lines, &torn->tears.items[i]);
    print_take(torn, &lines, text);
    const char *bar = NULL;
    if (torn->has_setting)
        bar = "the recovered ranges refuse the calls of ledgers. Once you have paused every torn "
              "ledger, run `flotilla admin settings set " SETTING_LEDGER_BAR " 0`\n";
    else if (!torn_ledgers_are_paused(torn))
        bar = "stop the programs of the ledgers that are not paused, at once\n";
    if (bar) (void)fputs(bar, text); /* the recovery does not depend on a reader */
}

void torn_ledgers_add_json(const struct torn_ledgers *torn, cJSON *object) {
    cJSON *list = json_add_array(object, "ledgers");
    for (size_t i = 0; i < torn->tears.count; i++) {
        const struct ledger_tear *tear = &torn->tears.items[i];
        cJSON *item = json_add_object(list, NULL);
        struct buf command = {0};
        if (!tear->is_paused) append_command(&command, tear);
        json_add_escaped(item, "name", tear->ledger);
        json_add_bool(item, "paused", tear->is_paused);
        json_add_bool(item, "paused_in_time", tear->is_in_time);
        json_add_escaped_or_null(item, "command", slice_from_buf(&command));
        buf_done(&command);
    }
    json_add_bool(object, "ledgers_complete", ledger_tears_are_complete(&torn->tears));
    json_add_bool(object, "ledgers_barred", torn->has_setting);
}

void torn_ledgers_done(struct torn_ledgers *torn) {
    ledger_tears_done(&torn->tears);
    router_runtime_free(torn->runtime);
}
