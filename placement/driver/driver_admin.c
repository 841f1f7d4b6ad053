#include "placement/admin.h"
#include "placement/driver/internal.h"
#include "placement/service/node_names.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/config/quantity.h"
#include "placement/driver/drains.h"
#include "placement/driver/unchanged.h"
#include "placement/plan/view.h"
#include "placement/report/admin_access.h"
#include "placement/report/admin_print.h"
#include "placement/report/admin_ranges.h"
#include "placement/report/isolated.h"
#include "placement/report/status_print.h"
#include "placement/report/weakening.h"
#include "placement/service/service.h"
#include "placement/state/backup.h"
#include "placement/state/policy.h"
#include "raft/membership/id_set.h"

struct admin_call {
    struct placement_driver *driver;
    const struct placement_admin_request *request;
    placement_admin_fn *done;
    void *ctx;
    struct placement_request_id id;
};

static void refuse(const struct admin_call *call, enum status status) {
    struct buf *text = &call->driver->text;
    if (!text->len) buf_printf(text, "%s", status_text(status));
    call->done(call->ctx,
               &(struct placement_admin_reply){.status = status, .text = slice_from_buf(text)});
}

/* ---- answers ---- */

/* The state of things after `what`, which has an answer of the list's form. */
static void tell(struct placement_driver *driver, enum placement_admin_what what, struct slice only,
                 uint64_t operator_id, placement_admin_fn *done, void *ctx) {
    struct buf lines = {0}, json = {0};
    struct placement_answer answer = {.lines = &lines, .json = json_object()};
    switch (what) {
    case PLACEMENT_ADMIN_NODES:
    case PLACEMENT_ADMIN_NODE_SET:
    case PLACEMENT_ADMIN_NODE_WEIGHT:
        placement_answer_nodes(driver, only, &answer);
        break;
    case PLACEMENT_ADMIN_OPERATORS:
    case PLACEMENT_ADMIN_OPERATOR_CANCEL:
    case PLACEMENT_ADMIN_OPERATOR_ADD:
        placement_answer_operators(driver, operator_id, &answer);
        break;
    case PLACEMENT_ADMIN_SCHEDULERS:
    case PLACEMENT_ADMIN_SCHEDULER_SET:
        placement_answer_schedulers(driver, &answer);
        break;
    case PLACEMENT_ADMIN_SETTINGS:
    case PLACEMENT_ADMIN_SETTING_SET:
        placement_answer_settings(driver, only, &answer);
        break;
    case PLACEMENT_ADMIN_RULES:
    case PLACEMENT_ADMIN_RULE_SET:
    case PLACEMENT_ADMIN_RULE_WITHIN:
    case PLACEMENT_ADMIN_ISOLATE:
    case PLACEMENT_ADMIN_UNISOLATE:
        placement_answer_rules(driver, &answer);
        placement_answer_isolated(driver, &answer);
        break;
    case PLACEMENT_ADMIN_USERS:
        placement_answer_access(driver, ACCESS_ROW_USER, only, SLICE_EMPTY, &answer);
        break;
    case PLACEMENT_ADMIN_ROLES:
        placement_answer_access(driver, ACCESS_ROW_ROLE, only, SLICE_EMPTY, &answer);
        break;
    case PLACEMENT_ADMIN_AUDIT_RULES:
        placement_answer_audit_rules(driver, &answer);
        break;
    case PLACEMENT_ADMIN_UPGRADE:
    case PLACEMENT_ADMIN_UPGRADE_FINALIZE:
        placement_answer_upgrade(driver, &answer);
        break;
    case PLACEMENT_ADMIN_KEEP_SPLIT:
        buf_printf(&lines, "done\n");
        break;
    case PLACEMENT_ADMIN_ACCESS_CHANGE: /* tell_changed */
    case PLACEMENT_ADMIN_BACKUP:        /* tell_backup */
    case PLACEMENT_ADMIN_RANGES:        /* tell_page */
        break;
    }
    json_print_take(&json, answer.json);
    struct placement_admin_reply reply = {.text = slice_from_buf(&lines),
                                          .json = slice_from_buf(&json)};
    if (!lines.len) {
        reply.status = STATUS_NOT_FOUND;
        reply.text = what == PLACEMENT_ADMIN_SETTINGS
                         ? SLICE_LITERAL("there is no such setting; leave the name out to see all")
                         : SLICE_LITERAL("there is no node with that name or id");
    }
    done(ctx, &reply);
    buf_done(&lines);
    buf_done(&json);
}

