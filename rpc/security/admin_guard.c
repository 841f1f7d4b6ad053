#include "rpc/security/admin_guard.h"

#include <inttypes.h>

#include "base/access/access_grant.h"
#include "base/access/access_limits.h"

#define FIELD_BYTES_MAX 256u

struct admin_command {
    const char *name;
    enum access_permission needs;
};

static struct admin_command command_of(const struct placement_admin_request *request) {
    switch (request->what) {
    case PLACEMENT_ADMIN_NODES:
    case PLACEMENT_ADMIN_OPERATORS:
    case PLACEMENT_ADMIN_SCHEDULERS:
    case PLACEMENT_ADMIN_SETTINGS:
    case PLACEMENT_ADMIN_RULES:
    case PLACEMENT_ADMIN_RANGES:
    case PLACEMENT_ADMIN_UPGRADE:
        return (struct admin_command){"looking at the cluster", ACCESS_MONITOR};
    case PLACEMENT_ADMIN_BACKUP:
        return (struct admin_command){"placement backup", ACCESS_BACKUP};
    case PLACEMENT_ADMIN_NODE_SET:
        return (struct admin_command){"node set", ACCESS_ADMIN};
    case PLACEMENT_ADMIN_OPERATOR_ADD:
        return (struct admin_command){"operators add", ACCESS_ADMIN};
    case PLACEMENT_ADMIN_OPERATOR_CANCEL:
        return (struct admin_command){"operators cancel", ACCESS_ADMIN};
    case PLACEMENT_ADMIN_SCHEDULER_SET:
        return (struct admin_command){"schedulers set", ACCESS_ADMIN};
    case PLACEMENT_ADMIN_SETTING_SET:
        return (struct admin_command){"settings set", ACCESS_ADMIN};
    case PLACEMENT_ADMIN_RULE_SET:
    case PLACEMENT_ADMIN_RULE_WITHIN:
        return (struct admin_command){"rules set", ACCESS_ADMIN};
    case PLACEMENT_ADMIN_ISOLATE:
        return (struct admin_command){"isolate", ACCESS_ADMIN};
    case PLACEMENT_ADMIN_UNISOLATE:
        return (struct admin_command){"unisolate", ACCESS_ADMIN};
    case PLACEMENT_ADMIN_KEEP_SPLIT:
        return (struct admin_command){"keep split", ACCESS_ADMIN};
    case PLACEMENT_ADMIN_NODE_WEIGHT:
        return (struct admin_command){"node weight", ACCESS_ADMIN};
    case PLACEMENT_ADMIN_UPGRADE_FINALIZE:
        return (struct admin_command){"upgrade finalize", ACCESS_ADMIN};
    case PLACEMENT_ADMIN_USERS:
        return (struct admin_command){"user list", ACCESS_ADMIN};
    case PLACEMENT_ADMIN_ROLES:
        return (struct admin_command){"role list", ACCESS_ADMIN};
    case PLACEMENT_ADMIN_AUDIT_RULES:
        return (struct admin_command){"audit list", ACCESS_ADMIN};
    case PLACEMENT_ADMIN_ACCESS_CHANGE:
        return (struct admin_command){access_change_name(request->access.kind), ACCESS_ADMIN};
    }
    return (struct admin_command){"unknown", ACCESS_ADMIN};
}

/* ---- the record ---- */

static void add_text(struct buf *detail, const char *name, struct slice text) {
    int len = (int)(text.len < FIELD_BYTES_MAX ? text.len : FIELD_BYTES_MAX);
    if (len) buf_printf(detail, "%s=%.*s ", name, len, (const char *)text.data);
}

static void add_number(struct buf *detail, const char *name, uint64_t number) {
    if (number) buf_printf(detail, "%s=%" PRIu64 " ", name, number);
}

static void describe_change(const struct placement_admin_request *request,
                            struct admin_record *record) {
    const struct access_change *change = &request->access;
    struct buf permissions = {0};
    access_permissions_print(&permissions, change->permissions);
    add_text(&record->detail, "user", change->user);
    add_text(&record->detail, "role", change->role);
    add_number(&record->detail, "force", request->force);
    add_text(&record->detail, "permissions", slice_from_buf(&permissions));
    if (change->permissions & ACCESS_OF_TUPLE) buf_printf(&record->detail, "tuple=true ");
    struct access_limits limits = access_limits_decode(change->limits);
    if (change->kind == ACCESS_USER_LIMIT)
        buf_printf(&record->detail, " requests_per_s=%" PRIu64 " bytes_per_s=%" PRIu64,
                   limits.requests_per_s, limits.bytes_per_s);
    buf_assign(&record->key, change->prefix);
    buf_done(&permissions);
}

static void describe_rule(const struct placement_rule *rule, struct admin_record *record) {
    buf_printf(&record->detail, "replicas=%u ", rule->replicas);
    add_text(&record->detail, "spread_over", rule->spread_over);
    add_text(&record->detail, rule->followers_only ? "followers_in" : "replicas_in",
             rule->replicas_in);
    add_text(&record->detail, "leader_in", rule->leader_in);
    buf_assign(&record->key, rule->start);
}

