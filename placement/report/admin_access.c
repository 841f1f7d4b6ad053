#include "placement/report/admin_access.h"

#include <inttypes.h>

#include "base/access/access_grant.h"
#include "base/access/access_limits.h"
#include "base/memory.h"
#include "base/printable.h"
#include "base/tuple.h"
#include "placement/driver.h"
#include "placement/state/policy.h"

#define PAGE_LINES_BYTES (512U << 10)

static void add_limit(const char *name, const char *unit, uint64_t per_s, cJSON *object,
                      struct buf *lines) {
    if (per_s == 0) return;
    json_add_u64(object, name, per_s);
    buf_printf(lines, "; at most %" PRIu64 " %s/s per server", per_s, unit);
}

static void add_user(const struct access_policy *policy, const struct access_row *user,
                     cJSON *object, struct buf *lines) {
    struct access_rows roles = access_rows_of(policy, ACCESS_ROW_MEMBER, user->name);
    json_add_bool(object, "password", user->value.len > 0);
    cJSON *names = json_add_array(object, "roles");
    buf_printf(lines, "  %-11s  roles:%s", user->value.len ? "password" : "no password",
               roles.count ? "" : " none");
    for (size_t i = 0; i < roles.count; i++) {
        json_add_escaped(names, NULL, roles.items[i].item);
        buf_append_byte(lines, ' ');
        buf_append(lines, roles.items[i].item);
    }
    struct access_limits limits = access_limits_of(policy, user->name);
    add_limit("requests_per_s", "requests", limits.requests_per_s, object, lines);
    add_limit("bytes_per_s", "bytes", limits.bytes_per_s, object, lines);
}

static void add_prefix(const struct access_row *grant, cJSON *object, struct buf *lines) {
    if (access_grant_is_of_tuple(grant)) {
        json_add_bool(object, "tuple", true);
        tuple_format(lines, grant->item);
        return;
    }
    buf_append_byte(lines, '\'');
    printable_append(lines, grant->item);
    buf_append_byte(lines, '\'');
}

static void add_role(const struct access_policy *policy, const struct access_row *role,
                     cJSON *object, struct buf *lines) {
    struct access_rows grants = access_rows_of(policy, ACCESS_ROW_GRANT, role->name);
    cJSON *array = json_add_array(object, "grants");
    if (!grants.count) buf_printf(lines, "  nothing");
    for (size_t i = 0; i < grants.count; i++) {
        struct buf permissions = {0};
        cJSON *grant = json_add_object(array, NULL);
        access_permissions_print(&permissions, access_grant_permissions(&grants.items[i]));
        json_add_bytes(grant, "prefix", grants.items[i].item, false);
        json_add_escaped(grant, "permissions", slice_from_buf(&permissions));
        buf_printf(lines, "%s %.*s on ", i ? ";" : " ", (int)permissions.len,
                   (const char *)permissions.data);
        add_prefix(&grants.items[i], grant, lines);
        buf_done(&permissions);
    }
}

static void add_rows(const struct access_policy *policy, enum access_row_kind kind,
                     struct access_rows rows, size_t lines_bytes, struct placement_answer *answer) {
    cJSON *array = json_add_array(answer->json, kind == ACCESS_ROW_USER ? "users" : "roles");
    for (size_t i = 0; i < rows.count; i++) {
        const struct access_row *row = &rows.items[i];
        cJSON *object = json_add_object(array, NULL);
        json_add_escaped(object, "name", row->name);
        buf_printf(answer->lines, "%-16.*s", (int)row->name.len, (const char *)row->name.data);
        (kind == ACCESS_ROW_USER ? add_user : add_role)(policy, row, object, answer->lines);
        buf_append_byte(answer->lines, '\n');
        if (answer->lines->len < lines_bytes || i + 1 == rows.count) continue;
        json_add_escaped(answer->json, "next", row->name);
        return;
    }
}

void placement_answer_access(const struct placement_driver *driver, enum access_row_kind kind,
                             struct slice only, struct slice after,
                             struct placement_answer *answer) {
    struct access_policy *policy = placement_state_policy(&driver->state);
    struct access_rows rows = access_rows_of(policy, kind, only);
    struct access_row *listed = NULL;
    if (!only.len) rows.items = listed = access_rows_list(policy, kind, after, &rows.count);
    add_rows(policy, kind, rows, after.len ? PAGE_LINES_BYTES : SIZE_MAX, answer);
    memory_free(listed);
    access_policy_unref(policy);
}

void placement_answer_audit_rules(const struct placement_driver *driver,
                                  struct placement_answer *answer) {
    struct access_rows rules = access_audit_rules(driver->state.policy);
    cJSON *array = json_add_array(answer->json, "audit_rules");
    if (!rules.count) buf_printf(answer->lines, "no audit rules\n");
    for (size_t i = 0; i < rules.count; i++) {
        json_add_bytes(json_add_object(array, NULL), "prefix", rules.items[i].item, false);
        buf_append_byte(answer->lines, '\'');
        printable_append(answer->lines, rules.items[i].item);
        buf_printf(answer->lines, "'\n");
    }
}