/* A removal is answered with those that are left, unless they are very many. */
static void tell_changed(struct placement_driver *driver, const struct access_change *change,
                         const struct placement_admin_wait *wait) {
    bool removed = change->kind == ACCESS_USER_REMOVE || change->kind == ACCESS_USER_RETIRE ||
                   change->kind == ACCESS_ROLE_REMOVE;
    struct slice name = change->user.len ? change->user : change->role;
    enum placement_admin_what what =
        change->user.len ? PLACEMENT_ADMIN_USERS : PLACEMENT_ADMIN_ROLES;
    if (removed && access_policy_whole_bytes(driver->state.policy) > ACCESS_POLICY_BYTES_MAX) {
        const char *json = change->user.len ? "{\"users\":[]}" : "{\"roles\":[]}";
        wait->done(wait->ctx, &(struct placement_admin_reply){.text = SLICE_LITERAL("removed\n"),
                                                              .json = slice_from_text(json)});
        return;
    }
    tell(driver, access_change_is_of_audit(change) ? PLACEMENT_ADMIN_AUDIT_RULES : what,
         removed ? SLICE_EMPTY : name, 0, wait->done, wait->ctx);
}

void placement_driver_tell_again(struct placement_driver *driver,
                                 const struct placement_admin_request *request, uint64_t subject,
                                 placement_admin_fn *done, void *ctx) {
    char node_id[24];
    (void)snprintf(node_id, sizeof(node_id), "%" PRIu64, subject); /* fits */
    if (request->what == PLACEMENT_ADMIN_ACCESS_CHANGE)
        tell_changed(driver, &request->access,
                     &(struct placement_admin_wait){.done = done, .ctx = ctx});
    else if (request->what == PLACEMENT_ADMIN_NODE_SET ||
             request->what == PLACEMENT_ADMIN_NODE_WEIGHT)
        tell(driver, request->what, subject ? slice_from_text(node_id) : request->node, 0, done,
             ctx);
    else
        tell(driver, request->what, request->key, subject ? subject : request->operator_id, done,
             ctx);
}

static void tell_page(const struct admin_call *call) {
    const struct placement_admin_request *request = call->request;
    struct buf lines = {0}, json = {0};
    struct placement_answer answer = {.lines = &lines, .json = json_object()};
    if (request->what == PLACEMENT_ADMIN_RANGES)
        placement_answer_ranges(call->driver, request->lister, request->start, &answer);
    else
        placement_answer_access(call->driver,
                                request->what == PLACEMENT_ADMIN_USERS ? ACCESS_ROW_USER
                                                                       : ACCESS_ROW_ROLE,
                                SLICE_EMPTY, request->start, &answer);
    json_print_take(&json, answer.json);
    call->done(call->ctx, &(struct placement_admin_reply){.text = slice_from_buf(&lines),
                                                          .json = slice_from_buf(&json)});
    buf_done(&lines);
    buf_done(&json);
}

/* One from before the birth would bear the ranges a second time. */
static void tell_backup(const struct admin_call *call) {
    struct placement_driver *driver = call->driver;
    const struct placement_backup backup = {.term = driver->serving_term,
                                            .wall_ms = placement_driver_wall_ms(driver),
                                            .state = driver->state};
    struct buf bytes = {0}, json = {0};
    placement_backup_encode(&backup, &bytes);
    if (!driver->state.born) {
        buf_printf(&driver->text, "the cluster has no ranges yet: start its nodes first");
        refuse(call, STATUS_INVALID);
    } else if (placement_history_restoring(&driver->state.history)) {
        /* Nobody could tell later whether that restore has finished. */
        buf_printf(&driver->text, "the cluster is being restored: wait for `flotilla restore`, or "
                                  "until `flotilla standby follow` has its first copy");
        refuse(call, STATUS_INVALID);
    } else if (bytes.len > PLACEMENT_BACKUP_BYTES_MAX / 2) { /* in hexadecimal */
        buf_printf(&driver->text,
                   "its state is too large for this release of `placement --backup`");
        refuse(call, STATUS_TOO_LARGE);
    } else {
        cJSON *object = json_object();
        json_add_hex(object, "backup", slice_from_buf(&bytes));
        json_print_take(&json, object);
        call->done(call->ctx, &(struct placement_admin_reply){.json = slice_from_buf(&json)});
    }
    buf_done(&bytes);
    buf_done(&json);
}

/* ---- what changes something ---- */