static void describe_other(const struct placement_admin_request *request,
                           struct admin_record *record) {
    add_number(&record->detail, "operator", request->operator_id);
    add_number(&record->detail, "range", request->range_id);
    add_number(&record->detail, "from", request->from_node);
    add_number(&record->detail, "to", request->to_node);
    add_number(&record->detail, "force", request->force);
    add_text(&record->detail, "node", request->node);
    add_text(&record->detail, "name", request->key);
    if (request->what == PLACEMENT_ADMIN_OPERATOR_ADD)
        buf_assign(&record->key, request->value); /* where to split */
    else
        add_text(&record->detail, "value", request->value);
    if (request->what == PLACEMENT_ADMIN_KEEP_SPLIT) buf_assign(&record->key, request->start);
}

static void describe(const struct placement_admin_request *request, struct admin_record *record) {
    if (request->what == PLACEMENT_ADMIN_ACCESS_CHANGE)
        describe_change(request, record);
    else if (request->what == PLACEMENT_ADMIN_RULE_SET ||
             request->what == PLACEMENT_ADMIN_RULE_WITHIN)
        describe_rule(&request->rule, record);
    else if (request->what == PLACEMENT_ADMIN_ISOLATE || request->what == PLACEMENT_ADMIN_UNISOLATE)
        buf_assign(&record->key, request->start);
    else
        describe_other(request, record);
}

void admin_guard_finish(const struct rpc_call *call, struct admin_record *record,
                        enum status outcome) {
    if (!record->action) return;
    buf_printf(&record->detail, "outcome=%s", status_name(outcome));
    rpc_call_audit(call, &(struct audit_event){.kind = AUDIT_ADMIN,
                                               .action = record->action,
                                               .delegated = record->delegated,
                                               .detail = slice_from_buf(&record->detail),
                                               .key = slice_from_buf(&record->key),
                                               .succeeded = outcome == STATUS_OK});
    buf_done(&record->detail);
    buf_done(&record->key);
}

/* ---- the check ---- */

static bool has(const struct access_policy *policy, const struct principal *caller,
                enum access_permission permission) {
    if (caller->kind != PRINCIPAL_USER) return caller->kind == PRINCIPAL_INSECURE;
    return access_allows_span(policy, slice_from_text(caller->name), permission, SLICE_EMPTY,
                              SLICE_EMPTY);
}

/* Whoever may split at a key may keep that split. */
static bool keeps_own_split(const struct access_policy *policy, const struct principal *caller,
                            const struct placement_admin_request *request) {
    return request->what == PLACEMENT_ADMIN_KEEP_SPLIT && caller->kind == PRINCIPAL_USER &&
           access_allows_key(policy, slice_from_text(caller->name), ACCESS_ADMIN, request->start);
}

static void refuse(struct rpc_call *call, struct admin_command command, const char *or_else) {
    struct buf text = {0};
    buf_printf(&text, "%s needs the permission %s on the whole cluster%s", command.name,
               access_permission_name(command.needs), or_else);
    rpc_call_audit(call, &(struct audit_event){.kind = AUDIT_REFUSAL,
                                               .action = command.name,
                                               .detail = slice_from_buf(&text)});
    rpc_call_fail(call, RPC_PERMISSION_DENIED, "%.*s: ask an administrator for it", (int)text.len,
                  (const char *)text.data);
    buf_done(&text);
}

bool admin_guard_admit(const struct access_policy *policy, struct rpc_call *call,
                       const struct placement_admin_request *request,
                       struct admin_record *ret_record) {
    const struct principal *caller = rpc_call_principal(call);
    struct admin_command command = command_of(request);
    bool looks = command.needs == ACCESS_MONITOR;
    bool is_admin = has(policy, caller, ACCESS_ADMIN);
    if (!has(policy, caller, command.needs) && !(looks && is_admin) &&
        !keeps_own_split(policy, caller, request)) {
        refuse(call, command, "");
        return false;
    }
    *ret_record =
        (struct admin_record){.action = looks ? NULL : command.name, .delegated = !is_admin};
    if (!looks) describe(request, ret_record);
    return true;
}

/* ---- Placement/Control ---- */