static void propose_unchecked(const struct admin_call *call,
                              const struct placement_command *command) {
    struct placement_driver *driver = call->driver;
    struct placement_admin_waits *waits = &driver->admin_waits;
    struct placement_command named = *command;
    named.request_id = call->id;
    struct raft_log_id id;
    if (waits->count == PLACEMENT_ADMIN_WAITS_MAX) {
        refuse(call, STATUS_BUSY);
    } else if (placement_driver_propose(driver, &named, &id) != STATUS_OK) {
        refuse(call, STATUS_UNAVAILABLE);
    } else {
        placement_driver_note_pauses(driver, command, id);
        waits->items[waits->count++] = (struct placement_admin_wait){
            .id = id, .what = call->request->what, .done = call->done, .ctx = call->ctx};
    }
}

static void propose(const struct admin_call *call, const struct placement_command *command) {
    struct placement_driver *driver = call->driver;
    uint32_t version = placement_command_version(command);
    if (placement_driver_understood(driver, version)) {
        propose_unchecked(call, command);
        return;
    }
    buf_printf(&driver->text, "this needs cluster version %u: `flotilla admin upgrade finalize`",
               PLACEMENT_CLUSTER_VERSION_OF(version));
    refuse(call, STATUS_INVALID);
}

static void finalize_upgrade(const struct admin_call *call) {
    struct placement_command command;
    enum status status = placement_driver_prepare_finalize(call->driver, call->request, &command);
    if (status == STATUS_OK)
        propose_unchecked(call, &command);
    else if (status == STATUS_EXISTS)
        tell(call->driver, call->request->what, SLICE_EMPTY, 0, call->done, call->ctx);
    else
        refuse(call, status);
}

/* False: `text` says what it may be. */
static bool read_state(struct slice value, enum placement_node_state *ret_state, struct buf *text) {
    for (int i = PLACEMENT_NODE_UP; i <= PLACEMENT_NODE_GONE; i++) {
        *ret_state = (enum placement_node_state)i;
        if (slice_equal(value, slice_from_text(placement_node_state_name(*ret_state)))) return true;
    }
    buf_printf(text, "a node's state must be up, draining, removing or forgotten");
    return false;
}

/* Leaders tell descriptors. Of a range that has none, this member may know an old one only. */
static enum status check_described(struct placement_driver *driver,
                                   const struct placement_status *status) {
    for (uint32_t i = 0; i < status->range_count; i++) {
        const struct placement_range_entry *range = &status->ranges[i];
        uint64_t range_id = range->descriptor->range_id;
        if (range->leader_node ||
            (range->leader_term && !placement_view_wants(&driver->view, range_id)))
            continue;
        buf_printf(&driver->text,
                   "range %" PRIu64
                   " has no leader to report where its replicas are, and may need this node: start "
                   "the nodes that are down, or see `flotilla admin unsafe-recover`",
                   range_id);
        return STATUS_UNAVAILABLE;
    }
    return STATUS_OK;
}

/* Only what holds nothing is forgotten: its id never returns. One that still runs must be
 * one that is being removed, so that nothing is sent to it; its next heartbeat ends it. */
static enum status check_forgotten(struct placement_driver *driver,
                                   const struct placement_node *node, bool force) {
    bool may_run = force && node->state == PLACEMENT_NODE_REMOVING;
    struct placement_status status;
    uint64_t node_id = node->node_id;
    placement_driver_status(driver, driver->now_us, &status);
    if (!status.complete) {
        buf_printf(&driver->text,
                   "placement does not know yet which nodes have which replicas; try again");
        return STATUS_UNAVAILABLE;
    }
    for (uint32_t i = 0; i < status.node_count; i++) {
        const struct placement_node_status *seen = &status.nodes[i];
        if (seen->node_id != node_id) continue;
        if (seen->replicas > 0)
            buf_printf(&driver->text,
                       "node %s has %u replicas: `flotilla admin node remove %" PRIu64
                       "` moves them away",
                       placement_state_word(&driver->state, node_id).text, seen->replicas, node_id);
        else if (!may_run && !seen->down && seen->seen_ms_ago != UINT64_MAX)
            buf_printf(&driver->text, "node %s is running: stop it first",
                       placement_state_word(&driver->state, node_id).text);
        else
            continue;
        return STATUS_INVALID;
    }
    return check_described(driver, &status);
}

static enum status check_lost(struct placement_driver *driver, uint64_t node_id) {
    if (!placement_view_alive(&driver->view, node_id, driver->now_us,
                              driver->config.silence_ms * 1000))
        return STATUS_OK;
    buf_printf(&driver->text, "node %s is not known to be down: stop it, and try again in a moment",
               placement_state_word(&driver->state, node_id).text);
    return STATUS_INVALID;
}

static enum status check_node_change(struct placement_driver *driver,
                                     const struct placement_node *node,
                                     const struct placement_admin_request *request,
                                     struct placement_node_change *change) {
    struct buf *text = &driver->text;
    if (slice_equal(request->key, SLICE_LITERAL("name"))) {
        change->field = PLACEMENT_NODE_NAME;
        return placement_check_name(request->value, text);
    }
    if (slice_equal(request->key, SLICE_LITERAL("labels"))) {
        change->field = PLACEMENT_NODE_LABELS;
        return placement_check_labels(request->value, text);
    }
    change->field = PLACEMENT_NODE_STATE;
    if (!read_state(request->value, &change->state, text)) return STATUS_INVALID;
    if (change->state == PLACEMENT_NODE_DRAINING && !request->force)
        return placement_driver_check_drain(driver, node->node_id);
    return change->state == PLACEMENT_NODE_GONE ? check_forgotten(driver, node, request->force)
                                                : STATUS_OK;
}

/* For unsafe recovery, which may ask again. `node`: NULL for an id that a restore has skipped. */
static void give_up(const struct admin_call *call, const struct placement_node *node,
                    uint64_t node_id) {
    const struct placement_command command = {
        .kind = PLACEMENT_NODE_SET,
        .node = {.node_id = node_id, .field = PLACEMENT_NODE_STATE, .state = PLACEMENT_NODE_GONE}};
    if (node && node->state == PLACEMENT_NODE_GONE)
        tell(call->driver, call->request->what, call->request->node, 0, call->done, call->ctx);
    else if (check_lost(call->driver, node_id) != STATUS_OK)
        refuse(call, STATUS_INVALID);
    else
        propose(call, &command);
}

static void set_node(const struct admin_call *call) {
    struct placement_driver *driver = call->driver;
    const struct placement_admin_request *request = call->request;
    const struct placement_node *node = placement_state_find_node(&driver->state, request->node);
    struct placement_command command = {.kind = PLACEMENT_NODE_SET};
    uint64_t node_id =
        node ? node->node_id : placement_state_find_skipped(&driver->state, request->node);
    if (node_id && slice_equal(request->key, SLICE_LITERAL("state")) &&
        slice_equal(request->value, SLICE_LITERAL("lost"))) {
        give_up(call, node, node_id);
        return;
    }
    if (!node) {
        buf_printf(&driver->text,
                   "there is no node %.*s: `flotilla admin nodes` lists names, addresses and ids",
                   (int)request->node.len, (const char *)request->node.data);
        refuse(call, STATUS_NOT_FOUND);
        return;
    }
    command.node = (struct placement_node_change){.node_id = node->node_id, .text = request->value};
    enum status status = check_node_change(driver, node, request, &command.node);
    if (status)
        refuse(call, status);
    else
        propose(call, &command);
}

static enum status check_kept_lead(struct placement_driver *driver, uint64_t member_id) {
    if (member_id == 0 || raft_id_set_has(&driver->conf.voters, member_id)) return STATUS_OK;
    buf_printf(&driver->text,
               "placement has no voting member %" PRIu64 ": `flotilla admin members list` shows "
               "their numbers, and 0 means none",
               member_id);
    return STATUS_INVALID;
}

static enum status check_levels(struct placement_driver *driver, struct slice value) {
    const struct placement_option_set *options = &driver->state.options;
    const struct placement_text_change levels = {
        placement_options_get(options, SLICE_LITERAL("levels")), value};
    enum status status = STATUS_OK;
    for (uint32_t i = 0; i < options->rule_count && status == STATUS_OK; i++)
        status = placement_check_levels(&options->rules[i].rule, levels, &driver->text);
    return status;
}

/* The value has passed placement_settings_check. */
static enum status check_cluster(struct placement_driver *driver, const struct setting_row *setting,
                                 struct slice value) {
    uint64_t number;
    if (setting->kind == SETTING_LEVELS) return check_levels(driver, value);
    if (!setting_parse(setting, value, &number)) return STATUS_OK; /* empty, or schedulers */
    if (strcmp(setting->name, SETTING_KEEP_LEAD) == 0) return check_kept_lead(driver, number);
    if (strcmp(setting->name, SETTING_LEDGER_BAR) != 0) return STATUS_OK;
    enum status status =
        feature_check(FEATURE_LEDGER_BARS, driver->state.range_version, &driver->text);
    return status == STATUS_UNSUPPORTED ? STATUS_INVALID : status;
}