static const struct {
    struct admin_command command;
    enum access_permission also; /* will do as well, as admin does then; 0: nothing else does */
    bool audited;
} controls[] = {
    [CONTROL_FACTS] = {{"a backup or feed", ACCESS_BACKUP}, ACCESS_ADMIN, false},
    [CONTROL_LIST] = {{"holds list", ACCESS_MONITOR}, ACCESS_BACKUP, false},
    [CONTROL_ACQUIRE] = {{"holds acquire", ACCESS_BACKUP}, ACCESS_ADMIN, true},
    [CONTROL_MOVE] = {{"holds move", ACCESS_BACKUP}, ACCESS_ADMIN, false},
    [CONTROL_RELEASE] = {{"holds release", ACCESS_BACKUP}, ACCESS_ADMIN, true},
    [CONTROL_DROP] = {{"holds drop", ACCESS_BACKUP}, ACCESS_ADMIN, true},
    [CONTROL_BACKUP] = {{"placement backup", ACCESS_BACKUP}, 0, true},
    [CONTROL_RESTORE_BEGIN] = {{"restore begin", ACCESS_ADMIN}, 0, true},
    [CONTROL_RESTORE_FINISH] = {{"restore finish", ACCESS_ADMIN}, 0, true},
    [CONTROL_RESTORE_CANCEL] = {{"restore cancel", ACCESS_ADMIN}, 0, true},
    [CONTROL_ROLE] = {{"standby status", ACCESS_MONITOR}, ACCESS_BACKUP, false},
    [CONTROL_FOLLOW] = {{"standby follow", ACCESS_ADMIN}, 0, true},
    [CONTROL_PROMOTE] = {{"standby promote", ACCESS_ADMIN}, 0, true},
    [CONTROL_DEMOTE] = {{"standby switch", ACCESS_ADMIN}, 0, true},
    [CONTROL_REINSTATE] = {{"standby switch --cancel", ACCESS_ADMIN}, 0, true},
};

/* Whether the user may ask this as a tenant (base/control/control.h). Nodes decide what a feed
 * reads. Its prefix is checked here too, so that a feed that cannot run leaves no hold. */
static bool suits_tenant(const struct access_policy *policy, struct slice user,
                         const struct control_request *request) {
    if (request->op != CONTROL_ACQUIRE)
        return request->op <= CONTROL_DROP && access_allows_some_key(policy, user, ACCESS_BACKUP);
    struct decoder note = decoder_make(request->hold.note);
    (void)decode_fixed(&note, 2); /* its format and flags */
    const struct slice prefix = decode_bytes(&note);
    return request->hold.kind == HISTORY_HOLD_FEED &&
           slice_has_prefix(request->hold.name, SLICE_LITERAL("feed/")) &&
           access_allows_key(policy, user, ACCESS_BACKUP, prefix);
}

/* A server names the user whose page it has just served. A user's own router speaks for itself. */
static bool suits_scan(const struct access_policy *policy, const struct principal *caller,
                       struct control_request *request) {
    if (request->op != CONTROL_ACQUIRE || !history_hold_is_of_scan(&request->hold)) return false;
    if (caller->kind != PRINCIPAL_USER) return request->hold.tenant.len > 0;
    request->hold.tenant = slice_from_text(caller->name);
    return access_allows_some_key(policy, request->hold.tenant, ACCESS_READ);
}

bool admin_guard_admit_control(const struct access_policy *policy, struct rpc_call *call,
                               struct control_request *request, struct admin_record *ret_record) {
    const struct principal *caller = rpc_call_principal(call);
    *ret_record = (struct admin_record){0};
    if (!has(policy, caller, controls[CONTROL_FOLLOW].command.needs))
        request->follower = (struct follower_report){0};
    if (suits_scan(policy, caller, request)) return true;
    if (request->op == CONTROL_ROLE && caller->kind != PRINCIPAL_USER) return true;
    struct admin_command command = controls[request->op].command;
    enum access_permission also = controls[request->op].also;
    if (request->op == CONTROL_DEMOTE && request->successor) {
        if (request->role.backup_id == CONTROL_UNNAMED_BACKUP)
            command.name = "standby close";
        else
            also = ACCESS_BACKUP; /* the agent is the one who learns of a promotion */
    }
    bool is_admin = has(policy, caller, ACCESS_ADMIN);
    if (request->op == CONTROL_ROLE || request->op == CONTROL_DEMOTE)
        request->is_delegated = !is_admin;
    bool of_cluster =
        has(policy, caller, command.needs) || (also && (is_admin || has(policy, caller, also)));
    request->hold.tenant = of_cluster ? SLICE_EMPTY : slice_from_text(caller->name);
    if (!of_cluster &&
        (caller->kind != PRINCIPAL_USER || !suits_tenant(policy, request->hold.tenant, request))) {
        refuse(call, command, request->op == CONTROL_ACQUIRE ? ", or on the feed's prefix" : "");
        return false;
    }
    *ret_record = (struct admin_record){.delegated = !is_admin};
    bool only_advances = request->op == CONTROL_FOLLOW && request->backup.len == 0;
    if (!controls[request->op].audited || only_advances) return true;
    ret_record->action = command.name;
    add_text(&ret_record->detail, "name", request->hold.name);
    add_number(&ret_record->detail, request->op == CONTROL_DEMOTE ? "successor" : "restore",
               request->restore_id);
    return true;
}

void admin_guard_finish_control(const struct rpc_call *call, struct admin_record *record,
                                const struct control_reply *reply) {
    bool unchanged = reply->status == STATUS_OK && reply->hold_count == 0 && reply->digest &&
                     reply->backup.len == 0;
    if (unchanged)
        buf_done(&record->detail);
    else
        admin_guard_finish(call, record, reply->status);
}