static void set_setting(const struct admin_call *call, struct slice key, struct slice value) {
    struct placement_command command = {.kind = PLACEMENT_SETTING_SET};
    if (value.len == 0 && placement_settings_is_turned_on(key)) value = SLICE_LITERAL("on");
    command.setting.key = key;
    command.setting.value = value;
    enum status status = placement_settings_check(key, value, &call->driver->text);
    if (status == STATUS_OK) status = check_cluster(call->driver, setting_named(key), value);
    if (status)
        refuse(call, status);
    else
        propose(call, &command);
}

static struct access_change change_to_propose(const struct admin_call *call) {
    struct access_change change = call->request->access;
    if (!placement_driver_understood(call->driver, PLACEMENT_COMMAND_VERSION_RETIRE)) return change;
    if (change.kind == ACCESS_USER_REMOVE && !call->request->force)
        change.kind = ACCESS_USER_RETIRE;
    if (change.kind == ACCESS_USER_ADD && call->request->force) change.kind = ACCESS_USER_REUSE;
    return change;
}

static void change_access(const struct admin_call *call) {
    const struct placement_command command = {.kind = PLACEMENT_ACCESS,
                                              .access = change_to_propose(call)};
    const bool is_standby = call->driver->state.history.role.role == CLUSTER_STANDBY;
    if (is_standby)
        buf_printf(&call->driver->text,
                   "the cluster is a standby: change users and roles at its primary");
    if (!is_standby && access_change_check(&command.access, &call->driver->text) == STATUS_OK)
        propose(call, &command);
    else
        refuse(call, STATUS_INVALID);
}

/* Takes a duration off `names`, if they have one. False: `driver->text` says what is wrong. */
static bool read_pause_end(struct placement_driver *driver, struct slice *names,
                           uint64_t *ret_until_ms) {
    const uint8_t *separator =
        names->len > 0 ? memchr(names->data, PLACEMENT_PAUSE_SEPARATOR, names->len) : NULL;
    *ret_until_ms = 0;
    if (!separator) return true;
    const size_t len = (size_t)(separator - names->data);
    uint64_t ms;
    if (quantity_parse_ms(slice_make(separator + 1, names->len - len - 1), &ms))
        return true; /* it is refused as a name */
    if (ms < 1000 || ms > SETTING_YEAR_MS) {
        buf_printf(&driver->text, "--for must be a time from 1s to 365d");
        return false;
    }
    names->len = len;
    *ret_until_ms = placement_driver_wall_ms(driver) + ms;
    return true;
}

/* Pausing is a setting like others; this changes some names of its list. */
static void set_scheduler(const struct admin_call *call) {
    struct placement_driver *driver = call->driver;
    struct slice names = call->request->key;
    uint64_t until_ms;
    uint32_t chosen;
    if (!read_pause_end(driver, &names, &until_ms)) {
        refuse(call, STATUS_INVALID);
        return;
    }
    if (!placement_parse_schedulers(names, &chosen) || !chosen) {
        buf_printf(&driver->text, "paused must be ");
        placement_settings_say(setting_named(PLACEMENT_PAUSED_KEY), &driver->text);
        refuse(call, STATUS_INVALID);
        return;
    }
    struct placement_pauses pauses = placement_driver_proposed_pauses(driver);
    if (slice_equal(call->request->value, SLICE_LITERAL("paused")))
        placement_pauses_add(&pauses, chosen, until_ms);
    else
        placement_pauses_remove(&pauses, chosen);
    struct buf value = {0};
    placement_pauses_encode(&pauses, &value);
    ASSERT_CMP(value.len, <=, PLACEMENT_SETTING_BYTES_MAX);
    struct placement_command command = {.kind = PLACEMENT_SETTING_SET};
    command.setting.key = PLACEMENT_PAUSED_KEY;
    command.setting.value = slice_from_buf(&value);
    propose(call, &command);
    buf_done(&value);
}

static bool is_level(const struct placement_settings *settings, struct slice name) {
    for (uint32_t i = 0; i < settings->values.levels; i++)
        if (slice_equal(settings->levels[i], name)) return true;
    return name.len == 0;
}

static bool is_list(struct slice labels) {
    return labels.len > 0 && memchr(labels.data, ',', labels.len);
}

static bool leads_elsewhere(const struct placement_settings *settings,
                            const struct placement_rule *rule) {
    uint32_t level, place, leader_level, leader_place;
    return placement_survey_place(settings, rule->replicas_in, &level, &place) &&
           placement_survey_place(settings, rule->leader_in, &leader_level, &leader_place) &&
           level == leader_level && place != leader_place;
}

static void set_rule(const struct admin_call *call) {
    struct placement_driver *driver = call->driver;
    const bool is_within = call->request->what == PLACEMENT_ADMIN_RULE_WITHIN;
    struct placement_command command = {.kind =
                                            is_within ? PLACEMENT_RULE_WITHIN : PLACEMENT_RULE_SET,
                                        .rule = call->request->rule};
    const struct placement_rule *rule = &command.rule;
    struct placement_settings settings;
    uint32_t level, place;
    placement_settings_read(&driver->state.options, &driver->config.settings, &settings);
    if (rule->start.len > PLACEMENT_KEY_BYTES_MAX || rule->end.len > PLACEMENT_KEY_BYTES_MAX ||
        (rule->end.len && slice_compare(rule->start, rule->end) >= 0))
        buf_printf(&driver->text, "--end must come after --start");
    else if (rule->replicas >= PLACEMENT_REPLICAS_MAX ||
             ((rule->replicas || is_within) && rule->replicas % 2 == 0))
        buf_printf(&driver->text, "%u replicas: must be odd, 1 to %u", rule->replicas,
                   PLACEMENT_REPLICAS_MAX - 1);
    else if (rule->replicas_in.len > PLACEMENT_LABELS_BYTES_MAX ||
             rule->leader_in.len > PLACEMENT_LABELS_BYTES_MAX)
        buf_printf(&driver->text, "a label may have at most %u bytes", PLACEMENT_LABELS_BYTES_MAX);
    else if (!is_level(&settings, rule->spread_over) ||
             (rule->replicas_in.len &&
              !placement_survey_place(&settings, rule->replicas_in, &level, &place)) ||
             (rule->leader_in.len &&
              !placement_survey_place(&settings, rule->leader_in, &level, &place)))
        buf_printf(&driver->text, "a rule must name a level from the setting `levels`, as in "
                                  "--spread-over zone, --replicas-in region=eu");
    else if (is_list(rule->replicas_in) || is_list(rule->leader_in))
        buf_printf(&driver->text,
                   "--replicas-in, --followers-in and --leader-in take one label each");
    else if (rule->followers_only && !rule->leader_in.len)
        buf_printf(&driver->text, "--followers-in needs --leader-in; --replicas-in pins them all");
    else if (!rule->followers_only && leads_elsewhere(&settings, rule))
        buf_printf(&driver->text, "the leader is a replica: --leader-in must be in --replicas-in; "
                                  "--followers-in pins only the others");
    if (driver->text.len)
        refuse(call, STATUS_INVALID);
    else
        propose(call, &command);
}

static void steer_leaders(const struct admin_call *call) {
    struct placement_command command;
    const enum status status =
        call->request->what == PLACEMENT_ADMIN_NODE_WEIGHT
            ? placement_driver_prepare_weight(call->driver, call->request, &command)
            : placement_driver_prepare_isolation(call->driver, call->request, &command);
    if (status)
        refuse(call, status);
    else
        propose(call, &command);
}

static void keep_split(const struct admin_call *call) {
    struct placement_command command;
    if (placement_driver_prepare_split(call->driver, call->request, &command) == STATUS_OK)
        propose(call, &command);
    else
        refuse(call, STATUS_INVALID);
}

static void cancel_operator(const struct admin_call *call) {
    struct placement_driver *driver = call->driver;
    uint64_t operator_id = call->request->operator_id;
    if (planner_end(driver->planning.planner, operator_id, PLAN_CANCELLED,
                    SLICE_LITERAL("cancelled by an administrator")) != STATUS_OK) {
        buf_printf(&driver->text,
                   "no operator %" PRIu64 " is under way: `flotilla admin operators list`",
                   operator_id);
        refuse(call, STATUS_NOT_FOUND);
        return;
    }
    tell(driver, call->request->what, SLICE_EMPTY, operator_id, call->done, call->ctx);
}

static void add_operator(const struct admin_call *call) {
    uint64_t operator_id = 0;
    enum status status = placement_driver_begin_operator(call->driver, call->request, &operator_id);
    if (status)
        refuse(call, status);
    else
        tell(call->driver, call->request->what, SLICE_EMPTY, operator_id, call->done, call->ctx);
}

static struct placement_operator_wait take_operator(struct placement_operator_waits *waits) {
    struct placement_operator_wait wait = waits->items[0];
    waits->count--;
    memmove(&waits->items[0], &waits->items[1], waits->count * sizeof(wait));
    return wait;
}

static void operator_wait_done(struct placement_operator_wait *wait) {
    buf_done(&wait->kind);
    buf_done(&wait->split_key);
}

/* The node or the range may be newer than the last round. */
static void await_round(const struct admin_call *call) {
    struct placement_driver *driver = call->driver;
    struct placement_operator_waits *waits = &driver->operator_waits;
    const struct placement_admin_request *request = call->request;
    if (waits->count == PLACEMENT_ADMIN_WAITS_MAX) {
        refuse(call, STATUS_BUSY);
        return;
    }
    struct placement_operator_wait *wait = &waits->items[waits->count++];
    *wait = (struct placement_operator_wait){
        .round = driver->state.born ? placement_driver_want_round(driver) : 0,
        .request = {.what = request->what,
                    .range_id = request->range_id,
                    .to_node = request->to_node,
                    .from_node = request->from_node,
                    .force = request->force},
        .kind = buf_from_slice(request->key),
        .split_key = buf_from_slice(request->value),
        .done = call->done,
        .ctx = call->ctx};
    wait->request.key = slice_from_buf(&wait->kind);
    wait->request.value = slice_from_buf(&wait->split_key);
    placement_driver_plan(driver);
}

/* False: this member cannot answer, and has said so. */
static bool begin(const struct admin_call *call, uint64_t now_us) {
    struct placement_driver *driver = call->driver;
    placement_driver_set_now(driver, now_us);
    buf_clear(&driver->text);
    if (!placement_driver_may_answer(driver)) {
        placement_driver_not_leader_text(driver);
        refuse(call, STATUS_NOT_LEADER);
        return false;
    }
    if (!driver->state.cluster_id) {
        buf_printf(&driver->text, "the cluster is being formed");
        refuse(call, STATUS_UNAVAILABLE);
        return false;
    }
    return true;
}

void placement_driver_add_operators(struct placement_driver *driver) {
    struct placement_operator_waits *waits = &driver->operator_waits;
    while (waits->count > 0 && waits->items[0].round <= driver->planning.finished &&
           driver->planning.phase != PLACEMENT_PLANNING) {
        struct placement_operator_wait wait = take_operator(waits);
        const struct admin_call call = {driver, &wait.request, wait.done, wait.ctx};
        if (begin(&call, driver->now_us)) add_operator(&call);
        operator_wait_done(&wait);
    }
}

void placement_driver_run_admin(struct placement_driver *driver, struct placement_request_id id,
                                const struct placement_admin_request *request, uint64_t now_us,
                                placement_admin_fn *done, void *ctx) {
    const struct admin_call call = {driver, request, done, ctx, id};
    if (!begin(&call, now_us)) return;
    const enum status changed = placement_driver_check_unchanged(driver, request);
    if (changed) {
        refuse(&call, changed);
        return;
    }
    switch (request->what) {
    case PLACEMENT_ADMIN_NODE_SET:
        set_node(&call);
        return;
    case PLACEMENT_ADMIN_OPERATOR_CANCEL:
        cancel_operator(&call);
        return;
    case PLACEMENT_ADMIN_OPERATOR_ADD:
        await_round(&call);
        placement_driver_add_operators(driver);
        return;
    case PLACEMENT_ADMIN_SCHEDULER_SET:
        set_scheduler(&call);
        return;
    case PLACEMENT_ADMIN_SETTING_SET:
        set_setting(&call, request->key, request->value);
        return;
    case PLACEMENT_ADMIN_RULE_SET:
    case PLACEMENT_ADMIN_RULE_WITHIN:
        set_rule(&call);
        return;
    case PLACEMENT_ADMIN_ISOLATE:
    case PLACEMENT_ADMIN_UNISOLATE:
    case PLACEMENT_ADMIN_NODE_WEIGHT:
        steer_leaders(&call);
        return;
    case PLACEMENT_ADMIN_KEEP_SPLIT:
        keep_split(&call);
        return;
    case PLACEMENT_ADMIN_ACCESS_CHANGE:
        change_access(&call);
        return;
    case PLACEMENT_ADMIN_UPGRADE_FINALIZE:
        finalize_upgrade(&call);
        return;
    case PLACEMENT_ADMIN_RANGES:
        tell_page(&call);
        return;
    case PLACEMENT_ADMIN_BACKUP:
        tell_backup(&call);
        return;
    case PLACEMENT_ADMIN_USERS:
    case PLACEMENT_ADMIN_ROLES:
        if (request->start.len > 0)
            tell_page(&call);
        else
            tell(driver, request->what, request->key, 0, done, ctx);
        return;
    case PLACEMENT_ADMIN_NODES:
        tell(driver, request->what, request->node, 0, done, ctx);
        return;
    case PLACEMENT_ADMIN_OPERATORS:
    case PLACEMENT_ADMIN_SCHEDULERS:
    case PLACEMENT_ADMIN_SETTINGS:
    case PLACEMENT_ADMIN_AUDIT_RULES:
    case PLACEMENT_ADMIN_RULES:
    case PLACEMENT_ADMIN_UPGRADE:
        tell(driver, request->what, request->key, request->operator_id, done, ctx);
        return;
    }
    buf_printf(&driver->text, "this version of flotilla does not support the request");
    refuse(&call, STATUS_INVALID);
}

void placement_driver_admin(struct placement_driver *driver,
                            const struct placement_admin_request *request, uint64_t now_us,
                            placement_admin_fn *done, void *ctx) {
    placement_driver_run_admin(driver, (struct placement_request_id){0}, request, now_us, done,
                               ctx);
}

void placement_driver_join_token(struct placement_driver *driver,
                                 const struct placement_join_token *token, uint64_t now_us,
                                 placement_admin_fn *done, void *ctx) {
    const struct admin_call call = {driver, &(struct placement_admin_request){0}, done, ctx};
    const struct placement_command command = {.kind = PLACEMENT_JOIN_TOKEN,
                                              .join_token = {clock_wall_ms(driver->clock), *token}};
    if (!begin(&call, now_us)) return;
    enum status refusal =
        placement_join_tokens_check(&driver->state.join_tokens, &command.join_token, &driver->text);
    if (refusal)
        refuse(&call, refusal);
    else
        propose(&call, &command);
}

/* ---- waiting ---- */

static struct placement_admin_wait take_first(struct placement_admin_waits *waits) {
    struct placement_admin_wait wait = waits->items[0];
    waits->count--;
    memmove(&waits->items[0], &waits->items[1], waits->count * sizeof(wait));
    return wait;
}

void placement_driver_answer_admin(struct placement_driver *driver, struct raft_log_id applied,
                                   const struct placement_command *command,
                                   const struct placement_outcome *outcome) {
    const struct placement_admin_wait *first = &driver->admin_waits.items[0];
    if (driver->admin_waits.count == 0 || first->id.index != applied.index ||
        first->id.term != applied.term)
        return;
    struct placement_admin_wait wait = take_first(&driver->admin_waits);
    struct slice only = SLICE_EMPTY;
    char node_id[24];
    if (outcome->status || command->kind == PLACEMENT_JOIN_TOKEN ||
        command->kind == PLACEMENT_CONTROL || command->kind == PLACEMENT_ANSWER) {
        wait.done(wait.ctx, &(struct placement_admin_reply){.status = outcome->status,
                                                            .text = slice_from_buf(outcome->text)});
        return;
    }
    if (command->kind == PLACEMENT_ACCESS) {
        tell_changed(driver, &command->access, &wait);
        return;
    }
    if (command->kind == PLACEMENT_SETTING_SET) only = command->setting.key;
    if (command->kind == PLACEMENT_NODE_SET) {
        (void)snprintf(node_id, sizeof(node_id), "%" PRIu64, outcome->node_id);
        only = slice_from_text(node_id);
    }
    tell(driver, wait.what, only, 0, wait.done, wait.ctx);
}

static struct placement_admin_reply deposed(enum status status) {
    return (struct placement_admin_reply){
        .status = status,
        .text = SLICE_LITERAL("this placement member no longer leads; ask again")};
}

void placement_driver_fail_admin(struct placement_driver *driver, enum status status) {
    const struct placement_admin_reply reply = deposed(status);
    while (driver->admin_waits.count > 0) {
        struct placement_admin_wait wait = take_first(&driver->admin_waits);
        wait.done(wait.ctx, &reply);
    }
}

void placement_driver_fail_operators(struct placement_driver *driver, enum status status) {
    const struct placement_admin_reply reply = deposed(status);
    while (driver->operator_waits.count > 0) {
        struct placement_operator_wait wait = take_operator(&driver->operator_waits);
        wait.done(wait.ctx, &reply);
        operator_wait_done(&wait);
    }
}

struct cluster_settings placement_driver_settings(const struct placement_driver *driver) {
    struct placement_settings settings;
    placement_settings_read(&driver->state.options, &driver->config.settings, &settings);
    return settings.values;
}
